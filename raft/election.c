/* Elections (section 5.2, 5.4.1), with a question first that binds nobody (section 9.6 of the dissertation, pre-vote),
 * and leadership that is handed over (section 3.10 there). */
#include "raft/raft_int.h"

bool raft_in_lease(const struct raft *r) {
  const struct raft_others *o = r->others;
  if (r->state == RAFT_LEADER) return true;
  return r->leader &&
         o->now_ms - o->heard_ms < (int64_t)r->params->election_ms * (o->quiet ? r->params->quiet_factor : 1);
}

bool raft_unsure(const struct raft *r) {
  return r->others->now_ms < r->others->unsure_until_ms;
}

static bool says_yes(const struct raft *r, const struct raft_peer *p) {
  return p ? p->vote == RAFT_YES : !raft_unsure(r);
}
static bool says_yes_or_unsure(const struct raft *r, const struct raft_peer *p) {
  (void)r;
  return !p || p->vote == RAFT_YES || p->vote == RAFT_YES_UNSURE;
}
static bool says_not_no(const struct raft *r, const struct raft_peer *p) {
  (void)r;
  return !p || p->vote != RAFT_NO;
}

static bool may_say_yes(const struct raft *r, const struct raft_peer *p) {
  (void)r;
  return !p || (p->vote == RAFT_UNHEARD ? !p->down : p->vote != RAFT_NO);
}

static void ask(struct raft *r) {
  struct raft_others *o = r->others;
  uint8_t voters = RAFT_VOTER | (raft_newest(o)->joint ? RAFT_NEXT : 0);
  for (int32_t i = 0; i < o->n; i++)
    if ((o->peers[i].roles & voters) && o->peers[i].vote != RAFT_YES) o->peers[i].due |= RAFT_DUE_VOTE;
  o->ticked_ms = o->now_ms;
}

void raft_ask_again(struct raft *r) {
  ask(r);
}

void raft_campaign(struct raft *r, bool pre, struct raft_update *up) {
  struct raft_others *o = r->others;
  if (!raft_promotable(r)) return;
  if (raft_list_full(&r->list)) { /* no room for the entry that would begin the term */
    up->flags |= RAFT_UPDATE_ROOM;
    return;
  }
  bool transfers = o->transfers && !pre;
  raft_become_follower(r, pre ? r->term : r->term + 1, 0, up);
  r->state = pre ? RAFT_PRECANDIDATE : RAFT_CANDIDATE;
  o->transfers = transfers;
  if (!pre) r->vote = r->id;
  for (int32_t i = 0; i < o->n; i++) o->peers[i].vote = RAFT_UNHEARD;
  ask(r);
}

/* What is committed a majority had, and so one of any majority; but who may have forgotten it doesn't count there.
 * Nobody has more than what all of them have seen. */
static bool elected(const struct raft *r) {
  return raft_quorum(r, says_yes) || raft_unanimous(r, says_yes_or_unsure);
}

void raft_election_advance(struct raft *r, struct raft_update *up) {
  if (r->state == RAFT_PRECANDIDATE && elected(r)) raft_campaign(r, false, up);
  if (r->state != RAFT_CANDIDATE || !raft_hard_durable(r)) return; /* one's own vote is one like the others (I3) */
  if (elected(r)) {
    raft_become_leader(r, up);
  } else if (!raft_quorum(r, says_not_no)) {
    raft_become_follower(r, r->term, 0, up);
  } else if (!raft_quorum(r, may_say_yes)) { /* split among those that are up: there is no winner to wait for */
    raft_become_follower(r, r->term, 0, up);
    r->others->timeout_ms = raft_random(r, r->params->election_ms / 3);
  }
}

/* Whoever is asked votes, a member or not: it may be one in a configuration that it doesn't know yet (etcd #10998), or
 * have been away since the group was made. The position decides (section 5.4.1). But who has forgotten what it had was
 * a member once, and its majority of then may not elect anybody without that. As a learner it hears of the group first.
 */
void raft_receive_vote(struct raft *r, const struct raft_msg *m, struct raft_update *up) {
  struct raft_others *o = r->others;
  struct raft_peer *p = raft_peer_get(r, m->from);
  if (!p) {
    up->flags |= RAFT_UPDATE_ROOM;
    return;
  }
  bool free = r->vote == m->from || (r->vote == 0 && r->leader == 0);
  bool lacks = o->forgetful && raft_newest(o)->n == 0 && !RAFT_MUTANT(13);
  bool granted = !lacks && (m->term == r->term ? free : m->term > r->term) &&
                 (raft_pos_cmp(m->pos, r->last) >= 0 || (RAFT_MUTANT(6) && m->pos.off >= r->last.off));
  p->due |= RAFT_DUE_VOTED;
  p->granted = granted;
  p->voted_pre = m->pre;
  p->voted_term = granted ? m->term : r->term;
  if (m->pre || !granted) return;
  if (r->vote == 0) up->flags |= RAFT_UPDATE_VOTE;
  r->vote = m->from;
  o->heard_ms = o->now_ms; /* it gets its time */
}

void raft_receive_voted(struct raft *r, const struct raft_msg *m, struct raft_update *up) {
  struct raft_peer *p = raft_peer_find(r->others, m->from);
  (void)up;
  bool mine = m->pre ? r->state == RAFT_PRECANDIDATE && (!m->granted || m->term == r->term + 1)
                     : r->state == RAFT_CANDIDATE && m->term == r->term;
  if (p && mine) p->vote = !m->granted ? RAFT_NO : m->unsure ? RAFT_YES_UNSURE : RAFT_YES;
}

bool raft_backed_by(const struct raft *r, raft_id peer) {
  const struct raft_peer *p = r->others ? raft_peer_find(r->others, peer) : NULL;
  return p && r->state == RAFT_PRECANDIDATE && p->vote == RAFT_YES;
}

/* ---- transfer ---- */

enum { YIELD_AGAIN = 10 }; /* election timeouts */

static bool may_lead(const struct raft *r, const struct raft_peer *p) {
  return p && (p->roles & RAFT_VOTER) && !p->down && !p->passive && !p->full && p->mode != RAFT_INSTALL &&
         raft_peer_heard(r, p);
}

int raft_transfer(struct raft *r, raft_id to) {
  struct raft_others *o = r->others;
  struct raft_peer *p = to ? raft_peer_find(o, to) : NULL;
  for (int32_t i = 0; i < o->n && !to; i++)
    if (may_lead(r, &o->peers[i]) && (!p || raft_pos_cmp(o->peers[i].match, p->match) > 0)) p = &o->peers[i];
  if (!may_lead(r, p) || !raft_config_committed(r) || raft_newest(o)->joint) return -1;
  if (o->transferee == p->id) return 0;
  o->transferee = p->id;
  o->transfer_due_ms = o->now_ms + r->params->election_ms;
  o->handed = false;
  p->ask = true;
  return 0;
}

/* Whoever has everything that is committed gets little more, and clients wait for no longer than that. */
void raft_yield(struct raft *r) {
  struct raft_others *o = r->others;
  if (!(o->passive || o->full) || o->transferee || o->now_ms < o->yield_ms || r->commit.epoch != r->term) return;
  for (int32_t i = 0; i < o->n; i++) {
    const struct raft_peer *p = &o->peers[i];
    if (!may_lead(r, p) || raft_pos_cmp(p->match, r->commit) < 0 || raft_transfer(r, p->id) != 0) continue;
    o->yield_ms = o->now_ms + YIELD_AGAIN * (int64_t)r->params->election_ms;
    return;
  }
}

void raft_transfer_advance(struct raft *r) {
  struct raft_others *o = r->others;
  struct raft_peer *p = o->transferee ? raft_peer_find(o, o->transferee) : NULL;
  if (!p || o->handed || raft_pos_cmp(p->match, r->last) != 0) return;
  o->handed = true;
  p->due |= RAFT_DUE_TIMEOUT_NOW;
}
