/* A partition on some nodes, each with its own directory, journal and shard. Messages between them wait until the test
 * delivers them; time goes on when it says so. */
#ifndef BROKER_TESTS_CLUSTER_WORLD_H
#define BROKER_TESTS_CLUSTER_WORLD_H

#include <poll.h>

#include "broker/cleaner.h"
#include "broker/journal.h"
#include "broker/leader.h"
#include "broker/loop.h"
#include "broker/partitions.h"
#include "broker/peer.h"
#include "broker/quorum.h"
#include "broker/repair.h"
#include "broker/replica_journal.h"
#include "broker/replica_shared.h"
#include "broker/scrub.h"
#include "broker/server.h"
#include "kproto/gen/fetch.h"
#include "log/tests/support.h"

enum { NODES = 3, PLACES = 5 /* the last two are never there */, MESSAGES_MAX = 4096 };

static const struct kp_uuid topic_id = {{9}};
static char topic_name[] = "t";

struct message {
  int32_t from, to; /* nodes' indexes */
  struct raft_msg m;
  uint8_t *records;
  size_t n;
};

struct node {
  struct brk_server server;
  struct brk_shard shard;
  struct brk_replica *slot, *r; /* NULL: it is down */
  char *dir;
  int64_t hw;                 /* replication-offset-checkpoint */
  struct brk_peer_call *asks; /* one at most */
};

static struct node nodes[PLACES];
static struct message wire[MESSAGES_MAX];
static int wire_n;
static bool cut[PLACES][PLACES]; /* from, to */
static bool halted[NODES];       /* SIGSTOP: the clock goes on, they don't */
static bool crowded;             /* connections take no records */
static int64_t narrow;           /* they take so many bytes until they are delivered; 0 = any number */
static int64_t sent_bytes;       /* of records, to all */
static int64_t clock_ms;
static struct log_config log_config;
static int32_t min_insync;
static int voters_n;    /* the first so many */
static bool page_cache; /* relaxed durability */

static inline struct kp_uuid directory_of(int i) {
  return (struct kp_uuid){{0, 0, 1, (uint8_t)(i + 1)}};
}
static inline raft_id id_of(int i) {
  struct kp_uuid d = directory_of(i);
  return brk_raft_id(i + 1, &d);
}

/* ---- the wire ---- */

static inline int64_t wire_room(struct brk_shard *sh, int32_t node) {
  int64_t waiting = 0;
  for (int i = 0; i < wire_n && narrow; i++) waiting += wire[i].to == node - 1 ? (int64_t)wire[i].n : 0;
  bool full = crowded || (narrow && waiting >= narrow);
  return full || cut[sh->server->node_id - 1][node - 1] || !nodes[node - 1].r ? 0 : 1 << 20;
}

static inline bool wire_put(struct brk_shard *sh, int32_t node, const struct kp_uuid *id, int32_t partition,
                            const struct raft_msg *m, const struct log_range *records, int32_t records_n) {
  struct message *w = &wire[wire_n];
  int from = sh->server->node_id - 1;
  assert_true(kp_uuid_eq(id, &topic_id) && partition == 0 && wire_n < MESSAGES_MAX);
  *w = (struct message){.from = from, .to = node - 1, .m = *m};
  for (int32_t i = 0; i < records_n; i++) w->n += (size_t)records[i].n;
  w->records = malloc(w->n + 1);
  size_t at = 0;
  for (int32_t i = 0; i < records_n; i++) {
    size_t got;
    OK(log_file_pread(records[i].file, w->records + at, (size_t)records[i].n, records[i].position, &got));
    assert_int_equal(got, records[i].n);
    at += got;
    log_file_unref(records[i].file);
  }
  if (cut[from][node - 1] || !nodes[node - 1].r) {
    free(w->records);
    return false;
  }
  sent_bytes += (int64_t)w->n;
  wire_n++;
  return true;
}

static inline void wire_call(struct brk_shard *sh, struct brk_peer_call *c) {
  struct node *n = &nodes[sh->server->node_id - 1];
  assert_null(n->asks);
  n->asks = c;
}

/* A Fetch of one partition, as a leader answers it; cut off, or not the leader: nothing. */
static inline void wire_answer(struct node *n) {
  struct brk_peer_call *c = n->asks;
  if (!c) return;
  static uint8_t bytes[1 << 20];
  const struct kp_fetch_request *in = c->in;
  const struct kp_fetch_request_fetch_partition *want = &in->topics[0].partitions[0];
  struct kp_fetch_response_partition_data part = {.error_code = KP_ERR_NOT_LEADER_OR_FOLLOWER};
  struct kp_fetch_response_fetchable_topic_response topic = {.partitions = &part, .partitions_n = 1};
  struct kp_fetch_response out = {.responses = &topic, .responses_n = 1};
  struct brk_replica *r = nodes[c->node - 1].r;
  struct log_range range = {0};
  size_t got = 0;
  n->asks = NULL;
  c->out = r && !cut[n - nodes][c->node - 1] ? &out : NULL;
  c->err = c->out ? KP_ERR_NONE : KP_ERR_NETWORK_EXCEPTION;
  if (c->out && brk_replica_leads(r))
    part.error_code =
        (int16_t)log_read(r->log, want->fetch_offset, r->high_watermark, want->partition_max_bytes, true, &range);
  if (range.n > 0) {
    OK(log_file_pread(range.file, bytes, (size_t)range.n, range.position, &got));
    log_file_unref(range.file);
  }
  part.records = (struct kp_records){.p = bytes, .n = (int32_t)got};
  part.high_watermark = r ? r->high_watermark : -1;
  c->done(&n->shard, c);
}

static const struct brk_talk by_hand = {.room = wire_room, .raft = wire_put, .call = wire_call};

static inline void wire_drop(void) {
  for (int i = 0; i < wire_n; i++) free(wire[i].records);
  wire_n = 0;
}

/* ---- nodes ---- */

static inline void node_open(int i, bool fresh) {
  struct node *n = &nodes[i];
  struct brk_shard *sh = &n->shard;
  char path[400], why[256] = "";
  bool first = !n->dir;
  if (first) n->dir = temp_dir();
  memset(&n->server, 0, sizeof n->server);
  memset(sh, 0, sizeof *sh);
  n->server.io = log_io_posix();
  n->server.shards_n = 1;
  n->server.dirs_n = 1;
  n->server.shards[0] = sh;
  n->server.node_id = i + 1;
  n->server.dirs[0].id = directory_of(i);
  n->server.forgetful = true;
  snprintf(n->server.dirs[0].path, sizeof n->server.dirs[0].path, "%s", n->dir);
  sh->server = &n->server;
  sh->now_ms = T0 + clock_ms;
  OK(brk_loop_init(sh));
  sh->mono_ms = clock_ms;
  sh->partitions = calloc(1, sizeof *sh->partitions);
  sh->partitions->server = &n->server;
  sh->partitions->talk = &by_hand;
  struct log_journal_args a = {.io = log_io_posix(), .dir = n->dir, .directory_id = &n->server.dirs[0].id};
  OK(log_journal_open(&a, &n->server.dirs[0].journal, &n->server.dirs[0].journal_report));
  if (n->server.dirs[0].journal_report.found == LOG_JOURNAL_NONE)
    OK(log_journal_begin(n->server.dirs[0].journal, false, 1));
  static const uint8_t boot[16] = {1};
  OK(log_journal_run_begin(n->server.dirs[0].journal, boot, 1));
  brk_journal_shard_init(sh);
  struct brk_replica *r = calloc(1, sizeof *r);
  *r = (struct brk_replica){
      .sh = sh, .topic_id = topic_id, .topic = topic_name, .listed = true, .internal = true, .cleaned_upto = -1};
  r->config.log = log_config;
  r->config.min_insync_replicas = min_insync;
  r->config.page_cache = page_cache;
  struct log_known known = {0};
  bool is_known = brk_replica_group(r, &known);
  assert_true(fresh || is_known);
  snprintf(path, sizeof path, "%s/t-0", n->dir);
  struct log_open_args o = {.io = log_io_posix(),
                            .dir = path,
                            .config = &r->config.log,
                            .now_ms = T0,
                            .same_boot = true,
                            .epochs_later = true,
                            .known = is_known ? &known : NULL,
                            .log_start_offset = is_known ? known.log_start : 0};
  enum kp_err err = log_open(&o, &r->log, NULL, why, sizeof why);
  if (err != KP_ERR_NONE) fail_msg("%s", why);
  struct brk_founding f = {.self = id_of(i), .appointed = id_of(0), .config.n = voters_n};
  for (int k = 0; k < voters_n; k++) f.config.members[k] = (struct raft_member){id_of(k), RAFT_VOTER};
  OK(brk_shared_enter(r, &f, is_known ? &known : NULL, n->hw));
  log_known_done(&known);
  n->slot = n->r = r;
  sh->partitions->slots = &n->slot;
  sh->partitions->slots_n = sh->partitions->n = 1;
  sh->partitions->cleaner = brk_cleaner_new(sh);
  OK(brk_repair_init(sh));
  brk_scrub_listen(r);
  brk_replica_init(r);
}

static inline void jobs_end(struct node *n) {
  for (int k = 0; k < 5000 && n->shard.loop->jobs_pending > 0; k++)
    if (!brk_jobs_drain(&n->shard)) poll(NULL, 0, 1);
  assert_int_equal(n->shard.loop->jobs_pending, 0);
}

/* The process is gone; the page cache stays. What the journal had in memory is lost. */
static inline void node_kill(int i) {
  struct node *n = &nodes[i];
  brk_repair_stop(&n->shard);
  jobs_end(n);
  wire_answer(n);
  brk_repair_done(&n->shard);
  if (!n->r->doomed) brk_replica_stop(n->r, KP_ERR_REQUEST_TIMED_OUT);
  n->hw = 0;
  OK(log_close(n->r->log, false));
  brk_shared_free(n->r);
  free(n->r);
  n->r = NULL;
  brk_journal_shard_done(&n->shard);
  OK(log_journal_close(n->server.dirs[0].journal, false));
  brk_loop_done(&n->shard);
  brk_cleaner_free(n->shard.partitions->cleaner);
  free(n->shard.partitions->sealing);
  free(n->shard.partitions);
}

static inline int setup_with(int voters) {
  memset(nodes, 0, sizeof nodes);
  memset(cut, 0, sizeof cut);
  memset(halted, 0, sizeof halted);
  wire_n = 0;
  crowded = page_cache = false;
  narrow = 0;
  clock_ms = 1000;
  min_insync = 1;
  log_config_defaults(&log_config);
  voters_n = voters;
  for (int i = 0; i < NODES; i++) node_open(i, true);
  return 0;
}

static inline int setup(void **state) {
  (void)state;
  return setup_with(NODES);
}

static inline int teardown(void **state) {
  (void)state;
  wire_drop();
  for (int i = 0; i < NODES; i++) {
    if (nodes[i].r) node_kill(i);
    remove_tree(nodes[i].dir);
  }
  return 0;
}

/* ---- time and messages ---- */

/* A turn of every node's loop, disks included. */
static inline void turns(void) {
  for (int i = 0; i < NODES; i++) {
    struct node *n = &nodes[i];
    if (!n->r || halted[i]) continue;
    n->shard.mono_ms = clock_ms;
    n->shard.now_ms = T0 + clock_ms;
    brk_timers_fire(&n->shard);
    brk_replicas_flush(&n->shard);
    jobs_end(n);
    wire_answer(n);
  }
}

/* What is on the wire arrives. Returns how many. */
static inline int deliver(void) {
  static struct message now[MESSAGES_MAX];
  int count = wire_n;
  memcpy(now, wire, (size_t)wire_n * sizeof *wire);
  wire_n = 0;
  for (int i = 0; i < count; i++) {
    struct message *w = &now[i];
    if (nodes[w->to].r && !cut[w->from][w->to])
      brk_partitions_receive(&nodes[w->to].shard, w->m.from, &topic_id, 0, &w->m, w->records, w->n);
    free(w->records);
  }
  return count;
}

/* Until nothing more happens at this moment. */
static inline void settle(void) {
  for (int i = 0; i < 400; i++) {
    turns();
    if (deliver() == 0) {
      turns();
      if (wire_n == 0) return;
    }
  }
  fail_msg("%d messages are on the wire, and no end", wire_n);
}

static inline void pass(int64_t ms) {
  for (int64_t end = clock_ms + ms; clock_ms < end; clock_ms += 50) settle();
}

static inline int leader(void) {
  int found = -1;
  for (int i = 0; i < NODES; i++)
    if (nodes[i].r && brk_replica_leads(nodes[i].r)) found = i;
  return found;
}

static inline void isolate(int i, bool on) {
  for (int k = 0; k < NODES; k++) cut[i][k] = cut[k][i] = on && k != i;
}

/* Cut off, and it doesn't notice. */
static inline void halt(int i, bool on) {
  isolate(i, on);
  halted[i] = on;
}

static inline void show(const char *what) {
  for (int i = 0; i < NODES; i++) {
    struct node *n = &nodes[i];
    if (!n->r) continue;
    const struct raft *f = &n->r->raft;
    struct log_state st;
    log_get_state(n->r->log, &st);
    print_message("%s node %d: state=%d term=%d leader=%d last=%d/%lld/%u durable=%d/%lld/%u commit=%d/%lld/%u "
                  "log=%lld/%lld due=%lld\n",
                  what, i + 1, f->state, f->term, brk_replica_leader(n->r), f->last.epoch, (long long)f->last.off,
                  f->last.ctl, f->durable.epoch, (long long)f->durable.off, f->durable.ctl, f->commit.epoch,
                  (long long)f->commit.off, f->commit.ctl, (long long)st.durable_offset, (long long)st.log_end_offset,
                  (long long)(f->due_ms - clock_ms));
    struct raft_peer_info p;
    for (int k = 0; raft_peer_info(f, k, &p); k++)
      print_message("    peer %d match=%d/%lld/%u down=%d heard=%lld\n", brk_raft_node(p.id), p.match.epoch,
                    (long long)p.match.off, p.match.ctl, p.down, (long long)(clock_ms - p.heard_ms));
  }
}

/* ---- clients ---- */

struct write {
  struct brk_append append;
  struct kp_buf bytes;
  int times;
};

static inline void written(struct brk_append *a) {
  ((struct write *)a->arg)->times++;
}

static inline void send(int node, struct write *w, int32_t records, int16_t acks) {
  struct batch_spec spec = {.records = records, .value_size = 100, .timestamp = T0};
  kp_buf_init(&w->bytes);
  put_batch(&w->bytes, &spec);
  w->times = 0;
  w->append = (struct brk_append){
      .log = {.p = w->bytes.p, .n = w->bytes.n, .from_client = true}, .acks = acks, .done = written, .arg = w};
  brk_replica_append(nodes[node].r, &w->append);
}

static inline void answered(struct write *w, enum kp_err err) {
  assert_int_equal(w->times, 1);
  if (w->append.err != err) fail_msg("%s, not %s", kp_err_name(w->append.err), kp_err_name(err));
  kp_buf_done(&w->bytes);
}

static inline void deleted(struct brk_delete *d) {
  d->arg = d;
}

static inline kp_offset start_of(int i) {
  struct log_state st;
  log_get_state(nodes[i].r->log, &st);
  return st.log_start_offset;
}

static inline void produce(int node, struct write *w, int64_t producer, int32_t sequence, int32_t records) {
  struct batch_spec spec = {.records = records,
                            .value_size = 100,
                            .timestamp = T0,
                            .producer_id_plus_1 = producer + 1,
                            .base_sequence = sequence};
  kp_buf_init(&w->bytes);
  put_batch(&w->bytes, &spec);
  w->times = 0;
  w->append = (struct brk_append){
      .log = {.p = w->bytes.p, .n = w->bytes.n, .from_client = true}, .acks = -1, .done = written, .arg = w};
  brk_replica_append(nodes[node].r, &w->append);
}

/* Every node's log is the same, byte for byte, up to the commit position. */
static inline void same_logs(kp_offset end) {
  static uint8_t first[1 << 20], other[1 << 20];
  size_t n = 0;
  int one = -1;
  for (int i = 0; i < NODES; i++) {
    if (!nodes[i].r) continue;
    struct log_state st;
    log_get_state(nodes[i].r->log, &st);
    assert_int_equal(st.log_end_offset, end);
    assert_int_equal(nodes[i].r->high_watermark, end);
    size_t at = 0;
    for (kp_offset from = st.log_start_offset; from < end;) {
      struct log_range range;
      size_t got;
      OK(log_read(nodes[i].r->log, from, end, sizeof first, true, &range));
      assert_true(range.n > 0 && at + (size_t)range.n <= sizeof first);
      OK(log_file_pread(range.file, (one < 0 ? first : other) + at, (size_t)range.n, range.position, &got));
      log_file_unref(range.file);
      at += got;
      from = range.next_offset;
    }
    if (one >= 0) {
      assert_int_equal(at, n);
      assert_memory_equal(first, other, n);
    } else {
      n = at;
      one = i;
    }
  }
}

#endif
