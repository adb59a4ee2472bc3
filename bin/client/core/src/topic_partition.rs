//! [`TopicPartition`]: the name of a partition.

use ottla_base::protocol::Text;
use std::collections::BTreeMap;
use std::fmt;

/// The partitions of a member, by topic.
pub type Assignment = BTreeMap<Text, Vec<i32>>;

/// A topic and the number of one of its partitions.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct TopicPartition {
    /// The topic.
    pub topic: Text,
    /// The partition.
    pub partition: i32,
}

impl TopicPartition {
    /// The partition of a topic.
    pub fn new(topic: &Text, partition: i32) -> TopicPartition {
        TopicPartition { topic: topic.clone(), partition }
    }

    /// The partitions of an assignment.
    pub fn all_of(assignment: &Assignment) -> impl Iterator<Item = TopicPartition> {
        assignment.iter().flat_map(|(topic, numbers)| numbers.iter().map(|number| TopicPartition::new(topic, *number)))
    }

    /// The partitions by topic, as requests list them, each made by `one`.
    pub fn by_topic<'a, T, V: 'a>(
        partitions: impl IntoIterator<Item = (&'a TopicPartition, V)>,
        mut one: impl FnMut(i32, V) -> T,
    ) -> BTreeMap<Text, Vec<T>> {
        let mut topics: BTreeMap<Text, Vec<T>> = BTreeMap::new();
        for (at, value) in partitions {
            topics.entry(at.topic.clone()).or_default().push(one(at.partition, value));
        }
        topics
    }
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "partition {} of topic {}", self.partition, self.topic)
    }
}
