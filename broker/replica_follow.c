/* A follower's log does what its leader's did. Records come from the receive buffer as they are, offsets and epochs
 * included, and are checked on the way: bit rot stops here. */
#include <stdlib.h>

#include "broker/cleaner.h"
#include "broker/journal.h"
#include "broker/leader.h"
#include "broker/maintain.h"
#include "broker/partitions.h"
#include "broker/replica_journal.h"
#include "broker/replica_shared.h"
#include "broker/server.h"
#include "broker/space.h"
#include "broker/trace.h"
#include "kproto/assert.h"
#include "kproto/mutant.h"

/* ---- records ---- */

static enum kp_err append(struct brk_replica *r, uint8_t *p, size_t n) {
  struct log_append a = {
      .p = p, .n = n, .leader_epoch = r->leader_epoch, .now_ms = r->sh->now_ms, .keep_offsets = true};
  if (n == 0) return KP_ERR_NONE;
  if (!r->internal && !brk_space_admits(r->sh, (int64_t)n)) return KP_ERR_NO_SPACE;
  enum kp_err err = brk_replica_list(r);
  if (err == KP_ERR_NONE) err = log_append(r->log, &a);
  if (err != KP_ERR_NONE) return err;
  r->shared->took = true;
  r->sh->partitions->appended_bytes += (int64_t)n;
  brk_space_appended(r->sh, (int64_t)n);
  return KP_ERR_NONE;
}

static enum kp_err append_empty(struct brk_replica *r, kp_epoch epoch, kp_offset from, kp_offset end) {
  struct kp_buf b;
  kp_buf_init(&b);
  kp_batch_put_empty(&b, &(struct kp_batch){.base_offset = from,
                                            .leader_epoch = epoch,
                                            .last_offset_delta = (int32_t)(end - from - 1),
                                            .max_timestamp = -1,
                                            .producer_id = -1,
                                            .producer_epoch = -1,
                                            .base_sequence = -1});
  enum kp_err err = b.err != KP_ERR_NONE ? b.err : append(r, b.p, b.n);
  kp_buf_done(&b);
  return err;
}

/* No log has a hole of more than two million million offsets. */
enum { EMPTY_MAX = 1000 };

/* The leader's last batches of a piece were compacted away. The end of a log is where its last batch ends, here and
 * after a crash: so there is one, without records, or several where it would be too long. */
static enum kp_err fill(struct brk_replica *r, kp_epoch epoch, kp_offset end) {
  struct log_state st;
  log_get_state(r->log, &st);
  kp_offset at = st.log_end_offset;
  enum kp_err err = at < end && (end - at) / INT32_MAX >= EMPTY_MAX ? KP_ERR_CORRUPT_MESSAGE : KP_ERR_NONE;
  while (err == KP_ERR_NONE && at < end) {
    kp_offset next = end - at > INT32_MAX ? at + INT32_MAX : end;
    err = append_empty(r, epoch, at, next);
    at = next;
  }
  return err;
}

/* One write, or a few where a message is larger than a segment. */
static enum kp_err take(struct brk_replica *r, const struct raft_msg *m, kp_offset from) {
  uint8_t *p = r->shared->records;
  size_t n = r->shared->records_n, begin = 0, at = 0, segment = (size_t)r->config.log.segment_bytes;
  kp_offset next = from;
  while (at < n) {
    struct kp_batch b;
    enum kp_err err = kp_batch_parse(p + at, n - at, &b);
    if (err != KP_ERR_NONE) return KP_ERR_CORRUPT_MESSAGE;
    kp_offset last = kp_batch_last_offset(&b);
    if (last < from) { /* it is here */
      begin = at += (size_t)b.size;
      continue;
    }
    if (b.base_offset < next || last < b.base_offset || last >= m->end || b.leader_epoch != m->pos.epoch)
      return KP_ERR_CORRUPT_MESSAGE;
    err = kp_batch_check_crc(&b);
    if (err != KP_ERR_NONE) return err;
    if (at > begin && at - begin + (size_t)b.size > segment) {
      err = append(r, p + begin, at - begin);
      if (err != KP_ERR_NONE) return err;
      begin = at;
    }
    at += (size_t)b.size;
    next = last + 1;
  }
  enum kp_err err = append(r, p + begin, n - begin);
  return err == KP_ERR_NONE ? fill(r, m->pos.epoch, m->end) : err;
}

enum { PAUSE_MS = 1000 };

static bool throttled(const struct brk_replica *r) {
  return r->raft.state != RAFT_LEADER && brk_shared_throttled(r, r->sh->server->node_id);
}

void brk_follow_take(struct brk_replica *r, const struct raft_msg *m, kp_offset from) {
  struct brk_shared *s = r->shared;
  enum kp_err err = take(r, m, from);
  bool full = err == KP_ERR_NO_SPACE;
  if (err != KP_ERR_NONE && !(full && s->full))
    brk_trace(BRK_ERROR, "records_not_taken", "partition=%s-%d from=%lld bytes=%zu err=%s", r->topic, r->partition,
              (long long)from, s->records_n, kp_err_name(err));
  s->full = full;
  if (err != KP_ERR_NONE) {
    s->pause_ms = PAUSE_MS;
  } else if (throttled(r)) {
    brk_pace_pay(r->sh, BRK_PACE_FOLLOWER, (int64_t)s->records_n);
    s->pause_ms = (int32_t)brk_pace_wait_ms(r->sh, BRK_PACE_FOLLOWER);
  }
  if (log_failed(r->log)) brk_server_disk_failed(r->sh->server, r->sh, r->dir, r->topic, r->partition);
}

static void pause_ends(struct brk_shard *sh, struct brk_timer *t) {
  struct brk_replica *r = KP_CONTAINER(t, struct brk_shared, pause)->r;
  if (r->doomed) return;
  int64_t more_ms = throttled(r) ? brk_pace_wait_ms(sh, BRK_PACE_FOLLOWER) : 0;
  if (more_ms > 0)
    brk_timer_set(sh, t, sh->mono_ms + more_ms);
  else
    brk_replica_step(r, (struct raft_event){.kind = RAFT_FULL, .on = false});
}

void brk_follow_pause(struct brk_replica *r) {
  struct brk_shared *s = r->shared;
  s->pause.fire = pause_ends;
  brk_timer_set(r->sh, &s->pause, r->sh->mono_ms + s->pause_ms);
  s->pause_ms = 0;
  brk_replica_step(r, (struct raft_event){.kind = RAFT_FULL, .on = true});
}

static void pause_begins(struct brk_shard *sh, struct brk_timer *t) {
  (void)sh;
  struct brk_shared *s = KP_CONTAINER(t, struct brk_shared, pause);
  s->pause_ms = PAUSE_MS;
  if (!s->r->doomed) brk_follow_pause(s->r);
}

void brk_shared_no_room(struct brk_replica *r) {
  if (!r->shared || r->shared->pause.slot) return;
  r->shared->pause.fire = pause_begins;
  brk_timer_set(r->sh, &r->shared->pause, r->sh->mono_ms);
}

/* ---- cuts ----
 *
 * Journal, files, journal: first it says where the log is going to end, or to begin, then that it does. A start between
 * the two finishes it, for records behind a control entry that is gone would make a log that nobody ever had. */

void brk_follow_say(struct brk_replica *r) {
  struct brk_shared *s = r->shared;
  struct log_journal *j = brk_journal_of(r);
  struct log_pos to = {s->change.epoch, s->change.off, s->change.ctl};
  struct log_members m;
  s->change_lsn = s->install ? log_journal_install(j, r->group, to, brk_shared_members(r, s->change, &m))
                             : log_journal_cut(j, r->group, to);
  brk_replica_wait_journal(r, s->change_lsn);
}

void brk_follow_change(struct brk_replica *r, const struct raft_update *up) {
  struct brk_shared *s = r->shared;
  s->install = (up->flags & RAFT_UPDATE_INSTALL) != 0;
  s->change = s->install ? up->install : up->truncate;
  s->changing = BRK_CHANGE_SAID;
  if (s->install)
    brk_install_keep(r);
  else
    brk_follow_say(r);
}

/* Producers that make no sense are none: worse than missing duplicates would be a log that can't go on. */
static enum kp_err begin_anew(struct brk_replica *r) {
  struct brk_shared *s = r->shared;
  size_t known = KP_MUTANT(62) ? 0 : s->snapshot.n;
  enum kp_err err = log_restart(r->log, s->change.off, s->snapshot.p, known, r->sh->now_ms);
  if (err == KP_ERR_CORRUPT_MESSAGE) err = log_restart(r->log, s->change.off, NULL, 0, r->sh->now_ms);
  kp_buf_done(&s->snapshot);
  return err;
}

enum { CLEANER_MS = 20, CUT_EVERY_MS = 2 };

/* Cuts sync. A node that comes back may have hundreds to do, and the others have to hear of it meanwhile: so there is
 * one a turn. 0, or when to come again. */
static int64_t no_turn(struct brk_shard *sh) {
  struct brk_partitions *ps = sh->partitions;
  if (ps->cut_ms != sh->mono_ms) {
    ps->cut_ms = sh->mono_ms;
    return 0;
  }
  if (ps->next_cut_ms < sh->mono_ms) ps->next_cut_ms = sh->mono_ms;
  ps->next_cut_ms += CUT_EVERY_MS;
  return ps->next_cut_ms;
}

static void again_fires(struct brk_shard *sh, struct brk_timer *t);

static void change_files(struct brk_replica *r) {
  struct brk_shared *s = r->shared;
  bool cleaned = s->install && r->cleaning;
  int64_t later = cleaned ? r->sh->mono_ms + CLEANER_MS : no_turn(r->sh);
  if (cleaned) brk_cleaner_abort(r);
  if (later > 0) {
    s->again.fire = again_fires;
    brk_timer_set(r->sh, &s->again, later);
    return;
  }
  enum kp_err err = s->install ? begin_anew(r) : log_truncate(r->log, s->change.off);
  brk_trace(BRK_INFO, s->install ? "log_begins_anew" : "log_cut", "partition=%s-%d to=%lld epoch=%d err=%s", r->topic,
            r->partition, (long long)s->change.off, s->change.epoch, kp_err_name(err));
  if (err != KP_ERR_NONE) {
    brk_server_disk_failed(r->sh->server, r->sh, r->dir, r->topic, r->partition);
    brk_replica_stop(r, KP_ERR_REQUEST_TIMED_OUT);
    return;
  }
  s->rewrites++;
  s->changing = BRK_CHANGE_DONE;
  s->change_lsn = log_journal_cut_done(brk_journal_of(r), r->group);
  brk_replica_wait_journal(r, s->change_lsn);
}

static void again_fires(struct brk_shard *sh, struct brk_timer *t) {
  (void)sh;
  struct brk_shared *s = KP_CONTAINER(t, struct brk_shared, again);
  if (!s->r->doomed) change_files(s->r);
}

void brk_follow_changed(struct brk_replica *r) {
  struct brk_shared *s = r->shared;
  s->change_lsn = 0;
  if (s->changing == BRK_CHANGE_SAID) {
    change_files(r);
    return;
  }
  s->changing = BRK_CHANGE_NONE;
  r->look_ms = 0;
  brk_shared_faults(r);
  brk_replica_step(r, (struct raft_event){.kind = s->install ? RAFT_INSTALLED : RAFT_TRUNCATED});
  if (r->doomed) return;
  brk_replica_watermark(r);
  brk_replica_persisted(r);
}

/* ---- where the log starts: everywhere the same, so the leader moves it ---- */

void brk_follow_log_start(struct brk_replica *r, kp_offset log_start) {
  struct log_state st;
  if (r->metadata) return; /* it begins at a snapshot of this node's own */
  if (log_start > r->high_watermark) log_start = r->high_watermark;
  log_get_state(r->log, &st);
  if (log_start <= st.log_start_offset || log_start <= r->shared->log_start) return;
  r->shared->log_start = log_start;
  brk_replica_trim_to(r, log_start);
}

void brk_follow_ask_room(struct brk_replica *r, kp_offset upto) {
  struct brk_shared *s = r->shared;
  s->spare = upto;
  brk_replica_step(r, (struct raft_event){.kind = RAFT_FULL, .on = s->pause.slot != 0}); /* it answers now */
}

void brk_follow_room_asked(struct brk_replica *r, kp_offset upto) {
  const struct log_config *c = log_get_config(r->log);
  struct log_state st;
  if (!brk_replica_leads(r) || r->internal || !c->cleanup_delete || c->cleanup_compact) return;
  if (upto > r->high_watermark) upto = r->high_watermark;
  log_get_state(r->log, &st);
  if (upto > st.log_start_offset) brk_replica_trim_to(r, upto);
}
