/* ShareGroupHeartbeat 1 and ShareGroupDescribe 1: checked here, served by the group's coordinator. */
#include "broker/share_group.h"
#include "broker/handler/group_each.h"
#include "broker/handler/shares.h"
#include "broker/share_session.h"
#include "kproto/gen/share_group_describe.h"
#include "kproto/gen/share_group_heartbeat.h"

/* ---- ShareGroupHeartbeat ---- */

static void heartbeat_fail(struct brk_req *req, enum kp_err err) {
  struct kp_share_group_heartbeat_response *out = req->out;
  out->error_code = kp_err_wire(err);
}

static bool is_blank(struct kp_str s) {
  for (int32_t i = 0; i < s.n; i++)
    if ((uint8_t)s.p[i] > ' ') return false;
  return s.n >= 0;
}

/* GroupCoordinatorService.throwIfShareGroupHeartbeatRequestIsInvalid. NULL: nothing is wrong. */
static const char *heartbeat_wrong(const struct kp_share_group_heartbeat_request *in) {
  if (is_blank(in->member_id)) return "MemberId can't be empty.";
  if (is_blank(in->group_id)) return "GroupId can't be empty.";
  if (is_blank(in->rack_id)) return "RackId can't be empty.";
  if (in->member_epoch < BRK_EPOCH_LEAVE) return "MemberEpoch is invalid.";
  if (in->member_epoch == 0 && in->subscribed_topic_names_n <= 0)
    return "SubscribedTopicNames must be set in first request.";
  return NULL;
}

void brk_handle_share_group_heartbeat(struct brk_req *req) {
  const struct kp_share_group_heartbeat_request *in = req->in;
  struct kp_share_group_heartbeat_response *out = req->out;
  bool nobody =
      in->member_id.n <= 0 || in->member_id.n > BRK_SHARE_MEMBER_MAX; /* KafkaApis.isMemberIdValid: no words */
  const char *wrong = nobody ? NULL : heartbeat_wrong(in);
  if (nobody || wrong) {
    out->error_code = kp_err_wire(KP_ERR_INVALID_REQUEST);
    out->error_message = kp_str_of(wrong);
    brk_req_done(req);
    return;
  }
  brk_group_send(req, in->group_id, brk_share_group_heartbeat, heartbeat_fail);
}

/* ---- ShareGroupDescribe ---- */

static void describe(struct brk_shard *at, struct brk_coordinator *c, struct brk_req *req, int32_t i, enum kp_err err) {
  (void)at;
  const struct kp_share_group_describe_request *in = req->in;
  struct kp_share_group_describe_response *out = req->out;
  out->groups[i].group_id = in->group_ids[i];
  if (err)
    out->groups[i].error_code = kp_err_wire(err);
  else
    brk_share_group_describe(c, in->group_ids[i], &req->arena, &out->groups[i]);
  if (in->include_authorized_operations && !out->groups[i].error_code)
    out->groups[i].authorized_operations = BRK_GROUP_OPERATIONS;
}

void brk_handle_share_group_describe(struct brk_req *req) {
  const struct kp_share_group_describe_request *in = req->in;
  struct kp_share_group_describe_response *out = req->out;
  out->groups = KP_NEW(&req->arena, kp_share_group_describe_response_described_group, in->group_ids_n);
  out->groups_n = in->group_ids_n;
  brk_group_each(req, in->group_ids_n, in->group_ids, out->groups, describe);
}
