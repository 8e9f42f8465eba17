/* A log on its way to another of log.dirs (AlterReplicaLogDirs, KIP-113). While it is written to it is copied into
 * `<topic>-<partition>.<32 hex>-future` beside its new place. When little is missing its clients are sent away for a
 * moment (NOT_LEADER_OR_FOLLOWER: they ask again), the log is closed, the rest is copied, the new journal hears of it,
 * and the copy gets the name; only then the old directory loses it. A crash before that leaves the log where it was,
 * and the next start removes the copy; one between the two names is settled by dirs.h.
 *
 * In a cluster the replica hands over its lead first, and to raft it is a restart; its journal stays the same. Owner's
 * shard. */
#ifndef BROKER_MOVE_H
#define BROKER_MOVE_H

#include "broker/replica.h"

/* Begins, or changes its destination; where it is already: an earlier wish is taken back. Errors: those of
 * brk_replica_get; NO_MEMORY. */
enum kp_err brk_move(struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition, int32_t to);

struct brk_moving {
  int32_t to;     /* index of the directory */
  int64_t copied; /* bytes */
  int64_t lag;    /* offsets that the copy lacks */
};
/* false: it isn't moved. */
bool brk_move_look(struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition, struct brk_moving *ret);
/* It is copied: nobody may exchange its segments. */
bool brk_replica_moves(const struct brk_replica *r);
/* Its log may not be opened now. */
bool brk_move_closed(const struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition);
/* The topic is deleted. */
void brk_moves_forget(struct brk_shard *sh, const struct kp_uuid *topic_id);
/* Before the loops end: what is only copied so far is given up, as by a crash. */
void brk_moves_stop(struct brk_shard *sh);

#endif
