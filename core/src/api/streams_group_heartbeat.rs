//! StreamsGroupHeartbeat: a thread of a Streams application joins, stays in or leaves its group, and learns its tasks (KIP-1071).
//!
//! `broker/streams_topics.rs` creates the internal topics that the coordinator finds missing.

use super::View;
use super::questions::{Answers, Questions, only, require_protocol, require_topics, to_group};
use crate::coordinator::group::{Question, StreamsAnswer, refuse_streams_heartbeat};
use crate::limits::TOPOLOGY_TOPICS_MAX;
use crate::protocol::ErrorCode;
use crate::protocol::messages::streams_group_heartbeat::{Request, Response};

/// The names of all topics of a subtopology, in either API of streams groups.
macro_rules! topics_of {
    ($subtopology:expr) => {
        ($subtopology.source_topics.iter().chain(&$subtopology.repartition_sink_topics))
            .chain($subtopology.repartition_source_topics.iter().map(|topic| &topic.name))
            .chain($subtopology.state_changelog_topics.iter().map(|topic| &topic.name))
    };
}
pub(super) use topics_of;

/// Asks the coordinator of the group.
pub(crate) fn questions(view: &View<'_>, request: &Request) -> Questions {
    let (log_id, question) = to_group(view, &request.group_id, Question::StreamsGroupHeartbeat(Box::new(request.clone())));
    let topics = request.topology.iter().flat_map(|topology| &topology.subtopologies).flat_map(|one| topics_of!(one));
    // The coordinator refuses a topology with more topics.
    vec![(require_protocol(view, "streams").and(require_topics(view, log_id, topics.take(TOPOLOGY_TOPICS_MAX))), question)]
}

/// Answers the client.
pub(crate) fn respond(_view: &View<'_>, request: &Request, answers: Answers) -> Response {
    only(answers).map(|answer: Box<StreamsAnswer>| answer.response).unwrap_or_else(|error| {
        let invalid = (error == ErrorCode::NotCoordinator).then(|| refuse_streams_heartbeat(request));
        invalid.flatten().unwrap_or_else(|| Response { error_code: error.code(), ..Response::default() })
    })
}

#[cfg(test)]
#[path = "streams_group_heartbeat_tests.rs"]
mod tests;
