/* Transaction coordinators on a real shard: what the frame (coord.h) asks of them, the world that they see, and the way
 * of a question to one. */
#include <stdlib.h>

#include "broker/controller.h"
#include "broker/features.h"
#include "broker/quorum.h"
#include "broker/trace.h"
#include "broker/txn_int.h"
#include "broker/txn_markers.h"
#include "kproto/assert.h"

enum { API_WRITE_TXN_MARKERS = 27, MARKERS_MS_MAX = 30000 };

/* ---- questions ---- */

static void ask_run(struct brk_coord_send *to, void *state) {
  struct brk_txn_op *op = BRK_MAP_ENTRY(to, struct brk_txn_op, to);
  op->run(state, op);
}

static void ask_fail(struct brk_coord_send *to, enum kp_err err) {
  struct brk_txn_op *op = BRK_MAP_ENTRY(to, struct brk_txn_op, to);
  op->err = err;
  op->producer_id = -1;
  op->epoch = -1;
  for (int32_t i = 0; i < op->parts_n; i++) op->parts[i].err = err;
}

static void ask_done(struct brk_coord_send *to) {
  struct brk_txn_op *op = BRK_MAP_ENTRY(to, struct brk_txn_op, to);
  op->done(op);
}

void brk_txn_ask(struct brk_shard *from, struct brk_txn_op *op) {
  op->to = (struct brk_coord_send){.run = ask_run, .fail = ask_fail, .done = ask_done};
  op->to.reads = op->run == brk_txn_verify; /* a deposed coordinator would let in records that no marker ends */
  brk_coord_send(from, BRK_COORD_TXNS, op->id, &op->to);
}

static void answer(struct brk_shard *sh, struct brk_txn_op *op) {
  brk_coord_reply(sh, &op->to);
}

/* ---- producer ids ---- */

struct coming {
  struct brk_txn_id id;
  struct brk_producer_id p;
};

static void id_came(struct brk_producer_id *p, enum kp_err err) {
  struct coming *n = BRK_MAP_ENTRY(p, struct coming, p);
  struct brk_txns *c = n->id.c;
  int64_t id = p->id;
  free(n);
  if (c) brk_txn_id_came(c, id, err);
}

static void producer_id(struct brk_txns *c) {
  struct coming *n = brk_alloc(sizeof *n);
  n->id.c = c;
  n->p.done = id_came;
  c->coming = &n->id;
  brk_producer_id_next(c->env->sh, &n->p);
}

/* ---- markers ---- */

static int32_t leader(struct brk_shard *sh, struct kp_str topic, int32_t partition) {
  const struct brk_topic *t = brk_image_topic(sh->image, topic);
  if (!t || partition < 0 || partition >= t->partitions_n) return BRK_TXN_GONE;
  int32_t node = brk_cluster(sh->server) ? t->partitions[partition].leader : sh->server->node_id;
  return node < 0 ? BRK_TXN_NOBODY : node;
}

struct here {
  struct brk_markers markers;
  struct kp_write_txn_markers_response out;
  struct brk_txn_marks *m;
};
struct there {
  struct brk_peer_call call;
  struct brk_txn_marks *m;
};

static void marked_here(struct brk_markers *markers) {
  struct here *h = BRK_MAP_ENTRY(markers, struct here, markers);
  h->m->done(h->m, &h->out); /* h lives in m's arena */
}

static void marked_there(struct brk_shard *sh, struct brk_peer_call *call) {
  struct there *t = BRK_MAP_ENTRY(call, struct there, call);
  (void)sh;
  t->m->done(t->m, call->out);
}

static void mark(struct brk_shard *sh, struct brk_txn_marks *m) {
  if (m->node == sh->server->node_id) {
    struct here *h = kp_arena_alloc(&m->arena, sizeof *h);
    KP_ASSERT(h, "no memory");
    kp_init(&kp_write_txn_markers_response_desc, &h->out);
    h->m = m;
    h->markers = (struct brk_markers){.in = &m->in, .arena = &m->arena, .out = &h->out, .done = marked_here};
    brk_markers_write(sh, &h->markers);
    return;
  }
  struct there *t = kp_arena_alloc(&m->arena, sizeof *t);
  KP_ASSERT(t, "no memory");
  t->m = m;
  t->call = (struct brk_peer_call){.node = m->node,
                                   .api_key = API_WRITE_TXN_MARKERS,
                                   .timeout_ms = MARKERS_MS_MAX,
                                   .in = &m->in,
                                   .done = marked_there};
  brk_peer_call(sh, &t->call);
}

/* ---- the kind ---- */

static int16_t version(const struct brk_shard *sh) {
  return brk_feature_level(sh->image, "transaction.version");
}

static void *begin(struct brk_shard *sh) {
  const struct brk_server *s = sh->server;
  struct brk_txn_env *env = calloc(1, sizeof *env);
  if (!env) return NULL;
  *env = (struct brk_txn_env){.ops = &brk_coord_ops,
                              .sh = sh,
                              .answer = answer,
                              .producer_id = producer_id,
                              .leader = leader,
                              .mark = mark,
                              .version = version};
#define KEY(name) brk_broker_int(s->config, sh->image, s->node_id, name)
  env->abort_interval_ms = KEY("transaction.abort.timed.out.transaction.cleanup.interval.ms");
  env->expiry_interval_ms = KEY("transaction.remove.expired.transaction.cleanup.interval.ms");
  env->id_expiration_ms = KEY("transactional.id.expiration.ms");
#undef KEY
  return env;
}

static void *make(struct brk_coord *at) {
  return brk_txns_new(at, at->shared);
}

/* What this coordinator wrote itself it has taken over by then (txn_state.c). */
static enum kp_err replay(void *state, const struct kp_batch *b, bool live) {
  return live ? KP_ERR_NONE : brk_txns_replay(state, b);
}

static void loaded(void *state) {
  const struct brk_txns *c = state;
  if (c->ids.n) brk_trace(BRK_INFO, "transactions_loaded", "partition=%d ids=%u", c->at->partition, c->ids.n);
  brk_txns_loaded(state);
}

static void stop(void *state) {
  brk_txns_stop(state);
}

static void done(void *state) {
  brk_txns_free(state);
}

const struct brk_coord_kind brk_txn_kind = {.topic = {"__transaction_state", 19},
                                            .name = "transactions",
                                            .begin = begin,
                                            .end = free,
                                            .make = make,
                                            .replay = replay,
                                            .loaded = loaded,
                                            .stop = stop,
                                            .free = done};
