/* A log that other nodes have, too: every partition of a cluster, also one with a single replica, for that may change.
 * Raft's messages in and out, elections, a follower's log, roles. A single node has none of it: struct
 * brk_replica.shared is NULL there, and nothing here runs. Owner's shard.
 *
 *     broker/founding.c         who votes first
 *     broker/replica_shared.c   opening, raft's updates, roles, time
 *     broker/read_index.c       reads that must not be stale
 *     broker/replica_follow.c   what a leader has a follower do to its log
 *     broker/replica_install.c  a log's beginning, to others and from a leader
 *     broker/replica_throttle.c whose records are held to a rate
 *     broker/replica_receive.c  messages in
 *     broker/replica_send.c     messages out, at the end of each turn: before the flushes begin, so that a leader's
 * disk and its followers work at the same time */
#ifndef BROKER_REPLICA_SHARED_H
#define BROKER_REPLICA_SHARED_H

#include "broker/read_index.h"

struct brk_image_partition;

/* What a group is made with, where the journal knows nothing of it. */
struct brk_founding {
  raft_id self;
  raft_id appointed;         /* leads the first term by the record that made the group; 0 = nobody */
  raft_term term;            /* that term */
  struct raft_config config; /* n = 0: not known here: whoever leads will say */
};

enum { BRK_STUCK_MAX = 4 };

struct brk_shared {
  struct brk_replica *r;
  const struct brk_installs *installs; /* NULL: producers */
  void *room;                          /* raft's memory */
  struct raft_found *found;            /* until raft starts */
  struct brk_timer due;                /* raft's own time */
  bool queued;                         /* `due` is its turn among the shard's elections */
  struct brk_shared *talk_next;
  bool talks, talking; /* on the list of those that may have something to say; saying it */
  /* Whom records could not leave for, since the connection was full. Who finds no place here gets them with its next
   * heartbeat. */
  raft_id stuck[BRK_STUCK_MAX];
  int32_t stuck_n;
  struct brk_shared *stuck_next; /* NULL: not in the ring */
  /* The log is to be cut back to, or to begin at, `change` as soon as the journal has that on disk. */
  uint64_t change_lsn;
  struct raft_pos change;
  enum { BRK_CHANGE_NONE, BRK_CHANGE_SAID, BRK_CHANGE_DONE } changing; /* said to the journal; done to the files */
  bool install;
  uint32_t rewrites;           /* how often bytes that were durable may have changed: cuts, new beginnings, repairs */
  struct kp_buf snapshot;      /* what came with the new beginning */
  struct brk_timer again;      /* a log that is being compacted can't be dropped, and there is one cut a turn */
  struct brk_giving *giving;   /* beginnings that are under way to others */
  struct brk_getting *getting; /* the one that comes */
  struct brk_job keep;
  enum kp_err keep_err;
  /* The message whose records are being taken. */
  uint8_t *records;
  size_t records_n;
  bool took;
  bool full;              /* the disk was, at the last append */
  kp_offset spare;        /* what lies below it would make room here, if the leader let it go */
  int32_t pause_ms;       /* what the message brought was refused, or throttled: no more for so long */
  struct brk_timer pause; /* the leader keeps its records until then */
  bool too_few;           /* something committed waits for min.insync.replicas */
  bool unclean;           /* it may lead though others may have had more (survivor.h) */
  struct brk_reads reads;
  struct brk_timer paced; /* throttled followers get more then */
  struct brk_timer leave;
  struct brk_timer faults;
  bool faulty;         /* as raft knows it */
  int64_t lost_ms;     /* since when it knows no leader */
  int64_t led_ms;      /* when it began to lead */
  kp_offset log_start; /* the leader's, as far as it is committed here */
  /* What was told of its role: */
  raft_id leader;
  raft_term term;
  bool leads;
  /* What was committed a while ago, and a while before: who hasn't got it doesn't keep up. */
  kp_offset was[2];
  int64_t was_ms;
};

/* What the image says of the group. false: this node has no replica of the partition. */
bool brk_founding_of(const struct brk_server *s, const struct brk_image_partition *p, struct brk_founding *ret);
/* A group whose records make a state, and whose log begins where a snapshot of that ends: the controller's. What is
 * shipped to a node that needs older records. Others ship their producers. */
struct brk_installs {
  /* Leader: the snapshot at offset `at`; the range is the caller's. */
  enum kp_err (*give)(struct brk_replica *r, kp_offset at, struct log_range *ret);
  /* Follower: is it one? Else the message is nothing. */
  bool (*good)(const uint8_t *p, size_t n);
  /* Follower: the log is going to begin at `at`, soon; until then, and after a crash, it may still be the old one. What
   * came is durable when this returns. An error stops the server. On a disk worker. */
  enum kp_err (*take)(struct brk_replica *r, kp_offset at, const uint8_t *p, size_t n);
};

/* Instead of brk_replica_enter. Errors: IO, NO_MEMORY. */
enum kp_err brk_shared_enter(struct brk_replica *r, const struct brk_founding *f, const struct log_known *known,
                             kp_offset high_watermark);
/* Raft starts: part of brk_replica_init. */
void brk_shared_start(struct brk_replica *r);
void brk_shared_free(struct brk_replica *r); /* no-op without */

/* It is to be closed for a moment (move.h): asked again and again, it gives up the lead. true: it may be closed. */
bool brk_shared_retire(struct brk_replica *r);

/* Raft has no room for one more peer: there is some now. */
bool brk_shared_grow(struct brk_replica *r);
/* An event's update, before what it commits is told, and afterwards. */
void brk_shared_before(struct brk_replica *r, const struct raft_event *ev, struct raft_update *up);
void brk_shared_after(struct brk_replica *r, const struct raft_event *ev, const struct raft_update *up);
/* The newest configuration, for the journal; NULL: none is known. */
const struct log_members *brk_shared_members(const struct brk_replica *r, struct raft_pos at, struct log_members *room);
/* The log may have other faults than before: while it has any, others lead where they can. Any time; raft hears of it
 * in the next turn. */
void brk_shared_faults(struct brk_replica *r);
/* The journal has everything on disk that was put for r. */
void brk_shared_ctl_durable(struct brk_replica *r);

/* May a client's batch be appended now? NONE, WOULD_BLOCK (soon), NOT_LEADER_OR_FOLLOWER, NOT_ENOUGH_REPLICAS. */
enum kp_err brk_shared_admits(const struct brk_replica *r, const struct brk_append *a);
/* Why an acks=all append is late. */
enum kp_err brk_shared_late(const struct brk_replica *r);
/* Does min.insync.replicas hold for what lies below `at`? */
bool brk_shared_enough(const struct brk_replica *r, struct raft_pos at);

/* ---- replica_follow.c ---- */

/* Append the message's records from `from` on. */
void brk_follow_take(struct brk_replica *r, const struct raft_msg *m, kp_offset from);
/* Records could not be taken, for lack of room mostly: the leader keeps them for a second, else it would send them
 * again and again. */
void brk_follow_pause(struct brk_replica *r);
/* A client's records found no room here: in the next turn another replica is asked to lead. */
void brk_shared_no_room(struct brk_replica *r);
/* The log ends at, or begins at, up->truncate, up->install. */
void brk_follow_change(struct brk_replica *r, const struct raft_update *up);
/* The change goes into the journal: what has to be on disk before is. */
void brk_follow_say(struct brk_replica *r);
/* It is in the journal: do it. */
void brk_follow_changed(struct brk_replica *r);
/* The image has no replica on this node any more: it ends as soon as its group says so too, for the leader may know a
 * newer image, and count on it. */
void brk_shared_leaves(struct brk_replica *r);
/* What this replica is compacted up to: tombstones go only where all have come. */
void brk_shared_cleaned(struct brk_replica *r);
/* The leader's log starts there. */
void brk_follow_log_start(struct brk_replica *r, kp_offset log_start);
/* This node's disk is short, and what lies below `upto` would make room: the leader hears of it. */
void brk_follow_ask_room(struct brk_replica *r, kp_offset upto);
/* Leader: a follower's is. */
void brk_follow_room_asked(struct brk_replica *r, kp_offset upto);

/* ---- replica_throttle.c ---- */

/* Are records on their way to that node held to this node's rate (pace.h)? This node itself: those that it takes. */
bool brk_shared_throttled(const struct brk_replica *r, int32_t follower);

/* ---- replica_install.c ---- */

/* Raft's INSTALL, as much of it as there is room for. It is given again until all has left. */
void brk_install_send(struct brk_replica *r, const struct raft_msg *m);
/* Nothing more of it to that replica; 0: to anybody. */
void brk_install_forget(struct brk_shared *s, raft_id to);
/* A piece has come; raft hears of the last. */
void brk_install_receive(struct brk_replica *r, const struct raft_msg *m, const uint8_t *p, size_t n);
/* Raft wants it: a state's snapshot is on the disk before the log forgets what made it, then brk_follow_say. */
void brk_install_keep(struct brk_replica *r);
void brk_install_drop(struct brk_shared *s); /* what has come so far */

/* ---- replica_send.c ---- */

/* Raft may have something to say at the end of this turn. */
void brk_shared_talks(struct brk_replica *r);
/* Say it, and what found no room before. At the end of each turn. */
void brk_replicas_talk(struct brk_shard *sh);
/* There was no room for what it has to say to that replica: raft gives it again as soon as there is. */
void brk_shared_stick(struct brk_replica *r, raft_id to);
/* It waits for no connection any more. */
void brk_shared_unstick(struct brk_shared *s);

/* ---- replica_receive.c; struct brk_peer_ops ---- */

void brk_partitions_receive(struct brk_shard *sh, uint64_t from, const struct kp_uuid *topic_id, int32_t partition,
                            const struct raft_msg *m, uint8_t *records, size_t n);
void brk_partitions_peer(struct brk_shard *sh, int32_t node, bool up);

#endif
