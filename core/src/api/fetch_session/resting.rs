//! Leaves the partitions without news out of a session's requests, so that a fetch costs no more for idle partitions.
//!
//! A partition *rests* after an answer in which it had no records and no error. A change of its log *stirs* it, and so does a new
//! position. It then joins the waiting request, or else the next one, and passes all checks again, those of ACLs too.
//!
//! Invariant: a partition is either in its session's `order`, or rests and has an entry in `FetchSessions::resting`.

use super::{BY_ID_FROM, FetchSessions, Key, Session, SessionUse, grouped};
use crate::ids::{ConnectionId, Index, LogId, Offset};
use crate::protocol::messages::fetch::request;
use crate::sorted::SortedMap;
use crate::time::Instant;
use core::ops::RangeInclusive;

/// A request has all partitions again after so many milliseconds. An idle one may have got a replica nearer to its consumer.
const REST_MS_MAX: u64 = 10_000;

/// The resting partitions by their logs and sessions.
pub(super) type Resting = SortedMap<(LogId, i32), Key>;

/// The answer for a partition depends on these values, on its log and on its position.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Circumstances {
    /// The last change of the cluster's metadata.
    pub metadata: Option<Index>,
    pub connection: ConnectionId,
    pub version: i16,
    pub isolation: i8,
}

/// The part of a session that this file keeps.
#[derive(Debug, Default)]
pub(super) struct Rest {
    /// When and how a request last had all partitions.
    since: Option<(Instant, Circumstances)>,
    /// The number of the request that waits, and the places of the partitions that it lacks.
    pub waiting: Option<(u64, Vec<u64>)>,
}

fn sessions_of(log_id: LogId) -> RangeInclusive<(LogId, i32)> {
    (log_id, i32::MIN)..=(log_id, i32::MAX)
}

impl Session {
    /// Ends the rest of a partition.
    pub(super) fn stir(&mut self, id: i32, key: &Key, resting: &mut Resting) {
        let Some(cached) = self.partitions.get_mut(key) else { return };
        let key = cached.rests_with.take().and_then(|log_id| resting.remove(&(log_id, id)));
        self.order.extend(key.map(|key| (cached.place, key)));
    }

    pub(super) fn stir_all(&mut self, id: i32, resting: &mut Resting) {
        for cached in self.partitions.values_mut() {
            let key = cached.rests_with.take().and_then(|log_id| resting.remove(&(log_id, id)));
            self.order.extend(key.map(|key| (cached.place, key)));
        }
    }
}

impl FetchSessions {
    /// Stirs all partitions of a session if their answers may have changed. Call it before [`FetchSessions::begin`].
    pub(crate) fn review(&mut self, now: Instant, id: i32, epoch: i32, present: Circumstances) {
        // A request that is refused must leave a waiting one alone.
        let continues = |it: &&mut Session| it.epoch == epoch && it.is_by_id == (present.version >= BY_ID_FROM);
        let Some(session) = self.sessions.get_mut(&id).filter(continues) else { return };
        if session.rest.since.is_none_or(|(since, then)| then != present || since.plus_ms(REST_MS_MAX) <= now) {
            session.rest.since = Some((now, present));
            session.stir_all(id, &mut self.resting);
        }
    }

    /// Lets partitions rest after an answer.
    pub(crate) fn rest(&mut self, id: i32, idle: Vec<(Key, LogId)>) {
        let Some(session) = self.sessions.get_mut(&id) else { return };
        session.rest.waiting = None;
        for (key, log_id) in idle {
            if let Some(cached) = session.partitions.get_mut(&key)
                && !self.resting.contains_key(&(log_id, id))
                && let Some(key) = session.order.remove(&cached.place)
            {
                cached.rests_with = Some(log_id);
                self.resting.insert((log_id, id), key);
            }
        }
    }

    /// Whether the requests of a session lack some of its partitions.
    pub(crate) fn has_resting(&self, id: i32) -> bool {
        self.sessions.get(&id).is_some_and(|session| session.order.len() < session.partitions.len())
    }

    /// Notes the request of a session that waits for news.
    pub(crate) fn wait(&mut self, id: i32, number: u64) {
        self.sessions.entry(id).and_modify(|session| session.rest.waiting = Some((number, Vec::new())));
    }

    /// Whether a partition with this log rests in any session.
    pub(crate) fn rests(&self, log_id: LogId) -> bool {
        self.resting.range(sessions_of(log_id)).next().is_some()
    }

    /// Stirs the partitions of a log, and gives `wake` each request that waits for them.
    pub(crate) fn stir(&mut self, log_id: LogId, mut wake: impl FnMut(u64)) {
        for ((_, id), key) in self.resting.extract_if(sessions_of(log_id), |_, _| true) {
            let session = self.sessions.get_mut(&id).expect("only partitions of sessions rest");
            let cached = session.partitions.get_mut(&key).expect("only partitions of sessions rest");
            cached.rests_with = None;
            session.order.insert(cached.place, key);
            if let Some((number, lacking)) = &mut session.rest.waiting {
                lacking.push(cached.place);
                wake(*number);
            }
        }
    }

    /// The partitions that were stirred since this request last took some.
    pub(crate) fn take_stirred(&mut self, used: &SessionUse, number: u64) -> Vec<request::Topics> {
        let Some(session) = self.sessions.get_mut(&used.going()) else { return Vec::new() };
        let Some((_, lacking)) = session.rest.waiting.as_mut().filter(|(own, _)| *own == number) else { return Vec::new() };
        lacking.sort_unstable();
        grouped(lacking.drain(..).filter_map(|place| session.order.get(&place)), &session.partitions)
    }

    /// The high watermarks that the consumers of a resting log know, for checkers.
    pub(crate) fn known_ends(&self, log_id: LogId) -> impl Iterator<Item = Offset> {
        self.resting.range(sessions_of(log_id)).map(|((_, id), key)| Offset(self.sessions[id].partitions[key].high_watermark))
    }
}
