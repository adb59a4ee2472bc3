//! Decides when a broker forgets idle producers (`producer.id.expiration.ms`).
//!
//! Each broker measures idle time with its own monotonic clock. The timestamps of records can't tell it: producers that import
//! old data move them by days in a moment, and a forgotten producer's retry would be written twice. The broker looks at all
//! producers from time to time, and notes since when each has the same last entry. So a write costs nothing, and a producer
//! expires up to two looks late, but never early.
//!
//! A restart begins the idle times again, so a broker that restarts daily would forget no producer. Therefore, in a partition
//! with more than [`PRODUCERS_KEPT`] producers, those from before the start also expire by their timestamps, after an idle hour.
//!
//! Source: Kafka `ProducerStateManager.removeExpiredProducers`, which compares the timestamps with the broker's clock.

use crate::ids::Index;
use crate::limits::PRODUCERS_KEPT;
use crate::log::ProducerTable;
use crate::sorted::SortedMap;
use crate::time::{Instant, Now};

/// Milliseconds between two looks, at least.
const LOOK_MS_MIN: u64 = 500;
/// And at most: the default of Kafka's `producer.id.expiration.check.interval.ms`.
const LOOK_MS_MAX: u64 = 600_000;
/// Within these bounds, the broker looks so often in the time of one expiration.
const LOOKS: u64 = 16;
/// Idle milliseconds before timestamps can expire a producer. Clients give up a batch after a few minutes by default.
const RETRIES_OVER_MS: u64 = 3_600_000;

/// When a broker looks at the producers of all its partitions.
#[derive(Debug, Default)]
pub(crate) struct ExpirySchedule {
    setting_due: Instant,
    looked_at: Option<Instant>,
}

impl ExpirySchedule {
    /// The present value of the setting, if a look is due.
    pub(crate) fn take_due(&mut self, now: Instant, setting: impl FnOnce() -> Option<u64>) -> Option<u64> {
        if now < self.setting_due {
            return None;
        }
        self.setting_due = now.plus_ms(LOOK_MS_MIN);
        let expiration_ms = setting()?;
        if self.looked_at.is_some_and(|at| now < at.plus_ms((expiration_ms / LOOKS).min(LOOK_MS_MAX))) {
            return None;
        }
        self.looked_at = Some(now);
        Some(expiration_ms)
    }
}

/// Since when the producers of a partition are idle.
#[derive(Debug)]
pub(super) struct IdleTimes {
    /// The entries up to here came from the disk or from a snapshot.
    recovered: Index,
    /// The last entry of each producer, and the first look that saw it.
    seen: SortedMap<i64, (Index, Instant)>,
}

impl IdleTimes {
    /// For a partition that begins with these producers.
    pub(super) fn new(table: &ProducerTable) -> IdleTimes {
        let recovered = table.iter().map(|(_, window)| window.last_index()).max().unwrap_or_default();
        IdleTimes { recovered, seen: SortedMap::new() }
    }

    /// Removes the expired producers from the table, except those with uncommitted entries.
    pub(super) fn expire(&mut self, table: &mut ProducerTable, now: Now, expiration_ms: u64, is_writing: impl Fn(i64) -> bool) {
        let before = core::mem::take(&mut self.seen);
        let is_crowded = table.iter().nth(PRODUCERS_KEPT).is_some();
        table.expire(|id, window| {
            let last = window.last_index();
            let since = before.get(&id).filter(|(index, _)| *index == last).map_or(now.monotonic, |(_, since)| *since);
            let idle_ms = now.monotonic.since_us(since) / 1000;
            let is_old = last <= self.recovered && window.heard_ms().saturating_add_unsigned(expiration_ms) <= now.wall.0;
            let is_over = (idle_ms >= expiration_ms || (is_crowded && is_old && idle_ms >= RETRIES_OVER_MS)) && !is_writing(id);
            if !is_over {
                self.seen.insert(id, (last, since));
            }
            is_over
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::{EntryKind, ProducedBatch, ProducerEntry, ProducerRules};
    use crate::mutant::Mutant;
    use crate::partition::Producers;
    use crate::time::WallTime;

    const DAY: u64 = 86_400_000;
    const RULES: ProducerRules = ProducerRules { expiration_ms: DAY.cast_signed(), producers_max: 1000, mutant: Mutant::None };

    /// A batch of 1970.
    fn entry(producer_id: i64, index: u64, kind: EntryKind) -> ProducerEntry {
        ProducerEntry { producer_id, epoch: 0, batch: ProducedBatch { index: Index(index), ..ProducedBatch::default() }, kind }
    }

    /// The producers that a look at this time leaves.
    fn left(producers: &mut Producers, ms: u64) -> Vec<i64> {
        producers.expire(Now { monotonic: Instant(0).plus_ms(ms), wall: WallTime(1_700_000_000_000) }, DAY);
        producers.committed().iter().map(|(id, _)| id).collect()
    }

    #[test]
    fn only_a_producer_without_new_entries_and_without_a_transaction_expires() {
        let mut producers = Producers::new(RULES);
        (1..=3).for_each(|id| producers.append(entry(id, id.unsigned_abs(), EntryKind::Plain)));
        producers.append(entry(4, 4, EntryKind::Transactional));
        producers.commit(Index(4));
        assert_eq!(left(&mut producers, 0), [1, 2, 3, 4]);
        producers.append(entry(2, 5, EntryKind::Plain));
        producers.commit(Index(5));
        producers.append(entry(3, 6, EntryKind::Plain));
        assert_eq!(left(&mut producers, DAY - 1), [1, 2, 3, 4]);
        assert_eq!(left(&mut producers, DAY), [2, 3, 4]);
        assert_eq!(left(&mut producers, 2 * DAY), [3, 4]);
    }

    #[test]
    fn a_crowd_of_old_producers_expires_an_hour_after_a_start() {
        for (count, kept) in [(PRODUCERS_KEPT, PRODUCERS_KEPT), (PRODUCERS_KEPT + 1, 1)] {
            let mut table = ProducerTable::new(RULES);
            (1..).zip(1..).take(count).for_each(|(id, index)| table.apply(&entry(id, index, EntryKind::Plain)));
            let mut producers = Producers::recovered(table);
            producers.append(entry(1, 100, EntryKind::Plain));
            producers.commit(Index(100));
            let counts = [0, RETRIES_OVER_MS - 1, RETRIES_OVER_MS].map(|ms| left(&mut producers, ms).len());
            assert_eq!(counts, [count, count, kept]);
        }
    }
}
