//! [`Reader`]: fetches the records of partitions, with one request in flight to each of their leaders.
//!
//! It returns the records of a partition in the order of their offsets. It does not join a consumer group or commit offsets.
//! It holds at most one response of each broker. An answer counts only if its partition is still at the offset that was asked
//! for, so the caller may change positions at any time.

use crate::fetch::{self, Batch, Fetched};
use crate::leaders::Leaders;
use crate::offsets::{self, Committed, EARLIEST, LATEST, Positions};
use crate::{Backoff, Exchange, Failure, Notice, RequestId, Target, TopicPartition};
use ottla_base::limits::DECOMPRESSED_BYTES_MAX;
use ottla_base::protocol::messages::fetch::FetchRequest;
use ottla_base::protocol::messages::list_offsets::ListOffsetsRequest;
use ottla_base::protocol::{ErrorCode, Text, Uuid};
use ottla_base::record::{Record, Records};
use std::collections::{BTreeMap, BTreeSet};
use std::task::{Poll, ready};
use std::time::Duration;

/// Pause after a broker has failed, before the reader asks for the leaders. Also the wait of a reader without partitions.
const PAUSE: Duration = Duration::from_millis(50);
/// Time until it asks again for the leaders of partitions that have none, while it reads the others.
const ASK_AGAIN: Duration = Duration::from_millis(250);
/// From this version on, Fetch has the ids of topics (KIP-516).
const FETCH_BY_ID: i16 = 13;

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
    /// Fail with [`Failure::OutOfRange`].
    Fail,
    /// Continue at the offset of this time, such as [`EARLIEST`].
    ContinueAt(i64),
}

/// A set of partitions that are read.
#[derive(Debug)]
pub struct Reader {
    /// Its Fetch options. By default: also uncommitted records, 1 MiB of a partition and 8 MiB in all, within 250 ms.
    pub fetch: fetch::Options,
    /// It fails at a batch that has more bytes after decompression.
    pub decompressed_bytes_max: usize,
    /// It prefers this broker's replicas to the leaders, if they are in sync (KIP-392).
    pub near: Option<i32>,
    /// If this has all of its topics, it gets no record from a later topic of the same name. That needs Kafka 3.1.
    pub topic_ids: BTreeMap<Text, Uuid>,
    out_of_range: OutOfRange,
    positions: Positions,
    /// Has the same keys as `positions`.
    partitions: BTreeMap<TopicPartition, Partition>,
    moves: u64,
    leaders: Leaders,
    refresh_time: Duration,
    /// Runs while no partition has a leader.
    outage: Backoff,
    in_flight: BTreeMap<i32, InFlight>,
}

#[derive(Debug, Default)]
struct Partition {
    /// The reader must find the offset of this time before it fetches.
    lookup: Option<i64>,
    /// The reader's count of moves at this partition's last one. The first partitions may fill a response, so they take turns.
    moved: u64,
    /// A request has failed, so the near replica is no longer asked.
    needs_leader: bool,
    is_paused: bool,
    high_watermark: Option<i64>,
}

#[derive(Debug)]
struct InFlight {
    id: RequestId,
    is_lookup: bool,
    positions: Vec<(TopicPartition, i64)>,
}

impl Reader {
    /// A reader without partitions.
    pub fn new(out_of_range: OutOfRange) -> Reader {
        Reader {
            fetch: fetch::Options { is_committed: false, wait_ms: 250, bytes: 8 << 20, partition_bytes: 1 << 20 },
            decompressed_bytes_max: DECOMPRESSED_BYTES_MAX,
            near: None,
            topic_ids: BTreeMap::new(),
            out_of_range,
            positions: Positions::new(),
            partitions: BTreeMap::new(),
            moves: 0,
            leaders: Leaders::default(),
            refresh_time: Duration::ZERO,
            outage: Backoff::default(),
            in_flight: BTreeMap::new(),
        }
    }

    /// Reads these partitions from now on, and asks for their leaders again. An offset may be [`EARLIEST`] or [`LATEST`].
    pub fn assign(&mut self, positions: Positions) {
        let partition = |(at, position): (&TopicPartition, &Committed)| {
            let moved = self.partitions.get(at).map_or(0, |before| before.moved);
            (at.clone(), Partition { lookup: lookup_for(*position), moved, ..Partition::default() })
        };
        self.partitions = positions.iter().map(partition).collect();
        (self.positions, self.refresh_time, self.outage) = (positions, Duration::ZERO, Backoff::default());
        self.leaders.forget_all();
    }

    /// Moves the position of an assigned partition.
    pub fn seek(&mut self, at: &TopicPartition, position: Committed) {
        if let (Some(known), Some(partition)) = (self.positions.get_mut(at), self.partitions.get_mut(at))
            && known.offset != position.offset
        {
            self.moves += 1;
            (*known, partition.lookup, partition.moved) = (position, lookup_for(position), self.moves);
        }
    }

    /// Leaves exactly these partitions out of further requests. A request in flight may still bring their records.
    pub fn pause_only<'a>(&mut self, paused: impl IntoIterator<Item = &'a TopicPartition>) {
        let paused = BTreeSet::from_iter(paused);
        self.partitions.iter_mut().for_each(|(at, partition)| partition.is_paused = paused.contains(at));
    }

    /// The offset of the next record of each partition.
    pub fn positions(&self) -> &Positions {
        &self.positions
    }

    /// Whether each partition is read up to the high watermark in its last response.
    pub fn is_at_end(&self) -> bool {
        self.partitions.iter().all(|(at, partition)| partition.high_watermark.is_some_and(|end| self.positions[at].offset >= end))
    }

    /// Gives each fetched record to `take`, and moves its position behind it. Ready when a broker has answered or failed, even
    /// without records.
    ///
    /// Fails at a damaged batch, and stays before it. Also fails if no partition has a leader within the patience.
    pub fn poll(&mut self, exchange: &mut Exchange, take: &mut dyn FnMut(&Found<'_>) -> Flow) -> Poll<Result<Flow, Failure>> {
        let mut results = ready!(self.poll_fetched(exchange));
        // A caller that has enough drops the rest, so the partitions of all brokers take turns.
        results.sort_by_cached_key(|result| result.as_ref().map_or(u64::MAX, |fetched| self.partitions[&fetched.at].moved));
        for fetched in results {
            let mut fetched = fetched?;
            while let Some(batch) = fetched.next_batch()? {
                let mut offset = self.positions[&fetched.at].offset;
                let flow = batch.walk(&fetched.at, self.decompressed_bytes_max, &mut offset, take);
                self.seek(&fetched.at, Committed { offset, leader_epoch: batch.header.partition_leader_epoch.0 });
                if flow? == Flow::Enough {
                    return Poll::Ready(Ok(Flow::Enough));
                }
            }
        }
        Poll::Ready(Ok(Flow::More))
    }

    /// As [`Reader::poll`], for a caller that walks through the batches itself, and then calls [`Reader::seek`].
    pub fn poll_fetched(&mut self, exchange: &mut Exchange) -> Poll<Vec<Result<Fetched, Failure>>> {
        if self.positions.is_empty() {
            return self.poll_pause(exchange).map(|()| Vec::new());
        }
        if let Err(failure) = self.find_leaders(exchange) {
            return Poll::Ready(vec![Err(failure)]);
        }
        self.send(exchange);
        let (count, mut results, mut seen) = (self.in_flight.len(), Vec::new(), BTreeSet::new());
        for (broker, request) in std::mem::take(&mut self.in_flight) {
            let polled =
                if request.is_lookup { self.poll_lookup(exchange, &request) } else { self.poll_fetch(exchange, &request) };
            let Poll::Ready(answers) = polled else {
                self.in_flight.insert(broker, request);
                continue;
            };
            let current = request.positions.into_iter().filter(|(at, offset)| self.is_at(at, *offset));
            let current: BTreeSet<_> = current.map(|(at, _)| at).collect();
            let answers = answers.unwrap_or_else(|failure| current.iter().map(|at| (at.clone(), Err(failure.clone()))).collect());
            // The old and the new leader may both answer.
            for (at, answer) in answers.into_iter().filter(|(at, _)| current.contains(at) && seen.insert(at.clone())) {
                results.extend(self.judge(exchange.now(), broker, at, answer));
            }
        }
        if self.in_flight.len() < count { Poll::Ready(results) } else { Poll::Pending }
    }

    fn poll_pause(&mut self, exchange: &mut Exchange) -> Poll<()> {
        if self.refresh_time.is_zero() {
            self.refresh_time = exchange.now() + PAUSE;
        }
        if !exchange.has_reached(self.refresh_time) {
            return Poll::Pending;
        }
        self.refresh_time = Duration::ZERO;
        Poll::Ready(())
    }

    fn is_at(&self, at: &TopicPartition, offset: i64) -> bool {
        self.positions.get(at).is_some_and(|position| position.offset == offset)
    }

    fn broker(&self, at: &TopicPartition, partition: &Partition) -> Result<i32, Failure> {
        self.leaders.replica(at, self.near.filter(|_| !partition.needs_leader && partition.lookup.is_none()))
    }

    fn leaderless(&self) -> impl Iterator<Item = Failure> {
        self.partitions.iter().filter_map(|(at, partition)| self.broker(at, partition).err())
    }

    fn find_leaders(&mut self, exchange: &mut Exchange) -> Result<(), Failure> {
        if self.leaderless().next().is_none() || !exchange.has_reached(self.refresh_time) || !self.outage.is_due(exchange) {
            return Ok(());
        }
        let Poll::Ready(refreshed) = self.leaders.poll_refresh(exchange, self.positions.keys().map(|at| &at.topic)) else {
            return Ok(());
        };
        let mut result = refreshed.and_then(|()| self.leaderless().min_by_key(Failure::may_pass).map_or(Ok(()), Err));
        if result.as_ref().is_err_and(Failure::may_pass) && self.leaderless().count() < self.partitions.len() {
            (result, self.refresh_time) = (Ok(()), exchange.now() + ASK_AGAIN);
            exchange.has_reached(self.refresh_time);
        }
        self.outage.settle(exchange, result).unwrap_or(Ok(()))
    }

    /// Sends a request to each broker that has none.
    fn send(&mut self, exchange: &mut Exchange) {
        let mut by_broker: BTreeMap<i32, Vec<(&TopicPartition, &Partition)>> = BTreeMap::new();
        for (at, partition) in self.partitions.iter().filter(|(_, partition)| !partition.is_paused) {
            if let Some(broker) = self.broker(at, partition).ok().filter(|broker| !self.in_flight.contains_key(broker)) {
                by_broker.entry(broker).or_default().push((at, partition));
            }
        }
        for (broker, mut partitions) in by_broker {
            let times: Vec<_> = partitions.iter().filter_map(|(at, partition)| Some((*at, partition.lookup?))).collect();
            let is_lookup = !times.is_empty();
            partitions.retain(|(_, partition)| partition.lookup.is_some() == is_lookup);
            partitions.sort_by_key(|(_, partition)| partition.moved);
            let positions: Vec<_> = partitions.into_iter().map(|(at, _)| (at.clone(), self.positions[at].offset)).collect();
            let id = if is_lookup {
                let isolation_level = self.fetch.is_committed.into();
                exchange.send(Target::Broker(broker), ListOffsetsRequest { isolation_level, ..offsets::places_request(times) }).id
            } else {
                self.send_fetch(exchange, broker, &positions)
            };
            self.in_flight.insert(broker, InFlight { id, is_lookup, positions });
        }
    }

    fn send_fetch(&self, exchange: &mut Exchange, broker: i32, positions: &[(TopicPartition, i64)]) -> RequestId {
        let mut request = fetch::request(positions, self.fetch);
        for topic in &mut request.topics {
            topic.topic_id = self.topic_ids.get(&topic.topic).copied().unwrap_or(Uuid::ZERO);
        }
        let has_ids = request.topics.iter().all(|topic| !topic.topic_id.is_zero());
        let outgoing = exchange.send(Target::Broker(broker), request);
        if has_ids {
            outgoing.versions.1 = FETCH_BY_ID;
        }
        outgoing.id
    }

    fn poll_fetch(&self, exchange: &mut Exchange, request: &InFlight) -> Poll<Result<fetch::Results, Failure>> {
        let mut response = ready!(exchange.poll::<FetchRequest>(request.id))?;
        exchange.note_throttle(response.throttle_time_ms);
        for topic in response.responses.iter_mut().filter(|topic| !topic.topic_id.is_zero()) {
            if let Some((name, _)) = self.topic_ids.iter().find(|(_, id)| **id == topic.topic_id) {
                topic.topic = name.clone();
            }
        }
        Poll::Ready(fetch::read(response, &request.positions))
    }

    /// Moves partitions to the offsets that were found, and returns the failures of the others.
    fn poll_lookup(&mut self, exchange: &mut Exchange, request: &InFlight) -> Poll<Result<fetch::Results, Failure>> {
        let mut places = offsets::read_places(ready!(exchange.poll::<ListOffsetsRequest>(request.id))?);
        let mut failures = fetch::Results::new();
        for (at, from) in &request.positions {
            let is_current = self.is_at(at, *from);
            let Some(partition) = self.partitions.get_mut(at).filter(|_| is_current) else { continue };
            match places.remove(at).unwrap_or_else(|| Err(Failure::unmentioned(at))) {
                // No record is as late as the time.
                Ok(place) if place.offset < 0 => partition.lookup = Some(LATEST),
                Ok(place) => {
                    partition.lookup = None;
                    self.positions.insert(at.clone(), Committed::at(place.offset));
                    if *from >= 0 {
                        exchange.outputs.notices.push(Notice::OffsetReset { at: at.clone(), from: *from, to: place.offset });
                    }
                }
                Err(failure) => failures.push((at.clone(), Err(failure))),
            }
        }
        Poll::Ready(Ok(failures))
    }

    /// Returns a partition's answer, unless the reader can deal with its failure.
    fn judge(
        &mut self,
        now: Duration,
        broker: i32,
        at: TopicPartition,
        answer: Result<Fetched, Failure>,
    ) -> Option<Result<Fetched, Failure>> {
        let partition = self.partitions.get_mut(&at)?;
        let failure = match answer {
            Ok(fetched) => {
                partition.high_watermark = Some(fetched.high_watermark);
                return Some(Ok(fetched));
            }
            Err(failure) => failure,
        };
        partition.needs_leader = true;
        if !failure.may_pass() && !failure.is(ErrorCode::OffsetOutOfRange) {
            return Some(Err(failure));
        }
        if self.leaders.leader(&at).ok() != Some(broker) {
            // A follower or a former leader may be behind.
            return None;
        }
        match self.out_of_range {
            _ if failure.may_pass() => {
                self.leaders.forget(&at);
                self.refresh_time = now + PAUSE;
            }
            OutOfRange::ContinueAt(time) => partition.lookup = Some(time),
            OutOfRange::Fail => return Some(Err(Failure::OutOfRange { offset: self.positions[&at].offset, at })),
        }
        None
    }
}

impl Batch {
    /// Gives the records from offset `next` on to `take`, and moves `next` behind them. Fails if the records have more than
    /// `bytes_max` after decompression.
    pub fn walk(
        &self,
        at: &TopicPartition,
        bytes_max: usize,
        next: &mut i64,
        take: &mut dyn FnMut(&Found<'_>) -> Flow,
    ) -> Result<Flow, Failure> {
        let Batch { header, is_hidden, .. } = self;
        if !is_hidden {
            let base = header.base_offset.0;
            let damaged = |why: String| Failure::damaged(at, base, why);
            let body = self.decompress(at, bytes_max)?;
            let is_log_append_time = header.is_log_append_time();
            for record in Records::new(&body, header.record_count) {
                let record = record.map_err(|fault| damaged(format!("a record can't be read: {fault:?}")))?;
                let offset = base.saturating_add(record.offset_delta.into());
                if offset < *next {
                    continue;
                }
                *next = offset.saturating_add(1);
                let created = header.base_timestamp.saturating_add(record.timestamp_delta);
                let timestamp = if is_log_append_time { header.max_timestamp } else { created };
                if take(&Found { at, offset, timestamp, is_log_append_time, record }) == Flow::Enough {
                    return Ok(Flow::Enough);
                }
            }
        }
        *next = header.offset_end().0.max(*next);
        Ok(Flow::More)
    }
}

fn lookup_for(position: Committed) -> Option<i64> {
    Some(position.offset).filter(|offset| [EARLIEST, LATEST].contains(offset))
}
