//! DescribeConfigs: the settings of topics, of this broker, of groups and of client metrics subscriptions, each with its source.
//!
//! DescribeConfigs returns an empty list for broker loggers, because Ottla has none. If a Kafka setting has no effect in Ottla,
//! its documentation in the response says so. For a setting that a client has set but Ottla does not know, the response leaves
//! out the value, which might be a secret.
//!
//! Source: Kafka `ConfigHelper`, KIP-226 (synonyms), KIP-569 (types, documentation). Tests compare with the recorded answers of a
//! real Kafka: the cases `configs-*` in `tests/golden`.

use super::View;
use crate::config::share::DEAD_LETTER_USER;
use crate::config::{
    BROKER_SETTINGS, BrokerLayers, CLIENT_METRICS_SETTINGS, Effective, GROUP_SETTINGS, MIN_INSYNC_RACKS, Setting, Source,
    Synonym, THROTTLE_SETTINGS, Values, broker_setting, broker_value, cluster_values, described_settings, resource_value,
    store_setting, topic_setting,
};
use crate::controller::Refusal;
use crate::controller::{ConfigResource, check_topic_name};
use crate::ids::BrokerId;
use crate::limits::DESCRIBED_SETTINGS_MAX;
use crate::protocol::messages::describe_configs::request::Resources;
use crate::protocol::messages::describe_configs::response::{Configs, Results, Synonyms};
use crate::protocol::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResponse};
use crate::protocol::{ErrorCode, Text};
use crate::security::{CLUSTER_NAME, Operation, ResourceType};

/// Resource types on the wire.
pub(super) const TOPIC: i8 = 2;
pub(crate) const BROKER: i8 = 4;
pub(super) const BROKER_LOGGER: i8 = 8;
pub(super) const CLIENT_METRICS: i8 = 16;
pub(super) const GROUP: i8 = 32;

/// The documentation of a setting that no table has.
const UNKNOWN: &str = "Unknown, without effect here.";
/// Kafka's message for INVALID_REQUEST.
const MALFORMED: &str = "This most likely occurs because of a request being malformed by the client library or the message was sent to an \
     incompatible broker. See the broker logs for more details.";

/// The message for resources that no longer fit the answer.
const TOO_MANY: &str = "Too many settings for one answer; ask for fewer resources at once.";

/// Answers a request.
#[must_use]
pub fn respond(view: &View<'_>, request: &DescribeConfigsRequest) -> DescribeConfigsResponse {
    let mut left = DESCRIBED_SETTINGS_MAX;
    let results = request.resources.iter().map(|resource| {
        let described =
            if left == 0 { Err((ErrorCode::InvalidRequest, TOO_MANY.into())) } else { describe(view, request, resource) };
        left = left.saturating_sub(described.as_ref().map_or(0, Vec::len));
        let (error_code, error_message, configs) = match described {
            Ok(configs) => (0, String::new(), configs),
            Err((code, message)) => (code.code(), message, Vec::new()),
        };
        Results {
            error_code,
            error_message: Some(error_message.into()),
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.clone(),
            configs,
        }
    });
    let denials =
        [ErrorCode::TopicAuthorizationFailed, ErrorCode::GroupAuthorizationFailed, ErrorCode::ClusterAuthorizationFailed];
    let mut results: Vec<_> = results.collect();
    results.sort_by_key(|result| denials.map(ErrorCode::code).contains(&result.error_code));
    DescribeConfigsResponse { results, ..DescribeConfigsResponse::default() }
}

/// Checks an operation on the settings of a resource. Those of all resources but topics and groups belong to the cluster.
pub(super) fn allow(view: &View<'_>, operation: Operation, resource_type: i8, name: &str) -> Result<(), Refusal> {
    let (kind, name) = match resource_type {
        TOPIC => (ResourceType::Topic, name),
        GROUP => (ResourceType::Group, name),
        _ => (ResourceType::Cluster, CLUSTER_NAME),
    };
    let has_message = resource_type != BROKER_LOGGER || operation == Operation::DescribeConfigs;
    view.allow(operation, kind, name)
        .map_err(|error| if has_message { super::gate::denied(error) } else { Refusal::new(error, "") })
}

type Described = Result<Vec<Configs>, (ErrorCode, String)>;

fn describe(view: &View<'_>, request: &DescribeConfigsRequest, resource: &Resources) -> Described {
    if let Some(answer) = super::rights::answer(view, resource) {
        return answer.map_err(|refusal| (refusal.code, refusal.message));
    }
    let name = resource.resource_name.as_str();
    allow(view, Operation::DescribeConfigs, resource.resource_type, name).map_err(|refusal| (refusal.code, refusal.message))?;
    let layers = view.layers();
    let is_asked = |name: &str| match resource.configuration_keys.as_deref() {
        None | Some([]) => true,
        Some(keys) => keys.iter().any(|key| *key == *name),
    };
    let all_of = |settings: &[Setting], value: &dyn Fn(&Setting) -> Effective| -> Vec<Configs> {
        let asked = settings.iter().filter(|setting| is_asked(setting.name));
        asked.map(|setting| entry(request, setting, value(setting))).collect()
    };
    let unknown_of = |values: &Values, source: Source| -> Vec<Configs> {
        let unknown = values.iter().filter(|(name, _)| broker_setting(name).is_none() && is_asked(name));
        unknown.map(|(name, value)| unlisted_entry(request, name, value, source, layers)).collect()
    };
    match resource.resource_type {
        TOPIC => {
            check_topic_name(name).map_err(|message| (ErrorCode::InvalidTopicException, message))?;
            let topic = view.cluster.topic(name).ok_or((ErrorCode::UnknownTopicOrPartition, String::new()))?;
            let inherits_racks = layers.cluster.contains_key(MIN_INSYNC_RACKS) && !topic.configs.contains_key(MIN_INSYNC_RACKS);
            let asked = described_settings(&topic.configs)
                .chain(topic_setting(MIN_INSYNC_RACKS).filter(|_| inherits_racks))
                .filter(|setting| is_asked(setting.name));
            let value = |setting| resource_value(setting, &topic.configs, Source::Topic, layers);
            Ok(asked.map(|setting| entry(request, setting, value(setting))).collect())
        }
        BROKER if name.is_empty() => {
            let values = cluster_values(layers);
            let set = values.iter().filter_map(|(name, value)| Some((broker_setting(name)?, value)));
            let described = set.filter(|(setting, _)| is_asked(setting.name)).map(|(setting, value)| {
                let synonyms =
                    vec![Synonym { name: setting.name.to_string(), value: value.clone(), source: Source::ClusterDefault }];
                let shown = Some(value.clone()).filter(|_| !setting.is_sensitive());
                entry(request, setting, Effective { value: shown, source: Source::ClusterDefault, synonyms })
            });
            let mut configs: Vec<Configs> = described.collect();
            configs.extend(unknown_of(layers.cluster, Source::ClusterDefault));
            Ok(configs)
        }
        BROKER => {
            check_broker(view.broker, name, "expected {} or empty string, but")?;
            let file = with_facts(view);
            let layers = BrokerLayers { file: &file, ..layers };
            let value = |setting: &Setting| broker_value(setting.name, layers).expect("it is in the table");
            let mut configs = all_of(&BROKER_SETTINGS, &value);
            configs.extend(unknown_of(layers.own, Source::DynamicBroker));
            let shadowed: Values = layers.cluster.iter().filter(|(name, _)| !layers.own.contains_key(*name)).map(owned).collect();
            configs.extend(unknown_of(&shadowed, Source::ClusterDefault));
            Ok(configs)
        }
        BROKER_LOGGER if name.is_empty() => Err((ErrorCode::InvalidRequest, "Broker id must not be empty".into())),
        BROKER_LOGGER => check_broker(view.broker, name, "expected {} but").map(|()| Vec::new()),
        CLIENT_METRICS if name.is_empty() => {
            Err((ErrorCode::InvalidRequest, "Client metrics subscription name must not be empty".into()))
        }
        CLIENT_METRICS => {
            let own = view.cluster.configs(&ConfigResource::ClientMetrics(name.to_string()));
            Ok(all_of(&CLIENT_METRICS_SETTINGS, &|setting| resource_value(setting, own, Source::ClientMetrics, layers)))
        }
        GROUP if name.is_empty() => Err((ErrorCode::InvalidRequest, "Group name must not be empty".into())),
        GROUP => {
            let own = view.cluster.configs(&ConfigResource::Group(name.to_string()));
            let further = crate::config::DEAD_LETTER_GROUP_SETTINGS.iter().filter(|setting| own.contains_key(setting.name));
            let asked = GROUP_SETTINGS.iter().chain(further).filter(|setting| is_asked(setting.name));
            let asks_user = resource.configuration_keys.iter().flatten().any(|key| key.as_str() == DEAD_LETTER_USER);
            let user = asks_user.then(|| super::dead_letter_settings::describe_user(view, own)).flatten();
            let described = asked.map(|setting| entry(request, setting, resource_value(setting, own, Source::Group, layers)));
            Ok(described.chain(user).collect())
        }
        _ => Err((ErrorCode::InvalidRequest, MALFORMED.into())),
    }
}

fn check_broker(broker: BrokerId, name: &str, expected: &str) -> Result<(), (ErrorCode, String)> {
    match name.parse::<i32>() {
        Ok(id) if id == broker.0 => Ok(()),
        Ok(id) => {
            let expected = expected.replace("{}", &broker.to_string());
            Err((ErrorCode::InvalidRequest, format!("Unexpected broker id, {expected} received {id}")))
        }
        Err(_) => Err((ErrorCode::InvalidRequest, format!("Broker id must be an integer, but it is: {name}"))),
    }
}

/// The operator's settings, and those that follow from how the broker was started.
fn with_facts(view: &View<'_>) -> Values {
    let mut given = view.settings.given.clone();
    let id = view.broker.to_string();
    let mut fact = |name: &str, value: String| {
        given.entry(name.to_string()).or_insert(value);
    };
    fact("node.id", id.clone());
    fact("broker.id", id);
    fact("process.roles", "broker,controller".into());
    fact("controller.listener.names", "CONTROLLER".into());
    if let Some(broker) = view.cluster.broker(view.broker) {
        let shown = broker.registration.endpoints.iter().map(|at| format!("{}://{}:{}", at.name, at.host, at.port));
        fact("advertised.listeners", shown.collect::<Vec<_>>().join(","));
    }
    given
}

fn owned((name, value): (&String, &String)) -> (String, String) {
    (name.clone(), value.clone())
}

/// A throttle, a listener's store, or a setting that no table has. As in Kafka, the last has type 0 and is sensitive.
fn unlisted_entry(
    request: &DescribeConfigsRequest,
    name: &str,
    value: &str,
    source: Source,
    layers: BrokerLayers<'_>,
) -> Configs {
    if let Some((_, setting)) = store_setting(name) {
        let mut synonyms = vec![Synonym { name: name.into(), value: value.into(), source }];
        synonyms.extend(broker_value(setting.name, layers).into_iter().flat_map(|general| general.synonyms));
        let effective = Effective { value: (!setting.is_sensitive()).then(|| value.into()), source, synonyms };
        return Configs { name: name.into(), read_only: true, ..entry(request, setting, effective) };
    }
    if let Some(setting) = THROTTLE_SETTINGS.iter().chain(topic_setting(MIN_INSYNC_RACKS)).find(|setting| setting.name == name) {
        let synonyms = vec![Synonym { name: name.into(), value: value.into(), source }];
        return entry(request, setting, Effective { value: Some(value.into()), source, synonyms });
    }
    let synonym = Synonyms { name: name.into(), value: None, source: source.code() };
    Configs {
        name: name.into(),
        value: None,
        read_only: true,
        config_source: source.code(),
        is_sensitive: true,
        synonyms: if request.include_synonyms { vec![synonym] } else { Vec::new() },
        config_type: 0,
        documentation: request.include_documentation.then(|| UNKNOWN.into()),
    }
}

fn entry(request: &DescribeConfigsRequest, setting: &Setting, effective: Effective) -> Configs {
    let synonyms = effective.synonyms.into_iter().map(|synonym| Synonyms {
        name: Text::from(synonym.name),
        value: Some(Text::from(synonym.value)).filter(|_| !setting.is_sensitive()),
        source: synonym.source.code(),
    });
    Configs {
        name: setting.name.into(),
        value: effective.value.map(Text::from),
        read_only: setting.is_read_only,
        config_source: effective.source.code(),
        is_sensitive: setting.is_sensitive(),
        synonyms: if request.include_synonyms { synonyms.collect() } else { Vec::new() },
        config_type: setting.kind_code(),
        documentation: request.include_documentation.then(|| setting.explanation().into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;
    use crate::controller::testing::{registration, state_of};
    use crate::controller::{Command, NewPartition, RequestId};
    use crate::ids::{LogId, TopicId};

    fn set(resource: ConfigResource, pairs: &[(&str, &str)]) -> Command {
        let configs = pairs.iter().map(|(name, value)| ((*name).to_string(), (*value).to_string())).collect();
        Command::SetConfigs { resource, configs }
    }

    fn ask(kind: i8, name: &str, keys: Option<&[&str]>) -> Results {
        ask_after(&[], kind, name, keys)
    }

    fn ask_after(commands: &[Command], kind: i8, name: &str, keys: Option<&[&str]>) -> Results {
        let partitions = vec![NewPartition { log_id: LogId(1), replicas: vec![BrokerId(1)] }];
        let configs = vec![("retention.ms".to_string(), "60000".to_string())];
        let topic = Command::CreateTopic { name: "cf".into(), id: TopicId(1), configs, partitions, origin: RequestId::default() };
        let cluster = state_of(&[&[Command::RegisterBroker(registration(1)), topic], commands].concat());
        let resource = Resources {
            resource_type: kind,
            resource_name: name.into(),
            configuration_keys: keys.map(|keys| keys.iter().map(|key| Text::from(*key)).collect()),
        };
        let request = DescribeConfigsRequest { resources: vec![resource], include_synonyms: true, include_documentation: true };
        respond(&View { cluster: &cluster, ..Rig::new().view() }, &request).results.remove(0)
    }

    #[test]
    fn configs_topic() {
        let got = ask(2, "cf", Some(&["retention.ms", "cleanup.policy", "segment.bytes"]));
        assert_eq!((got.error_code, got.error_message.as_deref()), (0, Some("")));
        let shown: Vec<_> =
            got.configs.iter().map(|c| (c.name.as_str(), c.value.as_deref(), c.config_source, c.config_type)).collect();
        assert_eq!(
            shown,
            [
                ("cleanup.policy", Some("delete"), 5, 7),
                ("segment.bytes", Some("1073741824"), 5, 3),
                ("retention.ms", Some("60000"), 1, 5)
            ],
            "in the order of the table"
        );
        assert_eq!(ask(2, "cf", Some(&[])).configs.len(), 33);
        assert_eq!(ask(2, "cf", None).configs.len(), 33);
        assert_eq!(ask(2, "cf", Some(&["no.such.key"])).configs.len(), 0);
        assert!(ask(2, "cf", None).configs.iter().all(|c| c.documentation.is_some()));
    }

    #[test]
    fn an_answer_has_an_end_however_often_a_resource_is_named() {
        let cluster = state_of(&[Command::RegisterBroker(registration(1))]);
        let resource = Resources { resource_type: GROUP, resource_name: "g".into(), configuration_keys: None };
        let full = DESCRIBED_SETTINGS_MAX.div_ceil(GROUP_SETTINGS.len());
        let request = DescribeConfigsRequest { resources: vec![resource; full + 2], ..DescribeConfigsRequest::default() };
        let results = respond(&View { cluster: &cluster, ..Rig::new().view() }, &request).results;
        assert!(results[..full].iter().all(|result| result.error_code == 0));
        for refused in &results[full..] {
            assert_eq!((refused.error_code, refused.error_message.as_deref()), (42, Some(TOO_MANY)));
        }
    }

    #[test]
    fn configs_errors() {
        for (kind, name, code, message) in [
            (2, "absent", 3, ""),
            (2, "", 17, "Topic name is invalid: the empty string is not allowed"),
            (4, "9999", 42, "Unexpected broker id, expected 1 or empty string, but received 9999"),
            (4, "abc", 42, "Broker id must be an integer, but it is: abc"),
            (8, "9999", 42, "Unexpected broker id, expected 1 but received 9999"),
            (8, "", 42, "Broker id must not be empty"),
            (16, "", 42, "Client metrics subscription name must not be empty"),
            (32, "", 42, "Group name must not be empty"),
            (0, "x", 42, MALFORMED),
            (99, "x", 42, MALFORMED),
        ] {
            let got = ask(kind, name, None);
            assert_eq!(
                (got.error_code, got.error_message.as_deref(), got.configs.len()),
                (code, Some(message), 0),
                "{kind} {name}"
            );
        }
    }

    #[test]
    fn configs_broker() {
        assert_eq!(ask(4, "1", None).configs.len(), 340);
        let got = ask(4, "1", Some(&["log.retention.ms", "node.id", "message.max.bytes"]));
        let shown: Vec<_> =
            got.configs.iter().map(|c| (c.name.as_str(), c.value.as_deref(), c.config_source, c.read_only)).collect();
        assert_eq!(
            shown,
            [
                ("message.max.bytes", Some("1048588"), 5, false),
                ("node.id", Some("1"), 4, true),
                ("log.retention.ms", None, 5, false)
            ]
        );
    }

    /// `name value@source type; name=value@source ...` of each entry.
    fn shown(results: Results) -> Vec<String> {
        let text = |value: &Option<Text>| value.as_deref().unwrap_or("null").to_string();
        let one = |c: Configs| {
            let synonyms: Vec<String> =
                c.synonyms.iter().map(|s| format!("{}={}@{}", s.name, text(&s.value), s.source)).collect();
            format!("{} {}@{} {}; {}", c.name, text(&c.value), c.config_source, c.config_type, synonyms.join(" "))
        };
        results.configs.into_iter().map(one).collect()
    }

    #[test]
    fn configs_set_at_run_time() {
        let commands = [
            set(ConfigResource::Broker(BrokerId(1)), &[("message.max.bytes", "3000000"), ("no.such.key", "5")]),
            set(ConfigResource::Broker(BrokerId(2)), &[("message.max.bytes", "9")]),
            set(ConfigResource::AllBrokers, &[("message.max.bytes", "2000000"), ("no.such.key2", "7")]),
            set(ConfigResource::Group("g".into()), &[("consumer.session.timeout.ms", "46000")]),
            set(ConfigResource::ClientMetrics("cm".into()), &[("interval.ms", "1000")]),
        ];
        let ask = |kind, name, keys: &[&str]| shown(ask_after(&commands, kind, name, Some(keys)));
        let layers = "message.max.bytes=3000000@2 message.max.bytes=2000000@3 message.max.bytes=1048588@5";
        assert_eq!(ask(2, "cf", &["max.message.bytes"]), [format!("max.message.bytes 3000000@2 3; {layers}")]);
        assert_eq!(
            ask(4, "1", &["message.max.bytes", "no.such.key", "no.such.key2"]),
            [
                format!("message.max.bytes 3000000@2 3; {layers}"),
                "no.such.key null@2 0; no.such.key=null@2".to_string(),
                "no.such.key2 null@3 0; no.such.key2=null@3".to_string()
            ]
        );
        assert_eq!(
            ask(4, "", &[]),
            [
                "message.max.bytes 2000000@3 3; message.max.bytes=2000000@3",
                "min.insync.replicas 1@3 3; min.insync.replicas=1@3",
                "no.such.key2 null@3 0; no.such.key2=null@3"
            ]
        );
        assert_eq!(
            ask(32, "g", &["consumer.session.timeout.ms"]),
            [
                "consumer.session.timeout.ms 46000@8 3; consumer.session.timeout.ms=46000@8 group.consumer.session.timeout.ms=45000@5"
            ]
        );
        assert_eq!(ask(16, "cm", &["interval.ms"]), ["interval.ms 1000@7 3; interval.ms=1000@7"]);
    }

    #[test]
    fn configs_group_and_client_metrics() {
        let got = ask(32, "g", Some(&["consumer.session.timeout.ms"]));
        assert_eq!(
            (got.configs[0].value.as_deref(), got.configs[0].synonyms[0].name.as_str()),
            (Some("45000"), "group.consumer.session.timeout.ms")
        );
        assert_eq!(ask(16, "pb", Some(&["interval.ms"])).configs[0].value.as_deref(), Some("300000"));
    }
}
