//! Keeps the newest entries of a log in memory, so that followers and consumers at the end of the log need no disk read.
//!
//! The entries in memory (the *tail*) have no gaps, and end with the last entry of the log. If they exceed their memory budget,
//! the broker drops the oldest ones, but never one that is not in the page cache yet.
//!
//! A log without consumers, such as most followers, also drops the entries that replication no longer needs. The next requests then
//! reuse memory that is still in the processor's cache.

use crate::ids::{Index, Offset};
use crate::limits::TAIL_ENTRIES_MAX;
use bytes::Bytes;
use core::cell::Cell;
use std::collections::VecDeque;

/// A log has no consumers if none has read it for so many ticks.
const UNREAD_TICKS: u8 = 30;

#[derive(Debug)]
pub(crate) struct TailEntry {
    pub data: Bytes,
    /// Offset after the entry.
    pub end: Offset,
    /// Whether the entry takes no offset.
    pub is_private: bool,
}

/// The run of entries.
#[derive(Debug)]
pub(crate) struct Tail {
    first: u64,
    start: Offset,
    entries: VecDeque<TailEntry>,
    bytes: usize,
    bytes_max: usize,
    /// Ticks since the last read by offset.
    unread_ticks: Cell<u8>,
}

impl Tail {
    /// An empty run. The next entry has index `next` and base offset `start`.
    pub(crate) fn new(next: Index, start: Offset, bytes_max: usize) -> Tail {
        Tail { first: next.0, start, entries: VecDeque::new(), bytes: 0, bytes_max, unread_ticks: Cell::new(0) }
    }

    pub(crate) fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// Sets the budget, and returns the bytes that stay in memory.
    pub(crate) fn limit(&mut self, bytes_max: usize, written: Index) -> usize {
        self.bytes_max = bytes_max;
        self.evict(written);
        self.bytes
    }

    pub(crate) fn tick(&mut self) {
        self.unread_ticks.update(|ticks| ticks.saturating_add(1));
    }

    pub(crate) fn has_consumers(&self) -> bool {
        self.unread_ticks.get() < UNREAD_TICKS
    }

    /// Drops the entries before `kept`, which are in the page cache.
    pub(crate) fn drop_before(&mut self, kept: Index) {
        while self.first < kept.0 && self.drop_first() {}
    }

    fn drop_first(&mut self) -> bool {
        let Some(entry) = self.entries.pop_front() else { return false };
        self.bytes -= entry.data.len();
        self.start = entry.end;
        self.first += 1;
        true
    }

    /// Drops all entries up to `written`, and frees their places. The budget stays.
    pub(crate) fn rest(&mut self, written: Index) {
        let bytes_max = self.bytes_max;
        self.limit(0, written);
        self.entries.shrink_to_fit();
        self.bytes_max = bytes_max;
    }

    /// Index of the first entry. If the run is empty, that of the next one.
    pub(crate) fn first(&self) -> Index {
        Index(self.first)
    }

    pub(crate) fn push(&mut self, entry: TailEntry, written: Index) {
        self.bytes += entry.data.len();
        self.entries.push_back(entry);
        self.evict(written);
    }

    /// Drops the oldest entries while the run exceeds its budget. Entries up to `written` are in the page cache.
    pub(crate) fn evict(&mut self, written: Index) {
        while (self.bytes > self.bytes_max || self.entries.len() > TAIL_ENTRIES_MAX)
            && self.first <= written.0
            && self.drop_first()
        {}
    }

    /// Checks the bound of the module doc.
    ///
    /// # Panics
    /// If the run exceeds it.
    pub(crate) fn check(&self, written: Index) {
        let is_bound = self.bytes <= self.bytes_max || self.first > written.0;
        assert!(is_bound, "I16: a tail of {} bytes begins at {} although {written} is written", self.bytes, self.first);
    }

    /// Removes the entry `index` and all later ones. The log then ends at offset `end`.
    pub(crate) fn truncate(&mut self, index: Index, end: Offset) {
        if index.0 <= self.first {
            self.entries.clear();
            self.bytes = 0;
            self.first = index.0;
            self.start = end;
            return;
        }
        let keep = usize::try_from(index.0 - self.first).expect("a tail fits memory");
        for entry in self.entries.drain(keep..) {
            self.bytes -= entry.data.len();
        }
    }

    pub(crate) fn get(&self, index: Index) -> Option<&TailEntry> {
        self.entries.get(usize::try_from(index.0.checked_sub(self.first)?).ok()?)
    }

    /// Entries from `low` on. Empty if `low` is not in memory.
    pub(crate) fn from(&self, low: Index) -> impl Iterator<Item = &TailEntry> {
        let skip = low.0.checked_sub(self.first).map_or(usize::MAX, |skip| usize::try_from(skip).unwrap_or(usize::MAX));
        self.entries.range(skip.min(self.entries.len())..)
    }

    /// Entries from the one with `offset` on. `None` if that is not in memory.
    pub(crate) fn at_offset(&self, offset: Offset) -> Option<impl Iterator<Item = &TailEntry>> {
        self.unread_ticks.set(0);
        if offset < self.start {
            return None;
        }
        let at = self.entries.partition_point(|entry| entry.end <= offset);
        (at < self.entries.len()).then(|| self.entries.range(at..))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tail(written: u64) -> Tail {
        let mut tail = Tail::new(Index(5), Offset(0), 10);
        let entry = TailEntry { data: Bytes::from_static(&[0; 20]), end: Offset(1), is_private: false };
        tail.bytes += entry.data.len();
        tail.entries.push_back(entry);
        tail.check(Index(written));
        tail
    }

    #[test]
    fn an_unwritten_entry_stays_in_memory_above_the_budget() {
        let mut tail = tail(4);
        tail.evict(Index(5));
        tail.check(Index(5));
        assert_eq!((tail.first(), tail.bytes), (Index(6), 0));
    }

    #[test]
    fn many_small_entries_leave_memory_only_after_they_are_written() {
        let mut tail = Tail::new(Index(1), Offset(0), usize::MAX);
        for _ in 0..TAIL_ENTRIES_MAX + 9 {
            tail.push(TailEntry { data: Bytes::new(), end: Offset(1), is_private: false }, Index(4));
        }
        assert_eq!(tail.first(), Index(5));
        tail.evict(Index(100));
        assert_eq!(tail.first(), Index(10));
    }

    #[test]
    #[should_panic(expected = "I16")]
    fn a_tail_over_its_budget_is_noticed() {
        tail(5);
    }
}
