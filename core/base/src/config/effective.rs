//! Finds a setting's effective value, its source, and the values that it overrides (Kafka calls them synonyms).
//!
//! Source: Kafka `ConfigHelper` and `DynamicBrokerConfig.brokerConfigSynonyms`. DescribeConfigs copies two of Kafka's quirks. If
//! a topic does not override `min.insync.replicas`, the value's source is DYNAMIC_DEFAULT_BROKER. If a topic setting takes its
//! default from a broker setting in hours, as `retention.ms` does, its synonyms omit that default.

use super::{Setting, broker_setting, topic_setting};
use crate::sorted::SortedMap;
use std::borrow::Cow;

/// Names and values of settings.
pub type Values = SortedMap<String, String>;

static NOTHING: Values = Values::new();

/// Values of a broker, above the defaults. The first layer has precedence.
#[derive(Clone, Copy, Debug)]
pub struct BrokerLayers<'a> {
    /// Dynamic settings of this broker.
    pub own: &'a Values,
    /// Dynamic settings of all brokers.
    pub cluster: &'a Values,
    /// The configuration file of this broker.
    pub file: &'a Values,
}

impl<'a> BrokerLayers<'a> {
    /// A broker without dynamic settings.
    #[must_use]
    pub fn of_file(file: &'a Values) -> BrokerLayers<'a> {
        BrokerLayers { own: &NOTHING, cluster: &NOTHING, file }
    }
}

/// A value and its origin.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Effective {
    /// The value; `None` is null.
    pub value: Option<String>,
    /// Its source.
    pub source: Source,
    /// All values of the setting. The first one applies.
    pub synonyms: Vec<Synonym>,
}

/// A value of a setting in one layer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Synonym {
    /// The name of the setting in that layer.
    pub name: String,
    /// The value in that layer.
    pub value: String,
    /// The layer.
    pub source: Source,
}

/// Kafka's `ConfigSource`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Source {
    /// The topic's override.
    Topic,
    /// Dynamic setting of one broker.
    DynamicBroker,
    /// Dynamic setting of all brokers, or a default of the whole cluster.
    ClusterDefault,
    /// The configuration file of this broker.
    Broker,
    /// The default.
    Default,
    /// The setting of a client metrics subscription.
    ClientMetrics,
    /// The setting of a group.
    Group,
}

impl Source {
    /// Its number in the protocol.
    #[must_use]
    pub fn code(self) -> i8 {
        match self {
            Source::Topic => 1,
            Source::DynamicBroker => 2,
            Source::ClusterDefault => 3,
            Source::Broker => 4,
            Source::Default => 5,
            Source::ClientMetrics => 7,
            Source::Group => 8,
        }
    }
}

/// Brokers share this default through the cluster, so Kafka shows it as a dynamic default.
const CLUSTER_WIDE: &str = "min.insync.replicas";

/// The value of a broker setting. `None` if there is no such setting.
#[must_use]
pub fn broker_value(name: &str, layers: BrokerLayers<'_>) -> Option<Effective> {
    let setting = broker_setting(name)?;
    let mut synonyms = Vec::new();
    add_broker_synonyms(setting, layers, &mut synonyms);
    Some(first_of(synonyms, setting))
}

/// The value of a topic setting: the topic's override, else the broker's value. `None` if there is no such setting.
#[must_use]
pub fn topic_value(name: &str, overrides: &Values, layers: BrokerLayers<'_>) -> Option<Effective> {
    Some(resource_value(topic_setting(name)?, overrides, Source::Topic, layers))
}

/// The value of a setting whose resource can override a broker setting, such as a topic. `source` is the source of the overrides.
#[must_use]
pub fn resource_value(setting: &Setting, overrides: &Values, source: Source, layers: BrokerLayers<'_>) -> Effective {
    let mut synonyms = Vec::new();
    if let Some(value) = overrides.get(setting.name) {
        synonyms.push(Synonym { name: setting.name.to_string(), value: value.clone(), source });
    }
    if let Some(broker) = setting.synonym.and_then(broker_setting) {
        add_broker_synonyms(broker, layers, &mut synonyms);
        add_coarser(broker.name, layers.file, &mut synonyms);
    } else if setting.name == super::MIN_INSYNC_RACKS
        && let Some(value) = layers.cluster.get(setting.name)
    {
        synonyms.push(Synonym { name: setting.name.to_string(), value: value.clone(), source: Source::ClusterDefault });
    } else if let Some(own) = setting.synonym.filter(|own| *own == setting.name)
        && let Some(default) = setting.default
    {
        synonyms.push(Synonym { name: own.to_string(), value: default.to_string(), source: Source::Default });
    }
    first_of(synonyms, setting)
}

/// Dynamic settings of all brokers, and the defaults that Kafka shows among them.
#[must_use]
pub fn cluster_values(layers: BrokerLayers<'_>) -> Values {
    let mut values = layers.cluster.clone();
    let implied =
        broker_setting(CLUSTER_WIDE).and_then(|setting| layers.file.get(CLUSTER_WIDE).map(String::as_str).or(setting.default));
    values.entry(CLUSTER_WIDE.to_string()).or_insert_with(|| implied.unwrap_or_default().to_string());
    values
}

/// The value of [`broker_value`] without its synonyms.
pub(super) fn broker_text<'a>(name: &str, layers: BrokerLayers<'a>) -> Option<&'a str> {
    let setting = broker_setting(name).filter(|setting| !setting.is_sensitive())?;
    layered(setting, layers).into_iter().find_map(|(value, _)| value)
}

/// The value of [`topic_value`] without its synonyms.
pub(super) fn topic_text<'a>(setting: &Setting, overrides: &'a Values, layers: BrokerLayers<'a>) -> Option<Cow<'a, str>> {
    let first = overrides.get(setting.name).map(String::as_str).or_else(|| broker_text(setting.synonym?, layers));
    first.map(Cow::Borrowed).or_else(|| resource_value(setting, overrides, Source::Topic, layers).value.map(Cow::Owned))
}

/// The value of a broker setting in each layer. The first one applies.
fn layered<'a>(setting: &Setting, layers: BrokerLayers<'a>) -> [(Option<&'a str>, Source); 4] {
    let given = layers.file.get(setting.name).map(String::as_str);
    let implied = if setting.name == CLUSTER_WIDE { given.or(setting.default) } else { None };
    [
        (layers.own.get(setting.name).map(String::as_str), Source::DynamicBroker),
        (layers.cluster.get(setting.name).map(String::as_str).or(implied), Source::ClusterDefault),
        (given, Source::Broker),
        (setting.default, Source::Default),
    ]
}

fn add_broker_synonyms(setting: &Setting, layers: BrokerLayers<'_>, synonyms: &mut Vec<Synonym>) {
    for (value, source) in layered(setting, layers) {
        if let Some(value) = value {
            synonyms.push(Synonym { name: setting.name.to_string(), value: value.to_string(), source });
        }
    }
}

/// Adds values that the operator may give in minutes or hours. Topics have them in milliseconds.
fn add_coarser(name: &str, given: &Values, synonyms: &mut Vec<Synonym>) {
    let coarser: &[(&str, i64)] = match name {
        "log.retention.ms" => &[("log.retention.minutes", 60_000), ("log.retention.hours", 3_600_000)],
        "log.roll.ms" => &[("log.roll.hours", 3_600_000)],
        "log.roll.jitter.ms" => &[("log.roll.jitter.hours", 3_600_000)],
        _ => &[],
    };
    for (coarse, factor) in coarser {
        if let Some(count) = given.get(*coarse).and_then(|value| value.parse::<i64>().ok()) {
            let ms = if count < 0 { count } else { count.saturating_mul(*factor) };
            synonyms.push(Synonym { name: (*coarse).to_string(), value: ms.to_string(), source: Source::Broker });
        }
    }
}

fn first_of(synonyms: Vec<Synonym>, setting: &Setting) -> Effective {
    let (value, source) = match synonyms.first() {
        Some(first) => (Some(first.value.clone()), first.source),
        None => (setting.default.map(str::to_string), Source::Default),
    };
    Effective { value: value.filter(|_| !setting.is_sensitive()), source, synonyms }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(pairs: &[(&str, &str)]) -> Values {
        pairs.iter().map(|(name, value)| ((*name).to_string(), (*value).to_string())).collect()
    }

    /// `value source; name=value@source ...` of a topic setting.
    #[track_caller]
    fn check(name: &str, overrides: &[(&str, &str)], given: &[(&str, &str)], expect: &str) {
        let got = topic_value(name, &map(overrides), BrokerLayers::of_file(&map(given))).expect("known");
        let synonyms: Vec<String> = got.synonyms.iter().map(|s| format!("{}={}@{}", s.name, s.value, s.source.code())).collect();
        assert_eq!(format!("{} {}; {}", got.value.unwrap_or("null".into()), got.source.code(), synonyms.join(" ")), expect);
    }

    #[test]
    fn configs_topic() {
        check("retention.ms", &[("retention.ms", "60000")], &[], "60000 1; retention.ms=60000@1");
        check("retention.ms", &[], &[], "604800000 5; ");
        check("retention.ms", &[], &[("log.retention.hours", "1")], "3600000 4; log.retention.hours=3600000@4");
        check("cleanup.policy", &[], &[], "delete 5; log.cleanup.policy=delete@5");
        check("min.insync.replicas", &[], &[], "1 3; min.insync.replicas=1@3 min.insync.replicas=1@5");
        check(
            "segment.bytes",
            &[],
            &[("log.segment.bytes", "2000000")],
            "2000000 4; log.segment.bytes=2000000@4 log.segment.bytes=1073741824@5",
        );
        check("flush.ms", &[], &[], "9223372036854775807 5; ");
    }

    #[test]
    fn dynamic_settings_have_precedence_over_the_file() {
        let (own, cluster, file) = (
            map(&[("message.max.bytes", "3")]),
            map(&[("message.max.bytes", "2"), ("min.insync.replicas", "2")]),
            map(&[("message.max.bytes", "1")]),
        );
        let layers = BrokerLayers { own: &own, cluster: &cluster, file: &file };
        let shown = |effective: Effective| {
            let synonyms = effective.synonyms.iter().map(|s| (s.value.clone(), s.source.code())).collect::<Vec<_>>();
            (effective.value, effective.source.code(), synonyms)
        };
        let expect = [("3", 2), ("2", 3), ("1", 4), ("1048588", 5)].map(|(value, code)| (value.to_string(), code)).to_vec();
        let got = broker_value("message.max.bytes", layers).expect("known");
        assert_eq!(shown(got), (Some("3".to_string()), 2, expect.clone()));
        let got = topic_value("max.message.bytes", &map(&[]), layers).expect("known");
        assert_eq!(shown(got), (Some("3".to_string()), 2, expect));
        let got = broker_value("min.insync.replicas", layers).expect("known");
        assert_eq!(shown(got), (Some("2".to_string()), 3, vec![("2".to_string(), 3), ("1".to_string(), 5)]));
        assert_eq!(cluster_values(BrokerLayers::of_file(&file)), map(&[("min.insync.replicas", "1")]));
    }

    #[test]
    fn secrets_are_not_shown() {
        let got =
            broker_value("ssl.key.password", BrokerLayers::of_file(&map(&[("ssl.key.password", "hunter2")]))).expect("known");
        assert_eq!(got.value, None);
    }
}
