/* From whoever has a question to the share coordinator (Kafka's DefaultStatePersister, PersisterStateManager): here, or
 * by a call to the node that leads the partition of __share_group_state. */
#include <stdlib.h>

#include "broker/group_map.h"
#include "broker/loop.h"
#include "broker/peer.h"
#include "broker/quorum.h"
#include "broker/share_state.h"
#include "kproto/assert.h"
#include "kproto/gen/node_share.h"

enum { API_NODE_SHARE = 10010 };
enum {
  PATIENCE_MS = 15000, /* the sum of Kafka's pauses between five attempts */
  PAUSE_MS_MIN = 20,
  PAUSE_MS_MAX = 1000, /* a coordinator that loads is there soon */
};

struct route {
  struct brk_share_ask *a, here;
  struct brk_shard *from;
  struct brk_timer again;
  int64_t until_ms, pause_ms;
  struct brk_autocreate create;
  struct brk_peer_call call;
  struct kp_node_share_request in;
};

static void go(struct route *r);

static void end(struct route *r, enum kp_err err) {
  struct brk_share_ask *a = r->a;
  struct brk_shard *from = r->from;
  a->err = err;
  free(r->in.batches);
  free(r);
  a->done(from, a);
}

static void again_fires(struct brk_shard *sh, struct brk_timer *t) {
  (void)sh;
  go(KP_CONTAINER(t, struct route, again));
}

static void later(struct route *r, enum kp_err err) {
  if (r->from->mono_ms >= r->until_ms || r->from->loop->stopping) {
    end(r, err);
    return;
  }
  brk_timer_set(r->from, &r->again, r->from->mono_ms + r->pause_ms);
  r->pause_ms = 2 * r->pause_ms < PAUSE_MS_MAX ? 2 * r->pause_ms : PAUSE_MS_MAX;
}

/* Is it the coordinator that isn't there, rather than the answer that is no? */
static bool is_elsewhere(enum kp_err err) {
  return err == KP_ERR_NOT_COORDINATOR || err == KP_ERR_COORDINATOR_LOAD_IN_PROGRESS ||
         err == KP_ERR_COORDINATOR_NOT_AVAILABLE || err == KP_ERR_NETWORK_EXCEPTION || err == KP_ERR_REQUEST_TIMED_OUT;
}

static void conclude(struct route *r, enum kp_err err) {
  if (is_elsewhere(err))
    later(r, err);
  else
    end(r, err);
}

/* ---- here ---- */

static void here_done(struct brk_shard *from, struct brk_share_ask *h) {
  (void)from;
  struct route *r = h->arg;
  struct brk_share_ask *a = r->a;
  if (!h->err) {
    a->state_epoch = h->state_epoch;
    a->leader_epoch = h->leader_epoch;
    a->start = h->start;
    a->complete = h->complete;
    if (a->op == BRK_SHARE_READ) a->ranges = h->ranges;
    if (a->op == BRK_SHARE_READ) a->ranges_n = h->ranges_n;
  }
  a->message = h->message;
  conclude(r, h->err);
}

static void ask_here(struct route *r) {
  r->here = *r->a;
  r->here.done = here_done;
  r->here.arg = r;
  brk_share_ask_here(r->from, &r->here);
}

/* ---- there ---- */

static void answered(struct brk_shard *sh, struct brk_peer_call *c) {
  (void)sh;
  struct route *r = KP_CONTAINER(c, struct route, call);
  struct brk_share_ask *a = r->a;
  const struct kp_node_share_response *out = c->out;
  KP_ASSERT(out || c->err, "no answer and no error of operation %d", (int)a->op);
  enum kp_err err = out ? (enum kp_err)out->error_code : c->err;
  if (!err) {
    a->state_epoch = out->state_epoch;
    a->leader_epoch = out->leader_epoch;
    a->start = out->start_offset;
    a->complete = out->complete;
  }
  if (!err && a->op == BRK_SHARE_READ) {
    a->ranges = brk_alloc(((size_t)out->batches_n + 1) * sizeof *a->ranges);
    a->ranges_n = out->batches_n;
    for (int32_t i = 0; i < out->batches_n; i++)
      a->ranges[i] = (struct brk_share_range){out->batches[i].first_offset, out->batches[i].last_offset,
                                              out->batches[i].delivery_state, out->batches[i].delivery_count};
  }
  conclude(r, err);
}

static void ask_there(struct route *r, int32_t node) {
  const struct brk_share_ask *a = r->a;
  if (!r->in.batches) {
    r->in = (struct kp_node_share_request){.op = (int16_t)a->op,
                                           .group_id = a->group,
                                           .topic_id = a->topic_id,
                                           .partition = a->partition,
                                           .state_epoch = a->state_epoch,
                                           .leader_epoch = a->leader_epoch,
                                           .start_offset = a->start,
                                           .complete = a->complete,
                                           .batches = brk_alloc(((size_t)a->ranges_n + 1) * sizeof *r->in.batches),
                                           .batches_n = a->ranges_n};
    for (int32_t i = 0; i < a->ranges_n; i++)
      r->in.batches[i] = (struct kp_node_share_request_node_share_batch){a->ranges[i].first, a->ranges[i].last,
                                                                         a->ranges[i].state, a->ranges[i].deliveries};
  }
  r->call = (struct brk_peer_call){.node = node,
                                   .api_key = API_NODE_SHARE,
                                   .timeout_ms = (int32_t)(r->until_ms - r->from->mono_ms) + 1,
                                   .in = &r->in,
                                   .done = answered};
  brk_peer_call(r->from, &r->call);
}

/* ---- where ---- */

static void created(struct brk_autocreate *c, enum kp_err err) {
  struct route *r = c->arg;
  if (err)
    later(r, KP_ERR_COORDINATOR_NOT_AVAILABLE);
  else
    go(r);
}

static void go(struct route *r) {
  struct brk_shard *sh = r->from;
  const struct brk_topic *t = brk_image_topic(sh->image, BRK_SHARE_TOPIC);
  if (!t) {
    r->create = (struct brk_autocreate){.name = BRK_SHARE_TOPIC, .done = created, .arg = r};
    brk_controller_autocreate(sh, &r->create);
    return;
  }
  struct kp_str key = brk_share_key(r->a->group, &r->a->topic_id, r->a->partition);
  int32_t node = t->partitions[brk_coord_partition(sh->image, BRK_COORD_SHARES, key)].leader;
  brk_str_free(&key);
  if (!brk_cluster(sh->server) || node == sh->server->node_id)
    ask_here(r);
  else if (node < 0)
    later(r, KP_ERR_COORDINATOR_NOT_AVAILABLE);
  else
    ask_there(r, node);
}

void brk_share_ask(struct brk_shard *from, struct brk_share_ask *a) {
  struct route *r = brk_alloc(sizeof *r);
  a->message = NULL;
  r->a = a;
  r->from = from;
  r->again.fire = again_fires;
  r->until_ms = from->mono_ms + PATIENCE_MS;
  r->pause_ms = PAUSE_MS_MIN;
  go(r);
}

/* ---- many ---- */

static void one_back(struct brk_shard *from, struct brk_share_many *m) {
  if (--m->pending > 0) return;
  m->done(from, m);
  brk_str_free(&m->group);
  free(m->asks);
  free(m);
}

static void one_done(struct brk_shard *from, struct brk_share_ask *a) {
  struct brk_share_many *m = a->arg;
  if (a->err) m->err = a->err;
  one_back(from, m);
}

void brk_share_ask_many(struct brk_shard *from, enum brk_share_op op, struct kp_str group, const struct brk_tps *tps,
                        int32_t state_epoch, const kp_offset *starts,
                        void (*done)(struct brk_shard *from, struct brk_share_many *m), void *arg) {
  struct brk_share_many *m = brk_alloc(sizeof *m);
  *m = (struct brk_share_many){.n = tps->n, .done = done, .arg = arg, .group = brk_str_dup(group), .pending = 1};
  m->asks = brk_alloc(((size_t)tps->n + 1) * sizeof *m->asks);
  for (int32_t i = 0; i < tps->n; i++) {
    m->asks[i] = (struct brk_share_ask){.op = op,
                                        .group = m->group,
                                        .topic_id = tps->p[i].topic,
                                        .partition = tps->p[i].partition,
                                        .state_epoch = state_epoch,
                                        .start = starts ? starts[i] : -1,
                                        .done = one_done,
                                        .arg = m};
    m->pending++;
    brk_share_ask(from, &m->asks[i]);
  }
  one_back(from, m);
}
