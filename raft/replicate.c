/* The leader's side of the log (section 5.3): what each peer has, and what it gets next.
 *
 *     PROBE --"I have it"--> REPLICATE --refused--> PROBE          any --what it needs is below base--> INSTALL
 * --installed--> REPLICATE
 *
 * PROBE sends one message and waits; REPLICATE sends message after message, bounded by what may be in flight
 * (flight.c); INSTALL waits for the log's beginning to arrive. Heartbeats are appends that want an answer; one of them
 * follows whatever got lost. */
#include "raft/raft_int.h"

void raft_progress_init(struct raft *r, struct raft_peer *p) {
  p->match = p->told = p->goal = RAFT_NOWHERE;
  p->next = r->last;
  p->mode = RAFT_PROBE;
  p->waits = p->asked = p->full = p->quiet = p->passive = false;
  p->ask = true;
  p->heard_ms = p->asked_ms = r->others->now_ms;
  p->read = 0;
  p->cleaned = -1;
  p->flight = (struct raft_flight){0};
}

static bool follows(const struct raft_peer *p) {
  return p->roles != 0 || p->observer;
}

static int64_t calm(const struct raft *r, const struct raft_peer *p) {
  return r->others->quiet && p->quiet ? r->params->quiet_factor : 1;
}

int64_t raft_heartbeat_due(const struct raft *r, const struct raft_peer *p) {
  if (!follows(p) || p->down) return INT64_MAX;
  return p->ask ? r->others->now_ms
                : p->asked_ms + r->params->heartbeat_ms * (raft_reads_confirmed(r) ? calm(r, p) : 1);
}

bool raft_peer_heard(const struct raft *r, const struct raft_peer *p) {
  if (!p) return true;
  if (p->down && r->others->quiet) return false;
  return r->others->now_ms - p->heard_ms < r->params->election_ms * calm(r, p);
}

/* ---- answers ---- */

static void probe(struct raft_peer *p, struct raft_pos next) {
  p->mode = RAFT_PROBE;
  p->next = raft_pos_cmp(next, p->match) > 0 ? next : p->match;
  p->waits = p->asked = false;
  p->flight = (struct raft_flight){0};
}

/* The follower's last place before the one that was refused is looked up here, and so on until both have it: one round
 * trip for each epoch that differs. A refusal never raises `match` (KAFKA-14704). It lowers it where the follower had
 * said that it has what it now refuses: with relaxed durability a power cut takes that from it, and nothing would ever
 * follow. */
static void refused(struct raft *r, struct raft_peer *p, const struct raft_msg *m) {
  if (p->mode == RAFT_INSTALL) { /* it hasn't got it, and isn't at it */
    if (r->others->now_ms - p->install_ms >= r->params->election_ms) p->waits = false;
    return;
  }
  bool newest = raft_pos_cmp(m->pos, p->next) == 0, had = raft_pos_cmp(m->pos, p->match) <= 0;
  if (!newest && (p->mode == RAFT_PROBE || had)) return; /* it is of earlier */
  if (had) p->match = RAFT_NOWHERE;
  probe(p, raft_list_floor(&r->list, r->last.off, m->hint));
}

void raft_receive_appended(struct raft *r, const struct raft_msg *m) {
  struct raft_others *o = r->others;
  struct raft_peer *p = raft_peer_find(o, m->from);
  if (r->state != RAFT_LEADER || !p || !follows(p)) return;
  p->heard_ms = o->now_ms;
  p->full = m->full;
  p->passive = m->passive;
  p->quiet = m->quiet;
  p->cleaned = m->cleaned;
  if (m->read > p->read && m->read <= o->read) p->read = m->read;
  if (m->rejected) {
    refused(r, p, m);
    return;
  }
  /* I1: what is not a place in this log says nothing. */
  if (raft_list_has(&r->list, r->last.off, m->hint) &&
      (p->mode == RAFT_INSTALL || raft_pos_cmp(m->hint, p->next) >= 0)) {
    if (p->mode != RAFT_REPLICATE) p->flight = (struct raft_flight){0};
    p->mode = RAFT_REPLICATE;
    p->waits = false;
    p->next = m->hint;
  }
  if (raft_pos_cmp(m->pos, p->match) <= 0 || !raft_list_has(&r->list, r->last.off, m->pos)) return;
  p->match = m->pos;
  if (raft_pos_cmp(p->next, p->match) < 0) p->next = p->match;
  raft_flight_free(&p->flight, p->match.off);
}

/* Section 6.4 of the dissertation: a majority has answered a heartbeat that left after the question came. */
static bool read_confirmed(const struct raft *r, const struct raft_peer *p) {
  return !p || p->read == r->others->read || RAFT_MUTANT(11);
}

bool raft_reads_confirmed(const struct raft *r) {
  return !r->others || r->others->read_done == r->others->read;
}

void raft_reads_advance(struct raft *r, struct raft_update *up) {
  struct raft_others *o = r->others;
  if (o->read_done == o->read || r->commit.epoch != r->term || !raft_quorum(r, read_confirmed)) return;
  o->read_done = up->read = o->read;
  up->flags |= RAFT_UPDATE_READ;
}

/* ---- what is sent ---- */

int64_t raft_cleaned(const struct raft *r) {
  const struct raft_others *o = r->others;
  if (!o || r->state != RAFT_LEADER) return o && r->leader ? o->cleaned_by_all : -1;
  int64_t least = o->cleaned;
  for (int32_t i = 0; i < o->n; i++)
    if (follows(&o->peers[i]) && o->peers[i].cleaned < least) least = o->peers[i].cleaned;
  return least;
}

static bool install(struct raft *r, struct raft_peer *p, struct raft_msg *ret) {
  p->mode = RAFT_INSTALL;
  if (p->waits || p->asked) return false;
  ret->kind = RAFT_MSG_INSTALL;
  ret->pos = r->list.base;
  ret->commit = r->commit;
  for (int i = 0; i < CONFIGS && ret->config.n == 0; i++)
    if (raft_pos_cmp(r->others->configs[i].at, ret->pos) <= 0) ret->config = r->others->configs[i].config;
  p->asked = true;
  p->ask = false; /* else one that doesn't leave is given again at once, for ever */
  p->asked_ms = p->install_ms = r->others->now_ms;
  return true;
}

/* Records up to the next control entry, and the entries there. One configuration a message. */
static void fill(const struct raft *r, struct raft_msg *m, bool records) {
  int32_t i = raft_list_find(&r->list, m->pos);
  int64_t end = raft_list_end(&r->list, i, r->last.off);
  if (end > m->pos.off && !records) return;
  m->end = end;
  while (++i < r->list.n && m->entries_n < RAFT_MSG_ENTRIES_MAX) {
    const struct raft_entry *e = raft_list_entry(&r->list, i);
    if (e->off != end) break;
    m->entries[m->entries_n++] = *e;
    if (e->kind != RAFT_CONFIG) continue;
    for (int k = 0; k < CONFIGS; k++)
      if (raft_pos_cmp(r->others->configs[k].at, raft_entry_pos(e)) == 0) m->config = r->others->configs[k].config;
    break;
  }
}

/* Records behind an entry with ctl > 1 wait until it is on disk there (the model's DATA_BEHIND_CTL). */
static bool behind_ctl(const struct raft *r, const struct raft_peer *p) {
  struct raft_pos begin = raft_list_begin(&r->list, raft_list_find(&r->list, p->next));
  return p->next.ctl > 1 && p->next.off == begin.off && raft_pos_cmp(p->match, p->next) < 0;
}

/* The one that the group began with has no entry: it goes along with the log's beginning. */
static struct raft_config first_config(const struct raft_others *o) {
  for (int i = 0; i < CONFIGS; i++)
    if (o->configs[i].at.epoch < 0 && o->configs[i].config.n > 0) return o->configs[i].config;
  return (struct raft_config){0};
}

bool raft_next_append(struct raft *r, struct raft_peer *p, struct raft_msg *ret) {
  struct raft_others *o = r->others;
  if (!follows(p) || p->down) return false;
  bool beat = o->now_ms >= raft_heartbeat_due(r, p);
  if (beat) p->asked = false; /* what raft_next gave before didn't leave */
  if (raft_pos_cmp(p->next, r->list.base) < 0 || p->mode == RAFT_INSTALL) {
    if (install(r, p, ret)) return true;
    if (!beat) return false;
    ret->pos = r->list.base;
  } else {
    ret->pos = p->next;
  }
  bool can = p->mode != RAFT_INSTALL && !p->waits && !p->asked && !p->full && !raft_flight_full(&p->flight, r->params);
  ret->kind = RAFT_MSG_APPEND;
  ret->end = ret->pos.off;
  if (can) fill(r, ret, !behind_ctl(r, p));
  if (ret->pos.epoch < 0 && !raft_msg_has_config_entry(ret)) ret->config = first_config(r->others);
  bool more = ret->end > ret->pos.off || ret->entries_n > 0;
  bool news = p->mode == RAFT_REPLICATE && raft_pos_cmp(p->told, r->commit) < 0;
  if (!more && !news && !beat) return false;
  ret->commit = r->commit;
  ret->log_start = r->list.base.off;
  ret->cleaned = raft_cleaned(r);
  ret->read = o->read;
  ret->quiet = o->quiet;
  ret->ask = beat || p->mode == RAFT_PROBE;
  if (ret->ask) p->asked_ms = o->now_ms;
  p->ask = false;
  p->told = r->commit;
  p->asked = more;
  return true;
}

void raft_sent(struct raft *r, const struct raft_msg *m, int64_t bytes) {
  struct raft_peer *p = raft_peer_find(r->others, m->to);
  if (!p || !p->asked || r->state != RAFT_LEADER || m->term != r->term) return;
  p->asked = false;
  if (m->kind == RAFT_MSG_INSTALL || p->mode != RAFT_REPLICATE) {
    p->waits = true;
    return;
  }
  if (raft_pos_cmp(m->pos, p->next) != 0) return;
  p->next = m->entries_n > 0 ? raft_entry_pos(&m->entries[m->entries_n - 1])
                             : (struct raft_pos){m->pos.epoch, m->end, m->pos.ctl};
  raft_flight_add(&p->flight, m->end, bytes);
}
