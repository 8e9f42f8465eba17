/* Somebody who asks any node where a log ends and what a group has committed, whether it leads or not. Whoever answers
 * without an error knows all that was acknowledged to anybody before the question left. */
#include "broker/sim/cluster/clients_int.h"
#include "kproto/gen/list_offsets.h"
#include "kproto/gen/offset_fetch.h"

static bool only_one_of_its_name(int32_t topic) {
  return sim_all->truth->topic[topic].made == 1 && !sim_all->truth->topic[topic].dying;
}

static void judge(const struct sim_ask *a, const char *what, int64_t told) {
  if (told < a->id && only_one_of_its_name(a->a))
    sim_fail("no read is stale", "%s-%d, %s: %lld was acknowledged before, node %d tells %lld", sim_topic_name(a->a),
             a->b, what, (long long)a->id, a->node, (long long)told);
}

static void end_told(struct sim_ask *a, const void *response) {
  const struct kp_list_offsets_response *out = response;
  if (out && out->topics[0].partitions[0].error_code == 0) judge(a, "end", out->topics[0].partitions[0].offset);
}

static struct sim_ask *ask_end(struct sim_wires *w, int32_t topic, int32_t part) {
  struct kp_list_offsets_request_list_offsets_partition p = {
      .partition_index = part, .current_leader_epoch = -1, .timestamp = -1};
  struct kp_list_offsets_request_list_offsets_topic t = {
      .name = kp_str_of(sim_topic_name(topic)), .partitions = &p, .partitions_n = 1};
  struct kp_list_offsets_request in = {.replica_id = -1, .topics = &t, .topics_n = 1};
  return sim_ask(w, sim_anybody(), 2, 7, &in, end_told, NULL, sim_all->truth->log[topic][part].acked);
}

static void offset_told(struct sim_ask *a, const void *response) {
  const struct kp_offset_fetch_response *out = response;
  const struct sim_committed *at = a->who;
  if (!out || out->error_code != 0 || out->topics[0].partitions[0].error_code != 0) return;
  int64_t told = out->topics[0].partitions[0].committed_offset;
  if (!sim_committed_maybe(at, told)) judge(a, "committed offset", told);
}

static struct sim_ask *ask_offset(struct sim_wires *w, struct sim_client *c, int32_t topic, int32_t part) {
  struct sim_committed *at = &c->group.at[topic][part];
  struct kp_offset_fetch_request_topic t = {
      .name = kp_str_of(sim_topic_name(topic)), .partition_indexes = &part, .partition_indexes_n = 1};
  struct kp_offset_fetch_request in = {.group_id = sim_group_name(c), .topics = &t, .topics_n = 1};
  return sim_ask(w, sim_anybody(), 9, 5, &in, offset_told, at, at->acked);
}

void sim_probe(struct sim_client *c, int32_t topic, int32_t part) {
  struct sim_wires *w = sim_all->clients->probes;
  sim_wires_time_out(w, TIMEOUT_US);
  struct sim_ask *a = sim_one_in(sim_dice(), 2) ? ask_end(w, topic, part) : ask_offset(w, c, topic, part);
  a->a = topic;
  a->b = part;
}
