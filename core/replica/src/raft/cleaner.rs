//! A shard compacts one log at a time, because compactions share the disk and memory. After each disk operation, a compaction
//! pauses for as long as the operation took, to leave the disk to clients. It does not pause after computing, because it computes
//! on a low-priority thread.
//!
//! A compaction needs as much free disk space as the result of one piece takes. It stops before the volume's reserve, and deletes
//! that result. It begins again when the volume has clearly more space, so that it does not write the same bytes again and again.
//!
//! This file only schedules compactions, and knows neither logs nor files. Source: Kafka's `LogCleaner` and its `Throttler`.

use crate::ids::LogId;
use crate::sorted::SortedMap;
use crate::time::Instant;

/// The conditions on which a compaction that has stopped begins again.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Pause {
    pub until: Instant,
    /// Free bytes above the reserve.
    pub free_bytes_min: u64,
    /// Whether the compaction lacked space for its whole result, which it does not need from level 3 on.
    pub ends_at_finalize: bool,
}

/// How much compactions may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CleanerLimits {
    /// `log.cleaner.dedupe.buffer.size`: memory for the keys.
    pub table_bytes_max: usize,
    /// `log.cleaner.io.max.bytes.per.second`: reads and writes together.
    pub bytes_per_second_max: u64,
}

impl Default for CleanerLimits {
    fn default() -> Self {
        CleanerLimits { table_bytes_max: 128 * 1024 * 1024, bytes_per_second_max: u64::MAX }
    }
}

/// Shorter rests are added up, because a sleep takes about a millisecond longer than it should.
const REST_US_MIN: u64 = 4_000;

/// The state that the groups share.
#[derive(Debug, Default)]
pub(crate) struct Cleaner {
    pub limits: CleanerLimits,
    /// The compactions of other shards. This one rests for their work and their rests too.
    pub rivals: u64,
    /// The group that compacts.
    busy: Option<LogId>,
    /// When it goes on.
    wake_at: Option<Instant>,
    /// How long it still has to rest.
    rest_us: u64,
    /// Whether the disk has less free space than its reserve.
    is_disk_full: bool,
    pauses: SortedMap<LogId, Pause>,
}

impl Cleaner {
    /// Gives a group its turn, unless another one has it or the group pauses.
    pub(crate) fn begin(&mut self, log_id: LogId, now: Instant, free_bytes: u64) -> bool {
        if self.pauses.get(&log_id).is_some_and(|pause| now < pause.until || free_bytes < pause.free_bytes_min) {
            return false;
        }
        self.resume(log_id);
        *self.busy.get_or_insert(log_id) == log_id
    }

    pub(crate) fn pause(&mut self, log_id: LogId, pause: Pause) {
        self.pauses.insert(log_id, pause);
    }

    /// Ends the pause of a group if level 3 removes its cause.
    pub(crate) fn finalized(&mut self, log_id: LogId) {
        if self.pauses.get(&log_id).is_some_and(|pause| pause.ends_at_finalize) {
            self.resume(log_id);
        }
    }

    /// Ends the pause of a group.
    pub(crate) fn resume(&mut self, log_id: LogId) {
        self.pauses.remove(&log_id);
    }

    pub(crate) fn end(&mut self, log_id: LogId) {
        if self.busy == Some(log_id) {
            (self.busy, self.wake_at) = (None, None);
        }
    }

    /// Returns the group that compacts, which needs a visit.
    pub(crate) fn set_disk_full(&mut self, is_full: bool) -> Option<LogId> {
        self.is_disk_full = is_full;
        self.busy
    }

    pub(crate) fn is_busy(&self) -> bool {
        self.busy.is_some()
    }

    pub(crate) fn is_disk_full(&self) -> bool {
        self.is_disk_full
    }

    /// When a group may go on after an operation on so many bytes that began at `since`.
    pub(crate) fn next_at(&mut self, since: Instant, now: Instant, bytes: u64) -> Instant {
        if bytes > 0 {
            let least_us =
                u128::from(bytes * (1 + self.rivals)) * 1_000_000 / u128::from(self.limits.bytes_per_second_max.max(1));
            let worked_us = now.since_us(since);
            let rest_us =
                u64::try_from(least_us).unwrap_or(u64::MAX).saturating_sub(worked_us).max(worked_us * (1 + 2 * self.rivals));
            self.rest_us = self.rest_us.saturating_add(rest_us);
        }
        let rest_us = if self.rest_us < REST_US_MIN { 0 } else { core::mem::take(&mut self.rest_us) };
        Instant(now.0.saturating_add(rest_us))
    }

    /// The group that compacts needs a visit at `at`.
    pub(crate) fn wake(&mut self, at: Instant) {
        self.wake_at = Some(at);
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.wake_at
    }

    /// The group that has to go on now.
    pub(crate) fn take_due(&mut self, now: Instant) -> Option<LogId> {
        self.wake_at.take_if(|at| *at <= now)?;
        self.busy
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compaction_rests_as_long_as_it_waits_for_the_disk_and_longer_if_it_is_throttled() {
        let mut cleaner = Cleaner::default();
        assert_eq!(cleaner.next_at(Instant(1_000), Instant(4_000), 1 << 20), Instant(4_000), "the rest is short");
        assert_eq!(cleaner.next_at(Instant(4_000), Instant(9_000), 0), Instant(9_000), "it computed");
        assert_eq!(cleaner.next_at(Instant(9_000), Instant(11_000), 1 << 20), Instant(16_000));
        assert_eq!(cleaner.next_at(Instant(16_000), Instant(16_000), 0), Instant(16_000));
        cleaner.rivals = 2;
        assert_eq!(cleaner.next_at(Instant(0), Instant(1_000), 1), Instant(6_000), "three take half of the time together");
        cleaner.limits.bytes_per_second_max = 1 << 20;
        assert_eq!(cleaner.next_at(Instant(1_000), Instant(1_300), 1 << 20), Instant(3_001_000));
        cleaner.rivals = 0;
        assert_eq!(cleaner.next_at(Instant(1_000), Instant(1_300), 1 << 20), Instant(1_001_000));
        cleaner.limits.bytes_per_second_max = 0;
        assert!(cleaner.next_at(Instant(0), Instant(1), 1 << 20) > Instant(1_000_000_000));
    }

    #[test]
    fn one_group_compacts_at_a_time() {
        let mut cleaner = Cleaner::default();
        let now = Instant(0);
        assert!(cleaner.begin(LogId(7), now, 1) && cleaner.begin(LogId(7), now, 1) && !cleaner.begin(LogId(8), now, 1));
        cleaner.wake(Instant(50));
        cleaner.end(LogId(8));
        assert_eq!((cleaner.next_deadline(), cleaner.take_due(Instant(49))), (Some(Instant(50)), None));
        assert_eq!((cleaner.take_due(Instant(50)), cleaner.next_deadline()), (Some(LogId(7)), None));
        cleaner.end(LogId(7));
        assert!(cleaner.begin(LogId(8), now, 1));
    }
}
