/* Reads that must not be stale: the end of a log, committed offsets, keys, the controller's refusals. A leader that was
 * cut off, or stood still, may have a successor of which it knows nothing; so it answers when a majority has confirmed
 * it after the question came (Ongaro's dissertation, section 6.4). That takes a round trip and no disk, and trusts no
 * clock. One round is under way at a time; the next one serves all who came meanwhile. Owner's shard. */
#ifndef BROKER_READ_INDEX_H
#define BROKER_READ_INDEX_H

#include "broker/replica.h"

/* Part of the caller's own struct, which lives until done. */
struct brk_read {
  /* Once. leads: all that was committed before the question lies below the high watermark here. Else this replica
   * doesn't lead, doesn't know yet what was committed before its term, or stops. */
  void (*done)(struct brk_read *q, bool leads);
  struct brk_read *next;
};

/* Of a replica. */
struct brk_reads {
  struct brk_read *asked, *waiting; /* for the round under way; for the next one */
};

/* q->done comes within this call where nobody else votes, and else no later than a leader without a majority steps
 * down. */
void brk_read_index(struct brk_replica *r, struct brk_read *q);
/* RAFT_UPDATE_READ */
void brk_reads_confirmed(struct brk_replica *r);
/* Nobody waits any longer. */
void brk_reads_fail(struct brk_replica *r);

#endif
