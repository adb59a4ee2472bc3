//! Describes each topic of a simulation for the simulated clients and the checks: its partitions, replicas and settings, and
//! whether it may lose records or be deleted.

use crate::batch;
use bytes::Bytes;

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
    /// Whether an operation creates it. Otherwise the inspector does, at the start.
    pub(crate) is_late: bool,
    /// Whether an operation deletes and recreates it. Clients use its id only, because the name may belong to the next topic.
    pub(crate) is_mortal: bool,
    /// Whether an operation deletes its records.
    pub(crate) is_shortened: bool,
    /// Whether an operation turns on its tiered storage, or changes that.
    pub(crate) is_retiered: bool,
    /// Whether it may lose all records with a disk, because it has one replica.
    pub(crate) is_frail: bool,
}

impl TopicPlan {
    /// A topic that keeps its records and its id.
    pub(crate) fn new(name: &str, partitions: i32, replicas: usize, configs: Vec<(String, String)>) -> TopicPlan {
        let name = name.to_string();
        TopicPlan {
            name,
            partitions,
            replicas,
            configs,
            is_late: false,
            is_mortal: false,
            is_shortened: false,
            is_retiered: false,
            is_frail: false,
        }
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

    /// Whether brokers may move its older records to the remote store.
    pub(crate) fn is_tiered(&self) -> bool {
        self.is_retiered || crate::plan::is_tiered(&self.configs)
    }

    /// Whether retention may delete its records.
    pub(crate) fn has_retention(&self) -> bool {
        self.configs.iter().any(|(name, _)| name == "retention.bytes")
    }
}
