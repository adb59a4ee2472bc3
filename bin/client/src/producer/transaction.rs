//! [`Transaction`]: a producer's side of transactions. Consumers with `read_committed` see all records of a transaction, or none.
//!
//! Brokers of Kafka 4.0 and later speak version 2 of the transaction protocol (KIP-890). They add a partition to the transaction
//! when they get its first record, and each commit or abort gives the producer a new epoch. For older brokers, the producer adds
//! the partitions itself.
//!
//! A program that ends without a commit leaves its transaction open. The coordinator aborts it when a producer with the same
//! transactional id starts, or when the transaction times out.

use crate::{Client, Failure, Target};
use ottla_core::protocol::messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, request::V3AndBelowTopics};
use ottla_core::protocol::messages::end_txn::EndTxnRequest;
use ottla_core::protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_core::protocol::{ApiKey, Text};
use std::collections::BTreeSet;

/// The first version of `EndTxn` whose answer has a new epoch.
const NEW_EPOCH_FROM: i16 = 5;

/// A producer with a transactional id, and its transaction.
pub struct Transaction {
    id: Text,
    producer_id: i64,
    epoch: i16,
    /// The broker that coordinates the transaction, until a request to it fails.
    coordinator: Option<i32>,
    /// Whether brokers add the partitions.
    is_added_by_brokers: bool,
    /// The partitions of the open transaction.
    partitions: BTreeSet<i32>,
}

impl Transaction {
    /// Fences earlier producers with this id, and ends the transaction that they left.
    pub fn start(client: &mut Client, id: &str, timeout_ms: i32) -> Result<Transaction, Failure> {
        let id = Text::from(id);
        let request = InitProducerIdRequest {
            transactional_id: Some(id.clone()),
            transaction_timeout_ms: timeout_ms,
            producer_id: -1,
            producer_epoch: -1,
            ..InitProducerIdRequest::default()
        };
        let (answer, versions) = client.persist(|client| {
            let coordinator = Target::Broker(client.transaction_coordinator(&id)?);
            let answer = client.ask(coordinator, &request)?;
            Failure::check(answer.error_code, None, || format!("transactional id {id}"))?;
            Ok((answer, client.versions(coordinator)?))
        })?;
        let end_version = versions.get(&ApiKey::EndTxn.code()).map_or(0, |(_, last)| *last);
        Ok(Transaction {
            id,
            producer_id: answer.producer_id,
            epoch: answer.producer_epoch,
            coordinator: None,
            is_added_by_brokers: end_version >= NEW_EPOCH_FROM,
            partitions: BTreeSet::new(),
        })
    }

    /// The transactional id.
    pub fn id(&self) -> Text {
        self.id.clone()
    }

    /// Producer id and epoch for the next batches.
    pub fn identity(&self) -> (i64, i16) {
        (self.producer_id, self.epoch)
    }

    /// The producer is about to write to these partitions.
    pub fn add(&mut self, client: &mut Client, topic: &str, partitions: impl Iterator<Item = i32>) -> Result<(), Failure> {
        let new: Vec<i32> = partitions.filter(|partition| !self.partitions.contains(partition)).collect();
        if !new.is_empty() && !self.is_added_by_brokers {
            let request = AddPartitionsToTxnRequest {
                v3_and_below_transactional_id: self.id(),
                v3_and_below_producer_id: self.producer_id,
                v3_and_below_producer_epoch: self.epoch,
                v3_and_below_topics: vec![V3AndBelowTopics { name: Text::from(topic), partitions: new.clone() }],
                ..AddPartitionsToTxnRequest::default()
            };
            self.persist(client, |client, coordinator| {
                let answer = client.ask(coordinator, &request)?;
                let answers = answer.results_by_topic_v3_and_below.iter().flat_map(|topic| &topic.results_by_partition);
                answers.into_iter().try_for_each(|partition| {
                    let about = || format!("partition {} of topic {topic}", partition.partition_index);
                    Failure::check(partition.partition_error_code, None, about)
                })
            })?;
        }
        self.partitions.extend(new);
        Ok(())
    }

    /// Commits or aborts. Nothing happens if the transaction is empty. Returns whether the sequence numbers start again.
    pub fn end(&mut self, client: &mut Client, is_commit: bool) -> Result<bool, Failure> {
        if self.partitions.is_empty() {
            return Ok(false);
        }
        let (transactional_id, producer_id, producer_epoch) = (self.id(), self.producer_id, self.epoch);
        let request = EndTxnRequest { transactional_id, producer_id, producer_epoch, committed: is_commit };
        let answer = self.persist(client, |client, coordinator| {
            let answer = client.ask(coordinator, &request)?;
            Failure::check(answer.error_code, None, || format!("the transaction of {}", request.transactional_id))?;
            Ok(answer)
        })?;
        self.partitions.clear();
        if self.is_added_by_brokers {
            (self.producer_id, self.epoch) = (answer.producer_id, answer.producer_epoch);
        }
        Ok(self.is_added_by_brokers)
    }

    /// Asks the coordinator, and retries after retriable failures.
    fn persist<T>(
        &mut self,
        client: &mut Client,
        attempt: impl Fn(&mut Client, Target) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        client.persist(|client| {
            // It may have moved when an attempt failed.
            let known = self.coordinator.take().map_or_else(|| client.transaction_coordinator(&self.id), Ok)?;
            let answer = attempt(client, Target::Broker(known))?;
            self.coordinator = Some(known);
            Ok(answer)
        })
    }
}
