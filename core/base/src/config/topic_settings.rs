//! Parses the topic settings that have an effect in Ottla, and validates a topic's overrides.
//!
//! The controller replicates a topic's overrides as texts, and each broker combines them with its own configuration. A broker
//! ignores an override that it can't parse, because a later release of Ottla may have written it.
//!
//! Source: Kafka `LogConfig`.

use super::effective::topic_text;
use super::{BrokerLayers, Values, topic_setting};
use crate::record::{SchemaRule, SubjectNaming};
use crate::sorted::SortedMap;
use std::borrow::Cow;

/// A topic with this setting is being imported (see `api/import.rs`).
pub const IMPORT_SETTING: &str = "ottla.import";
/// The racks in which acks=all needs a record. A topic or all brokers can have it, but no file: all nodes must agree.
pub const MIN_INSYNC_RACKS: &str = "min.insync.racks";
/// The rack of a topic's preferred leaders.
pub const LEADER_RACK: &str = "ottla.leader.rack";
/// Whether the balancer may move a topic.
pub const TOPIC_BALANCER: &str = "ottla.balancer.enable";

/// The value of [`MIN_INSYNC_RACKS`] for a topic with these overrides.
#[must_use]
pub fn racks_min(overrides: &Values, of_all_brokers: &Values) -> usize {
    overrides
        .get(MIN_INSYNC_RACKS)
        .or_else(|| of_all_brokers.get(MIN_INSYNC_RACKS))
        .and_then(|it| it.trim().parse().ok())
        .unwrap_or(1)
}

/// The settings of a topic: its overrides, else this broker's values, else the defaults.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicSettings {
    /// `max.message.bytes`: bound for the size of a batch, after compression.
    pub max_message_bytes: i32,
    /// `min.insync.replicas`.
    pub min_insync_replicas: i32,
    /// `min.insync.racks`.
    pub min_insync_racks: usize,
    /// `unclean.leader.election.enable`.
    pub unclean_leader_election: bool,
    /// `segment.bytes`.
    pub segment_bytes: i32,
    /// `segment.ms`.
    pub segment_ms: i64,
    /// `retention.bytes`, -1: no limit.
    pub retention_bytes: i64,
    /// `retention.ms`, -1: no limit.
    pub retention_ms: i64,
    /// `cleanup.policy`.
    pub cleanup_policy: CleanupPolicy,
    /// `min.cleanable.dirty.ratio`, in millionths.
    pub min_cleanable_dirty_ppm: u32,
    /// `min.compaction.lag.ms`.
    pub min_compaction_lag_ms: i64,
    /// `max.compaction.lag.ms`.
    pub max_compaction_lag_ms: i64,
    /// `delete.retention.ms`: how long tombstones stay.
    pub delete_retention_ms: i64,
    /// `compression.type`.
    pub compression_type: CompressionType,
    /// `compression.gzip.level`, -1: gzip's own default.
    pub gzip_level: i32,
    /// `compression.zstd.level`.
    pub zstd_level: i32,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub timestamp_after_max_ms: i64,
    /// The four settings that begin with `confluent.`.
    pub schemas: SchemaRule,
}

/// `cleanup.policy`, a set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CleanupPolicy {
    /// Delete old segments.
    pub delete: bool,
    /// Keep only the newest record of each key.
    pub compact: bool,
}

/// `compression.type`: the codec in which batches are stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CompressionType {
    /// As the producer sent them.
    Producer,
    /// Uncompressed.
    Uncompressed,
    /// Gzip.
    Gzip,
    /// Snappy.
    Snappy,
    /// LZ4.
    Lz4,
    /// Zstandard.
    Zstd,
}

/// `message.timestamp.type`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TimestampType {
    /// The producer's timestamps.
    CreateTime,
    /// The leader's clock at the append.
    LogAppendTime,
}

impl TopicSettings {
    /// The list of throttled leaders. It may be long, so the broker reads it from the topic and does not copy it to each partition.
    pub const THROTTLED_LEADERS: &str = "leader.replication.throttled.replicas";
    /// The same for followers.
    pub const THROTTLED_FOLLOWERS: &str = "follower.replication.throttled.replicas";

    /// The settings of a topic with these overrides on this broker.
    #[must_use]
    pub fn resolve(broker: BrokerLayers<'_>, overrides: &Values) -> TopicSettings {
        let text = |name: &str| effective_text(name, broker, overrides);
        let long = |name: &str| -> i64 { text(name).parse().expect("checked or a default") };
        let int = |name: &str| -> i32 { text(name).parse().expect("checked or a default") };
        let naming = |validation: &str, strategy: &str| {
            let is_on = overrides.contains_key(validation) && text(validation).eq_ignore_ascii_case("true");
            is_on.then(|| match text(strategy).rsplit('.').next() {
                Some("RecordNameStrategy") => SubjectNaming::Record,
                Some("TopicRecordNameStrategy") => SubjectNaming::TopicRecord,
                _ => SubjectNaming::Topic,
            })
        };
        let policy = text("cleanup.policy");
        TopicSettings {
            max_message_bytes: int("max.message.bytes"),
            min_insync_replicas: int("min.insync.replicas"),
            min_insync_racks: racks_min(overrides, broker.cluster),
            unclean_leader_election: text("unclean.leader.election.enable").eq_ignore_ascii_case("true"),
            segment_bytes: int("segment.bytes"),
            segment_ms: long("segment.ms"),
            retention_bytes: long("retention.bytes"),
            retention_ms: long("retention.ms"),
            cleanup_policy: CleanupPolicy {
                delete: policy.split(',').any(|item| item == "delete"),
                compact: policy.split(',').any(|item| item == "compact"),
            },
            min_cleanable_dirty_ppm: {
                let ratio: f64 = text("min.cleanable.dirty.ratio").parse().expect("checked or a default");
                format!("{:.0}", ratio * 1e6).parse().expect("from 0 to 1")
            },
            min_compaction_lag_ms: long("min.compaction.lag.ms"),
            max_compaction_lag_ms: long("max.compaction.lag.ms"),
            delete_retention_ms: long("delete.retention.ms"),
            compression_type: match &*text("compression.type") {
                "uncompressed" => CompressionType::Uncompressed,
                "gzip" => CompressionType::Gzip,
                "snappy" => CompressionType::Snappy,
                "lz4" => CompressionType::Lz4,
                "zstd" => CompressionType::Zstd,
                _ => CompressionType::Producer,
            },
            gzip_level: int("compression.gzip.level"),
            zstd_level: int("compression.zstd.level"),
            timestamp_type: match &*text("message.timestamp.type") {
                "LogAppendTime" => TimestampType::LogAppendTime,
                _ => TimestampType::CreateTime,
            },
            timestamp_before_max_ms: long("message.timestamp.before.max.ms"),
            timestamp_after_max_ms: long("message.timestamp.after.max.ms"),
            schemas: SchemaRule {
                key: naming("confluent.key.schema.validation", "confluent.key.subject.name.strategy"),
                value: naming("confluent.value.schema.validation", "confluent.value.subject.name.strategy"),
            },
        }
    }
}

fn effective_text(name: &str, broker: BrokerLayers<'_>, overrides: &Values) -> Cow<'static, str> {
    let setting = topic_setting(name).expect("a name of the table");
    let given = topic_text(setting, overrides, broker).filter(|value| Some(&**value) != setting.default);
    let legal = given.and_then(|value| setting.check(&value).ok());
    legal.map_or(Cow::Borrowed(setting.default.unwrap_or_default()), Cow::Owned)
}

/// The settings of a topic for tiered storage.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct TierSettings {
    pub is_enabled: bool,
    pub is_copy_disabled: bool,
    pub deletes_on_disable: bool,
    is_compacted: bool,
    /// -1: no limit.
    pub local_ms: i64,
    /// -1: no limit.
    pub local_bytes: i64,
}

impl TierSettings {
    #[doc(hidden)]
    pub fn is_enabled_in(overrides: &Values) -> bool {
        overrides.get("remote.storage.enable").is_some_and(|value| value == "true")
    }

    #[doc(hidden)]
    pub fn resolve(broker: BrokerLayers<'_>, overrides: &Values) -> TierSettings {
        let text = |name: &str| effective_text(name, broker, overrides);
        let long = |name: &str| -> i64 { text(name).parse().expect("checked or a default") };
        let local = |name: &str, total: &str| Some(long(name)).filter(|value| *value != -2).unwrap_or_else(|| long(total));
        TierSettings {
            is_enabled: TierSettings::is_enabled_in(overrides),
            is_copy_disabled: text("remote.log.copy.disable") == "true",
            deletes_on_disable: text("remote.log.delete.on.disable") == "true",
            is_compacted: text("cleanup.policy").contains("compact"),
            local_ms: local("local.retention.ms", "retention.ms"),
            local_bytes: local("local.retention.bytes", "retention.bytes"),
        }
    }

    /// Whether leaders upload the topic's segments. A default of the brokers may have made the topic a compacted one.
    #[doc(hidden)]
    pub fn is_copied(&self) -> bool {
        self.is_enabled && !self.is_copy_disabled && !self.is_compacted
    }
}

impl Default for TopicSettings {
    fn default() -> Self {
        TopicSettings::resolve(BrokerLayers::of_file(&Values::new()), &Values::new())
    }
}

/// Validates the overrides of a new topic. If a name occurs twice, the last value applies (`create-config-twice`).
///
/// # Errors
/// Kafka's message for INVALID_CONFIG (40), about the first invalid one.
pub fn check_overrides(asked: &[(String, Option<String>)]) -> Result<SortedMap<String, String>, String> {
    if let Some((name, _)) = asked.iter().find(|(_, value)| value.is_none()) {
        return Err(format!("Null value not supported for topic configs: {name}"));
    }
    let mut checked = SortedMap::new();
    for (name, value) in asked {
        let setting = topic_setting(name).ok_or_else(|| format!("Unknown topic config name: {name}"))?;
        checked.insert(name.clone(), setting.check(value.as_deref().unwrap_or_default())?);
    }
    let resolved = |name: &str| -> i64 {
        let default = topic_setting(name).and_then(|setting| setting.default).unwrap_or_default();
        checked.get(name).map_or(default, String::as_str).parse().unwrap_or(0)
    };
    let (low, high) = (resolved("min.compaction.lag.ms"), resolved("max.compaction.lag.ms"));
    if low > high {
        return Err(format!("conflict topic config setting min.compaction.lag.ms ({low}) > max.compaction.lag.ms ({high})"));
    }
    Ok(checked)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::BrokerSettings;

    #[track_caller]
    fn check(asked: &[(&str, Option<&str>)], expect: Result<&[(&str, &str)], &str>) {
        let asked: Vec<_> = asked.iter().map(|(name, value)| ((*name).to_string(), value.map(str::to_string))).collect();
        let got = check_overrides(&asked).map(|map| map.into_iter().collect::<Vec<_>>());
        let expect = expect.map(|pairs| pairs.iter().map(|(n, v)| ((*n).to_string(), (*v).to_string())).collect::<Vec<_>>());
        assert_eq!(got, expect.map_err(str::to_string));
    }

    #[test]
    fn create_config_rules() {
        check(&[("no.such.key", Some("1"))], Err("Unknown topic config name: no.such.key"));
        check(&[("message.format.version", Some("2.8"))], Err("Unknown topic config name: message.format.version"));
        check(&[("retention.ms", None)], Err("Null value not supported for topic configs: retention.ms"));
        check(&[("retention.ms", Some("1000")), ("retention.ms", Some("2000"))], Ok(&[("retention.ms", "2000")]));
        check(
            &[("min.compaction.lag.ms", Some("2000")), ("max.compaction.lag.ms", Some("1000"))],
            Err("conflict topic config setting min.compaction.lag.ms (2000) > max.compaction.lag.ms (1000)"),
        );
        check(&[("cleanup.policy", Some(""))], Ok(&[("cleanup.policy", "")]));
    }

    #[test]
    fn overrides_replace_the_brokers_values_which_replace_defaults() {
        let broker = BrokerSettings::parse(&[
            ("message.max.bytes".into(), "2000".into()),
            ("log.retention.minutes".into(), "1".into()),
            ("log.cleanup.policy".into(), "compact".into()),
        ]);
        let overrides = SortedMap::from([("max.message.bytes".to_string(), "1000".to_string())]);
        let got = TopicSettings::resolve(BrokerLayers::of_file(&broker.expect("legal").given), &overrides);
        assert_eq!((got.max_message_bytes, got.retention_ms, got.segment_bytes), (1000, 60_000, 1_073_741_824));
        assert_eq!(got.cleanup_policy, CleanupPolicy { delete: false, compact: true });
    }

    #[test]
    fn an_override_that_does_not_parse_is_ignored() {
        let overrides = SortedMap::from([("retention.ms".to_string(), "soon".to_string())]);
        assert_eq!(TopicSettings::resolve(BrokerLayers::of_file(&Values::new()), &overrides).retention_ms, 604_800_000);
    }
}
