//! The messages between brokers about the objects in their stores.
//!
//! ```text
//! | kind u8 | log id u64 | body |
//!   0 question: | number u64 | first and end offset of the objects that must exist, i64 each | the same for those to read |
//!               | the entry that adds the segment to a list |
//!   1 answer:   | number u64 | 0 good, 1 unknown, 2 missing, 3 damaged |
//!   2 doubt:    | offset i64 |
//! ```
//!
//! Numbers are big-endian. A broker ignores unknown kinds, so a new form takes a new kind.

use crate::ids::{Index, LogId, Offset};
use crate::log::{RemoteCommand, RemoteSegment};
use crate::remote::{Finding, Scope};
use bytes::{Buf, BufMut, Bytes};

/// The number of these messages in a frame. The released enum `MessageKind` has the other numbers.
pub(in crate::broker) const STORE_MESSAGE: u8 = 60;

const FINDINGS: [Finding; 4] = [Finding::Good, Finding::Unknown, Finding::Missing, Finding::Damaged];

#[derive(Clone, PartialEq, Debug)]
pub(super) enum Message {
    /// A leader asks whether the receiver's store has a segment.
    Question(u64, RemoteSegment, Scope),
    Answer(u64, Finding),
    /// A former leader asks the present one to read the object with this offset.
    Doubt(Offset),
}

pub(in crate::broker) fn log_of_message(bytes: &[u8]) -> Option<LogId> {
    bytes.get(1..)?.try_get_u64().ok().map(LogId)
}

impl Message {
    pub(super) fn encode(&self, log_id: LogId) -> Bytes {
        let mut bytes = vec![0];
        bytes.put_u64(log_id.0);
        match self {
            Message::Question(number, segment, Scope { present, whole }) => {
                bytes.put_u64(*number);
                [present.start, present.end, whole.start, whole.end].iter().for_each(|offset| bytes.put_i64(offset.0));
                bytes.put_slice(&RemoteCommand::Add(*segment, Index(0)).encode());
            }
            Message::Answer(number, finding) => {
                bytes[0] = 1;
                bytes.put_u64(*number);
                bytes.extend((0..).zip(FINDINGS).find(|(_, other)| other == finding).map(|(code, _): (u8, _)| code));
            }
            Message::Doubt(offset) => {
                bytes[0] = 2;
                bytes.put_i64(offset.0);
            }
        }
        bytes.into()
    }

    pub(super) fn decode(mut bytes: &[u8]) -> Option<(LogId, Message)> {
        let (kind, log_id) = (bytes.try_get_u8().ok()?, LogId(bytes.try_get_u64().ok()?));
        let message = match kind {
            0 => {
                let number = bytes.try_get_u64().ok()?;
                let mut range = || Some(Offset(bytes.try_get_i64().ok()?)..Offset(bytes.try_get_i64().ok()?));
                let scope = Scope { present: range()?, whole: range()? };
                let RemoteCommand::Add(segment, _) = RemoteCommand::decode(bytes)? else { return None };
                Message::Question(number, segment, scope)
            }
            1 => Message::Answer(bytes.try_get_u64().ok()?, *FINDINGS.get(usize::from(bytes.try_get_u8().ok()?))?),
            2 => Message::Doubt(Offset(bytes.try_get_i64().ok()?)),
            _ => return None,
        };
        Some((log_id, message))
    }
}
