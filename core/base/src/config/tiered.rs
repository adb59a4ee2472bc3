//! Validates the settings of a topic with tiered storage.
//!
//! Source: Kafka `LogConfig.validate`, for the rules. Earlier releases of Ottla stored these settings without effect. So a cluster
//! without tiered storage refuses only to turn it on.

use super::{BrokerLayers, TierSettings, TopicSettings, Values};

/// Whether a broker with this file has a remote store.
#[doc(hidden)]
pub fn has_tiered_storage(file: &Values) -> bool {
    file.get("remote.log.storage.system.enable").is_some_and(|value| value == "true")
}

/// Checks a topic's overrides after a change. The error is a message for INVALID_CONFIG.
#[doc(hidden)]
pub fn check_tiering(before: &Values, after: &Values, layers: BrokerLayers<'_>) -> Result<(), String> {
    let refuse = |sentence: &str| Err(sentence.to_string());
    match (TierSettings::is_enabled_in(before), TierSettings::is_enabled_in(after), has_tiered_storage(layers.file)) {
        (false, false, _) | (true, _, false) => Ok(()),
        (false, true, false) => refuse(
            "Tiered storage is off in this cluster. Set remote.log.storage.system.enable=true and ottla.remote.storage on all nodes.",
        ),
        (true, false, true) if TierSettings::resolve(layers, after).deletes_on_disable => Ok(()),
        (true, false, true) => refuse(
            "Without remote.storage.enable, the topic loses its remote records. To delete them, also set \
             remote.log.delete.on.disable=true. To keep them and only stop the uploads, set remote.log.copy.disable=true instead.",
        ),
        (_, true, true) => check_enabled(&TierSettings::resolve(layers, after), &TopicSettings::resolve(layers, after)),
    }
}

fn check_enabled(tier: &TierSettings, topic: &TopicSettings) -> Result<(), String> {
    if topic.cleanup_policy.compact {
        return Err("A compacted topic can't have remote.storage.enable=true. Set cleanup.policy=delete.".to_string());
    }
    for (unit, local, total) in [("bytes", tier.local_bytes, topic.retention_bytes), ("ms", tier.local_ms, topic.retention_ms)] {
        let invalid = format!("Invalid value {local} for configuration local.retention.{unit}");
        if total >= 0 && !(0..=total).contains(&local) {
            return Err(format!("{invalid}: it keeps more than retention.{unit}={total}."));
        }
        if tier.is_copy_disabled && local != total {
            return Err(format!("{invalid}: with remote.log.copy.disable=true, it must be -2 or equal retention.{unit}."));
        }
    }
    Ok(())
}
