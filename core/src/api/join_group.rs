//! JoinGroup: a member joins a group of the classic protocol, and waits for the others.
//!
//! Source: KIP-62, KIP-134, KIP-345, KIP-394. The rebalance logic is in `coordinator::group::classic`.

use super::View;
use super::questions::{Answers, Questions, of_member, only, without_coordinator};
use crate::coordinator::group::{Question, check_join, join_error};
use crate::protocol::ErrorCode;
use crate::protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse};

/// Asks the coordinator of the group.
pub(crate) fn questions(view: &View<'_>, request: &JoinGroupRequest) -> Questions {
    of_member(view, &request.group_id, Question::JoinGroup(request.clone()))
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, request: &JoinGroupRequest, answers: Answers) -> JoinGroupResponse {
    only(answers).unwrap_or_else(|error| {
        let invalid = (error == ErrorCode::NotCoordinator).then(|| check_join(&without_coordinator(view), request).err());
        let error = invalid.flatten().unwrap_or(error);
        let is_denied = error == ErrorCode::GroupAuthorizationFailed;
        join_error(error, if is_denied { Default::default() } else { request.member_id.clone() })
    })
}
