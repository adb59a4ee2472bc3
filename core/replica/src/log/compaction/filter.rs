//! Decides what stays of each batch in a compaction. These records go:
//! - those whose key has a newer record, and those of aborted transactions;
//! - tombstones whose delete horizon, set by an earlier compaction, has passed;
//! - markers of transactions that have no records left, once the marker's delete horizon has passed;
//! - records without a key, which date from before the topic got `cleanup.policy=compact`.
//!
//! If the last batch goes, its header stays. A consumer that reads it moves on to the end of the log.
//!
//! A Compact entry of version 1 keeps the markers of aborted transactions, and no such header.
//!
//! Source: Kafka `Cleaner`, `BatchRetention.RETAIN_EMPTY`.

use super::outcomes::Outcomes;
use super::replaced::Replaced;
use crate::ids::Offset;
use crate::log::compact_command::CompactEntry;
use crate::mutant::Mutant;
use crate::record::{BatchHeader, EndMarker, Rewritten, emptied, rewrite};
use crate::sorted::SortedSet;
use bytes::Bytes;

#[derive(Debug)]
pub(super) struct Filter {
    entry: CompactEntry,
    mutant: Mutant,
    /// The log start offset. Earlier records go.
    pub start: Offset,
    /// The offset after the last batch.
    end: Offset,
    /// `None` until the compaction meets a transaction.
    pub outcomes: Option<Outcomes>,
    /// Producers whose last transaction has records in the result, and no marker yet.
    alive: SortedSet<i64>,
    /// The next delete horizon in the result. `i64::MAX` for none.
    pub horizon_ms: i64,
}

impl Filter {
    pub(super) fn new(entry: CompactEntry, start: Offset, end: Offset, mutant: Mutant) -> Filter {
        Filter { entry, mutant, start, end, outcomes: None, alive: SortedSet::new(), horizon_ms: i64::MAX }
    }

    pub(super) fn is_marker(&self, header: &BatchHeader) -> bool {
        header.is_control() && !self.mutant.is(Mutant::MarkerReplacedByKey)
    }

    pub(super) fn is_aborted(&self, header: &BatchHeader) -> bool {
        let is_listed = |outcomes: &Outcomes| outcomes.is_aborted(header.producer_id, header.base_offset);
        header.is_transactional() && !header.is_control() && self.outcomes.as_ref().is_some_and(is_listed)
    }

    /// What stays of the next batch.
    pub(super) fn apply(&mut self, header: &BatchHeader, bytes: Bytes, replaced: &mut Replaced) -> Option<Bytes> {
        let first = replaced.count(header);
        if header.offset_end() <= self.start {
            return None;
        }
        let data = match self.rewritten(header, &bytes, replaced, first) {
            Rewritten::Nothing if self.entry.pieces.is_some() && header.offset_end() == self.end => emptied(header),
            Rewritten::Nothing => return None,
            Rewritten::Same => bytes,
            Rewritten::Changed(data) => data,
        };
        self.note_kept(&BatchHeader::parse(&data).expect("a rewritten batch is one"));
        Some(data)
    }

    /// Notes the next batch of the result.
    pub(super) fn note_kept(&mut self, header: &BatchHeader) {
        if header.is_control() {
            self.alive.remove(&header.producer_id);
        } else if header.is_transactional() {
            self.alive.insert(header.producer_id);
        }
        // A batch keeps its horizon after its tombstones are gone.
        let horizon_ms = header.delete_horizon().filter(|horizon_ms| *horizon_ms >= self.entry.command.now_ms);
        self.horizon_ms = self.horizon_ms.min(horizon_ms.unwrap_or(i64::MAX));
    }

    /// `number` is that of the batch's first record.
    fn rewritten(&self, header: &BatchHeader, bytes: &[u8], replaced: &Replaced, mut number: usize) -> Rewritten {
        if header.record_count == 0 || self.is_aborted(header) {
            return Rewritten::Nothing;
        }
        let command = self.entry.command;
        let is_over = header.delete_horizon().is_some_and(|horizon_ms| horizon_ms <= command.now_ms);
        let horizon_ms = Some(command.now_ms.saturating_add(command.delete_retention_ms));
        if self.is_marker(header) {
            let may_go = EndMarker::parse(bytes).is_some_and(|marker| marker.is_commit || self.entry.pieces.is_some());
            let is_spent = may_go && !self.alive.contains(&header.producer_id);
            return if is_spent { rewrite(bytes, header, horizon_ms, |_, _| !is_over) } else { Rewritten::Same };
        }
        let is_gone = is_over || self.mutant.is(Mutant::TombstoneGoesAtOnce);
        rewrite(bytes, header, horizon_ms, |offset, record| {
            let is_newest = record.key.is_some_and(|key| !replaced.has(number, key, offset));
            number += 1;
            is_newest && (record.value.is_some() || !is_gone)
        })
    }
}
