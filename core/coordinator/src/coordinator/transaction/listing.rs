//! Lists and describes transactions, as `kafka-transactions` shows them.
//!
//! Source: KIP-664, KIP-994 (duration), KIP-1152 (pattern). Tests compare with the recorded answers of a real Kafka: the cases
//! `txn-list-*`, `txn-describe-*` in `tests/golden`.

use super::transactions::Transactions;
use super::{State, Transaction};
use crate::coordinator::pattern::Pattern;
use crate::protocol::messages::list_transactions::ListTransactionsRequest;
use crate::protocol::messages::{describe_transactions, list_transactions};
use crate::protocol::{ErrorCode, Text};
use crate::sorted::SortedSet;

/// States that Kafka knows and no client sees.
const INNER_STATES: [&str; 2] = ["Dead", "PrepareEpochFence"];

/// The filters of ListTransactions. A transactional id passes if it passes all of them.
#[derive(Debug)]
pub struct Filter {
    states: Vec<State>,
    /// Names of states that do not exist.
    pub unknown_states: Vec<Text>,
    producer_ids: SortedSet<i64>,
    /// Transactions that have lasted no longer than this are left out. A negative number is no filter.
    longer_than_ms: i64,
    pattern: Option<Pattern>,
    /// Whether there is a filter by state.
    has_states: bool,
}

impl Filter {
    /// The filters of a request.
    ///
    /// # Errors
    /// INVALID_REGULAR_EXPRESSION.
    pub fn new(request: &ListTransactionsRequest) -> Result<Filter, ErrorCode> {
        let pattern = request.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty());
        let pattern = pattern.map(Pattern::new).transpose().map_err(|_| ErrorCode::InvalidRegularExpression)?;
        let is_known = |name: &&Text| State::ALL.iter().any(|state| **name == *state.name()) || INNER_STATES.contains(&&***name);
        Ok(Filter {
            states: State::ALL
                .into_iter()
                .filter(|state| request.state_filters.iter().any(|name| *name == *state.name()))
                .collect(),
            unknown_states: request.state_filters.iter().filter(|name| !is_known(name)).cloned().collect(),
            producer_ids: request.producer_id_filters.iter().copied().collect(),
            longer_than_ms: request.duration_filter,
            pattern,
            has_states: !request.state_filters.is_empty(),
        })
    }

    fn passes(&self, id: &str, transaction: &Transaction, now_ms: i64) -> bool {
        (!self.has_states || self.states.contains(&transaction.state))
            && (self.producer_ids.is_empty() || self.producer_ids.contains(&transaction.producer.id))
            && (self.longer_than_ms < 0 || now_ms.saturating_sub(transaction.started_ms) > self.longer_than_ms)
            && self.pattern.as_ref().is_none_or(|pattern| pattern.matches(id))
    }
}

/// All transactional ids that pass the filter.
pub fn list(transactions: &Transactions, filter: &Filter, now_ms: i64) -> Vec<list_transactions::response::TransactionStates> {
    let passing = transactions.iter().filter(|(id, transaction)| filter.passes(id, transaction, now_ms));
    let entry = |(id, transaction): (&Text, &Transaction)| list_transactions::response::TransactionStates {
        transactional_id: id.clone(),
        producer_id: transaction.producer.id,
        transaction_state: transaction.state.name().into(),
    };
    passing.map(entry).collect()
}

/// One transactional id.
pub fn describe(id: Text, transaction: &Transaction) -> describe_transactions::response::TransactionStates {
    let mut topics: Vec<describe_transactions::response::Topics> = Vec::new();
    for (topic, number) in transaction.partitions.keys() {
        match topics.last_mut().filter(|last| last.topic == *topic) {
            Some(last) => last.partitions.push(*number),
            None => topics.push(describe_transactions::response::Topics { topic: topic.clone(), partitions: vec![*number] }),
        }
    }
    describe_transactions::response::TransactionStates {
        error_code: 0,
        transactional_id: id,
        transaction_state: transaction.state.name().into(),
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_start_time_ms: transaction.started_ms,
        producer_id: transaction.producer.id,
        producer_epoch: transaction.producer.epoch,
        topics,
    }
}
