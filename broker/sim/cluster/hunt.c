/* Trouble that follows a leader. What breaks a log takes two mishaps, one soon after the other: a leader that is cut
 * off goes on taking records, and its successor dies when it comes back; or disks are slow in between. */
#include "broker/sim/cluster/trouble.h"
#include "broker/sim/cluster/truth.h"

static void cut_off(int32_t node, bool hears, bool is_heard) {
  for (int32_t i = 1; i <= sim_all->n; i++) {
    if (i == node) continue;
    sim_net_cut(i, node, !hears);
    sim_net_cut(node, i, !is_heard);
  }
}

static void slow_disk(struct sim_host *h, int64_t us) {
  sim_disk_faults(h->node.disk)->sync_us_max = us;
}

void sim_hunt_end(void) {
  for (int32_t i = 1; i <= sim_all->n; i++) {
    struct sim_host *h = &sim_all->hosts[i];
    slow_disk(h, h->sync_us_max);
    if (i != sim_all->hunt.whom) continue;
    cut_off(i, true, true);
    h->paused = false;
    if (sim_all->kinds.probes) sim_host_drift(h, 1000);
  }
  sim_all->hunt = (struct sim_hunt){.next_us = sim_all->w.cluster_us + sim_below(&sim_all->more, 6000000)};
}

/* Its clients still reach it. */
static void begin(struct sim_rng *r, struct sim_host *h) {
  int64_t how = sim_below(r, 6);
  sim_all->w.node = &h->node;
  sim_note("is hunted: %lld", (long long)how);
  for (int32_t i = 1; i <= sim_all->n && sim_one_in(r, 2); i++) slow_disk(&sim_all->hosts[i], sim_below(r, 400000));
  if (how < 2) cut_off(h->node.id, false, false);
  /* As a virtual machine that is hardly ever run: it takes itself for the leader long after there is another. */
  if (how == 0 && sim_all->kinds.probes) sim_host_drift(h, 200);
  if (how == 2) cut_off(h->node.id, true, false);
  if (how == 3) cut_off(h->node.id, false, true);
  if (how == 4 && h->fiber) h->paused = true;
  if (how == 5) slow_disk(h, 2000000);
}

static void kill(struct sim_rng *r, struct sim_host *h) {
  if (h->fiber) sim_host_kill(h, sim_one_in(r, 2));
}

/* Somebody else may lead by now. */
static void go_on(struct sim_rng *r, struct sim_host *first, struct sim_host *now) {
  switch (sim_below(r, 5)) {
  case 0: kill(r, first); break;
  case 1: /* it comes back, and meets nobody who knows better */
    cut_off(first->node.id, true, true);
    first->paused = false;
    kill(r, now);
    break;
  case 2:
    sim_hunt_end();
    sim_all->hunt.whom = now->node.id;
    cut_off(now->node.id, false, false);
    break;
  case 3:
    kill(r, first);
    kill(r, now);
    break;
  default: cut_off(first->node.id, true, true); first->paused = false;
  }
}

void sim_hunt(void) {
  struct sim_rng *r = &sim_all->more;
  struct sim_hunt *t = &sim_all->hunt;
  if (t->next_us > sim_all->w.cluster_us) return;
  if (t->phase == 0) t->group = sim_next(r);
  int32_t leader = sim_watch_leader(t->group);
  int32_t phase = leader > 0 ? t->phase : 2;
  if (phase == 0) {
    t->whom = leader;
    begin(r, &sim_all->hosts[leader]);
  } else if (phase == 1) {
    go_on(r, &sim_all->hosts[t->whom], &sim_all->hosts[leader]);
  } else {
    sim_hunt_end();
    return;
  }
  t->phase = phase + 1;
  t->next_us = sim_all->w.cluster_us + sim_between(r, 50000, 3000000);
}
