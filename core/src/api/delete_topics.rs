//! DeleteTopics: deletes topics. This file converts the request and the response; the active controller checks and decides
//! (`controller::plan_delete`).
//!
//! From version 6 on a client may name topics by id.
//!
//! The behaviour follows KIP-516. Tests compare with the recorded answers of a real Kafka: the cases `delete-*` in
//! `tests/golden`.

use super::Notes;
use super::gate::denied;
use super::{Plan, View};
use crate::controller::{ControllerRequest, ControllerResponse, Refusal, TopicDeletion, TopicRef};
use crate::ids::TopicId;
use crate::protocol::messages::delete_topics::response::Responses;
use crate::protocol::messages::delete_topics::{DeleteTopicsRequest, DeleteTopicsResponse};
use crate::protocol::{ErrorCode, Text};
use crate::security::{Operation, ResourceType};

/// Translates the request for the controller.
#[must_use]
pub fn plan(view: &View<'_>, request: &DeleteTopicsRequest) -> Plan<DeleteTopicsResponse> {
    let (topics, notes) =
        Notes::sort_out(asked(request, view.version).into_iter().map(|topic| allow(view, &topic).map(|()| topic)));
    Plan::for_rest(topics, notes, |topics| ControllerRequest::DeleteTopics { topics, timeout_ms: request.timeout_ms })
}

/// An id that this broker does not know must not reach the controller, which may know it.
fn allow(view: &View<'_>, topic: &TopicRef) -> Result<(), Refusal> {
    let name = match (&topic.name, view.cluster.topic_by_id(topic.id)) {
        (Some(name), _) => name,
        (None, Some(known)) => &known.name,
        (None, None) if !view.has_authorizer() || topic.id == TopicId(0) => return Ok(()),
        (None, None) => return Err(Refusal::new(ErrorCode::UnknownTopicId, "This server does not host this topic ID.")),
    };
    view.allow_or_on_cluster(Operation::Delete, ResourceType::Topic, name).map_err(|error| {
        if view.cluster.topic(name).is_none() && view.may(Operation::Describe, ResourceType::Topic, name) {
            return Refusal::new(ErrorCode::UnknownTopicOrPartition, "This server does not host this topic-partition.");
        }
        denied(error)
    })
}

/// The answer, from what the controller decided.
#[must_use]
pub fn respond(view: &View<'_>, request: &DeleteTopicsRequest, response: ControllerResponse) -> DeleteTopicsResponse {
    let failure = response.failure();
    let asked = asked(request, view.version);
    let mut responses: Vec<_> = if let ControllerResponse::DeleteTopics(deletions) = response {
        deletions.into_iter().map(describe).collect()
    } else {
        view.passed_of(&asked).map(|topic| failed(topic, &failure)).collect()
    };
    responses.extend(view.refused_of(&asked).map(|(topic, refusal)| {
        let known = view.cluster.topic_by_id(topic.id).map(|known| known.name.clone());
        let shown = known.filter(|name| view.may(Operation::Describe, ResourceType::Topic, name));
        failed(&TopicRef { name: topic.name.clone().or(shown), id: topic.id }, refusal)
    }));
    DeleteTopicsResponse { responses, ..DeleteTopicsResponse::default() }
}

fn asked(request: &DeleteTopicsRequest, version: i16) -> Vec<TopicRef> {
    if version >= 6 {
        let topics = request.topics.iter();
        return topics.map(|t| TopicRef { name: t.name.as_deref().map(str::to_string), id: t.topic_id.into() }).collect();
    }
    request.topic_names.iter().map(|name| TopicRef { name: Some(name.to_string()), id: TopicId(0) }).collect()
}

fn describe(deletion: TopicDeletion) -> Responses {
    Responses {
        name: deletion.name.map(Text::from),
        topic_id: deletion.id.into(),
        error_code: deletion.refusal.as_ref().map_or(ErrorCode::None, |refusal| refusal.code).code(),
        error_message: deletion.refusal.filter(|refusal| !refusal.message.is_empty()).map(|refusal| Text::from(refusal.message)),
    }
}

fn failed(topic: &TopicRef, refusal: &Refusal) -> Responses {
    describe(TopicDeletion { name: topic.name.clone(), id: topic.id, refusal: Some(refusal.clone()) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;
    use crate::protocol::Uuid;
    use crate::protocol::messages::delete_topics::request::Topics;

    #[test]
    fn names_before_version_6_then_names_or_ids() {
        let request = DeleteTopicsRequest {
            topics: vec![Topics { name: None, topic_id: Uuid(7) }],
            topic_names: vec!["a".into()],
            timeout_ms: 5,
        };
        let by_name = vec![TopicRef { name: Some("a".into()), id: TopicId(0) }];
        let rig = Rig::new();
        let view = |version| View { version, ..rig.view() };
        let asked = |topics| Plan::Ask(ControllerRequest::DeleteTopics { topics, timeout_ms: 5 });
        assert_eq!(plan(&view(5), &request), asked(by_name));
        let by_id = vec![TopicRef { name: None, id: TopicId(7) }];
        assert_eq!(plan(&view(6), &request), asked(by_id));
        let failed = respond(&view(6), &request, ControllerResponse::Failed(ErrorCode::RequestTimedOut));
        assert_eq!((failed.responses[0].error_code, failed.responses[0].topic_id), (7, Uuid(7)));
    }

    #[test]
    fn delete_ok_has_no_message() {
        let deletion = TopicDeletion { name: Some("a".into()), id: TopicId(1), refusal: None };
        let response = ControllerResponse::DeleteTopics(vec![deletion]);
        let answer = respond(&Rig::new().view(), &DeleteTopicsRequest::default(), response);
        assert_eq!((answer.responses[0].error_code, &answer.responses[0].error_message), (0, &None));
    }
}
