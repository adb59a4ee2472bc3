//! [`Sizing`]: how many tasks a topology has with the cluster's topics, and which internal topics it still needs.
//!
//! 1. All source topics must exist.
//! 2. A repartition topic gets as many partitions as the input of its writer, unless the application fixes their number.
//! 3. Topics that the application joins (a *copartition group*) must have equally many. Repartition topics adapt to that.
//! 4. A subtopology has a task for each partition of its largest input. Its changelog topics have a partition for each task.
//!
//! Source: Kafka `InternalTopicManager`, `CopartitionedTopicsEnforcer`.

use super::topology::{Subtopology, Topology, inputs, picked};
use crate::controller::{ClusterState, NewTopic};
use crate::coordinator::group::consumer::metadata::hash_of;
use crate::ids::LogId;
use crate::limits::{PARTITIONS_PER_REQUEST_MAX, STREAMS_TASKS_MAX};
use crate::protocol::Text;
use crate::protocol::messages::streams_group_heartbeat::response::Status;
use crate::sorted::SortedMap;

/// Topics that one status names.
const NAMES_SHOWN: usize = 5;

/// The statuses in the answer to a heartbeat, with Kafka's codes.
#[derive(Clone, Copy, Debug)]
pub enum StatusCode {
    StaleTopology = 0,
    MissingSourceTopics = 1,
    IncorrectlyPartitionedTopics = 2,
    MissingInternalTopics = 3,
    ShutdownApplication = 4,
    AssignmentDelayed = 5,
}

impl StatusCode {
    /// The status with a sentence for the application's log.
    pub fn because(self, detail: impl Into<Text>) -> Status {
        Status { status_code: self as i8, status_detail: detail.into() }
    }
}

/// A topology in one state of the cluster.
#[derive(Debug, Default)]
pub struct Sizing {
    /// That state.
    pub revision: (LogId, usize),
    /// The hash of the topology's topics.
    pub metadata_hash: i64,
    /// The number of tasks by subtopology. Empty while there is an obstacle.
    pub tasks: SortedMap<Text, i32>,
    /// Why the application can't run yet.
    pub obstacle: Option<Status>,
    /// The missing internal topics, as many as the controller creates at once.
    pub missing: Vec<NewTopic>,
}

impl Sizing {
    /// Compares the topology with the cluster's topics.
    pub fn new(topology: &Topology, cluster: &ClusterState) -> Sizing {
        let metadata_hash = hash_of(cluster, topology.required_topics().into_iter());
        let blank = Sizing { revision: cluster.topics_revision(), metadata_hash, ..Sizing::default() };
        match size(topology, cluster) {
            Err(obstacle) => Sizing { obstacle: Some(obstacle), ..blank },
            Ok((tasks, missing)) if missing.is_empty() => Sizing { tasks, ..blank },
            Ok((_, mut missing)) => {
                let names = listed(missing.iter().map(|topic| topic.name.clone()));
                let obstacle =
                    StatusCode::MissingInternalTopics.because(format!("These internal topics do not exist yet: {names}."));
                let sums = missing.iter().scan(0, |sum, topic| {
                    *sum += topic.partitions.unsigned_abs() as usize;
                    Some(*sum)
                });
                missing.truncate(sums.take_while(|sum| *sum <= PARTITIONS_PER_REQUEST_MAX).count().max(1));
                Sizing { obstacle: Some(obstacle), missing, ..blank }
            }
        }
    }
}

/// The partitions of a topic, if it exists.
pub fn partitions_of(cluster: &ClusterState, name: &str) -> Option<i32> {
    i32::try_from(cluster.topic(name)?.partitions.len()).ok()
}

/// The tasks of each subtopology, and the missing internal topics.
fn size(topology: &Topology, cluster: &ClusterState) -> Result<(SortedMap<Text, i32>, Vec<NewTopic>), Status> {
    let all = topology.subtopologies();
    let mut absent = all.iter().flat_map(|one| &one.source_topics).filter(|name| cluster.topic(name).is_none()).peekable();
    if absent.peek().is_some() {
        let names = listed(absent.map(Text::to_string));
        return Err(StatusCode::MissingSourceTopics.because(format!("These source topics do not exist: {names}.")));
    }
    let incorrect = |detail: String| StatusCode::IncorrectlyPartitionedTopics.because(detail);
    let mut sizes = Sizes { cluster, planned: topology.repartition_sizes(|name| partitions_of(cluster, name).unwrap_or(0)) };
    all.iter().try_for_each(|one| sizes.copartition(one)).map_err(incorrect)?;
    let (mut tasks, mut missing) = (SortedMap::new(), SortedMap::new());
    for one in all {
        let count = inputs(one).map(|name| sizes.of(name)).max().unwrap_or(0);
        tasks.insert(one.subtopology_id.clone(), count);
        for topic in sizes.internal_topics(one, count) {
            match partitions_of(cluster, &topic.name) {
                None => _ = missing.insert(topic.name.clone(), topic),
                Some(found) if found == topic.partitions => {}
                Some(found) => {
                    let NewTopic { name, partitions, .. } = topic;
                    return Err(incorrect(format!("The internal topic {name} has {found} partitions, but needs {partitions}.")));
                }
            }
        }
    }
    let total: usize = tasks.values().map(|count| count.unsigned_abs() as usize).sum();
    if total > STREAMS_TASKS_MAX {
        return Err(incorrect(format!("The partitions make {total} tasks, and a group may have {STREAMS_TASKS_MAX}.")));
    }
    Ok((tasks, missing.into_values().collect()))
}

struct Sizes<'a> {
    cluster: &'a ClusterState,
    /// The partitions that each repartition topic needs.
    planned: SortedMap<Text, i32>,
}

impl Sizes<'_> {
    fn of(&self, name: &Text) -> i32 {
        partitions_of(self.cluster, name).or_else(|| self.planned.get(name).copied()).unwrap_or(0)
    }

    fn copartition(&mut self, one: &Subtopology) -> Result<(), String> {
        for group in &one.copartition_groups {
            let repartitioned = picked(&one.repartition_source_topics, &group.repartition_source_topics);
            let (fixed, flexible): (Vec<_>, Vec<_>) = repartitioned.partition(|topic| topic.partitions > 0);
            let given = picked(&one.source_topics, &group.source_topics).chain(fixed.iter().map(|topic| &topic.name));
            let given: SortedMap<&Text, i32> = given.map(|name| (name, self.of(name))).collect();
            let largest = || flexible.iter().map(|topic| self.of(&topic.name)).max();
            let Some(size) = given.values().next().copied().or_else(largest) else { continue };
            if given.values().any(|other| *other != size) {
                let sizes = listed(given.iter().map(|(name, size)| format!("{name} has {size}")));
                return Err(format!("Joined topics need equally many partitions, but {sizes}."));
            }
            self.planned.extend(flexible.iter().map(|topic| (topic.name.clone(), size)));
        }
        Ok(())
    }

    fn internal_topics(&self, one: &Subtopology, tasks: i32) -> impl Iterator<Item = NewTopic> {
        macro_rules! new_topic {
            ($topic:expr, $partitions:expr) => {
                NewTopic {
                    name: $topic.name.to_string(),
                    partitions: $partitions,
                    replication_factor: if $topic.replication_factor == 0 { -1 } else { $topic.replication_factor },
                    assignments: Vec::new(),
                    configs: $topic.topic_configs.iter().map(|one| (one.key.to_string(), Some(one.value.to_string()))).collect(),
                }
            };
        }
        let repartitioned = one.repartition_source_topics.iter();
        let repartitioned = repartitioned.map(|topic| new_topic!(topic, self.planned.get(&topic.name).copied().unwrap_or(0)));
        repartitioned.chain(one.state_changelog_topics.iter().map(move |topic| new_topic!(topic, tasks)))
    }
}

fn listed(mut items: impl Iterator<Item = String>) -> String {
    let shown = items.by_ref().take(NAMES_SHOWN).collect::<Vec<_>>().join(", ");
    match items.count() {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}
