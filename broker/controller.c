/* Changes run one after the other on shard 0. All that wait form a group: each plan sees what the plans before it did,
 * the group's batches (one a change) are appended to the log's replica, committed, published to every shard, and only
 * then answered. While a group is on its way, the next one gathers. */
#include "broker/controller.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "broker/controller_int.h"
#include "broker/image_edit.h"
#include "broker/journal.h"
#include "broker/partitions.h"
#include "broker/quorum.h"
#include "broker/replica_journal.h"
#include "broker/replica_shared.h"
#include "broker/trace.h"
#include "kproto/assert.h"
#include "kproto/failpoint.h"
#include "kproto/mem.h"
#include "kproto/mutant.h"

static void run_group(struct brk_controller *c);

/* ---- open and close ---- */

/* Outside of the shards' loops there is no turn whose clock could be used. */
static int64_t wall_ms(void) {
  struct timespec ts;
  clock_gettime(CLOCK_REALTIME, &ts);
  return (int64_t)ts.tv_sec * 1000 + ts.tv_nsec / 1000000;
}

/* The metadata log has a group of its own: what was acknowledged is never cut off as if it were torn. false: nothing is
 * known. */
static bool join_journal(struct brk_controller *c, struct log_known *ret) {
  struct log_journal *j = c->server->dirs[0].journal;
  bool is_known;
  if (!j) return false;
  c->journal_group = log_journal_join(j, &brk_metadata_topic_id, 0, "__cluster_metadata-0", ret, &is_known);
  return is_known;
}

static enum kp_err flush_log(struct brk_controller *c) {
  enum kp_err err = KP_ERR_NONE;
  while (err == KP_ERR_NONE && log_flush_begin(c->log.log, &c->flush)) {
    log_flush_run(&c->flush);
    err = log_flush_end(c->log.log, &c->flush);
  }
  return err;
}

/* Where the journal is lost every log begins the epoch that this start gave it, and keeps it. Were the metadata log to
 * lose it to a power cut, clients would be told the one before, and be fenced with it for good. */
static enum kp_err start(struct brk_controller *c, const struct log_known *known, int64_t now_ms, char *err_text,
                         size_t err_n) {
  enum kp_err err = brk_controller_start(c, known, now_ms, err_text, err_n);
  if (err != KP_ERR_NONE || !c->server->journal_lost) return err;
  err = flush_log(c);
  if (err != KP_ERR_NONE) snprintf(err_text, err_n, "%s: sync: %s", c->log.dir, kp_err_name(err));
  return err;
}

enum kp_err brk_controller_open(struct brk_server *s, struct brk_controller **ret, char *err_text, size_t err_n) {
  int64_t now_ms = wall_ms();
  struct brk_controller *c = calloc(1, sizeof *c);
  if (!c) return KP_ERR_NO_MEMORY;
  c->server = s;
  c->watched_term = -1;
  char dir[1100];
  snprintf(dir, sizeof dir, "%s/__cluster_metadata-0", brk_metadata_root(s));
  struct log_known known = {0};
  bool is_known = join_journal(c, &known);
  c->is_known = is_known || (!brk_cluster(s) && c->journal_group); /* a start enters it */
  enum kp_err err = brk_metadata_log_open(&c->log, s->io, dir, s->was_clean, !brk_cluster(s), is_known ? &known : NULL,
                                          now_ms, err_text, err_n);
  if (err == KP_ERR_NONE) {
    s->untouched = false;
    c->active = !brk_cluster(s);
    err = c->active ? start(c, is_known ? &known : NULL, now_ms, err_text, err_n) : brk_journal_run(s, c->log.epoch);
    if (err != KP_ERR_NONE) brk_metadata_log_close(&c->log, false);
  }
  log_known_done(&known);
  if (err != KP_ERR_NONE) {
    free(c);
    return err;
  }
  *ret = c;
  return KP_ERR_NONE;
}

/* The group of the metadata log, where nothing of it is on this disk: the controllers of the first configuration. The
 * one with the lowest id leads first, without an election: that configuration is everybody's vote for it. Who isn't in
 * the configuration comes later, and hears who leads. */
static void found(const struct brk_controller *c, struct brk_founding *ret) {
  const struct brk_server *s = c->server;
  struct brk_controller_at voters[BRK_QUORUM_MAX];
  const struct kp_uuid *directory = s->metadata_dir[0] ? &s->metadata_directory_id : &s->dirs[0].id;
  int32_t n = brk_quorum_voters(s, voters), first = 0;
  bool votes = false;
  *ret = (struct brk_founding){.self = brk_raft_id(s->node_id, directory), .term = -1};
  for (int32_t i = 0; i < n; i++) {
    raft_id id = brk_raft_id(voters[i].node_id, &voters[i].directory_id);
    ret->config.members[ret->config.n++] = (struct raft_member){id, RAFT_VOTER};
    if (voters[i].node_id < voters[first].node_id) first = i;
    votes = votes || id == ret->self;
  }
  if (!votes || brk_metadata_log_end(&c->log) > 0) return;
  ret->appointed = ret->config.members[first].id;
  ret->term = 0;
}

enum kp_err brk_controller_begin(struct brk_controller *c) {
  struct brk_server *s = c->server;
  struct log_known known = {0};
  enum kp_err err = c->journal_group ? log_journal_know(s->dirs[0].journal, c->journal_group, &known) : KP_ERR_NONE;
  if (err != KP_ERR_NONE) return err;
  struct brk_founding founding;
  if (brk_cluster(s)) found(c, &founding);
  c->replica = brk_replica_lend(brk_shard0(c), c->log.log, c->journal_group, c->log.epoch, c->is_known ? &known : NULL,
                                brk_cluster(s) ? &founding : NULL, brk_image_offset(c->log.image) + 1);
  log_known_done(&known);
  if (!c->replica) return KP_ERR_NO_MEMORY;
  brk_controller_upkeep_start(c);
  if (!brk_cluster(s)) return KP_ERR_NONE;
  c->replica->shared->installs = &brk_metadata_installs;
  brk_member_begin(c);
  brk_controller_follow(c);
  return KP_ERR_NONE;
}

/* The last record of this run, and what changes nobody waits for left unflushed. */
static enum kp_err close_log(struct brk_controller *c) {
  enum kp_err err = brk_cluster(c->server) ? KP_ERR_NONE : brk_controller_stop(c, wall_ms());
  if (err != KP_ERR_NONE) brk_trace(BRK_WARN, "broker_not_fenced", "broker=%d", c->server->node_id);
  err = flush_log(c);
  if (err == KP_ERR_NONE && c->replica) brk_replica_watermark(c->replica);
  return err;
}

enum kp_err brk_controller_close(struct brk_controller *c) {
  brk_image_unref(c->next);
  brk_timer_cancel(brk_shard0(c), &c->again);
  brk_controller_upkeep_stop(c);
  brk_controller_follow_end(c);
  brk_member_end(c);
  brk_sessions_end(c);
  while (c->watched) {
    struct brk_watched *next = c->watched->next;
    free(c->watched);
    c->watched = next;
  }
  if (!c->failed) c->failed = close_log(c) != KP_ERR_NONE;
  if (c->replica) {
    brk_replica_unwait(&c->commits);
    brk_replica_return(c->replica);
  }
  bool failed = c->failed;
  enum kp_err err = brk_metadata_log_close(&c->log, !failed);
  free(c);
  return failed && err == KP_ERR_NONE ? KP_ERR_IO : err;
}

struct brk_image *brk_controller_image(const struct brk_controller *c) {
  return c->log.image;
}
struct brk_server *brk_controller_server(const struct brk_controller *c) {
  return c->server;
}
int64_t brk_controller_broker_epoch(const struct brk_controller *c) {
  return c->broker_epoch;
}
bool brk_controller_idle(const struct brk_controller *c) {
  return !c->busy && !c->first && !c->snapshotting && !c->cleaning;
}

/* ---- a group ---- */

static void change_records_free(struct brk_change *ch) {
  struct brk_records *r = ch->records;
  if (!r) return;
  brk_records_done(r);
  free(r);
  ch->records = NULL;
}

static void group_answer(struct brk_controller *c) {
  struct brk_change *ch = c->group;
  c->group = NULL;
  while (ch) {
    struct brk_change *next = ch->next;
    ch->next = NULL;
    brk_call_reply(brk_shard0(c), &ch->call);
    ch = next;
  }
  c->busy = false;
  brk_controller_maybe_snapshot(c);
  if (brk_cluster(c->server)) brk_controller_follow(c); /* what came meanwhile */
  if (c->first && !c->busy) run_group(c);
}

static void publish_run(struct brk_shard *sh, struct brk_call *call) {
  struct brk_publish *p = (struct brk_publish *)(void *)call;
  brk_shard_set_image(sh, p->image);
  brk_call_reply(sh, call);
}

static void publish(struct brk_controller *c, struct brk_image *img);

static void publish_done(struct brk_shard *origin, struct brk_call *call) {
  (void)call;
  struct brk_controller *c = origin->server->controller;
  if (--c->publish_left > 0) return;
  if (brk_shard0(c)->image == c->log.image)
    group_answer(c);
  else
    publish(c, c->log.image);
}

static void publish(struct brk_controller *c, struct brk_image *img) {
  struct brk_server *s = c->server;
  c->publish_left = s->shards_n;
  for (int32_t i = 0; i < s->shards_n; i++) {
    struct brk_publish *p = &c->publish[i];
    p->call = (struct brk_call){.run = publish_run, .done = publish_done};
    p->image = brk_image_ref(img);
  }
  /* Shard 0 last: where it is the only one, the answers go out from within this call. */
  for (int32_t i = s->shards_n - 1; i >= 0; i--) brk_call(brk_shard0(c), s->shards[i], &c->publish[i].call);
}

struct remade {
  const struct brk_image *now;
  struct brk_image *without;
};

static void note_remade(void *arg, const struct brk_topic *before, const struct brk_topic *after) {
  struct remade *m = arg;
  const struct brk_topic *again = after ? NULL : brk_image_topic(m->now, before->name_str);
  if (!again) return;
  if (!m->without) m->without = brk_image_edit(m->now);
  (void)brk_image_remove_topic(m->without, &again->id);
}

/* A topic was deleted and made again since the shards heard of topics last. Its partitions may be on other shards than
 * those before them, whose directories have the same names: so it is gone everywhere before it is there again. */
void brk_controller_publish(struct brk_controller *c) {
  struct brk_server *s = c->server;
  c->busy = true;
  if (s->joining) { /* shard 0 is alone, and knows no topics yet */
    if (brk_controller_joined(c)) brk_server_joined(s);
    group_answer(c);
    return;
  }
  struct remade m = {.now = c->log.image};
  if (brk_shard0(c)->image) brk_image_diff(brk_shard0(c)->image, m.now, note_remade, &m);
  publish(c, m.without ? m.without : c->log.image);
  if (m.without) brk_image_unref(m.without);
}

void brk_controller_drop(struct brk_controller *c, enum kp_err err) {
  c->awaits = false;
  brk_image_unref(c->next);
  c->next = NULL;
  for (struct brk_change *ch = c->group; ch; ch = ch->next) {
    change_records_free(ch);
    ch->err = err;
  }
  group_answer(c);
}

static void group_fail(struct brk_controller *c) {
  c->failed = true;
  brk_trace(BRK_ERROR, "metadata_log_failed", "dir=%s", c->log.dir);
  brk_controller_drop(c, KP_ERR_KAFKA_STORAGE_ERROR);
}

static void trace_topic(void *arg, const struct brk_topic *before, const struct brk_topic *after) {
  (void)arg;
  if (!before)
    brk_trace(BRK_INFO, "topic_created", "topic=%s partitions=%d", after->name, after->partitions_n);
  else if (!after)
    brk_trace(BRK_INFO, "topic_deleted", "topic=%s", before->name);
  else if (before->partitions_n != after->partitions_n)
    brk_trace(BRK_INFO, "partitions_created", "topic=%s partitions=%d", after->name, after->partitions_n);
}

void brk_controller_trace(const struct brk_image *before, const struct brk_image *after) {
  brk_image_diff(before, after, trace_topic, NULL);
}

static void group_commit(struct brk_controller *c) {
  for (struct brk_change *ch = c->group; ch; ch = ch->next) {
    if (ch->records) brk_metadata_log_carry(&c->log, ch->records);
    change_records_free(ch);
  }
  brk_controller_trace(c->log.image, c->next);
  brk_image_unref(c->log.image);
  c->log.image = c->next;
  c->next = NULL;
  brk_controller_publish(c);
}

static void commits_wake(struct brk_waiter *w);

void brk_controller_listen(struct brk_controller *c) {
  c->commits.wake = commits_wake;
  if (!c->commits.prev && !c->replica->doomed) brk_replica_wait(c->replica, &c->commits);
}

/* Until the high watermark has passed all that the group appended. */
static void await_commit(struct brk_controller *c) {
  c->awaits = true;
  if (c->replica->doomed) { /* its flush failed, and the server knows */
    group_fail(c);
    return;
  }
  if (c->replica->high_watermark < brk_image_offset(c->next) + 1 && !KP_MUTANT(11)) {
    brk_controller_listen(c);
    return;
  }
  c->awaits = false;
  KP_FAIL("metadata.before_publish");
  group_commit(c);
  KP_FAIL("metadata.after_publish");
}

/* The high watermark rose, or this replica's part in the group is another. */
static void commits_wake(struct brk_waiter *w) {
  struct brk_controller *c = KP_CONTAINER(w, struct brk_controller, commits);
  if (brk_cluster(c->server)) brk_controller_follow(c);
  if (c->awaits) await_commit(c);
}

static void appended(struct brk_append *a) {
  (void)a;
}

enum kp_err brk_controller_append(struct brk_controller *c, const struct brk_records *r, bool control) {
  struct brk_append a = {.acks = 1, .done = appended};
  enum kp_err err = brk_metadata_log_encode(&c->log, r, control, brk_shard0(c)->now_ms, &a.log);
  if (err != KP_ERR_NONE) return err;
  brk_replica_append(c->replica, &a); /* done when it returns: see metadata in struct brk_replica */
  return a.err;
}

/* true: it wrote something. */
static bool change_write(struct brk_controller *c, struct brk_change *ch) {
  struct brk_records *r = ch->records;
  if (ch->err == KP_ERR_NONE && r && r->n > 0) {
    enum kp_err err = brk_controller_append(c, r, false);
    KP_FAIL("metadata.after_write");
    if (err == KP_ERR_NONE) err = brk_metadata_log_try(&c->log, c->next, r);
    if (err == KP_ERR_NONE) return true;
    brk_trace(BRK_ERROR, "metadata_append_failed", "err=%s", kp_err_name(err));
    ch->err = KP_ERR_KAFKA_STORAGE_ERROR;
  }
  change_records_free(ch);
  return false;
}

static void again(struct brk_shard *sh0, struct brk_timer *t) {
  (void)sh0;
  struct brk_controller *c = KP_CONTAINER(t, struct brk_controller, again);
  if (!c->busy && c->first) run_group(c);
}

static void confirmed(struct brk_read *q, bool leads) {
  struct brk_controller *c = KP_CONTAINER(q, struct brk_controller, read);
  if (leads)
    group_answer(c);
  else
    brk_controller_drop(c, KP_ERR_NOT_CONTROLLER);
}

/* "It exists", "it is so already": true only if no other controller has changed it meanwhile. */
static void answer_unwritten(struct brk_controller *c) {
  bool asked = false;
  for (const struct brk_change *ch = c->group; ch; ch = ch->next) asked = asked || ch->req || ch->reads;
  brk_image_unref(c->next);
  c->next = NULL;
  c->read.done = confirmed;
  if (asked && c->active && !c->failed)
    brk_read_index(c->replica, &c->read);
  else
    group_answer(c);
}

static void run_group(struct brk_controller *c) {
  const struct raft *raft = &c->replica->raft;
  if (c->active && raft->state == RAFT_LEADER && !raft_append_ready(raft)) { /* a moment, or until it hands over */
    c->again.fire = again;
    brk_timer_set(brk_shard0(c), &c->again, brk_shard0(c)->mono_ms + 1);
    return;
  }
  c->busy = true;
  c->group = c->first;
  c->first = c->last = NULL;
  c->next = brk_image_edit(c->log.image);
  bool wrote = false;
  for (struct brk_change *ch = c->group; ch; ch = ch->next) {
    ch->plan(c, c->next, ch); /* even after a failure: it makes the answer's rows, `done` puts the error into them */
    if (c->failed) ch->err = KP_ERR_KAFKA_STORAGE_ERROR;
    if (!c->active) ch->err = KP_ERR_NOT_CONTROLLER;
    if (change_write(c, ch)) wrote = true;
  }
  /* A write that broke off: nothing of the group is synced any more, and what is behind the break can't be told. */
  if (!c->failed && log_failed(c->log.log)) {
    brk_server_disk_failed(c->server, brk_shard0(c), 0, "__cluster_metadata", 0);
    group_fail(c);
    return;
  }
  if (!wrote) {
    answer_unwritten(c);
    return;
  }
  brk_image_set_position(c->next, brk_metadata_log_end(&c->log) - 1, c->log.epoch);
  KP_FAIL("metadata.before_flush");
  await_commit(c);
}

/* ---- changes ---- */

static void change_arrives(struct brk_shard *owner, struct brk_call *call) {
  struct brk_controller *c = owner->server->controller;
  struct brk_change *ch = KP_CONTAINER(call, struct brk_change, call);
  ch->next = NULL;
  if (c->last)
    c->last->next = ch;
  else
    c->first = ch;
  c->last = ch;
  if (!c->busy) run_group(c);
}

static void change_done(struct brk_shard *origin, struct brk_call *call) {
  (void)origin;
  struct brk_change *ch = KP_CONTAINER(call, struct brk_change, call);
  ch->done(ch, ch->err);
}

void brk_controller_submit(struct brk_shard *from, struct brk_change *ch) {
  KP_ASSERT(ch->plan && ch->done, "change without plan or done");
  ch->records = NULL;
  ch->err = KP_ERR_NONE;
  ch->call = (struct brk_call){.run = change_arrives, .done = change_done};
  brk_call(from, brk_shard_controller(from->server), &ch->call);
}

void brk_controller_ask(struct brk_req *req,
                        void (*plan)(struct brk_controller *c, const struct brk_image *img, struct brk_change *ch),
                        void (*done)(struct brk_change *ch, enum kp_err err)) {
  struct brk_change *ch = kp_arena_alloc(&req->arena, sizeof *ch);
  if (!ch) {
    req->close_why = "no memory for a change of the metadata";
    brk_req_done(req);
    return;
  }
  *ch = (struct brk_change){.plan = plan, .done = done, .req = req};
  brk_controller_submit(req->sh, ch);
}

struct brk_records *brk_change_records(struct brk_change *ch) {
  if (!ch->records) ch->records = kp_mem_zeroed(sizeof(struct brk_records));
  if (!ch->records) ch->err = KP_ERR_KAFKA_STORAGE_ERROR;
  return ch->records;
}

enum kp_err brk_change_add(struct brk_change *ch, const struct kp_desc *record, int16_t version, const void *obj) {
  if (!brk_change_records(ch)) return ch->err;
  enum kp_err err = brk_records_add(ch->records, record, version, obj);
  if (err != KP_ERR_NONE) ch->err = err == KP_ERR_NO_MEMORY ? KP_ERR_KAFKA_STORAGE_ERROR : KP_ERR_UNKNOWN_SERVER_ERROR;
  return ch->err;
}
