//! The entries of a SQL query's changelog that name its inputs. The query writes them, and an import reads them.
//!
//! `bin/sql/runtime/src/changelog.rs` draws them.

use crate::TopicPartition;
use ottla_base::protocol::Uuid;

const POSITION: &[u8] = b"\xFFp";
/// The second byte of the key of a start.
pub const START: u8 = b's';
/// A position of version 1 has no start beside it.
pub const POSITION_VERSIONS: [u8; 2] = [1, 2];

/// The key of the next offset to read in a partition.
pub fn position(at: &TopicPartition) -> Vec<u8> {
    [POSITION, &at.partition.to_be_bytes(), at.topic.as_bytes()].concat()
}

/// The partition, if this is the key of a position.
pub fn partition_of(key: &[u8]) -> Option<TopicPartition> {
    let (partition, topic) = key.strip_prefix(POSITION)?.split_first_chunk()?;
    Some(TopicPartition::new(&str::from_utf8(topic).ok()?.into(), i32::from_be_bytes(*partition)))
}

/// The topic's id and the offset in the value of a position.
pub fn read_position(value: &[u8]) -> Option<(Uuid, i64)> {
    let (_, fields) = value.split_first().filter(|(version, _)| POSITION_VERSIONS.contains(version))?;
    let (id, offset) = fields.split_first_chunk()?;
    Some((Uuid(u128::from_be_bytes(*id)), i64::from_be_bytes(offset.try_into().ok()?)))
}

/// The key of an entry of this kind about a partition of one topic, which a later topic of the same name does not share.
pub fn of_origin(kind: u8, partition: i32, topic_id: &str, end: &[u8]) -> Vec<u8> {
    [&[0xFF, kind][..], &partition.to_be_bytes(), topic_id.as_bytes(), end].concat()
}

/// The topic's id, if this is the key of a start.
pub fn started_id(key: &[u8]) -> Option<&str> {
    str::from_utf8(key.strip_prefix(&[0xFF, START])?.get(size_of::<i32>()..)?).ok()
}
