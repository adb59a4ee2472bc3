//! `kafka-topics --describe`: one line for each topic and one for each partition.

use crate::cli::print;
use crate::client::topics::Partition;
use crate::client::{Client, printable};
use crate::kafka::exception::Exception;
use std::collections::BTreeSet;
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

impl Selection {
    /// Prints the chosen lines of these topics.
    pub fn describe(&self, client: &mut Client, names: &[String]) -> Result<(), Exception> {
        if names.is_empty() {
            return Ok(());
        }
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let mut topics = client.topics_in_pages(&names, self.partition_size_limit_per_response)?;
        let configs = client.configs_of_topics(&names, &[])?;
        let online: BTreeSet<i32> = client.metadata(Some(&[]))?.brokers.iter().map(|broker| broker.node_id).collect();
        client.add_reassignments(&mut topics)?;
        let mut out = String::new();
        for topic in &mut topics {
            let name = topic.name.as_str();
            let configs =
                configs.iter().find(|described| described.resource_name == name).map_or(&[][..], |found| &found.configs);
            let changed = configs.iter().filter(|config| config.config_source != SOURCE_DEFAULT);
            let changed: Vec<String> = changed
                .map(|config| format!("{}={}", config.name, printable(config.value.as_deref().unwrap_or("null"))))
                .collect();
            if self.has_all_partitions() && !(self.topics_with_overrides && changed.is_empty()) {
                let factor = topic.partitions.first().map_or(0, Partition::replication_factor);
                let (id, count) = (topic.id, topic.partitions.len());
                let _ = writeln!(
                    out,
                    "Topic: {name}\tTopicId: {id}\tPartitionCount: {count}\tReplicationFactor: {factor}\tConfigs: {}",
                    changed.join(",")
                );
            }
            let min_insync = configs.iter().find(|config| config.name == "min.insync.replicas");
            let min_insync = min_insync.and_then(|config| config.value.as_deref()?.parse().ok()).unwrap_or(1);
            for partition in topic.partitions.iter_mut().filter(|_| !self.topics_with_overrides) {
                partition.min_isr = Some(min_insync);
                if self.has_all_partitions() || self.chooses(partition, &online) {
                    let _ = writeln!(out, "\tTopic: {name}\t{}", line(partition));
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

    fn chooses(&self, partition: &Partition, online: &BTreeSet<i32>) -> bool {
        self.under_replicated_partitions && partition.lacks_replicas()
            || self.unavailable_partitions && partition.leader.is_none_or(|leader| !online.contains(&leader))
            || self.under_min_isr_partitions && (partition.leader.is_none() || partition.is_under_min_isr())
            || self.at_min_isr_partitions && partition.min_isr == Some(partition.in_sync.len())
    }
}

fn line(partition: &Partition) -> String {
    let join = |ids: &[i32]| ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    let known = |ids: &Option<Vec<i32>>| ids.as_deref().map_or("N/A".to_owned(), join);
    let leader = partition.leader.map_or("none".to_owned(), |leader| leader.to_string());
    let (replicas, in_sync) = (join(&partition.replicas), join(&partition.in_sync));
    let moving = partition.reassignment.as_ref().map_or(String::new(), |moving| {
        format!("\tAdding Replicas: {}\tRemoving Replicas: {}", join(&moving.adding_replicas), join(&moving.removing_replicas))
    });
    let (eligible, last_known) = (known(&partition.eligible), known(&partition.eligible_last_known));
    let index = partition.at.partition;
    format!(
        "Partition: {index}\tLeader: {leader}\tReplicas: {replicas}\tIsr: {in_sync}{moving}\tElr: {eligible}\tLastKnownElr: {last_known}"
    )
}
