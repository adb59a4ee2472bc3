//! [`Gate`]: keeps a standby's copiers from importing a commit marker, and from deleting records that its checkpoint needs.

use crate::cluster::Extents;
use crate::fetch::Batch;
use crate::mutant::Mutant;
use ottla_client::TopicPartition;
use ottla_core::record::EndMarker;
use std::collections::BTreeSet;

#[derive(Debug, Default)]
pub(in crate::adopt) struct Gate {
    /// Only before the first checkpoint.
    pub is_open: bool,
    /// The partitions whose copiers wait for the next checkpoint. Nothing else imports into them, and staging relies on that.
    pub held: BTreeSet<TopicPartition>,
    /// The partitions in which the source has lacked offsets.
    pub gaps: BTreeSet<TopicPartition>,
    /// The partitions that a copier has given up since the last turn.
    pub stopped: BTreeSet<TopicPartition>,
    /// The cut of the last checkpoint.
    pub extents: Extents,
}

pub(super) fn is_commit(batch: &Batch) -> bool {
    batch.header.is_control() && EndMarker::parse(&batch.bytes).is_some_and(|marker| marker.is_commit)
}

/// Whether the batches have a record for each offset from this one on.
pub(in crate::adopt) fn is_dense(from: i64, batches: &[Batch]) -> bool {
    // A log may start inside a batch, whose records all count.
    let first = batches.first().filter(|_| !Mutant::DeletedRecordsFillGaps.is_on());
    let from = first.map_or(from, |first| from.min(first.header.base_offset.0));
    let span = batches.last().map_or(0, |last| last.header.offset_end().0 - from);
    batches.iter().map(|batch| i64::from(batch.header.record_count)).sum::<i64>() >= span
}

impl Gate {
    /// Drops the batches if one is a commit marker, and returns whether it has. So a held copy has nothing on its way.
    pub(in crate::adopt) fn holds(&mut self, at: &TopicPartition, from: i64, batches: &mut Vec<Batch>) -> bool {
        let is_held = !self.is_open && batches.iter().any(is_commit) && !Mutant::CommitsPassTheGate.is_on();
        batches.retain(|_| !is_held);
        self.gaps.extend((!is_dense(from, batches)).then(|| at.clone()));
        self.held.extend(is_held.then(|| at.clone()));
        is_held
    }

    /// The highest start that a copy may have.
    pub(in crate::adopt) fn start_max(&self, at: &TopicPartition) -> i64 {
        if self.is_open { i64::MAX } else { self.extents.get(at).map_or(0, |extent| extent.start) }
    }

    /// The copies have reached this cut.
    pub(super) fn pass(&mut self, extents: Extents) {
        self.extents = extents;
        self.held.clear();
    }
}
