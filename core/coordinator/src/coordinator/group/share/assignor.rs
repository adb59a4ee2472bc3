//! Decides which members of a share group read which partitions.
//!
//! Topics with the same subscribers form a *pool*. Each partition of a pool gets `ceil(members / partitions)` members, so no member
//! is idle. The members' numbers of partitions differ by at most one. Within these rules, members keep their partitions.
//!
//! The time is linear in the partitions and the subscribed topics of all members, apart from look-ups in sorted maps.
//!
//! Source: KIP-932, the assignor `simple`.

use crate::controller::ClusterState;
use crate::coordinator::group::consumer::partitions::Partitions;
use crate::ids::{TopicId, TopicPartition};
use crate::protocol::Text;
use crate::sorted::SortedMap;
use std::collections::VecDeque;

/// Kafka's name of this assignor.
pub const NAME: &str = "simple";

/// A member.
#[derive(Debug)]
pub struct Candidate<'a> {
    /// Its subscription, without repetitions.
    pub topics: &'a [Text],
    /// Its last target assignment.
    pub previous: Option<&'a Partitions>,
}

/// The partitions of each member.
pub fn assign(cluster: &ClusterState, members: &[Candidate<'_>]) -> Vec<Partitions> {
    let mut subscribers: SortedMap<&Text, Vec<usize>> = SortedMap::new();
    let mut previous: SortedMap<TopicId, Vec<(usize, TopicPartition)>> = SortedMap::new();
    for (number, member) in members.iter().enumerate() {
        member.topics.iter().for_each(|topic| subscribers.entry(topic).or_default().push(number));
        for partition in member.previous.into_iter().flat_map(Partitions::iter) {
            previous.entry(partition.topic).or_default().push((number, partition));
        }
    }
    let mut pools: SortedMap<&[usize], Pool> = SortedMap::new();
    for (topic, numbers) in subscribers.iter().filter_map(|(name, numbers)| Some((cluster.topic(name)?, numbers))) {
        let pool = pools.entry(numbers).or_default();
        pool.partitions.extend((0..).take(topic.partitions.len()).map(|partition| TopicPartition { topic: topic.id, partition }));
        let held = previous.remove(&topic.id).into_iter().flatten();
        pool.previous.extend(held.filter_map(|(member, partition)| Some((numbers.binary_search(&member).ok()?, partition))));
    }
    let mut targets = vec![Vec::new(); members.len()];
    for (numbers, pool) in pools {
        numbers.iter().zip(pool.divide(numbers.len())).for_each(|(member, part)| targets[*member].extend(part));
    }
    targets.into_iter().map(Partitions::from_iter).collect()
}

#[derive(Debug, Default)]
struct Pool {
    partitions: Vec<TopicPartition>,
    /// The last assignment, with each member's place among the subscribers.
    previous: Vec<(usize, TopicPartition)>,
}

impl Pool {
    fn divide(self, members: usize) -> Vec<Vec<TopicPartition>> {
        let sharing = members.div_ceil(self.partitions.len().max(1));
        let places = sharing * self.partitions.len();
        let (quota, mut extras) = (places / members, places % members);
        let mut open: SortedMap<_, _> = self.partitions.into_iter().map(|partition| (partition, sharing)).collect();
        let mut parts = vec![Vec::new(); members];
        for (member, partition) in self.previous {
            let part = &mut parts[member];
            let has_room = part.len() < quota || part.len() == quota && extras > 0;
            if let Some(places) = open.get_mut(&partition).filter(|places| has_room && **places > 0) {
                extras -= usize::from(part.len() == quota);
                *places -= 1;
                part.push(partition);
            }
        }
        let mut open = open.into_iter().flat_map(|(partition, places)| core::iter::repeat_n(partition, places));
        // The members take turns, which spreads a busy topic over all of them. With shared partitions, the quota is 1.
        for round in 0..quota {
            parts.iter_mut().filter(|part| part.len() == round).for_each(|part| part.extend(open.next()));
        }
        let mut takers: VecDeque<_> = parts.iter_mut().filter(|part| part.len() == quota).collect();
        for partition in open {
            if let Some(part) = takers.iter().position(|part| !part.contains(&partition)).and_then(|at| takers.remove(at)) {
                part.push(partition);
            }
        }
        parts
    }
}
