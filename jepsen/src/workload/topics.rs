//! Maps each partition to a *key*, the number that stands for the partition in the recorded client results. A topic that is
//! deleted and created again gets other keys.
//!
//! Kafka clients know a topic only by name. When a test deletes and recreates a topic, they can't tell whether a record is from
//! the old or the new one. So the test treats the topic as unknown from just before the deletion until every broker knows the new
//! topic. A test client trusts offsets and records only if their topic has been known and unchanged since the client last
//! started.

use super::metadata::TopicId;
use ottla_history::{Key, Offset};
use ottla_plan::{OperationKind, Plan, Topic};
use std::collections::BTreeMap;
use std::fmt;

/// A partition, by name. `Display` writes it for a worker.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Place {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: u64,
}

impl Place {
    /// A partition as a plan names it.
    pub fn new(topic: &str, partition: i32) -> Place {
        Place { topic: topic.to_string(), partition: partition.unsigned_abs().into() }
    }

    /// All partitions of a topic.
    pub fn all(topic: &Topic) -> impl Iterator<Item = Place> {
        (0..topic.partitions).map(|partition| Place { topic: topic.name.clone(), partition })
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.topic, self.partition)
    }
}

/// The words of a command, each after a blank.
pub fn words<T: fmt::Display>(items: impl IntoIterator<Item = T>) -> String {
    items.into_iter().map(|item| format!(" {item}")).collect()
}

/// The words for partitions with their offsets.
pub fn offset_words(offsets: &BTreeMap<Place, Offset>) -> String {
    words(offsets.iter().map(|(place, offset)| format!("{place}:{offset}")))
}

/// The state of one name.
#[derive(Default)]
pub struct Lives {
    /// The key of partition 0, while the topic is in use.
    pub first_key: Option<Key>,
    /// The ids of all its lives so far.
    pub ids: Vec<TopicId>,
    /// A client is deleting or creating it.
    pub is_changing: bool,
    /// A request to delete it may still be on its way, and may hit a later life.
    pub is_doubtful: bool,
}

/// Whether the plan deletes this topic at some time.
pub fn is_mortal(plan: &Plan, name: &str) -> bool {
    plan.operations.iter().any(|operation| matches!(&operation.kind, OperationKind::RecreateTopic { topic } if topic == name))
}

/// Whether retention may delete records of this topic within a run.
pub fn has_retention(plan: &Plan, topic: &Topic) -> bool {
    let names = topic.configs.iter().map(|(name, _)| name).chain(plan.configs.keys());
    names.map(|name| name.trim_start_matches("log.")).any(|name| name.starts_with("retention.") && !name.contains("check"))
}
