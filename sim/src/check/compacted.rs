//! Checks that compacted partitions keep the newest record of each key.
//!
//! A consumer that reads everything gets the newest acknowledged value of each key, at its offset. Older ones may be missing. A
//! newest value that is a tombstone may be missing only if tombstones expire during the run (`delete.retention.ms`).
//!
//! Simulated transactional producers never use a key twice. So in their partitions, compaction may remove only the records of
//! aborted transactions. The module `atomicity` checks that all committed records remain.
//!
//! Source of the rules for compacted partitions: Kafka's documentation of log compaction, and KAFKA-4529, a bug in which
//! compaction removed tombstones too early.

use super::history::Key;
use crate::batch::key_of;
use ottla_core::sorted::{SortedMap, SortedSet};

/// The compacted partitions and their tombstones.
#[derive(Debug, Default)]
pub(super) struct Compacted {
    tombstones: SortedMap<Key, SortedSet<u64>>,
    transactional: SortedSet<Key>,
    /// Whether tombstones expire during the run.
    pub(super) tombstones_may_go: bool,
}

impl Compacted {
    /// A client is about to send these tombstones to a compacted partition.
    pub(super) fn sending(&mut self, key: Key, tombstones: &[u64]) {
        self.tombstones.entry(key).or_default().extend(tombstones);
    }

    /// A transactional producer is about to send records to a compacted partition.
    pub(super) fn sending_in_transaction(&mut self, key: Key) {
        self.transactional.insert(key);
    }

    pub(super) fn has(&self, key: Key) -> bool {
        self.tombstones.contains_key(&key) || self.transactional.contains(&key)
    }

    /// Whether the acknowledged record may be missing. `others` are all values that clients sent to the partition, each with its
    /// last known offset.
    pub(super) fn may_lack(
        &self,
        key: Key,
        (value, offset): (u64, i64),
        others: impl Iterator<Item = (u64, Option<i64>)>,
    ) -> bool {
        if self.transactional.contains(&key) {
            return true;
        }
        let Some(tombstones) = self.tombstones.get(&key) else { return false };
        let may_go = |value: u64| self.tombstones_may_go && tombstones.contains(&value);
        // A tombstone without a known offset may have come later, replaced the value, and expired.
        let replaces = |(other, at): (u64, Option<i64>)| at.map_or_else(|| may_go(other), |at| at > offset);
        may_go(value) || others.filter(|(other, _)| *other != value && key_of(*other) == key_of(value)).any(replaces)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: Key = Key { life: 0, partition: 0 };

    #[test]
    fn only_the_newest_value_of_a_key_must_be_there() {
        let mut compacted = Compacted::default();
        assert!(!compacted.may_lack(KEY, (1, 5), [(7, Some(9))].into_iter()), "the partition is not compacted");
        compacted.sending(KEY, &[13]);
        let may_lack = |compacted: &Compacted, value, others: &[(u64, Option<i64>)]| {
            compacted.may_lack(KEY, (value, 5), others.iter().copied())
        };
        // Values 1, 7 and 13 have the same key.
        assert!(may_lack(&compacted, 1, &[(7, Some(9))]));
        assert!(!may_lack(&compacted, 1, &[(1, Some(9)), (7, Some(4)), (8, Some(9)), (13, None)]));
        assert!(!may_lack(&compacted, 13, &[]));
        compacted.tombstones_may_go = true;
        assert!(may_lack(&compacted, 13, &[]) && may_lack(&compacted, 1, &[(13, None)]));
        assert!(!may_lack(&compacted, 1, &[(13, Some(4)), (7, None)]));
    }
}
