#include "broker/coord.h"

#include <stdlib.h>

#include "broker/coord_write.h"
#include "broker/group.h"
#include "broker/group_map.h"
#include "broker/leader.h"
#include "broker/partitions.h"
#include "broker/quorum.h"
#include "broker/share_state.h"
#include "broker/trace.h"
#include "broker/txn.h"
#include "kproto/assert.h"
#include "kproto/mutant.h"

static const struct brk_coord_kind *const kinds[BRK_COORD_N] = {
    [BRK_COORD_GROUPS] = &brk_group_kind,
    [BRK_COORD_TXNS] = &brk_txn_kind,
    [BRK_COORD_SHARES] = &brk_share_kind,
};

enum {
  LOAD_STEP_BYTES = 1 << 20, /* of the log, before other work gets its turn; a small partition takes one step */
  WARM_AFTER_MS = 1000,      /* nobody asked for a partition by then: load it anyway */
  WARM_EVERY_MS = 5,
  LOAD_AGAIN_MS = 10000, /* after an error, whether anyone asks or not */
};

enum slot_state {
  UNLOADED,
  LOADING,
  LOADED,
  STALE, /* to be loaded anew: coord.h, reload */
};

struct slot {
  enum slot_state state;
  struct brk_coords *all; /* NULL: not tried yet */
  struct brk_coord c;
  kp_offset next; /* to be read */
  struct brk_timer step;
};

struct brk_coords {
  struct brk_shard *sh;
  const struct brk_coord_kind *kind;
  void *shared;
  struct kp_uuid topic_id; /* of the slots */
  int32_t slots_n;
  struct slot *slots;
  struct brk_timer warm;
  bool stopping;
};

static const struct brk_topic *topic_of(const struct brk_coords *cs) {
  return brk_image_topic(cs->sh->image, cs->kind->topic);
}

/* ---- loading ---- */

static void unload(struct slot *s) {
  brk_timer_cancel(s->all->sh, &s->step);
  if (s->c.state) {
    brk_coord_writes_abandon(&s->c);
    brk_coord_catch_up_end(&s->c);
    s->c.kind->free(s->c.state);
  }
  s->c.state = NULL;
  s->state = UNLOADED;
}

static enum kp_err replay_bytes(struct slot *s, const uint8_t *p, size_t n) {
  for (size_t at = 0; at < n;) {
    struct kp_batch b;
    enum kp_err err = kp_batch_parse(p + at, n - at, &b);
    if (!err) err = kp_batch_check_crc(&b); /* a wrong state is worse than none */
    if (!err && kp_batch_last_offset(&b) >= s->next) err = s->c.kind->replay(s->c.state, &b, false);
    if (err) return err;
    s->next = kp_batch_last_offset(&b) + 1;
    at += (size_t)b.size;
  }
  return KP_ERR_NONE;
}

/* One step. *ret_more: there is more to read. */
static enum kp_err load_some(struct slot *s, struct brk_replica *r, bool *ret_more) {
  struct log_range range;
  *ret_more = false;
  if (s->next >= r->high_watermark) return KP_ERR_NONE;
  enum kp_err err = log_read(r->log, s->next, r->high_watermark, LOAD_STEP_BYTES, true, &range);
  if (err || range.n == 0) return err;
  uint8_t *p = malloc((size_t)range.n);
  size_t got = 0;
  if (!p) err = KP_ERR_NO_MEMORY;
  if (!err) err = log_file_pread(range.file, p, (size_t)range.n, range.position, &got);
  log_file_unref(range.file);
  if (!err) err = replay_bytes(s, p, got);
  free(p);
  *ret_more = !err && s->next < r->high_watermark;
  return err;
}

static void load_step(struct slot *s) {
  struct brk_coord *c = &s->c;
  struct brk_replica *r;
  bool more = false;
  enum kp_err err = brk_replica_get(c->sh, &s->all->topic_id, c->partition, &r);
  if (!err) err = load_some(s, r, &more);
  if (err) {
    brk_trace(BRK_ERROR, "coordinator_load_failed", "of=%s partition=%d offset=%lld err=%s", c->kind->name,
              c->partition, (long long)s->next, kp_err_name(err));
    unload(s);
    brk_timer_set(s->all->sh, &s->step, s->all->sh->mono_ms + LOAD_AGAIN_MS);
    return;
  }
  if (more) {
    brk_timer_set(c->sh, &s->step, c->sh->mono_ms + 1); /* the next turn, not this one again */
    return;
  }
  s->state = LOADED;
  c->kind->loaded(c->state);
}

static void step_again(void *arg) {
  struct slot *s = arg;
  brk_timer_set(s->c.sh, &s->step, s->c.sh->mono_ms);
}

static enum kp_err load_begin(struct brk_coords *cs, struct slot *s, int32_t partition);
static void drop(struct slot *s);

static void step_fires(struct brk_shard *sh, struct brk_timer *t) {
  (void)sh;
  struct slot *s = BRK_MAP_ENTRY(t, struct slot, step);
  if (s->state == LOADING) {
    load_step(s);
  } else if (s->state == UNLOADED) {
    if (!s->all->stopping) (void)load_begin(s->all, s, s->c.partition);
  } else if (s->c.writes) {
    brk_coord_settle(&s->c, step_again, s);
  } else {
    drop(s);
    (void)load_begin(s->all, s, s->c.partition); /* what fails is tried again when somebody asks */
  }
}

/* What a client is told until s is loaded. */
static enum kp_err load_begin(struct brk_coords *cs, struct slot *s, int32_t partition) {
  struct brk_replica *r;
  s->all = cs;
  s->step.fire = step_fires;
  brk_timer_cancel(cs->sh, &s->step);
  if (brk_replica_get(cs->sh, &cs->topic_id, partition, &r)) return KP_ERR_NOT_COORDINATOR; /* or it can't be read */
  if (r->raft.state != RAFT_LEADER) return KP_ERR_NOT_COORDINATOR;
  if (!brk_replica_leads(r)) return KP_ERR_COORDINATOR_LOAD_IN_PROGRESS; /* role_changed comes back to it */
  struct log_state st;
  log_get_state(r->log, &st);
  s->c = (struct brk_coord){.kind = cs->kind,
                            .ops = &brk_coord_ops,
                            .sh = cs->sh,
                            .shared = cs->shared,
                            .partition = partition,
                            .epoch = r->leader_epoch,
                            .may_lag = r->shared != NULL};
  s->c.writes_tail = &s->c.writes;
  s->c.state = cs->kind->make(&s->c);
  s->next = st.log_start_offset;
  s->state = LOADING;
  load_step(s);
  return s->state == UNLOADED ? KP_ERR_NOT_COORDINATOR : KP_ERR_COORDINATOR_LOAD_IN_PROGRESS;
}

/* ---- what coordinators do to their logs ---- */

static void op_append(struct brk_coord *c, struct brk_append *a) {
  const struct brk_coords *cs = BRK_MAP_ENTRY(c, struct slot, c)->all;
  struct brk_replica *r;
  enum kp_err err = brk_replica_get(c->sh, &cs->topic_id, c->partition, &r);
  if (!err && a->log.n > (size_t)log_get_config(r->log)->max_message_bytes) err = KP_ERR_MESSAGE_TOO_LARGE;
  if (err) {
    a->err = err;
    a->done(a);
    return;
  }
  if (KP_MUTANT(15)) a->acks = 1;
  brk_replica_append(r, a);
}

static void op_reload(struct brk_coord *c) {
  struct slot *s = BRK_MAP_ENTRY(c, struct slot, c);
  if (s->state != LOADED) return;
  s->state = STALE;
  brk_timer_set(c->sh, &s->step, c->sh->mono_ms);
}

const struct brk_coord_ops brk_coord_ops = {brk_timer_set, brk_timer_cancel, brk_random, op_append, op_reload};

/* ---- finding ---- */

static void forget_all(struct brk_coords *cs) {
  for (int32_t i = 0; i < cs->slots_n; i++)
    if (cs->slots[i].all) unload(&cs->slots[i]);
  free(cs->slots);
  cs->slots = NULL;
  cs->slots_n = 0;
}

/* While the shard runs: whoever waits is sent away first. */
static void drop(struct slot *s) {
  if (!s->c.state) return;
  brk_coord_writes_fail(&s->c);
  s->c.kind->stop(s->c.state);
  unload(s);
}

static void drop_all(struct brk_coords *cs) {
  for (int32_t i = 0; i < cs->slots_n; i++) drop(&cs->slots[i]);
  forget_all(cs);
}

/* More partitions than before: keys map to other ones now, so all are loaded anew (slots hold timers and can't move).
 */
static void fit_slots(struct brk_coords *cs, const struct brk_topic *t) {
  if (cs->slots && kp_uuid_eq(&cs->topic_id, &t->id) && cs->slots_n >= t->partitions_n) return;
  if (cs->slots) brk_timer_set(cs->sh, &cs->warm, cs->sh->mono_ms); /* those that nobody asks for, too */
  drop_all(cs);
  cs->topic_id = t->id;
  cs->slots = brk_alloc((size_t)t->partitions_n * sizeof *cs->slots);
  cs->slots_n = t->partitions_n;
}

/* The state of a partition's coordinator, or NULL and why. */
static void *loaded(struct brk_coords *cs, const struct brk_topic *t, int32_t partition, enum kp_err *ret_err) {
  fit_slots(cs, t);
  struct slot *s = &cs->slots[partition];
  if (cs->stopping) {
    *ret_err = KP_ERR_COORDINATOR_NOT_AVAILABLE;
    return NULL;
  }
  enum kp_err wait = s->state == UNLOADED ? load_begin(cs, s, partition) : KP_ERR_COORDINATOR_LOAD_IN_PROGRESS;
  if (s->state == LOADED) return s->c.state;
  *ret_err = wait;
  return NULL;
}

struct kp_str brk_coord_topic(enum brk_coord_id id) {
  return kinds[id]->topic;
}

int32_t brk_coord_partition(const struct brk_image *img, enum brk_coord_id id, struct kp_str key) {
  const struct brk_topic *t = brk_image_topic(img, kinds[id]->topic);
  return t && t->partitions_n > 0 ? brk_java_bucket(key, t->partitions_n) : -1;
}

void *brk_coords_find(struct brk_coords *cs, struct kp_str key, enum kp_err *ret_err) {
  const struct brk_topic *t = topic_of(cs);
  if (!t || t->partitions_n <= 0) {
    *ret_err = cs->sh->id == 0 ? KP_ERR_NOT_COORDINATOR : KP_ERR_NOT_FOUND;
    return NULL;
  }
  int32_t p = brk_java_bucket(key, t->partitions_n);
  if (brk_shard_of_partition(cs->sh->server, &t->id, p) == cs->sh) return loaded(cs, t, p, ret_err);
  *ret_err = KP_ERR_NOT_FOUND;
  return NULL;
}

static void confirm(struct brk_coords *cs, int32_t partition, struct brk_read *q) {
  bool alone = !brk_cluster(cs->sh->server); /* its log may rest, and stays closed */
  struct brk_replica *r = alone ? NULL : brk_replica_find(cs->sh, &cs->topic_id, partition);
  if (r)
    brk_read_index(r, q);
  else
    q->done(q, alone);
}

void brk_coords_confirm(struct brk_coords *cs, struct kp_str key, struct brk_read *q) {
  confirm(cs, brk_java_bucket(key, cs->slots_n), q);
}

void *brk_coords_each(struct brk_coords *cs, int32_t *i, enum kp_err *ret_err) {
  const struct brk_topic *t = topic_of(cs);
  while (t && *i < t->partitions_n) {
    int32_t p = (*i)++;
    if (brk_shard_of_partition(cs->sh->server, &t->id, p) != cs->sh) continue;
    enum kp_err err = KP_ERR_NONE;
    void *state = loaded(cs, t, p, &err);
    if (state) return state;
    if (err != KP_ERR_NOT_COORDINATOR) *ret_err = err;
  }
  return NULL;
}

void *brk_coords_shared(const struct brk_coords *cs) {
  return cs->shared;
}

bool brk_coords_at_work(const struct brk_coords *cs, int32_t partition) {
  return partition < cs->slots_n && cs->slots[partition].state == LOADED;
}

/* ---- calls ---- */

static void send_confirmed(struct brk_read *q, bool leads) {
  struct brk_coord_send *s = KP_CONTAINER(q, struct brk_coord_send, read);
  s->reads = false;
  if (leads) {
    s->call.run(s->owner, &s->call);
    return;
  }
  s->fail(s, KP_ERR_NOT_COORDINATOR);
  brk_call_reply(s->owner, &s->call);
}

static void send_run(struct brk_shard *owner, struct brk_call *call) {
  struct brk_coord_send *s = BRK_MAP_ENTRY(call, struct brk_coord_send, call);
  struct brk_coords *cs = owner->coords[s->id];
  const struct brk_topic *t = topic_of(cs);
  enum kp_err err = KP_ERR_NOT_COORDINATOR;
  void *state = t && s->partition < t->partitions_n ? loaded(cs, t, s->partition, &err) : NULL;
  if (state && s->reads) {
    s->owner = owner;
    s->read.done = send_confirmed;
    confirm(cs, s->partition, &s->read);
    return;
  }
  if (state) {
    s->run(s, state);
    return;
  }
  s->fail(s, err);
  brk_call_reply(owner, call);
}

static void send_done(struct brk_shard *from, struct brk_call *call) {
  (void)from;
  struct brk_coord_send *s = BRK_MAP_ENTRY(call, struct brk_coord_send, call);
  s->done(s);
}

void brk_coord_send_to(struct brk_shard *from, enum brk_coord_id id, int32_t partition, struct brk_coord_send *s) {
  const struct brk_topic *t = brk_image_topic(from->image, kinds[id]->topic);
  if (!t || partition < 0 || partition >= t->partitions_n) {
    s->fail(s, KP_ERR_NOT_COORDINATOR);
    s->done(s);
    return;
  }
  s->id = id;
  s->partition = partition;
  s->call = (struct brk_call){.run = send_run, .done = send_done};
  brk_call(from, brk_shard_of_partition(from->server, &t->id, s->partition), &s->call);
}

void brk_coord_send(struct brk_shard *from, enum brk_coord_id id, struct kp_str key, struct brk_coord_send *s) {
  brk_coord_send_to(from, id, brk_coord_partition(from->image, id, key), s);
}

void brk_coord_reply(struct brk_shard *owner, struct brk_coord_send *s) {
  brk_call_reply(owner, &s->call);
}

static void walk_run(struct brk_shard *owner, struct brk_call *call) {
  struct brk_coord_walk *w = BRK_MAP_ENTRY(call, struct brk_coord_walk, call);
  w->at = owner;
  w->visit(w, owner->coords[w->id]);
}

static void walk_on(struct brk_coord_walk *w) {
  struct brk_shard *from = w->req->sh;
  w->looping = true;
  while (w->shard < from->server->shards_n) {
    w->advanced = false;
    brk_call(from, from->server->shards[w->shard], &w->call);
    if (!w->advanced) { /* it comes back through walk_back */
      w->looping = false;
      return;
    }
  }
  w->done(w);
}

static void walk_back(struct brk_shard *from, struct brk_call *call) {
  (void)from;
  struct brk_coord_walk *w = BRK_MAP_ENTRY(call, struct brk_coord_walk, call);
  w->shard++;
  w->advanced = true;
  if (!w->looping) walk_on(w);
}

void brk_coord_walk(struct brk_coord_walk *w) {
  w->shard = 0;
  w->call = (struct brk_call){.run = walk_run, .done = walk_back};
  walk_on(w);
}

void brk_coord_walk_next(struct brk_coord_walk *w) {
  brk_call_reply(w->at, &w->call);
}

/* ---- life ---- */

static void warm_fires(struct brk_shard *sh, struct brk_timer *timer) {
  struct brk_coords *cs = BRK_MAP_ENTRY(timer, struct brk_coords, warm);
  const struct brk_topic *t = topic_of(cs);
  if (!t || cs->stopping) return;
  fit_slots(cs, t);
  for (int32_t p = 0; p < t->partitions_n; p++) {
    if (cs->slots[p].all || brk_shard_of_partition(sh->server, &t->id, p) != sh) continue;
    enum kp_err err;
    (void)loaded(cs, t, p, &err); /* what fails is tried again when somebody asks */
    brk_timer_set(sh, timer, sh->mono_ms + WARM_EVERY_MS);
    return;
  }
}

/* Nobody may have asked for any coordinator since the topic was made: then there are no slots yet. */
static bool has_slot(const struct brk_coords *cs, const struct brk_replica *r) {
  return r->partition < cs->slots_n && kp_uuid_eq(&r->topic_id, &cs->topic_id);
}

static bool keeps_state_in(const struct brk_coords *cs, const struct brk_replica *r) {
  const struct brk_topic *t = topic_of(cs);
  return has_slot(cs, r) || (t && kp_uuid_eq(&r->topic_id, &t->id));
}

/* Another leader of a partition, or this one knows now what is committed. */
static void role_changed(struct brk_shard *sh, struct brk_replica *r) {
  for (int i = 0; i < BRK_COORD_N; i++) {
    struct brk_coords *cs = sh->coords[i];
    if (!cs || cs->stopping || !keeps_state_in(cs, r)) continue;
    struct slot *s = has_slot(cs, r) ? &cs->slots[r->partition] : NULL;
    if (!brk_replica_leads(r)) {
      if (s) drop(s);
    } else if (!s || s->state == UNLOADED) {
      if (s) brk_timer_cancel(sh, &s->step);
      if (s) s->all = NULL; /* the next turn tries it, whether anyone asks or not */
      brk_timer_set(sh, &cs->warm, sh->mono_ms);
    } else {
      KP_ASSERT(s->c.epoch == r->leader_epoch, "%s-%d: epoch=%d coordinator's=%d", r->topic, r->partition,
                r->leader_epoch, s->c.epoch);
    }
  }
}

static struct brk_coords *coords_new(struct brk_shard *sh, const struct brk_coord_kind *kind) {
  struct brk_coords *cs = calloc(1, sizeof *cs);
  if (!cs) return NULL;
  cs->sh = sh;
  cs->kind = kind;
  cs->shared = kind->begin(sh);
  if (!cs->shared) {
    free(cs);
    return NULL;
  }
  cs->warm.fire = warm_fires;
  brk_timer_set(sh, &cs->warm, sh->mono_ms + WARM_AFTER_MS);
  return cs;
}

enum kp_err brk_coords_init(struct brk_shard *sh) {
  for (int i = 0; i < BRK_COORD_N; i++)
    if (!(sh->coords[i] = coords_new(sh, kinds[i]))) return KP_ERR_NO_MEMORY;
  if (brk_cluster(sh->server)) brk_partitions_on_role(sh, role_changed);
  return KP_ERR_NONE;
}

void brk_coords_stop(struct brk_shard *sh) {
  for (int k = 0; k < BRK_COORD_N; k++) {
    struct brk_coords *cs = sh->coords[k];
    if (!cs) continue;
    cs->stopping = true;
    brk_timer_cancel(sh, &cs->warm);
    for (int32_t i = 0; i < cs->slots_n; i++)
      if (cs->slots[i].state >= LOADED) cs->kind->stop(cs->slots[i].c.state);
  }
}

void brk_coords_done(struct brk_shard *sh) {
  for (int i = 0; i < BRK_COORD_N; i++) {
    struct brk_coords *cs = sh->coords[i];
    if (!cs) continue;
    forget_all(cs);
    cs->kind->end(cs->shared);
    free(cs);
    sh->coords[i] = NULL;
  }
}

static void topic_changed(void *arg, const struct brk_topic *before, const struct brk_topic *after) {
  struct brk_shard *sh = arg;
  if (!before || after) return;
  for (int k = 0; k < BRK_COORD_N; k++) {
    struct brk_coords *cs = sh->coords[k];
    for (int32_t i = 0; cs->kind->topic_deleted && i < cs->slots_n; i++)
      if (cs->slots[i].state >= LOADED) cs->kind->topic_deleted(cs->slots[i].c.state, before);
  }
}

void brk_coords_image(struct brk_shard *sh, const struct brk_image *old) {
  bool any = false;
  for (int i = 0; i < BRK_COORD_N; i++) {
    struct brk_coords *cs = sh->coords[i];
    if (!cs || cs->slots_n == 0 || !old) continue;
    const struct brk_topic *t = topic_of(cs);
    if (!t || !kp_uuid_eq(&t->id, &cs->topic_id)) drop_all(cs);
    any = any || cs->slots_n;
  }
  if (any) brk_image_diff(old, sh->image, topic_changed, sh);
}
