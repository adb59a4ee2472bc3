//! [`Topic`] and [`Partition`]: the one description of a topic, with its leaders, replicas and reassignments.

use crate::carrier::at_once;
use crate::{Client, Failure, Target, TopicPartition};
use ottla_base::protocol::messages::describe_topic_partitions::{self as paged, DescribeTopicPartitionsRequest};
use ottla_base::protocol::messages::list_partition_reassignments::response::Partitions as Reassignment;
use ottla_base::protocol::messages::metadata::{self, MetadataRequest};
use ottla_base::protocol::{Text, Uuid};
use ottla_base::security::{Operation, ResourceType};
use std::collections::BTreeMap;

/// A topic.
#[derive(Debug)]
pub struct Topic {
    /// Its name.
    pub name: Text,
    /// Its id.
    pub id: Uuid,
    /// The broker's error for it, for example because it does not exist.
    pub failure: Option<Failure>,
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
    /// The leader epoch; -1 if unknown.
    pub epoch: i32,
    /// The brokers with a replica, also those that a reassignment adds or removes.
    pub replicas: Vec<i32>,
    /// The replicas in sync.
    pub in_sync: Vec<i32>,
    /// The replicas on a fenced broker or in a failed data folder.
    pub offline: Vec<i32>,
    /// The eligible leader replicas (KIP-966). Only [`Client::topics_in_pages`] knows them.
    pub eligible: Option<Vec<i32>>,
    /// The last known ones.
    pub eligible_last_known: Option<Vec<i32>>,
    /// Its reassignment in progress, after [`Client::add_reassignments`].
    pub reassignment: Option<Reassignment>,
    /// The replicas that a write with acks=all needs. A caller that knows `min.insync.replicas` sets it.
    pub min_isr: Option<usize>,
}

impl Client {
    /// Asks once for these topics, or for all. Returns them sorted by name, and the brokers that are not fenced.
    pub fn topics(&mut self, names: Option<&[&str]>) -> Result<(Vec<Topic>, Vec<i32>), Failure> {
        at_once(self.topics_async(names))
    }

    #[doc(hidden)]
    pub async fn topics_async(&mut self, names: Option<&[&str]>) -> Result<(Vec<Topic>, Vec<i32>), Failure> {
        let request = MetadataRequest { include_topic_authorized_operations: true, ..crate::metadata_request(names) };
        let metadata = self.ask_async(Target::Any, &request).await?;
        let brokers = metadata.brokers.iter().map(|broker| broker.node_id).collect();
        Ok((sorted(metadata.topics.into_iter().map(Topic::of_metadata).collect()), brokers))
    }

    /// These topics, sorted by name, with so many partitions in one response. Brokers before Kafka 3.8 send all at once.
    pub fn topics_in_pages(&mut self, names: &[&str], page_partitions: i32) -> Result<Vec<Topic>, Failure> {
        if !self.persist(|client| client.speaks::<DescribeTopicPartitionsRequest>(Target::Any))? {
            return Ok(self.persist(|client| client.topics(Some(names)))?.0);
        }
        let mut request = DescribeTopicPartitionsRequest {
            topics: names.iter().map(|name| paged::request::Topics { name: Text::from(*name) }).collect(),
            response_partition_limit: page_partitions,
            cursor: None,
        };
        let mut topics: Vec<Topic> = Vec::new();
        loop {
            let answer = self.persist(|client| client.ask(Target::Any, &request))?;
            for topic in answer.topics.into_iter().map(Topic::of_page) {
                match topics.last_mut().filter(|last| last.name == topic.name) {
                    Some(last) => last.partitions.extend(topic.partitions),
                    None => topics.push(topic),
                }
            }
            let Some(next) = answer.next_cursor else { return Ok(sorted(topics)) };
            request.cursor = Some(paged::request::Cursor { topic_name: next.topic_name, partition_index: next.partition_index });
        }
    }

    /// Adds the reassignments in progress. Needs DESCRIBE on the cluster.
    pub fn add_reassignments(&mut self, topics: &mut [Topic]) -> Result<(), Failure> {
        let listed = match self.reassignments() {
            Err(Failure::Unspoken { .. }) => Vec::new(),
            listed => listed?,
        };
        let mut moves = BTreeMap::new();
        for topic in listed {
            moves.extend(topic.partitions.into_iter().map(|one| (TopicPartition::new(&topic.name, one.partition_index), one)));
        }
        for partition in topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            partition.reassignment = moves.remove(&partition.at);
        }
        Ok(())
    }
}

impl Topic {
    /// The smallest replication factor of its partitions.
    pub fn replication_factor(&self) -> usize {
        self.partitions.iter().map(Partition::replication_factor).min().unwrap_or(0)
    }

    fn of_metadata(described: metadata::response::Topics) -> Topic {
        let partition = |described: metadata::response::Partitions| paged::response::Partitions {
            partition_index: described.partition_index,
            leader_id: described.leader_id,
            leader_epoch: described.leader_epoch,
            replica_nodes: described.replica_nodes,
            isr_nodes: described.isr_nodes,
            offline_replicas: described.offline_replicas,
            ..Default::default()
        };
        Topic::of_page(paged::response::Topics {
            error_code: described.error_code,
            name: described.name,
            topic_id: described.topic_id,
            is_internal: described.is_internal,
            partitions: described.partitions.into_iter().map(partition).collect(),
            topic_authorized_operations: described.topic_authorized_operations,
        })
    }

    fn of_page(described: paged::response::Topics) -> Topic {
        let name = described.name.unwrap_or_default();
        let partition = |described: paged::response::Partitions| Partition {
            at: TopicPartition::new(&name, described.partition_index),
            leader: Some(described.leader_id).filter(|leader| *leader >= 0),
            epoch: described.leader_epoch,
            replicas: described.replica_nodes,
            in_sync: described.isr_nodes,
            offline: described.offline_replicas,
            eligible: described.eligible_leader_replicas,
            eligible_last_known: described.last_known_elr,
            reassignment: None,
            min_isr: None,
        };
        Topic {
            partitions: described.partitions.into_iter().map(partition).collect(),
            failure: Failure::check(described.error_code, None, || format!("topic {name}")).err(),
            name,
            id: described.topic_id,
            is_internal: described.is_internal,
            operations: operations(ResourceType::Topic, described.topic_authorized_operations),
        }
    }
}

impl Partition {
    /// The number of replicas, without those that a reassignment adds.
    pub fn replication_factor(&self) -> usize {
        let is_moving = |moving: &&Reassignment| {
            moving.adding_replicas.iter().chain(&moving.removing_replicas).any(|id| self.replicas.contains(id))
        };
        let during = |moving: &Reassignment| moving.replicas.len().saturating_sub(moving.adding_replicas.len());
        self.reassignment.as_ref().filter(is_moving).map_or(self.replicas.len(), during)
    }

    /// Whether fewer replicas are in sync than its replication factor.
    pub fn lacks_replicas(&self) -> bool {
        self.in_sync.len() < self.replication_factor()
    }

    /// Whether it has a leader, but lacks replicas. The brokers' metric counts the same partitions.
    pub fn is_under_replicated(&self) -> bool {
        self.leader.is_some() && self.lacks_replicas()
    }

    /// Whether it has a leader, but refuses writes with acks=all.
    pub fn is_under_min_isr(&self) -> bool {
        self.leader.is_some() && self.min_isr.is_some_and(|count| self.in_sync.len() < count)
    }
}

/// Reads Kafka's *authorized operations*: one bit for each.
pub fn operations(kind: ResourceType, bits: i32) -> Vec<Operation> {
    kind.operations().iter().copied().filter(|operation| (bits >> *operation as i32) & 1 == 1).collect()
}

fn sorted(mut topics: Vec<Topic>) -> Vec<Topic> {
    topics.sort_by(|one, other| one.name.cmp(&other.name));
    topics.iter_mut().for_each(|topic| topic.partitions.sort_by_key(|partition| partition.at.partition));
    topics
}
