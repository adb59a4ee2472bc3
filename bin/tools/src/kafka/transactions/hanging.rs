//! `kafka-transactions find-hanging`: finds transactions that are open in a partition but unknown to their coordinator. No
//! coordinator will end such a transaction, so it blocks consumers with `read_committed`.

use super::{failed, table};
use crate::cli::Failed;
use crate::client::{Client, Failure, TopicPartition};
use crate::datetime::now_ms;
use clap::Args;
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::describe_producers::response::ActiveProducers;
use ottla_core::protocol::messages::list_transactions::ListTransactionsRequest;
use std::collections::BTreeMap;

const MS_PER_MINUTE: i64 = 60_000;

/// The command line.
#[derive(Debug, Args)]
pub struct FindHanging {
    /// Search the partitions of this broker.
    #[arg(long, value_name = "ID", required_unless_present = "topic")]
    broker_id: Option<i32>,
    /// Longest transaction timeout in minutes. Younger transactions may still end.
    #[arg(long, value_name = "MINUTES", default_value_t = 15)]
    max_transaction_timeout: i64,
    /// Search the partitions of this topic.
    #[arg(long)]
    topic: Option<String>,
    /// Search only this partition of the topic.
    #[arg(long, value_name = "ID", requires = "topic")]
    partition: Option<i32>,
}

impl FindHanging {
    pub fn run(&self, client: &mut Client) -> Result<(), Failed> {
        let oldest = now_ms().saturating_sub(self.max_transaction_timeout.saturating_mul(MS_PER_MINUTE));
        let mut open: Vec<(TopicPartition, ActiveProducers)> = Vec::new();
        for at in self.partitions(client).map_err(|failure| failed("Failed to describe topics", &failure))? {
            let producers = client.producers(&at, self.broker_id);
            let producers = producers.map_err(|failure| failed("Failed to describe producers", &failure))?;
            let is_old = |producer: &ActiveProducers| producer.current_txn_start_offset >= 0 && producer.last_timestamp < oldest;
            open.extend(producers.into_iter().filter(is_old).map(|producer| (at.clone(), producer)));
        }
        let hanging = unknown(client, open).map_err(|failure| failed("Failed to list transactions", &failure))?;
        let rows = hanging.into_iter().map(|(at, producer)| {
            [
                at.topic.to_string(),
                at.partition.to_string(),
                producer.producer_id.to_string(),
                producer.producer_epoch.to_string(),
                producer.coordinator_epoch.to_string(),
                producer.current_txn_start_offset.to_string(),
                producer.last_timestamp.to_string(),
                (now_ms().saturating_sub(producer.last_timestamp) / MS_PER_MINUTE).to_string(),
            ]
        });
        let columns = [
            "Topic",
            "Partition",
            "ProducerId",
            "ProducerEpoch",
            "CoordinatorEpoch",
            "StartOffset",
            "LastTimestamp",
            "Duration(min)",
        ];
        table(columns, rows.collect())
    }

    /// The partitions to search.
    fn partitions(&self, client: &mut Client) -> Result<Vec<TopicPartition>, Failure> {
        let topics: Option<Vec<&str>> = self.topic.as_deref().map(|topic| vec![topic]);
        let metadata = client.persist(|client| client.metadata(topics.as_deref()))?;
        let mut found = Vec::new();
        for topic in metadata.topics {
            let Some(name) = topic.name else { continue };
            Failure::check(topic.error_code, None, || format!("topic {name}"))?;
            for partition in topic.partitions {
                let is_there = self.broker_id.is_none_or(|broker| partition.replica_nodes.contains(&broker));
                if is_there && self.partition.is_none_or(|number| number == partition.partition_index) {
                    found.push(TopicPartition::new(&name, partition.partition_index));
                }
            }
        }
        Ok(found)
    }
}

/// Keeps the open transactions that their coordinators do not know.
fn unknown(
    client: &mut Client,
    mut open: Vec<(TopicPartition, ActiveProducers)>,
) -> Result<Vec<(TopicPartition, ActiveProducers)>, Failure> {
    if open.is_empty() {
        return Ok(open);
    }
    let producer_id_filters = open.iter().map(|(_, producer)| producer.producer_id).collect();
    let filters = ListTransactionsRequest { producer_id_filters, duration_filter: -1, ..ListTransactionsRequest::default() };
    let mut known = BTreeMap::new();
    for (_, listed) in client.transactions(&filters)? {
        match client.transaction(&listed.transactional_id) {
            Ok((_, described)) => _ = known.insert(listed.producer_id, described.topics),
            Err(failure) if failure.is(ErrorCode::TransactionalIdNotFound) => {}
            Err(failure) => return Err(failure),
        }
    }
    open.retain(|(at, producer)| {
        let topics = known.get(&producer.producer_id);
        !topics.is_some_and(|topics| topics.iter().any(|one| one.topic == at.topic && one.partitions.contains(&at.partition)))
    });
    Ok(open)
}
