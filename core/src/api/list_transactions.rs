//! ListTransactions: the transactional ids whose coordinator is this broker. A client that wants all of them asks all brokers.
//!
//! The behaviour follows KIP-664, KIP-994, KIP-1152. Tests compare with the recorded answers of a real Kafka: the cases
//! `txn-list-*` in `tests/golden`.

use super::View;
use super::questions::{Answers, Question, Questions, expect_transaction, to_all};
use crate::coordinator::transaction::{self, Filter};
use crate::protocol::messages::list_transactions::{ListTransactionsRequest, ListTransactionsResponse, response};
use crate::security::{Operation, ResourceType};
use std::sync::Arc;

/// Asks each coordinator of this broker.
pub(crate) fn questions(view: &View<'_>, request: &ListTransactionsRequest) -> Questions {
    let Ok(filter) = Filter::new(request) else { return Vec::new() };
    let filter = Arc::new(filter);
    to_all(view, transaction::TOPIC, || Question::Transaction(transaction::Question::List(Arc::clone(&filter))))
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, request: &ListTransactionsRequest, answers: Answers) -> ListTransactionsResponse {
    let failed = |error_code| ListTransactionsResponse { error_code, ..ListTransactionsResponse::default() };
    let filter = match Filter::new(request) {
        Ok(filter) => filter,
        Err(error) => return failed(error.code()),
    };
    let mut transaction_states = Vec::new();
    for answer in answers {
        match answer.map(expect_transaction::<Vec<response::TransactionStates>>) {
            Ok(more) => transaction_states.extend(more),
            // An incomplete list would look complete.
            Err(error) => return failed(error.code()),
        }
    }
    transaction_states.retain(|state| view.may(Operation::Describe, ResourceType::TransactionalId, &state.transactional_id));
    let unknown_state_filters = filter.unknown_states;
    ListTransactionsResponse { unknown_state_filters, transaction_states, ..ListTransactionsResponse::default() }
}
