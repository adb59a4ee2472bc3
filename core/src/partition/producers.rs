//! Tracks the producer ids and transactions of one partition. The leader uses this state to accept an entry, detect a duplicate,
//! or reject it.
//!
//! The producer state has two parts. A [`ProducerTable`] covers the committed batches. A list of *deltas* has one element for
//! each uncommitted batch. A commit moves the oldest deltas into the table, and a truncation drops the newest. The leader checks
//! each new batch against both parts, in the order of the log. Followers keep both parts, too, but append whatever the leader
//! sends.
//!
//! The producer state does not read the log itself. The broker reports to it every batch with a producer id, every commit and
//! every truncation.
//!
//! Invariants: the producer state keeps one *delta* for each uncommitted batch, which says how that batch changes the state. The
//! deltas are in log order, and lie between the last committed entry and the log end. The map `newest` has the newest delta of
//! each producer that has one, and no other producers. The counter `opening` equals the number of deltas that open a transaction.
//!
//! The tables below show how the leader treats a producer's batch or a transaction marker. Kafka 4.3.1 does the same in the
//! recorded cases `idem-*`, `txn-produce-*` and `tv2-produce-*` of `tests/golden`. Source: KIP-98, KIP-360, KIP-890; Kafka
//! `ProducerAppendInfo`, `ProducerStateEntry`.
//!
//! | the producer's last batch or marker in this partition | its next batch | the leader treats that batch as |
//! |---|---|---|
//! | none | any sequence, epoch 0 or more | new |
//! | of a newer epoch, or the next batch has no epoch | any | INVALID_PRODUCER_EPOCH |
//! | of an older epoch, or a marker that began the epoch | sequence 0 | new |
//! | of an older epoch, or a marker that began the epoch | any other | OUT_OF_ORDER_SEQUENCE_NUMBER |
//! | of the same epoch | the same sequence numbers as one of its last five batches | duplicate |
//! | of the same epoch | the next sequence; 0 follows 2147483647 | new |
//! | of the same epoch | any other | OUT_OF_ORDER_SEQUENCE_NUMBER |
//!
//! A producer with an open transaction gets INVALID_TXN_STATE for a new batch that is not transactional. A batch that opens a
//! transaction gets POLICY_VIOLATION if the partition has reached its limit of transactions, and the client then aborts. The
//! batches that coordinators write have no sequence numbers.
//!
//! | the producer, in this partition | sender of a transaction marker | the leader treats that marker as |
//! |---|---|---|
//! | has a newer epoch | any | INVALID_PRODUCER_EPOCH |
//! | had a marker of a newer coordinator | any | TRANSACTION_COORDINATOR_FENCED |
//! | had its last marker in the same epoch, and has no open transaction | any | duplicate |
//! | had its last marker in the same epoch, with a timestamp not before this marker's | a coordinator | duplicate |
//! | anything else | any | new |
//!
//! A coordinator sends a transaction marker again until it has an answer. So a marker may come when the producer's next
//! transaction has begun, and it must not end that one. The producer epoch can't reveal such a late marker: with transaction
//! version 0, it stays the same across transactions. So each marker carries the time of the coordinator's decision. The leader
//! treats the marker as a duplicate unless that time is later than the previous marker's.

use super::Asker;
use super::producer_expiry::IdleTimes;
use crate::ids::{Index, Offset};
use crate::limits::BATCHES_PER_PRODUCER;
use crate::log::{
    EntryKind, ImportStage, ProducedBatch, ProducerEntry, ProducerRules, ProducerStatus, ProducerTable, RemoteCommand,
    sequence_plus,
};
use crate::mutant::Mutant;
use crate::protocol::ErrorCode;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Now;
use std::collections::VecDeque;

/// What to do with an entry that has a producer id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// Append it.
    New,
    /// The log has it already. The asker gets the same answer as for the first copy.
    Repeated(ProducedBatch),
    /// Nothing is appended.
    Refused(ErrorCode),
}

/// The sender of an entry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Source {
    /// A client: a producer, or an administrator who ends a transaction.
    Client,
    /// A coordinator.
    Coordinator,
}

impl Source {
    /// The source of an entry for which this asker waits.
    #[must_use]
    pub fn of(asker: &Asker) -> Source {
        match asker {
            Asker::Request { .. } | Asker::Share { .. } => Source::Client,
            Asker::Marker { .. } | Asker::Coordinator { .. } | Asker::GroupLag { .. } | Asker::TopicsNeeded => {
                Source::Coordinator
            }
        }
    }
}

/// An entry that is not committed.
#[derive(Clone, Copy, Debug)]
struct Delta {
    entry: ProducerEntry,
    /// The producer after it.
    after: ProducerStatus,
    /// Number of this producer's delta before it; it may be committed by now.
    before: Option<u64>,
}

impl Delta {
    fn opens_transaction(&self) -> bool {
        self.after.open_from == Some(self.entry.batch.base_offset)
    }
}

/// The producers of one partition.
#[derive(Debug)]
pub struct Producers {
    committed: ProducerTable,
    /// The last commit index that the broker reported.
    commit: Index,
    /// Entries that are not committed.
    deltas: VecDeque<Delta>,
    /// Number of the delta at the front; they are numbered in the order of the log.
    first: u64,
    /// Each producer's newest delta.
    newest: SortedMap<i64, u64>,
    opening: usize,
    /// Number of the first delta after the end of an import, or 0. Earlier entries say nothing about a producer.
    after_import: u64,
    import_stage: ImportStage,
    idle: IdleTimes,
}

impl Producers {
    /// For an empty log.
    #[must_use]
    pub fn new(rules: ProducerRules) -> Producers {
        Producers::recovered(ProducerTable::new(rules))
    }

    /// For a log with these committed producers.
    #[must_use]
    pub fn recovered(committed: ProducerTable) -> Producers {
        Producers {
            idle: IdleTimes::new(&committed),
            import_stage: committed.import_stage,
            committed,
            commit: Index(0),
            deltas: VecDeque::new(),
            first: 0,
            newest: SortedMap::new(),
            opening: 0,
            after_import: 0,
        }
    }

    /// The committed producers.
    #[must_use]
    pub fn committed(&self) -> &ProducerTable {
        &self.committed
    }

    /// How far the log's import has come, committed or not.
    pub(crate) fn import_stage(&self) -> ImportStage {
        self.import_stage
    }

    /// A producer's epoch and transaction, committed or not.
    #[must_use]
    pub fn status(&self, producer: i64) -> Option<ProducerStatus> {
        match self.newest.get(&producer).and_then(|number| self.delta(*number)) {
            Some(delta) => Some(delta.after),
            None if self.after_import > self.first => None,
            None => self.committed.get(producer).map(|window| *window.status()),
        }
    }

    /// Decides about an entry that would be the next of the log.
    #[must_use]
    pub fn judge(&self, entry: &ProducerEntry, source: Source, mutant: Mutant) -> Verdict {
        if entry.epoch < 0 {
            return Verdict::Refused(ErrorCode::InvalidProducerEpoch);
        }
        let status = self.status(entry.producer_id);
        let verdict = match &status {
            None => Verdict::New,
            Some(status) if entry.epoch < status.epoch && !mutant.is(Mutant::OldEpochNotFenced) => {
                Verdict::Refused(ErrorCode::InvalidProducerEpoch)
            }
            Some(status) => match entry.kind {
                EntryKind::End { coordinator_epoch, .. } => judge_marker(status, entry, coordinator_epoch, source, mutant),
                EntryKind::Plain | EntryKind::Transactional if source != Source::Client => Verdict::New,
                EntryKind::Plain | EntryKind::Transactional => self.judge_sequence(status, entry, mutant),
            },
        };
        let is_open = status.is_some_and(|status| status.open_from.is_some());
        match (verdict, entry.kind) {
            (Verdict::New, EntryKind::Plain) if is_open => Verdict::Refused(ErrorCode::InvalidTxnState),
            (Verdict::New, EntryKind::Transactional) if !is_open && !self.committed.has_room(self.opening) => {
                Verdict::Refused(ErrorCode::PolicyViolation)
            }
            _ => verdict,
        }
    }

    fn judge_sequence(&self, status: &ProducerStatus, entry: &ProducerEntry, mutant: Mutant) -> Verdict {
        let same_epoch = self.newest_first(entry.producer_id).take_while(|(epoch, _)| *epoch == entry.epoch);
        let mut known = same_epoch.map(|(_, batch)| batch);
        let Some(newest) = known.next().filter(|_| entry.epoch == status.epoch) else {
            let is_start = entry.batch.sequence_first == 0 || mutant.is(Mutant::OldEpochNotFenced);
            return if is_start { Verdict::New } else { Verdict::Refused(ErrorCode::OutOfOrderSequenceNumber) };
        };
        let window = if mutant.is(Mutant::DedupWindowShort) { BATCHES_PER_PRODUCER - 1 } else { BATCHES_PER_PRODUCER };
        let mut remembered = std::iter::once(newest).chain(known).take(window);
        if let Some(first_time) = remembered.find(|batch| batch.is_repeated_by(&entry.batch)) {
            return Verdict::Repeated(first_time);
        }
        let expected = match newest.sequence_last.checked_add(1) {
            None if mutant.is(Mutant::SequenceNotWrapped) => i32::MIN,
            Some(_) | None => sequence_plus(newest.sequence_last, 1),
        };
        if entry.batch.sequence_first == expected { Verdict::New } else { Verdict::Refused(ErrorCode::OutOfOrderSequenceNumber) }
    }

    /// Batches of a producer with their epochs, newest first.
    fn newest_first(&self, producer: i64) -> impl Iterator<Item = (i16, ProducedBatch)> {
        let mut next = self.newest.get(&producer).copied();
        let uncommitted = std::iter::from_fn(move || {
            let delta = self.delta(next?)?;
            next = delta.before;
            Some(delta.entry)
        });
        let batches = uncommitted.filter(|entry| !matches!(entry.kind, EntryKind::End { .. }));
        let committed = self.committed.get(producer).filter(|_| self.after_import <= self.first).into_iter();
        let committed = committed.flat_map(|window| window.newest_first().map(|batch| (window.status().epoch, *batch)));
        batches.map(|entry| (entry.epoch, entry.batch)).chain(committed)
    }

    /// All producers by id, ascending, with their newest batch of the present epoch, committed or not.
    pub fn newest(&self) -> impl Iterator<Item = (i64, ProducerStatus, Option<ProducedBatch>)> {
        let committed = self.committed.iter().map(|(id, _)| id);
        let ids: SortedSet<i64> = committed.chain(self.newest.keys().copied().filter(|id| *id >= 0)).collect();
        ids.into_iter().filter_map(|id| {
            let status = self.status(id)?;
            let newest = self.newest_first(id).next().filter(|(epoch, _)| *epoch == status.epoch);
            Some((id, status, newest.map(|(_, batch)| batch)))
        })
    }

    /// Whether the producer has a transaction open in this epoch, committed or not.
    #[must_use]
    pub fn has_open_transaction(&self, producer: i64, epoch: i16) -> bool {
        self.status(producer).is_some_and(|status| status.open_from.is_some() && status.epoch == epoch)
    }

    /// The first offset whose transaction may be undecided. Entries that are not committed may be of open transactions.
    #[must_use]
    pub fn unstable_from(&self) -> Option<Offset> {
        let uncommitted = self.deltas.front().map(|delta| delta.entry.batch.base_offset);
        self.committed.open_from().into_iter().chain(uncommitted).min()
    }

    /// Whether the oldest open transaction has no record of this time or a later one, in milliseconds.
    #[must_use]
    pub fn has_idle_transaction(&self, since_ms: i64) -> bool {
        let Some(oldest) = self.committed.open_from() else { return false };
        let newest = self.newest().find(|(_, status, _)| status.open_from == Some(oldest)).and_then(|(_, _, batch)| batch);
        newest.is_some_and(|batch| (0..since_ms).contains(&batch.timestamp_ms))
    }

    /// A delta by its number, if it is not committed yet, and no import has ended since.
    fn delta(&self, number: u64) -> Option<&Delta> {
        self.deltas.get(usize::try_from(number.checked_sub(self.first)?).ok()?).filter(|_| number >= self.after_import)
    }

    /// An entry with a producer id is in the log; its offset is final.
    ///
    /// # Panics
    /// When an entry at this index or above is known already: a truncation was not reported.
    pub fn append(&mut self, entry: ProducerEntry) {
        if let Some(last) = self.deltas.back() {
            let (last, index) = (last.entry.batch.index, entry.batch.index);
            assert!(last < index, "a batch at {index:?} came after one at {last:?}");
        }
        let before = self.status(entry.producer_id).unwrap_or(ProducerStatus::new(entry.epoch));
        let number = self.first + self.deltas.len() as u64;
        let delta = Delta { entry, after: before.after(&entry), before: self.newest.insert(entry.producer_id, number) };
        self.opening += usize::from(delta.opens_transaction());
        self.deltas.push_back(delta);
        if let Some(stage) = ImportStage::after(&entry) {
            self.import_stage = stage;
            if entry.is_import_end() {
                self.after_import = number + 1;
            }
        }
    }

    /// Appends an entry of an import. Its source has judged its sequence and its epoch.
    pub(crate) fn import(&mut self, entry: ProducerEntry) -> Result<(), ErrorCode> {
        if entry.is_import_end() && self.newest().any(|(_, status, _)| status.open_from.is_some()) {
            return Err(ErrorCode::InvalidTxnState);
        }
        let is_open = self.status(entry.producer_id).is_some_and(|status| status.open_from.is_some());
        if entry.kind == EntryKind::Transactional && !is_open && !self.committed.has_room(self.opening) {
            return Err(ErrorCode::PolicyViolation);
        }
        self.append(entry);
        Ok(())
    }

    /// Entries up to `index` are committed.
    pub fn commit(&mut self, index: Index) {
        self.commit = self.commit.max(index);
        while let Some(delta) = self.deltas.pop_front_if(|delta| delta.entry.batch.index <= index) {
            if self.newest.get(&delta.entry.producer_id) == Some(&self.first) {
                self.newest.remove(&delta.entry.producer_id);
            }
            self.first += 1;
            self.opening -= usize::from(delta.opens_transaction());
            self.committed.apply(&delta.entry);
        }
    }

    pub(super) fn apply_remote(&mut self, index: Index, command: RemoteCommand) {
        self.committed.apply_remote(index, command);
    }

    /// Forgets the producers that have been idle for so many milliseconds.
    pub(super) fn expire(&mut self, now: Now, expiration_ms: u64) {
        self.idle.expire(&mut self.committed, now, expiration_ms, |id| self.newest.contains_key(&id));
    }

    /// Frees the memory of uncommitted entries, if there are none.
    pub(super) fn rest(&mut self) {
        if self.deltas.is_empty() {
            self.deltas.shrink_to_fit();
            self.newest.clear();
        }
    }

    /// The log was truncated: entries from `index` on are gone.
    pub fn truncate(&mut self, index: Index) {
        while let Some(delta) = self.deltas.pop_back_if(|delta| delta.entry.batch.index >= index) {
            self.opening -= usize::from(delta.opens_transaction());
            if delta.entry.is_import_end() {
                self.after_import = delta.before.map_or(0, |before| before + 1);
            }
            match delta.before.filter(|before| *before >= self.first) {
                Some(before) => self.newest.insert(delta.entry.producer_id, before),
                None => self.newest.remove(&delta.entry.producer_id),
            };
        }
        let uncommitted = self.deltas.iter().rev().find_map(|delta| ImportStage::after(&delta.entry));
        self.import_stage = uncommitted.unwrap_or(self.committed.import_stage);
    }

    /// Consumers get no aborted records from before `start` any more.
    pub fn forget_aborted_before(&mut self, start: Offset) {
        self.committed.forget_aborted_before(start);
    }

    /// Checks the invariants of the module doc.
    ///
    /// # Panics
    /// When one is broken.
    pub fn check(&self, log_last: Index) {
        self.committed.check();
        let opening = self.deltas.iter().filter(|delta| delta.opens_transaction()).count();
        assert_eq!(opening, self.opening, "uncommitted transactions are counted");
        if self.deltas.is_empty() {
            assert!(self.commit <= log_last, "producers' batches are committed up to {:?}, beyond the log", self.commit);
            assert!(self.newest.is_empty(), "each producer's newest batch is known");
            return;
        }
        let mut newest = SortedMap::new();
        let mut last = self.commit;
        for (number, delta) in (self.first..).zip(&self.deltas) {
            let batch = delta.entry.batch;
            assert!(last < batch.index, "producers' batches out of order: {batch:?} after {last:?}");
            last = batch.index;
            newest.insert(delta.entry.producer_id, number);
        }
        assert!(last <= log_last, "a producer's batch at {last:?} is not in the log");
        assert_eq!(newest, self.newest, "each producer's newest batch is known");
    }
}

/// Decides about a marker whose epoch is not older than the producer's.
fn judge_marker(
    status: &ProducerStatus,
    entry: &ProducerEntry,
    coordinator_epoch: i32,
    source: Source,
    mutant: Mutant,
) -> Verdict {
    let Some(ended) = &status.ended else { return Verdict::New };
    if coordinator_epoch < ended.coordinator_epoch {
        return Verdict::Refused(ErrorCode::TransactionCoordinatorFenced);
    }
    let is_same = ended.epoch == entry.epoch && status.epoch == entry.epoch;
    let is_late = source == Source::Coordinator && entry.batch.timestamp_ms <= ended.marker.timestamp_ms;
    let is_late = is_late && !mutant.is(Mutant::LateMarkerEndsNext);
    if is_same && (status.open_from.is_none() || is_late) { Verdict::Repeated(ended.marker) } else { Verdict::New }
}

#[cfg(test)]
#[path = "producers_tests.rs"]
mod tests;
