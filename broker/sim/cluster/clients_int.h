/* The inside of the clients: clients.c produces and fetches, groups.c commits offsets, admin.c changes topics. */
#ifndef BROKER_SIM_CLUSTER_CLIENTS_INT_H
#define BROKER_SIM_CLUSTER_CLIENTS_INT_H

#include "broker/sim/cluster/ask.h"
#include "broker/sim/cluster/clients.h"
#include "broker/sim/share_group.h"
#include "broker/sim/txn.h"

enum { CLIENTS_MAX = 3, QUEUE = 5, TIMEOUT_US = 8000000, BACKOFF_US = 100000 };

/* Of one client and one partition. */
struct sim_line {
  int32_t topic, part;
  int64_t queue[QUEUE]; /* batches that are not acknowledged, in order */
  int32_t nth[QUEUE];   /* which one of the line's each is */
  int32_t queue_n, flying, made;
  int32_t to; /* where those that fly went: who follows them elsewhere may overtake them */
  bool again; /* something failed: all of them again, when every answer is in */
  bool lost;  /* an answer never came, or said that there was no room: a later batch may be the first to arrive */
  bool over;  /* its producer has told its user that it can't go on */
  int32_t sequence;
  int64_t not_before_us;
  bool reading, stale; /* stale: what it will be told of the end is old */
  kp_offset next, end; /* to read; the log's end as the leader said last, -1 = it hasn't yet */
};

/* The offsets that a client commits: numbers that rise, one request at a time. */
struct sim_group {
  int32_t coordinator; /* -1: unknown */
  bool asking, busy;
  int64_t not_before_us, last;
  struct sim_committed {
    int64_t acked;     /* the newest that was acknowledged, -1 */
    int64_t acked_us;  /* and when it was sent */
    int64_t maybe[64]; /* sent before or since, and never answered: each may still come true */
    int32_t maybe_n;
  } at[SIM_TOPICS][SIM_PARTS];
};

struct sim_client {
  int32_t host;
  struct sim_wires *wires;
  bool old;                                          /* knows nothing of leaders' epochs, as clients before KIP-320 */
  bool idempotent, asking_id, asking_leaders, looks; /* looks: what it knows of leaders is in doubt */
  int16_t acks;
  int64_t producer_id, looked_us, next_us;
  int32_t silent;                        /* the node that didn't say who leads, the last time; 0: none */
  int32_t leader[SIM_TOPICS][SIM_PARTS]; /* -1: unknown */
  kp_epoch epoch[SIM_TOPICS][SIM_PARTS]; /* of it; what is older is not believed */
  bool there[SIM_TOPICS];
  int32_t made[SIM_TOPICS]; /* the topic that it knows, see sim_truth_topic */
  struct kp_uuid topic_id[SIM_TOPICS];
  struct sim_line line[SIM_TOPICS][SIM_PARTS];
  struct sim_group group;
};

/* Clients that both simulators have; NULL: this seed has none. */
struct sim_doors {
  struct sim_txns *txns;
  struct sim_door txn_door;
  struct sim_rng txn_dice;
  struct sim_wires *txn_wires[SIM_TXN_WIRES];
  struct sim_shares *shares;
  struct sim_door share_door;
  struct sim_rng share_dice;
  struct sim_wires *share_wires[SIM_SHARE_WIRES];
};

struct sim_clients {
  int32_t n;
  bool finishing, written; /* written: everything is acknowledged, and what is left is to be read */
  bool anew;               /* it was, and the first client reads all of it once more */
  struct sim_client c[CLIENTS_MAX];
  struct sim_doors doors;
  struct sim_wires *probes;
};

static inline struct sim_rng *sim_dice(void) {
  return &sim_all->w.work;
}

static inline int64_t sim_us(void) {
  return sim_all->w.cluster_us;
}

static inline int32_t sim_anybody(void) {
  return 1 + (int32_t)sim_below(sim_dice(), sim_all->n);
}

/* ---- groups.c: commits offsets, asks for them ---- */
void sim_group_init(struct sim_group *g);
void sim_group_step(struct sim_client *c);
struct kp_str sim_group_name(const struct sim_client *c);
/* It was sent and never answered. */
bool sim_committed_maybe(const struct sim_committed *at, int64_t offset);

/* ---- probe.c: a read of that partition's end, or of c's offset there, from any node ---- */
void sim_probe(struct sim_client *c, int32_t topic, int32_t part);

/* ---- doors.c ---- */
void sim_doors_init(struct sim_doors *d);
void sim_doors_done(struct sim_doors *d);
int64_t sim_doors_next_us(const struct sim_doors *d);
void sim_doors_run(struct sim_doors *d);
void sim_doors_finish(struct sim_doors *d);
bool sim_doors_finished(struct sim_doors *d, char ret_why[200]);

/* ---- admin.c: topics are made, deleted, altered; elections, reassignments, DeleteRecords ---- */
void sim_admin_create(struct sim_client *c, int32_t topic);
void sim_admin_step(struct sim_client *c);

#endif
