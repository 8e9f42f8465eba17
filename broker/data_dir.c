#include "broker/data_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/adopt.h"
#include "broker/journal.h"
#include "broker/metadata_replay.h"
#include "broker/quorum.h"
#include "broker/strays.h"
#include "broker/trace.h"
#include "kproto/failpoint.h"

/* mkdir -p */
static int make_dirs(const char *path) {
  char part[1024];
  snprintf(part, sizeof part, "%s", path);
  for (char *p = part + 1; *p; p++) {
    if (*p != '/') continue;
    *p = '\0';
    if (mkdir(part, 0755) != 0 && errno != EEXIST) return -1;
    *p = '/';
  }
  return mkdir(part, 0755) != 0 && errno != EEXIST ? -1 : 0;
}

bool brk_uuid_make(struct kp_uuid *u) {
  if (getentropy(u->b, sizeof u->b) != 0) return false;
  u->b[6] = (uint8_t)((u->b[6] & 0x0f) | 0x40); /* version 4, as java.util.UUID.randomUUID */
  u->b[8] = (uint8_t)((u->b[8] & 0x3f) | 0x80);
  return true;
}

static enum kp_err check_writable(const char *key, const char *dir, char *err_text, size_t err_n) {
  struct stat st;
  if (make_dirs(dir) != 0) {
    snprintf(err_text, err_n, "%s: %s cannot be made: %s", key, dir, strerror(errno));
    return KP_ERR_KAFKA_STORAGE_ERROR;
  }
  if (stat(dir, &st) != 0 || !S_ISDIR(st.st_mode)) {
    snprintf(err_text, err_n, "%s: %s is not a directory", key, dir);
    return KP_ERR_KAFKA_STORAGE_ERROR;
  }
  if (access(dir, R_OK | W_OK | X_OK) != 0) {
    snprintf(err_text, err_n, "%s: %s: %s", key, dir, strerror(errno));
    return KP_ERR_KAFKA_STORAGE_ERROR;
  }
  return KP_ERR_NONE;
}

/* A single node makes the cluster's id at once, one of several when all of them agree (quorum_form.h). */
static enum kp_err name_cluster(struct brk_server *s, const char *want, char *err_text, size_t err_n) {
  struct kp_uuid cluster;
  if (!brk_uuid_make(&cluster)) return KP_ERR_IO;
  if (want && *want && !kp_uuid_parse(want, strlen(want), &cluster)) {
    snprintf(err_text, err_n, "cluster.id: %s is not an id as kafka-storage makes them", want);
    return KP_ERR_INVALID_CONFIG;
  }
  s->meta.cluster_id[0] = '\0';
  if (!brk_cluster(s)) kp_uuid_format(&cluster, s->meta.cluster_id);
  return KP_ERR_NONE;
}

/* meta.properties: read and compared, or made. A directory of another node is never touched. */
static enum kp_err identify(struct brk_server *s, bool *ret_fresh, char *err_text, size_t err_n) {
  enum kp_err err = log_dir_meta_read(s->io, s->dirs[0].path, &s->meta, err_text, err_n);
  const char *want = brk_broker_str(s->config, NULL, s->node_id, "cluster.id");
  if (err == KP_ERR_NOT_FOUND) {
    *ret_fresh = true;
    if (!brk_uuid_make(&s->dirs[0].id)) return KP_ERR_IO;
    err = name_cluster(s, want, err_text, err_n);
    if (err != KP_ERR_NONE) return err;
    kp_uuid_format(&s->dirs[0].id, s->meta.directory_id);
    s->meta.node_id = s->node_id;
    err = log_dir_meta_write(s->io, s->dirs[0].path, &s->meta);
    if (err != KP_ERR_NONE)
      snprintf(err_text, err_n, "%s/meta.properties cannot be written: %s", s->dirs[0].path, strerror(s->io->err_no));
    return err;
  }
  if (err != KP_ERR_NONE) return err;
  if (s->meta.node_id != s->node_id) {
    snprintf(err_text, err_n, "%s/meta.properties belongs to node.id %d, and this is node.id %d", s->dirs[0].path,
             s->meta.node_id, s->node_id);
    return KP_ERR_INCONSISTENT_CLUSTER_ID;
  }
  if (!s->meta.cluster_id[0]) { /* a node that waited for others, and is alone now */
    err = name_cluster(s, want, err_text, err_n);
    if (err == KP_ERR_NONE && s->meta.cluster_id[0]) err = log_dir_meta_write(s->io, s->dirs[0].path, &s->meta);
    if (err != KP_ERR_NONE) return err;
  } else if (want && *want && strcmp(want, s->meta.cluster_id) != 0) {
    snprintf(err_text, err_n, "%s/meta.properties belongs to cluster %s, and this is cluster %s", s->dirs[0].path,
             s->meta.cluster_id, want);
    return KP_ERR_INCONSISTENT_CLUSTER_ID;
  }
  if (!s->meta.directory_id[0]) { /* formatted before Kafka 3.7: as its 4.x does it at a start */
    if (!brk_uuid_make(&s->dirs[0].id)) return KP_ERR_IO;
    kp_uuid_format(&s->dirs[0].id, s->meta.directory_id);
    return log_dir_meta_write(s->io, s->dirs[0].path, &s->meta);
  }
  if (!kp_uuid_parse(s->meta.directory_id, strlen(s->meta.directory_id), &s->dirs[0].id)) {
    snprintf(err_text, err_n, "%s/meta.properties: directory.id is malformed", s->dirs[0].path);
    return KP_ERR_CORRUPT_MESSAGE;
  }
  return KP_ERR_NONE;
}

/* /proc/sys/kernel/random/boot_id; zeros where there is none: then every boot looks like another one. */
static void read_boot_id(uint8_t boot_id[16]) {
  char text[64] = "";
  int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
  ssize_t n = fd >= 0 ? read(fd, text, sizeof text - 1) : 0;
  if (fd >= 0) close(fd);
  memset(boot_id, 0, 16);
  int digits = 0;
  for (ssize_t i = 0; i < n && digits < 32; i++) {
    const char *hex = "0123456789abcdef", *at = text[i] != '\0' ? strchr(hex, text[i]) : NULL;
    if (!at) continue;
    boot_id[digits / 2] = (uint8_t)(boot_id[digits / 2] << 4 | (at - hex));
    digits++;
  }
}

static bool has_metadata(const struct brk_server *s, const char *root) {
  char path[1400];
  struct log_io_stat st;
  snprintf(path, sizeof path, "%s/__cluster_metadata-0", root);
  return s->io->ops->stat(s->io, path, &st) == KP_ERR_NONE;
}

/* The one with the metadata log comes first, in whatever order they are named. */
static void put_first(struct brk_server *s, int32_t i) {
  struct brk_dir first = s->dirs[i];
  s->dirs[i] = s->dirs[0];
  s->dirs[0] = first;
}

/* Kafka's directory, or a new one: may this node have it? Nothing has been written yet, and a refusal leaves it as it
 * was. */
static enum kp_err check_adoption(struct brk_server *s, char *err_text, size_t err_n) {
  struct kp_uuid more[BRK_DIRS_MAX];
  for (int32_t i = 1; i < s->dirs_n; i++) more[i - 1] = s->dirs[i].id;
  struct brk_adopt_dir d = {.log_dir = s->dirs[0].path,
                            .node_id = s->node_id,
                            .directory_id = s->dirs[0].id,
                            .more = more,
                            .more_n = s->dirs_n - 1,
                            .cluster = brk_cluster(s)};
  struct brk_metadata_log m;
  char dir[1100];
  bool whole;
  snprintf(dir, sizeof dir, "%s/__cluster_metadata-0", brk_metadata_root(s));
  enum kp_err err = brk_adopt_look(s->io, s->dirs[0].path, &d.has_partitions);
  if (err == KP_ERR_NONE) err = brk_metadata_peek(&m, s->io, dir, &whole, err_text, err_n);
  if (err != KP_ERR_NONE) return err;
  err = brk_adopt_check(&d, &m, err_text, err_n);
  brk_metadata_log_close(&m, false);
  return err;
}

/* The journal is read before the clean mark is taken, so that a directory that is refused stays as it was; what it
 * says is acted on after that. */
static enum kp_err take_clean_mark(struct brk_server *s, char *err_text, size_t err_n) {
  char path[1400];
  struct log_io_stat st;
  for (int32_t i = 0; i < s->dirs_n; i++) {
    snprintf(path, sizeof path, "%s/.kafka_cleanshutdown", s->dirs[i].path);
    if (s->io->ops->stat(s->io, path, &st) == KP_ERR_NONE) s->dirs[i].marked = true;
  }
  enum kp_err err = brk_journal_read(s, err_text, err_n);
  if (err != KP_ERR_NONE) return err;
  if (brk_journal_foreign(s) || !has_metadata(s, brk_metadata_root(s))) err = check_adoption(s, err_text, err_n);
  if (err != KP_ERR_NONE) return err;
  s->was_clean = true;
  for (int32_t i = 0; i < s->dirs_n; i++) {
    bool there;
    err = log_clean_mark_take(s->io, s->dirs[i].path, &there);
    if (err != KP_ERR_NONE) {
      snprintf(err_text, err_n, "%s/.kafka_cleanshutdown cannot be removed", s->dirs[i].path);
      return err;
    }
    s->was_clean = s->was_clean && s->dirs[i].marked;
  }
  return brk_journal_decide(s, err_text, err_n);
}

/* Errors: AGAIN: another process has it; KAFKA_STORAGE_ERROR. */
static enum kp_err lock(const char *dir, int32_t *ret_fd, char *err_text, size_t err_n) {
  enum kp_err err = log_dir_lock(dir, ret_fd);
  if (err == KP_ERR_NONE) return err;
  if (err == KP_ERR_AGAIN) {
    snprintf(err_text, err_n, "%s is in use by another process (.lock)", dir);
    return err;
  }
  snprintf(err_text, err_n, "%s/.lock cannot be locked: %s", dir, strerror(errno));
  return KP_ERR_KAFKA_STORAGE_ERROR;
}

/* The whole path without a slash at its end: clients and tools are told it. */
static enum kp_err name_dir(const char *key, const char *given, char *to, size_t to_n, char *err_text, size_t err_n) {
  size_t n = strlen(given);
  while (n > 1 && given[n - 1] == '/') n--;
  if (n >= to_n - 1) {
    snprintf(err_text, err_n, "%s: path is too long", key);
    return KP_ERR_INVALID_CONFIG;
  }
  memcpy(to, given, n);
  to[n] = '\0';
  enum kp_err err = check_writable(key, to, err_text, err_n);
  char whole[PATH_MAX];
  if (err == KP_ERR_NONE && realpath(to, whole) && strlen(whole) < to_n) memcpy(to, whole, strlen(whole) + 1);
  return err;
}

/* Every directory but the first: it has its own meta.properties, of the same node. *fresh in: it may be new, out: it
 * is.
 */
static enum kp_err identify_other(struct brk_server *s, const char *dir, struct kp_uuid *ret_id, bool *fresh,
                                  char *err_text, size_t err_n) {
  struct log_dir_meta meta = s->meta;
  bool may_be = *fresh;
  enum kp_err err = log_dir_meta_read(s->io, dir, &meta, err_text, err_n);
  *fresh = err == KP_ERR_NOT_FOUND;
  if (*fresh && may_be) {
    if (!brk_uuid_make(ret_id)) return KP_ERR_IO;
    kp_uuid_format(ret_id, meta.directory_id);
    return log_dir_meta_write(s->io, dir, &meta);
  }
  if (err != KP_ERR_NONE) return err;
  bool same = strcmp(meta.cluster_id, s->meta.cluster_id) == 0;
  if (meta.node_id != s->meta.node_id || (!same && meta.cluster_id[0] && s->meta.cluster_id[0])) {
    snprintf(err_text, err_n, "%s is of node %d of cluster %s, %s of node %d of cluster %s", dir, meta.node_id,
             meta.cluster_id, s->dirs[0].path, s->meta.node_id, s->meta.cluster_id);
    return KP_ERR_INCONSISTENT_CLUSTER_ID;
  }
  if (kp_uuid_parse(meta.directory_id, strlen(meta.directory_id), ret_id)) return KP_ERR_NONE;
  snprintf(err_text, err_n, "%s/meta.properties: directory.id is malformed", dir);
  return KP_ERR_CORRUPT_MESSAGE;
}

/* A disk that was added, or came in the place of one that died, is empty. */
static enum kp_err identify_more(struct brk_server *s, struct brk_dir *d, char *err_text, size_t err_n) {
  bool has_partitions;
  enum kp_err err = brk_adopt_look(s->io, d->path, &has_partitions);
  if (err == KP_ERR_NONE && has_partitions && brk_cluster(s) && !has_metadata(s, brk_metadata_root(s))) {
    snprintf(err_text, err_n,
             "%.300s holds partitions, and %.300s no metadata. If that disk was replaced, empty all of log.dirs: the "
             "other nodes fill them again",
             d->path, brk_metadata_root(s));
    return KP_ERR_INVALID_CONFIG;
  }
  d->marked = !has_partitions;
  if (err == KP_ERR_NONE) err = identify_other(s, d->path, &d->id, &d->marked, err_text, err_n);
  if (err == KP_ERR_NOT_FOUND)
    snprintf(err_text, err_n, "%s holds partitions and has no meta.properties: whose are they?", d->path);
  return err == KP_ERR_NOT_FOUND ? KP_ERR_INCONSISTENT_CLUSTER_ID : err;
}

struct tidying {
  struct brk_server *s;
  const char *dir;
  char **strays;
  size_t strays_n;
};

static void note_stray(struct tidying *t, const char *name) {
  char **more = realloc(t->strays, (t->strays_n + 1) * sizeof *more);
  if (!more) return; /* the next start sees it too */
  t->strays = more;
  t->strays[t->strays_n] = strdup(name);
  if (t->strays[t->strays_n]) t->strays_n++;
}

static void look_at(void *arg, const char *name) {
  struct tidying *t = arg;
  const struct brk_server *s = t->s;
  size_t n = strlen(name);
  if (brk_stray_name(s, name)) note_stray(t, name);
  if (n < 8 || (strcmp(name + n - 7, "-delete") != 0 && strcmp(name + n - 7, "-future") != 0)) return;
  char path[1400];
  snprintf(path, sizeof path, "%s/%s", t->dir, name);
  log_dir_delete(s->io, path);
  brk_trace(BRK_INFO, "leftover_removed", "dir=%s", path);
}

static enum kp_err tidy(struct brk_server *s, const char *dir) {
  struct tidying t = {.s = s, .dir = dir};
  enum kp_err err = s->io->ops->list(s->io, dir, look_at, &t);
  for (size_t i = 0; i < t.strays_n; i++) {
    if (err == KP_ERR_NONE)
      err = brk_stray_set_aside(s, dir, t.strays[i], "no topic of the metadata has that partition");
    free(t.strays[i]);
  }
  free(t.strays);
  return err;
}

enum kp_err brk_data_dir_tidy(struct brk_server *s) {
  enum kp_err err = KP_ERR_NONE;
  for (int32_t i = 0; i < s->dirs_n && err == KP_ERR_NONE; i++) err = tidy(s, s->dirs[i].path);
  return err;
}

enum kp_err brk_data_dirs_sync(const struct brk_server *s) {
  enum kp_err ret = KP_ERR_NONE;
  for (int32_t i = 0; i < s->dirs_n; i++) {
    enum kp_err err = s->io->ops->sync_fs(s->io, s->dirs[i].path);
    if (err != KP_ERR_NONE) ret = err;
  }
  return ret;
}

void brk_data_dir_leave(struct brk_server *s) {
  if (!s->untouched) return;
  s->untouched = false;
  for (int32_t i = 0; i < s->dirs_n; i++)
    if (log_clean_mark_write(s->io, s->dirs[i].path, 0) != KP_ERR_NONE)
      brk_trace(BRK_WARN, "clean_mark_not_restored", "dir=%s", s->dirs[i].path);
}

/* metadata.log.dir, where it is not log.dirs. */
static enum kp_err claim_metadata_dir(struct brk_server *s, char *err_text, size_t err_n) {
  const char *dir = brk_broker_str(s->config, NULL, s->node_id, "metadata.log.dir");
  s->metadata_dir_lock = -1;
  if (!dir || !*dir) return KP_ERR_NONE;
  enum kp_err err = name_dir("metadata.log.dir", dir, s->metadata_dir, sizeof s->metadata_dir, err_text, err_n);
  for (int32_t i = 0; i < s->dirs_n; i++) { /* one of log.dirs: that is the first then */
    if (strcmp(s->metadata_dir, s->dirs[i].path) != 0) continue;
    put_first(s, i);
    s->metadata_dir[0] = '\0';
  }
  if (err != KP_ERR_NONE || !s->metadata_dir[0]) return err;
  return lock(s->metadata_dir, &s->metadata_dir_lock, err_text, err_n);
}

int32_t brk_data_dirs_split(const char *value, char ret[BRK_DIRS_MAX][1024]) {
  int32_t n = 0;
  for (const char *p = value; *p && n <= BRK_DIRS_MAX; p += *p == ',') {
    p += strspn(p, " ");
    size_t all = strcspn(p, ","), k = all;
    while (k > 0 && p[k - 1] == ' ') k--;
    if (k > 0 && n < BRK_DIRS_MAX) snprintf(ret[n], 1024, "%.*s", (int)k, p);
    n += k > 0;
    p += all;
  }
  return n;
}

static enum kp_err claim_dir(struct brk_server *s, const char *given, char *err_text, size_t err_n) {
  struct brk_dir *d = &s->dirs[s->dirs_n];
  enum kp_err err = name_dir("log.dirs", given, d->path, sizeof d->path, err_text, err_n);
  for (int32_t i = 0; i < s->dirs_n && err == KP_ERR_NONE; i++) {
    if (strcmp(s->dirs[i].path, d->path) != 0) continue;
    snprintf(err_text, err_n, "log.dirs names %s twice", d->path);
    return KP_ERR_INVALID_CONFIG;
  }
  if (err == KP_ERR_NONE) err = lock(d->path, &d->lock, err_text, err_n);
  s->dirs_n += err == KP_ERR_NONE;
  return err;
}

/* The others may be well. */
static void go_without(struct brk_server *s, const char *dir, const char *why) {
  struct brk_dead_dir *d = &s->dead[s->dead_n++];
  memcpy(d->path, dir, strlen(dir) + 1); /* both have room for one of log.dirs */
  snprintf(d->why, sizeof d->why, "%s", why);
}

/* Every one that can be had. The first has files of kask's that are about all, also where the metadata is elsewhere. */
static enum kp_err claim_dirs(struct brk_server *s, char names[][1024], int32_t n, char *err_text, size_t err_n) {
  const char *metadata = brk_broker_str(s->config, NULL, s->node_id, "metadata.log.dir");
  bool elsewhere = metadata && *metadata;
  for (int32_t i = 0; i < n; i++) {
    enum kp_err err = claim_dir(s, names[i], err_text, err_n);
    if (err == KP_ERR_NONE) continue;
    if (err != KP_ERR_KAFKA_STORAGE_ERROR || (i == 0 && elsewhere) || s->dead_n == n - 1 || brk_cluster(s)) return err;
    go_without(s, names[i], err_text);
  }
  return KP_ERR_NONE;
}

enum kp_err brk_data_dir_claim(struct brk_server *s, char *err_text, size_t err_n) {
  const char *dirs = brk_broker_str(s->config, NULL, s->node_id, "log.dirs");
  if (!dirs || !*dirs) dirs = brk_broker_str(s->config, NULL, s->node_id, "log.dir");
  char names[BRK_DIRS_MAX][1024];
  int32_t n = brk_data_dirs_split(dirs, names);
  enum kp_err err = n <= BRK_DIRS_MAX ? KP_ERR_NONE : KP_ERR_INVALID_CONFIG;
  if (err != KP_ERR_NONE) snprintf(err_text, err_n, "log.dirs names more than %d directories", BRK_DIRS_MAX);
  if (err == KP_ERR_NONE) err = claim_dirs(s, names, n, err_text, err_n);
  if (err == KP_ERR_NONE) err = claim_metadata_dir(s, err_text, err_n);
  if (err == KP_ERR_NONE) read_boot_id(s->boot_id);
  return err;
}

enum kp_err brk_data_dir_identify(struct brk_server *s, char *err_text, size_t err_n) {
  bool fresh = false;
  for (int32_t i = 1; i < s->dirs_n && !s->metadata_dir[0]; i++)
    if (!has_metadata(s, s->dirs[0].path) && has_metadata(s, s->dirs[i].path)) put_first(s, i);
  if (s->dead_n > 0 && !has_metadata(s, brk_metadata_root(s))) { /* it is there, or there is nothing yet */
    snprintf(err_text, err_n, "%s", s->dead[0].why);
    return KP_ERR_KAFKA_STORAGE_ERROR;
  }
  enum kp_err err = identify(s, &fresh, err_text, err_n);
  s->metadata_directory_id = s->dirs[0].id;
  if (err == KP_ERR_NONE && s->metadata_dir[0])
    err = identify_other(s, s->metadata_dir, &s->metadata_directory_id, &fresh, err_text, err_n);
  for (int32_t i = 1; i < s->dirs_n && err == KP_ERR_NONE; i++) {
    err = identify_more(s, &s->dirs[i], err_text, err_n);
    if (err != KP_ERR_IO || brk_cluster(s)) continue;
    go_without(s, s->dirs[i].path, "it cannot be read");
    s->dirs[i--] = s->dirs[--s->dirs_n]; /* its lock stays */
    err = KP_ERR_NONE;
  }
  for (int32_t i = 0; i < s->dead_n && err == KP_ERR_NONE; i++)
    brk_trace(BRK_ERROR, "disk_dead", "dir=%s why=\"%s\" what=\"its partitions are offline\"", s->dead[i].path,
              s->dead[i].why);
  return err;
}

enum kp_err brk_data_dir_enter(struct brk_server *s, const char *cluster_id) {
  struct log_dir_meta meta = s->meta;
  snprintf(meta.cluster_id, sizeof meta.cluster_id, "%s", cluster_id);
  enum kp_err err = KP_ERR_NONE;
  if (s->metadata_dir[0]) {
    kp_uuid_format(&s->metadata_directory_id, meta.directory_id);
    err = log_dir_meta_write(s->io, s->metadata_dir, &meta);
  }
  for (int32_t i = 1; i < s->dirs_n && err == KP_ERR_NONE; i++) {
    kp_uuid_format(&s->dirs[i].id, meta.directory_id);
    err = log_dir_meta_write(s->io, s->dirs[i].path, &meta);
  }
  memcpy(meta.directory_id, s->meta.directory_id, sizeof meta.directory_id);
  if (err == KP_ERR_NONE) err = log_dir_meta_write(s->io, s->dirs[0].path, &meta);
  if (err == KP_ERR_NONE) s->meta = meta;
  return err;
}

enum kp_err brk_data_dir_open(struct brk_server *s, char *err_text, size_t err_n) {
  enum kp_err err = brk_data_dir_identify(s, err_text, err_n);
  if (err == KP_ERR_NONE) err = take_clean_mark(s, err_text, err_n);
  if (err != KP_ERR_NONE) return err;
  s->untouched = s->was_clean;
  KP_FAIL("start.mark_taken");
  return KP_ERR_NONE;
}
