//! A broker that lost its disk uses these messages to ask the other voters about its earlier votes and acknowledgements.
//! `recalls.rs` explains when and why.
//!
//! These messages are little-endian, and each covers many logs. A message has its kind (u8), `folder` (u64), `life` (u64) and
//! `count` (u16). Then it has `count` items, whose form depends on the kind:
//! - Kind 1, `Ask`: log id u64, round u32, last index u64, and a byte that is 1 if the replica takes no part in Raft yet, else 0.
//!   A forced question adds 2 to that byte.
//!   `folder` is the id of the asking broker's data folder. `life` is a random number that identifies this start of that broker.
//! - Kind 3 is the same, but each item ends with the epoch of the log's replica set (u64). A broker uses it if one such epoch is
//!   not 0.
//! - Kind 2, `Tell`: log id u64, round u32, answer u8, term u64, and term and index of the last entry (u64 each). The answer is 1
//!   if the answering replica has no Raft state either, and 2 if it has none but has heard that another replica has. It is 3 if
//!   the term and last entry are valid. 4 is like 3, and adds that the asking replica is new and has forgotten nothing. `folder`
//!   is that of the answering broker, and `life` repeats that of the question. A u64 after `count` identifies this start of the
//!   answering broker, so that the asking broker notices a restart between two answers.

use crate::ids::{Index, LogId, NUMBER_MAX, Term};
use crate::limits::RECALL_ITEMS_MAX;
use crate::log::Position;
use bytes::{Buf, BufMut, Bytes, BytesMut};

/// One question.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Ask {
    pub log_id: LogId,
    /// Number of the round, per group, since the asker started.
    pub round: u32,
    /// The last entry that the asker has on disk.
    pub last: Index,
    /// Whether the asker's replica takes no part in raft yet.
    pub is_mute: bool,
    /// Whether the asker goes on even if a majority is lost.
    pub is_forced: bool,
    /// The epoch of the asker's members.
    pub epoch: u64,
}

/// The answer of another replica of the group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Told {
    /// It knows nothing: its disk was empty too.
    Nothing,
    /// It knows nothing, but heard that the group has a past.
    Past,
    /// Its term, and the end of its log in memory.
    Something {
        term: Term,
        last: Position,
        /// It was born when it knew that this data folder of the asker was empty. So the asker's replica is new too.
        is_birth: bool,
    },
}

/// One answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Tell {
    pub log_id: LogId,
    /// The round of the question.
    pub round: u32,
    pub told: Told,
}

/// One message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RecallMessage {
    Ask { folder: u64, life: u64, asked: Vec<Ask> },
    Tell { folder: u64, life: u64, teller: u64, told: Vec<Tell> },
}

impl RecallMessage {
    /// # Panics
    /// The message has more than [`RECALL_ITEMS_MAX`] items.
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = BytesMut::new();
        let (kind, folder, life, count) = match self {
            RecallMessage::Ask { folder, life, asked } => {
                (if asked.iter().any(|ask| ask.epoch > 0) { 3 } else { 1 }, folder, life, asked.len())
            }
            RecallMessage::Tell { folder, life, told, .. } => (2, folder, life, told.len()),
        };
        assert!(count <= RECALL_ITEMS_MAX, "a message of {count} items");
        out.put_u8(kind);
        out.put_u64_le(*folder);
        out.put_u64_le(*life);
        out.put_u16_le(u16::try_from(count).expect("bounded above"));
        match self {
            RecallMessage::Ask { asked, .. } => {
                for ask in asked {
                    out.put_u64_le(ask.log_id.0);
                    out.put_u32_le(ask.round);
                    out.put_u64_le(ask.last.0);
                    out.put_u8(u8::from(ask.is_mute) + 2 * u8::from(ask.is_forced));
                    if kind == 3 {
                        out.put_u64_le(ask.epoch);
                    }
                }
            }
            RecallMessage::Tell { teller, told, .. } => {
                out.put_u64_le(*teller);
                for tell in told {
                    out.put_u64_le(tell.log_id.0);
                    out.put_u32_le(tell.round);
                    let (what, term, last_term, last_index) = match tell.told {
                        Told::Nothing => (1, 0, 0, 0),
                        Told::Past => (2, 0, 0, 0),
                        Told::Something { term, last, is_birth } => {
                            (if is_birth { 4 } else { 3 }, term.0, last.term.0, last.index.0)
                        }
                    };
                    out.put_u8(what);
                    out.put_u64_le(term);
                    out.put_u64_le(last_term);
                    out.put_u64_le(last_index);
                }
            }
        }
        out.freeze()
    }

    /// Decodes a message. `None` if the bytes are none.
    pub(crate) fn decode(mut bytes: Bytes) -> Option<RecallMessage> {
        let input = &mut bytes;
        let kind = input.try_get_u8().ok()?;
        let folder = input.try_get_u64_le().ok()?;
        let life = input.try_get_u64_le().ok()?;
        let count = usize::from(input.try_get_u16_le().ok()?);
        if count > RECALL_ITEMS_MAX {
            return None;
        }
        let message = match kind {
            1 | 3 => {
                let mut asked = Vec::with_capacity(count);
                for _ in 0..count {
                    let log_id = LogId(input.try_get_u64_le().ok()?);
                    let round = input.try_get_u32_le().ok()?;
                    let last = Index(number(input, NUMBER_MAX)?);
                    let flags = input.try_get_u8().ok()?;
                    let (is_mute, is_forced) = (flags & 1 > 0, flags & 2 > 0);
                    let epoch = if kind == 3 { input.try_get_u64_le().ok()? } else { 0 };
                    asked.push(Ask { log_id, round, last, is_mute, is_forced, epoch });
                }
                RecallMessage::Ask { folder, life, asked }
            }
            2 => {
                let teller = input.try_get_u64_le().ok()?;
                let mut told = Vec::with_capacity(count);
                for _ in 0..count {
                    let log_id = LogId(input.try_get_u64_le().ok()?);
                    let round = input.try_get_u32_le().ok()?;
                    let what = input.try_get_u8().ok()?;
                    let term = Term(number(input, Term::MAX.0)?);
                    let last = Position { term: Term(number(input, Term::MAX.0)?), index: Index(number(input, NUMBER_MAX)?) };
                    let told_here = match what {
                        1 => Told::Nothing,
                        2 => Told::Past,
                        3 | 4 if term >= last.term && last.index >= Index::BIRTH => {
                            Told::Something { term, last, is_birth: what == 4 }
                        }
                        _ => return None,
                    };
                    told.push(Tell { log_id, round, told: told_here });
                }
                RecallMessage::Tell { folder, life, teller, told }
            }
            _ => return None,
        };
        input.is_empty().then_some(message)
    }
}

/// The next number, if it is in range.
fn number(input: &mut Bytes, max: u64) -> Option<u64> {
    input.try_get_u64_le().ok().filter(|number| *number <= max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_give_themselves_back_and_nonsense_does_not() {
        let ask = Ask { log_id: LogId(7), round: 3, last: Index(9), is_mute: true, is_forced: false, epoch: 0 };
        let last = Position { term: Term(4), index: Index(88) };
        let tell = |told| Tell { log_id: LogId(7), round: 3, told };
        let told = vec![
            tell(Told::Nothing),
            tell(Told::Past),
            tell(Told::Something { term: Term(5), last, is_birth: false }),
            tell(Told::Something { term: Term(4), last, is_birth: true }),
        ];
        for message in [
            RecallMessage::Ask { folder: 1, life: 2, asked: vec![ask, Ask { is_mute: false, epoch: 0, ..ask }] },
            RecallMessage::Tell { folder: 1, life: 2, teller: 3, told },
        ] {
            let bytes = message.encode();
            crate::golden::check("recall", &bytes, |bytes| RecallMessage::decode(bytes).is_some());
            assert_eq!(RecallMessage::decode(bytes.clone()), Some(message));
            for length in 0..bytes.len() {
                assert_eq!(RecallMessage::decode(bytes.slice(..length)), None, "cut to {length}");
            }
            assert_eq!(RecallMessage::decode([&bytes[..], &[0]].concat().into()), None, "something follows");
        }
        let decoded = |term: u64, last: (u64, u64)| {
            let last = Position { term: Term(last.0), index: Index(last.1) };
            let told = vec![tell(Told::Something { term: Term(term), last, is_birth: false })];
            RecallMessage::decode(RecallMessage::Tell { folder: 1, life: 2, teller: 3, told }.encode())
        };
        assert!(decoded(6, (6, 88)).is_some());
        assert_eq!(decoded(5, (6, 88)), None, "a log that is newer than its term");
        assert_eq!(decoded(6, (6, 0)), None, "a log that ends before every log begins");
        assert!(decoded(Term::MAX.0, (6, 88)).is_some());
        assert_eq!(decoded(Term::MAX.0 + 1, (6, 88)), None, "a term that no election reaches");
    }

    #[test]
    fn a_message_of_too_many_items_is_dropped() {
        let ask = Ask { log_id: LogId(7), round: 3, last: Index(9), is_mute: true, is_forced: false, epoch: 0 };
        let asked = vec![ask; RECALL_ITEMS_MAX];
        let bytes = RecallMessage::Ask { folder: 1, life: 2, asked }.encode();
        assert!(RecallMessage::decode(bytes.clone()).is_some());
        let mut more = BytesMut::from(&bytes[..]);
        more[17..19].copy_from_slice(&u16::try_from(RECALL_ITEMS_MAX + 1).expect("small").to_le_bytes());
        more.extend_from_slice(&bytes[19..40]);
        assert_eq!(RecallMessage::decode(more.freeze()), None);
    }
}
