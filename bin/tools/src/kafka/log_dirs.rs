//! `kafka-log-dirs`: prints the size of partitions in the data folders of brokers, as one line of JSON.

use super::KafkaTool;
use super::bootstrap::Bootstrap;
use super::exception::Exception;
use crate::cli::{Failed, print};
use crate::client::{Client, Failure, Target};
use clap::Parser;
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::describe_log_dirs::{DescribeLogDirsRequest, response};
use serde_json::Value;
use std::collections::BTreeMap;
use std::process::ExitCode;

/// Print the size of partitions in the data folders of brokers.
#[derive(Debug, Parser)]
#[command(after_help = "Example:\n  ottla kafka-log-dirs --describe --topic-list orders --bootstrap-server 127.0.0.1:9092")]
pub struct LogDirs {
    /// The only action.
    #[arg(long, required = true)]
    describe: bool,
    /// Ids of the brokers, separated by commas. Default: all.
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    broker_list: Vec<i32>,
    /// Names of topics, separated by commas. Default: all.
    #[arg(long, value_name = "TOPICS", value_delimiter = ',')]
    topic_list: Vec<String>,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl KafkaTool for LogDirs {
    fn run(self) -> Result<ExitCode, Failed> {
        let join = |ids: &[i32]| ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        let mut client = self.bootstrap.client()?;
        let mut online: Vec<i32> =
            client.persist(|client| client.metadata(Some(&[])))?.brokers.iter().map(|broker| broker.node_id).collect();
        online.sort_unstable();
        let mut asked = if self.broker_list.is_empty() { online.clone() } else { self.broker_list.clone() };
        asked.sort_unstable();
        asked.dedup();
        let absent: Vec<i32> = asked.iter().copied().filter(|id| !online.contains(id)).collect();
        if !absent.is_empty() {
            let (absent, online) = (join(&absent), join(&online));
            return Err(Failed(format!(
                "ERROR: The given brokers do not exist from --broker-list: {absent}. Current existent brokers: {online}"
            )));
        }
        print("Querying brokers for log directories information\n")?;
        let brokers = asked.iter().map(|id| {
            let folders = self.folders(&mut client, *id)?;
            Ok(format!(r#"{{"broker":{id},"logDirs":[{folders}]}}"#))
        });
        let brokers = brokers.collect::<Result<Vec<String>, Failure>>()?.join(",");
        print(&format!("Received log directory information from brokers {}\n", join(&asked)))?;
        print(&format!("{{\"brokers\":[{brokers}],\"version\":1}}\n"))?;
        Ok(ExitCode::SUCCESS)
    }
}

impl LogDirs {
    /// The folders of a broker as JSON. It is written by hand, since scripts search it for names and values in Kafka's order.
    fn folders(&self, client: &mut Client, broker: i32) -> Result<String, Failure> {
        let answer = client.persist(|client| {
            let answer = client.ask(Target::Broker(broker), &DescribeLogDirsRequest { topics: None })?;
            Failure::check(answer.error_code, None, || format!("broker {broker}"))?;
            Ok(answer)
        })?;
        Ok(answer.results.iter().map(|folder| self.folder(folder)).collect::<Vec<_>>().join(","))
    }

    fn folder(&self, folder: &response::Results) -> String {
        let is_wanted = |topic: &&response::Topics| {
            self.topic_list.is_empty() || self.topic_list.iter().any(|name| name.as_str() == topic.name.as_str())
        };
        let mut partitions = BTreeMap::new();
        for topic in folder.topics.iter().filter(is_wanted) {
            partitions.extend(topic.partitions.iter().map(|partition| {
                let name = Value::from(format!("{}-{}", topic.name, partition.partition_index));
                let (size, lag, is_future) = (partition.partition_size, partition.offset_lag, partition.is_future_key);
                let text = format!(r#"{{"partition":{name},"size":{size},"offsetLag":{lag},"isFuture":{is_future}}}"#);
                ((topic.name.as_str(), partition.partition_index), text)
            }));
        }
        let partitions = partitions.into_values().collect::<Vec<String>>().join(",");
        let error = ErrorCode::from_code(folder.error_code).unwrap_or(ErrorCode::UnknownServerError);
        let error = (error != ErrorCode::None).then(|| Exception::of_broker(error, None).to_string());
        let (error, path) = (Value::from(error), Value::from(folder.log_dir.as_str()));
        format!(r#"{{"partitions":[{partitions}],"error":{error},"logDir":{path}}}"#)
    }
}
