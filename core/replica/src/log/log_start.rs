//! Defines the log start offset, and the Raft entry with which a leader advances it on all replicas.
//!
//! To delete old records, the leader appends a *log start entry* to Raft's log, with the new log start offset. When the entry is
//! committed, each replica works out the new start for its own segments, and writes it to disk. When that write is durable, the
//! replica shows the new start to clients, and deletes whole segments before it. So the log start offset never goes back, not
//! even after a crash, and retention does not depend on a follower's clock. A follower that lacks deleted entries gets a
//! snapshot.
//!
//! The payload of a log start entry is the new log start offset, as a big-endian i64.
//!
//! Invariant: the base offset of the first segment is at most the log start offset, unless the log has a compacted part (see
//! `archive_list`).

use crate::ids::{Index, Offset, Term};
use bytes::{Buf, BufMut, Bytes, BytesMut};

/// The start of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LogStart {
    /// The log start offset: the first one that consumers can read.
    pub offset: Offset,
    /// Index of the first entry of the live part, which raft can still send. It begins a segment.
    pub index: Index,
    /// Base offset of that segment.
    pub base_offset: Offset,
    /// Term of the entry before it.
    pub term: Term,
    /// Hash over all entries before it.
    pub chain: u64,
}

impl LogStart {
    /// The start of a log from which nothing was deleted.
    pub(crate) const BIRTH: LogStart =
        LogStart { offset: Offset(0), index: Index(Index::BIRTH.0 + 1), base_offset: Offset(0), term: Term::BIRTH, chain: 0 };
}

impl LogStart {
    /// Encodes the start, little-endian: offset, index, base offset, term, chain.
    pub(crate) fn encode(&self, out: &mut BytesMut) {
        out.put_i64_le(self.offset.0);
        out.put_u64_le(self.index.0);
        out.put_i64_le(self.base_offset.0);
        out.put_u64_le(self.term.0);
        out.put_u64_le(self.chain);
    }

    /// Decodes a start. `None` if no log can start there.
    pub(crate) fn decode(input: &mut Bytes) -> Option<LogStart> {
        let start = LogStart {
            offset: Offset(input.try_get_i64_le().ok()?),
            index: Index(input.try_get_u64_le().ok()?),
            base_offset: Offset(input.try_get_i64_le().ok()?),
            term: Term(input.try_get_u64_le().ok()?),
            chain: input.try_get_u64_le().ok()?,
        };
        let is_start = start.index > Index::BIRTH && start.offset.0 >= 0 && start.base_offset.0 >= 0 && start.term <= Term::MAX;
        is_start.then_some(start)
    }
}

/// The payload of a log start entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct StartCommand {
    /// The first offset that consumers can still read.
    pub offset: Offset,
}

impl StartCommand {
    pub(crate) const BYTES: usize = 8;

    pub(crate) fn to_bytes(self) -> [u8; StartCommand::BYTES] {
        self.offset.0.to_be_bytes()
    }

    /// Decodes the payload. `None` if the bytes are none.
    pub(crate) fn parse(bytes: &[u8]) -> Option<StartCommand> {
        let offset = Offset(i64::from_be_bytes(bytes.try_into().ok()?));
        (offset.0 >= 0).then_some(StartCommand { offset })
    }
}
