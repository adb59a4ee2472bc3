//! `ottla bench outage`: produces one record after the other and measures the longest time without an acknowledgement.
//!
//! `ottla bench outage` writes to the partitions in turn. When a leader fails, the benchmark sends one record to each partition
//! that the failed broker led, and retries until all are acknowledged. The outage lasts from the failed broker's last
//! acknowledgement until the last of these records is acknowledged.

use super::super::output::{Cell, Report, Section};
use super::super::{Failed, Print, Reach};
use super::topic::NewTopic;
use crate::client::{Client, Failure, Target};
use crate::datetime::now_ms;
use ottla_core::protocol::messages::produce::{ProduceRequest, request};
use ottla_core::protocol::{ErrorCode, Text};
use ottla_core::record::BatchBuilder;
use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Pause after a failed attempt, so that the producer does not spin while a broker is down.
const PAUSE: Duration = Duration::from_millis(1);
/// Timeout of a request, milliseconds.
const TIMEOUT_MS: i32 = 5_000;

/// Measures the longest time without an acknowledgement.
#[derive(Debug, clap::Args)]
pub struct Outage {
    #[command(flatten)]
    reach: Reach,
    /// Name of the topic. The command writes with acks=all, and creates the topic if it does not exist.
    #[arg(long, default_value = "bench-outage")]
    topic: String,
    /// Number of partitions to write to. When a broker fails, the benchmark measures the time until it can write again to every
    /// partition that this broker led.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(i32).range(1..=10_000))]
    partitions: i32,
    /// Send at most this many records per second (default: no limit). A low rate inflates the result, because the pause between
    /// two records counts as outage time.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    rate: Option<u32>,
    /// Size of a record's value in bytes.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u16).range(0..=8192))]
    record_bytes: u16,
    /// Replication factor, used only if the benchmark creates the topic; -1 means the broker's default.replication.factor.
    #[arg(long, default_value_t = -1, allow_hyphen_values = true)]
    replication_factor: i16,
    /// Measure for this many seconds. The time starts when the first record is acknowledged.
    #[arg(long, value_name = "S", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    seconds: u64,
    /// If a broker does not answer within this many milliseconds, look up the partition's leader again and retry. Use this option
    /// to measure failover when a broker hangs.
    #[arg(long, value_name = "MS", value_parser = clap::value_parser!(u64).range(1..))]
    request_timeout_ms: Option<u64>,
    /// Exit as soon as the brokers have acknowledged one record for each partition, and report how long that took. Use this flag
    /// to time a cluster's startup.
    #[arg(long)]
    until_acknowledged: bool,
    #[command(flatten)]
    print: Print,
}

/// The producer tracks the leaders, and the partitions that have not accepted their record yet.
#[derive(Debug, Default)]
struct Progress {
    /// The leader of each partition that has one. Empty after a failure.
    leaders: BTreeMap<i32, i32>,
    /// When each broker acknowledged a record last.
    heard: BTreeMap<i32, Instant>,
    /// Partitions that have to accept a record before the next one has its turn.
    due: BTreeSet<i32>,
    acknowledged: u64,
    /// How often a leader failed after the first acknowledgement.
    failures: u64,
}

impl Outage {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        let start = Instant::now();
        let mut client = self.reach.client();
        let mut progress = Progress { due: (0..self.partitions).collect(), ..Progress::default() };
        self.persist(&mut client, &mut progress)?;
        let first = start.elapsed();
        if let Some(ms) = self.request_timeout_ms {
            client.set_patience(Duration::from_millis(ms));
        }
        let pace = self.rate.map_or(Duration::ZERO, |rate| Duration::from_secs(1) / rate);
        let (mut last, mut next, mut longest) = (Instant::now(), Instant::now(), Duration::ZERO);
        for partition in (0..self.partitions).cycle() {
            if self.until_acknowledged || start.elapsed() > first + Duration::from_secs(self.seconds) {
                break;
            }
            std::thread::sleep(next.saturating_duration_since(Instant::now()));
            next = (next + pace).max(Instant::now());
            progress.due.insert(partition);
            let leader = progress.leaders.get(&partition).copied();
            if self.attempt(&mut client, &mut progress).is_err() {
                progress.failures += 1;
                last = leader.and_then(|leader| progress.heard.remove(&leader)).unwrap_or(last);
                let led = std::mem::take(&mut progress.leaders).into_iter().filter(|(_, other)| Some(*other) == leader);
                progress.due.extend(led.map(|(partition, _)| partition));
                self.persist(&mut client, &mut progress)?;
            }
            longest = longest.max(last.elapsed());
            last = Instant::now();
        }
        let ms = |span: Duration| Cell::Text(format!("{:.1}", span.as_secs_f64() * 1000.0));
        let mut section = Section::new("outage", &["acknowledged", "first after ms", "longest outage ms", "failures"]);
        section.row(vec![
            Cell::Text(progress.acknowledged.to_string()),
            ms(first),
            ms(longest),
            Cell::Text(progress.failures.to_string()),
        ]);
        let mut report = Report::default();
        report.add(section);
        self.print.report(&report)?;
        Ok(ExitCode::SUCCESS)
    }

    /// Tries until all due partitions have accepted a record.
    fn persist(&self, client: &mut Client, progress: &mut Progress) -> Result<(), Failure> {
        let start = Instant::now();
        while let Err(failure) = self.attempt(client, progress) {
            if start.elapsed() > self.reach.patience() {
                return Err(failure);
            }
            progress.leaders.clear();
            std::thread::sleep(PAUSE);
        }
        Ok(())
    }

    /// Sends one record to each due partition, with one request for each leader.
    fn attempt(&self, client: &mut Client, progress: &mut Progress) -> Result<(), Failure> {
        if progress.leaders.is_empty() {
            progress.leaders = self.leaders(client)?;
        }
        let mut batch = BatchBuilder::new();
        batch.push(now_ms(), None, Some(&vec![b'o'; self.record_bytes.into()]));
        let batch = batch.build().freeze();
        let mut requests: BTreeMap<i32, Vec<request::PartitionData>> = BTreeMap::new();
        for (index, leader) in progress.due.iter().filter_map(|partition| progress.leaders.get_key_value(partition)) {
            requests
                .entry(*leader)
                .or_default()
                .push(request::PartitionData { index: *index, records: Some(batch.clone().into()) });
        }
        let mut errors = BTreeMap::new();
        for (leader, partition_data) in requests {
            let topic = request::TopicData { name: Text::from(self.topic.as_str()), partition_data, ..Default::default() };
            let request = ProduceRequest { acks: -1, timeout_ms: TIMEOUT_MS, topic_data: vec![topic], ..Default::default() };
            let answer = client.ask(Target::Broker(leader), &request)?;
            for partition in answer.responses.iter().flat_map(|topic| &topic.partition_responses) {
                if partition.error_code != 0 {
                    errors.insert(partition.index, partition.error_code);
                } else if progress.due.remove(&partition.index) {
                    progress.acknowledged += 1;
                    progress.heard.insert(leader, Instant::now());
                }
            }
        }
        let Some(partition) = progress.due.first() else { return Ok(()) };
        let code = errors.get(partition).copied().unwrap_or(ErrorCode::LeaderNotAvailable.code());
        Failure::check(code, None, || format!("partition {partition} of topic {}", self.topic))
    }

    /// The leaders of the partitions that have one. Creates the topic if it does not exist.
    fn leaders(&self, client: &mut Client) -> Result<BTreeMap<i32, i32>, Failure> {
        let partitions = match client.partitions(&self.topic) {
            Err(failure) if failure.is_unknown_topic() => {
                let topic =
                    NewTopic { name: &self.topic, partitions: self.partitions, replication_factor: self.replication_factor };
                topic.make(client)?;
                client.partitions(&self.topic)?
            }
            found => found?,
        };
        let last = self.partitions - 1;
        if partitions.iter().all(|partition| partition.partition_index != last) {
            Failure::check(ErrorCode::UnknownTopicOrPartition.code(), None, || {
                format!("partition {last} of topic {}", self.topic)
            })?;
        }
        let led = partitions.into_iter().filter(|partition| partition.partition_index <= last && partition.leader_id >= 0);
        Ok(led.map(|partition| (partition.partition_index, partition.leader_id)).collect())
    }
}
