//! Finds the records whose key has a newer record, in bounded memory.
//!
//! If the keys do not fit into the table, the compaction takes one part of them after the other. For each part but the last, it
//! reads the log and *marks* the replaced records, with one bit for each record. So it needs no disk space for that.

use super::key_table::{KeyHash, KeyTable, Part};
use crate::ids::Offset;
use crate::record::{BatchHeader, each_record};

#[derive(Debug)]
pub(super) struct Replaced {
    salt: u64,
    bytes_max: usize,
    keys: KeyTable,
    /// The keys of the table, and those that come later.
    part: Part,
    parts: Vec<Part>,
    marks: Vec<u8>,
    /// Records in the batches that this pass over the log has seen.
    records: usize,
}

impl Replaced {
    /// The keys may take `bytes_max`, and so may the marks.
    pub(super) fn new(salt: u64, bytes_max: usize) -> Replaced {
        let keys = KeyTable::new(bytes_max);
        Replaced { salt, bytes_max, keys, part: Part::ALL, parts: Vec::new(), marks: Vec::new(), records: 0 }
    }

    /// Notes the keys of the next batch. False if they do not fit: the caller begins again, and half of the keys wait.
    pub(super) fn note_keys(&mut self, header: &BatchHeader, bytes: &[u8]) -> bool {
        let mut has_room = true;
        each_record(bytes, header, |offset, record| {
            if let Some(hash) = record.key.map(|key| KeyHash::of(self.salt, key)).filter(|hash| self.part.has(*hash)) {
                has_room = self.keys.put(hash, offset);
            }
            has_room
        });
        if !has_room {
            self.parts.extend(self.part.split());
            self.next_part();
        }
        has_room
    }

    /// Whether no keys wait.
    pub(super) fn is_last_part(&self) -> bool {
        self.parts.is_empty()
    }

    /// Empties the table for the next part of the keys.
    pub(super) fn next_part(&mut self) {
        self.part = self.parts.pop().unwrap_or(Part::ALL);
        (self.keys, self.records) = (KeyTable::new(self.bytes_max), 0);
    }

    /// Whether this pass has seen as many records as there may be marks.
    pub(super) fn is_full(&self) -> bool {
        self.records / 8 >= self.bytes_max
    }

    /// Counts the records of the next batch. Returns the number of the first one.
    pub(super) fn count(&mut self, header: &BatchHeader) -> usize {
        let first = self.records;
        self.records = first.saturating_add(usize::try_from(header.record_count).unwrap_or(0));
        first
    }

    /// Marks the records of the next batch for which the table has a newer offset.
    pub(super) fn mark(&mut self, header: &BatchHeader, bytes: &[u8]) {
        let mut number = self.count(header);
        each_record(bytes, header, |offset, record| {
            if record.key.is_some_and(|key| self.has(number, key, offset)) {
                self.marks.resize(self.marks.len().max(number / 8 + 1), 0);
                self.marks[number / 8] |= 1 << (number % 8);
            }
            number += 1;
            true
        });
    }

    /// Whether the record with this number is replaced, according to the marks or the table.
    pub(super) fn has(&self, number: usize, key: &[u8], offset: Offset) -> bool {
        if self.marks.get(number / 8).is_some_and(|marks| marks & (1 << (number % 8)) != 0) {
            return true;
        }
        let hash = KeyHash::of(self.salt, key);
        self.part.has(hash) && self.keys.is_replaced(hash, offset)
    }
}
