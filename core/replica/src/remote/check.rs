//! [`SegmentCheck`]: finds out whether a store has the objects of a remote segment.
//!
//! A check reads the index, whose checksum is in the partition's log. It then asks for objects that the index names. It knows
//! neither the store nor who wants to know.

use super::StoreResult;
use super::cache::ObjectKey;
use super::index::RemoteIndex;
use crate::ids::{LogId, Offset};
use crate::log::RemoteSegment;
use core::ops::Range;

/// A check repeats so many failed reads before it ends without a result.
const RETRIES: u8 = 2;

/// The objects that a check asks for after the index, by their offsets.
#[derive(Clone, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub struct Scope {
    /// These must exist.
    pub present: Range<Offset>,
    /// These are read, and must have their checksums.
    pub whole: Range<Offset>,
}

/// The state of an object, or the worst one of several.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[doc(hidden)]
pub enum Finding {
    Good,
    /// The store is away or refuses.
    Unknown,
    Missing,
    Damaged,
}

/// One read of a check.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub struct CheckRead {
    pub key: ObjectKey,
    /// The bytes to ask for. With 0, the read shows only that the object exists.
    pub length: u32,
}

/// The check of one segment.
#[derive(Debug)]
#[doc(hidden)]
pub struct SegmentCheck {
    segment: RemoteSegment,
    scope: Scope,
    /// The next read is the last one.
    due: Vec<CheckRead>,
    open: usize,
    retries: u8,
    worst: Finding,
    /// The first offset of the first object that is missing or damaged.
    pub flaw: Option<Offset>,
}

impl Scope {
    /// Only the index.
    pub const INDEX: Scope = Scope { present: Offset(0)..Offset(0), whole: Offset(0)..Offset(0) };

    /// The index, and all bytes of the object with this offset.
    #[doc(hidden)]
    pub fn object_at(offset: Offset) -> Scope {
        Scope { whole: offset..Offset(offset.0.saturating_add(1)), ..Scope::INDEX }
    }
}

impl SegmentCheck {
    #[doc(hidden)]
    pub fn new(log_id: LogId, segment: RemoteSegment, scope: Scope) -> SegmentCheck {
        let key = ObjectKey::of_index(log_id, &segment);
        let due = vec![CheckRead { key, length: key.length }];
        SegmentCheck { segment, scope, due, open: 0, retries: RETRIES, worst: Finding::Good, flaw: None }
    }

    /// The next read. Several may be open.
    #[doc(hidden)]
    pub fn next_read(&mut self) -> Option<CheckRead> {
        self.due.pop().inspect(|_| self.open += 1)
    }

    /// Takes the store's answer to a read, and returns the state of that object.
    #[doc(hidden)]
    pub fn answered(&mut self, read: CheckRead, result: &StoreResult) -> Finding {
        self.open -= 1;
        let finding = match result {
            StoreResult::Object(..) if read.length == 0 => Finding::Good,
            StoreResult::Object(bytes, checksum) if !read.key.is_of(bytes, *checksum) => Finding::Damaged,
            StoreResult::Object(_, _) if read.key.offsets().is_some() => Finding::Good,
            StoreResult::Object(bytes, _) => RemoteIndex::decode(bytes).map_or(Finding::Damaged, |index| {
                self.plan(read.key.log_id, &index);
                Finding::Good
            }),
            StoreResult::Missing => Finding::Missing,
            StoreResult::Failed(_) | StoreResult::Done | StoreResult::Folders(_) => Finding::Unknown,
        };
        match finding {
            Finding::Good => {}
            Finding::Unknown if self.retries > 0 => {
                self.retries -= 1;
                self.due.push(read);
                return finding;
            }
            Finding::Unknown => self.due.clear(),
            Finding::Missing | Finding::Damaged => {
                let base = read.key.offsets().map_or(self.segment.id.base, |offsets| offsets.start);
                self.flaw = Some(self.flaw.map_or(base, |flaw| flaw.min(base)));
            }
        }
        self.worst = self.worst.max(finding);
        finding
    }

    /// The result, when all reads have their answers.
    #[doc(hidden)]
    pub fn result(&self) -> Option<Finding> {
        (self.due.is_empty() && self.open == 0).then_some(self.worst)
    }

    fn plan(&mut self, log_id: LogId, index: &RemoteIndex) {
        for row in index.objects.iter().rev() {
            let is_in = |range: &Range<Offset>| range.start.max(row.base) < range.end.min(row.end);
            if is_in(&self.scope.whole) || is_in(&self.scope.present) {
                let length = if is_in(&self.scope.whole) { row.length } else { 0 };
                self.due.push(CheckRead { key: ObjectKey::of_batches(log_id, &self.segment, row), length });
            }
        }
    }
}
