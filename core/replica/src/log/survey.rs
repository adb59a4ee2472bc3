//! Finds out which batches of a file are whole. A *span* is a range of a file with all that the log knows of it, usually one row
//! of the sparse index. Its *survey* divides the bytes into whole batches and *gaps*.
//!
//! A batch does not store its Raft index. If the headers in a gap are damaged too, the number of its entries is unknown. The
//! survey then counts from both ends of the span, and marks the indexes in between as guesses.

mod patch;
#[cfg(test)]
mod tests;

pub(crate) use patch::{Evidence, Patch};

use super::archive::hash_of;
use super::batch::{Batch, private_payload};
use super::segment::Mark;
use crate::disk::FileName;
use crate::ids::{Index, Offset, Term};
use crate::record::BatchHeader;
use bytes::Bytes;
use core::ops::{Range, RangeInclusive};

/// The search for the end of a gap computes CRCs over at most so many times the bytes of its span. Records may look like batches.
const SEARCH_FACTOR: usize = 4;

/// A border between two entries of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(hidden)]
pub struct Border {
    /// The entry after it. Has no meaning in the archive.
    pub index: Index,
    /// The record after it.
    pub offset: Offset,
}

/// How many entries a span has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SpanEnd {
    /// It ends here.
    At(Border),
    /// It is the end of a log, and has at least the entries before this one. Zeros or a torn write may follow them.
    NotBefore(Index),
    /// It may end within a batch.
    Unknown,
}

/// A range of a file that begins with a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Span {
    pub file: FileName,
    pub position: u64,
    pub length: u32,
    pub first: Border,
    pub end: SpanEnd,
    /// The terms that its batches may have.
    pub terms: RangeInclusive<Term>,
    /// Where each of these terms begins. Empty if the log does not know that yet.
    pub epochs: Vec<(Term, Index, Offset)>,
    pub mark: Option<Mark>,
    /// In the archive: the hash of the file before and after the span, if the index has them.
    pub chains: Option<(u64, u64)>,
    /// The positions in the file and the CRCs of whole batches that a majority of the replicas does not have.
    pub foreign: Vec<(u64, u32)>,
}

/// A whole batch, or a gap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Part {
    /// Counted from the beginning of the span.
    pub bytes: Range<usize>,
    pub first: Border,
    pub end: Border,
    /// `None` for a gap.
    pub batch: Option<Batch>,
    /// Whether the indexes of `first` and `end` are certain. In the archive: whether the offsets of its row are.
    pub is_first_sure: bool,
    pub is_end_sure: bool,
}

impl Part {
    pub(crate) fn is_gap(&self) -> bool {
        self.batch.is_none()
    }

    pub(crate) fn entries(&self) -> u64 {
        self.end.index.0 - self.first.index.0
    }
}

impl Span {
    /// A span of which the log knows only where it begins.
    pub(crate) fn unindexed(file: FileName, position: u64, length: u32, first: Border, terms: RangeInclusive<Term>) -> Span {
        let (epochs, foreign) = (Vec::new(), Vec::new());
        Span { file, position, length, first, end: SpanEnd::Unknown, terms, epochs, mark: None, chains: None, foreign }
    }

    pub(crate) fn is_archived(&self) -> bool {
        matches!(self.file, FileName::Archive { .. })
    }

    /// Its positions in the file.
    pub(crate) fn positions(&self) -> Range<u64> {
        self.position..self.position + u64::from(self.length)
    }

    pub(crate) fn border_after(&self) -> Option<Border> {
        if let SpanEnd::At(end) = self.end { Some(end) } else { None }
    }

    /// Divides the bytes of the span into whole batches and gaps.
    pub(crate) fn survey(&self, bytes: &Bytes) -> Vec<Part> {
        let (mut parts, mut uncounted) = (Vec::<Part>::new(), Vec::new());
        let (mut at, mut next, mut term) = (0, self.first, *self.terms.start());
        let mut budget = SEARCH_FACTOR * bytes.len();
        while at < bytes.len() {
            let is_sure = uncounted.is_empty();
            let batch = self.batch_at(bytes, at, term).filter(|batch| self.continues(batch, at, next, is_sure));
            let (to, entries, offset) = if let Some(batch) = batch {
                term = batch.term;
                (at + batch.length, 1, batch.end_offset)
            } else if let Some(gap) = self.follow_headers(bytes, at, next.offset, term) {
                gap
            } else {
                let from = at;
                // Of two compacted batches whose offsets overlap, either may have moved.
                let overlaps = self.is_archived() && self.batch_at(bytes, at, term).is_some();
                if let Some(before) = parts.pop_if(|before| overlaps && !before.is_gap()) {
                    (at, next) = (before.bytes.start, before.first);
                }
                uncounted.push(parts.len());
                let last = (bytes.len(), self.border_after().map_or(next.offset, |end| end.offset));
                let (to, offset) = self.search(bytes, from, next.offset, term, &mut budget).unwrap_or(last);
                (to, 1, offset)
            };
            let end = Border { index: Index(next.index.0 + entries), offset };
            parts.push(Part {
                bytes: at..to,
                first: next,
                end,
                batch,
                is_first_sure: is_sure,
                is_end_sure: uncounted.is_empty(),
            });
            (at, next) = (to, end);
        }
        if let (SpanEnd::NotBefore(end), [earlier @ .., last]) = (self.end, &uncounted[..]) {
            let room: usize = earlier.iter().map(|number| parts[*number].bytes.len() / BatchHeader::SIZE - 1).sum();
            let is_covered = !earlier.is_empty() && end.0 <= parts[*last].first.index.0 + room as u64;
            if is_covered && is_zeros(&bytes[parts[*last].bytes.start..]) {
                // The host keeps zeros after the last batch.
                parts.pop();
                uncounted.pop();
            }
        }
        if self.is_archived() { self.check_hash(parts, bytes) } else { self.count(parts, uncounted, bytes.len()) }
    }

    /// The whole batch at a position, if it can be one of this span.
    fn batch_at(&self, bytes: &Bytes, at: usize, term_min: Term) -> Option<Batch> {
        let is_own = |batch: &Batch| !self.foreign.contains(&(self.position + at as u64, batch.crc));
        let batch = Batch::parse_whole(bytes.get(at..)?).ok().filter(is_own)?;
        let is_known = !batch.is_private || !self.is_archived() && private_payload(&bytes.slice(at..at + batch.length)).is_some();
        let is_marked = |mark: Mark| u32::try_from(at) != Ok(mark.at) || mark.crc == batch.crc || batch.is_filler;
        (is_known && batch.term >= term_min && self.may_have(&batch) && self.mark.is_none_or(is_marked)).then_some(batch)
    }

    /// Whether term and offsets of a batch, which no CRC covers, fit into the span.
    fn may_have(&self, batch: &Batch) -> bool {
        let epoch = self.epochs.iter().rev().find(|(_, _, offset)| *offset <= batch.base_offset);
        self.terms.contains(&batch.term)
            && epoch.is_none_or(|(term, ..)| *term == batch.term || batch.is_private)
            && self.border_after().is_none_or(|end| batch.end_offset <= end.offset)
    }

    /// The term of an entry, if the log knows it.
    fn term_of(&self, index: Index) -> Option<Term> {
        self.epochs.iter().rev().find(|(_, first, _)| *first <= index).map(|(term, ..)| *term)
    }

    fn continues(&self, batch: &Batch, at: usize, next: Border, is_sure: bool) -> bool {
        if self.is_archived() {
            return batch.base_offset == next.offset || batch.base_offset > next.offset && (at > 0 || self.mark.is_none());
        }
        batch.base_offset == next.offset && (!is_sure || self.term_of(next.index).is_none_or(|term| term == batch.term))
    }

    /// Measures a gap whose headers are intact: its end, its entries, and the offset after it.
    fn follow_headers(&self, bytes: &Bytes, mut at: usize, mut offset: Offset, term: Term) -> Option<(usize, u64, Offset)> {
        let mut entries = 0;
        while !self.is_archived() {
            let batch = Batch::parse(&bytes[at..]).ok().filter(|batch| batch.base_offset == offset)?;
            let records = i64::from(BatchHeader::parse(&bytes[at..]).ok()?.record_count);
            let is_consistent = batch.is_private || records == batch.end_offset.0 - offset.0;
            (at, offset, entries) = (at + batch.length, batch.end_offset, entries + 1);
            let rest = bytes.get(at..)?;
            let is_last = match self.end {
                SpanEnd::At(end) => rest.is_empty() && end.offset == offset,
                SpanEnd::NotBefore(_) => is_consistent && is_zeros(rest),
                SpanEnd::Unknown => false,
            };
            if is_last || self.batch_at(bytes, at, term).is_some_and(|next| next.base_offset == offset) {
                return Some((at, entries, offset));
            }
        }
        None
    }

    /// The first whole batch after a gap: its position and offset. A record can contain a batch, so one counts only if a fitting
    /// header, zeros or the end of the span follow it.
    fn search(&self, bytes: &Bytes, gap: usize, offset: Offset, term: Term, budget: &mut usize) -> Option<(usize, Offset)> {
        (gap + BatchHeader::SIZE..bytes.len()).find_map(|at| {
            let batch = Batch::parse(&bytes[at..]).ok().filter(|batch| batch.base_offset >= offset && self.may_have(batch))?;
            let rest = bytes.get(at + batch.length..)?;
            let follows = |next: Batch| next.base_offset == batch.end_offset || self.is_archived() && self.may_have(&next);
            if !is_zeros(&rest[..rest.len().min(BatchHeader::SIZE)]) && !Batch::parse(rest).is_ok_and(follows) {
                return None;
            }
            *budget = budget.checked_sub(batch.length)?;
            self.batch_at(bytes, at, term).map(|batch| (at, batch.base_offset))
        })
    }

    /// The whole span as one gap, because its batches contradict the index.
    fn all_damaged(&self, length: usize) -> Vec<Part> {
        let (first, end) = (self.first, self.border_after().unwrap_or(self.first));
        vec![Part { bytes: 0..length, first, end, batch: None, is_first_sure: true, is_end_sure: true }]
    }

    /// Only the hash shows that the offset of a compacted batch has moved within the unused offsets around it.
    fn check_hash(&self, mut parts: Vec<Part>, bytes: &Bytes) -> Vec<Part> {
        let is_other =
            self.chains.is_some_and(|(before, after)| hash_of(bytes, before).is_some_and(|it| it != (after, bytes.len())));
        parts.iter_mut().for_each(|part| part.is_end_sure = !(is_other || part.is_gap() && self.border_after().is_none()));
        if is_other && !parts.iter().any(Part::is_gap) || parts.is_empty() { self.all_damaged(bytes.len()) } else { parts }
    }

    /// Shares out the entries that the survey has not seen among the `uncounted` gaps.
    fn count(&self, mut parts: Vec<Part>, mut uncounted: Vec<usize>, length: usize) -> Vec<Part> {
        let seen = parts.last().map_or(self.first, |part| part.end);
        let end = match self.end {
            SpanEnd::At(end) => end,
            SpanEnd::NotBefore(index) => Border { index: index.max(seen.index), ..seen },
            SpanEnd::Unknown => return parts,
        };
        let Some(mut missing) = end.index.0.checked_sub(seen.index.0) else { return self.all_damaged(length) };
        if seen.offset != end.offset || missing > 0 && uncounted.is_empty() {
            if !self.epochs.is_empty() || missing == 0 {
                return self.all_damaged(length);
            }
            // The file has lost its end.
            let (end, is_first_sure) = (Border { index: Index(seen.index.0 + 1), ..end }, uncounted.is_empty());
            uncounted.push(parts.len());
            parts.push(Part { bytes: length..length, first: seen, end, batch: None, is_first_sure, is_end_sure: false });
            missing -= 1;
        }
        if let Some(last) = uncounted.last().filter(|_| self.border_after().is_some()) {
            parts[*last].is_end_sure = true;
            parts[last + 1..].iter_mut().for_each(|part| (part.is_first_sure, part.is_end_sure) = (true, true));
        }
        let mut shift = 0;
        for (at, number) in uncounted.iter().copied().enumerate() {
            let next = uncounted.get(at + 1).copied();
            let run = &mut parts[number..];
            let count = next.map_or(run.len(), |next| next - number);
            let run = &mut run[..count];
            let room = ((run[0].bytes.len() / BatchHeader::SIZE) as u64).saturating_sub(1);
            let most = run.iter().filter_map(|part| self.shift_max(part)).fold(missing.min(shift + room), u64::min);
            run[0].first.index.0 += shift;
            shift = if next.is_some() { most.max(shift) } else { missing };
            run.iter_mut().for_each(|part| part.end.index.0 += shift);
            run[1..].iter_mut().for_each(|part| part.first.index.0 += shift);
        }
        parts
    }

    /// By how much the index of a whole batch may grow, if a later term begins in the span.
    fn shift_max(&self, part: &Part) -> Option<u64> {
        let term = part.batch?.term;
        let (_, index, offset) = self.epochs.iter().find(|(later, ..)| *later > term)?;
        Some(index.0.saturating_sub(part.end.index.0 + u64::from(*offset > part.end.offset)))
    }
}

pub(super) fn is_zeros(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}
