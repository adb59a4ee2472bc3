//! Parses the logs of one broker from its simulated disk, so that the checks need not trust the broker.
//!
//! The simulator keeps its own copy of the batch headers of each log (the *mirror*). A segment is a sequence of plain Kafka v2
//! batches. Batch k of a segment has the Raft index `base_index + k`, and its Raft term is its leader epoch plus 2. When a batch
//! reaches the page cache, the simulator parses these fields of its header:
//!
//! ```text
//! 0             8        12        16    17    21     23              27 ..
//! base offset   length   epoch     magic crc   attr   last offset delta
//! i64           i32      i32       i8    u32   i16    i32
//! ```
//!
//! This module only parses one broker's files; it checks no rule of Raft. Invariant: the batches of a segment follow each other
//! without gaps from position 0.

use super::sequences::Produced;
use crate::batch::crc32c;
use ottla_core::disk::FileName;
use ottla_core::ids::{Index, LogId, Offset, Term};
use ottla_core::sorted::{SortedMap, SortedSet};

/// One entry on the disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct EntrySeen {
    /// Leader epoch plus 2.
    pub(crate) term: Term,
    /// CRC-32C of the batch. It covers everything except offset, length and epoch.
    pub(crate) crc: u32,
    /// Offset of the first record.
    pub(crate) base_offset: Offset,
    /// Offset after the last record; equal to `base_offset` for raft's own entries.
    pub(crate) offset_end: Offset,
    /// Greatest timestamp of its records, -1 for none.
    pub(crate) timestamp: i64,
    /// Its producer and sequence, if it has a producer id.
    pub(crate) produced: Option<Produced>,
    /// Where the batch ends in its file.
    pub(crate) end: u64,
}

#[derive(Debug)]
struct SegmentSeen {
    file: FileName,
    entries: Vec<EntrySeen>,
    parsed: u64,
    durable: u64,
}

/// One log of one broker: segments by their base index.
#[derive(Debug, Default)]
pub(crate) struct LogMirror {
    segments: SortedMap<u64, SegmentSeen>,
    /// Copies of another broker's segments, by base index. They are not part of the log yet.
    copies: SortedMap<u64, SegmentSeen>,
    /// Installed copies that still have the names of copies. Until their renames, files with the names of segments belong to the
    /// old log.
    unnamed: SortedSet<u64>,
    /// Index of the first kept entry. The broker deleted the entries before it, which count as present.
    start: Index,
    /// First offset of the first kept segment.
    start_offset: Offset,
}

impl LogMirror {
    /// Number of segments.
    pub(crate) fn segments(&self) -> usize {
        self.segments.len()
    }

    /// First and last entry of the last segment; `None` if it has none.
    pub(crate) fn last_segment(&self) -> Option<(Index, Index)> {
        let (base, segment) = self.segments.last_key_value()?;
        let last = (base + count(segment.entries.len())).checked_sub(1)?;
        (last >= *base).then_some((Index(*base), Index(last)))
    }

    /// The file of an entry, and the positions of its first byte and its end.
    pub(crate) fn place(&self, index: Index) -> Option<(FileName, u64, u64)> {
        let (base, segment) = self.segments.range(..=index.0).next_back()?;
        let number = usize::try_from(index.0 - base).ok()?;
        let entry = segment.entries.get(number)?;
        let begin = number.checked_sub(1).map_or(0, |before| segment.entries[before].end);
        Some((segment.file, begin, entry.end))
    }

    /// The entry at `index`, if it is there, and whether it is durable.
    pub(crate) fn entry(&self, index: Index) -> Option<(EntrySeen, bool)> {
        let (base, segment) = self.segments.range(..=index.0).next_back()?;
        let entry = segment.entries.get(usize::try_from(index.0 - base).ok()?)?;
        Some((*entry, segment.durable >= entry.end))
    }

    /// Whether the broker deleted an entry at the start of the log.
    pub(crate) fn is_gone(&self, index: Index) -> bool {
        index < self.start
    }

    /// Whether the broker deleted a record at the start of the log, with its whole segment.
    pub(crate) fn is_offset_gone(&self, offset: Offset) -> bool {
        // A log that was emptied gets its first segment later than its start.
        let first = self.segments.get(&self.start.0).map(|segment| segment.file);
        offset < self.start_offset || matches!(first, Some(FileName::Segment { base_offset, .. }) if offset < base_offset)
    }

    /// Whether all entries up to `index` are durable, except those that the broker deleted.
    pub(crate) fn is_durable_through(&self, index: Index) -> bool {
        if self.is_gone(index) {
            return true;
        }
        let Some((entry, is_durable)) = self.entry(index) else { return index.0 <= 1 };
        let mut segments = self.segments.range(..=index.0).rev();
        let mut next = segments.next().map(|(base, _)| *base);
        // Appends to different files may overtake each other, so the end of an earlier segment may still be missing.
        let is_whole = |(base, segment): (&u64, &SegmentSeen)| {
            let follows = next.replace(*base);
            follows == Some(base + count(segment.entries.len())) && segment.durable >= segment.parsed
        };
        // The first segments may be missing altogether. The first entry of a log has index 2.
        let has_front = self.segments.first_key_value().is_some_and(|(base, _)| *base <= self.start.0.max(2));
        is_durable && entry.end > 0 && has_front && segments.all(is_whole)
    }

    /// Term of the last durable entry, or the first term of a log if there is none.
    pub(crate) fn last_durable_term(&self) -> Term {
        let durable = |s: &SegmentSeen| s.entries.iter().rev().find(|e| e.end <= s.durable).map(|e| e.term);
        self.segments.values().rev().find_map(durable).unwrap_or(Term::BIRTH)
    }

    /// The entry with `offset`, its index, and whether it is durable.
    pub(crate) fn entry_of_offset(&self, offset: Offset) -> Option<(Index, EntrySeen, bool)> {
        for (base, segment) in self.segments.iter().rev() {
            for (n, entry) in segment.entries.iter().enumerate().rev() {
                if entry.base_offset <= offset && offset < entry.offset_end {
                    return Some((Index(base + count(n)), *entry, segment.durable >= entry.end));
                }
                if entry.offset_end <= offset {
                    return None;
                }
            }
        }
        None
    }
}

/// A change of a log by an append or a truncation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LogChange {
    /// Entries `first..=last` are readable.
    Added {
        /// First.
        first: Index,
        /// Last.
        last: Index,
    },
    /// The broker truncated entry `index`.
    Gone {
        /// Which.
        index: Index,
        /// The entry.
        entry: EntrySeen,
    },
}

/// All logs of one broker.
#[derive(Debug, Default)]
pub(crate) struct NodeMirror {
    logs: SortedMap<LogId, LogMirror>,
}

impl NodeMirror {
    /// One log.
    pub(crate) fn log(&self, log_id: LogId) -> Option<&LogMirror> {
        self.logs.get(&log_id)
    }

    /// Logs with a folder or a file.
    pub(crate) fn logs(&self) -> impl Iterator<Item = LogId> + '_ {
        self.logs.keys().copied()
    }

    /// The broker created the folder of a log.
    pub(crate) fn make(&mut self, log_id: LogId) {
        self.logs.entry(log_id).or_default();
    }

    /// The meta log durably records a new start of a log. Entries before it no longer count, even if a crash left them there.
    /// Returns the number of deleted segments.
    pub(crate) fn started(&mut self, log_id: LogId, start: Index) -> u64 {
        let Some(mirror) = self.logs.get_mut(&log_id) else { return 0 };
        mirror.start = mirror.start.max(start);
        let gone = count(mirror.segments.range(..mirror.start.0).count());
        mirror.segments.retain(|base, _| *base >= mirror.start.0);
        if let Some(FileName::Segment { base_offset, .. }) = mirror.segments.values().next().map(|segment| segment.file) {
            mirror.start_offset = mirror.start_offset.max(base_offset);
        }
        gone
    }

    /// The meta log durably records that the copies with these base indexes are the log. The old segments no longer count.
    /// Returns the entries of each new segment.
    pub(crate) fn installed(&mut self, log_id: LogId, bases: &[u64]) -> Vec<(Index, Index)> {
        let Some(mirror) = self.logs.get_mut(&log_id) else { return Vec::new() };
        let mut copies = std::mem::take(&mut mirror.copies);
        copies.retain(|base, _| bases.contains(base));
        mirror.segments = copies;
        mirror.start = bases.first().map_or(mirror.start, |first| mirror.start.min(Index(*first)));
        // A replica without a log learns its first offset here.
        if let Some(FileName::Segment { base_offset, .. } | FileName::Copy { base_offset, .. }) =
            mirror.segments.values().next().map(|segment| segment.file)
        {
            mirror.start_offset = mirror.start_offset.max(base_offset);
        }
        mirror.unnamed = mirror.segments.keys().copied().collect();
        let last = |(base, segment): (&u64, &SegmentSeen)| {
            (Index(*base), Index((base + count(segment.entries.len())).saturating_sub(1)))
        };
        mirror.segments.iter().map(last).collect()
    }

    /// A copy got its name as a segment.
    pub(crate) fn renamed(&mut self, from: FileName) {
        if let FileName::Copy { log_id, base_index, .. } = from
            && let Some(mirror) = self.logs.get_mut(&log_id)
        {
            mirror.unnamed.remove(&base_index.0);
        }
    }

    /// Installed copies that a start found. [`NodeMirror::found`] got them with their future names.
    pub(crate) fn found_unnamed(&mut self, copies: &[FileName]) {
        for file in copies {
            if let FileName::Segment { log_id, base_index, .. } = file {
                self.logs.entry(*log_id).or_default().unnamed.insert(base_index.0);
            }
        }
    }

    /// The segments or copies to which the file belongs, with its base index. `None` if the file does not count.
    fn files_of(&mut self, file: FileName) -> Option<(LogId, u64, &mut SortedMap<u64, SegmentSeen>)> {
        match file {
            FileName::Segment { log_id, base_index, .. } => {
                let mirror = self.logs.get_mut(&log_id)?;
                mirror.unnamed.is_empty().then_some((log_id, base_index.0, &mut mirror.segments))
            }
            FileName::Copy { log_id, base_index, .. } => Some((log_id, base_index.0, &mut self.logs.get_mut(&log_id)?.copies)),
            FileName::Meta(_) | FileName::Archive { .. } | FileName::Producers { .. } | FileName::Index { .. } => None,
        }
    }

    /// The broker deleted the folder of a log.
    pub(crate) fn forget(&mut self, log_id: LogId) {
        self.logs.remove(&log_id);
    }

    /// Forgets everything, before a new scan of the disk.
    pub(crate) fn clear(&mut self) {
        self.logs.clear();
    }

    /// A start found this file. Only the batches before the first wrong CRC count, because a crash may have left holes. The CRC
    /// does not cover base offset and epoch, but a torn sector there shows as a batch out of place.
    pub(crate) fn found(&mut self, file: FileName, data: &[u8]) {
        let FileName::Segment { base_offset, .. } = file else { return };
        let (mut valid, mut expected, mut term) = (0, base_offset, Term(0));
        while let Some(entry) = parse(data, valid) {
            let from = usize::try_from(valid).expect("parsed");
            let end = usize::try_from(entry.end).expect("parsed");
            if crc32c(&data[from + 21..end]) != entry.crc || entry.base_offset != expected || entry.term < term {
                break;
            }
            (valid, expected, term) = (entry.end, entry.offset_end, entry.term);
        }
        self.grown(file, &data[..usize::try_from(valid).expect("parsed")]);
    }

    /// A file grew to `data`, its whole readable content.
    pub(crate) fn grown(&mut self, file: FileName, data: &[u8]) -> Option<(LogId, LogChange)> {
        self.logs.entry(file.log_id()?).or_default();
        let (log_id, base, files) = self.files_of(file)?;
        let name = match file {
            FileName::Copy { log_id, base_offset, base_index } => FileName::Segment { log_id, base_offset, base_index },
            FileName::Segment { .. }
            | FileName::Archive { .. }
            | FileName::Meta(_)
            | FileName::Producers { .. }
            | FileName::Index { .. } => file,
        };
        let segment = files.entry(base).or_insert(SegmentSeen { file: name, entries: Vec::new(), parsed: 0, durable: 0 });
        let before = count(segment.entries.len());
        while let Some(entry) = parse(data, segment.parsed) {
            segment.parsed = entry.end;
            segment.entries.push(entry);
        }
        let after = count(segment.entries.len());
        let is_log = matches!(file, FileName::Segment { .. });
        (is_log && after > before)
            .then_some((log_id, LogChange::Added { first: Index(base + before), last: Index(base + after - 1) }))
    }

    /// A file is durable up to `end`. Returns the entries that became durable.
    pub(crate) fn synced(&mut self, file: FileName, end: u64) -> Option<(LogId, Index, Index)> {
        let (log_id, base, files) = self.files_of(file)?;
        let is_log = matches!(file, FileName::Segment { .. });
        // The journal may still sync a segment that a snapshot has replaced, and a new segment may have the same base index.
        let segment = files.get_mut(&base).filter(|segment| !is_log || segment.file == file)?;
        let before = segment.entries.partition_point(|e| e.end <= segment.durable);
        segment.durable = end;
        let after = segment.entries.partition_point(|e| e.end <= end);
        (is_log && after > before).then(|| (log_id, Index(base + count(before)), Index(base + count(after) - 1)))
    }

    /// A broker truncated a file to `end`, or deleted it (`end` 0 and `is_removed`). Returns the lost entries.
    pub(crate) fn cut(&mut self, file: FileName, end: u64, is_removed: bool) -> Vec<(LogId, LogChange)> {
        let Some((log_id, base, files)) = self.files_of(file) else { return Vec::new() };
        if let FileName::Copy { .. } = file {
            // A broker deletes a copy as a whole.
            files.remove(&base);
            return Vec::new();
        }
        let Some(segment) = files.get_mut(&base).filter(|segment| segment.file == file) else { return Vec::new() };
        let keep = segment.entries.iter().take_while(|e| e.end <= end).count();
        let gone = segment.entries.split_off(keep);
        segment.parsed = segment.entries.last().map_or(0, |e| e.end);
        segment.durable = segment.durable.min(end);
        if is_removed {
            files.remove(&base);
        }
        gone.into_iter()
            .enumerate()
            .map(|(n, entry)| (log_id, LogChange::Gone { index: Index(base + count(keep + n)), entry }))
            .collect()
    }
}

/// The batch at `position`, if it is complete and valid.
fn parse(data: &[u8], position: u64) -> Option<EntrySeen> {
    let at = usize::try_from(position).ok()?;
    let header = data.get(at..at + 61)?;
    let base_offset = i64::from_be_bytes(header[0..8].try_into().ok()?);
    let length = usize::try_from(i32::from_be_bytes(header[8..12].try_into().ok()?)).ok()?;
    let epoch = i64::from(i32::from_be_bytes(header[12..16].try_into().ok()?));
    if header[16] != 2 || length < 49 || data.len() < at + 12 + length {
        return None;
    }
    let crc = u32::from_be_bytes(header[17..21].try_into().ok()?);
    let delta = i64::from(i32::from_be_bytes(header[23..27].try_into().ok()?));
    Some(EntrySeen {
        term: Term(u64::try_from(epoch + 2).ok()?),
        crc,
        base_offset: Offset(base_offset),
        offset_end: Offset(base_offset + delta + 1),
        timestamp: i64::from_be_bytes(header[35..43].try_into().ok()?),
        produced: Produced::of(header),
        end: position + 12 + count(length),
    })
}

fn count(n: usize) -> u64 {
    u64::try_from(n).expect("a count fits 64 bits")
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A batch that has only a header. The mirror needs no more.
    pub(crate) fn batch(base_offset: i64, epoch: i32, records: i32, crc: u32) -> Vec<u8> {
        let mut b = vec![0_u8; 61];
        b[0..8].copy_from_slice(&base_offset.to_be_bytes());
        b[8..12].copy_from_slice(&49_i32.to_be_bytes());
        b[12..16].copy_from_slice(&epoch.to_be_bytes());
        b[16] = 2;
        b[17..21].copy_from_slice(&crc.to_be_bytes());
        b[23..27].copy_from_slice(&(records - 1).to_be_bytes());
        b[43..51].copy_from_slice(&(-1_i64).to_be_bytes());
        b
    }

    pub(crate) fn segment(log_id: u64, base_index: u64) -> FileName {
        FileName::Segment { log_id: LogId(log_id), base_offset: Offset(0), base_index: Index(base_index) }
    }

    #[test]
    fn entries_have_an_index_and_an_offset_until_they_are_truncated() {
        let mut node = NodeMirror::default();
        let file = segment(3, 2);
        let mut data = batch(0, 0, 0, 7);
        data.extend(batch(0, 0, 3, 8));
        data.extend(batch(3, 1, 2, 9));
        let added = node.grown(file, &data[..150]);
        assert_eq!(added, Some((LogId(3), LogChange::Added { first: Index(2), last: Index(3) })));
        node.grown(file, &data);
        node.synced(file, 122);
        let log = node.log(LogId(3)).expect("made by its first file");
        assert!(log.is_durable_through(Index(3)) && !log.is_durable_through(Index(4)));
        let (index, entry, durable) = log.entry_of_offset(Offset(1)).expect("in the second batch");
        assert_eq!((index, entry.crc, durable), (Index(3), 8, true));
        let (index, entry, durable) = log.entry_of_offset(Offset(4)).expect("in the third batch");
        assert_eq!((index, entry.term, durable), (Index(4), Term(3), false));
        assert!(log.entry_of_offset(Offset(5)).is_none());
        let gone = node.cut(file, 122, false);
        assert!(matches!(gone.as_slice(), [(_, LogChange::Gone { index: Index(4), .. })]));
        assert!(node.log(LogId(3)).is_some_and(|log| log.entry(Index(4)).is_none()));
    }

    #[test]
    fn a_log_with_a_gap_is_durable_only_up_to_the_gap() {
        let mut node = NodeMirror::default();
        node.grown(segment(3, 2), &batch(0, 0, 0, 7));
        node.synced(segment(3, 2), 61);
        node.grown(segment(3, 4), &batch(3, 0, 0, 9));
        node.synced(segment(3, 4), 61);
        let holds = |node: &NodeMirror, index| node.log(LogId(3)).is_some_and(|log| log.is_durable_through(Index(index)));
        assert!(holds(&node, 2) && !holds(&node, 4), "the end of the first segment is still on its way");
        let data = [batch(0, 0, 0, 7), batch(0, 0, 3, 8)].concat();
        node.grown(segment(3, 2), &data);
        node.synced(segment(3, 2), 122);
        assert!(holds(&node, 4));
    }

    #[test]
    fn copies_are_the_log_when_the_meta_log_says_so() {
        let mut node = NodeMirror::default();
        let old = segment(3, 2);
        let copy = FileName::Copy { log_id: LogId(3), base_offset: Offset(0), base_index: Index(2) };
        let (before, after) = (batch(0, 0, 3, 8), [batch(0, 0, 3, 8), batch(3, 1, 2, 9)].concat());
        node.grown(old, &before);
        assert_eq!(node.grown(copy, &after), None, "no part of the log yet");
        assert_eq!(node.synced(copy, 61), None);
        assert_eq!(node.installed(LogId(3), &[2]), [(Index(2), Index(3))]);
        let holds = |node: &NodeMirror, index| node.log(LogId(3)).is_some_and(|log| log.is_durable_through(Index(index)));
        assert!(holds(&node, 2) && !holds(&node, 3), "as far as the copy is durable");
        // Late operations of the old log do not change the new one.
        assert_eq!((node.synced(old, 122), node.cut(old, 0, true)), (None, Vec::new()));
        assert!(holds(&node, 2) && !holds(&node, 3));
        node.renamed(copy);
        assert_eq!(node.synced(old, 122), Some((LogId(3), Index(3), Index(3))));
        assert!(holds(&node, 3));
    }

    #[test]
    fn a_snapshot_may_begin_before_the_old_start() {
        let mut node = NodeMirror::default();
        let copy = FileName::Copy { log_id: LogId(3), base_offset: Offset(0), base_index: Index(4) };
        node.grown(copy, &[batch(0, 0, 3, 8), batch(3, 0, 2, 9)].concat());
        node.synced(copy, 122);
        node.started(LogId(3), Index(5));
        node.installed(LogId(3), &[4]);
        assert_eq!(node.started(LogId(3), Index(4)), 0);
        assert!(node.log(LogId(3)).is_some_and(|log| log.is_durable_through(Index(5))));
    }

    #[test]
    fn the_sync_of_a_replaced_segment_does_not_count_for_a_new_one() {
        let mut node = NodeMirror::default();
        let copy = FileName::Copy { log_id: LogId(3), base_offset: Offset(5), base_index: Index(2) };
        node.grown(copy, &[batch(5, 0, 3, 8), batch(8, 0, 2, 9)].concat());
        node.synced(copy, 61);
        node.installed(LogId(3), &[2]);
        node.renamed(copy);
        for end in [0, 122] {
            assert_eq!(node.synced(segment(3, 2), end), None);
            let log = node.log(LogId(3)).expect("made by its first file");
            assert!(log.is_durable_through(Index(2)) && !log.is_durable_through(Index(3)), "after a sync up to {end}");
        }
    }
}
