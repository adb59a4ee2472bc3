//! Defines the Compact entry. A leader appends it to a partition's log to make every replica compact that log.
//!
//! Each Compact entry begins a new segment, on every replica. A compaction always ends at such a segment boundary, so all
//! replicas compact the same records. When the entry is committed, each replica compacts its own files (see `compaction`).
//!
//! The payload of a Compact entry is big-endian: a version byte (1), the point `until` where the compaction ends (u64), the
//! leader's time (i64), and the retention time of tombstones (i64). A release that would compute a different result must use
//! another version.

use crate::ids::Index;
use bytes::{Buf, BufMut, Bytes, BytesMut};

const VERSION: u8 = 1;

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

/// The payload of the entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompactCommand {
    /// The records that are compacted.
    pub until: Until,
    /// The leader's time, in milliseconds.
    pub now_ms: i64,
    /// `delete.retention.ms`.
    pub delete_retention_ms: i64,
}

impl CompactCommand {
    pub(crate) fn to_bytes(self) -> Bytes {
        let mut out = BytesMut::with_capacity(25);
        out.put_u8(VERSION);
        out.put_u64(match self.until {
            Until::Nothing => 0,
            Until::Itself => 1,
            Until::Border(index) => index.0,
        });
        out.put_i64(self.now_ms);
        out.put_i64(self.delete_retention_ms);
        out.freeze()
    }

    /// Decodes the payload. `None` if the bytes are none.
    #[must_use]
    pub fn parse(mut bytes: &[u8]) -> Option<CompactCommand> {
        if bytes.try_get_u8().ok()? != VERSION {
            return None;
        }
        let until = match bytes.try_get_u64().ok()? {
            0 => Until::Nothing,
            // No border has this index: every log is born with an entry 1.
            1 => Until::Itself,
            index => Until::Border(Index(index)),
        };
        let command = CompactCommand { until, now_ms: bytes.try_get_i64().ok()?, delete_retention_ms: bytes.try_get_i64().ok()? };
        (bytes.is_empty() && command.delete_retention_ms >= 0).then_some(command)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_survives_encoding_and_another_version_is_refused() {
        for until in [Until::Nothing, Until::Itself, Until::Border(Index(77))] {
            let command = CompactCommand { until, now_ms: -5, delete_retention_ms: 86_400_000 };
            let bytes = command.to_bytes();
            assert_eq!(CompactCommand::parse(&bytes), Some(command));
            assert!((0..bytes.len()).all(|length| CompactCommand::parse(&bytes[..length]).is_none()));
            let mut other = bytes.to_vec();
            other[0] = 2;
            assert_eq!(CompactCommand::parse(&other), None);
        }
    }
}
