//! ConsumerGroupHeartbeat: a member joins, stays in or leaves a group, and learns its partitions (KIP-848).

use super::View;
use super::questions::{Answers, Questions, only, require_protocol, require_topics, to_group, without_coordinator};
use crate::coordinator::group::{Question, refuse_heartbeat};
use crate::protocol::ErrorCode;
use crate::protocol::messages::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};

/// Asks the coordinator of the group.
pub(crate) fn questions(view: &View<'_>, request: &ConsumerGroupHeartbeatRequest) -> Questions {
    let (log_id, question) = to_group(view, &request.group_id, Question::ConsumerGroupHeartbeat(request.clone()));
    let topics = request.subscribed_topic_names.iter().flatten();
    vec![(require_topics(view, require_protocol(view, "consumer").and(log_id), topics), question)]
}

/// Answers the client.
pub(crate) fn respond(
    view: &View<'_>,
    request: &ConsumerGroupHeartbeatRequest,
    answers: Answers,
) -> ConsumerGroupHeartbeatResponse {
    only(answers).unwrap_or_else(|error| {
        let invalid =
            (error == ErrorCode::NotCoordinator).then(|| refuse_heartbeat(request, view.version, &without_coordinator(view)));
        invalid.flatten().unwrap_or_else(|| ConsumerGroupHeartbeatResponse { error_code: error.code(), ..Default::default() })
    })
}
