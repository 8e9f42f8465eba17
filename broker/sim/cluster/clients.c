#include "broker/sim/cluster/clients.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/sim/cluster/clients_int.h"
#include "kproto/assert.h"
#include "kproto/gen/fetch.h"
#include "kproto/gen/init_producer_id.h"
#include "kproto/gen/list_offsets.h"
#include "kproto/gen/metadata.h"
#include "kproto/gen/produce.h"

enum { LOOK_AGAIN_US = 300000 };

/* ---- leaders, topics, producer ids: from anybody ---- */

static bool believe(struct sim_client *c, int32_t topic, int32_t part, int32_t leader, kp_epoch epoch) {
  if (part >= SIM_PARTS || epoch < c->epoch[topic][part]) return false;
  c->leader[topic][part] = leader;
  c->epoch[topic][part] = epoch;
  return true;
}

/* A topic of that id has the name. false: somebody is behind, who tells it. */
static bool meet(struct sim_client *c, int32_t topic, const struct kp_uuid *id) {
  int32_t which = sim_truth_topic(topic, id);
  if (which <= c->made[topic]) return which == c->made[topic];
  c->made[topic] = which;
  c->topic_id[topic] = *id;
  for (int32_t p = 0; p < SIM_PARTS; p++) { /* what was on its way is forgotten with the topic of before */
    c->leader[topic][p] = c->epoch[topic][p] = -1;
    c->line[topic][p] = (struct sim_line){.topic = topic, .part = p, .end = -1};
  }
  return true;
}

/* What it knows is the newest of that name. */
static bool is_current(const struct sim_client *c, int32_t topic) {
  return c->made[topic] == sim_all->truth->topic[topic].made;
}

static void leaders_told(struct sim_ask *a, const void *response) {
  const struct kp_metadata_response *out = response;
  struct sim_client *c = a->who;
  c->asking_leaders = false;
  c->silent = out ? 0 : a->node;
  if (!out) {
    c->next_us = sim_us() + BACKOFF_US;
    return;
  }
  c->looks = false;
  for (int32_t i = 0; i < out->topics_n; i++) {
    const struct kp_metadata_response_topic *t = &out->topics[i];
    int32_t topic = 0;
    while (topic < SIM_TOPICS && !kp_str_eq(t->name, kp_str_of(sim_topic_name(topic)))) topic++;
    if (topic == SIM_TOPICS) sim_fail("only what was asked is told", "topic %.*s", t->name.n, t->name.p);
    c->there[topic] = t->error_code != KP_ERR_UNKNOWN_TOPIC_OR_PARTITION;
    if (c->there[topic] && !meet(c, topic, &t->topic_id)) {
      c->looks = true;
      continue;
    }
    for (int32_t k = 0; k < t->partitions_n; k++) {
      const struct kp_metadata_response_partition *p = &t->partitions[k];
      if (!believe(c, topic, p->partition_index, p->leader_id, p->leader_epoch) || p->leader_id < 0) c->looks = true;
    }
    if (t->error_code != 0) c->looks = true;
  }
}

static void ask_leaders(struct sim_client *c) {
  struct kp_metadata_request_topic topics[SIM_TOPICS];
  for (int32_t i = 0; i < SIM_TOPICS; i++)
    topics[i] = (struct kp_metadata_request_topic){.name = kp_str_of(sim_topic_name(i))};
  struct kp_metadata_request in = {.topics = topics, .topics_n = SIM_TOPICS};
  c->asking_leaders = true;
  c->looked_us = sim_us();
  int32_t who = sim_anybody();
  if (who == c->silent) who = who % sim_all->n + 1; /* as Java's, which lets such a node rest */
  sim_ask(c->wires, who, 3, 12, &in, leaders_told, c, 0);
}

static void id_given(struct sim_ask *a, const void *response) {
  const struct kp_init_producer_id_response *out = response;
  struct sim_client *c = a->who;
  c->asking_id = false;
  if (!out || out->error_code != 0) {
    c->next_us = sim_us() + BACKOFF_US;
    return;
  }
  const struct sim_clients *cs = sim_all->clients;
  for (int32_t i = 0; i < cs->n; i++)
    if (cs->c[i].producer_id == out->producer_id)
      sim_fail("producer ids are given once", "%lld is given again", (long long)out->producer_id);
  c->producer_id = out->producer_id;
}

static void ask_id(struct sim_client *c) {
  struct kp_init_producer_id_request in = {
      .transactional_id = KP_STR_NULL, .transaction_timeout_ms = 60000, .producer_id = -1, .producer_epoch = -1};
  c->asking_id = true;
  sim_ask(c->wires, sim_anybody(), 22, 3, &in, id_given, c, 0);
}

/* Something failed. Who leads may have been told with it (KIP-951); else the others are asked. */
static void hint(struct sim_client *c, struct sim_line *l, int32_t leader, kp_epoch epoch) {
  int32_t before = c->leader[l->topic][l->part];
  l->not_before_us = sim_us() + BACKOFF_US;
  if (leader < 1 || !believe(c, l->topic, l->part, leader, epoch) || leader == before) c->looks = true;
}

/* ---- produce ---- */

/* Was it certainly not appended? raft.md 4.3: these are told only then. */
static bool says_no(int code) {
  return code == KP_ERR_NOT_LEADER_OR_FOLLOWER || code == KP_ERR_KAFKA_STORAGE_ERROR ||
         code == KP_ERR_NOT_ENOUGH_REPLICAS || code == KP_ERR_UNKNOWN_TOPIC_OR_PARTITION ||
         code == KP_ERR_UNKNOWN_TOPIC_ID;
}

static void drop(struct sim_line *l, int32_t at) {
  l->queue_n--;
  memmove(l->queue + at, l->queue + at + 1, (size_t)(l->queue_n - at) * sizeof *l->queue);
  memmove(l->nth + at, l->nth + at + 1, (size_t)(l->queue_n - at) * sizeof *l->nth);
}

/* Committed, and then compacted away or too old: of such a batch only a replica that has run ever since knows. Others
 * have the producer's last batch, which snapshots hold and compaction leaves, and refuse older ones, as Kafka does. */
static bool cleaned(const struct sim_client *c, const struct sim_said *s, int32_t node) {
  if (!sim_compacted(s->topic) && !sim_retaining(s->topic)) return false;
  return sim_watch_gone(&c->topic_id[s->topic], s->part, node, c->producer_id,
                        (int32_t)kp_be32(s->bytes + 53) + s->records - 1, sim_compacted(s->topic));
}

static void produced(struct sim_ask *a, const void *response) {
  const struct kp_produce_response *out = response;
  struct sim_client *c = a->who;
  struct sim_line *l = &c->line[a->a][a->b];
  int code = out ? out->responses[0].partition_responses[0].error_code : KP_ERR_NETWORK_EXCEPTION;
  struct sim_said *s = &sim_all->truth->said[a->id];
  if (s->made != c->made[a->a] || l->over) return; /* over: or of a topic that had the name before */
  int32_t at = 0;
  while (at < l->queue_n && l->queue[at] != a->id) at++;
  KP_ASSERT(at < l->queue_n && l->flying > 0, "batch %lld is not waited for", (long long)a->id);
  l->flying--;
  sim_note("batch %lld: %s from %d", (long long)a->id, kp_err_name((enum kp_err)code), a->node);
  if (code == 0) {
    sim_truth_acked(a->id, out->responses[0].partition_responses[0].base_offset);
    drop(l, at);
    return;
  }
  l->lost = l->lost || !out || code == KP_ERR_KAFKA_STORAGE_ERROR;
  const struct kp_produce_response_leader_id_and_epoch
      none = {-1, -1},
      *who = out ? &out->responses[0].partition_responses[0].current_leader : &none;
  hint(c, l, who->leader_id, who->leader_epoch);
  if (!c->idempotent) { /* it is not sent again: what is there can be told from what isn't */
    if (says_no(code)) sim_truth_refused(a->id, code);
    drop(l, at);
    return;
  }
  /* Committed, read and deleted. A replica whose log begins behind it knows the producer's last batch there and no
   * older ones, as in Kafka's snapshots; Java's producer tells its user. */
  kp_offset floor = sim_all->truth->log[s->topic][s->part].floor;
  bool gone = s->seen && s->base + s->records <= floor;
  if (code == KP_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER && (gone || cleaned(c, s, a->node))) {
    drop(l, at);
    l->again = l->queue_n > 0;
    return;
  }
  /* What a broken connection held back arrived before the producer's first batch, or the disk had no room for that one,
   * and a later one was taken for its beginning. Kafka has that hole. */
  if (code == KP_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER && at == 0 && l->nth[0] == 0 && l->lost) {
    l->over = true;
    l->queue_n = l->flying = 0;
    return;
  }
  if (code == KP_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER && at == 0 && !l->again)
    sim_fail("a sequence that is next is taken", "%s-%d, batch %lld of producer %lld: refused by node %d",
             sim_topic_name(s->topic), s->part, (long long)a->id, (long long)c->producer_id, a->node);
  l->again = true;
}

static void send_batch(struct sim_client *c, struct sim_line *l, int64_t id) {
  const struct sim_said *s = &sim_all->truth->said[id];
  struct kp_produce_request_partition_produce_data part = {.index = l->part, .records = {.p = s->bytes, .n = s->size}};
  struct kp_produce_request_topic_produce_data topic = {.name = kp_str_of(sim_topic_name(l->topic)),
                                                        .topic_id = c->topic_id[l->topic],
                                                        .partition_data = &part,
                                                        .partition_data_n = 1};
  struct kp_produce_request in = {
      .transactional_id = KP_STR_NULL, .acks = s->acks, .timeout_ms = 3000, .topic_data = &topic, .topic_data_n = 1};
  int32_t to = c->leader[l->topic][l->part];
  sim_note("client %d: produce %lld %s-%d acks=%d sequence=%d to %d", c->host, (long long)id, sim_topic_name(l->topic),
           l->part, s->acks, c->idempotent ? (int32_t)kp_be32(s->bytes + 53) : -1, to);
  /* By id where a topic may get the name of another. */
  int16_t version = sim_all->kinds.remake ? 13 : 10;
  if (s->acks == 0) {
    sim_tell(c->wires, to, 0, version, &in);
    drop(l, l->queue_n - 1);
    return;
  }
  l->flying++;
  l->to = to;
  struct sim_ask *a = sim_ask(c->wires, to, 0, version, &in, produced, c, id);
  a->a = l->topic;
  a->b = l->part;
}

static void produce(struct sim_client *c, struct sim_line *l) {
  if (l->over || l->not_before_us > sim_us() || c->leader[l->topic][l->part] < 1) return;
  if (l->flying > 0 && l->to != c->leader[l->topic][l->part]) return;
  if (l->again) {
    if (l->flying > 0) return;
    l->again = false;
    for (int32_t i = 0; i < l->queue_n; i++) send_batch(c, l, l->queue[i]);
    return;
  }
  if (l->queue_n == QUEUE || sim_all->clients->finishing) return;
  /* A log remembers a producer's last five batches. One that timed out while those behind it were acknowledged has to
   * be among them when it comes again. */
  if (c->idempotent && l->queue_n > 0 && l->made - l->nth[0] == QUEUE) return;
  int64_t id = sim_truth_make(l->topic, l->part, c->acks, c->producer_id, l->sequence);
  sim_all->truth->said[id].made = c->made[l->topic];
  l->sequence += sim_all->truth->said[id].records;
  l->nth[l->queue_n] = l->made++;
  l->queue[l->queue_n++] = id;
  send_batch(c, l, id);
}

/* ---- fetch ---- */

static void start_told(struct sim_ask *a, const void *response) {
  const struct kp_list_offsets_response *out = response;
  struct sim_client *c = a->who;
  struct sim_line *l = &c->line[a->a][a->b];
  if (a->id != c->made[a->a]) return;
  l->reading = false;
  if (!out || out->topics[0].partitions[0].error_code != 0 || !is_current(c, a->a)) {
    c->looks = true;
    return;
  }
  kp_offset start = out->topics[0].partitions[0].offset;
  sim_truth_starts(a->a, a->b, start);
  if (l->next < start) l->next = start;
}

/* What it wanted to read is too old: where does the log begin? */
static void ask_start(struct sim_client *c, struct sim_line *l) {
  struct kp_list_offsets_request_list_offsets_partition p = {
      .partition_index = l->part, .current_leader_epoch = c->epoch[l->topic][l->part], .timestamp = -2};
  struct kp_list_offsets_request_list_offsets_topic t = {
      .name = kp_str_of(sim_topic_name(l->topic)), .partitions = &p, .partitions_n = 1};
  struct kp_list_offsets_request in = {.replica_id = -1, .topics = &t, .topics_n = 1};
  l->reading = true;
  struct sim_ask *a = sim_ask(c->wires, c->leader[l->topic][l->part], 2, 7, &in, start_told, c, c->made[l->topic]);
  a->a = l->topic;
  a->b = l->part;
}

static void fetched(struct sim_ask *a, const void *response) {
  const struct kp_fetch_response *out = response;
  struct sim_client *c = a->who;
  struct sim_line *l = &c->line[a->a][a->b];
  if (a->id != c->made[a->a]) return;
  l->reading = false;
  bool stale = l->stale;
  l->stale = false;
  if (a->at != l->next || !is_current(c, a->a)) { /* it is of no interest any more */
    c->looks = c->looks || !is_current(c, a->a);
    return;
  }
  if (!out || out->error_code != 0 || out->responses_n == 0) {
    c->looks = true;
    return;
  }
  const struct kp_fetch_response_partition_data *p = &out->responses[0].partitions[0];
  kp_offset floor = sim_all->truth->log[l->topic][l->part].floor;
  if (p->error_code == KP_ERR_CORRUPT_MESSAGE && sim_all->n >= 3)
    sim_fail("damage on one replica doesn't reach a consumer", "%s-%d offset %lld on node %d", sim_topic_name(l->topic),
             l->part, (long long)l->next, a->node);
  if (p->error_code == KP_ERR_OFFSET_OUT_OF_RANGE && l->next < floor) {
    l->next = floor;
    return;
  }
  if (p->error_code == KP_ERR_OFFSET_OUT_OF_RANGE && sim_retaining(l->topic)) {
    if (c->leader[l->topic][l->part] > 0) ask_start(c, l);
    return;
  }
  if (p->error_code == KP_ERR_OFFSET_OUT_OF_RANGE)
    sim_fail("what was read stays", "%s-%d: node %d has nothing at %lld: high watermark %lld", sim_topic_name(l->topic),
             l->part, a->node, (long long)l->next, (long long)p->high_watermark);
  if (p->error_code != 0) {
    hint(c, l, p->current_leader.leader_id, p->current_leader.leader_epoch);
    return;
  }
  char whose[64];
  snprintf(whose, sizeof whose, "client %d from node %d", c->host, a->node);
  if (p->records.n > 0) l->next = sim_truth_read(l->topic, l->part, l->next, p->records.p, (size_t)p->records.n, whose);
  if (p->records.n > 0 && l->next > p->high_watermark)
    sim_fail("nobody sees beyond the high watermark", "%s-%d, %s: %lld of %lld", sim_topic_name(l->topic), l->part,
             whose, (long long)l->next, (long long)p->high_watermark);
  l->end = stale ? -1 : p->high_watermark;
}

static void fetch(struct sim_client *c, struct sim_line *l) {
  struct kp_fetch_request_fetch_partition fp = {.partition = l->part,
                                                .current_leader_epoch = c->old ? -1 : c->epoch[l->topic][l->part],
                                                .fetch_offset = l->next,
                                                .last_fetched_epoch = -1,
                                                .log_start_offset = -1,
                                                .partition_max_bytes = 20000,
                                                .high_watermark = INT64_MAX};
  struct kp_fetch_request_fetch_topic ft = {.topic_id = c->topic_id[l->topic], .partitions = &fp, .partitions_n = 1};
  struct kp_fetch_request in;
  kp_init(&kp_fetch_request_desc, &in);
  in.max_wait_ms = 100;
  in.min_bytes = 1;
  in.max_bytes = 1 << 20;
  in.topics = &ft;
  in.topics_n = 1;
  l->reading = true;
  struct sim_ask *a = sim_ask(c->wires, c->leader[l->topic][l->part], 1, 16, &in, fetched, c, c->made[l->topic]);
  a->a = l->topic;
  a->b = l->part;
  a->at = l->next;
}

/* ---- all of it ---- */

static void step(struct sim_client *c) {
  bool finishing = sim_all->clients->finishing;
  sim_wires_time_out(c->wires, TIMEOUT_US);
  if (c->looks && !c->asking_leaders && c->looked_us + BACKOFF_US < sim_us()) ask_leaders(c);
  int32_t topic = (int32_t)sim_below(sim_dice(), SIM_TOPICS), part = (int32_t)sim_below(sim_dice(), SIM_PARTS);
  struct sim_line *l = &c->line[topic][part];
  if (c->idempotent && c->producer_id < 0) {
    if (!c->asking_id) ask_id(c);
    return;
  }
  if (!c->there[topic]) {
    if (c->host == SIM_CLIENT_HOST && sim_one_in(sim_dice(), 5)) sim_admin_create(c, topic);
    c->looks = true;
    return;
  }
  if (c->leader[topic][part] < 1) {
    c->looks = true;
    return;
  }
  if (!l->reading && l->not_before_us <= sim_us() && sim_one_in(sim_dice(), finishing ? 1 : 3)) fetch(c, l);
  if (!finishing || l->again) produce(c, l);
  /* What a leader that is cut off has taken gets others in its place only if somebody writes to the next one at once.
   */
  if (sim_all->kinds.haste && c->looked_us + LOOK_AGAIN_US < sim_us()) c->looks = true;
  for (int64_t i = c->acks == 0 && sim_all->kinds.haste ? sim_below(sim_dice(), 6) : 0; i > 0; i--) produce(c, l);
  if (sim_one_in(sim_dice(), 4)) sim_group_step(c);
  if (sim_all->kinds.probes && !finishing && sim_one_in(sim_dice(), 4)) sim_probe(c, topic, part);
  if (!finishing) sim_admin_step(c);
}

struct sim_clients *sim_clients_new(int32_t n) {
  struct sim_clients *cs = calloc(1, sizeof *cs);
  KP_ASSERT(cs != NULL, "no memory for %zu bytes", sizeof *cs);
  cs->n = n < CLIENTS_MAX ? n : CLIENTS_MAX;
  for (int32_t i = 0; i < cs->n; i++) {
    struct sim_client *c = &cs->c[i];
    c->host = SIM_CLIENT_HOST + i;
    c->wires = sim_wires_new(c->host);
    c->idempotent = i != 1;
    c->old = i == 1;
    c->acks = c->idempotent || sim_one_in(sim_dice(), 2) ? -1 : 1;
    if (!c->idempotent && (sim_all->kinds.unanswered || sim_all->kinds.haste)) c->acks = 0;
    c->producer_id = -1;
    c->looks = true;
    c->next_us = sim_us();
    sim_group_init(&c->group);
    for (int32_t t = 0; t < SIM_TOPICS; t++)
      for (int32_t p = 0; p < SIM_PARTS; p++) {
        c->leader[t][p] = c->epoch[t][p] = -1;
        c->line[t][p] = (struct sim_line){.topic = t, .part = p, .end = -1};
      }
  }
  sim_doors_init(&cs->doors);
  cs->probes = sim_wires_new(SIM_CLIENT_HOST);
  return cs;
}

void sim_clients_free(struct sim_clients *cs) {
  for (int32_t i = 0; i < cs->n; i++) sim_wires_free(cs->c[i].wires);
  sim_doors_done(&cs->doors);
  sim_wires_free(cs->probes);
  free(cs);
}

int64_t sim_clients_next_us(const struct sim_clients *cs) {
  int64_t next = sim_doors_next_us(&cs->doors);
  for (int32_t i = 0; i < cs->n; i++)
    if (cs->c[i].next_us < next) next = cs->c[i].next_us;
  return next;
}

void sim_clients_run(struct sim_clients *cs) {
  for (int32_t i = 0; i < cs->n; i++) {
    struct sim_client *c = &cs->c[i];
    if (c->next_us > sim_us()) continue;
    int64_t thinks = sim_below(sim_dice(), sim_one_in(sim_dice(), 20) ? 400000 : 20000);
    c->next_us = sim_us() + 1 + (thinks << sim_all->kinds.leisure);
    step(c);
  }
  sim_doors_run(&cs->doors);
}

void sim_clients_finish(struct sim_clients *cs) {
  cs->finishing = true;
  sim_doors_finish(&cs->doors);
}

static bool all_written(struct sim_clients *cs, char ret_why[200]) {
  for (int32_t i = 0; i < cs->n; i++)
    for (int32_t t = 0; t < SIM_TOPICS; t++)
      for (int32_t p = 0; p < SIM_PARTS; p++) {
        struct sim_line *l = &cs->c[i].line[t][p];
        l->end = -1;
        l->stale = l->reading;
        if (l->queue_n == 0) continue;
        snprintf(ret_why, 200, "client %d, %s-%d on node %d: %d batches are not acknowledged", cs->c[i].host,
                 sim_topic_name(t), p, cs->c[i].leader[t][p], l->queue_n);
        return false;
      }
  return true;
}

/* All that was read is still there: the first client begins again. */
static void read_anew(struct sim_clients *cs) {
  cs->anew = true;
  sim_truth_read_anew();
  for (int32_t t = 0; t < SIM_TOPICS; t++)
    for (int32_t p = 0; p < SIM_PARTS; p++) {
      cs->c[0].line[t][p].next = sim_all->truth->log[t][p].floor;
      cs->c[0].line[t][p].end = -1;
    }
}

static bool all_read(struct sim_clients *cs, char ret_why[200]) {
  for (int32_t i = 0; i < cs->n; i++)
    for (int32_t t = 0; t < SIM_TOPICS; t++)
      for (int32_t p = 0; p < SIM_PARTS; p++) {
        const struct sim_line *l = &cs->c[i].line[t][p];
        /* A leader that doesn't know yet that it is none may name an earlier end. */
        kp_offset acked = sim_all->truth->log[t][p].acked;
        if (!cs->c[i].there[t] || (l->end >= acked && l->next >= l->end)) continue;
        snprintf(ret_why, 200, "client %d, %s-%d on node %d: %lld of %lld are read", cs->c[i].host, sim_topic_name(t),
                 p, cs->c[i].leader[t][p], (long long)l->next, (long long)l->end);
        return false;
      }
  return true;
}

bool sim_clients_finished(struct sim_clients *cs, char ret_why[200]) {
  bool ended = sim_doors_finished(&cs->doors, ret_why);
  if (!cs->written) {
    cs->written = all_written(cs, ret_why);
    return false;
  }
  if (!all_read(cs, ret_why)) return false;
  if (cs->anew) return ended;
  read_anew(cs);
  return false;
}

int64_t sim_clients_transactions(const struct sim_clients *cs) {
  return cs->doors.txns ? sim_txns_committed(cs->doors.txns) : 0;
}

int64_t sim_clients_shared(const struct sim_clients *cs) {
  return cs->doors.shares ? sim_shares_accepted(cs->doors.shares) : 0;
}

void sim_clients_check(const struct sim_clients *cs) {
  for (int32_t t = 0; t < SIM_TOPICS; t++)
    for (int32_t p = 0; p < SIM_PARTS; p++)
      if (cs->c[0].there[t]) sim_truth_whole(t, p, cs->c[0].line[t][p].end);
}
