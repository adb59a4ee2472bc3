//! Computes the bytes that close a gap: from the batches of another replica, or from fillers.

use super::{Border, Part, Span};
use crate::ids::{Index, Offset, Term};
use crate::log::batch::Batch;
use crate::record::{BatchHeader, filler};
use bytes::{Bytes, BytesMut};
use core::ops::Range;

/// Two copies of a row of the archive may differ in so many whole batches. The repair tries each choice between them.
const CHOICES_MAX: u32 = 4;
/// Two CRCs that differ in more bits are those of different batches, and not one CRC with damage.
const FLIPS_MAX: u32 = 4;
/// Where a batch's header has these fields.
const OFFSET_AND_LENGTH: Range<usize> = 0..12;
const CRC: Range<usize> = 17..21;

/// The verdict of a replica's own bytes on a donor's batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Evidence {
    /// They have its CRC or its content.
    For,
    /// They have an intact header with another CRC.
    Against,
    Nothing,
}

/// Bytes to write over a part of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Patch {
    pub position: u64,
    pub data: Bytes,
}

impl Patch {
    pub(crate) fn end(&self) -> u64 {
        self.position + self.data.len() as u64
    }

    /// The batches of a segment's patch, each with its position in the data.
    fn batches(&self) -> impl Iterator<Item = (usize, Batch)> {
        let batch_at = move |at: usize| Some((at, Batch::parse(self.data.get(at..)?).ok()?));
        core::iter::successors(batch_at(0), move |(at, batch)| batch_at(at + batch.length))
    }
}

impl Span {
    fn patch(&self, at: usize, batches: &[Bytes]) -> Patch {
        Patch { position: self.position + at as u64, data: batches.concat().into() }
    }

    /// Closes a gap of an indexed segment from its beginning, or else from its end. Entries with the same index and term are the
    /// same on all replicas (Raft section 5.3). `None` if these entries change nothing.
    pub(crate) fn place(&self, own: &Bytes, gap: &Part, entries: &[(Index, Bytes)]) -> Option<Patch> {
        let entry = |index: Index| {
            let (_, data) = &entries[entries.binary_search_by_key(&index, |(index, _)| *index).ok()?];
            let batch = Batch::parse_whole(data).ok().filter(|batch| batch.length == data.len() && self.may_have(batch))?;
            (self.term_of(index) == Some(batch.term)).then(|| (batch, data.clone()))
        };
        let (mut run, mut at, mut next, mut has_filler) = (Vec::new(), gap.bytes.start, gap.first, false);
        while gap.is_first_sure
            && at < gap.bytes.end
            && let Some((batch, data)) = entry(next.index)
            && batch.base_offset == next.offset
            // No offset tells a private batch from a misdirected one, so it has to fit into the gap.
            && at + batch.length <= if batch.is_private { gap.bytes.end } else { own.len() }
        {
            (at, next) = (at + batch.length, Border { index: Index(next.index.0 + 1), offset: batch.end_offset });
            has_filler |= batch.is_filler;
            run.push(data);
        }
        // Fillers never replace a whole batch.
        let fits = !has_filler || (at, next.offset) == (gap.bytes.end, gap.end.offset);
        let front = self.patch(gap.bytes.start, &run);
        // If no batch fits into the rest of the gap, one of the two replicas has a misdirected batch of another length.
        let is_sliver = |rest: usize| (1..BatchHeader::SIZE).contains(&rest);
        if fits && !is_sliver(gap.bytes.end.saturating_sub(at)) && front.data != own[gap.bytes.start..at] {
            return Some(front);
        }
        (run, at, next) = (Vec::new(), gap.bytes.end, gap.end);
        while gap.is_end_sure
            && let Some((batch, data)) = entry(Index(next.index.0 - 1))
            && batch.end_offset == next.offset
            && !batch.is_filler
            && gap.bytes.start + batch.length <= at
        {
            (at, next) = (at - batch.length, Border { index: Index(next.index.0 - 1), offset: batch.base_offset });
            run.push(data);
        }
        run.reverse();
        Some(self.patch(at, &run)).filter(|back| !is_sliver(at - gap.bytes.start) && back.data != own[at..gap.bytes.end])
    }

    /// Whether only the batch before the gap says where this patch begins. That batch may be a misdirected one of another length.
    /// The remains of the first header confirm the position, and so does a batch that ends with the gap.
    pub(crate) fn may_be_shifted(&self, own: &Bytes, gap: &Part, patch: &Patch) -> bool {
        let old = &own[gap.bytes.clone()];
        patch.position == self.position + gap.bytes.start as u64
            && !old.is_empty()
            && [OFFSET_AND_LENGTH, CRC].into_iter().all(|field| old.get(field.clone()) != patch.data.get(field))
            && patch.batches().all(|(at, batch)| at + batch.length != old.len())
    }

    /// Whether a patch has records in whose place `own` has a header with the same offset, but another length and CRC. One of the
    /// two batches belongs to another log.
    pub(crate) fn has_other_records(&self, own: &Bytes, patch: &Patch) -> bool {
        let own = usize::try_from(patch.position - self.position).ok().and_then(|at| own.get(at..)).unwrap_or_default();
        patch.batches().filter(|(_, new)| !new.is_private && !new.is_filler).any(|(at, new)| {
            Batch::parse(own.get(at..).unwrap_or_default())
                .is_ok_and(|old| old.base_offset == new.base_offset && old.length != new.length && old.crc != new.crc)
        })
    }

    /// Compares a donor's batch with the bytes at its place.
    pub(crate) fn evidence(&self, own: &Bytes, at: usize, donated: &[u8]) -> Evidence {
        let (own, Ok(new)) = (own.get(at..).unwrap_or_default(), BatchHeader::parse(donated)) else { return Evidence::Nothing };
        let crc = own.get(CRC).and_then(|crc| crc.try_into().ok()).map(u32::from_be_bytes);
        let is_marked = self.mark.is_some_and(|mark| u32::try_from(at) == Ok(mark.at) && mark.crc == new.crc);
        let is_near = crc.is_some_and(|crc| (crc ^ new.crc).count_ones() <= FLIPS_MAX);
        if is_marked || is_near || own.get(CRC.end..donated.len()) == donated.get(CRC.end..) {
            return Evidence::For;
        }
        // A header is intact if the fields on both sides of its CRC are. A whole batch in a gap is foreign itself.
        let place =
            |it: &BatchHeader| (it.base_offset, it.total_len(), it.partition_leader_epoch, it.last_offset_delta, it.record_count);
        let is_intact = BatchHeader::parse(own).is_ok_and(|old| place(&old) == place(&new) && old.record_count > 0);
        if is_intact && Batch::parse_whole(own).is_err() { Evidence::Against } else { Evidence::Nothing }
    }

    /// Cuts a patch before its first private batch in whose place `own` has a header with quite another CRC. A misdirected write
    /// may have put that batch into the donor's file. `None` if the rest changes nothing.
    pub(crate) fn uncontradicted(&self, own: &Bytes, mut patch: Patch) -> Option<Patch> {
        let own = own.get(usize::try_from(patch.position - self.position).ok()?..).unwrap_or_default();
        let mut at = 0;
        while let Ok(new) = Batch::parse(&patch.data[at..])
            && !Batch::parse(own.get(at..).unwrap_or_default())
                .is_ok_and(|old| new.is_private && !new.is_filler && (old.crc ^ new.crc).count_ones() > FLIPS_MAX)
        {
            at += new.length;
        }
        patch.data.truncate(at);
        (!own.starts_with(&patch.data)).then_some(patch)
    }

    /// Takes the whole batches of another replica's copy of this span of the archive. `None` if they change nothing.
    pub(crate) fn merge(&self, own: &Bytes, other: &Bytes) -> Option<Patch> {
        let other = &other.slice(..if self.border_after().is_some() { other.len().min(own.len()) } else { other.len() });
        let (first, choices) = self.choose(own, other, 0);
        let all = (0..1 << choices.min(CHOICES_MAX)).chain([u32::MAX]).map(|choice| self.choose(own, other, choice).0);
        let merged = all.into_iter().find(|merged| !self.survey(merged).iter().any(Part::is_gap)).unwrap_or(first);
        let differs = |at: &usize| own.get(*at) != merged.get(*at);
        let (from, last) = ((0..merged.len()).find(differs)?, (0..merged.len()).rfind(differs)?);
        Some(self.patch(from, &[merged.slice(from..=last)]))
    }

    /// Merges two copies. Where both have a whole batch and these differ, the next bit of `choice` says whether the other one
    /// wins. Also returns how often that was so.
    fn choose(&self, own: &Bytes, other: &Bytes, choice: u32) -> (Bytes, u32) {
        let starts = |bytes| self.survey(bytes).into_iter().filter(|part| !part.is_gap()).map(|part| part.bytes.start);
        let (mut merged, mut choices, mut islands) = (BytesMut::from(&own[..]), 0, None);
        // `next` may come from a moved offset, even if both copies have it. `lowest` adds up only how many offsets the batches
        // span, which their CRCs cover. So a batch that begins before `lowest` has certainly moved.
        let (mut at, mut next, mut lowest) = (0, self.first, self.first);
        while at <= merged.len() && at < other.len() {
            let whole =
                |bytes, after| self.batch_at(bytes, at, *self.terms.start()).filter(|it| self.continues(it, at, after, false));
            let its = whole(other, next);
            let mine = whole(own, if its.is_some() { lowest } else { next });
            let (batch, is_other) = match (mine, its) {
                (Some(mine), Some(its)) if mine != its && (!its.is_filler || choice == u32::MAX) => {
                    let is_other = choice.rotate_right(choices) & 1 == 1;
                    choices += 1;
                    (if is_other { its } else { mine }, is_other)
                }
                (Some(mine), _) => (mine, false),
                (None, Some(its)) => (its, true),
                (None, None) => {
                    let islands: &Vec<usize> = islands.get_or_insert_with(|| starts(own).chain(starts(other)).collect());
                    at = islands.iter().copied().filter(|start| *start > at).min().unwrap_or(usize::MAX);
                    continue;
                }
            };
            let end = at + batch.length;
            if is_other {
                merged.resize(merged.len().max(end), 0);
                merged[at..end].copy_from_slice(&other[at..end]);
            }
            // A batch whose CRC only one copy has may be a misdirected one.
            let crc = at + CRC.start..at + CRC.end;
            if !batch.is_filler && own.get(crc.clone()) == other.get(crc) {
                lowest.offset.0 += batch.end_offset.0 - batch.base_offset.0;
            }
            (at, next.offset) = (end, batch.end_offset);
        }
        (merged.freeze(), choices)
    }

    /// Fillers for a gap, one for each of its entries. They have the terms that the log knows, or else `term`. `None` if they
    /// don't fit.
    pub(crate) fn fill(&self, gap: &Part, term: Term) -> Option<Patch> {
        // In an imported log, a few bytes can span more offsets than one batch can have.
        let offsets_max = i64::from(i32::MAX);
        let offsets = u64::try_from(gap.end.offset.0.saturating_sub(gap.first.offset.0)).unwrap_or(0);
        let entries = if self.is_archived() { offsets.div_ceil(offsets_max.unsigned_abs()) } else { gap.entries() };
        let mut padding = gap.bytes.len().checked_sub(usize::try_from(entries).ok()?.checked_mul(BatchHeader::SIZE)?)?;
        let (mut fillers, mut offset) = (Vec::new(), gap.first.offset);
        for index in (gap.first.index.0..).take(usize::try_from(entries).ok()?).map(Index) {
            let is_later =
                |(_, first, base): &(Term, Index, Offset)| if self.is_archived() { *base > offset } else { *first > index };
            let (begun, later) = self.epochs.split_at(self.epochs.partition_point(|epoch| !is_later(epoch)));
            let end =
                later.first().filter(|_| !self.is_archived()).map_or(gap.end.offset, |(.., base)| gap.end.offset.min(*base));
            let end = end.min(Offset(offset.0.saturating_add(offsets_max)));
            let term = begun.last().map_or(term, |(term, ..)| *term).max(Term(Term::BIRTH.0 + 1));
            fillers.push(filler(offset..end, term.leader_epoch(), BatchHeader::SIZE + core::mem::take(&mut padding))?);
            offset = end;
        }
        (entries > 0 && offset == gap.end.offset).then(|| self.patch(gap.bytes.start, &fillers))
    }
}
