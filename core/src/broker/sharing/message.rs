//! The messages between brokers about share groups. Each question goes to the leader of a log.
//!
//! ```text
//! question: | kind u8 | number u64 | log id u64 | body |
//!   0 load:    | partition's log id u64 | length u32 | group id |
//!   1 store:   the same, then | expected stamp u64 | progress, as in its record |
//!   2 end:     nothing
//!   3 letters: | record batch |
//!   4 reminder: as a load
//!   5 census:  as a load; the log id has no meaning
//! answer:   | 255 | number u64 | error code i16 | body |
//!   after a load: progress, if any; after an end: high watermark i64, log start i64;
//!   after a reminder: why the letters wait, in UTF-8; after a census: the log ids u64 in which letters of the group wait
//! ```
//!
//! Numbers are big-endian. A broker ignores unknown kinds, so a new form takes a new kind.

use super::Key;
use crate::ids::LogId;
use crate::protocol::ErrorCode;
use crate::share::Progress;
use bytes::{Buf, BufMut, Bytes};

const LOAD: u8 = 0;
const STORE: u8 = 1;
const END: u8 = 2;
const LETTERS: u8 = 3;
const REMINDER: u8 = 4;
const CENSUS: u8 = 5;
const ANSWER: u8 = 255;

#[derive(Clone, PartialEq, Debug)]
pub(super) enum Message {
    Question { number: u64, log_id: LogId, question: Question },
    Answer { number: u64, answer: Answer },
}

#[derive(Clone, PartialEq, Debug)]
pub(super) enum Question {
    Load(Key),
    Store { key: Key, expected: u64, progress: Progress },
    End,
    Letters(Bytes),
    Reminder(Key),
    Census(Key),
}

pub(super) type Answer = Result<Bytes, ErrorCode>;

/// The shard with the log of a question, or the one whose number an answer repeats.
pub(in crate::broker) fn receiving_shard(mut bytes: &[u8], owner: impl Fn(LogId) -> u8) -> Option<u8> {
    let (kind, number) = (bytes.try_get_u8().ok()?, bytes.try_get_u64().ok()?);
    Some(if kind == ANSWER { crate::broker::shards::shard_in(number) } else { owner(LogId(bytes.try_get_u64().ok()?)) })
}

impl Message {
    pub(super) fn encode(&self) -> Bytes {
        let mut bytes = vec![ANSWER];
        match self {
            Message::Answer { number, answer } => {
                bytes.put_u64(*number);
                bytes.put_i16(answer.as_ref().err().map_or(0, |error| error.code()));
                bytes.put_slice(answer.as_deref().unwrap_or_default());
            }
            Message::Question { number, log_id, question } => {
                bytes.put_u64(*number);
                bytes.put_u64(log_id.0);
                let kind = question.put(&mut bytes);
                bytes[0] = kind;
            }
        }
        bytes.into()
    }

    pub(super) fn decode(mut bytes: Bytes) -> Option<Message> {
        let (kind, number) = (bytes.try_get_u8().ok()?, bytes.try_get_u64().ok()?);
        if kind == ANSWER {
            let error = ErrorCode::from_code(bytes.try_get_i16().ok()?)?;
            return Some(Message::Answer { number, answer: if error == ErrorCode::None { Ok(bytes) } else { Err(error) } });
        }
        let log_id = LogId(bytes.try_get_u64().ok()?);
        let question = match kind {
            LOAD => Question::Load(take_key(&mut bytes)?),
            STORE => Question::Store {
                key: take_key(&mut bytes)?,
                expected: bytes.try_get_u64().ok()?,
                progress: Progress::decode(&bytes)?,
            },
            END => Question::End,
            LETTERS => Question::Letters(bytes),
            REMINDER => Question::Reminder(take_key(&mut bytes)?),
            CENSUS => Question::Census(take_key(&mut bytes)?),
            _ => return None,
        };
        Some(Message::Question { number, log_id, question })
    }
}

impl Question {
    /// Writes the body, and returns the kind.
    fn put(&self, bytes: &mut Vec<u8>) -> u8 {
        if let Question::Load(key) | Question::Store { key, .. } | Question::Reminder(key) | Question::Census(key) = self {
            bytes.put_u64(key.log_id.0);
            bytes.put_u32(u32::try_from(key.group.len()).expect("a group id has at most 32,767 bytes"));
            bytes.put_slice(key.group.as_bytes());
        }
        match self {
            Question::Load(_) => LOAD,
            Question::End => END,
            Question::Reminder(_) => REMINDER,
            Question::Census(_) => CENSUS,
            Question::Store { expected, progress, .. } => {
                bytes.put_u64(*expected);
                bytes.extend(progress.encode());
                STORE
            }
            Question::Letters(batch) => {
                bytes.put_slice(batch);
                LETTERS
            }
        }
    }
}

fn take_key(bytes: &mut Bytes) -> Option<Key> {
    let (log_id, length) = (LogId(bytes.try_get_u64().ok()?), bytes.try_get_u32().ok()? as usize);
    let group = str::from_utf8(bytes.get(..length)?).ok()?.into();
    bytes.advance(length);
    Some(Key { log_id, group })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bytes_between_brokers_never_change() {
        let (key, progress) = (Key::new(LogId(3), &"g".into()), Progress::at(5));
        let asked = |question| Message::Question { number: 1, log_id: LogId(2), question };
        let [one, two, three, four] = [1, 2, 3, 4].map(u64::to_be_bytes);
        let stored = progress.encode();
        let cases: [(Message, &[&[u8]]); 8] = [
            (asked(Question::Census(key.clone())), &[&[5], &one, &two, &three, b"\0\0\0\x01g"]),
            (asked(Question::Reminder(key.clone())), &[&[4], &one, &two, &three, b"\0\0\0\x01g"]),
            (asked(Question::Load(key.clone())), &[&[0], &one, &two, &three, b"\0\0\0\x01g"]),
            (asked(Question::Store { key, expected: 4, progress }), &[&[1], &one, &two, &three, b"\0\0\0\x01g", &four, &stored]),
            (asked(Question::End), &[&[2], &one, &two]),
            (asked(Question::Letters("x".into())), &[&[3], &one, &two, b"x"]),
            (Message::Answer { number: 1, answer: Ok("x".into()) }, &[&[255], &one, b"\0\0x"]),
            (Message::Answer { number: 1, answer: Err(ErrorCode::FencedStateEpoch) }, &[&[255], &one, &[0, 124]]),
        ];
        for (message, parts) in cases {
            let bytes = message.encode();
            assert_eq!(bytes, parts.concat());
            for length in 0..=bytes.len() {
                assert_eq!(Message::decode(bytes.slice(..length)).as_ref() == Some(&message), length == bytes.len());
            }
        }
    }
}
