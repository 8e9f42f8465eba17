/* The partitions that a shard owns: found by (topic id, partition), opened on first use, dropped when the image drops
 * them; retention, idling and checkpoints over all of them. Owner's shard only. */
#ifndef BROKER_PARTITIONS_H
#define BROKER_PARTITIONS_H

#include "broker/flush_many.h"
#include "broker/idle.h"
#include "broker/journal.h"
#include "broker/parked.h"
#include "broker/replica.h"
#include "broker/rouse.h"
#include "broker/sealing.h"

enum { BRK_ROLE_HOOKS = 6 };

struct raft_msg;
struct log_range;
struct brk_peer_call;
/* To other nodes: brk_peer_room, brk_peer_raft, brk_peer_call (broker/peer.h); tests have their own. */
struct brk_talk {
  int64_t (*room)(struct brk_shard *sh, int32_t node);
  bool (*raft)(struct brk_shard *sh, int32_t node, const struct kp_uuid *topic_id, int32_t partition,
               const struct raft_msg *m, const struct log_range *records, int32_t records_n);
  void (*call)(struct brk_shard *sh, struct brk_peer_call *c);
};

struct brk_founding;

struct brk_partitions {
  struct brk_replica **slots; /* hash, chained by hash_next */
  int32_t slots_n, n;
  uint64_t opened;             /* so many since the start */
  struct brk_replica *dirty;   /* have something to flush */
  struct brk_shared *talks;    /* have something to say to other nodes, by talk_next */
  struct brk_shared *stuck;    /* the last of those that wait for room on a connection; a ring, by stuck_next */
  const struct brk_talk *talk; /* how; NULL: a single node */
  void (*on_role[BRK_ROLE_HOOKS])(struct brk_shard *sh, struct brk_replica *r); /* brk_partitions_on_role */
  struct brk_flush_many flush_many;
  struct brk_server *server;
  struct brk_journal_shard journals[BRK_DIRS_MAX]; /* by directory */
  struct brk_cleaner *cleaner;
  struct brk_sealing *sealing; /* NULL before the first */
  struct brk_timer maintain;   /* maintain.c: the sweep and where it is */
  int32_t sweep_topic, sweep_partition;
  int64_t appended_bytes;      /* since start */
  int64_t elections_us;        /* replica_shared.c: when the next election may begin */
  int64_t cut_ms, next_cut_ms; /* replica_follow.c: when the last log was cut; when there is room for one more */
  struct brk_key_index *key_first, *key_last; /* key indexes with work to do: key_index.c */
  int32_t key_running;
  struct brk_rouse rouse;
  struct brk_move *moves;        /* from one of log.dirs to another: move.c */
  struct brk_idle idle;          /* open logs by last use */
  struct brk_parked_set *parked; /* what is known of those that are not open */
  bool closed_unsynced;          /* logs were closed without a sync: a clean stop has one to do */
};

enum kp_err brk_partitions_init(struct brk_shard *sh);
/* Close every log; clean: with snapshots and trimmed indexes. KP_ERR_IO if one could not. */
enum kp_err brk_partitions_done(struct brk_shard *sh);

/* A clean stop: flush every log that has something unflushed, on the calling thread. The shards have stopped. */
enum kp_err brk_partitions_settle(struct brk_server *s);

/* The replica of a partition that this shard owns and the image has; opens its log.
 * Errors: UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION, KAFKA_STORAGE_ERROR. */
enum kp_err brk_replica_get(struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition,
                            struct brk_replica **ret);
/* Close an idle log (brk_idle_may_close) and keep a row of it; r is freed. Not if there is no memory for the row. */
void brk_replica_park(struct brk_replica *r);
/* The same of one that is only quiet (brk_replica_quiet); what it has in memory alone goes, as with a clean stop. NULL:
 * it is still there. */
const struct brk_parked *brk_replica_put_away(struct brk_replica *r);
/* A replica of a log that its holder has opened and keeps: __cluster_metadata-0 and its controller. Among the others it
 * is appended to, flushed and committed like them, and let alone by all that goes by topics. known: what the journal
 * says of it now, NULL: nothing. founding, high_watermark: one of several nodes, see replica_shared.h; NULL: alone, and
 * all of it is committed. Shard 0, before its loop runs. NULL: no memory, or the disk failed. */
struct brk_replica *brk_replica_lend(struct brk_shard *sh, struct log *log, struct log_group *group, kp_epoch epoch,
                                     const struct log_known *known, const struct brk_founding *founding,
                                     kp_offset high_watermark);
/* The loop has ended: the log is its holder's again. r is freed. Before brk_partitions_done. */
void brk_replica_return(struct brk_replica *r);
/* Only if it is open already. */
struct brk_replica *brk_replica_find(struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition);
void brk_partitions_each(struct brk_shard *sh, void (*each)(void *arg, struct brk_replica *r), void *arg);
/* Into the table and out of it, for partitions.c. false: no memory. */
bool brk_partitions_put(struct brk_partitions *ps, struct brk_replica *r);
void brk_partitions_remove(struct brk_partitions *ps, struct brk_replica *r);
/* The shard has a new image: drop what is gone, take over changed configs. old may be NULL. */
void brk_partitions_image(struct brk_shard *sh, const struct brk_image *old);
/* Does the shard's image have other configs of this broker, or of all brokers, than old? */
bool brk_broker_configs_changed(const struct brk_shard *sh, const struct brk_image *old);
/* <one of log.dirs>/<topic>-<partition>: where it is, or where it would be looked for in vain. */
void brk_partition_dir(const struct brk_shard *sh, const struct brk_topic *t, int32_t partition, char *ret, size_t n);

/* It is deleted, or other nodes' from now on. r may be gone afterwards. */
void brk_replica_end(struct brk_replica *r, enum kp_err err);
/* Its log is closed. */
void brk_replica_free(struct brk_replica *r);

#endif
