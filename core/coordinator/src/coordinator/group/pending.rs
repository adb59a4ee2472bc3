//! Holds the offsets that a producer has committed in a transaction that is still open. The `commit` module writes them.
//!
//! A transactional producer commits the offsets that it consumed together with the records that it made of them. The offset is
//! pending until the marker of the transaction is in this partition of `__consumer_offsets`. Then it is committed, or gone.
//!
//! Of two offset commits for a partition, the later record in `__consumer_offsets` wins. For a commit in a transaction, the
//! position of its own record counts, not that of the transaction's marker. So a plain commit or a deletion between the two
//! overrides the transaction's offset. The partition's offset still counts as unstable until the transaction ends (KIP-447).
//!
//! Invariants: the pending offsets of a partition are in the order of the log, and each producer has at most one. No partition
//! has an empty list.
//!
//! Source: Kafka `OffsetMetadataManager`.

use super::record::OffsetCommitValue;
use crate::protocol::Text;
use crate::sorted::SortedMap;

/// The pending offsets of a group, by topic and partition.
#[derive(Debug, Default, PartialEq)]
pub struct Pending {
    topics: SortedMap<Text, SortedMap<i32, Vec<PendingOffset>>>,
}

#[derive(Debug, PartialEq)]
struct PendingOffset {
    producer_id: i64,
    /// `None`: a later record outlasts it.
    value: Option<OffsetCommitValue>,
}

impl Pending {
    /// A producer commits an offset in its transaction.
    pub fn add(&mut self, producer_id: i64, topic: Text, partition: i32, value: OffsetCommitValue) {
        let pending = self.topics.entry(topic).or_default().entry(partition).or_default();
        pending.retain(|offset| offset.producer_id != producer_id);
        pending.push(PendingOffset { producer_id, value: Some(value) });
    }

    /// The log has a record of this partition that is part of no transaction.
    pub fn outlast(&mut self, topic: &str, partition: i32) {
        if let Some(pending) = self.topics.get_mut(topic).and_then(|partitions| partitions.get_mut(&partition)) {
            pending.iter_mut().for_each(|offset| offset.value = None);
        }
    }

    /// The producer's transaction ends. Returns the offset that it commits.
    pub fn end(&mut self, producer_id: i64, topic: &str, partition: i32, is_commit: bool) -> Option<OffsetCommitValue> {
        let partitions = self.topics.get_mut(topic)?;
        let pending = partitions.get_mut(&partition)?;
        let at = pending.iter().position(|offset| offset.producer_id == producer_id)?;
        let committed = pending.remove(at).value.filter(|_| is_commit);
        if committed.is_some() {
            pending[..at].iter_mut().for_each(|offset| offset.value = None);
        }
        if pending.is_empty() {
            partitions.remove(&partition);
        }
        if partitions.is_empty() {
            self.topics.remove(topic);
        }
        committed
    }

    /// Whether a transaction with an offset of this partition is open.
    #[must_use]
    pub fn has(&self, topic: &str, partition: i32) -> bool {
        self.topics.get(topic).is_some_and(|partitions| partitions.contains_key(&partition))
    }

    /// The offsets that their transactions may still commit.
    pub fn values(&self) -> impl Iterator<Item = &OffsetCommitValue> {
        self.topics.values().flat_map(SortedMap::values).flatten().filter_map(|offset| offset.value.as_ref())
    }

    /// Partitions with an offset that its transaction may still commit.
    pub fn iter(&self) -> impl Iterator<Item = (&Text, i32)> {
        let all = self.topics.iter().flat_map(|(topic, partitions)| partitions.iter().map(move |of| (topic, of)));
        all.filter(|(_, (_, pending))| pending.iter().any(|offset| offset.value.is_some()))
            .map(|(topic, (number, _))| (topic, *number))
    }
}

#[cfg(test)]
#[path = "pending_tests.rs"]
mod tests;
