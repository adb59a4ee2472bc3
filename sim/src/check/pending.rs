//! Checks that a group's committed offset does not expire while an open transaction has a newer offset for the same partition.
//! Failures carry the invariant's number, I13.
//!
//! A group coordinator must not expire an offset while an open transaction has a newer one. The tombstone would come later in
//! `__consumer_offsets`, so it would also remove the offset that the transaction commits. Source: redpanda#31483.

use super::breach::{Breach, breach};
use ottla_core::coordinator::group::Record;
use ottla_core::protocol::messages::stored::offset_commit_key::OffsetCommitKey;

/// The offsets of open transactions in one committed log.
#[derive(Debug, Default)]
pub(super) struct Pending {
    /// Each with its producer.
    open: Vec<(i64, OffsetCommitKey)>,
    /// The first one that got a tombstone.
    lost: Option<(i64, OffsetCommitKey)>,
}

impl Pending {
    /// A batch of a transaction.
    pub(super) fn committed(&mut self, producer: i64, records: &[Record]) {
        for record in records {
            if let Record::OffsetCommit(place, _) = record {
                self.open.push((producer, place.clone()));
            }
        }
    }

    /// A marker.
    pub(super) fn ended(&mut self, producer: i64) {
        self.open.retain(|(other, _)| *other != producer);
    }

    /// A batch outside of transactions.
    pub(super) fn plain(&mut self, records: &[Record]) {
        for record in records {
            if let (Record::OffsetCommit(place, None), None) = (record, &self.lost) {
                self.lost = self.open.iter().find(|(_, open)| open == place).cloned();
            }
        }
    }

    /// The verdict over all batches so far.
    pub(super) fn verdict(&self) -> Result<(), Breach> {
        let Some((producer, OffsetCommitKey { group, topic, partition })) = &self.lost else { return Ok(()) };
        breach(
            "I13",
            format!(
                "An offset does not expire while a transaction has a newer one, but group {group} lost that of {topic}-{partition} \
                 during a transaction of producer {producer}."
            ),
        )
    }
}
