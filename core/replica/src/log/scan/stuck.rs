//! Lets a scan that has met damage go on: after another replica's batches were written over the damage, or with fillers.
//!
//! The log does not know the terms of the damaged entries. So it takes another replica's entry only with a proof that its own
//! was the same. Raft's log matching (section 5.3) then covers the entries before that one. The proofs are:
//! - Both replicas know that the entry is committed.
//! - The header on the disk still has its offset, length, term and CRC.
//! - A later entry on the disk has the same term. The leader of that term had both.
//! - The entry has the replica's current term, and follows the same entry. Its leader could have sent it just now.

use super::repairs::Found;
use super::{LogScan, Scanned};
use crate::disk::FileName;
use crate::ids::{Index, LogId, Offset, Term};
use crate::log::batch::{Batch, compact_command, start_command};
use crate::log::replica_log::ReplicaLog;
use crate::log::segment::Mark;
use crate::log::survey::{Border, Part, Patch, Span, SpanEnd};
use crate::log::{ImportStage, ProducerTable};
use crate::mutant::Mutant;
use crate::record::BatchHeader;
use bytes::{Bytes, BytesMut};
use std::collections::VecDeque;

/// Bytes of a header up to the end of its CRC.
const IDENTITY_BYTES: usize = 21;
/// Bytes of the marker that ends a transaction.
const MARKER_BYTES: usize = 78;
/// Bytes of a record without key and value, uncompressed.
const RECORD_BYTES_MIN: usize = 7;

/// The place at which a scan waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stuck {
    /// The file with the producer state.
    Producers(FileName),
    /// An entry that was durable.
    Entry,
    /// A later entry. A crash may have torn it, or it was acknowledged just before the crash.
    Tail,
}

/// Entries of another replica.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Donation {
    /// Ascending, possibly with gaps.
    pub entries: Vec<(Index, Bytes)>,
    /// The last entry that the other replica knows as committed.
    pub settled: Index,
    /// The term of the entry before the first one that was asked for.
    pub term_before: Term,
    /// The CRC of that entry. 0 if the donor has not read it. Before a segment: half of the hash of all earlier entries.
    pub crc_before: u32,
    /// Whether that first entry begins a segment there.
    pub begins_segment: bool,
}

impl Donation {
    pub(crate) fn half(chain: u64) -> u32 {
        u32::try_from(chain >> 32).expect("half of 64 bits")
    }

    /// Whether the entries may follow one with this CRC (0: unknown). If not, a misdirected write has put a whole batch there.
    pub(crate) fn follows(&self, crc: u32) -> bool {
        crc == 0 || [0, crc].contains(&self.crc_before)
    }

    pub(crate) fn has_fillers(&self) -> bool {
        self.entries.iter().any(|(_, data)| Batch::parse(data).is_ok_and(|batch| batch.is_filler))
    }

    pub(crate) fn has_private_batches(&self) -> bool {
        self.entries.iter().any(|(_, data)| Batch::parse(data).is_ok_and(|batch| batch.is_private))
    }
}

impl LogScan {
    /// No CRC covers the leader epoch of a batch. `rest` has the bytes after it.
    pub(super) fn check_term(&self, batch: &Batch, rest: &[u8]) -> Result<(), &'static str> {
        let before = self.log.last_term();
        let goes_back = |next: Batch| next.base_offset == batch.end_offset && (before..batch.term).contains(&next.term);
        // An entry may reach the disk before its term does. A replica with other voters has not acknowledged it then.
        let is_bounded = self.log.last_index() < self.durable || self.doubts_tail;
        if batch.term < before {
            Err("its leader epoch is older than the one before it")
        } else if batch.term > before && (is_bounded && batch.term > self.term || Batch::parse(rest).is_ok_and(goes_back)) {
            Err("its leader epoch is too new")
        } else {
            Ok(())
        }
    }

    /// Whether [`LogScan::check_term`] needs more than these bytes.
    pub(super) fn needs_next_header(&self, batch: &Batch, bytes: usize) -> bool {
        let needed = batch.length + BatchHeader::SIZE;
        let is_there = || self.taken + needed as u64 <= self.files[self.at].length;
        batch.term > self.log.last_term() && !batch.is_filler && bytes < needed && is_there()
    }

    /// Whether the next file begins with the next entry, so that the rest of this one is surplus.
    pub(super) fn is_continued_by_next_file(&self) -> bool {
        let next = self.files.get(self.at + 1).map(|next| Border { index: next.base_index, offset: next.base_offset });
        next == Some(self.next_border()) && self.taken > 0 && self.log.last_index() < self.durable && !self.is_copying
    }

    /// The next entry is damaged. Ends the log there if a crash may have torn it. `is_written` says whether other bytes than zeros
    /// are in its place.
    pub(super) fn stop(&mut self, what: &str, is_written: bool) {
        let last = self.log.last_index();
        let is_durable = last < self.durable && !self.mutant.is(Mutant::TruncateAtAnyDamage);
        let is_doubted = self.doubts_tail
            && last >= self.durable
            && (is_written || self.has_lost_end || self.is_open && self.at + 1 < self.files.len());
        if !is_durable && !is_doubted {
            return self.end_here();
        }
        let place = if self.at < self.files.len() {
            format!("{:?} position {}", self.name(self.at), self.taken)
        } else {
            "its last segment".to_owned()
        };
        self.stuck = Some(if is_durable { Stuck::Entry } else { Stuck::Tail });
        self.corrupt = Some(format!(
            "log {} ({}), {place}: {what}, although entries up to {} were durable and only {last} is readable",
            self.log_id, self.label, self.durable
        ));
    }

    /// Whether the replica knows that this entry is committed.
    pub(crate) fn is_committed(&self, index: Index) -> bool {
        index <= self.commit
    }

    /// The survey of [`LogScan::stuck_span`]. In a segment it begins with a gap, even if only the next batch contradicts the first.
    pub(crate) fn survey(span: &Span, own: &Bytes) -> Vec<Part> {
        let Some(first) = Batch::parse_whole(own).ok().filter(|_| !span.is_archived()) else { return span.survey(own) };
        Span { mark: Some(Mark { at: 0, crc: !first.crc }), ..span.clone() }.survey(own)
    }

    /// The entries up to the damage.
    pub(crate) fn log(&self) -> &ReplicaLog {
        &self.log
    }

    /// Makes the scan wait at a torn tail too.
    pub(crate) fn doubt_tail(&mut self) {
        self.doubts_tail = true;
    }

    /// Whether the scan waits at entries that may never have been durable.
    pub(crate) fn is_at_tail(&self) -> bool {
        self.stuck == Some(Stuck::Tail)
    }

    /// Takes the survey of the damaged place.
    pub(crate) fn surveyed(&mut self, span: &Span, parts: &[Part]) {
        let is_to_end = matches!(span.end, SpanEnd::NotBefore(_)) && parts.first().is_none_or(|gap| !gap.is_end_sure);
        self.has_lost_end |= self.doubts_tail && self.stuck == Some(Stuck::Entry) && is_to_end && parts.len() <= 1;
    }

    /// Whether the scan has got back all entries up to the durable mark, and later ones may be gone too.
    pub(crate) fn is_at_lost_end(&self) -> bool {
        self.has_lost_end && self.is_at_tail()
    }

    /// Ends the log at the tail.
    pub(crate) fn drop_tail(&mut self) {
        (self.stuck, self.corrupt) = (None, None);
        self.end_here();
    }

    /// The producer state, or the cluster's state in its place, is unreadable.
    pub(crate) fn reject_producers(&mut self, what: String) {
        let file = FileName::Producers { log_id: self.log_id, index: self.producers_last };
        (self.stuck, self.corrupt) = (Some(Stuck::Producers(file)), Some(what));
        self.remove.push(file);
        self.producers_last = Index(0);
        if self.log.first_index().0 == Index::BIRTH.0 + 1 {
            // The segments still have all that the file had.
            self.go_on();
        }
    }

    /// The file at which the scan waits, if it has no batches.
    pub(crate) fn stuck_side_file(&self) -> Option<FileName> {
        if let Some(Stuck::Producers(file)) = self.stuck { Some(file) } else { None }
    }

    /// The last entry that the file with the producer state includes, if that file is usable.
    pub(super) fn producers_last(&self) -> Option<Index> {
        Some(self.producers_last).filter(|index| index.0 > 0)
    }

    /// Reads again from the damaged place on. Goes on without an unreadable producer state.
    pub(crate) fn go_on(&mut self) {
        (self.stuck, self.corrupt, self.rest, self.need) = (None, None, Bytes::new(), 0);
        self.archive.go_on();
    }

    /// An empty log in place of the damaged one. Its repairs only free the names that a snapshot needs.
    pub(crate) fn hollow(&mut self) -> Scanned {
        Scanned {
            log: self.log.emptied(),
            truncate: Vec::new(),
            remove: core::mem::take(&mut self.remove),
            rename: self.rename.clone(),
            starts: VecDeque::new(),
            compacts: VecDeque::new(),
            commands: VecDeque::new(),
            producers: ProducerTable::new(self.producer_rules),
            produced: Vec::new(),
            producers_file: self.producers_last(),
            has_fillers: false,
        }
    }

    /// Whether some files have temporary names.
    pub(crate) fn has_copies(&self) -> bool {
        !self.rename.is_empty()
    }

    fn next_border(&self) -> Border {
        Border { index: Index(self.log.last_index().0 + 1), offset: self.log.log_end() }
    }

    /// The segment that the next entry would begin.
    fn next_segment(&self) -> FileName {
        FileName::Segment { log_id: self.log_id, base_offset: self.log.log_end(), base_index: self.next_border().index }
    }

    /// Up to `bytes_max` from the damaged place on. Has no bytes if files are missing there.
    pub(crate) fn stuck_span(&self, bytes_max: u32) -> Option<Span> {
        if let Some((file, positions, offset)) = self.archive.stuck() {
            return Some(self.log.span_in_archive(
                file,
                positions.start,
                at_most(positions.end - positions.start, bytes_max),
                offset,
            ));
        }
        self.stuck.filter(|_| self.stuck_side_file().is_none())?;
        Some(match self.at.checked_sub(1).filter(|_| self.log.has_active_segment()) {
            _ if self.is_open => self.rest_of(self.at, self.taken, self.next_border(), bytes_max),
            Some(before) => self.rest_of(before, self.files[before].length, self.next_border(), 0),
            None => {
                let span = Span::unindexed(self.next_segment(), 0, 0, self.next_border(), self.log.last_term()..=self.term);
                Span { end: self.end_before(self.at), ..span }
            }
        })
    }

    /// A span after the damage that may have this entry, for another replica.
    pub(crate) fn later_span(&self, index: Index, bytes_max: u32) -> Option<Span> {
        let number = self.files.partition_point(|found| found.base_index <= index).checked_sub(1)?;
        let Found { base_offset: offset, base_index, .. } = self.files[number];
        let is_begun = base_index <= self.log.last_index();
        if self.corrupt.is_none() && self.archive.stuck().is_none() || self.truncate_from.is_some() {
            return None;
        }
        if is_begun {
            self.stuck_span(bytes_max)
        } else {
            Some(self.rest_of(number, 0, Border { index: base_index, offset }, bytes_max))
        }
    }

    fn rest_of(&self, number: usize, position: u64, first: Border, bytes_max: u32) -> Span {
        let rest = self.files[number].length - position;
        // An entry may reach the disk before its term does, but the durable mark does not.
        let terms = self.log.last_term()..=if first.index <= self.durable { self.term } else { Term::MAX };
        let span = Span::unindexed(self.name(number), position, at_most(rest, bytes_max), first, terms);
        if rest > u64::from(bytes_max) { span } else { Span { end: self.end_before(number + 1), ..span } }
    }

    fn end_before(&self, number: usize) -> SpanEnd {
        let next = self.files.get(number).map(|next| Border { index: next.base_index, offset: next.base_offset });
        // After the durable mark, a crash may have kept a file and lost the end of the one before it.
        let is_exact = |next: &Border| next.index > self.log.last_index() && next.index.0 <= self.durable.0 + 1;
        next.filter(is_exact).map_or(SpanEnd::NotBefore(Index(self.durable.0 + 1)), SpanEnd::At)
    }

    /// The CRC of the entry before the damaged place. 0 if the scan has not read it.
    pub(crate) fn crc_before(&self) -> u32 {
        if self.last_crc.0 == self.log.last_index() { self.last_crc.1 } else { 0 }
    }

    /// The entries of a donation that are proven to belong at the damaged place, and their file.
    pub(crate) fn prove(&self, span: &Span, own: &Bytes, parts: &[Part], donation: &Donation) -> Option<(FileName, Patch)> {
        let later = parts.iter().skip(1).find_map(|part| part.batch);
        let next_file = self.files.iter().map(|found| found.base_index).find(|base| *base > span.first.index);
        let end = next_file.into_iter().chain(self.truncate_from).min().unwrap_or(Index(u64::MAX));
        let is_last = later.is_none() && next_file.is_none();
        let is_new_file = own.is_empty() && span.position > 0 && donation.begins_segment;
        let (file, position) = if is_new_file { (self.next_segment(), 0) } else { (span.file, span.position) };
        let (mut data, mut proven, mut next, mut term) = (BytesMut::new(), 0, span.first, self.log.last_term());
        for (index, bytes) in &donation.entries {
            let fits = |batch: &Batch| (batch.base_offset, batch.length) == (next.offset, bytes.len()) && batch.term >= term;
            let Some(batch) = Batch::parse_whole(bytes).ok().filter(fits) else { break };
            let (at, is_durable) = (data.len(), *index <= self.durable);
            let is_in_file = at + batch.length <= own.len() || span.end == SpanEnd::Unknown || self.has_lost_end;
            if *index != next.index || *index >= end || !is_durable && !is_in_file {
                break;
            }
            // The scan would stop at this batch again.
            if batch.term > term.max(self.term) && (is_durable || self.doubts_tail) {
                break;
            }
            // A Compact entry begins a segment. Within one, the replica would skip its compaction. A log start entry that
            // deletes all records begins one too. Otherwise the replica would delete that entry together with the records.
            let begins_file = at == 0 && position == 0;
            let has_records = file.numbers().is_some_and(|(base_offset, _)| base_offset < next.offset);
            let deletes_file = || has_records && start_command(bytes).is_some_and(|start| start.offset >= next.offset);
            if batch.is_private && !begins_file && (compact_command(bytes).is_some() || deletes_file()) {
                break;
            }
            let is_in_gap = parts.first().is_none_or(|gap| at + batch.length <= gap.bytes.end || later.is_none());
            if batch.is_filler && !is_in_gap {
                break;
            }
            let is_proven = *index <= self.commit.min(donation.settled)
                || own.get(at..at + IDENTITY_BYTES) == bytes.get(..IDENTITY_BYTES)
                || is_last && self.has_lost_end && *index <= donation.settled && batch.term <= self.term
                || is_in_gap && later.is_some_and(|later| later.term == batch.term)
                || batch.term == self.term && (is_last || is_durable && self.log.last_term() == self.term)
                || self.mutant.is(Mutant::DonationNotProven);
            data.extend_from_slice(bytes);
            proven = if is_proven { data.len() } else { proven };
            (next, term) = (Border { index: Index(index.0 + 1), offset: batch.end_offset }, batch.term);
        }
        let data = data.split_to(proven).freeze();
        let follows = if donation.begins_segment {
            self.has_fillers
                || self.log_id != LogId::CONTROLLER
                || donation.follows(Donation::half(self.log.chain_at(self.log.last_index())))
        } else {
            donation.follows(self.crc_before())
        };
        if !follows || own.starts_with(&data) || donation.term_before != self.log.last_term() {
            return None;
        }
        if is_new_file && (0..self.files.len()).any(|number| self.name(number) == self.next_segment()) {
            return None;
        }
        Some((file, Patch { position, data }))
    }

    /// The same span with its hashes, if it is a whole file of the archive. Without an index, only they show a moved offset.
    pub(crate) fn hashed(&self, span: &Span) -> Option<Span> {
        let (file, ..) = self.archive.stuck()?;
        let is_whole = file == span.file && span.positions() == (0..self.archive.listed_length()?);
        is_whole.then(|| Span { chains: self.archive.listed_chains(), ..span.clone() })
    }

    /// If the scan waits in the archive, it waits at the start of that file instead.
    pub(crate) fn doubt_archived_file(&mut self) {
        self.archive.doubt_file();
    }

    /// How many bytes the damaged file of the archive should have from this position on.
    pub(crate) fn archived_rest(&self, position: u64, bytes_max: u32) -> u32 {
        at_most(self.archive.listed_length().unwrap_or(0).saturating_sub(position), bytes_max)
    }

    /// The damaged place was overwritten up to `end`. The file may be longer now, or new.
    pub(crate) fn patched(&mut self, file: FileName, end: u64) {
        if self.archive.stuck().is_some() {
            self.archive.grown(end);
        } else if let Some(number) = (0..self.files.len()).find(|number| self.name(*number) == file) {
            if number < self.at {
                (self.at, self.is_open, self.taken) = (number, true, self.files[number].length);
            }
            self.files[number].length = self.files[number].length.max(end);
        } else {
            let Border { index: base_index, offset: base_offset } = self.next_border();
            self.files.insert(self.at, Found { base_offset, base_index, length: end, is_copy: false });
        }
        self.go_on();
    }

    /// Fillers for the damaged place. If the file has lost its end, they make it longer.
    pub(crate) fn fillers(&self, span: &Span, own: &Bytes, parts: &[Part]) -> Option<Patch> {
        let mut gap = parts.first().filter(|part| part.is_gap())?.clone();
        let is_open_ended = parts.len() == 1 && !matches!(span.end, SpanEnd::At(_));
        if span.is_archived() && is_open_ended {
            gap.end.offset.0 = gap.first.offset.0 + 1;
            gap.bytes.end = self.archived_rest(span.position, crate::limits::REPAIR_READ_BYTES_MAX) as usize;
        } else if parts.len() == 1 && !span.is_archived() {
            let least = usize::try_from(gap.entries()).ok()?.checked_mul(BatchHeader::SIZE)?;
            if is_open_ended && !gap.is_end_sure {
                // Too many offsets do no harm. With too few, new records would get the offsets of lost ones.
                let records = stated_records(own).unwrap_or(0) + gap.entries().max((gap.bytes.len() / RECORD_BYTES_MIN) as u64);
                gap.end.offset = Offset(gap.first.offset.0.checked_add_unsigned(records)?);
                gap.bytes.end = 0;
            }
            gap.bytes.end = gap.bytes.end.max(least);
        }
        let after = parts.get(1).and_then(|part| part.batch).map_or(self.term, |batch| batch.term);
        let before = if span.is_archived() { Term::BIRTH } else { self.log.last_term() };
        let written = Batch::parse(own).ok().map(|batch| batch.term).filter(|term| (before..=after).contains(term));
        span.fill(&gap, written.unwrap_or(before))
    }

    /// Goes on as if the damaged place had fillers, so that the rest of the log can be served. Returns false if only the operator
    /// may decide that: the log could reuse offsets, number its entries differently from the other replicas, show aborted
    /// records, or miss the end of its import.
    pub(crate) fn bridge(&mut self, span: &Span, own: &Bytes, parts: &[Part], is_only_replica: bool) -> bool {
        let Some((gap, fillers)) = parts.first().zip(self.fillers(span, own, parts)) else { return false };
        let has_end = parts.len() > 1 || gap.is_end_sure;
        let has_no_marker = gap.is_end_sure && gap.entries() == 1 && gap.bytes.len() != MARKER_BYTES;
        let has_no_transaction = self.producers.open_from().is_none() && self.produced.is_empty();
        let is_in_state = gap.is_end_sure && gap.end.index.0 <= self.producers_last.0 + 1;
        let stage = self.produced.iter().rev().find_map(ImportStage::after).unwrap_or(self.producers.import_stage);
        let has_only_records = gap.is_end_sure && gap.entries() == 1 && gap.first.offset < gap.end.offset;
        let keeps_stage = stage != ImportStage::Running || has_only_records;
        let keeps_state = is_in_state || self.log_id != LogId::CONTROLLER && keeps_stage && (has_no_marker || has_no_transaction);
        let is_safe = span.is_archived() || keeps_state && (gap.is_end_sure || is_only_replica);
        if !is_safe || !has_end || fillers.data.len() != gap.bytes.len() {
            return false;
        }
        self.go_on();
        self.log.set_bridged();
        if span.is_archived() {
            self.archive.read_done(fillers.data)
        } else {
            self.read_done(fillers.data)
        }
        true
    }
}

/// The number of records in a damaged header, if its two fields for that agree.
fn stated_records(header: &[u8]) -> Option<u64> {
    let field = |at: usize| Some(u64::from(u32::from_be_bytes(header.get(at..at + 4)?.try_into().ok()?)));
    let (last_offset_delta, record_count) = (field(23)?, field(57)?);
    (last_offset_delta + 1 == record_count).then_some(record_count)
}

fn at_most(bytes: u64, bytes_max: u32) -> u32 {
    u32::try_from(bytes).map_or(bytes_max, |bytes| bytes.min(bytes_max))
}
