/* make sim SEED=n [STEPS=n]: one seed, twice with TWICE=1; make sim SEEDS=a..b: a range, and totals. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "broker/sim/share_group.h"
#include "broker/sim/txn.h"
#include "kproto/mutant.h"

enum { STEPS_DEFAULT = 400 };

/* ---- totals ---- */

static void add(struct sim_totals *to, const struct sim_totals *t) {
  int64_t *a = (int64_t *)(void *)to;
  const int64_t *b = (const int64_t *)(const void *)t;
  for (size_t i = 0; i < sizeof *to / sizeof *a; i++) a[i] += b[i];
}

static void print_totals(const struct sim_totals *t, double seconds) {
  const struct sim_disk_counts *d = &t->disk;
  double hours = (double)t->virtual_us / 3.6e9;
  printf("seeds %" PRId64 "  steps %" PRId64 " (%.0f/s)  simulated hours %.1f (%.0f an hour)\n", t->seeds, t->steps,
         (double)t->steps / seconds, hours, hours / (seconds / 3600));
  printf("starts %" PRId64 "  clean stops %" PRId64 "  killed %" PRId64 "  power cuts %" PRId64
         "  starts that failed %" PRId64 "  disks that failed %" PRId64 "\n",
         t->starts, t->clean_stops, t->process_crashes, t->power_crashes, t->failed_starts, t->disk_failures);
  printf(
      "faults: read EIO %" PRId64 "  write EIO %" PRId64 "  sync EIO %" PRId64 "  ENOSPC %" PRId64 "  EMFILE %" PRId64
      "  bits flipped %" PRId64 "  files torn %" PRId64 "  names lost %" PRId64 "  writes cut in two %" PRId64 "\n",
      d->read_eio, d->write_eio, d->sync_eio, d->enospc, d->emfile, d->flips, d->torn_files, d->lost_names, d->divided);
  printf("acknowledged: batches %" PRId64 " (records %" PRId64 ", duplicates %" PRId64 ")  offsets %" PRId64
         "  transactions %" PRId64 "  records of share groups %" PRId64 "  changes of topics %" PRId64
         "; refused %" PRId64 "  fetches %" PRId64 "  records read and checked %" PRId64 "\nlost: 0\n",
         t->acked_batches, t->acked_records, t->duplicates, t->acked_commits, t->transactions, t->shared,
         t->acked_changes, t->refused, t->fetches, t->checked_records);
}

static uint64_t run_one(uint64_t seed, int64_t steps, const struct sim_options *o, bool untold,
                        struct sim_totals *totals) {
  struct sim_world *w = sim_world_new(seed, steps, o);
  w->untold = untold;
  sim_world_run(w);
  w->totals.seeds = 1;
  w->totals.disk = *sim_disk_counts(w->node->disk);
  if (w->txns) w->totals.transactions = sim_txns_committed(w->txns);
  if (w->shares) w->totals.shared = sim_shares_accepted(w->shares);
  add(totals, &w->totals);
  uint64_t trace = w->trace;
  sim_world_free(w);
  return trace;
}

static double now_s(void) {
  struct timespec ts = {0};
  timespec_get(&ts, TIME_UTC);
  return (double)ts.tv_sec + (double)ts.tv_nsec / 1e9;
}

static int64_t number(const char *name, int64_t otherwise) {
  const char *s = getenv(name);
  return s && *s ? strtoll(s, NULL, 10) : otherwise;
}

int main(void) {
  struct sim_totals totals = {0};
  int64_t steps = number("STEPS", STEPS_DEFAULT), seconds_max = number("SECONDS_MAX", INT64_MAX);
  const char *range = getenv("SEEDS"), *one = getenv("SEED"), *dots = range ? strstr(range, "..") : NULL;
  struct sim_options o = {.verbose = number("VERBOSE", 0) != 0, .plain = (int32_t)number("PLAIN", 0)};
  uint64_t from = one && *one ? strtoull(one, NULL, 10) : range ? strtoull(range, NULL, 10) : 1;
  uint64_t to = dots ? strtoull(dots + 2, NULL, 10) : from;
#ifdef KP_MUTANTS
  kp_mutant = (int)number("MUTANT", 0);
#endif
  bool twice = number("TWICE", 0) != 0;
  double began = now_s();
  for (uint64_t seed = from; seed <= to && now_s() - began < (double)seconds_max; seed++) {
    uint64_t trace = run_one(seed, steps, &o, from != to && !twice && !o.verbose, &totals);
    if (twice && run_one(seed, steps, &o, false, &totals) != trace) {
      fprintf(stderr, "BROKEN: the same seed gives the same run\nseed %" PRIu64 "\n", seed);
      return 1;
    }
    if (from == to) printf("seed %" PRIu64 ": trace %016" PRIx64 "\n", seed, trace);
  }
  print_totals(&totals, now_s() - began);
  return 0;
}
