/* make sim-cluster SEED=n [STEPS=n] | SEEDS=a..b: clusters from seeds. A step is a tenth of a second. */
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "broker/sim/cluster/clients.h"
#include "broker/sim/cluster/trouble.h"
#include "broker/sim/fiber.h"
#include "kproto/assert.h"
#include "kproto/mutant.h"
#include "raft/mutant.h"

enum { STEPS_DEFAULT = 400, STEP_US = 100000, SETTLE_US = 60000000 };

struct sim_world *sim_now;
struct sim_cluster *sim_all;

/* Kafka allows no segments below 1 MiB; here they are that much smaller, so that rolls are frequent. Linked with
 * --wrap. */
enum { SEGMENTS_SMALLER = 256 };
void __real_brk_topic_config_resolve(const struct brk_props *fixed, const struct brk_image *img, int32_t node_id,
                                     const struct brk_props *overrides, struct brk_topic_config *ret);
void __wrap_brk_topic_config_resolve(const struct brk_props *fixed, const struct brk_image *img, int32_t node_id,
                                     const struct brk_props *overrides, struct brk_topic_config *ret);
void __wrap_brk_topic_config_resolve(const struct brk_props *fixed, const struct brk_image *img, int32_t node_id,
                                     const struct brk_props *overrides, struct brk_topic_config *ret) {
  __real_brk_topic_config_resolve(fixed, img, node_id, overrides, ret);
  ret->log.segment_bytes /= SEGMENTS_SMALLER;
}

/* Everything that is due until then happens, in the order of time. */
static void advance(int64_t until_us) {
  struct sim_world *w = &sim_all->w;
  for (;;) {
    int64_t next = sim_net_next_us(), clients = sim_clients_next_us(sim_all->clients);
    int32_t who = 0;
    if (clients < next) next = clients;
    for (int32_t i = 1; i <= sim_all->n; i++) {
      int64_t at = sim_host_next_us(&sim_all->hosts[i]);
      if (at >= next) continue;
      next = at;
      who = i;
    }
    if (next > until_us) break;
    if (next > w->cluster_us) w->cluster_us = next;
    if (who > 0) {
      sim_host_run(&sim_all->hosts[who]);
    } else {
      sim_net_deliver(w->cluster_us);
      sim_clients_run(sim_all->clients);
    }
  }
  w->cluster_us = until_us;
}

static int64_t number(const char *name, int64_t otherwise) {
  const char *s = getenv(name);
  return s && *s ? strtoll(s, NULL, 10) : otherwise;
}

/* What a run is asked for beside its seed. */
struct options {
  int64_t steps;
  int32_t nodes; /* 0: as the seed says */
  bool verbose, untold;
};

static void make(uint64_t seed, const struct options *o) {
  struct sim_cluster *c = calloc(1, sizeof *c);
  KP_ASSERT(c != NULL, "no memory for %zu bytes", sizeof *c);
  sim_all = c;
  sim_now = &c->w;
  c->w.seed = seed;
  c->w.steps_max = o->steps;
  c->w.verbose = o->verbose;
  c->w.untold = o->untold;
  c->w.trace = 0xcbf29ce484222325u;
  c->w.cluster_us = 1;
  sim_rng_init(&c->w.work, seed, 21);
  sim_rng_init(&c->w.schedule, seed, 22);
  sim_rng_init(&c->net, seed, 23);
  sim_rng_init(&c->trouble, seed, 24);
  sim_net_init(&c->net);
  c->n = o->nodes > 0 ? o->nodes : 3 + (int32_t)(sim_one_in(&c->trouble, 3) ? sim_between(&c->trouble, 1, 4) : 0);
  c->hosts = calloc((size_t)c->n + 1, sizeof *c->hosts);
  KP_ASSERT(c->hosts != NULL, "no memory for %d nodes", c->n);
  c->w.node = &c->hosts[0].node;
  sim_trouble_draw_all();
  for (int32_t i = 1; i <= c->n; i++) sim_host_init(&c->hosts[i], i);
  c->truth = sim_truth_new();
  sim_trouble_draw();
  c->clients = sim_clients_new((int32_t)number("CLIENTS", 3));
}

static void unmake(void) {
  struct sim_cluster *c = sim_all;
  sim_clients_free(c->clients);
  for (int32_t i = 1; i <= c->n; i++) sim_host_free(&c->hosts[i]);
  sim_watch_done();
  sim_truth_free(c->truth);
  sim_net_done();
  free(c->hosts);
  free(c);
  sim_fibers_free();
}

_Noreturn static void stuck(const char *why) {
  sim_watch_dump();
  sim_fail("when the trouble is over, everything goes on", "%s", why);
}

static bool all_serve(void) {
  for (int32_t i = 1; i <= sim_all->n; i++)
    if (sim_all->hosts[i].life != SIM_UP) return false;
  return true;
}

/* The first start needs all controllers, a topic as many brokers as it has replicas. */
static bool could_not_begin(void) {
  for (int32_t i = 1; i <= sim_all->n; i++) {
    const struct sim_host *h = &sim_all->hosts[i];
    if (h->life == SIM_UP && brk_image_topic(h->node.server->shards[0]->image, KP_STR_LIT("__transaction_state")))
      return false;
  }
  return true;
}

/* The trouble is over, but for one node: within a time everything that was promised is there, and what was on its way
 * arrives. Then that one comes back as well. */
static void settle(void) {
  char why[200] = "";
  int64_t until = sim_all->w.cluster_us + SETTLE_US;
  sim_trouble_leave_one();
  sim_clients_finish(sim_all->clients);
  /* Whom the one that stays broken kept from making their topics, for it never registered, have their turn after it. */
  bool late = false;
  while (!late && !sim_clients_finished(sim_all->clients, why)) {
    late = sim_all->w.cluster_us > until && could_not_begin();
    if (sim_all->w.cluster_us > until && !late) stuck(why);
    advance(sim_all->w.cluster_us + STEP_US);
    sim_watch();
  }
  if (!late) sim_clients_check(sim_all->clients);
  sim_trouble_end();
  until = sim_all->w.cluster_us + SETTLE_US;
  while (!all_serve() || sim_watch_lack() > 0 || !sim_watch_coordinated() ||
         (late && !sim_clients_finished(sim_all->clients, why))) {
    if (sim_all->w.cluster_us > until)
      stuck(!all_serve()               ? "a node does not serve"
            : sim_watch_lack() > 0     ? "a replica doesn't get back what it lost"
            : !sim_watch_coordinated() ? "who leads doesn't coordinate"
                                       : why);
    advance(sim_all->w.cluster_us + STEP_US);
    sim_watch();
  }
  if (late) sim_clients_check(sim_all->clients);
  sim_watch_end();
}

static uint64_t run_one(uint64_t seed, const struct options *o, int64_t totals[10]) {
  make(seed, o);
  struct sim_world *w = &sim_all->w;
  for (int32_t i = 1; i <= sim_all->n; i++) sim_host_start(&sim_all->hosts[i]);
  int64_t quiet = sim_one_in(&sim_all->trouble, 2) ? 20 : 0; /* is the cluster born in peace? */
  for (int64_t step = 0; step < o->steps; step++) {
    w->totals.steps++;
    if (step >= quiet) sim_trouble();
    advance(w->cluster_us + STEP_US);
    sim_watch();
  }
  settle();
  const struct sim_truth *t = sim_all->truth;
  int64_t sums[10] = {1,
                      t->acked,
                      t->acked_records,
                      t->read_records,
                      t->refused,
                      t->elections,
                      w->cluster_us,
                      0,
                      sim_clients_transactions(sim_all->clients),
                      sim_clients_shared(sim_all->clients)};
  for (int32_t i = 1; i <= sim_all->n; i++) sums[7] += sim_all->hosts[i].starts;
  for (int i = 0; i < 10; i++) totals[i] += sums[i];
  uint64_t trace = w->trace;
  unmake();
  return trace;
}

static double now_s(void) {
  struct timespec ts = {0};
  timespec_get(&ts, TIME_UTC);
  return (double)ts.tv_sec + (double)ts.tv_nsec / 1e9;
}

int main(void) {
  const char *range = getenv("SEEDS"), *dots = range ? strstr(range, "..") : NULL;
  int64_t seconds_max = number("SECONDS_MAX", INT64_MAX), totals[10] = {0};
  uint64_t from = (uint64_t)number("SEED", range && *range ? strtoll(range, NULL, 10) : 1);
  uint64_t to = dots ? strtoull(dots + 2, NULL, 10) : from;
  bool twice = number("TWICE", 0) != 0;
  struct options o = {.steps = number("STEPS", STEPS_DEFAULT),
                      .nodes = (int32_t)number("NODES", 0),
                      .verbose = number("VERBOSE", 0) != 0,
                      .untold = from != to && !twice && number("VERBOSE", 0) == 0};
  /* Lives are short: what one gives back the next one takes, and the system hears nothing of it. */
  mallopt(M_MMAP_THRESHOLD, 1 << 30);
  mallopt(M_TRIM_THRESHOLD, 1 << 30);
#ifdef KP_MUTANTS
  kp_mutant = (int)number("MUTANT", 0);
  raft_mutant = kp_mutant - 100;
#endif
  double began = now_s();
  for (uint64_t seed = from; seed <= to && now_s() - began < (double)seconds_max; seed++) {
    uint64_t trace = run_one(seed, &o, totals);
    if (twice && run_one(seed, &o, totals) != trace) {
      fprintf(stderr, "BROKEN: the same seed gives the same run\nseed %" PRIu64 "\n", seed);
      return 1;
    }
    if (from == to) printf("seed %" PRIu64 ": trace %016" PRIx64 "\n", seed, trace);
  }
  printf("seeds %" PRId64 "  simulated hours %.2f (%.0f an hour)  starts %" PRId64 "  elections %" PRId64 "\n",
         totals[0], (double)totals[6] / 3.6e9, (double)totals[6] / 1e6 / (now_s() - began), totals[7], totals[5]);
  sim_faults_print();
  printf("acknowledged: batches %" PRId64 " (records %" PRId64 "); refused %" PRId64
         "; records read and checked %" PRId64 "\ntransactions committed %" PRId64
         "; records accepted in share groups %" PRId64 "\nlost: 0\n",
         totals[1], totals[2], totals[4], totals[3], totals[8], totals[9]);
  return 0;
}
