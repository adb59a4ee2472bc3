//! Tracks the replicas that are offline because a data folder failed on a running broker. Metadata responses report them.
//!
//! A broker with a failed data folder keeps sending the list of its offline replicas. The other brokers forget a list that stops
//! coming. So lost messages and restarts need no special handling. Only Metadata responses depend on this table.
//!
//! The message about offline replicas has the ids of their logs, each as a little-endian u64.

use crate::ids::{BrokerId, LogId};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Instant;
use bytes::{Buf, Bytes};

/// Milliseconds between two messages.
const REPEAT_MS: u64 = 500;
/// Milliseconds for which a list holds.
const HOLDS_MS: u64 = 4 * REPEAT_MS;

/// The lists of the other brokers.
#[derive(Clone, Debug, Default)]
pub struct OfflineTable {
    lists: SortedMap<BrokerId, (Instant, SortedSet<LogId>)>,
    tell_at: Instant,
    /// In shard 0: the offline replicas of this broker's other shards, and those that have lost records.
    pub(crate) of_shards: SortedSet<LogId>,
    pub(crate) emptied: SortedSet<LogId>,
}

impl OfflineTable {
    /// Whether another broker has said that its replica of a log is offline.
    #[must_use]
    pub fn has(&self, broker: BrokerId, log_id: LogId) -> bool {
        self.lists.get(&broker).is_some_and(|(_, logs)| logs.contains(&log_id))
    }

    /// Takes the list of another broker.
    pub fn merge(&mut self, now: Instant, from: BrokerId, mut message: Bytes) {
        let logs = core::iter::from_fn(|| message.try_get_u64_le().ok().map(LogId)).collect();
        self.lists.insert(from, (now.plus_ms(HOLDS_MS), logs));
    }

    /// Forgets old lists. Returns the message with this broker's own list, if one is due.
    pub fn tick(&mut self, now: Instant, own: impl ExactSizeIterator<Item = LogId>) -> Option<Bytes> {
        self.lists.retain(|_, (until, _)| now < *until);
        if own.len() + self.of_shards.len() == 0 || now < self.tell_at {
            return None;
        }
        self.tell_at = now.plus_ms(REPEAT_MS);
        Some(own.chain(self.of_shards.iter().copied()).flat_map(|log_id| log_id.0.to_le_bytes()).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_holds_as_long_as_its_broker_repeats_it() {
        let (mut sender, mut receiver, from) = (OfflineTable::default(), OfflineTable::default(), BrokerId(2));
        let mut is_offline_at = |ms: u64, own: &[LogId]| {
            let now = Instant(0).plus_ms(ms);
            if let Some(message) = sender.tick(now, own.iter().copied()) {
                receiver.merge(now, from, message);
            }
            assert_eq!(receiver.tick(now, core::iter::empty()), None);
            assert!(!receiver.has(from, LogId(8)) && !receiver.has(BrokerId(3), LogId(7)));
            receiver.has(from, LogId(7))
        };
        assert!((0..50).all(|step| is_offline_at(100 * step, &[LogId(5), LogId(7)])));
        assert_eq!([is_offline_at(5_000, &[]), is_offline_at(5_000 + HOLDS_MS, &[])], [true, false]);
    }
}
