/* Committed offsets: what was acknowledged is told, wherever the coordinator is by then. */
#include <stdio.h>

#include "broker/sim/cluster/clients_int.h"
#include "kproto/gen/find_coordinator.h"
#include "kproto/gen/offset_commit.h"
#include "kproto/gen/offset_fetch.h"

enum { MAYBE_MAX = sizeof((struct sim_committed *)NULL)->maybe / sizeof(int64_t) };

void sim_group_init(struct sim_group *g) {
  *g = (struct sim_group){.coordinator = -1};
  for (int32_t t = 0; t < SIM_TOPICS; t++)
    for (int32_t p = 0; p < SIM_PARTS; p++) g->at[t][p].acked = -1;
}

struct kp_str sim_group_name(const struct sim_client *c) {
  static const char *const names[CLIENTS_MAX] = {"g0", "g1", "another-group"};
  return kp_str_of(names[c->host - SIM_CLIENT_HOST]);
}

static void coordinator_told(struct sim_ask *a, const void *response) {
  const struct kp_find_coordinator_response *out = response;
  struct sim_group *g = &((struct sim_client *)a->who)->group;
  g->asking = false;
  g->not_before_us = sim_us() + BACKOFF_US;
  if (out && out->error_code == 0) g->coordinator = out->node_id;
}

static void find(struct sim_client *c) {
  struct kp_find_coordinator_request in = {.key = sim_group_name(c)};
  c->group.asking = true;
  sim_ask(c->wires, sim_anybody(), 10, 3, &in, coordinator_told, c, 0);
}

/* It was not done; somebody else may be the coordinator. */
static void failed(struct sim_group *g) {
  g->coordinator = -1;
  g->not_before_us = sim_us() + BACKOFF_US;
}

static void committed(struct sim_ask *a, const void *response) {
  const struct kp_offset_commit_response *out = response;
  struct sim_client *c = a->who;
  struct sim_committed *at = &c->group.at[a->a][a->b];
  int code = out ? out->topics[0].partitions[0].error_code : KP_ERR_NETWORK_EXCEPTION;
  c->group.busy = false;
  sim_note("client %d: commit %lld: %s from %d", c->host, (long long)a->id, kp_err_name((enum kp_err)code), a->node);
  if (code == 0) {
    at->acked = a->id;
    at->acked_us = a->asked_us;
    return;
  }
  if (at->maybe_n == MAYBE_MAX) memmove(at->maybe, at->maybe + 1, (size_t)--at->maybe_n * sizeof *at->maybe);
  at->maybe[at->maybe_n++] = a->id;
  failed(&c->group);
}

static void commit(struct sim_client *c, int32_t topic, int32_t part) {
  struct kp_offset_commit_request_partition p = {.partition_index = part,
                                                 .committed_offset = ++c->group.last,
                                                 .committed_leader_epoch = -1,
                                                 .committed_metadata = KP_STR_LIT("m")};
  struct kp_offset_commit_request_topic t = {
      .name = kp_str_of(sim_topic_name(topic)), .partitions = &p, .partitions_n = 1};
  struct kp_offset_commit_request in = {.group_id = sim_group_name(c),
                                        .generation_id_or_member_epoch = -1,
                                        .member_id = KP_STR_LIT(""),
                                        .group_instance_id = KP_STR_NULL,
                                        .retention_time_ms = -1,
                                        .topics = &t,
                                        .topics_n = 1};
  c->group.busy = true;
  struct sim_ask *a = sim_ask(c->wires, c->group.coordinator, 8, 8, &in, committed, c, c->group.last);
  a->a = topic;
  a->b = part;
}

bool sim_committed_maybe(const struct sim_committed *at, int64_t offset) {
  for (int32_t i = 0; i < at->maybe_n; i++)
    if (at->maybe[i] == offset) return true;
  return false;
}

static void offset_told(struct sim_ask *a, const void *response) {
  const struct kp_offset_fetch_response *out = response;
  struct sim_client *c = a->who;
  const struct sim_committed *at = &c->group.at[a->a][a->b];
  c->group.busy = false;
  if (!out || out->error_code != 0 || out->topics[0].partitions[0].error_code != 0) {
    failed(&c->group);
    return;
  }
  int64_t told = out->topics[0].partitions[0].committed_offset;
  /* Offsets end with their topic; a coordinator may have taken the new one's for the old one's. */
  const struct sim_truth_topic *t = &sim_all->truth->topic[a->a];
  bool ended = t->dying || (t->made > 1 && at->acked_us < t->made_us + 10000000);
  bool may = told == at->acked || (ended && told == -1) || sim_committed_maybe(at, told);
  if (!may)
    sim_fail("committed offsets are kept", "client %d, %s-%d: %lld was acknowledged, node %d tells %lld", c->host,
             sim_topic_name(a->a), a->b, (long long)at->acked, a->node, (long long)told);
}

static void ask_offset(struct sim_client *c, int32_t topic, int32_t part) {
  struct kp_offset_fetch_request_topic t = {
      .name = kp_str_of(sim_topic_name(topic)), .partition_indexes = &part, .partition_indexes_n = 1};
  struct kp_offset_fetch_request in = {.group_id = sim_group_name(c), .topics = &t, .topics_n = 1};
  c->group.busy = true;
  struct sim_ask *a = sim_ask(c->wires, c->group.coordinator, 9, 5, &in, offset_told, c, 0);
  a->a = topic;
  a->b = part;
}

void sim_group_step(struct sim_client *c) {
  struct sim_group *g = &c->group;
  int32_t topic = (int32_t)sim_below(sim_dice(), SIM_TOPICS), part = (int32_t)sim_below(sim_dice(), SIM_PARTS);
  if (g->busy || g->asking || g->not_before_us > sim_us() || !c->there[topic]) return;
  if (g->coordinator < 1)
    find(c);
  else if (sim_one_in(sim_dice(), 3))
    ask_offset(c, topic, part);
  else
    commit(c, topic, part);
}
