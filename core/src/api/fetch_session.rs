//! Fetch sessions (KIP-227): a consumer lists its partitions once, and then sends only changes. The broker answers only for
//! partitions that have new records or other changes.
//!
//! A fetch session has an id and a list of partitions. For each partition, it keeps the consumer's fetch offset, and the high
//! watermark and log start offset of the last response. A consumer may continue its session on another connection. Each request
//! increments the session's epoch, so the broker notices a lost or repeated request.
//!
//! A partition with records moves to the end of its fetch session's list. Otherwise one busy partition could fill every answer
//! and starve the others.
//!
//! Invariants: the broker has at most `max.incremental.fetch.session.cache.slots` fetch sessions, and a session lists each
//! partition once. Unlike Kafka, Ottla also limits the total number of partitions in all sessions; the field `partitions` holds
//! that total. Source: KIP-227, Kafka `FetchManager`, `FetchSessionCache`, `IncrementalFetchContext`.

mod resting;

pub(crate) use resting::Circumstances;

use self::resting::{Rest, Resting};
use crate::controller::TOPIC_NAME_BYTES_MAX;
use crate::ids::LogId;
use crate::limits::{DENIED_SESSION_PARTITIONS_MAX, FETCH_SESSION_PARTITIONS_MAX};
use crate::protocol::messages::fetch::{FetchRequest, FetchResponse, request, response};
use crate::protocol::{ErrorCode, Text, Uuid};
use crate::random::keyed;
use crate::sorted::SortedMap;
use crate::time::Instant;

/// A new session replaces one that no request has used for so many milliseconds. A larger one replaces a smaller one that is so
/// old. Kafka's `min.incremental.fetch.session.eviction.ms`.
const EVICTION_MS: u64 = 120_000;
/// With this epoch a request opens a session.
const EPOCH_INITIAL: i32 = 0;
/// With this epoch a request ends its session, or needs none.
const EPOCH_FINAL: i32 = -1;

/// From this version on requests name topics by id.
const BY_ID_FROM: i16 = 13;

/// What a request does with sessions.
#[derive(Debug)]
pub enum SessionUse {
    /// Nothing.
    None,
    /// It opens one.
    New {
        /// Its partitions.
        topics: Vec<request::Topics>,
        /// Whether they are named by id.
        is_by_id: bool,
    },
    /// It continues one.
    Going {
        /// The session.
        id: i32,
        /// The epoch of the next request.
        epoch: i32,
    },
}

impl SessionUse {
    /// The session that goes on even if the response has no partitions; 0 for none.
    #[must_use]
    pub fn going(&self) -> i32 {
        if let SessionUse::Going { id, .. } = self { *id } else { 0 }
    }
}

/// A partition in a session: the topic's name or id, and the number.
pub(crate) type Key = (Text, Uuid, i32);

#[derive(Debug)]
struct Cached {
    /// Its place in the list, which it keeps while it rests.
    place: u64,
    asked: request::Partitions,
    /// High watermark and log start in the last answer. A high watermark of -1: the next answer must have the partition.
    high_watermark: i64,
    log_start: i64,
    /// Its log, while it rests.
    rests_with: Option<LogId>,
}

#[derive(Debug)]
struct Session {
    /// The epoch that the next request must have.
    epoch: i32,
    is_by_id: bool,
    created: Instant,
    used: Instant,
    partitions: SortedMap<Key, Cached>,
    /// The partitions that do not rest.
    order: SortedMap<u64, Key>,
    rest: Rest,
    place_next: u64,
}

/// The sessions of a broker.
#[derive(Debug)]
pub struct FetchSessions {
    slots_max: usize,
    seed: u64,
    given: u64,
    sessions: SortedMap<i32, Session>,
    /// Partitions of all sessions.
    partitions: usize,
    resting: Resting,
}

impl FetchSessions {
    /// No sessions yet, and never more than `slots_max` (`max.incremental.fetch.session.cache.slots`). Their numbers follow from
    /// `seed`.
    #[must_use]
    pub fn new(slots_max: usize, seed: u64) -> FetchSessions {
        FetchSessions { slots_max, seed, given: 0, sessions: SortedMap::new(), partitions: 0, resting: Resting::new() }
    }

    /// How many there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.sessions.len()
    }

    /// Partitions of all of them together.
    #[must_use]
    pub fn partitions(&self) -> usize {
        self.partitions
    }

    /// Adds the partitions that an incremental request leaves out.
    ///
    /// # Errors
    /// `FETCH_SESSION_ID_NOT_FOUND`, `INVALID_FETCH_SESSION_EPOCH`, `FETCH_SESSION_TOPIC_ID_ERROR`: the answer has no partitions.
    pub fn begin(
        &mut self,
        now: Instant,
        version: i16,
        mut request: FetchRequest,
    ) -> Result<(FetchRequest, SessionUse), ErrorCode> {
        // No topic has a longer name, and a session compares the name for each of its partitions.
        let names = request
            .topics
            .iter_mut()
            .map(|one| &mut one.topic)
            .chain(request.forgotten_topics_data.iter_mut().map(|one| &mut one.topic));
        for name in names.filter(|name| name.len() > TOPIC_NAME_BYTES_MAX) {
            *name = name[..name.ceil_char_boundary(TOPIC_NAME_BYTES_MAX + 1)].into();
        }
        let (id, epoch, is_by_id) = (request.session_id, request.session_epoch, version >= BY_ID_FROM);
        if epoch == EPOCH_INITIAL || epoch == EPOCH_FINAL {
            self.remove(id);
            let used = if epoch == EPOCH_INITIAL {
                SessionUse::New { topics: request.topics.clone(), is_by_id }
            } else {
                SessionUse::None
            };
            return Ok((request, used));
        }
        let session = self.sessions.get_mut(&id).ok_or(ErrorCode::FetchSessionIdNotFound)?;
        if session.epoch != epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        if session.is_by_id != is_by_id {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        let before = session.partitions.len();
        session.used = now;
        session.epoch = next_epoch(epoch);
        session.rest.waiting = None;
        for topic in std::mem::take(&mut request.topics) {
            for asked in topic.partitions {
                let key = (topic.topic.clone(), topic.topic_id, asked.partition);
                session.stir(id, &key, &mut self.resting);
                session.put(key, asked);
            }
        }
        for topic in std::mem::take(&mut request.forgotten_topics_data) {
            for partition in topic.partitions {
                let key = (topic.topic.clone(), topic.topic_id, partition);
                session.stir(id, &key, &mut self.resting);
                session.forget(&key);
            }
        }
        let (after, epoch) = (session.partitions.len(), session.epoch);
        request.topics = grouped(session.order.values(), &session.partitions);
        self.partitions = self.partitions - before + after;
        if after == 0 {
            self.remove(id);
            return Ok((request, SessionUse::None));
        }
        if self.partitions > FETCH_SESSION_PARTITIONS_MAX {
            self.remove(id);
            return Err(ErrorCode::FetchSessionIdNotFound);
        }
        Ok((request, SessionUse::Going { id, epoch }))
    }

    /// Removes the partitions without news from an incremental answer.
    pub fn end(&mut self, now: Instant, used: SessionUse, mut response: FetchResponse) -> FetchResponse {
        let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
        let denied = partitions.filter(|part| part.error_code == ErrorCode::TopicAuthorizationFailed.code()).count();
        if denied > DENIED_SESSION_PARTITIONS_MAX {
            self.remove(used.going());
            return response;
        }
        match used {
            SessionUse::None => response,
            SessionUse::New { topics, is_by_id } => {
                response.session_id = self.open(now, topics, is_by_id, &response).unwrap_or(0);
                response
            }
            SessionUse::Going { id, epoch } => {
                let refused = |error: ErrorCode| FetchResponse { error_code: error.code(), ..FetchResponse::default() };
                // While this request waited, another one may have closed, replaced or continued the session.
                let Some(session) = self.sessions.get_mut(&id) else { return refused(ErrorCode::FetchSessionIdNotFound) };
                if session.epoch != epoch {
                    return refused(ErrorCode::InvalidFetchSessionEpoch);
                }
                for topic in &mut response.responses {
                    topic.partitions.retain(|part| session.has_news(&topic.topic, topic.topic_id, part));
                }
                response.responses.retain(|topic| !topic.partitions.is_empty());
                response.session_id = id;
                response
            }
        }
    }

    /// Opens a session if there is room for it.
    fn open(&mut self, now: Instant, topics: Vec<request::Topics>, is_by_id: bool, response: &FetchResponse) -> Option<i32> {
        let mut session = Session {
            epoch: next_epoch(EPOCH_INITIAL),
            is_by_id,
            created: now,
            used: now,
            partitions: SortedMap::new(),
            order: SortedMap::new(),
            rest: Rest::default(),
            place_next: 0,
        };
        for topic in topics {
            for asked in topic.partitions {
                session.put((topic.topic.clone(), topic.topic_id, asked.partition), asked);
            }
        }
        let size = session.partitions.len();
        if !self.make_room(now, size) {
            return None;
        }
        for topic in &response.responses {
            for part in &topic.partitions {
                session.told(&topic.topic, topic.topic_id, part);
            }
        }
        let id = self.free_id();
        self.partitions += size;
        self.sessions.insert(id, session);
        Some(id)
    }

    /// Makes room for a session of `size` partitions, perhaps by removing another one. `false`: there is no room.
    fn make_room(&mut self, now: Instant, size: usize) -> bool {
        if self.slots_max == 0 || self.partitions + size > FETCH_SESSION_PARTITIONS_MAX {
            return false;
        }
        if self.sessions.len() < self.slots_max {
            return true;
        }
        let is_old = |since: Instant| now.since_us(since) > EVICTION_MS * 1000;
        let stale = self.sessions.iter().filter(|(_, s)| is_old(s.used)).min_by_key(|(id, s)| (s.used, **id));
        let smaller = || {
            let old = self.sessions.iter().filter(|(_, s)| is_old(s.created) && s.partitions.len() < size);
            old.min_by_key(|(id, s)| (s.partitions.len(), **id))
        };
        let Some(id) = stale.or_else(smaller).map(|(id, _)| *id) else { return false };
        self.remove(id);
        true
    }

    fn free_id(&mut self) -> i32 {
        loop {
            self.given += 1;
            let bits = keyed(self.seed, &[self.given]) & 0x7fff_ffff;
            let id = i32::try_from(bits).expect("31 bits");
            if id != 0 && !self.sessions.contains_key(&id) {
                return id;
            }
        }
    }

    fn remove(&mut self, id: i32) {
        if let Some(mut session) = self.sessions.remove(&id) {
            session.stir_all(id, &mut self.resting);
            self.partitions -= session.partitions.len();
        }
    }

    /// The relations between its tables.
    ///
    /// # Panics
    /// When one is broken.
    pub fn check_invariants(&self) {
        assert!(self.sessions.len() <= self.slots_max, "more fetch sessions than slots");
        let sum: usize = self.sessions.values().map(|session| session.partitions.len()).sum();
        assert_eq!(sum, self.partitions, "the partitions of fetch sessions were miscounted");
        let listed: usize = self.sessions.values().map(|session| session.order.len()).sum();
        assert_eq!(listed + self.resting.len(), sum, "a fetch session lists a partition twice");
        for (id, session) in &self.sessions {
            let is_listed = |(key, cached): (&Key, &Cached)| {
                cached.rests_with.map_or(session.order.get(&cached.place), |log_id| self.resting.get(&(log_id, *id))) == Some(key)
            };
            assert!(session.partitions.iter().all(is_listed), "a fetch session's list and table disagree");
        }
    }
}

impl Session {
    /// Adds a partition, or moves its position.
    fn put(&mut self, key: Key, asked: request::Partitions) {
        if let Some(cached) = self.partitions.get_mut(&key) {
            cached.asked = asked;
            return;
        }
        self.order.insert(self.place_next, key.clone());
        self.partitions
            .insert(key, Cached { place: self.place_next, asked, high_watermark: -1, log_start: -1, rests_with: None });
        self.place_next += 1;
    }

    fn forget(&mut self, key: &Key) {
        if let Some(cached) = self.partitions.remove(key) {
            self.order.remove(&cached.place);
        }
    }

    /// Keeps the state that the answer has of a partition. `None` if the partition is not in the session.
    fn told(&mut self, topic: &Text, topic_id: Uuid, part: &response::Partitions) -> Option<bool> {
        let cached = self.partitions.get_mut(&(topic.clone(), topic_id, part.partition_index))?;
        let is_failed = part.error_code != 0;
        let is_moved = part.high_watermark != cached.high_watermark || part.log_start_offset != cached.log_start;
        // The end of an error is news, too.
        cached.high_watermark = if is_failed { -1 } else { part.high_watermark };
        cached.log_start = part.log_start_offset;
        let is_elsewhere = part.preferred_read_replica >= 0 || part.diverging_epoch != response::DivergingEpoch::default();
        Some(is_failed || is_moved || is_elsewhere)
    }

    /// Whether an incremental answer must have this partition.
    fn has_news(&mut self, topic: &Text, topic_id: Uuid, part: &response::Partitions) -> bool {
        let Some(is_news) = self.told(topic, topic_id, part) else { return false };
        let has_records = part.records.as_ref().is_some_and(|records| !records.is_empty());
        if has_records {
            let key = (topic.clone(), topic_id, part.partition_index);
            let cached = self.partitions.get_mut(&key).expect("told of it above");
            self.order.remove(&cached.place);
            cached.place = self.place_next;
            self.order.insert(self.place_next, key);
            self.place_next += 1;
        }
        is_news || has_records
    }
}

/// These partitions as a request names them.
fn grouped<'a>(keys: impl Iterator<Item = &'a Key>, partitions: &SortedMap<Key, Cached>) -> Vec<request::Topics> {
    let mut topics: Vec<request::Topics> = Vec::new();
    for key in keys {
        let (topic, topic_id, _) = key;
        if topics.last().is_none_or(|last| last.topic != *topic || last.topic_id != *topic_id) {
            topics.push(request::Topics { topic: topic.clone(), topic_id: *topic_id, partitions: Vec::new() });
        }
        let last = topics.last_mut().expect("pushed above");
        last.partitions.push(partitions[key].asked.clone());
    }
    topics
}

/// Epochs count from 1 and start again after the largest.
fn next_epoch(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}

#[cfg(test)]
#[path = "fetch_session_tests.rs"]
mod tests;
