//! Ends transactions in their partitions: sends markers to the partitions' leaders, and reports to the coordinator when all are
//! written.
//!
//! The coordinator's broker repeats a transaction marker until the partition's leader has answered, also when the partition gets
//! another leader. A deleted partition needs no marker. If this broker stops coordinating the transaction, it forgets the
//! markers, and the next coordinator sends them. A leader appends a repeated marker only once: see `partition::producers`.
//!
//! In each pass of its main loop, a broker sends each other broker at most one message with transaction markers, and one with
//! answers to markers.
//!
//! The messages about transaction markers are little-endian:
//! - Markers: the byte 0. Then for each marker: log id u64, producer id i64, producer epoch i16, time i64, coordinator epoch i32,
//!   and a byte that is 1 for a commit.
//! - Answers: the byte 1. Then for each marker: log id u64, producer id i64, producer epoch i16, time i64, error code i16.
//! - The time says when the coordinator decided to end the transaction. It tells a producer's transactions apart, because with
//!   `transaction.version` 0 they share one epoch. Without it, a broker could apply a late marker or answer to the next one.
//!
//! Invariant: each unanswered marker belongs to exactly one transaction, and is in the queue for sending exactly once.
//!
//! Source: Kafka `TransactionMarkerChannelManager`, `TransactionMarkerRequestCompletionHandler`.

use super::Broker;
use crate::coordinator::Caller;
use crate::coordinator::transaction::{Ask, Ending, NamedPartition, Producer, Question, Transactions};
use crate::ids::{BrokerId, LeaderEpoch, LogId};
use crate::limits::MARKERS_PER_ROUND_MAX;
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::partition::{AppendEnd, Asker};
use crate::protocol::{ErrorCode, Text};
use crate::raft::MessageKind;
use crate::record::EndMarker;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};
use bytes::{Buf, BufMut, Bytes, BytesMut};

/// Milliseconds after which a marker without an answer is sent again.
pub(super) const REPEAT_MS: u64 = 1_000;
/// The same after an error, or when the partition has no leader.
pub(super) const RETRY_MS: u64 = 50;
const MARKERS: u8 = 0;
const ANSWERS: u8 = 1;
const COMMIT: u8 = 1;
const MARKER_BYTES: usize = 31;
const ANSWER_BYTES: usize = 28;

/// A marker for a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Marker {
    /// The partition's log.
    pub log_id: LogId,
    /// The producer in the marker.
    pub producer: Producer,
    /// When the end of the transaction was decided.
    pub time_ms: i64,
}

/// A transaction: the coordinator's log, and the transactional id.
type Transaction = (LogId, Text);

/// Markers that are not written yet, and answers about those of other brokers.
#[derive(Debug, Default)]
pub(crate) struct Markers {
    ending: SortedMap<Transaction, Unfinished>,
    /// When each marker is sent next, and its transaction.
    unanswered: SortedMap<Marker, (Instant, Transaction)>,
    due: SortedSet<(Instant, Marker)>,
    /// Transactions whose markers are all written.
    ended: Vec<(Transaction, Producer)>,
    /// Markers that this broker appends to its logs, by the broker that sent them. One that comes again meanwhile is ignored.
    appending: SortedSet<(BrokerId, Marker)>,
    /// Answers to other brokers.
    answers: SortedMap<BrokerId, BytesMut>,
}

#[derive(Debug)]
struct Unfinished {
    producer: Producer,
    time_ms: i64,
    is_commit: bool,
    /// The leadership in which this broker coordinates the transaction.
    coordinator_epoch: LeaderEpoch,
    /// The logs without a marker.
    logs: SortedSet<LogId>,
}

impl Markers {
    /// When something is to be sent.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.due.first().map(|(at, _)| *at)
    }

    /// Whether the next pass has something to send or to report.
    pub(super) fn has_news(&self) -> bool {
        !self.answers.is_empty() || !self.ended.is_empty()
    }

    fn add(&mut self, now: Now, transaction: Transaction, unfinished: Unfinished) {
        let end = |of: &Unfinished| (of.producer, of.time_ms, of.coordinator_epoch);
        if self.ending.get(&transaction).is_some_and(|known| end(known) == end(&unfinished)) {
            return;
        }
        self.forget(&transaction);
        if unfinished.logs.is_empty() {
            return self.ended.push((transaction, unfinished.producer));
        }
        for log_id in &unfinished.logs {
            let marker = Marker { log_id: *log_id, producer: unfinished.producer, time_ms: unfinished.time_ms };
            // Two transactional ids have the same producer only if another program wrote their records.
            if let Some((at, _)) = self.unanswered.insert(marker, (now.monotonic, transaction.clone())) {
                self.due.remove(&(at, marker));
            }
            self.due.insert((now.monotonic, marker));
        }
        self.ending.insert(transaction, unfinished);
    }

    /// Forgets a transaction with its markers.
    fn forget(&mut self, transaction: &Transaction) {
        let Some(Unfinished { producer, time_ms, logs, .. }) = self.ending.remove(transaction) else { return };
        for log_id in logs {
            let marker = Marker { log_id, producer, time_ms };
            if let Some((at, _)) = self.unanswered.remove(&marker) {
                self.due.remove(&(at, marker));
            }
        }
    }

    /// A marker is written, or its partition is deleted.
    fn settle(&mut self, marker: Marker) {
        let Some((at, transaction)) = self.unanswered.remove(&marker) else { return };
        self.due.remove(&(at, marker));
        let Some(unfinished) = self.ending.get_mut(&transaction) else { return };
        unfinished.logs.remove(&marker.log_id);
        if unfinished.logs.is_empty() {
            self.ending.remove(&transaction);
            self.ended.push((transaction, marker.producer));
        }
    }

    /// Sends a marker at this time, unless it is answered before.
    fn send_at(&mut self, marker: Marker, next: Instant) {
        if let Some((at, _)) = self.unanswered.get_mut(&marker) {
            self.due.remove(&(*at, marker));
            *at = next;
            self.due.insert((next, marker));
        }
    }
}

impl Broker {
    /// The coordinator decided the end of a transaction, and the decision is committed.
    pub(super) fn end_transaction(&mut self, now: Now, log_id: LogId, ending: Ending) {
        let Some(coordinator) = self.local.replicas.group(log_id) else { return };
        let coordinator_epoch = coordinator.term().leader_epoch();
        let Ending { transactional_id, producer, is_commit, time_ms, partitions } = ending;
        let logs = partitions.iter().flat_map(|(place, log_id)| log_id.iter().copied().chain(self.log_by_name(place))).collect();
        let unfinished = Unfinished { producer, time_ms, is_commit, coordinator_epoch, logs };
        if self.config.mutant.is(Mutant::MarkersNotAwaited) {
            self.markers.ended.push(((log_id, transactional_id.clone()), producer));
        }
        self.markers.add(now, (log_id, transactional_id), unfinished);
    }

    /// The log that the partition has now. A client may have deleted and recreated the topic, and the producer may have gone on there. A
    /// record that Kafka wrote names no log.
    fn log_by_name(&self, (topic, number): &NamedPartition) -> Option<LogId> {
        self.local.controller.state().log_of(topic, *number)
    }

    /// Sends markers and answers, and tells coordinators which transactions have ended. Nothing happens without transactions.
    pub(super) fn send_markers(&mut self, now: Now, out: &mut Outputs) {
        let markers = &self.markers;
        if markers.due.is_empty() && markers.answers.is_empty() && markers.ended.is_empty() {
            return;
        }
        let mut messages: SortedMap<BrokerId, BytesMut> = SortedMap::new();
        for _ in 0..MARKERS_PER_ROUND_MAX {
            let Some((_, marker)) = self.markers.due.first().copied().filter(|(at, _)| *at <= now.monotonic) else { break };
            self.send_marker(now, marker, &mut messages);
        }
        for (to, answers) in core::mem::take(&mut self.markers.answers) {
            self.send_message(to, MessageKind::Markers, answers.freeze());
        }
        for (to, markers) in messages {
            self.send_message(to, MessageKind::Markers, markers.freeze());
        }
        for ((log_id, transactional_id), producer) in core::mem::take(&mut self.markers.ended) {
            let ask = Ask { question: Question::Ended { transactional_id, producer }, producer_id: None };
            self.ask_coordinator::<Transactions>(now, log_id, Caller::BROKER, ask, out);
            self.verification.transaction_completed(producer.id);
        }
    }

    fn send_marker(&mut self, now: Now, marker: Marker, messages: &mut SortedMap<BrokerId, BytesMut>) {
        let Marker { log_id, producer, time_ms } = marker;
        let transaction = self.markers.unanswered[&marker].1.clone();
        let unfinished = &self.markers.ending[&transaction];
        let end = EndMarker {
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            coordinator_epoch: unfinished.coordinator_epoch.0,
            is_commit: unfinished.is_commit,
        };
        let coordinator = self.local.replicas.group(transaction.0).filter(|raft| raft.is_leader());
        if coordinator.is_none_or(|raft| raft.term().leader_epoch() != unfinished.coordinator_epoch) {
            return self.markers.forget(&transaction);
        }
        let cluster = self.local.controller.state();
        if cluster.partition_of(log_id).is_none() && log_id < cluster.next_log() {
            return self.markers.settle(marker);
        }
        let leader = self.local.leaders.get(log_id).and_then(|known| known.leader);
        self.markers.send_at(marker, now.monotonic.plus_ms(if leader.is_some() { REPEAT_MS } else { RETRY_MS }));
        if let Some(leader) = leader {
            let message = messages.entry(leader).or_insert_with(|| BytesMut::from(&[MARKERS][..]));
            message.put_u64_le(log_id.0);
            message.put_i64_le(end.producer_id);
            message.put_i16_le(end.producer_epoch);
            message.put_i64_le(time_ms);
            message.put_i32_le(end.coordinator_epoch);
            message.put_u8(u8::from(end.is_commit) * COMMIT);
        }
    }

    /// Markers or answers of another broker.
    pub(super) fn markers_message(&mut self, now: Now, from: BrokerId, mut message: Bytes, out: &mut Outputs) {
        match message.try_get_u8() {
            Ok(MARKERS) => {
                while message.len() >= MARKER_BYTES {
                    let log_id = LogId(message.get_u64_le());
                    let (producer_id, producer_epoch) = (message.get_i64_le(), message.get_i16_le());
                    let time_ms = message.get_i64_le();
                    let (coordinator_epoch, is_commit) = (message.get_i32_le(), message.get_u8() == COMMIT);
                    let marker = EndMarker { producer_id, producer_epoch, coordinator_epoch, is_commit };
                    if marker.producer_id >= 0 && marker.producer_epoch >= 0 && self.owns(log_id) {
                        self.write_marker_for(now, from, log_id, marker, time_ms, out);
                    }
                }
            }
            Ok(ANSWERS) => {
                while message.len() >= ANSWER_BYTES {
                    let log_id = LogId(message.get_u64_le());
                    let producer = Producer { id: message.get_i64_le(), epoch: message.get_i16_le() };
                    let marker = Marker { log_id, producer, time_ms: message.get_i64_le() };
                    self.marker_answered(now, marker, message.get_i16_le());
                }
            }
            Ok(_) | Err(_) => {}
        }
    }

    /// Writes a marker if this broker leads the partition.
    fn write_marker_for(&mut self, now: Now, from: BrokerId, log_id: LogId, marker: EndMarker, time_ms: i64, out: &mut Outputs) {
        let EndMarker { producer_id, producer_epoch, .. } = marker;
        let of = Marker { log_id, producer: Producer { id: producer_id, epoch: producer_epoch }, time_ms };
        if self.markers.appending.contains(&(from, of)) {
            return;
        }
        match self.local.room_for_records(now, log_id) {
            Ok(()) => {
                self.markers.appending.insert((from, of));
                let asker = Asker::Marker { from, producer_id, producer_epoch, time_ms };
                self.write_marker(now, log_id, marker, asker, out);
            }
            Err(error) => self.answer_marker(from, of, error),
        }
    }

    /// The append of a marker ended: answers the coordinator's broker.
    pub(super) fn marker_appended(&mut self, from: BrokerId, marker: Marker, end: AppendEnd) {
        self.markers.appending.remove(&(from, marker));
        self.answer_marker(from, marker, error_of(end));
    }

    fn answer_marker(&mut self, from: BrokerId, marker: Marker, error: ErrorCode) {
        let answers = self.markers.answers.entry(from).or_insert_with(|| BytesMut::from(&[ANSWERS][..]));
        answers.put_u64_le(marker.log_id.0);
        answers.put_i64_le(marker.producer.id);
        answers.put_i16_le(marker.producer.epoch);
        answers.put_i64_le(marker.time_ms);
        answers.put_i16_le(error.code());
    }

    fn marker_answered(&mut self, now: Now, mut marker: Marker, error: i16) {
        if self.config.mutant.is(Mutant::LateAnswerCounts) {
            let is_same = |other: &&Marker| (other.log_id, other.producer) == (marker.log_id, marker.producer);
            marker = self.markers.unanswered.keys().find(is_same).copied().unwrap_or(marker);
        }
        // A partition that knows a newer epoch has nothing of this transaction any more.
        if error == 0 || error == ErrorCode::InvalidProducerEpoch.code() {
            self.markers.settle(marker);
        } else {
            self.markers.send_at(marker, now.monotonic.plus_ms(RETRY_MS));
        }
    }
}

/// The entries of a message with markers. Each begins with its log.
pub(super) fn entries_for_leaders(message: &[u8]) -> Option<core::slice::Chunks<'_, u8>> {
    Some(message.strip_prefix(&[MARKERS])?.chunks(MARKER_BYTES))
}

/// Whether a marker is in the log.
pub(super) fn error_of(end: AppendEnd) -> ErrorCode {
    match end {
        AppendEnd::Done { .. } | AppendEnd::TooFewInSync { .. } => ErrorCode::None,
        AppendEnd::Refused(error) | AppendEnd::Lost(error) => error,
    }
}

#[cfg(test)]
#[path = "markers_tests.rs"]
mod tests;
