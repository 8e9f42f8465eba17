/* ShareGroupHeartbeat and ShareGroupDescribe at the coordinator (GroupMetadataManager.shareGroupHeartbeat). Everything
 * that can be refused is refused before the first record. */
#include "kproto/gen/share_group_heartbeat.h"
#include "broker/assignor.h"
#include "broker/image.h"
#include "broker/share_group.h"
#include "broker/trace.h"
#include "kproto/gen/share_group_describe.h"

typedef struct kp_share_group_heartbeat_request request;
typedef struct kp_share_group_heartbeat_response response;

static void fail(struct brk_req *req, enum kp_err err) {
  response *out = req->out;
  out->error_code = kp_err_wire(err);
  out->error_message = out->member_id = KP_STR_NULL;
  out->member_epoch = out->heartbeat_interval_ms = 0;
  out->assignment = NULL;
}

#define WHY(...) kp_arena_printf(&req->arena, __VA_ARGS__)
#define S(s) (int)(s).n, (s).p ? (s).p : ""

/* ---- the group's way ---- */

/* Has everything that can be fetched somebody who does? */
static bool is_assigned(const struct brk_share_group *g) {
  const struct brk_image *img = g->m.group->c->env->sh->image;
  for (int32_t i = 0; i < g->states.begun.n; i++) {
    const struct brk_tp *p = &g->states.begun.p[i];
    const struct brk_topic *t = brk_image_topic_by_id(img, &p->topic);
    bool has = !t || !brk_modern_subscribed(&g->m, t->name_str);
    for (struct brk_map_node *n = brk_map_next(&g->m.members, NULL); n && !has; n = brk_map_next(&g->m.members, n))
      has = brk_tps_find(&BRK_MAP_ENTRY(n, struct brk_modern_member, by_id)->target, &p->topic, p->partition) != NULL;
    if (!has) return false;
  }
  return true;
}

static bool is_homogeneous(const struct brk_share_group *g) {
  for (struct brk_map_node *n = brk_map_next(&g->m.topics, NULL); n; n = brk_map_next(&g->m.topics, n))
    if (BRK_MAP_ENTRY(n, struct brk_subscribed, by_name)->by_names != (int32_t)g->m.members.n) return false;
  return true;
}

static void assign(struct brk_share_group *g, struct brk_coord_write *w) {
  struct brk_share_assign all = {.begun = &g->states.begun};
  struct brk_assign *a = &all.a;
  brk_assign_init(a, g->m.group->c->env->sh->image, (int32_t)g->m.members.n, is_homogeneous(g));
  for (struct brk_map_node *n = brk_map_next(&g->m.members, NULL); n; n = brk_map_next(&g->m.members, n)) {
    const struct brk_modern_member *m = BRK_MAP_ENTRY(n, struct brk_modern_member, by_id);
    brk_assign_add(a, m->id, KP_STR_NULL, &m->topics, NULL, &m->target);
  }
  brk_assign_run(a, &brk_assignor_simple);
  for (int32_t i = 0; i < a->members_n; i++)
    if (!brk_tps_equal(&a->members[i].target, a->members[i].old))
      brk_share_put_target(g, w, a->members[i].id, &a->members[i].target);
  brk_share_put_target_epoch(g, w, g->m.epoch);
  brk_assign_done(a);
}

static void raise_epoch(struct brk_share_group *g, struct brk_coord_write *w, bool changed) {
  if (!changed && !g->assigned && g->m.assignment_epoch >= g->m.epoch) {
    g->assigned = is_assigned(g);
    changed = !g->assigned;
  }
  bool moved = brk_modern_metadata_moved(&g->m);
  if (changed || (moved && brk_modern_metadata_hash(&g->m) != g->m.metadata_hash))
    brk_share_put_epoch(g, w, g->m.epoch + 1);
  if (g->m.assignment_epoch < g->m.epoch &&
      brk_modern_may_assign(&g->m, brk_modern_config(&g->m, "group.share.assignment.interval.ms")))
    assign(g, w);
}

/* Nothing has to be given up first: a member has what it is meant to have (ShareGroupAssignmentBuilder). */
static void reconcile(struct brk_share_group *g, struct brk_coord_write *w, const struct brk_modern_member *m,
                      bool subscription) {
  const struct brk_image *img = g->m.group->c->env->sh->image;
  struct brk_tps now = {0};
  if (m->epoch == g->m.assignment_epoch && !subscription) return;
  for (int32_t i = 0; i < m->target.n; i++) {
    const struct brk_topic *t = brk_image_topic_by_id(img, &m->target.p[i].topic);
    if (t && brk_names_has(&m->topics, t->name_str)) brk_tps_add(&now, &t->id, m->target.p[i].partition, 0);
  }
  if (m->epoch != g->m.assignment_epoch || !brk_tps_equal(&now, &m->assigned))
    brk_share_put_current(g, w, m, g->m.assignment_epoch, &now);
  brk_tps_free(&now);
}

/* ---- a heartbeat ---- */

static enum kp_err check_epoch(const struct brk_modern_member *m, struct brk_req *req, struct kp_str *ret_why) {
  int32_t epoch = ((const request *)req->in)->member_epoch;
  if (epoch <= 0 || epoch == m->epoch || (epoch < m->epoch && epoch == m->previous_epoch)) return KP_ERR_NONE;
  *ret_why =
      epoch > m->epoch
          ? WHY("The share group member has a greater member epoch (%d) than the one known by the group coordinator "
                "(%d). The member must abandon all its partitions and rejoin.",
                epoch, m->epoch)
          : WHY("The share group member has a smaller member epoch (%d) than the one known by the group coordinator "
                "(%d), and it does not match the previous member epoch (%d). The member must abandon all its "
                "partitions and rejoin.",
                epoch, m->epoch, m->previous_epoch);
  return KP_ERR_FENCED_MEMBER_EPOCH;
}

static enum kp_err check(const struct brk_coordinator *c, const struct brk_share_group *g, bool other,
                         struct brk_req *req, struct kp_str *ret_why) {
  const request *in = req->in;
  const struct brk_shard *sh = c->env->sh;
  int64_t most = brk_broker_int(sh->server->config, sh->image, sh->server->node_id, "group.share.max.size");
  const struct brk_modern_member *m = g ? brk_modern_member(&g->m, in->member_id) : NULL;
  if (other) {
    *ret_why = WHY("Group %.*s is not a share group.", S(in->group_id));
    return KP_ERR_GROUP_ID_NOT_FOUND;
  }
  if (!g && in->member_epoch != 0) {
    *ret_why = in->member_epoch == BRK_EPOCH_LEAVE ? WHY("Group %.*s not found.", S(in->group_id))
                                                   : WHY("Share group %.*s not found.", S(in->group_id));
    return KP_ERR_GROUP_ID_NOT_FOUND;
  }
  if (g && !m && in->member_epoch >= 0 && g->m.members.n >= most) {
    *ret_why = WHY("The share group has reached its maximum capacity of %lld members.", (long long)most);
    return KP_ERR_GROUP_MAX_SIZE_REACHED;
  }
  if (m) return check_epoch(m, req, ret_why);
  if (in->member_epoch == 0) return KP_ERR_NONE;
  *ret_why = WHY("Member %.*s is not a member of group %.*s.", S(in->member_id), S(in->group_id));
  return KP_ERR_UNKNOWN_MEMBER_ID;
}

static bool answer_assignment(struct brk_req *req, const struct brk_tps *s) {
  response *out = req->out;
  struct kp_share_group_heartbeat_response_assignment *a = kp_arena_alloc(&req->arena, sizeof *a);
  int32_t *partitions = kp_arena_alloc(&req->arena, ((size_t)s->n + 1) * sizeof *partitions);
  if (!a || !partitions) return false;
  a->topic_partitions = KP_NEW(&req->arena, kp_share_group_heartbeat_response_topic_partitions, brk_tps_topics_n(s));
  if (!a->topic_partitions) return false;
  brk_tps_partitions(s, partitions);
  for (int32_t i = 0, end; i < s->n; i = end) {
    end = brk_tps_topic_end(s, i);
    a->topic_partitions[a->topic_partitions_n++] =
        (struct kp_share_group_heartbeat_response_topic_partitions){s->p[i].topic, &partitions[i], end - i};
  }
  out->assignment = a;
  return true;
}

static void heartbeat(struct brk_share_group *g, struct brk_req *req) {
  const request *in = req->in;
  response *out = req->out;
  struct brk_coord_write *w = brk_group_write_new(g->m.group->c);
  struct brk_share_says says = {.member_id = in->member_id,
                                .rack_id = in->rack_id,
                                .client_id = req->client_id,
                                .client_host = WHY("/%s", req->peer_host ? req->peer_host : ""),
                                .topics_n = in->subscribed_topic_names_n,
                                .topics = in->subscribed_topic_names};
  bool topics = brk_share_put_member(g, w, &says);
  raise_epoch(g, w, topics);
  struct brk_modern_member *m = brk_modern_member(&g->m, in->member_id);
  struct brk_tps had = {0}, missing = {0};
  brk_tps_copy(&had, &m->assigned);
  reconcile(g, w, m, topics);
  brk_modern_touch(m, brk_modern_config(&g->m, "group.share.session.timeout.ms"));
  out->member_id = kp_arena_str(&req->arena, m->id);
  out->member_epoch = m->epoch;
  out->heartbeat_interval_ms = brk_modern_beat_ms(&g->m, "group.share.heartbeat.interval.ms", false);
  bool full = in->member_epoch == 0 || in->subscribed_topic_names_n >= 0 || !brk_tps_equal(&had, &m->assigned);
  if (full && !answer_assignment(req, &m->assigned)) fail(req, KP_ERR_COORDINATOR_NOT_AVAILABLE);
  brk_tps_free(&had);
  /* New topics and partitions: a later heartbeat has them, as in Kafka. So members that start together share what is
   * there, and the first one doesn't take it all. */
  brk_share_missing(g, g->m.group->c, m->topics.n, m->topics.names, &missing);
  brk_modern_answer_after(w, req, fail);
  if (missing.n > 0) brk_share_begin(g->m.group->c, g->m.group->id, &missing, NULL, NULL, NULL);
  brk_tps_free(&missing);
}

static void drop(struct brk_share_group *g, struct brk_coord_write *w, struct kp_str member_id) {
  brk_share_drop_member(g, w, member_id);
  brk_share_put_epoch(g, w, g->m.epoch + 1);
}

void brk_share_group_heartbeat(struct brk_coordinator *c, struct brk_req *req) {
  const request *in = req->in;
  response *out = req->out;
  struct kp_str why = KP_STR_NULL;
  bool other;
  struct brk_share_group *g = brk_share_group_find(c, in->group_id, &other);
  enum kp_err err = check(c, g, other, req, &why);
  if (err) {
    fail(req, err);
    out->error_message = why;
    brk_coordinator_answer(c, req);
  } else if (in->member_epoch < 0) {
    struct brk_coord_write *w = brk_group_write_new(c);
    out->member_id = in->member_id;
    out->member_epoch = in->member_epoch;
    drop(g, w, in->member_id);
    brk_modern_answer_after(w, req, fail);
  } else {
    heartbeat(g ? g : brk_share_group_of(brk_modern_find_or_make(c, in->group_id, &brk_share_group_kind)), req);
  }
}

/* ---- sessions ---- */

void brk_share_group_expired(struct brk_modern_member *m) {
  struct brk_share_group *g = brk_share_group_of(m->modern);
  struct kp_str group = g->m.group->id;
  brk_trace(BRK_INFO, "group_member_fenced", "group=\"%.*s\" member=\"%.*s\" why=\"%s\"", S(group), S(m->id),
            "no heartbeat within the session timeout");
  struct brk_coord_write *w = brk_group_write_new(g->m.group->c);
  drop(g, w, m->id);
  brk_modern_submit(w);
}

void brk_share_group_loaded(struct brk_modern *m) {
  int64_t session_ms = brk_modern_config(m, "group.share.session.timeout.ms");
  for (struct brk_map_node *n = brk_map_next(&m->members, NULL); n; n = brk_map_next(&m->members, n))
    brk_modern_touch(BRK_MAP_ENTRY(n, struct brk_modern_member, by_id), session_ms);
}

/* ---- ShareGroupDescribe ---- */

static bool describe_member(const struct brk_modern_member *m, struct kp_arena *arena,
                            struct kp_share_group_describe_response_member *out) {
  const struct brk_image *img = m->modern->group->c->env->sh->image;
  const struct brk_tps *s = &m->assigned;
  int32_t *partitions = kp_arena_alloc(arena, ((size_t)s->n + 1) * sizeof *partitions);
  out->member_id = kp_arena_str(arena, m->id);
  out->rack_id = m->rack_id.n < 0 ? KP_STR_NULL : kp_arena_str(arena, m->rack_id);
  out->member_epoch = m->epoch;
  out->client_id = kp_arena_str(arena, m->client_id);
  out->client_host = kp_arena_str(arena, m->client_host);
  out->subscribed_topic_names = kp_arena_alloc(arena, ((size_t)m->topics.n + 1) * sizeof(struct kp_str));
  out->assignment.topic_partitions =
      KP_NEW(arena, kp_share_group_describe_response_topic_partitions, brk_tps_topics_n(s));
  if (!partitions || !out->subscribed_topic_names || !out->assignment.topic_partitions || out->member_id.n < 0 ||
      out->client_id.n < 0 || out->client_host.n < 0)
    return false;
  for (int32_t i = 0; i < m->topics.n; i++)
    out->subscribed_topic_names[out->subscribed_topic_names_n++] = kp_arena_str(arena, m->topics.names[i]);
  brk_tps_partitions(s, partitions);
  for (int32_t i = 0, end; i < s->n; i = end) {
    end = brk_tps_topic_end(s, i);
    const struct brk_topic *t = brk_image_topic_by_id(img, &s->p[i].topic);
    if (!t) continue;
    out->assignment.topic_partitions[out->assignment.topic_partitions_n++] =
        (struct kp_share_group_describe_response_topic_partitions){s->p[i].topic, kp_arena_str(arena, t->name_str),
                                                                   &partitions[i], end - i};
  }
  return true;
}

void brk_share_group_describe(struct brk_coordinator *c, struct kp_str group_id, struct kp_arena *arena,
                              struct kp_share_group_describe_response_described_group *out) {
  bool other;
  struct brk_share_group *g = brk_share_group_find(c, group_id, &other);
  out->group_id = group_id;
  if (!g) {
    out->error_code = kp_err_wire(KP_ERR_GROUP_ID_NOT_FOUND);
    out->error_message = other ? kp_arena_printf(arena, "Group %.*s is not a share group.", S(group_id))
                               : kp_arena_printf(arena, "Group %.*s not found.", S(group_id));
    return;
  }
  out->group_state = kp_str_of(brk_share_group_kind.state(&g->m));
  out->group_epoch = g->m.epoch;
  out->assignment_epoch = g->m.assignment_epoch;
  out->assignor_name = brk_assignor_simple.name;
  out->members = KP_NEW(arena, kp_share_group_describe_response_member, (int32_t)g->m.members.n);
  bool ok = out->members != NULL;
  for (struct brk_map_node *n = brk_map_next(&g->m.members, NULL); n && ok; n = brk_map_next(&g->m.members, n))
    ok = describe_member(BRK_MAP_ENTRY(n, struct brk_modern_member, by_id), arena, &out->members[out->members_n++]);
  if (ok) return;
  out->members_n = 0;
  out->error_code = kp_err_wire(KP_ERR_COORDINATOR_NOT_AVAILABLE);
}
