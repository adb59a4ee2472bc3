//! [`Turns`]: the order in which the fetches of a share group ask its partitions. The one that has waited longest goes first.
//!
//! The order belongs to the group, and only deliveries change it. So it depends on no session, epoch or number of members, and
//! it outlives the share partitions. A fetch that passes a partition over sends another one behind it. Hence a partition with
//! records waits for fewer fetches of a member than that member has partitions.
//!
//! Invariant: there are at most twice [`SHARE_PARTITIONS_MAX`] entries. A forgotten partition goes first.

use crate::ids::LogId;
use crate::limits::SHARE_PARTITIONS_MAX;
use crate::sorted::SortedMap;
use twox_hash::XxHash3_64;

/// The last turns of the share partitions of a broker.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    /// By the hash of the group's id, which may be long.
    last: SortedMap<(u64, LogId), u64>,
    count: u64,
}

impl Turns {
    /// The partition has had its turn.
    pub(crate) fn take(&mut self, group: &str, log_id: LogId) {
        self.count += 1;
        if self.last.len() >= 2 * SHARE_PARTITIONS_MAX {
            self.last.retain(|_, turn| self.count - *turn <= SHARE_PARTITIONS_MAX as u64);
        }
        self.last.insert((XxHash3_64::oneshot(group.as_bytes()), log_id), self.count);
    }

    /// Puts the partitions in the order of their next turns.
    pub(crate) fn sort(&self, group: &str, logs: &mut [LogId]) {
        let group = XxHash3_64::oneshot(group.as_bytes());
        logs.sort_by_cached_key(|log_id| self.last.get(&(group, *log_id)).copied());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_group_has_its_own_order_and_only_old_turns_are_forgotten() {
        let (mut turns, most) = (Turns::default(), 2 * SHARE_PARTITIONS_MAX as u64);
        (0..=most).rev().for_each(|log| turns.take("g", LogId(log)));
        assert_eq!(turns.last.len(), SHARE_PARTITIONS_MAX + 1);
        for (group, expected) in [("g", [most, 1, 0]), ("other", [0, 1, most])] {
            let mut logs = [0, 1, most].map(LogId);
            turns.sort(group, &mut logs);
            assert_eq!(logs, expected.map(LogId));
        }
    }
}
