//! Finds the segment files of a data folder by name, and reads them batch by batch.
//!
//! A segment file has the path `<label>.<log_id>/<base offset, 20 digits>.<base index, 16 hex digits>.log` (see
//! `ottla_core::disk`). The base index is the position of the segment's first batch in the partition's Raft log. The reader also
//! accepts Kafka's name, `<base offset>.log`, which has no such index. The reader keeps one batch per open log in memory.
//!
//! Compaction writes the records that it keeps to archive files. The partition's leader starts each compaction by appending a
//! `Compact` entry to the Raft log. That entry's index is part of each file's name: `<base offset>.<index>.archive.log`. During
//! a compaction, a log's folder has both the old and the new archive files. `ottla log` reads the new ones only after the
//! broker has deleted the files that they replace.
//!
//! The segment reader does not check that each segment starts at the offset where the previous one ended. Its callers, such as
//! `ottla log verify`, do that.

use crate::disk::Links;
use ottla_core::ids::{Index, LogId, Offset};
use ottla_core::limits;
use ottla_core::log::{CompactEntry, Until};
use ottla_core::record::{BatchHeader, HeaderFault, ScanFault, decode_private, verify_batch};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

/// A segment file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Segment {
    /// Where it is.
    pub path: PathBuf,
    /// Offset of its first record.
    pub base_offset: Offset,
    /// Raft index of its first batch; `None` for a file of Kafka.
    pub base_index: Option<Index>,
    /// For the file that a compaction still appends to: older files have the batches from this offset on.
    pub end: Option<Offset>,
}

/// The records that compaction has kept: they come before those of the segments, and have gaps between their offsets.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Archive {
    /// Index of the Compact entry that made the files.
    pub made_by: Index,
    /// Its files, ascending, without indices.
    pub files: Vec<Segment>,
    /// Whether that compaction has replaced only some of the older files.
    pub is_unfinished: bool,
}

/// The files of one log of one data folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LogFiles {
    /// The log.
    pub log_id: LogId,
    /// The first part of the folder's name, such as `orders-0`.
    pub label: String,
    /// Its archive.
    pub archive: Archive,
    /// Its segments, ascending.
    pub segments: Vec<Segment>,
}

/// Reads a segment from its start.
#[derive(Debug)]
pub(super) struct SegmentReader {
    file: BufReader<File>,
    length: u64,
    position: u64,
    end: Option<Offset>,
}

/// A batch as it lies in the file, or why there is none.
pub(super) type Step = Result<Option<Batch>, ScanFault>;

/// A whole batch with a fitting crc.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Batch {
    /// Bytes from the start of the file.
    pub position: u64,
    /// Its header.
    pub header: BatchHeader,
    /// Its bytes.
    pub bytes: Vec<u8>,
}

impl Batch {
    /// The number of offsets that it stands for, if it is a filler.
    pub(super) fn given_up(&self) -> u64 {
        if self.header.is_filler() { self.header.offset_end().0.abs_diff(self.header.base_offset.0) } else { 0 }
    }
}

/// All logs of a data folder and of its further ones, ascending by id.
pub(super) fn logs_of(folder: &Path) -> Result<Vec<LogFiles>, String> {
    let mut logs = Vec::new();
    let mut paths = entries(folder)?;
    for link in Links::of(folder).paths().map_err(|error| format!("{}: can't be listed: {error}", folder.display()))? {
        if !link.is_dir() {
            return Err(format!("{}: the data folder of this replica is offline", link.display()));
        }
        paths.retain(|path| path.file_name() != link.file_name());
        paths.push(link);
    }
    for path in paths {
        let Some((label, log_id)) = path.file_name().and_then(|name| name.to_str()).and_then(|name| name.rsplit_once('.')) else {
            continue;
        };
        let (true, Ok(log_id)) = (path.is_dir(), log_id.parse()) else { continue };
        let (archive, segments) = files_of(&path)?;
        logs.push(LogFiles { log_id: LogId(log_id), label: label.to_owned(), archive, segments });
    }
    logs.sort_by_key(|files| files.log_id);
    Ok(logs)
}

/// The archive and the segments right inside a folder.
pub(super) fn files_of(folder: &Path) -> Result<(Archive, Vec<Segment>), String> {
    let paths = entries(folder)?;
    let mut segments: Vec<Segment> = paths.iter().filter_map(|path| Segment::named(path)).collect();
    segments.sort_by_key(|segment| (segment.base_index, segment.base_offset));
    let mut archives: BTreeMap<Index, Vec<Segment>> = BTreeMap::new();
    for path in &paths {
        if let Some((base_offset, made_by)) = place(path, ".archive.log") {
            archives.entry(made_by).or_default().push(Segment { path: path.clone(), base_offset, base_index: None, end: None });
        }
    }
    let mut archive = Archive::default();
    for (made_by, mut files) in archives {
        let (is_in_pieces, has_replaced_segments) = state_of(made_by, &segments)?;
        if has_replaced_segments && (!is_in_pieces || archive.files.is_empty()) {
            archive = Archive { made_by, files, is_unfinished: false };
        } else {
            let end = archive.files.first().unwrap_or(&segments[0]).base_offset;
            files.retain(|file| file.base_offset < end);
            let Some(open) = files.last_mut() else { continue };
            open.end = Some(end);
            archive = Archive { made_by, files: [files, archive.files].concat(), is_unfinished: true };
        }
    }
    Ok((archive, segments))
}

/// Whether this entry has version 2, and whether the segments begin where its compaction ends. The entry is the first one
/// of a segment.
fn state_of(made_by: Index, segments: &[Segment]) -> Result<(bool, bool), String> {
    let Some(segment) = segments.iter().find(|segment| segment.base_index == Some(made_by)) else {
        // Retention has deleted it, with all records before it.
        return Ok((false, true));
    };
    let first = segment.open()?.next(&mut Vec::new()).ok().and_then(Result::ok).flatten();
    let entry = first.and_then(|batch| {
        let (_, payload) = decode_private(&batch.bytes).ok()?;
        CompactEntry::parse(&batch.bytes[payload])
    });
    let has_replaced = entry.is_some_and(|entry| match entry.command.until {
        Until::Nothing => false,
        Until::Itself => segments[0].base_index >= Some(made_by),
        Until::Border(index) => segments[0].base_index >= Some(index),
    });
    Ok((entry.is_some_and(|entry| entry.pieces.is_some()), has_replaced))
}

/// The offset and the index in the name of a file that ends so.
fn place(path: &Path, end: &str) -> Option<(Offset, Index)> {
    let (offset, index) = path.file_name()?.to_str()?.strip_suffix(end)?.split_once('.')?;
    let is_name = offset.len() == 20 && index.len() == 16;
    let index = u64::from_str_radix(index, 16).ok().filter(|_| is_name)?;
    Some((Offset(offset.parse().ok()?), Index(index)))
}

fn entries(folder: &Path) -> Result<Vec<PathBuf>, String> {
    let list = || -> io::Result<Vec<PathBuf>> { fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect() };
    let mut paths = list().map_err(|error| format!("{}: can't be listed: {error}", folder.display()))?;
    paths.sort();
    Ok(paths)
}

impl Segment {
    /// The segment of this name; `None` if it is not one's name.
    pub(super) fn named(path: &Path) -> Option<Segment> {
        if let Some((base_offset, base_index)) = place(path, ".log") {
            return Some(Segment { path: path.to_owned(), base_offset, base_index: Some(base_index), end: None });
        }
        let offset = path.file_name()?.to_str()?.strip_suffix(".log").filter(|offset| offset.len() == 20)?;
        Some(Segment { path: path.to_owned(), base_offset: Offset(offset.parse().ok()?), base_index: None, end: None })
    }

    /// Opens it for reading.
    pub(super) fn open(&self) -> Result<SegmentReader, String> {
        Ok(SegmentReader { end: self.end, ..SegmentReader::open(&self.path)? })
    }
}

/// The bytes of a segment after its last good batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    /// Only zeros. The broker has preallocated them, or an append never became durable.
    Zeros,
    /// A crash has interrupted an append to a preallocated segment.
    PartAndZeros,
    Other,
}

impl SegmentReader {
    /// Opens any file.
    pub(super) fn open(path: &Path) -> Result<SegmentReader, String> {
        let open = || -> io::Result<SegmentReader> {
            let file = File::open(path)?;
            let length = file.metadata()?.len();
            Ok(SegmentReader { file: BufReader::with_capacity(1 << 18, file), length, position: 0, end: None })
        };
        open().map_err(|error| format!("{}: can't be opened: {error}", path.display()))
    }

    /// Where the next batch begins.
    pub(super) fn position(&self) -> u64 {
        self.position
    }

    /// Bytes from there to the end of the file as it was when it was opened.
    pub(super) fn left(&self) -> u64 {
        self.length - self.position
    }

    /// Tells how the file ends, after a fault in the batch that begins with `batch_start`. Reads to the end.
    pub(super) fn ending(mut self, batch_start: &[u8]) -> Ending {
        let (mut rest, is_zeros) = (Vec::new(), |bytes: &[u8]| bytes.iter().all(|byte| *byte == 0));
        match self.file.read_to_end(&mut rest).is_ok() && is_zeros(&rest) {
            true if is_zeros(batch_start) => Ending::Zeros,
            true if !rest.is_empty() && batch_start.ends_with(&[0]) => Ending::PartAndZeros,
            true | false => Ending::Other,
        }
    }

    /// The next batch; `Ok(None)` at the end. After a fault the reader is done for. `start` is left with the bytes of the batch that
    /// were looked at.
    pub(super) fn next(&mut self, start: &mut Vec<u8>) -> Result<Step, io::Error> {
        Ok(match (self.read(start)?, self.end) {
            (Ok(Some(batch)), Some(end)) if batch.header.base_offset >= end => Ok(None),
            (Err(ScanFault::Cut { .. } | ScanFault::Header(HeaderFault::Cut)), Some(_)) => Ok(None),
            (step, _) => step,
        })
    }

    fn read(&mut self, start: &mut Vec<u8>) -> Result<Step, io::Error> {
        start.clear();
        let left = self.left();
        if left == 0 {
            return Ok(Ok(None));
        }
        if left < as_u64(BatchHeader::SIZE) {
            self.take(start, left)?;
            return Ok(Err(ScanFault::Header(HeaderFault::Cut)));
        }
        self.take(start, as_u64(BatchHeader::SIZE))?;
        let need = match BatchHeader::parse(start) {
            Err(fault) => return Ok(Err(ScanFault::Header(fault))),
            Ok(header) => header.total_len(),
        };
        if as_u64(need) > left || need > limits::REQUEST_BYTES_MAX {
            return Ok(Err(ScanFault::Cut { need, have: usize::try_from(left).unwrap_or(usize::MAX) }));
        }
        self.take(start, as_u64(need - BatchHeader::SIZE))?;
        Ok(verify_batch(start).map(|header| {
            let position = self.position;
            self.position += as_u64(need);
            Some(Batch { position, header, bytes: std::mem::take(start) })
        }))
    }

    fn take(&mut self, into: &mut Vec<u8>, bytes: u64) -> io::Result<()> {
        let read = self.file.by_ref().take(bytes).read_to_end(into)?;
        if as_u64(read) == bytes { Ok(()) } else { Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the file became shorter")) }
    }
}

fn as_u64(bytes: usize) -> u64 {
    u64::try_from(bytes).expect("usize fits in 64 bits")
}
