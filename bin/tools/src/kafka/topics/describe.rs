//! `kafka-topics --describe`: one line for each topic and one for each partition.

use crate::cli::print;
use crate::client::{Client, Failure, Target, printable};
use crate::kafka::exception::Exception;
use ottla_core::protocol::Text;
use ottla_core::protocol::messages::describe_topic_partitions::response::{Partitions, Topics};
use ottla_core::protocol::messages::describe_topic_partitions::{DescribeTopicPartitionsRequest, request};
use ottla_core::protocol::messages::list_partition_reassignments::{self, ListPartitionReassignmentsRequest};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

/// Kafka's number for a default value of a setting.
const SOURCE_DEFAULT: i8 = 5;

/// The partitions and lines to show.
#[derive(Debug, clap::Args)]
pub struct Selection {
    /// Show only partitions that have replicas out of sync.
    #[arg(long, requires = "describe")]
    under_replicated_partitions: bool,
    /// Show only partitions without a leader.
    #[arg(long, requires = "describe")]
    unavailable_partitions: bool,
    /// Show only partitions that have fewer replicas in sync than min.insync.replicas.
    #[arg(long, requires = "describe")]
    under_min_isr_partitions: bool,
    /// Show only partitions that have exactly min.insync.replicas replicas in sync.
    #[arg(long, requires = "describe")]
    at_min_isr_partitions: bool,
    /// Show only topics with settings that differ from the default, without their partitions.
    #[arg(long, requires = "describe", conflicts_with_all = ["under_replicated_partitions", "unavailable_partitions",
          "under_min_isr_partitions", "at_min_isr_partitions"])]
    topics_with_overrides: bool,
    /// Number of partitions in one answer of a broker.
    #[arg(long, value_name = "COUNT", default_value_t = 2000)]
    partition_size_limit_per_response: i32,
}

type Reassignment = list_partition_reassignments::response::Partitions;

/// A partition with the facts by which it is chosen.
struct Candidate<'a> {
    partition: &'a Partitions,
    reassignment: Option<&'a Reassignment>,
    min_insync: usize,
    has_live_leader: bool,
}

impl Selection {
    /// Prints the chosen lines of these topics.
    pub fn describe(&self, client: &mut Client, names: &[String]) -> Result<(), Exception> {
        if names.is_empty() {
            return Ok(());
        }
        let topics = self.topics(client, names)?;
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let configs = client.configs_of_topics(&names, &[])?;
        let online: BTreeSet<i32> = client.metadata(Some(&[]))?.brokers.iter().map(|broker| broker.node_id).collect();
        let reassignments = reassignments(client)?;
        let mut out = String::new();
        for topic in &topics {
            let name = topic.name.as_deref().unwrap_or_default();
            let configs =
                configs.iter().find(|described| described.resource_name == name).map_or(&[][..], |found| &found.configs);
            let reassigned = |partition: &Partitions| reassignments.get(&(name.to_owned(), partition.partition_index));
            let changed = configs.iter().filter(|config| config.config_source != SOURCE_DEFAULT);
            let changed: Vec<String> = changed
                .map(|config| format!("{}={}", config.name, printable(config.value.as_deref().unwrap_or("null"))))
                .collect();
            if self.has_all_partitions() && !(self.topics_with_overrides && changed.is_empty()) {
                let factor = topic.partitions.first().map_or(0, |first| replication_factor(first, reassigned(first)));
                let (id, count) = (topic.topic_id, topic.partitions.len());
                let _ = writeln!(
                    out,
                    "Topic: {name}\tTopicId: {id}\tPartitionCount: {count}\tReplicationFactor: {factor}\tConfigs: {}",
                    changed.join(",")
                );
            }
            let min_insync = configs.iter().find(|config| config.name == "min.insync.replicas");
            let min_insync = min_insync.and_then(|config| config.value.as_deref()?.parse().ok()).unwrap_or(1);
            for partition in topic.partitions.iter().filter(|_| !self.topics_with_overrides) {
                let has_live_leader = online.contains(&partition.leader_id);
                let candidate = Candidate { partition, reassignment: reassigned(partition), min_insync, has_live_leader };
                if self.has_all_partitions() || self.chooses(&candidate) {
                    let _ = writeln!(out, "\tTopic: {name}\t{}", candidate.line());
                }
            }
        }
        Ok(print(&out)?)
    }

    fn has_all_partitions(&self) -> bool {
        let only = [
            self.under_replicated_partitions,
            self.unavailable_partitions,
            self.under_min_isr_partitions,
            self.at_min_isr_partitions,
        ];
        !only.contains(&true)
    }

    fn chooses(&self, candidate: &Candidate<'_>) -> bool {
        let in_sync = candidate.partition.isr_nodes.len();
        let replicas = replication_factor(candidate.partition, candidate.reassignment);
        self.under_replicated_partitions && in_sync < replicas
            || self.unavailable_partitions && !candidate.has_live_leader
            || self.under_min_isr_partitions && (candidate.partition.leader_id < 0 || in_sync < candidate.min_insync)
            || self.at_min_isr_partitions && in_sync == candidate.min_insync
    }

    /// The topics with all their partitions, sorted. Brokers before Kafka 3.8 answer Metadata only, which has no eligible leader replicas.
    fn topics(&self, client: &mut Client, names: &[String]) -> Result<Vec<Topics>, Failure> {
        if !client.persist(|client| client.speaks::<DescribeTopicPartitionsRequest>(Target::Any))? {
            return from_metadata(client, names);
        }
        let mut request = DescribeTopicPartitionsRequest {
            topics: names.iter().map(|name| request::Topics { name: Text::from(name) }).collect(),
            response_partition_limit: self.partition_size_limit_per_response,
            cursor: None,
        };
        let mut topics: Vec<Topics> = Vec::new();
        loop {
            let answer = client.persist(|client| client.ask(Target::Any, &request))?;
            for topic in answer.topics {
                match topics.last_mut().filter(|last| last.name == topic.name) {
                    Some(last) => last.partitions.extend(topic.partitions),
                    None => topics.push(topic),
                }
            }
            let Some(next) = answer.next_cursor else { break };
            request.cursor = Some(request::Cursor { topic_name: next.topic_name, partition_index: next.partition_index });
        }
        topics.sort_by(|one, other| one.name.cmp(&other.name));
        topics.iter_mut().for_each(|topic| topic.partitions.sort_by_key(|partition| partition.partition_index));
        Ok(topics)
    }
}

impl Candidate<'_> {
    fn line(&self) -> String {
        let join = |ids: &[i32]| ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        let known = |ids: &Option<Vec<i32>>| ids.as_deref().map_or("N/A".to_owned(), join);
        let partition = self.partition;
        let leader = if partition.leader_id < 0 { "none".to_owned() } else { partition.leader_id.to_string() };
        let (replicas, in_sync) = (join(&partition.replica_nodes), join(&partition.isr_nodes));
        let moving = self.reassignment.map_or(String::new(), |moving| {
            format!(
                "\tAdding Replicas: {}\tRemoving Replicas: {}",
                join(&moving.adding_replicas),
                join(&moving.removing_replicas)
            )
        });
        let (eligible, last_known) = (known(&partition.eligible_leader_replicas), known(&partition.last_known_elr));
        let index = partition.partition_index;
        format!(
            "Partition: {index}\tLeader: {leader}\tReplicas: {replicas}\tIsr: {in_sync}{moving}\tElr: {eligible}\tLastKnownElr: {last_known}"
        )
    }
}

/// The number of replicas, without those that a reassignment adds.
fn replication_factor(partition: &Partitions, reassignment: Option<&Reassignment>) -> usize {
    let is_moving = |moving: &&Reassignment| {
        let mut changed = moving.adding_replicas.iter().chain(&moving.removing_replicas);
        changed.any(|id| partition.replica_nodes.contains(id))
    };
    let during = |moving: &Reassignment| moving.replicas.len().saturating_sub(moving.adding_replicas.len());
    reassignment.filter(is_moving).map_or(partition.replica_nodes.len(), during)
}

/// The reassignments in progress, by topic and partition.
fn reassignments(client: &mut Client) -> Result<BTreeMap<(String, i32), Reassignment>, Failure> {
    if !client.persist(|client| client.speaks::<ListPartitionReassignmentsRequest>(Target::Any))? {
        return Ok(BTreeMap::new());
    }
    let answer = client.persist(|client| {
        let answer = client.ask(Target::Controller, &ListPartitionReassignmentsRequest::default())?;
        Failure::check(answer.error_code, answer.error_message.as_ref(), || "the list of reassignments".to_owned())?;
        Ok(answer)
    })?;
    let of_topic = |topic: list_partition_reassignments::response::Topics| {
        let name = topic.name.to_string();
        topic.partitions.into_iter().map(move |partition| ((name.clone(), partition.partition_index), partition))
    };
    Ok(answer.topics.into_iter().flat_map(of_topic).collect())
}

fn from_metadata(client: &mut Client, names: &[String]) -> Result<Vec<Topics>, Failure> {
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut topics = client.persist(|client| client.metadata(Some(&names)))?.topics;
    topics.sort_by(|one, other| one.name.cmp(&other.name));
    let partition = |partition: ottla_core::protocol::messages::metadata::response::Partitions| Partitions {
        partition_index: partition.partition_index,
        leader_id: partition.leader_id,
        replica_nodes: partition.replica_nodes,
        isr_nodes: partition.isr_nodes,
        ..Default::default()
    };
    Ok(topics
        .into_iter()
        .map(|topic| Topics {
            name: topic.name,
            topic_id: topic.topic_id,
            partitions: topic.partitions.into_iter().map(partition).collect(),
            ..Default::default()
        })
        .collect())
}
