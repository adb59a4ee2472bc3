//! Finds out from the transaction markers which transactions in a part of a log were committed, and which were aborted.
//!
//! A producer has at most one open transaction. So a commit or abort marker applies to all transactional records that its
//! producer wrote since its previous marker. Source: KIP-98, Kafka `CleanedTransactionMetadata`.

use crate::ids::Offset;
use crate::limits::COMPACTED_ABORTS_MAX;
use crate::record::EndMarker;
use crate::sorted::SortedMap;

/// Transactions that were aborted, and those without a marker.
#[derive(Debug, Default)]
pub(super) struct Outcomes {
    /// First offset of each transaction without a marker, by producer.
    open: SortedMap<i64, Offset>,
    /// First offset of each aborted transaction, by producer and offset of the marker.
    aborted: SortedMap<(i64, Offset), Offset>,
}

impl Outcomes {
    /// The next records of a transaction.
    pub(super) fn records(&mut self, producer: i64, offset: Offset) {
        self.open.entry(producer).or_insert(offset);
    }

    /// The next marker.
    pub(super) fn marker(&mut self, marker: &EndMarker, offset: Offset) {
        if let Some(first) = self.open.remove(&marker.producer_id)
            && !marker.is_commit
        {
            self.aborted.insert((marker.producer_id, offset), first);
        }
    }

    /// Whether all transactions have ended, and are not too many.
    pub(super) fn are_known(&self) -> bool {
        self.open.is_empty() && self.aborted.len() <= COMPACTED_ABORTS_MAX
    }

    /// Whether the record of a transaction at `offset` was aborted.
    pub(super) fn is_aborted(&self, producer: i64, offset: Offset) -> bool {
        let next = self.aborted.range((producer, offset)..).next();
        next.is_some_and(|((other, _), first)| *other == producer && *first <= offset)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marker(producer_id: i64, is_commit: bool) -> EndMarker {
        EndMarker { producer_id, producer_epoch: 0, coordinator_epoch: 0, is_commit }
    }

    #[test]
    fn a_marker_decides_what_its_producer_wrote_since_the_last_one() {
        let mut outcomes = Outcomes::default();
        outcomes.records(7, Offset(10));
        outcomes.records(8, Offset(11));
        outcomes.records(7, Offset(12));
        assert!(!outcomes.are_known());
        outcomes.marker(&marker(7, false), Offset(13));
        outcomes.records(7, Offset(14));
        outcomes.marker(&marker(7, true), Offset(15));
        outcomes.marker(&marker(8, true), Offset(16));
        assert!(outcomes.are_known());
        let aborted = |producer| (10..17).filter(|offset| outcomes.is_aborted(producer, Offset(*offset))).collect::<Vec<_>>();
        assert_eq!((aborted(7), aborted(8)), (vec![10, 11, 12, 13], vec![]));
    }

    #[test]
    fn too_many_aborted_transactions_are_not_compacted() {
        let mut outcomes = Outcomes::default();
        for number in 0..=i64::try_from(COMPACTED_ABORTS_MAX).expect("small") {
            assert!(outcomes.are_known());
            outcomes.records(7, Offset(2 * number));
            outcomes.marker(&marker(7, false), Offset(2 * number + 1));
        }
        assert!(!outcomes.are_known());
    }
}
