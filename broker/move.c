#include "broker/move.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/cleaner.h"
#include "broker/dirs.h"
#include "broker/loop.h"
#include "broker/partitions.h"
#include "broker/placed.h"
#include "broker/replica_shared.h"
#include "broker/server.h"
#include "broker/space.h"
#include "broker/trace.h"
#include "log/copy.h"

/* The log is closed when a run has copied no more than so much, or at the latest after so many. */
enum { LITTLE_BYTES = 4 << 20, RUNS_MAX = 20 };
/* How long its clients may be sent away before it is closed; then they may go on, and it is tried again. */
enum { DRAIN_MS = 5000, AGAIN_MS = 2000, POLL_MS = 1 };

/* With a limit the disk is left alone between portions. */
enum { PORTION_BYTES_MAX = 64 << 20 };

enum state { COPYING, DRAINING, CHANGING, REMOVING };

struct brk_move {
  struct brk_job job;
  struct brk_timer timer;
  struct brk_move *next;
  struct brk_shard *sh;
  struct kp_uuid topic_id;
  char *topic;
  int32_t partition, from, to, runs;
  enum state state;
  bool forgotten;  /* nobody wants it any more */
  uint64_t opened; /* of a cluster's replica, as the next: what is copied is of this log, as it was then */
  uint32_t rewrites;
  int64_t drain_until_ms;
  kp_offset copied_upto, reaches; /* by all runs that ended; the one under way */
  char source[1400], future[1500], target[1400], gone[1500];
  struct log_copy copy;
  /* Of the closed log, for its new journal. */
  kp_epoch epoch;
  kp_offset log_start, segment, upto;
  int64_t bytes;
  enum kp_err err;
};

static struct brk_move *find(const struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition) {
  struct brk_move *m = sh->partitions->moves;
  while (m && (m->state == REMOVING || m->partition != partition || !kp_uuid_eq(&m->topic_id, topic_id))) m = m->next;
  return m;
}

bool brk_move_closed(const struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition) {
  const struct brk_move *m = find(sh, topic_id, partition);
  return m && m->state != COPYING;
}

bool brk_replica_moves(const struct brk_replica *r) {
  return find(r->sh, &r->topic_id, r->partition) != NULL;
}

bool brk_move_look(struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition, struct brk_moving *ret) {
  const struct brk_move *m = find(sh, topic_id, partition);
  const struct brk_replica *r = brk_replica_find(sh, topic_id, partition);
  struct log_state st = {0};
  if (!m || m->forgotten) return false;
  if (r) log_get_state(r->log, &st);
  int64_t lag = st.log_end_offset - m->copied_upto;
  *ret = (struct brk_moving){m->to, m->copy.written_all, lag > 0 ? lag : 0};
  return true;
}

/* ---- the end ---- */

static void remove_run(struct brk_job *j) {
  struct brk_move *m = KP_CONTAINER(j, struct brk_move, job);
  log_dir_delete(m->sh->server->io, m->future);
  log_dir_delete(m->sh->server->io, m->gone);
}

static void removed(struct brk_shard *sh, struct brk_job *j) {
  struct brk_move *m = KP_CONTAINER(j, struct brk_move, job), **at = &sh->partitions->moves;
  while (*at != m) at = &(*at)->next;
  *at = m->next;
  free(m->topic);
  free(m);
}

/* Its clients may come back; what is left over goes. */
static void end(struct brk_move *m) {
  bool closed = m->state != COPYING;
  m->state = REMOVING;
  m->job.run = remove_run;
  m->job.done = removed;
  brk_job_submit(m->sh, &m->job);
  if (closed && !m->sh->loop->stopping) brk_rouse_all(m->sh); /* others want its vote */
}

static void fail(struct brk_move *m, enum kp_err err) {
  if (!m->forgotten)
    brk_trace(BRK_ERROR, "log_not_moved", "partition=%s-%d to=%s err=%s", m->topic, m->partition,
              m->sh->server->dirs[m->to].path, kp_err_name(err));
  end(m);
}

/* ---- from one directory into the other ---- */

/* Durable before the copy gets the name: what its first start there has to know. */
static enum kp_err tell_journal(const struct brk_move *m) {
  struct log_journal *j = m->sh->server->dirs[m->to].journal;
  char name[LOG_JOURNAL_NAME_MAX + 1];
  bool made;
  snprintf(name, sizeof name, "%.240s-%d", m->topic, m->partition);
  struct log_group *g = log_journal_group_find(j, &m->topic_id, m->partition);
  if (g) log_journal_group_delete(j, g); /* it was here once, and a crash kept the journal from hearing that it left */
  g = log_journal_group(j, &m->topic_id, m->partition, name, &made);
  log_journal_hard_state(j, g, m->epoch, (uint64_t)m->sh->server->node_id);
  log_journal_watermark(j, g, m->segment, m->bytes, m->upto);
  return log_journal_flush(j, log_journal_trim(j, g, m->log_start));
}

static enum kp_err change(struct brk_move *m) {
  struct brk_server *s = m->sh->server;
  struct log_io *io = s->io;
  m->copy.last = true;
  enum kp_err err = log_copy_run(&m->copy);
  if (err == KP_ERR_NONE && m->to > 0) err = brk_placed_add(s, &m->topic_id, m->partition);
  if (err == KP_ERR_NONE) err = brk_placed_sync(s);
  if (err == KP_ERR_NONE) err = io->ops->sync_fs(io, s->dirs[m->to].path);
  if (err == KP_ERR_NONE && !brk_cluster(s)) err = tell_journal(m);
  if (err == KP_ERR_NONE) err = io->ops->rename(io, m->future, m->target);
  if (err != KP_ERR_NONE) return err;
  err = io->ops->sync_dir(io, s->dirs[m->to].path);
  if (err == KP_ERR_NONE) err = io->ops->rename(io, m->source, m->gone);
  if (err == KP_ERR_NONE) err = io->ops->sync_dir(io, s->dirs[m->from].path);
  if (err != KP_ERR_NONE) { /* as it was; before another has written to the one that stays */
    (void)io->ops->rename(io, m->gone, m->source);
    (void)io->ops->rename(io, m->target, m->future);
  }
  return err;
}

static void change_run(struct brk_job *j) {
  struct brk_move *m = KP_CONTAINER(j, struct brk_move, job);
  struct log_io *io = m->sh->server->io;
  struct log_io_stat st;
  m->err = io->ops->stat(io, m->source, &st);
  m->err = m->err == KP_ERR_NONE ? change(m) : m->err == KP_ERR_NOT_FOUND ? KP_ERR_NONE : m->err; /* never written to */
}

static void change_done(struct brk_shard *sh, struct brk_job *j) {
  struct brk_move *m = KP_CONTAINER(j, struct brk_move, job);
  struct brk_server *s = sh->server;
  if (m->forgotten) { /* deleted meanwhile: another topic may want the name */
    if (m->err == KP_ERR_NONE) (void)s->io->ops->rename(s->io, m->target, m->future);
    atomic_fetch_sub(&s->burying, 1);
  }
  if (m->err != KP_ERR_NONE || m->forgotten) {
    fail(m, m->err);
    return;
  }
  struct log_journal *before = s->dirs[m->from].journal;
  struct log_group *g = log_journal_group_find(before, &m->topic_id, m->partition);
  if (g && !brk_cluster(s)) log_journal_group_delete(before, g);
  brk_dir_set(sh, &m->topic_id, m->partition, m->to);
  brk_trace(BRK_INFO, "log_moved", "partition=%s-%d from=%s to=%s bytes=%lld", m->topic, m->partition,
            s->dirs[m->from].path, s->dirs[m->to].path, (long long)m->copy.written_all);
  end(m);
}

/* ---- sending its clients away ---- */

static void copy_more(struct brk_move *m);

static void copy_later(struct brk_shard *sh, struct brk_timer *t) {
  (void)sh;
  copy_more(KP_CONTAINER(t, struct brk_move, timer));
}

static void remember(struct brk_move *m, const struct brk_replica *r) {
  struct log_state st;
  log_get_state(r->log, &st);
  m->epoch = r->leader_epoch;
  m->log_start = st.log_start_offset;
  log_durable_place(r->log, &m->segment, &m->bytes, &m->upto);
}

/* A follower's log doesn't only grow. */
static bool copy_is_stale(const struct brk_move *m, const struct brk_replica *r) {
  return brk_cluster(m->sh->server) &&
         (!r || r->doomed || r->opened != m->opened || r->shared->rewrites != m->rewrites);
}

static void drain(struct brk_shard *sh, struct brk_timer *t) {
  struct brk_move *m = KP_CONTAINER(t, struct brk_move, timer);
  struct brk_replica *r = brk_replica_find(sh, &m->topic_id, m->partition);
  if (m->forgotten) {
    end(m);
    return;
  }
  if (copy_is_stale(m, r)) {
    end(m);
    (void)brk_move(sh, &m->topic_id, m->partition, m->to); /* unless it has left this node */
    return;
  }
  if (r && (!r->shared || brk_shared_retire(r)) && brk_replica_quiet(r)) {
    remember(m, r);
    const struct brk_parked *row = brk_replica_put_away(r);
    if (row && !row->closed) {
      fail(m, KP_ERR_IO);
      return;
    }
    if (row) r = NULL;
  } else if (r && sh->mono_ms < m->drain_until_ms) {
    brk_replica_wake(r); /* whoever waits for news asks again, and is refused */
    brk_timer_set(sh, t, sh->mono_ms + POLL_MS);
    return;
  }
  if (r) {
    m->state = COPYING;
    m->timer.fire = copy_later;
    brk_timer_set(sh, t, sh->mono_ms + AGAIN_MS);
    return;
  }
  m->state = CHANGING;
  m->job.run = change_run;
  m->job.done = change_done;
  brk_job_submit(sh, &m->job);
}

/* ---- copying ---- */

/* Is it too early to copy more? */
static bool rests(struct brk_move *m) {
  int64_t rest_ms = brk_pace_wait_ms(m->sh, BRK_PACE_MOVES);
  m->copy.most = brk_pace_portion(m->sh, BRK_PACE_MOVES, PORTION_BYTES_MAX);
  m->timer.fire = copy_later;
  if (rest_ms > 0) brk_timer_set(m->sh, &m->timer, m->sh->mono_ms + rest_ms);
  return rest_ms > 0;
}

static void copy_run(struct brk_job *j) {
  struct brk_move *m = KP_CONTAINER(j, struct brk_move, job);
  m->err = log_copy_run(&m->copy);
  if (m->err == KP_ERR_NOT_FOUND) m->err = KP_ERR_NONE; /* never written to */
}

static void copy_done(struct brk_shard *sh, struct brk_job *j) {
  struct brk_move *m = KP_CONTAINER(j, struct brk_move, job);
  brk_pace_pay(sh, BRK_PACE_MOVES, m->copy.written);
  if (!m->copy.more) m->copied_upto = m->reaches;
  if (m->err != KP_ERR_NONE || m->forgotten) {
    fail(m, m->err);
  } else if (m->copy.more || (m->copy.most == 0 && m->copy.written > LITTLE_BYTES && ++m->runs < RUNS_MAX)) {
    copy_more(m);
  } else {
    m->state = DRAINING;
    m->drain_until_ms = sh->mono_ms + DRAIN_MS;
    m->timer.fire = drain;
    drain(sh, &m->timer);
  }
}

static void copy_more(struct brk_move *m) {
  struct brk_replica *r;
  enum kp_err err = brk_replica_get(m->sh, &m->topic_id, m->partition, &r);
  if (err != KP_ERR_NONE || m->forgotten) {
    fail(m, err);
    return;
  }
  if (r->cleaning) { /* what it exchanges would be copied in halves; it begins no more rounds */
    brk_cleaner_abort(r);
    m->timer.fire = copy_later;
    brk_timer_set(m->sh, &m->timer, m->sh->mono_ms + POLL_MS);
    return;
  }
  if (rests(m)) return;
  log_durable_place(r->log, &m->copy.segment, &m->copy.bytes, &m->reaches);
  m->job.run = copy_run;
  m->job.done = copy_done;
  brk_job_submit(m->sh, &m->job);
}

static void forget(struct brk_move *m) {
  if (m->forgotten) return;
  m->forgotten = true;
  if (m->state == CHANGING) atomic_fetch_add(&m->sh->server->burying, 1);
  atomic_store(&m->copy.stop, true);
  if (!m->timer.slot) return; /* a job is under way */
  brk_timer_cancel(m->sh, &m->timer);
  end(m);
}

static struct brk_move *begin(struct brk_shard *sh, const struct brk_replica *r, int32_t to) {
  const struct brk_server *s = sh->server;
  struct brk_move *m = calloc(1, sizeof *m);
  char *topic = strdup(r->topic);
  if (!m || !topic) {
    free(m);
    free(topic);
    return NULL;
  }
  uint8_t id[16];
  char hex[33];
  brk_random(sh, id, sizeof id);
  for (size_t i = 0; i < sizeof id; i++) snprintf(hex + 2 * i, 3, "%02x", id[i]);
  m->sh = sh;
  m->topic_id = r->topic_id;
  m->topic = topic;
  m->partition = r->partition;
  m->opened = r->opened;
  m->rewrites = r->shared ? r->shared->rewrites : 0;
  m->from = r->dir;
  m->to = to;
  snprintf(m->source, sizeof m->source, "%s/%s-%d", s->dirs[m->from].path, topic, m->partition);
  snprintf(m->target, sizeof m->target, "%s/%s-%d", s->dirs[to].path, topic, m->partition);
  snprintf(m->future, sizeof m->future, "%s.%s-future", m->target, hex);
  snprintf(m->gone, sizeof m->gone, "%s.%s-delete", m->source, hex);
  m->copy.io = brk_space_disk(s);
  m->copy.from = m->source;
  m->copy.to = m->future;
  m->next = sh->partitions->moves;
  sh->partitions->moves = m;
  return m;
}

enum kp_err brk_move(struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition, int32_t to) {
  struct brk_move *m = find(sh, topic_id, partition);
  struct brk_replica *r;
  if (m && !m->forgotten && m->to == to) return KP_ERR_NONE;
  if (m && m->state == CHANGING) return KP_ERR_NOT_LEADER_OR_FOLLOWER; /* too late to change one's mind: ask again */
  if (m) forget(m);
  enum kp_err err = brk_replica_get(sh, topic_id, partition, &r);
  if (err != KP_ERR_NONE || r->dir == to) return err;
  m = begin(sh, r, to);
  if (!m) return KP_ERR_NO_MEMORY;
  copy_more(m);
  return KP_ERR_NONE;
}

void brk_moves_forget(struct brk_shard *sh, const struct kp_uuid *topic_id) {
  for (struct brk_move *m = sh->partitions->moves; m; m = m->next)
    if (m->state != REMOVING && kp_uuid_eq(&m->topic_id, topic_id)) forget(m);
}

void brk_moves_stop(struct brk_shard *sh) {
  for (struct brk_move *m = sh->partitions->moves; m; m = m->next)
    if (m->state == COPYING || m->state == DRAINING) forget(m);
}
