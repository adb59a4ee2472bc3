//! Messages with which the replicas of a log compare their batches. They are kinds of `repair_message`, from level 6 on.
//!
//! ```text
//! 6 Question  number u64, since of asker and of the other u64, first index u64, end index u64, and then
//!             for entries: index u64 and hash u64 of each known hash
//!             for archived files (the first index is 0): base offset i64 and made by u64 of each
//! 7 Sums      number u64, until u64, is same u8, and each checksum u32
//! 8 Hint      index u64
//! ```

use crate::ids::{Index, Offset};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use core::ops::Range;

/// A question names at most so many hashes or files.
pub(crate) const NAMES_MAX: usize = 32;

/// The batches that a question is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Subject {
    /// Committed entries, with hashes of the asker's log up to some of them.
    Entries(Range<Index>, Vec<(Index, u64)>),
    /// Archived files.
    Files(Vec<(Offset, Index)>),
}

/// A question for checksums.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Question {
    pub number: u64,
    /// The epochs in which the two replicas began, as the asker knows them.
    pub since: (u64, u64),
    pub subject: Subject,
}

/// The answer to a [`Question`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Sums {
    pub number: u64,
    /// It says nothing of this entry and later ones.
    pub until: Index,
    /// Whether the replica has the asker's hash for the entries before `until`.
    pub is_same: bool,
    /// Otherwise the checksum of each entry or file, as far as the replica has any. 0 stands for an unknown one.
    pub sums: Vec<u32>,
}

impl Question {
    pub(super) fn encode(&self, out: &mut BytesMut) {
        let (range, pairs): (_, Vec<_>) = match &self.subject {
            Subject::Entries(range, chains) => (range.clone(), chains.iter().map(|(index, chain)| [index.0, *chain]).collect()),
            Subject::Files(files) => {
                (Index(0)..Index(0), files.iter().map(|(offset, made_by)| [offset.0.cast_unsigned(), made_by.0]).collect())
            }
        };
        let head = [self.number, self.since.0, self.since.1, range.start.0, range.end.0];
        head.into_iter().chain(pairs.into_iter().flatten()).for_each(|word| out.put_u64_le(word));
    }

    pub(super) fn decode(input: &mut Bytes) -> Option<Question> {
        let mut word = || input.try_get_u64_le().ok();
        let (number, since, range) = (word()?, (word()?, word()?), Index(word()?)..Index(word()?));
        let pairs = core::iter::from_fn(|| word().zip(word())).take(NAMES_MAX);
        let subject = match range.start {
            Index(0) => Subject::Files(pairs.map(|(offset, made_by)| (Offset(offset.cast_signed()), Index(made_by))).collect()),
            Index(_) => Subject::Entries(range, pairs.map(|(index, chain)| (Index(index), chain)).collect()),
        };
        Some(Question { number, since, subject })
    }
}

impl Sums {
    /// The answer of a replica that can't say anything now.
    pub(crate) fn none(number: u64) -> Sums {
        Sums { number, until: Index(u64::MAX), is_same: false, sums: Vec::new() }
    }

    pub(super) fn encode(&self, out: &mut BytesMut) {
        out.put_u64_le(self.number);
        out.put_u64_le(self.until.0);
        out.put_u8(u8::from(self.is_same));
        self.sums.iter().for_each(|sum| out.put_u32_le(*sum));
    }

    pub(super) fn decode(input: &mut Bytes) -> Option<Sums> {
        let (number, until) = (input.try_get_u64_le().ok()?, Index(input.try_get_u64_le().ok()?));
        let is_same = input.try_get_u8().ok()? == 1;
        Some(Sums { number, until, is_same, sums: core::iter::from_fn(|| input.try_get_u32_le().ok()).collect() })
    }
}
