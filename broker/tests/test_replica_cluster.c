/* One partition on three nodes, its messages passed by hand: who leads, what is committed, what becomes of what was
 * not. */
#include "broker/maintain.h"
#include "broker/space.h"
#include "broker/tests/cluster_world.h"

static void test_a_new_partition_is_writable_at_once_and_its_followers_have_the_same_bytes(void **state) {
  (void)state;
  struct write w;
  assert_true(nodes[0].r->raft.state == RAFT_LEADER);
  send(0, &w, 3, -1);
  assert_int_equal(w.times, 0);
  settle();
  answered(&w, KP_ERR_NONE);
  assert_int_equal(w.append.log.base_offset, 0);
  pass(300); /* followers hear of the commit */
  same_logs(3);
}

static void test_the_others_go_on_without_their_leader_and_it_catches_up(void **state) {
  (void)state;
  struct write w;
  send(0, &w, 3, -1);
  settle();
  answered(&w, KP_ERR_NONE);
  node_kill(0);
  brk_partitions_peer(&nodes[1].shard, 1, false);
  brk_partitions_peer(&nodes[2].shard, 1, false);
  pass(5000);
  int next = leader();
  assert_true(next > 0);
  send(next, &w, 2, -1);
  settle();
  answered(&w, KP_ERR_NONE);
  assert_int_equal(w.append.log.base_offset, 3);
  node_open(0, false);
  for (int i = 1; i < NODES; i++) brk_partitions_peer(&nodes[i].shard, 1, true);
  pass(3000);
  assert_int_equal(leader(), next);
  same_logs(5);
}

/* Appended, then deposed: nobody may be told "not leader" as long as it can still be committed (D13). */
static void test_a_write_of_a_deposed_leader_is_answered_when_its_fate_is_known(void **state) {
  (void)state;
  struct write first, lost, other;
  send(0, &first, 1, -1);
  settle();
  answered(&first, KP_ERR_NONE);
  isolate(0, true);
  send(0, &lost, 4, -1);
  settle();
  halt(0, true);
  pass(5000);
  assert_int_equal(lost.times, 0);
  int next = leader();
  assert_true(next > 0);
  send(next, &other, 2, -1);
  settle();
  answered(&other, KP_ERR_NONE);
  halt(0, false);
  pass(3000);
  answered(&lost, KP_ERR_NOT_LEADER_OR_FOLLOWER); /* and that is true: it never will be */
  same_logs(3);
  send(0, &other, 1, 1);
  answered(&other, KP_ERR_NOT_LEADER_OR_FOLLOWER);
}

/* Cuts sync: a node with hundreds of them to do has to be heard in between. */
static void test_there_is_one_cut_a_turn(void **state) {
  (void)state;
  struct write lost, w;
  struct log_state st;
  settle();
  isolate(0, true);
  send(0, &lost, 4, 1);
  settle();
  halt(0, true);
  pass(5000);
  send(leader(), &w, 1, -1);
  settle();
  answered(&w, KP_ERR_NONE);
  halt(0, false);
  nodes[0].shard.partitions->cut_ms = clock_ms; /* another partition's log was cut just now */
  brk_partitions_peer(&nodes[leader()].shard, 1, true);
  settle();
  log_get_state(nodes[0].r->log, &st);
  assert_int_equal(st.log_end_offset, 4);
  clock_ms += 10;
  settle();
  log_get_state(nodes[0].r->log, &st);
  assert_int_equal(st.log_end_offset, 1);
  kp_buf_done(&lost.bytes);
  pass(300);
  same_logs(1);
}

/* Only one follower got it, and leads next: then the client hears of a success, from a node that doesn't lead. */
static void test_a_write_that_the_next_leader_has_succeeds(void **state) {
  (void)state;
  struct write first, w;
  send(0, &first, 1, -1);
  settle();
  answered(&first, KP_ERR_NONE);
  pass(300);
  cut[0][2] = true;
  send(0, &w, 1, -1);
  turns();
  deliver(); /* node 2 has it in memory, and can't say so any more */
  halt(0, true);
  assert_int_equal(w.times, 0);
  pass(6000);
  assert_int_equal(leader(), 1); /* node 3 lacks it */
  halt(0, false);
  pass(3000);
  answered(&w, KP_ERR_NONE);
  same_logs(2);
}

/* Nobody there will ever say what became of it: its client is better off with the others. */
static void test_a_leader_that_is_cut_off_soon_sends_its_writers_away(void **state) {
  (void)state;
  struct write w, lost;
  isolate(0, true);
  send(0, &w, 1, -1);
  send(0, &lost, 1, -1);
  lost.append.deadline_ms = clock_ms + 30000; /* the client's own patience */
  pass(2700);                                 /* two election timeouts at most until it gives up, and a little */
  answered(&w, KP_ERR_REQUEST_TIMED_OUT);
  answered(&lost, KP_ERR_REQUEST_TIMED_OUT);
  send(0, &w, 1, -1);
  answered(&w, KP_ERR_NOT_LEADER_OR_FOLLOWER); /* this one is in no log */
  isolate(0, false);
  pass(3000);
  same_logs(0);
}

static void test_all_of_them_killed_at_once_come_back_with_what_was_acknowledged(void **state) {
  (void)state;
  struct write w;
  for (int round = 0; round < 4; round++) {
    settle();
    int at = leader();
    assert_true(at >= 0);
    for (int i = 0; i < 5; i++) {
      send(at, &w, 1, -1);
      settle();
      answered(&w, KP_ERR_NONE);
    }
    for (int i = 0; i < NODES; i++) node_kill(i);
    wire_drop();
    for (int i = 0; i < NODES; i++) node_open(i, false);
    pass(5000);
    same_logs(5 * (round + 1));
  }
}

static void test_min_insync_replicas_holds_before_and_after_the_append(void **state) {
  (void)state;
  struct write w, late;
  for (int i = 0; i < NODES; i++) nodes[i].r->config.min_insync_replicas = 3;
  send(0, &w, 1, -1);
  settle();
  answered(&w, KP_ERR_NONE);
  isolate(2, true);
  send(0, &late, 1, -1);
  late.append.deadline_ms = 0;
  settle();
  assert_int_equal(nodes[0].r->high_watermark, 2); /* consumers may have it */
  assert_int_equal(late.times, 0);                 /* but the producer wanted three */
  brk_partitions_peer(&nodes[0].shard, 3, false);
  send(0, &w, 1, -1);
  answered(&w, KP_ERR_NOT_ENOUGH_REPLICAS);
  send(0, &w, 1, 1);
  answered(&w, KP_ERR_NONE);
  isolate(2, false);
  brk_partitions_peer(&nodes[0].shard, 3, true);
  pass(2000);
  answered(&late, KP_ERR_NONE);
  same_logs(3);
}

static void test_min_insync_replicas_asks_for_no_more_than_there_are(void **state) {
  (void)state;
  struct write w;
  for (int i = 0; i < NODES; i++) nodes[i].r->config.min_insync_replicas = NODES + 1;
  send(0, &w, 1, -1);
  settle();
  answered(&w, KP_ERR_NONE);
  brk_partitions_peer(&nodes[0].shard, 3, false);
  send(0, &w, 1, -1);
  answered(&w, KP_ERR_NOT_ENOUGH_REPLICAS);
}

/* Offsets [1, 2) of node i can't be read any more: the scrub says so. */
static void damage(int i, bool on) {
  struct log_fault f = {.from = 1, .to = 2, .position = 100, .position_end = 200};
  if (on)
    OK(log_fault_add(nodes[i].r->log, &f));
  else
    log_fault_clear(nodes[i].r->log, 1, 2);
  brk_shared_faults(nodes[i].r);
}

static void test_whoever_has_a_fault_hands_over_and_comes_back_when_it_is_gone(void **state) {
  (void)state;
  struct write w;
  send(0, &w, 3, -1);
  settle();
  answered(&w, KP_ERR_NONE);
  pass(300);
  damage(1, true);
  pass(300);
  assert_false(brk_replica_transfer(nodes[0].r, 2));
  damage(0, true);
  pass(300);
  assert_int_equal(leader(), 2);
  send(2, &w, 2, -1); /* those with faults vote and acknowledge as ever */
  settle();
  answered(&w, KP_ERR_NONE);
  damage(0, false);
  pass(300);
  assert_true(brk_replica_transfer(nodes[2].r, 1));
  pass(300);
  assert_int_equal(leader(), 0);
  damage(1, false);
  same_logs(5);
}

static void test_deleted_records_are_gone_on_all_of_them_and_stay_gone(void **state) {
  (void)state;
  struct write w;
  for (int i = 0; i < 4; i++) {
    send(0, &w, 5, -1);
    settle();
    answered(&w, KP_ERR_NONE);
  }
  struct brk_delete d = {.before = 12, .done = deleted}, refused = d;
  brk_replica_delete_records(nodes[1].r, &refused);
  assert_int_equal(refused.err, KP_ERR_NOT_LEADER_OR_FOLLOWER);
  brk_replica_delete_records(nodes[0].r, &d);
  assert_null(d.arg);
  settle();
  assert_ptr_equal(d.arg, &d);
  assert_int_equal(d.err, KP_ERR_NONE);
  assert_int_equal(d.low_watermark, 12);
  pass(500);
  for (int i = 0; i < NODES; i++) assert_int_equal(start_of(i), 12);
  send(0, &w, 5, -1); /* behind the entry that deletes */
  settle();
  answered(&w, KP_ERR_NONE);
  for (int i = 0; i < NODES; i++) node_kill(i);
  wire_drop();
  for (int i = 0; i < NODES; i++) node_open(i, false);
  pass(4000);
  for (int i = 0; i < NODES; i++) assert_int_equal(start_of(i), 12);
  same_logs(25);
}

static void test_a_deposed_leader_deletes_nothing_and_says_so(void **state) {
  (void)state;
  struct write w;
  send(0, &w, 5, -1);
  settle();
  answered(&w, KP_ERR_NONE);
  isolate(0, true);
  struct brk_delete first = {.before = 2, .done = deleted}, second = {.before = 3, .done = deleted};
  brk_replica_delete_records(nodes[0].r, &first);
  brk_replica_delete_records(nodes[0].r, &second);
  assert_null(first.arg);
  pass(5000);
  assert_ptr_equal(first.arg, &first);
  assert_ptr_equal(second.arg, &second);
  assert_int_equal(first.err, KP_ERR_NOT_LEADER_OR_FOLLOWER);
  assert_int_equal(second.err, KP_ERR_NOT_LEADER_OR_FOLLOWER);
  isolate(0, false);
  pass(1000);
  for (int i = 0; i < NODES; i++) assert_int_equal(start_of(i), 0);
}

/* Other partitions fill the connections: this one's leader is heard all the same. */
static void test_a_leader_whose_records_find_no_room_goes_on_leading(void **state) {
  (void)state;
  struct write w;
  settle();
  raft_term term = nodes[0].r->raft.term;
  crowded = true;
  send(0, &w, 5, -1);
  pass(5000);
  assert_int_equal(w.times, 0);
  assert_int_equal(leader(), 0);
  assert_int_equal(nodes[0].r->raft.term, term);
  settle();
  crowded = false;
  settle(); /* no time passes: they leave as soon as there is room, and not with the next heartbeat */
  answered(&w, KP_ERR_NONE);
  pass(300);
  same_logs(5);
}

/* Appends wait while a leader hands over, and it may be to somebody who never catches up. */
static void test_an_append_that_is_held_back_is_answered_in_time(void **state) {
  (void)state;
  struct write w, held;
  settle();
  cut[0][1] = true;
  send(0, &w, 1, -1);
  settle();
  answered(&w, KP_ERR_NONE);
  assert_true(brk_replica_transfer(nodes[0].r, 2));
  kp_buf_init(&held.bytes);
  put_batch(&held.bytes, &(struct batch_spec){.records = 1, .value_size = 100, .timestamp = T0});
  held.times = 0;
  held.append = (struct brk_append){.log = {.p = held.bytes.p, .n = held.bytes.n, .from_client = true},
                                    .acks = -1,
                                    .deadline_ms = clock_ms + 300,
                                    .done = written,
                                    .arg = &held};
  brk_replica_append(nodes[0].r, &held.append);
  assert_int_equal(held.times, 0);
  pass(500);
  answered(&held, KP_ERR_REQUEST_TIMED_OUT);
}

/* A full disk is no reason to send it the same records all the time. */
static struct brk_space space;

static void fill_disk(int node) {
  atomic_store(&space.gauges.refusing, BRK_SPACE_DISK);
  atomic_store(&space.gauges.max, -1);
  atomic_store(&space.gauges.room, INT64_MAX / 2);
  atomic_store(&space.look_every, INT64_MAX);
  space.shards[0].asked_ms = INT64_MAX / 2;
  nodes[node].server.space = &space;
  nodes[node].r->internal = false;
}

static void test_a_leader_whose_disk_is_full_hands_over(void **state) {
  (void)state;
  struct write w;
  settle();
  fill_disk(0);
  send(0, &w, 1, -1);
  answered(&w, KP_ERR_KAFKA_STORAGE_ERROR);
  pass(100);
  assert_true(leader() > 0);
  send(0, &w, 1, -1);
  answered(&w, KP_ERR_NOT_LEADER_OR_FOLLOWER);
  send(leader(), &w, 1, -1);
  settle();
  answered(&w, KP_ERR_NONE);
}

static void test_a_follower_whose_disk_is_full_is_asked_now_and_then(void **state) {
  (void)state;
  struct write w;
  settle();
  fill_disk(2);
  for (int i = 0; i < 5; i++) {
    send(0, &w, 10, -1);
    settle();
    answered(&w, KP_ERR_NONE);
  }
  struct log_state st;
  log_get_state(nodes[0].r->log, &st);
  sent_bytes = 0;
  pass(4000);
  assert_true(sent_bytes > 0 && sent_bytes <= 5 * st.size_bytes);
  assert_int_equal(leader(), 0);
  log_get_state(nodes[2].r->log, &st);
  assert_int_equal(st.log_end_offset, 0);
  atomic_store(&space.gauges.refusing, 0);
  pass(2000);
  same_logs(50);
}

/* Logs start at one offset everywhere: the node that is short of room asks the leader to let the oldest go. */
static void test_a_follower_whose_disk_is_short_makes_room_everywhere(void **state) {
  (void)state;
  struct write w;
  for (int i = 0; i < NODES; i++) nodes[i].r->internal = false;
  nodes[2].server.space = NULL;
  for (int i = 0; i < 4; i++) {
    send(0, &w, 5, -1);
    settle();
    answered(&w, KP_ERR_NONE);
  }
  pass(300);
  nodes[2].r->shed_upto = 10; /* space_shed.c */
  brk_maintain(nodes[2].r);
  assert_int_equal(nodes[2].r->shed_upto, 0);
  pass(300);
  for (int i = 0; i < NODES; i++) assert_int_equal(start_of(i), 10);
  same_logs(20);
  struct log_config keeps = *log_get_config(nodes[0].r->log);
  keeps.cleanup_delete = false;
  log_set_config(nodes[0].r->log, &keeps);
  nodes[2].r->shed_upto = 15;
  brk_maintain(nodes[2].r);
  pass(300);
  for (int i = 0; i < NODES; i++) assert_int_equal(start_of(i), 10);
}

/* With relaxed durability: i's log ends where it did when it had so many bytes. */
static void forget(int i, int64_t bytes) {
  char path[500];
  snprintf(path, sizeof path, "%s/t-0/00000000000000000000.log", nodes[i].dir);
  assert_int_equal(truncate(path, bytes), 0);
}

/* Five records that all have on disk, five that they have in memory. Returns the size of the first five. */
static int64_t relaxed(void) {
  struct write w;
  struct log_state one;
  page_cache = true;
  for (int i = 0; i < NODES; i++) nodes[i].r->config.page_cache = true;
  send(0, &w, 5, -1);
  settle();
  answered(&w, KP_ERR_NONE);
  log_get_state(nodes[0].r->log, &one);
  return one.size_bytes;
}

/* Two lose what the third has, and knows to be committed. They wait for it, but not for ever, and it goes on with them.
 */
static void test_a_power_cut_that_took_records_from_a_majority_stops_nobody(void **state) {
  (void)state;
  struct write w;
  int64_t bytes = relaxed();
  send(0, &w, 5, -1);
  settle();
  answered(&w, KP_ERR_NONE);
  pass(300);
  same_logs(10);
  for (int i = 0; i < NODES; i++) node_kill(i);
  wire_drop();
  for (int i = 0; i < 2; i++) forget(i, bytes);
  isolate(2, true);
  nodes[2].hw = 10;
  for (int i = 0; i < NODES; i++) node_open(i, false);
  pass(20000);
  assert_int_equal(leader(), -1);
  pass(14000);
  send(leader(), &w, 1, -1);
  settle();
  answered(&w, KP_ERR_NONE);
  isolate(2, false);
  pass(4000);
  same_logs(6);
}

/* Acknowledged by two. One loses its power, the other dies before it has sent the record again: the third, who never
 * had it, doesn't lead with the vote of the one that has forgotten it. */
static void test_one_power_cut_and_one_crash_lose_nothing(void **state) {
  (void)state;
  struct write w;
  int64_t bytes = relaxed();
  pass(300);
  isolate(2, true);
  send(0, &w, 5, -1);
  settle();
  answered(&w, KP_ERR_NONE);
  node_kill(0);
  node_kill(1);
  wire_drop();
  forget(1, bytes);
  isolate(2, false);
  node_open(1, false);
  pass(10000);
  assert_int_equal(leader(), -1);
  node_open(0, false);
  pass(3000);
  same_logs(10);
}

/* Handed over, its clients are there before the first answer of a follower. */
static void test_a_new_leader_does_not_miss_replicas_that_had_no_time_to_answer(void **state) {
  (void)state;
  struct write w;
  for (int i = 0; i < NODES; i++) nodes[i].r->config.min_insync_replicas = 3;
  send(0, &w, 5, -1);
  settle();
  answered(&w, KP_ERR_NONE);
  pass(300);
  nodes[1].r->shared->was[0] = 5; /* committed long ago */
  assert_true(brk_replica_transfer(nodes[0].r, 2));
  for (int i = 0; i < 50 && nodes[1].r->raft.state != RAFT_LEADER; i++) {
    turns();
    deliver();
  }
  send(1, &w, 1, -1);
  settle();
  answered(&w, KP_ERR_NONE);
}

static void test_a_cut_that_a_crash_came_between_is_finished_by_the_next_start(void **state) {
  (void)state;
  struct write w;
  for (int i = 0; i < 4; i++) {
    if (i == 2) cut[2][0] = true; /* what it has from here on, nobody knows */
    send(0, &w, 5, -1);
    settle();
    answered(&w, KP_ERR_NONE);
  }
  node_kill(2);
  cut[2][0] = false;
  struct log_journal_args a = {.io = log_io_posix(), .dir = nodes[2].dir, .directory_id = &nodes[2].server.dirs[0].id};
  struct log_journal_report report;
  struct log_journal *j;
  OK(log_journal_open(&a, &j, &report));
  struct log_group *g = log_journal_group_find(j, &topic_id, 0);
  OK(log_journal_flush(j, log_journal_cut(j, g, (struct log_pos){0, 10, 1})));
  OK(log_journal_close(j, false));
  node_open(2, false);
  struct log_state st;
  log_get_state(nodes[2].r->log, &st);
  assert_int_equal(st.log_end_offset, 10);
  pass(1000);
  same_logs(20);
  node_kill(2);
  node_open(2, false); /* once is enough */
  log_get_state(nodes[2].r->log, &st);
  assert_int_equal(st.log_end_offset, 20);
}

/* The first batch came when somebody else led, the second when this node does. */
static void test_a_new_leader_takes_no_second_batch_for_a_first(void **state) {
  (void)state;
  struct write first, second;
  settle();
  pass(300);
  produce(1, &first, 9, 0, 3);
  answered(&first, KP_ERR_NOT_LEADER_OR_FOLLOWER);
  assert_true(brk_replica_transfer(nodes[0].r, 2));
  settle();
  assert_int_equal(leader(), 1);
  produce(1, &second, 9, 3, 3);
  answered(&second, KP_ERR_NOT_LEADER_OR_FOLLOWER);
  produce(1, &first, 9, 0, 3);
  produce(1, &second, 9, 3, 3);
  settle();
  answered(&first, KP_ERR_NONE);
  answered(&second, KP_ERR_NONE);
  pass(6000);
  produce(1, &second, 10, 3, 3); /* its beginning may be long gone */
  settle();
  answered(&second, KP_ERR_NONE);
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
  const struct CMUnitTest tests[] = {
      T(test_a_new_partition_is_writable_at_once_and_its_followers_have_the_same_bytes),
      T(test_the_others_go_on_without_their_leader_and_it_catches_up),
      T(test_a_write_of_a_deposed_leader_is_answered_when_its_fate_is_known),
      T(test_there_is_one_cut_a_turn),
      T(test_a_leader_whose_disk_is_full_hands_over),
      T(test_a_write_that_the_next_leader_has_succeeds),
      T(test_a_leader_that_is_cut_off_soon_sends_its_writers_away),
      T(test_all_of_them_killed_at_once_come_back_with_what_was_acknowledged),
      T(test_min_insync_replicas_holds_before_and_after_the_append),
      T(test_min_insync_replicas_asks_for_no_more_than_there_are),
      T(test_whoever_has_a_fault_hands_over_and_comes_back_when_it_is_gone),
      T(test_deleted_records_are_gone_on_all_of_them_and_stay_gone),
      T(test_a_deposed_leader_deletes_nothing_and_says_so),
      T(test_a_leader_whose_records_find_no_room_goes_on_leading),
      T(test_an_append_that_is_held_back_is_answered_in_time),
      T(test_a_follower_whose_disk_is_full_is_asked_now_and_then),
      T(test_a_follower_whose_disk_is_short_makes_room_everywhere),
      T(test_a_power_cut_that_took_records_from_a_majority_stops_nobody),
      T(test_one_power_cut_and_one_crash_lose_nothing),
      T(test_a_new_leader_does_not_miss_replicas_that_had_no_time_to_answer),
      T(test_a_cut_that_a_crash_came_between_is_finished_by_the_next_start),
      T(test_a_new_leader_takes_no_second_batch_for_a_first),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
