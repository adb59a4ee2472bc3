//! CreateTopics: creates topics. This file converts the request and the response; the active controller checks and decides
//! (`controller::plan_create`).
//!
//! From version 5 on, the response has the number of partitions, the replication factor and all settings of the topic. From
//! version 7 on, it also has the topic id.
//!
//! Source: KIP-525 (settings in the answer). Tests compare with the recorded answers of a real Kafka: the cases `create-*` in
//! `tests/golden`.

use super::Notes;
use super::{Plan, View};
use crate::config::{BrokerLayers, IMPORT_SETTING, Source, described_settings, resource_value};
use crate::controller::{ControllerRequest, ControllerResponse, CreatedTopic, NewTopic, Refusal};
use crate::ids::BrokerId;
use crate::protocol::Text;
use crate::protocol::messages::create_topics::response::{Configs, Topics};
use crate::protocol::messages::create_topics::{CreateTopicsRequest, CreateTopicsResponse};
use crate::security::{Operation, ResourceType};
use crate::sorted::SortedSet;

/// Translates the request for the controller.
#[must_use]
pub fn plan(view: &View<'_>, request: &CreateTopicsRequest) -> Plan<CreateTopicsResponse> {
    let (allowed, notes) = Notes::sort_out(request.topics.iter().map(|topic| {
        let allowed = view.allow_or_on_cluster(Operation::Create, ResourceType::Topic, &topic.name);
        allowed.map_err(|error| Refusal::new(error, "Authorization failed."))?;
        if topic.configs.iter().any(|config| config.name == IMPORT_SETTING) {
            super::import::check_creation(view, &topic.name)?;
        }
        Ok(topic)
    }));
    let topics = allowed
        .into_iter()
        .map(|topic| NewTopic {
            name: topic.name.to_string(),
            partitions: topic.num_partitions,
            replication_factor: topic.replication_factor,
            assignments: topic
                .assignments
                .iter()
                .map(|a| (a.partition_index, a.broker_ids.iter().map(|id| BrokerId(*id)).collect()))
                .collect(),
            configs: topic.configs.iter().map(|c| (c.name.to_string(), c.value.as_deref().map(str::to_string))).collect(),
        })
        .collect();
    let (validate_only, timeout_ms) = (request.validate_only, request.timeout_ms);
    Plan::for_rest(topics, notes, |topics| ControllerRequest::CreateTopics { topics, validate_only, timeout_ms })
}

/// The answer, from what the controller decided.
#[must_use]
pub fn respond(view: &View<'_>, request: &CreateTopicsRequest, response: ControllerResponse) -> CreateTopicsResponse {
    let failure = response.failure();
    let denied = view.refused_of(&request.topics).map(|(topic, refusal)| failed(&topic.name, refusal));
    let ControllerResponse::CreateTopics(creations) = response else {
        return CreateTopicsResponse {
            topics: all_failed(view, request, &failure).into_iter().chain(denied).collect(),
            ..CreateTopicsResponse::default()
        };
    };
    let topics = creations.into_iter().map(|creation| match creation.result {
        Ok(created) if !view.may(Operation::DescribeConfigs, ResourceType::Topic, &creation.name) => Topics {
            name: creation.name.into(),
            topic_id: created.id.into(),
            error_message: None,
            topic_config_error_code: crate::protocol::ErrorCode::TopicAuthorizationFailed.code(),
            ..Topics::default()
        },
        Ok(created) => succeeded(&creation.name, &created, view.layers()),
        Err(refusal) => failed(&creation.name, &refusal),
    });
    CreateTopicsResponse { topics: topics.chain(denied).collect(), ..CreateTopicsResponse::default() }
}

fn succeeded(name: &str, created: &CreatedTopic, layers: BrokerLayers<'_>) -> Topics {
    let overrides = created.configs.iter().cloned().collect();
    let describe = |setting: &crate::config::Setting| {
        let effective = resource_value(setting, &overrides, Source::Topic, layers);
        Configs {
            name: setting.name.into(),
            value: effective.value.map(Text::from),
            read_only: false,
            config_source: effective.source.code(),
            is_sensitive: setting.is_sensitive(),
        }
    };
    Topics {
        name: name.into(),
        topic_id: created.id.into(),
        error_code: 0,
        error_message: None,
        num_partitions: created.partitions,
        replication_factor: created.replication_factor,
        configs: Some(described_settings(&overrides).map(describe).collect()),
        topic_config_error_code: 0,
    }
}

fn failed(name: &str, refusal: &Refusal) -> Topics {
    Topics {
        name: name.into(),
        error_code: refusal.code.code(),
        error_message: (refusal.code != crate::protocol::ErrorCode::ThrottlingQuotaExceeded)
            .then(|| Text::from(&refusal.message)),
        num_partitions: -1,
        replication_factor: -1,
        configs: Some(Vec::new()),
        ..Topics::default()
    }
}

fn all_failed(view: &View<'_>, request: &CreateTopicsRequest, failure: &Refusal) -> Vec<Topics> {
    let mut topics: Vec<Topics> = Vec::new();
    let mut seen: SortedSet<&str> = SortedSet::new();
    for topic in view.passed_of(&request.topics) {
        if seen.insert(&topic.name) {
            topics.push(failed(&topic.name, failure));
        }
    }
    topics
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;
    use crate::controller::TopicCreation;
    use crate::ids::TopicId;
    use crate::protocol::ErrorCode;
    use crate::protocol::messages::create_topics::request;

    fn asked(name: &str) -> request::Topics {
        request::Topics { name: name.into(), ..request::Topics::default() }
    }

    #[test]
    fn create_config_shows_all_settings() {
        let configs = vec![("retention.ms".to_string(), "1000".to_string())];
        let created = CreatedTopic { id: TopicId(5), partitions: 2, replication_factor: 1, configs };
        let response = ControllerResponse::CreateTopics(vec![TopicCreation { name: "a".into(), result: Ok(created) }]);
        let answer = respond(&Rig::new().view(), &CreateTopicsRequest::default(), response);
        let topic = &answer.topics[0];
        assert_eq!((topic.error_code, topic.num_partitions, topic.replication_factor, &topic.error_message), (0, 2, 1, &None));
        let configs = topic.configs.as_ref().expect("told");
        assert_eq!(configs.len(), 33);
        let find = |name: &str| configs.iter().find(|c| c.name == *name).map(|c| (c.value.as_deref(), c.config_source));
        assert_eq!(find("retention.ms"), Some((Some("1000"), 1)));
        assert_eq!(find("cleanup.policy"), Some((Some("delete"), 5)));
    }

    #[test]
    fn a_failure_stands_for_every_distinct_topic() {
        let request = CreateTopicsRequest { topics: vec![asked("a"), asked("b"), asked("a")], ..CreateTopicsRequest::default() };
        let answer = respond(&Rig::new().view(), &request, ControllerResponse::Failed(ErrorCode::RequestTimedOut));
        let got: Vec<_> = answer.topics.iter().map(|t| (t.name.as_str(), t.error_code, t.num_partitions)).collect();
        assert_eq!(got, [("a", 7, -1), ("b", 7, -1)]);
    }

    #[test]
    fn a_request_reaches_the_controller_as_it_is() {
        let mut topic = asked("a");
        topic.num_partitions = -1;
        topic.replication_factor = -1;
        topic.assignments = vec![request::Assignments { partition_index: 0, broker_ids: vec![2, 1] }];
        topic.configs = vec![request::Configs { name: "k".into(), value: None }];
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 7, validate_only: true };
        let asked = plan(&Rig::new().view(), &request);
        let Plan::Ask(ControllerRequest::CreateTopics { topics, validate_only, timeout_ms }) = asked else {
            panic!("a CreateTopics")
        };
        assert_eq!((validate_only, timeout_ms, topics[0].partitions), (true, 7, -1));
        assert_eq!(topics[0].assignments, [(0, vec![BrokerId(2), BrokerId(1)])]);
        assert_eq!(topics[0].configs, [("k".to_string(), None)]);
    }
}
