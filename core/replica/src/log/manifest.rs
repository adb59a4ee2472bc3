//! A *manifest* describes a snapshot: the segments that a lagging follower copies from its leader. It lists those segments, and
//! holds the state that the follower can't read from them.
//!
//! A manifest lists the segments that a lagging follower copies from its leader. It covers only committed entries, whose bytes
//! never change. So the leader needs no separate copy of them, and the follower fetches them at its own pace. A hash over all
//! earlier entries identifies each listed segment, so the follower copies a segment only once, even if two manifests list it. The
//! follower rebuilds everything else, such as leader epochs and the sparse index, from the segments.
//!
//! An encoded manifest is little-endian, and has these parts:
//! - the version (u32): 1, or 2 for a log with a compacted part;
//! - the log start (see [`LogStart::encode`]);
//! - the Raft index and term of the last entry (u64 each), the end offset (i64), and the hash over all entries (u64);
//! - the number of segments (u32), and for each: base offset i64, base index u64, length u64, hash over all earlier entries u64;
//! - in version 2, the list of compacted files (see `archive_list`);
//! - the producer state (see `producer_bytes`), or nothing if there are no producers. The controller's log has the cluster's
//!   metadata here (see `controller/state/bytes.rs`).
//!
//! Invariant: a manifest lists the segments in the order of the log, and the first one begins where the log starts.

use super::archive_list::ArchiveList;
use super::log_start::LogStart;
use super::meta_state::LogMeta;
use super::promises::Promises;
use crate::disk::FileName;
use crate::ids::{Index, LogId, NUMBER_MAX, Offset, Term};
use bytes::{Buf, BufMut, Bytes, BytesMut};

const VERSION: u32 = 1;
const VERSION_WITH_ARCHIVE: u32 = 2;
/// Marks an archived file that is being copied. A compaction has lower passes.
const COPY: u8 = u8::MAX;
/// Bound for the segments of a snapshot, because its record in the meta log lists them. A follower that needs a snapshot of a
/// longer log stays behind until retention has shortened the log.
pub(crate) const FILES_MAX: usize = crate::limits::SNAPSHOT_FILES_MAX;

/// The beginning of a segment, up to the last committed entry, or a file of the archive (see `archive`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FileRange {
    /// Offset of its first record.
    pub base_offset: Offset,
    /// Index of its first entry.
    pub base_index: Index,
    /// Number of bytes.
    pub length: u64,
    /// Hash over all entries before it.
    pub chain: u64,
    /// Whether it is a file of the archive.
    pub is_archived: bool,
}

impl FileRange {
    /// The file.
    pub(crate) fn file(&self, log_id: LogId) -> FileName {
        let (base_offset, base_index) = (self.base_offset, self.base_index);
        match self.is_archived {
            true => FileName::Archive { log_id, base_offset, made_by: base_index, pass: 0 },
            false => FileName::Segment { log_id, base_offset, base_index },
        }
    }

    /// The file's name during the copy.
    pub(crate) fn copy(&self, log_id: LogId) -> FileName {
        FileRange::copies(log_id, self.base_offset, self.base_index)[usize::from(self.is_archived)]
    }

    /// The names that the copies of a segment and of an archived file with these numbers have.
    pub(crate) fn copies(log_id: LogId, base_offset: Offset, base_index: Index) -> [FileName; 2] {
        let archived = FileName::Archive { log_id, base_offset, made_by: base_index, pass: COPY };
        [FileName::Copy { log_id, base_offset, base_index }, archived]
    }

    pub(crate) fn encode_all(ranges: &[FileRange], out: &mut BytesMut) {
        out.put_u32_le(u32::try_from(ranges.len()).expect("bounded by SNAPSHOT_FILES_MAX"));
        for range in ranges {
            out.put_i64_le(range.base_offset.0);
            out.put_u64_le(range.base_index.0);
            out.put_u64_le(range.length);
            out.put_u64_le(range.chain);
        }
    }

    pub(crate) fn decode_all(input: &mut Bytes, count_max: usize) -> Option<Vec<FileRange>> {
        let count = usize::try_from(input.try_get_u32_le().ok()?).ok()?;
        if count > count_max {
            return None;
        }
        let mut ranges = Vec::new();
        for _ in 0..count {
            ranges.push(FileRange {
                base_offset: Offset(input.try_get_i64_le().ok()?),
                base_index: Index(input.try_get_u64_le().ok()?),
                length: input.try_get_u64_le().ok()?,
                chain: input.try_get_u64_le().ok()?,
                is_archived: false,
            });
        }
        Some(ranges)
    }
}

/// A snapshot of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Manifest {
    /// The log start.
    pub start: LogStart,
    /// The last entry. Committed.
    pub last: Index,
    /// The term of that entry.
    pub term: Term,
    /// Offset after it.
    pub end: Offset,
    /// Hash over all entries up to it.
    pub chain: u64,
    /// All segments.
    pub files: Vec<FileRange>,
    /// The archive before them.
    pub archive: ArchiveList,
    /// Producer state as of the last entry. Empty if there are no producers.
    pub producers: Bytes,
}

impl Manifest {
    /// All files, in the order of the log.
    pub(crate) fn all_files(&self) -> impl Iterator<Item = &FileRange> {
        self.archive.files.iter().chain(&self.files)
    }

    /// The meta log's view of a replica that has this log, all of it committed and durable.
    pub(crate) fn to_meta(&self) -> LogMeta {
        LogMeta {
            label: "a copy".to_owned(),
            members: super::Members::first(&[]),
            term: self.term,
            vote: None,
            durable: self.last,
            commit: self.last,
            start: self.start,
            archive: self.archive.clone(),
            producers: None,
            install: None,
            truncations: Vec::new(),
            promises: Promises::Known,
            born_with: Vec::new(),
        }
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut out = BytesMut::new();
        out.put_u32_le(if self.archive.is_empty() { VERSION } else { VERSION_WITH_ARCHIVE });
        self.start.encode(&mut out);
        out.put_u64_le(self.last.0);
        out.put_u64_le(self.term.0);
        out.put_i64_le(self.end.0);
        out.put_u64_le(self.chain);
        FileRange::encode_all(&self.files, &mut out);
        if !self.archive.is_empty() {
            self.archive.encode(&mut out);
        }
        out.put_slice(&self.producers);
        out.freeze()
    }

    /// Decodes a manifest from another broker. `None` if anything in it is impossible.
    pub(crate) fn decode(mut bytes: Bytes) -> Option<Manifest> {
        let input = &mut bytes;
        let version = input.try_get_u32_le().ok()?;
        if ![VERSION, VERSION_WITH_ARCHIVE].contains(&version) {
            return None;
        }
        let start = LogStart::decode(input)?;
        let last = Index(input.try_get_u64_le().ok()?);
        let term = Term(input.try_get_u64_le().ok()?);
        let end = Offset(input.try_get_i64_le().ok()?);
        let chain = input.try_get_u64_le().ok()?;
        let files = FileRange::decode_all(input, FILES_MAX)?;
        let archive = if version == VERSION { ArchiveList::default() } else { ArchiveList::decode(input)? };
        let first = files.first()?;
        let is_first = (first.base_offset, first.base_index, first.chain) == (start.base_offset, start.index, start.chain);
        let is_ordered = files.windows(2).all(|pair| pair[0].base_index < pair[1].base_index);
        let is_whole = files.iter().all(|range| (1..=NUMBER_MAX).contains(&range.length) && range.base_index <= last);
        let is_possible = last.0 <= NUMBER_MAX && u64::try_from(end.0).is_ok_and(|end| end <= NUMBER_MAX);
        let is_log = archive.fits(&start)
            && files.len() + archive.files.len() <= FILES_MAX
            && is_first
            && is_ordered
            && is_whole
            && is_possible
            && start.offset <= end
            && (start.term..=Term::MAX).contains(&term);
        is_log.then_some(Manifest { start, last, term, end, chain, files, archive, producers: bytes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::SNAPSHOT_FILES_MAX;

    fn manifest() -> Manifest {
        let start = LogStart { offset: Offset(7), index: Index(5), base_offset: Offset(6), term: Term(2), chain: 9 };
        let range = |base_offset, base_index, chain| FileRange {
            base_offset: Offset(base_offset),
            base_index: Index(base_index),
            length: 100,
            chain,
            is_archived: false,
        };
        Manifest {
            start,
            last: Index(12),
            term: Term(3),
            end: Offset(20),
            chain: 11,
            files: vec![range(6, 5, 9), range(10, 8, 10)],
            archive: ArchiveList::default(),
            producers: Bytes::from_static(b"table"),
        }
    }

    #[test]
    fn a_manifest_survives_encoding_and_a_short_one_is_refused() {
        let (manifest, bytes) = (manifest(), manifest().encode());
        let ranges_end = bytes.len() - manifest.producers.len();
        crate::golden::check("manifest", &manifest.encode(), |bytes| Manifest::decode(bytes).is_some());
        assert_eq!(Manifest::decode(bytes.clone()), Some(manifest));
        for length in 0..ranges_end {
            assert_eq!(Manifest::decode(bytes.slice(..length)), None, "cut to {length}");
        }
    }

    #[test]
    fn a_manifest_with_an_archive_has_another_version() {
        let file = FileRange { base_offset: Offset(1), base_index: Index(5), length: 70, chain: 3, is_archived: true };
        let archive = ArchiveList { files: vec![file], epochs: vec![(Term(2), Index(2), Offset(0))], progress: None };
        let mut manifest = Manifest { archive, ..manifest() };
        assert_eq!(Manifest::decode(manifest.encode()), None, "the log start is not in the archive");
        manifest.start.offset = Offset(1);
        crate::golden::check("manifest", &manifest.encode(), |bytes| Manifest::decode(bytes).is_some());
        assert_eq!(Manifest::decode(manifest.encode()), Some(manifest.clone()));
        assert_eq!((manifest.encode()[0], manifest.all_files().count()), (2, 3));
        manifest.archive = ArchiveList::default();
        assert_eq!(Manifest::decode(manifest.encode()), None, "the log start is nowhere");
    }

    #[test]
    fn a_manifest_that_describes_no_log_is_refused() {
        let is_refused = |change: fn(&mut Manifest)| {
            let mut bad = manifest();
            change(&mut bad);
            Manifest::decode(bad.encode()).is_none()
        };
        assert!(is_refused(|m| m.files.clear()));
        assert!(is_refused(|m| m.files.swap(0, 1)));
        assert!(is_refused(|m| m.files[0].chain = 1));
        assert!(is_refused(|m| m.files[1].length = 0));
        assert!(is_refused(|m| m.files[1].base_index = Index(13)));
        assert!(is_refused(|m| m.files[1].length = u64::MAX));
        assert!(is_refused(|m| m.last = Index(u64::MAX)));
        assert!(is_refused(|m| m.end = Offset(i64::MAX)));
        assert!(is_refused(|m| m.end = Offset(6)));
        assert!(is_refused(|m| m.term = Term(1)));
        assert!(is_refused(|m| m.term = Term(Term::MAX.0 + 1)));
        assert!(!is_refused(|_| ()));
    }

    #[test]
    fn a_manifest_with_too_many_segments_is_refused() {
        let with = |count: usize| {
            let first = manifest().files[0];
            let files = (0..count as u64).map(|number| FileRange { base_index: Index(5 + number), ..first });
            Manifest { files: files.collect(), last: Index(5 + count as u64), ..manifest() }
        };
        assert!(Manifest::decode(with(SNAPSHOT_FILES_MAX).encode()).is_some());
        assert!(Manifest::decode(with(SNAPSHOT_FILES_MAX + 1).encode()).is_none());
    }
}
