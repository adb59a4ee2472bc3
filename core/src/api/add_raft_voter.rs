//! AddRaftVoter: adds a running process to the controller quorum. The broker answers when that process is a voter.
//!
//! The controller ignores the endpoints and the directory id in an AddRaftVoter request. It already knows the new voter's
//! address and data folder, because that process has registered with it.
//!
//! The behaviour follows KIP-853.

use super::alter_partition_reassignments::tell;
use super::{Plan, View};
use crate::controller::{Assignment, not_finalized};
use crate::controller::{ControllerRequest, ControllerResponse, Refusal};
use crate::ids::{BrokerId, LogId};
use crate::protocol::ErrorCode;
use crate::protocol::messages::add_raft_voter::{AddRaftVoterRequest, AddRaftVoterResponse};

/// Translates the request for the controller.
#[must_use]
pub fn plan(view: &View<'_>, request: &AddRaftVoterRequest) -> Plan<AddRaftVoterResponse> {
    let broker = BrokerId(request.voter_id);
    let refusal = match quorum(view, request.cluster_id.as_deref()) {
        Err(refusal) => refusal,
        Ok(quorum) if quorum.target.contains(&broker) && quorum.members.is_settled_voter(broker) => {
            Refusal::new(ErrorCode::DuplicateVoter, format!("Node {broker} is a controller already."))
        }
        Ok(_) => return Plan::Ask(ControllerRequest::SetController { broker, is_voter: true, timeout_ms: request.timeout_ms }),
    };
    Plan::Answer(answer(Some(refusal)))
}

/// The answer, from what the controller decided.
#[must_use]
pub fn respond(_view: &View<'_>, _request: &AddRaftVoterRequest, response: ControllerResponse) -> AddRaftVoterResponse {
    answer(response.verdict())
}

fn answer(refusal: Option<Refusal>) -> AddRaftVoterResponse {
    let (error_code, error_message) = tell(refusal);
    AddRaftVoterResponse { error_code, error_message, throttle_time_ms: 0 }
}

/// The controllers, if a client that names this cluster may change them.
pub(super) fn quorum<'a>(view: &View<'a>, cluster_id: Option<&str>) -> Result<&'a Assignment, Refusal> {
    if cluster_id.is_some_and(|id| id != view.cluster_id) {
        return Err(Refusal::new(ErrorCode::InconsistentClusterId, format!("This cluster has the id {}.", view.cluster_id)));
    }
    view.cluster.changed_assignment(LogId::CONTROLLER).ok_or_else(|| not_finalized(ErrorCode::UnsupportedVersion))
}
