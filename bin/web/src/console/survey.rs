//! [`Survey`]: the topics that the caller may describe, with the leaders and replicas of their partitions.
//!
//! The console lists the topics from the metadata of the broker in which it runs. So another broker that is dead can't delay the
//! list.

use super::nodes::Nodes;
pub use crate::client::topics::{Partition, Topic};
use crate::client::{Client, Failure, TopicPartition};
use ottla_core::protocol::Text;
use ottla_core::security::Operation;
use std::collections::BTreeMap;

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

impl Survey {
    /// All topics.
    pub fn of_all(client: &mut Client) -> Result<Survey, Failure> {
        Survey::of(client, None)
    }

    /// One topic. Fails if it does not exist, or the caller may not describe it.
    pub fn of_topic(client: &mut Client, name: &str) -> Result<Survey, Failure> {
        Survey::of(client, Some(&[name]))
    }

    fn of(client: &mut Client, names: Option<&[&str]>) -> Result<Survey, Failure> {
        let (topics, brokers) = client.topics(names)?;
        topics.iter().find_map(|topic| topic.failure.clone()).map_or(Ok(Survey { topics, brokers }), Err)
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
    /// Also adds the reassignments, if the caller may see them.
    pub fn apply(&mut self, client: &mut Client, rules: &Rules, nodes: &Nodes) -> Result<(), Failure> {
        if nodes.operations.contains(&Operation::Describe) {
            client.add_reassignments(&mut self.topics)?;
        }
        let down = nodes.down();
        for topic in &mut self.topics {
            let min_isr = rules.get(&topic.name).and_then(|rules| rules.get(MIN_ISR)?.parse::<usize>().ok());
            for partition in &mut topic.partitions {
                partition.min_isr = min_isr.map(|count| count.min(partition.replication_factor()));
                partition.leader = partition.leader.filter(|leader| !down.contains(leader));
                partition.in_sync.retain(|broker| !down.contains(broker));
            }
        }
        Ok(())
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
