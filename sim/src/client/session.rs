//! Fetch sessions, as Java's consumer keeps them: one for each broker. A request in a session names only the partitions that
//! changed (KIP-227).
//!
//! Invariant: a fetch session has at most one request in flight. If the response is lost, the simulated client drops the session.

use crate::check::history::Key;
use crate::wire::{FetchAnswer, FetchPart, SessionAsk};
use ottla_core::ids::TopicId;
use ottla_core::sorted::SortedMap;

/// The state of a partition in the session.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Named {
    topic: String,
    id: TopicId,
    offset: i64,
    epoch: i32,
    bytes_max: i32,
    /// From the last answer; -1 before the first one.
    high_watermark: i64,
}

/// A session with one broker.
#[derive(Debug, Default)]
pub(super) struct FetchSession {
    id: i32,
    /// Epoch of the next request; 0 opens a session.
    epoch: i32,
    is_by_id: bool,
    partitions: SortedMap<Key, Named>,
}

impl FetchSession {
    /// Prepares the next request for these partitions. Removes those that did not change since the last request.
    pub(super) fn ask(&mut self, wanted: &[Key], parts: &mut Vec<FetchPart>, is_by_id: bool) -> SessionAsk {
        if self.is_by_id != is_by_id {
            // Close this session and open another one.
            (self.epoch, self.is_by_id) = (0, is_by_id);
        }
        if self.epoch == 0 {
            self.partitions.clear();
        }
        let mut changed = Vec::new();
        for (key, part) in wanted.iter().zip(std::mem::take(parts)) {
            let before = self.partitions.get(key);
            let named = Named {
                topic: part.topic.clone(),
                id: part.id,
                offset: part.offset,
                epoch: part.epoch,
                bytes_max: part.bytes_max,
                high_watermark: before.map_or(-1, |before| before.high_watermark),
            };
            if before != Some(&named) {
                self.partitions.insert(*key, named);
                changed.push(part);
            }
        }
        *parts = changed;
        let gone = |key: &Key| !wanted.contains(key);
        let forgotten: Vec<Key> = self.partitions.keys().copied().filter(gone).collect();
        let forgotten = forgotten.into_iter().filter_map(|key| {
            let named = self.partitions.remove(&key)?;
            Some((named.topic, named.id, key.partition))
        });
        SessionAsk { id: self.id, epoch: self.epoch, forgotten: forgotten.collect() }
    }

    /// Takes a successful answer. Returns the known state of each partition that the broker left out, because it has no news.
    pub(super) fn answered(&mut self, id: i32, answers: &[FetchAnswer]) -> Vec<FetchAnswer> {
        let is_it = |answer: &FetchAnswer, key: &Key, named: &Named| {
            answer.partition == key.partition
                && (answer.topic == named.topic || (answer.topic.is_empty() && answer.id == named.id))
        };
        let mut silent = Vec::new();
        for (key, named) in &mut self.partitions {
            match answers.iter().find(|answer| is_it(answer, key, named)) {
                Some(answer) => named.high_watermark = answer.high_watermark,
                None => silent.push(FetchAnswer {
                    topic: named.topic.clone(),
                    id: named.id,
                    partition: key.partition,
                    error: 0,
                    high_watermark: named.high_watermark,
                    records: Ok(Vec::new()),
                    end: 0,
                }),
            }
        }
        self.id = id;
        self.epoch = if id == 0 { 0 } else { self.epoch + 1 };
        silent
    }
}
