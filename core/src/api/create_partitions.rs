//! CreatePartitions: adds partitions to topics. This file converts the request and the response; the active controller checks and
//! decides (`controller::plan_grow`).
//!
//! The behaviour follows KIP-195. Tests compare with the recorded answers of a real Kafka: the cases `grow-*` in `tests/golden`.

use super::Notes;
use super::gate::denied;
use super::{Plan, View};
use crate::controller::{ControllerRequest, ControllerResponse, Growth, Refusal, TopicGrowth};
use crate::ids::BrokerId;
use crate::protocol::messages::create_partitions::response::Results;
use crate::protocol::messages::create_partitions::{CreatePartitionsRequest, CreatePartitionsResponse};
use crate::protocol::{ErrorCode, Text};
use crate::security::ResourceType;
use crate::sorted::SortedSet;

/// Translates the request for the controller.
#[must_use]
pub fn plan(view: &View<'_>, request: &CreatePartitionsRequest) -> Plan<CreatePartitionsResponse> {
    let allowed =
        request.topics.iter().map(|topic| view.require(ResourceType::Topic, &topic.name).map(|()| topic).map_err(denied));
    let (allowed, notes) = Notes::sort_out(allowed);
    let topics = allowed.into_iter().map(|topic| Growth {
        name: topic.name.to_string(),
        count: topic.count,
        assignments: topic
            .assignments
            .as_ref()
            .map(|lists| lists.iter().map(|list| list.broker_ids.iter().map(|id| BrokerId(*id)).collect()).collect()),
    });
    let (validate_only, timeout_ms) = (request.validate_only, request.timeout_ms);
    Plan::for_rest(topics.collect(), notes, |topics| ControllerRequest::CreatePartitions { topics, validate_only, timeout_ms })
}

/// The answer, from what the controller decided.
#[must_use]
pub fn respond(view: &View<'_>, request: &CreatePartitionsRequest, response: ControllerResponse) -> CreatePartitionsResponse {
    let failure = response.failure();
    let results = if let ControllerResponse::CreatePartitions(growths) = response {
        growths.into_iter().map(describe).collect()
    } else {
        all_failed(view, request, &failure)
    };
    let denied = view.refused_of(&request.topics).map(|(topic, refusal)| Results {
        name: topic.name.clone(),
        error_code: refusal.code.code(),
        error_message: None,
    });
    CreatePartitionsResponse { results: denied.chain(results).collect(), ..CreatePartitionsResponse::default() }
}

fn describe(growth: TopicGrowth) -> Results {
    Results {
        name: growth.name.into(),
        error_code: growth.refusal.as_ref().map_or(ErrorCode::None, |refusal| refusal.code).code(),
        error_message: growth.refusal.map(|refusal| refusal.message).filter(|message| !message.is_empty()).map(Text::from),
    }
}

fn all_failed(view: &View<'_>, request: &CreatePartitionsRequest, failure: &Refusal) -> Vec<Results> {
    let mut results: Vec<Results> = Vec::new();
    let mut seen: SortedSet<&str> = SortedSet::new();
    for topic in view.passed_of(&request.topics) {
        if seen.insert(&topic.name) {
            results.push(describe(TopicGrowth { name: topic.name.to_string(), refusal: Some(failure.clone()) }));
        }
    }
    results
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;
    use crate::protocol::messages::create_partitions::request::{Assignments, Topics};

    #[test]
    fn a_request_reaches_the_controller_as_it_is() {
        let assignments = Some(vec![Assignments { broker_ids: vec![2, 1] }]);
        let topics =
            vec![Topics { name: "a".into(), count: 3, assignments }, Topics { name: "b".into(), count: -1, assignments: None }];
        let request = CreatePartitionsRequest { topics, timeout_ms: 7, validate_only: true };
        let assignments = Some(vec![vec![BrokerId(2), BrokerId(1)]]);
        let topics =
            vec![Growth { name: "a".into(), count: 3, assignments }, Growth { name: "b".into(), count: -1, assignments: None }];
        let asked = ControllerRequest::CreatePartitions { topics, validate_only: true, timeout_ms: 7 };
        assert_eq!(plan(&Rig::new().view(), &request), Plan::Ask(asked));
    }

    #[test]
    fn grow_ok_and_unknown_have_no_message() {
        let unknown = Refusal::new(ErrorCode::UnknownTopicOrPartition, "");
        let growths =
            vec![TopicGrowth { name: "a".into(), refusal: None }, TopicGrowth { name: "b".into(), refusal: Some(unknown) }];
        let response =
            respond(&Rig::new().view(), &CreatePartitionsRequest::default(), ControllerResponse::CreatePartitions(growths));
        let got: Vec<_> = response.results.iter().map(|r| (r.name.as_str(), r.error_code, &r.error_message)).collect();
        assert_eq!(got, [("a", 0, &None), ("b", 3, &None)]);
    }

    #[test]
    fn a_failure_stands_for_every_distinct_topic() {
        let topic = |name: &str| Topics { name: name.into(), ..Topics::default() };
        let topics = vec![topic("a"), topic("b"), topic("a")];
        let request = CreatePartitionsRequest { topics, ..CreatePartitionsRequest::default() };
        let response = respond(&Rig::new().view(), &request, ControllerResponse::Failed(ErrorCode::RequestTimedOut));
        let got: Vec<_> = response.results.iter().map(|r| (r.name.as_str(), r.error_code)).collect();
        assert_eq!(got, [("a", 7), ("b", 7)]);
    }
}
