//! The controller turns requests to add or remove a controller, or to unregister a broker, into metadata records or an error.
//!
//! A broker may forward the same request twice, so the controller reports success for a change that is already done, such as
//! unregistering a broker. A client that names an unknown broker still gets an error: the handler in `api/` refuses that request
//! without forwarding it.
//!
//! The behaviour follows KIP-853, KIP-631.

use super::command::Command;
use super::request::Refusal;
use super::state::ClusterState;
use crate::ids::{BrokerId, LogId};
use crate::protocol::ErrorCode;

/// The refusal of everything that needs a higher level.
#[must_use]
pub fn not_finalized(code: ErrorCode) -> Refusal {
    Refusal::new(code, "The cluster's upgrade is not complete. Upgrade all brokers, then run `ottla cluster finalize`.")
}

fn invalid<T>(message: String) -> Result<T, Refusal> {
    Err(Refusal::new(ErrorCode::InvalidRequest, message))
}

/// Gives a process a vote in the controller's log, or takes it away. The log's leader then changes the voters.
pub(super) fn plan_controller(state: &ClusterState, broker: BrokerId, is_voter: bool) -> Result<Vec<Command>, Refusal> {
    let mut next = state.next_assignment(LogId::CONTROLLER).ok_or_else(|| not_finalized(ErrorCode::UnsupportedVersion))?;
    if next.target.contains(&broker) == is_voter {
        return Ok(Vec::new());
    }
    if !is_voter {
        next.target.retain(|voter| *voter != broker);
    } else if !state.is_live(broker) || next.members.get(broker).is_none() {
        return invalid(format!("Node {broker} does not run in this cluster. Start it first."));
    } else if state.profile(broker).is_some_and(|profile| profile.is_controller) {
        next.target.push(broker);
    } else {
        return invalid(format!("Node {broker} has process.roles=broker. Add controller to it, and restart it."));
    }
    if 2 * next.target.iter().filter(|voter| state.is_live(**voter)).count() <= next.target.len() {
        return invalid(format!("With this change of node {broker}, the cluster would lack a majority of running controllers."));
    }
    // Nothing is cancelled here, so the origin does not matter.
    next.origin.clone_from(&next.target);
    Ok(vec![Command::Assign(vec![(LogId::CONTROLLER, next)])])
}

/// Whether the vote of a process is as a client asked for, and settled.
pub(super) fn is_controller_changed(state: &ClusterState, broker: BrokerId, is_voter: bool) -> bool {
    let members = state.changed_assignment(LogId::CONTROLLER).map(|quorum| &quorum.members);
    members.is_some_and(|members| members.is_voter(broker) == is_voter && members.pending != Some(broker))
}

/// Removes a broker that has neither a replica nor a vote.
pub(super) fn plan_unregister(state: &ClusterState, broker: BrokerId) -> Result<Vec<Command>, Refusal> {
    let mut next = state.next_assignment(LogId::CONTROLLER).ok_or_else(|| not_finalized(ErrorCode::UnsupportedVersion))?;
    if state.broker(broker).is_none() {
        return Ok(Vec::new());
    }
    let replicas = state.replicas_on(broker);
    if replicas > 0 {
        return invalid(format!("Broker {broker} still has {replicas} replica(s). Run `ottla cluster drain {broker}` first."));
    }
    if next.target.contains(&broker) || !is_controller_changed(state, broker, false) {
        return invalid(format!("Broker {broker} is still a controller. Run `ottla cluster remove-controller {broker}` first."));
    }
    next.members.list.retain(|member| member.broker != broker);
    Ok(vec![Command::Assign(vec![(LogId::CONTROLLER, next)]), Command::UnregisterBroker(broker)])
}
