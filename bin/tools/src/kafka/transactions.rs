//! `kafka-transactions`: lists and describes transactions, finds those that no coordinator will end, and aborts them.

mod hanging;

use super::KafkaTool;
use super::bootstrap::Bootstrap;
use crate::cli::{Failed, print};
use crate::client::{Client, Failure, TopicPartition, printable};
use crate::datetime::now_ms;
use clap::{Args, Parser, Subcommand};
use ottla_core::protocol::Text;
use ottla_core::protocol::messages::list_transactions::ListTransactionsRequest;
use std::process::ExitCode;

const EXAMPLES: &str = "\
Examples:
  ottla kafka-transactions list --bootstrap-server 127.0.0.1:9092
  ottla kafka-transactions describe --transactional-id import --bootstrap-server 127.0.0.1:9092
  ottla kafka-transactions find-hanging --topic orders --bootstrap-server 127.0.0.1:9092";

/// Stands for a time or an offset that does not exist.
const NONE: &str = "None";

/// List and describe transactions, and abort those that hang.
#[derive(Debug, Parser)]
#[command(
    after_help = EXAMPLES,
    mut_arg("bootstrap_server", |arg| arg.global(true).required(false)),
    mut_arg("command_config", |arg| arg.global(true))
)]
pub struct Transactions {
    #[command(flatten)]
    bootstrap: Bootstrap,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List transactional ids.
    #[command(after_help = "Example:\n  ottla kafka-transactions list --bootstrap-server 127.0.0.1:9092")]
    List {
        /// Only transactions that have lasted longer than this many milliseconds.
        #[arg(long, value_name = "MS", default_value_t = -1)]
        duration_filter: i64,
        /// Only transactional ids that match this regular expression.
        #[arg(long, value_name = "REGEX")]
        transactional_id_pattern: Option<String>,
    },
    /// Describe a transactional id.
    #[command(
        after_help = "Example:\n  ottla kafka-transactions describe --transactional-id import --bootstrap-server 127.0.0.1:9092"
    )]
    Describe {
        /// The transactional id.
        #[arg(long, value_name = "ID")]
        transactional_id: String,
    },
    /// Describe the producers that a partition remembers.
    #[command(
        after_help = "Example:\n  ottla kafka-transactions describe-producers --topic orders --partition 0 --bootstrap-server 127.0.0.1:9092"
    )]
    DescribeProducers {
        #[command(flatten)]
        place: Place,
        /// The broker to ask. Default: the partition's leader.
        #[arg(long, value_name = "ID")]
        broker_id: Option<i32>,
    },
    /// Abort a transaction in one partition that no coordinator ends.
    #[command(
        after_help = "Example:\n  ottla kafka-transactions abort --topic orders --partition 0 --producer-id 7 --producer-epoch 0 --coordinator-epoch 0 --bootstrap-server 127.0.0.1:9092"
    )]
    Abort(Abort),
    /// Abort the open transaction of a transactional id. Its producer can't continue.
    #[command(
        name = "forceTerminateTransaction",
        after_help = "Example:\n  ottla kafka-transactions forceTerminateTransaction --transactionalId import --bootstrap-server 127.0.0.1:9092"
    )]
    ForceTerminateTransaction {
        /// The transactional id.
        #[arg(long = "transactionalId", value_name = "ID")]
        transactional_id: String,
    },
    /// Find open transactions that no coordinator ends.
    #[command(after_help = "Example:\n  ottla kafka-transactions find-hanging --topic orders --bootstrap-server 127.0.0.1:9092")]
    FindHanging(hanging::FindHanging),
}

/// A partition.
#[derive(Debug, Args)]
struct Place {
    /// The topic.
    #[arg(long)]
    topic: String,
    /// The number of the partition.
    #[arg(long, value_name = "ID")]
    partition: i32,
}

impl Place {
    fn at(&self) -> TopicPartition {
        TopicPartition::new(&Text::from(&self.topic), self.partition)
    }
}

/// The command line of `kafka-transactions abort`.
#[derive(Debug, Args)]
struct Abort {
    #[command(flatten)]
    place: Place,
    /// The offset at which the transaction starts in the partition.
    #[arg(long, value_name = "OFFSET", required_unless_present = "producer_id")]
    start_offset: Option<i64>,
    /// The transaction's producer, instead of --start-offset.
    #[arg(long, value_name = "ID", requires = "producer_epoch")]
    producer_id: Option<i64>,
    /// The epoch of the producer.
    #[arg(long, value_name = "EPOCH", requires = "coordinator_epoch")]
    producer_epoch: Option<i16>,
    /// The epoch of the last coordinator, as describe-producers shows it.
    #[arg(long, value_name = "EPOCH")]
    coordinator_epoch: Option<i32>,
}

impl KafkaTool for Transactions {
    fn run(self) -> Result<ExitCode, Failed> {
        let mut client = self.bootstrap.client()?;
        match self.action {
            Action::List { duration_filter, transactional_id_pattern } => {
                let pattern = transactional_id_pattern.as_deref().map(Text::from);
                list(&mut client, duration_filter, pattern)?;
            }
            Action::Describe { transactional_id } => describe(&mut client, &transactional_id)?,
            Action::DescribeProducers { place, broker_id } => describe_producers(&mut client, &place.at(), broker_id)?,
            Action::Abort(abort) => abort.run(&mut client)?,
            Action::ForceTerminateTransaction { transactional_id: id } => {
                let what = format!("Failed to abort the transaction of transactional-id `{id}`");
                let is_aborted = client.abort_open(&id).map_err(|failure| failed(&what, &failure))?;
                let done = if is_aborted { "Aborted the transaction of" } else { "No transaction is open for" };
                eprintln!("{done} {}.", printable(&id));
            }
            Action::FindHanging(find) => find.run(&mut client)?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// The reason why a command failed.
fn failed(what: &str, failure: &Failure) -> Failed {
    Failed(format!("{what}: {failure}."))
}

fn list(client: &mut Client, duration_filter: i64, transactional_id_pattern: Option<Text>) -> Result<(), Failed> {
    let filters = ListTransactionsRequest { duration_filter, transactional_id_pattern, ..ListTransactionsRequest::default() };
    let found = client.transactions(&filters).map_err(|failure| failed("Failed to list transactions", &failure))?;
    let rows = found.into_iter().map(|(coordinator, listed)| {
        let (id, state) = (listed.transactional_id.to_string(), listed.transaction_state.to_string());
        [id, coordinator.to_string(), listed.producer_id.to_string(), state]
    });
    table(["TransactionalId", "Coordinator", "ProducerId", "TransactionState"], rows.collect())
}

fn describe(client: &mut Client, id: &str) -> Result<(), Failed> {
    let what = format!("Failed to describe transaction state of transactional-id `{id}`");
    let (coordinator, described) = client.transaction(id).map_err(|failure| failed(&what, &failure))?;
    let started = Some(described.transaction_start_time_ms).filter(|started| *started >= 0);
    let partitions = described.topics.iter().flat_map(|topic| {
        let name = &topic.topic;
        topic.partitions.iter().map(move |number| format!("{name}-{number}"))
    });
    let row = [
        coordinator.to_string(),
        id.to_owned(),
        described.producer_id.to_string(),
        described.producer_epoch.to_string(),
        described.transaction_state.to_string(),
        described.transaction_timeout_ms.to_string(),
        known(started),
        known(started.map(|started| now_ms().saturating_sub(started))),
        partitions.collect::<Vec<_>>().join(","),
    ];
    let columns = [
        "CoordinatorId",
        "TransactionalId",
        "ProducerId",
        "ProducerEpoch",
        "TransactionState",
        "TransactionTimeoutMs",
        "CurrentTransactionStartTimeMs",
        "TransactionDurationMs",
        "TopicPartitions",
    ];
    table(columns, vec![row])
}

fn describe_producers(client: &mut Client, at: &TopicPartition, broker: Option<i32>) -> Result<(), Failed> {
    let asked = broker.map_or_else(|| "leader".to_owned(), |broker| format!("broker {broker}"));
    let what = format!("Failed to describe producers for partition {}-{} on {asked}", at.topic, at.partition);
    let producers = client.producers(at, broker).map_err(|failure| failed(&what, &failure))?;
    let rows = producers.into_iter().map(|producer| {
        [
            producer.producer_id.to_string(),
            producer.producer_epoch.to_string(),
            producer.coordinator_epoch.to_string(),
            producer.last_sequence.to_string(),
            producer.last_timestamp.to_string(),
            known(Some(producer.current_txn_start_offset).filter(|offset| *offset >= 0)),
        ]
    });
    let columns = [
        "ProducerId",
        "ProducerEpoch",
        "LatestCoordinatorEpoch",
        "LastSequence",
        "LastTimestamp",
        "CurrentTransactionStartOffset",
    ];
    table(columns, rows.collect())
}

impl Abort {
    fn run(&self, client: &mut Client) -> Result<(), Failed> {
        let at = self.place.at();
        let (producer, coordinator_epoch) = match (self.start_offset, self.producer_id, self.producer_epoch) {
            (None, Some(id), Some(epoch)) => ((id, epoch), self.coordinator_epoch.unwrap_or(0)),
            (start, _, _) => {
                let what = format!("Failed to validate producer state for partition {}-{}", at.topic, at.partition);
                let producers = client.producers(&at, None).map_err(|failure| failed(&what, &failure))?;
                let start = start.unwrap_or(-1);
                let found = producers.into_iter().find(|producer| start >= 0 && producer.current_txn_start_offset == start);
                let found = found.ok_or_else(|| {
                    Failed(format!(
                        "Could not find any open transactions starting at offset {start} on partition {}-{}",
                        at.topic, at.partition
                    ))
                })?;
                ((found.producer_id, i16::try_from(found.producer_epoch).unwrap_or(i16::MAX)), found.coordinator_epoch)
            }
        };
        // A producer whose first transaction hangs has no coordinator's epoch.
        let aborted = client.abort(&at, producer, coordinator_epoch.max(0));
        aborted.map_err(|failure| failed("Failed to abort transaction", &failure))?;
        eprintln!("Aborted the transaction in partition {}-{}.", at.topic, at.partition);
        Ok(())
    }
}

fn known(value: Option<i64>) -> String {
    value.map_or_else(|| NONE.to_owned(), |value| value.to_string())
}

/// Prints a table as Kafka's tool does: each cell is as wide as the widest of its column, and has a tab behind it.
fn table<const N: usize>(columns: [&str; N], rows: Vec<[String; N]>) -> Result<(), Failed> {
    let mut text = String::new();
    let rows = rows.into_iter().map(|row| row.map(|cell| printable(&cell)));
    let lines: Vec<[String; N]> = std::iter::once(columns.map(str::to_owned)).chain(rows).collect();
    let widths: [usize; N] =
        std::array::from_fn(|column| lines.iter().map(|line| line[column].chars().count()).max().unwrap_or(0));
    for line in &lines {
        line.iter().zip(widths).for_each(|(cell, width)| text.push_str(&format!("{cell:<width$}\t")));
        text.push('\n');
    }
    print(&text)
}
