#include "broker/partitions.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/bury.h"
#include "broker/checkpoints.h"
#include "broker/cleaner.h"
#include "broker/data_dir.h"
#include "broker/dirs.h"
#include "broker/key_index.h"
#include "broker/loop.h"
#include "broker/maintain.h"
#include "broker/metadata_log.h"
#include "broker/move.h"
#include "broker/open_list.h"
#include "broker/peer.h"
#include "broker/quorum.h"
#include "broker/replica_journal.h"
#include "broker/replica_shared.h"
#include "broker/scrub.h"
#include "broker/server.h"
#include "broker/space.h"
#include "broker/strays.h"
#include "broker/topic_configs.h"
#include "broker/trace.h"
#include "kproto/assert.h"
#include "kproto/mutant.h"

struct brk_shard *brk_shard_controller(const struct brk_server *s) {
  return s->shards[0];
}

static void path_of(const struct brk_dir *d, const char *topic, int32_t partition, char *ret, size_t n) {
  int put = snprintf(ret, n, "%s/%s-%d", d->path, topic, partition);
  KP_ASSERT(put > 0 && (size_t)put < n, "path of %s-%d has %d characters", topic, partition, put);
}

void brk_partition_dir(const struct brk_shard *sh, const struct brk_topic *t, int32_t partition, char *ret, size_t n) {
  int32_t at = brk_dir_find(sh, &t->id, partition);
  path_of(&sh->server->dirs[at > 0 ? at : 0], t->name, partition, ret, n);
}

/* ---- open ---- */

/* What was known of it while it was parked, or from the last run. A log that has files is put on the list of open ones
 * first: opening may already change them. */
static enum kp_err open_args(struct brk_shard *sh, struct brk_replica *r, struct log_open_args *args,
                             kp_offset *ret_high_watermark) {
  const struct brk_server *s = sh->server;
  const struct brk_parked *row = brk_parked_find(sh->partitions->parked, &r->topic_id, r->partition);
  struct log_io_stat st;
  *ret_high_watermark = 0;
  args->clean = row && (row->closed || row->left_open) ? row->closed : s->logs_clean;
  enum kp_err err = args->io->ops->stat(args->io, args->dir, &st);
  /* What the checkpoints say of a partition that has no directory was said of another topic of that name. */
  if (err == KP_ERR_NONE && row && row->known) {
    args->recovery_point = row->recovery_point;
    args->log_start_offset = row->log_start;
    *ret_high_watermark = row->high_watermark;
    r->look_ms = row->look_ms == INT64_MAX ? 0 : row->look_ms;
  }
  /* The checkpoint is written now and then, the journal before a DeleteRecords is answered. */
  if (args->known && args->known->log_start > args->log_start_offset) args->log_start_offset = args->known->log_start;
  if (err != KP_ERR_NONE) return err == KP_ERR_NOT_FOUND ? KP_ERR_NONE : err;
  r->listed = true;
  return row && row->left_open ? KP_ERR_NONE : brk_open_list_add(sh, &r->topic_id, r->partition);
}

static enum kp_err open_log(struct brk_shard *sh, struct brk_replica *r, const struct log_known *known,
                            kp_offset *ret_high_watermark, bool *ret_clean) {
  const struct brk_server *s = sh->server;
  const struct brk_dir *d = &s->dirs[r->dir];
  char dir[1400], why[256] = "";
  path_of(d, r->topic, r->partition, dir, sizeof dir);
  bool young = !known && brk_replica_is_young(r);
  struct log_open_args args = {.io = r->internal ? s->io : brk_space_disk(s),
                               .dir = dir,
                               .lazy = !known || known->watermark <= 0,
                               .config = &r->config.log,
                               .topic_id = &r->topic_id,
                               .now_ms = sh->now_ms,
                               .known = known,
                               .same_boot = s->same_boot,
                               .relaxed = r->config.page_cache,
                               .scan_all = s->scan_all,
                               .sync_later = s->sync_later,
                               .epochs_later = brk_cluster(s),
                               .id_required = young,
                               .whole_above = young};
  struct log_open_report report = {0};
  enum kp_err err = open_args(sh, r, &args, ret_high_watermark);
  *ret_clean = args.clean;
  if (err == KP_ERR_NONE) err = log_open(&args, &r->log, &report, why, sizeof why);
  /* It may be the deleted one's, which is about to go, by that name: set aside now, the next to go would be ours.
   * Whoever deleted it waits for that (handler/delete_topics.c); others are told to come again. */
  if (err == KP_ERR_INCONSISTENT_TOPIC_ID && s->burying > 0) return KP_ERR_NOT_LEADER_OR_FOLLOWER;
  if (err == KP_ERR_INCONSISTENT_TOPIC_ID) { /* a deleted topic's of the same name, whose deletion a crash undid */
    err = brk_stray_set_aside(sh->server, d->path, strrchr(dir, '/') + 1, why);
    /* What the checkpoints say was said of that one. */
    args.recovery_point = 0;
    args.log_start_offset = known ? known->log_start : 0;
    *ret_high_watermark = 0;
    if (err == KP_ERR_NONE) err = log_open(&args, &r->log, &report, why, sizeof why);
  }
  if (err != KP_ERR_NONE) {
    brk_trace(BRK_ERROR, "log_not_opened", "partition=%s-%d err=%s why=\"%s\"", r->topic, r->partition,
              kp_err_name(err), why);
    return KP_ERR_KAFKA_STORAGE_ERROR;
  }
  brk_scrub_listen(r);
  if (report.scanned_bytes > 0 || report.truncated_bytes > 0 || report.indexes_rebuilt > 0)
    brk_trace(BRK_INFO, "log_recovered",
              "partition=%s-%d segments=%d scanned_bytes=%lld truncated_bytes=%lld indexes_rebuilt=%d", r->topic,
              r->partition, report.segments_scanned, (long long)report.scanned_bytes, (long long)report.truncated_bytes,
              report.indexes_rebuilt);
  if (report.forgotten > 0)
    brk_trace(BRK_ERROR, "producers_forgotten", "partition=%s-%d below=%lld what=\"%s\"", r->topic, r->partition,
              (long long)report.forgotten,
              "a damaged snapshot was all that was left of producers whose records are deleted: what they repeat from "
              "there is written again");
  if (report.valid_behind_cut)
    brk_trace(
        BRK_WARN, "log_tail_out_of_order",
        "partition=%s-%d truncated_bytes=%lld what=\"whole batches lay behind the torn one: none was acknowledged\"",
        r->topic, r->partition, (long long)report.truncated_bytes);
  return KP_ERR_NONE;
}

void brk_replica_free(struct brk_replica *r) {
  brk_shared_free(r);
  free(r->topic);
  free(r);
}

/* How far it is compacted: as it was when it was parked, else what the journal and the file say. */
static void open_cleaner_state(struct brk_shard *sh, struct brk_replica *r, kp_offset cleaned_upto) {
  const struct brk_parked *row = brk_parked_find(sh->partitions->parked, &r->topic_id, r->partition);
  brk_cleaner_opened(r, cleaned_upto);
  if (!row || !row->closed) return;
  r->cleaned_upto = row->cleaned_upto;
  r->uncleanable = row->uncleanable;
}

static enum kp_err replica_open(struct brk_shard *sh, const struct brk_topic *t, int32_t partition,
                                struct brk_replica **ret) {
  struct brk_replica *r = calloc(1, sizeof *r);
  if (!r) return KP_ERR_KAFKA_STORAGE_ERROR;
  r->sh = sh;
  r->topic_id = t->id;
  r->topic = strdup(t->name);
  r->partition = partition;
  r->internal = t->internal;
  r->leader_epoch = t->partitions[partition].leader_epoch;
  r->config = *brk_topic_config_of(sh, t);
  r->used_ms = sh->mono_ms;
  if (!r->topic) {
    brk_replica_free(r);
    return KP_ERR_KAFKA_STORAGE_ERROR;
  }
  struct brk_founding founding;
  if (brk_cluster(sh->server) && !brk_founding_of(sh->server, &t->partitions[partition], &founding)) {
    brk_replica_free(r);
    return KP_ERR_NOT_LEADER_OR_FOLLOWER;
  }
  r->dir = (uint8_t)brk_dir_choose(sh, t, partition);
  struct log_known known = {0};
  kp_offset high_watermark = 0;
  bool clean = false;
  bool is_known = brk_replica_group(r, &known);
  enum kp_err err = open_log(sh, r, is_known ? &known : NULL, &high_watermark, &clean);
  if (err != KP_ERR_NONE) {
    log_known_done(&known);
    brk_replica_free(r);
    return err;
  }
  const struct log_known *k = is_known ? &known : NULL;
  err = brk_cluster(sh->server) ? brk_shared_enter(r, &founding, k, high_watermark)
                                : brk_replica_enter(r, k, clean, high_watermark);
  kp_offset cleaned_upto = is_known ? known.cleaned_upto : 0;
  log_known_done(&known);
  if (err != KP_ERR_NONE || !brk_partitions_put(sh->partitions, r)) {
    (void)log_close(r->log, false);
    brk_replica_free(r);
    return KP_ERR_KAFKA_STORAGE_ERROR;
  }
  struct log_state st;
  log_get_state(r->log, &st);
  r->placed = !st.absent;
  open_cleaner_state(sh, r, cleaned_upto);
  brk_replica_init(r);
  brk_idle_used(r);
  brk_key_index_follow(r);
  *ret = r;
  return KP_ERR_NONE;
}

struct brk_replica *brk_replica_lend(struct brk_shard *sh, struct log *log, struct log_group *group, kp_epoch epoch,
                                     const struct log_known *known, const struct brk_founding *founding,
                                     kp_offset high_watermark) {
  struct brk_replica *r = calloc(1, sizeof *r);
  if (!r) return NULL;
  r->sh = sh;
  r->topic_id = brk_metadata_topic_id;
  r->topic = strdup("__cluster_metadata");
  r->internal = r->metadata = true;
  r->cleaned_upto = r->clean_looked = -1;
  r->leader_epoch = epoch;
  r->config.log = *log_get_config(log);
  r->log = log;
  r->group = group;
  enum kp_err err = !r->topic  ? KP_ERR_NO_MEMORY
                    : founding ? brk_shared_enter(r, founding, known, high_watermark)
                               : brk_replica_enter(r, known, true, 0);
  if (err != KP_ERR_NONE || !brk_partitions_put(sh->partitions, r)) {
    brk_replica_free(r);
    return NULL;
  }
  brk_replica_init(r);
  return r;
}

void brk_replica_return(struct brk_replica *r) {
  KP_ASSERT(r->metadata && !brk_replica_busy(r), "%s-%d", r->topic, r->partition);
  if (!r->doomed) brk_replica_stop(r, KP_ERR_NOT_LEADER_OR_FOLLOWER);
  brk_partitions_remove(r->sh->partitions, r);
  brk_replica_free(r);
}

void brk_replica_park(struct brk_replica *r) {
  KP_ASSERT(brk_idle_may_close(r), "%s-%d is in use", r->topic, r->partition);
  (void)brk_replica_put_away(r);
}

const struct brk_parked *brk_replica_put_away(struct brk_replica *r) {
  struct brk_shard *sh = r->sh;
  struct log_state st;
  log_get_state(r->log, &st);
  KP_ASSERT(brk_replica_quiet(r), "%s-%d is in use", r->topic, r->partition);
  const struct brk_topic *t = brk_image_topic_by_id(sh->image, &r->topic_id);
  if (!t || r->partition >= t->partitions_n) return NULL; /* on its way out */
  struct brk_parked *row = brk_parked_make(sh->partitions->parked, &r->topic_id, r->partition, t->partitions_n);
  if (!row) return NULL;
  brk_timer_cancel(sh, &r->deadline); /* of an append that was answered long before it */
  brk_timer_cancel(sh, &r->flush_due);
  brk_key_index_leave(r, false);
  brk_replica_journal_stop(r, KP_ERR_NOT_LEADER_OR_FOLLOWER); /* nothing waits: it only forgets us */
  brk_partitions_remove(sh->partitions, r);
  brk_idle_forget(r);
  brk_seal_forget(r);
  row->cleaned_upto = r->cleaned_upto;
  row->uncleanable = r->uncleanable;
  row->recovery_point = st.durable_offset;
  row->log_start = st.log_start_offset;
  row->high_watermark = r->high_watermark;
  row->known = !st.absent;
  row->look_ms = st.absent ? INT64_MAX : r->look_ms;
  row->closed = log_close_unsynced(r->log) == KP_ERR_NONE;
  row->left_open = !row->closed;
  if (!row->closed) {
    sh->server->unclosed = true; /* it may be opened once more in this run, and recovered, or not */
    brk_trace(BRK_WARN, "log_not_closed", "partition=%s-%d", r->topic, r->partition);
  }
  sh->partitions->closed_unsynced = true;
  brk_replica_free(r);
  return row;
}

enum kp_err brk_replica_get(struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition,
                            struct brk_replica **ret) {
  KP_ASSERT(brk_shard_of_partition(sh->server, topic_id, partition) == sh, "shard %d does not own partition %d", sh->id,
            partition);
  if (sh->partitions->moves && brk_move_closed(sh, topic_id, partition)) return KP_ERR_NOT_LEADER_OR_FOLLOWER;
  if (brk_dir_offline(sh, topic_id, partition)) return KP_ERR_KAFKA_STORAGE_ERROR;
  struct brk_replica *r = brk_replica_find(sh, topic_id, partition);
  if (r) {
    if (r->doomed) return KP_ERR_UNKNOWN_TOPIC_OR_PARTITION;
    brk_idle_used(r);
    *ret = r;
    return KP_ERR_NONE;
  }
  if (sh->server->joining && !KP_MUTANT(36))
    return KP_ERR_NOT_LEADER_OR_FOLLOWER; /* the image is older than what is on the disk */
  const struct brk_topic *t = brk_image_topic_by_id(sh->image, topic_id);
  if (!t) return KP_ERR_UNKNOWN_TOPIC_ID;
  if (partition < 0 || partition >= t->partitions_n) return KP_ERR_UNKNOWN_TOPIC_OR_PARTITION;
  return replica_open(sh, t, partition, ret);
}

/* The key index was switched on (or another key of the topic changed): what was written before is indexed too. */
static void open_to_index(struct brk_shard *sh, const struct brk_topic *t, int32_t partition) {
  char dir[1400];
  struct log_io *io = sh->server->io;
  struct log_io_stat st;
  struct brk_replica *r;
  brk_partition_dir(sh, t, partition, dir, sizeof dir);
  if (io->ops->stat(io, dir, &st) == KP_ERR_NONE) (void)brk_replica_get(sh, &t->id, partition, &r);
}

void brk_replica_end(struct brk_replica *r, enum kp_err err) {
  brk_replica_stop(r, err);
  if (!brk_replica_busy(r)) {
    brk_replica_bury(r);
  } else {
    r->burying = true;
    atomic_fetch_add(&r->sh->server->burying, 1);
  }
}

static void topic_changed(void *arg, const struct brk_topic *before, const struct brk_topic *after) {
  struct brk_shard *sh = arg;
  if (after) brk_rouse_topic(sh, after);
  if (!before) return;
  if (after) {
    brk_parked_look_again(sh->partitions->parked, &after->id);
    if (brk_topic_config_of(sh, after)->log.cleanup_compact) brk_cleaner_look_again(sh);
  }
  for (int32_t p = 0; p < before->partitions_n; p++) {
    if (brk_shard_of_partition(sh->server, &before->id, p) != sh) continue;
    struct brk_replica *r = brk_replica_find(sh, &before->id, p);
    if (after && r && r->shared && !brk_rouse_named(sh, after, p)) {
      brk_shared_leaves(r);
    } else if (after && r) {
      r->config = *brk_topic_config_of(sh, after);
      log_set_config(r->log, &r->config.log);
      r->look_ms = 0;
      if (!r->config.log.cleanup_compact) brk_cleaner_abort(r);
      brk_key_index_follow(r);
    } else if (after && brk_topic_config_of(sh, after)->key_index) {
      open_to_index(sh, after, p);
    } else if (!after && r) {
      brk_replica_end(r, KP_ERR_UNKNOWN_TOPIC_OR_PARTITION);
    } else if (!after) {
      brk_key_index_forget(sh, &before->id, p);
      brk_bury_unopened(sh, before, p, false);
    }
  }
  if (!after) brk_moves_forget(sh, &before->id);
  if (!after) brk_dirs_forget(sh, before);
  if (!after) brk_parked_forget(sh->partitions->parked, &before->id);
  if (!after && sh == brk_shard_controller(sh->server)) brk_checkpoints_soon(sh);
}

static void reconfigure(void *arg, struct brk_replica *r) {
  struct brk_shard *sh = arg;
  const struct brk_topic *t = brk_image_topic_by_id(sh->image, &r->topic_id);
  if (!t || r->doomed) return;
  r->config = *brk_topic_config_of(sh, t);
  log_set_config(r->log, &r->config.log);
  r->look_ms = 0;
  if (!r->config.log.cleanup_compact) brk_cleaner_abort(r);
}

bool brk_broker_configs_changed(const struct brk_shard *sh, const struct brk_image *old) {
  struct kp_str all = KP_STR_LIT("");
  char me[16];
  snprintf(me, sizeof me, "%d", sh->server->node_id);
  return old && (brk_image_configs(old, 4, all) != brk_image_configs(sh->image, 4, all) ||
                 brk_image_configs(old, 4, kp_str_of(me)) != brk_image_configs(sh->image, 4, kp_str_of(me)));
}

/* What is gone comes first: a topic may be here again under its name, and directories are named so. */
static void topic_gone(void *arg, const struct brk_topic *before, const struct brk_topic *after) {
  if (!after) topic_changed(arg, before, NULL);
}

static void topic_there(void *arg, const struct brk_topic *before, const struct brk_topic *after) {
  if (after) topic_changed(arg, before, after);
}

void brk_partitions_image(struct brk_shard *sh, const struct brk_image *old) {
  if (!old) return;
  sh->partitions->rouse.opened = 0;
  brk_image_diff(old, sh->image, topic_gone, sh);
  brk_image_diff(old, sh->image, topic_there, sh);
  if (!brk_broker_configs_changed(sh, old)) return;
  brk_partitions_each(sh, reconfigure, sh);
  brk_parked_look_again(sh->partitions->parked, NULL);
  brk_cleaner_look_again(sh);
}

static const struct brk_talk to_peers = {.room = brk_peer_room, .raft = brk_peer_raft, .call = brk_peer_call};

enum kp_err brk_partitions_init(struct brk_shard *sh) {
  sh->partitions = calloc(1, sizeof *sh->partitions);
  if (!sh->partitions) return KP_ERR_NO_MEMORY;
  sh->partitions->server = sh->server;
  if (brk_cluster(sh->server)) sh->partitions->talk = &to_peers;
  brk_journal_shard_init(sh);
  sh->partitions->cleaner = brk_cleaner_new(sh);
  if (!sh->partitions->cleaner) return KP_ERR_NO_MEMORY;
  sh->partitions->parked = brk_parked_new();
  if (!sh->partitions->parked) return KP_ERR_NO_MEMORY;
  sh->partitions->idle.warm_max = brk_idle_warm_max(sh->server->shards_n);
  sh->partitions->idle.after_ms = brk_broker_int(sh->server->config, NULL, sh->server->node_id, "kask.log.idle.ms");
  brk_maintain_start(sh);
  brk_cleaner_start(sh);
  brk_loop_at_turn_end(sh, brk_replicas_flush);
  return KP_ERR_NONE;
}

/* More open partitions than this are synced by one call for the whole file system, not by several each. */
enum { SYNC_EACH_MAX = 16 };

struct closing {
  enum kp_err err, synced;
  int32_t begun;
  bool many;
};

static void settle_one(void *arg, struct brk_replica *r) {
  struct closing *c = arg;
  KP_ASSERT(!r->flushing, "%s-%d is still being flushed", r->topic, r->partition);
  if (r->metadata) return; /* its last record is still to come */
  while (!r->doomed && !log_failed(r->log) && log_flush_begin(r->log, &r->flush)) {
    log_flush_run(&r->flush);
    enum kp_err err = log_flush_end(r->log, &r->flush);
    if (err == KP_ERR_NONE) continue;
    c->err = err;
    break;
  }
  if (!r->doomed && !log_failed(r->log)) brk_replica_watermark(r);
}

/* Many at once: everything begins, one call syncs, everything ends. */
static void settle_begin(void *arg, struct brk_replica *r) {
  struct closing *c = arg;
  KP_ASSERT(!r->flushing, "%s-%d is still being flushed", r->topic, r->partition);
  if (r->metadata || r->doomed || log_failed(r->log) || !log_flush_begin(r->log, &r->flush)) return;
  r->flushing = true;
  c->begun++;
}

static void settle_end(void *arg, struct brk_replica *r) {
  struct closing *c = arg;
  if (!r->flushing) return;
  r->flushing = false;
  log_flush_synced(&r->flush, c->synced);
  enum kp_err err = log_flush_end(r->log, &r->flush);
  if (err == KP_ERR_NONE)
    brk_replica_watermark(r);
  else
    c->err = err;
}

static void settle_many(struct brk_server *s, struct closing *c) {
  do {
    c->begun = 0;
    for (int32_t i = 0; i < s->shards_n; i++) brk_partitions_each(s->shards[i], settle_begin, c);
    c->synced = c->begun > 0 ? brk_data_dirs_sync(s) : KP_ERR_NONE;
    for (int32_t i = 0; i < s->shards_n; i++) brk_partitions_each(s->shards[i], settle_end, c);
  } while (c->begun > 0 && c->synced == KP_ERR_NONE); /* one flush takes only so many files */
}

enum kp_err brk_partitions_settle(struct brk_server *s) {
  struct closing c = {.err = KP_ERR_NONE};
  int32_t n = 0;
  for (int32_t i = 0; i < s->shards_n; i++) n += (int32_t)s->shards[i]->partitions->n;
  if (n > SYNC_EACH_MAX) settle_many(s, &c);
  for (int32_t i = 0; n <= SYNC_EACH_MAX && i < s->shards_n; i++) brk_partitions_each(s->shards[i], settle_one, &c);
  return c.err;
}

static void close_one(void *arg, struct brk_replica *r) {
  struct closing *c = arg;
  bool sync = !log_failed(r->log);
  KP_ASSERT(!r->metadata, "the controller still has its log");
  brk_key_index_leave(r, false);
  if (!r->doomed) brk_replica_stop(r, KP_ERR_NOT_LEADER_OR_FOLLOWER);
  enum kp_err err = sync && c->many ? log_close_unsynced(r->log) : log_close(r->log, sync);
  if (err != KP_ERR_NONE || !sync) c->err = KP_ERR_IO;
  brk_replica_free(r);
}

enum kp_err brk_partitions_done(struct brk_shard *sh) {
  struct closing c = {.many = sh->partitions->n > SYNC_EACH_MAX};
  brk_maintain_stop(sh);
  brk_rouse_stop(sh);
  brk_idle_stop(sh);
  brk_journal_shard_done(sh);
  brk_sealing_done(sh);
  brk_partitions_each(sh, close_one, &c);
  if (c.many || sh->partitions->closed_unsynced) {
    enum kp_err err = brk_data_dirs_sync(sh->server);
    if (err != KP_ERR_NONE) c.err = err;
  }
  brk_cleaner_free(sh->partitions->cleaner);
  brk_parked_free(sh->partitions->parked);
  free(sh->partitions->slots);
  free(sh->partitions);
  sh->partitions = NULL;
  return c.err;
}
