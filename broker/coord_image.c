/* A coordinator's partition and the metadata log are two raft groups: who takes over may read of topics in the one that
 * it has not heard of from the other. Before it takes a topic for deleted it asks the active controller for its own
 * topic: that answer is confirmed by a majority, and comes with an image that is as new. */
#include <stdlib.h>

#include "broker/controller.h"
#include "broker/coord.h"
#include "broker/group_map.h"
#include "kproto/mutant.h"

enum { AGAIN_MS = 100 };

struct brk_coord_catch_up {
  struct brk_coord *c; /* NULL: it is gone, and the answer frees this */
  struct brk_timer timer;
  struct brk_autocreate ask;
};

static void answered(struct brk_autocreate *a, enum kp_err err) {
  struct brk_coord_catch_up *u = a->arg;
  struct brk_coord *c = u->c;
  if (c && (err != KP_ERR_NONE || brk_image_offset(c->sh->image) < a->wait.offset)) {
    brk_timer_set(c->sh, &u->timer, c->sh->mono_ms + AGAIN_MS);
    return;
  }
  free(u);
  if (!c) return;
  c->catch_up = NULL;
  c->may_lag = false;
  if (c->kind->caught_up) c->kind->caught_up(c->state);
}

static void ask(struct brk_shard *sh, struct brk_timer *t) {
  struct brk_coord_catch_up *u = KP_CONTAINER(t, struct brk_coord_catch_up, timer);
  u->ask = (struct brk_autocreate){.name = u->c->kind->topic, .done = answered, .arg = u};
  brk_controller_autocreate(sh, &u->ask);
}

bool brk_coord_unknown_is_deleted(struct brk_coord *c) {
  if (!c->may_lag || KP_MUTANT(68)) return true;
  if (c->catch_up) return false;
  c->catch_up = brk_alloc(sizeof *c->catch_up);
  *c->catch_up = (struct brk_coord_catch_up){.c = c, .timer.fire = ask};
  brk_timer_set(c->sh, &c->catch_up->timer, c->sh->mono_ms);
  return false;
}

void brk_coord_catch_up_end(struct brk_coord *c) {
  struct brk_coord_catch_up *u = c->catch_up;
  if (!u) return;
  c->catch_up = NULL;
  u->c = NULL;
  if (!u->timer.slot) return;
  brk_timer_cancel(c->sh, &u->timer);
  free(u);
}
