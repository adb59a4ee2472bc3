//! Heartbeat: a group member tells the coordinator that it is alive, and learns whether the group is rebalancing.

use super::View;
use super::questions::{Answers, Questions, of_member, only};
use crate::coordinator::group::Question;
use crate::protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};

/// Asks the coordinator of the group.
pub(crate) fn questions(view: &View<'_>, request: &HeartbeatRequest) -> Questions {
    of_member(view, &request.group_id, Question::Heartbeat(request.clone()))
}

/// Answers the client.
pub(crate) fn respond(_view: &View<'_>, _request: &HeartbeatRequest, answers: Answers) -> HeartbeatResponse {
    only(answers).unwrap_or_else(|error| HeartbeatResponse { error_code: error.code(), ..Default::default() })
}
