//! [`Survey`]: the topics that the caller may describe, with the leaders and replicas of their partitions.
//!
//! The console lists the topics from the metadata of the broker in which it runs. So another broker that is dead can't delay the
//! list.

use super::health::{Level, Troubles};
use crate::client::{Client, Failure, Target, TopicPartition};
use ottla_core::protocol::messages::metadata::{MetadataRequest, request, response};
use ottla_core::protocol::{Text, Uuid};
use ottla_core::security::{Operation, ResourceType};
use std::collections::{BTreeMap, BTreeSet};

/// The setting that says how many replicas a write with acks=all needs.
pub const MIN_ISR: &str = "min.insync.replicas";

/// Some settings of each topic, by the names of both.
pub type Rules = BTreeMap<Text, BTreeMap<Text, Text>>;

/// Topics and brokers.
#[derive(Debug)]
pub struct Survey {
    /// The topics, sorted by name.
    pub topics: Vec<Topic>,
    /// The brokers that the controller has not fenced.
    pub brokers: Vec<i32>,
}

/// A topic.
#[derive(Debug)]
pub struct Topic {
    /// Its name.
    pub name: Text,
    /// Its id.
    pub id: Uuid,
    /// Whether the brokers keep their own state in it.
    pub is_internal: bool,
    /// The operations that the caller may do on it.
    pub operations: Vec<Operation>,
    /// Its partitions, ascending.
    pub partitions: Vec<Partition>,
}

/// A partition.
#[derive(Debug)]
pub struct Partition {
    /// Its name.
    pub at: TopicPartition,
    /// Its leader.
    pub leader: Option<i32>,
    /// The leader epoch.
    pub epoch: i32,
    /// The brokers with a replica.
    pub replicas: Vec<i32>,
    /// The replicas in sync.
    pub in_sync: Vec<i32>,
    /// The replicas on a fenced broker or in a failed data folder.
    pub offline: Vec<i32>,
    /// The replicas that a write with acks=all needs; `None` unless [`Survey::apply`] knows it.
    pub min_isr: Option<usize>,
}

impl Survey {
    /// All topics.
    pub fn of_all(client: &mut Client) -> Result<Survey, Failure> {
        Survey::of(client, None)
    }

    /// One topic. Fails if it does not exist, or the caller may not describe it.
    pub fn of_topic(client: &mut Client, name: &str) -> Result<Survey, Failure> {
        Survey::of(client, Some(vec![request::Topics { name: Some(Text::from(name)), ..Default::default() }]))
    }

    fn of(client: &mut Client, topics: Option<Vec<request::Topics>>) -> Result<Survey, Failure> {
        let request = MetadataRequest {
            topics,
            allow_auto_topic_creation: false,
            include_topic_authorized_operations: true,
            ..Default::default()
        };
        let metadata = client.ask(Target::Any, &request)?;
        let mut topics = metadata.topics.into_iter().map(Topic::of).collect::<Result<Vec<_>, _>>()?;
        topics.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(Survey { topics, brokers: metadata.brokers.iter().map(|broker| broker.node_id).collect() })
    }

    /// Asks for these settings of all topics whose settings the caller may describe.
    pub fn rules(&self, client: &mut Client, names: &[&str]) -> Result<Rules, Failure> {
        // A question about other topics would be a denial in the audit log.
        let allowed = self.topics.iter().filter(|topic| topic.operations.contains(&Operation::DescribeConfigs));
        let topics: Vec<&str> = allowed.map(|topic| topic.name.as_str()).collect();
        let names: Vec<String> = names.iter().map(ToString::to_string).collect();
        let mut rules = Rules::new();
        for topic in client.configs_of_topics(&topics, &names)? {
            let values = topic.configs.into_iter().filter_map(|config| Some((config.name, config.value?)));
            rules.insert(topic.resource_name, values.collect());
        }
        Ok(rules)
    }

    /// Adds [`MIN_ISR`] from the rules, and the brokers that are down. The controller fences such a broker only seconds later.
    pub fn apply(&mut self, rules: &Rules, down: &BTreeSet<i32>) {
        for topic in &mut self.topics {
            let min_isr = rules.get(&topic.name).and_then(|rules| rules.get(MIN_ISR)?.parse::<usize>().ok());
            for partition in &mut topic.partitions {
                partition.min_isr = min_isr.map(|count| count.min(partition.replicas.len()));
                partition.leader = partition.leader.filter(|leader| !down.contains(leader));
                partition.in_sync.retain(|broker| !down.contains(broker));
            }
        }
    }

    /// The topic of this name.
    pub fn topic(&self, name: &str) -> Option<&Topic> {
        self.topics.get(self.topics.binary_search_by(|topic| topic.name.as_str().cmp(name)).ok()?)
    }

    /// The partition of this name.
    pub fn partition(&self, at: &TopicPartition) -> Option<&Partition> {
        self.topic(&at.topic)?.partitions.get(usize::try_from(at.partition).ok()?)
    }

    /// The partitions of all topics.
    pub fn partitions(&self) -> impl Iterator<Item = &Partition> {
        self.topics.iter().flat_map(|topic| &topic.partitions)
    }
}

impl Topic {
    fn of(mut described: response::Topics) -> Result<Topic, Failure> {
        let name = described.name.unwrap_or_default();
        Failure::check(described.error_code, None, || format!("topic {name}"))?;
        described.partitions.sort_by_key(|partition| partition.partition_index);
        let partition = |described: response::Partitions| Partition {
            at: TopicPartition::new(&name, described.partition_index),
            leader: Some(described.leader_id).filter(|leader| *leader >= 0),
            epoch: described.leader_epoch,
            replicas: described.replica_nodes,
            in_sync: described.isr_nodes,
            offline: described.offline_replicas,
            min_isr: None,
        };
        Ok(Topic {
            partitions: described.partitions.into_iter().map(partition).collect(),
            name,
            id: described.topic_id,
            is_internal: described.is_internal,
            operations: operations(ResourceType::Topic, described.topic_authorized_operations),
        })
    }

    /// The fewest replicas of a partition. A partition has more while it moves.
    pub fn replication_factor(&self) -> usize {
        self.partitions.iter().map(|partition| partition.replicas.len()).min().unwrap_or(0)
    }
}

impl Partition {
    /// Whether it has a leader, but a replica is not in sync.
    pub fn is_under_replicated(&self) -> bool {
        self.leader.is_some() && self.replicas.iter().any(|broker| !self.in_sync.contains(broker))
    }

    /// Whether it has a leader, but refuses writes with acks=all.
    pub fn is_under_min_isr(&self) -> bool {
        self.leader.is_some() && self.min_isr.is_some_and(|count| self.in_sync.len() < count)
    }

    /// Its health.
    pub fn level(&self) -> Level {
        Troubles::of([self]).level()
    }
}

/// Reads Kafka's *authorized operations*: one bit for each.
pub fn operations(kind: ResourceType, bits: i32) -> Vec<Operation> {
    kind.operations().iter().copied().filter(|operation| (bits >> *operation as i32) & 1 == 1).collect()
}

/// The partitions of each leader.
pub fn by_leader<'a>(partitions: impl IntoIterator<Item = &'a Partition>) -> BTreeMap<i32, Vec<TopicPartition>> {
    let mut led: BTreeMap<i32, Vec<TopicPartition>> = BTreeMap::new();
    for partition in partitions {
        if let Some(leader) = partition.leader {
            led.entry(leader).or_default().push(partition.at.clone());
        }
    }
    led
}
