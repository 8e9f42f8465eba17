/* The share coordinator: what share groups did with each partition, kept in __share_group_state (KIP-932,
 * org.apache.kafka.coordinator.share of Kafka 4.3.1).
 *
 * The key of a share partition, "group:topic id:partition", says which partition of the topic has it, and so which
 * node. Its leader is the only one that writes (leader epochs), and only for the group's present state (state epochs).
 *
 * Records, as Kafka's: ShareSnapshot (key type 0) has the whole state of a share partition, a tombstone ends it;
 * ShareUpdate (1) has what changed since. After share.coordinator.snapshot.update.records.per.snapshot updates a
 * snapshot follows; what lies before the oldest newest snapshot is deleted from time to time. */
#ifndef BROKER_SHARE_STATE_H
#define BROKER_SHARE_STATE_H

#include "broker/controller.h"
#include "broker/coord.h"
#include "broker/modern_sets.h"
#include "broker/share_partition.h"

extern const struct brk_coord_kind brk_share_kind;

#define BRK_SHARE_TOPIC KP_STR_LIT("__share_group_state")

/* What is asked; the numbers are those of Kafka's requests. */
enum brk_share_op {
  BRK_SHARE_INITIALIZE = 83, /* state_epoch, start (-1: where share.auto.offset.reset says) */
  BRK_SHARE_READ = 84,       /* leader_epoch -> state_epoch, start, ranges */
  BRK_SHARE_WRITE = 85,      /* state_epoch, leader_epoch, start, complete, ranges */
  BRK_SHARE_DELETE = 86,
  BRK_SHARE_SUMMARY = 87, /* -> state_epoch, leader_epoch, start, complete */
  /* kask's own. INITIALIZE, unless there is a state: groups ask again and again, and an early question may come when
   * records have been acknowledged. */
  BRK_SHARE_BEGIN,
};

/* A question about one share partition. Filled in by the caller, who keeps it, the group and ranges to write until
 * done. */
struct brk_share_ask {
  enum brk_share_op op;
  struct kp_str group;
  struct kp_uuid topic_id;
  int32_t partition;
  int32_t state_epoch, leader_epoch; /* -1: whatever they are */
  kp_offset start;
  int32_t complete;               /* records from start on that are done with; -1 = unknown */
  struct brk_share_range *ranges; /* by offset. What was read is malloc'ed, and the caller's */
  int32_t ranges_n;
  void (*done)(struct brk_shard *from, struct brk_share_ask *a); /* once, where it was asked, possibly at once */
  void *arg;
  /* For done. Errors: FENCED_LEADER_EPOCH, FENCED_STATE_EPOCH, INVALID_REQUEST (it was never initialized),
   * UNKNOWN_TOPIC_OR_PARTITION, NOT_COORDINATOR and the like. */
  enum kp_err err;
  const char *message; /* static; NULL: none */
  /* share_state.c's and share_ask.c's own */
  struct brk_shard *from;
  struct kp_str key; /* malloc'ed */
  struct brk_coord_send send;
  struct brk_share_route *route;
};
/* Of the coordinator on this node. */
void brk_share_ask_here(struct brk_shard *from, struct brk_share_ask *a);
/* The coordinator's part of it: send is an ask's, which has its key. */
void brk_share_state_run(struct brk_coord_send *send, void *state);
/* Wherever it is. It is looked for some seconds; the first question of all makes the topic. */
void brk_share_ask(struct brk_shard *from, struct brk_share_ask *a);

/* The same question about many share partitions of a group, in any order at once. */
struct brk_share_many {
  struct brk_share_ask *asks; /* as in tps; with their answers */
  int32_t n;
  enum kp_err err; /* one of theirs, if any failed */
  void *arg;
  /* share_ask.c's own */
  void (*done)(struct brk_shard *from, struct brk_share_many *m);
  struct kp_str group;
  int32_t pending;
};
/* starts: one a partition, or NULL: -1. done: once, possibly at once; m is gone afterwards. */
void brk_share_ask_many(struct brk_shard *from, enum brk_share_op op, struct kp_str group, const struct brk_tps *tps,
                        int32_t state_epoch, const kp_offset *starts,
                        void (*done)(struct brk_shard *from, struct brk_share_many *m), void *arg);

/* "group:topic id:partition", malloc'ed. */
struct kp_str brk_share_key(struct kp_str group, const struct kp_uuid *topic_id, int32_t partition);
/* The group, a slice of key, may have colons. false: it is no such key. */
bool brk_share_key_parse(struct kp_str key, struct kp_str *ret_group, struct kp_uuid *ret_topic_id,
                         int32_t *ret_partition);

/* Puts `news` over `old`; both by offset, without overlaps. Where both speak of a record, more deliveries win, then the
 * later state (PersisterStateBatchCombiner). What lies below start is dropped, unless that is -1. Malloc'ed. */
struct brk_share_range *brk_share_merge(const struct brk_share_range *old, int32_t old_n,
                                        const struct brk_share_range *news, int32_t news_n, kp_offset start,
                                        int32_t *ret_n);

#endif
