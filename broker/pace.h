/* A rate in bytes a second that all shards share: what was done takes its time, whoever comes next. Any thread. */
#ifndef BROKER_PACE_H
#define BROKER_PACE_H

#include <stdatomic.h>
#include <stdint.h>

struct brk_shard;

/* Each has a dynamic broker key; without it there is no limit. */
enum brk_paced {
  BRK_PACE_MOVES,    /* replica.alter.log.dirs.io.max.bytes.per.second */
  BRK_PACE_LEADER,   /* leader.replication.throttled.rate */
  BRK_PACE_FOLLOWER, /* follower.replication.throttled.rate */
  BRK_PACES
};

struct brk_pace {
  atomic_llong until_us; /* monotonic: what was done so far is paid for then */
  atomic_llong rate;     /* at which; another one begins without debts */
};

/* How long to wait before asking again, a second at most; 0: go on. */
int64_t brk_pace_wait_ms(struct brk_shard *sh, enum brk_paced what);
/* Bytes that may go at once: a quarter of a second's, between 1 and `most`. 0: there is no limit. */
int64_t brk_pace_portion(const struct brk_shard *sh, enum brk_paced what, int64_t most);
void brk_pace_pay(struct brk_shard *sh, enum brk_paced what, int64_t bytes);

#endif
