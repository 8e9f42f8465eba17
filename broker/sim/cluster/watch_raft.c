/* What the core of each replica promises, after every step and from outside, so that a promise that is broken shows
 * before it has cost anybody a record: that takes a second mishap, which seldom comes at the right moment.
 * What shows only for a moment: watch_event.c. */
#include "broker/partitions.h"
#include "broker/sim/cluster/watch.h"
#include "kproto/assert.h"
#include "raft/raft_int.h"

struct seen { /* a replica, when it was looked at last */
  bool now;   /* in this step */
  int32_t life;
  uint64_t opened;
  int32_t disk; /* how often that node's disk had been replaced */
  raft_id id;
  raft_term term;
  raft_id vote;
  bool leads;
  struct raft_pos durable, commit;
  struct {
    raft_term term;
    raft_id vote;
  } hard;
  kp_offset start, cleaned;
};

static struct group {
  struct seen on[SIM_NODES_MAX + 1];
  const struct brk_replica *leader; /* that has committed something in the newest term, in this step */
} groups[SIM_GROUPS_MAX];
static int32_t groups_n;

/* Term and vote are on the disk before anybody hears of them (section 5.2 of the paper); but the first term is in the
 * record that made the group. */
static void check_start(const struct seen *s, const struct brk_replica *r, int32_t node) {
  const struct raft *f = &r->raft;
  bool known = f->term > s->hard.term || (f->term == s->hard.term && (s->hard.vote == 0 || f->vote == s->hard.vote));
  if (!known && (s->hard.term > 0 || s->hard.vote != 0))
    sim_fail("a vote is remembered", "%s-%d node %d: voted %llx in term %d, now %llx in term %d", r->topic,
             r->partition, node, (unsigned long long)s->hard.vote, s->hard.term, (unsigned long long)f->vote, f->term);
  struct raft_pos kept = raft_pos_cmp(s->durable, s->commit) < 0 ? s->durable : s->commit;
  if (raft_pos_cmp(f->last, kept) < 0)
    sim_fail("what is committed and on the disk is there after a start",
             "%s-%d node %d: (%d,%lld,%u) was, the log ends at (%d,%lld,%u)", r->topic, r->partition, node, kept.epoch,
             (long long)kept.off, kept.ctl, f->last.epoch, (long long)f->last.off, f->last.ctl);
}

/* Two exceptions: back from a joint configuration that nobody can commit, and alone after a lost majority. */
static void check_members(const struct brk_replica *r, int32_t node) {
  const struct raft_config_at *c = r->raft.others->configs;
  if (c[1].config.n == 0 || c[1].config.joint || c[0].config.n <= 1) return;
  if (r->raft.commit.epoch != r->raft.term || raft_pos_cmp(c[1].at, r->raft.commit) <= 0) return;
  sim_fail("members change one step after the other", "%s-%d node %d: changes at %lld and %lld, committed is %lld",
           r->topic, r->partition, node, (long long)c[1].at.off, (long long)c[0].at.off, (long long)r->raft.commit.off);
}

/* A topic's replica is let go when its segments are: what is left is at least as much as it may be. */
static void check_retention(const struct seen *s, const struct brk_replica *r, const struct log_state *st,
                            int32_t node) {
  bool records_deleted = sim_all->kinds.delete_records && !sim_all->kinds.remake;
  if (!s->leads || s->term != r->raft.term || st->log_start_offset <= s->start || records_deleted) return;
  if (r->config.log.retention_bytes > 0 && st->size_bytes < r->config.log.retention_bytes)
    sim_fail("retention leaves what it has to", "%s-%d node %d: %lld of %lld bytes are left from %lld on", r->topic,
             r->partition, node, (long long)st->size_bytes, (long long)r->config.log.retention_bytes,
             (long long)st->log_start_offset);
}

void sim_watch_raft(int32_t group, const struct brk_replica *r, const struct sim_host *h) {
  struct group *g = &groups[group];
  struct seen *s = &g->on[h->node.id];
  const struct raft *f = &r->raft;
  struct log_state st;
  if (!f->others) return;
  log_get_state(r->log, &st);
  bool same = s->life == h->starts && s->opened == r->opened;
  /* Who had moved away begins anew. */
  bool moves = sim_all->kinds.reassign && sim_all->n > 3;
  if (s->life > 0 && !same && !moves && s->disk == h->disks && s->id == f->id) check_start(s, r, h->node.id);
  if (!r->config.page_cache && f->data_durable > st.durable_offset && f->data_durable > st.log_start_offset)
    sim_fail("what counts as durable is on the disk", "%s-%d node %d: up to %lld, the log says %lld", r->topic,
             r->partition, h->node.id, (long long)f->data_durable, (long long)st.durable_offset);
  if (same && r->cleaned_upto > s->cleaned && r->cleaned_upto > r->high_watermark)
    sim_fail("what is compacted is committed", "%s-%d node %d: up to %lld, committed is %lld", r->topic, r->partition,
             h->node.id, (long long)r->cleaned_upto, (long long)r->high_watermark);
  if (f->state == RAFT_LEADER && same) {
    check_members(r, h->node.id);
    check_retention(s, r, &st, h->node.id);
  }
  if (f->state == RAFT_LEADER && f->commit.epoch == f->term && (!g->leader || g->leader->raft.term < f->term))
    g->leader = r;
  *s = (struct seen){.now = true,
                     .life = h->starts,
                     .opened = r->opened,
                     .disk = h->disks,
                     .id = f->id,
                     .term = f->term,
                     .vote = f->vote,
                     .leads = f->state == RAFT_LEADER,
                     .durable = f->durable,
                     .commit = f->commit,
                     .hard = {f->others->hard.term, f->others->hard.vote},
                     .start = st.log_start_offset,
                     .cleaned = r->cleaned_upto};
}

/* Who can't be looked at may have it. */
static bool is_on_most(const struct group *g, const struct raft_config *c, uint8_t role, struct raft_pos pos) {
  int32_t all = 0, yes = 0;
  for (int32_t i = 0; i < c->n; i++) {
    if (!(c->members[i].roles & role)) continue;
    bool lacks = false;
    for (int32_t n = 1; n <= sim_all->n; n++)
      lacks = lacks || (g->on[n].now && g->on[n].id == c->members[i].id && raft_pos_cmp(g->on[n].durable, pos) < 0);
    all++;
    yes += !lacks;
  }
  return all == 0 || yes > all / 2;
}

void sim_watch_raft_end(int32_t n_groups) {
  groups_n = n_groups;
  for (int32_t i = 0; i < groups_n; i++) {
    struct group *g = &groups[i];
    const struct brk_replica *r = g->leader;
    bool settled = false;
    const struct raft_config *c = r ? raft_config(&r->raft, &settled) : NULL;
    /* Behind bytes that are being repaired a disk counts nothing as durable. */
    if (settled && !sim_all->kinds.rot && !r->config.page_cache &&
        (!is_on_most(g, c, RAFT_VOTER, r->raft.commit) || (c->joint && !is_on_most(g, c, RAFT_NEXT, r->raft.commit))))
      sim_fail("what is committed is on the disks of a majority", "%s-%d, term %d: (%d,%lld,%u)%s", r->topic,
               r->partition, r->raft.term, r->raft.commit.epoch, (long long)r->raft.commit.off, r->raft.commit.ctl,
               c->joint ? ", while members change" : "");
    g->leader = NULL;
    for (int32_t n = 1; n <= sim_all->n; n++) g->on[n].now = false;
  }
}

void sim_watch_raft_done(void) {
  memset(groups, 0, sizeof groups);
  groups_n = 0;
}

int32_t sim_watch_leader(uint64_t which) {
  int32_t leader = 0;
  if (groups_n == 0) return 0;
  const struct seen *on = groups[which % (uint64_t)groups_n].on;
  for (int32_t n = 1; n <= sim_all->n; n++)
    if (on[n].leads && (leader == 0 || on[n].term > on[leader].term)) leader = n;
  return leader;
}
