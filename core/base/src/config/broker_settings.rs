//! This broker's settings. Holds the validated values from the configuration, and a parsed form of each setting that the core
//! uses.
//!
//! Source: Kafka `AbstractKafkaConfig`, `ServerConfigs`, `ReplicationConfigs`.

use super::effective::broker_text;
use super::{BrokerLayers, broker_setting, cordon, nearest_broker_setting};
use crate::sorted::SortedMap;

/// Longest time between two heartbeats in milliseconds, so that the controller soon notices a broker that is back.
const HEARTBEAT_MS_MAX: u64 = 500;

/// The broker's settings. Values from the configuration replace the defaults.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BrokerSettings {
    /// The values from the configuration, by name, validated.
    pub given: SortedMap<String, String>,
    /// `auto.create.topics.enable`.
    pub auto_create_topics: bool,
    /// `num.partitions`.
    pub num_partitions: i32,
    /// `default.replication.factor`.
    pub default_replication_factor: i16,
    /// `replica.lag.time.max.ms`.
    pub replica_lag_time_max_ms: u64,
    /// `broker.session.timeout.ms`.
    pub broker_session_timeout_ms: u64,
    /// `broker.heartbeat.interval.ms`, at most 500.
    pub broker_heartbeat_interval_ms: u64,
    /// `transaction.max.timeout.ms`.
    pub transaction_max_timeout_ms: i32,
    /// `producer.id.expiration.ms`.
    pub producer_id_expiration_ms: i64,
    /// `leader.imbalance.check.interval.seconds` in milliseconds. `None` if `auto.leader.rebalance.enable` is false.
    pub balance_interval_ms: Option<u64>,
}

impl BrokerSettings {
    /// Validates the values from the configuration. If a name occurs twice, the last value applies.
    ///
    /// # Errors
    /// One sentence about an unknown name (with the most similar known one) or an invalid value.
    pub fn parse(given: &[(String, String)]) -> Result<BrokerSettings, String> {
        let mut checked = SortedMap::new();
        for (name, value) in given {
            let Some(setting) = broker_setting(name) else {
                let hint = nearest_broker_setting(name).map(|near| format!("; did you mean {near}?")).unwrap_or_default();
                return Err(format!("Unknown setting {name}{hint}"));
            };
            checked.insert(name.clone(), setting.check(value)?);
        }
        let text = |name: &str| broker_text(name, BrokerLayers::of_file(&checked)).unwrap_or_default();
        let number = |name: &str| -> i64 { text(name).parse().unwrap_or(0) };
        let unsigned = |name: &str| -> u64 { u64::try_from(number(name)).unwrap_or(0) };
        let (is_auto, partitions, factor) =
            (text("auto.create.topics.enable") == "true", number("num.partitions"), number("default.replication.factor"));
        let (lag_ms, session_ms) = (unsigned("replica.lag.time.max.ms"), unsigned("broker.session.timeout.ms"));
        let (heartbeat_ms, transaction_ms) = (unsigned("broker.heartbeat.interval.ms"), number("transaction.max.timeout.ms"));
        let expiration_ms = number("producer.id.expiration.ms");
        let (request_bytes, queued_bytes) = (number("socket.request.max.bytes"), number("queued.max.request.bytes"));
        if queued_bytes > 0 && queued_bytes < request_bytes {
            return Err("queued.max.request.bytes must be larger or equal to socket.request.max.bytes".to_string());
        }
        // Kafka compares these because a follower's request may wait that long. Followers do not wait here, but the same values
        // are refused.
        if number("replica.fetch.wait.max.ms") > number("replica.lag.time.max.ms") {
            let sentence = "replica.fetch.wait.max.ms should always be less than or equal to replica.lag.time.max.ms to prevent \
                            frequent changes in ISR";
            return Err(sentence.to_string());
        }
        if let Some(log_dirs) = checked.get("log.dirs") {
            cordon::check(text(cordon::SETTING), log_dirs)?;
        }
        let is_balanced = text("auto.leader.rebalance.enable") == "true";
        let balance_ms = unsigned("leader.imbalance.check.interval.seconds").max(1).saturating_mul(1000);
        Ok(BrokerSettings {
            given: checked,
            auto_create_topics: is_auto,
            num_partitions: i32::try_from(partitions).unwrap_or(i32::MAX),
            default_replication_factor: i16::try_from(factor).unwrap_or(i16::MAX),
            replica_lag_time_max_ms: lag_ms,
            broker_session_timeout_ms: session_ms,
            broker_heartbeat_interval_ms: heartbeat_ms.min(HEARTBEAT_MS_MAX),
            transaction_max_timeout_ms: i32::try_from(transaction_ms).unwrap_or(i32::MAX),
            producer_id_expiration_ms: expiration_ms,
            balance_interval_ms: is_balanced.then_some(balance_ms),
        })
    }

    /// The value of a setting as text: from the configuration, else the default. `None` for null and unknown names.
    #[must_use]
    pub fn text(&self, name: &str) -> Option<String> {
        broker_text(name, BrokerLayers::of_file(&self.given)).map(str::to_owned)
    }
    /// The value of a setting as a number.
    #[must_use]
    pub fn number(&self, name: &str) -> Option<i64> {
        broker_text(name, BrokerLayers::of_file(&self.given))?.parse().ok()
    }
}

impl Default for BrokerSettings {
    fn default() -> Self {
        BrokerSettings::parse(&[]).expect("every default is legal")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn given(name: &str, value: &str) -> Result<BrokerSettings, String> {
        BrokerSettings::parse(&[(name.to_string(), value.to_string())])
    }

    #[test]
    fn defaults_are_kafkas() {
        let settings = BrokerSettings::default();
        assert!(settings.auto_create_topics);
        assert_eq!((settings.num_partitions, settings.default_replication_factor), (1, 1));
        assert_eq!((settings.replica_lag_time_max_ms, settings.broker_session_timeout_ms), (30_000, 9_000));
        assert_eq!(settings.broker_heartbeat_interval_ms, 500);
        assert_eq!((settings.transaction_max_timeout_ms, settings.producer_id_expiration_ms), (900_000, 86_400_000));
        assert_eq!(settings.number("message.max.bytes"), Some(1_048_588));
    }

    #[test]
    fn configured_values_replace_defaults() {
        assert_eq!(given("num.partitions", "6").expect("legal").num_partitions, 6);
        assert!(!given("auto.create.topics.enable", "false").expect("legal").auto_create_topics);
        assert_eq!(given("broker.heartbeat.interval.ms", "100").expect("legal").broker_heartbeat_interval_ms, 100);
    }

    #[test]
    fn a_request_must_fit_into_the_queue() {
        assert!(given("queued.max.request.bytes", "104857600").is_ok());
        assert!(given("queued.max.request.bytes", "104857599").is_err());
        assert!(given("queued.max.request.bytes", "-1").is_ok() && given("queued.max.request.bytes", "0").is_ok());
    }

    #[test]
    fn the_lag_time_is_not_shorter_than_the_fetch_wait() {
        let lag_ms = |value: &str| given("replica.lag.time.max.ms", value).map(|settings| settings.replica_lag_time_max_ms);
        assert_eq!(lag_ms("500"), Ok(500));
        assert!(lag_ms("499").is_err_and(|sentence| sentence.contains("frequent changes in ISR")));
        assert!(lag_ms("-1").is_err() && given("replica.fetch.wait.max.ms", "30001").is_err());
    }

    #[test]
    fn errors_name_the_setting_and_the_value() {
        assert_eq!(given("num.partition", "6"), Err("Unknown setting num.partition; did you mean num.partitions?".to_string()));
        assert_eq!(
            given("num.partitions", "0"),
            Err("Invalid value 0 for configuration num.partitions: Value must be at least 1".to_string())
        );
    }
}
