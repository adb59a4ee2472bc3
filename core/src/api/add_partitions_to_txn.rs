//! AddPartitionsToTxn: adds partitions to a transaction, before its producer writes to them.
//!
//! Up to version 3 of AddPartitionsToTxn, a producer sends the request for its own transaction. From version 4 on, partition
//! leaders send it for several transactions at once (KIP-890). They add the partitions, or only check that the producer has added
//! them (`verify_only`).
//!
//! Source: Kafka `KafkaApis.handleAddPartitionsToTxnRequest`. Tests compare with the recorded answers of a real Kafka: the cases
//! `txn-add-*`, `txn-batch-*` in `tests/golden`.

use super::View;
use super::questions::{
    Answer, Answers, Questions, expect_transaction, fenced, for_each, only_transaction, to_transaction, with_answers,
};
use crate::controller::is_internal_topic;
use crate::coordinator::transaction::{NamedPartition, Producer, Question, TransactionVersion};
use crate::limits::TRANSACTION_PARTITIONS_MAX;
use crate::protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, request, response,
};
use crate::protocol::{ErrorCode, Text};
use crate::security::{CLUSTER_NAME, Operation, ResourceType};

/// The first version with several transactions.
const TRANSACTIONS_FROM: i16 = 4;
/// The first version with PRODUCER_FENCED.
const FENCED_FROM: i16 = 2;

/// Asks the coordinator of each transactional id.
pub(crate) fn questions(view: &View<'_>, request: &AddPartitionsToTxnRequest) -> Questions {
    if view.version < TRANSACTIONS_FROM {
        let producer = Producer { id: request.v3_and_below_producer_id, epoch: request.v3_and_below_producer_epoch };
        let topics = &request.v3_and_below_topics;
        let count: usize = topics.iter().map(|topic| topic.partitions.len()).sum();
        let partitions = partitions_of(topics.iter().map(|topic| (&topic.name, &topic.partitions)), count);
        let transactional_id = request.v3_and_below_transactional_id.clone();
        let question = Question::AddPartitions { transactional_id, producer, partitions, version: TransactionVersion::V0 };
        let (log_id, question) = to_transaction(view, &request.v3_and_below_transactional_id, question);
        let allowed = view.require(ResourceType::TransactionalId, &request.v3_and_below_transactional_id);
        let log_id = allowed.and_then(|()| topics.iter().try_for_each(|topic| may_add(view, &topic.name))).and(log_id);
        return vec![(if count > TRANSACTION_PARTITIONS_MAX { Err(ErrorCode::PolicyViolation) } else { log_id }, question)];
    }
    if let Err(error) = view.allow(Operation::ClusterAction, ResourceType::Cluster, CLUSTER_NAME) {
        return vec![(Err(error), super::questions::Question::ProducerId)];
    }
    let mut all = 0;
    for_each(&request.transactions, |asked: &request::Transactions| {
        let count: usize = asked.topics.iter().map(|topic| topic.partitions.len()).sum();
        all += count;
        let is_too_much = all > TRANSACTION_PARTITIONS_MAX;
        let partitions = partitions_of(asked.topics.iter().map(|topic| (&topic.name, &topic.partitions)), all);
        let producer = Producer { id: asked.producer_id, epoch: asked.producer_epoch };
        let transactional_id = asked.transactional_id.clone();
        let question = if asked.verify_only {
            Question::Verify { transactional_id, producer, partitions }
        } else {
            Question::AddPartitions { transactional_id, producer, partitions, version: TransactionVersion::V2 }
        };
        let (log_id, question) = to_transaction(view, &asked.transactional_id, question);
        let refused = if count == all { ErrorCode::PolicyViolation } else { ErrorCode::CoordinatorLoadInProgress };
        (if is_too_much { Err(refused) } else { log_id }, question)
    })
}

/// With an authorizer, no client adds an internal topic by name.
fn may_add(view: &View<'_>, topic: &str) -> Result<(), ErrorCode> {
    if view.has_authorizer() && is_internal_topic(topic) {
        return Err(ErrorCode::TopicAuthorizationFailed);
    }
    view.require(ResourceType::Topic, topic)
}

/// The partitions of a transaction; empty if there are too many, because the request is refused then.
fn partitions_of<'a>(topics: impl Iterator<Item = (&'a Text, &'a Vec<i32>)>, count: usize) -> Vec<NamedPartition> {
    if count > TRANSACTION_PARTITIONS_MAX {
        return Vec::new();
    }
    topics.flat_map(|(name, partitions)| partitions.iter().map(|number| (name.clone(), *number))).collect()
}

/// Answers the client, or the leader of a partition.
pub(crate) fn respond(view: &View<'_>, request: &AddPartitionsToTxnRequest, answers: Answers) -> AddPartitionsToTxnResponse {
    if view.version < TRANSACTIONS_FROM {
        let answer = only_transaction(answers);
        let is_denied = answer == Err(ErrorCode::TopicAuthorizationFailed);
        let mut codes = codes(view, answer);
        // One denied topic fails all.
        let beside_denied = |topic: &str, number: i32| {
            let found = may_add(view, topic).and_then(|()| view.log_of(super::TopicKey::Name(topic), number));
            found.err().unwrap_or(ErrorCode::OperationNotAttempted).code()
        };
        let topics = request.v3_and_below_topics.iter().map(|topic| response::ResultsByTopicV3AndBelow {
            name: topic.name.clone(),
            results_by_partition: topic
                .partitions
                .iter()
                .map(|number| response::ResultsByTopicV3AndBelowResultsByPartition {
                    partition_index: *number,
                    partition_error_code: if is_denied { beside_denied(&topic.name, *number) } else { codes() },
                })
                .collect(),
        });
        return AddPartitionsToTxnResponse {
            results_by_topic_v3_and_below: topics.collect(),
            ..AddPartitionsToTxnResponse::default()
        };
    }
    if let [Err(error @ ErrorCode::ClusterAuthorizationFailed)] = answers.as_slice() {
        return AddPartitionsToTxnResponse { error_code: error.code(), ..AddPartitionsToTxnResponse::default() };
    }
    let transactions = with_answers(&request.transactions, answers).map(|(asked, answer)| {
        let mut codes = codes(view, answer.map(|answer: Answer| expect_transaction(answer)));
        let topics = asked.topics.iter().map(|topic| response::TopicResults {
            name: topic.name.clone(),
            results_by_partition: topic
                .partitions
                .iter()
                .map(|number| response::ResultsByPartition { partition_index: *number, partition_error_code: codes() })
                .collect(),
        });
        response::ResultsByTransaction { transactional_id: asked.transactional_id.clone(), topic_results: topics.collect() }
    });
    AddPartitionsToTxnResponse { results_by_transaction: transactions.collect(), ..AddPartitionsToTxnResponse::default() }
}

/// The error code of one partition after the other. An error of the transaction is that of each partition.
fn codes(view: &View<'_>, answer: Result<Vec<ErrorCode>, ErrorCode>) -> impl FnMut() -> i16 {
    let (errors, of_all) = match answer {
        Ok(errors) => (errors, ErrorCode::None),
        Err(error) => (Vec::new(), fenced(view, error, FENCED_FROM)),
    };
    let mut errors = errors.into_iter();
    move || errors.next().unwrap_or(of_all).code()
}
