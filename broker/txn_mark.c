/* Markers of decided transactions, to the leaders of their partitions: one request a transaction and node, until every
 * partition has its marker or is gone (TransactionMarkerChannelManager, TransactionMarkerRequestCompletionHandler). */
#include <stdlib.h>

#include "broker/trace.h"
#include "broker/txn_int.h"
#include "kproto/assert.h"

enum { AGAIN_MS = 100, LOOK_MS = 1000 };

void brk_txn_remark_later(struct brk_txns *c) {
  if (!c->remarks.slot) c->env->ops->timer_set(c->env->sh, &c->remarks, c->env->sh->mono_ms + AGAIN_MS);
}

void brk_txn_remarks(struct brk_shard *sh, struct brk_timer *timer) {
  struct brk_txns *c = BRK_MAP_ENTRY(timer, struct brk_txns, remarks);
  (void)sh;
  for (struct brk_map_node *n = brk_map_next(&c->ids, NULL); n; n = brk_map_next(&c->ids, n)) {
    struct brk_txn *t = BRK_MAP_ENTRY(n, struct brk_txn, by_id);
    if (t->now.state != BRK_TXN_PREPARE_COMMIT && t->now.state != BRK_TXN_PREPARE_ABORT) continue;
    KP_ASSERT(t->pending != BRK_TXN_NONE, "decided, and its end is not prepared: state=%d", t->now.state);
    if (!t->written) brk_txn_mark(t);
  }
}

/* ---- answers ---- */

/* Has this partition seen the last of the transaction? */
static bool is_settled(const struct brk_txn *t, const struct brk_txn_place *p, enum kp_err err) {
  switch (err) {
  case KP_ERR_NONE:
  case KP_ERR_UNSUPPORTED_FOR_MESSAGE_FORMAT:
  case KP_ERR_UNSUPPORTED_VERSION: return true;
  case KP_ERR_INVALID_PRODUCER_EPOCH:
  case KP_ERR_TRANSACTION_COORDINATOR_FENCED: /* it was ended by somebody who came later */
    brk_trace(BRK_WARN, "transaction_marker_fenced", "id=\"%.*s\" topic=\"%.*s\" partition=%d err=%s", t->id.n, t->id.p,
              p->topic.n, p->topic.p, p->partition, kp_err_name(err));
    return true;
  default: return false;
  }
}

static void take_answer(struct brk_txn *t, const struct kp_write_txn_markers_response *out) {
  for (int32_t m = 0; m < out->markers_n; m++)
    for (int32_t i = 0; i < out->markers[m].topics_n; i++) {
      const struct kp_write_txn_markers_response_writable_txn_marker_topic_result *row = &out->markers[m].topics[i];
      for (int32_t k = 0; k < row->partitions_n; k++) {
        struct brk_txn_place *p = brk_txn_places_find(&t->now.places, row->name, row->partitions[k].partition_index);
        if (p && p->marking && is_settled(t, p, (enum kp_err)row->partitions[k].error_code))
          brk_txn_places_remove(&t->now.places, p);
      }
    }
}

/* What it was to mark and is still there is to be marked again. */
static bool left_over(struct brk_txn *t, const struct brk_txn_marks *m) {
  const struct kp_write_txn_markers_request_writable_txn_marker *row = &m->in.markers[0];
  bool any = false;
  for (int32_t i = 0; i < row->topics_n; i++)
    for (int32_t k = 0; k < row->topics[i].partition_indexes_n; k++) {
      struct brk_txn_place *p =
          brk_txn_places_find(&t->now.places, row->topics[i].name, row->topics[i].partition_indexes[k]);
      if (p) p->marking = false;
      any = any || p;
    }
  return any;
}

static void answered(struct brk_txn_marks *m, const struct kp_write_txn_markers_response *out) {
  struct brk_txn *t = m->t;
  if (t) {
    struct brk_txn_marks **at = &t->c->marks;
    while (*at != m) at = &(*at)->next;
    *at = m->next;
    if (out) take_answer(t, out);
    if (left_over(t, m)) brk_txn_remark_later(t->c);
  }
  kp_arena_done(&m->arena);
  free(m);
  if (t && t->now.places.n == 0) brk_txn_marked(t);
}

/* ---- leaders that change meanwhile ---- */

static bool is_led_elsewhere(const struct brk_txn_env *env, const struct brk_txn_marks *m) {
  const struct kp_write_txn_markers_request_writable_txn_marker *row = &m->in.markers[0];
  for (int32_t i = 0; i < row->topics_n; i++)
    for (int32_t k = 0; k < row->topics[i].partition_indexes_n; k++) {
      int32_t node = env->leader(env->sh, row->topics[i].name, row->topics[i].partition_indexes[k]);
      if (node >= 0 && node != m->node) return true;
    }
  return false;
}

void brk_txn_looks(struct brk_shard *sh, struct brk_timer *timer) {
  struct brk_txns *c = BRK_MAP_ENTRY(timer, struct brk_txns, looks);
  for (struct brk_txn_marks **at = &c->marks; *at;) {
    struct brk_txn_marks *m = *at;
    struct brk_txn *t = m->t;
    if (!is_led_elsewhere(c->env, m)) {
      at = &m->next;
      continue;
    }
    *at = m->next;
    (void)left_over(t, m);
    m->t = NULL; /* it frees itself */
    brk_txn_mark(t);
    at = &c->marks; /* that may have changed */
  }
  if (c->marks && !timer->slot) c->env->ops->timer_set(sh, timer, sh->mono_ms + LOOK_MS);
}

/* ---- requests ---- */

/* Everything that `node` leads and nobody is marking; n of them. */
static struct brk_txn_marks *marks_new(struct brk_txn *t, const int32_t *leaders, int32_t node) {
  struct brk_txn_marks *m = brk_alloc(sizeof *m);
  struct brk_txn_places *s = &t->now.places;
  kp_arena_init(&m->arena, 0);
  m->t = t;
  m->node = node;
  m->done = answered;
  struct kp_write_txn_markers_request_writable_txn_marker *row =
      KP_NEW(&m->arena, kp_write_txn_markers_request_writable_txn_marker, 1);
  struct kp_write_txn_markers_request_writable_txn_marker_topic *topics =
      KP_NEW(&m->arena, kp_write_txn_markers_request_writable_txn_marker_topic, s->n);
  int32_t *ids = kp_arena_alloc(&m->arena, (size_t)s->n * sizeof *ids);
  KP_ASSERT(row && topics && ids, "no memory for %d markers", s->n);
  row->producer_id = t->now.producer_id;
  row->producer_epoch = t->now.epoch;
  row->transaction_result = t->now.state == BRK_TXN_PREPARE_COMMIT;
  row->coordinator_epoch = t->c->at->epoch;
  row->transaction_version = (int8_t)t->now.client_version;
  row->topics = topics;
  row->topics_n = 0;
  for (int32_t i = 0; i < s->n; i++) {
    if (leaders[i] != node || s->rows[i].marking) continue;
    struct kp_write_txn_markers_request_writable_txn_marker_topic *at =
        row->topics_n ? &topics[row->topics_n - 1] : NULL;
    if (!at || !kp_str_eq(at->name, s->rows[i].topic)) {
      at = &topics[row->topics_n++];
      at->name = kp_arena_str(&m->arena, s->rows[i].topic);
      at->partition_indexes = &ids[i];
      at->partition_indexes_n = 0;
    }
    at->partition_indexes[at->partition_indexes_n++] = s->rows[i].partition;
    s->rows[i].marking = true;
  }
  m->in.markers = row;
  m->in.markers_n = 1;
  return m;
}

/* Who leads each partition that has to be marked, in an array of the caller's; partitions that are gone leave the
 * transaction. */
static int32_t *find_leaders(struct brk_txn *t) {
  struct brk_txn_places *s = &t->now.places;
  int32_t *leaders = brk_alloc(((size_t)s->n + 1) * sizeof *leaders);
  for (int32_t i = 0; i < s->n;) {
    leaders[i] = t->c->env->leader(t->c->env->sh, s->rows[i].topic, s->rows[i].partition);
    if (leaders[i] == BRK_TXN_GONE && !s->rows[i].marking && brk_coord_unknown_is_deleted(t->c->at))
      brk_txn_places_remove(s, &s->rows[i]);
    else
      i++;
  }
  return leaders;
}

void brk_txn_mark(struct brk_txn *t) {
  struct brk_txn_places *s = &t->now.places;
  struct brk_txn_marks *all = NULL, **tail = &all;
  int32_t *leaders = find_leaders(t);
  for (int32_t i = 0; i < s->n; i++) {
    if (s->rows[i].marking) continue;
    if (leaders[i] < 0) {
      brk_txn_remark_later(t->c);
      continue;
    }
    *tail = marks_new(t, leaders, leaders[i]);
    tail = &(*tail)->next;
  }
  free(leaders);
  if (s->n == 0) {
    brk_txn_marked(t);
    return;
  }
  /* Only now: an answer may come at once, and change all of this. */
  while (all) {
    struct brk_txn_marks *m = all;
    all = m->next;
    m->next = t->c->marks;
    t->c->marks = m;
    if (!t->c->looks.slot) t->c->env->ops->timer_set(t->c->env->sh, &t->c->looks, t->c->env->sh->mono_ms + LOOK_MS);
    t->c->env->mark(t->c->env->sh, m);
  }
}
