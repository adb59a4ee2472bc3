//! Checks that a share group makes progress in every partition (`share-turn`).
//!
//! While a partition has a backlog, fewer fetches of a member pass it over than that member has partitions. The check knows a
//! backlog only for the one member of a new group, in a topic without gaps.

use super::breach::{Breach, breach};
use ottla_core::sorted::SortedMap;

/// A fetch that takes longer may have given up on a slow disk or coordinator. The broker does that after 250 ms.
const PROMPT_US: u64 = 200_000;

/// The partitions of one session.
#[derive(Debug, Default)]
pub(crate) struct TurnHistory {
    partitions: SortedMap<i32, Waiting>,
}

#[derive(Debug)]
struct Waiting {
    /// The offsets that the leader has, and has not delivered.
    backlog: core::ops::Range<i64>,
    /// The fetches since the last delivery that got records of other partitions.
    passed_over: usize,
}

impl TurnHistory {
    /// The leader has named the high watermark of a partition.
    pub(crate) fn add(&mut self, partition: i32, end: i64) {
        self.partitions.insert(partition, Waiting { backlog: 0..end, passed_over: 0 });
    }

    pub(crate) fn len(&self) -> usize {
        self.partitions.len()
    }

    /// A fetch has ended after so many microseconds. `delivered` has the last acquired offset of each partition.
    pub(crate) fn fetched(&mut self, group: &str, took_us: u64, delivered: &SortedMap<i32, i64>) -> Result<(), Breach> {
        let count = self.partitions.len();
        for (partition, Waiting { backlog, passed_over }) in &mut self.partitions {
            if let Some(last) = delivered.get(partition) {
                (backlog.start, *passed_over) = (backlog.start.max(last + 1), 0);
            } else if !backlog.is_empty() && !delivered.is_empty() && took_us < PROMPT_US {
                *passed_over += 1;
            }
            if *passed_over >= count {
                let what =
                    format!("{count} fetches of {group} have passed over the offsets {backlog:?} of partition {partition}");
                return breach("share-turn", format!("Each of a member's {count} partitions gets its turn, but {what}."));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_prompt_fetches_that_pass_over_a_backlog_count() {
        for (served, end, took_us, is_fair) in
            [([0, 1, 0], 9, 1, true), ([1, 0, 0], 9, 1, false), ([1, 0, 0], 1, 1, true), ([1, 0, 0], 9, PROMPT_US, true)]
        {
            let mut history = TurnHistory::default();
            history.add(0, 9);
            history.add(1, end);
            let mut fetch = |partition| history.fetched("g", took_us, &core::iter::once((partition, 0)).collect());
            assert_eq!(served.into_iter().try_for_each(&mut fetch).is_ok(), is_fair, "{served:?}, {end}, {took_us}");
        }
    }
}
