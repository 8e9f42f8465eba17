/* States of share partitions begin and end in three steps (GroupCoordinatorService.persisterInitialize,
 * deleteShareGroupOffsetsState): the group's records say what is going to happen, the share coordinator does it, the
 * group's records say that it is done. The group may have another coordinator by then. */
#include <stdlib.h>

#include "broker/image.h"
#include "broker/share_group.h"
#include "broker/share_state.h"

struct job {
  struct brk_coord_send send;
  struct brk_shard *sh;
  struct kp_str group; /* owned */
  bool ends;           /* else begins */
  struct brk_tps tps;
  kp_offset *starts; /* as tps, or NULL */
  int32_t epoch;
  enum kp_err err;
  void (*done)(void *arg, enum kp_err err);
  void *arg;
};

/* ---- sets ---- */

static void add_all(struct brk_tps *s, const struct brk_tps *more) {
  for (int32_t i = 0; i < more->n; i++) brk_tps_add(s, &more->p[i].topic, more->p[i].partition, 0);
}

static void remove_all(struct brk_tps *s, const struct brk_tps *gone) {
  int32_t n = 0;
  for (int32_t i = 0; i < s->n; i++)
    if (!brk_tps_find(gone, &s->p[i].topic, s->p[i].partition)) s->p[n++] = s->p[i];
  s->n = n;
}

static void remove_topic(struct brk_tps *s, const struct kp_uuid *topic) {
  int32_t n = 0;
  for (int32_t i = 0; i < s->n; i++)
    if (!kp_uuid_eq(&s->p[i].topic, topic)) s->p[n++] = s->p[i];
  s->n = n;
}

void brk_share_missing(const struct brk_share_group *g, const struct brk_coordinator *c, int32_t n,
                       const struct kp_str *names, struct brk_tps *ret) {
  const struct brk_shard *sh = c->env->sh;
  const struct brk_server *s = sh->server;
  int64_t again_ms = brk_broker_int(s->config, sh->image, s->node_id, "group.share.initialize.retry.interval.ms");
  bool lately = g && sh->mono_ms - g->states_ms < again_ms;
  for (int32_t i = 0; i < n; i++) {
    const struct brk_topic *t = brk_image_topic(sh->image, names[i]);
    for (int32_t p = 0; t && p < t->partitions_n; p++)
      if (!g ||
          (!brk_tps_find(&g->states.begun, &t->id, p) && !(lately && brk_tps_find(&g->states.beginning, &t->id, p))))
        brk_tps_add(ret, &t->id, p, 0);
  }
}

/* ---- steps ---- */

static void finish(struct job *j) {
  if (j->done) j->done(j->arg, j->err);
  brk_str_free(&j->group);
  brk_tps_free(&j->tps);
  free(j->starts);
  free(j);
}

static void conclude_written(struct brk_coord_write *w, enum kp_err err) {
  struct job *j = w->arg;
  if (err) w->c->ops->reload(w->c);
  if (!j->err) j->err = err;
  brk_coord_reply(w->c->sh, &j->send);
}

static void conclude(struct brk_coord_send *send, void *state) {
  struct job *j = KP_CONTAINER(send, struct job, send);
  struct brk_coordinator *c = state;
  bool other;
  struct brk_share_group *g = brk_share_group_find(c, j->group, &other);
  if (!g) {
    if (!j->err) j->err = KP_ERR_GROUP_ID_NOT_FOUND;
    brk_coord_reply(c->env->sh, send);
    return;
  }
  struct brk_share_states now = {0};
  brk_share_states_copy(&now, &g->states);
  if (!j->ends) remove_all(&now.beginning, &j->tps);
  if (!j->ends && !j->err) add_all(&now.begun, &j->tps);
  if (j->ends && !j->err) remove_topic(&now.ending, &j->tps.p[0].topic);
  struct brk_coord_write *w = brk_group_write_new(c);
  brk_share_put_states(g, w, &now);
  brk_share_states_free(&now);
  w->arg = j;
  w->done = conclude_written;
  brk_coord_write_submit(w);
}

static void conclude_fail(struct brk_coord_send *send, enum kp_err err) {
  struct job *j = KP_CONTAINER(send, struct job, send);
  if (!j->err) j->err = err;
}

static void concluded(struct brk_coord_send *send) {
  finish(KP_CONTAINER(send, struct job, send));
}

static void asked(struct brk_shard *from, struct brk_share_many *m) {
  struct job *j = m->arg;
  j->err = m->err;
  j->send = (struct brk_coord_send){.run = conclude, .fail = conclude_fail, .done = concluded};
  brk_coord_send(from, BRK_COORD_GROUPS, j->group, &j->send);
}

static void announced(struct brk_coord_write *w, enum kp_err err) {
  struct job *j = w->arg;
  if (err) {
    w->c->ops->reload(w->c);
    j->err = err;
    finish(j);
    return;
  }
  brk_share_ask_many(j->sh,
                     j->ends     ? BRK_SHARE_DELETE
                     : j->starts ? BRK_SHARE_INITIALIZE
                                 : BRK_SHARE_BEGIN,
                     j->group, &j->tps, j->epoch, j->starts, asked, j);
}

static void announce(struct brk_share_group *g, struct job *j, const struct brk_share_states *now) {
  struct brk_coordinator *c = g->m.group->c;
  struct brk_coord_write *w = brk_group_write_new(c);
  j->sh = c->env->sh;
  j->group = brk_str_dup(g->m.group->id);
  j->epoch = g->m.epoch;
  brk_share_put_states(g, w, now);
  w->arg = j;
  w->done = announced;
  brk_coord_write_submit(w);
}

/* ---- begin and end ---- */

void brk_share_begin(struct brk_coordinator *c, struct kp_str group_id, const struct brk_tps *tps,
                     const kp_offset *starts, void (*done)(void *arg, enum kp_err err), void *arg) {
  struct brk_modern *m = brk_modern_find_or_make(c, group_id, &brk_share_group_kind);
  if (!m || tps->n == 0) {
    if (done) done(arg, m ? KP_ERR_NONE : KP_ERR_GROUP_ID_NOT_FOUND);
    return;
  }
  struct brk_share_group *g = brk_share_group_of(m);
  struct job *j = brk_alloc(sizeof *j);
  j->done = done;
  j->arg = arg;
  brk_tps_copy(&j->tps, tps);
  if (starts) {
    j->starts = brk_alloc((size_t)tps->n * sizeof *j->starts);
    memcpy(j->starts, starts, (size_t)tps->n * sizeof *j->starts);
  }
  struct brk_share_states now = {0};
  brk_share_states_copy(&now, &g->states);
  add_all(&now.beginning, tps);
  for (int32_t i = 0; i < tps->n; i++) remove_topic(&now.ending, &tps->p[i].topic);
  announce(g, j, &now);
  brk_share_states_free(&now);
}

enum kp_err brk_share_end(struct brk_share_group *g, const struct brk_topic *t,
                          void (*done)(void *arg, enum kp_err err), void *arg) {
  struct job *j = brk_alloc(sizeof *j);
  bool retried = brk_tps_find(&g->states.ending, &t->id, 0) != NULL;
  j->ends = true;
  j->done = done;
  j->arg = arg;
  for (int32_t p = 0; p < t->partitions_n; p++)
    if (retried || brk_tps_find(&g->states.begun, &t->id, p)) brk_tps_add(&j->tps, &t->id, p, 0);
  if (j->tps.n == 0) {
    free(j);
    return KP_ERR_NOT_FOUND;
  }
  struct brk_share_states now = {0};
  brk_share_states_copy(&now, &g->states);
  remove_topic(&now.begun, &t->id);
  brk_tps_add(&now.ending, &t->id, 0, 0);
  announce(g, j, &now);
  brk_share_states_free(&now);
  return KP_ERR_NONE;
}

void brk_share_topic_deleted(struct brk_modern *m, const struct brk_topic *t) {
  struct brk_share_group *g = brk_share_group_of(m);
  struct brk_share_states now = {0};
  brk_share_states_copy(&now, &g->states);
  remove_topic(&now.beginning, &t->id);
  remove_topic(&now.begun, &t->id);
  remove_topic(&now.ending, &t->id);
  bool any = now.beginning.n != g->states.beginning.n || now.begun.n != g->states.begun.n ||
             now.ending.n != g->states.ending.n;
  if (any) { /* the share coordinator sees to its own records */
    struct brk_coord_write *w = brk_group_write_new(g->m.group->c);
    brk_share_put_states(g, w, &now);
    brk_modern_submit(w);
  }
  brk_share_states_free(&now);
}
