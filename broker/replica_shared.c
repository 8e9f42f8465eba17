#include "broker/replica_shared.h"

#include <stdlib.h>

#include "broker/image.h"
#include "broker/journal.h"
#include "broker/leader.h"
#include "broker/partitions.h"
#include "broker/quorum.h"
#include "broker/repair.h"
#include "broker/replica_journal.h"
#include "broker/server.h"
#include "broker/survivor.h"
#include "broker/trace.h"
#include "kproto/assert.h"
#include "kproto/mutant.h"

static const struct raft_params params = {.heartbeat_ms = 250,
                                          .election_ms = 1000,
                                          .quiet_after_ms = 3000,
                                          .quiet_factor = 20,
                                          .inflight_max = 8,
                                          .inflight_bytes_max = 8 << 20,
                                          .uncommitted_bytes_max = 64 << 20};

enum { PEERS_MORE = 8 };

/* ---- opening ---- */

static struct raft_config config_of(const struct log_members *m) {
  struct raft_config c = {.n = m->n, .joint = m->joint};
  for (int32_t i = 0; i < m->n; i++) c.members[i] = (struct raft_member){m->m[i].id, m->m[i].roles};
  return c;
}

static struct log_members members_of(const struct raft_config *c, struct raft_pos at) {
  struct log_members m = {.at = {at.epoch, at.off, at.ctl}, .joint = c->joint, .n = c->n};
  for (int32_t i = 0; i < c->n; i++) m.m[i] = (struct log_member){c->members[i].id, c->members[i].roles};
  return m;
}

/* Where the log ends as a position. The list wins: records of an epoch that it doesn't have were never acknowledged,
 * and go (design: raft.md 1.5, the model's LIST_WINS). */
static enum kp_err settle_end(struct brk_replica *r, const struct log_known *known, struct log_pos *ret,
                              kp_offset *commit) {
  struct log_state st;
  bool beyond;
  log_get_state(r->log, &st);
  if (known->cut_to >= 0) {
    enum kp_err err = log_truncate(r->log, known->cut_to);
    if (err != KP_ERR_NONE) return err;
    r->ctl_lsn = log_journal_cut_done(brk_journal_of(r), r->group);
    log_get_state(r->log, &st);
  }
  *ret = log_known_end(known, st.log_end_offset, &beyond);
  if (beyond) log_journal_truncate(brk_journal_of(r), r->group, *ret);
  if (st.latest_epoch <= ret->epoch) return KP_ERR_NONE;
  kp_epoch epoch;
  kp_offset end;
  log_epoch_end(r->log, ret->epoch, &epoch, &end);
  if (end < st.log_start_offset) end = st.log_start_offset;
  brk_trace(BRK_INFO, "log_cut_at_epoch", "partition=%s-%d from=%lld to=%lld epoch=%d listed=%d", r->topic,
            r->partition, (long long)st.log_end_offset, (long long)end, st.latest_epoch, ret->epoch);
  ret->off = end;
  /* The epoch that goes may begin behind a gap, of a compacted leader: the one before it had ended earlier. */
  if (*commit > known->watermark) *commit = known->watermark;
  return log_truncate(r->log, end);
}

/* Into the journal: the configuration that the record which made the group has. */
static struct raft_config_at first_config(struct brk_replica *r, const struct brk_founding *found) {
  struct log_members m = members_of(&found->config, RAFT_NOWHERE);
  r->ctl_lsn = log_journal_members(brk_journal_of(r), r->group, &m);
  return (struct raft_config_at){RAFT_NOWHERE, found->config};
}

/* What this node had as a single one was its own: such a journal has no configurations. */
static bool was_alone(const struct brk_founding *found, const struct log_known *known) {
  return known->members_n == 0 && found->config.n == 1 && found->config.members[0].id == found->self;
}

static enum kp_err found_known(struct brk_shared *s, const struct brk_founding *found, const struct log_known *known,
                               struct raft_found *f) {
  struct brk_replica *r = s->r;
  struct log_pos end;
  enum kp_err err = settle_end(r, known, &end, &f->commit);
  if (err != KP_ERR_NONE) return err;
  struct raft_entry *e = calloc((size_t)known->list_n + 1, sizeof *e);
  struct raft_config_at *c = calloc((size_t)known->members_n + 1, sizeof *c);
  f->entries = e;
  f->configs = c;
  if (!e || !c) return KP_ERR_NO_MEMORY;
  for (int32_t i = 0; i < known->list_n && known->list[i].off <= end.off; i++) {
    const struct log_entry *l = &known->list[i];
    e[f->entries_n++] = (struct raft_entry){l->epoch, l->ctl, l->off, l->arg, (enum raft_entry_kind)l->kind};
  }
  for (int32_t i = 0; i < known->members_n; i++) {
    struct log_pos at = known->members[i].at;
    c[f->configs_n++] = (struct raft_config_at){{at.epoch, at.off, at.ctl}, config_of(&known->members[i])};
  }
  if (was_alone(found, known)) c[f->configs_n++] = first_config(r, found);
  f->term = known->term;
  f->vote = known->vote;
  f->left = known->left;
  f->base = (struct raft_pos){known->base.epoch, 0, known->base.ctl};
  if (known->base.epoch >= 0) f->base.off = brk_replica_whole_from(r, known->base.off);
  if (known->ctl_lsn > r->ctl_lsn) r->ctl_lsn = known->ctl_lsn;
  return KP_ERR_NONE;
}

/* The record that made the group is everybody's vote in its first term. */
static enum kp_err found_new(struct brk_shared *s, const struct brk_founding *found, struct raft_found *f) {
  struct brk_replica *r = s->r;
  struct log_state st;
  log_get_state(r->log, &st);
  /* The journal never heard of the group: what a killed process left of its records was promised to nobody, and of
   * their epoch there is no entry that others could follow. */
  if (brk_replica_is_young(r) && st.log_end_offset > st.log_start_offset) {
    enum kp_err err = log_truncate(r->log, st.log_start_offset);
    if (err != KP_ERR_NONE) return err;
  }
  f->term = found->appointed ? found->term : -1;
  f->appointed = found->appointed;
  f->base = RAFT_NOWHERE;
  log_journal_trim(brk_journal_of(r), r->group, st.log_start_offset);
  if (found->config.n == 0) return KP_ERR_NONE;
  struct raft_config_at *c = calloc(1, sizeof *c);
  if (!c) return KP_ERR_NO_MEMORY;
  *c = first_config(r, found);
  f->configs = c;
  f->configs_n = 1;
  return KP_ERR_NONE;
}

static void found_free(struct brk_shared *s) {
  union {
    const void *c;
    void *m;
  } entries = {s->found ? s->found->entries : NULL}, configs = {s->found ? s->found->configs : NULL};
  free(entries.m);
  free(configs.m);
  free(s->found);
  s->found = NULL;
}

static enum kp_err give_room(struct brk_replica *r, struct raft_room room) {
  void *block = malloc(raft_room_size(room));
  if (!block) return KP_ERR_NO_MEMORY;
  free(raft_room_give(&r->raft, block, room));
  r->shared->room = block;
  return KP_ERR_NONE;
}

bool brk_shared_grow(struct brk_replica *r) {
  struct raft_room room = raft_room_wanted(&r->raft);
  room.peers += PEERS_MORE;
  return r->shared && give_room(r, room) == KP_ERR_NONE;
}

/* A node's death leaves thousands without a leader. So many of them stand at once, the others one after the other:
 * answers come before anybody's patience ends. The controllers' group never waits. */
enum { ELECTIONS_AT_ONCE = 256, ELECTION_US = 50 };

static bool waits_for_its_turn(struct brk_shared *s) {
  struct brk_shard *sh = s->r->sh;
  int64_t *next_us = &sh->partitions->elections_us,
          rested_us = sh->mono_ms * 1000 - (int64_t)ELECTIONS_AT_ONCE * ELECTION_US;
  bool has_waited = s->queued;
  s->queued = false;
  if (has_waited || s->r->metadata || s->r->raft.state != RAFT_FOLLOWER) return false;
  *next_us = (*next_us > rested_us ? *next_us : rested_us) + ELECTION_US;
  s->queued = *next_us / 1000 > sh->mono_ms;
  if (s->queued) brk_timer_set(sh, &s->due, *next_us / 1000);
  return s->queued;
}

static void due_fires(struct brk_shard *sh, struct brk_timer *t) {
  struct brk_shared *s = KP_CONTAINER(t, struct brk_shared, due);
  if (s->r->doomed) return;
  if (sh->mono_ms < s->r->raft.due_ms) {
    s->queued = false;
    brk_shared_talks(s->r); /* sets it again */
  } else if (!waits_for_its_turn(s)) {
    brk_replica_step(s->r, (struct raft_event){.kind = RAFT_TICK});
  }
}

/* Nodes that lost their power together are back by then, or one of them is gone for good. */
enum { UNSURE_MS = 30000 };

enum kp_err brk_shared_enter(struct brk_replica *r, const struct brk_founding *f, const struct log_known *known,
                             kp_offset high_watermark) {
  struct brk_shared *s = calloc(1, sizeof *s);
  struct raft_found *found = calloc(1, sizeof *found);
  uint64_t random;
  if (!s || !found) {
    free(s);
    free(found);
    return KP_ERR_NO_MEMORY;
  }
  KP_ASSERT(r->group != NULL, "%s-%d: a cluster without a journal", r->topic, r->partition);
  *s = (struct brk_shared){.r = r, .found = found, .due.fire = due_fires, .term = -1, .lost_ms = r->sh->mono_ms};
  r->shared = s;
  brk_replica_settle_files(r, known);
  found->commit = high_watermark;
  enum kp_err err = known ? found_known(s, f, known, found) : found_new(s, f, found);
  struct log_state st;
  log_get_state(r->log, &st);
  found->end = st.log_end_offset;
  found->durable = r->config.page_cache ? st.log_end_offset : st.durable_offset;
  /* A power cut may have taken from this replica what it had acknowledged, and from a majority what it knew to be
   * committed, if all had it in memory only: then the next leader's word counts, as in Kafka. */
  bool forgetful = r->config.page_cache && r->sh->server->forgetful;
  if (forgetful || (r->config.page_cache && !r->sh->server->same_boot)) found->commit = 0;
  if (forgetful && known) found->unsure_ms = UNSURE_MS;
  if (found->commit < st.log_start_offset) found->commit = st.log_start_offset;
  if (found->commit > found->end) found->commit = found->end;
  if (log_journal_durable(brk_journal_of(r), r->ctl_lsn)) r->ctl_lsn = 0;
  found->ctl_pending = r->ctl_lsn != 0;
  brk_random(r->sh, (uint8_t *)&random, sizeof random);
  raft_init(&r->raft, f->self, &params, random);
  struct raft_room room = raft_room_wanted(&r->raft);
  int32_t members = found->configs_n > 0 ? found->configs[found->configs_n - 1].config.n : 0;
  room.peers += members;
  room.entries += 2 * found->entries_n;
  if (err == KP_ERR_NONE) err = give_room(r, room);
  if (err != KP_ERR_NONE) brk_shared_free(r);
  return err;
}

void brk_shared_start(struct brk_replica *r) {
  struct brk_shared *s = r->shared;
  r->high_watermark = s->found->commit;
  brk_replica_step(r, (struct raft_event){.kind = RAFT_START, .found = s->found});
  found_free(s);
  brk_shared_cleaned(r);
  brk_shared_faults(r);
  brk_replica_watermark(r);
  struct log_state st;
  log_get_state(r->log, &st);
  if (st.durable_offset < st.log_end_offset) brk_replica_flush_soon(r);
  /* Whoever leads may have spoken before there was anybody to listen: it hears that there is. */
  if (r->raft.state != RAFT_LEADER) brk_replica_step(r, (struct raft_event){.kind = RAFT_FULL});
}

void brk_shared_cleaned(struct brk_replica *r) {
  if (r->shared && !r->doomed && r->cleaned_upto >= 0)
    brk_replica_step(r, (struct raft_event){.kind = RAFT_CLEANED, .pos.off = r->cleaned_upto});
}

void brk_shared_free(struct brk_replica *r) {
  struct brk_shared *s = r->shared;
  if (!s) return;
  KP_ASSERT(!s->reads.asked && !s->reads.waiting, "%s-%d: reads are never answered", r->topic, r->partition);
  brk_timer_cancel(r->sh, &s->due);
  brk_timer_cancel(r->sh, &s->again);
  brk_timer_cancel(r->sh, &s->leave);
  brk_timer_cancel(r->sh, &s->faults);
  brk_timer_cancel(r->sh, &s->pause);
  brk_timer_cancel(r->sh, &s->paced);
  if (s->talks) {
    struct brk_shared **at = &r->sh->partitions->talks;
    while (*at != s) at = &(*at)->talk_next;
    *at = s->talk_next;
  }
  brk_shared_unstick(s);
  found_free(s);
  brk_install_forget(s, 0);
  brk_install_drop(s);
  kp_buf_done(&s->snapshot);
  free(s->room);
  free(s);
  r->shared = NULL;
}

/* ---- raft's updates ---- */

static void put_vote(struct brk_replica *r) {
  r->ctl_lsn = log_journal_hard_state(brk_journal_of(r), r->group, r->raft.term, r->raft.vote);
}

void brk_shared_before(struct brk_replica *r, const struct raft_event *ev, struct raft_update *up) {
  if (up->flags & RAFT_UPDATE_ROOM) {
    enum kp_err err = give_room(r, raft_room_wanted(&r->raft));
    KP_ASSERT(err == KP_ERR_NONE, "%s-%d: no memory for %d control entries", r->topic, r->partition, r->raft.list.n);
  }
  if (up->flags & RAFT_UPDATE_VOTE) put_vote(r);
  if (up->flags & RAFT_UPDATE_FIRST_CONFIG) {
    struct log_members m;
    r->ctl_lsn = log_journal_members(brk_journal_of(r), r->group, brk_shared_members(r, RAFT_NOWHERE, &m));
  }
  if (up->flags & (RAFT_UPDATE_TRUNCATE | RAFT_UPDATE_INSTALL)) brk_follow_change(r, up);
  if (up->flags & RAFT_UPDATE_RECORDS) brk_follow_take(r, ev->msg, up->append_from);
}

const struct log_members *brk_shared_members(const struct brk_replica *r, struct raft_pos at,
                                             struct log_members *room) {
  const struct raft_config *c = raft_config(&r->raft, NULL);
  if (!c || c->n == 0) return NULL;
  *room = members_of(c, at);
  return room;
}

void brk_shared_ctl_durable(struct brk_replica *r) {
  struct raft_pos last = r->raft.last;
  uint32_t generation = r->raft.generation;
  brk_replica_step(r, (struct raft_event){.kind = RAFT_VOTE_PERSISTED, .term = r->raft.term, .id = r->raft.vote});
  brk_replica_step(r, (struct raft_event){.kind = RAFT_CTL_PERSISTED, .pos = last, .generation = generation});
}

static void remember_commit(struct brk_replica *r);

/* ---- faults ---- */

/* Who reads the log may be in the middle of one of raft's updates: so this waits for the next turn. */
static void faults_fire(struct brk_shard *sh, struct brk_timer *t) {
  (void)sh;
  struct brk_shared *s = KP_CONTAINER(t, struct brk_shared, faults);
  bool faulty = log_faulty(s->r->log);
  if (s->r->doomed || s->faulty == faulty) return;
  s->faulty = faulty;
  s->rewrites++;
  brk_replica_step(s->r, (struct raft_event){.kind = RAFT_PASSIVE, .on = faulty});
}

void brk_shared_faults(struct brk_replica *r) {
  struct brk_shared *s = r->shared;
  if (!s || r->doomed) return;
  bool faulty = log_faulty(r->log);
  if (faulty) brk_repair_soon(r->sh);
  if (s->faulty == faulty) return;
  s->faults.fire = faults_fire;
  brk_timer_set(r->sh, &s->faults, r->sh->mono_ms);
}

/* ---- leaving ---- */

/* Who is taken out may never hear of it. */
enum { LEAVE_LOOK_MS = 100, LEAVE_LOST_MS = 30000 };

static bool member(const struct brk_replica *r) {
  const struct raft_config *c = raft_config(&r->raft, NULL);
  for (int32_t i = 0; c && i < c->n; i++)
    if (c->members[i].id == r->raft.id) return true;
  return false;
}

static void leave_fires(struct brk_shard *sh, struct brk_timer *t) {
  struct brk_shared *s = KP_CONTAINER(t, struct brk_shared, leave);
  struct brk_replica *r = s->r;
  const struct brk_topic *topic = brk_image_topic_by_id(sh->image, &r->topic_id);
  if (r->doomed || !topic || brk_rouse_named(sh, topic, r->partition)) return;
  bool lost = r->raft.leader == 0 && sh->mono_ms - s->lost_ms >= LEAVE_LOST_MS;
  if (member(r) && !lost)
    brk_timer_set(sh, t, sh->mono_ms + LEAVE_LOOK_MS);
  else
    brk_replica_end(r, KP_ERR_NOT_LEADER_OR_FOLLOWER);
}

void brk_shared_leaves(struct brk_replica *r) {
  if (r->doomed) return;
  r->shared->leave.fire = leave_fires;
  brk_timer_set(r->sh, &r->shared->leave, r->sh->mono_ms);
}

/* ---- roles ---- */

int32_t brk_replica_leader(const struct brk_replica *r) {
  if (!r->shared) return r->sh->server->node_id;
  return r->raft.leader ? brk_raft_node(r->raft.leader) : -1;
}

static raft_id replica_on(const struct brk_replica *r, int32_t node) {
  struct raft_peer_info p;
  for (int32_t i = 0; raft_peer_info(&r->raft, i, &p); i++)
    if (brk_raft_node(p.id) == node) return p.id;
  return 0;
}

bool brk_replica_transfer(struct brk_replica *r, int32_t node) {
  raft_id to = node < 0 || !r->shared ? 0 : replica_on(r, node);
  if (!r->shared || r->doomed || (node >= 0 && to == 0)) return false;
  return brk_replica_try(r, (struct raft_event){.kind = RAFT_TRANSFER, .id = to});
}

bool brk_shared_retire(struct brk_replica *r) {
  const struct brk_shared *s = r->shared;
  if (r->raft.state != RAFT_LEADER) return !s->changing && !s->faulty && !log_faulty(r->log) && !r->ctl_lsn;
  if (!brk_replica_transfer(r, -1) && r->appends.next == &r->appends)
    brk_replica_step(r, (struct raft_event){.kind = RAFT_RESIGN});
  return false;
}

bool brk_replica_reassign(struct brk_replica *r, const struct raft_config *want) {
  if (!r->shared || r->doomed || !raft_submit_ready(&r->raft, RAFT_CONFIG)) return false;
  return brk_replica_try(r, (struct raft_event){.kind = RAFT_SUBMIT, .entry = RAFT_CONFIG, .config = want});
}

void brk_partitions_on_role(struct brk_shard *sh, void (*changed)(struct brk_shard *sh, struct brk_replica *r)) {
  struct brk_partitions *ps = sh->partitions;
  int i = 0;
  while (ps->on_role[i]) i++;
  KP_ASSERT(i + 1 < BRK_ROLE_HOOKS, "i=%d", i);
  ps->on_role[i] = changed;
}

/* A term that somebody leads is a leader epoch. */
static void take_epoch(struct brk_replica *r) {
  struct log_state st;
  if (r->raft.leader == 0 || r->raft.term <= r->leader_epoch) return;
  r->leader_epoch = r->raft.term;
  log_get_state(r->log, &st);
  if (r->raft.state != RAFT_LEADER || st.latest_epoch >= r->leader_epoch) return;
  enum kp_err err = log_epoch_begin(r->log, r->leader_epoch);
  if (err != KP_ERR_NONE)
    brk_trace(BRK_WARN, "epoch_not_written", "partition=%s-%d epoch=%d err=%s", r->topic, r->partition, r->leader_epoch,
              kp_err_name(err));
}

/* What became of the appends that wait here the next leader says with its first messages, within two heartbeats. To a
 * node that is cut off nobody says it: its clients are to look for that leader, and not to stand here until their own
 * patience ends. */
enum { FATE_MS = 600 };

static void tell_role(struct brk_replica *r, bool members) {
  struct brk_shared *s = r->shared;
  bool leads = brk_replica_leads(r);
  if (!members && s->leader == r->raft.leader && s->term == r->raft.term && s->leads == leads) return;
  if (r->raft.leader != 0) s->unclean = false;
  if (r->raft.state == RAFT_LEADER && (s->leader != r->raft.id || s->term != r->raft.term)) s->led_ms = r->sh->mono_ms;
  if (r->raft.leader == 0 && s->leader != 0) s->lost_ms = r->sh->mono_ms;
  if (r->raft.state != RAFT_LEADER && s->leader == r->raft.id) brk_replica_hurry(r, r->sh->mono_ms + FATE_MS);
  if (r->raft.state != RAFT_LEADER) brk_install_forget(s, 0);
  s->leader = r->raft.leader;
  s->term = r->raft.term;
  s->leads = leads;
  take_epoch(r);
  if (s->faulty) brk_repair_soon(r->sh);
  brk_trace(BRK_DEBUG, "role", "partition=%s-%d term=%d leader=%d leads=%s", r->topic, r->partition, s->term,
            brk_replica_leader(r), leads ? "true" : "false");
  for (int i = 0; r->sh->partitions->on_role[i] && !r->doomed; i++) r->sh->partitions->on_role[i](r->sh, r);
  if (!r->doomed) brk_replica_wake(r);
}

void brk_shared_after(struct brk_replica *r, const struct raft_event *ev, const struct raft_update *up) {
  struct brk_shared *s = r->shared;
  if (up->flags & RAFT_UPDATE_BROKEN) {
    brk_trace(BRK_ERROR, "log_broken",
              "partition=%s-%d commit=%lld what=\"a leader wants to take back what was committed: some disk has lost "
              "what it had promised; this replica stops\"",
              r->topic, r->partition, (long long)r->raft.commit.off);
    brk_replica_stop(r, KP_ERR_REQUEST_TIMED_OUT);
    return;
  }
  if (up->flags & RAFT_UPDATE_LOG_START) brk_follow_log_start(r, up->log_start);
  if (s->took) {
    s->took = false;
    brk_replica_appended(r, ev->msg, (int64_t)s->records_n);
  }
  if (s->pause_ms > 0) brk_follow_pause(r);
  if (s->too_few && ev->kind == RAFT_RECEIVE) {
    s->too_few = false;
    brk_replica_answer(r);
  }
  tell_role(r, (up->flags & RAFT_UPDATE_CONFIG) != 0);
  if (!s->leads) brk_reads_fail(r);
  if ((up->flags & RAFT_UPDATE_READ) && raft_reads_confirmed(&r->raft)) brk_reads_confirmed(r);
  remember_commit(r);
  if (r->deletes) brk_replica_deletes(r);
  brk_replica_go_on(r);
  brk_replica_ctl_wanted(r);
  brk_shared_talks(r);
}

/* Of an idempotent producer's batches on their way, the first may have been refused here a moment before this replica
 * was elected. The next one would be taken for a beginning, and the first then be out of order for ever: it has to come
 * again, too. */
enum { NEWCOMERS_MS = 5000 };

static bool overtakes(const struct brk_replica *r, const struct brk_append *a) {
  struct kp_batch b;
  if (!a->log.from_client || r->sh->mono_ms - r->shared->led_ms >= NEWCOMERS_MS) return false;
  if (kp_batch_parse(a->log.p, a->log.n, &b) != KP_ERR_NONE || b.producer_id < 0) return false;
  return b.base_sequence > 0 && !log_producer_known(r->log, b.producer_id);
}

/* min.insync.replicas, or all of them where there are fewer (Partition.effectiveMinIsr). */
static int32_t min_isr(const struct brk_replica *r) {
  int32_t all = raft_durable_on(&r->raft, RAFT_NOWHERE), wanted = r->config.min_insync_replicas;
  return wanted < all ? wanted : all;
}

enum kp_err brk_shared_admits(const struct brk_replica *r, const struct brk_append *a) {
  if (r->raft.state != RAFT_LEADER) return KP_ERR_NOT_LEADER_OR_FOLLOWER;
  if (a && overtakes(r, a)) return KP_ERR_NOT_LEADER_OR_FOLLOWER;
  int32_t least = a && a->acks == -1 ? min_isr(r) : 1; /* this one is there */
  if (least > 1 && brk_replica_isr(r, NULL, 0) < least) return KP_ERR_NOT_ENOUGH_REPLICAS;
  return raft_append_ready(&r->raft) ? KP_ERR_NONE : KP_ERR_WOULD_BLOCK;
}

bool brk_shared_enough(const struct brk_replica *r, struct raft_pos at) {
  if (r->raft.state != RAFT_LEADER) return true; /* whoever leads now answers for it */
  bool enough = raft_durable_on(&r->raft, at) >= min_isr(r);
  r->shared->too_few = r->shared->too_few || !enough;
  return enough;
}

enum kp_err brk_shared_late(const struct brk_replica *r) {
  if (KP_MUTANT(32)) return KP_ERR_NOT_LEADER_OR_FOLLOWER;
  if (r->raft.state != RAFT_LEADER || brk_replica_isr(r, NULL, 0) >= min_isr(r)) return KP_ERR_REQUEST_TIMED_OUT;
  return KP_ERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND;
}

/* ---- who keeps up ---- */

/* replica.lag.time.max.ms, halved: what was committed between one and two of them ago has to be there. */
enum { LAG_MS = 15000 };

static void remember_commit(struct brk_replica *r) {
  struct brk_shared *s = r->shared;
  if (r->sh->mono_ms - s->was_ms < LAG_MS) return;
  s->was_ms = r->sh->mono_ms;
  s->was[0] = s->was[1];
  s->was[1] = r->high_watermark;
}

int32_t brk_replica_isr(const struct brk_replica *r, int32_t *ret, int32_t n_max) {
  const struct brk_shared *s = r->shared;
  struct raft_peer_info p;
  int32_t n = 0;
  if (n < n_max) ret[n] = r->sh->server->node_id;
  n++;
  if (!s || r->raft.state != RAFT_LEADER) return n;
  const struct raft_config *config = raft_config(&r->raft, NULL);
  uint8_t voters =
      RAFT_VOTER | (config && config->joint ? RAFT_NEXT : 0); /* who learns to vote is still being filled */
  for (int32_t i = 0; raft_peer_info(&r->raft, i, &p); i++) {
    bool votes = (p.roles & voters) != 0, heard = r->sh->mono_ms - p.heard_ms < (int64_t)2 * LAG_MS;
    /* Whoever has said nothing since this replica leads had no time to: it isn't behind yet. */
    bool behind = p.match.off < s->was[0] && p.heard_ms > s->led_ms;
    if (!votes || p.down || !heard || behind || !brk_disk_is_there(r, p.id)) continue;
    if (n < n_max) ret[n] = brk_raft_node(p.id);
    n++;
  }
  return n;
}
