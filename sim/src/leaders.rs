//! The leaders of partitions, as a client learns them from Metadata. The client never goes back to a smaller leader epoch.
//!
//! A simulated client remembers the highest leader epoch either by topic id, like Java's client, or by topic name, like
//! librdkafka. The difference matters when a topic is deleted and created again.

use crate::check::breach::Breach;
use crate::check::history::Key;
use crate::client::Shared;
use crate::wire::{FetchAnswer, PartitionSeen, error};
use ottla_core::sorted::SortedMap;

/// The key of a remembered leader epoch: a partition of a topic name, or of one life of the topic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum EpochOf {
    Name { topic: usize, partition: i32 },
    Life(Key),
}

/// The leaders that a client knows.
#[derive(Debug)]
pub(crate) struct Leaders {
    known: SortedMap<Key, PartitionSeen>,
    /// The highest known leader epoch of each partition.
    epochs: SortedMap<EpochOf, i32>,
    /// Whether the client takes a recreated topic for the old one, like librdkafka.
    is_by_name: bool,
}

impl Leaders {
    /// The client knows nothing yet.
    pub(crate) fn new(is_by_name: bool) -> Leaders {
        Leaders { known: SortedMap::new(), epochs: SortedMap::new(), is_by_name }
    }

    /// A partition, as Metadata described it.
    pub(crate) fn get(&self, key: Key) -> Option<&PartitionSeen> {
        self.known.get(&key)
    }

    /// The broker that leads a partition.
    pub(crate) fn broker(&self, key: Key) -> Option<usize> {
        self.known.get(&key).and_then(|seen| usize::try_from(seen.leader).ok())
    }

    /// A partition of a planned topic, in the newest life that the client knows.
    pub(crate) fn find(&self, shared: &Shared, topic: &str, partition: i32) -> Option<Key> {
        self.known.keys().rev().copied().find(|key| key.partition == partition && shared.plan(*key).name == topic)
    }

    /// All partitions of a planned topic, once the client knows them all.
    pub(crate) fn find_all(&self, shared: &Shared, topic: &str) -> Option<Vec<Key>> {
        let partitions = shared.topics[shared.topic(topic)?].partitions;
        (0..partitions).map(|partition| self.find(shared, topic, partition)).collect()
    }

    /// All known partitions.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Key, &PartitionSeen)> {
        self.known.iter().map(|(key, seen)| (*key, seen))
    }

    /// The requested partition to which a part of an answer belongs, with the requested offset.
    pub(crate) fn asked(&self, keys: &[(Key, i64)], answer: &FetchAnswer) -> Result<(Key, i64), Breach> {
        let is_it = |seen: &PartitionSeen| seen.topic == answer.topic || (answer.topic.is_empty() && seen.id == answer.id);
        let found = keys.iter().find(|(key, _)| key.partition == answer.partition && self.get(*key).is_some_and(is_it));
        found.copied().ok_or_else(|| Breach {
            check: "codec",
            what: format!(
                "A response names only requested partitions, but {}-{} is another one.",
                answer.topic, answer.partition
            ),
        })
    }

    /// Takes an answer to Metadata. Returns a problem that it shows, for the report of a liveness failure.
    pub(crate) fn learn(&mut self, shared: &mut Shared, seen: Vec<PartitionSeen>) -> Result<Option<String>, Breach> {
        let mut trouble = None;
        for partition in seen {
            let Some(topic) = shared.topics.iter().position(|plan| plan.name == partition.topic) else { continue };
            let key = Key { life: shared.lives.seen(topic, partition.id)?, partition: partition.partition };
            if shared.topics[topic].is_frail {
                shared.history.make_frail(key);
            }
            if partition.leader < 0 || partition.error == error::LEADER_NOT_AVAILABLE {
                trouble = Some(format!("Metadata knows no leader of {key:?}"));
            }
            // An earlier answer of another broker may have been newer.
            if self.epoch_seen(shared, key, partition.epoch) {
                self.known.insert(key, partition);
            } else if partition.epoch >= 0 {
                shared.counters.older_epochs += 1;
                let known = self.epochs[&self.epoch_of(shared, key)];
                trouble = Some(format!("Metadata has an older leader epoch of {key:?} than {known}"));
            }
        }
        Ok(trouble)
    }

    /// Takes a leader epoch from an answer. Returns false if the client knows a higher one.
    pub(crate) fn epoch_seen(&mut self, shared: &Shared, key: Key, epoch: i32) -> bool {
        let known = self.epochs.entry(self.epoch_of(shared, key)).or_insert(epoch);
        let is_news = epoch >= *known;
        *known = epoch.max(*known);
        is_news
    }

    fn epoch_of(&self, shared: &Shared, key: Key) -> EpochOf {
        let Key { life, partition } = key;
        if self.is_by_name { EpochOf::Name { topic: shared.lives.get(life).topic, partition } } else { EpochOf::Life(key) }
    }

    /// A broker does not know the topic. The topic is deleted, or the broker is behind. The next Metadata answer decides.
    pub(crate) fn forget(&mut self, key: Key, error: i16) {
        if error == error::UNKNOWN_TOPIC_ID || error == error::UNKNOWN_TOPIC_OR_PARTITION {
            self.known.remove(&key);
        }
    }
}
