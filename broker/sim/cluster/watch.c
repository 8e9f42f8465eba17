/* Inside of the nodes, after every step: one leader a term, marks that never fall, and for each group one committed
 * log, of which every node has a beginning. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/coord.h"
#include "broker/leader.h"
#include "broker/partitions.h"
#include "broker/reassign.h"
#include "broker/sim/cluster/watch.h"
#include "broker/survivor.h"
#include "kproto/assert.h"
#include "log/epoch.h"

enum { PRODUCERS_MAX = 16 };

struct committed { /* a batch: the same on every node */
  kp_offset base, next;
  uint32_t crc;
  kp_epoch epoch;
  int64_t producer_id;
  int32_t last_sequence, size;
};

struct group {
  char topic[32];
  struct kp_uuid topic_id;
  int32_t partition;
  bool compacted;
  struct committed *log;
  int32_t n, cap;
  struct { /* what each node said last, while it lives */
    int32_t life;
    uint64_t opened;
    struct raft_pos commit;
    raft_term term;
    kp_offset checked; /* its log was compared up to there */
    kp_offset start;
    bool met; /* it has had something of the log, once */
  } on[SIM_NODES_MAX + 1];
  struct { /* idempotent producers, and the last sequence of theirs that is committed */
    int64_t id;
    int32_t last_sequence;
  } producers[PRODUCERS_MAX];
  int32_t producers_n;
  raft_id *leaders; /* by term */
  int32_t terms;
};

static struct group groups[SIM_GROUPS_MAX];
static int32_t groups_n;
static char cluster_id[64];
static int32_t lack; /* replicas that can't read all of what is committed, at the last look */
static bool quorum_whole;
/* Where the last batch was found: the next one is mostly behind it. */
static struct found {
  kp_offset segment, base;
  int64_t at;
} found[SIM_NODES_MAX + 1][SIM_TOPICS][SIM_PARTS];

void sim_watch_done(void) {
  for (int32_t i = 0; i < groups_n; i++) {
    free(groups[i].log);
    free(groups[i].leaders);
  }
  memset(groups, 0, sizeof groups);
  groups_n = 0;
  cluster_id[0] = '\0';
  sim_watch_raft_done();
  memset(found, 0, sizeof found);
}

static struct group *group_of(const struct brk_replica *r) {
  for (int32_t i = 0; i < groups_n; i++)
    if (groups[i].partition == r->partition && kp_uuid_eq(&groups[i].topic_id, &r->topic_id)) return &groups[i];
  KP_ASSERT(groups_n < SIM_GROUPS_MAX, "%d groups", groups_n);
  groups[groups_n] = (struct group){.topic_id = r->topic_id, .partition = r->partition};
  snprintf(groups[groups_n].topic, sizeof groups[groups_n].topic, "%s", r->topic);
  groups[groups_n].compacted = r->config.log.cleanup_compact;
  return &groups[groups_n++];
}

static void check_leader(struct group *g, const struct brk_replica *r, int32_t node) {
  if (r->raft.state != RAFT_LEADER || r->raft.term < 0) return;
  if (r->raft.term >= g->terms) {
    int32_t n = r->raft.term + 16;
    g->leaders = realloc(g->leaders, (size_t)n * sizeof *g->leaders);
    KP_ASSERT(g->leaders != NULL, "no memory for %d terms", n);
    while (g->terms < n) g->leaders[g->terms++] = 0;
  }
  raft_id *who = &g->leaders[r->raft.term], self = r->raft.id ? r->raft.id : (raft_id)node;
  if (*who != 0 && *who != self)
    sim_fail("a term has one leader", "%s-%d term %d: %llx and %llx", r->topic, r->partition, r->raft.term,
             (unsigned long long)*who, (unsigned long long)self);
  if (*who == 0) {
    sim_all->truth->elections++;
    sim_note("leads %s-%d in term %d", r->topic, r->partition, r->raft.term);
  }
  *who = self;
}

static void note_producer(struct group *g, const struct kp_batch *b) {
  if (b->producer_id < 0 || b->base_sequence < 0) return;
  int32_t i = 0, last = b->base_sequence + b->last_offset_delta;
  while (i < g->producers_n && g->producers[i].id != b->producer_id) i++;
  KP_ASSERT(i < PRODUCERS_MAX, "%d producers", i);
  if (i == g->producers_n) g->producers[g->producers_n++].last_sequence = -1;
  g->producers[i].id = b->producer_id;
  if (g->producers[i].last_sequence < last) g->producers[i].last_sequence = last;
}

/* Batch b of that node's committed log. */
static void compare(struct group *g, const struct brk_replica *r, const struct kp_batch *b, int32_t node) {
  int32_t at = g->n;
  note_producer(g, b);
  while (at > 0 && g->log[at - 1].base >= b->base_offset) at--;
  struct committed c = {b->base_offset, kp_batch_last_offset(b) + 1,
                        b->crc,         b->leader_epoch,
                        b->producer_id, b->base_sequence + b->last_offset_delta,
                        b->size};
  if (at < g->n) {
    const struct committed *have = &g->log[at];
    if (r->config.log.cleanup_compact) return; /* each at its time */
    if (have->base >= c.next) return;          /* those who were looked at first had deleted it */
    if (have->base != c.base || have->next != c.next || have->crc != c.crc || have->epoch != c.epoch)
      sim_fail("what is committed is the same everywhere",
               "%s-%d: node %d has [%lld, %lld) crc %08x epoch %d, another had [%lld, %lld) crc %08x epoch %d",
               r->topic, r->partition, node, (long long)c.base, (long long)c.next, c.crc, c.epoch,
               (long long)have->base, (long long)have->next, have->crc, have->epoch);
    return;
  }
  if (g->n == g->cap) {
    g->cap = g->cap ? 2 * g->cap : 64;
    g->log = realloc(g->log, (size_t)g->cap * sizeof *g->log);
    KP_ASSERT(g->log != NULL, "no memory for %d batches", g->cap);
  }
  g->log[g->n++] = c;
}

/* What that node has committed since it was looked at last. */
static void read_committed(struct group *g, const struct brk_replica *r, int32_t node, kp_offset *from) {
  struct log_state st;
  log_get_state(r->log, &st);
  if (*from < st.log_start_offset) *from = st.log_start_offset;
  while (*from < r->high_watermark) {
    struct log_range range;
    enum kp_err err = log_read(r->log, *from, r->high_watermark, 1 << 20, true, &range);
    if (err == KP_ERR_NONE && range.n == 0 && r->config.log.cleanup_compact) { /* nothing is left of it */
      *from = r->high_watermark;
      return;
    }
    /* Deleted up to the middle of a batch, where others therefore begin: the rest of it is not committed yet. */
    if (err == KP_ERR_NONE && range.n == 0 && r->high_watermark < st.log_end_offset) return;
    if (err == KP_ERR_CORRUPT_MESSAGE) { /* it has lost something, and has to get it again from the others */
      lack++;
      return;
    }
    if (err != KP_ERR_NONE || range.n == 0)
      sim_fail("what is committed can be read", "%s-%d node %d offset %lld of [%lld, %lld), committed %lld: %s",
               r->topic, r->partition, node, (long long)*from, (long long)st.log_start_offset,
               (long long)st.log_end_offset, (long long)r->high_watermark, kp_err_name(err));
    uint8_t *p = malloc((size_t)range.n);
    size_t got = 0;
    KP_ASSERT(p != NULL, "no memory for %lld bytes", (long long)range.n);
    err = log_file_pread(range.file, p, (size_t)range.n, range.position, &got);
    log_file_unref(range.file);
    KP_ASSERT(err == KP_ERR_NONE && got == (size_t)range.n, "err=%s", kp_err_name(err));
    for (size_t at = 0; at < got;) {
      struct kp_batch b;
      if (kp_batch_parse(p + at, got - at, &b) != KP_ERR_NONE)
        sim_fail("what is committed is whole", "%s-%d node %d offset %lld", r->topic, r->partition, node,
                 (long long)*from);
      if (b.base_offset >= *from) compare(g, r, &b, node);
      *from = kp_batch_last_offset(&b) + 1;
      at += (size_t)b.size;
    }
    free(p);
  }
}

static void look(void *arg, struct brk_replica *r) {
  const struct sim_host *h = arg;
  int32_t node = h->node.id;
  struct group *g = group_of(r);
  struct log_state st;
  log_get_state(r->log, &st);
  if (r->high_watermark > st.log_end_offset || st.log_start_offset > st.log_end_offset)
    sim_fail("log start, high watermark <= end", "%s-%d node %d: start %lld hw %lld end %lld", r->topic, r->partition,
             node, (long long)st.log_start_offset, (long long)r->high_watermark, (long long)st.log_end_offset);
  /* One that knows of no commit is new, even where the last one was in memory. */
  if (g->on[node].opened != r->opened || g->on[node].life != h->starts || r->raft.commit.epoch < 0) {
    g->on[node].opened = r->opened;
    g->on[node].life = h->starts;
    g->on[node].term = -1;
    g->on[node].commit = (struct raft_pos){-1, 0, 0};
    g->on[node].checked = r->config.log.cleanup_compact ? r->high_watermark : 0; /* what is older may be compacted */
  }
  if (raft_pos_cmp(r->raft.commit, g->on[node].commit) < 0 || r->raft.term < g->on[node].term)
    sim_fail("commit and term never fall", "%s-%d node %d: term %d, was %d; commit %lld, was %lld", r->topic,
             r->partition, node, r->raft.term, g->on[node].term, (long long)r->raft.commit.off,
             (long long)g->on[node].commit.off);
  g->on[node].start = st.log_start_offset;
  g->on[node].met = g->on[node].met || r->raft.last.epoch >= 0;
  g->on[node].commit = r->raft.commit;
  g->on[node].term = r->raft.term;
  check_leader(g, r, node);
  read_committed(g, r, node, &g->on[node].checked);
  lack += log_faulty(r->log);
  sim_watch_raft((int32_t)(g - groups), r, h);
}

/* All nodes are in one cluster, and remain there. */
static void check_cluster(const struct sim_host *h) {
  const char *id = h->node.server->meta.cluster_id;
  if (!cluster_id[0]) memcpy(cluster_id, id, sizeof cluster_id);
  if (strcmp(cluster_id, id) != 0)
    sim_fail("there is one cluster", "node %d is in %s, others are in %s", h->node.id, id, cluster_id);
}

int32_t sim_watch_lack(void) {
  return lack;
}

static void each_replica(struct sim_host *h, void (*look_at)(void *arg, struct brk_replica *r)) {
  const struct brk_server *s = h->node.server;
  for (int32_t i = 0; i < s->shards_n; i++) brk_partitions_each(s->shards[i], look_at, h);
}

/* By what an administrator sees: each partition has all of its replicas in sync, and nothing is moving. */
static bool all_in_sync(const struct brk_image *img) {
  for (int32_t i = 0; i < brk_image_topics_n(img); i++) {
    const struct brk_topic *t = brk_image_topic_at(img, i);
    for (int32_t k = 0; k < t->partitions_n; k++)
      if (t->partitions[k].isr_n != t->partitions[k].replicas_n || brk_reassigning(&t->partitions[k])) return false;
  }
  return true;
}

/* Its group's members are those that are wanted, and all of them have what is committed. */
static void look_at_quorum(void *arg, struct brk_replica *r) {
  bool committed;
  const struct raft_config *c = raft_config(&r->raft, &committed);
  struct raft_peer_info p;
  (void)arg;
  if (!r->metadata || r->raft.state != RAFT_LEADER) return;
  quorum_whole = c && committed && !c->joint && c->n >= (sim_all->n >= 5 ? 5 : 3);
  for (int32_t i = 0; raft_peer_info(&r->raft, i, &p); i++)
    if (!(p.roles & RAFT_VOTER) || raft_pos_cmp(p.match, r->raft.commit) < 0) quorum_whole = false;
}

static const struct group *group_at(const struct kp_uuid *topic_id, int32_t part) {
  for (int32_t i = 0; i < groups_n; i++)
    if (groups[i].partition == part && kp_uuid_eq(&groups[i].topic_id, topic_id)) return &groups[i];
  return NULL;
}

static bool all_met(const struct brk_topic *t) {
  for (int32_t k = 0; k < t->partitions_n; k++) {
    const struct group *g = group_at(&t->id, k);
    for (int32_t i = 0; i < t->partitions[k].replicas_n; i++)
      if (!g || !g->on[t->partitions[k].replicas[i]].met) return false;
  }
  return true;
}

bool sim_watch_met(void) {
  for (int32_t i = 1; i <= sim_all->n; i++) {
    const struct sim_host *h = &sim_all->hosts[i];
    const struct brk_image *img = h->life == SIM_UP ? h->node.server->shards[0]->image : NULL;
    for (int32_t k = 0; img && k < brk_image_topics_n(img); k++)
      if (!all_met(brk_image_topic_at(img, k))) return false;
  }
  return true;
}

bool sim_watch_whole(void) {
  quorum_whole = false;
  for (int32_t i = 1; i <= sim_all->n; i++) {
    struct sim_host *h = &sim_all->hosts[i];
    if (h->life != SIM_UP || h->paused || !all_in_sync(h->node.server->shards[0]->image)) return false;
    each_replica(h, look_at_quorum);
  }
  return quorum_whole && lack == 0;
}

void sim_watch(void) {
  lack = 0;
  for (int32_t i = 1; i <= sim_all->n; i++) {
    struct sim_host *h = &sim_all->hosts[i];
    /* What a failed sync left in the page cache may be anything; the server ends. */
    if (h->life != SIM_UP || h->paused || sim_disk_dead(h->node.disk) || h->node.server->disk_failed) continue;
    struct sim_disk_faults *f = sim_disk_faults(h->node.disk), kept = *f;
    *f = (struct sim_disk_faults){.capacity = INT64_MAX, .sync_us_max = 0};
    sim_disk_spared(h->node.disk, true);
    sim_all->w.node = &h->node;
    check_cluster(h);
    each_replica(h, look);
    *f = kept;
    sim_disk_spared(h->node.disk, false);
  }
  sim_watch_raft_end(groups_n);
}

/* ---- when all is over ---- */

struct producer {
  int64_t id;
  int32_t last_sequence;
};

static void take_producer(void *arg, const struct log_producer_info *i) {
  struct producer *p = arg;
  if (i->producer_id == p->id) p->last_sequence = i->last_sequence;
}

/* Who begins anew gets the producers of what it doesn't get any more, or would take their next batches for gaps. */
void sim_watch_begun(const struct brk_replica *r) {
  const struct group *g = group_of(r);
  for (int32_t i = g->n - 1; i >= 0 && r->topic[0] == 't'; i--) {
    const struct committed *c = &g->log[i];
    struct producer p = {c->producer_id, -1};
    if (c->next > r->raft.last.off || c->producer_id < 0 || c->last_sequence < 0) continue;
    log_producers(r->log, take_producer, &p);
    if (p.last_sequence < c->last_sequence)
      sim_fail("who begins anew knows the producers", "%s-%d node %d: producer %lld wrote up to %d, %d is known",
               r->topic, r->partition, sim_all->w.node->id, (long long)p.id, c->last_sequence, p.last_sequence);
  }
}

/* Whoever leads next has to know what each producer wrote last, however its log came to be. */
static void look_at_producers(void *arg, struct brk_replica *r) {
  const struct sim_host *h = arg;
  const struct group *g = group_of(r);
  bool plain = r->topic[0] == 't'; /* in transactions sequences begin anew */
  if (!plain || g->n == 0 || r->high_watermark < g->log[g->n - 1].next) return;
  for (int32_t i = 0; i < g->producers_n; i++) {
    struct producer p = {g->producers[i].id, -1};
    log_producers(r->log, take_producer, &p);
    if (p.last_sequence < g->producers[i].last_sequence)
      sim_fail("every replica knows the producers", "%s-%d node %d: producer %lld wrote up to %d, %d is known",
               r->topic, r->partition, h->node.id, (long long)p.id, g->producers[i].last_sequence, p.last_sequence);
  }
}

void sim_watch_end(void) {
  for (int32_t i = 1; i <= sim_all->n; i++)
    if (sim_all->hosts[i].life == SIM_UP) each_replica(&sim_all->hosts[i], look_at_producers);
}

static void look_at_coordinator(void *arg, struct brk_replica *r) {
  bool *all = arg;
  for (int i = 0; i < BRK_COORD_N && brk_replica_leads(r); i++)
    if (kp_str_eq(brk_coord_topic((enum brk_coord_id)i), kp_str_of(r->topic)))
      *all = *all && brk_coords_at_work(r->sh->coords[i], r->partition);
}

bool sim_watch_coordinated(void) {
  bool all = true;
  for (int32_t i = 1; i <= sim_all->n; i++) {
    const struct brk_server *s = sim_all->hosts[i].life == SIM_UP ? sim_all->hosts[i].node.server : NULL;
    for (int32_t k = 0; s && k < s->shards_n; k++) brk_partitions_each(s->shards[k], look_at_coordinator, &all);
  }
  return all;
}

static void find_controller(void *arg, struct brk_replica *r) {
  bool *is = arg;
  if (!r->metadata || !brk_replica_leads(r)) return;
  *is = brk_image_offset(r->sh->image) + 1 >= r->high_watermark;
  const struct group *g = group_of(r);
  for (int32_t i = 1; i <= sim_all->n; i++) { /* it may have a successor, and not know */
    const struct sim_host *h = &sim_all->hosts[i];
    const struct brk_replica *other =
        h->life == SIM_UP ? brk_replica_find(h->node.server->shards[0], &r->topic_id, 0) : NULL;
    if ((other ? other->raft.term : g->on[i].term) > r->raft.term) *is = false;
  }
}

const struct brk_image *sim_watch_image(void) {
  for (int32_t i = 1; i <= sim_all->n; i++) {
    const struct sim_host *h = &sim_all->hosts[i];
    bool is = false;
    if (h->life != SIM_UP || h->paused || sim_disk_dead(h->node.disk)) continue;
    const struct brk_server *s = h->node.server;
    for (int32_t k = 0; k < s->shards_n; k++) brk_partitions_each(s->shards[k], find_controller, &is);
    if (is) return s->shards[0]->image;
  }
  return NULL;
}

/* Something may have been committed, and deleted, since the last step. */
static const struct group *group_now(const struct kp_uuid *topic_id, int32_t part) {
  struct sim_node *before = sim_all->w.node;
  sim_watch();
  sim_all->w.node = before;
  return group_at(topic_id, part);
}

int64_t sim_watch_bytes(const struct kp_uuid *topic_id, int32_t part, kp_offset from) {
  const struct group *g = group_now(topic_id, part);
  int64_t bytes = 0;
  for (int32_t i = g ? g->n - 1 : -1; i >= 0 && g->log[i].base >= from; i--) bytes += g->log[i].size;
  return bytes;
}

static bool is_gone(const struct group *g, int32_t node, int64_t producer_id, int32_t last_sequence, bool compacted) {
  for (int32_t i = 0; compacted && i < g->producers_n; i++)
    if (g->producers[i].id == producer_id) return last_sequence < g->producers[i].last_sequence;
  bool unseen =
      false; /* behind the producer's batch before it, something was committed and deleted between two looks */
  for (int32_t i = 0; !compacted && i < g->n; i++) {
    const struct committed *c = &g->log[i];
    unseen = unseen || (c->base > (i > 0 ? c[-1].next : 0) && c->base <= g->on[node].start);
    if (c->producer_id != producer_id) continue;
    if (c->last_sequence == last_sequence) return c->next <= g->on[node].start;
    if (c->last_sequence < last_sequence) unseen = false;
  }
  return unseen;
}

bool sim_watch_gone(const struct kp_uuid *topic_id, int32_t part, int32_t node, int64_t producer_id,
                    int32_t last_sequence, bool compacted) {
  const struct group *g = group_now(topic_id, part);
  return g && is_gone(g, node, producer_id, last_sequence, compacted);
}

static void dump(void *arg, struct brk_replica *r) {
  const struct sim_host *h = arg;
  const struct raft *f = &r->raft;
  static const char *const states[] = {"follower", "precandidate", "candidate", "leader"};
  fprintf(stderr,
          "  node %d %s-%d: %s term %d vote %x leader %d last (%d,%lld,%u) durable (%d,%lld,%u) commit (%d,%lld,%u) "
          "due %lld now "
          "%lld flushing %d\n",
          h->node.id, r->topic, r->partition, states[f->state], f->term, (unsigned)f->vote,
          (int32_t)(uint32_t)f->leader, f->last.epoch, (long long)f->last.off, f->last.ctl, f->durable.epoch,
          (long long)f->durable.off, f->durable.ctl, f->commit.epoch, (long long)f->commit.off, f->commit.ctl,
          (long long)f->due_ms, (long long)h->node.now_us / 1000, r->flushing);
  const struct raft_config *c = raft_config(f, NULL);
  for (int32_t i = 0; c && i < c->n; i++)
    fprintf(stderr, "    %s %d roles %d%s\n", c->joint ? "joint member" : "member", (int32_t)(uint32_t)c->members[i].id,
            c->members[i].roles, brk_disk_is_there(r, c->members[i].id) ? "" : ", its disk is gone");
  struct raft_peer_info p;
  for (int32_t i = 0; f->state == RAFT_LEADER && raft_peer_info(f, i, &p); i++)
    fprintf(stderr, "    peer %d roles %d%s match (%d,%lld,%u) heard %lld\n", (int32_t)(uint32_t)p.id, p.roles,
            p.down ? " down" : "", p.match.epoch, (long long)p.match.off, p.match.ctl, (long long)p.heard_ms);
}

void sim_watch_dump(void) {
  for (int32_t i = 1; i <= sim_all->n; i++) {
    if (sim_all->hosts[i].life == SIM_UP)
      each_replica(&sim_all->hosts[i], dump);
    else
      fprintf(stderr, "  node %d doesn't serve\n", i);
  }
}

/* ---- on the disks ---- */

struct newest {
  kp_offset upto, base;
};

static void look_at_name(void *arg, const char *name) {
  struct newest *s = arg;
  kp_offset base = 0;
  if (strnlen(name, 25) != 24 || memcmp(name + 20, ".log", 4) != 0) return;
  for (int i = 0; i < 20; i++) base = base * 10 + name[i] - '0';
  if (base <= s->upto && base > s->base) s->base = base;
}

/* leader-epoch-checkpoint is what whoever reads the files next goes by. */
static void check_epochs(const struct group *g, const struct sim_host *h) {
  char path[80];
  struct log_epochs es;
  int32_t node = h->node.id;
  snprintf(path, sizeof path, "/d/%.31s-%d", g->topic, g->partition);
  log_epochs_init(&es);
  enum kp_err err = log_epochs_read(&es, sim_disk_io(h->node.disk), path);
  path[1] = 'e';
  if (err == KP_ERR_NOT_FOUND) err = log_epochs_read(&es, sim_disk_io(h->node.disk), path);
  kp_offset first = es.n > 0 ? es.e[0].start_offset : 0;
  for (int32_t i = 0; i < g->n; i++) {
    const struct committed *c = &g->log[i];
    if (c->base < g->on[node].start || c->base < first || c->next > g->on[node].commit.off) continue;
    if (err != KP_ERR_NONE || log_epochs_of(&es, c->base) != c->epoch)
      sim_fail("leader-epoch-checkpoint is that of the batches",
               "%s node %d offset %lld: %d in the batch, %d in the file (%s)", path + 3, node, (long long)c->base,
               c->epoch, log_epochs_of(&es, c->base), kp_err_name(err));
  }
  log_epochs_done(&es);
}

void sim_watch_stopped(const struct sim_host *h) {
  /* Whose directory it is may have changed since the last look. */
  bool known = !sim_all->kinds.remake && !(sim_all->kinds.reassign && sim_all->n > 3);
  for (int32_t i = 0; i < groups_n && known; i++)
    if (groups[i].on[h->node.id].life == h->starts && !groups[i].compacted) check_epochs(&groups[i], h);
}

static bool durable_on(const struct sim_host *h, const char *dir, const struct sim_said *s) {
  char path[200];
  struct newest f = {.upto = s->base, .base = -1};
  if (sim_disk_dead(h->node.disk)) return false;
  int put = snprintf(path, sizeof path, "%s/%s-%d", dir, sim_topic_name(s->topic), s->part);
  sim_disk_names(h->node.disk, path, look_at_name, &f);
  if (f.base < 0) return false;
  snprintf(path + put, sizeof path - (size_t)put, "/%020lld.log", (long long)f.base);
  int64_t n = 0;
  const uint8_t *p = sim_disk_durable_image(h->node.disk, path, &n);
  struct found *last = &found[h->node.id][s->topic][s->part];
  bool behind = last->segment == f.base && last->base <= s->base && last->at + KP_BATCH_HEADER <= n &&
                (kp_offset)kp_be64(p + last->at) == last->base;
  for (int64_t at = behind ? last->at : 0; p && at + KP_BATCH_HEADER <= n;) {
    struct kp_batch b;
    if (kp_batch_parse(p + at, (size_t)(n - at), &b) != KP_ERR_NONE || b.size < KP_BATCH_HEADER || b.size > n - at)
      break;
    *last = (struct found){f.base, b.base_offset, at};
    if (b.base_offset == s->base) return b.crc == s->crc && kp_batch_check_crc(&b) == KP_ERR_NONE;
    at += b.size;
  }
  const struct group *g = group_now(&sim_all->truth->topic[s->topic].ids[s->made - 1], s->part);
  kp_offset log_start = g ? g->on[h->node.id].start : 0;
  /* Damage below the log's start is never repaired, and no walk gets past it. */
  for (int64_t at = 0; p && log_start > f.base && at + KP_BATCH_HEADER <= n; at++) {
    struct kp_batch b;
    if ((kp_offset)kp_be64(p + at) == s->base && kp_batch_parse(p + at, (size_t)(n - at), &b) == KP_ERR_NONE &&
        b.crc == s->crc && b.size <= n - at)
      return kp_batch_check_crc(&b) == KP_ERR_NONE;
  }
  return false;
}

/* Retention took it while its answer was on the way. */
static bool expired(const struct sim_said *s) {
  const struct group *g = group_now(&sim_all->truth->topic[s->topic].ids[s->made - 1], s->part);
  for (int32_t i = 1; g && sim_retaining(s->topic) && i <= sim_all->n; i++)
    if (g->on[i].start > s->base) return true;
  return false;
}

void sim_watch_durable(int64_t id) {
  const struct sim_said *s = &sim_all->truth->said[id];
  if (sim_truth_may_go(id)) return;
  /* One may have been on a disk that was replaced since. */
  bool lost = sim_all->wiped_us > 0 && sim_all->w.cluster_us < sim_all->wiped_us + 10000000;
  /* Behind bytes that are being repaired a disk counts nothing as durable. */
  bool unknown = lost || sim_all->kinds.pairs || sim_all->kinds.rot;
  int32_t on = 0, want = sim_all->n >= 3 && !unknown ? 2 : 1;
  for (int32_t i = 1; i <= sim_all->n; i++)
    on += durable_on(&sim_all->hosts[i], "/d", s) || durable_on(&sim_all->hosts[i], "/e", s);
  if (on < want && !expired(s))
    sim_fail("what is acknowledged is on the disks of a majority", "batch %lld, %s-%d offset %lld, is on %d of %d",
             (long long)id, sim_topic_name(s->topic), s->part, (long long)s->base, on, want);
}
