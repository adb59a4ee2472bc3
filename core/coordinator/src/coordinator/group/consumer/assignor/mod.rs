//! Assignors decide which member of a group reads which partition.
//!
//! | file | what |
//! |---|---|
//! | `uniform` | all members get equally many partitions, and keep those that they have |
//! | `range` | each topic is split into ranges; topics with equally many partitions are split alike |
//! | `racks` | swaps partitions between members, so that more of them have a replica in their member's rack |
//! | `loads` | finds the member with the fewest partitions |
//!
//! An assignor only computes the target assignment, and refers to members and partitions by index. It is deterministic, and about
//! as fast when the members have different subscriptions as when they share one. The module `reconcile` then moves each member to
//! its target, and handles member epochs and revocations.
//!
//! Source: Kafka `UniformAssignor`, `RangeAssignor`. Kafka's server-side assignors ignore racks, and only its client-side
//! assignors use them (KIP-881).

mod loads;
mod racks;
mod range;
mod uniform;

#[cfg(test)]
mod tests;

use crate::ids::{TopicId, TopicPartition};
use core::ops::Range;

pub use range::range;
pub use uniform::uniform;

/// Kafka's name of [`range`]. The default has the name `uniform`.
pub const RANGE: &str = "range";

/// The members and partitions of a group.
#[derive(Debug, Default)]
pub struct Problem {
    /// Members, ascending by id.
    pub members: Vec<Candidate>,
    /// Topics to which a member subscribes, ascending by id.
    pub topics: Vec<Topic>,
    /// The subscriptions of the members, without repetitions: numbers of topics, ascending.
    pub subscriptions: Vec<Vec<usize>>,
    /// The racks of the replicas of each partition, ascending. Empty if no member has a rack.
    pub racks: Vec<Vec<u16>>,
}

/// A member.
#[derive(Debug)]
pub struct Candidate {
    /// The number of its subscription.
    pub subscription: usize,
    /// The number of its rack.
    pub rack: Option<u16>,
    /// Its place among the static members, which have an order of their own. `None`: it is dynamic.
    pub instance: Option<usize>,
}

/// A topic.
#[derive(Debug)]
pub struct Topic {
    /// Its id.
    pub id: TopicId,
    /// The numbers that its partitions have among those of all topics.
    pub partitions: Range<usize>,
}

/// The member of each partition. `None`: it has none.
pub type Owners = Vec<Option<usize>>;

impl Problem {
    /// Partitions of all topics.
    pub fn partitions(&self) -> usize {
        self.topics.last().map_or(0, |topic| topic.partitions.end)
    }

    /// The numbers of a topic and of its partition.
    pub fn partition(&self, partition: TopicPartition) -> Option<(usize, usize)> {
        let topic = self.topics.binary_search_by_key(&partition.topic, |topic| topic.id).ok()?;
        let mut partitions = self.topics[topic].partitions.clone();
        Some((topic, partitions.nth(usize::try_from(partition.partition).ok()?)?))
    }

    /// Whether the member subscribes to the topic.
    pub fn subscribes(&self, member: usize, topic: usize) -> bool {
        self.subscriptions[self.members[member].subscription].binary_search(&topic).is_ok()
    }

    /// The subscriptions that have each topic.
    fn subscriptions_by_topic(&self) -> Vec<Vec<usize>> {
        let mut by_topic = vec![Vec::new(); self.topics.len()];
        for (number, topics) in self.subscriptions.iter().enumerate() {
            for topic in topics {
                by_topic[*topic].push(number);
            }
        }
        by_topic
    }
}
