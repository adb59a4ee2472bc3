//! `ottla bench end-to-end`: measures the latency from producer to consumer. Both run in one thread that never sleeps.
//!
//! `ottla bench end-to-end` measures each record's latency from the time at which the record was scheduled to be sent. So a
//! stall raises the latency of every record that it delays. Each batch has one record (`linger.ms=0`). The consumer fetches
//! with `fetch.min.bytes=1` and sends the next fetch after each response.

use super::super::{Failed, Print, Reach};
use super::figures::Figures;
use super::load::{Acks, TIMEOUT_MS, VERSION as PRODUCE_VERSION, check};
use super::topic::NewTopic;
use super::{Measure, consume};
use crate::client::{Client, Failure, Link, Target};
use crate::datetime::now_ms;
use bytes::Bytes;
use ottla_core::protocol::messages::fetch::{FetchRequest, FetchResponse, request as fetch};
use ottla_core::protocol::messages::list_offsets::{ListOffsetsRequest, request as list};
use ottla_core::protocol::messages::produce::{ProduceRequest, request as produce};
use ottla_core::protocol::{Text, decode_response, encode_request};
use ottla_core::record::{BatchBuilder, BatchHeader, Records};
use std::io::{ErrorKind, Read, Write};
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// `fetch.max.wait.ms` of the consumer.
const WAIT_MS: i32 = 500;
/// Maximum bytes of a fetch response.
const FETCH_BYTES: i32 = 1 << 20;
/// How long the consumer waits for the last records.
const LAST_ONES: Duration = Duration::from_secs(10);

/// Measures from producer to consumer.
#[derive(Debug, clap::Args)]
pub struct EndToEnd {
    #[command(flatten)]
    reach: Reach,
    /// Name of the topic. The command uses partition 0, and creates the topic with one partition if it does not exist.
    #[arg(long, default_value = "bench-end-to-end")]
    topic: String,
    /// Replication factor, used only if the benchmark creates the topic; -1 means the broker's default.replication.factor.
    #[arg(long, default_value_t = -1, allow_hyphen_values = true)]
    replication_factor: i16,
    /// The producer's acks setting: which replicas must have a record before the leader acknowledges it.
    #[arg(long, value_enum, default_value = "1", allow_hyphen_values = true)]
    acks: Acks,
    /// Size of a record's value in bytes, at least 8.
    #[arg(long, default_value_t = 1024, value_parser = clap::value_parser!(u32).range(8..=1_000_000))]
    record_bytes: u32,
    /// Number of records that the producer sends per second.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,
    /// The consumer fetches from this broker instead of the leader. The broker must have a replica of the partition.
    #[arg(long, value_name = "BROKER_ID")]
    read_from: Option<i32>,
    /// Measure each latency from the moment at which the producer receives the acknowledgement. A record that reaches the
    /// consumer earlier counts as zero.
    #[arg(long)]
    after_acknowledgement: bool,
    #[command(flatten)]
    measure: Measure,
    #[command(flatten)]
    print: Print,
}

impl EndToEnd {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        let mut client = self.reach.client();
        let topic = NewTopic { name: &self.topic, partitions: 1, replication_factor: self.replication_factor };
        let leaders = topic.leaders(&mut client)?;
        let (_, address) = leaders.first().ok_or_else(|| Failed(format!("topic {} has no partition", self.topic)))?;
        let source = match self.read_from {
            Some(broker) => client.address(broker)?,
            None => address.clone(),
        };
        let (to, from_broker) = (Wire::connect(&client, address)?, Wire::connect(&client, &source)?);
        let offset = client.persist(|client| self.end(client))?;
        let start = Instant::now() + Duration::from_millis(50);
        let (from, until) = self.measure.span(start);
        let load = format!("{} B end to end, acks={}, {}/s", self.record_bytes, self.acks.name(), self.rate);
        let mut trip = Trip {
            topic: Text::from(self.topic.as_str()),
            acks: self.acks.number(),
            value: vec![b'x'; self.record_bytes as usize],
            every: Duration::from_secs(1) / self.rate,
            start,
            from,
            until,
            offset,
            acknowledged: self.after_acknowledgement.then(Vec::new),
            received: 0,
            to,
            from_broker,
        };
        let thread = std::thread::spawn(move || trip.run());
        self.measure.report(&load, Some(self.acks.fsync_of_ottla()), from, vec![thread], &self.print)
    }
}

impl EndToEnd {
    /// The end of the partition: the consumer skips earlier records.
    fn end(&self, client: &mut Client) -> Result<i64, Failure> {
        let wanted = list::Partitions { partition_index: 0, timestamp: -1, ..Default::default() };
        let request = ListOffsetsRequest {
            replica_id: -1,
            topics: vec![list::Topics { name: Text::from(self.topic.as_str()), partitions: vec![wanted] }],
            ..Default::default()
        };
        let leader = client.leader(&self.topic, 0)?;
        let answer = client.ask(Target::Broker(leader), &request)?;
        let found = answer.topics.first().and_then(|topic| topic.partitions.first());
        let found = found.ok_or_else(|| Failure::Nonsense("an answer without the partition".to_owned()))?;
        Failure::check(found.error_code, None, || format!("partition 0 of topic {}", self.topic))?;
        Ok(found.offset)
    }
}

/// The producer and the consumer of one measurement.
struct Trip {
    topic: Text,
    acks: i16,
    value: Vec<u8>,
    every: Duration,
    start: Instant,
    from: Instant,
    until: Instant,
    /// The next offset of the consumer.
    offset: i64,
    /// When each record was acknowledged, if latencies count from then.
    acknowledged: Option<Vec<Instant>>,
    /// Records that the consumer has received.
    received: usize,
    to: Wire,
    from_broker: Wire,
}

impl Trip {
    fn run(&mut self) -> Result<Figures, String> {
        let mut figures = Figures::default();
        let (mut sent, mut seen) = (0, 0);
        let request = self.ask();
        self.from_broker.send(&request)?;
        loop {
            let now = Instant::now();
            let due = self.start + self.every * sent;
            if due < self.until && now >= due && !self.to.is_busy() {
                sent += 1;
                let frame = self.record(due);
                self.to.send(&frame)?;
            }
            while let Some(answer) = self.to.receive()? {
                check(&answer, self.topic.len())?;
                if let Some(acknowledged) = &mut self.acknowledged {
                    acknowledged.push(Instant::now());
                }
            }
            if let Some(answer) = self.from_broker.receive()? {
                seen += self.take(&answer, &mut figures)?;
                let request = self.ask();
                self.from_broker.send(&request)?;
            }
            if due >= self.until && seen == sent {
                return Ok(figures);
            }
            if now > self.until + LAST_ONES {
                return Err(format!("{} of {sent} records never came", sent - seen));
            }
        }
    }

    /// A record with the time at which it was due.
    fn record(&mut self, due: Instant) -> Vec<u8> {
        let nanos = u64::try_from((due - self.start).as_nanos()).expect("a measurement is shorter than centuries");
        self.value[..8].copy_from_slice(&nanos.to_be_bytes());
        let mut batch = BatchBuilder::new();
        batch.push(now_ms(), None, Some(&self.value));
        let data = produce::PartitionData { index: 0, records: Some(batch.build().freeze().into()) };
        let topic = produce::TopicData { name: self.topic.clone(), partition_data: vec![data], ..Default::default() };
        let request = ProduceRequest { acks: self.acks, timeout_ms: TIMEOUT_MS, topic_data: vec![topic], ..Default::default() };
        framed(&encode_request(&request, PRODUCE_VERSION, 0, "ottla-bench"))
    }

    fn ask(&self) -> Vec<u8> {
        let asked =
            fetch::Partitions { partition: 0, fetch_offset: self.offset, partition_max_bytes: FETCH_BYTES, ..Default::default() };
        let topic = fetch::Topics { topic: self.topic.clone(), partitions: vec![asked], ..Default::default() };
        let request = FetchRequest {
            max_wait_ms: WAIT_MS,
            min_bytes: 1,
            max_bytes: FETCH_BYTES,
            topics: vec![topic],
            ..Default::default()
        };
        framed(&encode_request(&request, consume::VERSION, 0, "ottla-bench"))
    }

    /// Counts the records of an answer; how many they are.
    fn take(&mut self, answer: &[u8], figures: &mut Figures) -> Result<u32, String> {
        let (_, response) = decode_response::<FetchResponse>(Bytes::copy_from_slice(answer), consume::VERSION)
            .map_err(|error| format!("an answer can't be read: {error:?}"))?;
        let partition = response.responses.into_iter().flat_map(|topic| topic.partitions).next();
        let partition = partition.ok_or("an answer without the partition")?;
        if partition.error_code != 0 {
            return Err(format!("the broker answers error {}", partition.error_code));
        }
        let records = partition.records.unwrap_or_default().into_bytes();
        let now = Instant::now();
        let mut rest: &[u8] = &records;
        let mut seen = 0;
        while let Ok(header) = BatchHeader::parse(rest) {
            let Some(batch) = rest.get(..header.total_len()) else { break };
            for record in Records::new(&batch[BatchHeader::SIZE..], header.record_count) {
                let record = record.map_err(|fault| format!("a batch can't be read: {fault:?}"))?;
                let due = record.value.and_then(|value| value.first_chunk()).ok_or("a record that is not ours")?;
                let due = self.start + Duration::from_nanos(u64::from_be_bytes(*due));
                let since = self.acknowledged.as_ref().map_or(due, |times| times.get(self.received).copied().unwrap_or(now));
                self.received += 1;
                seen += 1;
                if due >= self.from {
                    figures.count(1, batch.len() as u64, now.saturating_duration_since(since));
                }
            }
            self.offset = header.offset_end().0;
            rest = &rest[header.total_len()..];
        }
        Ok(seen)
    }
}

fn framed(slices: &[Bytes]) -> Vec<u8> {
    let size = slices.iter().map(Bytes::len).sum::<usize>();
    let mut frame = Vec::with_capacity(4 + size);
    frame.extend_from_slice(&u32::try_from(size).expect("a small request").to_be_bytes());
    slices.iter().for_each(|slice| frame.extend_from_slice(slice));
    frame
}

/// A connection that never blocks.
struct Wire {
    link: Link,
    /// Requests without an answer.
    open: usize,
    buffer: Vec<u8>,
    filled: usize,
}

impl Wire {
    fn connect(client: &Client, address: &str) -> Result<Wire, Failed> {
        let link = Link::connect(address, client.security(), client.patience())?;
        let mut wire = Wire { link, open: 0, buffer: vec![0; 1 << 16], filled: 0 };
        wire.renew_login().map_err(Failed)?;
        Ok(wire)
    }

    /// Logs in again if that is due. The connection blocks only for the login.
    fn renew_login(&mut self) -> Result<(), String> {
        let broken = |error| format!("the connection broke: {error}");
        self.link.stream().socket().set_nonblocking(false).map_err(broken)?;
        self.link.renew_login().map_err(|failure| failure.to_string())?;
        self.link.stream().socket().set_nonblocking(true).map_err(broken)
    }

    /// Whether a request must wait, because a login is due and earlier requests have no answers yet.
    fn is_busy(&self) -> bool {
        self.open > 0 && self.link.is_login_due()
    }

    /// Sends all of it; what the socket does not take is waited for.
    fn send(&mut self, mut rest: &[u8]) -> Result<(), String> {
        if self.open == 0 && self.link.is_login_due() {
            self.renew_login()?;
        }
        self.open += 1;
        while !rest.is_empty() {
            match self.link.stream().write(rest) {
                Ok(0) => return Err("the server closed the connection".to_owned()),
                Ok(written) => rest = &rest[written..],
                Err(error) if error.kind() == ErrorKind::WouldBlock => std::hint::spin_loop(),
                Err(error) => return Err(format!("the connection broke: {error}")),
            }
        }
        Ok(())
    }

    /// The next frame, without its size, if it is there.
    fn receive(&mut self) -> Result<Option<Vec<u8>>, String> {
        if let Some(frame) = self.cut() {
            return Ok(Some(frame));
        }
        if self.filled == self.buffer.len() {
            self.buffer.resize(self.buffer.len() * 2, 0);
        }
        match self.link.stream().read(&mut self.buffer[self.filled..]) {
            Ok(0) => Err("the server closed the connection".to_owned()),
            Ok(read) => {
                self.filled += read;
                Ok(self.cut())
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(None),
            Err(error) => Err(format!("the connection broke: {error}")),
        }
    }

    fn cut(&mut self) -> Option<Vec<u8>> {
        let size = self.buffer[..self.filled].first_chunk()?;
        let end = 4 + usize::try_from(u32::from_be_bytes(*size)).expect("64-bit");
        let frame = self.buffer[..self.filled].get(4..end)?.to_vec();
        self.buffer.copy_within(end..self.filled, 0);
        self.filled -= end;
        self.open = self.open.saturating_sub(1);
        Some(frame)
    }
}
