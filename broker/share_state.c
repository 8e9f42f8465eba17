/* State changes at once, and is written then: what comes next already counts on it (the records of two writes under way
 * are made one after the other). Answers wait for the commit. A write that fails has the state loaded anew. */
#include "broker/share_state.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/coord_write.h"
#include "broker/group_map.h"
#include "broker/image.h"
#include "broker/partitions.h"
#include "broker/replica_journal.h"
#include "broker/server.h"
#include "kproto/assert.h"
#include "kproto/gen/share_records.h"
#include "kproto/mutant.h"
#include "log/checkpoint.h"

enum { KEY_SNAPSHOT = 0, KEY_UPDATE = 1 };
enum { INFLATED_MAX = 64 << 20 };

/* Of a shard, read once. */
struct shared {
  int32_t updates_max;
  enum kp_codec codec;
  int64_t prune_ms, cold_ms;
};

struct entry {
  struct brk_map_node by_key;
  struct kp_str key, group; /* owned */
  struct kp_uuid topic_id;
  int32_t partition;
  int32_t snapshot_epoch, state_epoch, leader_epoch;
  int32_t state_epoch_max; /* older ones are fenced */
  kp_offset start;
  int32_t complete;
  int64_t create_ms, write_ms; /* wall clock of the last snapshot but for quiet ones, and with them */
  struct brk_share_range *ranges;
  int32_t ranges_n;
  int32_t updates_n;    /* since the last snapshot */
  kp_offset written_at; /* its last snapshot's offset in the log, -1 = not committed yet */
};

struct state {
  struct brk_coord *c;
  struct brk_map entries;
  struct brk_timer prune, cold;
  kp_offset pruned_to;
};

static const struct shared *shared_of(const struct state *s) {
  return s->c->shared;
}

struct kp_str brk_share_key(struct kp_str group, const struct kp_uuid *topic_id, int32_t partition) {
  char tail[40], id[23];
  kp_uuid_format(topic_id, id);
  int n = snprintf(tail, sizeof tail, ":%s:%d", id, partition);
  char *p = brk_alloc((size_t)(group.n > 0 ? group.n : 0) + (size_t)n + 1);
  if (group.n > 0) memcpy(p, group.p, (size_t)group.n);
  memcpy(p + (group.n > 0 ? group.n : 0), tail, (size_t)n);
  return (struct kp_str){p, (group.n > 0 ? group.n : 0) + n};
}

bool brk_share_key_parse(struct kp_str key, struct kp_str *ret_group, struct kp_uuid *ret_topic_id,
                         int32_t *ret_partition) {
  int32_t at[2] = {key.n, key.n};
  for (int i = 0; i < 2; i++) {
    at[i] = (i ? at[0] : key.n) - 1;
    while (at[i] >= 0 && key.p[at[i]] != ':') at[i]--;
    if (at[i] <= 0) return false;
  }
  int64_t n = 0;
  for (int32_t i = at[0] + 1; i < key.n; i++) {
    if (key.p[i] < '0' || key.p[i] > '9' || n > INT32_MAX) return false;
    n = 10 * n + (key.p[i] - '0');
  }
  *ret_group = (struct kp_str){key.p, at[1]};
  *ret_partition = (int32_t)n;
  return at[0] + 1 < key.n && n <= INT32_MAX &&
         kp_uuid_parse(key.p + at[1] + 1, (size_t)(at[0] - at[1] - 1), ret_topic_id);
}

/* ---- entries ---- */

static struct entry *entry_find(const struct state *s, struct kp_str key) {
  struct brk_map_node *n = brk_map_find(&s->entries, key);
  return n ? BRK_MAP_ENTRY(n, struct entry, by_key) : NULL;
}

static void set_timer(struct state *s, struct brk_timer *t, int64_t in_ms) {
  if (!t->slot) s->c->ops->timer_set(s->c->sh, t, s->c->sh->mono_ms + in_ms);
}

/* Takes key. */
static struct entry *entry_make(struct state *s, struct kp_str key, struct kp_str group, const struct kp_uuid *topic_id,
                                int32_t partition) {
  struct entry *e = entry_find(s, key);
  if (e) {
    brk_str_free(&key);
    return e;
  }
  e = brk_alloc(sizeof *e);
  e->key = key;
  e->group = brk_str_dup(group);
  e->topic_id = *topic_id;
  e->partition = partition;
  e->complete = e->state_epoch_max = -1;
  e->written_at = -1;
  brk_map_insert(&s->entries, &e->by_key, e->key);
  set_timer(s, &s->prune, shared_of(s)->prune_ms);
  set_timer(s, &s->cold, shared_of(s)->cold_ms);
  return e;
}

static void entry_end(struct state *s, struct entry *e) {
  brk_map_remove(&s->entries, &e->by_key);
  brk_str_free(&e->key);
  brk_str_free(&e->group);
  free(e->ranges);
  free(e);
}

/* ---- records in ---- */

static void apply_snapshot(struct state *s, struct entry *e, const struct kp_share_snapshot_value *v) {
  e->snapshot_epoch = v->snapshot_epoch;
  e->state_epoch = v->state_epoch;
  if (e->state_epoch_max < v->state_epoch) e->state_epoch_max = v->state_epoch;
  e->leader_epoch = v->leader_epoch;
  e->start = v->start_offset;
  e->complete = v->delivery_complete_count;
  e->create_ms = v->create_timestamp;
  e->write_ms = v->write_timestamp;
  struct brk_share_range *ranges = brk_alloc(((size_t)v->state_batches_n + 1) * sizeof *ranges);
  for (int32_t i = 0; i < v->state_batches_n; i++)
    ranges[i] = (struct brk_share_range){v->state_batches[i].first_offset, v->state_batches[i].last_offset,
                                         v->state_batches[i].delivery_state, v->state_batches[i].delivery_count};
  free(e->ranges);
  e->ranges = ranges;
  e->ranges_n = v->state_batches_n;
  if (e->updates_n >= shared_of(s)->updates_max) e->updates_n = 0;
}

static void apply_update(struct entry *e, const struct kp_share_update_value *v) {
  if (v->leader_epoch != -1) e->leader_epoch = v->leader_epoch;
  if (v->start_offset != -1) e->start = v->start_offset;
  e->complete = v->delivery_complete_count;
  struct brk_share_range *news = brk_alloc(((size_t)v->state_batches_n + 1) * sizeof *news), *all;
  for (int32_t i = 0; i < v->state_batches_n; i++)
    news[i] = (struct brk_share_range){v->state_batches[i].first_offset, v->state_batches[i].last_offset,
                                       v->state_batches[i].delivery_state, v->state_batches[i].delivery_count};
  all = brk_share_merge(e->ranges, e->ranges_n, news, v->state_batches_n, e->start, &e->ranges_n);
  free(news);
  free(e->ranges);
  e->ranges = all;
  e->updates_n++;
}

static enum kp_err replay_record(struct state *s, const struct kp_record *rec, struct kp_arena *arena, bool live) {
  struct kp_share_snapshot_key key; /* both kinds have the same */
  if (rec->key.n < 2) return KP_ERR_MALFORMED;
  int16_t type = (int16_t)kp_be16(rec->key.p);
  if (type != KEY_SNAPSHOT && type != KEY_UPDATE) return KP_ERR_NONE; /* of a newer Kafka */
  enum kp_err err =
      kp_decode(&kp_share_snapshot_key_desc, 0, rec->key.p + 2, (size_t)rec->key.n - 2, arena, &key, NULL);
  if (err) return err;
  struct kp_str name = brk_share_key(key.group_id, &key.topic_id, key.partition);
  struct entry *e = entry_find(s, name);
  if (live || rec->value.n < 2) {
    brk_str_free(&name);
    if (live && e && type == KEY_SNAPSHOT) e->written_at = rec->offset;
    if (!live && e && type == KEY_SNAPSHOT) entry_end(s, e);
    return KP_ERR_NONE;
  }
  e = entry_make(s, name, key.group_id, &key.topic_id, key.partition);
  const uint8_t *p = rec->value.p + 2;
  size_t n = (size_t)rec->value.n - 2;
  int16_t version = (int16_t)kp_be16(rec->value.p);
  if (type == KEY_SNAPSHOT) {
    struct kp_share_snapshot_value v;
    err = kp_decode(&kp_share_snapshot_value_desc, version, p, n, arena, &v, NULL);
    if (!err) apply_snapshot(s, e, &v);
    e->written_at = rec->offset;
  } else {
    struct kp_share_update_value v;
    err = kp_decode(&kp_share_update_value_desc, version, p, n, arena, &v, NULL);
    if (!err) apply_update(e, &v);
  }
  return err;
}

static enum kp_err replay(void *state, const struct kp_batch *b, bool live) {
  struct kp_record_iter it;
  struct kp_record rec;
  struct kp_arena arena;
  struct kp_buf scratch;
  if (b->attributes & KP_BATCH_CONTROL) return KP_ERR_NONE;
  kp_buf_init(&scratch);
  kp_arena_init(&arena, 0);
  enum kp_err err = kp_record_iter_init(&it, b, &scratch, INFLATED_MAX);
  while (!err && kp_record_iter_next(&it, &rec)) {
    err = replay_record(state, &rec, &arena, live);
    kp_arena_reset(&arena);
  }
  if (!err) err = it.r.err;
  kp_arena_done(&arena);
  kp_buf_done(&scratch);
  return err;
}

/* ---- records out ---- */

static struct kp_share_snapshot_key key_of(const struct entry *e) {
  return (struct kp_share_snapshot_key){e->group, e->topic_id, e->partition};
}

static struct brk_coord_write *write_new(struct state *s) {
  return brk_coord_write_new(s->c, shared_of(s)->codec);
}

/* The whole of it, as it is. */
static void put_snapshot(struct brk_coord_write *w, const struct entry *e) {
  struct kp_share_snapshot_key key = key_of(e);
  struct kp_share_snapshot_value_state_batch *rows = brk_alloc(((size_t)e->ranges_n + 1) * sizeof *rows);
  for (int32_t i = 0; i < e->ranges_n; i++)
    rows[i] = (struct kp_share_snapshot_value_state_batch){e->ranges[i].first, e->ranges[i].last, e->ranges[i].state,
                                                           e->ranges[i].deliveries};
  struct kp_share_snapshot_value v = {.snapshot_epoch = e->snapshot_epoch,
                                      .state_epoch = e->state_epoch,
                                      .leader_epoch = e->leader_epoch,
                                      .start_offset = e->start,
                                      .delivery_complete_count = e->complete,
                                      .create_timestamp = e->create_ms,
                                      .write_timestamp = e->write_ms,
                                      .state_batches = rows,
                                      .state_batches_n = e->ranges_n};
  brk_coord_write_add(w, KEY_SNAPSHOT, &kp_share_snapshot_key_desc, &key, &kp_share_snapshot_value_desc, 0, &v);
  free(rows);
}

static void put_tombstone(struct brk_coord_write *w, const struct entry *e) {
  struct kp_share_snapshot_key key = key_of(e);
  brk_coord_write_add(w, KEY_SNAPSHOT, &kp_share_snapshot_key_desc, &key, NULL, 0, NULL);
}

/* An update of e, or a snapshot if it is time. start -1: as it is.
 *
 * Changes come late, after others that their leader made since: it asked a node that was away, or is a leader no more.
 * What they say of their records counts still (brk_share_merge), but the start that they knew is an old one. Kafka's
 * coordinator goes back to it, and all that was acknowledged since is delivered again. */
static void put_change(struct state *s, struct brk_coord_write *w, struct entry *e, const struct brk_share_ask *a,
                       int32_t leader_epoch) {
  bool snapshot = e->updates_n >= shared_of(s)->updates_max, late = a->start != -1 && a->start < e->start;
  kp_offset start = late ? e->start : a->start;
  struct kp_share_update_value_state_batch *rows = brk_alloc(((size_t)a->ranges_n + 1) * sizeof *rows);
  int32_t n = 0;
  struct brk_share_range *merged = brk_share_merge(NULL, 0, a->ranges, a->ranges_n, start, &n);
  for (int32_t i = 0; i < n; i++)
    rows[i] = (struct kp_share_update_value_state_batch){merged[i].first, merged[i].last, merged[i].state,
                                                         merged[i].deliveries};
  free(merged);
  struct kp_share_update_value v = {.snapshot_epoch = e->snapshot_epoch,
                                    .leader_epoch = leader_epoch,
                                    .start_offset = start,
                                    .delivery_complete_count = late ? e->complete : a->complete,
                                    .state_batches = rows,
                                    .state_batches_n = n};
  kp_offset before = e->start;
  apply_update(e, &v);
  KP_ASSERT(e->start >= before, "partition=%d begins at %lld, after %lld", e->partition, (long long)e->start,
            (long long)before);
  if (snapshot) {
    e->snapshot_epoch++;
    e->create_ms = e->write_ms = s->c->sh->now_ms;
    e->updates_n = 0;
    put_snapshot(w, e);
  } else {
    struct kp_share_snapshot_key key = key_of(e);
    brk_coord_write_add(w, KEY_UPDATE, &kp_share_snapshot_key_desc, &key, &kp_share_update_value_desc, 0, &v);
  }
  free(rows);
}

static void answer(struct brk_share_ask *a, struct state *s) {
  brk_coord_reply(s->c->sh, &a->send);
}

static void written(struct brk_coord_write *w, enum kp_err err) {
  struct brk_share_ask *a = w->arg;
  if (err) w->c->ops->reload(w->c);
  if (!a) return;
  a->err = err;
  answer(a, w->c->state);
}

static void submit(struct brk_coord_write *w, struct brk_share_ask *a) {
  w->arg = a;
  w->done = written;
  brk_coord_write_submit(w);
}

/* ---- asks ---- */

struct waiting {
  struct state *s;
  struct brk_share_ask *a;
};

static void settled(void *arg) {
  struct waiting *w = arg;
  answer(w->a, w->s);
  free(w);
}

/* What was read may not be committed yet. */
static void answer_later(struct state *s, struct brk_share_ask *a) {
  struct waiting *w = brk_alloc(sizeof *w);
  *w = (struct waiting){s, a};
  brk_coord_settle(s->c, settled, w);
}

static void refuse(struct state *s, struct brk_share_ask *a, enum kp_err err, const char *message) {
  a->err = err;
  a->message = message;
  answer(a, s);
}

static bool topic_has(const struct state *s, const struct brk_share_ask *a) {
  const struct brk_topic *t = brk_image_topic_by_id(s->c->sh->image, &a->topic_id);
  return t && a->partition < t->partitions_n;
}

/* May it be done? Errors as in share_state.h. */
static enum kp_err check(const struct state *s, const struct entry *e, const struct brk_share_ask *a,
                         const char **ret_why) {
  bool whole = a->op == BRK_SHARE_READ || a->op == BRK_SHARE_WRITE;
  *ret_why = "The partition id cannot be a negative number.";
  if (a->partition < 0) return KP_ERR_INVALID_REQUEST;
  *ret_why = a->op == BRK_SHARE_READ ? "Read operation on uninitialized share partition not allowed."
                                     : "Write operation on uninitialized share partition not allowed.";
  if (whole && !e) return KP_ERR_INVALID_REQUEST;
  *ret_why = "The leader epoch in the request is older than the epoch on the broker.";
  if (whole && a->leader_epoch != -1 && e->leader_epoch > a->leader_epoch) return KP_ERR_FENCED_LEADER_EPOCH;
  *ret_why = "The share coordinator rejected the request because the share-group state epoch did not match.";
  bool fences = a->op == BRK_SHARE_WRITE || a->op == BRK_SHARE_INITIALIZE;
  if (fences && e && a->state_epoch != -1 && e->state_epoch_max > a->state_epoch) return KP_ERR_FENCED_STATE_EPOCH;
  *ret_why = "This server does not host this topic-partition.";
  return topic_has(s, a) ? KP_ERR_NONE : KP_ERR_UNKNOWN_TOPIC_OR_PARTITION;
}

static void initialize(struct state *s, struct entry *e, struct brk_share_ask *a) {
  int32_t epoch = e ? e->snapshot_epoch + 1 : 0;
  if (!e) e = entry_make(s, brk_str_dup(a->key), a->group, &a->topic_id, a->partition);
  struct kp_share_snapshot_value v = {.snapshot_epoch = epoch,
                                      .state_epoch = a->state_epoch,
                                      .start_offset = a->start,
                                      .delivery_complete_count = a->start == -1 ? -1 : 0,
                                      .create_timestamp = s->c->sh->now_ms,
                                      .write_timestamp = s->c->sh->now_ms};
  apply_snapshot(s, e, &v);
  struct brk_coord_write *w = write_new(s);
  put_snapshot(w, e);
  submit(w, a);
}

/* What is there may not be committed yet: it is written once more. */
static void keep(struct state *s, struct entry *e, struct brk_share_ask *a) {
  struct brk_coord_write *w = write_new(s);
  e->snapshot_epoch++;
  e->updates_n = 0;
  put_snapshot(w, e);
  submit(w, a);
}

static void read_whole(struct state *s, struct entry *e, struct brk_share_ask *a) {
  int32_t leader_epoch = a->leader_epoch;
  a->start = e->start;
  a->state_epoch = e->state_epoch;
  a->complete = e->complete;
  a->ranges = NULL;
  a->ranges_n = 0;
  struct brk_coord_write *w = NULL;
  if (leader_epoch != -1 && leader_epoch != e->leader_epoch) { /* from now on older leaders are fenced */
    w = write_new(s);
    put_change(s, w, e, a, leader_epoch);
  }
  a->ranges = brk_alloc(((size_t)e->ranges_n + 1) * sizeof *a->ranges);
  memcpy(a->ranges, e->ranges, (size_t)e->ranges_n * sizeof *a->ranges);
  a->ranges_n = KP_MUTANT(37) ? 0 : e->ranges_n;
  if (w)
    submit(w, a);
  else
    answer_later(s, a);
}

void brk_share_state_run(struct brk_coord_send *send, void *state) {
  struct brk_share_ask *a = KP_CONTAINER(send, struct brk_share_ask, send);
  struct state *s = state;
  struct entry *e = entry_find(s, a->key);
  const char *why;
  enum kp_err err = check(s, e, a, &why);
  if (err) {
    refuse(s, a, err, why);
    return;
  }
  struct brk_coord_write *w;
  switch (a->op) {
  case BRK_SHARE_INITIALIZE: initialize(s, e, a); return;
  case BRK_SHARE_BEGIN: (e ? keep : initialize)(s, e, a); return;
  case BRK_SHARE_READ: read_whole(s, e, a); return;
  case BRK_SHARE_WRITE:
    w = write_new(s);
    put_change(s, w, e, a, e->leader_epoch);
    submit(w, a);
    return;
  case BRK_SHARE_DELETE:
    w = write_new(s);
    if (e) put_tombstone(w, e);
    if (e) entry_end(s, e);
    submit(w, a);
    return;
  case BRK_SHARE_SUMMARY:
    a->start = e ? e->start : -1;
    a->complete = e ? e->complete : -1;
    a->leader_epoch = e ? e->leader_epoch : 0;
    a->state_epoch = e ? e->state_epoch : 0;
    answer_later(s, a);
    return;
  }
}

static void fail(struct brk_coord_send *send, enum kp_err err) {
  KP_CONTAINER(send, struct brk_share_ask, send)->err = err;
}

static void done(struct brk_coord_send *send) {
  struct brk_share_ask *a = KP_CONTAINER(send, struct brk_share_ask, send);
  brk_str_free(&a->key);
  a->done(a->from, a);
}

void brk_share_ask_here(struct brk_shard *from, struct brk_share_ask *a) {
  a->from = from;
  a->err = KP_ERR_NONE;
  a->message = NULL;
  a->key = brk_share_key(a->group, &a->topic_id, a->partition);
  a->send = (struct brk_coord_send){.run = brk_share_state_run, .fail = fail, .done = done};
  brk_coord_send(from, BRK_COORD_SHARES, a->key, &a->send);
}

/* ---- upkeep ---- */

static void pruned(struct brk_delete *d) {
  free(d); /* what failed is tried again, from a later offset */
}

/* What lies before the oldest of the newest snapshots says nothing any more. */
static void prune_fires(struct brk_shard *sh, struct brk_timer *t) {
  struct state *s = KP_CONTAINER(t, struct state, prune);
  kp_offset upto = INT64_MAX;
  struct brk_replica *r;
  for (struct brk_map_node *n = brk_map_next(&s->entries, NULL); n; n = brk_map_next(&s->entries, n)) {
    const struct entry *e = BRK_MAP_ENTRY(n, struct entry, by_key);
    if (e->written_at >= 0 && e->written_at < upto) upto = e->written_at;
  }
  if (s->entries.n > 0) set_timer(s, t, shared_of(s)->prune_ms);
  const struct brk_topic *topic = brk_image_topic(sh->image, BRK_SHARE_TOPIC);
  if (upto == INT64_MAX || upto <= s->pruned_to || !topic) return;
  if (brk_replica_get(sh, &topic->id, s->c->partition, &r)) return;
  struct brk_delete *d = brk_alloc(sizeof *d);
  d->before = s->pruned_to = upto;
  d->done = pruned;
  brk_replica_delete_records(r, d);
}

/* A share partition that nobody uses gets a snapshot, so that it does not keep the records of the others; unless nobody
 * uses any (ShareCoordinatorShard.snapshotColdPartitions). */
static void cold_fires(struct brk_shard *sh, struct brk_timer *t) {
  struct state *s = KP_CONTAINER(t, struct state, cold);
  uint32_t cold = 0;
  struct brk_map_node *n;
  for (n = brk_map_next(&s->entries, NULL); n; n = brk_map_next(&s->entries, n)) {
    const struct entry *e = BRK_MAP_ENTRY(n, struct entry, by_key);
    if (e->create_ms != e->write_ms) cold++;
  }
  if (s->entries.n > 0) set_timer(s, t, shared_of(s)->cold_ms);
  if (cold == s->entries.n) return;
  struct brk_coord_write *w = write_new(s);
  for (n = brk_map_next(&s->entries, NULL); n; n = brk_map_next(&s->entries, n)) {
    struct entry *e = BRK_MAP_ENTRY(n, struct entry, by_key);
    if (sh->now_ms - e->write_ms < shared_of(s)->cold_ms) continue;
    if (brk_coord_write_full(w)) {
      submit(w, NULL);
      w = write_new(s);
    }
    e->snapshot_epoch++;
    e->write_ms = sh->now_ms;
    put_snapshot(w, e);
  }
  submit(w, NULL);
}

static void topic_deleted(void *state, const struct brk_topic *t) {
  struct state *s = state;
  struct brk_coord_write *w = write_new(s);
  for (struct brk_map_node *n = brk_map_next(&s->entries, NULL), *next; n; n = next) {
    struct entry *e = BRK_MAP_ENTRY(n, struct entry, by_key);
    next = brk_map_next(&s->entries, n);
    if (!kp_uuid_eq(&e->topic_id, &t->id)) continue;
    put_tombstone(w, e);
    entry_end(s, e);
  }
  submit(w, NULL);
}

/* ---- the kind ---- */

static void *begin(struct brk_shard *sh) {
  struct shared *h = calloc(1, sizeof *h);
  const struct brk_server *s = sh->server;
  if (!h) return NULL;
#define KEY(name) brk_broker_int(s->config, sh->image, s->node_id, name)
  h->updates_max = (int32_t)KEY("share.coordinator.snapshot.update.records.per.snapshot");
  h->prune_ms = KEY("share.coordinator.state.topic.prune.interval.ms");
  h->cold_ms = KEY("share.coordinator.cold.partition.snapshot.interval.ms");
  int64_t codec = KEY("share.coordinator.state.topic.compression.codec");
#undef KEY
  h->codec = codec >= KP_CODEC_NONE && codec <= KP_CODEC_ZSTD ? (enum kp_codec)codec : KP_CODEC_NONE;
  return h;
}

static void *make(struct brk_coord *c) {
  struct state *s = brk_alloc(sizeof *s);
  s->c = c;
  s->prune.fire = prune_fires;
  s->cold.fire = cold_fires;
  return s;
}

static void loaded(void *state) {
  (void)state; /* timers run since the first share partition */
}

static void stop(void *state) {
  (void)state; /* nobody waits for anything but writes */
}

static void state_free(void *state) {
  struct state *s = state;
  s->c->ops->timer_cancel(s->c->sh, &s->prune);
  s->c->ops->timer_cancel(s->c->sh, &s->cold);
  for (struct brk_map_node *n; (n = brk_map_next(&s->entries, NULL));)
    entry_end(s, BRK_MAP_ENTRY(n, struct entry, by_key));
  brk_map_done(&s->entries);
  free(s);
}

const struct brk_coord_kind brk_share_kind = {
    .topic = {"__share_group_state", 19},
    .name = "share groups",
    .begin = begin,
    .end = free,
    .make = make,
    .replay = replay,
    .loaded = loaded,
    .stop = stop,
    .free = state_free,
    .topic_deleted = topic_deleted,
};
