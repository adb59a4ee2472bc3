//! [`RemoteReader`]: finds remote records by offset or by time, for all requests of a broker.
//!
//! A read returns at once. If it needs an object that is not in memory, it says so, and the request waits as it would for new
//! records. So a slow store holds up neither the other partitions of that request, nor its deadline.

use super::cache::{Cache, Content, ObjectKey};
use super::index::{ObjectRow, RemoteIndex};
use super::upload::whole_batches;
use crate::ids::{LogId, Offset};
use crate::log::{AbortedTransaction, RecordRun, RemoteLog, RemoteSegment};
use crate::protocol::ErrorCode;
use crate::record::{BatchHeader, filler, shown_filler};
use crate::time::Instant;
use bytes::Bytes;
use core::cell::{RefCell, RefMut};

/// A consumer's next objects that load while it reads one. One connection to S3 gives less than 100 MB/s.
const READ_AHEAD_OBJECTS: usize = 8;

/// The reader of one broker. Handlers only have a shared view of the broker, so the cache is in a cell. No invariant of the
/// partitions depends on it.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct RemoteReader(RefCell<Cache>);

/// The remote part of one partition.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct Tier<'a> {
    pub log_id: LogId,
    pub log: &'a RemoteLog,
}

/// One or more whole batches, all below the last stable offset.
#[derive(Debug)]
#[doc(hidden)]
pub struct RemoteRecords {
    pub run: RecordRun,
    /// The aborted transactions among them.
    pub aborted: Vec<AbortedTransaction>,
}

/// Why a read has no records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub enum Unread {
    /// The broker wakes the partition's requests when the object has arrived.
    Loading,
    /// The store is away, or the object is missing or damaged.
    Failed(ErrorCode),
    /// The store has no such record before a gap or the end of the list. The reader goes on in the local log.
    Passed,
}

impl RemoteReader {
    #[doc(hidden)]
    pub fn cache(&self) -> RefMut<'_, Cache> {
        self.0.borrow_mut()
    }

    /// The batch with the record `from` or the next one, and as many further batches as fit into `bytes_max`.
    #[doc(hidden)]
    pub fn read(&self, now: Instant, tier: Tier<'_>, from: Offset, bytes_max: u32) -> Result<RemoteRecords, Unread> {
        // Callers ask only for offsets before the local log, so a gap means that damage has cost the list a segment.
        if tier.log.first_offset().is_some_and(|first| first <= from) && !tier.log.covers(from) {
            return Err(Unread::Failed(ErrorCode::CorruptMessage));
        }
        if let Some(records) = in_place_of_lost(tier.log, from) {
            return Ok(records);
        }
        let (segment, row) = match self.find(now, tier, from, i64::MIN) {
            Err(Unread::Passed) if tier.log.gap_or_end(from) < tier.log.end() => Err(Unread::Failed(ErrorCode::CorruptMessage)),
            found => found,
        }?;
        let records = self.take(now, tier, (segment, row), from, bytes_max)?;
        self.read_ahead(now, tier, row.end);
        Ok(records)
    }

    /// The rest of the first object from `from` on that may have a record of this time or a later one.
    #[doc(hidden)]
    pub fn read_at_time(&self, now: Instant, tier: Tier<'_>, from: Offset, time: i64) -> Result<RecordRun, Unread> {
        Ok(self.take(now, tier, self.find(now, tier, from, time)?, from, u32::MAX)?.run)
    }

    /// The same for the object with the newest record. An object that begins before `from` comes first, because its greatest
    /// timestamp may be that of a deleted record.
    #[doc(hidden)]
    pub fn read_newest(&self, now: Instant, tier: Tier<'_>, from: Offset, mut time: i64) -> Result<RecordRun, Unread> {
        let (segment, row) = self.find(now, tier, from, time)?;
        if row.base >= from {
            let here =
                self.with_index(now, tier, segment, |index| index.after(from).iter().map(|row| row.max_timestamp).max())?;
            time = tier.log.after(segment.end).iter().map(|later| later.max_timestamp).chain(here).fold(time, i64::max);
        }
        match self.read_at_time(now, tier, from, time) {
            // The newest record may be given up.
            Err(Unread::Passed) if !tier.log.given_up.is_empty() => Ok(self.take(now, tier, (segment, row), from, u32::MAX)?.run),
            read => read,
        }
    }

    fn find<'a>(&self, now: Instant, tier: Tier<'a>, from: Offset, time: i64) -> Result<(&'a RemoteSegment, ObjectRow), Unread> {
        let is_wanted =
            |max_timestamp: i64, base: Offset, end| max_timestamp >= time && !tier.log.is_given_up(&(base.max(from)..end));
        for segment in tier.log.until_gap(from).filter(|segment| is_wanted(segment.max_timestamp, segment.id.base, segment.end)) {
            let first = |index: &RemoteIndex| {
                index.after(from).iter().find(|row| is_wanted(row.max_timestamp, row.base, row.end)).copied()
            };
            if let Some(row) = self.with_index(now, tier, segment, first)? {
                return Ok((segment, row));
            }
        }
        Err(Unread::Passed)
    }

    fn with_index<T>(
        &self,
        now: Instant,
        tier: Tier<'_>,
        segment: &RemoteSegment,
        look: impl FnOnce(&RemoteIndex) -> T,
    ) -> Result<T, Unread> {
        let content = self.cache().get(now, ObjectKey::of_index(tier.log_id, segment))?;
        let Content::Index(index) = &*content else { unreachable!("the key is that of an index") };
        Ok(look(index))
    }

    fn take(
        &self,
        now: Instant,
        tier: Tier<'_>,
        (segment, row): (&RemoteSegment, ObjectRow),
        from: Offset,
        bytes_max: u32,
    ) -> Result<RemoteRecords, Unread> {
        let key = ObjectKey::of_batches(tier.log_id, segment, &row);
        let content = self.cache().get(now, key)?;
        let Content::Batches(bytes, ends) = &*content else { unreachable!("the key is that of batches") };
        let (before, rest) = ends.split_at(ends.partition_point(|(end, _)| *end <= from));
        let start = before.last().map_or(0, |(_, position)| *position);
        let count = rest.partition_point(|(_, position)| (position - start) as u64 <= u64::from(bytes_max)).max(1);
        let (end, stop) = rest[count - 1];
        if count == rest.len() {
            self.cache().release(key);
        }
        let aborted = self.with_index(now, tier, segment, |index| index.aborted_within(from, end))?;
        let slices = without_unmarked(tier.log, bytes.slice(start..stop), &aborted);
        Ok(RemoteRecords { run: RecordRun { bytes: slices.iter().map(Bytes::len).sum(), slices }, aborted })
    }

    fn read_ahead(&self, now: Instant, tier: Tier<'_>, from: Offset) -> Option<()> {
        let (mut cache, mut left) = (self.cache(), READ_AHEAD_OBJECTS);
        for segment in tier.log.after(from).iter().take(READ_AHEAD_OBJECTS).filter(|it| !tier.log.is_given_up(&it.offsets())) {
            let content = cache.get_ahead(now, ObjectKey::of_index(tier.log_id, segment))?;
            let Ok(Content::Index(index)) = content.as_deref() else { continue };
            for row in index.after(from).iter().filter(|row| !tier.log.is_given_up(&(row.base..row.end))) {
                left = left.checked_sub(1)?;
                drop(cache.get_ahead(now, ObjectKey::of_batches(tier.log_id, segment, row))?);
            }
        }
        Some(())
    }
}

/// An empty batch from `from` on, if the operator has given up that record. Consumers skip it, as after a compaction.
fn in_place_of_lost(log: &RemoteLog, from: Offset) -> Option<RemoteRecords> {
    let (lost, segment) = (log.given_up_at(from)?, log.after(from).first()?);
    let end = lost.end.min(segment.end).min(Offset(from.0.saturating_add(i32::MAX.into())));
    let batch = shown_filler(&filler(from..end, segment.epoch_first, BatchHeader::SIZE)?)?;
    Some(RemoteRecords { run: RecordRun { bytes: batch.len(), slices: vec![batch] }, aborted: Vec::new() })
}

/// Empties the batches of aborted transactions whose markers are given up. In a copy of the log, such as a backup, they would share
/// the outcome of their producers' next transactions.
fn without_unmarked(log: &RemoteLog, batches: Bytes, aborted: &[AbortedTransaction]) -> Vec<Bytes> {
    let unmarked: Vec<_> = aborted.iter().filter(|aborted| log.given_up_at(aborted.marker).is_some()).collect();
    if unmarked.is_empty() {
        return vec![batches];
    }
    let (mut rest, mut slices) = (batches.clone(), Vec::new());
    for batch in whole_batches(&batches) {
        let is_of =
            |it: &&AbortedTransaction| it.producer_id == batch.producer_id && (it.first..it.marker).contains(&batch.base_offset);
        let empty = || shown_filler(&filler(batch.base_offset..batch.end_offset, batch.term.leader_epoch(), BatchHeader::SIZE)?);
        let whole = rest.split_to(batch.length);
        slices.push(unmarked.iter().any(is_of).then(empty).flatten().unwrap_or(whole));
    }
    slices
}
