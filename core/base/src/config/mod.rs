//! Kafka's settings. One table per kind of resource defines type, default, valid range and documentation.
//!
//! The tables of settings list every setting that Kafka has, and say which ones have an effect in Ottla. The broker uses them to
//! validate values, to parse them, and to answer DescribeConfigs. This module knows nothing of topics or requests: the caller
//! passes overrides as names and values.
//!
//! A setting takes its value from the first of these places that has one: the topic's override; the dynamic setting of this
//! broker; the dynamic setting of all brokers; this broker's file; the default.

mod broker_settings;
mod broker_table;
mod by_name;
mod change;
#[doc(hidden)]
pub mod cordon;
mod effective;
mod other_tables;
mod setting;
#[doc(hidden)]
pub mod share;
mod stores;
mod tiered;
mod topic_settings;
mod topic_table;

pub use broker_settings::BrokerSettings;
pub use broker_table::BROKER_SETTINGS;
pub use by_name::broker_setting;
pub use change::{Change, ChangeFault, ConfigKind, Edit, changed, check_sizes, values_bytes};
pub use effective::{
    BrokerLayers, Effective, Source, Synonym, Values, broker_value, cluster_values, resource_value, topic_value,
};
pub use other_tables::{CLIENT_METRICS_SETTINGS, GROUP_SETTINGS, THROTTLE_SETTINGS};
pub use setting::{Kind, Setting};
pub use share::{DEAD_LETTER_GROUP_SETTINGS, DEAD_LETTER_TOPIC_SETTINGS};
pub use stores::{is_of_trust_store, store_setting, store_values};
#[doc(hidden)]
pub use tiered::{check_tiering, has_tiered_storage};
#[doc(hidden)]
pub use topic_settings::TierSettings;
pub use topic_settings::{CleanupPolicy, CompressionType, IMPORT_SETTING, TimestampType, TopicSettings, check_overrides};
pub use topic_settings::{LEADER_RACK, MIN_INSYNC_RACKS, TOPIC_BALANCER, racks_min};
pub use topic_table::{OWN_TOPIC_SETTINGS, SCHEMA_SETTINGS, TOPIC_SETTINGS, described_settings};

/// A topic setting by name.
#[must_use]
pub fn topic_setting(name: &str) -> Option<&'static Setting> {
    TOPIC_SETTINGS
        .iter()
        .chain(&SCHEMA_SETTINGS)
        .chain(&DEAD_LETTER_TOPIC_SETTINGS)
        .chain(OWN_TOPIC_SETTINGS)
        .find(|setting| setting.name == name)
}

/// The broker setting whose name is most similar to a mistyped one, see [`nearest_setting`].
#[must_use]
pub fn nearest_broker_setting(name: &str) -> Option<&'static str> {
    nearest_setting(name, BROKER_SETTINGS.iter().map(|setting| setting.name))
}

/// The known name that is most similar to a mistyped one: it has the fewest changed, missing or extra letters. `None` if more
/// than a third of the letters would have to change.
#[must_use]
pub fn nearest_setting(name: &str, known: impl Iterator<Item = &'static str>) -> Option<&'static str> {
    let best = known.map(|known| (distance(name, known), known)).min_by_key(|(d, _)| *d)?;
    (best.0 * 3 <= name.len()).then_some(best.1)
}

fn distance(left: &str, right: &str) -> usize {
    let right: Vec<u8> = right.bytes().collect();
    let mut row: Vec<usize> = (0..=right.len()).collect();
    for (i, a) in left.bytes().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, b) in right.iter().enumerate() {
            let change = diagonal + usize::from(a != *b);
            diagonal = row[j + 1];
            row[j + 1] = change.min(row[j] + 1).min(row[j + 1] + 1);
        }
    }
    row[right.len()]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sorted::SortedSet;

    #[test]
    fn every_default_is_a_legal_value() {
        for setting in TOPIC_SETTINGS.iter().chain(&SCHEMA_SETTINGS).chain(&BROKER_SETTINGS) {
            if let Some(default) = setting.default.filter(|default| !default.is_empty()) {
                assert_eq!(setting.check(default).as_deref(), Ok(default), "{}", setting.name);
            }
        }
    }

    #[test]
    fn names_are_unique_and_synonyms_exist() {
        assert_eq!(TOPIC_SETTINGS.iter().map(|s| s.name).collect::<SortedSet<_>>().len(), 33);
        assert_eq!(BROKER_SETTINGS.iter().map(|s| s.name).collect::<SortedSet<_>>().len(), 340);
        for setting in &TOPIC_SETTINGS {
            assert!(
                setting.is_used || setting.explanation().starts_with("Known to Kafka, without effect here. "),
                "{}",
                setting.name
            );
            if let Some(synonym) = setting.synonym {
                let broker = broker_setting(synonym).expect(synonym);
                assert_eq!(broker.kind, setting.kind, "{synonym}");
            }
        }
    }

    #[test]
    fn a_mistyped_name_finds_its_neighbour() {
        assert_eq!(nearest_broker_setting("num.partition"), Some("num.partitions"));
        assert_eq!(nearest_broker_setting("auto.create.topic.enabled"), Some("auto.create.topics.enable"));
        assert_eq!(nearest_broker_setting("frobnicate"), None);
    }
}
