//! [`Sizes`]: collects the sizes of partitions for the console. It asks the leaders for the start and end offsets, and each
//! broker for the bytes that its replicas take on disk.

use super::nodes::Nodes;
use super::round::Round;
use super::survey::{Partition, by_leader};
use crate::client::{Client, EARLIEST, LATEST, TopicPartition};
use std::collections::BTreeMap;

/// The sizes of some partitions. Those of other partitions, and those without an answer, are unknown.
#[derive(Debug, Default)]
pub struct Sizes {
    logs: BTreeMap<TopicPartition, (i64, i64)>,
    bytes: BTreeMap<i32, BTreeMap<TopicPartition, i64>>,
}

impl Sizes {
    /// Asks for offsets and bytes.
    pub fn of(client: &mut Client, round: &mut Round, nodes: &Nodes, partitions: &[&Partition]) -> Sizes {
        let mut sizes = Sizes::of_logs(client, round, partitions);
        for broker in nodes.describable() {
            let there: Vec<_> = partitions.iter().filter(|one| one.replicas.contains(&broker)).map(|one| &one.at).collect();
            let folders = round.folders(client, broker, Some(&there)).unwrap_or_default();
            let bytes = sizes.bytes.entry(broker).or_default();
            for topic in folders.iter().flat_map(|folder| &folder.topics) {
                let replicas = topic.partitions.iter().filter(|replica| !replica.is_future_key);
                bytes.extend(
                    replicas.map(|replica| (TopicPartition::new(&topic.name, replica.partition_index), replica.partition_size)),
                );
            }
        }
        sizes
    }

    /// Asks only for offsets.
    pub fn of_logs(client: &mut Client, round: &mut Round, partitions: &[&Partition]) -> Sizes {
        let led = by_leader(partitions.iter().copied());
        let starts = round.places(client, &led, EARLIEST);
        let ends = round.places(client, &led, LATEST);
        let logs = starts.into_iter().filter_map(|(at, start)| ends.get(&at).map(|end| (at, (start.offset, end.offset))));
        Sizes { logs: logs.collect(), bytes: BTreeMap::new() }
    }

    /// The offset of the first record, and the high watermark.
    pub fn log(&self, at: &TopicPartition) -> Option<(i64, i64)> {
        self.logs.get(at).copied()
    }

    /// The offsets between both.
    pub fn records(&self, partition: &Partition) -> Option<i64> {
        self.log(&partition.at).map(|(start, end)| (end - start).max(0))
    }

    /// The bytes of one replica.
    pub fn replica_bytes(&self, broker: i32, at: &TopicPartition) -> Option<i64> {
        self.bytes.get(&broker)?.get(at).copied()
    }

    /// The bytes of the largest replica.
    pub fn bytes(&self, partition: &Partition) -> Option<i64> {
        partition.replicas.iter().filter_map(|broker| self.replica_bytes(*broker, &partition.at)).max()
    }
}

/// The sum of the known figures; `None` if there is none.
pub fn sum(figures: impl Iterator<Item = Option<i64>>) -> Option<i64> {
    figures.flatten().reduce(i64::saturating_add)
}
