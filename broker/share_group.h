/* Share groups (KIP-932, org.apache.kafka.coordinator.group.modern.share of Kafka 4.3.1) on the frame of modern.h:
 * their members, and which partitions each of them fetches. Several may have the same one; there is nothing to revoke.
 *
 * What happens to the records is not theirs: that is kept by the share coordinator (share_state.h), a state for each
 * share partition, which is begun when a member subscribes to a topic. Only partitions with a state are assigned. */
#ifndef BROKER_SHARE_GROUP_H
#define BROKER_SHARE_GROUP_H

#include "broker/assignor.h"
#include "broker/group_int.h"
#include "broker/modern.h"

enum { /* types of records */
       BRK_REC_SHARE_MEMBER = 10,
       BRK_REC_SHARE_GROUP = 11,
       BRK_REC_SHARE_TARGET_EPOCH = 12,
       BRK_REC_SHARE_TARGET = 13,
       BRK_REC_SHARE_CURRENT = 14,
       BRK_REC_SHARE_STATES = 15,
};

/* Which share partitions have a state at the share coordinator. */
struct brk_share_states {
  struct brk_tps beginning; /* it was asked for */
  struct brk_tps begun;
  struct brk_tps ending; /* topics, as partition 0: their states are being deleted */
};

struct brk_share_group {
  struct brk_modern m;
  struct brk_share_states states;
  int64_t states_ms; /* monotonic clock at their last record */
  bool assigned;     /* all that can be assigned is, as far as is known */
};

extern const struct brk_modern_kind brk_share_group_kind;

/* Kafka's SimpleAssignor: each partition goes to as many members as it takes for everybody to have some, each member
 * gets as many as the others; what members have they keep. Runs on this struct's `a` only. */
struct brk_share_assign {
  struct brk_assign a;
  const struct brk_tps *begun; /* nothing else is assigned */
};
extern const struct brk_assignor brk_assignor_simple;

static inline struct brk_share_group *brk_share_group_of(struct brk_modern *m) {
  return KP_CONTAINER(m, struct brk_share_group, m);
}

/* ---- share_group.c: state, from records ---- */
/* NULL: there is none, or (*ret_other) the group is of another type. */
struct brk_share_group *brk_share_group_find(const struct brk_coordinator *c, struct kp_str id, bool *ret_other);
void brk_share_states_free(struct brk_share_states *s);
void brk_share_states_copy(struct brk_share_states *to, const struct brk_share_states *from);

/* ---- share_group_record.c: records, from state that is to be ---- */
struct brk_share_says { /* a member; a null field keeps what was */
  struct kp_str member_id, rack_id, client_id, client_host;
  int32_t topics_n; /* -1 keeps */
  const struct kp_str *topics;
};
/* Writes the member's record if that changes anything. true: it has other topics now. */
bool brk_share_put_member(struct brk_share_group *g, struct brk_coord_write *w, const struct brk_share_says *says);
void brk_share_put_epoch(struct brk_share_group *g, struct brk_coord_write *w, int32_t epoch);
void brk_share_put_target(struct brk_share_group *g, struct brk_coord_write *w, struct kp_str member_id,
                          const struct brk_tps *target);
void brk_share_put_target_epoch(struct brk_share_group *g, struct brk_coord_write *w, int32_t epoch);
void brk_share_put_current(struct brk_share_group *g, struct brk_coord_write *w, const struct brk_modern_member *m,
                           int32_t epoch, const struct brk_tps *assigned);
void brk_share_put_states(struct brk_share_group *g, struct brk_coord_write *w, const struct brk_share_states *s);
void brk_share_drop_member(struct brk_share_group *g, struct brk_coord_write *w, struct kp_str member_id);
void brk_share_put_end(struct brk_modern *m, struct brk_coord_write *w); /* g is gone after it */

/* ---- share_group_heartbeat.c ---- */
void brk_share_group_heartbeat(struct brk_coordinator *c, struct brk_req *req);
void brk_share_group_expired(struct brk_modern_member *m);
void brk_share_group_loaded(struct brk_modern *m);
struct kp_share_group_describe_response_described_group;
void brk_share_group_describe(struct brk_coordinator *c, struct kp_str group_id, struct kp_arena *arena,
                              struct kp_share_group_describe_response_described_group *out);

/* ---- share_group_states.c: states begin and end ---- */
/* Partitions of these topics that have no state yet, and nobody has asked for one lately. g may be NULL. */
void brk_share_missing(const struct brk_share_group *g, const struct brk_coordinator *c, int32_t n,
                       const struct kp_str *names, struct brk_tps *ret);
/* Begins states anew: at starts (one a partition), or where share.auto.offset.reset says (NULL). Makes the group if it
 * isn't there. done (may be NULL) comes on the coordinator's shard when they are there and known to be, or with why
 * not. */
void brk_share_begin(struct brk_coordinator *c, struct kp_str group_id, const struct brk_tps *tps,
                     const kp_offset *starts, void (*done)(void *arg, enum kp_err err), void *arg);
/* Ends the states of one topic, as above. NOT_FOUND: it has none. */
enum kp_err brk_share_end(struct brk_share_group *g, const struct brk_topic *t,
                          void (*done)(void *arg, enum kp_err err), void *arg);
/* Topics that are gone have no states. */
void brk_share_topic_deleted(struct brk_modern *m, const struct brk_topic *t);

#endif
