/* The share coordinator's requests (KIP-932; org.apache.kafka.coordinator.share.ShareCoordinatorService): 83
 * Initialize, 84 Read, 85 Write, 86 Delete, 87 ReadShareGroupStateSummary; and NodeShare, what kask's nodes ask each
 * other. A request names share partitions, each of which has a coordinator of its own. */
#include <stdlib.h>

#include "broker/handler/shares.h"
#include "broker/share_state.h"
#include "kproto/gen/delete_share_group_state.h"
#include "kproto/gen/initialize_share_group_state.h"
#include "kproto/gen/node_share.h"
#include "kproto/gen/read_share_group_state.h"
#include "kproto/gen/read_share_group_state_summary.h"
#include "kproto/gen/write_share_group_state.h"

/* One share partition of a request. */
struct piece {
  struct brk_share_ask ask;
  struct brk_req *req;
  void *out; /* its row of the answer */
  void (*fill)(struct piece *p);
};

static void back(struct brk_req *req) {
  if (--req->pending == 0) brk_req_done(req);
}

static void asked(struct brk_shard *from, struct brk_share_ask *a) {
  (void)from;
  struct piece *p = KP_CONTAINER(a, struct piece, ask);
  p->fill(p);
  back(p->req);
}

/* What ShareCoordinatorService says of a coordinator that isn't there; the shard's own words else. */
static struct kp_str message_of(const struct piece *p, const char *verb) {
  const char *why = p->ask.message;
  if (p->ask.err == KP_ERR_NONE) return KP_STR_NULL;
  if (why) return kp_str_of(why);
  if (p->ask.err == KP_ERR_NOT_COORDINATOR) why = "This is not the correct coordinator.";
  if (p->ask.err == KP_ERR_COORDINATOR_LOAD_IN_PROGRESS)
    why = "The coordinator is loading and hence can't process requests.";
  return kp_arena_printf(&p->req->arena, "Unable to %s share group state: %s", verb,
                         why ? why : "The coordinator is not available.");
}

static void ask(struct brk_req *req, struct kp_str group, const struct brk_share_ask *what, void *out,
                void (*fill)(struct piece *p)) {
  struct piece *p = kp_arena_alloc(&req->arena, sizeof *p);
  if (!p) {
    req->close_why = "request needs too much memory";
    return;
  }
  p->ask = *what;
  p->ask.group = group;
  p->ask.done = asked;
  p->req = req;
  p->out = out;
  p->fill = fill;
  req->pending++;
  brk_share_ask_here(req->sh, &p->ask);
}

/* Kafka answers nothing at all where a group, the topics or one topic's partitions are missing. */
static bool is_whole(struct kp_str group, int32_t topics_n) {
  return group.n > 0 && topics_n > 0;
}

/* ---- initialize ---- */

static void fill_initialize(struct piece *p) {
  struct kp_initialize_share_group_state_response_partition_result *out = p->out;
  out->partition = p->ask.partition;
  out->error_code = kp_err_wire(p->ask.err);
  out->error_message = message_of(p, "initialize");
}

void brk_handle_initialize_share_group_state(struct brk_req *req) {
  const struct kp_initialize_share_group_state_request *in = req->in;
  struct kp_initialize_share_group_state_response *out = req->out;
  bool whole = is_whole(in->group_id, in->topics_n);
  for (int32_t i = 0; i < in->topics_n; i++) whole = whole && in->topics[i].partitions_n > 0;
  out->results = KP_NEW(&req->arena, kp_initialize_share_group_state_response_initialize_state_result, in->topics_n);
  req->pending++;
  for (int32_t i = 0; whole && out->results && i < in->topics_n; i++) {
    const struct kp_initialize_share_group_state_request_initialize_state_data *t = &in->topics[i];
    struct kp_initialize_share_group_state_response_initialize_state_result *row = &out->results[out->results_n++];
    row->topic_id = t->topic_id;
    row->partitions = KP_NEW(&req->arena, kp_initialize_share_group_state_response_partition_result, t->partitions_n);
    row->partitions_n = row->partitions ? t->partitions_n : 0;
    for (int32_t j = 0; j < row->partitions_n; j++) {
      struct brk_share_ask a = {.op = BRK_SHARE_INITIALIZE,
                                .topic_id = t->topic_id,
                                .partition = t->partitions[j].partition,
                                .state_epoch = t->partitions[j].state_epoch,
                                .start = t->partitions[j].start_offset};
      ask(req, in->group_id, &a, &row->partitions[j], fill_initialize);
    }
  }
  back(req);
}

/* ---- read ---- */

static void fill_read(struct piece *p) {
  struct kp_read_share_group_state_response_partition_result *out = p->out;
  out->partition = p->ask.partition;
  out->error_code = kp_err_wire(p->ask.err);
  out->error_message = message_of(p, "read");
  if (p->ask.err) return;
  out->state_epoch = p->ask.state_epoch;
  out->start_offset = p->ask.start;
  out->state_batches = KP_NEW(&p->req->arena, kp_read_share_group_state_response_state_batch, p->ask.ranges_n);
  for (int32_t i = 0; out->state_batches && i < p->ask.ranges_n; i++) {
    const struct brk_share_range *r = &p->ask.ranges[i];
    out->state_batches[out->state_batches_n++] =
        (struct kp_read_share_group_state_response_state_batch){r->first, r->last, r->state, r->deliveries};
  }
  free(p->ask.ranges);
}

void brk_handle_read_share_group_state(struct brk_req *req) {
  const struct kp_read_share_group_state_request *in = req->in;
  struct kp_read_share_group_state_response *out = req->out;
  bool whole = is_whole(in->group_id, in->topics_n);
  for (int32_t i = 0; i < in->topics_n; i++) whole = whole && in->topics[i].partitions_n > 0;
  out->results = KP_NEW(&req->arena, kp_read_share_group_state_response_read_state_result, in->topics_n);
  req->pending++;
  for (int32_t i = 0; whole && out->results && i < in->topics_n; i++) {
    const struct kp_read_share_group_state_request_read_state_data *t = &in->topics[i];
    struct kp_read_share_group_state_response_read_state_result *row = &out->results[out->results_n++];
    row->topic_id = t->topic_id;
    row->partitions = KP_NEW(&req->arena, kp_read_share_group_state_response_partition_result, t->partitions_n);
    row->partitions_n = row->partitions ? t->partitions_n : 0;
    for (int32_t j = 0; j < row->partitions_n; j++) {
      struct brk_share_ask a = {.op = BRK_SHARE_READ,
                                .topic_id = t->topic_id,
                                .partition = t->partitions[j].partition,
                                .leader_epoch = t->partitions[j].leader_epoch};
      ask(req, in->group_id, &a, &row->partitions[j], fill_read);
    }
  }
  back(req);
}

/* ---- write ---- */

static void fill_write(struct piece *p) {
  struct kp_write_share_group_state_response_partition_result *out = p->out;
  out->partition = p->ask.partition;
  out->error_code = kp_err_wire(p->ask.err);
  out->error_message = message_of(p, "write");
}

static int by_offset(const void *a, const void *b) {
  const struct brk_share_range *x = a, *y = b;
  return x->first < y->first ? -1 : x->first > y->first;
}

/* Any client may send them: in any order, and over each other. */
static struct brk_share_range *
ranges_of(struct brk_req *req, const struct kp_write_share_group_state_request_partition_data *in, int32_t *ret_n) {
  struct brk_share_range *all = kp_arena_alloc(&req->arena, ((size_t)in->state_batches_n + 1) * sizeof *all);
  *ret_n = 0;
  for (int32_t i = 0; all && i < in->state_batches_n; i++) {
    const struct kp_write_share_group_state_request_state_batch *b = &in->state_batches[i];
    if (b->first_offset >= 0 && b->first_offset <= b->last_offset)
      all[(*ret_n)++] = (struct brk_share_range){b->first_offset, b->last_offset, b->delivery_state, b->delivery_count};
  }
  if (!all) return NULL;
  qsort(all, (size_t)*ret_n, sizeof *all, by_offset);
  int32_t n = *ret_n ? 1 : 0;
  for (int32_t i = 1; i < *ret_n; i++) {
    if (all[i].first <= all[n - 1].last) all[i].first = all[n - 1].last + 1;
    if (all[i].first <= all[i].last) all[n++] = all[i];
  }
  *ret_n = n;
  return all;
}

void brk_handle_write_share_group_state(struct brk_req *req) {
  const struct kp_write_share_group_state_request *in = req->in;
  struct kp_write_share_group_state_response *out = req->out;
  bool whole = is_whole(in->group_id, in->topics_n);
  for (int32_t i = 0; i < in->topics_n; i++) whole = whole && in->topics[i].partitions_n > 0;
  out->results = KP_NEW(&req->arena, kp_write_share_group_state_response_write_state_result, in->topics_n);
  req->pending++;
  for (int32_t i = 0; whole && out->results && i < in->topics_n; i++) {
    const struct kp_write_share_group_state_request_write_state_data *t = &in->topics[i];
    struct kp_write_share_group_state_response_write_state_result *row = &out->results[out->results_n++];
    row->topic_id = t->topic_id;
    row->partitions = KP_NEW(&req->arena, kp_write_share_group_state_response_partition_result, t->partitions_n);
    row->partitions_n = row->partitions ? t->partitions_n : 0;
    for (int32_t j = 0; j < row->partitions_n; j++) {
      const struct kp_write_share_group_state_request_partition_data *p = &t->partitions[j];
      struct brk_share_ask a = {.op = BRK_SHARE_WRITE,
                                .topic_id = t->topic_id,
                                .partition = p->partition,
                                .state_epoch = p->state_epoch,
                                .leader_epoch = p->leader_epoch,
                                .start = p->start_offset,
                                .complete = p->delivery_complete_count};
      a.ranges = ranges_of(req, p, &a.ranges_n);
      ask(req, in->group_id, &a, &row->partitions[j], fill_write);
    }
  }
  back(req);
}

/* ---- delete ---- */

static void fill_delete(struct piece *p) {
  struct kp_delete_share_group_state_response_partition_result *out = p->out;
  out->partition = p->ask.partition;
  out->error_code = kp_err_wire(p->ask.err);
  out->error_message = message_of(p, "delete");
}

void brk_handle_delete_share_group_state(struct brk_req *req) {
  const struct kp_delete_share_group_state_request *in = req->in;
  struct kp_delete_share_group_state_response *out = req->out;
  bool whole = is_whole(in->group_id, in->topics_n);
  for (int32_t i = 0; i < in->topics_n; i++) whole = whole && in->topics[i].partitions_n > 0;
  out->results = KP_NEW(&req->arena, kp_delete_share_group_state_response_delete_state_result, in->topics_n);
  req->pending++;
  for (int32_t i = 0; whole && out->results && i < in->topics_n; i++) {
    const struct kp_delete_share_group_state_request_delete_state_data *t = &in->topics[i];
    struct kp_delete_share_group_state_response_delete_state_result *row = &out->results[out->results_n++];
    row->topic_id = t->topic_id;
    row->partitions = KP_NEW(&req->arena, kp_delete_share_group_state_response_partition_result, t->partitions_n);
    row->partitions_n = row->partitions ? t->partitions_n : 0;
    for (int32_t j = 0; j < row->partitions_n; j++) {
      struct brk_share_ask a = {
          .op = BRK_SHARE_DELETE, .topic_id = t->topic_id, .partition = t->partitions[j].partition};
      ask(req, in->group_id, &a, &row->partitions[j], fill_delete);
    }
  }
  back(req);
}

/* ---- summary ---- */

static void fill_summary(struct piece *p) {
  struct kp_read_share_group_state_summary_response_partition_result *out = p->out;
  out->partition = p->ask.partition;
  out->error_code = kp_err_wire(p->ask.err);
  out->error_message = message_of(p, "read");
  if (p->ask.err) return;
  out->state_epoch = p->ask.state_epoch;
  out->leader_epoch = p->ask.leader_epoch;
  out->start_offset = p->ask.start;
  out->delivery_complete_count = p->ask.complete;
}

void brk_handle_read_share_group_state_summary(struct brk_req *req) {
  const struct kp_read_share_group_state_summary_request *in = req->in;
  struct kp_read_share_group_state_summary_response *out = req->out;
  bool whole = is_whole(in->group_id, in->topics_n);
  for (int32_t i = 0; i < in->topics_n; i++) whole = whole && in->topics[i].partitions_n > 0;
  out->results =
      KP_NEW(&req->arena, kp_read_share_group_state_summary_response_read_state_summary_result, in->topics_n);
  req->pending++;
  for (int32_t i = 0; whole && out->results && i < in->topics_n; i++) {
    const struct kp_read_share_group_state_summary_request_read_state_summary_data *t = &in->topics[i];
    struct kp_read_share_group_state_summary_response_read_state_summary_result *row = &out->results[out->results_n++];
    row->topic_id = t->topic_id;
    row->partitions = KP_NEW(&req->arena, kp_read_share_group_state_summary_response_partition_result, t->partitions_n);
    row->partitions_n = row->partitions ? t->partitions_n : 0;
    for (int32_t j = 0; j < row->partitions_n; j++) {
      struct brk_share_ask a = {.op = BRK_SHARE_SUMMARY,
                                .topic_id = t->topic_id,
                                .partition = t->partitions[j].partition,
                                .leader_epoch = t->partitions[j].leader_epoch};
      ask(req, in->group_id, &a, &row->partitions[j], fill_summary);
    }
  }
  back(req);
}

/* ---- between nodes ---- */

static void fill_node(struct piece *p) {
  struct kp_node_share_response *out = p->out;
  const struct brk_share_ask *a = &p->ask;
  out->error_code = kp_err_wire(a->err);
  if (a->err) return;
  out->state_epoch = a->state_epoch;
  out->leader_epoch = a->leader_epoch;
  out->start_offset = a->start;
  out->complete = a->complete;
  if (a->op != BRK_SHARE_READ) return;
  out->batches = KP_NEW(&p->req->arena, kp_node_share_response_node_share_batch, a->ranges_n);
  for (int32_t i = 0; out->batches && i < a->ranges_n; i++)
    out->batches[out->batches_n++] = (struct kp_node_share_response_node_share_batch){
        a->ranges[i].first, a->ranges[i].last, a->ranges[i].state, a->ranges[i].deliveries};
  free(a->ranges);
}

void brk_handle_node_share(struct brk_req *req) {
  const struct kp_node_share_request *in = req->in;
  struct kp_node_share_response *out = req->out;
  struct brk_share_ask a = {.op = (enum brk_share_op)in->op,
                            .topic_id = in->topic_id,
                            .partition = in->partition,
                            .state_epoch = in->state_epoch,
                            .leader_epoch = in->leader_epoch,
                            .start = in->start_offset,
                            .complete = in->complete,
                            .ranges_n = in->batches_n};
  a.ranges = kp_arena_alloc(&req->arena, ((size_t)in->batches_n + 1) * sizeof *a.ranges);
  if (!a.ranges || in->op < BRK_SHARE_INITIALIZE || in->op > BRK_SHARE_BEGIN) {
    out->error_code = KP_ERR_INVALID_REQUEST;
    brk_req_done(req);
    return;
  }
  for (int32_t i = 0; i < in->batches_n; i++)
    a.ranges[i] = (struct brk_share_range){in->batches[i].first_offset, in->batches[i].last_offset,
                                           in->batches[i].delivery_state, in->batches[i].delivery_count};
  req->pending++;
  ask(req, in->group_id, &a, out, fill_node);
  back(req);
}
