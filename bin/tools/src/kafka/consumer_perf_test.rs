//! `kafka-consumer-perf-test`: reads a number of records as a member of a group, and prints the rates.

use super::KafkaTool;
use super::client_settings::ClientSettings;
use super::topic_pattern::topics;
use crate::cli::consume::{End, Limits, Session, Subscription};
use crate::cli::{Failed, host_and_port, print};
use crate::client::{EARLIEST, LATEST, OutOfRange, Reader};
use crate::datetime::format;
use crate::entropy::entropy;
use crate::signals::Stop;
use clap::{ArgGroup, Parser};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant, SystemTime};

const EXAMPLE: &str = "\
Example:
  ottla kafka-consumer-perf-test --topic perf --num-records 1000 --bootstrap-server 127.0.0.1:9092";

const MIB: f64 = 1024.0 * 1024.0;

/// Measure the throughput of consuming.
#[derive(Debug, Parser)]
#[command(after_help = EXAMPLE, group = ArgGroup::new("topics").required(true), group = ArgGroup::new("number").required(true))]
pub struct ConsumerPerfTest {
    /// Addresses of one or more brokers, separated by commas. The brokers name all others.
    #[arg(long, value_name = "HOST:PORT", required = true, value_delimiter = ',', value_parser = host_and_port)]
    bootstrap_server: Vec<String>,
    /// Name of the topic.
    #[arg(long, group = "topics")]
    topic: Option<String>,
    /// Read all topics that match this regular expression.
    #[arg(long, value_name = "REGEX", group = "topics")]
    include: Option<String>,
    /// Number of records.
    #[arg(long, value_name = "RECORDS", group = "number", value_parser = clap::value_parser!(u64).range(1..))]
    num_records: Option<u64>,
    /// The old name of --num-records.
    #[arg(long, value_name = "RECORDS", group = "number", value_parser = clap::value_parser!(u64).range(1..))]
    messages: Option<u64>,
    /// The consumer group. Default: a new one.
    #[arg(long)]
    group: Option<String>,
    /// Maximum bytes of one partition in a response.
    #[arg(long, value_name = "BYTES", default_value_t = 1_048_576, value_parser = clap::value_parser!(i32).range(1..))]
    fetch_size: i32,
    /// Where the group has no committed offset, start at the end.
    #[arg(long)]
    from_latest: bool,
    /// Stop when no record arrives for this many milliseconds.
    #[arg(long, value_name = "MS", num_args = 0..=1, default_value_t = 10_000, default_missing_value = "10000")]
    timeout: u64,
    /// Print a line for each interval instead of one for all.
    #[arg(long)]
    show_detailed_stats: bool,
    /// The interval, in milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 5000, value_parser = clap::value_parser!(u64).range(1..))]
    reporting_interval: u64,
    /// Form of the times, which are UTC.
    #[arg(long, value_name = "PATTERN", default_value = "yyyy-MM-dd HH:mm:ss:SSS")]
    date_format: String,
    /// Leave out the names of the columns.
    #[arg(long)]
    hide_header: bool,
    /// File with settings of Kafka's consumer.
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// A setting of Kafka's consumer. Only client.id and default.api.timeout.ms have an effect.
    #[arg(long, value_name = "NAME=VALUE")]
    command_property: Vec<String>,
    /// The old name of --command-config.
    #[arg(long = "consumer.config", value_name = "FILE", conflicts_with = "command_config")]
    consumer_config: Option<PathBuf>,
}

/// Figures at one moment.
#[derive(Clone, Copy)]
struct Count {
    time: Instant,
    records: u64,
    bytes: u64,
    rebalanced: Duration,
}

impl KafkaTool for ConsumerPerfTest {
    fn run(self) -> Result<ExitCode, Failed> {
        if self.messages.is_some() {
            print("Warning: --messages is deprecated. Use --num-records instead.\n")?;
        }
        if !self.hide_header {
            let start = if self.show_detailed_stats { "time, threadId" } else { "start.time, end.time" };
            print(&format!(
                "{start}, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, \
                 fetch.MB.sec, fetch.nMsg.sec\n"
            ))?;
        }
        let mut session = self.session()?;
        let rebalanced = session.rebalanced.clone();
        let records = self.num_records.or(self.messages);
        let limits = Limits { records, idle: Some(Duration::from_millis(self.timeout)) };
        let interval = Duration::from_millis(self.reporting_interval);
        let (start, start_time) = (Instant::now(), SystemTime::now());
        let first = Count { time: start, records: 0, bytes: 0, rebalanced: Duration::ZERO };
        let (mut last, mut count) = (first, first);
        let end = session.run(&limits, |found, _| {
            count.records += 1;
            count.bytes +=
                [found.record.key, found.record.value].into_iter().flatten().map(|part| part.len() as u64).sum::<u64>();
            // Looking at the clock takes longer than counting.
            if count.records % 1024 == 0 && last.time.elapsed() >= interval {
                count = Count { time: Instant::now(), rebalanced: rebalanced.get(), ..count };
                if self.show_detailed_stats {
                    self.print_interval(last, count)?;
                }
                last = count;
            }
            Ok(())
        })?;
        let end_time = SystemTime::now();
        if end == End::Idle {
            print(&format!(
                "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) exceeded. You can use the \
                 --timeout option to increase the timeout.\n",
                self.timeout
            ))?;
        }
        if !self.show_detailed_stats {
            let total = Count {
                time: start + end_time.duration_since(start_time).unwrap_or_default(),
                rebalanced: rebalanced.get(),
                ..count
            };
            let times = [start_time, end_time].map(|time| format(time, &self.date_format)).join(", ");
            print(&format!("{times}, {}\n", rates(first, total)))?;
        }
        Ok(match end {
            End::Stopped(signal) => ExitCode::from(signal.exit_code()),
            End::Enough | End::Idle | End::Unread => ExitCode::SUCCESS,
        })
    }
}

impl ConsumerPerfTest {
    fn session(&self) -> Result<Session, Failed> {
        let file = self.command_config.as_deref().or(self.consumer_config.as_deref());
        let settings = ClientSettings::of_client(file)?.with(&self.command_property)?;
        let stop = Stop::on_signals().map_err(Failed)?;
        let client = settings.client(self.bootstrap_server.clone())?;
        let client = client.named(settings.get("client.id").unwrap_or("perf-consumer-client")).until(stop.clone());
        settings.warn_of_unread();
        let topics = topics(self.topic.as_deref(), self.include.as_deref())?;
        let [number] = entropy().map_err(|error| Failed(format!("there are no random numbers: {error}")))?;
        let group = self.group.clone().unwrap_or_else(|| format!("perf-consumer-{}", number % 100_000));
        let start = if self.from_latest { LATEST } else { EARLIEST };
        let reader = Reader::new(OutOfRange::ContinueAt(start)).partition_bytes(self.fetch_size);
        Ok(Session::new(client, reader, Some(Subscription::new(&group, topics, start)), stop))
    }

    fn print_interval(&self, last: Count, now: Count) -> Result<(), Failed> {
        print(&format!("{}, 0, {}\n", format(SystemTime::now(), &self.date_format), rates(last, now)))
    }
}

/// Totals, and the rates between two moments: in all the time, then without that of rebalances.
#[expect(clippy::cast_precision_loss, reason = "figures for people")]
fn rates(from: Count, to: Count) -> String {
    let time = to.time - from.time;
    let rebalanced = to.rebalanced - from.rebalanced;
    let fetched = time.saturating_sub(rebalanced);
    let (mib, records) = ((to.bytes - from.bytes) as f64 / MIB, (to.records - from.records) as f64);
    let per = |amount: f64, time: Duration| if time.is_zero() { 0.0 } else { amount / time.as_secs_f64() };
    format!(
        "{:.4}, {:.4}, {}, {:.4}, {}, {}, {:.4}, {:.4}",
        to.bytes as f64 / MIB,
        per(mib, time),
        to.records,
        per(records, time),
        rebalanced.as_millis(),
        fetched.as_millis(),
        per(mib, fetched),
        per(records, fetched)
    )
}
