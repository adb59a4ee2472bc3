//! Remembers the leader epochs of deleted topics by name, so that a recreated topic starts with a higher leader epoch.
//!
//! Clients remember the highest leader epoch of a partition, and ignore Metadata with a lower one. librdkafka remembers it by
//! topic name, even after the topic is deleted (confluentinc/librdkafka#4898). If a recreated topic began at epoch 0, as it does
//! in Kafka, librdkafka's producers would stop for good.
//!
//! The controller does not know a deleted topic's exact leader epochs, so it remembers an upper bound, which `epochs.rs`
//! computes.
//!
//! Invariants: the controller remembers at most [`DELETED_NAMES_REMEMBERED`] deleted topics. `forgotten_epoch_max` is at least as
//! high as the leader epoch of each topic that it has forgotten.

use super::super::bytes_io::{ByteReader, ByteWriter};
use crate::ids::LeaderEpoch;
use crate::limits::{DELETED_NAMES_REMEMBERED, DELETED_TOPICS_REMEMBERED};
use crate::sorted::SortedMap;

/// The highest epochs of deleted topics.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct DeletedEpochs {
    names: SortedMap<String, DeletedName>,
    /// The same names by the number of their deletion.
    order: SortedMap<u64, String>,
    /// Number of the next deletion.
    next: u64,
    /// The highest epoch of all names that were forgotten.
    forgotten_epoch_max: LeaderEpoch,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct DeletedName {
    number: u64,
    epoch_max: LeaderEpoch,
}

impl Default for DeletedEpochs {
    fn default() -> Self {
        DeletedEpochs { names: SortedMap::new(), order: SortedMap::new(), next: 0, forgotten_epoch_max: LeaderEpoch::NONE }
    }
}

impl super::ClusterState {
    /// Whether there were more deletions than [`Self::deleted`] remembers.
    #[doc(hidden)]
    pub fn has_forgotten_deletions(&self) -> bool {
        self.deleted_epochs.next > DELETED_TOPICS_REMEMBERED as u64
    }
}

impl DeletedEpochs {
    /// Remembers that no leader of a deleted topic had an epoch above `epoch_max`. The name that was deleted first may be
    /// forgotten.
    pub(super) fn remember(&mut self, name: &str, epoch_max: LeaderEpoch) {
        let before = self.names.insert(name.to_string(), DeletedName { number: self.next, epoch_max });
        assert!(before.is_none(), "a topic is deleted once: {name}");
        self.order.insert(self.next, name.to_string());
        self.next += 1;
        if self.names.len() > DELETED_NAMES_REMEMBERED {
            let (_, oldest) = self.order.pop_first().expect("there are names");
            let oldest = self.names.remove(&oldest).expect("both maps hold the same names");
            self.forgotten_epoch_max = self.forgotten_epoch_max.max(oldest.epoch_max);
        }
    }

    /// The epoch above which a new topic of this name begins. The name is taken: its epochs are remembered with the topic.
    pub(super) fn take(&mut self, name: &str) -> LeaderEpoch {
        let Some(known) = self.names.remove(name) else { return self.forgotten_epoch_max };
        self.order.remove(&known.number);
        known.epoch_max.max(self.forgotten_epoch_max)
    }

    /// For the controller's snapshots: see `state/bytes.rs`.
    pub(super) fn write(&self, out: &mut ByteWriter) {
        let DeletedEpochs { names, order: _, next, forgotten_epoch_max } = self;
        out.u64(*next);
        out.i32(forgotten_epoch_max.0);
        out.each(names.iter(), |out, (name, known)| {
            out.part(|out| {
                out.u64(known.number);
                out.text(name);
                out.i32(known.epoch_max.0);
            });
        });
    }

    pub(super) fn read(input: &mut ByteReader<'_>) -> Option<DeletedEpochs> {
        let (next, forgotten_epoch_max) = (input.u64()?, LeaderEpoch(input.i32()?));
        let name = |input: &mut ByteReader<'_>| Some((input.u64()?, input.text()?, LeaderEpoch(input.i32()?)));
        let known = input.list(4, |input| input.part(name))?;
        let order = known.iter().map(|(number, name, _)| (*number, name.clone())).collect();
        let names = known.into_iter().map(|(number, name, epoch_max)| (name, DeletedName { number, epoch_max })).collect();
        Some(DeletedEpochs { names, order, next, forgotten_epoch_max })
    }

    /// Asserts what the module doc promises.
    pub(super) fn check_invariants(&self) {
        assert!(self.names.len() <= DELETED_NAMES_REMEMBERED, "memory of deleted names is bounded");
        let names =
            self.order.iter().filter(|(number, name)| self.names.get(*name).is_some_and(|known| known.number == **number));
        assert_eq!((names.count(), self.order.len()), (self.names.len(), self.names.len()), "both maps hold the same names");
        assert!(self.order.last_key_value().is_none_or(|(last, _)| *last < self.next), "deletions are numbered in order");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recreated_topic_begins_above_its_namesake() {
        let mut deleted = DeletedEpochs::default();
        deleted.remember("a", LeaderEpoch(70));
        assert_eq!(deleted.take("b"), LeaderEpoch::NONE, "a new name begins at epoch 0");
        assert_eq!(deleted.take("a"), LeaderEpoch(70));
        deleted.check_invariants();
    }

    #[test]
    fn new_topics_begin_above_the_highest_forgotten_epoch() {
        let mut deleted = DeletedEpochs::default();
        deleted.remember("high", LeaderEpoch(900));
        deleted.remember("low", LeaderEpoch(5));
        for n in 2..DELETED_NAMES_REMEMBERED {
            deleted.remember(&format!("t{n}"), LeaderEpoch(7));
        }
        assert_eq!(deleted.take("new"), LeaderEpoch::NONE, "nothing was forgotten yet");
        deleted.remember("one-more", LeaderEpoch(8));
        deleted.check_invariants();
        for name in ["high", "new", "low", "one-more"] {
            assert_eq!(deleted.take(name), LeaderEpoch(900), "{name}");
        }
        deleted.check_invariants();
    }
}
