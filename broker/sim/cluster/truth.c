#include "broker/sim/cluster/truth.h"

#include <stdlib.h>

#include "kproto/assert.h"
#include "kproto/batch.h"

struct sim_truth *sim_truth_new(void) {
  struct sim_truth *t = calloc(1, sizeof *t);
  KP_ASSERT(t != NULL, "no memory for %zu bytes", sizeof *t);
  return t;
}

void sim_truth_free(struct sim_truth *t) {
  for (int64_t i = 0; i < t->said_n; i++) free(t->said[i].bytes);
  for (int32_t i = 0; i < SIM_TOPICS; i++)
    for (int32_t k = 0; k < SIM_PARTS; k++) free(t->log[i][k].at);
  free(t->said);
  free(t);
}

const char *sim_topic_name(int32_t topic) {
  static const char *const names[SIM_TOPICS + SIM_OTHERS] = {
      "t0", "t1", "t2", SIM_TXN_TOPIC, "__consumer_offsets", "__transaction_state"};
  return names[topic];
}

static void forget(struct sim_truth_log *l) {
  free(l->at);
  *l = (struct sim_truth_log){0};
}

int32_t sim_truth_topic(int32_t topic, const struct kp_uuid *id) {
  struct sim_truth_topic *t = &sim_all->truth->topic[topic];
  for (int32_t i = 0; i < t->made; i++)
    if (kp_uuid_eq(&t->ids[i], id)) return i + 1;
  KP_ASSERT(t->made < SIM_MADE_MAX, "%s was made %d times", sim_topic_name(topic), t->made);
  if (t->made > 0 && !t->dying)
    sim_fail("a topic stays", "%s was made once more, and nobody had deleted it", sim_topic_name(topic));
  for (int32_t part = 0; part < SIM_PARTS; part++) forget(&sim_all->truth->log[topic][part]);
  t->ids[t->made++] = *id;
  t->made_us = sim_all->w.cluster_us;
  t->dying = false;
  return t->made;
}

static bool is_former(const struct sim_said *s) {
  return s->made != sim_all->truth->topic[s->topic].made;
}

/* Which key record i of a batch has. */
static int32_t key_of(int64_t id, int32_t i) {
  return (int32_t)((id * 3 + i) % SIM_KEYS);
}

int64_t sim_truth_make(int32_t topic, int32_t part, int16_t acks, int64_t producer_id, int32_t sequence) {
  struct sim_truth *t = sim_all->truth;
  struct sim_rng *r = &sim_all->w.work;
  if (t->said_n == t->said_cap) {
    t->said_cap = t->said_cap ? 2 * t->said_cap : 256;
    t->said = realloc(t->said, (size_t)t->said_cap * sizeof *t->said);
    KP_ASSERT(t->said != NULL, "no memory for %lld batches", (long long)t->said_cap);
  }
  int64_t id = t->said_n++, now_ms = 1790000000000 + sim_all->w.cluster_us / 1000;
  int32_t records = 1 + (int32_t)sim_below(r, SIM_RECORDS);
  size_t n = 8 + (size_t)sim_below(r, sim_one_in(r, 12) ? 3000 : 100);
  uint8_t value[3100];
  struct kp_batch_builder bb;
  struct kp_buf b;
  kp_buf_init(&b);
  kp_batch_builder_init(&bb, &b, KP_CODEC_NONE, 0, now_ms);
  for (int32_t i = 0; i < records; i++) {
    memset(value, 'a' + (int)((id + i) % 26), n);
    uint8_t key[3] = {'k', 'e', (uint8_t)('0' + key_of(id, i))};
    kp_be64_put(value, (uint64_t)id | (uint64_t)i << 56);
    kp_batch_builder_add(&bb, now_ms, (struct kp_bytes){key, sizeof key}, (struct kp_bytes){value, (int32_t)n},
                         (struct kp_bytes){NULL, 0}, 0);
  }
  bb.h.producer_id = producer_id;
  bb.h.producer_epoch = producer_id >= 0 ? 0 : -1;
  bb.h.base_sequence = producer_id >= 0 ? sequence : -1;
  enum kp_err err = kp_batch_builder_finish(&bb);
  KP_ASSERT(err == KP_ERR_NONE && b.err == KP_ERR_NONE, "err=%s", kp_err_name(err));
  t->said[id] = (struct sim_said){.topic = topic,
                                  .part = part,
                                  .records = records,
                                  .size = (int32_t)b.n,
                                  .crc = kp_be32(b.p + 17),
                                  .acks = acks,
                                  .idempotent = producer_id >= 0,
                                  .base = -1,
                                  .bytes = b.p};
  return id;
}

/* From now on batch id is at [base, base + records). */
static void settle(int64_t id, kp_offset base, const char *how) {
  struct sim_truth *t = sim_all->truth;
  struct sim_said *s = &t->said[id];
  struct sim_truth_log *l = &t->log[s->topic][s->part];
  if (s->base >= 0 && s->base != base)
    sim_fail("a batch is at one place", "batch %lld of %s-%d was at %lld, is %s at %lld", (long long)id,
             sim_topic_name(s->topic), s->part, (long long)s->base, how, (long long)base);
  s->base = base;
  while (l->cap < base + s->records) {
    l->cap = l->cap ? 2 * l->cap : 1024;
    l->at = realloc(l->at, (size_t)l->cap * sizeof *l->at);
    KP_ASSERT(l->at != NULL, "no memory for %lld offsets", (long long)l->cap);
  }
  while (l->n < base + s->records) l->at[l->n++] = -1;
  for (kp_offset o = base; o < base + s->records; o++) {
    if (l->at[o] >= 0 && l->at[o] != id)
      sim_fail("an offset has one value", "%s-%d offset %lld: batch %lld, and now batch %lld is %s there",
               sim_topic_name(s->topic), s->part, (long long)o, (long long)l->at[o], (long long)id, how);
    l->at[o] = id;
  }
}

void sim_truth_acked(int64_t id, kp_offset base) {
  struct sim_truth *t = sim_all->truth;
  struct sim_said *s = &t->said[id];
  if (s->fate == SIM_ACKED && s->base != base)
    sim_fail("a duplicate is answered with its first offset", "batch %lld: %lld, then %lld", (long long)id,
             (long long)s->base, (long long)base);
  s->fate = SIM_ACKED;
  s->answered_us = sim_all->w.cluster_us;
  t->acked++;
  t->acked_records += s->records;
  if (s->acks != -1 || is_former(s)) return; /* it may be lost, and its place taken */
  settle(id, base, "acknowledged");
  struct sim_truth_log *l = &t->log[s->topic][s->part];
  if (l->acked < base + s->records) l->acked = base + s->records;
  if (base + s->records > l->floor) sim_watch_durable(id);
}

void sim_truth_refused(int64_t id, int code) {
  struct sim_said *s = &sim_all->truth->said[id];
  sim_all->truth->refused++;
  if (is_former(s) || sim_all->truth->topic[s->topic].dying) return; /* what it was refused for is gone with it */
  if (s->seen)
    sim_fail("what was refused is not there", "batch %lld of %s-%d at %lld: %s", (long long)id,
             sim_topic_name(s->topic), s->part, (long long)s->base, kp_err_name((enum kp_err)code));
  s->fate = SIM_REFUSED;
}

/* Whose record it is, and which one of the batch; -1: nobody's. */
static int64_t number_of(const struct kp_record *rec, int32_t *ret_i) {
  uint64_t x = rec->value.n >= 8 ? kp_be64(rec->value.p) : UINT64_MAX;
  int64_t id = (int64_t)(x & 0xffffffffffffffu);
  *ret_i = (int32_t)(x >> 56);
  return id < sim_all->truth->said_n && *ret_i < sim_all->truth->said[id].records ? id : -1;
}

static void is_there(int64_t id, kp_offset base) {
  struct sim_said *s = &sim_all->truth->said[id];
  if (s->fate == SIM_REFUSED)
    sim_fail("what was refused is not there", "batch %lld of %s-%d at %lld is read", (long long)id,
             sim_topic_name(s->topic), s->part, (long long)base);
  settle(id, base, "read");
  s->seen = s->there = true;
}

/* A batch as it was sent, or what compaction left of one: some of its records at their offsets. */
static void read_batch(int32_t topic, int32_t part, const struct kp_batch *b, const char *whose) {
  static struct kp_buf scratch;
  struct sim_truth *t = sim_all->truth;
  struct sim_truth_log *l = &t->log[topic][part];
  struct kp_record_iter it;
  struct kp_record rec;
  bool good = kp_record_iter_init(&it, b, &scratch, 1 << 20) == KP_ERR_NONE;
  while (good && kp_record_iter_next(&it, &rec)) {
    int32_t i;
    int64_t id = number_of(&rec, &i);
    const struct sim_said *s = id < 0 ? NULL : &t->said[id];
    good = s && s->topic == topic && s->part == part && !is_former(s) && rec.key.n == 3 &&
           rec.key.p[2] == '0' + key_of(id, i) &&
           (sim_compacted(topic) || (s->crc == b->crc && rec.offset == b->base_offset + i));
    if (!good) break;
    if (i == 0 || sim_compacted(topic)) is_there(id, rec.offset - i);
    l->newest[key_of(id, i)] = rec.offset;
    t->read_records++;
    if (kp_batch_last_offset(b) != s->base + s->records - 1)
      sim_fail("a batch ends where it ended", "%s-%d: batch %lld was [%lld, %lld), ends at %lld", sim_topic_name(topic),
               part, (long long)id, (long long)s->base, (long long)s->base + s->records,
               (long long)kp_batch_last_offset(b));
  }
  if (!good || it.r.err != KP_ERR_NONE)
    sim_fail("what is served was written there", "%s-%d offset %lld, read by %s", sim_topic_name(topic), part,
             (long long)b->base_offset, whose);
}

kp_offset sim_truth_read(int32_t topic, int32_t part, kp_offset from, const uint8_t *p, size_t n, const char *whose) {
  const char *name = sim_topic_name(topic);
  for (size_t at = 0; at < n;) {
    struct kp_batch b;
    if (kp_batch_parse(p + at, n - at, &b) != KP_ERR_NONE || kp_batch_check_crc(&b) != KP_ERR_NONE)
      sim_fail("what is served is whole", "%s-%d behind %lld, read by %s", name, part, (long long)from, whose);
    if (kp_batch_last_offset(&b) < from || (!sim_compacted(topic) && b.base_offset > from))
      sim_fail("offsets are dense", "%s-%d, read by %s: %lld after %lld", name, part, whose, (long long)b.base_offset,
               (long long)from - 1);
    read_batch(topic, part, &b, whose);
    from = kp_batch_last_offset(&b) + 1;
    at += (size_t)b.size;
  }
  return from;
}

/* A leader counts them, as Kafka's does, and they may never be committed. */
static int64_t uncommitted_bytes(int32_t topic, int32_t part) {
  int64_t bytes = 0;
  for (int64_t i = 0; i < sim_all->truth->said_n; i++) {
    const struct sim_said *s = &sim_all->truth->said[i];
    bool known = s->seen || s->fate == SIM_REFUSED || (s->fate == SIM_ACKED && s->acks == -1);
    if (s->topic == topic && s->part == part && !known) bytes += s->size;
  }
  return bytes;
}

void sim_truth_starts(int32_t topic, int32_t part, kp_offset start) {
  struct sim_truth_log *l = &sim_all->truth->log[topic][part];
  const struct sim_truth_topic *t = &sim_all->truth->topic[topic];
  if (start <= l->floor) return;
  if (!sim_retaining(topic))
    sim_fail("what was read stays", "%s-%d begins at %lld, nobody deleted anything beyond %lld", sim_topic_name(topic),
             part, (long long)start, (long long)l->floor);
  int64_t bytes = sim_watch_bytes(&t->ids[t->made - 1], part, start);
  if (bytes + uncommitted_bytes(topic, part) < SIM_RETENTION_BYTES / 2)
    sim_fail("retention leaves what it has to", "%s-%d begins at %lld, with %lld bytes behind it",
             sim_topic_name(topic), part, (long long)start, (long long)bytes);
  l->floor = start;
}

bool sim_truth_may_go(int64_t id) {
  const struct sim_said *s = &sim_all->truth->said[id];
  const struct sim_truth_log *l = &sim_all->truth->log[s->topic][s->part];
  return is_former(s) || sim_all->truth->topic[s->topic].dying || sim_compacted(s->topic) ||
         (sim_retaining(s->topic) && l->n > s->base + 40); /* the answer was late */
}

void sim_truth_read_anew(void) {
  struct sim_truth *t = sim_all->truth;
  for (int64_t i = 0; i < t->said_n; i++) t->said[i].there = false;
  for (int32_t i = 0; i < SIM_TOPICS; i++)
    for (int32_t k = 0; k < SIM_PARTS; k++)
      for (int32_t key = 0; key < SIM_KEYS; key++) t->log[i][k].newest[key] = -1;
}

/* Whatever is committed, and the newest of its key, compaction has left. */
static void check_newest(int32_t topic, int32_t part, kp_offset end) {
  const struct sim_truth_log *l = &sim_all->truth->log[topic][part];
  bool known[SIM_KEYS] = {false};
  for (kp_offset o = (end < l->n ? end : l->n) - 1; o >= l->floor; o--) {
    int64_t id = l->at[o];
    if (id < 0) continue;
    int32_t key = key_of(id, (int32_t)(o - sim_all->truth->said[id].base));
    if (!known[key] && l->newest[key] < o)
      sim_fail("compaction leaves the newest record of a key",
               "%s-%d, key %d: offset %lld, the newest that is there is %lld", sim_topic_name(topic), part, key,
               (long long)o, (long long)l->newest[key]);
    known[key] = true;
  }
}

void sim_truth_whole(int32_t topic, int32_t part, kp_offset end) {
  struct sim_truth *t = sim_all->truth;
  if (sim_compacted(topic)) {
    check_newest(topic, part, end);
    return;
  }
  for (int64_t i = 0; i < t->said_n; i++) {
    const struct sim_said *s = &t->said[i];
    if (s->topic != topic || s->part != part || s->fate != SIM_ACKED || s->acks != -1 || is_former(s)) continue;
    if (s->base + s->records <= t->log[topic][part].floor) continue;
    if (!s->there || s->base + s->records > end)
      sim_fail("what was acknowledged is there",
               "batch %lld of %s-%d, acknowledged at %.3f with offset %lld: the log ends at %lld", (long long)i,
               sim_topic_name(topic), part, (double)s->answered_us / 1e6, (long long)s->base, (long long)end);
  }
}
