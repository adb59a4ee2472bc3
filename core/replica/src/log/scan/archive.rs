//! Reads the compacted part of a log (the *archive*) at startup, or while the broker copies it from another broker.
//!
//! The compacted files were durable before the broker recorded their names, so the scan waits at any damage. At startup, the
//! broker reads their index files instead, if those exist. It deletes compacted files that it has no record of: a compaction left
//! them behind, or was about to delete them.

use super::ScanStep;
use super::repairs::Repairs;
use crate::disk::FileName;
use crate::ids::{Index, LogId, Offset};
use crate::log::archive::{Archive, ArchivedFile};
use crate::log::archive_index::decode_archive_index;
use crate::log::archive_list::{ArchiveList, Progress};
use crate::log::batch::{Batch, BatchError};
use crate::log::log_start::LogStart;
use crate::log::manifest::FileRange;
use crate::sorted::SortedMap;
use bytes::{Bytes, BytesMut};
use std::collections::VecDeque;

/// Size of one read.
const CHUNK_BYTES: u64 = 1024 * 1024;

/// An archived file to read.
#[derive(Debug)]
struct Wanted {
    range: FileRange,
    /// Its present name.
    name: FileName,
    /// How much of it is on the disk.
    length: u64,
    /// Length of its index file, if that can be read instead.
    index: Option<u32>,
}

#[derive(Debug, Default)]
pub(super) struct ArchiveScan {
    log_id: LogId,
    wanted: VecDeque<Wanted>,
    /// The file that is being read, as far as its batches are known.
    present: Option<ArchivedFile>,
    /// Bytes after them.
    rest: Bytes,
    /// Size of the next batch, if it is known to be larger than `rest`.
    need: u64,
    is_reading: bool,
    done: Vec<ArchivedFile>,
    progress: Option<Progress>,
    /// Index files that don't fit. The broker writes them again.
    unusable: Vec<FileName>,
    damage: Option<String>,
    /// Whether the file that is being read has a filler, which changes its hash.
    has_filler: bool,
}

impl ArchiveScan {
    /// Takes the index files of archived files out of `indexes`.
    pub(super) fn new(
        log_id: LogId,
        list: &ArchiveList,
        start: &LogStart,
        files: &[(FileName, u64)],
        indexes: &mut SortedMap<(Index, Offset), u64>,
        repairs: &mut Repairs,
    ) -> ArchiveScan {
        let bases: Vec<Offset> = list.files.iter().map(|range| range.base_offset).collect();
        let listed = &list.files[ArchiveList::gone(&bases, start.offset, start.base_offset)..];
        let mut scan = ArchiveScan { log_id, progress: list.progress, ..ArchiveScan::default() };
        for range in listed {
            let copy = range.copy(log_id);
            let is_copy = repairs.rename.iter().any(|(from, _)| *from == copy);
            let name = if is_copy { copy } else { range.file(log_id) };
            let length = files.iter().find(|(file, _)| *file == name).map_or(0, |(_, length)| *length);
            if length > range.length {
                // A crash has interrupted a piece of a compaction.
                repairs.truncate.push((name, range.length));
            }
            let index = indexes.remove(&(range.base_index, range.base_offset)).and_then(|length| u32::try_from(length).ok());
            scan.wanted.push_back(Wanted { range: *range, name, length: length.min(range.length), index });
        }
        // A copy replaces the file that has its final name.
        let is_listed =
            |file: &FileName| scan.wanted.iter().any(|wanted| [wanted.name, wanted.range.file(log_id)].contains(file));
        let archived = files.iter().map(|(file, _)| *file).filter(|file| matches!(file, FileName::Archive { .. }));
        repairs.remove.extend(archived.filter(|file| file.log_id() == Some(log_id) && !is_listed(file)));
        scan
    }

    /// Reads an archive while it is copied. The caller gives each file the name of the copy.
    pub(super) fn of_copy(log_id: LogId, list: &ArchiveList) -> ArchiveScan {
        let wanted =
            list.files.iter().map(|range| Wanted { range: *range, name: range.file(log_id), length: range.length, index: None });
        ArchiveScan { log_id, wanted: wanted.collect(), progress: list.progress, ..ArchiveScan::default() }
    }

    /// The next read. `None` when all files are read.
    pub(super) fn poll(&mut self, label: &str) -> Option<ScanStep> {
        if let Some(what) = &self.damage {
            return Some(ScanStep::Corrupt(format!("log {} ({label}): {what}", self.log_id)));
        }
        let wanted = self.wanted.front()?;
        self.is_reading = true;
        let (FileRange { base_offset, base_index, .. }, length) = (wanted.range, wanted.length);
        if let Some(length) = wanted.index {
            let file = FileName::Index { log_id: self.log_id, base_offset, base_index };
            return Some(ScanStep::Read { file, position: 0, length, is_from_disk: false });
        }
        let have = self.present.as_ref().map_or(0, |file| file.range.length) + self.rest.len() as u64;
        if have == length {
            self.damaged("it has lost its end");
            return self.poll(label);
        }
        let size = (length - have).min(CHUNK_BYTES.max(self.need.saturating_sub(self.rest.len() as u64)));
        let size = u32::try_from(size).expect("batches are below 4 GiB");
        Some(ScanStep::Read { file: wanted.name, position: have, length: size, is_from_disk: false })
    }

    /// Whether it waits for a read.
    pub(super) fn is_reading(&self) -> bool {
        self.is_reading
    }

    /// Takes the bytes of the last read.
    pub(super) fn read_done(&mut self, data: Bytes) {
        self.is_reading = false;
        let Some(wanted) = self.wanted.front_mut() else { return };
        let range = wanted.range;
        if wanted.index.take().is_some() {
            if let Some(file) = decode_archive_index(data, &range).filter(|_| wanted.length == range.length) {
                self.done.push(file);
                self.wanted.pop_front();
            } else {
                let FileRange { base_offset, base_index, .. } = range;
                self.unusable.push(FileName::Index { log_id: self.log_id, base_offset, base_index });
            }
            return;
        }
        let mut data = if self.rest.is_empty() { data } else { Bytes::from([&self.rest[..], &data[..]].concat()) };
        self.need = 0;
        let file = self.present.get_or_insert_with(|| ArchivedFile::new(range.base_offset, range.base_index));
        while !data.is_empty() {
            match Batch::parse_whole(&data) {
                Ok(batch) if batch.base_offset >= file.end() && !batch.is_private => {
                    file.add(&batch);
                    self.has_filler |= batch.is_filler;
                    let _ = data.split_to(batch.length);
                }
                Err(BatchError::Short(need)) => {
                    self.need = need as u64;
                    break;
                }
                Ok(_) => return self.damaged("a batch is at the wrong place"),
                Err(BatchError::Invalid(what)) => return self.damaged(what),
            }
        }
        // Does not keep the whole read in memory for a few bytes.
        self.rest = BytesMut::from(&data[..]).freeze();
        if file.range.length + self.rest.len() as u64 == range.length {
            if !self.rest.is_empty() {
                return self.damaged("it ends within a batch");
            }
            if core::mem::take(&mut self.has_filler) {
                file.range.chain = range.chain;
            }
            if file.range != range {
                self.present = None;
                return self.damaged("it has other batches than were written");
            }
            self.done.extend(self.present.take());
            self.wanted.pop_front();
        }
    }

    /// The damaged file, its bytes from the damage on, and their least offset.
    pub(super) fn stuck(&self) -> Option<(FileName, core::ops::Range<u64>, Offset)> {
        let wanted = self.wanted.front().filter(|_| self.damage.is_some())?;
        let (position, offset) =
            self.present.as_ref().map_or((0, wanted.range.base_offset), |file| (file.range.length, file.end()));
        Some((wanted.name, position..wanted.length, offset))
    }

    /// The length that this file should have.
    pub(super) fn listed_length(&self) -> Option<u64> {
        self.wanted.front().map(|wanted| wanted.range.length)
    }

    /// The hashes that this file should have at its start and its end.
    pub(super) fn listed_chains(&self) -> Option<(u64, u64)> {
        let range = self.wanted.front()?.range;
        Some((ArchivedFile::new(range.base_offset, range.base_index).range.chain, range.chain))
    }

    /// A repair has written into it up to `end`.
    pub(super) fn grown(&mut self, end: u64) {
        self.wanted.iter_mut().take(1).for_each(|wanted| wanted.length = end.clamp(wanted.length, wanted.range.length));
    }

    /// Reads again from the damage on.
    pub(super) fn go_on(&mut self) {
        (self.damage, self.rest, self.need) = (None, Bytes::new(), 0);
    }

    /// Takes the whole file for damaged.
    pub(super) fn doubt_file(&mut self) {
        if self.damage.is_some() {
            (self.present, self.has_filler) = (None, false);
        }
    }

    fn damaged(&mut self, what: &str) {
        self.is_reading = false;
        let name = self.wanted.front().map(|wanted| wanted.name);
        self.damage = Some(format!("the archived file {name:?} is damaged: {what}"));
    }

    /// Index files to be deleted.
    pub(super) fn take_unusable(&mut self) -> Vec<FileName> {
        core::mem::take(&mut self.unusable)
    }

    pub(super) fn finish(&mut self) -> Archive {
        Archive { files: core::mem::take(&mut self.done), is_hidden: false, progress: self.progress }
    }
}
