//! The bytes before a record that has a registered schema. Source: Confluent's wire format.
//!
//! ```text
//! | 0 (1) | schema id (4, big-endian) | Protobuf only: count and message indexes (zigzag varints) | payload ... |
//! ```
//! A count of 0 means the first message.

use crate::Error;
use crate::limits::LEVELS_MAX;
use protox::prost_reflect::prost::encoding::{decode_varint, encode_varint};

/// The schema id and the bytes after it.
pub fn split(bytes: &[u8]) -> Result<(i32, &[u8]), Error> {
    match bytes.split_first_chunk::<5>() {
        Some(([0, id @ ..], rest)) => Ok((i32::from_be_bytes(*id), rest)),
        _ => Err(Error::invalid("The record does not begin with a zero byte and a schema id. Check the format of the source")),
    }
}

/// Takes the message indexes from the front of `rest`.
pub fn take_indexes(rest: &mut &[u8]) -> Result<Vec<usize>, Error> {
    let mut next = || decode_varint(rest).ok().filter(|bits| bits % 2 == 0).and_then(|bits| usize::try_from(bits / 2).ok());
    let indexes = next().filter(|count| *count <= LEVELS_MAX).and_then(|count| (0..count).map(|_| next()).collect());
    indexes.ok_or_else(|| Error::invalid("The record has no valid indexes of a Protobuf message"))
}

/// The bytes before each record of one schema.
pub fn header(id: i32, indexes: Option<&[usize]>) -> Vec<u8> {
    let mut out = vec![0];
    out.extend(id.to_be_bytes());
    match indexes {
        None => {}
        Some([0]) => out.push(0),
        Some(indexes) => [indexes.len()].iter().chain(indexes).for_each(|number| encode_varint(*number as u64 * 2, &mut out)),
    }
    out
}
