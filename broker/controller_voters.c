#include "broker/controller_voters.h"

#include <stdio.h>

#include "broker/adopt.h"
#include "broker/controller_int.h"
#include "broker/membership.h"
#include "broker/neighbor.h"
#include "broker/trace.h"
#include "kproto/gen/control_records.h"
#include "kproto/gen/metadata_records.h"

enum { GONE_MS = 3000 };

/* The record as structs; more: room for so many others. n 0: there is none. */
static struct kp_voters_record read_voters(const struct brk_controller *c, struct kp_arena *a, int32_t more) {
  struct kp_voters_record v;
  const struct kp_buf *b = &c->log.voters;
  kp_init(&kp_voters_record_desc, &v);
  if (b->n == 0 || kp_decode(&kp_voters_record_desc, 0, b->p, b->n, a, &v, NULL) != KP_ERR_NONE) v.voters_n = 0;
  struct kp_voters_record_voter *rows = kp_arena_alloc(a, (size_t)(v.voters_n + more) * sizeof *rows);
  if (!rows) v.voters_n = 0;
  if (v.voters_n > 0) memcpy(rows, v.voters, (size_t)v.voters_n * sizeof *rows);
  v.voters = rows;
  return v;
}

static struct kp_voters_record_voter *find(struct kp_voters_record *v, int32_t node) {
  for (int32_t i = 0; i < v->voters_n; i++)
    if (v->voters[i].voter_id == node) return &v->voters[i];
  return NULL;
}

/* ---- what the log says ---- */

void brk_voters_tell(struct brk_controller *c) {
  struct brk_controller_at now[BRK_QUORUM_MAX], said[BRK_QUORUM_MAX] = {0};
  struct kp_arena a;
  kp_arena_init(&a, 0);
  struct kp_voters_record v = read_voters(c, &a, 0);
  int32_t now_n = brk_quorum_voters(c->server, now), n = 0;
  bool same = v.voters_n == now_n;
  for (int32_t i = 0; i < v.voters_n && n < BRK_QUORUM_MAX; i++, n++) {
    const struct kp_voters_record_voter *r = &v.voters[i];
    said[n] = (struct brk_controller_at){.node_id = r->voter_id, .directory_id = r->voter_directory_id};
    if (r->endpoints_n > 0) {
      snprintf(said[n].host, sizeof said[n].host, "%.*s", r->endpoints[0].host.n, r->endpoints[0].host.p);
      said[n].port = r->endpoints[0].port;
    }
    same = same && now[i].node_id == said[i].node_id && kp_uuid_eq(&now[i].directory_id, &said[i].directory_id);
  }
  if (n > 0 && !same) brk_quorum_set(c->server, said, n);
  kp_arena_done(&a);
}

/* ---- a change ---- */

static void finish(struct brk_controller *c, enum kp_err err) {
  struct brk_voters_change *v = c->voters.change;
  c->voters.change = NULL;
  if (v) v->done(v, err);
}

/* The record into the log; it counts when it is committed. */
static enum kp_err append(struct brk_controller *c, const struct kp_voters_record *v) {
  struct brk_records r = {0};
  enum kp_err err = brk_records_add_control(&r, BRK_CONTROL_KRAFT_VOTERS, &kp_voters_record_desc, v);
  if (err == KP_ERR_NONE) err = brk_controller_append(c, &r, true);
  if (err != KP_ERR_NONE) {
    brk_records_done(&r);
    return err == KP_ERR_NOT_LEADER_OR_FOLLOWER ? KP_ERR_NOT_CONTROLLER : KP_ERR_KAFKA_STORAGE_ERROR;
  }
  c->voters.record = r;
  c->voters.end = brk_metadata_log_end(&c->log);
  return KP_ERR_NONE;
}

static enum kp_err plan(struct brk_controller *c, const struct brk_voters_change *ch, struct kp_voters_record *v) {
  struct kp_voters_record_voter *old = find(v, ch->voter.node_id);
  if (ch->add && old) return KP_ERR_DUPLICATE_VOTER;
  if (!ch->add) {
    if (!old || !kp_uuid_eq(&old->voter_directory_id, &ch->voter.directory_id) || v->voters_n == 1)
      return KP_ERR_VOTER_NOT_FOUND;
    *old = v->voters[--v->voters_n];
    return append(c, v);
  }
  struct kp_voters_record_endpoint e = {KP_STR_LIT("CONTROLLER"), kp_str_of(ch->voter.host), ch->voter.port};
  v->voters[v->voters_n++] = (struct kp_voters_record_voter){.voter_id = ch->voter.node_id,
                                                             .voter_directory_id = ch->voter.directory_id,
                                                             .endpoints = &e,
                                                             .endpoints_n = 1,
                                                             .k_raft_version_feature = {0, 1}};
  return append(c, v);
}

void brk_controller_change_voters(struct brk_controller *c, struct brk_voters_change *v) {
  struct kp_arena a;
  if (!c->active || c->voters.change || c->voters.end > 0) {
    v->done(v, c->active ? KP_ERR_REQUEST_TIMED_OUT : KP_ERR_NOT_CONTROLLER);
    return;
  }
  kp_arena_init(&a, 0);
  struct kp_voters_record now = read_voters(c, &a, 1);
  enum kp_err err = now.voters_n > 0 ? plan(c, v, &now) : KP_ERR_KAFKA_STORAGE_ERROR;
  kp_arena_done(&a);
  c->voters.change = v;
  if (err != KP_ERR_NONE || v->soon) finish(c, err);
}

/* ---- the group follows ---- */

/* Lately. (That a node is there says nothing of which of its replicas is.) */
static bool is_heard(const struct brk_replica *r, raft_id id) {
  struct raft_peer_info p;
  for (int32_t i = 0; raft_peer_info(&r->raft, i, &p); i++)
    if (p.id == id) return r->sh->mono_ms - p.heard_ms < GONE_MS;
  return id == r->raft.id;
}

/* A voter's node is there with another directory, and the replica that it had is not. */
static void look_for_new_disks(struct brk_controller *c, struct kp_voters_record *v) {
  for (const struct brk_watched *w = c->watched; w; w = w->next) {
    struct kp_voters_record_voter *old = find(v, brk_raft_node(w->id));
    struct kp_uuid directory, incarnation;
    if (!w->up || !old || brk_raft_id(old->voter_id, &old->voter_directory_id) == w->id) continue;
    if (is_heard(c->replica, brk_raft_id(old->voter_id, &old->voter_directory_id))) continue;
    if (!brk_neighbor_ids(c->server, old->voter_id, &directory, &incarnation)) continue;
    brk_trace(BRK_INFO, "voter_replaced", "node=%d why=\"it is there with another directory\"", old->voter_id);
    old->voter_directory_id = directory;
    (void)append(c, v); /* else the next look */
    return;
  }
}

/* controller.quorum.voters names a controller that is there and never voted: a single node grows, or the list did. One
 * that did vote is registered as a controller: it was taken out on purpose. */
static void look_for_named(struct brk_controller *c, struct kp_voters_record *v) {
  struct brk_controller_at named[BRK_QUORUM_MAX];
  int32_t n = brk_quorum_named(c->server, named);
  for (const struct brk_watched *w = c->watched; w && v->voters_n < BRK_QUORUM_MAX; w = w->next) {
    struct brk_voters_change add = {.add = true, .voter = {.node_id = brk_raft_node(w->id)}};
    struct kp_uuid incarnation;
    if (!w->up || find(v, add.voter.node_id) || brk_image_controller(c->log.image, add.voter.node_id)) continue;
    for (int32_t i = 0; i < n; i++) {
      if (named[i].node_id != add.voter.node_id) continue;
      add.voter = named[i];
      if (!brk_neighbor_ids(c->server, named[i].node_id, &add.voter.directory_id, &incarnation)) break;
      brk_trace(BRK_INFO, "voter_added", "node=%d why=\"controller.quorum.voters names it\"", named[i].node_id);
      (void)plan(c, &add, v); /* else the next look */
      return;
    }
  }
}

/* ---- registrations: where voters are, for those who ask (DescribeCluster, DescribeQuorum) ---- */

static bool is_registered(const struct brk_image *img, const struct kp_voters_record_voter *v) {
  const struct brk_node *n = brk_image_controller(img, v->voter_id);
  if (!n || n->endpoints_n != v->endpoints_n) return n != NULL && v->endpoints_n == 0;
  for (int32_t i = 0; i < n->endpoints_n; i++)
    if (n->endpoints[i].port != v->endpoints[i].port || !kp_str_eq(n->endpoints[i].host, v->endpoints[i].host))
      return false;
  return true;
}

/* false: this node has not met it yet. */
static bool incarnation_of(const struct brk_controller *c, int32_t node, struct kp_uuid *ret) {
  struct kp_uuid directory;
  *ret = c->member.incarnation;
  return node == c->server->node_id || brk_neighbor_ids(c->server, node, &directory, ret);
}

static void add_controller(struct brk_controller *c, struct brk_change *ch, const struct kp_voters_record_voter *v) {
  struct kp_register_controller_record_controller_endpoint at[BRK_LISTENERS_MAX];
  struct brk_node_feature features[BRK_FEATURES_MAX];
  struct kp_register_controller_record r;
  kp_init(&kp_register_controller_record_desc, &r);
  r.controller_id = v->voter_id;
  r.features = (void *)features;
  r.features_n = brk_features_supported(features);
  r.end_points = at;
  for (int32_t i = 0; i < v->endpoints_n && i < BRK_LISTENERS_MAX; i++)
    at[r.end_points_n++] = (struct kp_register_controller_record_controller_endpoint){
        v->endpoints[i].name, v->endpoints[i].host, v->endpoints[i].port, 0};
  if (!incarnation_of(c, v->voter_id, &r.incarnation_id)) return;
  brk_change_add(ch, &kp_register_controller_record_desc, 0, &r);
}

static void register_plan(struct brk_controller *c, const struct brk_image *img, struct brk_change *ch) {
  struct kp_arena a;
  kp_arena_init(&a, 0);
  struct kp_voters_record v = read_voters(c, &a, 0);
  for (int32_t i = 0; i < v.voters_n && c->active; i++)
    if (!is_registered(img, &v.voters[i])) add_controller(c, ch, &v.voters[i]);
  kp_arena_done(&a);
}

static void register_done(struct brk_change *ch, enum kp_err err) {
  struct brk_controller *c = ch->arg;
  if (err != KP_ERR_NONE) c->voters.register_ms = brk_shard0(c)->mono_ms + 1; /* not in the look that follows at once */
  c->voters.registering = false;
}

static void look_for_registrations(struct brk_controller *c, const struct kp_voters_record *v) {
  struct kp_uuid met;
  bool lacks = false; /* one that could be registered: a change that does nothing would bring us back here, for ever */
  for (int32_t i = 0; i < v->voters_n; i++)
    lacks = lacks || (!is_registered(c->log.image, &v->voters[i]) && incarnation_of(c, v->voters[i].voter_id, &met));
  if (!lacks || c->voters.registering || brk_shard0(c)->mono_ms < c->voters.register_ms) return;
  c->voters.registering = true;
  c->voters.registers = (struct brk_change){.plan = register_plan, .done = register_done, .arg = c};
  brk_controller_submit(brk_shard_controller(c->server), &c->voters.registers);
}

void brk_voters_look(struct brk_controller *c) {
  struct brk_voters *vs = &c->voters;
  raft_id ids[BRK_QUORUM_MAX];
  struct kp_arena a;
  if (!c->active || c->failed || (vs->end > 0 && c->replica->high_watermark < vs->end)) return;
  if (vs->end > 0) {
    brk_metadata_log_note(&c->log, &vs->record);
    brk_records_done(&vs->record);
    vs->end = 0;
    brk_voters_tell(c);
  }
  kp_arena_init(&a, 0);
  struct kp_voters_record v = read_voters(c, &a, 1);
  int32_t n = v.voters_n < BRK_QUORUM_MAX ? v.voters_n : BRK_QUORUM_MAX;
  for (int32_t i = 0; i < n; i++) ids[i] = brk_raft_id(v.voters[i].voter_id, &v.voters[i].voter_directory_id);
  bool follows = brk_members_follow(c->replica, ids, n);
  if (follows && c->active && vs->end == 0) look_for_new_disks(c, &v);
  if (follows && c->active && vs->end == 0 && v.voters_n > 0) look_for_named(c, &v);
  if (c->active && !c->beginning) look_for_registrations(c, &v);
  kp_arena_done(&a);
  if (follows && vs->change && !vs->change->add) c->watched_term = -1; /* it follows from now on: it must be told */
  if (follows) finish(c, KP_ERR_NONE);
}

void brk_voters_end(struct brk_controller *c) {
  brk_records_done(&c->voters.record);
  c->voters.end = 0;
  finish(c, KP_ERR_NOT_CONTROLLER);
}
