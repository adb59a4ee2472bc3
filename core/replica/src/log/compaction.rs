//! Compacts a log: keeps only the newest record of each key, in the already compacted part (the *archive*) and in the segments up
//! to a given point.
//!
//! A compaction does no I/O itself. [`Compaction::poll`] says what the broker has to read or write next, and [`Compaction::work`]
//! computes. That computation takes longer than clients can wait, so the server runs it outside the broker's main loop.
//!
//! The result of a compaction depends only on the records and on the leader's request in the log (the Compact entry). So all
//! replicas get the same files, whatever their segment boundaries, memory, free space and restarts. The phases are:
//! 1. *Resume*, after an interruption: reads the result so far, for its transactions and delete horizons.
//! 2. *Outcomes*, if there are records of transactions: finds out which were aborted.
//! 3. *Keys*: notes the newest offset of each key in the segments.
//! 4. *Marks*, if only a part of the keys fit into memory: notes which records they replace, and goes back to phase 3.
//! 5. *Copy*: writes what stays of each batch (see `filter`), oldest first. After a few files, a *piece*, the caller puts the
//!    result in their place and deletes them (see `piece`).
//!
//! Invariants: the newest record of each key stays, and every record that stays keeps its offset. A piece ends with a whole file,
//! so all that it has read is checked (see `reader`).
//!
//! Source: Kafka `Cleaner`.

mod filter;
mod key_table;
mod outcomes;
mod piece;
mod reader;
mod replaced;
mod writer;

pub(crate) use self::piece::Piece;
pub(crate) use self::reader::Source;
pub(crate) use self::writer::ArchiveAppend;

use self::filter::Filter;
use self::outcomes::Outcomes;
use self::reader::Reader;
use self::replaced::Replaced;
use self::writer::Writer;
use super::archive::Archive;
use super::archive_list::Progress;
use super::compact_command::CompactEntry;
use super::epochs::Epochs;
use crate::disk::{DiskAction, FileName};
use crate::ids::{Index, LogId, Offset};
use crate::mutant::Mutant;
use crate::record::{BatchHeader, EndMarker};
use bytes::Bytes;
use core::ops::Range;

/// A piece reads at most as many bytes as so many full files have, unless one file is larger.
const PIECE_FILES: u64 = 2;
/// Delete horizons start at most so many compactions in one `delete.retention.ms`. A producer can set any number of horizons.
const EXPIRIES: i64 = 8;

/// The settings of a compaction that don't depend on the log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CompactionNeeds {
    /// Identifies the attempt.
    pub number: u64,
    pub table_bytes_max: usize,
    pub salt: u64,
    /// Whether the cluster has level 3. Then an entry of version 1 has pieces too, because it may have waited for space.
    pub is_finalized: bool,
    pub mutant: Mutant,
}

/// The compaction that the leader has requested.
#[derive(Debug)]
pub(crate) struct CompactionPlan {
    pub log_id: LogId,
    /// The Compact entry.
    pub index: Index,
    pub entry: CompactEntry,
    /// The first entry that stays in the live part, and its offset.
    pub until: (Index, Offset),
    /// The log start offset. Earlier records go.
    pub start: Offset,
    /// All files before the Compact entry, in the order of the log.
    pub sources: Vec<Source>,
    /// So many of them are the result of earlier pieces.
    pub done: usize,
    /// The segments before `until`. Later ones may have the markers of transactions that began earlier.
    pub segments: Range<usize>,
    pub epochs: Epochs,
    pub file_bytes_max: u64,
    pub needs: CompactionNeeds,
}

/// The next step.
#[derive(Debug)]
pub(crate) enum CompactionStep {
    /// Read this range, for [`Compaction::read_done`].
    Read { file: FileName, position: u64, length: u32 },
    /// Call [`Compaction::work`].
    Work,
    /// Append to a file.
    Append(ArchiveAppend),
    /// A piece is complete. It counts when all appends are durable. Put it into the log, then call [`Compaction::begin_piece`].
    Replace(Piece),
    /// The log stays as it is.
    Nothing,
    /// This file is damaged.
    Damaged(FileName),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Resume,
    Outcomes,
    Keys,
    Marks,
    Copy,
    Over,
}

/// A compaction of one log.
#[derive(Debug)]
pub struct Compaction {
    plan: CompactionPlan,
    phase: Phase,
    /// The sources that the phase has not finished. The reader has the first one.
    unread: Range<usize>,
    reader: Reader,
    replaced: Replaced,
    filter: Filter,
    writer: Writer,
    /// The sources that are not copied yet, as far as the marks reach.
    window: Range<usize>,
    /// The sources of the present piece.
    piece: Range<usize>,
    /// Size of the result of all complete pieces.
    bytes_after: u64,
    is_damaged: bool,
}

impl Compaction {
    /// The plan has a file to compact. Call [`Compaction::begin_piece`] next.
    pub(crate) fn new(plan: CompactionPlan) -> Compaction {
        let mut compaction = Compaction {
            phase: Phase::Resume,
            unread: 0..0,
            reader: Reader::new(plan.sources[0]),
            replaced: Replaced::new(plan.needs.salt, plan.needs.table_bytes_max),
            filter: Filter::new(plan.entry, plan.start, plan.until.1, plan.needs.mutant),
            writer: Writer::new(plan.log_id, plan.index, plan.file_bytes_max, None),
            window: plan.done..plan.segments.end,
            piece: 0..0,
            bytes_after: bytes_of(&plan.sources[..plan.done]),
            is_damaged: false,
            plan,
        };
        compaction.begin(Phase::Resume);
        compaction
    }

    /// The log.
    #[must_use]
    pub fn log_id(&self) -> LogId {
        self.plan.log_id
    }

    /// Distinguishes this attempt from others.
    #[must_use]
    pub fn number(&self) -> u64 {
        self.plan.needs.number
    }

    /// The files of the log that it still reads or appends to.
    pub(crate) fn uses(&self) -> Vec<FileName> {
        let first = if self.phase == Phase::Resume { 0 } else { self.window.start };
        let open = self.writer.continued.map(|range| range.file(self.plan.log_id));
        self.plan.sources[first..].iter().map(|source| source.file).chain(open).collect()
    }

    /// Size of the records before the compaction, and of its result so far.
    pub(crate) fn bytes(&self) -> (u64, u64) {
        (bytes_of(&self.plan.sources[..self.plan.segments.end]), self.bytes_after)
    }

    /// Size of the files that the present piece and later ones replace.
    pub(crate) fn bytes_left(&self) -> u64 {
        bytes_of(&self.plan.sources[self.piece.start..self.plan.segments.end])
    }

    /// The most bytes that it has to replace at once, however small its pieces are.
    pub(crate) fn bytes_at_once(&self) -> u64 {
        let lengths = self.plan.sources[self.piece.start..self.plan.segments.end].iter().map(|source| source.length);
        if self.has_pieces() { lengths.max().unwrap_or(0) } else { lengths.sum() }
    }

    /// Size of the present piece's result so far, and how much of that is still to be appended.
    pub(crate) fn piece_bytes(&self) -> (u64, u64) {
        (self.writer.bytes, self.writer.queued_bytes())
    }

    /// Whether the next step is [`CompactionStep::Replace`].
    pub(crate) fn is_piece_written(&self) -> bool {
        self.window.start == self.piece.end && self.writer.queued_bytes() == 0
    }

    /// The disk operations that take back what the present piece has written.
    pub(crate) fn undo(&self) -> Vec<DiskAction> {
        self.writer.undo()
    }

    /// False if it replaces all files at once.
    pub(crate) fn has_pieces(&self) -> bool {
        (self.plan.entry.pieces.is_some() || self.plan.needs.is_finalized)
            && !self.plan.needs.mutant.is(Mutant::CompactionInOnePiece)
    }

    /// Chooses the files of the next piece, so that it takes at most half of `free_bytes` if it can. `archive` and `start` are
    /// those of the log, with all earlier pieces.
    pub(crate) fn begin_piece(&mut self, archive: &Archive, start: Offset, free_bytes: u64) {
        let (plan, first) = (&self.plan, self.window.start);
        let bytes_max =
            if self.has_pieces() { plan.file_bytes_max.saturating_mul(PIECE_FILES).min(free_bytes / 2) } else { u64::MAX };
        let mut bytes = 0;
        let fitting = plan.sources[first..plan.segments.end].iter().take_while(|source| {
            bytes += source.length;
            bytes <= bytes_max
        });
        self.piece = first..first + fitting.count().max(1);
        let open = archive.open_file().filter(|file| file.range.base_index == plan.index);
        self.writer = Writer::new(plan.log_id, plan.index, plan.file_bytes_max, open);
        if open.is_none() && self.bytes_after > 0 {
            // Retention has overtaken the compaction.
            self.filter.start = self.filter.start.max(start);
        }
    }

    /// The next step.
    pub(crate) fn poll(&mut self) -> CompactionStep {
        let (file, position) = (self.reader.source.file, self.reader.position);
        if self.is_damaged {
            return CompactionStep::Damaged(file);
        }
        let is_piece_over = self.window.start == self.piece.end;
        if let Some(append) = self.writer.next(is_piece_over) {
            CompactionStep::Append(append)
        } else if is_piece_over {
            CompactionStep::Replace(self.end_piece())
        } else if self.phase == Phase::Over {
            CompactionStep::Nothing
        } else {
            self.reader.next_read().map_or(CompactionStep::Work, |length| CompactionStep::Read { file, position, length })
        }
    }

    fn end_piece(&mut self) -> Piece {
        let plan = &self.plan;
        let writer = core::mem::replace(&mut self.writer, Writer::new(plan.log_id, plan.index, plan.file_bytes_max, None));
        self.bytes_after += writer.bytes;
        let next = plan.sources[..plan.segments.end].get(self.piece.end);
        let (live, rest) = next.map_or((Some(plan.until.0), plan.until.1), |next| (next.index, next.offsets.0));
        let command = plan.entry.command;
        let horizon_ms = self.filter.horizon_ms.max(command.now_ms.saturating_add(command.delete_retention_ms / EXPIRIES));
        let progress = Progress { entry: plan.index, is_complete: next.is_none(), horizon_ms };
        let progress = (plan.entry.pieces.is_some() || next.is_some()).then_some(progress);
        Piece { made_by: plan.index, files: writer.files, continued: writer.continued, rest, live, progress }
    }

    /// Takes the bytes of the last read.
    pub(crate) fn read_done(&mut self, data: Bytes) {
        self.reader.read_done(data);
    }

    /// Processes the bytes of the last read.
    pub fn work(&mut self) {
        self.is_damaged |= self.take_batches().is_err();
    }

    fn take_batches(&mut self) -> Result<(), &'static str> {
        // A phase that begins in this loop gets a new reader, which has no batch yet.
        while let Some((header, bytes)) = self.reader.next_batch(&self.plan.epochs)? {
            match self.phase {
                Phase::Resume if !self.plan.needs.mutant.is(Mutant::EarlierPiecesForgotten) => self.filter.note_kept(&header),
                Phase::Outcomes => self.note_outcome(&header, &bytes),
                Phase::Keys => self.note_keys(&header, &bytes),
                Phase::Marks => self.replaced.mark(&header, &bytes),
                Phase::Copy => self.copy(&header, bytes),
                Phase::Resume | Phase::Over => {}
            }
        }
        if self.reader.is_at_end()? {
            self.unread.start += 1;
            if self.phase == Phase::Copy {
                self.window.start = self.unread.start;
            } else if self.phase == Phase::Marks && self.replaced.is_full() {
                (self.window.end, self.unread.end) = (self.unread.start, self.unread.start);
            }
            self.open();
        }
        Ok(())
    }

    fn begin(&mut self, phase: Phase) {
        let CompactionPlan { sources, done, segments, .. } = &self.plan;
        self.phase = phase;
        self.unread = match phase {
            Phase::Resume => 0..*done,
            Phase::Outcomes => segments.start..sources.len(),
            // Only a later record replaces one.
            Phase::Keys => segments.start.max(self.window.start)..segments.end,
            Phase::Marks | Phase::Copy => self.window.clone(),
            Phase::Over => return,
        };
        self.open();
    }

    /// Goes on with the next file, or with the next phase after the last one.
    fn open(&mut self) {
        if !self.unread.is_empty() {
            self.reader = Reader::new(self.plan.sources[self.unread.start]);
            return;
        }
        let CompactionNeeds { salt, table_bytes_max, mutant, .. } = self.plan.needs;
        let next = match self.phase {
            Phase::Resume => Phase::Keys,
            Phase::Outcomes => {
                let are_known = self.filter.outcomes.as_ref().is_some_and(Outcomes::are_known);
                if are_known || mutant.is(Mutant::OpenTransactionCompacted) { Phase::Keys } else { Phase::Over }
            }
            Phase::Keys if self.replaced.is_last_part() => Phase::Copy,
            Phase::Keys => Phase::Marks,
            Phase::Marks => {
                self.replaced.next_part();
                Phase::Keys
            }
            Phase::Copy | Phase::Over => {
                self.replaced = Replaced::new(salt, table_bytes_max);
                self.window.end = self.plan.segments.end;
                if self.window.is_empty() { Phase::Over } else { Phase::Keys }
            }
        };
        self.begin(next);
    }

    fn note_outcome(&mut self, header: &BatchHeader, bytes: &Bytes) {
        let is_later = self.unread.start >= self.plan.segments.end;
        let Some(outcomes) = &mut self.filter.outcomes else { return };
        if let Some(marker) = EndMarker::parse(bytes) {
            outcomes.marker(&marker, header.base_offset);
        } else if header.is_transactional() && !is_later {
            outcomes.records(header.producer_id, header.base_offset);
        }
    }

    fn note_keys(&mut self, header: &BatchHeader, bytes: &Bytes) {
        if header.is_transactional() && !header.is_control() && self.filter.outcomes.is_none() {
            self.filter.outcomes = Some(Outcomes::default());
            self.begin(Phase::Outcomes);
        } else if !self.filter.is_marker(header) && !self.filter.is_aborted(header) && !self.replaced.note_keys(header, bytes) {
            self.begin(Phase::Keys);
        }
    }

    fn copy(&mut self, header: &BatchHeader, bytes: Bytes) {
        if let Some(data) = self.filter.apply(header, bytes, &mut self.replaced) {
            self.reader.kept += data.len() as u64;
            self.writer.write(data);
        }
    }
}

fn bytes_of(sources: &[Source]) -> u64 {
    sources.iter().map(|source| source.length).sum()
}

#[cfg(test)]
mod tests;
