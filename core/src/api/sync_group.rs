//! SyncGroup: the group leader sends the assignments to the coordinator, and each member receives its own.

use super::View;
use super::questions::{Answers, Questions, of_member, only};
use crate::coordinator::group::Question;
use crate::protocol::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};

/// Asks the coordinator of the group.
pub(crate) fn questions(view: &View<'_>, request: &SyncGroupRequest) -> Questions {
    of_member(view, &request.group_id, Question::SyncGroup(request.clone()))
}

/// Answers the client.
pub(crate) fn respond(_view: &View<'_>, _request: &SyncGroupRequest, answers: Answers) -> SyncGroupResponse {
    only(answers).unwrap_or_else(|error| SyncGroupResponse { error_code: error.code(), ..Default::default() })
}
