//! `kafka-console-producer`: writes lines of standard input to a topic, one record per line.

mod line_format;

use super::KafkaTool;
use super::client_settings::{ClientSettings, pairs};
use crate::cli::produce::produce_lines;
use crate::cli::{Failed, host_and_port, print};
use crate::client::producer::{Acks, Producer, Settings};
use crate::signals::Stop;
use clap::Parser;
use line_format::LineFormat;
use ottla_core::record::{Codec, Draft};
use std::io::{IsTerminal, stdin, stdout};
use std::path::PathBuf;
use std::process::ExitCode;

const EXAMPLES: &str = "\
Examples:
  echo 'user1 login' | ottla kafka-console-producer --topic user-events --bootstrap-server 127.0.0.1:9092
  echo 'user1:login' | ottla kafka-console-producer --topic user-events --property parse.key=true --property key.separator=: --bootstrap-server 127.0.0.1:9092";

/// Maximum number of records in a batch.
const BATCH_RECORDS: u32 = 10_000;

/// Write lines of standard input to a topic.
#[derive(Debug, Parser)]
#[command(after_help = EXAMPLES)]
pub struct ConsoleProducer {
    /// Addresses of one or more brokers, separated by commas. The brokers name all others.
    #[arg(long, value_name = "HOST:PORT", required = true, value_delimiter = ',', value_parser = host_and_port)]
    bootstrap_server: Vec<String>,
    /// Name of the topic.
    #[arg(long)]
    topic: String,
    /// How a line is read: parse.key=true, key.separator=, parse.headers=true, headers.delimiter=, headers.separator=,
    /// headers.key.separator=, null.marker=, ignore.error=true. Repeat the option for more.
    #[arg(long, value_name = "NAME=VALUE")]
    reader_property: Vec<String>,
    /// The old name of --reader-property.
    #[arg(long, value_name = "NAME=VALUE")]
    property: Vec<String>,
    /// File with settings for reading lines.
    #[arg(long, value_name = "FILE")]
    reader_config: Option<PathBuf>,
    /// Class that reads the lines: only Kafka's own.
    #[arg(long, value_name = "CLASS")]
    line_reader: Option<String>,
    /// Which replicas must have a record: 0 (none), 1 (the leader), or -1 and all (all in-sync replicas, the default).
    #[arg(long, value_name = "ACKS")]
    request_required_acks: Option<String>,
    /// Compress the records with gzip, snappy, lz4 or zstd. Without a value: gzip.
    #[arg(long, value_name = "CODEC", num_args = 0..=1, default_missing_value = "gzip")]
    compression_codec: Option<String>,
    /// Send each record alone, and wait for its acknowledgement.
    #[arg(long)]
    sync: bool,
    /// File with settings of Kafka's producer.
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// A setting of Kafka's producer: acks, compression.type or client.id. Others have no effect.
    #[arg(long, value_name = "NAME=VALUE")]
    command_property: Vec<String>,
    /// The old name of --command-config.
    #[arg(long = "producer.config", value_name = "FILE", conflicts_with = "command_config")]
    producer_config: Option<PathBuf>,
    /// The old name of --command-property.
    #[arg(long, value_name = "NAME=VALUE", conflicts_with = "command_property")]
    producer_property: Vec<String>,
    #[command(flatten)]
    tuning: Tuning,
}

/// Options that tune buffers, pauses and retries of Kafka's producer. Ottla's sends as soon as the input pauses, and retries for a minute.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Options without effect")]
struct Tuning {
    /// Bytes of a batch.
    #[arg(long, value_name = "BYTES")]
    batch_size: Option<u64>,
    /// Bytes of a batch.
    #[arg(long, value_name = "BYTES")]
    max_partition_memory_bytes: Option<u64>,
    /// Bytes of all waiting records.
    #[arg(long, value_name = "BYTES")]
    max_memory_bytes: Option<u64>,
    /// Milliseconds that a record waits for others.
    #[arg(long, value_name = "MS")]
    timeout: Option<u64>,
    /// Milliseconds to wait for metadata.
    #[arg(long, value_name = "MS")]
    max_block_ms: Option<u64>,
    /// Milliseconds to wait for an acknowledgement.
    #[arg(long, value_name = "MS")]
    request_timeout_ms: Option<u64>,
    /// Milliseconds between two requests for metadata.
    #[arg(long, value_name = "MS")]
    metadata_expiry_ms: Option<u64>,
    /// Number of retries.
    #[arg(long, value_name = "COUNT")]
    message_send_max_retries: Option<u64>,
    /// Milliseconds between two attempts.
    #[arg(long, value_name = "MS")]
    retry_backoff_ms: Option<u64>,
    /// Bytes of the socket's buffer.
    #[arg(long, value_name = "BYTES")]
    socket_buffer_size: Option<u64>,
}

impl KafkaTool for ConsoleProducer {
    fn run(self) -> Result<ExitCode, Failed> {
        self.warn()?;
        let format = self.format()?;
        let file = self.command_config.as_deref().or(self.producer_config.as_deref());
        let settings = ClientSettings::of_client(file)?.with(&self.command_property)?.with(&self.producer_property)?;
        if let Some(id) = settings.get("transactional.id") {
            let why = "this tool writes no transactions, as Kafka's; use `ottla produce --transactional-id";
            return Err(Failed(format!("transactional.id={id} can't be used: {why} {id}`")));
        }
        let mut client =
            settings.client(self.bootstrap_server.clone())?.named(settings.get("client.id").unwrap_or("console-producer"));
        client.persist(|client| client.create_if_missing(&self.topic))?;
        let acks = self.request_required_acks.as_deref().or(settings.get("acks")).unwrap_or("all");
        let codec = self.compression_codec.as_deref().or(settings.get("compression.type")).unwrap_or("none");
        settings.warn_of_unread();
        let target = Settings {
            transactional: None,
            acks: parse_acks(acks)?,
            batch_records: if self.sync { 1 } else { BATCH_RECORDS },
            codec: parse_codec(codec)?,
        };
        let mut producer = Producer::start(client, target, &[&self.topic])?;
        let is_typed = stdin().is_terminal() && stdout().is_terminal();
        let prompt = || if is_typed { print(">") } else { Ok(()) };
        let mut number = 0;
        prompt()?;
        produce_lines(&mut producer, &Stop::default(), |producer, line| {
            number += 1;
            let parts = format.parse(line, number)?;
            let record = Draft { key: parts.key, value: parts.value, headers: &parts.headers, ..Draft::default() };
            producer.add_now(&self.topic, None, &record)?;
            prompt()
        })?;
        Ok(ExitCode::SUCCESS)
    }
}

impl ConsoleProducer {
    /// Kafka's tool prints these sentences on standard output.
    fn warn(&self) -> Result<(), Failed> {
        let old = [
            (!self.property.is_empty(), "--property", "--reader-property"),
            (!self.producer_property.is_empty(), "--producer-property", "--command-property"),
            (self.producer_config.is_some(), "--producer.config", "--command-config"),
        ];
        for (_, old, new) in old.into_iter().filter(|(is_used, ..)| *is_used) {
            print(&format!("Warning: {old} is deprecated and will be removed in a future version. Use {new} instead.\n"))?;
        }
        Ok(())
    }

    fn format(&self) -> Result<LineFormat, Failed> {
        if let Some(class) = self.line_reader.as_ref().filter(|class| !class.ends_with("LineMessageReader")) {
            return Err(Failed(format!("there is no reader {class}: Ottla has only org.apache.kafka.tools.LineMessageReader")));
        }
        let mut properties = ClientSettings::read(self.reader_config.as_deref())?.into_pairs();
        properties.extend(pairs(&self.property)?);
        properties.extend(pairs(&self.reader_property)?);
        LineFormat::new(&properties)
    }
}

/// The value of Kafka's setting `acks`.
pub fn parse_acks(text: &str) -> Result<Acks, Failed> {
    match text {
        "0" => Ok(Acks::None),
        "1" => Ok(Acks::Leader),
        "-1" | "all" => Ok(Acks::All),
        _ => Err(Failed(format!("Invalid value {text} for configuration acks: String must be one of: all, -1, 0, 1"))),
    }
}

/// The value of Kafka's setting `compression.type`.
pub fn parse_codec(text: &str) -> Result<Codec, Failed> {
    const NAMES: [&str; 5] = ["none", "gzip", "snappy", "lz4", "zstd"];
    let found = NAMES.iter().zip(Codec::ALL).find(|(name, _)| **name == text).map(|(_, codec)| codec);
    let sentence =
        || format!("Invalid value {text} for configuration compression.type: String must be one of: {}", NAMES.join(", "));
    found.ok_or_else(|| Failed(sentence()))
}
