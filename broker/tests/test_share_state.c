/* The share coordinator as transcripts: what is asked, what is remembered, and what is after a restart. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "broker/group_map.h"
#include "broker/image_edit.h"
#include "broker/share_state.h"
#include "kproto/assert.h"
#include "kproto/batch.h"
#include "kproto/gen/share_records.h"

/* As share_state.c reads them from the configuration. */
struct shared {
  int32_t updates_max;
  enum kp_codec codec;
  int64_t prune_ms, cold_ms;
};

struct world {
  struct brk_shard sh;
  struct brk_coord at;
  struct shared shared;
  struct kp_buf log;
  kp_offset end;
  enum kp_err disk;
  int reloads, snapshots, updates, tombstones;
  char text[500];
};

static const struct kp_uuid topic = {{7, 7, 7}};

static struct world *world_of(struct brk_shard *sh) {
  return KP_CONTAINER(sh, struct world, sh);
}

static void timer_set(struct brk_shard *sh, struct brk_timer *t, int64_t at_ms) {
  (void)sh;
  t->at_ms = at_ms;
  t->slot = 1;
}

static void timer_cancel(struct brk_shard *sh, struct brk_timer *t) {
  (void)sh;
  t->slot = 0;
}

static void count(struct world *w, const struct kp_batch *b) {
  struct kp_record_iter it;
  struct kp_record rec;
  assert_int_equal(kp_record_iter_init(&it, b, NULL, 0), KP_ERR_NONE);
  while (kp_record_iter_next(&it, &rec)) {
    w->snapshots += kp_be16(rec.key.p) == 0 && rec.value.n >= 0;
    w->updates += kp_be16(rec.key.p) == 1;
    w->tombstones += rec.value.n < 0;
  }
}

static void append(struct brk_coord *c, struct brk_append *a) {
  struct world *w = world_of(c->sh);
  a->err = w->disk;
  if (!a->err) {
    struct kp_batch b;
    assert_int_equal(kp_batch_parse(a->log.p, a->log.n, &b), KP_ERR_NONE);
    a->log.base_offset = w->end;
    kp_batch_stamp(a->log.p, w->end, 0);
    w->end += b.last_offset_delta + 1;
    kp_put_bytes(&w->log, a->log.p, a->log.n);
    count(w, &b);
  }
  a->done(a);
}

static void reload(struct brk_coord *c) {
  world_of(c->sh)->reloads++;
}

static const struct brk_coord_ops ops = {timer_set, timer_cancel, NULL, append, reload};

static void open_state(struct world *w) {
  w->at = (struct brk_coord){.kind = &brk_share_kind, .ops = &ops, .sh = &w->sh, .shared = &w->shared};
  w->at.writes_tail = &w->at.writes;
  w->at.state = brk_share_kind.make(&w->at);
  for (size_t at = 0; at < w->log.n;) {
    struct kp_batch b;
    assert_int_equal(kp_batch_parse(w->log.p + at, w->log.n - at, &b), KP_ERR_NONE);
    assert_int_equal(brk_share_kind.replay(w->at.state, &b, false), KP_ERR_NONE);
    at += (size_t)b.size;
  }
}

static struct world *world_new(void) {
  struct world *w = brk_alloc(sizeof *w);
  int32_t node = 1;
  struct brk_image_partition p = {.leader = 1, .replicas_n = 1, .isr_n = 1, .replicas = &node, .isr = &node};
  w->sh.now_ms = 1700000000000;
  w->sh.image = brk_image_new();
  brk_image_add_topic(w->sh.image, KP_STR_LIT("t"), &topic);
  assert_int_equal(brk_image_set_partition(w->sh.image, &topic, 0, &p), KP_ERR_NONE);
  w->shared = (struct shared){.updates_max = 3, .prune_ms = 1000, .cold_ms = 1000};
  kp_buf_init(&w->log);
  open_state(w);
  return w;
}

static void world_free(struct world *w) {
  brk_share_kind.free(w->at.state);
  brk_image_unref(w->sh.image);
  kp_buf_done(&w->log);
  free(w);
}

static void restart(struct world *w) {
  brk_share_kind.free(w->at.state);
  open_state(w);
}

static void answered(struct brk_shard *sh, struct brk_call *c) {
  (void)sh, (void)c;
}

/* Everything here is answered at once. */
static enum kp_err ask(struct world *w, struct brk_share_ask *a) {
  a->group = KP_STR_LIT("g:1"); /* groups may have colons */
  a->topic_id = topic;
  a->key = brk_share_key(a->group, &a->topic_id, a->partition);
  a->send.call = (struct brk_call){.origin = &w->sh, .done = answered};
  brk_share_state_run(&a->send, w->at.state);
  brk_str_free(&a->key);
  return a->err;
}

static enum kp_err initialize(struct world *w, int32_t epoch, kp_offset start) {
  struct brk_share_ask a = {.op = BRK_SHARE_INITIALIZE, .state_epoch = epoch, .start = start};
  return ask(w, &a);
}

static enum kp_err write_range(struct world *w, int32_t leader_epoch, kp_offset start, struct brk_share_range r) {
  struct brk_share_ask a = {.op = BRK_SHARE_WRITE,
                            .state_epoch = 1,
                            .leader_epoch = leader_epoch,
                            .start = start,
                            .complete = 2,
                            .ranges = &r,
                            .ranges_n = 1};
  return ask(w, &a);
}

/* "start | ranges", or the error. */
static const char *read_as(struct world *w, int32_t leader_epoch) {
  struct brk_share_ask a = {.op = BRK_SHARE_READ, .leader_epoch = leader_epoch};
  if (ask(w, &a)) return kp_err_name(a.err);
  int n = snprintf(w->text, sizeof w->text, "%lld |", (long long)a.start);
  for (int32_t i = 0; i < a.ranges_n; i++)
    n += snprintf(w->text + n, sizeof w->text - (size_t)n, " %lld-%lld=%d*%d", (long long)a.ranges[i].first,
                  (long long)a.ranges[i].last, a.ranges[i].state, a.ranges[i].deliveries);
  free(a.ranges);
  return w->text;
}

static void test_what_was_written_is_there_after_a_restart(void **state) {
  (void)state;
  struct world *w = world_new();
  assert_string_equal(read_as(w, 5), "INVALID_REQUEST"); /* not initialized */
  assert_int_equal(initialize(w, 1, -1), KP_ERR_NONE);
  assert_string_equal(read_as(w, 5), "-1 |");
  for (int i = 0; i < 10; i++)
    assert_int_equal(write_range(w, 5, i, (struct brk_share_range){i, i + 4, BRK_SHARE_ACKNOWLEDGED, 1}), KP_ERR_NONE);
  assert_string_equal(read_as(w, 5), "9 | 9-13=2*1");
  restart(w);
  assert_string_equal(read_as(w, 5), "9 | 9-13=2*1");
  assert_int_equal(w->snapshots, 3); /* the first, and one for every three updates */
  assert_int_equal(w->updates, 9);   /* ten writes and a new leader's reading, less the two snapshots */
  world_free(w);
}

static void test_a_late_write_does_not_lower_the_start(void **state) {
  (void)state;
  struct world *w = world_new();
  initialize(w, 1, 0);
  assert_string_equal(read_as(w, 5), "0 |");
  assert_int_equal(write_range(w, 5, 7, (struct brk_share_range){9, 12, BRK_SHARE_ACKNOWLEDGED, 1}), KP_ERR_NONE);
  assert_int_equal(write_range(w, 5, 0, (struct brk_share_range){5, 8, BRK_SHARE_ACKNOWLEDGED, 1}), KP_ERR_NONE);
  assert_string_equal(read_as(w, 5), "7 | 7-12=2*1");
  restart(w);
  assert_string_equal(read_as(w, 5), "7 | 7-12=2*1");
  world_free(w);
}

static void test_a_late_beginning_takes_nothing_back(void **state) {
  (void)state;
  struct world *w = world_new();
  struct brk_share_ask first = {.op = BRK_SHARE_BEGIN, .state_epoch = 1, .start = -1}, late = first;
  assert_int_equal(ask(w, &first), KP_ERR_NONE);
  assert_string_equal(read_as(w, 5), "-1 |");
  assert_int_equal(write_range(w, 5, 7, (struct brk_share_range){9, 12, BRK_SHARE_ACKNOWLEDGED, 1}), KP_ERR_NONE);
  assert_int_equal(ask(w, &late), KP_ERR_NONE);
  restart(w);
  assert_string_equal(read_as(w, 5), "7 | 9-12=2*1");
  world_free(w);
}

static void test_older_leaders_and_older_groups_are_fenced(void **state) {
  (void)state;
  struct world *w = world_new();
  initialize(w, 1, 0);
  assert_string_equal(read_as(w, 5), "0 |");
  assert_string_equal(read_as(w, 4), "FENCED_LEADER_EPOCH");
  assert_int_equal(write_range(w, 4, 0, (struct brk_share_range){0, 1, 2, 1}), KP_ERR_FENCED_LEADER_EPOCH);
  assert_int_equal(initialize(w, 3, 7), KP_ERR_NONE);
  assert_int_equal(initialize(w, 2, 9), KP_ERR_FENCED_STATE_EPOCH);
  assert_int_equal(write_range(w, 6, 0, (struct brk_share_range){0, 1, 2, 1}), KP_ERR_FENCED_STATE_EPOCH);
  restart(w);
  assert_int_equal(write_range(w, 6, 0, (struct brk_share_range){0, 1, 2, 1}), KP_ERR_FENCED_STATE_EPOCH);
  assert_string_equal(read_as(w, -1), "7 |");
  world_free(w);
}

static void test_deleted_state_is_gone(void **state) {
  (void)state;
  struct world *w = world_new();
  initialize(w, 1, 3);
  struct brk_share_ask a = {.op = BRK_SHARE_DELETE};
  assert_int_equal(ask(w, &a), KP_ERR_NONE);
  assert_int_equal(w->tombstones, 1);
  restart(w);
  struct brk_share_ask s = {.op = BRK_SHARE_SUMMARY};
  assert_int_equal(ask(w, &s), KP_ERR_NONE);
  assert_int_equal(s.start, -1);
  initialize(w, 1, 3);
  const struct brk_topic *t = brk_image_topic(w->sh.image, KP_STR_LIT("t"));
  brk_share_kind.topic_deleted(w->at.state, t);
  assert_int_equal(w->tombstones, 2);
  world_free(w);
}

static void test_a_failed_write_has_the_state_loaded_anew(void **state) {
  (void)state;
  struct world *w = world_new();
  initialize(w, 1, 3);
  w->disk = KP_ERR_NOT_ENOUGH_REPLICAS;
  assert_int_equal(write_range(w, 5, 4, (struct brk_share_range){4, 5, 2, 1}), KP_ERR_COORDINATOR_NOT_AVAILABLE);
  assert_int_equal(w->reloads, 1);
  world_free(w);
}

/* ---- merging ---- */

static const char *merged(const struct brk_share_range *old, int32_t old_n, const struct brk_share_range *news,
                          int32_t news_n, kp_offset start) {
  static char text[300];
  int32_t n;
  struct brk_share_range *r = brk_share_merge(old, old_n, news, news_n, start, &n);
  text[0] = '\0';
  for (int32_t i = 0; i < n; i++)
    snprintf(text + strlen(text), sizeof text - strlen(text), "%lld-%lld=%d*%d ", (long long)r[i].first,
             (long long)r[i].last, r[i].state, r[i].deliveries);
  free(r);
  return text;
}

static void test_more_deliveries_win_then_the_later_state(void **state) {
  (void)state;
  struct brk_share_range old[] = {{0, 9, 0, 1}, {10, 19, 2, 1}, {30, 39, 0, 2}};
  struct brk_share_range news[] = {{5, 14, 2, 1}, {25, 32, 2, 1}, {38, 45, 4, 3}};
  assert_string_equal(merged(old, 3, news, 3, -1), "0-4=0*1 5-19=2*1 25-29=2*1 30-37=0*2 38-45=4*3 ");
  assert_string_equal(merged(old, 3, news, 3, 12), "12-19=2*1 25-29=2*1 30-37=0*2 38-45=4*3 ");
  assert_string_equal(merged(old, 3, NULL, 0, 40), "");
}

static void test_keys_are_read_from_the_right(void **state) {
  (void)state;
  struct kp_str group, key = brk_share_key(KP_STR_LIT("a:b"), &topic, 12);
  struct kp_uuid id;
  int32_t partition;
  assert_true(brk_share_key_parse(key, &group, &id, &partition));
  assert_true(kp_str_eq(group, KP_STR_LIT("a:b")) && kp_uuid_eq(&id, &topic) && partition == 12);
  const char *wrong[] = {
      "", "g", "g:1", ":BwcHAAAAAAAAAAAAAAAAAA:1", "g:x:1", "g:BwcHAAAAAAAAAAAAAAAAAA:", "g:BwcHAAAAAAAAAAAAAAAAAA:1x"};
  for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
    assert_false(brk_share_key_parse(kp_str_of(wrong[i]), &group, &id, &partition));
  brk_str_free(&key);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_what_was_written_is_there_after_a_restart),
      cmocka_unit_test(test_a_late_write_does_not_lower_the_start),
      cmocka_unit_test(test_older_leaders_and_older_groups_are_fenced),
      cmocka_unit_test(test_a_late_beginning_takes_nothing_back),
      cmocka_unit_test(test_deleted_state_is_gone),
      cmocka_unit_test(test_a_failed_write_has_the_state_loaded_anew),
      cmocka_unit_test(test_more_deliveries_win_then_the_later_state),
      cmocka_unit_test(test_keys_are_read_from_the_right),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
