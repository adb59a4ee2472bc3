//! Checks a broker that lost its disk. The broker may lose its log, but it must not vote twice in a term or go back to an older
//! leader epoch.
//!
//! The simulator checks three numbered invariants after a broker has lost a disk or a data folder:
//! - I19: a broker votes once in a Raft term, even if it loses its disk in between. After the loss, it votes only when it has
//!   learned from the other voters in which terms it may have voted.
//! - I22: a partition with one replica loses its records with the disk, but its leader epochs never go back.
//! - I24: for each replica in a lost data folder, the broker first reports the loss to the controller. Then it records that the
//!   replica is empty, and only then creates the replica's directory again.
//!
//! When a broker loses its disk, a committed entry may be left on only a minority of the replicas. That is no bug. So until that
//! broker has caught up, the simulator counts the entries of the lost disk towards the majority. The simulator still requires
//! that every later leader has the entry (invariant I3), and that consumers read it at the end.

use super::breach::{Breach, breach};
use super::log_mirror::NodeMirror;
use super::watch::Watch;
use ottla_core::ids::{Index, LogId, Term};
use ottla_core::sorted::SortedSet;

impl Watch {
    /// Whether all replicas of a broker know their promises, according to its meta log.
    pub(crate) fn is_whole(&self, node: usize) -> bool {
        let meta = &self.nodes[node].meta;
        self.nodes[node].given_up.is_empty()
            && meta.log(LogId::CONTROLLER).is_some()
            && meta.logs().all(|(_, promised)| !promised.is_forgetful)
    }

    /// The replicas that lost their promises with a disk, according to the meta logs.
    pub(crate) fn forgetful(&self) -> Vec<(usize, LogId)> {
        let of = |(node, watched): (usize, &super::watch::WatchedNode)| {
            let logs = watched.meta.logs().filter(|(_, promised)| promised.is_forgetful);
            logs.map(|(log_id, _)| (node, log_id)).collect::<Vec<_>>()
        };
        self.nodes.iter().enumerate().flat_map(of).collect()
    }

    /// The logs on the lost disk of a broker, until it has caught up.
    pub(super) fn lost(&self, node: usize) -> Option<&NodeMirror> {
        self.nodes[node].lost.as_ref()
    }

    /// A broker loses its disk.
    pub(crate) fn wiped(&mut self, node: usize) {
        self.lose(node, |_| true);
        let watched = &mut self.nodes[node];
        watched.meta = Default::default();
        watched.given_up.clear();
        watched.forget_life();
    }

    /// A whole site with a majority is gone. Of the metadata's committed entries, only those bind that a remaining broker has.
    pub(crate) fn lost_majority(&mut self) {
        for (log_id, truth) in self.truth.iter_mut().filter(|(log_id, _)| **log_id == LogId::CONTROLLER) {
            let is_left = |(index, (entry, _)): &(u64, &(_, _))| {
                self.nodes.iter().any(|node| node.lost.is_none() && node.holds(*log_id, Index(*index), entry))
            };
            let kept = (2..).zip(&truth.committed).take_while(is_left).count();
            let last = Index(kept as u64 + 1);
            self.members.forget_after(last);
            truth.committed.truncate(kept);
            truth.chains.retain(|index, _| *index <= last);
            truth.producers.retain(|index, _| *index <= last);
        }
    }

    /// A broker that is down loses these logs, and keeps its meta log. The caller then shows its disk again.
    pub(crate) fn gave_up(&mut self, node: usize, logs: &SortedSet<LogId>) {
        self.lose(node, |log_id| logs.contains(&log_id));
        let recorded = logs.iter().filter(|log_id| self.promised(node, **log_id).is_some());
        self.nodes[node].given_up = recorded.map(|log_id| (*log_id, self.decided_epoch(*log_id))).collect();
    }

    fn lose(&mut self, node: usize, is_lost: impl Fn(LogId) -> bool) {
        let watched = &mut self.nodes[node];
        let mut lost = std::mem::take(&mut watched.mirror);
        for log_id in lost.logs().filter(|log_id| !is_lost(*log_id)).collect::<Vec<_>>() {
            lost.forget(log_id);
        }
        for (log_id, promised) in watched.meta.logs().filter(|(log_id, _)| *log_id != LogId::CONTROLLER && is_lost(*log_id)) {
            if (promised.voters.len(), promised.learners) != (1, 0) {
                continue;
            }
            // No other broker has these records.
            lost.forget(log_id);
            if let Some(truth) = self.truth.get_mut(&log_id) {
                truth.forget_log();
                self.counters.logs_lost += 1;
            }
        }
        watched.lost = Some(lost);
    }

    /// I24: a broker asks its disk for the folder of a log.
    pub(crate) fn may_create(&self, node: usize, log_id: LogId) -> Result<(), Breach> {
        if !self.nodes[node].given_up.contains_key(&log_id) {
            return Ok(());
        }
        breach("I24", format!("A lost replica records its loss before it gets a folder, but broker {node} creates log {log_id}."))
    }

    /// I24: takes the lost replicas that the meta log now has as empty, or as removed.
    pub(super) fn look_if_emptied(&mut self, node: usize) -> Result<(), Breach> {
        for (log_id, epoch) in self.nodes[node].given_up.clone() {
            match self.promised(node, log_id).map(|promised| promised.is_forgetful) {
                Some(false) => continue,
                Some(true) if epoch.is_some() && self.decided_epoch(log_id) == epoch => {
                    let rule = "A lost replica begins again after the controller has voided its requests";
                    return breach("I24", format!("{rule}, but broker {node} empties log {log_id} before that."));
                }
                Some(true) | None => {}
            }
            let watched = &mut self.nodes[node];
            watched.given_up.remove(&log_id);
            watched.mirror.forget(log_id);
        }
        Ok(())
    }

    /// I22, for a new leader.
    pub(super) fn epoch_goes_on(&self, node: usize, log_id: LogId, term: Term) -> Result<(), Breach> {
        let lost = self.truth.get(&log_id).and_then(|truth| truth.lost_term);
        match lost.filter(|lost| *lost >= term) {
            None => Ok(()),
            Some(lost) => breach(
                "I22",
                format!(
                    "Leader epochs never go back, but broker {node}, the only replica of log {log_id}, leads in epoch {} after it lost its disk in \
                     epoch {}.",
                    term.leader_epoch(),
                    lost.leader_epoch()
                ),
            ),
        }
    }

    /// Forgets the logs on the lost disk when the broker has caught up.
    pub(super) fn look_if_regained(&mut self, node: usize) {
        let watched = &self.nodes[node];
        let has = |log_id: LogId| self.removed.contains(&log_id) || watched.meta.log(log_id).is_some();
        if watched.lost.as_ref().is_some_and(|lost| lost.logs().all(has)) && self.is_whole(node) {
            self.nodes[node].lost = None;
        }
    }

    /// A broker gives another one its vote.
    pub(super) fn vote_told(&mut self, node: usize, to: usize, log_id: LogId, term: Term) -> Result<(), Breach> {
        if self.promised(node, log_id).is_some_and(|promised| promised.is_asking) {
            let rule = "A replica that has lost its log asks for its promises before it votes";
            return breach("I19", format!("{rule}, but broker {node} votes for broker {to} in term {term} of log {log_id}."));
        }
        let first = *self.votes.entry((node, log_id, term)).or_insert(to);
        if first == to {
            return Ok(());
        }
        breach(
            "I19",
            format!(
                "A broker votes once in a term, but broker {node} gave its vote to brokers {first} and {to} for log {log_id} term {term}."
            ),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::super::log_mirror::EntrySeen;
    use super::super::meta_mirror::tests::with_voters;
    use super::*;

    #[test]
    fn a_second_vote_after_the_loss_of_a_disk_is_found() {
        let mut watch = Watch::new(3);
        assert_eq!(watch.vote_told(0, 1, LogId(3), Term(5)), Ok(()));
        assert_eq!(watch.vote_told(0, 1, LogId(3), Term(5)), Ok(()));
        watch.wiped(0);
        assert_eq!(watch.vote_told(0, 2, LogId(3), Term(6)), Ok(()));
        assert_eq!(watch.vote_told(0, 2, LogId(3), Term(5)).expect_err("a second vote").check, "I19");
    }

    #[test]
    fn an_epoch_that_goes_back_after_the_loss_of_the_only_replica_is_found() {
        let mut watch = Watch::new(1);
        watch.nodes[0].meta = with_voters(3, &[0]);
        watch.truth.entry(LogId(3)).or_default().led(Term(5), 0);
        watch.wiped(0);
        assert_eq!(watch.epoch_goes_on(0, LogId(3), Term(5)), Ok(()), "it has served nothing in this epoch");
        assert_eq!(watch.epoch_goes_on(0, LogId(3), Term(4)).expect_err("an earlier epoch").check, "I22");
        let (term, offset) = (Term(5), ottla_core::ids::Offset(0));
        let entry = EntrySeen { term, crc: 0, base_offset: offset, offset_end: offset, timestamp: -1, produced: None, end: 61 };
        watch.truth.entry(LogId(3)).or_default().committed.push((entry, term));
        watch.nodes[0].meta = with_voters(3, &[0]);
        watch.wiped(0);
        assert_eq!(watch.epoch_goes_on(0, LogId(3), Term(6)), Ok(()));
        assert_eq!(watch.epoch_goes_on(0, LogId(3), Term(5)).expect_err("the same epoch again").check, "I22");
        assert_eq!(watch.epoch_goes_on(0, LogId(4), Term(5)), Ok(()), "it still has this log");
    }
}
