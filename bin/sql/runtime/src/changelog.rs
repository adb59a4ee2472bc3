//! The changelog of a query: a compacted topic with one partition, and a record for each changed entry of the state.
//!
//! Keys that begin with 0xFF belong to the runtime; all others belong to the engine. Numbers are big-endian.
//!
//! ```text
//!            key                                              value
//! barrier    | FF | 'b' |                                     | version 1 |
//! position   | FF | 'p' | partition (4) | topic |             | version 2 | topic id (16) | next offset (8) |
//! start      | FF | 's' | partition (4) | id |                | version 1 | first offset that the query read (8) |
//! replayed   | FF | 'r' | partition (4) | id | offset (8) |   | version 1 | offset of the dead letter (8) |
//! bad row    | FF | 'k' | partition (4) | id | key |          | version 1 | offset of the row (8) |
//! checkpoint | FF | 'c' |                                     | version 1 | changelog's id (16) | next offset (8) | ms (8) |
//! ```
//!
//! A runner writes a barrier at its start, to learn where its predecessors' records end. Positions are here, because a group's
//! offsets expire. The checkpoint is only in the store, and says how much of the changelog the store has.
//!
//! `id` is the topic's id as 22 characters. A start is written only once, with the first position of version 2. So such a position
//! without a start shows that the changelog has lost its oldest records. A position of version 1 has the same fields, and no start.

use crate::interruption::Interruption;
use ottla_base::protocol::Uuid;
use ottla_client_core::{TopicPartition, query_keys};
use ottla_sql_engine::StateRead;

/// The settings with which the host creates a changelog. Small segments let compaction begin early.
pub const CHANGELOG_CONFIGS: &[(&str, &str)] = &[
    ("cleanup.policy", "compact"),
    ("delete.retention.ms", "86400000"),
    ("max.message.bytes", "33554432"),
    ("segment.bytes", "67108864"),
];
/// An older store may have missed tombstones that compaction has removed. This is half of `delete.retention.ms`.
const CHECKPOINT_AGE_MS_MAX: i64 = 43_200_000;

pub(crate) const VERSION: u8 = 1;
const POSITION_VERSION: u8 = query_keys::POSITION_VERSIONS[1];
pub(crate) const BARRIER_KEY: &[u8] = b"\xFFb";
pub(crate) const CHECKPOINT_KEY: &[u8] = b"\xFFc";

/// The changelog of the query with this name.
pub fn changelog_topic(name: &str) -> String {
    format!("{name}-changelog")
}

pub(crate) fn partition(name: &str) -> TopicPartition {
    TopicPartition { topic: changelog_topic(name).as_str().into(), partition: 0 }
}

pub(crate) fn unknown_format() -> Interruption {
    Interruption::Fatal("the changelog has an unknown format; a newer server may have written it".into())
}

/// The next offset to read in a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Position {
    pub(crate) topic_id: Uuid,
    pub(crate) offset: i64,
}

impl Position {
    pub(crate) fn key(at: &TopicPartition) -> Vec<u8> {
        query_keys::position(at)
    }

    pub(crate) fn read(store: &mut dyn StateRead, at: &TopicPartition) -> Result<Option<Position>, Interruption> {
        let mut value = Vec::new();
        store.get(&Position::key(at), &mut value)?.then(|| Position::decode(&value).ok_or_else(unknown_format)).transpose()
    }

    /// Whether the changelog must also have the start of this partition.
    pub(crate) fn implies_start(store: &mut dyn StateRead, at: &TopicPartition) -> Result<bool, Interruption> {
        let mut value = Vec::new();
        Ok(store.get(&Position::key(at), &mut value)? && value.starts_with(&[POSITION_VERSION]))
    }

    pub(crate) fn encode(self) -> Vec<u8> {
        self.encode_as(POSITION_VERSION)
    }

    fn encode_as(self, version: u8) -> Vec<u8> {
        [&[version][..], &self.topic_id.0.to_be_bytes(), &self.offset.to_be_bytes()].concat()
    }

    fn decode(bytes: &[u8]) -> Option<Position> {
        query_keys::read_position(bytes).map(|(topic_id, offset)| Position { topic_id, offset })
    }
}

/// The position of a store in its changelog.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Checkpoint {
    pub(crate) position: Position,
    /// When the store was last current, or empty.
    pub(crate) time_ms: i64,
}

impl Checkpoint {
    /// `None` also for an unknown format, because the runner can rebuild any store.
    pub(crate) fn read(store: &mut dyn StateRead) -> Result<Option<Checkpoint>, Interruption> {
        let mut value = Vec::new();
        Ok(store.get(CHECKPOINT_KEY, &mut value)?.then(|| Checkpoint::decode(&value)).flatten())
    }

    pub(crate) fn is_expired(self, now_ms: i64) -> bool {
        now_ms.saturating_sub(self.time_ms) > CHECKPOINT_AGE_MS_MAX
    }

    pub(crate) fn encode(self) -> Vec<u8> {
        [&self.position.encode_as(VERSION)[..], &self.time_ms.to_be_bytes()].concat()
    }

    fn decode(bytes: &[u8]) -> Option<Checkpoint> {
        let (position, time) = bytes.split_last_chunk()?;
        Some(Checkpoint { position: Position::decode(position)?, time_ms: i64::from_be_bytes(*time) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_sql_engine::{MemoryState, State};

    const POSITION: &[u8] = b"\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\x01\x02";

    #[test]
    fn each_version_keeps_its_bytes() {
        let (at, position) = (TopicPartition::new(&"orders".into(), 3), Position { topic_id: Uuid(7), offset: 258 });
        let (checkpoint, bytes) = (Checkpoint { position, time_ms: 9 }, [POSITION, b"\0\0\0\0\0\0\0\x09"].concat());
        assert_eq!((position.encode(), checkpoint.encode()), ([&[2], &POSITION[1..]].concat(), bytes.clone()));
        let mut store = MemoryState::default();
        store.put(b"\xFFp\0\0\0\x03orders", POSITION).unwrap();
        store.put(b"\xFFc", &bytes).unwrap();
        assert_eq!((Position::read(&mut store, &at), Checkpoint::read(&mut store)), (Ok(Some(position)), Ok(Some(checkpoint))));
        assert_eq!(Position::implies_start(&mut store, &at), Ok(false));
    }

    #[test]
    fn a_position_of_another_version_or_length_stops_the_query() {
        let (at, mut store) = (partition("q"), MemoryState::default());
        for value in [&[&[3], &POSITION[1..]].concat(), &POSITION[..24], &POSITION[..1]] {
            store.put(&Position::key(&at), value).unwrap();
            assert!(matches!(Position::read(&mut store, &at), Err(Interruption::Fatal(_))));
        }
    }
}
