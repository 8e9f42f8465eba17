#include "broker/bury.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/dirs.h"
#include "broker/idle.h"
#include "broker/key_index.h"
#include "broker/partitions.h"
#include "broker/sealing.h"
#include "broker/server.h"
#include "broker/space.h"
#include "broker/trace.h"
#include "kproto/assert.h"

struct remove_job {
  struct brk_job job;
  struct log_io *io;
  char path[1500];
};

static void remove_run(struct brk_job *j) {
  struct remove_job *rj = (struct remove_job *)j;
  log_dir_delete(rj->io, rj->path);
}

static void remove_done(struct brk_shard *sh, struct brk_job *j) {
  (void)sh;
  free(j);
}

static void remove_later(struct brk_shard *sh, const char *path) {
  struct remove_job *j = calloc(1, sizeof *j);
  if (!j) return; /* the next start finds the directory by its name and removes it */
  j->job.run = remove_run;
  j->job.done = remove_done;
  j->io = sh->server->io;
  snprintf(j->path, sizeof j->path, "%s", path);
  brk_job_submit(sh, &j->job);
}

static void unique_hex(struct brk_shard *sh, char *ret) {
  uint8_t b[16];
  brk_random(sh, b, sizeof b);
  for (size_t i = 0; i < sizeof b; i++) snprintf(ret + 2 * i, 3, "%02x", b[i]);
}

/* What this node had promised in elections holds, should the partition come back to it. */
static bool forget(struct brk_shard *sh, int32_t dir, struct log_group *g, bool moved) {
  struct log_journal *j = sh->server->dirs[dir].journal;
  if (!moved) {
    log_journal_group_delete(j, g);
    return true;
  }
  /* The topic may be here again after a crash: then its files must not seem to be lost. Rare, so the shard waits. */
  enum kp_err err = log_journal_flush(j, log_journal_group_forget(j, g));
  if (err == KP_ERR_IO) brk_server_disk_failed(sh->server, sh, dir, "journal", 0);
  return err == KP_ERR_NONE;
}

void brk_replica_bury(struct brk_replica *r) {
  struct brk_shard *sh = r->sh;
  KP_ASSERT(r->doomed && !brk_replica_busy(r), "doomed=%d flushing=%d fetching=%d cleaning=%d", r->doomed, r->flushing,
            r->fetching, r->cleaning != NULL);
  const struct brk_topic *t = brk_image_topic_by_id(sh->image, &r->topic_id);
  /* One that was busy may be wanted here again by now: it begins anew then, when its leader speaks. */
  KP_ASSERT(!t || r->shared, "%s-%d: a single node's is buried with its topic", r->topic, r->partition);
  char hex[33];
  char *path = NULL;
  struct log_state st;
  log_get_state(r->log, &st);
  brk_space_freed(sh, st.size_bytes);
  unique_hex(sh, hex);
  brk_key_index_leave(r, true);
  brk_partitions_remove(sh->partitions, r);
  brk_idle_forget(r);
  brk_seal_forget(r);
  bool forgotten = !r->group || forget(sh, brk_dir_of_journal(sh->server, r->dir), r->group, t != NULL);
  if (r->burying) atomic_fetch_sub(&sh->server->burying, 1);
  enum kp_err err = forgotten ? log_delete_begin(r->log, hex, &path) : KP_ERR_NO_SPACE;
  if (err == KP_ERR_NONE) {
    if (path) remove_later(sh, path);
  } else { /* the next start finds the directory, and nobody that it belongs to */
    brk_trace(BRK_ERROR, "log_not_deleted", "partition=%s-%d err=%s", r->topic, r->partition, kp_err_name(err));
    (void)log_close(r->log, false);
  }
  free(path);
  if (r->in_dirty) { /* the dirty list is walked this turn: let it forget us first */
    struct brk_replica **at = &sh->partitions->dirty;
    while (*at && *at != r) at = &(*at)->next_dirty;
    if (*at) *at = r->next_dirty;
  }
  brk_replica_free(r);
}

void brk_bury_unopened(struct brk_shard *sh, const struct brk_topic *t, int32_t partition, bool moved) {
  int32_t at = brk_dir_find(sh, &t->id, partition);
  at = at < 0 ? 0 : brk_dir_of_journal(sh->server, at);
  struct log_journal *j = sh->server->dirs[at].journal;
  struct log_group *g = j ? log_journal_group_find(j, &t->id, partition) : NULL;
  if (g && !forget(sh, at, g, moved)) return; /* the next start tries again */
  char dir[1400], gone[1500], hex[33];
  struct log_io *io = sh->server->io;
  struct log_io_stat st;
  const struct brk_parked *row = brk_parked_find(sh->partitions->parked, &t->id, partition);
  if (row && !row->known && row->look_ms == INT64_MAX) return; /* it was looked for */
  brk_partition_dir(sh, t, partition, dir, sizeof dir);
  if (io->ops->stat(io, dir, &st) != KP_ERR_NONE) return;
  if (log_dir_is_others(io, dir, &t->id))
    return; /* made again under that name, and here before this node heard of it */
  unique_hex(sh, hex);
  snprintf(gone, sizeof gone, "%s.%s-delete", dir, hex);
  if (io->ops->rename(io, dir, gone) == KP_ERR_NONE) remove_later(sh, gone);
}
