/* Auto-creation and producer id blocks: the two changes that other modules ask for without a request of their own. */
#include <stdio.h>

#include "broker/controller_int.h"
#include "broker/quorum.h"
#include "broker/topic_name.h"
#include "broker/topic_plan.h"
#include "broker/trace.h"
#include "kproto/gen/metadata_records.h"
#include "kproto/mutant.h"

enum { PRODUCER_IDS_A_BLOCK = 1000, NUMBER_TEXT = 24, REPLICAS_DEFAULT = 3, ANSWER_MS_MAX = 4000 };
enum { API_CREATE_TOPICS = 19, API_ALLOCATE_PRODUCER_IDS = 67, API_NODE_CREATE = 10004 };

/* What an internal topic is made of: its own broker keys. */
struct internal_topic {
  struct kp_str name;
  const char *partitions_key, *segment_key, *replicas_key;
  const char *min_isr_key; /* NULL: the cluster's, as for any topic */
  bool uncompressed;       /* compression.type: the transaction log and the share state take none */
};

static const struct internal_topic internals[] = {
    {KP_STR_LIT("__consumer_offsets"), "offsets.topic.num.partitions", "offsets.topic.segment.bytes",
     "offsets.topic.replication.factor", NULL, false},
    {KP_STR_LIT("__transaction_state"), "transaction.state.log.num.partitions", "transaction.state.log.segment.bytes",
     "transaction.state.log.replication.factor", "transaction.state.log.min.isr", true},
    {KP_STR_LIT("__share_group_state"), "share.coordinator.state.topic.num.partitions",
     "share.coordinator.state.topic.segment.bytes", "share.coordinator.state.topic.replication.factor", NULL, true},
};

static const struct internal_topic *internal_of(struct kp_str name) {
  for (size_t i = 0; i < sizeof internals / sizeof internals[0]; i++)
    if (kp_str_eq(internals[i].name, name)) return &internals[i];
  return NULL;
}

/* A single node has one replica of an internal topic whatever its key says: Kafka's default of three would keep it from
 * ever having consumer groups. Several nodes: as the key says, by default three, or as many as there are. */
static int16_t internal_replicas(const struct brk_plan *p, const struct internal_topic *it) {
  const struct brk_server *s = brk_controller_server(p->c);
  struct brk_controller_at voters[BRK_QUORUM_MAX];
  if (!brk_cluster(s)) return 1;
  if (brk_props_get(s->config, it->replicas_key))
    return (int16_t)brk_broker_int(s->config, p->img, s->node_id, it->replicas_key);
  int32_t nodes = brk_quorum_voters(s, voters), brokers = brk_image_brokers_n(p->img);
  if (brokers > nodes) nodes = brokers;
  return (int16_t)(nodes < REPLICAS_DEFAULT ? nodes : REPLICAS_DEFAULT);
}

static void plan_internal(const struct brk_plan *p, const struct internal_topic *it, struct brk_plan_result *ret) {
  const struct brk_server *s = brk_controller_server(p->c);
  char segment[NUMBER_TEXT], min_isr[NUMBER_TEXT] = "";
  snprintf(segment, sizeof segment, "%lld", (long long)brk_broker_int(s->config, p->img, s->node_id, it->segment_key));
  if (it->min_isr_key)
    snprintf(min_isr, sizeof min_isr, "%lld",
             (long long)brk_broker_int(s->config, p->img, s->node_id, it->min_isr_key));
  struct kp_create_topics_request_creatable_topic_config configs[] = {
      {KP_STR_LIT("compression.type"), it->uncompressed ? KP_STR_LIT("uncompressed") : KP_STR_LIT("producer")},
      {KP_STR_LIT("cleanup.policy"), KP_STR_LIT("compact")},
      {KP_STR_LIT("segment.bytes"), kp_str_of(segment)},
      {KP_STR_LIT("min.insync.replicas"), kp_str_of(min_isr)}, /* these two last: not every topic has them */
      {KP_STR_LIT("unclean.leader.election.enable"), KP_STR_LIT("false")},
  };
  int32_t configs_n = sizeof configs / sizeof configs[0];
  struct kp_create_topics_request_creatable_topic t = {
      .name = it->name,
      .num_partitions = (int32_t)brk_broker_int(s->config, p->img, s->node_id, it->partitions_key),
      .replication_factor = internal_replicas(p, it),
      .configs = configs,
      .configs_n = it->min_isr_key ? configs_n : configs_n - 2,
  };
  brk_plan_create(p, &t, ret);
}

static void remember_why(struct brk_autocreate *a, struct kp_str why) {
  snprintf(a->why, sizeof a->why, "%.*s", why.n > 0 ? why.n : 0, why.n > 0 ? why.p : "");
}

static void autocreate_plan(struct brk_controller *c, const struct brk_image *img, struct brk_change *ch) {
  struct brk_autocreate *a = ch->arg;
  if (brk_image_topic(img, a->name)) return;
  struct kp_arena arena;
  kp_arena_init(&arena, 0);
  struct brk_plan p = {.c = c, .img = img, .change = ch, .arena = &arena};
  struct brk_plan_result result;
  const struct internal_topic *it = internal_of(a->name);
  if (a->wanted) {
    brk_plan_create(&p, a->wanted, &result);
  } else if (it) {
    plan_internal(&p, it, &result);
  } else {
    struct kp_create_topics_request_creatable_topic t = {
        .name = a->name, .num_partitions = -1, .replication_factor = -1};
    brk_plan_create(&p, &t, &result);
  }
  a->err = result.err;
  if (result.err != KP_ERR_NONE) {
    remember_why(a, result.message);
    brk_trace(BRK_WARN, "auto_create_failed", "topic=\"%.*s\" err=%s why=\"%s\"", a->name.n, a->name.p,
              kp_err_name(result.err), a->why);
  }
  kp_arena_done(&arena);
}

static void autocreate_done(struct brk_change *ch, enum kp_err err) {
  struct brk_autocreate *a = ch->arg;
  a->done(a, err != KP_ERR_NONE ? err : a->err);
}

static void created_there(struct brk_image_wait *w) {
  struct brk_autocreate *a = KP_CONTAINER(w, struct brk_autocreate, wait);
  a->done(a, a->err);
}

static void answered(struct brk_shard *sh, struct brk_peer_call *call) {
  struct brk_autocreate *a = KP_CONTAINER(call, struct brk_autocreate, call);
  const struct kp_node_create_response *out = call->out;
  a->err = out ? (enum kp_err)out->error_code : KP_ERR_LEADER_NOT_AVAILABLE; /* clients ask again */
  a->wait = (struct brk_image_wait){.offset = out ? out->metadata_offset : -1, .ready = created_there};
  brk_image_wait(sh, &a->wait);
}

static void created_as_wanted(struct brk_shard *sh, struct brk_peer_call *call) {
  (void)sh;
  struct brk_autocreate *a = KP_CONTAINER(call, struct brk_autocreate, call);
  const struct kp_create_topics_response *out = call->out;
  bool told = out && out->topics_n == 1;
  if (told) remember_why(a, out->topics[0].error_message);
  a->done(a, told ? (enum kp_err)out->topics[0].error_code : KP_ERR_LEADER_NOT_AVAILABLE);
}

static void ask_for_wanted(struct brk_shard *from, struct brk_autocreate *a, int32_t leader) {
  kp_init(&kp_create_topics_request_desc, &a->create);
  union {
    const struct kp_create_topics_request_creatable_topic *ro;
    struct kp_create_topics_request_creatable_topic *rw;
  } topic = {a->wanted}; /* it is only read */
  a->create.topics = topic.rw;
  a->create.topics_n = 1;
  a->create.timeout_ms = ANSWER_MS_MAX;
  a->call = (struct brk_peer_call){.node = leader,
                                   .api_key = API_CREATE_TOPICS,
                                   .timeout_ms = ANSWER_MS_MAX,
                                   .in = &a->create,
                                   .done = created_as_wanted};
  brk_peer_call(from, &a->call);
}

void brk_controller_autocreate(struct brk_shard *from, struct brk_autocreate *a) {
  int32_t me = from->server->node_id, leader = brk_cluster(from->server) ? brk_quorum_leader(from->server) : me;
  a->err = KP_ERR_NONE;
  a->why[0] = '\0';
  if (leader != me && a->wanted) {
    ask_for_wanted(from, a, leader);
    return;
  }
  if (leader != me) {
    a->in = (struct kp_node_create_request){a->name};
    a->call = (struct brk_peer_call){
        .node = leader, .api_key = API_NODE_CREATE, .timeout_ms = ANSWER_MS_MAX, .in = &a->in, .done = answered};
    brk_peer_call(from, &a->call);
    return;
  }
  a->change = (struct brk_change){.plan = autocreate_plan, .done = autocreate_done, .arg = a, .reads = true};
  brk_controller_submit(from, &a->change);
}

/* ---- producer ids ---- */

static void ids_plan(struct brk_controller *c, const struct brk_image *img, struct brk_change *ch) {
  struct brk_id_block *b = ch->arg;
  const struct brk_node *n = brk_image_broker(img, b->broker);
  if (!n || n->epoch != b->epoch) {
    b->err = n ? KP_ERR_STALE_BROKER_EPOCH : KP_ERR_BROKER_ID_NOT_REGISTERED;
    return;
  }
  b->first = brk_image_next_producer_id(img);
  b->n = PRODUCER_IDS_A_BLOCK;
  struct kp_producer_ids_record r = {b->broker, b->epoch, b->first + b->n};
  if (c->active && !KP_MUTANT(60)) brk_change_add(ch, &kp_producer_ids_record_desc, 0, &r);
}

static void ids_done(struct brk_change *ch, enum kp_err err) {
  struct brk_id_block *b = ch->arg;
  b->done(b, err != KP_ERR_NONE ? err : b->err);
}

void brk_controller_ids(struct brk_shard *from, struct brk_id_block *b) {
  b->err = KP_ERR_NONE;
  b->change = (struct brk_change){.plan = ids_plan, .done = ids_done, .arg = b};
  brk_controller_submit(from, &b->change);
}

static void pids_serve(struct brk_shard *sh, struct brk_pids *p);

/* first < 0: err says why there is no block. */
static void pids_come(struct brk_shard *sh, struct brk_pids *p, int64_t first, int32_t n, enum kp_err err) {
  p->asking = false;
  if (err == KP_ERR_NONE) {
    p->next = first;
    p->end = first + n;
    pids_serve(sh, p);
    return;
  }
  while (p->first) {
    struct brk_producer_id *w = p->first;
    p->first = w->next;
    w->done(w, err);
  }
}

static void pids_here(struct brk_id_block *b, enum kp_err err) {
  pids_come(b->change.call.origin, b->arg, b->first, b->n, err);
}

/* Clients try again at COORDINATOR_LOAD_IN_PROGRESS, as Kafka's broker has them do while it waits for a block. */
static void pids_there(struct brk_shard *sh, struct brk_peer_call *call) {
  struct brk_pids *p = KP_CONTAINER(call, struct brk_pids, call);
  const struct kp_allocate_producer_ids_response *out = call->out;
  bool good = out && out->error_code == KP_ERR_NONE;
  pids_come(sh, p, good ? out->producer_id_start : 0, good ? out->producer_id_len : 0,
            good ? KP_ERR_NONE : KP_ERR_COORDINATOR_LOAD_IN_PROGRESS);
}

static void pids_ask(struct brk_shard *sh, struct brk_pids *p) {
  const struct brk_server *s = sh->server;
  const struct brk_node *me = brk_image_broker(sh->image, s->node_id);
  int64_t epoch = me ? me->epoch : -1;
  int32_t leader = brk_cluster(s) ? brk_quorum_leader(s) : s->node_id;
  p->asking = true;
  if (leader == s->node_id) {
    p->block = (struct brk_id_block){.broker = s->node_id, .epoch = epoch, .done = pids_here, .arg = p};
    brk_controller_ids(sh, &p->block);
    return;
  }
  p->ask = (struct kp_allocate_producer_ids_request){s->node_id, epoch};
  p->call = (struct brk_peer_call){.node = leader,
                                   .api_key = API_ALLOCATE_PRODUCER_IDS,
                                   .timeout_ms = ANSWER_MS_MAX,
                                   .in = &p->ask,
                                   .done = pids_there};
  brk_peer_call(sh, &p->call);
}

static void pids_serve(struct brk_shard *sh, struct brk_pids *p) {
  while (p->first && p->next < p->end) {
    struct brk_producer_id *w = p->first;
    p->first = w->next;
    w->id = p->next++;
    w->done(w, KP_ERR_NONE);
  }
  if (!p->first || p->asking) return;
  pids_ask(sh, p);
}

void brk_producer_id_next(struct brk_shard *sh, struct brk_producer_id *w) {
  struct brk_pids *p = &sh->server->controller->pids[sh->id];
  w->next = NULL;
  if (p->first)
    p->last->next = w;
  else
    p->first = w;
  p->last = w;
  pids_serve(sh, p);
}
