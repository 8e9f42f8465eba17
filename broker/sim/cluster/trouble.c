/* What happens to nodes and the network, and when. */
#include "broker/sim/cluster/trouble.h"

#include <stdio.h>

#include "broker/sim/cluster/truth.h"

int64_t sim_faults[SIM_FAULTS];

void sim_faults_print(void) {
  static const char *const names[SIM_FAULTS] = {"nodes killed",      "power cuts",     "in the middle of a change",
                                                "stopped",           "paused",         "links cut",
                                                "connections reset", "slow",           "clocks that drift",
                                                "clocks jumps",      "disks replaced", "failing syncs",
                                                "bits flipped",      "full disks",     "images that lag"};
  printf("trouble:");
  for (int i = 0; i < SIM_FAULTS; i++) printf("%s %s %lld", i > 0 ? "," : "", names[i], (long long)sim_faults[i]);
  printf("\n");
}

void sim_trouble_draw_all(void) {
  struct sim_rng *r = &sim_all->more;
  struct sim_kinds *k = &sim_all->kinds;
  sim_rng_init(r, sim_all->w.seed, 26);
  k->shards = 1;
  if (sim_all->w.seed < SIM_SEEDS_ALL) return;
  bool *flags[] = {&k->remake, &k->alter, &k->compact, &k->retain, &k->unanswered, &k->jumps, &k->wipe_more};
  for (size_t i = 0; i < sizeof flags / sizeof *flags; i++) *flags[i] = sim_one_in(r, 2);
  if (sim_one_in(r, 2)) k->shards = (int32_t)sim_between(r, 2, 3);
  k->leisure = (int32_t)sim_below(r, 4);
  if (sim_all->w.seed < SIM_SEEDS_TXNS) return;
  k->txns = sim_one_in(r, 2);
  k->hunts = sim_one_in(r, 2);
  k->shares = sim_one_in(r, 3);
  k->haste = k->hunts && sim_all->w.seed >= SIM_SEEDS_HASTE;
  if (sim_all->w.seed >= SIM_SEEDS_LATE) sim_net_late(SIM_NODES_MAX + 1);
  if (sim_all->w.seed < SIM_SEEDS_FULL) return;
  k->probes = sim_one_in(r, 2);
  k->full = sim_one_in(r, 4);
  k->dirs = sim_one_in(r, 4);
  k->lag = sim_one_in(r, 4);
}

void sim_trouble_draw(void) {
  struct sim_rng *r = &sim_all->trouble;
  struct sim_kinds *k = &sim_all->kinds;
  bool *flags[] = {&k->kill, &k->power, &k->stop,     &k->pause, &k->cut,      &k->cut_one_way, &k->reset,
                   &k->slow, &k->drift, &k->mid_call, &k->elect, &k->reassign, &k->wipe,        &k->sync_eio};
  for (size_t i = 0; i < sizeof flags / sizeof *flags; i++) *flags[i] = sim_one_in(r, 2);
  struct sim_rng later; /* what older seeds didn't draw */
  sim_rng_init(&later, sim_all->w.seed, 25);
  k->delete_records = sim_one_in(&later, 2);
  k->pairs = k->wipe && sim_one_in(&later, 3);
  /* Not drawn, so that older seeds are what they were. With a replaced disk nobody may be left who has it. */
  k->rot = sim_all->w.seed % 5 == 0 && !k->wipe && sim_all->n >= 3;
}

static void cut(int32_t a, int32_t b, bool on) {
  sim_net_cut(a, b, on);
  sim_net_cut(b, a, on);
}

void sim_trouble_end(void) {
  if (sim_all->kinds.hunts) sim_hunt_end();
  sim_all->uninformed = 0;
  for (int32_t a = 0; a < SIM_HOSTS; a++) {
    sim_net_delay(a, 500);
    for (int32_t b = 0; b < SIM_HOSTS; b++) sim_net_cut(a, b, false);
  }
  for (int32_t i = 1; i <= sim_all->n; i++) {
    struct sim_host *h = &sim_all->hosts[i];
    h->paused = false;
    if (!h->fiber && h->down_until_us == INT64_MAX) h->down_until_us = sim_all->w.cluster_us;
    if (h->clock_rate != 1000) sim_host_drift(h, 1000);
    sim_disk_dies_in(h->node.disk, -1);
    sim_disk_faults(h->node.disk)->sync_eio = 0;
    sim_disk_faults(h->node.disk)->capacity = INT64_MAX;
  }
}

/* Nodes of one side don't reach those of the other. */
static void split(struct sim_rng *r) {
  uint64_t side = sim_next(r);
  bool one_way = sim_all->kinds.cut_one_way && sim_one_in(r, 2);
  for (int32_t a = 1; a <= sim_all->n; a++)
    for (int32_t b = 1; b <= sim_all->n; b++) {
      if ((side >> a & 1) == (side >> b & 1) || (side >> a & 1)) continue;
      if (one_way)
        sim_net_cut(a, b, true);
      else
        cut(a, b, true);
    }
}

static void cut_something(struct sim_rng *r) {
  int32_t a = (int32_t)sim_between(r, 1, sim_all->n), b = (int32_t)sim_between(r, 1, SIM_HOSTS - 1);
  switch (sim_below(r, 4)) {
  case 0: split(r); break;
  case 1: sim_net_cut(a, b, true); break;
  case 2: cut(a, b, true); break;
  default: /* it hears nobody, or nobody hears it */
    for (int32_t i = 1; i < SIM_HOSTS; i++)
      if (sim_all->kinds.cut_one_way && b % 2)
        sim_net_cut(i, a, true);
      else
        cut(i, a, true);
  }
  sim_note("links of %d are cut", a);
  sim_faults[SIM_LINKS_CUT]++;
}

/* A machine with an empty disk takes the place of another one. */
static void replace_disk(struct sim_host *h) {
  for (int32_t i = 1; i <= sim_all->n; i++)
    if (sim_all->hosts[i].life != SIM_UP) return;
  if (sim_all->n < 3 || (sim_all->wiped_n > 0 && !(sim_all->kinds.wipe_more && sim_watch_whole()))) return;
  bool waits = sim_all->w.seed >= SIM_SEEDS_ALL && sim_all->w.seed < SIM_SEEDS_HASTE;
  if (waits && !sim_watch_met()) return;
  sim_faults[SIM_DISK_REPLACED]++;
  sim_all->wiped_n++;
  sim_all->wiped_us = sim_all->w.cluster_us;
  sim_host_kill(h, true);
  sim_host_wipe(h);
}

void sim_trouble_leave_one(void) {
  struct sim_rng *r = &sim_all->trouble;
  struct sim_host *h = &sim_all->hosts[sim_between(r, 1, sim_all->n)];
  int64_t how = sim_below(r, 4);
  sim_trouble_end();
  /* A pair needs both; and who is whole may be the one that is away. */
  if (sim_all->n < 3 || sim_all->wiped_us > 0 || sim_all->kinds.pairs || sim_all->kinds.rot) return;
  if (how == 0 && h->fiber) sim_host_kill(h, sim_one_in(r, 2));
  if (how == 0) h->down_until_us = INT64_MAX;
  if (how == 1) h->paused = true;
  for (int32_t i = 1; i < SIM_HOSTS && how > 1; i++) {
    sim_net_cut(i, h->node.id, true);
    if (how == 2) sim_net_cut(h->node.id, i, true);
  }
  sim_all->w.node = &h->node;
  sim_note("stays broken: %lld", (long long)how);
}

/* All that rots is on one node: what it has lost is somewhere else. */
static struct sim_host *rotten(void) {
  return &sim_all->hosts[1 + sim_all->w.seed % (uint64_t)sim_all->n];
}

void sim_trouble_rot(struct sim_host *h) {
  struct sim_rng *r = &sim_all->trouble;
  struct sim_victim v;
  if (!sim_all->kinds.rot || h != rotten()) return;
  for (int tries = 0; tries < 20; tries++) {
    if (!sim_disk_pick(h->node.disk, ".log", &v) || strstr(v.path, "/__")) continue;
    int64_t at = sim_below(r, v.n), batch = 0;
    struct kp_batch b;
    while (kp_batch_parse(v.p + batch, (size_t)(v.n - batch), &b) == KP_ERR_NONE && batch + b.size <= at)
      batch += b.size;
    if (at - batch >= 12 && at - batch < 16) at += 4; /* an epoch that could be one is told, and served */
    sim_note("flipped a bit of byte %lld of %s: the batch at %lld, offset %lld", (long long)at, v.path,
             (long long)batch, (long long)kp_be64(v.p + batch));
    sim_faults[SIM_BIT_FLIPPED]++;
    sim_disk_flip_at(h->node.disk, v.path, at, (int)sim_below(r, 8));
    return;
  }
}

/* Most of an hour off, either way: records from further in the future are refused. */
static void jump(struct sim_host *h) {
  int64_t ahead = sim_between(&sim_all->more, -3000000, 3000000);
  h->node.now_ms += ahead - h->ahead_ms;
  h->ahead_ms = ahead;
  sim_faults[SIM_CLOCK_JUMPS]++;
  sim_note("its clock jumps: %lld ms ahead", (long long)ahead);
}

/* Somebody else takes all but a little of its disk, or gives it back. */
static void fill(struct sim_host *h) {
  int64_t *capacity = &sim_disk_faults(h->node.disk)->capacity;
  bool fills = *capacity == INT64_MAX;
  *capacity = fills ? sim_disk_used(h->node.disk) + sim_below(&sim_all->more, 20000) : INT64_MAX;
  sim_faults[SIM_DISK_FULL] += fills;
  sim_all->w.node = &h->node;
  sim_note("its disk %s", fills ? "is nearly full" : "has room");
}

static void lag(void) {
  sim_all->uninformed = sim_all->uninformed ? 0 : (int32_t)sim_between(&sim_all->more, 1, sim_all->n);
  sim_faults[SIM_IMAGE_LAGS] += sim_all->uninformed > 0;
  sim_note("no metadata reaches node %d", sim_all->uninformed);
}

void sim_trouble(void) {
  struct sim_rng *r = &sim_all->trouble;
  const struct sim_kinds *k = &sim_all->kinds;
  if (k->hunts) sim_hunt();
  if (k->lag && sim_one_in(&sim_all->more, sim_all->uninformed ? 60 : 8)) lag();
  if (k->full && sim_one_in(&sim_all->more, 50)) fill(&sim_all->hosts[sim_between(&sim_all->more, 1, sim_all->n)]);
  if (k->rot && sim_one_in(r, 40)) sim_host_stop(rotten());
  if (k->jumps && sim_one_in(&sim_all->more, 50)) {
    struct sim_host *h = &sim_all->hosts[sim_between(&sim_all->more, 1, sim_all->n)];
    sim_all->w.node = &h->node;
    jump(h);
  }
  if (!sim_one_in(r, 15)) return;
  struct sim_host *h = &sim_all->hosts[sim_between(r, 1, sim_all->n)];
  sim_all->w.node = &h->node;
  switch (sim_below(r, 12)) {
  case 0:
    if (k->kill && h->fiber) sim_host_kill(h, false);
    break;
  case 1:
    if (k->power && h->fiber) sim_host_kill(h, true);
    break;
  case 2:
    if (k->stop) sim_host_stop(h);
    break;
  case 3:
    if (k->pause && h->fiber) {
      h->paused = true;
      sim_faults[SIM_PAUSED]++;
      sim_note("paused");
    }
    break;
  case 4:
    if (k->cut) cut_something(r);
    break;
  case 5:
    if (k->reset) sim_net_reset(h->node.id, (int32_t)sim_between(r, 1, SIM_HOSTS - 1));
    sim_faults[SIM_CONNECTIONS_RESET] += k->reset;
    break;
  case 6:
    if (k->slow) sim_net_delay(h->node.id, sim_between(r, 1000, 300000));
    sim_faults[SIM_SLOW] += k->slow;
    break;
  case 7:
    if (k->drift) sim_host_drift(h, (int32_t)sim_between(r, 500, 2000));
    sim_faults[SIM_CLOCK_DRIFTS] += k->drift;
    break;
  case 8:
    if (k->mid_call && h->fiber) sim_disk_dies_in(h->node.disk, sim_below(r, 100));
    break;
  case 9:
    if (k->wipe) replace_disk(h);
    break;
  case 10:
    if (k->sync_eio) sim_disk_faults(h->node.disk)->sync_eio = 10000;
    sim_faults[SIM_SYNC_FAILS] += k->sync_eio;
    break;
  default: sim_trouble_end();
  }
}
