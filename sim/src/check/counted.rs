//! Checks that a leader counts an entry as replicated to a voter only if that voter acknowledged it in the leader's current term.
//!
//! A follower's acknowledgement may arrive late, from an earlier term of the same leader, and name entries that were truncated
//! since. The leader must not count these entries as replicated. Whenever a leader's commit index moves, the simulator compares
//! the entries that the leader counts for each voter with that voter's acknowledgements. So it finds the mistake even before a
//! wrong commit. The module `promises` checks that each acknowledgement was true when it was sent.
//!
//! Source: figure 2 of the Raft paper. After each election, the leader resets `matchIndex`, its record of how far each follower
//! has replicated the log.

use super::breach::{Breach, breach};
use super::watch::Watch;
use ottla_core::ids::{BrokerId, Index, LogId, Term};
use ottla_core::sorted::SortedMap;

/// The highest index that each voter acknowledged to each broker, in the latest term in which it did, by log, voter and broker.
#[derive(Debug, Default)]
pub(super) struct Acknowledged(SortedMap<(LogId, usize, usize), (Term, Index)>);

impl Acknowledged {
    /// The latest acknowledgement of a voter to a leader.
    pub(super) fn last(&self, log_id: LogId, voter: usize, leader: usize) -> (Term, Index) {
        self.0.get(&(log_id, voter, leader)).copied().unwrap_or_default()
    }
}

impl Watch {
    /// A voter acknowledges everything up to `index` to the leader of `term`.
    pub(super) fn acknowledged(&mut self, voter: usize, leader: usize, log_id: LogId, term: Term, index: Index) {
        self.note_caught_up(voter, log_id, term, index);
        let known = self.acknowledged.0.entry((log_id, voter, leader)).or_default();
        *known = (*known).max((term, index));
    }

    /// Checks the indexes up to which the leader of `log_id` in `term` counts its voters.
    pub(crate) fn counted(
        &self,
        leader: usize,
        log_id: LogId,
        term: Term,
        counts: impl Iterator<Item = (BrokerId, Index)>,
    ) -> Result<(), Breach> {
        let others = counts.filter_map(|(voter, matched)| Some((usize::try_from(voter.0).ok()?, matched)));
        for (voter, matched) in others.filter(|(voter, matched)| *voter != leader && matched.0 > 0) {
            let told = self.acknowledged.last(log_id, voter, leader);
            // A voter that acknowledged something in a later term has left this leader, and its earlier acknowledgement is not
            // kept here.
            if told.0 <= term && told < (term, matched) {
                return breach(
                    "counted",
                    format!(
                        "A leader counts only acknowledgements of its own term, but broker {leader}, leader of log {log_id} in term {term}, counts \
                         broker {voter} up to index {matched}, and that one last acknowledged index {} in term {}.",
                        told.1, told.0
                    ),
                );
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_with_answers_of_an_earlier_term_is_found() {
        let mut watch = Watch::new(2);
        watch.acknowledged(1, 0, LogId(3), Term(4), Index(9));
        watch.acknowledged(1, 0, LogId(3), Term(5), Index(6));
        watch.acknowledged(1, 0, LogId(3), Term(5), Index(5));
        let is_legal = |term: u64, matched: u64| {
            let counts = [(BrokerId(0), Index(20)), (BrokerId(1), Index(matched))];
            watch.counted(0, LogId(3), Term(term), counts.into_iter()).is_ok()
        };
        assert!(is_legal(5, 6), "it was told");
        assert!(!is_legal(5, 7), "it was not");
        assert!(!is_legal(6, 6), "the voter acknowledged it in an earlier term");
        assert!(is_legal(6, 0), "nothing is counted");
        assert!(is_legal(4, 20), "the voter is already in a later term");
    }
}
