//! `ottla topic`: creates, lists, describes, alters and deletes topics, and deletes their oldest records.
//!
//! `ottla topic` also accepts the flags of `kafka-topics`: `ottla topic --create --topic orders` does the same as
//! `ottla topic create orders`.

use super::force::Force;
use super::names::TopicName;
use super::output::{Cell, Report, Section};
use super::{Failed, Print, Reach};
use crate::client::internal::{self, Change};
use crate::client::topics::{Partition, Topic};
use crate::client::{Client, Failure, Retries, Target};
use ottla_core::protocol::messages::create_topics;
use ottla_core::protocol::messages::describe_configs::DescribeConfigsRequest;
use ottla_core::protocol::{ErrorCode, Text};
use std::process::ExitCode;
use std::time::Duration;

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla topic create orders --partitions 3
  ottla topic describe orders";

/// The columns of a created topic.
const CREATED: [&str; 4] = ["topic", "id", "partitions", "replication factor"];
/// Kafka's number for "set for this topic" in DescribeConfigs.
const SOURCE_TOPIC: i8 = 1;
/// How long the creation of a topic waits for brokers that have just started and are not registered yet.
const REGISTRATION_PATIENCE: Duration = Duration::from_secs(10);

/// A verb of `ottla topic`.
#[derive(Debug, clap::Subcommand)]
pub enum TopicCommand {
    /// Create a topic.
    ///
    /// If the replication factor exceeds the number of running brokers, the command waits up to 10 seconds for more brokers to
    /// start. It fails at once if --replication-factor also exceeds the size of the controller quorum. The command then assumes
    /// that no more brokers will start.
    #[command(
        visible_long_flag_alias = "create",
        after_help = "Examples:\n  ottla topic create orders --partitions 3\n  \
                      ottla topic create --bootstrap-server 127.0.0.1:9092 --topic payments --partitions 3 --replication-factor 3 --config retention.ms=86400000"
    )]
    Create {
        #[command(flatten)]
        topic: TopicName,
        /// Number of partitions; default: the broker's num.partitions. Consumers see records in order within a partition only.
        #[arg(long, value_parser = clap::value_parser!(i32).range(1..))]
        partitions: Option<i32>,
        /// Number of replicas of each partition; default: the broker's default.replication.factor. With 3, the topic survives the loss of
        /// one broker.
        #[arg(long, value_parser = clap::value_parser!(i16).range(1..))]
        replication_factor: Option<i16>,
        /// A setting of the topic, such as retention.ms=86400000. Repeat the option for more settings.
        #[arg(long, value_name = "KEY=VALUE", value_parser = setting)]
        config: Vec<(String, String)>,
        /// Do nothing and report no error if the topic already exists.
        #[arg(long)]
        if_not_exists: bool,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// List all topics. The column INTERNAL marks those that Ottla keeps for itself.
    #[command(visible_long_flag_alias = "list", after_help = "Examples:\n  ottla topic list\n  ottla topic list --output json")]
    List {
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Show leaders, replicas, in-sync replicas and settings of a topic, or of all topics.
    #[command(
        visible_long_flag_alias = "describe",
        mut_group("TopicName", |group| group.required(false)),
        after_help = "Examples:\n  ottla topic describe orders\n  ottla topic describe --output json"
    )]
    Describe {
        #[command(flatten)]
        topic: Option<TopicName>,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Add partitions to a topic.
    ///
    /// Adding partitions does not move existing records. New records may therefore go to a different partition than older records
    /// with the same key.
    #[command(
        visible_alias = "alter",
        visible_long_flag_alias = "alter",
        after_help = "Example:\n  ottla topic create-partitions orders --partitions 12"
    )]
    CreatePartitions {
        #[command(flatten)]
        topic: TopicName,
        /// New total number of partitions.
        #[arg(long, value_parser = clap::value_parser!(i32).range(1..))]
        partitions: i32,
        #[command(flatten)]
        force: Force,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Delete the oldest records of a partition.
    #[command(after_help = "Examples:\n  ottla topic delete-records orders --partition 0 --before 1\n  \
                            ottla topic delete-records orders --partition 0 --all")]
    DeleteRecords {
        #[command(flatten)]
        topic: TopicName,
        /// The partition to delete records from, such as 0.
        #[arg(long, value_parser = clap::value_parser!(i32).range(0..))]
        partition: i32,
        /// Delete the records before this offset.
        #[arg(long, value_parser = clap::value_parser!(i64).range(0..), required_unless_present = "all", conflicts_with = "all")]
        before: Option<i64>,
        /// Delete all records of the partition, up to the high watermark.
        #[arg(long)]
        all: bool,
        #[command(flatten)]
        force: Force,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Delete a topic with all its records.
    #[command(visible_long_flag_alias = "delete", after_help = "Example:\n  ottla topic delete orders")]
    Delete {
        #[command(flatten)]
        topic: TopicName,
        /// Do nothing and report no error if the topic does not exist.
        #[arg(long)]
        if_exists: bool,
        #[command(flatten)]
        force: Force,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
}

/// `KEY=VALUE` of a command line.
pub fn setting(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("a setting is written KEY=VALUE")?;
    Ok((key.to_owned(), value.to_owned()))
}

impl TopicCommand {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        match self {
            TopicCommand::Create { topic, partitions, replication_factor, config, if_not_exists, reach, print } => {
                let name = topic.as_str();
                let topic = create_topics::request::Topics {
                    name: Text::from(name),
                    num_partitions: partitions.unwrap_or(-1),
                    replication_factor: replication_factor.unwrap_or(-1),
                    assignments: Vec::new(),
                    configs: config
                        .iter()
                        .map(|(key, value)| create_topics::request::Configs {
                            name: Text::from(key),
                            value: Some(Text::from(value)),
                        })
                        .collect(),
                };
                match create(&mut reach.client(), topic) {
                    Err(failure) if if_not_exists && failure.is(ErrorCode::TopicAlreadyExists) => {
                        print.acknowledge(&format!("Topic {name} exists."), Section::new("created", &CREATED))?;
                    }
                    created => print.report(&created?)?,
                }
            }
            TopicCommand::List { reach, print } => print.report(&list(&mut reach.client())?)?,
            TopicCommand::Describe { topic, reach, print } => {
                print.report(&describe(&mut reach.client(), topic.as_ref().map(TopicName::as_str))?)?;
            }
            TopicCommand::CreatePartitions { topic, partitions, force, reach, print } => {
                let name = topic.as_str();
                force.allow(internal::check_topic(name, Change::AddPartitions))?;
                reach.client().create_partitions(name, partitions, None)?;
                let mut grown = Section::new("grown", &["topic", "partitions"]);
                grown.row(vec![name.into(), partitions.into()]);
                print.acknowledge(&format!("Topic {name} has {partitions} partitions."), grown)?;
            }
            TopicCommand::DeleteRecords { topic, partition, before, all: _, force, reach, print } => {
                force.allow(internal::check_topic(topic.as_str(), Change::Delete))?;
                // -1 means the high watermark.
                print.report(&delete_records(&mut reach.client(), topic.as_str(), partition, before.unwrap_or(-1))?)?;
            }
            TopicCommand::Delete { topic, if_exists, force, reach, print } => {
                let name = topic.as_str();
                force.allow(internal::check_topic(name, Change::Delete))?;
                let mut deleted = Section::new("deleted", &["topic"]);
                match reach.client().delete_topic(name) {
                    Err(failure) if if_exists && failure.is_unknown_topic() => {
                        print.acknowledge(&format!("Topic {name} does not exist."), deleted)?;
                    }
                    outcome => {
                        outcome?;
                        deleted.row(vec![name.into()]);
                        print.acknowledge(&format!("Deleted topic {name}."), deleted)?;
                    }
                }
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn create(client: &mut Client, topic: create_topics::request::Topics) -> Result<Report, Failure> {
    let mut retries = Retries::new(client, client.patience().min(REGISTRATION_PATIENCE));
    let created = loop {
        match client.create_topic(topic.clone()) {
            Err(failure)
                if failure.is(ErrorCode::InvalidReplicationFactor)
                    && expects_brokers(client, topic.replication_factor)
                    && retries.wait(&failure) => {}
            outcome => break outcome?,
        }
    };
    let mut section = Section::new("created", &CREATED);
    let known = |number: i32| if number < 0 { Cell::None } else { number.into() };
    let id = if created.topic_id.is_zero() { Cell::None } else { created.topic_id.to_string().as_str().into() };
    section.row(vec![created.name.as_str().into(), id, known(created.num_partitions), known(created.replication_factor.into())]);
    Ok(one(section))
}

/// Whether the cluster is meant to have brokers for this factor: it is the default (-1), or there are as many controllers.
fn expects_brokers(client: &mut Client, factor: i16) -> bool {
    let Ok(factor) = usize::try_from(factor) else { return true };
    client.controllers().is_ok_and(|quorum| quorum.current_voters.len() >= factor)
}

fn delete_records(client: &mut Client, name: &str, partition: i32, offset: i64) -> Result<Report, Failed> {
    let start = match client.delete_records(name, partition, offset) {
        // The answer has no message.
        Err(failure) if failure.is(ottla_client::protocol::ErrorCode::PolicyViolation) => {
            return Err(Failed(format!(
                "the broker keeps these records of topic {name} (POLICY_VIOLATION): its cleanup.policy lacks delete, or dead letters of a \
                 share group wait for them; the leader's log names that group, and `ottla group describe` the cause"
            )));
        }
        start => start?,
    };
    let mut section = Section::new("deleted", &["topic", "partition", "log start"]);
    section.row(vec![name.into(), partition.into(), start.into()]);
    Ok(one(section))
}

fn list(client: &mut Client) -> Result<Report, Failed> {
    let mut section = Section::new("topics", &["topic", "partitions", "replication factor", "internal"]).with_rare_flag();
    for topic in client.persist(|client| client.topics(None))?.0 {
        let is_internal = internal::topic(&topic.name).is_some();
        section.row(vec![
            topic.name.as_str().into(),
            topic.partitions.len().into(),
            replicas_max(&topic).into(),
            is_internal.into(),
        ]);
    }
    Ok(one(section))
}

fn replicas_max(topic: &Topic) -> usize {
    topic.partitions.iter().map(|partition| partition.replicas.len()).max().unwrap_or(0)
}

fn describe(client: &mut Client, name: Option<&str>) -> Result<Report, Failed> {
    let topics = client.persist(|client| {
        let (topics, _) = client.topics(name.as_ref().map(std::slice::from_ref))?;
        // A topic of a listing, or one whose leader is being elected, is shown as it is.
        let failure = name.and_then(|_| topics.first()?.failure.clone());
        failure.filter(|failure| !failure.is(ErrorCode::LeaderNotAvailable)).map_or(Ok(topics), Err)
    })?;
    let mut heads = Section::new("topics", &["topic", "id", "partitions", "replication factor", "internal"]).with_rare_flag();
    let mut partitions = Section::new("partitions", &["topic", "partition", "leader", "epoch", "replicas", "in sync", "offline"]);
    for topic in &topics {
        let (name, id) = (topic.name.as_str(), topic.id.to_string());
        let is_internal = internal::topic(name).is_some();
        heads.row(vec![
            name.into(),
            id.as_str().into(),
            topic.partitions.len().into(),
            replicas_max(topic).into(),
            is_internal.into(),
        ]);
        for partition in &topic.partitions {
            partitions.row(partition_row(name, partition));
        }
    }
    let settings = settings(client, &topics)?;
    let mut report = one(heads);
    report.add(partitions);
    if !settings.is_empty() {
        report.add(settings);
    }
    Ok(report)
}

fn partition_row(topic: &str, partition: &Partition) -> Vec<Cell> {
    let known = |number: i32| if number < 0 { Cell::None } else { number.into() };
    vec![
        topic.into(),
        partition.at.partition.into(),
        partition.leader.map_or(Cell::None, Cell::from),
        known(partition.epoch),
        Cell::Numbers(partition.replicas.clone()),
        Cell::Numbers(partition.in_sync.clone()),
        Cell::Numbers(partition.offline.clone()),
    ]
}

/// The settings that override the broker's defaults for these topics. Empty if the broker has no DescribeConfigs.
fn settings(client: &mut Client, topics: &[Topic]) -> Result<Section, Failed> {
    let mut section = Section::new("settings", &["topic", "setting", "value"]);
    if topics.is_empty() || !client.speaks::<DescribeConfigsRequest>(Target::Any)? {
        return Ok(section);
    }
    let names: Vec<&str> = topics.iter().map(|topic| topic.name.as_str()).collect();
    for result in &client.configs_of_topics(&names, &[])? {
        for config in result.configs.iter().filter(|config| config.config_source == SOURCE_TOPIC) {
            let value = config.value.as_deref().map_or(Cell::None, Cell::from);
            section.row(vec![result.resource_name.as_str().into(), config.name.as_str().into(), value]);
        }
    }
    Ok(section)
}

fn one(section: Section) -> Report {
    let mut report = Report::default();
    report.add(section);
    report
}
