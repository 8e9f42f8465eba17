/* A node's lives. What brk_server_main does with a real disk and real sockets is done here in the same order. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/listen.h"
#include "broker/sim/cluster/trouble.h"
#include "broker/sim/cluster/truth.h"
#include "broker/sim/fiber.h"
#include "kproto/assert.h"

static int64_t clock_now(const struct sim_host *h) {
  return h->clock_us + (sim_all->w.cluster_us - h->clock_at_us) * h->clock_rate / 1000;
}

/* The cluster's time when its clock says us. */
static int64_t when(const struct sim_host *h, int64_t us) {
  if (us == INT64_MAX) return us;
  int64_t at = h->clock_at_us + ((us - h->clock_us) * 1000 + h->clock_rate - 1) / h->clock_rate;
  return at > sim_all->w.cluster_us ? at : sim_all->w.cluster_us;
}

void sim_host_drift(struct sim_host *h, int32_t rate) {
  h->clock_us = clock_now(h);
  h->clock_at_us = sim_all->w.cluster_us;
  h->clock_rate = rate;
}

/* ---- the process ---- */

static void say_end(struct sim_host *h, const char *what, enum kp_err err, const char *why) {
  sim_note("%s: %s %s", what, kp_err_name(err), why);
  h->ended = err;
}

static void listen_at(struct brk_server *s) {
  for (int32_t i = 0; i < s->listeners_n; i++) s->listeners[i].fd = sim_net_listen(s->node_id, s->listeners[i].port);
}

/* In its fiber, from start to stop; a stop that is asked for comes back here. */
static void process(void *arg) {
  struct sim_host *h = arg;
  struct sim_node *n = &h->node;
  char why[512] = "";
  struct brk_server *s = calloc(1, sizeof *s);
  KP_ASSERT(s != NULL, "no memory for a server");
  s->config = n->config;
  s->io = sim_disk_io(n->disk);
  s->node_id = n->id;
  s->started_us = n->now_us;
  memcpy(s->dirs[0].path, "/d", 3);
  memcpy(s->dirs[1].path, "/e", 3);
  s->dirs_n = sim_all->kinds.dirs ? 2 : 1;
  memcpy(s->boot_id, n->boot_id, sizeof s->boot_id);
  n->server = s;
  int64_t refused = sim_disk_counts(n->disk)->enospc;
  enum kp_err err = brk_listeners_parse(s, why, sizeof why);
  if (err == KP_ERR_NONE) listen_at(s);
  if (err == KP_ERR_NONE) err = brk_server_up(s, why, sizeof why);
  if (err != KP_ERR_NONE) {
    const struct sim_disk_faults *f = sim_disk_faults(n->disk);
    if (err != KP_ERR_CLOSED && f->sync_eio == 0 && sim_disk_counts(n->disk)->enospc == refused)
      sim_fail("a server starts on a disk that works", "node %d: %s: %s", n->id, kp_err_name(err), why);
    say_end(h, "not started", err, why);
    return;
  }
  brk_server_begin(s);
  h->life = SIM_UP;
  sim_note("started clean=%d", s->was_clean);
  brk_loop_run(s->shards[0], brk_server_drained);
  h->life = SIM_STOPPING;
  sim_disk_faults(n->disk)->sync_us_max = h->sync_us_max; /* as for a start */
  err = brk_server_close(s);
  brk_listeners_free(s);
  free(s);
  say_end(h, "stopped", err, "");
}

void sim_sleep(struct brk_shard *sh) {
  struct sim_host *h = (struct sim_host *)sim_now->node;
  h->wake_us = when(h, sim_loop_next_us(sh));
  sim_fiber_leave();
}

/* It found its disk dead: the process ends in the middle of that call. */
static void dead(void *arg) {
  (void)arg;
  for (;;) sim_fiber_leave();
}

/* ---- from outside ---- */

int64_t sim_host_next_us(const struct sim_host *h) {
  if (!h->fiber) return h->down_until_us;
  if (h->paused) return INT64_MAX;
  int64_t busy = when(h, h->node.now_us); /* its clock may be ahead: it did something that took time */
  int64_t next = sim_net_waits(h->node.id) ? sim_all->w.cluster_us : h->wake_us;
  return next > busy ? next : busy;
}

static void gone(struct sim_host *h, bool power) {
  struct sim_node *n = &h->node;
  h->fiber = NULL;
  h->life = SIM_DOWN;
  h->paused = false;
  n->server = NULL;
  sim_jobs_drop(n);
  sim_net_dies(n->id, power);
  h->lit = !power;
  h->down_until_us = sim_all->w.cluster_us + sim_between(&sim_all->trouble, 10000, 5000000);
}

void sim_host_run(struct sim_host *h) {
  struct sim_node *n = &h->node;
  sim_all->w.node = n;
  if (!h->fiber) {
    sim_host_start(h);
    return;
  }
  sim_pass(n, clock_now(h));
  h->wake_us = INT64_MAX;
  if (sim_fiber_enter(h->fiber)) {
    if (sim_disk_in_use(n->disk) != 0 && h->ended == KP_ERR_NONE)
      sim_fail("everything that was opened is closed", "node %d: %d files and mappings", n->id,
               sim_disk_in_use(n->disk));
    bool failed = sim_disk_in_use(n->disk) != 0;
    gone(h, false);
    if (failed) {
      sim_disk_abandoned(n->disk);
      sim_disk_crash(n->disk, SIM_CRASH_PROCESS);
    } else if (h->ended == KP_ERR_NONE) {
      sim_watch_stopped(h);
      sim_trouble_rot(h);
    }
    return;
  }
  if (!sim_disk_dead(n->disk)) return;
  sim_faults[SIM_MID_CHANGE]++;
  sim_host_kill(h, sim_one_in(&sim_all->trouble, 2));
}

void sim_host_start(struct sim_host *h) {
  KP_ASSERT(h->fiber == NULL, "node %d runs", h->node.id);
  sim_all->w.node = &h->node;
  if (!h->lit) sim_net_powered(h->node.id);
  h->lit = true;
  h->starts++;
  h->life = SIM_STARTING;
  h->wake_us = sim_all->w.cluster_us;
  h->down_until_us = INT64_MAX;
  /* All that a start waits for passes at once: on a disk that is slow for a moment that would be minutes. */
  sim_disk_faults(h->node.disk)->sync_us_max = h->sync_us_max;
  sim_pass(&h->node, clock_now(h));
  sim_note("start");
  h->fiber = sim_fiber_new(process, h);
}

void sim_host_stop(struct sim_host *h) {
  if (h->life != SIM_UP) return;
  sim_all->w.node = &h->node;
  sim_note("SIGTERM");
  sim_faults[SIM_STOPPED]++;
  sim_disk_faults(h->node.disk)->sync_us_max = h->sync_us_max; /* as for a start */
  sim_pass(&h->node, clock_now(h));
  brk_server_stop(h->node.server->shards[0]);
  h->wake_us = sim_all->w.cluster_us;
}

static void end(struct sim_host *h, bool power) {
  struct sim_node *n = &h->node;
  sim_all->w.node = n;
  sim_note("%s", power ? "power cut" : "killed");
  if (h->fiber) sim_fiber_drop(h->fiber);
  sim_disk_abandoned(n->disk);
  sim_disk_crash(n->disk, power ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
  if (power) sim_rng_bytes(&sim_all->trouble, n->boot_id, sizeof n->boot_id);
  gone(h, power);
}

void sim_host_kill(struct sim_host *h, bool power) {
  sim_faults[power ? SIM_POWER_CUT : SIM_KILLED]++;
  end(h, power);
}

/* ---- the machine ---- */

static void add(char **argv, int *n, char *text, size_t text_n, const char *row) {
  snprintf(text, text_n, "%s", row);
  argv[(*n)++] = "--override";
  argv[(*n)++] = text;
}

static struct brk_props *make_config(int32_t id) {
  static const char *const same[] = {"log.dirs=/d",
                                     "log.retention.check.interval.ms=5000",
                                     "log.initial.task.delay.ms=3000",
                                     "log.cleaner.backoff.ms=500",
                                     "offsets.topic.num.partitions=2",
                                     "offsets.topic.segment.bytes=5000000",
                                     "offsets.retention.minutes=10000000",
                                     "producer.id.expiration.ms=2000000000",
                                     "metadata.log.max.record.bytes.between.snapshots=20000",
                                     "kask.disk.reserve.bytes=0"},
                           *const txns[] = {"transaction.state.log.num.partitions=2",
                                            "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000"},
                           *const shares[] = {"share.coordinator.state.topic.num.partitions=2",
                                              "group.share.delivery.count.limit=10",
                                              "group.share.min.record.lock.duration.ms=1000",
                                              "group.share.record.lock.duration.ms=5000",
                                              "group.share.min.session.timeout.ms=1000",
                                              "group.share.session.timeout.ms=6000",
                                              "group.share.min.heartbeat.interval.ms=500",
                                              "group.share.heartbeat.interval.ms=1000",
                                              "group.share.initialize.retry.interval.ms=2000"};
  char text[32][256], row[256], voters[200] = "", why[512] = "", *env[] = {NULL}, *argv[64];
  int n = 0, rows = 0;
  for (size_t i = 0; i < sizeof same / sizeof *same; i++) add(argv, &n, text[rows++], sizeof *text, same[i]);
  for (size_t i = 0; sim_all->kinds.txns && i < sizeof txns / sizeof *txns; i++)
    add(argv, &n, text[rows++], sizeof *text, txns[i]);
  for (size_t i = 0; sim_all->kinds.shares && i < sizeof shares / sizeof *shares; i++)
    add(argv, &n, text[rows++], sizeof *text, shares[i]);
  snprintf(row, sizeof row, "kask.shards=%d", sim_all->kinds.shards);
  add(argv, &n, text[rows++], sizeof *text, row);
  snprintf(row, sizeof row, "node.id=%d", id);
  add(argv, &n, text[rows++], sizeof *text, row);
  snprintf(row, sizeof row, "listeners=PLAINTEXT://10.0.0.%d:%d%s", id, SIM_PORT, "");
  if (sim_all->n > 1) {
    int32_t controllers = sim_all->n >= 5 ? 5 : 3;
    for (int32_t i = 1; i <= sim_all->n && i <= controllers; i++)
      snprintf(voters + strlen(voters), sizeof voters - strlen(voters), "%s%d@10.0.0.%d:%d", i > 1 ? "," : "", i, i,
               SIM_CONTROLLER_PORT);
    if (id <= controllers)
      snprintf(row + strlen(row), sizeof row - strlen(row), ",CONTROLLER://10.0.0.%d:%d", id, SIM_CONTROLLER_PORT);
    add(argv, &n, text[rows++], sizeof *text, row);
    add(argv, &n, text[rows++], sizeof *text,
        id <= controllers ? "process.roles=broker,controller" : "process.roles=broker");
    snprintf(row, sizeof row, "controller.quorum.voters=%s", voters);
    add(argv, &n, text[rows++], sizeof *text, row);
    add(argv, &n, text[rows++], sizeof *text, "controller.listener.names=CONTROLLER");
    add(argv, &n, text[rows++], sizeof *text, "inter.broker.listener.name=PLAINTEXT");
    add(argv, &n, text[rows++], sizeof *text, "default.replication.factor=3");
    add(argv, &n, text[rows++], sizeof *text, "min.insync.replicas=2");
    add(argv, &n, text[rows++], sizeof *text, "offsets.topic.replication.factor=3");
  } else {
    add(argv, &n, text[rows++], sizeof *text, row);
  }
  struct brk_props *props = NULL;
  enum kp_err err = brk_config_load(n, argv, env, &props, why, sizeof why);
  KP_ASSERT(err == KP_ERR_NONE, "%s", why);
  return props;
}

static void make_disk(struct sim_host *h, uint64_t seed) {
  struct sim_node *n = &h->node;
  n->disk = sim_disk_new(seed);
  sim_disk_clock(n->disk, &n->now_ms);
  sim_disk_pause(n->disk, sim_pause, n);
  sim_disk_died(n->disk, dead);
  h->sync_us_max = sim_one_in(&sim_all->trouble, 2) ? 1000 : 20000;
  sim_disk_faults(n->disk)->sync_us_max = h->sync_us_max;
  struct log_io *io = sim_disk_io(n->disk);
  enum kp_err err = io->ops->mkdir(io, "/d");
  if (err == KP_ERR_NONE && sim_all->kinds.dirs) err = io->ops->mkdir(io, "/e");
  if (err == KP_ERR_NONE) err = io->ops->sync_dir(io, "/");
  KP_ASSERT(err == KP_ERR_NONE, "err=%d", (int)err);
}

void sim_host_init(struct sim_host *h, int32_t id) {
  struct sim_node *n = &h->node;
  n->id = id;
  n->now_us = 1000000 + sim_below(&sim_all->trouble, 1000000000);
  n->now_ms = 1790000000000 + sim_below(&sim_all->trouble, 100);
  sim_rng_bytes(&sim_all->trouble, n->boot_id, sizeof n->boot_id);
  h->clock_us = n->now_us;
  h->clock_at_us = sim_all->w.cluster_us;
  h->clock_rate = 1000;
  h->lit = true;
  h->down_until_us = INT64_MAX;
  sim_all->w.node = n;
  n->config = make_config(id);
  make_disk(h, sim_all->w.seed * 16 + (uint64_t)id);
}

void sim_host_wipe(struct sim_host *h) {
  KP_ASSERT(h->fiber == NULL, "node %d runs", h->node.id);
  sim_all->w.node = &h->node;
  sim_note("disk replaced");
  h->disks++;
  sim_disk_free(h->node.disk);
  make_disk(h, (uint64_t)sim_next(&sim_all->trouble));
}

void sim_host_free(struct sim_host *h) {
  if (h->fiber) end(h, false);
  sim_disk_free(h->node.disk);
  brk_props_unref(h->node.config);
}
