/* Events in, updates out; roles; what of the log is on disk. */
#include "raft/raft.h"

#include <string.h>

#include "raft/raft_int.h"

void raft_init(struct raft *r, raft_id id, const struct raft_params *params, uint64_t random) {
  *r = (struct raft){
      .id = id, .state = RAFT_FOLLOWER, .term = -1, .due_ms = INT64_MAX, .params = params, .random = random};
  r->last = r->durable = r->commit = r->ctl_durable = r->list.base = RAFT_NOWHERE;
}

static void check(const struct raft *r) {
  RAFT_ASSERT(raft_pos_cmp(r->durable, r->last) <= 0, "durable=%d/%lld/%u last=%d/%lld/%u", r->durable.epoch,
              (long long)r->durable.off, r->durable.ctl, r->last.epoch, (long long)r->last.off, r->last.ctl);
  RAFT_ASSERT(raft_pos_cmp(r->commit, r->last) <= 0, "commit=%d/%lld/%u last=%d/%lld/%u", r->commit.epoch,
              (long long)r->commit.off, r->commit.ctl, r->last.epoch, (long long)r->last.off, r->last.ctl);
  RAFT_ASSERT(r->last.epoch <= r->term, "last=%d/%lld/%u term=%d", r->last.epoch, (long long)r->last.off, r->last.ctl,
              r->term);
}

/* ---- the disk ---- */

static bool ctl_on_disk(const struct raft *r, struct raft_pos section) {
  section.off = r->ctl_durable.off;
  return raft_pos_cmp(section, r->ctl_durable) <= 0;
}

/* A control entry is durable with all data before it, and data behind it only together with it: the log is one
 * sequence, whichever of its two files the parts are in (I3). */
static struct raft_pos on_disk(const struct raft *r) {
  int32_t i = r->list.n - 1;
  struct raft_pos p = raft_list_begin(&r->list, i);
  while (i >= 0 && (p.off > r->data_durable || !ctl_on_disk(r, p))) p = raft_list_begin(&r->list, --i);
  int64_t end = raft_list_end(&r->list, i, r->last.off);
  if (p.off > r->data_durable || !ctl_on_disk(r, p)) p = RAFT_NOWHERE;
  p.off = r->data_durable < end ? r->data_durable : end;
  return p;
}

static void advance_durable(struct raft *r) {
  struct raft_pos to = on_disk(r);
  RAFT_ASSERT(raft_pos_cmp(to, r->durable) >= 0, "durable=%d/%lld/%u goes back to %d/%lld/%u", r->durable.epoch,
              (long long)r->durable.off, r->durable.ctl, to.epoch, (long long)to.off, to.ctl);
  r->durable = to;
}

bool raft_hard_durable(const struct raft *r) {
  return (r->others->hard.term == r->term && r->others->hard.vote == r->vote) || RAFT_MUTANT(3);
}

/* Completions of flushes that began before a truncation say nothing of what has been written since (I11). */
static int persisted(struct raft *r, const struct raft_event *ev) {
  struct raft_others *o = r->others;
  switch (ev->kind) {
  case RAFT_DATA_PERSISTED:
    if (ev->generation != r->generation && !RAFT_MUTANT(7)) return 0;
    if (ev->pos.off > r->last.off) return -1;
    if (ev->pos.off > r->data_durable) r->data_durable = ev->pos.off; /* an older completion says nothing new */
    return 0;
  case RAFT_CTL_PERSISTED:
    if (ev->generation != r->generation) return 0;
    if (raft_pos_cmp(ev->pos, r->last) > 0) return -1;
    if (!ctl_on_disk(r, ev->pos)) r->ctl_durable = ev->pos;
    return 0;
  default:
    if (!o) return -1;
    if (ev->term == r->term && ev->id == r->vote) o->hard.term = ev->term, o->hard.vote = ev->id;
    return 0;
  }
}

/* I14 */
void raft_break(struct raft *r, struct raft_update *up) {
  r->others->broken = true;
  up->flags |= RAFT_UPDATE_BROKEN;
}

bool raft_truncate(struct raft *r, struct raft_pos to, struct raft_update *up) {
  struct raft_others *o = r->others;
  if (raft_pos_cmp(to, r->commit) < 0) {
    raft_break(r, up);
    return false;
  }
  RAFT_ASSERT(raft_list_has(&r->list, r->last.off, to), "truncate to %d/%lld/%u", to.epoch, (long long)to.off, to.ctl);
  raft_list_truncate(&r->list, to);
  r->last = to;
  r->generation++;
  if (r->data_durable > to.off) r->data_durable = to.off;
  if (ctl_on_disk(r, to)) r->ctl_durable = to;
  if (raft_pos_cmp(r->durable, to) > 0) r->durable = to;
  raft_config_truncate(r, to, up);
  o->cutting = true;
  up->truncate = to;
  up->flags |= RAFT_UPDATE_TRUNCATE;
  return true;
}

/* ---- the log ---- */

void raft_commit(struct raft *r, struct raft_pos to, struct raft_update *up) {
  if (raft_pos_cmp(to, r->commit) <= 0) return;
  RAFT_ASSERT(r->state != RAFT_LEADER || to.epoch == r->term || RAFT_MUTANT(1), "commit=%d/%lld/%u term=%d", to.epoch,
              (long long)to.off, to.ctl, r->term); /* I4 */
  for (int32_t i = raft_list_find(&r->list, to); i >= 0; i--) {
    const struct raft_entry *e = raft_list_entry(&r->list, i);
    if (raft_pos_cmp(raft_entry_pos(e), r->commit) <= 0) break;
    if (e->kind == RAFT_CONFIG) up->flags |= RAFT_UPDATE_CONFIG;
    if (e->kind != RAFT_LOG_START) continue;
    up->flags |= RAFT_UPDATE_LOG_START;
    if (e->arg > up->log_start) up->log_start = e->arg;
  }
  r->commit = to;
  up->flags |= RAFT_UPDATE_COMMIT;
}

void raft_entry_add(struct raft *r, enum raft_entry_kind kind, int64_t arg, struct raft_update *up) {
  struct raft_entry e = {r->term, kind == RAFT_TERM ? 1 : r->last.ctl + 1, r->last.off, arg, kind};
  if (!r->others && raft_list_full(&r->list)) raft_list_fold(&r->list, r->commit);
  raft_list_add(&r->list, &e);
  r->last = raft_entry_pos(&e);
  if (!(up->flags & RAFT_UPDATE_CONTROL)) up->entries_from = r->list.n - 1;
  up->flags |= RAFT_UPDATE_CONTROL;
}

bool raft_submit_ready(const struct raft *r, enum raft_entry_kind kind) {
  struct raft_pos newest = raft_list_begin(&r->list, r->list.n - 1);
  if (r->state != RAFT_LEADER || !ctl_on_disk(r, newest) || r->data_durable < newest.off) return false;
  if (!r->others) return kind == RAFT_LOG_START;
  if (raft_list_full(&r->list) || r->others->transferee) return false;
  return kind == RAFT_LOG_START || (kind == RAFT_CONFIG && r->commit.epoch == r->term);
}

bool raft_behind_ctl(const struct raft *r) {
  return r->others && r->last.ctl > 1 && !ctl_on_disk(r, r->last) && !RAFT_MUTANT(8);
}

bool raft_append_ready(const struct raft *r) {
  const struct raft_others *o = r->others;
  if (r->state != RAFT_LEADER) return false;
  if (!o) return true;
  int64_t most = r->params->uncommitted_bytes_max;
  return !o->transferee && !raft_behind_ctl(r) && (most == 0 || o->bytes_before + o->bytes_behind < most);
}

enum raft_fate raft_fate(const struct raft *r, struct raft_pos pos) {
  if (r->others && !raft_list_has(&r->list, r->last.off, pos))
    return raft_pos_cmp(pos, r->list.base) < 0 ? RAFT_FATE_UNKNOWN : RAFT_FATE_LOST;
  return raft_pos_cmp(pos, r->commit) <= 0 ? RAFT_FATE_COMMITTED : RAFT_FATE_OPEN;
}

/* Something happens in a leader's group. In a quiet one its peers were heard long ago: they get the time to answer. */
static void wake(struct raft *r) {
  struct raft_others *o = r->others;
  o->active_ms = o->now_ms;
  for (int32_t i = 0; i < o->n && o->quiet; i++) {
    o->peers[i].heard_ms = o->now_ms;
    o->peers[i].ask = true;
  }
  o->quiet = false;
}

static int appended(struct raft *r, const struct raft_event *ev, struct raft_update *up) {
  struct raft_others *o = r->others;
  if (ev->pos.off < r->last.off || raft_behind_ctl(r)) return -1;
  if (r->state == RAFT_LEADER) {
    r->last.off = ev->pos.off;
    if (!o) return 0;
    o->bytes_behind += ev->bytes;
    wake(r);
    return 0;
  }
  if (!o || !ev->msg || o->cutting || o->installing || ev->msg->term != r->term) return -1;
  r->last.off = ev->pos.off;
  raft_appended(r, ev->msg, up);
  return 0;
}

/* ---- roles ---- */

int32_t raft_random(struct raft *r, int32_t below) {
  r->random = r->random * 6364136223846793005u + 1442695040888963407u;
  return below > 0 ? (int32_t)((r->random >> 33) % (uint32_t)below) : 0;
}

void raft_become_follower(struct raft *r, raft_term term, raft_id leader, struct raft_update *up) {
  struct raft_others *o = r->others;
  RAFT_ASSERT(term >= r->term, "term=%d goes back to %d", r->term, term);
  if (term > r->term) {
    r->term = term;
    r->vote = 0;
    up->flags |= RAFT_UPDATE_VOTE;
  }
  r->state = RAFT_FOLLOWER;
  r->leader = leader;
  up->flags |= RAFT_UPDATE_STATE;
  o->verified = o->acked = RAFT_NOWHERE;
  o->refuses = o->quiet = o->transfers = false;
  o->read_heard = 0; /* each leader counts its own */
  o->transferee = 0;
  o->heard_ms = o->now_ms;
  o->timeout_ms = r->params->election_ms + raft_random(r, r->params->election_ms);
  for (int32_t i = 0; i < o->n; i++) o->peers[i].due &= RAFT_DUE_VOTED | RAFT_DUE_TIMEOUT_NOW;
}

/* Section 5.2, 5.4.2: the first thing a leader appends is an entry of its term. */
void raft_become_leader(struct raft *r, struct raft_update *up) {
  struct raft_others *o = r->others;
  r->state = RAFT_LEADER;
  r->leader = r->id;
  up->flags |= RAFT_UPDATE_STATE;
  if (o) {
    o->quiet = false;
    o->transferee = 0;
    o->active_ms = o->ticked_ms = o->now_ms;
    o->bytes_mark = r->last;
    o->bytes_before = o->bytes_behind = 0;
    for (int32_t i = 0; i < o->n; i++) {
      raft_progress_init(r, &o->peers[i]);
      o->peers[i].due &= RAFT_DUE_VOTED;
    }
  }
  if (r->last.epoch < r->term) raft_entry_add(r, RAFT_TERM, 0, up);
}

/* ---- start ---- */

static bool found_sound(const struct raft_found *f) {
  struct raft_pos p = f->base;
  if (f->durable > f->end || f->commit > f->end || p.off > f->end) return false;
  for (int32_t i = 0; i < f->entries_n; i++) {
    const struct raft_entry *e = &f->entries[i];
    bool next = e->kind == RAFT_TERM ? e->epoch > p.epoch && e->ctl == 1 : e->epoch == p.epoch && e->ctl == p.ctl + 1;
    if (!next || e->off < p.off || e->off > f->end) return false;
    p = raft_entry_pos(e);
  }
  return p.epoch <= f->term || f->appointed == 0;
}

/* After a start nobody has been heard yet, and a pre-vote disturbs nobody who leads: ask soon. Who had its own vote
 * probably led, and asks first. */
static int32_t first_timeout(struct raft *r) {
  int32_t part = r->params->election_ms / 8;
  return r->vote == r->id ? raft_random(r, part) : part + raft_random(r, 4 * part);
}

/* Nobody but this replica votes: the vote for oneself is the majority, so START is election and victory in one step. A
 * log whose newest term is this one has its "term starts" already. */
static int start(struct raft *r, const struct raft_found *f, struct raft_update *up) {
  struct raft_others *o = r->others;
  if (f->term < r->term || !found_sound(f)) return -1;
  if (o ? f->entries_n >= r->list.cap : f->entries_n > 0 || f->appointed != r->id) return -1;
  r->list.base = f->base;
  r->list.n = f->entries_n;
  if (f->entries_n > 0) memcpy(raft_list_entries(&r->list), f->entries, (size_t)f->entries_n * sizeof *f->entries);
  r->last = raft_list_begin(&r->list, f->entries_n - 1);
  r->last.off = f->end;
  r->ctl_durable = f->ctl_pending ? RAFT_NOWHERE : r->last;
  r->data_durable = f->durable;
  r->durable = RAFT_NOWHERE;
  r->commit = raft_list_at(&r->list, f->commit); /* I10: a lower bound */
  r->term = f->term;
  r->vote = f->vote;
  if (o) {
    o->hard.term = f->term, o->hard.vote = f->vote;
    o->unsure_until_ms = f->unsure_ms > 0 ? o->now_ms + f->unsure_ms : 0;
    for (int32_t i = 0; i < f->configs_n; i++) raft_config_push(r, &f->configs[i], up);
    if (r->last.epoch > r->term) r->term = r->last.epoch, r->vote = 0; /* I8 */
    o->forgetful = f->left;
    if (f->appointed) r->vote = f->appointed;
    if (!raft_hard_durable(r)) up->flags |= RAFT_UPDATE_VOTE;
    raft_become_follower(r, r->term, f->appointed, up);
  }
  r->vote = f->appointed ? f->appointed : r->vote;
  if (o && !f->appointed) o->timeout_ms = first_timeout(r);
  if (f->appointed == r->id)
    raft_become_leader(r, up);
  else if (raft_alone(r))
    raft_campaign(r, false, up);
  return 0;
}

/* ---- time ---- */

/* The leader's own doubts: section 6.2 of the dissertation ("check quorum"). Together with pre-votes it keeps a group
 * alive when links fail one way. */
static void tick_leader(struct raft *r, struct raft_update *up) {
  struct raft_others *o = r->others;
  o->ticked_ms = o->now_ms;
  if (!raft_quorum(r, raft_peer_heard)) {
    raft_become_follower(r, r->term, 0, up);
    return;
  }
  if (o->transferee && o->now_ms >= o->transfer_due_ms) o->transferee = 0;
  bool still = r->params->quiet_after_ms > 0 && o->now_ms - o->active_ms >= r->params->quiet_after_ms &&
               raft_pos_cmp(r->commit, r->last) == 0;
  for (int32_t i = 0; i < o->n && still; i++)
    if (!o->peers[i].down && (o->peers[i].roles || o->peers[i].observer))
      still = raft_pos_cmp(o->peers[i].match, r->last) == 0;
  o->quiet = still;
}

/* Whoever can lead has done so by then: a timeout is less than two of them, and a second try may be needed. */
enum { PASSIVE_WAITS = 4 };

static int64_t election_due(const struct raft *r) {
  const struct raft_others *o = r->others;
  int64_t due = o->heard_ms + (int64_t)o->timeout_ms * (o->quiet ? r->params->quiet_factor : 1);
  if (o->passive) due += PASSIVE_WAITS * (int64_t)r->params->election_ms;
  return due > o->resigned_ms ? due : o->resigned_ms;
}

static void tick(struct raft *r, struct raft_update *up) {
  struct raft_others *o = r->others;
  if (r->state == RAFT_LEADER)
    tick_leader(r, up);
  else if (raft_promotable(r) && o->now_ms >= election_due(r))
    raft_campaign(r, true, up);
  else if (r->state == RAFT_PRECANDIDATE && o->now_ms >= o->ticked_ms + r->params->heartbeat_ms)
    raft_ask_again(r);
}

void raft_schedule(struct raft *r) {
  struct raft_others *o = r->others;
  int64_t due = INT64_MAX;
  if (o->broken) {
    r->due_ms = due;
    return;
  }
  if (r->state == RAFT_LEADER) {
    due = o->ticked_ms + (int64_t)r->params->election_ms * (o->quiet ? r->params->quiet_factor : 1);
    if (o->transferee && o->transfer_due_ms < due) due = o->transfer_due_ms;
    /* Nothing leaves before the vote is on disk: RAFT_VOTE_PERSISTED comes back here. */
    for (int32_t i = 0; i < o->n && raft_hard_durable(r); i++) {
      int64_t at = raft_heartbeat_due(r, &o->peers[i]);
      if (at < due) due = at;
    }
  } else if (raft_promotable(r)) {
    due = election_due(r);
    int64_t again = o->ticked_ms + r->params->heartbeat_ms;
    if (r->state == RAFT_PRECANDIDATE && again < due) due = again;
  }
  r->due_ms = due;
}

/* ---- events ---- */

static void miss_leader(struct raft *r, int32_t timeout_ms, struct raft_update *up) {
  struct raft_others *o = r->others;
  r->leader = 0;
  o->quiet = false;
  o->heard_ms = o->now_ms;
  o->timeout_ms = timeout_ms;
  up->flags |= RAFT_UPDATE_STATE;
}

static void receive(struct raft *r, const struct raft_msg *m, struct raft_update *up) {
  struct raft_others *o = r->others;
  if (o->broken) return;
  if (m->to != r->id || m->from == r->id || m->from == 0 || m->term < 0) {
    o->nonsense++;
    return;
  }
  struct raft_peer *p = raft_peer_find(o, m->from);
  if (p) p->down = false;
  /* A leader that asks for votes leads no more; a quiet group would wait for it for long. */
  if (m->kind == RAFT_MSG_VOTE && m->from == r->leader && m->term > r->term) miss_leader(r, r->params->election_ms, up);
  bool prospective = m->pre && (m->kind == RAFT_MSG_VOTE || m->granted);
  if (m->kind == RAFT_MSG_VOTE && !m->transfer && raft_in_lease(r)) {
    if (r->state == RAFT_LEADER && p) p->ask = true; /* it doesn't know: tell it */
    return;
  }
  if (m->term > r->term && !prospective) /* section 5.1 */
    raft_become_follower(r, m->term, m->kind == RAFT_MSG_APPEND || m->kind == RAFT_MSG_INSTALL ? m->from : 0, up);
  switch (m->kind) {
  case RAFT_MSG_VOTE: raft_receive_vote(r, m, up); break;
  case RAFT_MSG_VOTED: raft_receive_voted(r, m, up); break;
  case RAFT_MSG_APPEND: raft_receive_append(r, m, up); break;
  case RAFT_MSG_INSTALL: raft_receive_install(r, m, up); break;
  case RAFT_MSG_APPENDED:
    if (m->term == r->term) raft_receive_appended(r, m);
    break;
  case RAFT_MSG_TIMEOUT_NOW: /* section 3.10 of the dissertation: no pre-vote, and nobody protects the leader */
    /* Who has just started knows no leader yet; nobody else sends this in that term. */
    if (m->term == r->term && (m->from == r->leader || !r->leader) && !o->passive && !raft_unsure(r))
      o->transfers = true, raft_campaign(r, false, up);
    break;
  default: o->nonsense++;
  }
}

static int peer_event(struct raft *r, const struct raft_event *ev, struct raft_update *up) {
  struct raft_others *o = r->others;
  struct raft_peer *p = raft_peer_find(o, ev->id);
  switch (ev->kind) {
  case RAFT_PEER_DOWN:
    if (p) p->down = true, p->quiet = false;
    if (r->state == RAFT_LEADER && o->quiet) tick_leader(r, up);
    if (ev->id != r->leader || r->state == RAFT_LEADER) return 0;
    /* It led. All its groups hear of it at once: spread them. */
    miss_leader(r, raft_random(r, r->params->election_ms / 6), up);
    return 0;
  case RAFT_PEER_UP:
    if (p) p->down = false, p->ask = true;
    return 0;
  case RAFT_OBSERVE:
    if (r->state != RAFT_LEADER) return -1;
    if (ev->on && !p) p = raft_peer_get(r, ev->id);
    if (ev->on && !p) up->flags |= RAFT_UPDATE_ROOM;
    if (!p) return ev->on ? -1 : 0;
    if (ev->on && !p->observer && !p->roles) raft_peer_begin(r, p);
    p->observer = ev->on;
    return 0;
  case RAFT_SENT: raft_sent(r, ev->msg, ev->bytes); return 0;
  default: return -1;
  }
}

static int leader_event(struct raft *r, const struct raft_event *ev, struct raft_update *up) {
  struct raft_others *o = r->others;
  if (r->state != RAFT_LEADER) return -1;
  switch (ev->kind) {
  case RAFT_TRANSFER: return raft_transfer(r, ev->id);
  case RAFT_RESIGN:
    raft_become_follower(r, r->term, 0, up);
    o->resigned_ms = o->now_ms + 3 * (int64_t)r->params->election_ms; /* somebody else's turn */
    return 0;
  default: /* RAFT_READ, section 6.4 of the dissertation. Refused until this term's first entry is committed */
    if (r->commit.epoch != r->term) return -1;
    up->read = ++o->read;
    for (int32_t i = 0; i < o->n; i++) o->peers[i].ask = o->peers[i].ask || o->peers[i].roles;
    return 0;
  }
}

static int submit(struct raft *r, const struct raft_event *ev, struct raft_update *up) {
  if (!raft_submit_ready(r, ev->entry)) return -1;
  if (r->others) wake(r);
  if (ev->entry == RAFT_CONFIG) return raft_config_submit(r, ev->config, up) ? 0 : -1;
  raft_entry_add(r, ev->entry, ev->arg, up);
  return 0;
}

static int trimmed(struct raft *r, int64_t off) {
  if (off > r->commit.off) return -1;
  if (!r->others) return 0;
  raft_list_trim(&r->list, off);
  if (r->data_durable < off) r->data_durable = off; /* what is gone needs no disk */
  if (!ctl_on_disk(r, r->list.base)) r->ctl_durable = r->list.base;
  return 0;
}

static int handle(struct raft *r, const struct raft_event *ev, struct raft_update *up) {
  struct raft_others *o = r->others;
  switch (ev->kind) {
  case RAFT_START: return start(r, ev->found, up);
  case RAFT_APPENDED: return appended(r, ev, up);
  case RAFT_SUBMIT: return submit(r, ev, up);
  case RAFT_TRIMMED: return trimmed(r, ev->pos.off);
  case RAFT_DATA_PERSISTED:
  case RAFT_CTL_PERSISTED:
  case RAFT_VOTE_PERSISTED: return persisted(r, ev);
  default:
    if (!o) return ev->kind == RAFT_RECEIVE ? 0 : -1; /* from somebody who was a member once */
  }
  switch (ev->kind) {
  case RAFT_TICK: tick(r, up); return 0;
  case RAFT_RECEIVE: receive(r, ev->msg, up); return 0;
  case RAFT_TRUNCATED:
    o->cutting = false;
    if (o->refuses) raft_answer_leader(r); /* what it asked meanwhile was answered without that */
    return 0;
  case RAFT_INSTALLED: raft_installed(r, up); return 0;
  case RAFT_FULL:
    o->full = ev->on;
    raft_answer_leader(r);
    return 0;
  case RAFT_PASSIVE:
    o->passive = ev->on;
    o->yield_ms = 0;
    raft_answer_leader(r);
    return 0;
  case RAFT_CLEANED: o->cleaned = ev->pos.off; return 0;
  case RAFT_RECOVER: return raft_recover(r, ev->term, up);
  case RAFT_TRANSFER:
  case RAFT_RESIGN:
  case RAFT_READ: return leader_event(r, ev, up);
  default: return peer_event(r, ev, up);
  }
}

/* Bytes that wait for a majority, to within a factor of two, without a queue of sizes. */
static void count_uncommitted(struct raft *r) {
  struct raft_others *o = r->others;
  if (raft_pos_cmp(r->commit, o->bytes_mark) < 0) return;
  o->bytes_before = raft_pos_cmp(r->commit, r->last) == 0 ? 0 : o->bytes_behind;
  o->bytes_behind = 0;
  o->bytes_mark = r->last;
}

/* What follows from what is known now. Section 5.4.2: a leader counts only positions of its own term; all before them
 * commit with them. */
static void settle(struct raft *r, struct raft_update *up) {
  if (r->state == RAFT_PRECANDIDATE || r->state == RAFT_CANDIDATE) raft_election_advance(r, up);
  if (r->state == RAFT_LEADER) {
    struct raft_pos majority = raft_quorum_pos(r);
    if (majority.epoch == r->term || RAFT_MUTANT(1)) raft_commit(r, majority, up);
    if (r->commit.epoch == r->term) r->others->unsure_until_ms = 0;
    count_uncommitted(r);
    raft_reads_advance(r, up);
    raft_yield(r);
    raft_transfer_advance(r);
    raft_config_advance(r, up);
  } else {
    raft_ack_advance(r);
  }
  if (r->list.cap - r->list.n < RAFT_MSG_ENTRIES_MAX) up->flags |= RAFT_UPDATE_ROOM;
  raft_schedule(r);
}

int raft_step(struct raft *r, const struct raft_event *ev, struct raft_update *up) {
  struct raft_others *o = r->others;
  *up = (struct raft_update){0};
  if (o && ev->now_ms > o->now_ms) o->now_ms = ev->now_ms;
  if (handle(r, ev, up) != 0) return -1;
  advance_durable(r);
  if (o)
    settle(r, up);
  else if (r->state == RAFT_LEADER && r->durable.epoch == r->term)
    raft_commit(r, r->durable, up);
  check(r);
  return 0;
}
