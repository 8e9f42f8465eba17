/* What raft's core promises in the moment when it counts: after every event of every replica, and of every message
 * before it leaves. Most of what a broken promise leaves behind is mended within milliseconds, and not to be seen when
 * a step is over (watch_raft.c). Linked with --wrap. */
#include "broker/controller.h"
#include "broker/quorum.h"
#include "broker/sim/cluster/watch.h"
#include "raft/raft_int.h"

int __real_raft_step(struct raft *r, const struct raft_event *ev, struct raft_update *up);
int __wrap_raft_step(struct raft *r, const struct raft_event *ev, struct raft_update *up);
bool __real_raft_next(struct raft *r, int64_t now_ms, struct raft_msg *ret);
bool __wrap_raft_next(struct raft *r, int64_t now_ms, struct raft_msg *ret);

static const struct brk_replica *replica_of(const struct raft *r) {
  return (const struct brk_replica *)(const void *)((const char *)r - offsetof(struct brk_replica, raft));
}

/* Section 5.4.1: or a majority could elect somebody without what another one has committed. */
static void check_vote(const struct raft *r, const struct raft_msg *m) {
  if (raft_pos_cmp(m->pos, r->last) < 0)
    sim_fail("who is voted for has what its voter has",
             "%s-%d node %d votes for %llx in term %d, which ends at (%d,%lld,%u), itself at (%d,%lld,%u)",
             replica_of(r)->topic, replica_of(r)->partition, sim_all->w.node->id, (unsigned long long)m->from, r->term,
             m->pos.epoch, (long long)m->pos.off, m->pos.ctl, r->last.epoch, (long long)r->last.off, r->last.ctl);
}

/* By what the leader was told. */
static bool has_most(const struct raft *r, uint8_t role) {
  const struct raft_config *c = raft_newest(r->others);
  int32_t all = 0, yes = 0;
  for (int32_t i = 0; i < c->n; i++) {
    if (!(c->members[i].roles & role)) continue;
    const struct raft_peer *p = raft_peer_find(r->others, c->members[i].id);
    struct raft_pos at = c->members[i].id == r->id ? r->durable : p ? p->match : RAFT_NOWHERE;
    all++;
    yes += raft_pos_cmp(at, r->commit) >= 0;
  }
  return all == 0 || yes > all / 2;
}

static void check_commit(const struct raft *r, bool same_members) {
  const struct brk_replica *rep = replica_of(r);
  if (r->commit.epoch != r->term) /* section 5.4.2 */
    sim_fail("a leader commits with an entry of its own term", "%s-%d node %d, term %d: (%d,%lld,%u)", rep->topic,
             rep->partition, sim_all->w.node->id, r->term, r->commit.epoch, (long long)r->commit.off, r->commit.ctl);
  bool joint = raft_newest(r->others)->joint;
  if (same_members && (!has_most(r, RAFT_VOTER) || (joint && !has_most(r, RAFT_NEXT))))
    sim_fail("a majority has what a leader commits", "%s-%d node %d, term %d: (%d,%lld,%u)%s", rep->topic,
             rep->partition, sim_all->w.node->id, r->term, r->commit.epoch, (long long)r->commit.off, r->commit.ctl,
             joint ? ", while members change" : "");
}

/* The list of control entries and the records are in two files: nothing in a record would tell that an entry before it
 * is missing. */
static void check_order(const struct raft *r) {
  const struct raft_entry *e = r->list.n > 0 ? raft_list_entry(&r->list, r->list.n - 1) : NULL;
  if (!e || e->ctl < 2 || r->last.off <= e->off || raft_pos_cmp(r->ctl_durable, RAFT_NOWHERE) <= 0) return;
  if (e->epoch > r->ctl_durable.epoch || (e->epoch == r->ctl_durable.epoch && e->ctl > r->ctl_durable.ctl))
    sim_fail("records wait for the control entry before them",
             "%s-%d node %d: entry (%d,%lld,%u), on disk (%d,%u), end %lld", replica_of(r)->topic,
             replica_of(r)->partition, sim_all->w.node->id, e->epoch, (long long)e->off, e->ctl, r->ctl_durable.epoch,
             r->ctl_durable.ctl, (long long)r->last.off);
}

/* Clients are answered, and brokers act, by the controller's image. */
static void check_image(const struct brk_replica *r) {
  const struct brk_server *s = r->sh->server;
  if (!r->metadata || !s->controller || r->raft.state != RAFT_LEADER) return;
  const struct brk_image *img = brk_controller_image(s->controller);
  if (img && brk_image_offset(img) + 1 > r->raft.commit.off)
    sim_fail("metadata is shown when it is committed", "node %d shows what is at %lld, committed is %lld",
             sim_all->w.node->id, (long long)brk_image_offset(img), (long long)r->raft.commit.off);
}

/* A message that is late or short says nothing of what comes after it. */
static void check_cut(const struct raft *r, const struct raft_msg *m, struct raft_pos to) {
  struct raft_pos end = {m->pos.epoch, m->end, m->pos.ctl};
  if (m->entries_n > 0) end = raft_entry_pos(&m->entries[m->entries_n - 1]);
  if (raft_pos_cmp(end, to) <= 0)
    sim_fail("only what contradicts the leader is cut off",
             "%s-%d node %d: cut back to (%d,%lld,%u) by a message that ends at (%d,%lld,%u)", replica_of(r)->topic,
             replica_of(r)->partition, sim_all->w.node->id, to.epoch, (long long)to.off, to.ctl, end.epoch,
             (long long)end.off, end.ctl);
}

/* While a node joins, its image is older than its disk: only the metadata log is open. */
static void check_joining(const struct brk_replica *r) {
  if (!r->metadata && r->sh->server->joining)
    sim_fail("partitions are opened by an image that is as new as they are", "%s-%d, while node %d joins", r->topic,
             r->partition, sim_all->w.node->id);
}

int __wrap_raft_step(struct raft *r, const struct raft_event *ev, struct raft_update *up) {
  if (!r->others) return __real_raft_step(r, ev, up);
  check_joining(replica_of(r));
  check_image(replica_of(r));
  struct raft_pos members_at = r->others->configs[0].at;
  raft_term term = r->term;
  raft_id vote = r->vote;
  int ret = __real_raft_step(r, ev, up);
  if (ret != 0) return ret;
  bool votes = ev->kind == RAFT_RECEIVE && ev->msg->kind == RAFT_MSG_VOTE && r->vote == ev->msg->from;
  if (votes && (r->vote != vote || r->term != term)) check_vote(r, ev->msg);
  if (r->state == RAFT_LEADER && (up->flags & RAFT_UPDATE_COMMIT))
    check_commit(r, raft_pos_cmp(members_at, r->others->configs[0].at) == 0);
  if (up->flags & RAFT_UPDATE_TRUNCATE) check_cut(r, ev->msg, up->truncate);
  if (ev->kind == RAFT_APPENDED) check_order(r);
  if (ev->kind == RAFT_INSTALLED) sim_watch_begun(replica_of(r));
  return ret;
}

/* Raft's first rule: answers and questions of a term leave when what they promise is on the disk. */
static const char *broken_by(const struct raft *r, const struct raft_msg *m) {
  const struct raft_others *o = r->others;
  bool voted = m->kind == RAFT_MSG_VOTED && m->granted, asks = m->kind == RAFT_MSG_VOTE;
  if ((voted || asks) && !m->pre && (o->hard.term != r->term || o->hard.vote != r->vote))
    return "a vote is on the disk before anybody hears of it";
  /* A majority of its may have elected somebody without what it has forgotten. */
  if (voted && o->forgetful && raft_newest(o)->n == 0) return "who has forgotten what it had does not vote";
  if (m->kind == RAFT_MSG_APPENDED && !m->rejected && raft_pos_cmp(m->pos, r->durable) > 0)
    return "what is acknowledged to a leader is on the disk";
  return NULL;
}

bool __wrap_raft_next(struct raft *r, int64_t now_ms, struct raft_msg *ret) {
  if (!__real_raft_next(r, now_ms, ret)) return false;
  const char *broken = r->others ? broken_by(r, ret) : NULL;
  if (broken)
    sim_fail(broken, "%s-%d node %d, term %d, to %llx: (%d,%lld,%u)", replica_of(r)->topic, replica_of(r)->partition,
             sim_all->w.node->id, r->term, (unsigned long long)ret->to, ret->pos.epoch, (long long)ret->pos.off,
             ret->pos.ctl);
  /* Trouble, not a promise: the controller's records get lost on their way to that node, and nothing else. */
  bool lost = ret->kind == RAFT_MSG_APPEND && ret->end > ret->pos.off && replica_of(r)->metadata &&
              brk_raft_node(ret->to) == sim_all->uninformed;
  return !lost || __wrap_raft_next(r, now_ms, ret);
}
