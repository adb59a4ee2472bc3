//! [`Inputs`]: merges the committed records of all input partitions, the oldest first. On a tie, the lower input goes first.
//!
//! A record waits while another partition has unread records, because those may be older. In a query with state, it also waits
//! until each empty partition has answered a Fetch that was sent after the record came. Otherwise a stream's record could overtake
//! a table's row that was written before it, only because its broker answered first.

use crate::interruption::Interruption;
use crate::limits::INCIDENTS_BYTES_MAX;
use crate::queue::{Head, Queue};
use crate::status::{Warnings, distance};
use crate::topics::Topics;
use ottla_client_core::fetch::Fetched;
use ottla_client_core::offsets::{Committed, EARLIEST};
use ottla_client_core::{Exchange, OutOfRange, Reader, TopicPartition};
use ottla_sql_engine::incident::{Incident, Kind, Place};
use ottla_sql_engine::{InputRecord, Plan, Query};
use std::cmp::Reverse;
use std::collections::binary_heap::PeekMut;
use std::collections::{BTreeMap, BinaryHeap};
use std::task::Poll;

/// How long a Fetch waits at an idle broker. In a query with state, records of other brokers may wait as long.
const IDLE_WAIT_MS: i32 = 100;
/// Larger responses save no CPU time.
const PARTITION_FETCH_BYTES_MAX: usize = 1024 * 1024;

#[derive(Debug)]
struct Partition {
    input: usize,
    queue: Queue,
    /// Its first position. Negative until the broker has named it.
    offset_first: i64,
    /// Its last stable offset. A bounded query keeps the first one.
    offset_end: Option<i64>,
    /// The round of its last response.
    answered: u64,
    /// The request of that response was sent after this round.
    asked: u64,
}

/// The input of one query.
#[derive(Debug)]
pub(crate) struct Inputs {
    reader: Reader,
    partitions: Vec<Partition>,
    numbers: BTreeMap<TopicPartition, usize>,
    /// The time of each queue's head, with the number of its partition.
    heads: BinaryHeap<Reverse<(i64, usize)>>,
    order: Order,
    /// Counts the polls that have brought responses.
    round: u64,
    /// No empty partition holds back the records up to this round.
    round_released: u64,
    /// The rounds since the last record was processed.
    idle_rounds: i32,
    pub(crate) expired_offsets: u64,
}

#[derive(Clone, Copy, Debug)]
struct Order {
    /// Whether results depend on the order among partitions.
    is_strict: bool,
    is_bounded: bool,
}

impl Inputs {
    pub(crate) fn new(plan: &Plan) -> Inputs {
        let mut reader = Reader::new(OutOfRange::ContinueAt(EARLIEST));
        reader.fetch.is_committed = true;
        let has_several = plan.inputs.len() > 1 || plan.inputs.iter().any(|input| input.partitions > 1);
        Inputs {
            reader,
            partitions: Vec::new(),
            numbers: BTreeMap::new(),
            heads: BinaryHeap::new(),
            order: Order { is_strict: plan.has_state() && has_several, is_bounded: plan.is_bounded },
            round: 0,
            round_released: 0,
            idle_rounds: 0,
            expired_offsets: 0,
        }
    }

    /// Also reads those of the plan's partitions that are new, from the offset that `start` gives.
    pub(crate) fn add(
        &mut self,
        plan: &Plan,
        topics: &Topics,
        start: impl Fn(usize, &TopicPartition) -> i64,
    ) -> Result<(), Interruption> {
        let partitions = topics.inputs(plan)?;
        // Records of a recreated topic would otherwise count before the query notices that, and again from its start.
        self.reader.topic_ids.extend(partitions.iter().map(|(_, at)| (at.topic.clone(), topics.info(&at.topic).id)));
        let mut positions = self.reader.positions().clone();
        for (input, at) in partitions.into_iter().filter(|(_, at)| !self.reader.positions().contains_key(at)) {
            let offset = start(input, &at);
            positions.insert(at.clone(), Committed::at(offset));
            self.numbers.insert(at.clone(), self.partitions.len());
            self.partitions.push(Partition {
                input,
                queue: Queue::new(at, offset),
                offset_first: offset,
                offset_end: None,
                answered: 0,
                asked: 0,
            });
        }
        self.reader.assign(positions);
        Ok(())
    }

    /// Takes the brokers' responses, and asks for more as long as the queues have less than `bytes_max` together.
    pub(crate) fn fetch(
        &mut self,
        exchange: &mut Exchange,
        query: &mut Query,
        bytes_max: usize,
        warnings: &mut Warnings,
    ) -> Result<(), Interruption> {
        loop {
            self.plan_requests(bytes_max);
            let Poll::Ready(responses) = self.reader.poll_fetched(exchange) else { return Ok(()) };
            self.round += 1;
            self.idle_rounds = self.idle_rounds.saturating_add(1);
            for fetched in responses {
                self.receive(fetched?, query, warnings)?;
            }
            self.round_released = self.partitions.iter().map(|partition| partition.released(self.order)).min().unwrap_or(0);
        }
    }

    fn plan_requests(&mut self, bytes_max: usize) {
        // A queue that is just below its share gets one more response.
        let share = (bytes_max / 2 / self.partitions.len().max(1)).clamp(1, PARTITION_FETCH_BYTES_MAX);
        let is_full = |partition: &&Partition| partition.queue.bytes() >= share || (self.order.is_bounded && partition.is_read());
        self.reader.pause_only(self.partitions.iter().filter(is_full).map(|partition| &partition.queue.at));
        self.reader.fetch.partition_bytes = i32::try_from(share).unwrap_or(i32::MAX);
        // A broker has one request at a time. A long wait would delay the release of a record, or a partition that was full.
        let is_idle = self.heads.is_empty() && self.partitions.iter().all(Partition::is_read);
        self.reader.fetch.wait_ms =
            if is_idle { IDLE_WAIT_MS } else { self.idle_rounds.saturating_mul(2).clamp(5, IDLE_WAIT_MS) };
        if is_idle {
            self.idle_rounds = 0;
        }
    }

    fn receive(&mut self, fetched: Fetched, query: &mut Query, warnings: &mut Warnings) -> Result<(), Interruption> {
        let number = self.numbers[&fetched.at];
        let partition = &mut self.partitions[number];
        let (at, expected, found) = (&fetched.at, partition.queue.fetch_offset, fetched.offset);
        if found < expected {
            return Err(Interruption::Fatal(format!("{at} ends before offset {expected}, which the query has reached")));
        }
        if found > expected && expected >= 0 {
            self.expired_offsets = self.expired_offsets.saturating_add(distance(expected, found));
            let cause = format!("{at}: offsets {expected} to {} were deleted before the query read them", found - 1);
            warnings.add(&cause);
            let place = Some(Place { input: partition.input, partition: at.partition.unsigned_abs(), offset: expected });
            warnings
                .incidents
                .add(Incident { place, ..Incident::new(Kind::ExpiredRecords, "SOURCE", cause) }, INCIDENTS_BYTES_MAX);
        }
        if partition.offset_first < 0 {
            partition.offset_first = found;
        }
        let end = partition.offset_end.filter(|_| self.order.is_bounded).unwrap_or(fetched.last_stable_offset);
        (partition.offset_end, partition.asked, partition.answered) = (Some(end), partition.answered, self.round);
        let was_empty = partition.queue.round().is_none();
        partition.queue.push(fetched, if self.order.is_bounded { end } else { i64::MAX }, self.round)?;
        self.reader.seek(&partition.queue.at, Committed::at(partition.queue.fetch_offset));
        if was_empty && let Some(time) = partition.head_time(query, self.order)? {
            self.heads.push(Reverse((time, number)));
        }
        Ok(())
    }

    /// Gives the next record to `process`, which returns whether it has consumed it. False if no record was consumed.
    pub(crate) fn next(
        &mut self,
        query: &mut Query,
        process: impl FnOnce(&mut Query, &TopicPartition, &InputRecord<'_>) -> Result<bool, Interruption>,
    ) -> Result<bool, Interruption> {
        let Some(mut oldest) = self.heads.peek_mut() else { return Ok(false) };
        let Reverse((_, number)) = *oldest;
        let partition = &mut self.partitions[number];
        let is_released = partition.queue.round() <= Some(self.round_released);
        let Some(head) = partition.queue.head()?.filter(|_| is_released) else { return Ok(false) };
        let offset = head.offset;
        if !partition.with_record(head, |record| process(query, &partition.queue.at, record))? {
            return Ok(false);
        }
        partition.queue.pop(offset)?;
        self.idle_rounds = 0;
        if let Some(time) = partition.head_time(query, self.order)? {
            *oldest = Reverse((time, number));
        } else {
            PeekMut::pop(oldest);
            self.round_released = self.round_released.min(partition.released(self.order));
        }
        Ok(true)
    }

    /// The next offset to process in each partition whose start is known.
    pub(crate) fn positions(&self) -> impl Iterator<Item = (&TopicPartition, i64)> {
        self.partitions.iter().map(|partition| (&partition.queue.at, partition.queue.position)).filter(|(_, offset)| *offset >= 0)
    }

    /// The first of the [`Inputs::positions`] of a partition.
    pub(crate) fn offset_first(&self, at: &TopicPartition) -> i64 {
        self.partitions[self.numbers[at]].offset_first
    }

    /// The number of the input that has this partition.
    pub(crate) fn input_of(&self, at: &TopicPartition) -> Option<usize> {
        self.numbers.get(at).map(|number| self.partitions[*number].input)
    }

    /// The offsets that are not processed yet.
    pub(crate) fn lag(&self) -> u64 {
        let lags = self.partitions.iter().filter_map(|partition| Some(distance(partition.queue.position, partition.offset_end?)));
        lags.fold(0, u64::saturating_add)
    }

    pub(crate) fn is_positioned(&self) -> bool {
        self.reader.positions().values().all(|position| position.offset >= 0)
    }

    pub(crate) fn is_at_end(&self) -> bool {
        self.heads.is_empty() && self.partitions.iter().all(Partition::is_read)
    }
}

impl Partition {
    fn is_read(&self) -> bool {
        self.offset_end.is_some_and(|end| self.queue.fetch_offset >= end)
    }

    /// The last round whose records need not wait for this partition.
    fn released(&self, order: Order) -> u64 {
        match self.queue.round() {
            None if !self.is_read() => 0,
            None if order.is_strict && !order.is_bounded => self.asked,
            None | Some(_) => u64::MAX,
        }
    }

    fn head_time(&self, query: &mut Query, order: Order) -> Result<Option<i64>, Interruption> {
        let Some(head) = self.queue.head()? else { return Ok(None) };
        Ok(Some(if order.is_strict { self.with_record(head, |record| query.event_time(record)) } else { head.timestamp }))
    }

    fn with_record<T>(&self, Head { offset, timestamp, record }: Head<'_>, take: impl FnOnce(&InputRecord<'_>) -> T) -> T {
        let (partition, headers) = (self.queue.at.partition.unsigned_abs(), &Vec::from_iter(record.headers));
        take(&InputRecord { input: self.input, partition, offset, timestamp, key: record.key, value: record.value, headers })
    }
}
