//! `kafka-topics`: creates, lists, describes, alters and deletes topics. Errors are on standard output, as in Kafka's tool.

mod describe;

use super::KafkaTool;
use super::bootstrap::Bootstrap;
use super::exception::Exception;
use super::topic_pattern::TopicPattern;
use crate::cli::{Failed, print};
use crate::client::Client;
use crate::client::internal::{self, Change};
use clap::{ArgGroup, Parser};
use describe::Selection;
use ottla_core::protocol::messages::create_topics::request;
use ottla_core::protocol::{ErrorCode, Text};
use std::process::ExitCode;

const EXAMPLES: &str = "\
Examples:
  ottla kafka-topics --create --topic user-events --partitions 3 --replication-factor 1 --bootstrap-server 127.0.0.1:9092
  ottla kafka-topics --list --bootstrap-server 127.0.0.1:9092
  ottla kafka-topics --describe --topic user-events --bootstrap-server 127.0.0.1:9092";

const COLLISION: &str = "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. \
                         To avoid issues it is best to use either, but not both.";

/// Create, list, describe, alter and delete topics.
#[derive(Debug, Parser)]
#[command(after_help = EXAMPLES, group = ArgGroup::new("action").required(true))]
pub struct Topics {
    /// Create a topic.
    #[arg(long, group = "action", requires = "topic")]
    create: bool,
    /// List all topics, or those that match --topic.
    #[arg(long, group = "action")]
    list: bool,
    /// Show partitions, leaders, replicas and settings of topics.
    #[arg(long, group = "action")]
    describe: bool,
    /// Add partitions to topics. `kafka-configs` changes their settings.
    #[arg(long, group = "action", requires_all = ["topic", "partitions"])]
    alter: bool,
    /// Delete topics.
    #[arg(long, group = "action", requires = "topic")]
    delete: bool,
    /// Name of the topic. All actions but --create also take a regular expression.
    #[arg(long)]
    topic: Option<String>,
    /// Describe the topic with this id.
    #[arg(long, value_name = "ID", requires = "describe")]
    topic_id: Option<String>,
    /// Number of partitions; with --alter, the new total. Default: num.partitions of the broker.
    #[arg(long, value_name = "COUNT", conflicts_with_all = ["list", "describe", "delete"])]
    partitions: Option<i32>,
    /// Number of replicas of each partition. Default: default.replication.factor of the broker.
    #[arg(long, value_name = "COUNT", requires = "create")]
    replication_factor: Option<i32>,
    /// The brokers of each partition: 1:2,2:3 places the first on brokers 1 and 2, the second on brokers 2 and 3.
    #[arg(long, value_name = "IDS", conflicts_with_all = ["list", "describe", "delete"])]
    replica_assignment: Option<String>,
    /// A setting of the new topic, such as retention.ms=86400000. Repeat the option for more settings.
    #[arg(long, value_name = "NAME=VALUE", requires = "create")]
    config: Vec<String>,
    /// With --alter, --delete and --describe: succeed if the topic does not exist.
    #[arg(long, conflicts_with_all = ["create", "list"])]
    if_exists: bool,
    /// With --create: succeed if the topic exists.
    #[arg(long, requires = "create")]
    if_not_exists: bool,
    /// Leave out internal topics, such as __consumer_offsets and _schemas.
    #[arg(long, conflicts_with_all = ["create", "alter", "delete"])]
    exclude_internal: bool,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl KafkaTool for Topics {
    fn run(self) -> Result<ExitCode, Failed> {
        let mut client = self.bootstrap.client()?;
        match self.act(&mut client) {
            Ok(()) => Ok(ExitCode::SUCCESS),
            Err(exception) => {
                print(&format!("Error while executing topic command : {}\n", exception.sentence))?;
                Err(Failed(format!("ERROR {exception}")))
            }
        }
    }
}

impl Topics {
    fn act(&self, client: &mut Client) -> Result<(), Exception> {
        if self.create {
            return self.create(client);
        }
        let found = self.find(client)?;
        if self.list {
            return Ok(print(&format!("{}\n", found.join("\n")))?);
        }
        let sought = self.topic_id.as_ref().map(|id| ("TopicId", id)).or(self.topic.as_ref().map(|name| ("Topic", name)));
        if let Some((what, sought)) = sought.filter(|_| found.is_empty() && !self.if_exists) {
            return Err(Exception::illegal_argument(format!("{what} '{sought}' does not exist as expected")));
        }
        if self.describe {
            return self.selection.describe(client, &found);
        }
        let replicas = self.replica_assignment.as_deref().map(assignment).transpose()?;
        for name in self.without_internal(&found)? {
            match self.partitions {
                Some(count) => {
                    let existing = client.persist(|client| client.partitions(name))?.len();
                    let added = replicas.as_ref().map(|replicas| replicas.iter().skip(existing).cloned().collect());
                    client.create_partitions(name, count, added)?;
                }
                None => client.delete_topic(name)?,
            }
        }
        Ok(())
    }

    /// The topics that --alter or --delete may change. It skips internal ones, and fails if there are no others.
    fn without_internal<'a>(&self, found: &'a [String]) -> Result<Vec<&'a String>, Exception> {
        let (change, command) =
            if self.delete { (Change::Delete, "topic delete") } else { (Change::AddPartitions, "topic create-partitions") };
        let (own, others): (Vec<_>, Vec<_>) = found.iter().partition(|name| internal::topic(name).is_some());
        for why in own.into_iter().filter_map(|name| internal::check_topic(name, change).err()) {
            let refusal = Exception::internal(&why, command);
            if others.is_empty() {
                return Err(refusal);
            }
            eprintln!("WARN The command skips a topic: {}", refusal.sentence);
        }
        Ok(others)
    }

    /// The names of the chosen topics, sorted.
    fn find(&self, client: &mut Client) -> Result<Vec<String>, Exception> {
        let pattern = self.topic.as_deref().filter(|_| self.topic_id.is_none()).map(TopicPattern::parse).transpose()?;
        let topics = client.persist(|client| client.metadata(None))?.topics;
        let chosen = topics.iter().filter(|topic| {
            self.topic_id.as_ref().is_none_or(|id| *id == topic.topic_id.to_string())
                && !(self.exclude_internal && topic.name.as_deref().and_then(internal::topic).is_some())
        });
        let mut names = Vec::new();
        for name in chosen.filter_map(|topic| topic.name.as_deref()) {
            if pattern.as_ref().map_or(Ok(true), |pattern| pattern.matches(name))? {
                names.push(name.to_owned());
            }
        }
        names.sort();
        Ok(names)
    }

    fn create(&self, client: &mut Client) -> Result<(), Exception> {
        let name = self.topic.as_deref().unwrap_or_default();
        let configs = self.config.iter().map(|pair| setting(pair)).collect::<Result<_, _>>()?;
        let replicas = self.replica_assignment.as_deref().map(assignment).transpose()?.unwrap_or_default();
        if name.contains(['.', '_']) {
            print(&format!("{COLLISION}\n"))?;
        }
        let factor = self.replication_factor.map(|factor| i16::try_from(factor).ok().filter(|factor| *factor >= 1));
        if factor == Some(None) {
            let sentence = format!("The replication factor must be between 1 and {} inclusive", i16::MAX);
            return Err(Exception::illegal_argument(sentence));
        }
        if self.partitions.is_some_and(|count| count < 1) {
            return Err(Exception::illegal_argument("The partitions must be greater than 0"));
        }
        let assignment = |(index, broker_ids)| request::Assignments { partition_index: index, broker_ids };
        let topic = request::Topics {
            name: Text::from(name),
            num_partitions: self.partitions.unwrap_or(-1),
            replication_factor: factor.flatten().unwrap_or(-1),
            assignments: (0..).zip(replicas).map(assignment).collect(),
            configs,
        };
        match client.create_topic(topic) {
            Ok(_) => Ok(print(&format!("Created topic {name}.\n"))?),
            Err(failure) if self.if_not_exists && failure.is(ErrorCode::TopicAlreadyExists) => Ok(()),
            Err(failure) => Err(failure.into()),
        }
    }
}

fn setting(pair: &str) -> Result<request::Configs, Exception> {
    let invalid =
        || Exception::illegal_argument("Invalid topic config: all configs to be added must be in the format \"key=val\".");
    let (name, value) = pair.split_once('=').ok_or_else(invalid)?;
    Ok(request::Configs { name: Text::from(name.trim()), value: Some(Text::from(value.trim())) })
}

/// The brokers of each partition, from `1:2,2:3`.
fn assignment(text: &str) -> Result<Vec<Vec<i32>>, Exception> {
    let refuse = |sentence: String| Err(Exception::illegal_argument(sentence));
    let mut partitions: Vec<Vec<i32>> = Vec::new();
    for part in text.split(',') {
        let Ok(brokers) = part.split(':').map(|id| id.trim().parse()).collect::<Result<Vec<i32>, _>>() else {
            return refuse(format!("--replica-assignment {text}: {part} is not a list of broker ids, such as 1:2:3"));
        };
        if (1..brokers.len()).any(|at| brokers[..at].contains(&brokers[at])) {
            return refuse(format!("Partition replica lists may not contain duplicate entries: {part}"));
        }
        if partitions.first().is_some_and(|first| first.len() != brokers.len()) {
            return refuse(format!("Partition {} has different replication factor: {part}", partitions.len()));
        }
        partitions.push(brokers);
    }
    Ok(partitions)
}
