//! `kafka-leader-election`: elects the preferred replica of a partition as its leader. An unclean election may elect a replica
//! that is out of sync.

use super::bootstrap::Bootstrap;
use super::exception::Exception;
use super::{KafkaTool, partition_file};
use crate::cli::{Failed, print};
use crate::client::{Failure, Target, TopicPartition};
use clap::{ArgGroup, Parser, ValueEnum};
use ottla_core::protocol::messages::elect_leaders::{ElectLeadersRequest, request};
use ottla_core::protocol::{ErrorCode, Text};
use std::path::PathBuf;
use std::process::ExitCode;

const EXAMPLES: &str = "\
Examples:
  ottla kafka-leader-election --election-type preferred --all-topic-partitions --bootstrap-server 127.0.0.1:9092
  ottla kafka-leader-election --election-type preferred --topic orders --partition 0 --bootstrap-server 127.0.0.1:9092";

/// The kind of an election.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum ElectionType {
    /// The first replica becomes the leader.
    Preferred,
    /// A replica that is out of sync becomes the leader if all others are lost. Records may be lost.
    Unclean,
}

/// Elect the leaders of partitions.
#[derive(Debug, Parser)]
#[command(after_help = EXAMPLES, group = ArgGroup::new("partitions").required(true))]
pub struct LeaderElection {
    /// The kind of the election.
    #[arg(long, value_enum, ignore_case = true)]
    election_type: ElectionType,
    /// All partitions whose leader is not the first replica.
    #[arg(long, group = "partitions")]
    all_topic_partitions: bool,
    /// Topic of the partition.
    #[arg(long, group = "partitions", requires = "partition")]
    topic: Option<String>,
    /// Number of the partition.
    #[arg(long, value_name = "ID", requires = "topic")]
    partition: Option<i32>,
    /// JSON file with partitions: {"partitions":[{"topic":"orders","partition":0}]}
    #[arg(long, value_name = "FILE", group = "partitions")]
    path_to_json_file: Option<PathBuf>,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl LeaderElection {
    /// The chosen partitions; `None` stands for all.
    fn wanted(&self) -> Result<Option<Vec<TopicPartition>>, Failed> {
        if let Some(path) = &self.path_to_json_file {
            return Ok(Some(partition_file::read(path, |_| Ok(()))?.into_iter().map(|(at, _)| at).collect()));
        }
        let one = self.topic.as_ref().zip(self.partition);
        Ok(one.map(|(topic, partition)| vec![TopicPartition::new(&Text::from(topic), partition)]))
    }
}

impl KafkaTool for LeaderElection {
    fn run(self) -> Result<ExitCode, Failed> {
        let kind = if self.election_type == ElectionType::Preferred { "PREFERRED" } else { "UNCLEAN" };
        let wanted = self.wanted()?;
        let mut client = self.bootstrap.client()?;
        let topics = wanted.as_ref().map(|wanted| {
            let topics = TopicPartition::by_topic(wanted.iter().map(|at| (at, ())), |partition, ()| partition);
            topics.into_iter().map(|(topic, partitions)| request::TopicPartitions { topic, partitions }).collect()
        });
        let request = ElectLeadersRequest {
            election_type: if self.election_type == ElectionType::Preferred { 0 } else { 1 },
            topic_partitions: topics,
            timeout_ms: client.timeout_ms(),
        };
        let answer = client.persist(|client| {
            let answer = client.ask(Target::Controller, &request)?;
            Failure::check(answer.error_code, None, || "the election".to_owned())?;
            Ok(answer)
        })?;
        let (mut elected, mut needless, mut failed) = (Vec::new(), Vec::new(), Vec::new());
        for topic in &answer.replica_election_results {
            for result in &topic.partition_result {
                let name = format!("{}-{}", topic.topic, result.partition_id);
                let code = ErrorCode::from_code(result.error_code).unwrap_or(ErrorCode::UnknownServerError);
                if code == ErrorCode::None {
                    elected.push(name);
                } else if code == ErrorCode::ElectionNotNeeded {
                    needless.push(name);
                } else {
                    failed.push((name, Exception::of_broker(code, result.error_message.as_deref())));
                }
            }
        }
        if elected.is_empty() && needless.is_empty() && failed.is_empty() {
            eprintln!("No partition needs an election.");
        }
        if !elected.is_empty() {
            print(&format!("Successfully completed leader election ({kind}) for partitions {}\n", elected.join(", ")))?;
        }
        if !needless.is_empty() {
            print(&format!("Valid replica already elected for partitions {}\n", needless.join(", ")))?;
        }
        for (name, exception) in &failed {
            print(&format!("Error completing leader election ({kind}) for partition: {name}: {exception}\n"))?;
        }
        if failed.is_empty() {
            Ok(ExitCode::SUCCESS)
        } else {
            Err(Failed(format!("{} replica(s) could not be elected", failed.len())))
        }
    }
}
