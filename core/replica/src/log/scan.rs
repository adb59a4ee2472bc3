//! Rebuilds a log from its segments at startup.
//!
//! At startup, the scan reads the segments in order. It checks each batch for its structure, its CRC, gaps in the offsets, and
//! ascending Raft terms. The first error ends the log:
//! - If the error is at or below the *durable mark*, the disk is damaged. The scan waits for a repair (see `stuck`).
//! - Above the durable mark, a crash has interrupted writes that the broker never acknowledged (a *torn tail*). The scan
//!   truncates them and everything after them.
//!
//! At startup, the scan reads the entries above the durable mark directly from the disk. The page cache might show entries that
//! a failed fsync never wrote, and that no later fsync will write. If a crash interrupted a truncation (see `meta_state`), the
//! log ends where that truncation begins. The scan changes no file: it plans repairs, which run before the first append.
//!
//! **Complete segments.** To start faster, the broker reads the index file of a complete, committed segment instead of the
//! segment. This requires that all earlier segments have an index file too, and that the stored producer state includes their
//! batches. The broker skips the first part of a large active segment in the same way. It finds damage in skipped bytes only when
//! it reads them for a client or follower.
//!
//! **The controller's log.** This log stores a snapshot of the cluster's metadata where a partition stores its producer state. At
//! startup, the broker applies that snapshot, and then each record as it reads it, so that it never has all records in memory.
//!
//! **Snapshots.** If a crash interrupted the installation of another broker's segments (see `meta_state`), the scan completes it
//! from the copied files, under their temporary or final names. The same code validates segments while a follower copies them.

mod archive;
mod indexes;
mod repairs;
mod stuck;

pub(crate) use stuck::Donation;

use self::archive::ArchiveScan;
use self::repairs::{Found, Repairs};
use self::stuck::Stuck;
use super::batch::{Batch, BatchError, private_payload};
use super::compact_command::CompactEntry;
use super::log_start::StartCommand;
use super::manifest::Manifest;
use super::meta_state::{Install, LogMeta};
use super::producer_bytes::decode_producers;
use super::producer_entry::ProducerEntry;
use super::producer_table::{ProducerRules, ProducerTable};
use super::replica_log::ReplicaLog;
use super::survey::is_zeros;
use crate::disk::FileName;
use crate::ids::{Index, LogId, Offset, Term};
use crate::mutant::Mutant;
use crate::record::{BatchHeader, PrivateKind};
use crate::sorted::SortedMap;
use bytes::{Bytes, BytesMut};
use std::collections::VecDeque;

/// Size of one read at startup.
const CHUNK_BYTES: u64 = 1024 * 1024;

/// A committed record of the controller's log. Startup gets them in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ControllerRecord {
    /// The cluster's state as of this entry. Comes first, if there is a snapshot.
    Snapshot(Index, Bytes),
    /// A committed command.
    Command(Index, Bytes),
}

/// The next step of the scan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ScanStep {
    Read {
        file: FileName,
        position: u64,
        length: u32,
        is_from_disk: bool,
    },
    Done,
    /// Durable data is damaged. Describes the damage in one sentence.
    Corrupt(String),
}

/// A rebuilt log.
#[derive(Debug)]
pub(crate) struct Scanned {
    pub log: ReplicaLog,
    /// Files to truncate, with their new length. If that is the present length, the file only has to be fsynced: a killed process
    /// may have left its bytes in the page cache.
    pub truncate: Vec<(FileName, u64)>,
    pub remove: Vec<FileName>,
    /// Copies that get their final names.
    pub rename: Vec<(FileName, FileName)>,
    /// All log start entries, in index order.
    pub starts: VecDeque<(Index, StartCommand)>,
    /// All Compact entries, in index order.
    pub compacts: VecDeque<(Index, CompactEntry)>,
    /// All commands that the caller has not taken yet, in index order.
    pub commands: VecDeque<(Index, Bytes)>,
    /// Producer state as of the commit index in the meta log.
    pub producers: ProducerTable,
    /// Later entries with a producer id, in index order.
    pub produced: Vec<ProducerEntry>,
    /// The last entry that the file with the producer state includes.
    pub producers_file: Option<Index>,
    pub has_fillers: bool,
}

/// The scan of one log.
#[derive(Debug)]
pub(crate) struct LogScan {
    log_id: LogId,
    label: String,
    log: ReplicaLog,
    archive: ArchiveScan,
    files: Vec<Found>,
    /// Position of the current file in `files`.
    at: usize,
    /// Bytes of the current file that are already batches of the log.
    taken: u64,
    /// Bytes that were read after them.
    rest: Bytes,
    /// Whether the current file is already a segment of the log.
    is_open: bool,
    /// Size of the next batch, if it is known to be larger than `rest`.
    need: u64,
    durable: Index,
    commit: Index,
    truncate_from: Option<Index>,
    is_over: bool,
    /// Whether reads bypass the page cache, because no record says that the next entries are durable.
    is_from_disk: bool,
    corrupt: Option<String>,
    stuck: Option<Stuck>,
    doubts_tail: bool,
    /// Whether damage has reached the durable mark, so that later entries may be gone without a trace.
    has_lost_end: bool,
    /// The last entry that the scan has read, and its CRC.
    last_crc: (Index, u32),
    has_fillers: bool,
    /// The replica's term. No entry up to the durable mark has a later one.
    term: Term,
    truncate: Vec<(FileName, u64)>,
    remove: Vec<FileName>,
    rename: Vec<(FileName, FileName)>,
    starts: VecDeque<(Index, StartCommand)>,
    compacts: VecDeque<(Index, CompactEntry)>,
    commands: VecDeque<(Index, Bytes)>,
    /// The cluster's state, in the controller's log.
    snapshot: Option<Bytes>,
    producers: ProducerTable,
    /// The file with the producer state, which is read first, and its length.
    producers_file: Option<(FileName, u32)>,
    /// The last entry that this file includes.
    producers_last: Index,
    producer_rules: ProducerRules,
    produced: Vec<ProducerEntry>,
    /// Index files and their lengths, by the first entry of their segment.
    indexes: SortedMap<(Index, Offset), u64>,
    /// If the last requested read was an index file: the entry after which it is named.
    index_asked: Option<Index>,
    /// Whether the log is being copied. Then the scan can't read anything twice.
    is_copying: bool,
    mutant: Mutant,
}

impl LogScan {
    /// `files` are all files of the log with their lengths, in any order.
    pub(crate) fn new(
        log_id: LogId,
        meta: &LogMeta,
        files: &[(FileName, u64)],
        segment_bytes_max: u64,
        tail_bytes_max: usize,
        producers: ProducerRules,
        mutant: Mutant,
    ) -> LogScan {
        let mut found = Vec::new();
        let mut repairs = Repairs::default();
        let mut producers_file = None;
        let mut indexes = SortedMap::new();
        for (file, length) in files {
            match *file {
                FileName::Segment { log_id: owner, base_offset, base_index } if owner == log_id => {
                    found.push(Found { base_offset, base_index, length: *length, is_copy: false });
                }
                FileName::Producers { log_id: owner, index } if owner == log_id => {
                    if meta.producers == Some(index) {
                        producers_file = Some((*file, *length));
                    } else {
                        repairs.remove.push(*file);
                    }
                }
                FileName::Index { log_id: owner, base_offset, base_index } if owner == log_id => {
                    indexes.insert((base_index, base_offset), *length);
                }
                FileName::Copy { log_id: owner, .. } if owner == log_id => {
                    let is_listed = |install: &Install| install.files.iter().any(|range| range.copy(log_id) == *file);
                    if !meta.install.as_deref().is_some_and(is_listed) {
                        repairs.remove.push(*file);
                    }
                }
                FileName::Segment { .. }
                | FileName::Archive { .. }
                | FileName::Producers { .. }
                | FileName::Index { .. }
                | FileName::Copy { .. }
                | FileName::Meta(_) => {}
            }
        }
        if let Some(install) = &meta.install {
            // They may belong to the log that the install replaces.
            let all = core::mem::take(&mut indexes).into_keys();
            repairs.remove.extend(all.map(|(base_index, base_offset)| FileName::Index { log_id, base_offset, base_index }));
            found = repairs.install(log_id, install, &found, files);
        }
        found.sort_by_key(|found| found.base_index);
        // The broker was about to delete the segments before the log start when it stopped.
        let gone = found.partition_point(|found| found.base_index < meta.start.index);
        let gone = found.drain(..gone);
        repairs.remove.extend(gone.map(|found| FileName::Segment {
            log_id,
            base_offset: found.base_offset,
            base_index: found.base_index,
        }));
        let mut scan = LogScan::begin(log_id, meta, found, segment_bytes_max, tail_bytes_max, producers, mutant);
        scan.archive = ArchiveScan::new(log_id, &meta.archive, &meta.start, files, &mut indexes, &mut repairs);
        scan.indexes = indexes;
        scan.truncate = repairs.truncate;
        scan.remove = repairs.remove;
        scan.rename = repairs.rename;
        if let Some(index) = meta.producers {
            scan.producers_last = index;
            scan.producers_file = producers_file.and_then(|(file, length)| Some((file, u32::try_from(length).ok()?)));
            if scan.producers_file.is_none() {
                let label = &meta.label;
                scan.reject_producers(format!(
                    "log {log_id} ({label}): the file with the producer state up to entry {index} is missing"
                ));
            }
        }
        scan
    }

    /// Scans a log while it is copied from another broker. The result must match the manifest.
    pub(crate) fn of_copy(
        log_id: LogId,
        manifest: &Manifest,
        segment_bytes_max: u64,
        tail_bytes_max: usize,
        producers: ProducerTable,
        rules: ProducerRules,
    ) -> LogScan {
        let meta = manifest.to_meta();
        let found = manifest.files.iter().map(|range| Found {
            base_offset: range.base_offset,
            base_index: range.base_index,
            length: range.length,
            is_copy: false,
        });
        let found = found.collect();
        let mut scan = LogScan::begin(log_id, &meta, found, segment_bytes_max, tail_bytes_max, rules, Mutant::None);
        scan.producers = producers;
        scan.producers_last = manifest.last;
        (scan.is_copying, scan.term) = (true, manifest.term);
        scan.archive = ArchiveScan::of_copy(log_id, &manifest.archive);
        scan
    }

    fn begin(
        log_id: LogId,
        meta: &LogMeta,
        found: Vec<Found>,
        segment_bytes_max: u64,
        tail_bytes_max: usize,
        producers: ProducerRules,
        mutant: Mutant,
    ) -> LogScan {
        LogScan {
            log_id,
            label: meta.label.clone(),
            log: ReplicaLog::resumed(log_id, meta.start, segment_bytes_max, tail_bytes_max).with_epochs(&meta.archive),
            archive: ArchiveScan::default(),
            files: found,
            at: 0,
            taken: 0,
            rest: Bytes::new(),
            is_open: false,
            need: 0,
            durable: meta.durable,
            commit: meta.commit,
            truncate_from: meta.truncations.iter().map(|(_, from)| *from).min(),
            is_over: false,
            is_from_disk: false,
            corrupt: None,
            stuck: None,
            doubts_tail: false,
            has_lost_end: false,
            last_crc: (Index(0), 0),
            has_fillers: false,
            term: meta.term,
            truncate: Vec::new(),
            remove: Vec::new(),
            rename: Vec::new(),
            starts: VecDeque::new(),
            compacts: VecDeque::new(),
            commands: VecDeque::new(),
            snapshot: None,
            producers: ProducerTable::new(producers),
            producers_file: None,
            producers_last: Index(0),
            producer_rules: producers,
            produced: Vec::new(),
            indexes: SortedMap::new(),
            index_asked: None,
            is_copying: false,
            mutant,
        }
    }

    fn name(&self, number: usize) -> FileName {
        let Found { base_offset, base_index, is_copy, .. } = self.files[number];
        match is_copy {
            true => FileName::Copy { log_id: self.log_id, base_offset, base_index },
            false => FileName::Segment { log_id: self.log_id, base_offset, base_index },
        }
    }

    /// The next step.
    pub(crate) fn poll(&mut self) -> ScanStep {
        loop {
            if let Some(what) = &self.corrupt {
                return ScanStep::Corrupt(what.clone());
            }
            if let Some((file, length)) = self.producers_file {
                return ScanStep::Read { file, position: 0, length, is_from_disk: false };
            }
            if let Some(step) = self.archive.poll(&self.label) {
                return step;
            }
            if self.is_over || self.at == self.files.len() {
                if !self.is_over && (self.log.last_index() < self.durable || self.has_lost_end) {
                    self.stop("the files end", false);
                    continue;
                }
                return ScanStep::Done;
            }
            let found = self.files[self.at];
            if !self.is_open {
                if self.is_at_truncation() {
                    self.end_here();
                    continue;
                }
                if let Some((file, length)) = self.ask_for_index() {
                    return ScanStep::Read { file, position: 0, length, is_from_disk: false };
                }
                if !self.log.found_segment(found.base_offset, found.base_index) {
                    self.stop("the segment does not continue the one before it", false);
                    continue;
                }
                self.is_open = true;
            }
            if self.is_beyond_mark() && !self.is_from_disk {
                self.is_from_disk = true;
                self.rest = Bytes::new();
            }
            if self.taken < found.length && self.is_continued_by_next_file() {
                self.truncate.push((self.name(self.at), self.taken));
                self.next_file();
                continue;
            }
            let have = self.taken + self.rest.len() as u64;
            if have < found.length {
                let length = (found.length - have).min(CHUNK_BYTES.max(self.need.saturating_sub(self.rest.len() as u64)));
                let length = u32::try_from(length).expect("batches are below 4 GiB");
                let is_from_disk = self.is_from_disk;
                return ScanStep::Read { file: self.name(self.at), position: have, length, is_from_disk };
            }
            if !self.rest.is_empty() {
                self.stop("the file ends within a batch", !is_zeros(&self.rest));
                continue;
            }
            self.next_file();
        }
    }

    fn next_file(&mut self) {
        self.at += 1;
        self.taken = 0;
        self.need = 0;
        self.rest = Bytes::new();
        self.is_open = false;
    }

    /// Takes the next committed record of the controller's log that was read so far.
    pub(crate) fn take_record(&mut self) -> Option<ControllerRecord> {
        if let Some(snapshot) = self.snapshot.take() {
            return Some(ControllerRecord::Snapshot(self.producers_last, snapshot));
        }
        let (index, payload) = self.commands.pop_front_if(|(index, _)| *index <= self.commit)?;
        Some(ControllerRecord::Command(index, payload))
    }

    /// Takes the bytes of the last read.
    pub(crate) fn read_done(&mut self, data: Bytes) {
        if let Some((file, _)) = self.producers_file.take() {
            if self.log_id == LogId::CONTROLLER {
                self.snapshot = Some(data);
                return;
            }
            match decode_producers(data, self.producer_rules) {
                Some(producers) => self.producers = producers,
                None => self.reject_producers(format!("{file:?} is damaged, although it was durable")),
            }
            return;
        }
        if self.archive.is_reading() {
            return self.archive.read_done(data);
        }
        if let Some(named) = self.index_asked.take() {
            return self.index_read(named, data);
        }
        let mut data = if self.rest.is_empty() {
            data
        } else {
            let mut joined = BytesMut::with_capacity(self.rest.len() + data.len());
            joined.extend_from_slice(&self.rest);
            joined.extend_from_slice(&data);
            joined.freeze()
        };
        self.need = 0;
        while !self.is_over && !data.is_empty() {
            if self.is_at_truncation() {
                self.end_here();
                return;
            }
            if self.is_beyond_mark() && !self.is_from_disk {
                // The page cache may show entries that an fsync failed to write.
                return;
            }
            if self.is_continued_by_next_file() {
                return;
            }
            match self.parse(&data) {
                Ok(batch) if self.needs_next_header(&batch, data.len()) => {
                    self.need = (batch.length + BatchHeader::SIZE) as u64;
                    break;
                }
                Ok(batch) => {
                    let bytes = data.split_to(batch.length);
                    if let Err(what) = self.check_term(&batch, &data).and_then(|()| self.take(&batch, &bytes)) {
                        self.stop(what, true);
                        return;
                    }
                    self.taken += batch.length as u64;
                }
                Err(BatchError::Short(need)) => {
                    self.need = need as u64;
                    break;
                }
                Err(BatchError::Invalid(what)) => {
                    self.stop(what, !is_zeros(&data));
                    return;
                }
            }
        }
        // Reads the beginning of a batch again together with the rest. That is cheaper than a copy of everything after it.
        let is_short = self.need > 0 && data.len() as u64 <= CHUNK_BYTES / 4;
        let is_there = |found: &Found| self.taken + self.need <= found.length;
        let is_read_again = is_short && !self.is_copying && self.files.get(self.at).is_some_and(is_there);
        self.rest = if is_read_again { Bytes::new() } else { data };
    }

    fn parse(&self, data: &Bytes) -> Result<Batch, BatchError> {
        if self.mutant.is(Mutant::CrcNotChecked) {
            let batch = Batch::parse(data)?;
            return if data.len() < batch.length { Err(BatchError::Short(batch.length)) } else { Ok(batch) };
        }
        Batch::parse_whole(data)
    }

    fn take(&mut self, batch: &Batch, bytes: &Bytes) -> Result<(), &'static str> {
        if batch.base_offset != self.log.log_end() {
            return Err("its base offset does not continue the log");
        }
        self.has_fillers |= batch.is_filler;
        let index = Index(self.log.last_index().0 + 1);
        if batch.is_private && crate::record::ImportBorder::of(bytes).is_none() {
            match private_payload(bytes) {
                None => return Err("it is a private control batch of an unknown kind"),
                Some((PrivateKind::Command, _)) if self.is_in_snapshot(index) => {}
                // Copies the command, so that it does not keep a large read in memory.
                Some((PrivateKind::Command, payload)) => self.commands.push_back((index, Bytes::copy_from_slice(&payload))),
                Some((PrivateKind::LogStart, payload)) => {
                    self.starts.extend(StartCommand::parse(&payload).map(|start| (index, start)))
                }
                Some((PrivateKind::Compact, payload)) => {
                    let entry = CompactEntry::parse(&payload).expect("its payload was parsed");
                    self.log.begin_with_border(entry.command.now_ms);
                    self.compacts.push_back((index, entry));
                }
                Some((PrivateKind::Noop | PrivateKind::ConfChange, _)) => {}
            }
        } else if (batch.producer_id >= 0 || batch.is_private)
            // The producer state includes earlier ones.
            && index > self.producers_last
            && let Some(entry) = ProducerEntry::read(index, bytes)
        {
            if index <= self.commit {
                self.producers.apply(&entry);
            } else {
                self.produced.push(entry);
            }
        }
        self.log.found(batch);
        self.last_crc = (index, batch.own_crc());
        if index <= self.commit {
            self.log.settle(index);
        }
        Ok(())
    }

    /// Whether the snapshot of the cluster's state includes the command at `index`.
    fn is_in_snapshot(&self, index: Index) -> bool {
        let is_late = self.mutant.is(Mutant::CommandPassedOver) && self.producers_last > Index(0);
        self.log_id == LogId::CONTROLLER && index.0 <= self.producers_last.0 + u64::from(is_late)
    }

    /// Whether no record says that the next entry is durable.
    fn is_beyond_mark(&self) -> bool {
        self.log.last_index() >= self.durable && !self.is_copying && !self.mutant.is(Mutant::CachedEntriesTrusted)
    }

    fn is_at_truncation(&self) -> bool {
        self.truncate_from.is_some_and(|from| from.0 <= self.log.last_index().0 + 1)
    }

    /// Ends the log here and truncates the rest.
    fn end_here(&mut self) {
        if self.at < self.files.len() {
            if self.taken == 0 {
                self.remove.push(self.name(self.at));
            } else {
                self.truncate.push((self.name(self.at), self.taken));
            }
            for number in self.at + 1..self.files.len() {
                self.remove.push(self.name(number));
            }
        }
        self.is_over = true;
    }

    /// The rebuilt log, after [`ScanStep::Done`].
    pub(crate) fn finish(mut self) -> Scanned {
        self.forget_indexes();
        self.log.drop_empty_segment();
        self.remove.extend(self.archive.take_unusable().into_iter().filter(|_| !self.mutant.is(Mutant::HalfIndexKept)));
        self.log.set_archive(self.archive.finish());
        // An empty file at the end is a segment whose first append was lost. The next append needs its name.
        for (number, found) in self.files.iter().enumerate() {
            if found.length == 0 && !self.remove.contains(&self.name(number)) {
                self.remove.push(FileName::Segment {
                    log_id: self.log_id,
                    base_offset: found.base_offset,
                    base_index: found.base_index,
                });
            }
        }
        for (file, length) in self.log.files_after(self.durable) {
            if !self.truncate.iter().any(|(truncation, _)| *truncation == file) {
                self.truncate.push((file, length));
            }
        }
        self.producers.forget_aborted_before(self.log.log_start());
        self.log.rest();
        Scanned {
            producers_file: self.producers_last(),
            has_fillers: self.has_fillers,
            log: self.log,
            truncate: self.truncate,
            remove: self.remove,
            rename: self.rename,
            starts: self.starts,
            compacts: self.compacts,
            commands: self.commands,
            producers: self.producers,
            produced: self.produced,
        }
    }
}
