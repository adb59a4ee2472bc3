//! Checks each step of a Raft leader election. So the simulator finds a wrong step long before it gives a partition two leaders
//! in one term.
//!
//! The simulator reports a wrong election under the number of the violated invariant:
//! - I6: in a log with several replicas, a candidate becomes the leader only after it has fsynced its Raft term.
//! - I22: clients see only leader epochs that had a leader. If they saw the epoch of a candidate that then crashes, they would
//!   ignore the old leader. A recreated topic starts with a higher leader epoch than the deleted one had, because some clients
//!   know a topic only by its name.
//! - I23: a candidate whose replica set changes restarts its election, so votes from before the change do not count.

use super::breach::{Breach, breach};
use super::watch::Watch;
use crate::views::LogSeen;
use crate::wire;
use bytes::Bytes;
use ottla_core::controller::ClusterState;
use ottla_core::ids::{LogId, Term};
use ottla_core::limits::LEADER_EPOCHS_AHEAD;

/// A replica's part in the election of its present term.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) struct Candidacy {
    term: Term,
    /// The epoch of its members when it entered the term.
    epoch: u64,
    /// Whether it has got other members since, and did not lead then.
    is_void: bool,
}

impl Candidacy {
    /// The same after a round.
    pub(super) fn after(self, view: &LogSeen) -> Candidacy {
        if view.term != self.term {
            return Candidacy { term: view.term, epoch: view.members_epoch, is_void: false };
        }
        Candidacy { is_void: self.is_void || (!view.is_leader && view.members_epoch > self.epoch), ..self }
    }
}

impl Watch {
    /// A replica has become the leader.
    pub(super) fn elected(&self, node: usize, view: &LogSeen, candidacy: Candidacy) -> Result<(), Breach> {
        let LogSeen { log_id, term, members_epoch, .. } = *view;
        if candidacy.is_void {
            return breach(
                "I23",
                format!(
                    "A candidate with new members begins again, but broker {node} ran for log {log_id} in term {term} with the \
                     members of epoch {}, got those of epoch {members_epoch}, and leads in the same term.",
                    candidacy.epoch
                ),
            );
        }
        self.begins_above_namesake(node, log_id, term)?;
        let members = self.promised(node, log_id).filter(|promised| promised.epoch == members_epoch);
        let durable = self.durable_term(node, log_id);
        if durable < term && members.is_some_and(|members| members.voters.len() + members.learners > 1) {
            return breach(
                "I6",
                format!(
                    "A leader's own vote is on its disk, but broker {node} leads log {log_id} in term {term}, and its disk has \
                     term {durable}."
                ),
            );
        }
        Ok(())
    }

    /// After more elections than the controller allows for, a deleted partition may be ahead of the next one with its name.
    fn begins_above_namesake(&self, node: usize, log_id: LogId, term: Term) -> Result<(), Breach> {
        let Some(label) = self.labels.get(&log_id) else { return Ok(()) };
        let earlier = self.labels.range(..log_id).filter(|(_, other)| *other == label);
        let last = earlier.filter_map(|(other, _)| self.latest_leader(*other)).map(|(_, last)| last.leader_epoch().0).max();
        let epoch = term.leader_epoch().0;
        match last.filter(|last| (epoch..LEADER_EPOCHS_AHEAD - 1).contains(last)) {
            None => Ok(()),
            Some(last) => breach(
                "I22",
                format!(
                    "Leader epochs never go back, but broker {node} leads {label} in epoch {epoch}, and the deleted one had {last}."
                ),
            ),
        }
    }

    /// A broker with this state of the cluster answers Metadata.
    pub(crate) fn epochs_told(&self, node: usize, cluster: &ClusterState, frame: &[Bytes], version: i16) -> Result<(), Breach> {
        // A leader may be deposed in the round of its election. Only the votes show such a one.
        let is_undecided = |view: &&LogSeen| {
            let has_vote = |voter| self.votes.contains_key(&(voter, view.log_id, view.term));
            view.term > Term::BIRTH
                && self.truth.get(&view.log_id).is_some_and(|truth| !truth.leaders.contains_key(&view.term))
                && !(0..self.nodes.len()).any(has_vote)
                && !self.is_before_unclean(view.log_id, view.members_epoch)
        };
        for view in self.seen(node).iter().filter(|view| !view.is_leader).filter(is_undecided) {
            let Some((topic, partition, _)) = cluster.place_of(view.log_id) else { continue };
            let epoch = view.term.leader_epoch();
            let told = wire::metadata_answer(frame.concat().into(), version)?;
            if told.iter().any(|told| (&told.topic, told.partition, told.epoch) == (&topic.name, partition, epoch.0)) {
                return breach(
                    "I22",
                    format!(
                        "Clients see only leader epochs that had a leader, but broker {node} names epoch {epoch} of {}-{partition}, \
                         in which no replica has got a vote.",
                        topic.name
                    ),
                );
            }
        }
        Ok(())
    }
}
