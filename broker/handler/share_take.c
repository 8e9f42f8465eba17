/* One partition of a ShareFetch, on the shard that owns it. */
#include <stdlib.h>

#include "broker/cold.h"
#include "broker/handler/share_int.h"
#include "broker/partitions.h"
#include "kproto/assert.h"
#include "kproto/batch.h"

enum { NEAR_BYTES = 256 << 10 }; /* of a partition, at first: as many records as a client takes, mostly */
enum { HEADS_BYTES = 4096 };     /* read at once: many small batches, or the head of a large one */

/* Record batches of a range, without their records. */
struct heads {
  struct brk_share_read *rows;
  int32_t *sizes; /* in bytes */
  int32_t n, cap;
};

static void heads_done(struct heads *h) {
  free(h->rows);
  free(h->sizes);
}

static void heads_add(struct heads *h, const struct kp_batch *b, bool aborted) {
  if (h->n == h->cap) {
    int32_t cap = h->cap ? 2 * h->cap : 16;
    struct brk_share_read *rows = brk_alloc((size_t)cap * sizeof *rows);
    int32_t *sizes = brk_alloc((size_t)cap * sizeof *sizes);
    if (h->n) memcpy(rows, h->rows, (size_t)h->n * sizeof *rows);
    if (h->n) memcpy(sizes, h->sizes, (size_t)h->n * sizeof *sizes);
    heads_done(h);
    h->rows = rows;
    h->sizes = sizes;
    h->cap = cap;
  }
  h->rows[h->n] = (struct brk_share_read){b->base_offset, kp_batch_last_offset(b), aborted};
  h->sizes[h->n++] = b->size;
}

/* Transactions that were aborted and reach into what is read. */
struct aborted {
  struct log_aborted_txn *rows;
  int32_t n, cap;
};

static void note_aborted(void *arg, const struct log_aborted_txn *t) {
  struct aborted *a = arg;
  if (a->n == a->cap) {
    a->cap = a->cap ? 2 * a->cap : 8;
    struct log_aborted_txn *more = brk_alloc((size_t)a->cap * sizeof *more);
    if (a->n) memcpy(more, a->rows, (size_t)a->n * sizeof *more);
    free(a->rows);
    a->rows = more;
  }
  a->rows[a->n++] = *t;
}

static bool is_aborted(const struct aborted *a, const struct kp_batch *b) {
  if (!(b->attributes & KP_BATCH_TRANSACTIONAL) || (b->attributes & KP_BATCH_CONTROL)) return false;
  for (int32_t i = 0; i < a->n; i++)
    if (a->rows[i].producer_id == b->producer_id && a->rows[i].first_offset <= b->base_offset &&
        a->rows[i].last_offset >= b->base_offset)
      return true;
  return false;
}

/* Only the fields that matter here (batch.h has the format). */
static void parse_head(const uint8_t *p, struct kp_batch *b) {
  b->base_offset = (kp_offset)kp_be64(p);
  b->size = KP_BATCH_OVERHEAD + (int32_t)kp_be32(p + 8);
  b->attributes = (int16_t)kp_be16(p + 21);
  b->last_offset_delta = (int32_t)kp_be32(p + 23);
  b->producer_id = (int64_t)kp_be64(p + 43);
}

/* Until `enough`, an offset. */
static enum kp_err read_heads(const struct log_range *range, kp_offset enough, const struct aborted *aborted,
                              struct heads *ret) {
  uint8_t buf[HEADS_BYTES];
  int64_t have_from = 0, have_to = 0;
  for (int64_t at = 0; at + KP_BATCH_HEADER <= range->n;) {
    if (at + KP_BATCH_HEADER > have_to) {
      size_t want = range->n - at < HEADS_BYTES ? (size_t)(range->n - at) : HEADS_BYTES, got = 0;
      enum kp_err err = log_file_pread(range->file, buf, want, range->position + at, &got);
      if (err || got < KP_BATCH_HEADER) return KP_ERR_KAFKA_STORAGE_ERROR;
      have_from = at;
      have_to = at + (int64_t)got;
    }
    struct kp_batch b = {0};
    parse_head(buf + (at - have_from), &b);
    if (b.size < KP_BATCH_HEADER || b.last_offset_delta < 0) return KP_ERR_CORRUPT_MESSAGE;
    if (b.base_offset > enough) break;
    heads_add(ret, &b, is_aborted(aborted, &b));
    at += b.size;
  }
  return KP_ERR_NONE;
}

/* Only the batches that hold something of what was acquired are sent (ShareFetchUtils.maybeSliceFetchRecords). */
static void slice(struct share_part *p, const struct heads *h) {
  kp_offset first = p->acquired[0].first, last = p->acquired[p->acquired_n - 1].last;
  int64_t skip = 0, n = 0;
  for (int32_t i = 0; i < h->n && h->rows[i].first <= last; i++) {
    if (h->rows[i].last < first)
      skip += h->sizes[i];
    else
      n += h->sizes[i];
  }
  KP_ASSERT(skip + n <= p->range.n, "skip=%lld n=%lld of %lld", (long long)skip, (long long)n, (long long)p->range.n);
  p->range.position += skip;
  p->range.n = n;
}

static void drop_range(struct share_part *p) {
  if (p->range.n > 0) log_file_unref(p->range.file);
  p->range = (struct log_range){0};
}

static enum kp_err acquire(struct share_part *p, struct brk_replica *r, struct brk_share *s, kp_offset from,
                           kp_offset end) {
  struct share_fetch *f = p->fetch;
  const struct brk_share_group_rules *conf = brk_share_conf(s);
  struct aborted aborted = {0};
  struct heads heads = {0};
  kp_offset enough = from > s->sp.end ? from : s->sp.end;
  enum kp_err err = KP_ERR_NONE;
  if (conf->read_committed) err = log_aborted(r->log, from, end, note_aborted, &aborted);
  if (!err) err = read_heads(&p->range, enough + f->records_left, &aborted, &heads);
  struct brk_share_take t = {.member = f->member,
                             .record_limit = f->record_limit,
                             .batch_records = f->batch_records,
                             .records_max = f->records_left,
                             .from = from,
                             .read = heads.rows,
                             .read_n = heads.n};
  if (!err) brk_share_acquire(&s->sp, &conf->rules, s->sh->mono_ms, &t);
  if (!err) brk_share_locked(s);
  p->acquired = t.ret;
  p->acquired_n = t.ret_n;
  if (t.ret_n > 0) slice(p, &heads);
  free(aborted.rows);
  heads_done(&heads);
  return err;
}

/* Where the next record to acquire is, and where the log ends for this group. */
struct extent {
  kp_offset from, end;
  bool full; /* too much is in flight */
};

static struct extent extent_of(const struct brk_replica *r, struct brk_share *s) {
  const struct brk_share_group_rules *conf = brk_share_conf(s);
  struct log_state st;
  log_get_state(r->log, &st);
  brk_share_log_start(&s->sp, st.log_start_offset);
  return (struct extent){.from = brk_share_next(&s->sp),
                         .end = conf->read_committed ? brk_replica_last_stable_offset(r) : r->high_watermark,
                         .full = !brk_share_open(&s->sp, &conf->rules)};
}

/* A client may take 50 MB, and 500 records. Whether the bytes are in memory, and good, is asked of what is read: so it
 * is no more than holds those records. */
static enum kp_err read_near(struct share_part *p, const struct brk_replica *r, const struct brk_share *s,
                             struct extent e) {
  const struct share_fetch *f = p->fetch;
  kp_offset enough = (e.from > s->sp.end ? e.from : s->sp.end) + f->records_left;
  int64_t most = f->looking && f->min_bytes > NEAR_BYTES ? f->min_bytes : NEAR_BYTES;
  for (;; most *= 4) {
    bool all = f->looking || most >= f->part_bytes;
    enum kp_err err = log_read(r->log, e.from, e.end, most < f->part_bytes ? most : f->part_bytes, true, &p->range);
    if (err || all || p->range.n == 0 || p->range.next_offset > enough || p->range.next_offset >= e.end) return err;
    drop_range(p);
  }
}

static enum kp_err take(struct share_part *p, struct brk_replica *r) {
  struct brk_share *s;
  enum kp_err err = brk_shares_find(r, p->fetch->group, true, &s);
  p->bytes = 0;
  p->seen_from = p->seen_end = -1;
  if (err == KP_ERR_AGAIN) return KP_ERR_NONE; /* there is nothing yet */
  if (err) return err;
  struct extent e = extent_of(r, s);
  p->seen_from = e.from;
  p->seen_end = e.end;
  if (e.full || e.from >= e.end) return KP_ERR_NONE;
  err = read_near(p, r, s, e);
  p->bytes = err ? 0 : p->range.n;
  if (!err && p->range.n > 0 && !p->fetch->looking) err = acquire(p, r, s, e.from, e.end);
  return brk_replica_read_error(r, err);
}

void share_part_take(struct brk_shard *owner, struct brk_call *c) {
  struct share_part *p = KP_CONTAINER(c, struct share_part, take);
  struct brk_replica *r;
  struct log_cold cold;
  p->err = brk_replica_get(owner, &p->topic_id, p->partition, &r);
  if (p->err == KP_ERR_NONE) {
    log_nowait(r->log, brk_cold_for(c, &cold));
    p->err = take(p, r);
    log_nowait(r->log, NULL);
  }
  if (p->err || p->acquired_n == 0) drop_range(p);
  if (p->err == KP_ERR_WOULD_BLOCK) {
    brk_cold_again(r, c, &cold);
    return;
  }
  if (share_names_leader(p->err)) p->leader = brk_leader_of(owner, &p->topic_id, p->partition);
  brk_call_reply(owner, c);
}

/* ---- waiting ---- */

static void woken(struct brk_waiter *w) {
  struct share_part *p = w->arg;
  brk_replica_unwait(&p->on_log);
  brk_replica_unwait(&p->on_share);
  brk_call_reply(p->owner, &p->wait);
}

void share_part_wait(struct brk_shard *owner, struct brk_call *c) {
  struct share_part *p = KP_CONTAINER(c, struct share_part, wait);
  struct brk_replica *r;
  struct extent e = {0};
  p->on_log = p->on_share = (struct brk_waiter){.wake = woken, .arg = p};
  enum kp_err err = brk_replica_get(owner, &p->topic_id, p->partition, &r);
  struct brk_share *s = err ? NULL : brk_shares_peek(r, p->fetch->group);
  bool known = s && !s->loading && !s->err;
  if (known) e = extent_of(r, s);
  bool moved = known && !e.full && e.from < e.end && (e.from != p->seen_from || e.end != p->seen_end);
  if (!s || moved || (!known && !s->loading)) { /* since the last try; the next one is told */
    brk_call_reply(owner, c);
    return;
  }
  brk_share_wait(s, &p->on_share);
  if (known && !e.full) brk_replica_wait(r, &p->on_log);
}

void share_part_cancel(struct brk_shard *owner, struct brk_call *c) {
  struct share_part *p = KP_CONTAINER(c, struct share_part, cancel);
  if (p->on_share.prev) { /* else its reply is already on the way */
    brk_replica_unwait(&p->on_log);
    brk_replica_unwait(&p->on_share);
    brk_call_reply(owner, &p->wait);
  }
  brk_call_reply(owner, c);
}
