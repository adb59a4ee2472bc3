//! [`Write`]: records that the registry has decided on, and the offset at which they must begin in `_schemas`.
//!
//! The caller appends all records of a write in one batch, on the condition that the log ends at that offset. The append may end
//! without a clear answer, for example when the leader dies. So the caller does not trust the answer: it reads on, and asks the
//! registry for the write's [`Fate`]. It must not simply decide again, because a second "delete the latest version" would delete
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

/// The result of a write, as far as a registry has read the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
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
    #[must_use]
    pub fn fate(&self, registry: &Registry) -> Fate {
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
