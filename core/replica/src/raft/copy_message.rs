//! Messages between a leader and a follower that copies its segments (a snapshot).
//!
//! A follower that copies a snapshot requests the leader's segments part by part, and repeats a request that got no answer. The
//! leader answers with the requested bytes, or stays silent if it does not have them yet. Either side can end the copy. Each
//! message names the log, the Raft term and the snapshot's last entry, so the receiver recognizes late messages of an earlier
//! copy.
//!
//! These messages are little-endian. Each has its kind (u8), the log id (u64), the Raft term (u64) and the snapshot's last index
//! (u64). The rest depends on the kind:
//! - 1 `Ask`: base offset i64 and base index u64 of the segment, position u64, length u32;
//! - 2 `Part`: base index u64, position u64, CRC-32C u32 of the bytes, the bytes;
//! - 3 `Over`: 1 if the snapshot was installed, else 0.

use crate::ids::{Index, LogId, Offset, Term};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use crc_fast::crc32_iscsi as crc32c;

/// Identifies a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SnapshotName {
    pub log_id: LogId,
    /// Term of the leader that sent it.
    pub term: Term,
    /// Its last entry.
    pub last: Index,
}

/// A message about a snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum CopyMessage {
    /// To the leader: send this range of a segment.
    Ask { base_offset: Offset, base_index: Index, position: u64, length: u32 },
    /// To the follower: the bytes of a range.
    Part { base_index: Index, position: u64, data: Bytes },
    /// To either: the copy has ended.
    Over { is_done: bool },
}

impl CopyMessage {
    pub(crate) fn encode(&self, name: SnapshotName) -> Bytes {
        let mut out = BytesMut::with_capacity(64);
        out.put_u8(match self {
            CopyMessage::Ask { .. } => 1,
            CopyMessage::Part { .. } => 2,
            CopyMessage::Over { .. } => 3,
        });
        out.put_u64_le(name.log_id.0);
        out.put_u64_le(name.term.0);
        out.put_u64_le(name.last.0);
        match self {
            CopyMessage::Ask { base_offset, base_index, position, length } => {
                out.put_i64_le(base_offset.0);
                out.put_u64_le(base_index.0);
                out.put_u64_le(*position);
                out.put_u32_le(*length);
            }
            CopyMessage::Part { base_index, position, data } => {
                out.put_u64_le(base_index.0);
                out.put_u64_le(*position);
                out.put_u32_le(crc32c(data));
                out.put_slice(data);
            }
            CopyMessage::Over { is_done } => out.put_u8(u8::from(*is_done)),
        }
        out.freeze()
    }

    /// Decodes a message. `None` if the bytes are none.
    pub(crate) fn decode(mut bytes: Bytes) -> Option<(SnapshotName, CopyMessage)> {
        let input = &mut bytes;
        let kind = input.try_get_u8().ok()?;
        let log_id = LogId(input.try_get_u64_le().ok()?);
        let term = Term(input.try_get_u64_le().ok()?);
        let name = SnapshotName { log_id, term, last: Index(input.try_get_u64_le().ok()?) };
        if term > Term::MAX {
            return None;
        }
        let message = match kind {
            1 => CopyMessage::Ask {
                base_offset: Offset(input.try_get_i64_le().ok()?),
                base_index: Index(input.try_get_u64_le().ok()?),
                position: input.try_get_u64_le().ok()?,
                length: input.try_get_u32_le().ok()?,
            },
            2 => {
                let base_index = Index(input.try_get_u64_le().ok()?);
                let position = input.try_get_u64_le().ok()?;
                let crc = input.try_get_u32_le().ok()?;
                let data = input.split_to(input.len());
                if data.is_empty() || crc32c(&data) != crc {
                    return None;
                }
                CopyMessage::Part { base_index, position, data }
            }
            3 => CopyMessage::Over { is_done: input.try_get_u8().ok()? == 1 },
            _ => return None,
        };
        input.is_empty().then_some((name, message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_give_themselves_back_and_nonsense_does_not() {
        let name = SnapshotName { log_id: LogId(7), term: Term(3), last: Index(99) };
        let (base_offset, base_index) = (Offset(5), Index(4));
        for message in [
            CopyMessage::Ask { base_offset, base_index, position: 77, length: 1000 },
            CopyMessage::Part { base_index, position: 77, data: Bytes::from_static(b"batches") },
            CopyMessage::Over { is_done: true },
            CopyMessage::Over { is_done: false },
        ] {
            let bytes = message.encode(name);
            crate::golden::check("copy", &bytes, |bytes| CopyMessage::decode(bytes).is_some());
            assert_eq!(CopyMessage::decode(bytes.clone()), Some((name, message)));
            for length in 0..bytes.len() {
                assert_eq!(CopyMessage::decode(bytes.slice(..length)), None, "cut to {length}");
            }
        }
        let part = CopyMessage::Part { base_index, position: 0, data: Bytes::from_static(b"batches") };
        let mut bad = BytesMut::from(&part.encode(name)[..]);
        *bad.last_mut().expect("it has bytes") ^= 1;
        assert_eq!(CopyMessage::decode(bad.freeze()), None, "a flipped bit");
    }
}
