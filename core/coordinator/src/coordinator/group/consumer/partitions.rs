//! Defines two sets of partitions for a group member. [`Partitions`] is a plain set, such as the member's target assignment.
//! [`Held`] has the partitions that the member owns, each with the member epoch at which the member got it.
//!
//! `Partitions` and `Held` are cheap to clone. They are sorted by topic id and partition number, and have no partition twice.

use crate::ids::{TopicId, TopicPartition};
use std::sync::Arc;

/// Partitions.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Partitions(Arc<[TopicPartition]>);

/// Partitions that a member holds, each with the member epoch at which the member got it (KIP-1251).
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Held(Arc<[(TopicPartition, i32)]>);

impl Partitions {
    /// All partitions, ascending.
    pub fn iter(&self) -> impl Iterator<Item = TopicPartition> {
        self.0.iter().copied()
    }

    /// Whether it is one of them.
    pub fn contains(&self, partition: TopicPartition) -> bool {
        self.0.binary_search(&partition).is_ok()
    }
}

impl FromIterator<TopicPartition> for Partitions {
    fn from_iter<I: IntoIterator<Item = TopicPartition>>(partitions: I) -> Partitions {
        let mut partitions: Vec<TopicPartition> = partitions.into_iter().collect();
        partitions.sort_unstable();
        partitions.dedup();
        Partitions(partitions.into())
    }
}

impl Held {
    /// All partitions with their epochs, ascending.
    pub fn iter(&self) -> impl Iterator<Item = (TopicPartition, i32)> {
        self.0.iter().copied()
    }

    /// The epoch at which the member got the partition.
    pub fn epoch_of(&self, partition: TopicPartition) -> Option<i32> {
        let place = self.0.binary_search_by_key(&partition, |(held, _)| *held).ok()?;
        Some(self.0[place].1)
    }

    /// Whether it is one of them.
    pub fn contains(&self, partition: TopicPartition) -> bool {
        self.epoch_of(partition).is_some()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl FromIterator<(TopicPartition, i32)> for Held {
    fn from_iter<I: IntoIterator<Item = (TopicPartition, i32)>>(partitions: I) -> Held {
        let mut partitions: Vec<(TopicPartition, i32)> = partitions.into_iter().collect();
        partitions.sort_unstable();
        partitions.dedup_by_key(|(partition, _)| *partition);
        Held(partitions.into())
    }
}

/// Partitions in the form of Kafka's messages, which name each topic once. `partitions` is ascending.
pub fn by_topic(partitions: impl Iterator<Item = TopicPartition>) -> Vec<(TopicId, Vec<i32>)> {
    let mut topics: Vec<(TopicId, Vec<i32>)> = Vec::new();
    for TopicPartition { topic, partition } in partitions {
        match topics.last_mut() {
            Some((last, numbers)) if *last == topic => numbers.push(partition),
            Some(_) | None => topics.push((topic, vec![partition])),
        }
    }
    topics
}
