/* Which replication is held to a rate (KIP-73): that of replicas which a topic's lists name, while they are not in
 * sync. `kafka-reassign-partitions --throttle` sets lists and rates, and `--verify` takes them away. */
#include <stdlib.h>

#include "broker/replica_shared.h"
#include "broker/server.h"

/* "*", or "partition:node,..." */
static bool names(const char *list, int32_t partition, int32_t node) {
  if (strchr(list, '*')) return true;
  for (const char *p = list; *p; p += *p == ',') {
    char *colon;
    if (strtol(p, &colon, 10) == partition && *colon == ':' && strtol(colon + 1, NULL, 10) == node) return true;
    p += strcspn(p, ",");
  }
  return false;
}

bool brk_shared_throttled(const struct brk_replica *r, int32_t follower) {
  const struct brk_topic *t = r->config.throttles ? brk_image_topic_by_id(r->sh->image, &r->topic_id) : NULL;
  if (!t || r->partition >= t->partitions_n) return false;
  const struct brk_image_partition *p = &t->partitions[r->partition];
  int32_t here = r->sh->server->node_id;
  if (brk_has_id(p->isr, p->isr_n, follower)) return false;
  const char *list = brk_props_get(t->overrides, follower == here ? "follower.replication.throttled.replicas"
                                                                  : "leader.replication.throttled.replicas");
  return list && names(list, r->partition, here);
}
