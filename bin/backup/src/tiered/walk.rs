//! [`Walk`]: reads the objects of a partition in the order of their offsets, each offset once.
//!
//! Where uploads overlap, the latest leader's comes first, and the others stand in for its missing or damaged objects. An upload
//! without an index may not have finished, so a hole in the last one is no gap.

use super::segments::{OBJECT_BYTES_MAX, Segment, Segments};
use crate::error::Result;
use crate::fetch::{Batch, take_batches};
use crate::host::Store;
use ottla_core::ids::{LeaderEpoch, Term};
use ottla_store::{SegmentObject, StoreError};
use std::cmp::Reverse;
use std::collections::VecDeque;
use std::ops::Range;

#[derive(Debug)]
pub(super) enum Step {
    /// The next batches, and the offset after them.
    Batches(Vec<Batch>, i64),
    /// An object or an index is missing or damaged. A gap follows if no other object has these offsets.
    Fault(Range<i64>, StoreError),
    /// No object gives these offsets.
    Gap(Range<i64>),
    /// Objects of these offsets are no part of the partition, for this reason.
    LeftOut(Range<i64>, &'static str),
}

const REPLACED: &str = "the partition had lost them, as in an unclean election, and a later leader has used their offsets";
const UNFINISHED: &str = "their upload has no index, and lacks earlier objects";

/// An object that the place has or an index names.
#[derive(Clone, Copy, Debug)]
struct Piece<'a> {
    segment: &'a Segment,
    object: SegmentObject,
    /// The greatest timestamp, if an index names it.
    time: Option<i64>,
    /// A compaction may have removed the records from here to its base.
    from: i64,
}

#[derive(Debug)]
pub(super) struct Walk<'a> {
    /// Without it, the walk trusts the listing, and gives no batches.
    store: Option<&'a Store>,
    /// The pieces that begin after `next`, descending.
    later: Vec<Piece<'a>>,
    begun: Vec<Piece<'a>>,
    next: i64,
    /// The base of the last segment, whose upload may not have finished.
    last_base: i64,
    /// The offsets before it were uploaded, so a hole there is a gap.
    sure_end: i64,
    /// The upload that gave the last batch, and the leader epoch of that batch.
    last: Option<(Term, LeaderEpoch)>,
    /// The upload whose index was judged last.
    judged: Option<&'a str>,
    ready: VecDeque<Step>,
}

/// "offsets 5 to 9".
pub(super) fn offsets_text(offsets: &Range<i64>) -> String {
    format!("offsets {} to {}", offsets.start, offsets.end - 1)
}

fn pieces(segment: &Segment) -> Vec<Piece<'_>> {
    let Ok(index) = &segment.index else {
        return segment.objects.iter().map(|&object| Piece { segment, object, time: None, from: object.base_offset }).collect();
    };
    let mut end = segment.id.base.0;
    let piece = |&(object, time): &(SegmentObject, i64)| {
        let from = std::mem::replace(&mut end, object.end_offset).min(object.base_offset);
        Piece { segment, object, time: Some(time), from }
    };
    index.rows.iter().map(piece).collect()
}

impl<'a> Walk<'a> {
    pub(super) fn new(segments: &'a Segments, store: Option<&'a Store>) -> Walk<'a> {
        let mut later: Vec<Piece<'a>> = segments.current.iter().flat_map(pieces).collect();
        later.sort_by_key(|piece| Reverse(piece.from));
        let start = segments.offsets().start;
        let replaced = segments.replaced.iter().map(Segment::offsets).reduce(|all, one| all.start..all.end.max(one.end));
        let last_base = segments.current.last().map_or(0, |last| last.id.base.0);
        Walk {
            store,
            next: later.last().map_or(start, |first| first.from.min(start)),
            later,
            begun: Vec::new(),
            last_base,
            sure_end: last_base,
            last: None,
            judged: None,
            ready: replaced.map(|offsets| Step::LeftOut(offsets, REPLACED)).into_iter().collect(),
        }
    }

    async fn load(&self, piece: &Piece<'_>) -> std::result::Result<Vec<Batch>, StoreError> {
        let name = || piece.object.name(&piece.segment.path);
        let object = piece.segment.listed(&piece.object).ok_or_else(|| StoreError::Missing(name()))?;
        if object.length > OBJECT_BYTES_MAX {
            return Err(StoreError::Damaged(name()));
        }
        let Some(store) = self.store else { return Ok(Vec::new()) };
        let mut bytes = store.get_segment(&piece.segment.path, &object).await?;
        let is_whole = |batches: &Vec<Batch>| {
            batches.first().is_some_and(|first| first.header.base_offset.0 == object.base_offset)
                && batches.last().is_some_and(|last| last.header.offset_end().0 == object.end_offset)
        };
        take_batches(&mut bytes).ok().filter(|it| bytes.is_empty() && is_whole(it)).ok_or_else(|| StoreError::Damaged(name()))
    }

    /// Reports the index of a piece with these batches, if it is missing or wrong.
    fn judge_index(&mut self, piece: &Piece<'a>, batches: &[Batch]) {
        let segment = piece.segment;
        let time = batches.iter().map(|batch| batch.header.max_timestamp.max(-1)).max();
        let fault = match &segment.index {
            Err(StoreError::Missing(_)) if segment.id.base.0 == self.last_base => None,
            Err(error) => Some(error.clone()),
            Ok(_) => (time.is_some() && (time != piece.time || segment.listed(&piece.object) != Some(piece.object)))
                .then(|| StoreError::Damaged(segment.index_name())),
        };
        if let Some(fault) = fault.filter(|_| self.judged.replace(&segment.path) != Some(&segment.path)) {
            self.ready.push_back(Step::Fault(segment.offsets(), fault));
        }
    }

    /// Whether these batches of an earlier leader's upload go on where those of a later one have ended.
    fn continues(&self, term: Term, first: &Batch) -> bool {
        first.header.base_offset.0 >= self.next
            && self.last.is_none_or(|(last, epoch)| term >= last || first.header.partition_leader_epoch >= epoch)
    }

    /// Adds the steps up to the next object or gap. Adds none at the end.
    async fn advance(&mut self) -> Result<()> {
        let next = self.next;
        self.begun.extend(std::iter::from_fn(|| self.later.pop_if(|piece| piece.from <= next)));
        self.begun.retain(|piece| piece.object.end_offset > next);
        self.begun.sort_by_key(|it| (it.segment.id.term, it.segment.index.is_ok(), it.segment.listed(&it.object).is_some()));
        while let Some(piece) = self.begun.pop() {
            let (offsets, term) = (piece.from..piece.object.end_offset, piece.segment.id.term);
            let mut batches = match self.load(&piece).await {
                Err(error @ StoreError::Failed(_)) => return Err(error.into()),
                Err(fault) => {
                    self.sure_end = self.sure_end.max(offsets.end);
                    self.ready.push_back(Step::Fault(offsets, fault));
                    continue;
                }
                Ok(batches) => batches,
            };
            self.judge_index(&piece, &batches);
            batches.retain(|batch| batch.header.offset_end().0 > next);
            if batches.first().is_some_and(|first| !self.continues(term, first)) {
                self.ready.push_back(Step::LeftOut(next..offsets.end, REPLACED));
                self.later.retain(|other| other.segment.id != piece.segment.id);
                continue;
            }
            self.last = batches.last().map(|last| (term, last.header.partition_leader_epoch));
            self.next = offsets.end;
            self.ready.push_back(Step::Batches(batches, offsets.end));
            return Ok(());
        }
        let is_finished = |piece: &&Piece<'_>| !matches!(piece.segment.index, Err(StoreError::Missing(_)));
        let finished = self.later.iter().find(is_finished).map(|piece| piece.from);
        let sure_end = self.sure_end.max(finished.unwrap_or(0));
        if next < sure_end {
            self.next = self.later.last().map_or(sure_end, |piece| piece.from.min(sure_end));
            self.ready.push_back(Step::Gap(next..self.next));
        } else if let Some(first) = self.later.last() {
            let end = self.later.iter().map(|piece| piece.object.end_offset).fold(next, i64::max);
            self.ready.push_back(Step::LeftOut(first.from..end, UNFINISHED));
            self.later.clear();
        }
        Ok(())
    }

    pub(super) async fn next(&mut self) -> Result<Option<Step>> {
        if self.ready.is_empty() {
            self.advance().await?;
        }
        Ok(self.ready.pop_front())
    }
}
