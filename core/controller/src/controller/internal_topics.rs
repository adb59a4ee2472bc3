//! Defines Kafka's internal topics, `__consumer_offsets` and `__transaction_state`, and how a broker creates them.
//!
//! Clients may read, configure and delete internal topics. They can't write to them or delete their records, because the
//! coordinators trust what they read there. A Metadata request may create an internal topic. Its partition count and settings
//! then come from broker settings such as `offsets.topic.num.partitions`, not from `num.partitions`. That count decides which
//! broker coordinates a group.
//!
//! The schema registry's topic, `_schemas`, is an ordinary topic. But the broker always creates it compacted, with one partition.
//!
//! Source: Kafka `Topic.isInternal`, `AutoTopicCreationManager.creatableTopic`; answers of a real Kafka 4.3.1.

use super::request::NewTopic;
use super::state::{ClusterState, TopicState};
use crate::config::BrokerSettings;
use crate::security::SCHEMAS_TOPIC;

/// The topic of committed offsets and consumer groups.
pub const CONSUMER_OFFSETS: &str = "__consumer_offsets";
/// The topic of transactional ids and their transactions.
pub const TRANSACTION_STATE: &str = "__transaction_state";
const SHARE_GROUP_STATE: &str = "__share_group_state";

/// Whether a topic belongs to a coordinator. Other names that begin with two underscores are ordinary.
#[must_use]
pub fn is_internal_topic(name: &str) -> bool {
    matches!(name, CONSUMER_OFFSETS | TRANSACTION_STATE | SHARE_GROUP_STATE)
}

/// The broker setting with the number of replicas of a topic that is created because a client needs it.
#[doc(hidden)]
pub fn replicas_setting(name: &str) -> &'static str {
    match name {
        CONSUMER_OFFSETS => "offsets.topic.replication.factor",
        TRANSACTION_STATE => "transaction.state.log.replication.factor",
        SHARE_GROUP_STATE => "share.coordinator.state.topic.replication.factor",
        _ => "default.replication.factor",
    }
}

/// Replicas of a coordinator's topic, if no setting says otherwise and the cluster has so many brokers.
const REPLICAS: i64 = 3;

/// The internal topics whose replication factor nobody chose at their creation, as far as a broker with these settings can tell:
/// no setting names the factor, and the topic has every override of [`auto_created_topic`]. Each comes with its factor in a large
/// cluster.
#[doc(hidden)]
pub fn topics_with_default_factor<'a>(
    state: &'a ClusterState,
    settings: &'a BrokerSettings,
) -> impl Iterator<Item = (&'a TopicState, usize)> {
    [CONSUMER_OFFSETS, TRANSACTION_STATE, SHARE_GROUP_STATE, SCHEMAS_TOPIC].into_iter().filter_map(|name| {
        let topic = state.topic(name)?;
        let model = auto_created_topic(name, settings, usize::MAX);
        let is_set = name != SCHEMAS_TOPIC && settings.given.contains_key(replicas_setting(name));
        let is_automatic = model.configs.iter().all(|(setting, _)| topic.configs.contains_key(setting));
        (is_automatic && !is_set).then_some((topic, usize::try_from(model.replication_factor).ok()?))
    })
}

/// A topic that is created because a client needs it. Coordinators' topics have three replicas, or as many as the cluster has
/// brokers; Kafka creates them only where there are three brokers, or where a setting allows fewer.
#[must_use]
pub fn auto_created_topic(name: &str, settings: &BrokerSettings, brokers: usize) -> NewTopic {
    let number = |name: &str| settings.number(name).expect("these settings have defaults");
    let replicas = || {
        let setting = replicas_setting(name);
        let is_set = settings.given.contains_key(setting);
        if is_set { number(setting) } else { REPLICAS.min(i64::try_from(brokers).unwrap_or(REPLICAS)) }
    };
    let (partitions, factor, configs) = match name {
        CONSUMER_OFFSETS => (
            number("offsets.topic.num.partitions"),
            replicas(),
            vec![
                ("cleanup.policy", "compact".to_string()),
                ("compression.type", "producer".to_string()),
                ("segment.bytes", number("offsets.topic.segment.bytes").to_string()),
            ],
        ),
        TRANSACTION_STATE => (
            number("transaction.state.log.num.partitions"),
            replicas(),
            vec![
                ("cleanup.policy", "compact".to_string()),
                ("compression.type", "uncompressed".to_string()),
                ("min.insync.replicas", number("transaction.state.log.min.isr").to_string()),
                ("segment.bytes", number("transaction.state.log.segment.bytes").to_string()),
            ],
        ),
        SHARE_GROUP_STATE => (
            number("share.coordinator.state.topic.num.partitions"),
            replicas(),
            vec![
                ("cleanup.policy", "delete".to_string()),
                ("compression.type", "producer".to_string()),
                ("min.insync.replicas", number("share.coordinator.state.topic.min.isr").to_string()),
                ("retention.ms", "-1".to_string()),
                ("segment.bytes", number("share.coordinator.state.topic.segment.bytes").to_string()),
            ],
        ),
        // With the defaults of other topics, retention would delete the schemas.
        SCHEMAS_TOPIC => {
            let factor = REPLICAS.min(i64::try_from(brokers).unwrap_or(REPLICAS));
            let configs = vec![
                ("cleanup.policy", "compact".to_string()),
                ("min.insync.replicas", (factor / 2 + 1).to_string()),
                ("unclean.leader.election.enable", "false".to_string()),
            ];
            (1, factor, configs)
        }
        _ => {
            // With -1, the controller takes the value of its own configuration.
            let own = |setting: &str| if settings.given.contains_key(setting) { number(setting) } else { -1 };
            (own("num.partitions"), own("default.replication.factor"), Vec::new())
        }
    };
    NewTopic {
        name: name.to_string(),
        partitions: i32::try_from(partitions).unwrap_or(i32::MAX),
        replication_factor: i16::try_from(factor).unwrap_or(i16::MAX),
        configs: configs.into_iter().map(|(name, value)| (name.to_string(), Some(value))).collect(),
        ..NewTopic::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn coordinators_find_their_topics_as_kafka_creates_them() {
        let given = [("offsets.topic.num.partitions", "7"), ("num.partitions", "3")];
        let given = given.map(|(name, value)| (name.to_string(), value.to_string()));
        let settings = BrokerSettings::parse(&given).expect("legal settings");
        let created = |name: &str| {
            let topic = auto_created_topic(name, &settings, 5);
            let policy = topic.configs.iter().find(|(name, _)| name == "cleanup.policy").and_then(|(_, value)| value.clone());
            (topic.partitions, topic.replication_factor, policy.unwrap_or_default())
        };
        assert_eq!(created("__consumer_offsets"), (7, 3, "compact".to_string()));
        assert_eq!(created("__transaction_state"), (50, 3, "compact".to_string()));
        assert_eq!(created("__share_group_state"), (50, 3, "delete".to_string()));
        assert_eq!(created("_schemas"), (1, 3, "compact".to_string()));
        let of_one = auto_created_topic("__consumer_offsets", &settings, 1).replication_factor;
        let set = [("offsets.topic.replication.factor".to_string(), "2".to_string())];
        let set = BrokerSettings::parse(&set).expect("legal settings");
        let of_set = auto_created_topic("__consumer_offsets", &set, 1).replication_factor;
        assert_eq!((of_one, of_set), (1, 2));
        assert_eq!(created("__mine"), (3, -1, String::new()), "the controller fills in what the broker does not set");
        let set = BrokerSettings::parse(&[("default.replication.factor".into(), "2".into())]).expect("legal settings");
        let topic = auto_created_topic("orders", &set, 5);
        assert_eq!((topic.partitions, topic.replication_factor), (-1, 2));
    }
}
