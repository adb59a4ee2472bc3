//! `kafka-producer-perf-test`: writes a number of records as fast as possible, or at a rate, and prints rates and latencies.
//!
//! Like `ottla bench produce`, this tool puts the same records into every batch. It reports the latency of Produce requests.
//! The latency in Kafka's tool also includes the time that a record waits in the producer's buffer.

mod transactions;

use super::KafkaTool;
use super::client_settings::ClientSettings;
use super::console_producer::parse_codec;
use crate::cli::bench::{Acks, Figures, Pipeline, Schedule, frame, judge};
use crate::cli::{Failed, host_and_port, print};
use crate::client::{Client, Link, Security, TopicPartition};
use crate::datetime::now_ms;
use crate::java_regex::Separator;
use crate::text_file;
use bytes::Bytes;
use clap::{ArgGroup, Parser};
use ottla_core::protocol::Text;
use ottla_core::random;
use ottla_core::record::{BatchBuilder, Codec};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};
use transactions::Transactions;

const EXAMPLES: &str = "\
Examples:
  ottla kafka-producer-perf-test --topic perf --num-records 10000 --record-size 100 --throughput -1 --bootstrap-server 127.0.0.1:9092
  ottla kafka-producer-perf-test --topic perf --num-records 1000 --record-size 100 --throughput 1000 --producer-props bootstrap.servers=127.0.0.1:9092 acks=all
  ottla kafka-producer-perf-test --topic perf --num-records 1000 --record-size 100 --throughput -1 --transactional-id perf --bootstrap-server 127.0.0.1:9092";

/// Kafka's defaults of `batch.size`, `linger.ms` and `max.in.flight.requests.per.connection`.
const BATCH_BYTES: u64 = 16_384;
const LINGER_MS: u64 = 5;
const IN_FLIGHT: usize = 5;
/// Kafka's default of `--transaction-duration-ms`.
const TRANSACTION_MS: u64 = 3_000;
const MIB: f64 = 1024.0 * 1024.0;

/// Measure the throughput and latency of producing.
#[derive(Debug, Parser)]
#[command(after_help = EXAMPLES, group = ArgGroup::new("payload").required(true))]
pub struct ProducerPerfTest {
    /// Addresses of one or more brokers, separated by commas. The setting bootstrap.servers also has them.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = host_and_port)]
    bootstrap_server: Vec<String>,
    /// Name of the topic.
    #[arg(long)]
    topic: String,
    /// Number of records.
    #[arg(long, value_name = "RECORDS", value_parser = clap::value_parser!(u64).range(1..))]
    num_records: u64,
    /// Records per second; -1: as many as possible.
    #[arg(long, value_name = "RECORDS")]
    throughput: i64,
    /// Bytes of a record.
    #[arg(long, value_name = "BYTES", group = "payload", value_parser = clap::value_parser!(u32).range(1..))]
    record_size: Option<u32>,
    /// Take the records from the lines of this file.
    #[arg(long, value_name = "FILE", group = "payload")]
    payload_file: Option<PathBuf>,
    /// The regular expression between the records of the file. Default: a line end.
    #[arg(long, value_name = "TEXT", default_value = "\\n")]
    payload_delimiter: String,
    /// Settings of Kafka's producer, such as bootstrap.servers=, acks=, batch.size=, linger.ms= or compression.type=.
    #[arg(long, value_name = "NAME=VALUE", num_args = 1..)]
    command_property: Vec<String>,
    /// The old name of --command-property.
    #[arg(long, value_name = "NAME=VALUE", num_args = 1..)]
    producer_props: Vec<String>,
    /// File with settings of Kafka's producer.
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// The old name of --command-config.
    #[arg(long = "producer.config", value_name = "FILE", conflicts_with = "command_config")]
    producer_config: Option<PathBuf>,
    /// Also print the figures without the first records.
    #[arg(long, value_name = "RECORDS", default_value_t = 0)]
    warmup_records: u64,
    /// Write in transactions with this transactional id.
    #[arg(long, value_name = "ID")]
    transactional_id: Option<String>,
    /// Write in transactions, and commit after this many milliseconds. Default with a transactional id: 3000.
    #[arg(long, value_name = "MS", value_parser = clap::value_parser!(u64).range(1..))]
    transaction_duration_ms: Option<u64>,
    /// Print the rates so far after every so many milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 5000, value_parser = clap::value_parser!(u64).range(1..))]
    reporting_interval: u64,
}

/// Where the records go, and how fast.
struct Load {
    topic: String,
    acks: Acks,
    codec: Codec,
    payloads: Vec<Vec<u8>>,
    /// Records in a batch.
    batch_records: u64,
    /// Records in a batch of `batch.size`.
    batch_records_max: u64,
    /// Records per second.
    rate: Option<u64>,
    leaders: Vec<(i32, String)>,
    security: Security,
    patience: Duration,
    transactions: Option<Transactions>,
}

/// A batch that is sent many times.
struct Batch {
    encoded: Bytes,
    records: u64,
    /// Bytes of the values.
    bytes: u64,
}

/// The figures of a part of the measurement.
#[derive(Default)]
struct Part {
    figures: Figures,
    time: Duration,
}

impl KafkaTool for ProducerPerfTest {
    fn run(self) -> Result<ExitCode, Failed> {
        if !self.producer_props.is_empty() {
            print(
                "Option --producer-props has been deprecated and will be removed in a future version. Use --command-property instead.\n",
            )?;
        }
        let file = self.command_config.as_deref().or(self.producer_config.as_deref());
        let settings = ClientSettings::of_client(file)?.with(&self.producer_props)?.with(&self.command_property)?;
        let mut load = self.load(&settings)?;
        settings.warn_of_unread();
        let warmup = self.warmup_records.min(self.num_records);
        if warmup > 0 {
            print(&format!("Warmup first {warmup} records. Steady state results will print after the complete test summary.\n"))?;
        }
        let mut total = self.measure(&mut load, warmup)?;
        if warmup > 0 {
            print("In steady state.\n")?;
        }
        let steady = self.measure(&mut load, self.num_records - warmup)?;
        total.add(&steady);
        total.print_total("records")?;
        if warmup > 0 {
            steady.print_total("steady state records")?;
        }
        Ok(ExitCode::SUCCESS)
    }
}

impl ProducerPerfTest {
    /// The values of the records.
    fn payloads(&self) -> Result<Vec<Vec<u8>>, Failed> {
        if let Some(path) = &self.payload_file {
            let text = text_file::read(path).map_err(|error| Failed(format!("{} can't be read: {error}", path.display())))?;
            let parts = if matches!(self.payload_delimiter.as_str(), "\\n" | "\n") {
                text_file::lines(&text).map(str::as_bytes).collect()
            } else {
                let parts = Separator::new(&self.payload_delimiter).and_then(|separator| separator.split(text.as_bytes()));
                parts.map_err(|why| Failed(format!("--payload-delimiter: {why}")))?
            };
            let lines: Vec<Vec<u8>> = parts.into_iter().filter(|line| !line.is_empty()).map(<[u8]>::to_vec).collect();
            return if lines.is_empty() { Err(Failed(format!("{} has no records", path.display()))) } else { Ok(lines) };
        }
        // Letters, as Kafka's tool sends them: they compress a little.
        let letter = |at| b'A' + u8::try_from(random::keyed_below(1, &[at], 26)).expect("below 26");
        Ok(vec![(0..u64::from(self.record_size.unwrap_or(1))).map(letter).collect()])
    }

    fn load(&self, settings: &ClientSettings) -> Result<Load, Failed> {
        let servers = match settings.get("bootstrap.servers") {
            Some(servers) if self.bootstrap_server.is_empty() => {
                servers.split(',').map(|server| host_and_port(server.trim())).collect::<Result<_, _>>().map_err(Failed)?
            }
            Some(_) | None => self.bootstrap_server.clone(),
        };
        if servers.is_empty() {
            return Err(Failed("--bootstrap-server or the setting bootstrap.servers is required".to_owned()));
        }
        let acks = match settings.get("acks") {
            Some("1") => Acks::Leader,
            Some("all" | "-1") | None => Acks::All,
            Some("0") => return Err(Failed("acks=0 can't be measured: brokers don't answer such requests".to_owned())),
            Some(other) => return Err(Failed(format!("acks={other} is neither 0, 1 nor all"))),
        };
        let number = |name: &str, default: u64| match settings.get(name) {
            Some(text) => text.parse().map_err(|_| Failed(format!("{name}={text} is not a number"))),
            None => Ok(default),
        };
        let payloads = self.payloads()?;
        let bytes = payloads.iter().map(Vec::len).sum::<usize>() / payloads.len();
        let full = number("batch.size", BATCH_BYTES)? / bytes.max(1) as u64;
        // At a low rate, a batch has the records that arrive within the linger time. But all batches are equal, so that those of a file are full.
        let rate = u64::try_from(self.throughput).ok().filter(|rate| *rate > 0);
        let linger_ms = number("linger.ms", LINGER_MS)?;
        let lingering =
            rate.filter(|_| self.payload_file.is_none()).map_or(u64::MAX, |rate| rate.saturating_mul(linger_ms) / 1000);
        let mut client = settings.client(servers)?;
        client.persist(|client| client.create_if_missing(&self.topic))?;
        let mut load = Load {
            topic: self.topic.clone(),
            acks,
            codec: parse_codec(settings.get("compression.type").unwrap_or("none"))?,
            payloads,
            batch_records: full.min(lingering).max(1),
            batch_records_max: full.max(1),
            rate,
            leaders: leaders(&mut client, &self.topic)?,
            security: client.security().clone(),
            patience: client.patience(),
            transactions: None,
        };
        let id = self.transactional_id.as_deref().or(settings.get("transactional.id"));
        if id.is_some() || self.transaction_duration_ms.is_some() {
            let duration = Duration::from_millis(self.transaction_duration_ms.unwrap_or(TRANSACTION_MS));
            let own_id = format!("performance-producer-{}", std::process::id());
            load.transactions = Some(Transactions::start(client, &load, id.unwrap_or(&own_id), duration)?);
        }
        Ok(load)
    }

    /// Writes so many records, and prints the rates from time to time.
    fn measure(&self, load: &mut Load, records: u64) -> Result<Part, Failed> {
        if let Some(mut transactions) = load.transactions.take() {
            let part = transactions.measure(self, load, records);
            load.transactions = Some(transactions);
            return part;
        }
        let mut total = Part::default();
        let interval = Duration::from_millis(self.reporting_interval);
        // The last batch has the rest.
        let batches = [(load.batch_records, records / load.batch_records), (records % load.batch_records, 1)];
        for (records, mut requests) in batches.into_iter().filter(|(records, requests)| *records > 0 && *requests > 0) {
            let batch = load.batch(records);
            let mut pipelines = load.connect(&batch, requests)?;
            while requests > 0 {
                let part = load.run(&mut pipelines, &batch, requests, interval)?;
                requests -= part.figures.requests;
                if requests > 0 {
                    part.print_interval()?;
                }
                total.add(&part);
            }
        }
        Ok(total)
    }
}

fn leaders(client: &mut Client, topic: &str) -> Result<Vec<(i32, String)>, Failed> {
    client.persist(|client| client.partitions(topic))?;
    let leaders = client.leaders(&BTreeSet::from([Text::from(topic)]))?;
    let led: BTreeMap<TopicPartition, i32> = leaders.into_iter().filter_map(|(at, leader)| Some((at, leader?))).collect();
    led.into_iter().map(|(at, leader)| Ok((at.partition, client.address(leader)?))).collect()
}

impl Load {
    fn batch(&self, records: u64) -> Batch {
        let now = now_ms();
        let mut batch = BatchBuilder::new().codec(self.codec);
        let mut bytes = 0;
        for (_, payload) in (0..records).zip(self.payloads.iter().cycle()) {
            batch.push(now, None, Some(payload));
            bytes += payload.len() as u64;
        }
        Batch { encoded: batch.build().freeze(), records, bytes }
    }

    /// One connection for each partition, but not more than requests.
    fn connect(&self, batch: &Batch, requests: u64) -> Result<Vec<Pipeline>, Failed> {
        let used = self.leaders.iter().take(usize::try_from(requests).unwrap_or(usize::MAX));
        let connect = |(partition, address): &(i32, String)| {
            let link = Link::connect(address, &self.security, self.patience)?;
            Ok(Pipeline::new(link, frame(&self.topic, self.acks, *partition, &batch.encoded)))
        };
        used.map(connect).collect()
    }

    /// Sends up to so many requests, for up to this time.
    #[expect(clippy::cast_precision_loss, reason = "rates are small")]
    fn run(&self, pipelines: &mut [Pipeline], batch: &Batch, requests: u64, time: Duration) -> Result<Part, Failed> {
        let start = Instant::now();
        let count = pipelines.len() as u64;
        let every = self.rate.map(|rate| Duration::from_secs_f64((batch.records * count) as f64 / rate as f64));
        let outcomes: Vec<Result<Figures, String>> = std::thread::scope(|scope| {
            let run = |(number, pipeline)| {
                let schedule = Schedule {
                    spins: true,
                    start,
                    from: start,
                    until: start + time,
                    in_flight: IN_FLIGHT,
                    every,
                    requests: Some(requests / count + u64::from(number < requests % count)),
                };
                let judge = judge(self.topic.len(), batch.records, batch.bytes);
                scope.spawn(move || Pipeline::run(pipeline, &schedule, judge))
            };
            let threads: Vec<_> = (0..).zip(pipelines.iter_mut()).map(run).collect();
            let join = |thread: std::thread::ScopedJoinHandle<'_, _>| {
                thread.join().unwrap_or_else(|_| Err("a connection's thread panicked".to_owned()))
            };
            threads.into_iter().map(join).collect()
        });
        let mut part = Part::default();
        for outcome in outcomes {
            part.figures.add(&outcome.map_err(Failed)?);
        }
        part.time = start.elapsed();
        Ok(part)
    }
}

impl Part {
    fn add(&mut self, other: &Part) {
        self.figures.add(&other.figures);
        self.time += other.time;
    }

    /// Records and MiB per second.
    #[expect(clippy::cast_precision_loss, reason = "figures for people")]
    fn rates(&self) -> (f64, f64) {
        let seconds = self.time.as_secs_f64();
        (self.figures.records as f64 / seconds, self.figures.bytes as f64 / MIB / seconds)
    }

    fn print_interval(&self) -> Result<(), Failed> {
        let (records, mib) = self.rates();
        print(&format!(
            "{} records sent, {records:.1} records/sec ({mib:.2} MB/sec), {:.1} ms avg latency, {:.1} ms max latency.\n",
            self.figures.records,
            self.figures.latency_ms_mean(),
            self.figures.latency_ms(1.0),
        ))
    }

    fn print_total(&self, what: &str) -> Result<(), Failed> {
        let (records, mib) = self.rates();
        let at = |quantile| self.figures.latency_ms(quantile);
        print(&format!(
            "{} {what} sent, {records:.6} records/sec ({mib:.2} MB/sec), {:.2} ms avg latency, {:.2} ms max latency, {:.0} ms 50th, \
             {:.0} ms 95th, {:.0} ms 99th, {:.0} ms 99.9th.\n",
            self.figures.records,
            self.figures.latency_ms_mean(),
            at(1.0),
            at(0.5),
            at(0.95),
            at(0.99),
            at(0.999),
        ))
    }
}
