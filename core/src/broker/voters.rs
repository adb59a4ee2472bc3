//! Asks the controller to change which replicas of a partition vote in Raft (the *voters*), and to hold unclean leader elections.
//!
//! Ten times a second, the broker checks whether a replica of one of its partitions should gain or lose its vote in Raft. If so,
//! it asks the controller for that change. It does not track these requests: if one had no effect, the next check repeats it.
//! `raft/group/next_change.rs` has the rules.

use super::Broker;
use crate::controller::VoterRequest;
use crate::ids::LogId;
use crate::log::Promises;
use crate::mutant::Mutant;
use crate::raft::{Goal, NextChange, RaftGroup, VoterChange};
use crate::time::Now;
use bytes::{Buf, Bytes};

/// Requests in one message, and so in one command of the controller's log.
const REQUESTS_PER_MESSAGE: usize = 1_000;
/// Election timeouts without a leader before a replica asks for an unclean election by itself.
const UNCLEAN_TIMEOUTS: u64 = 12;

impl Broker {
    /// Sends these requests, and those for the next change of each replica.
    pub(super) fn look_at_voters(&mut self, now: Now, mut requests: Vec<VoterRequest>) {
        let next = |raft: &RaftGroup| {
            Some((raft.id(), raft.members().epoch, self.next_change(now, raft).or_else(|| self.report_recovery(raft))?))
        };
        // Only a change of the cluster's state can give a sleeping replica something to ask for.
        let replicas = &self.local.replicas;
        let applied =
            Some(replicas.group(LogId::CONTROLLER).map_or(self.local.controller.applied(), |raft| raft.log().settled()));
        let changes: Vec<_> = if applied == self.voters_checked {
            replicas.watched_groups().filter_map(next).collect()
        } else {
            replicas.groups().filter_map(next).collect()
        };
        self.voters_checked = applied;
        for (log_id, epoch, next) in changes {
            self.local.replicas.keep_awake(now, log_id);
            match next {
                NextChange::Ask(change) => requests.push(VoterRequest { log_id, epoch, change }),
                NextChange::HandOver(to) => self.local.replicas.transfer_leadership(log_id, to),
            }
        }
        self.ask_for_voters(now, &requests);
    }

    pub(super) fn ask_for_voters(&mut self, now: Now, requests: &[VoterRequest]) {
        if !self.place().is_first() {
            return self.ties.reports.extend((!requests.is_empty()).then(|| super::shards::Report::Voters(requests.to_vec())));
        }
        // A broker that stops must not become the only voter.
        if !self.is_stopping() {
            requests.chunks(REQUESTS_PER_MESSAGE).for_each(|part| self.local.controller.change_voters(now, part.to_vec()));
        }
    }

    fn next_change(&self, now: Now, raft: &RaftGroup) -> Option<NextChange> {
        let (replicas, lag_ms_max) = (&self.local.replicas, self.settings.replica_lag_time_max_ms);
        let is_moving = raft.is_leader() && self.cluster().changed_assignment(raft.id()).is_some_and(|known| known.is_moving());
        if !is_moving && replicas.is_steady(now, raft, lag_ms_max) {
            return None;
        }
        let assignment = self.cluster().assignment(raft.id()).filter(|known| known.members.epoch == raft.members().epoch)?;
        let partition = self.local.partitions.get(raft.id());
        let is_reckless = self.config.mutant.is(Mutant::ShrunkBelowMinimum);
        let racks_min = partition.map_or(1, |partition| partition.racks_min());
        // A replica without a vote could be the only one in its rack with an acknowledged record.
        let in_sync_min = partition.filter(|_| self.config.upkeep.shrinks && racks_min <= 1).map(|partition| {
            usize::try_from(partition.settings().min_insync_replicas).ok().filter(|_| !is_reckless).unwrap_or(1)
        });
        let held = if is_moving { self.target_until_vouched(raft, &assignment) } else { None };
        let target = held.as_ref().unwrap_or(&assignment.target);
        let goal = Goal { origin: &assignment.origin, target, in_sync_min, lag_ms_max, connected: &self.peers_up };
        // After the stop of a voter, too few may be left to take the vote of a replica that is dead already.
        let is_urgent = raft.members().voters().any(|voter| self.farewells.is_stopping(now, voter))
            && 2 * self.staying_voters(now, raft) < raft.members().voters().count()
            && self.controller_stays(now);
        let next = if is_urgent { replicas.urgent_change(now, raft, &goal) } else { replicas.next_change(now, raft, &goal) };
        if matches!(next, Some(NextChange::Ask(VoterChange::Settle(_)))) && racks_min > 1 {
            // The replica that leaves is deleted then, so another one must have its records for its rack.
            let wanted = racks_min.min(self.cluster().racks_among(raft.members().voters()));
            let is_promotion = raft.members().pending.is_some_and(|broker| raft.members().is_voter(broker));
            return next.filter(|_| is_promotion || self.cluster().racks_among(raft.voters_holding_earlier_entries()) >= wanted);
        }
        next.or_else(|| {
            let is_due = partition?.settings().unclean_leader_election
                && racks_min <= 1
                && replicas.timeouts_without_leader(raft)? >= UNCLEAN_TIMEOUTS;
            (is_due && self.cluster().unclean_leader(raft.id()) == Some(self.config.broker))
                .then_some(NextChange::Ask(VoterChange::Unclean))
        })
    }

    /// Tells the controller that a replica is back after the loss of its disk. Otherwise it would count as lost for ever.
    ///
    /// Also tells it of a loss from before level 1, when it could not record one. Otherwise it would count on this replica for an
    /// election, and refuse an unclean one.
    fn report_recovery(&self, raft: &RaftGroup) -> Option<NextChange> {
        if self.cluster().names_lost_folder(raft.id(), self.config.broker) {
            return raft.is_recovered().then_some(NextChange::Ask(VoterChange::Recovered));
        }
        let is_stuck = raft.promises() != Promises::Known && raft.leader().is_none() && raft.has_followers();
        (is_stuck && raft.id() != LogId::CONTROLLER && self.local.controller.is_registered())
            .then_some(NextChange::Ask(VoterChange::Lost))
    }

    /// A client wants this broker's replicas to lead these logs (u64 each), whatever records they lack.
    pub(super) fn unclean_message(&mut self, now: Now, mut body: Bytes) {
        let mut requests = Vec::new();
        while let Ok(log_id) = body.try_get_u64_le().map(LogId) {
            let replicas = &self.local.replicas;
            let raft = replicas.group(log_id).filter(|raft| replicas.timeouts_without_leader(raft) > Some(0));
            requests.extend(raft.map(|raft| VoterRequest { log_id, epoch: raft.members().epoch, change: VoterChange::Unclean }));
        }
        self.ask_for_voters(now, &requests);
    }
}
