//! Maps each record key to its newest offset during a compaction. The table grows up to a fixed size.
//!
//! The table knows keys only by a hash of 16 bytes with a secret salt, as Kafka does with MD5. Two keys with the same hash would
//! be taken for one. That does not happen by accident, and no client knows the salt.
//!
//! If the keys do not fit into the table, the compaction handles only a [`Part`] of them in each pass. Source: Kafka
//! `SkimpyOffsetMap`.

use crate::ids::Offset;
use std::hash::{DefaultHasher, Hasher};

/// The hash of a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct KeyHash([u64; 2]);

impl KeyHash {
    pub(super) fn of(salt: u64, key: &[u8]) -> KeyHash {
        KeyHash([1, 2].map(|half| {
            let mut hasher = DefaultHasher::new();
            hasher.write_u64(salt);
            hasher.write_u64(half);
            hasher.write(key);
            hasher.finish()
        }))
    }
}

/// The keys whose hash ends with these bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Part {
    bits: u32,
    value: u64,
}

impl Part {
    pub(super) const ALL: Part = Part { bits: 0, value: 0 };

    pub(super) fn has(self, hash: KeyHash) -> bool {
        hash.0[1] & ((1 << self.bits) - 1) == self.value
    }

    /// Both halves.
    pub(super) fn split(self) -> [Part; 2] {
        [0, 1].map(|bit| Part { bits: self.bits + 1, value: self.value | bit << self.bits })
    }
}

/// Offsets by key. A slot has both halves of the hash, and the offset plus 1. The slots are in the order of the first half, except
/// that a slot which is taken makes others move on to the next free one.
#[derive(Debug, Default)]
pub(super) struct KeyTable {
    slots: Vec<[u64; 3]>,
    used: usize,
    slots_max: usize,
}

/// Size of a new table.
const SLOTS_MIN: usize = 1024;

/// Bytes of one slot.
pub(super) const SLOT_BYTES: usize = 24;

impl KeyTable {
    /// A table of at most so many bytes. While it grows for the last time, it takes up to half as much again.
    pub(super) fn new(bytes_max: usize) -> KeyTable {
        let slots_max = (bytes_max / SLOT_BYTES).max(4);
        KeyTable { slots: vec![[0; 3]; slots_max.min(SLOTS_MIN)], used: 0, slots_max }
    }

    /// Doubles the table, up to its greatest size.
    fn grow(&mut self) {
        let count = (2 * self.slots.len()).min(self.slots_max);
        for slot in core::mem::replace(&mut self.slots, vec![[0; 3]; count]) {
            if slot[2] != 0 {
                let at = self.slot(KeyHash([slot[0], slot[1]]));
                self.slots[at] = slot;
            }
        }
    }

    /// The slot that has the key or could take it.
    fn slot(&self, hash: KeyHash) -> usize {
        let count = self.slots.len();
        let start = (u128::from(hash.0[0]) * u128::try_from(count).expect("it fits memory")) >> 64;
        let mut at = usize::try_from(start).expect("below the number of slots");
        while self.slots[at][2] != 0 && self.slots[at][..2] != hash.0 {
            at = if at + 1 == count { 0 } else { at + 1 };
        }
        at
    }

    /// Notes the offset of a key, which is above its earlier ones. False if there is no room: a quarter of the slots stays free.
    pub(super) fn put(&mut self, hash: KeyHash, offset: Offset) -> bool {
        let mut at = self.slot(hash);
        if self.slots[at][2] == 0 {
            if (self.used + 1) * 4 > self.slots.len() * 3 {
                if self.slots.len() == self.slots_max {
                    return false;
                }
                self.grow();
                at = self.slot(hash);
            }
            self.used += 1;
        }
        self.slots[at] = [hash.0[0], hash.0[1], offset.0.unsigned_abs() + 1];
        true
    }

    /// Whether the table has a later offset for this key.
    pub(super) fn is_replaced(&self, hash: KeyHash, offset: Offset) -> bool {
        !self.slots.is_empty() && self.slots[self.slot(hash)][2] > offset.0.unsigned_abs() + 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_keeps_the_newest_offset_and_says_when_it_is_full() {
        let hash = |key: u64| KeyHash::of(9, &key.to_le_bytes());
        for (slots, keys) in [(100, 75), (5_000, 3_750)] {
            let mut table = KeyTable::new(slots * SLOT_BYTES);
            let fitting = (0..10_000).take_while(|key| table.put(hash(*key), Offset(0))).count() as u64;
            assert_eq!(fitting, keys);
            for key in 0..keys {
                assert!(table.put(hash(key), Offset(i64::try_from(key).expect("small") + 1)), "it is there already");
            }
            for key in 0..keys {
                let newest = i64::try_from(key).expect("small") + 1;
                assert!(table.is_replaced(hash(key), Offset(newest - 1)) && !table.is_replaced(hash(key), Offset(newest)));
            }
            assert!(!table.is_replaced(hash(keys), Offset(0)));
        }
    }

    #[test]
    fn parts_have_each_key_once() {
        let [a, b] = Part::ALL.split();
        let [c, d] = b.split();
        for key in 0..100_u64 {
            let hash = KeyHash::of(9, &key.to_le_bytes());
            assert_eq!([a, c, d].iter().filter(|part| part.has(hash)).count(), 1);
            assert_eq!(b.has(hash), c.has(hash) || d.has(hash));
        }
    }
}
