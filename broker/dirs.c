#include "broker/dirs.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/partitions.h"
#include "broker/placed.h"
#include "broker/strays.h"
#include "broker/trace.h"
#include "kproto/assert.h"

/* In a row: on a disk that was dead at the start. */
enum { DEAD = UINT8_MAX };

static void put(struct brk_server *s, struct brk_parked *row, int32_t dir) {
  KP_ASSERT(row->dir != DEAD, "a partition that is offline goes to directory %d", dir);
  if (row->dir) atomic_fetch_sub(&s->dirs[row->dir - 1].partitions_n, 1);
  row->dir = (uint8_t)(dir + 1);
  atomic_fetch_add(&s->dirs[dir].partitions_n, 1);
}

static struct brk_parked *row_of(struct brk_shard *sh, const struct kp_uuid *id, int32_t partition, int32_t n) {
  struct brk_parked *row = brk_parked_make(sh->partitions->parked, id, partition, n);
  KP_ASSERT(row != NULL, "no memory for the place of partition %d", partition);
  return row;
}

int32_t brk_dir_find(const struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition) {
  if (!brk_dirs_several(sh->server)) return 0;
  const struct brk_parked *row = brk_parked_find(sh->partitions->parked, topic_id, partition);
  return row && row->dir != DEAD ? row->dir - 1 : -1;
}

bool brk_dir_offline(const struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition) {
  if (!brk_dirs_several(sh->server)) return false;
  const struct brk_parked *row = brk_parked_find(sh->partitions->parked, topic_id, partition);
  return row && (row->dir == DEAD || (row->dir > 1 && sh->server->dirs[row->dir - 1].failed));
}

int32_t brk_dir_choose(struct brk_shard *sh, const struct brk_topic *t, int32_t partition) {
  struct brk_server *s = sh->server;
  int32_t at = brk_dir_find(sh, &t->id, partition);
  if (at >= 0) return at;
  at = 0;
  for (int32_t i = 1; i < s->dirs_n; i++)
    if (!s->dirs[i].failed && atomic_load(&s->dirs[i].partitions_n) < atomic_load(&s->dirs[at].partitions_n)) at = i;
  put(s, row_of(sh, &t->id, partition, t->partitions_n), at);
  return at;
}

void brk_dir_set(struct brk_shard *sh, const struct kp_uuid *topic_id, int32_t partition, int32_t dir) {
  put(sh->server, row_of(sh, topic_id, partition, partition + 1), dir);
}

void brk_dirs_forget(struct brk_shard *sh, const struct brk_topic *t) {
  for (int32_t p = 0; p < t->partitions_n && brk_dirs_several(sh->server); p++) {
    const struct brk_parked *row = brk_parked_find(sh->partitions->parked, &t->id, p);
    if (row && row->dir && row->dir != DEAD) atomic_fetch_sub(&sh->server->dirs[row->dir - 1].partitions_n, 1);
  }
}

/* ---- at the start ---- */

struct loading {
  struct brk_server *s;
  int32_t dir, missed_n;
  enum kp_err err;
};

static struct brk_parked *row_at_start(struct brk_server *s, const struct brk_topic *t, int32_t partition) {
  return row_of(brk_shard_of_partition(s, &t->id, partition), &t->id, partition, t->partitions_n);
}

/* Is it that topic's, and not of one before it that had the name? */
static bool is_of(struct brk_server *s, const struct brk_topic *t, const char *path) {
  char file[1500], id[24], *p = NULL;
  size_t n;
  snprintf(file, sizeof file, "%s/partition.metadata", path);
  if (log_io_slurp(s->io, file, 4096, &p, &n) != KP_ERR_NONE) return false;
  kp_uuid_format(&t->id, id);
  bool same = strstr(p, id) != NULL;
  free(p);
  return same;
}

/* One directory has it already: a crash came when it had been moved and the old one was still to go. Nothing was
 * written in between, so either will do; unless one of the disks was away since: that one is behind. */
static void drop_one(struct loading *l, struct brk_parked *row, const struct brk_topic *t, const char *name) {
  struct brk_server *s = l->s;
  char here[1400], gone[1500];
  int32_t loser = l->dir, other = row->dir - 1;
  snprintf(here, sizeof here, "%s/%s", s->dirs[loser].path, name);
  bool back = s->dirs[loser].back, other_back = s->dirs[other].back;
  if (back == other_back ? is_of(s, t, here) : other_back) {
    put(s, row, loser);
    loser = other;
  }
  if (back != other_back) {
    l->err = brk_stray_set_aside(s, s->dirs[loser].path, name, "it went on elsewhere while the disk was away");
    return;
  }
  snprintf(here, sizeof here, "%s/%s", s->dirs[loser].path, name);
  snprintf(gone, sizeof gone, "%s.%032x-delete", here, 0); /* brk_data_dir_tidy removes it */
  l->err = s->io->ops->rename(s->io, here, gone);
  brk_trace(BRK_WARN, "log_in_two_directories", "partition=%s removed=%s", name, here);
}

static void see_partition(void *arg, const char *name) {
  struct loading *l = arg;
  struct kp_str topic;
  int32_t partition;
  if (l->err != KP_ERR_NONE || !brk_partition_name(name, &topic, &partition)) return;
  const struct brk_topic *t = brk_image_topic(l->s->shards[0]->image, topic);
  if (!t || partition >= t->partitions_n) return; /* a stray */
  const struct brk_dir *d = &l->s->dirs[l->dir];
  char path[1400];
  snprintf(path, sizeof path, "%s/%s", d->path, name);
  if (d->back && log_dir_is_others(l->s->io, path, &t->id)) {
    l->err = brk_stray_set_aside(l->s, d->path, name, "its topic was deleted while the disk was away");
    return;
  }
  struct brk_parked *row = row_at_start(l->s, t, partition);
  if (row->dir)
    drop_one(l, row, t, name);
  else
    put(l->s, row, l->dir);
}

/* Its files are gone, and the journal knows that it had some: to be missed where they were. */
static void see_group(void *arg, const struct log_group *g) {
  struct loading *l = arg;
  struct kp_uuid id;
  int32_t partition;
  log_group_id(g, &id, &partition);
  const struct brk_topic *t = brk_image_topic_by_id(l->s->shards[0]->image, &id);
  if (!t || partition >= t->partitions_n) return;
  struct brk_parked *row = row_at_start(l->s, t, partition);
  if (!row->dir) put(l->s, row, l->dir);
}

/* It has files, and on none of the disks that are well. */
static void miss(void *arg, const struct kp_uuid *topic_id, int32_t partition) {
  struct loading *l = arg;
  const struct brk_topic *t = brk_image_topic_by_id(l->s->shards[0]->image, topic_id);
  if (!t || partition < 0 || partition >= t->partitions_n) return;
  struct brk_parked *row = row_at_start(l->s, t, partition);
  if (row->dir) return;
  row->dir = DEAD;
  l->missed_n++;
}

static void each_partition(struct brk_server *s,
                           void (*each)(void *arg, const struct kp_uuid *topic_id, int32_t partition), void *arg) {
  const struct brk_image *img = s->shards[0]->image;
  for (int32_t i = 0; i < brk_image_topics_n(img); i++) {
    const struct brk_topic *t = brk_image_topic_at(img, i);
    for (int32_t p = 0; p < t->partitions_n; p++) each(arg, &t->id, p);
  }
}

static void miss_those_on_dead_disks(struct loading *l) {
  bool whole = brk_placed_read(l->s, miss, l);
  if (!whole) each_partition(l->s, miss, l); /* any of them may be there */
  brk_trace(BRK_ERROR, "partitions_offline", "n=%d%s", l->missed_n,
            whole ? "" : " what=\"kask.placed is damaged: those that were never written to are offline, too\"");
}

struct placing {
  struct brk_server *s;
  void (*each)(void *arg, const struct kp_uuid *topic_id, int32_t partition);
  void *arg;
};

static void look_where(void *arg, const struct kp_uuid *topic_id, int32_t partition) {
  struct placing *p = arg;
  const struct brk_shard *sh = brk_shard_of_partition(p->s, topic_id, partition);
  const struct brk_parked *row = brk_parked_find(sh->partitions->parked, topic_id, partition);
  if (row && row->dir > 1) p->each(p->arg, topic_id, partition);
}

void brk_dirs_placed(struct brk_server *s, void (*each)(void *arg, const struct kp_uuid *topic_id, int32_t partition),
                     void *arg) {
  struct placing p = {s, each, arg};
  each_partition(s, look_where, &p);
}

/* ---- kask.dirs in the first directory: "<directory.id> <path>", a line for each of the others that may have
 * partitions. Every one during a run, since any may get some; those that have after a clean stop. For one that this run
 * is without: "<directory.id> @<epoch> <path>", the metadata log's epoch in the last run that had it. ---- */

enum { NAMES_BYTES_MAX = 2 * BRK_DIRS_MAX * 1120 };

static const char *names_path(const struct brk_server *s, char ret[1100]) {
  snprintf(ret, 1100, "%s/kask.dirs", s->dirs[0].path);
  return ret;
}

static enum kp_err write_names(struct brk_server *s, bool all) {
  char path[1100], text[NAMES_BYTES_MAX], id[24];
  size_t n = (size_t)snprintf(text, sizeof text, "%s", s->dirs_away ? s->dirs_away : "");
  for (int32_t i = 1; i < s->dirs_n; i++) {
    if (!all && atomic_load(&s->dirs[i].partitions_n) == 0) continue;
    kp_uuid_format(&s->dirs[i].id, id);
    n += (size_t)snprintf(text + n, sizeof text - n, "%s %s\n", id, s->dirs[i].path);
  }
  names_path(s, path);
  if (n > 0) return log_io_replace(s->io, path, text, n);
  enum kp_err err = s->io->ops->unlink(s->io, path);
  return err == KP_ERR_NOT_FOUND ? KP_ERR_NONE : err;
}

struct name {
  char *id, *path;
  int64_t since; /* -1: not known, or the last run had it */
  bool away;
};

/* The next line of *rest, which is cut up. */
static bool next_name(char **rest, struct name *ret) {
  for (char *line = strsep(rest, "\n"); line; line = strsep(rest, "\n")) {
    char *p = strchr(line, ' ');
    if (!p) continue;
    *p++ = '\0';
    *ret = (struct name){.id = line, .path = p, .since = -1, .away = *p == '@'};
    if (ret->away) ret->since = strtoll(p + 1, &ret->path, 10);
    if (ret->away && *ret->path == ' ') ret->path++;
    return true;
  }
  return false;
}

bool brk_dir_was_away(struct brk_server *s, const struct kp_uuid *id, int64_t *ret_since) {
  char path[1100], wanted[24], *p = NULL;
  size_t n;
  struct name name;
  bool away = false;
  kp_uuid_format(id, wanted);
  if (log_io_slurp(s->io, names_path(s, path), NAMES_BYTES_MAX, &p, &n) != KP_ERR_NONE) return false;
  for (char *rest = p; !away && next_name(&rest, &name);) away = name.away && strcmp(name.id, wanted) == 0;
  if (away) *ret_since = name.since;
  free(p);
  return away;
}

static bool is_named(const struct brk_server *s, const char *id) {
  struct kp_uuid u;
  for (int32_t i = 0; i < s->dirs_n && kp_uuid_parse(id, strlen(id), &u); i++)
    if (kp_uuid_eq(&u, &s->dirs[i].id)) return true;
  return false;
}

/* What is not there must be what is dead. */
static enum kp_err check_names(struct brk_server *s, char *err_text, size_t err_n) {
  char path[1100], *p = NULL, away[NAMES_BYTES_MAX] = "";
  size_t n, away_bytes = 0;
  int32_t away_n = 0;
  struct name name;
  enum kp_err err = log_io_slurp(s->io, names_path(s, path), NAMES_BYTES_MAX, &p, &n);
  if (err != KP_ERR_NONE) return err == KP_ERR_NOT_FOUND ? KP_ERR_NONE : err;
  for (char *rest = p; err == KP_ERR_NONE && next_name(&rest, &name);) {
    if (is_named(s, name.id)) continue;
    away_bytes += (size_t)snprintf(away + away_bytes, sizeof away - away_bytes, "%s @%lld %s\n", name.id,
                                   (long long)(name.away ? name.since : s->epoch_before), name.path);
    if (++away_n <= s->dead_n) continue;
    if (brk_cluster(s))
      snprintf(err_text, err_n,
               "log.dirs lacks %.600s, which may have partitions: name it. If it is lost, empty all of them: the other "
               "nodes fill them again",
               name.path);
    else
      snprintf(err_text, err_n,
               "log.dirs lacks %.600s, which may have partitions: name it. If it is lost, delete %.300s, and they "
               "begin anew",
               name.path, path);
    err = KP_ERR_INVALID_CONFIG;
  }
  free(p);
  if (err == KP_ERR_NONE && away_n > 0 && !(s->dirs_away = strdup(away))) err = KP_ERR_NO_MEMORY;
  return err;
}

static void count_group(void *arg, const struct log_group *g) {
  (void)g;
  ++*(int32_t *)arg;
}

enum kp_err brk_dirs_check_member(struct brk_server *s, char *err_text, size_t err_n) {
  for (int32_t i = 1; i < s->dirs_n; i++) {
    int32_t groups_n = 0;
    log_journal_groups(s->dirs[i].journal, count_group, &groups_n);
    if (groups_n == 0) continue;
    snprintf(err_text, err_n,
             "%.300s has partitions of a single node: as one, move them to %.300s before it joins others",
             s->dirs[i].path, s->dirs[0].path);
    return KP_ERR_INVALID_CONFIG;
  }
  return check_names(s, err_text, err_n);
}

enum kp_err brk_dirs_end(struct brk_server *s) {
  enum kp_err err = brk_placed_sync(s);
  return err == KP_ERR_NONE && brk_dirs_several(s) ? write_names(s, false) : err;
}

void brk_dirs_free(struct brk_server *s) {
  brk_placed_free(s);
  free(s->dirs_away);
  s->dirs_away = NULL;
}

enum kp_err brk_dirs_load(struct brk_server *s, char *err_text, size_t err_n) {
  struct loading l = {.s = s};
  enum kp_err named = check_names(s, err_text, err_n);
  if (named == KP_ERR_NONE) named = write_names(s, true);
  if (named != KP_ERR_NONE || !brk_dirs_several(s)) return named;
  for (l.dir = 0; l.dir < s->dirs_n && l.err == KP_ERR_NONE; l.dir++) {
    enum kp_err err = s->io->ops->list(s->io, s->dirs[l.dir].path, see_partition, &l);
    if (err != KP_ERR_NONE) return err;
  }
  if (s->dead_n > 0 && l.err == KP_ERR_NONE) miss_those_on_dead_disks(&l);
  for (l.dir = 0; l.dir < s->dirs_n; l.dir++)
    if (s->dirs[l.dir].journal) log_journal_groups(s->dirs[l.dir].journal, see_group, &l);
  return l.err == KP_ERR_NONE ? brk_placed_begin(s) : l.err;
}
