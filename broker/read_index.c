#include "broker/read_index.h"

#include "broker/leader.h"
#include "broker/replica_shared.h"
#include "kproto/mutant.h"

static void answer(struct brk_read *q, bool leads) {
  for (struct brk_read *next; q; q = next) {
    next = q->next;
    q->done(q, leads);
  }
}

static void begin_round(struct brk_replica *r) {
  struct brk_reads *reads = &r->shared->reads;
  if (reads->asked || !reads->waiting) return;
  *reads = (struct brk_reads){.asked = reads->waiting};
  if (r->doomed || !brk_replica_try(r, (struct raft_event){.kind = RAFT_READ})) brk_reads_fail(r);
}

void brk_read_index(struct brk_replica *r, struct brk_read *q) {
  if (!r->shared || KP_MUTANT(35) || KP_MUTANT(67)) {
    q->done(q, brk_replica_leads(r));
    return;
  }
  q->next = r->shared->reads.waiting;
  r->shared->reads.waiting = q;
  begin_round(r);
}

void brk_reads_confirmed(struct brk_replica *r) {
  struct brk_read *asked = r->shared->reads.asked;
  r->shared->reads.asked = NULL;
  answer(asked, true);
  begin_round(r);
}

void brk_reads_fail(struct brk_replica *r) {
  if (!r->shared) return;
  struct brk_reads all = r->shared->reads;
  r->shared->reads = (struct brk_reads){0};
  answer(all.asked, false);
  answer(all.waiting, false);
}
