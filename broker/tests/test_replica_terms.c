/* From one term to the next on three nodes: elections, leader epochs, and reads of who may not lead any more. */
#include "broker/tests/cluster_world.h"

static void write_one(int node) {
  struct write w;
  send(node, &w, 1, -1);
  settle();
  answered(&w, KP_ERR_NONE);
}

static void test_epochs_whose_file_was_never_written_are_there_after_a_kill(void **state) {
  (void)state;
  for (int i = 0; i < NODES; i++) {
    write_one(i);
    assert_true(brk_replica_transfer(nodes[i].r, (i + 1) % NODES + 1));
    pass(300);
  }
  char path[400];
  snprintf(path, sizeof path, "%s/t-0/leader-epoch-checkpoint", nodes[1].dir);
  node_kill(1);
  OK(log_io_replace(log_io_posix(), path, "0\n1\n0 0\n", 8)); /* as a clean stop long ago left it */
  node_open(1, false);
  for (int i = 0; i < NODES; i++) assert_int_equal(log_epoch_of(nodes[1].r->log, i), i);
}

/* It was elected and nobody heard of it; its successor has more of the term before. */
static void test_an_epoch_without_records_is_cut_off_too(void **state) {
  (void)state;
  write_one(0);
  OK(log_epoch_begin(nodes[1].r->log, 1));
  OK(log_truncate(nodes[1].r->log, 1));
  write_one(0);
  assert_int_equal(log_epoch_of(nodes[1].r->log, 1), 0);
}

static void test_two_that_stand_in_the_same_moment_soon_have_a_leader(void **state) {
  (void)state;
  pass(300);
  node_kill(0);
  for (int i = 1; i < NODES; i++) brk_partitions_peer(&nodes[i].shard, 1, false);
  clock_ms += 200; /* both were busy */
  for (int i = 0; i < 950; i++, clock_ms++) settle();
  assert_true(leader() > 0 && nodes[1].r->raft.term > 1);
}

struct question {
  struct brk_read read;
  int yes, no;
};

static void read_done(struct brk_read *read, bool leads) {
  struct question *q = KP_CONTAINER(read, struct question, read);
  ++*(leads ? &q->yes : &q->no);
}

static void ask_lead(int node, struct question *q) {
  *q = (struct question){.read.done = read_done};
  brk_read_index(nodes[node].r, &q->read);
}

static void test_a_read_is_confirmed_by_no_answer_that_left_before_it_came(void **state) {
  (void)state;
  struct question first, second;
  pass(10000); /* the group is quiet */
  ask_lead(0, &first);
  turns();
  deliver();
  turns();
  ask_lead(0, &second);
  deliver();
  assert_true(first.yes == 1 && second.yes == 0);
  turns();
  wire_drop();
  pass(350); /* asked again, as if it weren't */
  assert_true(first.yes == 1 && second.yes == 1 && first.no + second.no == 0);
}

static void test_a_leader_that_stood_still_answers_no_read(void **state) {
  (void)state;
  struct question first, second;
  settle();
  halt(0, true);
  pass(5000);
  assert_true(leader() > 0 && brk_replica_leads(nodes[0].r));
  ask_lead(0, &first);
  ask_lead(0, &second);
  halt(0, false);
  pass(500);
  assert_true(first.no == 1 && second.no == 1 && first.yes + second.yes == 0);
  int next = leader();
  ask_lead(next, &first);
  node_kill(next);
  assert_int_equal(first.no, 1);
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
  const struct CMUnitTest tests[] = {
      T(test_epochs_whose_file_was_never_written_are_there_after_a_kill),
      T(test_an_epoch_without_records_is_cut_off_too),
      T(test_two_that_stand_in_the_same_moment_soon_have_a_leader),
      T(test_a_read_is_confirmed_by_no_answer_that_left_before_it_came),
      T(test_a_leader_that_stood_still_answers_no_read),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
