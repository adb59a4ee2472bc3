//! Encodes and decodes *frames*, the unit that brokers send to each other. One frame carries the Raft messages of many
//! partitions, and the messages of other modules.
//!
//! A frame comes from another broker, but the decoder treats it as hostile. It checks every length, and the structure and CRC of
//! every batch, and drops the whole frame if anything is wrong. Frames have their own encoding in place of the Raft library's
//! protobuf, so the broker never parses protobuf from the network.
//!
//! The diagram shows a frame with its byte positions. All numbers are little-endian:
//!
//! ```text
//!  0         1        2    4            8
//!  | version | 0      | 0  | headers    | headers…            | payloads…
//!  | u8 = 1  | u8     | u16| u32 bytes  | `headers` bytes     | in the order of their headers
//!
//!  a header of a raft message:
//!  0     1      2       3    4         8       16     24      32       40       48          56           64
//!  | tag | type | flags | 0  | payload | group | term | index | log    | commit | commit    | reject     |
//!  | = 1 |      |       |    | u32     | u64   | u64  | u64   | term   | u64    | term u64  | hint u64   |
//!
//!  a header of a message of others:
//!  0     1      2         4         8
//!  | tag | kind | u16 = 0 | payload |
//!  | = 2 |      |         | u32     |
//! ```
//!
//! In the header of a Raft message, `type` is the Raft library's number for the message type. In `flags`, 1 means rejected, and 2
//! marks a vote request after a leadership transfer. The payload depends on the type:
//! - An append has the batches of its entries back to back, byte for byte as in the leader's segment. Entry k has index `index +
//!   1 + k` and the term in its batch.
//! - A snapshot has its list of segments (`log/manifest.rs`). `index` and `log term` are those of its last entry.
//! - Other messages have none.
//!
//! Each change of a partition's replica set gets the next epoch. A Raft message carries the epoch that its sender knows, in a
//! header field that Raft leaves unused in that type of message. That field is `reject hint` in messages about votes, and
//! `commit term` in all others. In a leader's messages, `reject hint` has the epoch in which the receiving replica was added
//! (`group/membership.rs`).
//!
//! A frame does not name its sender and its receiver. The connection that carries it identifies both.

use super::ControlMessage;
use crate::ids::{BrokerId, LogId, NUMBER_MAX, Term};
use crate::limits::PEER_FRAME_BYTES_MAX;
use crate::log::walk_run;
use bytes::Bytes;
use raft::eraftpb::{Entry, Message, MessageType};

const VERSION: u8 = 1;
const FRAME_HEADER: usize = 8;
const RAFT_HEADER: usize = 64;
const OTHER_HEADER: usize = 8;
const TAG_RAFT: u8 = 1;
const TAG_OTHER: u8 = 2;
const FLAG_REJECT: u8 = 1;
const FLAG_TRANSFER: u8 = 2;
/// Raft's mark in a vote request that follows a transfer of leadership.
const TRANSFER_CONTEXT: &[u8] = b"CampaignTransfer";
/// The decoder copies payloads below this size out of frames above [`LARGE_FRAME_BYTES`], so that they do not keep the frame in
/// memory.
const SMALL_RUN_BYTES: usize = 4 * 1024;
const LARGE_FRAME_BYTES: usize = 64 * 1024;
/// The decoder reserves memory for at most so many messages before it has checked them.
const MESSAGES_RESERVED_MAX: usize = 64;

/// Why the broker dropped a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FrameError(pub &'static str);

/// A decoded message.
#[derive(Debug)]
pub(crate) enum PeerMessage {
    /// For a group. The decoder sets `from` and `to`.
    Raft(LogId, Message),
    /// For another module.
    Other(ControlMessage),
}

/// A frame under construction.
#[derive(Debug, Default)]
pub(crate) struct FrameBuilder {
    /// Keeps its memory from one frame to the next.
    headers: Vec<u8>,
    payloads: Vec<Bytes>,
    bytes: usize,
}

impl FrameBuilder {
    pub(crate) fn is_empty(&self) -> bool {
        self.headers.is_empty()
    }

    /// Size of the frame so far.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    fn begin(&mut self) {
        if self.headers.is_empty() {
            self.headers.extend_from_slice(&[VERSION, 0, 0, 0, 0, 0, 0, 0]);
            self.bytes = FRAME_HEADER;
        }
    }

    /// Adds a raft message whose entries carry their batches. False if brokers do not exchange messages of this type.
    pub(crate) fn raft(&mut self, log_id: LogId, message: &mut Message) -> bool {
        let Some(kind) = kind_of(message.get_msg_type()) else { return false };
        self.begin();
        let mut length = 0;
        for entry in message.take_entries() {
            length += entry.data.len();
            self.payloads.push(entry.data);
        }
        if message.get_msg_type() == MessageType::MsgSnapshot {
            let mut snapshot = message.take_snapshot();
            message.index = snapshot.get_metadata().index;
            message.log_term = snapshot.get_metadata().term;
            let manifest = snapshot.take_data();
            length = manifest.len();
            self.payloads.push(manifest);
        }
        let mut flags = 0;
        if message.reject {
            flags |= FLAG_REJECT;
        }
        if message.context[..] == *TRANSFER_CONTEXT {
            flags |= FLAG_TRANSFER;
        }
        let mut header = [0; RAFT_HEADER];
        header[..4].copy_from_slice(&[TAG_RAFT, kind, flags, 0]);
        let size = u32::try_from(length).expect("appends are bounded by settings and the largest batch");
        header[4..8].copy_from_slice(&size.to_le_bytes());
        let numbers =
            [log_id.0, message.term, message.index, message.log_term, message.commit, message.commit_term, message.reject_hint];
        header[8..].copy_from_slice(numbers.map(u64::to_le_bytes).as_flattened());
        self.headers.extend_from_slice(&header);
        self.bytes += RAFT_HEADER + length;
        true
    }

    /// Adds a message of another module.
    pub(crate) fn other(&mut self, kind: u8, body: Bytes) {
        self.begin();
        self.headers.extend_from_slice(&[TAG_OTHER, kind, 0, 0]);
        self.headers.extend_from_slice(&u32::try_from(body.len()).expect("the outbox bounds messages").to_le_bytes());
        self.bytes += OTHER_HEADER + body.len();
        if !body.is_empty() {
            self.payloads.push(body);
        }
    }

    /// Takes out the frame's slices. The builder is empty afterwards.
    pub(crate) fn finish(&mut self) -> Vec<Bytes> {
        let headers = &mut self.headers;
        let length = u32::try_from(headers.len() - FRAME_HEADER).expect("a frame's headers are below 4 GiB");
        headers[4..8].copy_from_slice(&length.to_le_bytes());
        let mut slices = Vec::with_capacity(1 + self.payloads.len());
        slices.push(Bytes::copy_from_slice(headers));
        headers.clear();
        slices.append(&mut self.payloads);
        self.bytes = 0;
        slices
    }
}

/// Decodes a frame from `from` to `to`. Returns all messages in order, or an error if anything is wrong.
pub(crate) fn decode(from: BrokerId, to: BrokerId, frame: &Bytes) -> Result<Vec<PeerMessage>, FrameError> {
    let headers_length = if frame.len() < FRAME_HEADER { 0 } else { u32_at(frame, 4) as usize };
    let mut messages = Vec::with_capacity(headers_length.div_ceil(RAFT_HEADER).min(MESSAGES_RESERVED_MAX));
    walk(frame, |piece| piece.decode(from, to, frame).map(|message| messages.push(message)))?;
    Ok(messages)
}

/// Finds the messages of a frame. Checks only their lengths.
pub(super) fn walk(frame: &[u8], mut take: impl FnMut(Piece) -> Result<(), FrameError>) -> Result<(), FrameError> {
    if frame.len() > PEER_FRAME_BYTES_MAX {
        return Err(FrameError("it is too large"));
    }
    if frame.len() < FRAME_HEADER || frame[0] != VERSION || frame[1..4] != [0; 3] {
        return Err(FrameError("it has an unknown version"));
    }
    let headers_length = usize::try_from(u32_at(frame, 4)).map_err(|_| FrameError("its headers are too long"))?;
    if headers_length > frame.len() - FRAME_HEADER {
        return Err(FrameError("its headers are cut short"));
    }
    let headers = &frame[FRAME_HEADER..FRAME_HEADER + headers_length];
    let (mut at, mut payload) = (0, FRAME_HEADER + headers_length);
    while at < headers.len() {
        let size = match headers[at] {
            TAG_RAFT => RAFT_HEADER,
            TAG_OTHER => OTHER_HEADER,
            _ => return Err(FrameError("a header has an unknown tag")),
        };
        if headers.len() - at < size {
            return Err(FrameError("a header is cut short"));
        }
        let length = usize::try_from(u32_at(headers, at + 4)).map_err(|_| FrameError("a payload is too long"))?;
        if length > frame.len() - payload {
            return Err(FrameError("a payload is cut short"));
        }
        take(Piece { header: FRAME_HEADER + at, payload, length })?;
        (at, payload) = (at + size, payload + length);
    }
    if payload < frame.len() { Err(FrameError("bytes are left over")) } else { Ok(()) }
}

/// The positions of one message in its frame.
#[derive(Debug, Clone, Copy)]
pub(super) struct Piece {
    header: usize,
    payload: usize,
    pub length: usize,
}

impl Piece {
    /// The log of a Raft message, or else the kind and the body.
    pub(super) fn peek(self, frame: &[u8]) -> Result<LogId, (u8, &[u8])> {
        let header = &frame[self.header..];
        if header[0] == TAG_OTHER {
            return Err((header[1], &frame[self.payload..][..self.length]));
        }
        Ok(LogId(u64::from_le_bytes(header[8..16].try_into().expect("eight bytes"))))
    }

    #[inline]
    pub(super) fn decode(self, from: BrokerId, to: BrokerId, frame: &Bytes) -> Result<PeerMessage, FrameError> {
        let (header, range) = (&frame[self.header..], self.payload..self.payload + self.length);
        if header[0] == TAG_OTHER {
            if header[2..4] != [0; 2] {
                return Err(FrameError("a header has unknown fields"));
            }
            return Ok(PeerMessage::Other(ControlMessage { kind: header[1], body: frame.slice(range) }));
        }
        let is_copied = self.length < SMALL_RUN_BYTES && frame.len() > LARGE_FRAME_BYTES;
        let payload = if is_copied { Bytes::copy_from_slice(&frame[range]) } else { frame.slice(range) };
        let (log_id, mut message) = decode_raft(&header[..RAFT_HEADER], &payload)?;
        (message.from, message.to) = (from.peer(), to.peer());
        Ok(PeerMessage::Raft(log_id, message))
    }
}

fn decode_raft(header: &[u8], payload: &Bytes) -> Result<(LogId, Message), FrameError> {
    let Some(kind) = message_type(header[1]) else { return Err(FrameError("a message is of an unknown type")) };
    let flags = header[2];
    if flags & !(FLAG_REJECT | FLAG_TRANSFER) != 0 || header[3] != 0 {
        return Err(FrameError("a header has unknown flags"));
    }
    let mut numbers = [0u64; 7];
    for (number, field) in numbers.iter_mut().zip(header[8..].as_chunks().0) {
        *number = u64::from_le_bytes(*field);
        if *number > NUMBER_MAX {
            return Err(FrameError("a number is out of range"));
        }
    }
    let [log_id, term, index, log_term, commit, commit_term, reject_hint] = numbers;
    if term == 0 {
        return Err(FrameError("a message has no term"));
    }
    if term.max(log_term).max(commit_term) > Term::MAX.0 {
        return Err(FrameError("a term is out of range"));
    }
    let mut message = Message::default();
    message.set_msg_type(kind);
    message.term = term;
    message.index = index;
    message.log_term = log_term;
    message.commit = commit;
    message.commit_term = commit_term;
    message.reject = flags & FLAG_REJECT != 0;
    message.reject_hint = reject_hint;
    if flags & FLAG_TRANSFER != 0 {
        message.context = Bytes::from_static(TRANSFER_CONTEXT);
    }
    if kind == MessageType::MsgAppend {
        if index == 0 || log_term == 0 {
            return Err(FrameError("an append follows no entry"));
        }
        message.entries = decode_entries(&message, payload)?.into();
    } else if kind == MessageType::MsgSnapshot {
        if index == 0 || log_term == 0 || payload.is_empty() {
            return Err(FrameError("a snapshot is empty"));
        }
        let snapshot = message.mut_snapshot();
        snapshot.mut_metadata().index = index;
        snapshot.mut_metadata().term = log_term;
        snapshot.data = payload.clone();
    } else if !payload.is_empty() {
        return Err(FrameError("a message that has no payload comes with one"));
    }
    Ok((LogId(log_id), message))
}

fn decode_entries(message: &Message, payload: &Bytes) -> Result<Vec<Entry>, FrameError> {
    let mut entries: Vec<Entry> = Vec::new();
    let mut index = message.index;
    let mut last_term = message.log_term;
    let mut descends = false;
    walk_run(payload, |batch, bytes| {
        index += 1;
        descends |= batch.term.0 < last_term;
        last_term = batch.term.0;
        let mut entry = Entry::default();
        entry.index = index;
        entry.term = batch.term.0;
        entry.data = bytes;
        entries.push(entry);
    })
    .map_err(FrameError)?;
    if descends {
        return Err(FrameError("an entry is older than the one before it"));
    }
    if last_term > message.term {
        return Err(FrameError("an entry is newer than its sender's term"));
    }
    Ok(entries)
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes"))
}

/// The types that brokers exchange, by raft's numbers.
const TYPES: [(MessageType, u8); 10] = [
    (MessageType::MsgAppend, 3),
    (MessageType::MsgAppendResponse, 4),
    (MessageType::MsgRequestVote, 5),
    (MessageType::MsgRequestVoteResponse, 6),
    (MessageType::MsgSnapshot, 7),
    (MessageType::MsgHeartbeat, 8),
    (MessageType::MsgHeartbeatResponse, 9),
    (MessageType::MsgTimeoutNow, 14),
    (MessageType::MsgRequestPreVote, 17),
    (MessageType::MsgRequestPreVoteResponse, 18),
];

fn kind_of(wanted: MessageType) -> Option<u8> {
    TYPES.iter().find(|(kind, _)| *kind == wanted).map(|(_, number)| *number)
}

fn message_type(wanted: u8) -> Option<MessageType> {
    TYPES.iter().find(|(_, number)| *number == wanted).map(|(kind, _)| *kind)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{Offset, Term};
    use crate::log::{encode_private, test_batch};
    use crate::random::Random;
    use crate::record::{PrivateKind, patch_offset_and_epoch};

    fn sample() -> Bytes {
        let mut data = test_batch(3, 40, -1, 5);
        patch_offset_and_epoch(&mut data, Offset(10), Term(4).leader_epoch());
        let empty = encode_private(PrivateKind::Noop, Offset(13), Term(5), &[]);
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgAppend);
        message.term = 5;
        message.index = 7;
        message.log_term = 4;
        message.commit = 6;
        let mut entries = Vec::new();
        for (number, (term, bytes)) in [(4, data.freeze()), (5, empty)].into_iter().enumerate() {
            let mut entry = Entry::default();
            entry.index = 8 + number as u64;
            entry.term = term;
            entry.data = bytes;
            entries.push(entry);
        }
        message.entries = entries.into();
        let mut vote = Message::default();
        vote.set_msg_type(MessageType::MsgRequestVote);
        vote.term = 9;
        vote.context = Bytes::from_static(TRANSFER_CONTEXT);
        let mut builder = FrameBuilder::default();
        assert!(builder.raft(LogId(3), &mut message));
        builder.other(2, Bytes::from_static(b"table"));
        assert!(builder.raft(LogId(4), &mut vote));
        let bytes = builder.bytes();
        let slices = builder.finish();
        let frame = Bytes::from(slices.concat());
        assert_eq!(frame.len(), bytes);
        frame
    }

    #[test]
    fn a_frame_gives_its_messages_back() {
        crate::golden::check("frame", &sample(), |bytes| decode(BrokerId(0), BrokerId(1), &bytes).is_ok());
        let messages = decode(BrokerId(0), BrokerId(1), &sample()).expect("it is a frame");
        let [PeerMessage::Raft(LogId(3), append), PeerMessage::Other(other), PeerMessage::Raft(LogId(4), vote)] = &messages[..]
        else {
            panic!("{messages:?}")
        };
        assert_eq!((append.from, append.to, append.index, append.commit), (1, 2, 7, 6));
        assert_eq!(append.entries.iter().map(|entry| (entry.index, entry.term)).collect::<Vec<_>>(), [(8, 4), (9, 5)]);
        assert_eq!(other, &ControlMessage { kind: 2, body: Bytes::from_static(b"table") });
        assert_eq!((vote.term, &vote.context[..]), (9, TRANSFER_CONTEXT));
    }

    #[test]
    fn a_frame_above_the_bound_is_refused_for_its_size() {
        let refused =
            |length: usize| decode(BrokerId(1), BrokerId(2), &Bytes::from(vec![0; length])).expect_err("zeros are no frame");
        assert_eq!(refused(PEER_FRAME_BYTES_MAX + 1).0, "it is too large");
        assert_ne!(refused(PEER_FRAME_BYTES_MAX).0, "it is too large");
    }

    #[test]
    fn no_cut_frame_is_taken() {
        let frame = sample();
        for length in 0..frame.len() {
            assert!(decode(BrokerId(0), BrokerId(1), &frame.slice(..length)).is_err(), "cut to {length}");
        }
    }

    #[test]
    fn random_bytes_and_flipped_bits_never_panic() {
        let frame = sample();
        let mut random = Random::stream(1, 1);
        for _ in 0..20_000 {
            let mut bytes = bytes::BytesMut::from(&frame[..]);
            for _ in 0..random.between(1, 4) {
                let at = usize::try_from(random.below(bytes.len() as u64)).expect("small");
                bytes[at] = u8::try_from(random.below(256)).expect("a byte");
            }
            let _ = decode(BrokerId(0), BrokerId(1), &bytes.freeze());
        }
    }
}
