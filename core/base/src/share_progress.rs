//! [`Progress`]: how far a share group has come in one partition. It is one record of `__consumer_offsets`, so compaction keeps
//! exactly the newest state.
//!
//! ```text
//! key:   | type i16 = 10000 | log id u64 | group id: UTF-8, up to the end |
//! value: | version i16 = 0 | stamp u64 | leader epoch i32 | end i64 | dead u64 | ranges, up to the end |
//! range: | first offset i64 | records u16 | delivery count u8 | 0 available, 1 locked, 2 rejected, 3 exhausted |
//! ```
//!
//! Numbers are big-endian. The type is far above Kafka's own, whose tools skip it.
//!
//! Invariants: the ranges ascend, don't overlap, and lie in `0..end`. Together they have at most [`SHARE_RECORDS_MAX`] offsets.

use crate::ids::LogId;
use crate::limits::SHARE_RECORDS_MAX;
use crate::protocol::Text;
use bytes::{Buf, BufMut};
use core::ops::Range;

const KEY_TYPE: i16 = 10_000;
const VERSION: i16 = 0;
/// By their stored numbers.
const STANDINGS: [Standing; 4] =
    [Standing::Available, Standing::Locked, Standing::Dead(Cause::Rejected), Standing::Dead(Cause::Exhausted)];

/// The stored state of a share partition.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Progress {
    /// Names this state. A leader may replace only the state whose stamp it knows. It is 0 before the first fetch or reset.
    pub stamp: u64,
    /// The epoch of the leader that wrote it; -1 after a reset, and -2 after a deletion of the offsets.
    pub leader_epoch: i32,
    /// The first offset that was never delivered. If it is negative, `share.auto.offset.reset` decides.
    pub end: i64,
    /// The number of records that were rejected, or have reached the delivery limit.
    pub dead: u64,
    /// The group has finished all other records before `end`.
    pub unfinished: Vec<Unfinished>,
}

/// Neighbouring records in the same state.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Unfinished {
    /// Their offsets.
    pub offsets: Range<i64>,
    /// Their delivery count.
    pub count: u8,
    /// Their state.
    pub standing: Standing,
}

/// The state of an unfinished record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Standing {
    /// The record waits for its next delivery.
    Available,
    /// A member holds the record. The lock ends with the leadership.
    Locked,
    /// The record waits for its dead letter.
    Dead(Cause),
}

/// Why a group gives up on a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cause {
    /// A member has rejected it.
    Rejected,
    /// Its last allowed delivery has failed.
    Exhausted,
}

/// A record of `__consumer_offsets`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProgressRecord {
    /// The share group.
    pub group: Text,
    /// The partition's log. A cluster never uses a log id twice.
    pub log_id: LogId,
    /// `None` for a tombstone.
    pub progress: Option<Progress>,
}

impl Progress {
    /// A group that begins at this offset.
    #[doc(hidden)]
    pub fn at(offset: i64) -> Progress {
        Progress { end: offset, ..Progress::default() }
    }

    /// The same state with this stamp and leader epoch.
    #[doc(hidden)]
    #[must_use]
    pub fn stamped(self, stamp: u64, leader_epoch: i32) -> Progress {
        Progress { stamp, leader_epoch, ..self }
    }

    /// The state after a reset to an offset that its log has reached. An even stamp tells it from an unchecked one.
    #[doc(hidden)]
    #[must_use]
    pub fn reset(offset: i64, random: u64) -> Progress {
        Progress::at(offset).stamped((random | 2) & !1, -1)
    }

    /// Whether it is the reset of a release that accepted an offset beyond the end of the log.
    #[doc(hidden)]
    #[must_use]
    pub fn is_unchecked_reset(&self) -> bool {
        self.leader_epoch == -1 && self.stamp & 1 == 1
    }

    /// The first unfinished offset: Kafka's share-partition start offset.
    #[must_use]
    pub fn start(&self) -> i64 {
        self.unfinished.first().map_or(self.end, |first| first.offsets.start)
    }

    /// Forgets the offsets from `end` on.
    #[doc(hidden)]
    pub fn truncate(&mut self, end: i64) {
        self.end = end;
        self.unfinished.retain_mut(|range| {
            range.offsets.end = range.offsets.end.min(end);
            !range.offsets.is_empty()
        });
    }

    /// The number of unfinished offsets before `end` whose state passes the test.
    #[doc(hidden)]
    pub fn count(&self, test: impl Fn(Standing) -> bool) -> i64 {
        self.unfinished.iter().filter(|range| test(range.standing)).map(|range| range.offsets.end - range.offsets.start).sum()
    }

    #[doc(hidden)]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(30 + 12 * self.unfinished.len());
        bytes.put_i16(VERSION);
        bytes.put_u64(self.stamp);
        bytes.put_i32(self.leader_epoch);
        bytes.put_i64(self.end);
        bytes.put_u64(self.dead);
        for Unfinished { offsets, count, standing } in &self.unfinished {
            bytes.put_i64(offsets.start);
            bytes.put_u16(u16::try_from(offsets.end - offsets.start).expect("SHARE_RECORDS_MAX fits"));
            bytes.put_u8(*count);
            bytes.extend((0u8..).zip(STANDINGS).find(|(_, other)| other == standing).map(|(number, _)| number));
        }
        bytes
    }

    /// `None` for another version, and for bytes that break an invariant.
    #[doc(hidden)]
    pub fn decode(mut bytes: &[u8]) -> Option<Progress> {
        bytes.try_get_i16().ok().filter(|version| *version == VERSION)?;
        let (stamp, leader_epoch) = (bytes.try_get_u64().ok()?, bytes.try_get_i32().ok()?);
        let (end, dead) = (bytes.try_get_i64().ok()?, bytes.try_get_u64().ok()?);
        let (mut unfinished, mut next, mut total) = (Vec::new(), 0, 0);
        while !bytes.is_empty() {
            let first = bytes.try_get_i64().ok().filter(|first| *first >= next)?;
            let records = i64::from(bytes.try_get_u16().ok()?);
            total += records;
            next = first.checked_add(records).filter(|next| records > 0 && *next <= end && total <= SHARE_RECORDS_MAX)?;
            let (count, standing) = (bytes.try_get_u8().ok()?, *STANDINGS.get(usize::from(bytes.try_get_u8().ok()?))?);
            unfinished.push(Unfinished { offsets: first..next, count, standing });
        }
        Some(Progress { stamp, leader_epoch, end, dead, unfinished })
    }
}

impl ProgressRecord {
    #[doc(hidden)]
    pub fn key(group: &str, log_id: LogId) -> Vec<u8> {
        [&KEY_TYPE.to_be_bytes()[..], &log_id.0.to_be_bytes(), group.as_bytes()].concat()
    }

    /// Reads a record. `None` if it is of another kind.
    #[must_use]
    pub fn decode(mut key: &[u8], value: Option<&[u8]>) -> Option<ProgressRecord> {
        key.try_get_i16().ok().filter(|kind| *kind == KEY_TYPE)?;
        let log_id = LogId(key.try_get_u64().ok()?);
        let progress = if let Some(value) = value { Some(Progress::decode(value)?) } else { None };
        Some(ProgressRecord { group: str::from_utf8(key).ok()?.into(), log_id, progress })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(end: i64, ranges: &[(i64, i64)]) -> Progress {
        let unfinished =
            ranges.iter().zip(STANDINGS).map(|(at, standing)| Unfinished { offsets: at.0..at.1, count: 2, standing });
        Progress { stamp: 7, leader_epoch: 3, end, dead: 4, unfinished: unfinished.collect() }
    }

    #[test]
    fn the_stored_bytes_never_change() {
        let key = b"\x27\x10\0\0\0\0\0\0\0\x05jobs";
        let value = b"\0\0\0\0\0\0\0\0\0\x07\0\0\0\x03\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\x04\
            \0\0\0\0\0\0\0\x01\0\x02\x02\0\0\0\0\0\0\0\0\x03\0\x01\x02\x01\
            \0\0\0\0\0\0\0\x05\0\x01\x02\x02\0\0\0\0\0\0\0\x06\0\x01\x02\x03";
        let progress = with(9, &[(1, 3), (3, 4), (5, 6), (6, 7)]);
        assert_eq!((ProgressRecord::key("jobs", LogId(5)), progress.encode()), (key.to_vec(), value.to_vec()));
        let record = ProgressRecord { group: "jobs".into(), log_id: LogId(5), progress: Some(progress) };
        assert_eq!(ProgressRecord::decode(key, Some(value)), Some(record));
    }

    #[test]
    fn a_state_that_breaks_an_invariant_is_refused() {
        for ranges in [&[(1, 3), (2, 4)][..], &[(-1, 1)], &[(2, 2)], &[(99_999, 100_001)], &[(0, SHARE_RECORDS_MAX + 1)]] {
            assert_eq!(Progress::decode(&with(100_000, ranges).encode()), None, "{ranges:?}");
        }
    }
}
