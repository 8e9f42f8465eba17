/* The inside of the controller: controller.c (changes, group commit, publishing), controller_start.c (bootstrap,
 * registration), controller_topics.c (auto-creation, producer ids). Shard 0, and the main thread at start and stop. */
#ifndef BROKER_CONTROLLER_INT_H
#define BROKER_CONTROLLER_INT_H

#include "broker/controller.h"
#include "broker/controller_brokers.h"
#include "broker/controller_member.h"
#include "broker/controller_voters.h"
#include "broker/metadata_clean.h"
#include "broker/metadata_snapshot.h"
#include "broker/read_index.h"
#include "broker/server.h"
#include "kproto/gen/allocate_producer_ids.h"

struct brk_publish {
  struct brk_call call;
  struct brk_image *image; /* referenced; the shard takes the reference over */
};

/* Producer ids of one shard; touched by that shard alone. */
struct brk_pids {
  int64_t next, end;
  bool asking; /* for a new block */
  struct brk_producer_id *first, *last;
  /* The next block is asked for here, or at the node whose controller is active. */
  struct brk_id_block block;
  struct brk_peer_call call;
  struct kp_allocate_producer_ids_request ask;
};

/* A node that is or was there, by its replica of the metadata log. */
struct brk_watched {
  raft_id id;
  bool up;
  struct brk_watched *next;
};

/* controller_voters.c */
struct brk_voters {
  struct brk_voters_change *change; /* somebody waits for the group to follow */
  struct brk_records record;        /* appended, not committed yet */
  kp_offset end;                    /* of the log behind it, 0 = none */
  struct brk_change registers;      /* RegisterControllerRecords */
  int64_t register_ms;              /* mono: not before, for the last try failed */
  bool registering;
};

struct brk_controller {
  struct brk_server *server;
  struct brk_metadata_log log;
  struct log_group *journal_group; /* of the metadata log, in the journal; NULL: there is no journal */
  bool is_known;                   /* the journal has heard of the group before */
  struct brk_replica *replica;     /* of the metadata log: among shard 0's partitions */
  int64_t broker_epoch;            /* offset of this run's RegisterBrokerRecord */
  /* Changes wait here; a group of them is written together. */
  struct brk_change *first, *last;
  struct brk_change *group;
  struct brk_timer again; /* raft takes no records just now */
  struct brk_image *next; /* what the group makes of log.image */
  bool busy;
  bool awaits; /* the group is appended, not committed */
  bool active; /* this node runs the changes: a single one always, of several the leader of the log's group */
  bool failed; /* a flush failed: nothing is written any more */
  struct brk_waiter commits;
  struct brk_read read;         /* of a group that writes nothing */
  struct log_flush flush;       /* the last one, at the stop */
  struct brk_sessions sessions; /* of brokers, while this node is active */
  struct brk_member member;     /* this node as one of them */
  struct brk_voters voters;
  struct brk_watched *watched; /* other nodes */
  raft_term watched_term;      /* in which this node, leading, has told raft of them */
  struct brk_change begin;     /* the first of a term */
  bool beginning;
  struct brk_publish publish[BRK_SHARDS_MAX];
  int32_t publish_left;
  struct brk_pids pids[BRK_SHARDS_MAX];
  int64_t snapshot_bytes; /* metadata.log.max.record.bytes.between.snapshots */
  bool snapshotting;
  struct brk_snapshot snapshot;
  struct brk_job snapshot_job;
  int64_t snapshot_due_ms; /* monotonic: metadata.log.max.snapshot.interval.ms after the last one */
  bool cleaning, clean_due;
  struct brk_metadata_clean clean;
  struct brk_job clean_job;
  struct brk_timer upkeep;
  struct brk_timer goes_on;    /* set while more is to be applied */
  struct brk_loading *loading; /* a snapshot that came from the leader, NULL = none */
  bool unpublished;            /* some was: shards see it when all is */
};

/* The controller's. */
static inline struct brk_shard *brk_shard0(const struct brk_controller *c) {
  return brk_shard_controller(c->server);
}

/* controller_start.c: what a start adds to the log; the image follows. known: the journal's of the log, NULL: nothing.
 */
enum kp_err brk_controller_start(struct brk_controller *c, const struct log_known *known, int64_t now_ms,
                                 char *err_text, size_t err_n);
/* controller.c, for controller_follow.c. */
/* Be woken when the log commits, or this replica's part in its group changes. */
void brk_controller_listen(struct brk_controller *c);
/* log.image to every shard; then the group is answered, and what waits goes on. */
void brk_controller_publish(struct brk_controller *c);
/* The group under way will not be: all of its changes fail with err. */
void brk_controller_drop(struct brk_controller *c, enum kp_err err);
enum kp_err brk_controller_append(struct brk_controller *c, const struct brk_records *r, bool control);
void brk_controller_trace(const struct brk_image *before, const struct brk_image *after);

/* controller_follow.c: this node's part among several: who is active, what the others committed. */
void brk_controller_follow(struct brk_controller *c);
void brk_controller_follow_end(struct brk_controller *c); /* c is about to go */

/* controller_upkeep.c: snapshots go to nodes that are behind the log's start. */
extern const struct brk_installs brk_metadata_installs;
/* controller_upkeep.c: snapshots by size and age, and what they make superfluous. */
void brk_controller_upkeep_start(struct brk_controller *c);
void brk_controller_upkeep_stop(struct brk_controller *c);
/* After each group: is a snapshot due? */
void brk_controller_maybe_snapshot(struct brk_controller *c);
/* And a stop: this node is fenced, so that it may register again at once. */
enum kp_err brk_controller_stop(struct brk_controller *c, int64_t now_ms);

#endif
