/* Which of log.dirs a partition's log is in. The files say it at the start, rows of parked.h keep it; what has no files
 * yet goes where the fewest partitions are, as in Kafka (LogManager.nextLogDirs). With one directory there is nothing
 * to know, and nothing is kept. Owner's shard, or before the shards run. */
#ifndef BROKER_DIRS_H
#define BROKER_DIRS_H

#include "broker/image.h"
#include "broker/quorum.h"
#include "broker/server.h"

/* A directory whose disk is dead at the start is left out of the server's dirs. What has no files in the others, and is
 * known to have had some (placed.h), is offline until a start that has them all. */
static inline bool brk_dirs_several(const struct brk_server *s) {
  return s->dirs_n + s->dead_n > 1;
}

/* Whose journal speaks of the logs in that directory. To a cluster a node is one replica of each partition, known by
 * the first directory: that one has all its votes and marks, wherever the logs lie, and its disks live and die
 * together.
 */
static inline int32_t brk_dir_of_journal(const struct brk_server *s, int32_t dir) {
  return brk_cluster(s) ? 0 : dir;
}
/* May a node of a cluster begin with these directories? Before it says anything to the others. Errors: those of io;
 * INVALID_CONFIG, with one line for the user. */
enum kp_err brk_dirs_check_member(struct brk_server *s, char *err_text, size_t err_n);

/* Reads all directories, once the image is there and before anything is opened. A log that a crash left in two of them
 * (move.h) stays in one. Errors: those of io; INVALID_CONFIG: a directory that may have partitions is not named any
 * more, and they would begin anew. err_text: one line for the user. */
enum kp_err brk_dirs_load(struct brk_server *s, char *err_text, size_t err_n);
/* A clean stop: what has no partitions need not be named again. */
enum kp_err brk_dirs_end(struct brk_server *s);
void brk_dirs_free(struct brk_server *s);
/* Index into the server's dirs, from now on. */
int32_t brk_dir_choose(struct brk_shard *sh, const struct brk_topic *t, int32_t partition);
/* -1: none yet. */
int32_t brk_dir_find(const struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition);
/* The disk that it is on has failed. */
bool brk_dir_offline(const struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition);
/* It is there now. */
void brk_dir_set(struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition, int32_t dir);
/* Calls each for the partitions that are in any directory but the first, or offline. At the start. */
void brk_dirs_placed(struct brk_server *s, void (*each)(void *arg, const struct kp_uuid *topic_id, int32_t partition),
                     void *arg);
/* Was the last run without that directory? *ret_since: the metadata log's epoch in the last run that had it; -1: not
 * known. At the start. */
bool brk_dir_was_away(struct brk_server *s, const struct kp_uuid *id, int64_t *ret_since);
/* The topic is about to be forgotten. */
void brk_dirs_forget(struct brk_shard *sh, const struct brk_topic *t);

#endif
