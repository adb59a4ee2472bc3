//! [`LateStarts`]: the start offsets that DescribeShareGroupOffsets gives to Kafka's clients.
//!
//! Kafka writes a state only when a lock ends, and moves the start offset after that write. So it describes the start offset
//! from before the last such write, and none before the first. No delivery depends on this figure, and nothing stores it:
//! a new coordinator begins with the exact start offsets.
//!
//! Invariant: there are at most twice as many entries as the last sweep has kept, and two more.
//!
//! Source: the answers of a real Kafka 4.3.1.

use crate::coordinator::group::Groups;
use crate::ids::LogId;
use crate::protocol::Text;
use crate::sorted::SortedMap;
use ottla_base::share_progress::Progress;

/// The late start offsets of the states that leaders have stored with this coordinator.
#[derive(Debug, Default)]
pub struct LateStarts {
    /// The stamp of a state, and its late start. A reset or a deletion changes the stamp, which voids the entry.
    entries: SortedMap<(Text, LogId), (u64, i64)>,
    /// The number of entries after the last sweep.
    kept: usize,
}

impl LateStarts {
    /// The late start of a stored state, if it has one.
    pub fn of(&self, id: &Text, log_id: LogId, progress: &Progress) -> Option<i64> {
        self.entries.get(&(id.clone(), log_id)).filter(|(stamp, _)| *stamp == progress.stamp).map(|(_, start)| *start)
    }

    /// A leader replaces the stored state with `next`.
    pub fn note(&mut self, groups: &Groups, id: &Text, log_id: LogId, next: &Progress) {
        let start = match groups.progress(id).get(&log_id) {
            Some(last) if next.ends_lock_of(last) => last.start(),
            Some(last) => self.of(id, log_id, last).unwrap_or_else(|| last.start()),
            None => -1,
        };
        if self.entries.len() > 2 * self.kept + 1 {
            self.entries.retain(|(id, log_id), _| groups.progress(id).contains_key(log_id));
            self.kept = self.entries.len();
        }
        // An unclean election can move the start back.
        self.entries.insert((id.clone(), log_id), (next.stamp, start.min(next.start())));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_entries_of_deleted_states_do_not_pile_up() {
        let mut starts = LateStarts::default();
        for number in 0..100 {
            starts.note(&Groups::default(), &"g".into(), LogId(number), &Progress::at(0));
            assert!(starts.entries.len() <= 2);
        }
    }
}
