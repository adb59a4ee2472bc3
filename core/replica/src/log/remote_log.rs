//! [`RemoteLog`]: the list of a partition's segments in tiered storage, and the entries of the partition's log that change it.
//!
//! The list follows from committed entries alone, so all replicas agree on it. It lies beside the producer state, and so outlives
//! those entries and travels in snapshots. It knows no store. Invariant: the segments ascend, do not overlap, and end after `start`.
//!
//! ```text
//! segment  base offset i64, end offset i64, term of the upload u64, nonce u64, bytes of its batches u64, greatest timestamp i64,
//!          first and last leader epoch i32, length of its index u32, checksum of its index u64
//! entry    'R', version u8 = 1, and then   0, index of the metadata u64, segment    Add
//!                                          1, offset i64                            Start
//!                                          2, offset i64                            Clear
//!                                          3, offset i64                            Forget, from level 6 on
//!                                          4, first and end offset i64              GiveUp, from level 6 on
//! list     version u8 = 1, last applied entry u64, index of the metadata u64, start i64, segments up to the end
//!          version u8 = 2 after a GiveUp: before the segments, the number of ranges u32, and first and end offset i64 of each
//! ```
//!
//! All numbers are little-endian. An entry is the payload of a private batch of the kind *command*.

use crate::ids::{Index, LeaderEpoch, Offset, Term};
use crate::limits::{REMOTE_FLAWS_MAX, REMOTE_SEGMENTS_MAX};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use core::ops::Range;

/// Marks an entry, and the list among the sections of the producer state.
pub(super) const TAG: u8 = b'R';
const VERSION: u8 = 1;
const VERSION_WITH_LOSS: u8 = 2;

/// Identifies one attempt to upload a segment. No two attempts share an object.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[doc(hidden)]
pub struct SegmentId {
    pub base: Offset,
    /// The term of the leader that uploads.
    pub term: Term,
    pub nonce: u64,
}

/// A range of offsets in the store.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub struct RemoteSegment {
    pub id: SegmentId,
    pub end: Offset,
    pub bytes: u64,
    /// -1 for none.
    pub max_timestamp: i64,
    pub epoch_first: LeaderEpoch,
    pub epoch_last: LeaderEpoch,
    pub index_length: u32,
    pub index_checksum: u64,
}

/// A change of the list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub enum RemoteCommand {
    /// The store has all objects of a segment. The leader knew the cluster's metadata up to this index.
    Add(RemoteSegment, Index),
    /// The records before this offset are deleted.
    Start(Offset),
    /// The topic has left tiered storage. The local log begins at this offset.
    Clear(Offset),
    /// The segments from this offset on are to be uploaded again. The local log still has their records.
    Forget(Offset),
    /// The operator has given up the remote records from the first offset to before the second.
    GiveUp(Offset, Offset),
}

/// The remote segments of one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RemoteLog {
    /// The last entry that the list includes.
    #[doc(hidden)]
    pub applied: Index,
    /// The newest metadata under which a leader has uploaded. Older settings must not clear the list.
    #[doc(hidden)]
    pub metadata: Index,
    /// Retention or a client has deleted the records before it.
    #[doc(hidden)]
    pub start: Offset,
    #[doc(hidden)]
    pub segments: Vec<RemoteSegment>,
    /// The offsets whose objects the operator has given up, ascending and apart.
    pub(crate) given_up: Vec<Range<Offset>>,
}

impl RemoteLog {
    pub(crate) const EMPTY: &RemoteLog =
        &RemoteLog { applied: Index(0), metadata: Index(0), start: Offset(0), segments: Vec::new(), given_up: Vec::new() };

    /// The first offset that consumers can read from the store. `None` without segments.
    #[must_use]
    pub fn first_offset(&self) -> Option<Offset> {
        self.segments.first().map(|first| first.id.base.max(self.start))
    }

    /// The records before this offset are in the store, or deleted.
    #[must_use]
    pub fn end(&self) -> Offset {
        self.segments.last().map_or(self.start, |last| last.end)
    }

    /// Size of all remote batches.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.segments.iter().fold(0, |sum, segment| segment.bytes.saturating_add(sum))
    }

    /// Whether the partition has ever used tiered storage.
    #[doc(hidden)]
    pub fn has_history(&self) -> bool {
        self.applied > Index(0)
    }

    #[doc(hidden)]
    pub fn is_full(&self) -> bool {
        self.segments.len() >= REMOTE_SEGMENTS_MAX
    }

    #[doc(hidden)]
    pub fn has(&self, id: SegmentId) -> bool {
        self.after(id.base).first().is_some_and(|segment| segment.id == id)
    }

    #[doc(hidden)]
    pub fn covers(&self, offset: Offset) -> bool {
        self.after(offset).first().is_some_and(|segment| segment.id.base <= offset)
    }

    /// The range that the operator has given up with this offset.
    #[doc(hidden)]
    pub fn given_up_at(&self, offset: Offset) -> Option<&Range<Offset>> {
        self.given_up.get(self.given_up.partition_point(|lost| lost.end <= offset)).filter(|lost| lost.start <= offset)
    }

    /// Whether the operator has given up all of these offsets that are not deleted.
    #[doc(hidden)]
    pub fn is_given_up(&self, offsets: &Range<Offset>) -> bool {
        self.given_up_at(offsets.start.max(self.start)).is_some_and(|lost| offsets.end <= lost.end)
    }

    /// The first offset after `offset` at which such a range begins, or else the end of the list.
    #[doc(hidden)]
    pub fn next_given_up(&self, offset: Offset) -> Offset {
        self.given_up.iter().map(|lost| lost.start).find(|first| *first > offset).unwrap_or(self.end())
    }

    #[doc(hidden)]
    pub fn may_give_up(&self) -> bool {
        self.given_up.len() < REMOTE_FLAWS_MAX
    }

    /// The segments that end after `offset`.
    #[doc(hidden)]
    pub fn after(&self, offset: Offset) -> &[RemoteSegment] {
        &self.segments[self.segments.partition_point(|segment| segment.end <= offset)..]
    }

    /// The segments that end after `offset`, up to the first gap. The list has a gap only if damage has destroyed one of its entries.
    pub(crate) fn until_gap(&self, offset: Offset) -> impl Iterator<Item = &RemoteSegment> {
        let mut next = self.first_offset().map_or(offset, |first| first.max(offset));
        self.after(offset).iter().take_while(move |segment| segment.id.base <= core::mem::replace(&mut next, segment.end))
    }

    /// The first offset from `offset` on that lies in a gap, or else the end of the list.
    #[doc(hidden)]
    pub fn gap_or_end(&self, offset: Offset) -> Offset {
        let unlisted = if self.after(offset).is_empty() { self.end() } else { offset };
        self.until_gap(offset).last().map_or(unlisted, |last| last.end)
    }

    /// Applies a committed entry. After a restart or a snapshot, earlier entries come again, and change nothing.
    pub(crate) fn apply(&mut self, index: Index, command: RemoteCommand) {
        if index <= self.applied {
            return;
        }
        self.applied = index;
        match command {
            RemoteCommand::Add(segment, metadata) if segment.id.base >= self.end() && !self.is_full() => {
                self.segments.push(segment);
                self.metadata = self.metadata.max(metadata);
            }
            // A deletion has overtaken the upload. The sweep removes its objects.
            RemoteCommand::Add(..) => {}
            RemoteCommand::Start(offset) => {
                self.start = self.start.max(offset);
                self.segments.retain(|segment| segment.end > offset);
            }
            RemoteCommand::Clear(offset) => (self.start, self.segments) = (self.start.max(offset), Vec::new()),
            RemoteCommand::Forget(offset) => self.segments.retain(|segment| segment.id.base < offset),
            RemoteCommand::GiveUp(mut first, mut end) if first < end && self.may_give_up() => {
                let from = self.given_up.partition_point(|lost| lost.end < first);
                for lost in self.given_up.drain(from..self.given_up.partition_point(|lost| lost.start <= end)) {
                    (first, end) = (first.min(lost.start), end.max(lost.end));
                }
                self.given_up.insert(from, first..end);
            }
            RemoteCommand::GiveUp(..) => {}
        }
        let listed = self.start..self.end();
        self.given_up.retain(|lost| listed.start < lost.end && lost.start < listed.end);
    }

    /// The start after retention. The oldest segments go while they are older than `ms` (-1: no limit), or fit into `excess_bytes`.
    /// Before `imported`, a segment without timestamps may hold only gap batches. It goes with the next one that expires.
    #[doc(hidden)]
    pub fn expired(&self, now_ms: i64, ms: i64, mut excess_bytes: u64, imported: Offset) -> Offset {
        let mut start = self.start;
        // A compaction may have left no record in a segment, and so no time.
        for segment in self.segments.iter().filter(|segment| segment.bytes > 0) {
            let is_old = ms >= 0 && segment.max_timestamp >= 0 && now_ms.saturating_sub(segment.max_timestamp) > ms;
            let may_be_gap = segment.max_timestamp < 0 && segment.end <= imported;
            if is_old || segment.bytes <= excess_bytes {
                start = segment.end;
            } else if !may_be_gap {
                break;
            }
            excess_bytes = excess_bytes.saturating_sub(segment.bytes);
        }
        start
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut out = BytesMut::from(&[if self.given_up.is_empty() { VERSION } else { VERSION_WITH_LOSS }][..]);
        out.put_u64_le(self.applied.0);
        out.put_u64_le(self.metadata.0);
        out.put_i64_le(self.start.0);
        if !self.given_up.is_empty() {
            out.put_u32_le(u32::try_from(self.given_up.len()).expect("the ranges have a limit"));
            self.given_up.iter().flat_map(|lost| [lost.start, lost.end]).for_each(|offset| out.put_i64_le(offset.0));
        }
        self.segments.iter().for_each(|segment| segment.encode(&mut out));
        out.freeze()
    }

    pub(crate) fn decode(mut input: &[u8]) -> Option<RemoteLog> {
        let version = input.try_get_u8().ok().filter(|version| [VERSION, VERSION_WITH_LOSS].contains(version))?;
        let (applied, metadata) = (Index(input.try_get_u64_le().ok()?), Index(input.try_get_u64_le().ok()?));
        let mut log = RemoteLog { applied, metadata, start: take_offset(&mut input)?, ..RemoteLog::EMPTY.clone() };
        for _ in 0..if version == VERSION { 0 } else { input.try_get_u32_le().ok()? } {
            let lost = take_offset(&mut input)?..take_offset(&mut input)?;
            let is_next = log.given_up.last().is_none_or(|last| last.end < lost.start);
            log.given_up.push(Some(lost).filter(|lost| is_next && !lost.is_empty() && log.may_give_up())?);
        }
        while !input.is_empty() {
            let segment = RemoteSegment::decode(&mut input).filter(|segment| segment.end > log.end() && !log.is_full())?;
            log.segments.push(segment);
        }
        Some(log)
    }
}

impl RemoteCommand {
    #[doc(hidden)]
    pub fn encode(&self) -> Bytes {
        let mut out = BytesMut::from(&[TAG, VERSION][..]);
        match self {
            RemoteCommand::Add(segment, metadata) => {
                out.put_u8(0);
                out.put_u64_le(metadata.0);
                segment.encode(&mut out);
            }
            RemoteCommand::Start(offset) => {
                out.put_u8(1);
                out.put_i64_le(offset.0);
            }
            RemoteCommand::Clear(offset) => {
                out.put_u8(2);
                out.put_i64_le(offset.0);
            }
            RemoteCommand::Forget(offset) => {
                out.put_u8(3);
                out.put_i64_le(offset.0);
            }
            RemoteCommand::GiveUp(first, end) => {
                out.put_u8(4);
                out.put_i64_le(first.0);
                out.put_i64_le(end.0);
            }
        }
        out.freeze()
    }

    #[doc(hidden)]
    pub fn decode(payload: &[u8]) -> Option<RemoteCommand> {
        let input = &mut payload.strip_prefix(&[TAG, VERSION])?;
        match input.try_get_u8().ok()? {
            0 => {
                let metadata = Index(input.try_get_u64_le().ok()?);
                Some(RemoteCommand::Add(RemoteSegment::decode(input)?, metadata))
            }
            1 => take_offset(input).map(RemoteCommand::Start),
            2 => take_offset(input).map(RemoteCommand::Clear),
            3 => take_offset(input).map(RemoteCommand::Forget),
            4 => Some(RemoteCommand::GiveUp(take_offset(input)?, take_offset(input)?)),
            5.. => None,
        }
    }
}

impl RemoteSegment {
    #[doc(hidden)]
    pub fn offsets(&self) -> Range<Offset> {
        self.id.base..self.end
    }

    fn encode(&self, out: &mut BytesMut) {
        out.put_i64_le(self.id.base.0);
        out.put_i64_le(self.end.0);
        out.put_u64_le(self.id.term.0);
        out.put_u64_le(self.id.nonce);
        out.put_u64_le(self.bytes);
        out.put_i64_le(self.max_timestamp);
        out.put_i32_le(self.epoch_first.0);
        out.put_i32_le(self.epoch_last.0);
        out.put_u32_le(self.index_length);
        out.put_u64_le(self.index_checksum);
    }

    fn decode(input: &mut &[u8]) -> Option<RemoteSegment> {
        let base = take_offset(input)?;
        Some(RemoteSegment {
            end: take_offset(input).filter(|end| *end > base)?,
            id: SegmentId { base, term: Term(input.try_get_u64_le().ok()?), nonce: input.try_get_u64_le().ok()? },
            bytes: input.try_get_u64_le().ok()?,
            max_timestamp: input.try_get_i64_le().ok()?,
            epoch_first: LeaderEpoch(input.try_get_i32_le().ok()?),
            epoch_last: LeaderEpoch(input.try_get_i32_le().ok()?),
            index_length: input.try_get_u32_le().ok()?,
            index_checksum: input.try_get_u64_le().ok()?,
        })
    }
}

pub(crate) fn take_offset(input: &mut &[u8]) -> Option<Offset> {
    input.try_get_i64_le().ok().filter(|offset| *offset >= 0).map(Offset)
}
