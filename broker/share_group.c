/* State of share groups: what their records make of it. */
#include "broker/share_group.h"

#include "kproto/gen/group_records.h"

struct brk_share_group *brk_share_group_find(const struct brk_coordinator *c, struct kp_str id, bool *ret_other) {
  struct brk_modern *m = brk_modern_find(c, id, &brk_share_group_kind, ret_other);
  if (!m && brk_group_find(c, id)) *ret_other = true; /* offsets alone are a consumer group's */
  return m ? brk_share_group_of(m) : NULL;
}

void brk_share_states_free(struct brk_share_states *s) {
  brk_tps_free(&s->beginning);
  brk_tps_free(&s->begun);
  brk_tps_free(&s->ending);
}

void brk_share_states_copy(struct brk_share_states *to, const struct brk_share_states *from) {
  brk_tps_copy(&to->beginning, &from->beginning);
  brk_tps_copy(&to->begun, &from->begun);
  brk_tps_copy(&to->ending, &from->ending);
}

/* ---- records ---- */

static void set_str(struct kp_str *s, struct kp_str to) {
  struct kp_str now = brk_str_dup(to);
  brk_str_free(s);
  *s = now;
}

static void apply_group(struct brk_modern *m, const void *key, const void *value) {
  (void)key;
  const struct kp_share_group_metadata_value *v = value;
  if (!v) return; /* the frame ends it */
  m->epoch = v->epoch;
  m->metadata_hash = v->metadata_hash;
}

static void apply_member(struct brk_modern *m, const void *key, const void *value) {
  const struct kp_share_group_member_metadata_key *k = key;
  const struct kp_share_group_member_metadata_value *v = value;
  struct brk_modern_member *member =
      v ? brk_modern_member_find_or_make(m, k->member_id) : brk_modern_member(m, k->member_id);
  brk_share_group_of(m)->assigned = false;
  if (!v && member) brk_modern_member_remove(member);
  if (!v) return;
  set_str(&member->rack_id, v->rack_id);
  set_str(&member->client_id, v->client_id);
  set_str(&member->client_host, v->client_host);
  brk_modern_subscribe(member, v->subscribed_topic_names_n, v->subscribed_topic_names);
}

static void apply_target_epoch(struct brk_modern *m, const void *key, const void *value) {
  (void)key;
  const struct kp_share_group_target_assignment_metadata_value *v = value;
  m->assignment_epoch = v ? v->assignment_epoch : -1;
  m->assignment_ms = v ? v->assignment_timestamp : 0;
}

static void apply_target(struct brk_modern *m, const void *key, const void *value) {
  const struct kp_share_group_target_assignment_member_key *k = key;
  const struct kp_share_group_target_assignment_member_value *v = value;
  struct brk_modern_member *member =
      v ? brk_modern_member_find_or_make(m, k->member_id) : brk_modern_member(m, k->member_id);
  if (!member) return;
  member->target.n = 0;
  for (int32_t i = 0; v && i < v->topic_partitions_n; i++)
    for (int32_t p = 0; p < v->topic_partitions[i].partitions_n; p++)
      brk_tps_add(&member->target, &v->topic_partitions[i].topic_id, v->topic_partitions[i].partitions[p], 0);
}

static void apply_current(struct brk_modern *m, const void *key, const void *value) {
  const struct kp_share_group_current_member_assignment_key *k = key;
  const struct kp_share_group_current_member_assignment_value *v = value;
  struct brk_modern_member *member =
      v ? brk_modern_member_find_or_make(m, k->member_id) : brk_modern_member(m, k->member_id);
  if (!member) return;
  member->epoch = v ? v->member_epoch : BRK_EPOCH_LEAVE;
  member->previous_epoch = v ? v->previous_member_epoch : BRK_EPOCH_LEAVE;
  member->assigned.n = 0;
  for (int32_t i = 0; v && i < v->assigned_partitions_n; i++)
    for (int32_t p = 0; p < v->assigned_partitions[i].partitions_n; p++)
      brk_tps_add(&member->assigned, &v->assigned_partitions[i].topic_id, v->assigned_partitions[i].partitions[p], 0);
}

static void load_tps(struct brk_tps *s, int32_t n,
                     const struct kp_share_group_state_partition_metadata_value_topic_partitions_info *rows) {
  s->n = 0;
  for (int32_t i = 0; i < n; i++)
    for (int32_t p = 0; p < rows[i].partitions_n; p++) brk_tps_add(s, &rows[i].topic_id, rows[i].partitions[p], 0);
}

static void apply_states(struct brk_modern *m, const void *key, const void *value) {
  (void)key;
  const struct kp_share_group_state_partition_metadata_value *v = value;
  struct brk_share_group *g = brk_share_group_of(m);
  load_tps(&g->states.beginning, v ? v->initializing_topics_n : 0, v ? v->initializing_topics : NULL);
  load_tps(&g->states.begun, v ? v->initialized_topics_n : 0, v ? v->initialized_topics : NULL);
  g->states.ending.n = 0;
  for (int32_t i = 0; v && i < v->deleting_topics_n; i++)
    brk_tps_add(&g->states.ending, &v->deleting_topics[i].topic_id, 0, 0);
  g->states_ms = m->group->c->env->sh->mono_ms;
  g->assigned = false;
}

static void free_group(struct brk_modern *m) {
  brk_share_states_free(&brk_share_group_of(m)->states);
}

/* ---- what others ask ---- */

static const char *state_name(const struct brk_modern *m) {
  return m->members.n > 0 ? "Stable" : "Empty";
}

/* Its positions are the share coordinator's: there is nothing to commit. */
static enum kp_err check_commit(const struct brk_modern *m, const struct brk_committer *who,
                                const struct kp_uuid *topic, int32_t partition) {
  (void)m, (void)who, (void)topic, (void)partition;
  return KP_ERR_GROUP_ID_NOT_FOUND;
}

static const struct brk_modern_record records[] = {
    BRK_MODERN_RECORD(BRK_REC_SHARE_MEMBER, share_group_member_metadata, apply_member),
    BRK_MODERN_RECORD(BRK_REC_SHARE_GROUP, share_group_metadata, apply_group),
    BRK_MODERN_RECORD(BRK_REC_SHARE_TARGET_EPOCH, share_group_target_assignment_metadata, apply_target_epoch),
    BRK_MODERN_RECORD(BRK_REC_SHARE_TARGET, share_group_target_assignment_member, apply_target),
    BRK_MODERN_RECORD(BRK_REC_SHARE_CURRENT, share_group_current_member_assignment, apply_current),
    BRK_MODERN_RECORD(BRK_REC_SHARE_STATES, share_group_state_partition_metadata, apply_states),
};

const struct brk_modern_kind brk_share_group_kind = {
    .type = {"share", 5},
    .protocol_type = {"share", 5},
    .records_n = sizeof records / sizeof records[0],
    .records = records,
    .group_record = BRK_REC_SHARE_GROUP,
    .size = sizeof(struct brk_share_group),
    .member_size = sizeof(struct brk_modern_member),
    .free = free_group,
    .loaded = brk_share_group_loaded,
    .expired = brk_share_group_expired,
    .state = state_name,
    .topic_deleted = brk_share_topic_deleted,
    .put_end = brk_share_put_end,
    .check_commit = check_commit,
};
