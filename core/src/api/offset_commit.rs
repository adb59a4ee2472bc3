//! OffsetCommit: a consumer commits its positions. The answer comes when the commit is replicated.

use super::questions::{Answers, Questions, only, to_group};
use super::questions::{topic_denial, unknown_first, withheld};
use super::{TopicKey, View};
use crate::coordinator::group::Question;
use crate::protocol::ErrorCode;
use crate::protocol::messages::offset_commit::{OffsetCommitRequest, OffsetCommitResponse, request, response};

/// Asks the coordinator of the group.
pub(crate) fn questions(view: &View<'_>, request: &OffsetCommitRequest) -> Questions {
    let mut allowed = request.clone();
    allowed.topics.retain(|topic| topic_denial(view, &topic.name, topic.topic_id).is_none());
    vec![to_group(view, &request.group_id, Question::OffsetCommit(allowed))]
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, request: &OffsetCommitRequest, answers: Answers) -> OffsetCommitResponse {
    let topics = match only::<OffsetCommitResponse>(answers) {
        Ok(OffsetCommitResponse { mut topics, .. }) => {
            unknown_first(view, &mut topics, |topic| topic.partitions.first().map(|one| one.error_code));
            let answered = topics.iter().map(|topic| (topic.name.clone(), topic.topic_id));
            let denied = withheld(view, &request.topics, |topic| (&topic.name, topic.topic_id), answered);
            denied.into_iter().map(|(topic, error_code)| refuse(topic, error_code)).chain(topics).collect()
        }
        Err(ErrorCode::NotCoordinator) => request.topics.iter().map(|topic| refuse_elsewhere(view, topic)).collect(),
        // The response has no error code of its own: each partition gets the error.
        Err(error) => request.topics.iter().map(|topic| refuse(topic, error.code())).collect(),
    };
    OffsetCommitResponse { throttle_time_ms: 0, topics }
}

/// A broker that is not the coordinator still names the partitions that don't exist.
fn refuse_elsewhere(view: &View<'_>, topic: &request::Topics) -> response::Topics {
    let found =
        view.topic(if topic.topic_id.is_zero() { TopicKey::Name(&topic.name) } else { TopicKey::Id(topic.topic_id.into()) });
    let mut answer = refuse(topic, found.err().unwrap_or(ErrorCode::NotCoordinator).code());
    for one in &mut answer.partitions {
        if found.is_ok_and(|topic| topic.partition(one.partition_index).is_none()) {
            one.error_code = ErrorCode::UnknownTopicOrPartition.code();
        }
    }
    answer
}

fn refuse(topic: &request::Topics, error_code: i16) -> response::Topics {
    let partitions = topic.partitions.iter().map(|one| response::Partitions { partition_index: one.partition_index, error_code });
    response::Topics { topic_id: topic.topic_id, name: topic.name.clone(), partitions: partitions.collect() }
}
