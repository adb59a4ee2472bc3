//! Parses the messages in a frame between brokers, for the simulator's checks and its list of events. `core/replica/src/raft/frame.rs`
//! shows the format.
//!
//! The simulator's parser of frames between brokers shares no code with the broker's, on purpose. It validates nothing, and stops
//! where the bytes end.

use ottla_core::ids::{Index, LogId, Term};

pub(crate) const FRAME_HEADER: usize = 8;
pub(crate) const RAFT_HEADER: usize = 64;
pub(crate) const OTHER_HEADER: usize = 8;
pub(crate) const TAG_RAFT: u8 = 1;

pub(crate) const APPEND: u8 = 3;
pub(crate) const APPEND_RESPONSE: u8 = 4;
pub(crate) const VOTE: u8 = 5;
pub(crate) const VOTE_RESPONSE: u8 = 6;
pub(crate) const SNAPSHOT: u8 = 7;
pub(crate) const HEARTBEAT: u8 = 8;
pub(crate) const HEARTBEAT_RESPONSE: u8 = 9;
pub(crate) const TIMEOUT_NOW: u8 = 14;
pub(crate) const PRE_VOTE: u8 = 17;
pub(crate) const PRE_VOTE_RESPONSE: u8 = 18;

/// The header of a raft message.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RaftMessage {
    pub(crate) kind: u8,
    pub(crate) is_rejected: bool,
    pub(crate) log_id: LogId,
    pub(crate) term: Term,
    pub(crate) index: Index,
    /// The term of the entry at `index`.
    pub(crate) log_term: Term,
    pub(crate) commit: Index,
    /// The sender's epoch of the members.
    pub(crate) epoch: u64,
}

/// The header of a message.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Message {
    Raft(RaftMessage),
    /// A message of another module, with the number of its kind.
    Other(u8),
}

/// The messages of a frame with their payloads.
pub(crate) fn messages(frame: &[u8]) -> impl Iterator<Item = (Message, &[u8])> {
    let size = |bytes: &[u8]| usize::try_from(u32::from_le_bytes(bytes.get(4..8)?.try_into().ok()?)).ok();
    let parts = size(frame).and_then(|headers| frame[FRAME_HEADER..].split_at_checked(headers));
    let (mut headers, mut payloads) = parts.unwrap_or_default();
    std::iter::from_fn(move || {
        let is_raft = *headers.first()? == TAG_RAFT;
        let (header, payload);
        (header, headers) = headers.split_at_checked(if is_raft { RAFT_HEADER } else { OTHER_HEADER })?;
        (payload, payloads) = payloads.split_at_checked(size(header)?)?;
        if !is_raft {
            return Some((Message::Other(header[1]), payload));
        }
        let long = |from: usize| u64::from_le_bytes(header[from..from + 8].try_into().expect("eight bytes"));
        let message = RaftMessage {
            kind: header[1],
            is_rejected: header[2] & 1 != 0,
            log_id: LogId(long(8)),
            term: Term(long(16)),
            index: Index(long(24)),
            log_term: Term(long(32)),
            commit: Index(long(40)),
            epoch: long(if matches!(header[1], VOTE | VOTE_RESPONSE | PRE_VOTE | PRE_VOTE_RESPONSE) { 56 } else { 48 }),
        };
        Some((Message::Raft(message), payload))
    })
}
