//! The window at the end of a key, as Kafka Streams writes it. Times are milliseconds since 1970 as big-endian int64.
//!
//! ```text
//! tumbling, hopping  | key ... | start (8) |
//! session            | key ... | end (8)   | start (8) |
//! ```

use crate::Error;

/// Appends a tumbling or hopping window.
pub fn append_time(key: &mut Vec<u8>, start: i64) {
    key.extend_from_slice(&start.to_be_bytes());
}

/// Appends a session.
pub fn append_session(key: &mut Vec<u8>, start: i64, end: i64) {
    append_time(key, end);
    append_time(key, start);
}

/// The key and the start of its tumbling or hopping window.
pub fn split_time(key: &[u8]) -> Result<(&[u8], i64), Error> {
    let (key, time) =
        key.split_last_chunk().ok_or_else(|| Error::invalid("The key is too short for a window. Check WINDOW_TYPE"))?;
    Ok((key, i64::from_be_bytes(*time)))
}

/// The key, and the start and the end of its session.
pub fn split_session(key: &[u8]) -> Result<(&[u8], i64, i64), Error> {
    let (rest, start) = split_time(key)?;
    let (key, end) = split_time(rest)?;
    Ok((key, start, end))
}
