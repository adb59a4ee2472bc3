//! Messages with which a replica gets the bytes that are damaged on its disk from the other replicas.
//!
//! All numbers are little-endian. A message has a CRC-32C u32 of the rest, its kind u8 and the log id u64. Then follow:
//!
//! ```text
//! 1 Ask     number u64, is new u8, since of asker and of donor u64, first index u64, bytes u32,
//!           and for the archive: base offset i64, made by u64, position u64
//! 2 Answer  number u64, verdict u8, flags u8, end of the leader's log (term, index), settled u64, term before u64,
//!           CRC before u32, and for each entry: index u64, length u32, bytes
//! 3 Renew
//! 4 Refuse  base offset i64, base index u64, position u64
//! 5 Filled
//! ```
//!
//! `comparison_message` has the kinds 6 to 8.

use super::comparison_message::{Question, Sums};
use crate::ids::{Index, LogId, Offset, Term};
use crate::log::{Donation, Position};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use crc_fast::crc32_iscsi as crc32c;

/// A position in a file, which all replicas name by these two numbers.
pub(crate) type FilePlace = (Offset, Index, u64);

/// A question for bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Ask {
    pub number: u64,
    /// Whether the replica asks for this place for the first time. It may then have bytes that it lacked before.
    pub is_new: bool,
    /// The epochs in which the asker's and the donor's replica began, as the asker knows them.
    pub since: (u64, u64),
    /// The first wanted entry. In a question about the archive: the first entry of the asker's live part.
    pub first: Index,
    /// About how many bytes are wanted. With 0, the asker only wants to know who leads.
    pub bytes: u32,
    pub archived: Option<FilePlace>,
}

/// What the donor has of the first wanted byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// It is in the answer.
    Whole = 0,
    /// It is damaged there too.
    Damaged = 1,
    /// The donor has deleted or compacted it.
    Gone = 2,
    /// The donor's log ends before it.
    Lacking = 3,
    /// The donor can't say yet.
    Later = 4,
}

/// The answer to an [`Ask`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Answer {
    pub number: u64,
    pub verdict: Verdict,
    /// Whether the donor takes part in raft, and whether it knows of no damage in this log.
    pub is_open: bool,
    pub is_sound: bool,
    /// If the donor leads: its term and last entry.
    pub lead: Option<Position>,
    /// From the archive, it has one element with unchecked bytes.
    pub donation: Donation,
}

/// A message about damage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RepairMessage {
    Ask(Ask),
    Answer(Answer),
    /// To the leader: this replica needs a snapshot, although it lacks no entry.
    Renew,
    /// To the leader: a file of its snapshot arrived damaged.
    Refuse(FilePlace),
    /// The sender has written fillers, which the other replicas can copy, or has closed a gap that hid entries.
    Filled,
    Question(Question),
    Sums(Sums),
    /// The receiver has another batch at this entry than the sender. With index 0: another archived file.
    Hint(Index),
}

impl RepairMessage {
    pub(crate) fn encode(&self, log_id: LogId) -> Bytes {
        let mut out = BytesMut::zeroed(5);
        out.put_u64_le(log_id.0);
        let put_place = |out: &mut BytesMut, (offset, index, position): FilePlace| {
            out.put_i64_le(offset.0);
            out.put_u64_le(index.0);
            out.put_u64_le(position);
        };
        out[4] = match self {
            RepairMessage::Ask(Ask { number, is_new, since, first, bytes, archived }) => {
                out.put_u64_le(*number);
                out.put_u8(u8::from(*is_new));
                [since.0, since.1, first.0].into_iter().for_each(|word| out.put_u64_le(word));
                out.put_u32_le(*bytes);
                archived.iter().for_each(|place| put_place(&mut out, *place));
                1
            }
            RepairMessage::Answer(Answer { number, verdict, is_open, is_sound, lead, donation }) => {
                out.put_u64_le(*number);
                out.put_u8(*verdict as u8);
                out.put_u8(u8::from(*is_open) | u8::from(*is_sound) << 1 | u8::from(donation.begins_segment) << 2);
                let (term, index) = lead.map_or((0, 0), |lead| (lead.term.0, lead.index.0));
                [term, index, donation.settled.0, donation.term_before.0].into_iter().for_each(|word| out.put_u64_le(word));
                out.put_u32_le(donation.crc_before);
                for (index, data) in &donation.entries {
                    out.put_u64_le(index.0);
                    out.put_u32_le(u32::try_from(data.len()).expect("a part of one read"));
                    out.put_slice(data);
                }
                2
            }
            RepairMessage::Renew => 3,
            RepairMessage::Filled => 5,
            RepairMessage::Question(question) => {
                question.encode(&mut out);
                6
            }
            RepairMessage::Sums(sums) => {
                sums.encode(&mut out);
                7
            }
            RepairMessage::Hint(index) => {
                out.put_u64_le(index.0);
                8
            }
            RepairMessage::Refuse(place) => {
                put_place(&mut out, *place);
                4
            }
        };
        let crc = crc32c(&out[4..]);
        out[..4].copy_from_slice(&crc.to_le_bytes());
        out.freeze()
    }

    /// Decodes a message. `None` if the bytes are none.
    pub(crate) fn decode(mut bytes: Bytes) -> Option<(LogId, RepairMessage)> {
        let input = &mut bytes;
        if input.try_get_u32_le().ok()? != crc32c(input) {
            return None;
        }
        let (kind, log_id) = (input.try_get_u8().ok()?, LogId(word(input)?));
        let message = match kind {
            1 => RepairMessage::Ask(Ask {
                number: word(input)?,
                is_new: input.try_get_u8().ok()? == 1,
                since: (word(input)?, word(input)?),
                first: Index(word(input)?),
                bytes: input.try_get_u32_le().ok()?,
                archived: if input.is_empty() { None } else { Some(place(input)?) },
            }),
            2 => RepairMessage::Answer(answer(input)?),
            3 => RepairMessage::Renew,
            4 => RepairMessage::Refuse(place(input)?),
            5 => RepairMessage::Filled,
            6 => RepairMessage::Question(Question::decode(input)?),
            7 => RepairMessage::Sums(Sums::decode(input)?),
            8 => RepairMessage::Hint(Index(word(input)?)),
            _ => return None,
        };
        input.is_empty().then_some((log_id, message))
    }
}

fn word(input: &mut Bytes) -> Option<u64> {
    input.try_get_u64_le().ok()
}

fn place(input: &mut Bytes) -> Option<FilePlace> {
    Some((Offset(input.try_get_i64_le().ok()?), Index(word(input)?), word(input)?))
}

fn answer(input: &mut Bytes) -> Option<Answer> {
    let verdicts = [Verdict::Whole, Verdict::Damaged, Verdict::Gone, Verdict::Lacking, Verdict::Later];
    let (number, verdict) = (word(input)?, *verdicts.get(usize::from(input.try_get_u8().ok()?))?);
    let flags = input.try_get_u8().ok()?;
    let lead = Some(Position { term: Term(word(input)?), index: Index(word(input)?) }).filter(|lead| lead.term.0 > 0);
    if lead.is_some_and(|lead| lead.term > Term::MAX) {
        return None;
    }
    let (settled, term_before) = (Index(word(input)?), Term(word(input)?));
    let crc_before = input.try_get_u32_le().ok()?;
    let mut donation = Donation { entries: Vec::new(), settled, term_before, crc_before, begins_segment: flags & 4 != 0 };
    while !input.is_empty() {
        let (index, length) = (Index(word(input)?), usize::try_from(input.try_get_u32_le().ok()?).ok()?);
        donation.entries.push((index, (length <= input.len()).then(|| input.split_to(length))?));
    }
    Some(Answer { number, verdict, is_open: flags & 1 != 0, is_sound: flags & 2 != 0, lead, donation })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_with_an_impossible_term_is_dropped() {
        let term_of = |term: u64| {
            let mut bytes = Bytes::from([&[0; 10][..], &term.to_le_bytes(), &[0; 28]].concat());
            answer(&mut bytes).map(|answer| answer.lead.unwrap().term)
        };
        assert_eq!([Term::MAX.0, Term::MAX.0 + 1].map(term_of), [Some(Term::MAX), None]);
    }
}
