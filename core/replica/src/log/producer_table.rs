//! The producer state of a partition, as in Kafka's `ProducerStateManager`. It has the last batches of each idempotent producer,
//! to detect duplicates, and the partition's open and aborted transactions.
//!
//! The broker computes the producer state only from the batches in the log. So all replicas have the same state at the same
//! offset, whether they updated it batch by batch or rebuilt it from the segments. There are two exceptions. The list of
//! aborted transactions begins at each replica's own log start offset. And each broker expires idle producers by its own clock
//! (`partition/producer_expiry.rs`).
//!
//! If a partition has too many producers, the least recently active sixteenth of them expires. An expired producer may start with
//! any sequence, as in Kafka. A producer with an open transaction never expires.
//!
//! The log's *time* is the greatest timestamp of any producer's batch so far; transaction markers do not advance it. Each batch
//! marks its producer as active at the log's time. After a restart, that is all that the broker knows of a producer's age.
//!
//! Consumers with `read_committed` need the list of *aborted transactions* among the records that they read. The table forgets
//! transactions that ended before the log start offset. The number of open and aborted transactions is limited, so the leader
//! calls [`ProducerTable::has_room`] before it lets a producer open another.
//!
//! The table of producers can't undo a batch, and does not know which batches are committed. So the caller must apply only
//! batches that will never be truncated.
//!
//! Invariants: the time of a producer's last activity (`heard_ms`) is at most the greatest timestamp in the log (`time_ms`). The
//! set `open` has exactly the producers with an open transaction. Aborted transactions are in the order of their markers.

use super::import_stage::ImportStage;
use super::producer_entry::{EntryKind, ProducerEntry};
use super::producer_window::{ProducerStatus, ProducerWindow};
use super::remote_log::{RemoteCommand, RemoteLog};
use crate::ids::{Index, Offset};
use crate::limits::ABORTED_TRANSACTIONS_MAX;
use crate::mutant::Mutant;
use crate::sorted::SortedMap;
use std::collections::VecDeque;

/// When producers expire.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProducerRules {
    /// `producer.id.expiration.ms` at the broker's start, in milliseconds. At least 1.
    pub expiration_ms: i64,
    /// Bound for the number of producers. Half as many may have a transaction open.
    pub producers_max: usize,
    /// The deliberate bug.
    pub mutant: Mutant,
}

/// An aborted transaction in the partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AbortedTransaction {
    /// Its producer.
    pub producer_id: i64,
    /// Offset of its first record.
    pub first: Offset,
    /// Offset of its marker.
    pub marker: Offset,
    /// The last stable offset after the marker. No later entry of the list begins before it.
    pub stable: Offset,
}

/// The producers of one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerTable {
    producers: SortedMap<i64, ProducerWindow>,
    /// The producers with an open transaction, by its first offset.
    open: SortedMap<Offset, i64>,
    aborted: VecDeque<AbortedTransaction>,
    time_ms: i64,
    rules: ProducerRules,
    /// It must outlive the entries that it comes from, as the producers do.
    pub(super) remote: Option<Box<RemoteLog>>,
    #[doc(hidden)]
    pub import_stage: ImportStage,
}

/// Producers expire in steps of this part of `producers_max`.
const PARTS: u8 = 16;

impl ProducerTable {
    /// A table without producers.
    #[must_use]
    pub fn new(rules: ProducerRules) -> ProducerTable {
        ProducerTable::found(SortedMap::new(), VecDeque::new(), 0, rules)
    }

    /// A table that was decoded from bytes.
    pub(super) fn found(
        producers: SortedMap<i64, ProducerWindow>,
        aborted: VecDeque<AbortedTransaction>,
        time_ms: i64,
        rules: ProducerRules,
    ) -> ProducerTable {
        let open = producers.iter().filter_map(|(id, window)| Some((window.status().open_from?, *id))).collect();
        ProducerTable { producers, open, aborted, time_ms, rules, remote: None, import_stage: ImportStage::Never }
    }

    /// The log's time, in milliseconds.
    pub(super) fn time_ms(&self) -> i64 {
        self.time_ms
    }

    /// The producer with this id.
    #[must_use]
    pub fn get(&self, producer: i64) -> Option<&ProducerWindow> {
        self.producers.get(&producer)
    }

    /// All producers, ascending by id.
    pub fn iter(&self) -> impl Iterator<Item = (i64, &ProducerWindow)> {
        self.producers.iter().map(|(id, window)| (*id, window))
    }

    /// The partition's segments in tiered storage.
    #[must_use]
    pub fn remote(&self) -> &RemoteLog {
        self.remote.as_deref().unwrap_or(RemoteLog::EMPTY)
    }

    #[doc(hidden)]
    pub fn apply_remote(&mut self, index: Index, command: RemoteCommand) {
        self.remote.get_or_insert_with(|| Box::new(RemoteLog::EMPTY.clone())).apply(index, command);
    }

    /// Whether there are no producers, no aborted transactions, which outlive their producers, no import and no list of remote
    /// segments.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.producers.is_empty()
            && self.aborted.is_empty()
            && self.import_stage == ImportStage::Never
            && (self.remote.is_none() || self.rules.mutant.is(Mutant::RemoteListNeedsProducers))
    }

    /// The first offset of the oldest open transaction.
    #[must_use]
    pub fn open_from(&self) -> Option<Offset> {
        self.open.keys().next().copied()
    }

    /// Whether a transaction may begin while `more` others are open that the table does not have yet.
    #[must_use]
    pub fn has_room(&self, more: usize) -> bool {
        let open = self.open.len() + more;
        open < self.rules.producers_max / 2 && self.aborted.len() + open < ABORTED_TRANSACTIONS_MAX
    }

    /// All aborted transactions, in the order of their markers.
    pub fn aborted(&self) -> impl ExactSizeIterator<Item = &AbortedTransaction> + DoubleEndedIterator {
        self.aborted.iter()
    }

    /// The aborted transactions that may have records in `from..end`, in the order of their markers.
    pub fn aborted_within(&self, from: Offset, end: Offset) -> impl Iterator<Item = &AbortedTransaction> {
        let ended = self.aborted.partition_point(|aborted| aborted.marker < from);
        let mut is_over = false;
        let candidates =
            self.aborted.range(ended..).take_while(move |aborted| !std::mem::replace(&mut is_over, aborted.stable >= end));
        candidates.filter(move |aborted| aborted.first < end)
    }

    /// Applies the next entry with a producer id, in the order of the log.
    pub fn apply(&mut self, entry: &ProducerEntry) {
        if let Some(stage) = ImportStage::after(entry) {
            self.import_stage = stage;
            if entry.is_import_end() {
                (self.producers, self.open, self.time_ms) = (SortedMap::new(), SortedMap::new(), 0);
            }
            return;
        }
        let producer = entry.producer_id;
        let is_marker = matches!(entry.kind, EntryKind::End { .. });
        if !is_marker {
            self.move_time(entry.batch.timestamp_ms);
        }
        if !self.producers.contains_key(&producer) && self.producers.len() >= self.rules.producers_max {
            self.forget_most_silent();
        }
        let begun = || ProducerWindow::new(ProducerStatus::new(entry.epoch), self.time_ms);
        let window = self.producers.entry(producer).or_insert_with(begun);
        let before = window.status().open_from;
        let is_by_data = self.rules.mutant.is(Mutant::ProducersExpireByTheirData);
        window.apply(entry, if is_by_data { entry.batch.timestamp_ms.min(self.time_ms) } else { self.time_ms });
        match (before, window.status().open_from) {
            (None, Some(first)) => {
                self.open.insert(first, producer);
            }
            (Some(first), None) => {
                self.open.remove(&first);
                if let EntryKind::End { is_commit: false, .. } = entry.kind {
                    let marker = entry.batch.base_offset;
                    let stable = self.open_from().unwrap_or(Offset(marker.0 + 1));
                    self.aborted.push_back(AbortedTransaction { producer_id: producer, first, marker, stable });
                }
            }
            (None, None) | (Some(_), Some(_)) => {}
        }
    }

    /// Consumers can't read records before `start` any more: forgets the transactions that were aborted before it.
    pub fn forget_aborted_before(&mut self, start: Offset) {
        while self.aborted.pop_front_if(|aborted| aborted.marker < start).is_some() {}
    }

    /// Removes the producers that `is_over` picks among those without an open transaction.
    #[doc(hidden)]
    pub fn expire(&mut self, mut is_over: impl FnMut(i64, &ProducerWindow) -> bool) {
        self.producers.retain(|id, window| window.status().open_from.is_some() || !is_over(*id, window));
    }

    fn move_time(&mut self, timestamp_ms: i64) {
        if timestamp_ms <= self.time_ms {
            return;
        }
        self.time_ms = timestamp_ms;
        let ProducerRules { expiration_ms, mutant, .. } = self.rules;
        if mutant.is(Mutant::ProducersExpireByTheirData) || mutant.is(Mutant::ProducersExpireByLogTime) {
            self.expire(|_, window| timestamp_ms.saturating_sub(window.heard_ms()) >= expiration_ms);
        }
    }

    fn forget_most_silent(&mut self) {
        let count = (self.rules.producers_max / usize::from(PARTS)).max(1);
        let closed = self.producers.iter().filter(|(_, window)| window.status().open_from.is_none());
        let mut silent: Vec<(Index, i64)> = closed.map(|(id, window)| (window.last_index(), *id)).collect();
        silent.sort_unstable();
        for (_, producer) in silent.into_iter().take(count) {
            self.producers.remove(&producer);
        }
    }

    /// Checks the invariants of the module doc.
    ///
    /// # Panics
    /// When one is broken.
    pub fn check(&self) {
        let mut open = 0;
        for (id, window) in &self.producers {
            assert!(window.heard_ms() <= self.time_ms, "producer {id} wrote after the log's time: {window:?}");
            if let Some(first) = window.status().open_from {
                open += 1;
                assert_eq!(self.open.get(&first), Some(id), "the transaction from {first:?} on is open");
            }
        }
        assert_eq!(self.open.len(), open, "only open transactions are listed: {:?}", self.open);
        assert!(self.aborted.len() <= ABORTED_TRANSACTIONS_MAX, "I16: {} aborted transactions", self.aborted.len());
    }
}

#[cfg(test)]
#[path = "producer_table_tests.rs"]
mod tests;
