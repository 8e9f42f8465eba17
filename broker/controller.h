/* The controller: turns admin requests into metadata records, appends them to __cluster_metadata-0, and when they are
 * committed applies them to the image and publishes it. Lives on shard 0; call it from anywhere.
 * Records are Kafka's own (kafka-metadata's schemas), framed as Kafka's raft log frames them. */
#ifndef BROKER_CONTROLLER_H
#define BROKER_CONTROLLER_H

#include "broker/forward.h"
#include "broker/image.h"
#include "broker/peer.h"
#include "broker/request.h"
#include "kproto/gen/create_topics.h"
#include "kproto/gen/node_create.h"

struct brk_controller;
struct brk_records;
struct log_io;

/* Replay the metadata log (created with its bootstrap records when new), register this node, build the first image.
 * Called on the main thread before the shards run, but after shard 0's random generator is seeded. The log is
 * <log.dirs>/__cluster_metadata-0. Errors: KP_ERR_IO, NO_SPACE, CORRUPT_MESSAGE; err_text: one line. */
enum kp_err brk_controller_open(struct brk_server *s, struct brk_controller **ret, char *err_text, size_t err_n);
/* Shard 0 has its partitions: the log becomes one of them, and changes can be made. Main thread, before the shards run.
 * Errors: NO_MEMORY. */
enum kp_err brk_controller_begin(struct brk_controller *c);
/* Main thread, after the shards have stopped and before their partitions go. */
enum kp_err brk_controller_close(struct brk_controller *c);
/* In a cluster: the image holds this process's registration, and with it all that was said of this node before.
 * Shard 0. */
bool brk_controller_joined(const struct brk_controller *c);
/* Another node is there, or gone. Shard 0. */
void brk_controller_node(struct brk_controller *c, int32_t node, bool up);
/* This node is about to stop: it gets no new replicas. Then, when its partitions have other leaders, ask again and
 * again whether it has left: it leads the metadata log no more, and the active controller has fenced it. Shard 0. */
void brk_controller_leave(struct brk_controller *c);
bool brk_controller_left(struct brk_controller *c);
/* Its partitions are open: clients may be sent here. Shard 0. */
void brk_controller_serve(struct brk_controller *c);
/* The newest committed image; the caller refs it. Main thread before the shards run: each shard's first image. */
struct brk_image *brk_controller_image(const struct brk_controller *c);
/* Nothing is queued or being written. Shard 0. */
bool brk_controller_idle(const struct brk_controller *c);

/* A change: `plan` runs on shard 0 against the newest image, in order with all other changes, and adds records; they
 * are committed together. `done` comes back on the origin's shard after every shard has the new image. A plan that adds
 * nothing (validate-only, nothing to do, errors) completes without a write. `plan` always runs, and before `done`, on a
 * log that failed too: what it prepares for the answer is there, its records are not written. */
struct brk_change {
  void (*plan)(struct brk_controller *c, const struct brk_image *img, struct brk_change *ch);
  void (*done)(struct brk_change *ch, enum kp_err err); /* err: the write's, e.g. KAFKA_STORAGE_ERROR */
  void *arg;
  struct brk_req *req;
  bool reads; /* as with a req: where it writes nothing, it is done when a majority has confirmed this controller */
  struct brk_call call; /* controller's own */
  void *records;        /* controller's own */
  enum kp_err err;      /* controller's own */
  struct brk_change *next;
};
void brk_controller_submit(struct brk_shard *from, struct brk_change *ch);
/* For a request that needs to keep nothing between the two but itself (ch->req). */
void brk_controller_ask(struct brk_req *req,
                        void (*plan)(struct brk_controller *c, const struct brk_image *img, struct brk_change *ch),
                        void (*done)(struct brk_change *ch, enum kp_err err));
/* The server, and shard 0 with its clock and random generator, for plans. */
struct brk_server *brk_controller_server(const struct brk_controller *c);
int64_t brk_controller_broker_epoch(const struct brk_controller *c);
/* Only inside plan: add a record, e.g. &kp_topic_record_desc with its struct; encoded at once. */
/* The same, for records that are framed already. NULL: no memory, ch->err is set. */
struct brk_records *brk_change_records(struct brk_change *ch);
enum kp_err brk_change_add(struct brk_change *ch, const struct kp_desc *record, int16_t version, const void *obj);

/* Auto-creation as Kafka does it (Metadata, FindCoordinator for __consumer_offsets): num.partitions,
 * default.replication.factor; for internal topics their own keys. done comes when the topic exists on every shard, or
 * with the error. */
enum { BRK_AUTOCREATE_WHY = 200 };
struct brk_autocreate {
  struct kp_str name;
  /* Not NULL: as it says, like CreateTopics (the internal topics of streams applications). Lives until done. */
  const struct kp_create_topics_request_creatable_topic *wanted;
  char why[BRK_AUTOCREATE_WHY]; /* for done: the error in words, or "" */
  void (*done)(struct brk_autocreate *a, enum kp_err err);
  void *arg;
  /* controller's own */
  struct brk_change change;
  struct brk_peer_call call; /* to the active controller, where this node isn't it */
  struct kp_node_create_request in;
  struct kp_create_topics_request create;
  struct brk_image_wait wait;
  enum kp_err err;
};
void brk_controller_autocreate(struct brk_shard *from, struct brk_autocreate *a);

/* A producer id that nobody had before. Each shard takes them from a block of its own (ProducerIdsRecord, a thousand at
 * a time); only a new block costs a write. done: on the same shard, possibly at once; err: KAFKA_STORAGE_ERROR. */
struct brk_producer_id {
  void (*done)(struct brk_producer_id *p, enum kp_err err);
  void *arg;
  int64_t id;
  struct brk_producer_id *next; /* controller's own */
};
void brk_producer_id_next(struct brk_shard *sh, struct brk_producer_id *p);

/* A block of producer ids for a broker, from the active controller (ProducerIdControlManager). done: on the shard it
 * was asked from. Errors: NOT_CONTROLLER, STALE_BROKER_EPOCH, BROKER_ID_NOT_REGISTERED, KAFKA_STORAGE_ERROR. */
struct brk_id_block {
  int32_t broker;
  int64_t epoch; /* of its registration */
  void (*done)(struct brk_id_block *b, enum kp_err err);
  void *arg;
  int64_t first; /* and n - 1 more */
  int32_t n;
  enum kp_err err;
  struct brk_change change;
};
void brk_controller_ids(struct brk_shard *from, struct brk_id_block *b);

/* A version 4 UUID that does not print with a leading dash, as Uuid.randomUuid of Kafka. */
void brk_random_uuid(struct brk_shard *sh, struct kp_uuid *ret);

/* The leader epoch that __cluster_metadata-0/quorum-state at path names; 0 where there is none, or a torn one: the
 * log's own epochs then decide. */
kp_epoch brk_quorum_epoch(struct log_io *io, const char *path);

#endif
