//! The settings of key stores and trust stores that a client may change while a broker runs: `listener.name.NAME.ssl.*`.
//!
//! Source: KIP-226; Kafka `SslConfigs.RECONFIGURABLE_CONFIGS`.

use super::{Setting, Values, broker_setting};

/// The listener and the setting behind such a name; `None` for any other name.
#[must_use]
pub fn store_setting(name: &str) -> Option<(&str, &'static Setting)> {
    let (listener, key) = name.strip_prefix("listener.name.")?.split_once('.')?;
    let is_of_store = ["ssl.keystore.", "ssl.key.", "ssl.truststore."].iter().any(|start| key.starts_with(start));
    Some((listener, broker_setting(key).filter(|_| is_of_store)?))
}

/// Whether such a setting is about a trust store.
#[must_use]
pub fn is_of_trust_store(name: &str) -> bool {
    store_setting(name).is_some_and(|(_, setting)| setting.name.starts_with("ssl.truststore."))
}

/// Only these settings.
#[must_use]
pub fn store_values(all: &Values) -> Values {
    all.iter().filter(|(name, _)| store_setting(name).is_some()).map(|(name, value)| (name.clone(), value.clone())).collect()
}
