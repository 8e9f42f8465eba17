/* What administrators do to topics that are in use. */
#include "broker/sim/cluster/clients_int.h"
#include "kproto/assert.h"
#include "kproto/gen/alter_partition_reassignments.h"
#include "kproto/gen/alter_replica_log_dirs.h"
#include "kproto/gen/create_topics.h"
#include "kproto/gen/delete_records.h"
#include "kproto/gen/delete_topics.h"
#include "kproto/gen/elect_leaders.h"
#include "kproto/gen/incremental_alter_configs.h"

static void created(struct sim_ask *a, const void *response) {
  const struct kp_create_topics_response *out = response;
  struct sim_client *c = a->who;
  c->looks = true;
  sim_note("create %s: %s", sim_topic_name((int32_t)a->id),
           out ? kp_err_name((enum kp_err)out->topics[0].error_code) : "no answer");
  const struct brk_image *img = sim_watch_image();
  struct kp_str name = kp_str_of(sim_topic_name((int32_t)a->id));
  if (out && out->topics[0].error_code == 0 && img && !sim_all->kinds.remake && !brk_image_topic(img, name))
    sim_fail("what an administrator is told is committed", "%s was created, says node %d", name.p, a->node);
}

void sim_admin_create(struct sim_client *c, int32_t topic) {
  typedef struct kp_create_topics_request_creatable_topic_config config;
  config segments = {KP_STR_LIT("segment.bytes"), KP_STR_LIT("4194304")};
  config retained[] = {segments, {KP_STR_LIT("retention.bytes"), KP_STR_LIT("60000")}};
  config compacted[] = {segments,
                        {KP_STR_LIT("cleanup.policy"), KP_STR_LIT("compact")},
                        {KP_STR_LIT("min.cleanable.dirty.ratio"), KP_STR_LIT("0.01")}};
  struct kp_create_topics_request_creatable_topic t = {.name = kp_str_of(sim_topic_name(topic)),
                                                       .num_partitions = SIM_PARTS,
                                                       .replication_factor = sim_all->n < 3         ? 1
                                                                             : sim_all->kinds.pairs ? 2
                                                                                                    : 3,
                                                       .configs = &segments,
                                                       .configs_n = sim_all->w.seed >= SIM_SEEDS_ALL};
  KP_ASSERT(SIM_RETENTION_BYTES == 60000, "retention.bytes is %d", SIM_RETENTION_BYTES);
  if (sim_retaining(topic)) {
    t.configs = retained;
    t.configs_n = 2;
  } else if (sim_compacted(topic)) {
    t.configs = compacted;
    t.configs_n = 3;
  }
  struct kp_create_topics_request in = {.topics = &t, .topics_n = 1, .timeout_ms = 5000};
  sim_ask(c->wires, sim_anybody(), 19, 5, &in, created, c, topic);
}

static void removed(struct sim_ask *a, const void *response) {
  const struct kp_delete_topics_response *out = response;
  sim_note("delete %s: %s", sim_topic_name(a->a),
           out ? kp_err_name((enum kp_err)out->responses[0].error_code) : "no answer");
}

/* By its id: a request that is late meets no other of that name. */
static void delete_topic(struct sim_client *c, int32_t topic) {
  struct sim_truth_topic *truth = &sim_all->truth->topic[topic];
  struct kp_delete_topics_request_delete_topic_state t = {.name = KP_STR_NULL, .topic_id = c->topic_id[topic]};
  struct kp_delete_topics_request in = {.topics = &t, .topics_n = 1, .timeout_ms = 5000};
  if (truth->made != c->made[topic] || truth->made == SIM_MADE_MAX) return;
  truth->dying = true;
  struct sim_ask *a = sim_ask(c->wires, sim_anybody(), 20, 6, &in, removed, c, 0);
  a->a = topic;
}

static void altered(struct sim_ask *a, const void *response) {
  const struct kp_incremental_alter_configs_response *out = response;
  sim_note("alter %s: %s", sim_topic_name(a->a),
           out ? kp_err_name((enum kp_err)out->responses[0].error_code) : "no answer");
}

/* What changes how its log is written, and nothing of what is promised. */
static void alter(struct sim_client *c, int32_t topic) {
  static const char *const configs[][2] = {
      {"segment.bytes", "8388608"}, {"segment.ms", "3000"},           {"min.insync.replicas", "1"},
      {"min.insync.replicas", "2"}, {"preallocate", "true"},          {"index.interval.bytes", "100"},
      {"flush.messages", "1"},      {"file.delete.delay.ms", "1000"}, {"max.compaction.lag.ms", "500"}};
  const char *const *which = configs[sim_below(&sim_all->more, sizeof configs / sizeof *configs)];
  bool unset = sim_one_in(&sim_all->more, 3);
  struct kp_incremental_alter_configs_request_alterable_config config = {kp_str_of(which[0]), unset ? 1 : 0,
                                                                         unset ? KP_STR_NULL : kp_str_of(which[1])};
  struct kp_incremental_alter_configs_request_alter_configs_resource r = {2, kp_str_of(sim_topic_name(topic)), &config,
                                                                          1};
  struct kp_incremental_alter_configs_request in = {.resources = &r, .resources_n = 1};
  sim_note("alter %s: %s=%s", sim_topic_name(topic), which[0], unset ? "" : which[1]);
  struct sim_ask *a = sim_ask(c->wires, sim_anybody(), 44, 1, &in, altered, c, 0);
  a->a = topic;
}

static void elected(struct sim_ask *a, const void *response) {
  const struct kp_elect_leaders_response *out = response;
  int code = !out ? KP_ERR_NETWORK_EXCEPTION : out->error_code;
  if (out && out->replica_election_results_n > 0 && code == 0)
    code = out->replica_election_results[0].partition_result[0].error_code;
  sim_note("elect the preferred leader of %s-%d: %s", sim_topic_name(a->a), a->b, kp_err_name((enum kp_err)code));
}

static void elect(struct sim_client *c, int32_t topic, int32_t part) {
  struct kp_elect_leaders_request_topic_partitions t = {
      .topic = kp_str_of(sim_topic_name(topic)), .partitions = &part, .partitions_n = 1};
  struct kp_elect_leaders_request in = {.topic_partitions = &t, .topic_partitions_n = 1, .timeout_ms = 5000};
  struct sim_ask *a = sim_ask(c->wires, sim_anybody(), 43, 2, &in, elected, c, 0);
  a->a = topic;
  a->b = part;
}

static void reassigned(struct sim_ask *a, const void *response) {
  const struct kp_alter_partition_reassignments_response *out = response;
  int code = !out ? KP_ERR_NETWORK_EXCEPTION : out->error_code;
  if (out && out->responses_n > 0 && code == 0) code = out->responses[0].partitions[0].error_code;
  sim_note("reassign %s-%d: %s", sim_topic_name(a->a), a->b, kp_err_name((enum kp_err)code));
}

/* To three nodes by chance, or (replicas NULL) back to where it was. */
static void reassign(struct sim_client *c, int32_t topic, int32_t part) {
  int32_t to[3], n = 0;
  while (n < 3) {
    int32_t node = sim_anybody(), i = 0;
    while (i < n && to[i] != node) i++;
    if (i == n) to[n++] = node;
  }
  bool cancel = sim_one_in(sim_dice(), 4);
  struct kp_alter_partition_reassignments_request_reassignable_partition p = {
      .partition_index = part, .replicas = cancel ? NULL : to, .replicas_n = cancel ? -1 : 3};
  struct kp_alter_partition_reassignments_request_reassignable_topic t = {
      .name = kp_str_of(sim_topic_name(topic)), .partitions = &p, .partitions_n = 1};
  struct kp_alter_partition_reassignments_request in = {
      .timeout_ms = 5000, .allow_replication_factor_change = true, .topics = &t, .topics_n = 1};
  struct sim_ask *a = sim_ask(c->wires, sim_anybody(), 45, 0, &in, reassigned, c, 0);
  a->a = topic;
  a->b = part;
}

static void deleted(struct sim_ask *a, const void *response) {
  const struct kp_delete_records_response *out = response;
  int code = out ? out->topics[0].partitions[0].error_code : KP_ERR_NETWORK_EXCEPTION;
  sim_note("delete %s-%d up to %lld: %s", sim_topic_name(a->a), a->b, (long long)a->id, kp_err_name((enum kp_err)code));
}

/* Up to somewhere that was read. */
static void delete_records(struct sim_client *c, int32_t topic, int32_t part) {
  struct sim_truth_log *log = &sim_all->truth->log[topic][part];
  kp_offset upto = sim_below(sim_dice(), c->line[topic][part].next + 1);
  struct kp_delete_records_request_delete_records_partition p = {part, upto};
  struct kp_delete_records_request_delete_records_topic t = {kp_str_of(sim_topic_name(topic)), &p, 1};
  struct kp_delete_records_request in = {&t, 1, 5000};
  if (c->leader[topic][part] < 1) return;
  if (log->floor < upto) log->floor = upto;
  struct sim_ask *a = sim_ask(c->wires, c->leader[topic][part], 21, 2, &in, deleted, c, upto);
  a->a = topic;
  a->b = part;
}

/* Leaders of what the coordinators write, and of what is written in transactions, change by order: with three nodes the
 * same ones get another preferred leader. */
static void move_others(struct sim_client *c) {
  struct sim_rng *r = &sim_all->more;
  int32_t topic = SIM_TOPICS + (int32_t)sim_below(r, SIM_OTHERS), part = (int32_t)sim_below(r, SIM_PARTS);
  if (sim_all->kinds.elect && sim_one_in(r, 100)) elect(c, topic, part);
  if (sim_all->kinds.reassign && sim_one_in(r, 100)) reassign(c, topic, part);
}

static void dir_changed(struct sim_ask *a, const void *response) {
  (void)a, (void)response;
}

/* Any node's replica of anything, to either of its directories. */
static void change_dir(struct sim_client *c) {
  struct sim_rng *r = &sim_all->more;
  int32_t topic = (int32_t)sim_below(r, SIM_TOPICS + SIM_OTHERS), part = (int32_t)sim_below(r, SIM_PARTS);
  struct kp_alter_replica_log_dirs_request_alter_replica_log_dir_topic t = {kp_str_of(sim_topic_name(topic)), &part, 1};
  struct kp_alter_replica_log_dirs_request_alter_replica_log_dir d = {kp_str_of(sim_one_in(r, 2) ? "/d" : "/e"), &t, 1};
  struct kp_alter_replica_log_dirs_request in = {&d, 1};
  sim_ask(c->wires, sim_anybody(), 34, 2, &in, dir_changed, c, 0);
}

void sim_admin_step(struct sim_client *c) {
  if (sim_all->kinds.dirs && sim_one_in(&sim_all->more, 40)) change_dir(c);
  int32_t topic = (int32_t)sim_below(sim_dice(), SIM_TOPICS), part = (int32_t)sim_below(sim_dice(), SIM_PARTS);
  if (sim_all->kinds.txns && sim_all->n >= 3) move_others(c);
  if (!c->there[topic] || sim_all->n < 3) return;
  if (sim_all->kinds.remake && sim_one_in(&sim_all->more, 1000)) delete_topic(c, topic);
  if (sim_all->kinds.alter && sim_one_in(&sim_all->more, 200)) alter(c, topic);
  /* It names the topic, and would meet the next one of that name. */
  bool may_delete = sim_all->kinds.delete_records && !sim_compacted(topic) && !sim_all->kinds.remake;
  if (may_delete && sim_one_in(sim_dice(), 300)) delete_records(c, topic, part);
  if (sim_all->kinds.elect && sim_one_in(sim_dice(), 200)) elect(c, topic, part);
  if (sim_all->kinds.reassign && sim_all->n > 3 && sim_one_in(sim_dice(), 200)) reassign(c, topic, part);
}
