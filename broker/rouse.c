#include "broker/rouse.h"

#include "broker/bury.h"
#include "broker/move.h"
#include "broker/partitions.h"
#include "broker/quorum.h"
#include "broker/server.h"

enum { AT_ONCE = 64, STEP = 32, STEP_CHEAP = 4096, STEP_EVERY_MS = 2 };

bool brk_rouse_named(const struct brk_shard *sh, const struct brk_topic *t, int32_t partition) {
  if (partition >= t->partitions_n) return false;
  const struct brk_image_partition *p = &t->partitions[partition];
  return brk_has_id(p->replicas, p->replicas_n, sh->server->node_id);
}

/* true: it cost something. */
static bool open_one(struct brk_shard *sh, const struct brk_topic *t, int32_t partition) {
  struct brk_replica *r;
  if (brk_shard_of_partition(sh->server, &t->id, partition) != sh || brk_replica_find(sh, &t->id, partition))
    return false;
  if (brk_move_closed(sh, &t->id, partition)) return false; /* its end comes back here */
  if (!brk_rouse_named(sh, t, partition)) {
    const struct log_group *g = log_journal_group_find(sh->server->dirs[0].journal, &t->id, partition);
    if (g && !log_group_forgotten(g)) brk_bury_unopened(sh, t, partition, true); /* moved while this node was down */
    return g != NULL;
  }
  (void)brk_replica_get(sh, &t->id, partition, &r); /* what fails was told, and is tried by whoever uses it */
  return true;
}

/* false: at the end. The image may change between steps: what is new in it comes by itself. */
static bool step(struct brk_shard *sh) {
  struct brk_rouse *ro = &sh->partitions->rouse;
  for (int i = 0, opened = 0; opened < STEP && i < STEP_CHEAP; i++) {
    if (ro->topic >= brk_image_topics_n(sh->image)) return false;
    const struct brk_topic *t = brk_image_topic_at(sh->image, ro->topic);
    if (ro->partition < t->partitions_n) {
      opened += open_one(sh, t, ro->partition++);
    } else {
      ro->topic++;
      ro->partition = 0;
    }
  }
  return true;
}

static void timer_fires(struct brk_shard *sh, struct brk_timer *t) {
  sh->partitions->rouse.opened = 0;
  if (step(sh)) brk_timer_set(sh, t, sh->mono_ms + STEP_EVERY_MS);
}

void brk_rouse_all(struct brk_shard *sh) {
  struct brk_rouse *ro = &sh->partitions->rouse;
  if (!brk_cluster(sh->server)) return;
  ro->on = true;
  ro->topic = ro->partition = 0;
  ro->timer.fire = timer_fires;
  brk_timer_set(sh, &ro->timer, sh->mono_ms);
}

void brk_rouse_topic(struct brk_shard *sh, const struct brk_topic *t) {
  struct brk_rouse *ro = &sh->partitions->rouse;
  if (!ro->on) return;
  for (int32_t p = 0; p < t->partitions_n && ro->opened < AT_ONCE; p++) ro->opened += open_one(sh, t, p);
  if (ro->opened >= AT_ONCE) brk_rouse_all(sh); /* at the latest */
}

void brk_rouse_stop(struct brk_shard *sh) {
  brk_timer_cancel(sh, &sh->partitions->rouse.timer);
}
