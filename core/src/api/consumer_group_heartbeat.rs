//! ConsumerGroupHeartbeat: a member joins, stays in or leaves a group, and learns its partitions (KIP-848).

use super::View;
use super::questions::{Answers, Questions, only, to_group};
use crate::coordinator::group::Question;
use crate::protocol::messages::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use crate::security::ResourceType;

/// Asks the coordinator of the group.
pub(crate) fn questions(view: &View<'_>, request: &ConsumerGroupHeartbeatRequest) -> Questions {
    let (log_id, question) = to_group(view, &request.group_id, Question::ConsumerGroupHeartbeat(request.clone()));
    let topics =
        || request.subscribed_topic_names.iter().flatten().try_for_each(|topic| view.require(ResourceType::Topic, topic));
    vec![(log_id.and_then(|log_id| topics().map(|()| log_id)), question)]
}

/// Answers the client.
pub(crate) fn respond(
    _view: &View<'_>,
    _request: &ConsumerGroupHeartbeatRequest,
    answers: Answers,
) -> ConsumerGroupHeartbeatResponse {
    only(answers).unwrap_or_else(|error| ConsumerGroupHeartbeatResponse { error_code: error.code(), ..Default::default() })
}
