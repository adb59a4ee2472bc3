//! [`Settings`]: the choices that a host makes for a persistent query.

use crate::changelog;
use crate::limits::{COMMIT_INTERVAL_MS_MAX, UNSENT_BYTES_MAX};
use crate::mutant::Mutation;
use crate::replay::Replay;
use ottla_base::protocol::Text;
use ottla_client_core::{Producer, TopicPartition, Transactional};
use ottla_sql_engine::Plan;
use ottla_sql_formats::Registry;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A successor aborts an open transaction at once. So this time matters only if no server takes over.
const TRANSACTION_TIMEOUT_MS: i32 = 60_000;

/// An offset for each partition.
pub type Offsets = BTreeMap<TopicPartition, i64>;

/// The strategy for a record that the query can't decode.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum BadRecords {
    /// The query commits all records before it, and fails.
    Stop,
    /// The query counts it, and goes on.
    Skip,
    /// The query also copies it to this topic, which must exist.
    DeadLetter(String),
}

/// How a persistent query runs.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Its transactional id and its group. No other query may have used this name.
    pub name: String,
    /// Where it begins, until its first commit. It reads other partitions from their start.
    pub start_offsets: Offsets,
    /// The time between two commits. A query with full buffers commits earlier.
    pub commit_interval: Duration,
    /// Whether a table gets only the last update of each key in a transaction.
    pub merges_updates: bool,
    /// The strategy for bad records.
    pub bad_records: BadRecords,
    /// The seed of `RANDOM` and `UUID`. Each runner needs another one.
    pub seed: u64,
}

impl Settings {
    /// A query that reads from the start, commits every 100 ms, writes each update and skips bad records.
    pub fn new(name: impl Into<String>) -> Settings {
        Settings {
            name: name.into(),
            start_offsets: Offsets::new(),
            commit_interval: Duration::from_millis(100),
            merges_updates: false,
            bad_records: BadRecords::Skip,
            seed: 0,
        }
    }
}

/// The parts of an active query that outlive a recovery.
pub(crate) struct Job {
    pub(crate) plan: Arc<Plan>,
    pub(crate) settings: Settings,
    pub(crate) registry: Arc<dyn Registry>,
    pub(crate) changelog: TopicPartition,
    pub(crate) producer: Producer,
    pub(crate) replay: Replay,
    pub(crate) mutation: Mutation,
    /// The most input records of a transaction. It is 1 after a failure that one record may have caused, and each commit doubles it.
    pub(crate) records_max: u64,
    /// It has committed a record, or has reached the ends of its inputs.
    pub(crate) has_progressed: bool,
}

impl Job {
    pub(crate) fn new(plan: Arc<Plan>, mut settings: Settings, registry: Arc<dyn Registry>) -> Job {
        settings.commit_interval = settings.commit_interval.min(Duration::from_millis(COMMIT_INTERVAL_MS_MAX));
        let transactional = Some(Transactional { id: settings.name.as_str().into(), timeout_ms: TRANSACTION_TIMEOUT_MS });
        let producer = Producer::new(ottla_client_core::Settings { transactional, ..Default::default() });
        let (producer, changelog) = (producer.with_buffer_bytes(UNSENT_BYTES_MAX), changelog::partition(&settings.name));
        let (replay, mutation) = Default::default();
        Job { plan, settings, registry, changelog, producer, replay, mutation, records_max: u64::MAX, has_progressed: false }
    }

    pub(crate) fn sink_topic(&self) -> Option<Text> {
        self.plan.sink.as_ref().map(|sink| sink.topic.as_str().into())
    }

    pub(crate) fn dead_letter_topic(&self) -> Option<Text> {
        if let BadRecords::DeadLetter(topic) = &self.settings.bad_records { Some(topic.as_str().into()) } else { None }
    }

    /// All topics that the query reads or writes.
    pub(crate) fn topics(&self) -> impl Iterator<Item = Text> {
        let inputs = self.plan.inputs.iter().map(|input| input.topic.as_str().into());
        inputs.chain([self.changelog.topic.clone()]).chain(self.sink_topic()).chain(self.dead_letter_topic())
    }
}
