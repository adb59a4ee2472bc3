//! The controller turns AlterConfigs and IncrementalAlterConfigs into a metadata record (*command*) for each resource whose
//! settings change, or into an error.
//!
//! The metadata record holds the new value of each changed setting, so a repeated AlterConfigs request does no harm.
//! `config::changed` validates the values. A client may change one broker's settings only through that broker or a controller's
//! listener. The node checks this before it forwards the request.
//!
//! Source: Kafka `ConfigurationControlManager`. Tests compare with the recorded answers of a real Kafka: the cases `alter-*` and
//! `legacy-alter-*` in `tests/golden`.

use super::command::Command;
use super::config_resource::ConfigResource;
use super::plan_dead_letters as letters;
use super::plan_tiering::check_tiered_topic;
use super::racks;
use super::request::{ConfigChange, ConfigTarget, Refusal, check_room};
use super::state::{Change, ClusterState};
use super::topic_name::check_topic_name;
use crate::config::{BrokerLayers, ChangeFault, ConfigKind, IMPORT_SETTING, Values, changed, racks_min, values_bytes};
use crate::ids::BrokerId;
use crate::limits::{CONFIG_RESOURCES_MAX, CONFIG_VALUE_BYTES_MAX};
use crate::protocol::ErrorCode;

/// Returns one entry for each change, in order, and the commands, and applies them to `state`. With `validate_only` the state
/// stays the same. `me` and its `file` give the defaults.
pub(super) fn plan_alter(
    state: &mut ClusterState,
    changes: &[ConfigChange],
    validate_only: bool,
    me: BrokerId,
    file: &Values,
) -> (Vec<Option<Refusal>>, Vec<Command>) {
    let mut commands = Vec::new();
    let verdicts = changes.iter().map(|change| match plan_one(state, change, me, file) {
        Err(refusal) => Some(refusal),
        Ok(Some(command)) if !validate_only => {
            let applied = state.apply(&command);
            assert!(applied != Change::Ignored, "what the leader proposes is legal against all it proposed before: {command:?}");
            commands.push(command);
            None
        }
        Ok(_) => None,
    });
    (verdicts.collect(), commands)
}

/// The command that makes the change; none if nothing changes.
fn plan_one(state: &ClusterState, change: &ConfigChange, me: BrokerId, file: &Values) -> Result<Option<Command>, Refusal> {
    let request = |message: &str| Err(Refusal::new(ErrorCode::InvalidRequest, message));
    let layers = state.broker_layers(me, file);
    let topic = match &change.target {
        ConfigTarget::Topic(name) if name.is_empty() => return request("Default topic resources are not allowed."),
        ConfigTarget::Topic(name) => {
            check_topic_name(name).map_err(|message| Refusal::new(ErrorCode::InvalidTopicException, message))?;
            state.topic(name)
        }
        ConfigTarget::Other(ConfigResource::ClientMetrics(name)) if name.is_empty() => {
            return request("Subscription name can't be empty");
        }
        ConfigTarget::Other(ConfigResource::Group(name)) if name.is_empty() => {
            return request("Default group resources are not allowed.");
        }
        ConfigTarget::Other(ConfigResource::ClientMetrics(name) | ConfigResource::Group(name))
            if name.len() > CONFIG_VALUE_BYTES_MAX =>
        {
            return request("The name of the resource is too long.");
        }
        ConfigTarget::Other(_) => None,
    };
    let nothing = Values::new();
    let (kind, current) = match &change.target {
        ConfigTarget::Topic(_) => (ConfigKind::Topic, topic.map_or(&nothing, |topic| &topic.configs)),
        ConfigTarget::Other(resource) => (resource.kind(), state.configs(resource)),
    };
    let mut values = changed(kind, current, &change.change, layers).map_err(|fault| match fault {
        ChangeFault::Config(message) => Refusal::new(ErrorCode::InvalidConfig, message),
        ChangeFault::Request(message) => Refusal::new(ErrorCode::InvalidRequest, message),
    })?;
    match &change.target {
        ConfigTarget::Topic(_) => topic.map_or(Ok(()), |topic| letters::check_topic(state, topic, &values, layers)),
        ConfigTarget::Other(ConfigResource::Group(_)) => {
            letters::check_group(state, &change.change, current, &mut values, layers)
        }
        ConfigTarget::Other(ConfigResource::Broker(_)) => {
            letters::check_defaults(state, BrokerLayers { own: current, ..layers }, BrokerLayers { own: &values, ..layers })
        }
        ConfigTarget::Other(ConfigResource::AllBrokers) => {
            racks::check_settings(state, current, &values)?;
            state.topics().try_for_each(|topic| racks::check_demand(state, topic, racks_min(&topic.configs, &values)))?;
            let before = BrokerLayers { own: &nothing, ..layers };
            letters::check_defaults(state, before, BrokerLayers { cluster: &values, ..before })
        }
        ConfigTarget::Other(ConfigResource::ClientMetrics(_)) => Ok(()),
    }?;
    let edits = edits_of(current, &values);
    // A client that replaces all settings would end an import without knowing of it.
    let replaces = matches!(change.change, crate::config::Change::Replace(_));
    if kind == ConfigKind::Topic && edits.iter().any(|(name, value)| name == IMPORT_SETTING && (value.is_some() || replaces)) {
        let message = format!("Only a new topic can get {IMPORT_SETTING}, and only the end of its import removes it.");
        return Err(Refusal::new(ErrorCode::InvalidConfig, message));
    }
    if !edits.is_empty() && values_bytes(&values) > values_bytes(current) {
        check_room(state)?;
    }
    match (&change.target, topic) {
        (ConfigTarget::Topic(name), None) => {
            Err(Refusal::new(ErrorCode::UnknownTopicOrPartition, format!("The topic '{name}' does not exist.")))
        }
        (ConfigTarget::Topic(_), Some(topic)) => {
            check_tiered_topic(state, &topic.name, &values, layers)?;
            racks::check_demand(state, topic, state.racks_min(&values))?;
            Ok((!edits.is_empty()).then_some(Command::EditTopicConfigs { id: topic.id, edits }))
        }
        (ConfigTarget::Other(resource), _) => {
            if !values.is_empty() && current.is_empty() && state.config_resources().count() >= CONFIG_RESOURCES_MAX {
                let message =
                    format!("At most {CONFIG_RESOURCES_MAX} brokers, groups and subscriptions have settings of their own.");
                return Err(Refusal::new(ErrorCode::PolicyViolation, message));
            }
            Ok((!edits.is_empty()).then(|| Command::EditConfigs { resource: resource.clone(), edits }))
        }
    }
}

/// The changes that lead from the present settings to `values`. The controller writes only these to its log.
fn edits_of(current: &Values, values: &Values) -> Vec<(String, Option<String>)> {
    let set = values.iter().filter(|(name, value)| current.get(*name) != Some(value));
    let gone = current.keys().filter(|name| !values.contains_key(*name));
    let edits = set.map(|(name, value)| (name.clone(), Some(value.clone()))).chain(gone.map(|name| (name.clone(), None)));
    edits.collect()
}

#[cfg(test)]
mod tests {
    use super::super::command::{NewPartition, RequestId};
    use super::super::testing::{registration, state_of};
    use super::*;
    use crate::config::{Change as Altered, Edit};
    use crate::ids::{LogId, TopicId};
    use crate::limits::CLUSTER_STATE_BYTES_MAX;

    fn state() -> ClusterState {
        let partitions = vec![NewPartition { log_id: LogId(1), replicas: vec![BrokerId(1)] }];
        let configs = vec![("retention.ms".to_string(), "80000".to_string())];
        let topic = Command::CreateTopic { name: "cf".into(), id: TopicId(1), configs, partitions, origin: RequestId::default() };
        state_of(&[Command::RegisterBroker(registration(1)), topic])
    }

    fn set(target: ConfigTarget, name: &str, value: &str) -> ConfigChange {
        ConfigChange { target, change: Altered::Edit(vec![(name.into(), Edit::Set(value.into()))]) }
    }

    fn topic(name: &str) -> ConfigTarget {
        ConfigTarget::Topic(name.into())
    }

    /// Error and sentence of each change, and how many commands they led to.
    fn alter(state: &mut ClusterState, changes: &[ConfigChange], validate_only: bool) -> (Vec<String>, usize) {
        let (verdicts, commands) = plan_alter(state, changes, validate_only, BrokerId(1), &Values::new());
        state.check_invariants();
        let shown = verdicts.into_iter().map(|v| v.map_or("ok".to_string(), |r| format!("{} {}", r.code.code(), r.message)));
        (shown.collect(), commands.len())
    }

    #[test]
    fn alter_set() {
        let mut state = state();
        assert_eq!(alter(&mut state, &[set(topic("cf"), "retention.ms", "70000")], false), (vec!["ok".into()], 1));
        assert_eq!(state.topic("cf").expect("there").configs["retention.ms"], "70000");
        assert_eq!(alter(&mut state, &[set(topic("cf"), "retention.ms", "70000")], false), (vec!["ok".into()], 0), "again");
    }

    #[test]
    fn alter_validate() {
        let mut state = state();
        let before = state.clone();
        assert_eq!(alter(&mut state, &[set(topic("cf"), "retention.ms", "95000")], true), (vec!["ok".into()], 0));
        assert_eq!(state, before);
    }

    #[test]
    fn alter_names() {
        let mut state = state();
        let (group, metrics) = (ConfigResource::Group(String::new()), ConfigResource::ClientMetrics(String::new()));
        let changes = [
            set(topic("absent"), "retention.ms", "1"),
            set(topic("bad name!"), "retention.ms", "1"),
            set(topic(""), "retention.ms", "1"),
            set(ConfigTarget::Other(group), "consumer.session.timeout.ms", "50000"),
            set(ConfigTarget::Other(metrics), "interval.ms", "1000"),
            set(topic("absent"), "retention.ms", "abc"),
            set(topic("cf"), "retention.ms", "1"),
        ];
        let (shown, commands) = alter(&mut state, &changes, false);
        assert_eq!(
            shown,
            [
                "3 The topic 'absent' does not exist.",
                "17 Topic name is invalid: 'bad name!' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'",
                "42 Default topic resources are not allowed.",
                "42 Default group resources are not allowed.",
                "42 Subscription name can't be empty",
                "40 Invalid value abc for configuration retention.ms: Not a number of type LONG",
                "ok",
            ]
        );
        assert_eq!(commands, 1);
    }

    #[test]
    fn broker_settings_stand_behind_topics() {
        let mut state = state();
        let changes = [
            set(ConfigTarget::Other(ConfigResource::AllBrokers), "message.max.bytes", "2000"),
            set(ConfigTarget::Other(ConfigResource::Broker(BrokerId(1))), "message.max.bytes", "3000"),
        ];
        assert_eq!(alter(&mut state, &changes, false).1, 2);
        let file = Values::new();
        let bytes = |state: &ClusterState, broker: i32| {
            let layers = state.broker_layers(BrokerId(broker), &file);
            crate::config::TopicSettings::resolve(layers, &Values::new()).max_message_bytes
        };
        assert_eq!((bytes(&state, 1), bytes(&state, 2)), (3000, 2000));
        let none = ConfigChange { target: changes[1].target.clone(), change: Altered::Replace(Vec::new()) };
        assert_eq!(alter(&mut state, &[none], false).1, 1);
        assert_eq!((bytes(&state, 1), state.config_resources().count()), (2000, 1));
    }

    #[test]
    fn only_the_settings_that_change_are_written() {
        let mut state = state();
        let broker = || ConfigTarget::Other(ConfigResource::Broker(BrokerId(1)));
        let value = "x".repeat(30_000);
        alter(&mut state, &[set(broker(), "no.such.key", &value)], false);
        let size = |command: &Command| command.encode(super::super::command::ProposalId::default()).len();
        for change in [set(broker(), "log.cleaner.threads", "2"), set(topic("cf"), "segment.ms", "7")] {
            let (verdicts, commands) = plan_alter(&mut state, &[change], false, BrokerId(1), &Values::new());
            assert_eq!(verdicts, [None]);
            assert!(commands.iter().map(size).sum::<usize>() < 100, "{commands:?}");
        }
        assert_eq!(state.configs(&ConfigResource::Broker(BrokerId(1))).len(), 2);
        let replace = ConfigChange { target: broker(), change: Altered::Replace(vec![("no.such.key".into(), "5".into())]) };
        assert_eq!(alter(&mut state, &[replace], false).1, 1);
        let left: Vec<_> = state.configs(&ConfigResource::Broker(BrokerId(1))).clone().into_iter().collect();
        assert_eq!(left, [("no.such.key".to_string(), "5".to_string())]);
    }

    #[test]
    fn a_full_state_takes_no_more_settings_but_gives_some_up() {
        let mut state = state();
        let value = "x".repeat(60_000);
        for n in 0..=CLUSTER_STATE_BYTES_MAX / value.len() {
            let configs = vec![("k".to_string(), value.clone())];
            state.apply(&Command::SetConfigs { resource: ConfigResource::Group(format!("g{n}")), configs });
        }
        let refused = alter(&mut state, &[set(topic("cf"), "segment.ms", "7")], false);
        assert!(refused.0[0].starts_with("44 ") && refused.1 == 0, "{refused:?}");
        let none = ConfigChange { target: topic("cf"), change: Altered::Replace(Vec::new()) };
        assert_eq!(alter(&mut state, &[none], false), (vec!["ok".into()], 1));
    }

    #[test]
    fn resources_with_settings_are_bounded() {
        let mut state = state();
        let group = |n: usize| ConfigTarget::Other(ConfigResource::Group(format!("g{n}")));
        for n in 0..CONFIG_RESOURCES_MAX {
            let resource = ConfigResource::Group(format!("g{n}"));
            state.apply(&Command::SetConfigs { resource, configs: vec![("k".into(), "v".into())] });
        }
        let name = "consumer.session.timeout.ms";
        assert!(alter(&mut state, &[set(group(CONFIG_RESOURCES_MAX), name, "50000")], false).0[0].starts_with("44 "));
    }
}
