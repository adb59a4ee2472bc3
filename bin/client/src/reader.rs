//! [`Reader`]: fetches the records of partitions from their leaders, one leader after the other.
//!
//! `Reader` returns the records of a partition in the order of their offsets. It does not join a consumer group, commit offsets
//! or print records: its caller does that.

use super::{ByLeader, Client, Committed, Failure, Target, TopicPartition};
use ottla_core::limits;
use ottla_core::protocol::messages::fetch::{FetchRequest, request, response};
use ottla_core::protocol::{Bytes, ErrorCode};
use ottla_core::record::{BatchHeader, Record, Records, decompress_body};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// How long all leaders together may wait for new records. It is short because they wait one after the other.
const WAIT_MS: i32 = 250;
/// Maximum bytes of records in one response.
const FETCH_BYTES: i32 = 8 * 1024 * 1024;
/// Maximum bytes of records of one partition in a response, unless the tool has its own.
const PARTITION_BYTES: i32 = 1024 * 1024;
/// Pause after an answer that will be another one soon, for example while a leader moves.
const PAUSE: Duration = Duration::from_millis(50);
/// Time until it asks again for the leaders of partitions that have none.
const ASK_AGAIN: Duration = Duration::from_secs(1);
/// The key of the control record that aborts a transaction: version 0, type 0.
const ABORT: [u8; 4] = [0, 0, 0, 0];

/// A record with its place.
#[derive(Debug)]
pub struct Found<'a> {
    /// The partition.
    pub at: &'a TopicPartition,
    /// The offset.
    pub offset: i64,
    /// Milliseconds since 1970.
    pub timestamp: i64,
    /// Whether the broker set the timestamp when it wrote the record.
    pub is_log_append_time: bool,
    /// The record.
    pub record: Record<'a>,
}

/// Whether the caller wants more records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Flow {
    /// It does.
    More,
    /// The record was the last one.
    Enough,
}

/// The rule for an offset that the partition no longer has, or never had.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OutOfRange {
    /// Fail.
    Fail,
    /// Continue at the offset of this time, such as [`crate::EARLIEST`].
    ContinueAt(i64),
}

/// A set of partitions that are read.
#[derive(Debug)]
pub struct Reader {
    out_of_range: OutOfRange,
    isolation: i8,
    partition_bytes: i32,
    decompressed_bytes: usize,
    positions: BTreeMap<TopicPartition, Committed>,
    /// The partitions of each leader; empty if it must ask for them.
    leaders: BTreeMap<i32, Vec<TopicPartition>>,
    /// Some partitions had no leader. It asks again at this time.
    ask_again: Option<Instant>,
    /// The last leader that it asked.
    asked: Option<i32>,
}

impl Reader {
    /// A reader without partitions.
    pub fn new(out_of_range: OutOfRange) -> Reader {
        Reader {
            out_of_range,
            isolation: 0,
            partition_bytes: PARTITION_BYTES,
            decompressed_bytes: limits::DECOMPRESSED_BYTES_MAX,
            positions: BTreeMap::new(),
            leaders: BTreeMap::new(),
            ask_again: None,
            asked: None,
        }
    }

    /// The same reader, with another maximum of bytes of one partition in a response. A response has at least one batch.
    pub fn partition_bytes(self, bytes: i32) -> Reader {
        Reader { partition_bytes: bytes, ..self }
    }

    /// The same reader, which fails at a batch that has more bytes after decompression.
    pub fn decompressed_bytes(self, bytes: usize) -> Reader {
        Reader { decompressed_bytes: bytes, ..self }
    }

    /// The same reader, which skips the records of transactions that did not commit.
    pub fn committed_only(self) -> Reader {
        Reader { isolation: 1, ..self }
    }

    /// Reads these partitions from now on.
    pub fn assign(&mut self, positions: BTreeMap<TopicPartition, Committed>) {
        self.positions = positions;
        self.leaders.clear();
    }

    /// The offset of the next record of each partition.
    pub fn positions(&self) -> &BTreeMap<TopicPartition, Committed> {
        &self.positions
    }

    /// Fetches once from the next leader, and gives each record to `take`.
    pub fn poll(&mut self, client: &mut Client, take: &mut dyn FnMut(&Found<'_>) -> Flow) -> Result<Flow, Failure> {
        if self.positions.is_empty() {
            std::thread::sleep(PAUSE);
            return Ok(Flow::More);
        }
        if self.leaders.is_empty() || self.ask_again.is_some_and(|time| Instant::now() >= time) {
            self.leaders = client.persist(|client| leaders(client, &self.positions))?;
            let is_complete = self.leaders.values().map(Vec::len).sum::<usize>() == self.positions.len();
            self.ask_again = (!is_complete).then(|| Instant::now() + ASK_AGAIN);
        }
        let after = self.asked.and_then(|asked| self.leaders.range(asked + 1..).next());
        let (leader, partitions) = after.or_else(|| self.leaders.first_key_value()).expect("there is a leader");
        self.asked = Some(*leader);
        let answer = match client.ask(Target::Broker(*leader), &self.request(partitions)) {
            Ok(answer) => {
                Client::note_throttle(answer.throttle_time_ms);
                answer
            }
            Err(failure) if failure.may_pass() => {
                self.leaders.clear();
                return Ok(Flow::More);
            }
            Err(failure) => return Err(failure),
        };
        Failure::check(answer.error_code, None, || "a fetch".to_owned())?;
        for topic in answer.responses {
            for partition in topic.partitions {
                let at = TopicPartition::new(&topic.topic, partition.partition_index);
                if self.partition(client, &at, partition, take)? == Flow::Enough {
                    return Ok(Flow::Enough);
                }
            }
        }
        Ok(Flow::More)
    }

    fn request(&self, partitions: &[TopicPartition]) -> FetchRequest {
        let one = |partition, position: &Committed| request::Partitions {
            partition,
            fetch_offset: position.offset,
            partition_max_bytes: self.partition_bytes,
            ..Default::default()
        };
        let topics = TopicPartition::by_topic(partitions.iter().map(|at| (at, &self.positions[at])), one);
        let topic = |(topic, partitions)| request::Topics { topic, partitions, ..Default::default() };
        FetchRequest {
            replica_id: -1,
            max_wait_ms: WAIT_MS / i32::try_from(self.leaders.len()).unwrap_or(WAIT_MS),
            min_bytes: 1,
            max_bytes: FETCH_BYTES,
            isolation_level: self.isolation,
            topics: topics.into_iter().map(topic).collect(),
            ..Default::default()
        }
    }

    fn partition(
        &mut self,
        client: &mut Client,
        at: &TopicPartition,
        answer: response::Partitions,
        take: &mut dyn FnMut(&Found<'_>) -> Flow,
    ) -> Result<Flow, Failure> {
        if answer.error_code == ErrorCode::OffsetOutOfRange.code() {
            return self.out_of_range(client, at);
        }
        if let Err(failure) = Failure::check(answer.error_code, None, || at.to_string()) {
            if !failure.may_pass() {
                return Err(failure);
            }
            // The leader is moving; the next call finds the new one.
            self.leaders.clear();
            std::thread::sleep(PAUSE);
            return Ok(Flow::More);
        }
        let mut aborted = Aborted::new(answer.aborted_transactions.unwrap_or_default());
        let mut rest = answer.records.unwrap_or_default().into_bytes();
        while let Some((header, body)) = next_batch(&mut rest).map_err(|what| Failure::Nonsense(format!("{at}: {what}")))? {
            let is_skipped = aborted.skips(&header, &body);
            let flow = if is_skipped { Flow::More } else { self.batch(at, &header, &body, take)? };
            if flow == Flow::Enough {
                return Ok(Flow::Enough);
            }
            self.advance(at, header.offset_end().0, &header);
        }
        Ok(Flow::More)
    }

    fn out_of_range(&mut self, client: &mut Client, at: &TopicPartition) -> Result<Flow, Failure> {
        let offset = self.positions[at].offset;
        let OutOfRange::ContinueAt(time) = self.out_of_range else {
            return Err(Failure::Nonsense(format!(
                "{at}: there is no offset {offset}; --from earliest starts at the first record"
            )));
        };
        let found = client.log_offsets(&BTreeSet::from([at.clone()]), time)?.remove(at).expect("it was asked about")?;
        eprintln!("{at}: there is no offset {offset}; continuing at {found}");
        self.positions.insert(at.clone(), Committed { offset: found, leader_epoch: -1 });
        Ok(Flow::More)
    }

    fn batch(
        &mut self,
        at: &TopicPartition,
        header: &BatchHeader,
        body: &Bytes,
        take: &mut dyn FnMut(&Found<'_>) -> Flow,
    ) -> Result<Flow, Failure> {
        let broken = |what: String| Failure::Nonsense(format!("{at}: {what}"));
        let codec = header.codec().map_err(|number| broken(format!("compression {number} does not exist")))?;
        let body = decompress_body(codec, body, self.decompressed_bytes)
            .map_err(|fault| broken(format!("a batch can't be decompressed: {fault:?}")))?;
        let start = self.positions[at].offset;
        for record in Records::new(&body, header.record_count) {
            let record = record.map_err(|fault| broken(format!("a batch can't be read: {fault:?}")))?;
            let offset = header.base_offset.0 + i64::from(record.offset_delta);
            if offset < start {
                continue;
            }
            let is_log_append_time = header.is_log_append_time();
            let timestamp = if is_log_append_time {
                header.max_timestamp
            } else {
                header.base_timestamp.saturating_add(record.timestamp_delta)
            };
            if take(&Found { at, offset, timestamp, is_log_append_time, record }) == Flow::Enough {
                self.advance(at, offset + 1, header);
                return Ok(Flow::Enough);
            }
        }
        Ok(Flow::More)
    }

    fn advance(&mut self, at: &TopicPartition, offset: i64, header: &BatchHeader) {
        self.positions.insert(at.clone(), Committed { offset, leader_epoch: header.partition_leader_epoch.0 });
    }
}

/// The transactions that a partition's answer must skip. Empty if the broker was not asked to say so.
pub struct Aborted {
    /// Producer and first offset, in the order of the offsets.
    ahead: Vec<response::AbortedTransactions>,
    open: BTreeSet<i64>,
}

impl Aborted {
    /// From the list in an answer.
    pub fn new(mut ahead: Vec<response::AbortedTransactions>) -> Aborted {
        ahead.sort_by_key(|aborted| std::cmp::Reverse(aborted.first_offset));
        Aborted { ahead, open: BTreeSet::new() }
    }

    /// Whether the records of this batch are not for users: they are control records or belong to an aborted transaction.
    pub fn skips(&mut self, header: &BatchHeader, body: &Bytes) -> bool {
        while let Some(aborted) = self.ahead.pop_if(|aborted| aborted.first_offset <= header.offset_last().0) {
            self.open.insert(aborted.producer_id);
        }
        if header.is_control() {
            let key = Records::new(body, header.record_count).next().and_then(Result::ok).and_then(|record| record.key);
            if key.is_some_and(|key| key.starts_with(&ABORT)) {
                self.open.remove(&header.producer_id);
            }
            return true;
        }
        header.is_transactional() && self.open.contains(&header.producer_id)
    }
}

/// Takes the first batch. `None` if the rest is incomplete: a broker may truncate the last batch of a response.
pub fn next_batch(rest: &mut Bytes) -> Result<Option<(BatchHeader, Bytes)>, String> {
    if rest.len() < BatchHeader::SIZE {
        return Ok(None);
    }
    let header = BatchHeader::parse(rest).map_err(|fault| format!("a batch can't be read: {fault:?}"))?;
    let length = header.total_len();
    if length > rest.len() {
        return Ok(None);
    }
    let body = rest.split_to(length).slice(BatchHeader::SIZE..);
    Ok(Some((header, body)))
}

/// The partitions by leader. Fails if no partition has a leader. If some have none, the reader reads the others.
fn leaders(
    client: &mut Client,
    positions: &BTreeMap<TopicPartition, Committed>,
) -> Result<BTreeMap<i32, Vec<TopicPartition>>, Failure> {
    let ByLeader { led, leaderless } = client.by_leader(positions.keys())?;
    match leaderless.into_values().next() {
        Some(failure) if led.is_empty() => Err(failure),
        Some(_) | None => Ok(led),
    }
}
