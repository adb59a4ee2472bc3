//! `kafka-console-share-consumer`: prints the records of a topic as a member of a share group.
//!
//! The tool acknowledges a record only after it has printed it. It acquires no more records than `--max-messages` allows, so it
//! does not raise the delivery counts of the others.

use super::KafkaTool;
use super::client_settings::ClientSettings;
use super::console_consumer::formatter::{Formatter, FormatterOptions};
use super::console_consumer::{report_end, warn_of_old_options};
use crate::cli::consume::End;
use crate::cli::{Failed, host_and_port, print, print_bytes};
use crate::client::{Acknowledgement, Client, Found, ShareConsumer};
use crate::signals::Stop;
use clap::Parser;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

const EXAMPLES: &str = "\
Examples:
  ottla kafka-console-share-consumer --topic user-events --group workers --timeout-ms 1000 --bootstrap-server 127.0.0.1:9092
  ottla kafka-console-share-consumer --topic user-events --release --max-messages 1 --formatter-property print.delivery=true --timeout-ms 1000 --bootstrap-server 127.0.0.1:9092";

/// The default of the group and of the client id.
const NAME: &str = "console-share-consumer";
/// Kafka's default of `max.poll.records`.
const POLL_RECORDS: u16 = 500;

/// Print the records of a topic as a member of a share group.
#[derive(Debug, Parser)]
#[command(after_help = EXAMPLES)]
pub struct ConsoleShareConsumer {
    /// Addresses of one or more brokers, separated by commas. The brokers name all others.
    #[arg(long, value_name = "HOST:PORT", required = true, value_delimiter = ',', value_parser = host_and_port)]
    bootstrap_server: Vec<String>,
    /// Name of the topic.
    #[arg(long)]
    topic: String,
    /// Join this share group. A new group starts where its setting share.auto.offset.reset says. Default: console-share-consumer.
    #[arg(long)]
    group: Option<String>,
    /// Stop after this many records.
    #[arg(long, value_name = "RECORDS")]
    max_messages: Option<i64>,
    /// Stop when no record arrives for this many milliseconds.
    #[arg(long, value_name = "MS")]
    timeout_ms: Option<i64>,
    /// Reject each printed record instead of accepting it.
    #[arg(long, conflicts_with = "release")]
    reject: bool,
    /// Release each printed record, so that the group gets it again. Each release uses up one of the record's deliveries.
    #[arg(long)]
    release: bool,
    /// Reject a record that can't be printed, and continue.
    #[arg(long)]
    reject_message_on_error: bool,
    #[command(flatten)]
    output: FormatterOptions,
    /// Print shutdown_complete at the end.
    #[arg(long)]
    enable_systest_events: bool,
    /// File with settings of Kafka's share consumer.
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// A setting of Kafka's share consumer: group.id, client.id, max.poll.records or allow.auto.create.topics. Others have no effect.
    #[arg(long, value_name = "NAME=VALUE")]
    command_property: Vec<String>,
    /// The old name of --command-config.
    #[arg(long, value_name = "FILE", conflicts_with = "command_config")]
    consumer_config: Option<PathBuf>,
    /// The old name of --command-property.
    #[arg(long, value_name = "NAME=VALUE", conflicts_with = "command_property")]
    consumer_property: Vec<String>,
}

impl KafkaTool for ConsoleShareConsumer {
    fn run(self) -> Result<ExitCode, Failed> {
        warn_of_old_options([
            self.output.old_option(),
            (!self.consumer_property.is_empty(), "--consumer-property", "--command-property"),
            (self.consumer_config.is_some(), "--consumer-config", "--command-config"),
        ])?;
        let file = self.command_config.as_deref().or(self.consumer_config.as_deref());
        let settings = ClientSettings::of_client(file)?.with(&self.command_property)?.with(&self.consumer_property)?;
        let mut printer = Printer {
            options: &self,
            formatter: self.output.formatter()?,
            poll_records: poll_records(&settings)?,
            count: 0,
            end: None,
        };
        let mut consumer = self.consumer(&settings)?;
        let client = self.client(&settings)?;
        settings.warn_of_unread();

        let stop = Stop::on_signals().map_err(Failed)?;
        let mut client = client.until(stop.clone());
        let end = printer.read(&mut consumer, &mut client, &stop);
        let end = stop.signal().map_or(end, |signal| Ok(End::Stopped(signal)));
        if matches!(end, Ok(End::Stopped(_)) | Err(_)) {
            client.finish();
        }
        let closed = consumer.close(&mut client).map(warn_unless_confirmed).map_err(Failed::from);
        let code = report_end(end.and_then(|end| closed.map(|()| end)), printer.count);
        if self.enable_systest_events {
            print("shutdown_complete\n")?;
        }
        code
    }
}

impl ConsoleShareConsumer {
    fn consumer(&self, settings: &ClientSettings) -> Result<ShareConsumer, Failed> {
        let group = match (self.group.as_deref(), settings.get("group.id")) {
            (Some(one), Some(other)) if one != other => {
                return Err(Failed(format!("--group {one} and group.id={other} name different groups")));
            }
            (one, other) => one.or(other).unwrap_or(NAME),
        };
        ShareConsumer::new(group, &[&self.topic]).map_err(|error| Failed(format!("there are no random numbers: {error}")))
    }

    fn client(&self, settings: &ClientSettings) -> Result<Client, Failed> {
        let mut client = settings.client(self.bootstrap_server.clone())?.named(settings.get("client.id").unwrap_or(NAME));
        if settings.get("allow.auto.create.topics") != Some("false") {
            client.persist(|client| client.create_if_missing(&self.topic))?;
        }
        Ok(client)
    }
}

fn warn_unless_confirmed(is_confirmed: bool) {
    if !is_confirmed {
        eprintln!("WARN The broker has not confirmed the last acknowledgements. The group may get these records again.");
    }
}

fn poll_records(settings: &ClientSettings) -> Result<u16, Failed> {
    let Some(text) = settings.get("max.poll.records") else { return Ok(POLL_RECORDS) };
    let count = text.parse::<u32>().ok().filter(|count| *count > 0).map(|count| u16::try_from(count).unwrap_or(u16::MAX));
    count.ok_or_else(|| Failed(format!("max.poll.records={text} is not a positive number")))
}

/// Prints records and chooses their acknowledgements.
struct Printer<'a> {
    options: &'a ConsoleShareConsumer,
    formatter: Formatter,
    poll_records: u16,
    count: u64,
    /// The reason why no further record can be printed.
    end: Option<Result<End, Failed>>,
}

impl Printer<'_> {
    fn read(&mut self, consumer: &mut ShareConsumer, client: &mut Client, stop: &Stop) -> Result<End, Failed> {
        let idle = self.options.timeout_ms.and_then(|timeout| u64::try_from(timeout).ok()).map(Duration::from_millis);
        let mut last_record = Instant::now();
        while self.wanted() > 0 {
            let before = self.count;
            consumer.poll(client, self.wanted(), &mut |found, delivery_count| self.take(found, delivery_count))?;
            if let Some(signal) = stop.signal() {
                return Ok(End::Stopped(signal));
            }
            warn_unless_confirmed(consumer.commit(client)?);
            if let Some(end) = self.end.take() {
                return end;
            }
            if self.count > before {
                last_record = Instant::now();
            } else if idle.is_some_and(|idle| last_record.elapsed() >= idle) {
                return Ok(End::Idle);
            }
        }
        Ok(End::Enough)
    }

    /// The number of records for the next poll.
    fn wanted(&self) -> u16 {
        let left = self.options.max_messages.and_then(|max| u64::try_from(max).ok()).unwrap_or(u64::MAX) - self.count;
        u16::try_from(left).unwrap_or(u16::MAX).min(self.poll_records)
    }

    fn take(&mut self, found: &Found<'_>, delivery_count: i16) -> Acknowledgement {
        if self.end.is_some() || self.wanted() == 0 {
            return Acknowledgement::Release;
        }
        self.count += 1;
        let mut line = Vec::new();
        let printed = match self.formatter.write(found, Some(delivery_count), &mut line) {
            Err(Failed(why)) if self.options.reject_message_on_error => {
                eprintln!("ERROR Error processing message, rejecting this message: {why}");
                return Acknowledgement::Reject;
            }
            written => written.and_then(|()| print_bytes(&line)),
        };
        match printed {
            Ok(true) if self.options.reject => Acknowledgement::Reject,
            Ok(true) if self.options.release => Acknowledgement::Release,
            Ok(true) => Acknowledgement::Accept,
            Ok(false) | Err(_) => {
                self.end = Some(printed.map(|_| End::Unread));
                Acknowledgement::Release
            }
        }
    }
}
