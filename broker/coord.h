/* Coordinators: what keeps its state in the partitions of an internal topic (groups in __consumer_offsets, and so on).
 * A key belongs to partition |String.hashCode(key)| % partitions; whoever leads that partition is its coordinator, on
 * the shard that owns it.
 *
 * This is the frame that all kinds share: it finds a coordinator, loads it from its log on first use (and in the
 * background after the start, so that timeouts run whether anyone asks or not), brings requests to it from other
 * shards, and ends it when the partition has another leader. What the records mean is the kind's business; how they are
 * written is in coord_write.h.
 *
 * A new kind: its struct brk_coord_kind, an enum brk_coord_id (broker/shard.h), a row in coord.c. */
#ifndef BROKER_COORD_H
#define BROKER_COORD_H

#include "broker/read_index.h"
#include "broker/request.h"

struct brk_coord;

/* The world as coordinators see it; time is sh->now_ms and sh->mono_ms. Tests have their own. */
struct brk_coord_ops {
  void (*timer_set)(struct brk_shard *sh, struct brk_timer *t, int64_t at_ms);
  void (*timer_cancel)(struct brk_shard *sh, struct brk_timer *t);
  void (*random)(struct brk_shard *sh, void *p, size_t n);
  void (*append)(struct brk_coord *c, struct brk_append *a); /* a->done when committed, or failed */
  /* The state is not what the log says, because a write failed: it is loaded anew when those under way have ended.
   * Nothing happens within the call; from now on requests get COORDINATOR_LOAD_IN_PROGRESS. Again: no-op. */
  void (*reload)(struct brk_coord *c);
};
extern const struct brk_coord_ops brk_coord_ops; /* a real shard's */

/* One partition's coordinator. */
struct brk_coord {
  const struct brk_coord_kind *kind;
  const struct brk_coord_ops *ops;
  struct brk_shard *sh;
  void *shared; /* of this kind on this shard: kind->begin */
  int32_t partition;
  kp_epoch epoch;                      /* of the partition's leader, so of the coordinator */
  void *state;                         /* kind->make */
  bool may_lag;                        /* the image may be older than what the log speaks of */
  struct brk_coord_catch_up *catch_up; /* coord_image.c's own */
  /* coord_write.c's own */
  struct brk_coord_write *writes, **writes_tail; /* under way, oldest first */
  uint64_t writes_seq;
  struct brk_coord_settle *settles;
};

/* Everything is called on the owner's shard. */
struct brk_coord_kind {
  struct kp_str topic;
  const char *name; /* for traces */
  /* Once a shard, before its loop runs: configuration and the like. NULL: out of memory. */
  void *(*begin)(struct brk_shard *sh);
  void (*end)(void *shared);
  /* The state before the first record; never NULL. */
  void *(*make)(struct brk_coord *c);
  /* One committed batch, of which the CRC is right. live: this coordinator wrote it just now (coord_write.h).
   * Errors end the loading: clients get NOT_COORDINATOR. */
  enum kp_err (*replay)(void *state, const struct kp_batch *b, bool live);
  void (*loaded)(void *state); /* after the last batch: timers start */
  /* Parked requests are answered with NOT_COORDINATOR, for this node leads no more or stops. When it leads no more,
   * writes under way have ended with that before, and `free` follows. */
  void (*stop)(void *state);
  void (*free)(void *state); /* with its timers; requests are forgotten */
  /* May be NULL. Loaded ones only. */
  void (*topic_deleted)(void *state, const struct brk_topic *t);
  void (*caught_up)(void *state); /* brk_coord_unknown_is_deleted had said no, and says yes now */
};

/* Is a topic or partition that the log speaks of, and the image lacks, deleted? false: it may be too new for this node;
 * that is found out, and true from then on. Loaded ones only. */
bool brk_coord_unknown_is_deleted(struct brk_coord *c);
void brk_coord_catch_up_end(struct brk_coord *c); /* the frame's: c ends */

/* ---- finding ---- */

struct kp_str brk_coord_topic(enum brk_coord_id id);
/* Where the key belongs; -1: the topic doesn't exist. */
int32_t brk_coord_partition(const struct brk_image *img, enum brk_coord_id id, struct kp_str key);

/* On its way to the coordinator of a key; part of the caller's own struct, which lives until done. */
struct brk_coord_send {
  /* On the owner, with the loaded coordinator's state. Leads to one brk_coord_reply, now or later. */
  void (*run)(struct brk_coord_send *s, void *state);
  /* Instead of run, on the owner or at once: NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE.
   * No reply. */
  void (*fail)(struct brk_coord_send *s, enum kp_err err);
  void (*done)(struct brk_coord_send *s); /* after either, where it came from; possibly within brk_coord_send */
  bool reads;                             /* its answer follows no write, and must not be stale: read_index.h */
  /* coord.c's own */
  struct brk_shard *owner;
  struct brk_read read;
  enum brk_coord_id id;
  int32_t partition;
  struct brk_call call;
};
void brk_coord_send(struct brk_shard *from, enum brk_coord_id id, struct kp_str key, struct brk_coord_send *s);
void brk_coord_send_to(struct brk_shard *from, enum brk_coord_id id, int32_t partition, struct brk_coord_send *s);
void brk_coord_reply(struct brk_shard *owner, struct brk_coord_send *s);

/* Requests for many keys visit the shards one after the other, so that the request's arena has one user at a time. Part
 * of the caller's own struct. */
struct brk_coord_walk {
  struct brk_req *req;
  enum brk_coord_id id;
  /* On each shard in turn: serve what is led here; ends with brk_coord_walk_next(), now or later. */
  void (*visit)(struct brk_coord_walk *w, struct brk_coords *here);
  void (*done)(struct brk_coord_walk *w); /* back on the connection's shard */
  int32_t pending;                        /* the visit's own */
  /* coord.c's own */
  struct brk_shard *at;
  int32_t shard;
  bool looping, advanced; /* a visit that ends at once continues in a loop, not by recursion */
  struct brk_call call;
};
void brk_coord_walk(struct brk_coord_walk *w);
void brk_coord_walk_next(struct brk_coord_walk *w);
/* The state of the key's coordinator if it is served here, else NULL. *ret_err: NOT_FOUND = another shard's; else as
 * for `fail` above; where there is no topic at all, shard 0 reports it. */
void *brk_coords_find(struct brk_coords *here, struct kp_str key, enum kp_err *ret_err);
/* Is this node still the coordinator of a key that was found here? When q is done, find it again: it may have been
 * loaded anew. */
void brk_coords_confirm(struct brk_coords *here, struct kp_str key, struct brk_read *q);
/* The state of every coordinator that is served here and loaded; NULL after the last. *i starts at 0. *ret_err is
 * touched only when one could not be read yet. */
void *brk_coords_each(struct brk_coords *here, int32_t *i, enum kp_err *ret_err);
void *brk_coords_shared(const struct brk_coords *here);
/* Is that partition's coordinator at work here? Begins nothing. */
bool brk_coords_at_work(const struct brk_coords *here, int32_t partition);

/* ---- the shard's side ---- */

/* Once per shard, after its server and image are set: all kinds, in sh->coords. KP_ERR_NO_MEMORY. */
enum kp_err brk_coords_init(struct brk_shard *sh);
/* Shutdown begins: parked requests are answered. Again: no-op. */
void brk_coords_stop(struct brk_shard *sh);
void brk_coords_done(struct brk_shard *sh); /* after the loop has ended */
/* The shard has a new image (old may be NULL). */
void brk_coords_image(struct brk_shard *sh, const struct brk_image *old);

#endif
