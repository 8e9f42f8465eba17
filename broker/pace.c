#include "broker/pace.h"

#include <stdlib.h>

#include "broker/server.h"

enum { PORTIONS = 4, WAIT_MS_MAX = 1000 };

/* -1: no limit. */
static int64_t rate_of(const struct brk_shard *sh, enum brk_paced what) {
  static const char *const keys[BRK_PACES] = {"replica.alter.log.dirs.io.max.bytes.per.second",
                                              "leader.replication.throttled.rate",
                                              "follower.replication.throttled.rate"};
  const char *v = brk_broker_str(sh->server->config, sh->image, sh->server->node_id, keys[what]);
  return v ? strtoll(v, NULL, 10) : -1;
}

static struct brk_pace *at_rate(struct brk_shard *sh, enum brk_paced what, int64_t rate) {
  struct brk_pace *p = &sh->server->paces[what];
  if (atomic_exchange(&p->rate, rate) != rate) atomic_store(&p->until_us, 0);
  return p;
}

int64_t brk_pace_wait_ms(struct brk_shard *sh, enum brk_paced what) {
  int64_t rate = rate_of(sh, what), ms = atomic_load(&at_rate(sh, what, rate)->until_us) / 1000 - sh->mono_ms;
  return rate == 0 || ms > WAIT_MS_MAX ? WAIT_MS_MAX : ms > 0 ? ms : 0;
}

int64_t brk_pace_portion(const struct brk_shard *sh, enum brk_paced what, int64_t most) {
  int64_t rate = rate_of(sh, what), portion = rate / PORTIONS;
  return rate < 0 ? 0 : portion < 1 ? 1 : portion < most ? portion : most;
}

void brk_pace_pay(struct brk_shard *sh, enum brk_paced what, int64_t bytes) {
  int64_t rate = rate_of(sh, what), now_us = sh->mono_ms * 1000;
  if (rate <= 0) return;
  struct brk_pace *p = at_rate(sh, what, rate);
  long long us = (long long)((double)bytes * 1e6 / (double)rate), until = atomic_load(&p->until_us), from;
  do from = until > now_us ? until : now_us;
  while (!atomic_compare_exchange_weak(&p->until_us, &until, from + us));
}
