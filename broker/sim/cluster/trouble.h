/* A seed's kinds of trouble. */
#ifndef BROKER_SIM_CLUSTER_TROUBLE_H
#define BROKER_SIM_CLUSTER_TROUBLE_H

#include "broker/sim/cluster/cluster.h"

enum sim_fault {
  SIM_KILLED,
  SIM_POWER_CUT,
  SIM_MID_CHANGE, /* of the disk; it is one of the two above as well */
  SIM_STOPPED,
  SIM_PAUSED,
  SIM_LINKS_CUT,
  SIM_CONNECTIONS_RESET,
  SIM_SLOW,
  SIM_CLOCK_DRIFTS,
  SIM_CLOCK_JUMPS,
  SIM_DISK_REPLACED,
  SIM_SYNC_FAILS,
  SIM_BIT_FLIPPED,
  SIM_DISK_FULL,
  SIM_IMAGE_LAGS,
  SIM_FAULTS
};
extern int64_t sim_faults[SIM_FAULTS]; /* so many, in all seeds of this process */
void sim_faults_print(void);

void sim_trouble_draw_all(void); /* before there are nodes: what only SIM_SEEDS_ALL have */
void sim_trouble_draw(void);
/* Ten times a second: something may begin or end. */
void sim_trouble(void);
/* The trouble is over, but for one node: it stays dead, stands still, or can't be reached. The others are enough. */
void sim_trouble_leave_one(void);
/* It was stopped in peace: a bit of what clients had written may flip. */
void sim_trouble_rot(struct sim_host *h);
/* hunt.c: the same, where this seed's trouble follows leaders. */
void sim_hunt(void);
void sim_hunt_end(void);
/* All links are whole, nobody is paused. Who is down comes back by itself. */
void sim_trouble_end(void);

#endif
