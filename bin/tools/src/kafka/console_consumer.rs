//! `kafka-console-consumer`: prints the records of topics, as a member of a group or from one partition.

mod columns;
mod deserializer;
pub(super) mod formatter;
mod offsets_topic;

use super::KafkaTool;
use super::client_settings::ClientSettings;
use super::topic_pattern::topics;
use crate::cli::consume::{End, Limits, Session, Subscription};
use crate::cli::{Failed, host_and_port, print};
use crate::client::{ClassicMember, Client, Committed, ConsumerMember, EARLIEST, LATEST, OutOfRange, Reader, TopicPartition};
use crate::entropy::entropy;
use crate::signals::Stop;
use clap::Parser;
use formatter::FormatterOptions;
use ottla_core::protocol::Text;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

const EXAMPLES: &str = "\
Examples:
  ottla kafka-console-consumer --topic user-events --from-beginning --max-messages 1 --bootstrap-server 127.0.0.1:9092
  ottla kafka-console-consumer --topic user-events --group user-service --timeout-ms 1000 --bootstrap-server 127.0.0.1:9092
  ottla kafka-console-consumer --topic user-events --partition 0 --offset 1 --property print.key=true --timeout-ms 1000 --bootstrap-server 127.0.0.1:9092";

/// Print the records of topics.
#[derive(Debug, Parser)]
#[command(after_help = EXAMPLES)]
pub struct ConsoleConsumer {
    /// Addresses of one or more brokers, separated by commas. The brokers name all others.
    #[arg(long, value_name = "HOST:PORT", required = true, value_delimiter = ',', value_parser = host_and_port)]
    bootstrap_server: Vec<String>,
    /// Name of the topic.
    #[arg(long)]
    topic: Option<String>,
    /// Read all topics that match this regular expression.
    #[arg(long, value_name = "REGEX")]
    include: Option<String>,
    /// Join this consumer group, and commit the offsets of printed records. Default: a new group that commits none.
    #[arg(long)]
    group: Option<String>,
    /// Read this partition only, without a group.
    #[arg(long)]
    partition: Option<i32>,
    /// With --partition, where to start: earliest, latest or an offset. Default: latest.
    #[arg(long)]
    offset: Option<String>,
    /// Where the group has no committed offset, start at the first record instead of the end.
    #[arg(long)]
    from_beginning: bool,
    /// Stop after this many records.
    #[arg(long, value_name = "RECORDS")]
    max_messages: Option<i64>,
    /// Stop when no record arrives for this many milliseconds.
    #[arg(long, value_name = "MS")]
    timeout_ms: Option<i64>,
    /// read_committed skips the records of transactions that did not commit. Default: read_uncommitted.
    #[arg(long, value_name = "LEVEL", value_parser = ["read_committed", "read_uncommitted"])]
    isolation_level: Option<String>,
    #[command(flatten)]
    output: FormatterOptions,
    /// Continue after a record that can't be printed.
    #[arg(long)]
    skip_message_on_error: bool,
    /// Print shutdown_complete at the end.
    #[arg(long)]
    enable_systest_events: bool,
    /// File with settings of Kafka's consumer.
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// A setting of Kafka's consumer: group.id, group.protocol, client.id, auto.offset.reset, enable.auto.commit, isolation.level or
    /// allow.auto.create.topics. Others have no effect.
    #[arg(long, value_name = "NAME=VALUE")]
    command_property: Vec<String>,
    /// The old name of --command-config.
    #[arg(long = "consumer.config", value_name = "FILE", conflicts_with = "command_config")]
    consumer_config: Option<PathBuf>,
    /// The old name of --command-property.
    #[arg(long, value_name = "NAME=VALUE", conflicts_with = "command_property")]
    consumer_property: Vec<String>,
}

impl KafkaTool for ConsoleConsumer {
    fn run(self) -> Result<ExitCode, Failed> {
        self.check()?;
        self.warn()?;
        let formatter = self.output.formatter()?;
        let settings = self.settings()?;
        let mut session = self.session(&settings)?;
        settings.warn_of_unread();
        let limits = Limits {
            records: self.max_messages.and_then(|max| u64::try_from(max).ok()),
            idle: self.timeout_ms.and_then(|timeout| u64::try_from(timeout).ok()).map(Duration::from_millis),
        };
        let end = if limits.records == Some(0) {
            Ok(End::Enough)
        } else {
            session.run(&limits, |found, output| match formatter.write(found, None, output) {
                Err(Failed(why)) if self.skip_message_on_error => {
                    eprintln!("ERROR Error processing message, skipping this message: {why}");
                    Ok(())
                }
                written => written,
            })
        };
        let code = report_end(end, session.count);
        if self.enable_systest_events {
            print("shutdown_complete\n")?;
        }
        code
    }
}

impl ConsoleConsumer {
    /// Refuses options that contradict each other, in the words of Kafka's tool.
    fn check(&self) -> Result<(), Failed> {
        let sentence = if self.topic.is_some() == self.include.is_some() {
            "Exactly one of the following arguments is required: [topic], [include]"
        } else if self.partition.is_some() && self.topic.is_none() {
            "The topic is required when partition is specified."
        } else if self.partition.is_none() && self.offset.is_some() {
            "The partition is required when offset is specified."
        } else if self.from_beginning && self.offset.is_some() {
            "Options from-beginning and offset cannot be specified together."
        } else {
            return Ok(());
        };
        Err(Failed(sentence.to_owned()))
    }

    fn warn(&self) -> Result<(), Failed> {
        warn_of_old_options([
            self.output.old_option(),
            (!self.consumer_property.is_empty(), "--consumer-property", "--command-property"),
            (self.consumer_config.is_some(), "--consumer.config", "--command-config"),
        ])
    }

    fn settings(&self) -> Result<ClientSettings, Failed> {
        let file = self.command_config.as_deref().or(self.consumer_config.as_deref());
        ClientSettings::of_client(file)?.with(&self.command_property)?.with(&self.consumer_property)
    }

    /// Where partitions without a committed offset start.
    fn start(&self, settings: &ClientSettings) -> Result<i64, Failed> {
        match settings.get("auto.offset.reset") {
            Some(reset) if self.from_beginning && reset != "earliest" => Err(Failed(format!(
                "Can't simultaneously specify --from-beginning and 'auto.offset.reset={reset}', please remove one option"
            ))),
            Some("earliest") => Ok(EARLIEST),
            Some("latest") | None => Ok(if self.from_beginning { EARLIEST } else { LATEST }),
            Some(other) => Err(Failed(format!("auto.offset.reset={other} is not supported: use earliest or latest"))),
        }
    }

    fn session(&self, settings: &ClientSettings) -> Result<Session, Failed> {
        let start = self.start(settings)?;
        let isolation = self.isolation_level.as_deref().or(settings.get("isolation.level"));
        let reader = Reader::new(OutOfRange::ContinueAt(start));
        let mut reader = if isolation == Some("read_committed") { reader.committed_only() } else { reader };
        let group = self.group(settings)?;
        let client = settings.client(self.bootstrap_server.clone())?;
        let mut client = client.named(settings.get("client.id").unwrap_or("console-consumer"));
        if let Some(topic) = self.topic.as_deref().filter(|_| settings.get("allow.auto.create.topics") != Some("false")) {
            client.persist(|client| client.create_if_missing(topic))?;
        }
        // Up to here, a signal ends the program at once: there is no group to leave.
        let stop = Stop::on_signals().map_err(Failed)?;
        let mut client = client.until(stop.clone());
        if let Some(partition) = self.partition {
            reader.assign(self.position(&mut client, partition, start)?);
            return Ok(Session::new(client, reader, None, stop));
        }
        let topics = topics(self.topic.as_deref(), self.include.as_deref())?;
        let no_entropy = |error| Failed(format!("there are no random numbers: {error}"));
        let [number] = entropy().map_err(no_entropy)?;
        let own_group = format!("console-consumer-{}", number % 100_000);
        let name = group.as_ref().unwrap_or(&own_group);
        let mut subscription = Subscription::new(name, topics, start);
        if settings.get("group.protocol").is_some_and(|protocol| protocol.eq_ignore_ascii_case("consumer")) {
            subscription = subscription.with_member(Box::new(ConsumerMember::new(name).map_err(no_entropy)?));
        } else if let Some(timeout) = settings.time("session.timeout.ms")? {
            subscription = subscription.with_member(Box::new(ClassicMember::new(name).with_session_timeout(timeout)));
        }
        // The offsets of a group that only this process knows would be of no use.
        let commits = settings.get("enable.auto.commit").map_or(group.is_some(), |commits| commits == "true");
        if !commits {
            subscription = subscription.without_commits();
        }
        Ok(Session::new(client, reader, Some(subscription), stop))
    }

    /// The group that the user chose.
    fn group(&self, settings: &ClientSettings) -> Result<Option<String>, Failed> {
        let groups: BTreeSet<&str> = self.group.as_deref().into_iter().chain(settings.get("group.id")).collect();
        if groups.len() > 1 {
            let names: Vec<String> = groups.iter().map(|group| format!("'{group}'")).collect();
            return Err(Failed(format!(
                "The group ids provided in different places (directly using '--group', via '--consumer-property', or via \
                 '--consumer.config') do not match. Detected group ids: {}",
                names.join(", ")
            )));
        }
        if self.partition.is_some() && !groups.is_empty() {
            return Err(Failed("Options group and partition cannot be specified together.".to_owned()));
        }
        Ok(groups.first().map(ToString::to_string))
    }

    fn position(&self, client: &mut Client, partition: i32, start: i64) -> Result<BTreeMap<TopicPartition, Committed>, Failed> {
        let at = TopicPartition::new(&Text::from(self.topic.as_deref().unwrap_or_default()), partition);
        let time = match self.offset.as_deref() {
            None => start,
            Some("earliest") => EARLIEST,
            Some("latest") => LATEST,
            Some(text) => {
                let Some(offset) = text.parse().ok().filter(|offset| *offset >= 0) else {
                    return Err(Failed(format!(
                        "The provided offset value '{text}' is incorrect. Valid values are 'earliest', 'latest', or a \
                         non-negative long."
                    )));
                };
                return Ok(BTreeMap::from([(at, Committed { offset, leader_epoch: -1 })]));
            }
        };
        let offsets = client.log_offsets(&BTreeSet::from([at]), time)?.into_iter();
        offsets.map(|(at, offset)| Ok((at, Committed { offset: offset?, leader_epoch: -1 }))).collect()
    }
}

/// Takes whether an old option is used, its name and its new name. Kafka's tools print these sentences on standard output.
pub(super) fn warn_of_old_options(old: [(bool, &str, &str); 3]) -> Result<(), Failed> {
    for (_, old, new) in old.into_iter().filter(|(is_used, ..)| *is_used) {
        print(&format!("Option {old} is deprecated and will be removed in a future version. Use {new} instead.\n"))?;
    }
    Ok(())
}

/// Prints a console consumer's last lines, and chooses its exit code.
pub(super) fn report_end(end: Result<End, Failed>, count: u64) -> Result<ExitCode, Failed> {
    match end {
        Ok(End::Idle) => {
            eprintln!("ERROR Error processing message, terminating consumer process:");
            eprintln!("org.apache.kafka.common.errors.TimeoutException");
        }
        Ok(End::Unread) => eprintln!("Unable to write to standard out, closing consumer."),
        Ok(End::Enough | End::Stopped(_)) | Err(_) => {}
    }
    eprintln!("Processed a total of {count} messages");
    Ok(match end? {
        End::Stopped(signal) => ExitCode::from(signal.exit_code()),
        End::Enough | End::Idle | End::Unread => ExitCode::SUCCESS,
    })
}
