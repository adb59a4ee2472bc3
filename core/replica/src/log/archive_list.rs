//! Lists the files and leader epochs of a log's compacted part (the *archive*). The broker stores this list on disk, and sends it
//! to followers that copy the log.
//!
//! The encoded list is little-endian. It has its length (u32), and then its parts. A part has a tag u16, a length u32 and its
//! bytes.
//! - Tag 1: the files, as in the description of a snapshot (`manifest.rs`).
//! - Tag 2: leader epochs, each with the term u64, its first index u64 and the offset i64 of the next record.
//! - Tag 3 is reserved for the partition's replica set. This release does not write it, and refuses it like an unknown tag.
//! - Tag 4, from level 3 on: the [`Progress`], with the entry u64, a u8 that is 1 if it is complete, and the horizon i64.
//!
//! Invariant: the list of compacted files is empty if the log start offset lies in the uncompacted (*live*) part of the log.

use super::log_start::LogStart;
use super::manifest::{FILES_MAX, FileRange};
use crate::ids::{Index, NUMBER_MAX, Offset, Term};
use crate::limits::ARCHIVED_EPOCHS_MAX;
use bytes::{Buf, BufMut, Bytes, BytesMut};

const FILES: u16 = 1;
const EPOCHS: u16 = 2;
const PROGRESS: u16 = 4;

/// The state of the last compaction, if it works in pieces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Progress {
    /// Its Compact entry.
    pub entry: Index,
    /// Whether the archive has its last piece.
    pub is_complete: bool,
    /// When the delete horizons in its files call for the next compaction, in milliseconds. `i64::MAX` for never.
    pub horizon_ms: i64,
}

/// Archived files and leader epochs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ArchiveList {
    pub files: Vec<FileRange>,
    /// Terms that began before the live part, each with its first index and the offset of the next record.
    pub epochs: Vec<(Term, Index, Offset)>,
    pub progress: Option<Progress>,
}

impl ArchiveList {
    pub(crate) fn is_empty(&self) -> bool {
        self.files.is_empty() && self.epochs.is_empty()
    }

    /// How many files of an archive, from the first, have only records before `start`. `live` is the first offset of the live
    /// part.
    pub(crate) fn gone(bases: &[Offset], start: Offset, live: Offset) -> usize {
        bases.iter().skip(1).chain([&live]).take(bases.len()).take_while(|next| **next <= start).count()
    }

    /// Whether this can be the archive of a log that starts there.
    pub(crate) fn fits(&self, start: &LogStart) -> bool {
        if self.is_empty() {
            return start.base_offset <= start.offset;
        }
        let are_whole = self.files.iter().all(|file| {
            (1..=NUMBER_MAX).contains(&file.length) && file.base_offset.0 >= 0 && file.base_offset < start.base_offset
        });
        let ascend = self.files.windows(2).all(|pair| pair[0].base_offset < pair[1].base_offset);
        let epochs = &self.epochs;
        let epochs_ascend =
            epochs.windows(2).all(|pair| pair[0].0 < pair[1].0 && pair[0].1 < pair[1].1 && pair[0].2 <= pair[1].2);
        let is_first =
            epochs.first().is_some_and(|(term, index, offset)| *term > Term::BIRTH && *index > Index::BIRTH && offset.0 >= 0);
        let is_last = epochs
            .last()
            .is_some_and(|(term, index, offset)| *term == start.term && *index < start.index && *offset <= start.base_offset);
        are_whole && ascend && epochs_ascend && is_first && is_last && start.offset < start.base_offset
    }

    pub(crate) fn encode(&self, out: &mut BytesMut) {
        let mut parts = BytesMut::new();
        let mut files = BytesMut::new();
        FileRange::encode_all(&self.files, &mut files);
        put_part(&mut parts, FILES, &files);
        let mut epochs = BytesMut::new();
        for (term, index, offset) in &self.epochs {
            epochs.put_u64_le(term.0);
            epochs.put_u64_le(index.0);
            epochs.put_i64_le(offset.0);
        }
        put_part(&mut parts, EPOCHS, &epochs);
        if let Some(Progress { entry, is_complete, horizon_ms }) = self.progress {
            put_part(
                &mut parts,
                PROGRESS,
                &[&entry.0.to_le_bytes()[..], &[u8::from(is_complete)], &horizon_ms.to_le_bytes()].concat(),
            );
        }
        out.put_u32_le(length(&parts));
        out.put_slice(&parts);
    }

    pub(crate) fn decode(input: &mut Bytes) -> Option<ArchiveList> {
        let mut parts = take(input)?;
        let mut list = ArchiveList::default();
        while !parts.is_empty() {
            let tag = parts.try_get_u16_le().ok()?;
            let mut part = take(&mut parts)?;
            match tag {
                FILES => {
                    let mut files = FileRange::decode_all(&mut part, FILES_MAX)?;
                    files.iter_mut().for_each(|file| file.is_archived = true);
                    list.files = files;
                }
                EPOCHS => {
                    while !part.is_empty() && list.epochs.len() < ARCHIVED_EPOCHS_MAX {
                        let (term, index) = (Term(part.try_get_u64_le().ok()?), Index(part.try_get_u64_le().ok()?));
                        list.epochs.push((term, index, Offset(part.try_get_i64_le().ok()?)));
                    }
                }
                PROGRESS => {
                    let (entry, is_complete) = (Index(part.try_get_u64_le().ok()?), part.try_get_u8().ok()? == 1);
                    list.progress = Some(Progress { entry, is_complete, horizon_ms: part.try_get_i64_le().ok()? });
                }
                _ => return None,
            }
            if !part.is_empty() {
                return None;
            }
        }
        Some(list)
    }
}

fn put_part(out: &mut BytesMut, tag: u16, bytes: &[u8]) {
    out.put_u16_le(tag);
    out.put_u32_le(length(bytes));
    out.put_slice(bytes);
}

fn length(bytes: &[u8]) -> u32 {
    u32::try_from(bytes.len()).expect("files and epochs are bounded")
}

fn take(input: &mut Bytes) -> Option<Bytes> {
    let length = usize::try_from(input.try_get_u32_le().ok()?).ok()?;
    (length <= input.len()).then(|| input.split_to(length))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list() -> ArchiveList {
        let file = |base_offset| FileRange {
            base_offset: Offset(base_offset),
            base_index: Index(40),
            length: 100,
            chain: 9,
            is_archived: true,
        };
        let epochs = vec![(Term(2), Index(2), Offset(0)), (Term(5), Index(30), Offset(25))];
        let progress = Some(Progress { entry: Index(40), is_complete: true, horizon_ms: 77 });
        ArchiveList { files: vec![file(3), file(20)], epochs, progress }
    }

    const START: LogStart = LogStart { offset: Offset(0), index: Index(40), base_offset: Offset(35), term: Term(5), chain: 1 };

    #[test]
    fn a_list_survives_encoding_and_another_tag_is_refused() {
        let mut bytes = BytesMut::new();
        list().encode(&mut bytes);
        let bytes = bytes.freeze();
        assert_eq!(ArchiveList::decode(&mut bytes.clone()), Some(list()));
        for length in 0..bytes.len() {
            assert_eq!(ArchiveList::decode(&mut bytes.slice(..length)), None, "cut to {length}");
        }
        let mut members = BytesMut::from(&bytes[..]);
        members[4] = 3;
        assert_eq!(ArchiveList::decode(&mut members.freeze()), None);
    }

    #[test]
    fn a_list_that_belongs_to_no_log_start_is_noticed() {
        assert!(list().fits(&START));
        assert!(!ArchiveList::default().fits(&START) && ArchiveList::default().fits(&LogStart { offset: Offset(35), ..START }));
        let is_refused = |change: fn(&mut ArchiveList)| {
            let mut bad = list();
            change(&mut bad);
            !bad.fits(&START)
        };
        assert!(is_refused(|list| list.files.swap(0, 1)));
        assert!(is_refused(|list| list.files[1].base_offset = Offset(35)));
        assert!(is_refused(|list| list.files[0].length = 0));
        assert!(is_refused(|list| list.epochs.clear()));
        assert!(is_refused(|list| list.epochs.truncate(1)));
        assert!(is_refused(|list| list.epochs[1].1 = Index(40)));
    }

    #[test]
    fn a_list_with_too_many_epochs_is_refused() {
        let is_read = |count: usize| {
            let epochs = (0..count as u64).map(|n| (Term(2 + n), Index(2 + n), Offset(0))).collect();
            let mut bytes = BytesMut::new();
            ArchiveList { epochs, ..list() }.encode(&mut bytes);
            ArchiveList::decode(&mut bytes.freeze()).is_some()
        };
        assert!(is_read(ARCHIVED_EPOCHS_MAX) && !is_read(ARCHIVED_EPOCHS_MAX + 1));
    }

    #[test]
    fn files_before_the_log_start_are_gone() {
        let bases = [Offset(3), Offset(20), Offset(28)];
        for (start, gone) in [(0, 0), (19, 0), (20, 1), (34, 2), (35, 3), (90, 3)] {
            assert_eq!(ArchiveList::gone(&bases, Offset(start), Offset(35)), gone, "{start}");
        }
        assert_eq!(ArchiveList::gone(&[], Offset(90), Offset(35)), 0);
    }
}
