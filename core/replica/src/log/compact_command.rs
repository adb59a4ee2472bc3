//! Defines the Compact entry. A leader appends it to a partition's log to make every replica compact that log.
//!
//! Each Compact entry begins a new segment, on every replica. A compaction always ends at such a segment boundary, so all
//! replicas compact the same records. When the entry is committed, each replica compacts its own files (see `compaction`).
//!
//! The payload of a Compact entry is big-endian. A release that would compute a different result must use another version.
//!
//! | bytes | field |
//! |---|---|
//! | 1 | version: 1, or 2 from level 3 on |
//! | 8 | [`Until`]: 0 for nothing, 1 for the entry itself, or the index of an earlier entry |
//! | 8 | the leader's time |
//! | 8 | `delete.retention.ms` |
//! | 8 | version 2: the leader's log start offset |
//! | 8 | version 2: the size of a new file |

use crate::ids::{Index, Offset};
use bytes::{Buf, BufMut, Bytes, BytesMut};

const VERSION: u8 = 1;
const VERSION_IN_PIECES: u8 = 2;

/// The records that are compacted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Until {
    /// None: the entry is only a border for later ones.
    Nothing,
    /// Those before the entry itself.
    Itself,
    /// Those before an earlier entry of this kind.
    Border(Index),
}

/// The part of the payload that all versions have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompactCommand {
    /// The records that are compacted.
    pub until: Until,
    /// The leader's time, in milliseconds.
    pub now_ms: i64,
    /// `delete.retention.ms`.
    pub delete_retention_ms: i64,
}

/// The leader's values for a compaction in pieces. With their own, replicas could write different files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InPieces {
    /// The log start offset. Earlier records go.
    pub start: Offset,
    /// A new file takes no batch beyond this size, except its first one.
    pub file_bytes_max: u64,
}

/// The payload of the entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompactEntry {
    /// The compaction that the leader has requested.
    pub command: CompactCommand,
    /// `None` in version 1.
    pub pieces: Option<InPieces>,
}

impl CompactCommand {
    pub(crate) fn to_bytes(self, pieces: Option<InPieces>) -> Bytes {
        let mut out = BytesMut::with_capacity(41);
        out.put_u8(if pieces.is_some() { VERSION_IN_PIECES } else { VERSION });
        out.put_u64(match self.until {
            Until::Nothing => 0,
            Until::Itself => 1,
            Until::Border(index) => index.0,
        });
        out.put_i64(self.now_ms);
        out.put_i64(self.delete_retention_ms);
        if let Some(InPieces { start, file_bytes_max }) = pieces {
            out.put_i64(start.0);
            out.put_u64(file_bytes_max);
        }
        out.freeze()
    }

    /// Decodes the payload. `None` if the bytes are none.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<CompactCommand> {
        CompactEntry::parse(bytes).map(|entry| entry.command)
    }
}

impl CompactEntry {
    /// Decodes the payload. `None` if the bytes are none.
    #[must_use]
    pub fn parse(mut bytes: &[u8]) -> Option<CompactEntry> {
        let version = bytes.try_get_u8().ok()?;
        let until = match bytes.try_get_u64().ok()? {
            0 => Until::Nothing,
            // No border has this index: every log is born with an entry 1.
            1 => Until::Itself,
            index => Until::Border(Index(index)),
        };
        let command = CompactCommand { until, now_ms: bytes.try_get_i64().ok()?, delete_retention_ms: bytes.try_get_i64().ok()? };
        let pieces = match version {
            VERSION => None,
            VERSION_IN_PIECES => {
                Some(InPieces { start: Offset(bytes.try_get_i64().ok()?), file_bytes_max: bytes.try_get_u64().ok()? })
            }
            _ => return None,
        };
        (bytes.is_empty() && command.delete_retention_ms >= 0).then_some(CompactEntry { command, pieces })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_survives_encoding_and_another_version_is_refused() {
        for until in [Until::Nothing, Until::Itself, Until::Border(Index(77))] {
            for pieces in [None, Some(InPieces { start: Offset(3), file_bytes_max: 900 })] {
                let command = CompactCommand { until, now_ms: -5, delete_retention_ms: 86_400_000 };
                let bytes = command.to_bytes(pieces);
                assert_eq!(CompactEntry::parse(&bytes), Some(CompactEntry { command, pieces }));
                assert!((0..bytes.len()).all(|length| CompactCommand::parse(&bytes[..length]).is_none()));
                let mut other = bytes.to_vec();
                other[0] += 1;
                assert_eq!(CompactCommand::parse(&other), None);
            }
        }
    }
}
