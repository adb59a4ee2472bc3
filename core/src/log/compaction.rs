//! Compacts a log: keeps only the newest record of each key, in the already compacted part (the *archive*) and in the segments up
//! to a given point.
//!
//! A compaction does no I/O itself. [`Compaction::poll`] says what the broker has to read or write next, and [`Compaction::work`]
//! computes. That computation takes longer than clients can wait, so the server runs it outside the broker's main loop.
//!
//! The result of a compaction depends only on the records and on the leader's request in the log (the Compact entry). So all
//! replicas get the same result, whatever their segment boundaries, memory and speed. The phases are:
//! 1. *Outcomes*, if there are records of transactions: finds out which were aborted.
//! 2. *Keys*: notes the newest offset of each key in the segments. If the keys do not fit into memory, the compaction leaves half
//!    of them for a later pass.
//! 3. *Copy*: writes every batch again, without the records whose key has a newer offset. If keys are left over, phases 2 and 3
//!    run again for them, on the result.
//!
//! Besides overwritten records, a compaction removes these in its last pass over the log:
//! - tombstones whose delete horizon, set by an earlier compaction, has passed;
//! - markers of committed transactions that have no records left, once the marker's delete horizon has passed;
//! - records without a key, which date from before the topic got `cleanup.policy=compact`.
//!
//! Invariants: the newest record of each key stays, and every record that stays keeps its offset. The files of the log stay as
//! they are; the caller replaces them when the result is durable.
//!
//! The compaction checks every file against its hash while it reads the file. Otherwise it would copy damaged records into the
//! new files, and give them a correct CRC.
//!
//! Source: Kafka `Cleaner`.

mod key_table;
mod outcomes;
mod writer;

pub(crate) use self::writer::Piece;

use self::key_table::{KeyHash, KeyTable, Part};
use self::outcomes::Outcomes;
use self::writer::{PIECE_BYTES, Writer};
use super::archive::{ArchivedFile, digest};
use super::batch::{Batch, BatchError};
use super::compact_command::CompactCommand;
use crate::disk::FileName;
use crate::ids::{Index, LogId, Offset};
use crate::mutant::Mutant;
use crate::record::{BatchHeader, EndMarker, Rewritten, each_record, rewrite};
use crate::sorted::SortedSet;
use bytes::{Bytes, BytesMut};

/// Size of one read. A client may have to wait for one step, if the broker has no free processor.
const CHUNK_BYTES: u64 = 256 * 1024;

/// A file to read.
#[derive(Debug, Clone)]
pub(crate) struct Source {
    pub file: FileName,
    pub length: u64,
    /// Index of the first entry. `None` for an archived file.
    pub index: Option<Index>,
    /// The hash before the first batch and after the last one.
    pub chains: (u64, u64),
}

/// What to compact, and how much memory it may take.
#[derive(Debug)]
pub(crate) struct CompactionPlan {
    pub log_id: LogId,
    /// Identifies this attempt.
    pub number: u64,
    /// The Compact entry.
    pub index: Index,
    pub command: CompactCommand,
    /// The first entry that stays in the live part.
    pub until: Index,
    /// The log start offset. Earlier records go.
    pub start: Offset,
    /// The present archive.
    pub archive: Vec<Source>,
    /// The segments before `until`.
    pub segments: Vec<Source>,
    /// The segments from there to the Compact entry. They may have the markers of transactions that began earlier.
    pub later: Vec<Source>,
    pub file_bytes_max: u64,
    pub table_bytes_max: usize,
    pub salt: u64,
    pub mutant: Mutant,
}

/// The next step.
#[derive(Debug)]
pub(crate) enum CompactionStep {
    /// Read this range, for [`Compaction::read_done`].
    Read { file: FileName, position: u64, length: u32 },
    /// Call [`Compaction::work`].
    Work,
    /// Append to a file. [`CompactionStep::Done`] counts when all appends are durable.
    Append(Piece),
    /// Delete files of an earlier pass.
    Remove(Vec<FileName>),
    /// The new archive is complete.
    Done(Vec<ArchivedFile>),
    /// The log stays as it is.
    Nothing,
    /// A file is damaged, described in one sentence.
    Damaged(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Outcomes,
    Keys,
    Copy,
    Done,
    Nothing,
}

/// The present place in the sources.
#[derive(Debug, Default)]
struct Reader {
    /// Number of the source.
    at: usize,
    /// Bytes of it that were read.
    position: u64,
    /// Those of them that are no whole batch yet.
    rest: Bytes,
    /// Size of the next batch, if it is known to be larger than `rest`.
    need: u64,
    /// Hash of the batches so far, and index of the next one.
    chain: u64,
    index: Index,
    /// Size of the last read, and how many of these bytes the compaction kept.
    read: u64,
    kept: u64,
    /// Bytes that were just read.
    data: Option<Bytes>,
}

impl Reader {
    /// Size of the next read. It gives about one append, if the compaction keeps as much of it as of the last one.
    fn next_bytes(&self) -> u64 {
        let for_piece = (PIECE_BYTES as u64 * self.read).checked_div(self.kept).unwrap_or(CHUNK_BYTES);
        for_piece.clamp(PIECE_BYTES as u64, CHUNK_BYTES).max(self.need.saturating_sub(self.rest.len() as u64))
    }
}

/// A compaction of one log.
#[derive(Debug)]
pub struct Compaction {
    plan: CompactionPlan,
    phase: Phase,
    /// The files that the present pass rewrites.
    sources: Vec<Source>,
    reader: Reader,
    outcomes: Option<Outcomes>,
    keys: KeyTable,
    /// The keys of this pass, and those of later ones.
    part: Part,
    parts: Vec<Part>,
    pass: u8,
    writer: Writer,
    /// Producers whose last transaction has records in the result.
    alive: SortedSet<i64>,
    result: Vec<ArchivedFile>,
    /// Files on the disk that no record names.
    made: SortedSet<FileName>,
    obsolete: Vec<FileName>,
    damage: Option<String>,
}

impl Compaction {
    pub(crate) fn new(plan: CompactionPlan) -> Compaction {
        let mut compaction = Compaction {
            phase: Phase::Keys,
            sources: plan.archive.iter().chain(&plan.segments).cloned().collect(),
            reader: Reader::default(),
            outcomes: None,
            keys: KeyTable::default(),
            part: Part::ALL,
            parts: Vec::new(),
            pass: 0,
            writer: Writer::new(plan.log_id, plan.index, plan.file_bytes_max, 0),
            alive: SortedSet::new(),
            result: Vec::new(),
            made: SortedSet::new(),
            obsolete: Vec::new(),
            damage: None,
            plan,
        };
        compaction.begin(Phase::Keys);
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
        self.plan.number
    }

    /// The files of the log that it reads.
    pub(crate) fn reads(&self) -> Vec<FileName> {
        let CompactionPlan { archive, segments, later, .. } = &self.plan;
        archive.iter().chain(segments).chain(later).map(|source| source.file).collect()
    }

    /// Size of the records before the compaction.
    pub(crate) fn bytes(&self) -> u64 {
        self.plan.archive.iter().chain(&self.plan.segments).map(|source| source.length).sum()
    }

    /// The first entry that stays in the live part.
    pub(crate) fn until(&self) -> Index {
        self.plan.until
    }

    /// Files that the compaction wrote and that are no part of the log.
    pub(crate) fn made(&self) -> Vec<FileName> {
        self.made.iter().copied().collect()
    }

    fn source(&self, at: usize) -> Option<&Source> {
        let segments = &self.plan.segments;
        match self.phase {
            Phase::Outcomes => segments.get(at).or_else(|| self.plan.later.get(at - segments.len())),
            Phase::Keys => segments.get(at),
            Phase::Copy => self.sources.get(at),
            Phase::Done | Phase::Nothing => None,
        }
    }

    /// Whether only the last appends are left.
    pub(crate) fn is_over(&self) -> bool {
        matches!(self.phase, Phase::Done | Phase::Nothing)
    }

    /// The next step.
    pub(crate) fn poll(&mut self) -> CompactionStep {
        if let Some(what) = self.damage.take() {
            return CompactionStep::Damaged(what);
        }
        if let Some(piece) = self.writer.next() {
            return CompactionStep::Append(piece);
        }
        if !self.obsolete.is_empty() {
            let files = core::mem::take(&mut self.obsolete);
            files.iter().for_each(|file| _ = self.made.remove(file));
            return CompactionStep::Remove(files);
        }
        match self.phase {
            Phase::Done => return CompactionStep::Done(core::mem::take(&mut self.result)),
            Phase::Nothing => return CompactionStep::Nothing,
            Phase::Outcomes | Phase::Keys | Phase::Copy => {}
        }
        let Some(source) = self.source(self.reader.at).filter(|_| self.reader.data.is_none()) else {
            return CompactionStep::Work;
        };
        let left = source.length - self.reader.position;
        let length = left.min(self.reader.next_bytes());
        let length = u32::try_from(length).expect("batches are below 4 GiB");
        CompactionStep::Read { file: source.file, position: self.reader.position, length }
    }

    /// Takes the bytes of the last read.
    pub(crate) fn read_done(&mut self, data: Bytes) {
        self.reader.position += data.len() as u64;
        (self.reader.read, self.reader.kept) = (data.len() as u64, 0);
        self.reader.data = Some(data);
    }

    /// Processes the bytes of the last read.
    pub fn work(&mut self) {
        if self.source(self.reader.at).is_none() {
            return self.end_phase();
        }
        let Some(data) = self.reader.data.take() else { return };
        let mut data = joined(core::mem::take(&mut self.reader.rest), data);
        self.reader.need = 0;
        let phase = self.phase;
        while !data.is_empty() {
            match Batch::parse_whole(&data) {
                Ok(batch) => {
                    let bytes = data.split_to(batch.length);
                    self.count(&batch);
                    if !self.take(&batch, &bytes) || self.phase != phase {
                        return;
                    }
                }
                Err(BatchError::Short(need)) => {
                    self.reader.need = need as u64;
                    break;
                }
                Err(BatchError::Invalid(what)) => return self.damaged(what),
            }
        }
        self.reader.rest = data;
        self.end_source();
    }

    /// Adds a batch to the hash of its file.
    fn count(&mut self, batch: &Batch) {
        let is_live = self.source(self.reader.at).is_some_and(|source| source.index.is_some());
        let reader = &mut self.reader;
        reader.chain = match is_live {
            true => batch.chain(reader.chain, reader.index),
            false => digest(reader.chain, batch),
        };
        reader.index.0 += 1;
    }

    fn damaged(&mut self, what: &str) {
        let file = self.source(self.reader.at).map(|source| source.file);
        self.damage = Some(format!("{file:?} before position {}: {what}, although it was durable", self.reader.position));
    }

    /// Goes on with the next file if this one is read, and with the next phase after the last one.
    fn end_source(&mut self) {
        let Some(source) = self.source(self.reader.at) else { return };
        if self.reader.position < source.length {
            return;
        }
        if !self.reader.rest.is_empty() {
            return self.damaged("the file ends within a batch");
        }
        if self.reader.chain != source.chains.1 {
            return self.damaged("the file has other batches than were written");
        }
        self.open(self.reader.at + 1);
        if self.source(self.reader.at).is_none() {
            self.end_phase();
        }
    }

    fn open(&mut self, at: usize) {
        let (chain, index) = self.source(at).map_or((0, None), |source| (source.chains.0, source.index));
        self.reader = Reader { at, chain, index: index.unwrap_or(Index(0)), ..Reader::default() };
    }

    fn begin(&mut self, phase: Phase) {
        self.phase = phase;
        self.open(0);
        match phase {
            Phase::Keys => self.keys = KeyTable::new(self.plan.table_bytes_max),
            Phase::Copy => {
                self.alive.clear();
                self.pass = if self.parts.is_empty() { 0 } else { 1 + self.pass % 2 };
                let CompactionPlan { log_id, index, file_bytes_max, .. } = self.plan;
                self.writer = Writer::new(log_id, index, file_bytes_max, self.pass);
            }
            Phase::Outcomes | Phase::Done | Phase::Nothing => self.keys = KeyTable::default(),
        }
    }

    fn end_phase(&mut self) {
        match self.phase {
            Phase::Outcomes => {
                let are_known = self.outcomes.as_ref().is_some_and(Outcomes::are_known)
                    || self.plan.mutant.is(Mutant::OpenTransactionCompacted);
                self.begin(if are_known { Phase::Keys } else { Phase::Nothing });
            }
            Phase::Keys => self.begin(Phase::Copy),
            Phase::Copy => {
                let files = self.writer.finish();
                // Files of the pass before. Those of the log are not in `made`.
                let made = &self.made;
                self.obsolete = self.sources.iter().map(|source| source.file).filter(|file| made.contains(file)).collect();
                match self.parts.pop() {
                    Some(part) => {
                        self.part = part;
                        self.sources = files.iter().map(|(name, file)| source_of(*name, file)).collect();
                        self.begin(Phase::Keys);
                    }
                    None => {
                        self.result = files.into_iter().map(|(_, file)| file).collect();
                        self.begin(Phase::Done);
                    }
                }
            }
            Phase::Done | Phase::Nothing => {}
        }
    }

    /// Takes the next batch. False if the phase began again.
    fn take(&mut self, batch: &Batch, bytes: &Bytes) -> bool {
        if batch.is_private {
            return true;
        }
        let header = BatchHeader::parse(bytes).expect("it is a batch");
        match self.phase {
            Phase::Outcomes => self.note_outcome(&header, bytes),
            Phase::Keys => return self.note_keys(&header, bytes),
            Phase::Copy => self.copy(batch, &header, bytes),
            Phase::Done | Phase::Nothing => {}
        }
        true
    }

    fn note_outcome(&mut self, header: &BatchHeader, bytes: &Bytes) {
        let is_later = self.reader.at >= self.plan.segments.len();
        let Some(outcomes) = &mut self.outcomes else { return };
        if let Some(marker) = EndMarker::parse(bytes) {
            outcomes.marker(&marker, header.base_offset);
        } else if header.is_transactional() && !is_later {
            outcomes.records(header.producer_id, header.base_offset);
        }
    }

    fn note_keys(&mut self, header: &BatchHeader, bytes: &Bytes) -> bool {
        if header.is_control() && !self.plan.mutant.is(Mutant::MarkerReplacedByKey) {
            return true;
        }
        if header.is_transactional() && !header.is_control() {
            let Some(outcomes) = &self.outcomes else {
                self.outcomes = Some(Outcomes::default());
                self.begin(Phase::Outcomes);
                return false;
            };
            if outcomes.is_aborted(header.producer_id, header.base_offset) {
                return true;
            }
        }
        let (part, salt, keys) = (self.part, self.plan.salt, &mut self.keys);
        let mut has_room = true;
        each_record(bytes, header, |offset, record| {
            if let Some(hash) = record.key.map(|key| KeyHash::of(salt, key)).filter(|hash| part.has(*hash)) {
                has_room = keys.put(hash, offset);
            }
            has_room
        });
        if !has_room {
            let [first, second] = self.part.split();
            self.part = first;
            self.parts.push(second);
            self.begin(Phase::Keys);
        }
        has_room
    }

    fn copy(&mut self, batch: &Batch, header: &BatchHeader, bytes: &Bytes) {
        if batch.end_offset <= self.plan.start {
            return;
        }
        let producer = header.producer_id;
        let is_last = self.parts.is_empty();
        let now_ms = self.plan.command.now_ms;
        let is_over = header.delete_horizon().is_some_and(|horizon_ms| horizon_ms <= now_ms);
        let horizon_ms = Some(now_ms.saturating_add(self.plan.command.delete_retention_ms)).filter(|_| is_last);
        let rewritten = if header.is_control() && !self.plan.mutant.is(Mutant::MarkerReplacedByKey) {
            let has_records = self.alive.remove(&producer);
            match EndMarker::parse(bytes) {
                Some(EndMarker { is_commit: true, .. }) if is_last && !has_records => {
                    rewrite(bytes, header, horizon_ms, |_, _| !is_over)
                }
                Some(_) | None => Rewritten::Same,
            }
        } else {
            let is_aborted = |outcomes: &Outcomes| outcomes.is_aborted(producer, header.base_offset);
            if header.is_transactional() && !header.is_control() && self.outcomes.as_ref().is_some_and(is_aborted) {
                return;
            }
            let (part, salt, keys, mutant) = (self.part, self.plan.salt, &self.keys, self.plan.mutant);
            let is_gone = (is_over || mutant.is(Mutant::TombstoneGoesAtOnce)) && is_last;
            rewrite(bytes, header, horizon_ms, |offset, record| {
                let Some(key) = record.key else { return false };
                let hash = KeyHash::of(salt, key);
                let is_replaced = part.has(hash) && keys.is_replaced(hash, offset);
                !is_replaced && (record.value.is_some() || !is_gone)
            })
        };
        let data = match rewritten {
            Rewritten::Nothing => return,
            Rewritten::Same => bytes.clone(),
            Rewritten::Changed(data) => data,
        };
        if header.is_transactional() && !header.is_control() {
            self.alive.insert(producer);
        }
        let batch = Batch::parse(&data).expect("a rewritten batch is one");
        self.reader.kept += data.len() as u64;
        self.made.extend(self.writer.write(&batch, data));
    }
}

fn source_of(name: FileName, file: &ArchivedFile) -> Source {
    Source { file: name, length: file.range.length, index: None, chains: (0, file.range.chain) }
}

fn joined(first: Bytes, second: Bytes) -> Bytes {
    if first.is_empty() {
        return second;
    }
    let mut joined = BytesMut::with_capacity(first.len() + second.len());
    joined.extend_from_slice(&first);
    joined.extend_from_slice(&second);
    joined.freeze()
}

#[cfg(test)]
mod tests;
