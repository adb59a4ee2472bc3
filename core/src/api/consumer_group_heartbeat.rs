//! ConsumerGroupHeartbeat: a member joins, stays in or leaves a group, and learns its partitions (KIP-848).

use super::View;
use super::questions::{Answers, Questions, only, require_consumer_protocol, to_group, without_coordinator};
use crate::coordinator::group::{Question, refuse_heartbeat};
use crate::protocol::ErrorCode;
use crate::protocol::messages::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use crate::security::ResourceType;

/// Asks the coordinator of the group.
pub(crate) fn questions(view: &View<'_>, request: &ConsumerGroupHeartbeatRequest) -> Questions {
    let (log_id, question) = to_group(view, &request.group_id, Question::ConsumerGroupHeartbeat(request.clone()));
    let topics =
        || request.subscribed_topic_names.iter().flatten().try_for_each(|topic| view.require(ResourceType::Topic, topic));
    vec![(require_consumer_protocol(view).and(log_id).and_then(|log_id| topics().map(|()| log_id)), question)]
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
