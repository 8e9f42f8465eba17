/* Several kasks on one thread: each node is the code of a whole server, from its start to its stop, in a fiber of its
 * own, with its own disk and clocks; between them and their clients lies TCP in memory (net.h). A node that is killed
 * is dropped as it stands. Everything follows from one seed. */
#ifndef BROKER_SIM_CLUSTER_CLUSTER_H
#define BROKER_SIM_CLUSTER_CLUSTER_H

#include "broker/sim/cluster/net.h"

enum { SIM_NODES_MAX = 7, SIM_PORT = 9092, SIM_CONTROLLER_PORT = 9093, SIM_CLIENT_HOST = 9 };
/* Seeds from here on have everything; those below are what they were when they were run first. */
enum {
  SIM_SEEDS_ALL = 400000,
  SIM_SEEDS_TXNS = 600000,
  SIM_SEEDS_HASTE = 700000,
  SIM_SEEDS_LATE = 920000,
  SIM_SEEDS_FULL = 2000000
};

enum sim_life { SIM_DOWN, SIM_STARTING, SIM_UP, SIM_STOPPING };

struct sim_host {
  struct sim_node node; /* first */
  enum sim_life life;
  struct sim_fiber *fiber;       /* its process, NULL: there is none */
  bool paused, lit;              /* SIGSTOP; lit: the machine has power */
  int64_t wake_us;               /* when its loop wants to go on: cluster time, as all here */
  int64_t down_until_us;         /* and will be started then */
  int64_t clock_us, clock_at_us; /* its monotonic clock said clock_us at clock_at_us */
  int32_t clock_rate;            /* and gains so many microseconds in 1000 */
  int32_t starts, disks;         /* disks: replaced so often */
  int64_t ahead_ms;              /* its wall clock, of the true time */
  int64_t sync_us_max;           /* of its disk, when nothing is wrong */
  enum kp_err ended;             /* how the last stop went */
};

struct sim_kinds { /* of trouble that this seed has */
  bool kill, power, stop, pause, cut, cut_one_way, reset, slow, drift, mid_call, wipe, sync_eio;
  bool elect, reassign, delete_records; /* what administrators do */
  bool pairs;                           /* topics with two replicas, and a disk that is replaced */
  bool rot;                             /* bits flip on one node's disk */
  /* from SIM_SEEDS_ALL on */
  int32_t shards;       /* of each node */
  int32_t leisure;      /* clients think for 2^n times as long: less happens between two troubles */
  bool remake, alter;   /* topics are deleted and made again, and get other configs, in use */
  bool compact, retain; /* t2 is compacted, t1 loses its oldest records */
  bool unanswered;      /* a producer with acks = 0 */
  bool jumps;           /* wall clocks jump */
  bool wipe_more;       /* another disk is replaced when nothing lacks any more */
  /* from SIM_SEEDS_TXNS on */
  bool hunts;  /* trouble follows leaders */
  bool haste;  /* from SIM_SEEDS_HASTE on, with hunts: clients look for leaders all the time, and one doesn't wait */
  bool shares; /* there is a share group */
  bool txns;   /* there are transactions, and leaders of internal topics change by order, too */
  /* from SIM_SEEDS_FULL on */
  bool full;   /* disks fill up */
  bool dirs;   /* nodes have two log.dirs, and logs move between them */
  bool lag;    /* one node's image falls behind while its partitions go on */
  bool probes; /* nodes that may not lead any more are asked what only a leader knows */
};

struct sim_hunt { /* hunt.c */
  int64_t next_us;
  int32_t phase, whom; /* whom: a node, 0 = none */
  uint64_t group;
};

struct sim_cluster {
  struct sim_world w; /* first: seed, generators, the node that runs */
  int32_t n;
  struct sim_host *hosts; /* [n + 1], by node id */
  struct sim_kinds kinds;
  struct sim_rng net, trouble, more; /* more: of what only SIM_SEEDS_ALL have */
  int64_t wiped_us; /* when a disk was replaced last, 0 = none: a second one might have had the only copy */
  int32_t wiped_n;
  int32_t uninformed; /* the node whose image falls behind, 0 = none */
  struct sim_hunt hunt;
  struct sim_clients *clients;
  struct sim_truth *truth;
};
extern struct sim_cluster *sim_all;

/* ---- nodes.c ---- */
void sim_host_init(struct sim_host *h, int32_t id);
void sim_host_start(struct sim_host *h);
void sim_host_stop(struct sim_host *h);             /* SIGTERM */
void sim_host_kill(struct sim_host *h, bool power); /* it may be the one that runs, when its disk died */
void sim_host_wipe(struct sim_host *h);             /* while it is down: an empty disk */
void sim_host_free(struct sim_host *h);
void sim_host_drift(struct sim_host *h, int32_t rate);
/* When it wants to run, INT64_MAX = not by itself. */
int64_t sim_host_next_us(const struct sim_host *h);
void sim_host_run(struct sim_host *h);

#endif
