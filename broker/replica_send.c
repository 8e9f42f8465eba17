/* What raft has to say leaves when the turn ends, with the records that it speaks of: ranges of the segments' files. */
#include <stdlib.h>

#include "broker/cold.h"
#include "broker/partitions.h"
#include "broker/quorum.h"
#include "broker/replica_shared.h"
#include "broker/server.h"
#include "broker/trace.h"
#include "kproto/assert.h"

enum { RANGES_MAX = 8, BYTES_MAX = 1 << 20 };

void brk_shared_talks(struct brk_replica *r) {
  struct brk_shared *s = r->shared;
  if (s->talks || s->talking || r->doomed) return;
  s->talks = true;
  s->talk_next = r->sh->partitions->talks;
  r->sh->partitions->talks = s;
}

static void sent(struct brk_replica *r, const struct raft_msg *m, int64_t bytes) {
  brk_replica_step(r, (struct raft_event){.kind = RAFT_SENT, .msg = m, .bytes = bytes});
}

/* ---- connections without room ---- */

/* The ring's end. */
static void line_up(struct brk_shared *s) {
  struct brk_shared **last = &s->r->sh->partitions->stuck;
  s->stuck_next = *last ? (*last)->stuck_next : s;
  if (*last) (*last)->stuck_next = s;
  *last = s;
}

/* The one behind `before`. */
static void take_out(struct brk_shared *before) {
  struct brk_shared *s = before->stuck_next, **last = &s->r->sh->partitions->stuck;
  before->stuck_next = s->stuck_next;
  if (*last == s) *last = before == s ? NULL : before;
  s->stuck_next = NULL;
}

void brk_shared_stick(struct brk_replica *r, raft_id to) {
  struct brk_shared *s = r->shared;
  for (int32_t i = 0; i < s->stuck_n; i++)
    if (s->stuck[i] == to) return;
  if (s->stuck_n == BRK_STUCK_MAX) return;
  s->stuck[s->stuck_n++] = to;
  if (!s->stuck_next) line_up(s);
}

void brk_shared_unstick(struct brk_shared *s) {
  struct brk_shared *before = s;
  if (!s->stuck_next) return;
  while (before->stuck_next != s) before = before->stuck_next;
  take_out(before);
}

/* Raft gives again what didn't leave. false: there is no room yet. */
static bool go_on(struct brk_shard *sh, struct brk_shared *s) {
  for (int32_t i = 0; i < s->stuck_n; i++) {
    raft_id to = s->stuck[i];
    if (sh->partitions->talk->room(sh, brk_raft_node(to)) < BYTES_MAX) continue;
    s->stuck[i] = s->stuck[--s->stuck_n];
    brk_replica_step(s->r, (struct raft_event){.kind = RAFT_PEER_UP, .id = to});
    return true;
  }
  return false;
}

/* One of those that wait, in their order: it may fill the connection again. Of thousands only some are looked at in one
 * turn, and of a few each once. */
enum { LOOKS_MAX = 64 };

static bool one_goes_on(struct brk_shard *sh) {
  struct brk_partitions *ps = sh->partitions;
  const struct brk_shared *first = NULL; /* that waits on */
  for (int32_t i = 0; ps->stuck && ps->stuck->stuck_next != first && i < LOOKS_MAX; i++) {
    struct brk_shared *s = ps->stuck->stuck_next;
    take_out(ps->stuck);
    if (s->r->doomed) continue;
    bool goes = go_on(sh, s);
    if (s->stuck_n > 0 && !s->stuck_next) line_up(s);
    if (goes) return true;
    if (!first && s->stuck_next) first = s;
  }
  return false;
}

/* ---- records that are not in memory ---- */

/* A disk worker reads them, then the message leaves: raft waits for it, and says nothing more to that peer meanwhile.
 */
struct unsent {
  struct brk_cold fetch;
  struct kp_uuid topic_id;
  int32_t partition;
  struct raft_msg m;
};

static void send_append(struct brk_replica *r, struct raft_msg *m, bool wait);

static void fetched(struct brk_shard *sh, struct brk_cold *f) {
  struct unsent *u = KP_CONTAINER(f, struct unsent, fetch);
  struct brk_replica *r = brk_replica_find(sh, &u->topic_id, u->partition);
  if (r && !r->doomed && r->shared && r->raft.state == RAFT_LEADER && r->raft.term == u->m.term)
    send_append(r, &u->m, true);
  free(u);
}

static void fetch(struct brk_replica *r, const struct raft_msg *m, struct log_cold *cold) {
  struct unsent *u = malloc(sizeof *u);
  if (!u) { /* raft tries again */
    log_cold_drop(cold);
    return;
  }
  *u = (struct unsent){
      .fetch = {.what = *cold, .ready = fetched}, .topic_id = r->topic_id, .partition = r->partition, .m = *m};
  brk_cold_fetch(r, &u->fetch);
}

/* ---- messages ---- */

/* Ranges that begin at m->pos.off; m->end becomes where they end. */
static enum kp_err read_records(struct brk_replica *r, struct raft_msg *m, int64_t room, struct log_range *ranges,
                                int32_t *ret_n, int64_t *ret_bytes) {
  struct log_state st;
  log_get_state(r->log, &st);
  /* What was deleted may lie in the batch that the log begins with. */
  kp_offset at = m->pos.off < st.log_start_offset ? st.log_start_offset : m->pos.off;
  enum kp_err err = KP_ERR_NONE;
  *ret_n = 0;
  *ret_bytes = 0;
  while (at < m->end && *ret_n < RANGES_MAX && *ret_bytes < room) {
    struct log_range *range = &ranges[*ret_n];
    err = log_read(r->log, at, m->end, room - *ret_bytes, *ret_n == 0, range);
    if (err != KP_ERR_NONE || range->n == 0) break;
    at = range->next_offset < m->end ? range->next_offset : m->end;
    *ret_bytes += range->n;
    ++*ret_n;
  }
  if (*ret_n > 0) err = KP_ERR_NONE;                  /* the rest is for the next message */
  if (*ret_n == 0 && err == KP_ERR_NONE) at = m->end; /* compaction has left nothing of it */
  if (at < m->end) m->entries_n = 0;
  m->end = at;
  return err;
}

/* The records can't leave now. That somebody leads is heard all the same, or a busy connection would end in elections.
 * Raft isn't told that anything was sent: it gives them again with the next heartbeat, or when there is room. */
static void send_beat(struct brk_replica *r, struct raft_msg *m) {
  m->end = m->pos.off;
  m->entries_n = 0;
  if (m->ask) (void)r->sh->partitions->talk->raft(r->sh, brk_raft_node(m->to), &r->topic_id, r->partition, m, NULL, 0);
}

static void paced_fires(struct brk_shard *sh, struct brk_timer *t) {
  (void)sh;
  struct brk_replica *r = KP_CONTAINER(t, struct brk_shared, paced)->r;
  struct raft_peer_info p;
  for (int32_t i = 0; !r->doomed && raft_peer_info(&r->raft, i, &p); i++)
    if (!p.down && brk_shared_throttled(r, brk_raft_node(p.id)))
      brk_replica_step(r, (struct raft_event){.kind = RAFT_PEER_UP, .id = p.id});
}

/* Of `room`, what a throttled follower may get now. 0: raft gives it again when the time has come. */
static int64_t paced(struct brk_replica *r, int64_t room) {
  int64_t wait_ms = brk_pace_wait_ms(r->sh, BRK_PACE_LEADER), portion = brk_pace_portion(r->sh, BRK_PACE_LEADER, room);
  if (wait_ms == 0) return portion > 0 ? portion : room;
  r->shared->paced.fire = paced_fires;
  brk_timer_set(r->sh, &r->shared->paced, r->sh->mono_ms + wait_ms);
  return 0;
}

static void send_append(struct brk_replica *r, struct raft_msg *m, bool wait) {
  int32_t node = brk_raft_node(m->to), n;
  int64_t room = r->sh->partitions->talk->room(r->sh, node), bytes;
  struct log_range ranges[RANGES_MAX];
  struct log_cold cold = {0};
  struct raft_msg whole = *m;
  bool throttled = brk_shared_throttled(r, node);
  if (room <= 0) brk_shared_stick(r, m->to);
  if (room > 0 && throttled) room = paced(r, room);
  if (room <= 0) {
    send_beat(r, m);
    return;
  }
  log_nowait(r->log, wait ? NULL : &cold);
  enum kp_err err = read_records(r, m, room < BYTES_MAX ? room : BYTES_MAX, ranges, &n, &bytes);
  log_nowait(r->log, NULL);
  if (err == KP_ERR_WOULD_BLOCK) {
    fetch(r, &whole, &cold);
    return;
  }
  log_cold_drop(&cold);
  if (err != KP_ERR_NONE) { /* a fault, told by whoever listens */
    /* What is committed others have whole. What isn't can't be from here: they shall miss their leader. */
    if (m->pos.off < r->high_watermark) send_beat(r, m);
    return;
  }
  if (throttled) brk_pace_pay(r->sh, BRK_PACE_LEADER, bytes);
  if (r->sh->partitions->talk->raft(r->sh, node, &r->topic_id, r->partition, m, ranges, n)) sent(r, m, bytes);
}

static void say(struct brk_replica *r, struct raft_msg *m) {
  /* To the replica that this node had on a disk that it lost, and that still votes: nobody is there. */
  if (brk_raft_node(m->to) == r->sh->server->node_id) return;
  if (m->kind == RAFT_MSG_APPEND) {
    struct log_state st;
    log_get_state(r->log, &st);
    m->log_start = st.log_start_offset;   /* raft knows where its batch begins */
    brk_install_forget(r->shared, m->to); /* it needs no beginning any more */
  }
  if (m->kind == RAFT_MSG_APPENDED) m->log_start = r->shared->spare;
  if (m->kind == RAFT_MSG_INSTALL) {
    brk_install_send(r, m);
    return;
  }
  if (m->kind == RAFT_MSG_APPEND && m->end > m->pos.off) {
    send_append(r, m, false);
    return;
  }
  bool left = r->sh->partitions->talk->raft(r->sh, brk_raft_node(m->to), &r->topic_id, r->partition, m, NULL, 0);
  if (left && m->kind == RAFT_MSG_APPEND) sent(r, m, 0);
  if (left && m->kind == RAFT_MSG_APPENDED) r->shared->spare = 0; /* asked once: it may be short no longer */
}

static void say_all(struct brk_shard *sh) {
  struct brk_partitions *ps = sh->partitions;
  while (ps->talks) {
    struct brk_shared *s = ps->talks;
    struct brk_replica *r = s->r;
    struct raft_msg m;
    ps->talks = s->talk_next;
    s->talks = false;
    s->talking = true;
    while (!r->doomed && raft_next(&r->raft, sh->mono_ms, &m)) say(r, &m);
    s->talking = false;
    if (r->doomed || r->raft.due_ms == INT64_MAX) continue;
    if (!s->due.slot || r->raft.due_ms < s->due.at_ms) brk_timer_set(sh, &s->due, r->raft.due_ms);
  }
}

void brk_replicas_talk(struct brk_shard *sh) {
  do say_all(sh);
  while (one_goes_on(sh));
}
