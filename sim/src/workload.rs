//! The workload of a run: topics, mix of requests, sizes and timeouts. A seed decides it without knowledge of the faults.

use crate::batch;
use crate::dice::Draw;
use bytes::Bytes;

/// Name of the topic that idempotent producers write to.
pub(crate) const ONCE: &str = "once";

/// Name of the compacted topic.
pub(crate) const COMPACTED: &str = "compacted";

/// Name of the topic that transactional producers write to.
pub(crate) const TRANSACTIONAL: &str = "transactional";

/// The transactional producers of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Transactional {
    /// Number of producers; 0 in seeds without transactions.
    pub(crate) producers: usize,
    /// Number of transactional ids. With fewer ids than producers, some share theirs.
    pub(crate) ids: usize,
    /// `transaction.timeout.ms`.
    pub(crate) timeout_ms: u64,
    /// Whether some speak the first version of the protocol. It does not bear requests that arrive again much later.
    pub(crate) has_first_protocol: bool,
}

impl Transactional {
    /// Number of programs: the producers and one consumer.
    pub(crate) fn programs(&self) -> usize {
        self.producers + usize::from(self.producers > 0)
    }
}

/// A topic that the clients create and use.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct TopicPlan {
    /// Its name.
    pub(crate) name: String,
    /// Number of partitions.
    pub(crate) partitions: i32,
    /// Number of replicas of each partition.
    pub(crate) replicas: usize,
    /// Settings other than the defaults.
    pub(crate) configs: Vec<(String, String)>,
    /// Whether clients delete and recreate it now and then. They use its id only, because the name may belong to the next topic.
    pub(crate) is_mortal: bool,
    /// Whether clients delete its records now and then.
    pub(crate) is_shortened: bool,
    /// Whether it may lose all records with a disk, because it has one replica.
    pub(crate) is_frail: bool,
}

impl TopicPlan {
    /// A topic that keeps its records and its id.
    pub(crate) fn new(name: &str, partitions: i32, replicas: usize, configs: Vec<(String, String)>) -> TopicPlan {
        let name = name.to_string();
        TopicPlan { name, partitions, replicas, configs, is_mortal: false, is_shortened: false, is_frail: false }
    }

    /// The batch as the client sends it: compressed, if the topic makes the broker decompress it. The broker then stores the
    /// original batch.
    pub(crate) fn sent(&self, batch: &Bytes, version: i16) -> Bytes {
        let is_unpacked = self.configs.iter().any(|(name, value)| name == "compression.type" && value == "uncompressed");
        if is_unpacked { batch::compressed(batch, version) } else { batch.clone() }
    }

    /// Whether its logs may lose their oldest records, or all.
    pub(crate) fn may_begin_later(&self) -> bool {
        self.is_shortened || self.has_retention() || self.is_frail
    }

    /// Whether only the newest record of each key stays.
    pub(crate) fn is_compacted(&self) -> bool {
        self.configs.iter().any(|(name, value)| name == "cleanup.policy" && value == "compact")
    }

    /// Whether retention may delete its records.
    pub(crate) fn has_retention(&self) -> bool {
        self.configs.iter().any(|(name, _)| name == "retention.bytes")
    }
}

/// The mix of requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Workload {
    /// Probability in percent that a client sends a request. Otherwise it pauses.
    pub(crate) busy_percent: u64,
    /// Longest pause.
    pub(crate) think_us_max: u64,
    /// Share of Produce, in percent.
    pub(crate) produce_percent: u64,
    /// Share of Fetch; the rest are ListOffsets.
    pub(crate) fetch_percent: u64,
    /// Share of acks=0 among Produce.
    pub(crate) acks_none_percent: u64,
    /// Share of acks=1.
    pub(crate) acks_leader_percent: u64,
    /// Maximum number of records in a batch.
    pub(crate) batch_values_max: u64,
    /// Maximum size of a value in bytes.
    pub(crate) value_bytes_max: u64,
    /// Timeout of a client for an acknowledgement.
    pub(crate) patience_us: u64,
    /// Whether brokers use pre-vote. Without it, more elections may raise the epochs than the controller allows for.
    pub(crate) has_pre_vote: bool,
    /// Number of idempotent producers. The first client is never one.
    pub(crate) idempotent: usize,
}

impl Workload {
    /// Draws a workload.
    pub(crate) fn of(dice: &mut Draw, has_pre_vote: bool) -> Workload {
        let produce = dice.between(30, 75);
        let has_none = dice.below(2) == 0;
        let has_leader = dice.below(2) == 0;
        Workload {
            busy_percent: dice.between(20, 60),
            think_us_max: dice.log_between(50_000, 1_000_000),
            produce_percent: produce,
            fetch_percent: (97 - produce).min(dice.between(20, 60)),
            acks_none_percent: if has_none { dice.between(1, 20) } else { 0 },
            acks_leader_percent: if has_leader { dice.between(1, 40) } else { 0 },
            batch_values_max: dice.log_between(1, 12),
            value_bytes_max: dice.log_between(16, 1500),
            patience_us: dice.log_between(300_000, 3_000_000),
            has_pre_vote,
            idempotent: usize::try_from(dice.below(3)).expect("small"),
        }
    }
}
