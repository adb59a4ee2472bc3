//! DescribeTransactions: state, producer and partitions of transactional ids.
//!
//! The behaviour follows KIP-664. Tests compare with the recorded answers of a real Kafka: the cases `txn-describe-*` in
//! `tests/golden`.

use super::View;
use super::questions::{Answers, Questions, expect_transaction, for_each, refuse_repeated, to_transaction, with_answers};
use crate::coordinator::transaction::Question;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_transactions::{DescribeTransactionsRequest, DescribeTransactionsResponse, response};
use crate::security::{Operation, ResourceType};

/// Asks the coordinator of each transactional id.
pub(crate) fn questions(view: &View<'_>, request: &DescribeTransactionsRequest) -> Questions {
    let questions = for_each(&request.transactional_ids, |id| to_transaction(view, id, Question::Describe(id.clone())));
    refuse_repeated(questions, &request.transactional_ids)
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, request: &DescribeTransactionsRequest, answers: Answers) -> DescribeTransactionsResponse {
    let states = with_answers(&request.transactional_ids, answers).map(|(id, answer)| {
        let refuse = |error: ErrorCode| response::TransactionStates {
            error_code: error.code(),
            transactional_id: id.clone(),
            ..response::TransactionStates::default()
        };
        let mut state = answer.map_or_else(refuse, expect_transaction);
        state.topics.retain(|topic| view.may(Operation::Describe, ResourceType::Topic, &topic.topic));
        state
    });
    DescribeTransactionsResponse { throttle_time_ms: 0, transaction_states: states.collect() }
}
