//! `ottla bench produce`: measures producer throughput and latency.

use super::super::{Failed, Print, Reach};
use super::load::{Acks, Batches, frame, judge};
use super::pipeline::{Pipeline, Schedule};
use super::spread::{self, BATCHES_MAX, Spread};
use super::topic::NewTopic;
use super::{Measure, null};
use crate::client::{Client, Link};
use crate::datetime::now_ms;
use bytes::Bytes;
use ottla_core::random::keyed;
use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// A connection, and the function that checks and counts its answers.
type Connection = (Pipeline, Box<dyn FnMut(&[u8]) -> Result<(u64, u64), String> + Send>);

/// Measures producing.
#[derive(Debug, clap::Args)]
pub struct Produce {
    #[command(flatten)]
    reach: Reach,
    /// The topic to write to. The benchmark creates it if it does not exist.
    #[arg(long, default_value = "bench")]
    topic: String,
    /// Number of partitions, used only if the benchmark creates the topic. Each connection writes to one partition, assigned
    /// round-robin, unless you add --all-partitions.
    #[arg(long, default_value_t = 1)]
    partitions: i32,
    /// Write to all partitions in turn. The benchmark opens --connections to each leader, and repeats a few batches, so their
    /// keys repeat too.
    #[arg(long)]
    all_partitions: bool,
    /// With --all-partitions, the number of batches in a request. Each goes to another partition.
    #[arg(long, value_name = "N", default_value_t = 1, requires = "all_partitions", value_parser = clap::value_parser!(u8).range(1..=BATCHES_MAX))]
    batches: u8,
    /// With --all-partitions, give each batch a random size between one record and --batch-bytes.
    #[arg(long, requires = "all_partitions")]
    vary_batches: bool,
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
        let mut sample = self.encoder(0);
        let batch = sample.encode();
        if i32::try_from(batch.len() * usize::from(self.batches)).is_err() {
            return Err(Failed("a request of 2 GiB or more; lower --batch-bytes".to_owned()));
        }
        let full = (sample.records, batch);
        let connections =
            if self.all_partitions { self.to_all(&client, &leaders, full) } else { self.to_one_each(&client, &leaders, full) }?;
        let count = u32::try_from(connections.len()).unwrap_or(u32::MAX);
        // Handshakes and logins take time, so the schedule starts after them.
        let start = Instant::now() + Duration::from_millis(50);
        let (from, until) = self.measure.span(start);
        let every = (self.rate > 0).then(|| Duration::from_secs(1) * count / self.rate);
        let requests = self.requests.map(|all| all.div_ceil(u64::from(count)));
        let schedule = Schedule { start, from, until, in_flight: self.in_flight as usize, every, spins: !self.sleep, requests };
        let mut threads = Vec::new();
        for (mut pipeline, judge) in connections {
            threads.push(std::thread::spawn(move || {
                std::thread::sleep(schedule.start.saturating_duration_since(Instant::now()));
                pipeline.run(&schedule, judge)
            }));
        }
        self.measure.report(&self.load(sample.records, count), Some(&fsync), from, threads, &self.print)
    }

    fn encoder(&self, seed: u64) -> Batches {
        Batches::new(self.record_bytes, self.batch_bytes, self.keys, seed)
    }

    /// Connections that write to one partition each.
    fn to_one_each(
        &self,
        client: &Client,
        leaders: &[(i32, String)],
        (records, batch): (u64, Bytes),
    ) -> Result<Vec<Connection>, Failed> {
        let mut connections: Vec<Connection> = Vec::new();
        for (number, (partition, address)) in (0..self.connections).zip(leaders.iter().cycle()) {
            let link = Link::connect(address, client.security(), client.patience())?;
            let pipeline = if self.keys == 0 {
                Pipeline::new(link, frame(&self.topic, self.acks, *partition, &batch))
            } else {
                let (topic, acks, partition) = (self.topic.clone(), self.acks, *partition);
                let mut batches = self.encoder(keyed(now_ms().unsigned_abs(), &[number.into()]));
                Pipeline::of_different(link, move || frame(&topic, acks, partition, &batches.encode()))
            };
            connections.push((pipeline, Box::new(judge(self.topic.len(), records, batch.len() as u64))));
        }
        Ok(connections)
    }

    /// Connections that write to all partitions of their broker.
    fn to_all(&self, client: &Client, leaders: &[(i32, String)], full: (u64, Bytes)) -> Result<Vec<Connection>, Failed> {
        let batches = if self.vary_batches { spread::of_all_sizes(self.encoder(0)) } else { vec![full] };
        let load = Spread { topic: &self.topic, acks: self.acks, batches_per_request: self.batches.into(), batches };
        let mut by_leader: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        leaders.iter().for_each(|(partition, address)| by_leader.entry(address).or_default().push(*partition));
        let mut connections: Vec<Connection> = Vec::new();
        for (address, partitions) in by_leader {
            for number in 0..self.connections {
                let link = Link::connect(address, client.security(), client.patience())?;
                let (requests, contents) = load.requests(partitions.clone(), number.into());
                connections.push((Pipeline::of_several(link, requests), Box::new(spread::judge(self.topic.len(), contents))));
            }
        }
        Ok(connections)
    }

    /// When the measured server fsyncs.
    fn fsync(&self, client: &mut Client) -> Result<String, Failed> {
        let cluster = client.metadata(Some(&[&self.topic]))?.cluster_id;
        let by_itself = cluster.and_then(|id| null::fsync_of(id.as_str()));
        let fsync = by_itself.or(self.fsync.as_deref()).unwrap_or_else(|| self.acks.fsync_of_ottla());
        Ok(fsync.to_owned())
    }

    fn load(&self, records: u64, connections: u32) -> String {
        let acks = self.acks.name();
        let pace = if self.rate > 0 { format!("{}/s", self.rate) } else { format!("depth {}", self.in_flight) };
        let batches = if self.batches > 1 { format!("{} batches of ", self.batches) } else { String::new() };
        let least = if self.vary_batches { "1 to " } else { "" };
        format!("produce {batches}{least}{records} x {} B, acks={acks}, {connections} conn, {pace}", self.record_bytes)
    }
}
