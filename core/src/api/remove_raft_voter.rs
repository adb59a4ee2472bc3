//! RemoveRaftVoter: removes a controller from the quorum. The broker answers when the quorum no longer needs that controller.
//!
//! The controller ignores the directory id in a RemoveRaftVoter request, because in Ottla the node id alone identifies a voter.
//!
//! The behaviour follows KIP-853.

use super::add_raft_voter::quorum;
use super::alter_partition_reassignments::tell;
use super::{Plan, View};
use crate::controller::{ControllerRequest, ControllerResponse, Refusal};
use crate::ids::BrokerId;
use crate::protocol::ErrorCode;
use crate::protocol::messages::remove_raft_voter::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};

/// The request has no timeout. This one is below that of Kafka's clients.
const TIMEOUT_MS: i32 = 10_000;

/// Translates the request for the controller.
#[must_use]
pub fn plan(view: &View<'_>, request: &RemoveRaftVoterRequest) -> Plan<RemoveRaftVoterResponse> {
    let broker = BrokerId(request.voter_id);
    let refusal = match quorum(view, request.cluster_id.as_deref()) {
        Err(refusal) => refusal,
        Ok(quorum)
            if quorum.target.contains(&broker) || quorum.members.is_voter(broker) || quorum.members.pending == Some(broker) =>
        {
            return Plan::Ask(ControllerRequest::SetController { broker, is_voter: false, timeout_ms: TIMEOUT_MS });
        }
        Ok(_) => Refusal::new(ErrorCode::VoterNotFound, format!("Node {broker} is no controller.")),
    };
    Plan::Answer(answer(Some(refusal)))
}

/// The answer, from what the controller decided.
#[must_use]
pub fn respond(_view: &View<'_>, _request: &RemoveRaftVoterRequest, response: ControllerResponse) -> RemoveRaftVoterResponse {
    answer(response.verdict())
}

fn answer(refusal: Option<Refusal>) -> RemoveRaftVoterResponse {
    let (error_code, error_message) = tell(refusal);
    RemoveRaftVoterResponse { error_code, error_message, throttle_time_ms: 0 }
}
