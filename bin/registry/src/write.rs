//! [`Write`]: records that the registry has decided on, and the offset at which they must begin in `_schemas`.
//!
//! The caller appends all records of a write in one batch, on the condition that the log ends at that offset. The append may end
//! without a clear answer, for example when the leader dies. So the caller does not trust the answer: it reads on, and asks its
//! [`Pending`] write for the next step. It must not simply decide again, because a second "delete the latest version" would delete
//! another version.

use crate::limits::RECENT_RECORDS_MAX;
use crate::schema::{Digest, digest};
use crate::{Record, Registry};
use std::collections::BTreeMap;

/// A change of the registry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Write {
    /// The log must end here.
    pub offset: i64,
    /// At least one record.
    pub records: Vec<Record>,
}

/// A write that the caller is trying to append.
#[derive(Clone, Debug)]
pub struct Pending {
    write: Write,
    may_be_written: bool,
}

/// The end of one attempt to append a write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Attempt {
    /// The leader has certainly not appended the batch.
    Refused,
    /// The leader has acknowledged the batch, or its answer leaves that open, or no answer has come.
    NotRefused,
}

/// The caller's next step with a [`Pending`] write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Step {
    /// Send the write, or send it again.
    Send,
    /// The log has the write. Give the client the answer of the decision.
    Answer,
    /// The write can't reach the log any more. Decide again on the newer state.
    DecideAgain,
    /// Tell the client that the result is unknown.
    GiveUp,
}

/// The result of a write, as far as a registry has read the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Fate {
    /// The log has no record at the write's offset yet. The caller may send the same write again.
    Open,
    /// The log has the write.
    Written,
    /// Another write has taken the offset. The caller may decide again.
    Overtaken,
    /// The registry has not seen the record at the offset, or has forgotten it.
    Unknown,
}

/// The digests of the last records, by offset.
#[derive(Clone, Debug, Default)]
pub(crate) struct Recent(BTreeMap<i64, Digest>);

impl Write {
    /// Tells whether the log that `registry` has read contains this write.
    pub(crate) fn fate(&self, registry: &Registry) -> Fate {
        if registry.offset_end() <= self.offset {
            return Fate::Open;
        }
        let mut fate = Fate::Unknown;
        for (offset, record) in (self.offset..).zip(&self.records) {
            match registry.recent.0.get(&offset) {
                Some(found) if *found == digest_of(&record.key, record.value.as_deref()) => fate = Fate::Written,
                // A batch is read as a whole, so a write that is only begun is another one.
                Some(_) => return Fate::Overtaken,
                None if offset >= registry.offset_end() => return Fate::Overtaken,
                None => {}
            }
        }
        fate
    }
}

impl Pending {
    /// A write that the caller has not sent yet.
    #[must_use]
    pub fn new(write: Write) -> Pending {
        Pending { write, may_be_written: false }
    }

    /// The write.
    #[must_use]
    pub fn write(&self) -> &Write {
        &self.write
    }

    /// Whether an attempt may have reached the log.
    #[must_use]
    pub fn may_be_written(&self) -> bool {
        self.may_be_written
    }

    /// Notes the end of an attempt.
    pub fn note(&mut self, attempt: Attempt) {
        self.may_be_written |= attempt == Attempt::NotRefused;
    }

    /// The next step, after `registry` has read the log to its end.
    #[must_use]
    pub fn next(&self, registry: &Registry) -> Step {
        match self.write.fate(registry) {
            Fate::Open => Step::Send,
            Fate::Written if self.may_be_written => Step::Answer,
            Fate::Unknown if self.may_be_written => Step::GiveUp,
            // An equal write of another request does not count. Two requests to delete the latest version must delete two.
            Fate::Written | Fate::Unknown | Fate::Overtaken => Step::DecideAgain,
        }
    }
}

impl Recent {
    pub(crate) fn note(&mut self, offset: i64, key: &[u8], value: Option<&[u8]>) {
        self.0.insert(offset, digest_of(key, value));
        if self.0.len() > RECENT_RECORDS_MAX {
            self.0.pop_first();
        }
    }
}

fn digest_of(key: &[u8], value: Option<&[u8]>) -> Digest {
    digest(&[key, value.unwrap_or_default()])
}
