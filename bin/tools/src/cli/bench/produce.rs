//! `ottla bench produce`: measures producer throughput and latency.

use super::super::{Failed, Print, Reach};
use super::load::{Acks, Batches, frame, judge};
use super::pipeline::{Pipeline, Schedule};
use super::topic::NewTopic;
use super::{Measure, null};
use crate::client::{Client, Link};
use crate::datetime::now_ms;
use ottla_core::random::keyed;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Measures producing.
#[derive(Debug, clap::Args)]
pub struct Produce {
    #[command(flatten)]
    reach: Reach,
    /// The topic to write to. The benchmark creates it if it does not exist.
    #[arg(long, default_value = "bench")]
    topic: String,
    /// Number of partitions, used only if the benchmark creates the topic. Each connection writes to one partition, assigned
    /// round-robin.
    #[arg(long, default_value_t = 1)]
    partitions: i32,
    /// Replication factor, used only if the benchmark creates the topic; -1 means the broker's default.replication.factor.
    #[arg(long, default_value_t = -1, allow_hyphen_values = true)]
    replication_factor: i16,
    /// The producer's acks setting: which replicas must have a batch before the leader acknowledges it.
    #[arg(long, value_enum, default_value = "all", allow_hyphen_values = true)]
    acks: Acks,
    /// Size of a record's value in bytes.
    #[arg(long, default_value_t = 1024)]
    record_bytes: usize,
    /// Size of a batch in bytes. A batch has at least one record.
    #[arg(long, default_value_t = 16_384)]
    batch_bytes: usize,
    /// Number of distinct record keys; each record gets one at random. Use this option to benchmark a compacted topic. With 0,
    /// records have no key.
    #[arg(long, value_name = "N", default_value_t = 0)]
    keys: u64,
    /// Number of producer connections to open. Each connection runs in its own thread.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1024))]
    connections: u32,
    /// Maximum number of unanswered requests per connection.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    in_flight: u32,
    /// Total number of produce requests to send per second, across all connections; 0 means no limit.
    #[arg(long, default_value_t = 0)]
    rate: u32,
    /// With --rate, sleep until the next request is due, as an application does. A late response then also delays the next
    /// request. By default the benchmark busy-waits, which is more precise but uses a whole CPU core.
    #[arg(long)]
    sleep: bool,
    /// Stop after this many produce requests in total. The benchmark stops earlier if the time set by --seconds runs out.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    requests: Option<u64>,
    /// A label for the FSYNC column of the result, such as "never". When you benchmark a broker other than Ottla, use it to
    /// record that broker's fsync policy. The label does not affect the benchmark.
    #[arg(long, value_name = "TEXT")]
    fsync: Option<String>,
    #[command(flatten)]
    measure: Measure,
    #[command(flatten)]
    print: Print,
}

impl Produce {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        let mut client = self.reach.client();
        let wanted = NewTopic { name: &self.topic, partitions: self.partitions, replication_factor: self.replication_factor };
        let leaders = wanted.leaders(&mut client)?;
        let fsync = self.fsync(&mut client)?;
        let batches = |number| Batches::new(self.record_bytes, self.batch_bytes, self.keys, number);
        let (batch, records) = (batches(0).encode(), batches(0).records);
        if i32::try_from(batch.len()).is_err() {
            return Err(Failed("a batch of 2 GiB or more".to_owned()));
        }
        let mut pipelines = Vec::new();
        for number in 0..self.connections as usize {
            let (partition, address) = &leaders[number % leaders.len()];
            let link = Link::connect(address, client.security(), client.patience())?;
            pipelines.push(if self.keys == 0 {
                Pipeline::new(link, frame(&self.topic, self.acks, *partition, &batch))
            } else {
                let (topic, acks, partition) = (self.topic.clone(), self.acks, *partition);
                let mut batches = batches(keyed(now_ms().unsigned_abs(), &[number as u64]));
                Pipeline::of_different(link, move || frame(&topic, acks, partition, &batches.encode()))
            });
        }
        // Handshakes and logins take time, so the schedule starts after them.
        let start = Instant::now() + Duration::from_millis(50);
        let (from, until) = self.measure.span(start);
        let every = (self.rate > 0).then(|| Duration::from_secs(1) * self.connections / self.rate);
        let requests = self.requests.map(|all| all.div_ceil(u64::from(self.connections)));
        let schedule = Schedule { start, from, until, in_flight: self.in_flight as usize, every, spins: !self.sleep, requests };
        let topic_bytes = self.topic.len();
        let mut threads = Vec::new();
        for mut pipeline in pipelines {
            let judge = judge(topic_bytes, records, batch.len() as u64);
            threads.push(std::thread::spawn(move || {
                std::thread::sleep(schedule.start.saturating_duration_since(Instant::now()));
                pipeline.run(&schedule, judge)
            }));
        }
        self.measure.report(&self.load(records), Some(&fsync), from, threads, &self.print)
    }

    /// When the measured server fsyncs.
    fn fsync(&self, client: &mut Client) -> Result<String, Failed> {
        let cluster = client.metadata(Some(&[&self.topic]))?.cluster_id;
        let by_itself = cluster.and_then(|id| null::fsync_of(id.as_str()));
        let fsync = by_itself.or(self.fsync.as_deref()).unwrap_or_else(|| self.acks.fsync_of_ottla());
        Ok(fsync.to_owned())
    }

    fn load(&self, records: u64) -> String {
        let acks = self.acks.name();
        let pace = if self.rate > 0 { format!("{}/s", self.rate) } else { format!("depth {}", self.in_flight) };
        format!("produce {records} x {} B, acks={acks}, {} conn, {pace}", self.record_bytes, self.connections)
    }
}
