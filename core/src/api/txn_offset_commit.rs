//! TxnOffsetCommit: a transactional producer commits the offsets of the records that it consumed. The offsets take effect when
//! the transaction commits.

use super::View;
use super::questions::{Answers, Questions, only, to_named_group};
use super::questions::{topic_denial, unknown_first, withheld};
use crate::coordinator::group::Question;
use crate::coordinator::transaction;
use crate::protocol::ErrorCode;
use crate::protocol::Uuid;
use crate::protocol::messages::txn_offset_commit::{TxnOffsetCommitRequest, TxnOffsetCommitResponse, request, response};
use crate::security::ResourceType;

/// The first version whose clients try again after COORDINATOR_LOAD_IN_PROGRESS. Older ones could crash (KAFKA-7296).
const LOADING_FROM: i16 = 2;

/// Asks the coordinator of the group.
pub(crate) fn questions(view: &View<'_>, request: &TxnOffsetCommitRequest) -> Questions {
    let mut allowed = request.clone();
    allowed.topics.retain(|topic| topic_denial(view, &topic.name, Uuid::ZERO).is_none());
    let (log_id, question) = to_named_group(view, &request.group_id, Question::TxnOffsetCommit(allowed));
    // Kafka looks for the coordinator of the transaction first.
    let has_none = log_id == Err(ErrorCode::NotCoordinator) && view.cluster.topic(transaction::TOPIC).is_none();
    vec![(if has_none { Err(ErrorCode::CoordinatorNotAvailable) } else { log_id }, question)]
}

/// Checks the ACLs on the transactional id and the group. The broker does so before it adds anything to the transaction.
pub(crate) fn authorize(view: &View<'_>, request: &TxnOffsetCommitRequest) -> Result<(), ErrorCode> {
    view.require(ResourceType::TransactionalId, &request.transactional_id)?;
    view.require(ResourceType::Group, &request.group_id)
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, request: &TxnOffsetCommitRequest, answers: Answers) -> TxnOffsetCommitResponse {
    let mut topics = match only::<TxnOffsetCommitResponse>(answers) {
        Ok(response) => response.topics,
        Err(error) => return refuse(view.version, request, error),
    };
    unknown_first(view, &mut topics, |topic| topic.partitions.first().map(|one| one.error_code));
    let answered = topics.iter().map(|topic| (topic.name.clone(), Uuid::ZERO));
    let denied = withheld(view, &request.topics, |topic| (&topic.name, Uuid::ZERO), answered);
    let denied = denied.into_iter().map(|(topic, error_code)| refuse_topic(topic, error_code));
    TxnOffsetCommitResponse { throttle_time_ms: 0, topics: denied.chain(topics).collect() }
}

/// The response has no error code of its own: each partition gets the error.
pub(crate) fn refuse(version: i16, request: &TxnOffsetCommitRequest, error: ErrorCode) -> TxnOffsetCommitResponse {
    let is_too_new = error == ErrorCode::CoordinatorLoadInProgress && version < LOADING_FROM;
    let error_code = if is_too_new { ErrorCode::CoordinatorNotAvailable } else { error }.code();
    TxnOffsetCommitResponse {
        throttle_time_ms: 0,
        topics: request.topics.iter().map(|topic| refuse_topic(topic, error_code)).collect(),
    }
}

fn refuse_topic(topic: &request::Topics, error_code: i16) -> response::Topics {
    let partitions = topic.partitions.iter().map(|one| response::Partitions { partition_index: one.partition_index, error_code });
    response::Topics { name: topic.name.clone(), partitions: partitions.collect() }
}
