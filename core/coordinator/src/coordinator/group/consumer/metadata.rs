//! Notices when the topics of a group change: new ones, deleted ones, more partitions, other racks.
//!
//! [`hash_of`] computes a hash over the metadata of a group's topics. The group's records contain it, so that a new coordinator
//! knows whether the topics have changed. The hash takes time for each partition, so the coordinator computes it only after the
//! cluster's metadata has a new [`Revision`].
//!
//! Source: Kafka `Utils.computeGroupHash` (KIP-1101). The hash is the same as Kafka's.

use crate::controller::{ClusterState, TopicState};
use crate::coordinator::Context;
use crate::ids::LogId;
use crate::protocol::Text;
use crate::time::Instant;
use twox_hash::XxHash3_64;

/// Milliseconds after which the coordinator looks at the racks of all brokers again.
const RACKS_MS: u64 = 1_000;

/// The first byte of what is hashed: the version of its form.
const VERSION: u8 = 0;

/// A state of all topics, partitions and racks. Two that are equal are the same state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Revision {
    topics: (LogId, usize),
    racks: u64,
}

/// The racks of all brokers, as the coordinator saw them last.
#[derive(Debug, Default)]
pub struct Racks {
    seen: Option<(Instant, u64)>,
}

impl Racks {
    /// The present revision of the cluster.
    pub fn revision(&mut self, context: &Context<'_>) -> Revision {
        let now = context.now.monotonic;
        let racks = match self.seen {
            Some((until, racks)) if now < until => racks,
            Some(_) | None => {
                let racks = hash_racks(context.cluster);
                self.seen = Some((now.plus_ms(RACKS_MS), racks));
                racks
            }
        };
        Revision { topics: context.cluster.topics_revision(), racks }
    }
}

fn hash_racks(cluster: &ClusterState) -> u64 {
    let mut bytes = Vec::new();
    for broker in cluster.brokers() {
        bytes.extend(broker.registration.id.0.to_le_bytes());
        put_text(&mut bytes, broker.registration.rack.as_deref().unwrap_or_default());
    }
    XxHash3_64::oneshot(&bytes)
}

/// The hash of topics in the order of their names. 0: none of them exists.
pub fn hash_of<'a>(cluster: &ClusterState, topics: impl Iterator<Item = &'a Text>) -> i64 {
    let hashes: Vec<u8> =
        topics.filter_map(|name| cluster.topic(name)).flat_map(|topic| hash_topic(cluster, topic).to_le_bytes()).collect();
    if hashes.is_empty() { 0 } else { XxHash3_64::oneshot(&hashes).cast_signed() }
}

fn hash_topic(cluster: &ClusterState, topic: &TopicState) -> u64 {
    let mut bytes = vec![VERSION];
    let [high, low] = [topic.id.0 >> 64, topic.id.0].map(|half| u64::try_from(half & u128::from(u64::MAX)).expect("64 bits"));
    bytes.extend(high.to_le_bytes());
    bytes.extend(low.to_le_bytes());
    put_text(&mut bytes, &topic.name);
    put_count(&mut bytes, topic.partitions.len());
    let mut racks = Vec::new();
    for (number, partition) in topic.partitions.iter().enumerate() {
        put_count(&mut bytes, number);
        racks.clear();
        racks.extend(partition.replicas.iter().filter_map(|broker| cluster.broker(*broker)?.registration.rack.as_deref()));
        racks.sort_unstable();
        for rack in &racks {
            put_count(&mut bytes, rack.encode_utf16().count());
            put_text(&mut bytes, rack);
        }
    }
    XxHash3_64::oneshot(&bytes)
}

/// Java's form of a string: UTF-16, then its length.
fn put_text(bytes: &mut Vec<u8>, text: &str) {
    bytes.extend(text.encode_utf16().flat_map(u16::to_le_bytes));
    put_count(bytes, text.encode_utf16().count());
}

fn put_count(bytes: &mut Vec<u8>, count: usize) {
    bytes.extend(u32::try_from(count).unwrap_or(u32::MAX).to_le_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::testing::{registration, state_of};
    use crate::controller::{Command, NewPartition, RequestId};
    use crate::ids::{BrokerId, TopicId};

    /// The first one is in the log of a real Kafka (`tests/golden/records`). The second comes from Kafka's code.
    #[test]
    fn hashes_are_kafkas() {
        for (racks, partitions, expected) in
            [([None, None], 1, -9_009_027_791_662_045_721), ([Some("rack-b"), Some("a")], 3, 6_734_010_729_264_278_801)]
        {
            let brokers = (1..).zip(racks).map(|(id, rack)| {
                Command::RegisterBroker(crate::controller::Registration { rack: rack.map(str::to_owned), ..registration(id) })
            });
            let partition = |log| NewPartition { log_id: LogId(log), replicas: vec![BrokerId(1), BrokerId(2)] };
            let topic = Command::CreateTopic {
                name: "r-multi".into(),
                id: TopicId(0x66d7_c5e8_fffc_4892_abbc_c464_f66b_d86d),
                configs: Vec::new(),
                partitions: (1..=partitions).map(partition).collect(),
                origin: RequestId::default(),
            };
            let cluster = state_of(&brokers.chain([topic]).collect::<Vec<_>>());
            assert_eq!(hash_of(&cluster, ["r-multi".into(), "unknown".into()].iter()), expected);
        }
        assert_eq!(hash_of(&ClusterState::default(), ["unknown".into()].iter()), 0);
    }
}
