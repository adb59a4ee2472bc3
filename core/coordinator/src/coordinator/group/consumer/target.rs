//! Makes the target assignment of a group: asks the assignor, and writes a record for each member whose part has changed.
//!
//! Source: Kafka `TargetAssignmentBuilder`.

use super::assignor::{self, Candidate, Owners, Problem, Topic};
use super::group::ConsumerGroup;
use super::member::Member;
use super::partitions::Partitions;
use super::records;
use super::subscriptions::{Subscription, Subscriptions};
use crate::controller::{ClusterState, TopicState};
use crate::coordinator::group::Record;
use crate::ids::{BrokerId, TopicId, TopicPartition};
use crate::protocol::Text;
use crate::sorted::{SortedMap, SortedSet};
use core::cmp::Reverse;
use std::sync::Arc;

/// The members of a group, as they will be after the present decision. Ascending by id.
#[derive(Debug)]
pub struct Members<'a> {
    members: Vec<(&'a Text, &'a Member)>,
    /// The present target assignment. A new static member has that of its predecessor.
    targets: Vec<Partitions>,
}

/// The group, time and assignor of an assignment.
#[derive(Debug)]
pub struct Order<'a> {
    /// The id of the group.
    pub group: &'a Text,
    /// The epoch of the group, and of the new assignment.
    pub epoch: i32,
    /// Milliseconds since 1970.
    pub now: i64,
    /// Name of the assignor.
    pub assignor: &'a str,
}

impl<'a> Members<'a> {
    /// The members of the group, of which one has changed or is new. It takes the place of the static member `replaces`.
    pub fn with(group: &'a ConsumerGroup, id: &'a Text, member: &'a Member, replaces: Option<&Text>) -> Members<'a> {
        let others = group.members.iter().filter(|(other, _)| *other != id && Some(*other) != replaces);
        let mut members: Vec<_> = others.collect();
        members.insert(members.partition_point(|(other, _)| *other < id), (id, member));
        let before = |other| if other == id { replaces.unwrap_or(id) } else { other };
        let targets = members.iter().map(|(other, _)| group.target(before(*other))).collect();
        Members { members, targets }
    }

    /// The assignor that most members prefer.
    pub fn assignor(&self) -> Option<&'a Text> {
        preferred_assignor(self.members.iter().map(|(_, member)| *member))
    }

    /// Makes the target assignment. Returns the records of it, and the target of member `id`.
    pub fn assign(
        &self,
        group: &ConsumerGroup,
        subscriptions: &Subscriptions,
        cluster: &ClusterState,
        order: &Order<'_>,
        id: &Text,
    ) -> (Vec<Record>, Partitions) {
        let (problem, previous) = self.problem(subscriptions, cluster);
        let owners = match order.assignor {
            assignor::RANGE => assignor::range(&problem),
            _ => assignor::uniform(&problem, &previous),
        };
        let mut targets = vec![Vec::new(); self.members.len()];
        for topic in &problem.topics {
            for (partition, owner) in (0..).zip(&owners[topic.partitions.clone()]) {
                if let Some(owner) = owner {
                    targets[*owner].push(TopicPartition { topic: topic.id, partition });
                }
            }
        }
        let targets: Vec<Partitions> = targets.into_iter().map(Partitions::from_iter).collect();
        let members = self.members.iter().map(|(member, _)| *member).zip(&targets);
        let changed = members.clone().filter(|(member, target)| group.targets.get(*member) != Some(*target));
        let mut records: Vec<Record> = changed.map(|(member, target)| records::target(order.group, member, target)).collect();
        records.push(records::target_epoch(order.group, order.epoch, order.now));
        let own = members.into_iter().find(|(member, _)| *member == id).map(|(_, target)| target.clone());
        (records, own.unwrap_or_default())
    }

    /// The question for the assignor, and the present owners.
    fn problem(&self, subscriptions: &Subscriptions, cluster: &ClusterState) -> (Problem, Owners) {
        // Members with equal subscriptions share one, so its address identifies it.
        let mut numbers: SortedMap<*const Subscription, usize> = SortedMap::new();
        let mut wanted: Vec<Vec<&TopicState>> = Vec::new();
        let mut members = Vec::with_capacity(self.members.len());
        let racks = Racks::of(cluster, &self.members);
        let instances: SortedMap<&Text, usize> = {
            let instances: SortedSet<&Text> = self.members.iter().filter_map(|(_, member)| member.instance.as_ref()).collect();
            instances.into_iter().zip(0..).collect()
        };
        for (_, member) in &self.members {
            let subscription = *numbers.entry(Arc::as_ptr(&member.subscription)).or_insert_with(|| {
                wanted.push(subscriptions.all_topics(&member.subscription).filter_map(|name| cluster.topic(name)).collect());
                wanted.len() - 1
            });
            let rack = member.rack.as_ref().and_then(|rack| racks.numbers.get(rack.as_str()).copied());
            let instance = member.instance.as_ref().map(|instance| instances[instance]);
            members.push(Candidate { subscription, rack, instance });
        }
        let by_id: SortedMap<TopicId, &TopicState> = wanted.iter().flatten().map(|topic| (topic.id, *topic)).collect();
        let mut end = 0;
        let topics = by_id.values().map(|topic| {
            let start = end;
            end += topic.partitions.len();
            Topic { id: topic.id, partitions: start..end }
        });
        let topics: Vec<Topic> = topics.collect();
        let number_of = |topic: &&TopicState| topics.binary_search_by_key(&topic.id, |topic| topic.id).expect("all are in it");
        let subscriptions = wanted.iter().map(|wanted| {
            let mut numbers: Vec<usize> = wanted.iter().map(number_of).collect();
            numbers.sort_unstable();
            numbers.dedup();
            numbers
        });
        let subscriptions = subscriptions.collect();
        let racks = by_id.values().flat_map(|topic| racks.of_partitions(topic)).collect();
        let problem = Problem { members, topics, subscriptions, racks };
        let mut owners = vec![None; problem.partitions()];
        for (member, target) in self.targets.iter().enumerate() {
            for partition in target.iter() {
                if let Some((topic, place)) = problem.partition(partition)
                    && problem.subscribes(member, topic)
                {
                    owners[place] = Some(member);
                }
            }
        }
        (problem, owners)
    }
}

/// The assignor that most of these members prefer; among equals the first by name.
pub fn preferred_assignor<'a>(members: impl Iterator<Item = &'a Member>) -> Option<&'a Text> {
    let mut counts: SortedMap<&Text, usize> = SortedMap::new();
    members.filter_map(|member| member.assignor.as_ref()).for_each(|name| *counts.entry(name).or_default() += 1);
    counts.into_iter().max_by_key(|(name, count)| (*count, Reverse(*name))).map(|(name, _)| name)
}

/// Numbers of racks; empty if no member has a rack.
#[derive(Debug)]
struct Racks<'a> {
    numbers: SortedMap<&'a str, u16>,
    brokers: SortedMap<BrokerId, u16>,
}

impl<'a> Racks<'a> {
    fn of(cluster: &'a ClusterState, members: &[(&Text, &Member)]) -> Racks<'a> {
        let mut racks = Racks { numbers: SortedMap::new(), brokers: SortedMap::new() };
        if members.iter().all(|(_, member)| member.rack.is_none()) {
            return racks;
        }
        for broker in cluster.brokers() {
            let Some(rack) = broker.registration.rack.as_deref() else { continue };
            let next = u16::try_from(racks.numbers.len()).unwrap_or(u16::MAX);
            racks.brokers.insert(broker.registration.id, *racks.numbers.entry(rack).or_insert(next));
        }
        racks
    }

    /// The racks of the replicas of each partition.
    fn of_partitions(&self, topic: &TopicState) -> Vec<Vec<u16>> {
        if self.numbers.is_empty() {
            return Vec::new();
        }
        let racks = |replicas: &[BrokerId]| {
            let racks: SortedSet<u16> = replicas.iter().filter_map(|broker| self.brokers.get(broker).copied()).collect();
            racks.into_iter().collect()
        };
        topic.partitions.iter().map(|partition| racks(&partition.replicas)).collect()
    }
}
