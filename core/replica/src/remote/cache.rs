//! [`Cache`]: the remote objects that a broker has in memory, and the queue of those that readers wait for.
//!
//! A reader never waits inside the cache: it asks again when its object has arrived. Objects load in the order of the first question.
//! An object is *held* until a reader has reached its end, or none has come for a while. Only the others make room, so many readers
//! take turns, and do not evict each other's unread objects.
//!
//! Invariants: the cache has only objects with the right checksum. They and the open loads fit into `bytes_max`, except for one
//! object that does not fit beside the indexes.

use super::index::{ObjectRow, RemoteIndex};
use super::layout::{INDEX, segment_folder};
use super::upload::whole_batches;
use super::{Finding, StoreResult, Unread};
use crate::ids::{LogId, Offset};
use crate::limits::{REMOTE_CACHE_BYTES_MAX, REMOTE_LOADS_MAX, REMOTE_OBJECTS_CACHED_MAX};
use crate::log::{RemoteSegment, SegmentId};
use crate::mutant::Mutant;
use crate::protocol::ErrorCode;
use crate::sorted::SortedMap;
use crate::time::Instant;
use bytes::Bytes;
use core::ops::Range;
use std::collections::VecDeque;
use std::sync::Arc;

/// Milliseconds for which an object waits for its reader's next request.
const HOLD_MS: u64 = 2_000;
/// Milliseconds without a reader after which an object leaves memory.
const IDLE_MS: u64 = 30_000;
/// Milliseconds for which readers get the error of a load, before the next one.
const RETRY_MS: u64 = 1_000;

/// Identifies an object, and says how to check it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[doc(hidden)]
pub struct ObjectKey {
    pub log_id: LogId,
    pub segment: SegmentId,
    /// Base and end. `None` for the index.
    offsets: Option<(Offset, Offset)>,
    pub length: u32,
    checksum: u64,
}

/// A checked object.
#[derive(Debug)]
pub(super) enum Content {
    Index(RemoteIndex),
    /// The bytes, and the offset and the position at which each batch ends.
    Batches(Bytes, Vec<(Offset, usize)>),
}

#[derive(Debug)]
enum State {
    Queued,
    Loading,
    Ready(Arc<Content>),
    Failed(ErrorCode, Instant),
}

#[derive(Debug)]
struct Entry {
    state: State,
    used: Instant,
    is_consumed: bool,
}

#[derive(Debug)]
#[doc(hidden)]
pub struct Cache {
    entries: SortedMap<ObjectKey, Entry>,
    queue: VecDeque<ObjectKey>,
    pub bytes_max: u64,
    pub loads_max: usize,
    /// Whether [`Cache::next_load`] may have work.
    pub has_news: bool,
}

impl Default for Cache {
    fn default() -> Cache {
        Cache {
            entries: SortedMap::new(),
            queue: VecDeque::new(),
            bytes_max: REMOTE_CACHE_BYTES_MAX,
            loads_max: REMOTE_LOADS_MAX,
            has_news: false,
        }
    }
}

impl Cache {
    /// The object, if it is in memory. Otherwise the cache queues its load.
    pub(super) fn get(&mut self, now: Instant, key: ObjectKey) -> Result<Arc<Content>, Unread> {
        let Some(entry) = self.entries.get_mut(&key) else {
            if self.make_entry(now, key) {
                self.entries.insert(key, Entry { state: State::Queued, used: now, is_consumed: false });
                self.queue.push_back(key);
                self.has_news = true;
            }
            return Err(Unread::Loading);
        };
        (entry.used, entry.is_consumed) = (now, false);
        match &entry.state {
            State::Queued | State::Loading => Err(Unread::Loading),
            State::Ready(content) => Ok(content.clone()),
            State::Failed(error, _) => Err(Unread::Failed(*error)),
        }
    }

    /// The same for an object that a reader will need soon. Such objects leave half of the cache to those that are needed now.
    pub(super) fn get_ahead(&mut self, now: Instant, key: ObjectKey) -> Option<Result<Arc<Content>, Unread>> {
        let has_room = || self.bytes_where(|entry| entry.is_held(now)) + u64::from(key.length) <= self.bytes_max / 2;
        (self.entries.contains_key(&key) || self.queue.len() < self.loads_max && has_room()).then(|| self.get(now, key))
    }

    /// A reader has reached the end of the object.
    pub(super) fn release(&mut self, key: ObjectKey) {
        self.entries.entry(key).and_modify(|entry| entry.is_consumed = true);
        self.has_news |= !self.queue.is_empty();
    }

    /// The next object to read from the store, if there is room for it.
    #[doc(hidden)]
    pub fn next_load(&mut self, now: Instant) -> Option<ObjectKey> {
        self.has_news = false;
        let key = *self.queue.front()?;
        if self.entries.values().filter(|entry| matches!(entry.state, State::Loading)).count() >= self.loads_max {
            return None;
        }
        let mut bytes = self.bytes() + u64::from(key.length);
        while bytes > self.bytes_max
            && let Some(freed) = self.evict(now)
        {
            bytes -= freed;
        }
        let has_batches = || self.entries.iter().any(|(key, entry)| key.offsets.is_some() && entry.takes_memory());
        if bytes > self.bytes_max && has_batches() {
            return None;
        }
        if bytes - u64::from(key.length) > self.bytes_max {
            // Indexes alone fill the cache, and their readers wait behind this one.
            self.entries.retain(|other, entry| other.segment == key.segment || !matches!(entry.state, State::Ready(_)));
        }
        self.entries.entry(key).and_modify(|entry| entry.state = State::Loading);
        self.queue.pop_front()
    }

    /// Takes the store's answer, and returns the state of the object.
    #[doc(hidden)]
    pub fn loaded(&mut self, now: Instant, key: ObjectKey, result: StoreResult, mutant: Mutant) -> Finding {
        let failed = |error| State::Failed(error, now.plus_ms(RETRY_MS));
        let (state, verdict) = match result {
            StoreResult::Object(bytes, checksum) => match key.check(bytes, checksum, mutant) {
                Some(content) => (State::Ready(Arc::new(content)), Finding::Good),
                None => (failed(ErrorCode::CorruptMessage), Finding::Damaged),
            },
            // Clients try again, because a newer leader may have deleted the segment by retention.
            StoreResult::Missing => (failed(ErrorCode::KafkaStorageError), Finding::Missing),
            StoreResult::Failed(_) if mutant.is(Mutant::FailedLoadNeverRetried) => (State::Loading, Finding::Unknown),
            StoreResult::Failed(_) | StoreResult::Done | StoreResult::Folders(_) => {
                (failed(ErrorCode::KafkaStorageError), Finding::Unknown)
            }
        };
        self.entries.insert(key, Entry { state, used: now, is_consumed: false });
        self.has_news = true;
        verdict
    }

    /// Forgets old errors, and objects without readers.
    #[doc(hidden)]
    pub fn expire(&mut self, now: Instant) {
        self.entries.retain(|_, entry| match entry.state {
            State::Loading => true,
            State::Queued | State::Ready(_) => now < entry.used.plus_ms(IDLE_MS),
            State::Failed(_, until) => now < until,
        });
        self.queue.retain(|key| self.entries.contains_key(key));
        self.has_news = !self.queue.is_empty();
    }

    /// Drops all objects, so that the next readers meet the store as it is now.
    #[doc(hidden)]
    pub fn clear(&mut self) {
        self.entries.retain(|_, entry| matches!(entry.state, State::Queued | State::Loading));
    }

    /// Size of the objects in memory and on their way there.
    #[doc(hidden)]
    pub fn bytes(&self) -> u64 {
        self.bytes_where(Entry::takes_memory)
    }

    /// Number of the objects that wait for their load.
    #[doc(hidden)]
    pub fn queued(&self) -> usize {
        self.queue.len()
    }

    fn bytes_where(&self, is_counted: impl Fn(&Entry) -> bool) -> u64 {
        self.entries.iter().filter(|(_, entry)| is_counted(entry)).map(|(key, _)| u64::from(key.length)).sum()
    }

    /// Whether one more entry fits. Indexes leave half of the entries to the batches, which their readers need next.
    fn make_entry(&mut self, now: Instant, key: ObjectKey) -> bool {
        let limit = if key.offsets.is_some() { REMOTE_OBJECTS_CACHED_MAX } else { REMOTE_OBJECTS_CACHED_MAX / 2 };
        while self.entries.len() >= limit && self.evict(now).is_some() {}
        self.entries.len() < limit
    }

    /// Drops the least recently used object that is not held, and returns its size.
    fn evict(&mut self, now: Instant) -> Option<u64> {
        let free = self.entries.iter().filter(|(_, entry)| entry.takes_memory() && !entry.is_held(now));
        let key = *free.min_by_key(|(_, entry)| entry.used)?.0;
        self.entries.remove(&key).map(|_| u64::from(key.length))
    }
}

impl Entry {
    fn takes_memory(&self) -> bool {
        matches!(self.state, State::Loading | State::Ready(_))
    }

    fn is_held(&self, now: Instant) -> bool {
        match self.state {
            State::Queued | State::Loading => true,
            State::Ready(_) => !self.is_consumed && now < self.used.plus_ms(HOLD_MS),
            State::Failed(..) => false,
        }
    }
}

impl ObjectKey {
    #[doc(hidden)]
    pub fn of_index(log_id: LogId, segment: &RemoteSegment) -> ObjectKey {
        ObjectKey { log_id, segment: segment.id, offsets: None, length: segment.index_length, checksum: segment.index_checksum }
    }

    pub(super) fn of_batches(log_id: LogId, segment: &RemoteSegment, row: &ObjectRow) -> ObjectKey {
        ObjectKey { log_id, segment: segment.id, offsets: Some((row.base, row.end)), length: row.length, checksum: row.checksum }
    }

    /// The name in the partition's folder.
    #[doc(hidden)]
    pub fn name(&self) -> String {
        let row = |(base, end)| ObjectRow { base, end, max_timestamp: -1, length: self.length, checksum: self.checksum }.name();
        format!("{}/{}", segment_folder(self.segment), self.offsets.map_or_else(|| INDEX.to_string(), row))
    }

    /// The offsets of its batches. `None` for an index.
    #[doc(hidden)]
    pub fn offsets(&self) -> Option<Range<Offset>> {
        self.offsets.map(|(base, end)| base..end)
    }

    pub(super) fn is_of(&self, bytes: &[u8], checksum: u64) -> bool {
        bytes.len() as u64 == u64::from(self.length) && checksum == self.checksum
    }

    fn check(&self, bytes: Bytes, checksum: u64, mutant: Mutant) -> Option<Content> {
        let is_same = self.is_of(&bytes, checksum);
        let Some((_, end)) = self.offsets else { return is_same.then(|| RemoteIndex::decode(&bytes))?.map(Content::Index) };
        if !is_same && !mutant.is(Mutant::ObjectNotChecked) {
            return None;
        }
        let ends = whole_batches(&bytes).scan(0, |position, batch| {
            *position += batch.length;
            Some((batch.end_offset, *position))
        });
        let ends: Vec<_> = ends.collect();
        (ends.last() == Some(&(end, bytes.len())) && ends.is_sorted()).then_some(Content::Batches(bytes, ends))
    }
}
