//! UnregisterBroker: removes a broker from the cluster permanently. That broker stops, and can rejoin only with an empty data
//! folder.
//!
//! Unlike Kafka, Ottla refuses to unregister a broker that still has replicas or is a member of the controller quorum.
//!
//! The behaviour follows KIP-631. Tests compare with the recorded answers of a real Kafka: the cases `unregister-unknown` in
//! `tests/golden`.

use super::alter_partition_reassignments::tell;
use super::{Plan, View};
use crate::controller::not_finalized;
use crate::controller::{ControllerRequest, ControllerResponse, Refusal};
use crate::ids::BrokerId;
use crate::protocol::ErrorCode;
use crate::protocol::messages::unregister_broker::{UnregisterBrokerRequest, UnregisterBrokerResponse};

/// Translates the request for the controller.
#[must_use]
pub fn plan(view: &View<'_>, request: &UnregisterBrokerRequest) -> Plan<UnregisterBrokerResponse> {
    let id = BrokerId(request.broker_id);
    let refusal = match view.cluster.broker(id) {
        None => Refusal::new(ErrorCode::BrokerIdNotRegistered, format!("Broker ID {id} is not currently registered")),
        Some(_) if view.cluster.level() == 0 => not_finalized(ErrorCode::UnsupportedVersion),
        Some(_) => return Plan::Ask(ControllerRequest::Unregister(id)),
    };
    Plan::Answer(answer(Some(refusal)))
}

/// The answer, from what the controller decided.
#[must_use]
pub fn respond(_view: &View<'_>, _request: &UnregisterBrokerRequest, response: ControllerResponse) -> UnregisterBrokerResponse {
    answer(response.verdict())
}

fn answer(refusal: Option<Refusal>) -> UnregisterBrokerResponse {
    let (error_code, error_message) = tell(refusal);
    UnregisterBrokerResponse { error_code, error_message, throttle_time_ms: 0 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;

    #[test]
    fn a_client_can_unregister_neither_an_unknown_broker_nor_a_controller() {
        let mut rig = Rig::new();
        let mut ask = |broker_id| {
            let answer = rig.ask(&UnregisterBrokerRequest { broker_id }, 0);
            format!("{} {}", answer.error_code, answer.error_message.unwrap_or_default())
        };
        assert_eq!(ask(9999), "102 Broker ID 9999 is not currently registered");
        assert!(ask(1).starts_with("42 Broker 1 is still a controller."));
    }
}
