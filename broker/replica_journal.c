#include "broker/replica_journal.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/dirs.h"
#include "broker/journal.h"
#include "broker/leader.h"
#include "broker/maintain.h"
#include "broker/partitions.h"
#include "broker/replica_shared.h"
#include "broker/server.h"
#include "broker/trace.h"
#include "kproto/assert.h"
#include "kproto/mutant.h"

enum { TICK_MS = 1000, RETRY_MS = 500 };

static int32_t dir_of(const struct brk_replica *r) {
  return brk_dir_of_journal(r->sh->server, r->dir);
}

struct log_journal *brk_journal_of(const struct brk_replica *r) {
  return r->sh->server->dirs[dir_of(r)].journal;
}

/* ---- opening ---- */

bool brk_replica_group(struct brk_replica *r, struct log_known *ret_known) {
  struct log_journal *j = brk_journal_of(r);
  bool is_known;
  char name[LOG_JOURNAL_NAME_MAX + 1];
  if (!j) return false;
  snprintf(name, sizeof name, "%s-%d", r->topic, r->partition);
  r->group = log_journal_join(j, &r->topic_id, r->partition, name, ret_known, &is_known);
  return is_known;
}

bool brk_replica_is_young(const struct brk_replica *r) {
  const struct brk_dir *d = &r->sh->server->dirs[dir_of(r)];
  return d->journal && !r->sh->server->scan_all && !log_group_adopted(r->group) &&
         (d->journal_report.found == LOG_JOURNAL_WHOLE || d->journal_report.found == LOG_JOURNAL_TORN);
}

/* Where the log ends as a position. The journal's control list and the log's own epochs say it together: an epoch that
 * only the log has (adopted from Kafka, or written when the journal was not there yet: one voter, nobody else can have
 * led) becomes an entry of the list. Each of them: once compaction has taken an epoch's first batch, and a power cut
 * leader-epoch-checkpoint, nothing else says where it began. */
static struct raft_pos end_of(struct brk_replica *r, const struct log_known *known, const struct log_state *st) {
  struct log_journal *j = brk_journal_of(r);
  struct raft_pos end = {-1, st->log_end_offset, 0};
  bool beyond = false;
  struct log_pos last = {.epoch = -1};
  if (known) last = log_known_end(known, st->log_end_offset, &beyond);
  if (beyond) log_journal_truncate(j, r->group, last);
  if (last.epoch >= 0 && last.epoch >= st->latest_epoch) {
    end.epoch = last.epoch;
    end.ctl = last.ctl;
  } else if (st->latest_epoch >= 0) {
    end.epoch = st->latest_epoch;
    end.ctl = 1;
    kp_epoch epoch = last.epoch;
    for (kp_offset start; log_epoch_next(r->log, &epoch, &start);)
      r->ctl_lsn = log_journal_term_starts(j, r->group, epoch, start);
    KP_ASSERT(epoch == end.epoch, "%s-%d: epochs end with %d, not %d", r->topic, r->partition, epoch, end.epoch);
  }
  return end;
}

static bool same_fault(const struct log_fault *a, const struct log_fault *b) {
  return a->from == b->from && a->to == b->to && a->segment == b->segment && a->position == b->position &&
         a->position_end == b->position_end && a->kind == b->kind;
}

static bool among(const struct log_fault *f, const struct log_fault *all, int32_t n) {
  for (int32_t i = 0; i < n; i++)
    if (same_fault(f, &all[i])) return true;
  return false;
}

/* Faults that the journal knows of and the log no longer has like that: they could be read again, went with their
 * segment, or are others now. */
static void forget_faults(struct brk_replica *r, const struct log_known *known, const struct log_fault *f, int32_t n) {
  for (int32_t i = 0; i < known->faults_n; i++) {
    const struct log_fault *k = &known->faults[i];
    if (among(k, f, n)) continue;
    (void)log_journal_fault_clear(brk_journal_of(r), r->group, k->from, k->to);
    brk_trace(BRK_INFO, "fault_gone", "partition=%s-%d from=%lld to=%lld segment=%lld at=%lld", r->topic, r->partition,
              (long long)k->from, (long long)k->to, (long long)k->segment, (long long)k->position);
  }
}

/* Faults that recovery found go into the journal before anything else happens to the log: the next start may scan less.
 * Rare, so the shard waits for it. */
static void note_faults(struct brk_replica *r, const struct log_known *known) {
  int32_t n = log_faults(r->log, NULL, 0);
  if (!r->group || (n == 0 && (!known || known->faults_n == 0))) return;
  struct log_journal *j = brk_journal_of(r);
  struct log_fault *f = calloc((size_t)n + 1, sizeof *f);
  KP_ASSERT(f != NULL, "no memory for %d faults", n);
  n = log_faults(r->log, f, n);
  if (known) forget_faults(r, known, f, n);
  uint64_t lsn = 0;
  for (int32_t i = 0; i < n; i++) {
    bool old = known && among(&f[i], known->faults, known->faults_n);
    if (!old) lsn = log_journal_fault(j, r->group, &f[i]);
    static const char *const kinds[] = {"?", "corrupt", "lost", "unreadable"};
    brk_trace(BRK_ERROR, "fault", "partition=%s-%d from=%lld to=%lld kind=%s segment=%lld at=%lld found=%s", r->topic,
              r->partition, (long long)f[i].from, (long long)f[i].to, kinds[f[i].kind & 3], (long long)f[i].segment,
              (long long)f[i].position, old ? "before" : "now");
  }
  free(f);
  if (lsn > 0 && log_journal_flush(j, lsn) == KP_ERR_IO)
    brk_server_disk_failed(r->sh->server, r->sh, dir_of(r), "journal", 0);
}

void brk_replica_settle_files(struct brk_replica *r, const struct log_known *known) {
  kp_offset segment, offset;
  int64_t bytes;
  note_faults(r, known);
  if (!r->group) return;
  log_durable_place(r->log, &segment, &bytes, &offset);
  r->seal_from = segment; /* what was sealed before is left to scrub */
  log_trim_limit(r->log, 0);
}

void brk_replica_put_control(struct brk_replica *r, int32_t from) {
  struct log_journal *j = brk_journal_of(r);
  const struct raft_entry *all = r->raft.list.at ? r->raft.list.at : r->raft.list.few;
  for (int32_t i = from; i < r->raft.list.n && r->group; i++) {
    const struct raft_entry *e = &all[i];
    struct raft_pos at = {e->epoch, e->off, e->ctl};
    struct log_members room;
    struct log_entry entry = {e->epoch, e->ctl, e->off, e->arg, (enum log_entry_kind)e->kind};
    /* Where one votes, what is on disk is committed. */
    if (!r->shared && e->kind == RAFT_LOG_START)
      r->ctl_lsn = log_journal_log_start(j, r->group, (struct log_pos){e->epoch, e->off, e->ctl}, e->arg);
    else
      r->ctl_lsn =
          log_journal_entry(j, r->group, &entry, e->kind == RAFT_CONFIG ? brk_shared_members(r, at, &room) : NULL);
  }
}

enum kp_err brk_replica_enter(struct brk_replica *r, const struct log_known *known, bool clean,
                              kp_offset high_watermark) {
  struct log_journal *j = brk_journal_of(r);
  struct log_state st;
  log_get_state(r->log, &st);
  if (st.latest_epoch > r->leader_epoch) r->leader_epoch = st.latest_epoch;
  /* The journal is lost: the controller has raised the epoch above its own, and it has to be above the log's too. */
  bool anew = r->sh->server->scan_all && r->sh->server->journal_lost && !known;
  if (anew && st.latest_epoch >= r->leader_epoch) r->leader_epoch = st.latest_epoch + 1;
  brk_replica_settle_files(r, known);
  if (known && known->term > r->leader_epoch) r->leader_epoch = known->term;
  if (known && log_known_last(known).epoch > r->leader_epoch) r->leader_epoch = log_known_last(known).epoch;
  if (r->group) {
    r->ctl_lsn = known ? known->ctl_lsn : 0; /* a log that was closed in this run may have entries on their way */
    r->log_end = end_of(r, known, &st);
    r->committed = clean ? st.log_end_offset : high_watermark;
    if (!known) log_journal_trim(j, r->group, st.log_start_offset);
    if (!known || known->term < r->leader_epoch)
      r->ctl_lsn = log_journal_hard_state(j, r->group, r->leader_epoch, (uint64_t)r->sh->server->node_id);
    if (log_journal_durable(j, r->ctl_lsn)) r->ctl_lsn = 0;
  }
  return st.latest_epoch < r->leader_epoch ? log_epoch_begin(r->log, r->leader_epoch) : KP_ERR_NONE;
}

static void stir(struct brk_shard *sh, struct brk_journal_shard *js) {
  if (!js->timer.slot && !js->ticking) brk_timer_set(sh, &js->timer, sh->mono_ms + TICK_MS);
}

void brk_replica_watermark(struct brk_replica *r) {
  kp_offset segment, offset;
  int64_t bytes;
  if (!r->group || (r->shared && r->shared->changing)) return; /* what is to be cut is not durable any more */
  if (r->sh->server->sync_later) return; /* recovered, and not on the disk before all are: recover.c comes back here */
  log_durable_place(r->log, &segment, &bytes, &offset);
  if (KP_MUTANT(8)) offset = r->raft.last.off;
  log_journal_watermark(brk_journal_of(r), r->group, segment, bytes, offset);
  brk_journal_stir(r);
}

/* ---- waiting for control entries ---- */

static void link_waiting(struct brk_replica *r, struct brk_replica **list) {
  r->wait_at = list;
  r->wait_next = *list;
  if (*list) (*list)->wait_at = &r->wait_next;
  *list = r;
}

void brk_replica_wait_journal(struct brk_replica *r, uint64_t lsn) {
  struct brk_journal_shard *js = &r->sh->partitions->journals[dir_of(r)];
  if (lsn > js->need) js->need = lsn;
  if (!r->wait_at) link_waiting(r, &js->waiting);
}

void brk_replica_ctl_wanted(struct brk_replica *r) {
  if (r->ctl_lsn && !r->doomed) brk_replica_wait_journal(r, r->ctl_lsn);
}

static void unlink_waiting(struct brk_replica *r) {
  if (!r->wait_at) return;
  KP_ASSERT(*r->wait_at == r, "%s-%d is not among those that wait", r->topic, r->partition);
  *r->wait_at = r->wait_next;
  if (r->wait_next) r->wait_next->wait_at = r->wait_at;
  r->wait_at = NULL;
}

void brk_replica_trim_to(struct brk_replica *r, kp_offset upto) {
  if (r->trim_lsn && r->trim_upto >= upto) return;
  r->trim_upto = upto;
  r->trim_lsn = log_journal_trim(brk_journal_of(r), r->group, upto);
  brk_replica_wait_journal(r, r->trim_lsn);
}

bool brk_replica_trim(struct brk_replica *r) {
  kp_offset upto = r->group ? log_trim_wanted(r->log) : 0;
  if (r->trim_lsn) return true;
  if (upto == 0 || r->doomed || !brk_replica_leads(r))
    return false; /* a follower's log starts where its leader's does */
  brk_replica_trim_to(r, upto);
  return true;
}

kp_offset brk_replica_whole_from(const struct brk_replica *r, kp_offset start) {
  struct log_state st;
  struct log_range first;
  log_get_state(r->log, &st);
  if (start >= st.log_end_offset) return start;
  if (log_read(r->log, start, st.log_end_offset, 1, true, &first) != KP_ERR_NONE || first.n == 0) return start;
  log_file_unref(first.file);
  return first.base_offset < start ? first.base_offset : start;
}

/* The log start is durable: it holds, whatever retention would say now, and the files may go. */
static void trimmed(struct brk_replica *r) {
  r->trim_lsn = 0;
  log_trim_limit(r->log, r->trim_upto);
  if (log_delete_records(r->log, r->trim_upto, r->high_watermark) == KP_ERR_NONE) brk_replica_wake(r);
  if (r->shared)
    brk_replica_step(r, (struct raft_event){.kind = RAFT_TRIMMED, .pos.off = brk_replica_whole_from(r, r->trim_upto)});
  if (r->deletes) brk_replica_deletes(r);
  brk_maintain(r);
}

/* What r waits for is durable, all or in part. */
static void go_on(struct brk_replica *r, struct log_journal *j) {
  uint64_t change_lsn = r->shared ? r->shared->change_lsn : 0;
  bool ctl = r->ctl_lsn && log_journal_durable(j, r->ctl_lsn),
       trim = r->trim_lsn && log_journal_durable(j, r->trim_lsn),
       change = change_lsn && log_journal_durable(j, change_lsn);
  if ((!r->ctl_lsn || ctl) && (!r->trim_lsn || trim) && (!change_lsn || change)) unlink_waiting(r);
  if (ctl) {
    r->ctl_lsn = 0;
    if (r->shared)
      brk_shared_ctl_durable(r);
    else
      brk_replica_step(r, (struct raft_event){.kind = RAFT_CTL_PERSISTED, .pos = r->raft.last});
  }
  if (change && !r->doomed) brk_follow_changed(r);
  if (trim && !r->doomed) trimmed(r);
}

static bool can_go_on(const struct brk_replica *r, struct log_journal *j) {
  if (r->shared && r->shared->change_lsn && log_journal_durable(j, r->shared->change_lsn)) return true;
  return (r->ctl_lsn && log_journal_durable(j, r->ctl_lsn)) || (r->trim_lsn && log_journal_durable(j, r->trim_lsn));
}

/* Each of those that wait now, once: answers may append, and so wait again, or end another replica's waiting. */
static void wake_durable(struct brk_journal_shard *js) {
  struct log_journal *j = js->dir->journal;
  js->waking = js->waiting;
  js->waiting = NULL;
  if (js->waking) js->waking->wait_at = &js->waking;
  while (js->waking) {
    struct brk_replica *r = js->waking;
    unlink_waiting(r);
    link_waiting(r, &js->waiting);
    if (can_go_on(r, j)) go_on(r, j);
  }
}

static void flush_run(struct brk_job *job) {
  struct brk_journal_shard *js = KP_CONTAINER(job, struct brk_journal_shard, flush_job);
  js->flush_err = log_journal_flush(js->dir->journal, js->need_flushing);
}

static void failed(struct brk_shard *sh, struct brk_journal_shard *js) {
  brk_server_disk_failed(sh->server, sh, (int32_t)(js->dir - sh->server->dirs), "journal", 0);
}

static void flush_done(struct brk_shard *sh, struct brk_job *job) {
  struct brk_journal_shard *js = KP_CONTAINER(job, struct brk_journal_shard, flush_job);
  js->flushing = false;
  if (js->flush_err == KP_ERR_NO_SPACE || js->flush_err == KP_ERR_AGAIN) {
    if (!js->retry) brk_trace(BRK_ERROR, "journal_full", "dir=%s what=\"control entries wait\"", js->dir->path);
    js->retry = true;
    brk_timer_set(sh, &js->timer, sh->mono_ms + RETRY_MS);
  } else if (js->flush_err != KP_ERR_NONE) {
    failed(sh, js);
  } else {
    js->retry = false;
    wake_durable(js);
    stir(sh, js);
  }
}

void brk_journal_flush(struct brk_shard *sh) {
  for (int32_t i = 0; i < sh->server->dirs_n; i++) {
    struct brk_journal_shard *js = &sh->partitions->journals[i];
    if (!js->waiting || js->flushing || js->retry || js->dir->failed) continue;
    js->flushing = true;
    js->need_flushing = js->need;
    js->flush_job.run = flush_run;
    js->flush_job.done = flush_done;
    js->flush_job.urgent = true; /* votes that wait behind thousands of flushes come too late, and cause more */
    brk_job_submit(sh, &js->flush_job);
  }
}

/* ---- what nobody waits for ---- */

static void tick_run(struct brk_job *job) {
  struct brk_journal_shard *js = KP_CONTAINER(job, struct brk_journal_shard, tick_job);
  js->tick_err = log_journal_tick(js->dir->journal, js->tick_now_ms);
}

static void tick_done(struct brk_shard *sh, struct brk_job *job) {
  struct brk_journal_shard *js = KP_CONTAINER(job, struct brk_journal_shard, tick_job);
  js->ticking = false;
  if (js->tick_err == KP_ERR_IO && !js->dir->failed) failed(sh, js);
  if (js->tick_err == KP_ERR_NONE && log_journal_pending(js->dir->journal)) stir(sh, js);
}

static void timer_fires(struct brk_shard *sh, struct brk_timer *t) {
  struct brk_journal_shard *js = KP_CONTAINER(t, struct brk_journal_shard, timer);
  js->retry = false; /* a flush that found no room is tried at this turn's end */
  if (js->ticking || js->dir->failed) return;
  js->ticking = true;
  js->tick_now_ms = sh->now_ms;
  js->tick_job.run = tick_run;
  js->tick_job.done = tick_done;
  brk_job_submit(sh, &js->tick_job);
}

void brk_journal_stir(struct brk_replica *r) {
  stir(r->sh, &r->sh->partitions->journals[dir_of(r)]);
}

void brk_journal_shard_init(struct brk_shard *sh) {
  for (int32_t i = 0; i < sh->server->dirs_n; i++) {
    struct brk_journal_shard *js = &sh->partitions->journals[i];
    js->dir = &sh->server->dirs[i];
    js->timer.fire = timer_fires;
    if (sh->id == 0 && js->dir->journal) stir(sh, js); /* the spare file */
  }
}

void brk_journal_shard_done(struct brk_shard *sh) {
  for (int32_t i = 0; i < sh->server->dirs_n; i++) brk_timer_cancel(sh, &sh->partitions->journals[i].timer);
}

/* ---- DeleteRecords ---- */

static void finish(struct brk_replica *r, struct brk_delete *d, enum kp_err err) {
  struct log_state st;
  log_get_state(r->log, &st);
  d->low_watermark = st.log_start_offset;
  d->err = err <= -100 ? KP_ERR_KAFKA_STORAGE_ERROR : err;
  d->done(d);
}

/* The first one becomes a control entry as soon as raft takes one. */
static void submit_first(struct brk_replica *r) {
  struct brk_delete *d = r->deletes;
  if (!d || d->submitted) return;
  if (!raft_submit_ready(&r->raft, RAFT_LOG_START)) {
    brk_replica_ctl_wanted(r);
    return;
  }
  d->submitted = true;
  d->at = (struct raft_pos){r->raft.last.epoch, r->raft.last.off, r->raft.last.ctl + 1};
  brk_replica_step(r, (struct raft_event){.kind = RAFT_SUBMIT, .entry = RAFT_LOG_START, .arg = d->before});
  brk_replica_ctl_wanted(r);
}

/* The first one is committed, and where others vote too, its log start is in the journal. */
static bool delete_done(const struct brk_replica *r) {
  const struct brk_delete *d = r->deletes;
  struct log_state st;
  if (!d || !d->submitted || raft_pos_cmp(r->raft.commit, d->at) < 0) return false;
  log_get_state(r->log, &st);
  return !r->shared || st.log_start_offset >= d->before;
}

static void fail_deletes(struct brk_replica *r, enum kp_err err) {
  while (r->deletes) {
    struct brk_delete *d = r->deletes;
    r->deletes = d->next;
    finish(r, d, err);
  }
}

void brk_replica_deletes(struct brk_replica *r) {
  /* Its entry may be gone with the next leader's log, which would hold up all that come later. Who asks again asks
   * there, and it makes no difference if it was done. */
  if (r->raft.state != RAFT_LEADER) fail_deletes(r, KP_ERR_NOT_LEADER_OR_FOLLOWER);
  while (delete_done(r)) {
    struct brk_delete *d = r->deletes;
    r->deletes = d->next;
    enum kp_err err = log_delete_records(r->log, d->before, r->high_watermark);
    brk_replica_wake(r);
    finish(r, d, err);
  }
  submit_first(r);
}

void brk_replica_delete_records(struct brk_replica *r, struct brk_delete *d) {
  struct log_state st;
  log_get_state(r->log, &st);
  enum kp_err err = r->doomed               ? KP_ERR_UNKNOWN_TOPIC_OR_PARTITION
                    : !brk_replica_leads(r) ? KP_ERR_NOT_LEADER_OR_FOLLOWER
                    : log_failed(r->log)    ? KP_ERR_IO
                                            : KP_ERR_NONE;
  if (err == KP_ERR_NONE && d->before == -1) d->before = r->high_watermark;
  if (err == KP_ERR_NONE && (d->before < 0 || d->before > r->high_watermark)) err = KP_ERR_OFFSET_OUT_OF_RANGE;
  if (err != KP_ERR_NONE || d->before <= st.log_start_offset || !r->group || KP_MUTANT(13)) {
    if (err == KP_ERR_NONE) err = log_delete_records(r->log, d->before, r->high_watermark);
    if (err == KP_ERR_NONE) brk_replica_wake(r);
    finish(r, d, err);
    return;
  }
  d->submitted = false;
  d->next = NULL;
  struct brk_delete **at = &r->deletes;
  while (*at) at = &(*at)->next;
  *at = d;
  brk_replica_deletes(r);
}

void brk_replica_journal_stop(struct brk_replica *r, enum kp_err err) {
  unlink_waiting(r);
  fail_deletes(r, err);
}
