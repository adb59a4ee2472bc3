//! ShareGroupHeartbeat: a share consumer joins, stays in or leaves its group, and learns its partitions (KIP-932).

use super::View;
use super::questions::{Answers, Questions, only, require_topics, to_group};
use crate::coordinator::group::{Question, refuse_share_heartbeat};
use crate::protocol::ErrorCode;
use crate::protocol::messages::share_group_heartbeat::{Request, Response};

/// Kafka takes no member id that is longer than the text of a UUID.
const MEMBER_ID_BYTES: usize = 36;

/// Asks the coordinator of the group.
pub(crate) fn questions(view: &View<'_>, request: &Request) -> Questions {
    let (log_id, question) = to_group(view, &request.group_id, Question::ShareGroupHeartbeat(request.clone()));
    let has_id = (1..=MEMBER_ID_BYTES).contains(&request.member_id.len());
    let log_id =
        if has_id || log_id == Err(ErrorCode::GroupAuthorizationFailed) { log_id } else { Err(ErrorCode::InvalidRequest) };
    vec![(require_topics(view, log_id, request.subscribed_topic_names.iter().flatten()), question)]
}

/// Answers the client.
pub(crate) fn respond(_view: &View<'_>, request: &Request, answers: Answers) -> Response {
    only(answers).unwrap_or_else(|error| {
        let invalid = (error == ErrorCode::NotCoordinator).then(|| refuse_share_heartbeat(request));
        invalid.flatten().unwrap_or_else(|| Response { error_code: error.code(), ..Response::default() })
    })
}
