//! Finds the settings that plug a Java class into Kafka. Ottla can't run such a class.
//!
//! If the class would change what the broker allows or stores, the broker does not start. If it would only report, the broker warns.
//! `sasl.rs` and `authorization.rs` check the classes of logins and ACLs.

use super::layers::Counting;
use super::{Entry, is_class_of_kafka, setting_behind_prefix};

/// Settings whose class matters: the ends of the names of Kafka's classes whose behaviour Ottla has, and the result without a class.
const DECIDING: [(&str, &[&str], &str); 7] = [
    ("create.topic.policy.class.name", &[], "only ACLs restrict new topics"),
    ("alter.config.policy.class.name", &[], "only ACLs restrict changes of settings"),
    ("client.quota.callback.class", &[], "the quotas of users and client ids apply"),
    ("replica.selector.class", &["RackAwareReplicaSelector"], "consumers read from leaders"),
    ("ssl.engine.factory.class", &[".DefaultSslEngineFactory"], "the broker uses its own TLS"),
    ("security.providers", &[], "the broker uses its own TLS and SASL"),
    (REMOTE_STORAGE, &[], "the broker uses the bucket of ottla.remote.storage"),
];
const REMOTE_STORAGE: &str = "remote.log.storage.manager.class.name";

/// A sentence, if the broker must not start with this entry.
pub(super) fn refusal(entry: &Entry, counting: &Counting<'_>) -> Option<String> {
    let (name, class) = (entry.name.as_str(), entry.value.trim());
    let key = setting_behind_prefix(name).map_or(name, |setting| setting.name);
    let (_, known, without) = DECIDING.iter().find(|(deciding, ..)| *deciding == key)?;
    let is_tiered =
        counting.get("remote.log.storage.system.enable").is_some_and(|at| at.value.trim().eq_ignore_ascii_case("true"));
    let is_known = is_class_of_kafka(class) && known.iter().any(|end| class.ends_with(end));
    (!class.is_empty() && !is_known && (key != REMOTE_STORAGE || is_tiered))
        .then(|| format!("{name}={class}: Ottla can't run Java classes; remove the setting, and {without}."))
}

/// A sentence, if the entry names a reporter of metrics other than Kafka's default.
pub(super) fn warning(entry: &Entry) -> Option<String> {
    let (name, classes) = (entry.name.as_str(), entry.value.trim());
    let is_default = ["", "org.apache.kafka.common.metrics.JmxReporter"].contains(&classes);
    (["metric.reporters", "kafka.metrics.reporters"].contains(&name) && !is_default).then(|| {
        format!("{name}={classes} has no effect: Ottla can't run Java classes; read the metrics at ottla.metrics.listener.")
    })
}
