//! DeleteTopics: deletes topics. This file converts the request and the response; the active controller checks and decides
//! (`controller::plan_delete`).
//!
//! From version 6 on a client may name topics by id.
//!
//! Source: KIP-516; golden `delete-*`.

use super::{Plan, View};
use crate::controller::{ControllerRequest, ControllerResponse, Refusal, TopicDeletion, TopicRef};
use crate::ids::TopicId;
use crate::protocol::messages::delete_topics::response::Responses;
use crate::protocol::messages::delete_topics::{DeleteTopicsRequest, DeleteTopicsResponse};
use crate::protocol::{ErrorCode, Text};

/// Translates the request for the controller.
#[must_use]
pub fn plan(view: &View<'_>, request: &DeleteTopicsRequest) -> Plan<DeleteTopicsResponse> {
    let topics = asked(request, view.version);
    Plan::Ask(ControllerRequest::DeleteTopics { topics, timeout_ms: request.timeout_ms })
}

/// The answer, from what the controller decided.
#[must_use]
pub fn respond(view: &View<'_>, request: &DeleteTopicsRequest, response: ControllerResponse) -> DeleteTopicsResponse {
    let failure = response.failure();
    let responses = if let ControllerResponse::DeleteTopics(deletions) = response {
        deletions.into_iter().map(describe).collect()
    } else {
        all_failed(request, view.version, &failure)
    };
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
        error_message: deletion.refusal.map(|refusal| Text::from(refusal.message)),
    }
}

fn all_failed(request: &DeleteTopicsRequest, version: i16, failure: &Refusal) -> Vec<Responses> {
    let fail = |topic: TopicRef| describe(TopicDeletion { name: topic.name, id: topic.id, refusal: Some(failure.clone()) });
    asked(request, version).into_iter().map(fail).collect()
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
