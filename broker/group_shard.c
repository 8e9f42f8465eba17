/* Group coordinators on a real shard: what the frame (coord.h) asks of them, and the way of a request to one. */
#include "broker/group_int.h"

#include <stdlib.h>
#include <strings.h>

#include "broker/assignor.h"
#include "broker/trace.h"

struct send {
  struct brk_coord_send to;
  struct brk_req *req;
  void (*run)(struct brk_coordinator *c, struct brk_req *req);
  void (*fail)(struct brk_req *req, enum kp_err err);
};

static void send_run(struct brk_coord_send *to, void *state) {
  struct send *s = BRK_MAP_ENTRY(to, struct send, to);
  s->run(state, s->req);
}

static void send_fail(struct brk_coord_send *to, enum kp_err err) {
  struct send *s = BRK_MAP_ENTRY(to, struct send, to);
  s->fail(s->req, err);
}

static void send_done(struct brk_coord_send *to) {
  brk_req_done(BRK_MAP_ENTRY(to, struct send, to)->req);
}

void brk_group_send(struct brk_req *req, struct kp_str group_id,
                    void (*run)(struct brk_coordinator *c, struct brk_req *req),
                    void (*fail)(struct brk_req *req, enum kp_err err)) {
  struct send *s = kp_arena_alloc(&req->arena, sizeof *s);
  if (!s) {
    fail(req, KP_ERR_COORDINATOR_NOT_AVAILABLE);
    brk_req_done(req);
    return;
  }
  *s = (struct send){{.run = send_run, .fail = send_fail, .done = send_done}, req, run, fail};
  req->state = s;
  brk_coord_send(req->sh, BRK_COORD_GROUPS, group_id, &s->to);
}

static void answer(struct brk_shard *sh, struct brk_req *req) {
  struct send *s = req->state;
  brk_coord_reply(sh, &s->to);
}

/* ---- the kind ---- */

/* Names, or Kafka's classes of that name; what somebody wrote in Java can't be run here. */
static void read_assignors(const char *list, struct brk_group_config *ret) {
  static const struct brk_assignor *const all[BRK_ASSIGNORS_MAX] = {&brk_assignor_uniform, &brk_assignor_range};
  for (const char *at = list; at && *at;) {
    const char *end = strchrnul(at, ',');
    bool known = false;
    for (int i = 0; i < BRK_ASSIGNORS_MAX; i++) {
      struct kp_str name = all[i]->name;
      const char *found = strcasestr(at, name.p);
      if (!found || found >= end) continue;
      known = true;
      if (ret->assignors_n < BRK_ASSIGNORS_MAX) ret->assignors[ret->assignors_n++] = all[i];
    }
    if (!known)
      brk_trace(BRK_WARN, "config_ignored", "key=group.consumer.assignors value=\"%.*s\" why=\"no such assignor\"",
                (int)(end - at), at);
    at = *end ? end + 1 : end;
  }
  if (ret->assignors_n == 0) ret->assignors[ret->assignors_n++] = all[0];
}

static void config_read(struct brk_shard *sh, struct brk_group_config *ret) {
  const struct brk_server *s = sh->server;
#define KEY(name) brk_broker_int(s->config, sh->image, s->node_id, name)
  ret->group_size_max = (int32_t)KEY("group.max.size");
  ret->initial_rebalance_delay_ms = (int32_t)KEY("group.initial.rebalance.delay.ms");
  ret->session_timeout_ms_min = (int32_t)KEY("group.min.session.timeout.ms");
  ret->session_timeout_ms_max = (int32_t)KEY("group.max.session.timeout.ms");
  ret->offset_metadata_bytes_max = (int32_t)KEY("offset.metadata.max.bytes");
  ret->offsets_retention_ms = KEY("offsets.retention.minutes") * 60 * 1000;
  ret->retention_check_interval_ms = KEY("offsets.retention.check.interval.ms");
  const char *protocols = brk_broker_str(s->config, sh->image, s->node_id, "group.coordinator.rebalance.protocols");
  ret->consumer_protocol = strcasestr(protocols, "consumer");
  ret->streams_protocol = strcasestr(protocols, "streams");
  ret->consumer_group_size_max = (int32_t)KEY("group.consumer.max.size");
  const char *policy = brk_broker_str(s->config, sh->image, s->node_id, "group.consumer.migration.policy");
  ret->upgrade = strcasecmp(policy, "upgrade") == 0 || strcasecmp(policy, "bidirectional") == 0;
  ret->downgrade = strcasecmp(policy, "downgrade") == 0 || strcasecmp(policy, "bidirectional") == 0;
  read_assignors(brk_broker_str(s->config, sh->image, s->node_id, "group.consumer.assignors"), ret);
  int64_t codec = KEY("offsets.topic.compression.codec");
#undef KEY
  ret->codec = codec > KP_CODEC_NONE && codec <= KP_CODEC_ZSTD ? (enum kp_codec)codec : KP_CODEC_NONE;
  if (codec < KP_CODEC_NONE || codec > KP_CODEC_ZSTD)
    brk_trace(BRK_WARN, "config_ignored", "key=offsets.topic.compression.codec value=%lld why=\"no such codec\"",
              (long long)codec);
}

static void *begin(struct brk_shard *sh) {
  struct brk_group_env *env = calloc(1, sizeof *env);
  if (!env) return NULL;
  env->ops = &brk_coord_ops;
  env->answer = answer;
  env->sh = sh;
  config_read(sh, &env->config);
  return env;
}

const struct brk_group_config *brk_group_config(const struct brk_shard *sh) {
  const struct brk_group_env *env = brk_coords_shared(sh->coords[BRK_COORD_GROUPS]);
  return &env->config;
}

static void *make(struct brk_coord *at) {
  struct brk_coordinator *c = brk_alloc(sizeof *c);
  c->at = at;
  c->env = at->shared;
  return c;
}

static enum kp_err replay(void *state, const struct kp_batch *b, bool live) {
  return brk_coordinator_replay(state, b, live);
}

/* A crash may have come between a topic's deletion and the tombstones of its offsets. */
static void drop_orphans(void *state) {
  struct brk_coordinator *c = state;
  const struct brk_image *img = c->at->sh->image;
  for (struct brk_map_node *gn = brk_map_next(&c->groups, NULL); gn; gn = brk_map_next(&c->groups, gn)) {
    const struct brk_group *g = BRK_MAP_ENTRY(gn, struct brk_group, by_id);
    for (struct brk_map_node *n = brk_map_next(&g->topics, NULL), *next; n; n = next) {
      const struct brk_offset_topic *t = BRK_MAP_ENTRY(n, struct brk_offset_topic, by_name);
      next = brk_map_next(&g->topics, n);
      struct kp_uuid id = {{0}};
      for (int32_t i = 0; i < t->n && kp_uuid_is_zero(&id); i++)
        if (!brk_image_topic_by_id(img, &t->rows[i].topic_id)) id = t->rows[i].topic_id;
      if (!kp_uuid_is_zero(&id) && brk_coord_unknown_is_deleted(c->at)) brk_offsets_topic_deleted(c, t->name, &id);
    }
  }
}

static void loaded(void *state) {
  struct brk_coordinator *c = state;
  brk_coordinator_loaded(c);
  drop_orphans(c);
  if (c->groups.n) brk_trace(BRK_INFO, "groups_loaded", "partition=%d groups=%u", c->at->partition, c->groups.n);
}

static void stop(void *state) {
  brk_coordinator_stop(state);
}

static void done(void *state) {
  brk_coordinator_done(state);
  free(state);
}

static void topic_deleted(void *state, const struct brk_topic *t) {
  brk_offsets_topic_deleted(state, t->name_str, &t->id);
  brk_modern_topic_deleted(state, t);
}

const struct brk_coord_kind brk_group_kind = {.topic = {"__consumer_offsets", 18},
                                              .name = "groups",
                                              .begin = begin,
                                              .end = free,
                                              .make = make,
                                              .replay = replay,
                                              .loaded = loaded,
                                              .stop = stop,
                                              .free = done,
                                              .topic_deleted = topic_deleted,
                                              .caught_up = drop_orphans};
