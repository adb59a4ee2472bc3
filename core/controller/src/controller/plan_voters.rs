//! The controller decides a replica's request to change which replicas of its partition vote in Raft. Kafka's controller decides
//! AlterPartition in a similar way.
//!
//! Each change of a partition's replicas or voters gets a new epoch. A replica that asks to change the Raft voters names the
//! epoch that it knows, and the controller ignores the request if that epoch is stale. The controller sends no response: the
//! replica sees the change in the metadata, or asks again. Each change adds or removes one voter. The controller accepts no
//! further change until the partition's leader has confirmed (*settled*) the previous one. So the old and the new majority
//! always have a voter in common.
//!
//! An encoded request has the log id (u64), the epoch (u64), and a byte for its kind. The kinds are 1 promote and 2 demote, each
//! with a broker id (i32); 3 settle, with a Raft term (u64); 4 unclean election; 5 replica lost; 6 replica recovered.

use super::assignment::Assignment;
use super::bytes_io::{ByteReader, ByteWriter};
use super::command::Command;
use super::state::ClusterState;
use crate::ids::{BrokerId, LogId, Term};
use crate::mutant::Mutant;
use crate::sorted::SortedMap;
use ottla_base::members::{Member, majority};
use ottla_base::voters::VoterChange;

/// A replica asks for a change of its log's voters.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VoterRequest {
    /// The log.
    pub log_id: LogId,
    /// The epoch of the replica's members.
    pub epoch: u64,
    /// The change.
    pub change: VoterChange,
}

/// The command for the legal requests of one broker.
pub(super) fn plan_voters(state: &ClusterState, from: BrokerId, requests: &[VoterRequest], mutant: Mutant) -> Command {
    let decided = requests.iter().filter_map(|request| Some((request.log_id, decide(state, from, request, mutant)?)));
    Command::Assign(decided.collect::<SortedMap<_, _>>().into_iter().collect())
}

fn decide(state: &ClusterState, from: BrokerId, request: &VoterRequest, mutant: Mutant) -> Option<Assignment> {
    let mut next = state.next_assignment(request.log_id)?;
    let members = &mut next.members;
    if request.epoch != members.epoch - 1 && !mutant.is(Mutant::LateChangeAccepted) {
        return None;
    }
    // Any other replica that asks knows its promises, so its broker's present folder has it.
    members.list.iter_mut().find(|member| member.broker == from)?.folder =
        if request.change == VoterChange::Lost { Member::NO_FOLDER } else { state.folder_of(from) };
    match request.change {
        VoterChange::Lost => {}
        VoterChange::Unclean if state.unclean_leader(request.log_id) == Some(from) => {
            // The other replicas may have committed records that this one lacks, so they begin again with empty logs.
            for member in &mut members.list {
                let since = if member.broker == from { member.since } else { members.epoch };
                *member = Member { since, folder: state.folder_of(member.broker), is_voter: member.broker == from, ..*member };
            }
            members.term = state.epoch_max_of(state.place_of(request.log_id)?.0).term().max(Term(members.term.0 + 1));
            members.pending = None;
        }
        VoterChange::Recovered if state.names_lost_folder(request.log_id, from) => {}
        VoterChange::Unclean | VoterChange::Recovered => return None,
        _ if !members.is_voter(from) => return None,
        VoterChange::Settle(term) => {
            members.pending.take()?;
            if !mutant.is(Mutant::SettledTermForgotten) {
                members.term = members.term.max(term);
            }
        }
        VoterChange::Demote(broker) if super::racks::needs_vote(state, request.log_id, broker) => return None,
        VoterChange::Promote(broker) | VoterChange::Demote(broker) => {
            if members.pending.replace(broker).is_some_and(|other| other != broker) && !mutant.is(Mutant::TwoVotersAtOnce) {
                return None;
            }
            members.list.iter_mut().find(|member| member.broker == broker)?.is_voter =
                request.change == VoterChange::Promote(broker);
        }
    }
    next.tidy(request.log_id, mutant);
    next.is_valid().then_some(next)
}

impl ClusterState {
    /// Whether the members of a partition have a broker's replica in a data folder that the broker has lost.
    #[must_use]
    pub fn names_lost_folder(&self, log_id: LogId, broker: BrokerId) -> bool {
        let is_lost = match self.changed_assignment(log_id) {
            Some(known) => known.members.get(broker).is_some_and(|member| member.folder != self.folder_of(broker)),
            None => self.broker(broker).is_some_and(|known| log_id < known.logs_from),
        };
        is_lost && log_id != LogId::CONTROLLER
    }

    /// The live replica that leads if the partition needs an unclean election. Voters come first, and replicas that a reassignment
    /// is adding come last. The controller does not know how long their logs are.
    #[must_use]
    pub fn unclean_leader(&self, log_id: LogId) -> Option<BrokerId> {
        let known = self.assignment(log_id).filter(|_| self.needs_unclean_election(log_id))?;
        let usable = known.members.list.iter().filter(|member| self.is_usable(member));
        let best = usable.min_by_key(|Member { broker, is_voter, .. }| (!is_voter && !known.origin.contains(broker), !is_voter));
        Some(best?.broker)
    }

    /// Whether a partition can't elect a leader: it lacks a majority of voters that are live and have their logs.
    #[must_use]
    pub fn needs_unclean_election(&self, log_id: LogId) -> bool {
        let Some(assignment) = self.assignment(log_id).filter(|_| self.level() > 0) else { return false };
        let members = &assignment.members;
        let usable = members.list.iter().filter(|member| member.is_voter && self.is_usable(member)).count();
        members.list.len() > 1 && usable < majority(members.voters().count())
    }

    /// A replica that has lost its disk can't lead until it has recovered, and for that it needs all other voters.
    fn is_usable(&self, member: &Member) -> bool {
        self.is_live(member.broker) && member.folder == self.folder_of(member.broker)
    }
}

impl VoterRequest {
    pub(super) fn write(out: &mut ByteWriter, request: &VoterRequest) {
        out.u64(request.log_id.0);
        out.u64(request.epoch);
        match request.change {
            VoterChange::Promote(broker) => {
                out.u8(1);
                out.i32(broker.0);
            }
            VoterChange::Demote(broker) => {
                out.u8(2);
                out.i32(broker.0);
            }
            VoterChange::Settle(term) => {
                out.u8(3);
                out.u64(term.0);
            }
            VoterChange::Unclean => out.u8(4),
            VoterChange::Lost => out.u8(5),
            VoterChange::Recovered => out.u8(6),
        }
    }

    pub(super) fn read(input: &mut ByteReader<'_>) -> Option<VoterRequest> {
        let (log_id, epoch) = (LogId(input.u64()?), input.u64()?);
        let change = match input.u8()? {
            1 => VoterChange::Promote(BrokerId(input.i32()?)),
            2 => VoterChange::Demote(BrokerId(input.i32()?)),
            3 => VoterChange::Settle(Term(input.u64()?)),
            4 => VoterChange::Unclean,
            5 => VoterChange::Lost,
            6 => VoterChange::Recovered,
            _ => return None,
        };
        Some(VoterRequest { log_id, epoch, change })
    }
}
