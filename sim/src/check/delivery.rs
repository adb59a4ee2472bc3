//! Checks at-least-once delivery: every record of a partition reaches some member of the group, over all rebalances and all
//! coordinators.
//!
//! A group member starts to read a partition at the group's committed offset. If that offset is beyond the records that the group
//! has read, the group skips records, and the simulation fails. At the end of a run, one member of each group reads all remaining
//! records.
//!
//! To find records that a group skipped, the simulator keeps the ranges of offsets that its members have read. Invariant: no two
//! ranges of a partition touch, because such ranges are merged.

use super::breach::{Breach, breach};
use super::history::Key;
use ottla_core::sorted::SortedMap;

/// The records that reached each group, as stretches of offsets: first offset, and the offset after the last one.
#[derive(Debug, Default)]
pub(crate) struct Delivery {
    stretches: SortedMap<(String, Key), SortedMap<i64, i64>>,
}

impl Delivery {
    /// A member got the records from `from` to `end`, or they are deleted.
    pub(crate) fn delivered(&mut self, group: &str, key: Key, from: i64, end: i64) {
        let stretches = self.stretches.entry((group.to_string(), key)).or_default();
        let (mut from, mut end) = (from, end);
        while let Some((other_from, other_end)) = stretches.range(..=end).next_back().map(|(a, b)| (*a, *b)) {
            if other_end < from {
                break;
            }
            stretches.remove(&other_from);
            (from, end) = (from.min(other_from), end.max(other_end));
        }
        if from < end {
            stretches.insert(from, end);
        }
    }

    /// The group has every record before `offset`, because a member begins there, or because the run is over.
    pub(crate) fn check(&self, group: &str, key: Key, offset: i64) -> Result<(), Breach> {
        let first = self.stretches.get(&(group.to_string(), key)).and_then(|stretches| stretches.first_key_value());
        let end = first.filter(|(from, _)| **from == 0).map_or(0, |(_, end)| *end);
        if offset <= end {
            return Ok(());
        }
        breach(
            "at-least-once",
            format!(
                "Every record reaches a member of the group, but group {group} goes on at offset {offset} of {key:?}, and its members got only \
                 the records up to {end}."
            ),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: Key = Key { life: 0, partition: 0 };

    #[test]
    fn a_skipped_record_is_found() {
        let mut delivery = Delivery::default();
        assert_eq!(delivery.check("g", KEY, 0), Ok(()));
        assert!(delivery.check("g", KEY, 1).is_err(), "nobody got offset 0");
        for (from, end) in [(5, 9), (0, 2), (3, 5), (9, 9), (12, 14)] {
            delivery.delivered("g", KEY, from, end);
        }
        assert!(delivery.check("g", KEY, 2).is_ok() && delivery.check("g", KEY, 3).is_err());
        delivery.delivered("g", KEY, 1, 4);
        assert!(delivery.check("g", KEY, 9).is_ok() && delivery.check("g", KEY, 10).is_err());
        assert!(delivery.check("other", KEY, 1).is_err());
        assert_eq!(delivery.stretches.values().map(SortedMap::len).collect::<Vec<_>>(), [2]);
    }
}
