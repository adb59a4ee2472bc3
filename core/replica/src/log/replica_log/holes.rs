//! The damage that a log knows of. A *hole* is a range of a file without whole batches. Reads end before a hole. If no replica
//! has its bytes, reads of later records begin after it.

use super::{ReplicaLog, Stretch};
use crate::disk::FileName;
use crate::ids::{Index, Offset};
use crate::limits::HOLES_PER_LOG_MAX;
use crate::log::segment::Mark;
use crate::log::survey::{Border, Part, Span};
use core::ops::Range;

/// A damaged range of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub struct Hole {
    pub file: FileName,
    pub positions: Range<u64>,
    pub first: Border,
    pub end: Border,
    /// Whether the index of `end` is certain.
    pub is_end_sure: bool,
    /// Whether all other replicas lack these bytes too.
    pub is_lost: bool,
    /// Identifies the batches after it, as for a row.
    pub mark: Option<Mark>,
}

impl Hole {
    pub(crate) fn of(span: &Span, gap: &Part) -> Hole {
        let positions = span.position + gap.bytes.start as u64..span.position + gap.bytes.end as u64;
        // A damaged header hides whether another compacted batch of the row has moved.
        let row = span.border_after().filter(|_| span.is_archived() && !gap.is_end_sure).map(|end| (span.first, end));
        let (first, end) = row.unwrap_or((gap.first, gap.end));
        Hole { file: span.file, positions, first, end, is_end_sure: gap.is_end_sure, is_lost: false, mark: None }
    }

    /// Damage whose records are unknown.
    pub(crate) fn somewhere_in(file: FileName, positions: Range<u64>) -> Hole {
        let first = Border { index: Index(0), offset: file.numbers().map_or(Offset(0), |(offset, _)| offset) };
        Hole { file, positions, first, end: first, is_end_sure: false, is_lost: false, mark: None }
    }

    /// Identifies it within its log.
    pub(crate) fn key(&self) -> (FileName, u64) {
        (self.file, self.positions.start)
    }
}

/// All damage of a log.
#[derive(Debug, Default)]
pub(super) struct Holes {
    /// Ascending by file and position.
    list: Vec<Hole>,
    /// Whether startup has assumed fillers that are not on the disk. No index file may describe them.
    is_bridged: bool,
    /// Whether a survey has found fillers on the disk since.
    is_filled: bool,
    is_suspect: bool,
    /// Whole batches with their CRC, and archived files, that a majority of the replicas does not have.
    foreign: Vec<(Hole, Option<u32>)>,
}

impl ReplicaLog {
    /// Whether a read has met damage that is not repaired yet.
    pub fn is_damaged(&self) -> bool {
        self.holes.as_ref().is_some_and(|holes| holes.is_suspect || !holes.list.is_empty())
    }

    pub(crate) fn suspect(&mut self) {
        self.holes.get_or_insert_default().is_suspect = true;
    }

    pub(crate) fn set_sound(&mut self) {
        // If the real batches are back, only the next start gets their hashes right.
        self.holes.take_if(|holes| !holes.is_bridged || holes.is_filled);
        self.holes.iter_mut().for_each(|holes| (holes.is_suspect, holes.foreign) = (false, Vec::new()));
    }

    /// Treats a whole batch with this CRC, or an archived file, as damaged. Returns whether that is news.
    pub(crate) fn note_foreign(&mut self, place: Hole, crc: Option<u32>) -> bool {
        let (foreign, new) = (&mut self.holes.get_or_insert_default().foreign, (place, crc));
        let is_new = foreign.len() < HOLES_PER_LOG_MAX && !foreign.contains(&new);
        foreign.extend(is_new.then_some(new));
        is_new
    }

    fn foreign(&self) -> &[(Hole, Option<u32>)] {
        self.holes.as_ref().map_or(&[], |holes| &holes.foreign)
    }

    /// The positions and CRCs of the foreign batches of a segment.
    pub(super) fn foreign_in(&self, file: FileName) -> impl Iterator<Item = (u64, u32)> {
        self.foreign()
            .iter()
            .filter(move |(place, _)| place.file == file)
            .filter_map(|(place, crc)| Some((place.positions.start, (*crc)?)))
    }

    /// Whether the records at this offset, in a batch with this CRC, are foreign.
    pub(super) fn is_foreign(&self, offset: Offset, crc: u32) -> bool {
        let has = |place: &Hole| (place.first.offset..place.end.offset).contains(&offset);
        self.foreign().iter().any(|(place, its)| has(place) && its.is_none_or(|its| its == crc))
    }

    pub(crate) fn set_bridged(&mut self) {
        self.holes.get_or_insert_default().is_bridged = true;
    }

    pub(crate) fn is_bridged(&self) -> bool {
        self.holes.as_ref().is_some_and(|holes| holes.is_bridged)
    }

    #[doc(hidden)]
    pub fn holes(&self) -> &[Hole] {
        self.holes.as_ref().map_or(&[], |holes| &holes.list)
    }

    /// The hole that has the record at `offset`.
    #[doc(hidden)]
    pub fn hole_at(&self, offset: Offset) -> Option<&Hole> {
        self.holes().iter().find(|hole| (hole.first.offset..hole.end.offset).contains(&offset))
    }

    /// Replaces the holes of a span by the gaps of its survey. Returns the first new one.
    pub(crate) fn note_survey(&mut self, span: &Span, parts: &[Part]) -> Option<Hole> {
        let mark_after = |number: usize| {
            let mut whole = parts[number + 1..].iter().map_while(|part| Some((part.bytes.start, part.batch?)));
            let (start, batch) = whole.find(|(_, batch)| !batch.is_noop())?;
            Some(Mark { at: u32::try_from(start - parts[number].bytes.end).ok()?, crc: batch.crc })
        };
        let gaps = parts.iter().enumerate().filter(|(_, part)| part.is_gap());
        let found: Vec<Hole> = gaps.map(|(number, gap)| Hole { mark: mark_after(number), ..Hole::of(span, gap) }).collect();
        if found.is_empty() && self.holes.is_none() {
            return None;
        }
        let Holes { list, is_filled, .. } = &mut **self.holes.get_or_insert_default();
        *is_filled |= parts.iter().any(|part| part.batch.is_some_and(|batch| batch.is_filler));
        let is_inside = |hole: &mut Hole| hole.file == span.file && span.positions().contains(&hole.positions.start);
        let before: Vec<Hole> = list.extract_if(.., is_inside).collect();
        let mut first_new = None;
        for mut hole in found.into_iter().take(HOLES_PER_LOG_MAX - list.len()) {
            match before.iter().find(|known| known.positions == hole.positions) {
                Some(known) => hole.is_lost = known.is_lost,
                None => first_new = first_new.or_else(|| Some(hole.clone())),
            }
            list.insert(list.partition_point(|other| other.key() < hole.key()), hole);
        }
        first_new
    }

    /// No replica has the bytes of a hole. Returns the hole if that is news.
    pub(crate) fn set_lost(&mut self, key: (FileName, u64)) -> Option<Hole> {
        let hole = self.holes.as_mut()?.list.iter_mut().find(|hole| hole.key() == key && !hole.is_lost)?;
        hole.is_lost = true;
        Some(hole.clone())
    }

    /// Forgets the holes of files that are no longer part of the log.
    pub(crate) fn forget_deleted_holes(&mut self) {
        let Some(mut holes) = self.holes.take() else { return };
        holes.list.retain(|hole| self.file_length(hole.file).is_some_and(|length| hole.positions.start < length));
        holes.foreign.retain(|(place, _)| self.file_length(place.file).is_some());
        self.holes = Some(holes);
    }

    /// Forgets the holes that a truncation reaches.
    pub(super) fn truncate_holes(&mut self, from: Index) {
        self.holes
            .iter_mut()
            .for_each(|holes| holes.list.retain(|hole| hole.end.index <= from || matches!(hole.file, FileName::Archive { .. })));
    }

    /// Keeps a read out of holes. `is_passed` says whether the reader wants nothing before a border. Returns where the read begins
    /// now, if it has moved.
    pub(super) fn avoid_holes(
        &self,
        (file, position, length): (FileName, &mut u64, &mut u32),
        stretch: &mut Stretch,
        is_passed: impl Fn(Border, bool) -> bool,
    ) -> Option<Border> {
        let (mut range, mut first) = (*position..*position + u64::from(*length), None);
        for hole in self.holes().iter().filter(|hole| hole.file == file) {
            if !range.contains(&hole.positions.start) {
                continue;
            }
            if !is_passed(hole.first, true) && hole.positions.start > range.start {
                (range.end, stretch.chains) = (hole.positions.start, None);
            } else if hole.is_lost && is_passed(hole.end, hole.is_end_sure) && hole.positions.end < range.end {
                (range.start, first) = (hole.positions.end, Some(hole.end));
                *stretch = stretch.beginning_at(hole.end.offset, hole.mark);
            }
        }
        (*position, *length) = (range.start, u32::try_from(range.end - range.start).expect("no longer than before"));
        first
    }
}
