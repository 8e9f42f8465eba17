/* What peers say, and whether they live, on its way to the replicas that it concerns. */
#include "broker/metadata_log.h"
#include "broker/move.h"
#include "broker/partitions.h"
#include "broker/quorum.h"
#include "broker/replica_shared.h"
#include "kproto/mutant.h"

void brk_partitions_receive(struct brk_shard *sh, uint64_t from, const struct kp_uuid *topic_id, int32_t partition,
                            const struct raft_msg *m, uint8_t *records, size_t n) {
  struct brk_replica *r = brk_replica_find(sh, topic_id, partition);
  /* Its first message opens a partition. What isn't known here yet comes again. */
  if (!r && !sh->partitions->rouse.on && !KP_MUTANT(36)) return;
  if (!r && brk_replica_get(sh, topic_id, partition, &r) != KP_ERR_NONE) return;
  if (r->doomed || !r->shared || m->from != from) return;
  /* A follower that is about to change its directory comes to rest: the records come again. */
  if (n > 0 && sh->partitions->moves && brk_move_closed(sh, topic_id, partition)) return;
  struct brk_shared *s = r->shared;
  if (m->kind == RAFT_MSG_INSTALL) {
    brk_install_receive(r, m, records, n);
    return;
  }
  s->records = records;
  s->records_n = n;
  brk_replica_step(r, (struct raft_event){.kind = RAFT_RECEIVE, .msg = m});
  if (r->doomed) return;
  s->records = NULL;
  s->records_n = 0;
  if (m->kind == RAFT_MSG_APPENDED && m->log_start > 0) brk_follow_room_asked(r, m->log_start);
  if (m->kind != RAFT_MSG_APPEND || r->raft.leader != from || m->term != r->raft.term) return;
  brk_follow_log_start(r, m->log_start);
}

struct node_news {
  int32_t node;
  bool up;
};

static void tell_node(const struct node_news *news, struct brk_replica *r) {
  struct raft_peer_info p;
  if (!r->shared || r->doomed) return;
  /* While a disk is replaced a node has two replicas in the group. */
  for (int32_t i = 0; !r->doomed && raft_peer_info(&r->raft, i, &p); i++) {
    if (brk_raft_node(p.id) != news->node) continue;
    if (!news->up) brk_install_forget(r->shared, p.id);
    brk_replica_step(r, (struct raft_event){.kind = news->up ? RAFT_PEER_UP : RAFT_PEER_DOWN, .id = p.id});
  }
}

static void tell_partition(void *arg, struct brk_replica *r) {
  if (!r->metadata) tell_node(arg, r);
}

/* The metadata log by itself: its role may change, then the image, and with that the table of partitions. */
void brk_partitions_peer(struct brk_shard *sh, int32_t node, bool up) {
  struct node_news news = {node, up};
  brk_partitions_each(sh, tell_partition, &news);
  struct brk_replica *metadata = brk_replica_find(sh, &brk_metadata_topic_id, 0);
  if (metadata) tell_node(&news, metadata);
}
