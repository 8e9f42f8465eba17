/* Append, commit, flush. The path of an acks=all batch: log_append (one pwritev) -> raft APPENDED -> dirty; at the
 * turn's end one flush begins per dirty partition, on a disk worker; what arrives meanwhile is answered by the next
 * one. Completion -> raft DATA_PERSISTED -> COMMIT -> high watermark -> answers and long polls. The first batch of a
 * term also waits for the journal, which is flushed at the same time, once for all partitions. */
#include "broker/replica.h"

#include <stdlib.h>

#include "broker/bury.h"
#include "broker/checkpoints.h"
#include "broker/cleaner.h"
#include "broker/flush_many.h"
#include "broker/journal.h"
#include "broker/key_index.h"
#include "broker/maintain.h"
#include "broker/open_list.h"
#include "broker/partitions.h"
#include "broker/placed.h"
#include "broker/replica_journal.h"
#include "broker/replica_shared.h"
#include "broker/server.h"
#include "broker/space.h"
#include "broker/trace.h"
#include "kproto/assert.h"
#include "kproto/mutant.h"

static void waiter_unlink(struct brk_waiter *w) {
  w->prev->next = w->next;
  w->next->prev = w->prev;
  w->next = w->prev = NULL;
}

void brk_replica_wait(struct brk_replica *r, struct brk_waiter *w) {
  KP_ASSERT(w->prev == NULL, "waiter %p is already linked", (void *)w);
  w->next = &r->waiters;
  w->prev = r->waiters.prev;
  w->prev->next = w;
  r->waiters.prev = w;
}

void brk_replica_unwait(struct brk_waiter *w) {
  if (w->prev) waiter_unlink(w);
}

void brk_replica_wake(struct brk_replica *r) {
  brk_key_index_moved(r);
  /* A round of its own: those that wait again join the next one, and whoever stops waiting meanwhile leaves this one.
   */
  struct brk_waiter round = {.next = r->waiters.next, .prev = r->waiters.prev};
  if (round.next == &r->waiters) return;
  round.next->prev = round.prev->next = &round;
  r->waiters.next = r->waiters.prev = &r->waiters;
  while (round.next != &round) {
    struct brk_waiter *w = round.next;
    waiter_unlink(w);
    w->wake(w);
  }
}

static void append_unlink(struct brk_append *a) {
  a->prev->next = a->next;
  a->next->prev = a->prev;
}

static void append_link(struct brk_append *list, struct brk_append *a) {
  a->next = list;
  a->prev = list->prev;
  a->prev->next = a;
  list->prev = a;
}

static void append_done(struct brk_append *a, enum kp_err err) {
  a->err = err;
  a->done(a);
}

static void answer_all(struct brk_append *list, enum kp_err err) {
  while (list->next != list) {
    struct brk_append *a = list->next;
    append_unlink(a);
    append_done(a, err);
  }
}

/* What lies below the commit position is committed, if it is in the log: another leader may have replaced it. */
static enum kp_err fate(const struct brk_replica *r, const struct brk_append *a) {
  struct log_state st;
  if (!r->shared) return KP_ERR_NONE;
  log_get_state(r->log, &st);
  if (a->at.off <= st.log_start_offset) return KP_ERR_REQUEST_TIMED_OUT; /* nobody knows any more */
  bool here = a->at.off <= r->raft.last.off && (log_epoch_of(r->log, a->at.off - 1) == a->at.epoch || KP_MUTANT(31));
  return here ? KP_ERR_NONE : KP_ERR_NOT_LEADER_OR_FOLLOWER;
}

/* Committed, and on as many disks as it should be. */
static bool decided(const struct brk_replica *r, const struct brk_append *a) {
  if (raft_pos_cmp(a->at, r->raft.commit) > 0) return false;
  return !r->shared || brk_shared_enough(r, a->at);
}

/* Appends that are committed. A duplicate waits for its original, so the list is not sorted. Whoever is answered may
 * append again, and with relaxed durability come back here within that call: the answered ones are taken out first. */
void brk_replica_answer(struct brk_replica *r) {
  struct brk_append answered = {.next = &answered, .prev = &answered}, lost = {.next = &lost, .prev = &lost};
  for (struct brk_append *a = r->appends.next, *next; a != &r->appends; a = next) {
    next = a->next;
    if (!decided(r, a)) continue;
    append_unlink(a);
    a->err = fate(r, a);
    append_link(a->err == KP_ERR_NONE ? &answered : &lost, a);
  }
  answer_all(&answered, KP_ERR_NONE);
  while (lost.next != &lost) {
    struct brk_append *a = lost.next;
    append_unlink(a);
    append_done(a, a->err);
  }
}

static void commit(struct brk_replica *r) {
  kp_offset to = r->raft.commit.off;
  KP_ASSERT(to >= r->high_watermark, "%s-%d high watermark %lld goes back to %lld", r->topic, r->partition,
            (long long)r->high_watermark, (long long)to);
  bool moved = to > r->high_watermark;
  r->high_watermark = to;
  if (moved && !r->metadata) brk_checkpoints_changed(r->sh);
  if (moved || r->shared) brk_replica_answer(r);
  if (moved) brk_replica_wake(r);
  if (r->deletes) brk_replica_deletes(r);
}

bool brk_replica_try(struct brk_replica *r, struct raft_event ev) {
  struct raft_update up;
  ev.now_ms = r->sh->mono_ms;
  bool possible = raft_step(&r->raft, &ev, &up) == 0;
  if (!possible && (up.flags & RAFT_UPDATE_ROOM) && brk_shared_grow(r)) possible = raft_step(&r->raft, &ev, &up) == 0;
  if (!possible) return false;
  if (r->shared) brk_shared_before(r, &ev, &up);
  if (up.flags & RAFT_UPDATE_CONTROL) brk_replica_put_control(r, up.entries_from);
  if (up.flags & RAFT_UPDATE_COMMIT) commit(r);
  if (r->shared && !r->doomed) brk_shared_after(r, &ev, &up);
  return true;
}

void brk_replica_step(struct brk_replica *r, struct raft_event ev) {
  bool possible = brk_replica_try(r, ev);
  KP_ASSERT(possible, "%s-%d event=%d off=%lld last=%lld", r->topic, r->partition, (int)ev.kind, (long long)ev.pos.off,
            (long long)r->raft.last.off);
}

static void mark_dirty(struct brk_replica *r) {
  if (r->in_dirty || r->doomed) return;
  r->in_dirty = true;
  r->next_dirty = r->sh->partitions->dirty;
  r->sh->partitions->dirty = r;
}

void brk_replica_flush_soon(struct brk_replica *r) {
  mark_dirty(r);
}

static void note_deadline(struct brk_replica *r, const struct brk_append *a) {
  if (a->deadline_ms && (!r->deadline.slot || a->deadline_ms < r->deadline.at_ms))
    brk_timer_set(r->sh, &r->deadline, a->deadline_ms);
}

void brk_replica_hurry(struct brk_replica *r, int64_t deadline_ms) {
  for (struct brk_append *a = r->appends.next; a != &r->appends; a = a->next) {
    if (!a->deadline_ms || a->deadline_ms > deadline_ms) a->deadline_ms = deadline_ms;
    note_deadline(r, a);
  }
}

/* Those of *list that are late go to *late. Returns when the next one is. */
static int64_t sort_out(struct brk_append *list, int64_t now_ms, struct brk_append *late) {
  int64_t next = INT64_MAX;
  for (struct brk_append *a = list->next, *after; a != list; a = after) {
    after = a->next;
    if (a->deadline_ms && a->deadline_ms <= now_ms) {
      append_unlink(a);
      append_link(late, a);
    } else if (a->deadline_ms && a->deadline_ms < next) {
      next = a->deadline_ms;
    }
  }
  return next;
}

static void deadline_fires(struct brk_shard *sh, struct brk_timer *t) {
  struct brk_replica *r = KP_CONTAINER(t, struct brk_replica, deadline);
  struct brk_append late = {.next = &late, .prev = &late};
  int64_t next = sort_out(&r->appends, sh->mono_ms, &late), held = sort_out(&r->held, sh->mono_ms, &late);
  if (held < next) next = held;
  if (next != INT64_MAX) brk_timer_set(sh, t, next);
  answer_all(&late, r->shared ? brk_shared_late(r) : KP_ERR_REQUEST_TIMED_OUT);
}

static void flush_due_fires(struct brk_shard *sh, struct brk_timer *t) {
  (void)sh;
  mark_dirty(KP_CONTAINER(t, struct brk_replica, flush_due));
}

enum { SELF = 1 }; /* one voter: nobody asks for its name */

void brk_replica_init(struct brk_replica *r) {
  r->appends.next = r->appends.prev = &r->appends;
  r->held.next = r->held.prev = &r->held;
  r->waiters.next = r->waiters.prev = &r->waiters;
  r->deadline.fire = deadline_fires;
  r->flush_due.fire = flush_due_fires;
  if (r->shared) {
    brk_shared_start(r);
    return;
  }
  raft_init(&r->raft, SELF, NULL, 0);
  struct log_state st;
  log_get_state(r->log, &st);
  r->segments_n = st.segments_n;
  /* With relaxed durability what the page cache has counts as durable. */
  int64_t durable = r->config.page_cache ? st.log_end_offset : st.durable_offset;
  struct raft_found found = {.term = r->leader_epoch,
                             .appointed = SELF,
                             .base = {r->leader_epoch, 0, 1},
                             .end = st.log_end_offset,
                             .durable = durable,
                             .commit = durable};
  if (r->group) {
    found.base = (struct raft_pos){r->log_end.epoch, 0, r->log_end.ctl};
    found.ctl_pending = r->ctl_lsn != 0;
    if (r->committed < durable) found.commit = r->committed;
  }
  r->high_watermark = found.commit;
  brk_replica_step(r, (struct raft_event){.kind = RAFT_START, .found = &found});
  brk_replica_watermark(r);
  if (r->metadata) return; /* what a start wrote goes with the first change */
  /* What is there and not known to be committed is wanted by readers; else nothing waits, and nothing is synced. */
  if (r->high_watermark < durable) brk_replica_ctl_wanted(r);
  if (durable < st.log_end_offset) mark_dirty(r);
}

/* Which of log.h's errors a client sees. Nothing was appended, so none of them is in doubt. */
static enum kp_err append_error(enum kp_err err) {
  return err <= -100 ? KP_ERR_KAFKA_STORAGE_ERROR : err;
}

/* Relaxed durability: flush by count, by age, and what a roll has sealed; nobody waits for it. */
static void flush_by_rule(struct brk_replica *r, const struct log_state *st) {
  const struct log_config *c = &r->config.log;
  bool rolled = st->segments_n != r->segments_n;
  if (rolled || st->log_end_offset - st->durable_offset >= c->flush_messages)
    mark_dirty(r);
  else if (c->flush_ms < INT64_MAX && !r->flush_due.slot)
    brk_timer_set(r->sh, &r->flush_due, r->sh->mono_ms + c->flush_ms);
}

/* The first append makes the directory of a log that had none. */
enum kp_err brk_replica_list(struct brk_replica *r) {
  if (r->listed || r->metadata) return KP_ERR_NONE;
  enum kp_err err = brk_open_list_add(r->sh, &r->topic_id, r->partition);
  r->listed = err == KP_ERR_NONE;
  return err;
}

static void append_now(struct brk_replica *r, struct brk_append *a, bool again);

/* What the first held append lacked is there: on with them, in order. */
static void held_ready(struct brk_shard *sh, struct brk_cold *f) {
  (void)sh;
  struct brk_replica *r = KP_CONTAINER(f, struct brk_replica, cold);
  r->fetching = false;
  if (r->doomed) {
    if (r->burying && !brk_replica_busy(r)) brk_replica_bury(r);
    return;
  }
  brk_replica_go_on(r);
}

void brk_replica_go_on(struct brk_replica *r) {
  if (r->going_on) return;
  r->going_on = true;
  while (!r->fetching && r->held.next != &r->held && !(r->shared && brk_shared_admits(r, NULL) == KP_ERR_WOULD_BLOCK)) {
    struct brk_append *a = r->held.next;
    append_unlink(a);
    append_now(r, a, true);
  }
  r->going_on = false;
}

/* Appends never overtake each other: what comes while one is held waits behind it. */
static void hold(struct brk_replica *r, struct brk_append *a, bool first) {
  struct brk_append *at = first ? r->held.next : &r->held;
  a->next = at;
  a->prev = at->prev;
  a->prev->next = a->next->prev = a;
  note_deadline(r, a);
}

void brk_replica_append(struct brk_replica *r, struct brk_append *a) {
  if (r->held.next != &r->held && !r->doomed)
    hold(r, a, false);
  else
    append_now(r, a, false);
}

void brk_replica_persisted(struct brk_replica *r) {
  struct log_state st;
  log_get_state(r->log, &st);
  kp_offset durable = r->config.page_cache ? st.log_end_offset : st.durable_offset;
  brk_replica_step(
      r, (struct raft_event){.kind = RAFT_DATA_PERSISTED, .pos.off = durable, .generation = r->raft.generation});
  if (st.durable_offset < (r->config.page_cache ? st.active_base : st.log_end_offset)) mark_dirty(r);
}

void brk_replica_appended(struct brk_replica *r, const struct raft_msg *m, int64_t bytes) {
  struct log_state st;
  r->look_ms = 0;
  log_get_state(r->log, &st);
  brk_replica_step(r,
                   (struct raft_event){.kind = RAFT_APPENDED, .pos.off = st.log_end_offset, .msg = m, .bytes = bytes});
  brk_replica_ctl_wanted(r);
  if (r->config.page_cache || KP_MUTANT(3) || (KP_MUTANT(30) && m)) {
    flush_by_rule(r, &st);
    brk_replica_step(r, (struct raft_event){.kind = RAFT_DATA_PERSISTED,
                                            .pos.off = st.log_end_offset,
                                            .generation = r->raft.generation});
  } else {
    mark_dirty(r);
  }
  r->segments_n = st.segments_n;
}

/* NONE, WOULD_BLOCK, or what the client is told. */
static enum kp_err admits(struct brk_replica *r, const struct brk_append *a) {
  if (r->doomed) return KP_ERR_UNKNOWN_TOPIC_OR_PARTITION;
  if (log_failed(r->log)) return KP_ERR_KAFKA_STORAGE_ERROR;
  enum kp_err err = r->shared ? brk_shared_admits(r, a) : KP_ERR_NONE;
  if (err != KP_ERR_NONE || r->internal || brk_space_admits(r->sh, (int64_t)a->log.n)) return err;
  brk_shared_no_room(r);
  return KP_ERR_KAFKA_STORAGE_ERROR;
}

static void append_now(struct brk_replica *r, struct brk_append *a, bool again) {
  enum kp_err err = admits(r, a);
  if (err == KP_ERR_WOULD_BLOCK && r->metadata) err = KP_ERR_NOT_LEADER_OR_FOLLOWER; /* its appends can't be held */
  if (err == KP_ERR_WOULD_BLOCK) {
    hold(r, a, true);
    return;
  }
  if (err != KP_ERR_NONE) {
    append_done(a, err);
    return;
  }
  a->log.leader_epoch = r->leader_epoch;
  a->log.now_ms = r->sh->now_ms;
  a->log.mends = r->raft.others != NULL;
  if (!again) r->tries = (struct brk_call){0};
  log_nowait(r->log, r->metadata ? NULL : brk_cold_for(&r->tries, &r->cold.what));
  err = brk_replica_list(r);
  if (err == KP_ERR_NONE) err = log_append(r->log, &a->log);
  log_nowait(r->log, NULL);
  if (err == KP_ERR_WOULD_BLOCK) {
    hold(r, a, true);
    brk_cold_note(&r->tries, &r->cold.what);
    r->cold.ready = held_ready;
    r->fetching = true;
    brk_cold_fetch(r, &r->cold);
    return;
  }
  if (again) r->tries = (struct brk_call){0};
  if (err != KP_ERR_NONE) {
    if (err == KP_ERR_NO_SPACE) {
      brk_space_exhausted(r->sh);
      brk_shared_no_room(r);
    }
    if (err <= -100 && !r->append_fails) { /* a full disk: once, not for every try of every client */
      brk_trace(BRK_ERROR, "append_failed", "partition=%s-%d err=%s", r->topic, r->partition, kp_err_name(err));
      r->append_fails = true;
    }
    /* Others could lead instead of a log that takes nothing more. */
    if (r->shared && log_failed(r->log)) brk_server_disk_failed(r->sh->server, r->sh, r->dir, r->topic, r->partition);
    /* A write that broke off and could not be taken back may be there after the next start. */
    append_done(a, log_failed(r->log) ? KP_ERR_REQUEST_TIMED_OUT : append_error(err));
    return;
  }
  if (r->append_fails) brk_trace(BRK_INFO, "append_works_again", "partition=%s-%d", r->topic, r->partition);
  r->append_fails = false;
  r->used_ms = r->sh->mono_ms;
  if (!a->log.duplicate) {
    r->sh->partitions->appended_bytes += (int64_t)a->log.n;
    brk_space_appended(r->sh, (int64_t)a->log.n);
  }
  a->at = (struct raft_pos){r->leader_epoch, a->log.last_offset + 1, 0};
  if (a->log.duplicate) a->at.epoch = log_epoch_of(r->log, a->log.last_offset);
  bool waits = a->acks == -1 && !decided(r, a) && !(KP_MUTANT(61) && a->log.duplicate);
  if (waits) { /* linked first: with relaxed durability it commits within this call */
    append_link(&r->appends, a);
    note_deadline(r, a);
  }
  if (!a->log.duplicate) brk_replica_appended(r, NULL, (int64_t)a->log.n);
  if (!waits) append_done(a, KP_ERR_NONE);
}

kp_offset brk_replica_last_stable_offset(const struct brk_replica *r) {
  return log_last_stable_offset(r->log, r->high_watermark);
}

/* ---- flush ---- */

/* Descriptors come back when somebody lets go of some. */
enum { FLUSH_AGAIN_MS = 50 };

static void flush_run(struct brk_job *j) {
  struct brk_replica *r = KP_CONTAINER(j, struct brk_replica, flush_job);
  enum kp_err err = brk_placed_flushes(r);
  if (err == KP_ERR_NONE && r->dir > 0) err = brk_placed_sync(r->sh->server);
  if (err == KP_ERR_NONE)
    log_flush_run(&r->flush);
  else
    log_flush_synced(&r->flush, err);
}

void brk_replica_flushed(struct brk_replica *r) {
  struct brk_shard *sh = r->sh;
  r->flushing = false;
  enum kp_err err = log_flush_end(r->log, &r->flush);
  if (!r->metadata) brk_checkpoints_changed(sh);
  if (r->doomed) {
    if (r->burying && !brk_replica_busy(r)) brk_replica_bury(r);
    return;
  }
  if (err == KP_ERR_AGAIN) {
    brk_timer_set(sh, &r->flush_due, sh->mono_ms + FLUSH_AGAIN_MS);
    return;
  }
  if (err != KP_ERR_NONE) {
    /* The pages may be lost and the kernel calls them clean: nothing on this directory can be trusted any more. */
    brk_server_disk_failed(sh->server, sh, r->dir, r->topic, r->partition);
    brk_replica_stop(r, KP_ERR_REQUEST_TIMED_OUT);
    return;
  }
  brk_replica_watermark(r);
  /* Relaxed: what was sealed while the flush ran, or was more than one takes, is dirty still. */
  if (!r->shared || !r->shared->changing) brk_replica_persisted(r);
  if (r->metadata) return; /* the controller looks after its files */
  brk_seal(r);
  if (r->maintain_due) brk_maintain(r);
}

static void flush_done(struct brk_shard *sh, struct brk_job *j) {
  (void)sh;
  brk_replica_flushed(KP_CONTAINER(j, struct brk_replica, flush_job));
}

void brk_replicas_flush(struct brk_shard *sh) {
  struct brk_partitions *ps = sh->partitions;
  if (ps->talks || ps->stuck) brk_replicas_talk(sh);
  brk_journal_flush(sh);
  if (brk_flush_many(sh)) return;
  struct brk_replica *r = ps->dirty;
  ps->dirty = NULL;
  while (r) {
    struct brk_replica *next = r->next_dirty;
    r->in_dirty = false;
    /* While one flush runs, the rest waits for its end: that is the group commit. */
    if (!r->flushing && !r->doomed && log_flush_begin(r->log, &r->flush)) {
      r->flushing = true;
      r->flush_job.run = flush_run;
      r->flush_job.done = flush_done;
      brk_timer_cancel(sh, &r->flush_due);
      brk_job_submit(sh, &r->flush_job);
    }
    r = next;
  }
}

void brk_replica_give_up(struct brk_replica *r, enum kp_err err) {
  brk_replica_journal_stop(r, err);
  answer_all(&r->appends, err);
  brk_reads_fail(r);
}

void brk_replica_stop(struct brk_replica *r, enum kp_err err) {
  r->doomed = true;
  /* What was appended may yet be committed by the others, unless the topic is gone. */
  bool in_doubt = r->shared && err != KP_ERR_UNKNOWN_TOPIC_OR_PARTITION;
  brk_replica_give_up(r, in_doubt ? KP_ERR_REQUEST_TIMED_OUT : err);
  answer_all(&r->held, err);
  brk_replica_wake(r);
  brk_timer_cancel(r->sh, &r->deadline);
  brk_timer_cancel(r->sh, &r->flush_due);
  brk_cleaner_abort(r);
}

/* ---- replay ---- */

enum { REPLAY_BYTES = 1 << 20 };

static enum kp_err replay_range(struct log_range *range, kp_offset from, kp_offset *next,
                                void (*each)(void *arg, const struct kp_batch *b), void *arg) {
  uint8_t *p = malloc((size_t)range->n);
  if (!p) return KP_ERR_NO_MEMORY;
  size_t got = 0;
  enum kp_err err = log_file_pread(range->file, p, (size_t)range->n, range->position, &got);
  if (err == KP_ERR_NONE && got < (size_t)range->n) err = KP_ERR_TRUNCATED;
  for (size_t at = 0; err == KP_ERR_NONE && at < got;) {
    struct kp_batch b;
    err = kp_batch_parse(p + at, got - at, &b);
    if (err == KP_ERR_NONE) err = kp_batch_check_crc(&b);
    if (err != KP_ERR_NONE) break;
    *next = kp_batch_last_offset(&b) + 1;
    if (*next > from) each(arg, &b);
    at += (size_t)b.size;
  }
  free(p);
  return err;
}

enum kp_err brk_replica_read_error(const struct brk_replica *r, enum kp_err err) {
  if (err == KP_ERR_CORRUPT_MESSAGE && r->raft.others) return KP_ERR_KAFKA_STORAGE_ERROR;
  return err <= -100 && err != KP_ERR_WOULD_BLOCK ? KP_ERR_KAFKA_STORAGE_ERROR : err;
}

enum kp_err brk_replica_replay(struct brk_replica *r, kp_offset from, void (*each)(void *arg, const struct kp_batch *b),
                               void *arg) {
  struct log_state st;
  log_get_state(r->log, &st);
  if (from < st.log_start_offset) from = st.log_start_offset;
  while (from < r->high_watermark) {
    struct log_range range;
    enum kp_err err = log_read(r->log, from, r->high_watermark, REPLAY_BYTES, true, &range);
    if (err != KP_ERR_NONE) return err;
    if (range.n == 0) return KP_ERR_NONE;
    kp_offset next = from;
    err = replay_range(&range, from, &next, each, arg);
    log_file_unref(range.file);
    if (err != KP_ERR_NONE) return err;
    KP_ASSERT(next > from, "%s-%d replay stands still at %lld", r->topic, r->partition, (long long)from);
    from = next;
  }
  return KP_ERR_NONE;
}
