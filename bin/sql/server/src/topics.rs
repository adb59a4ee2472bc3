//! The definitions of the topics that a SQL server creates.

pub use ottla_service::topics::{Definition, check, create, delete, offsets, unless};

use crate::settings::Settings;
use ottla_service::topics::{LARGE_RECORDS, define};
use ottla_sql_engine::NewTopic;
use ottla_sql_runtime::{CHANGELOG_CONFIGS, changelog_topic};

pub fn changelog(settings: &Settings, runner: &str) -> Definition {
    define(&changelog_topic(runner), 1, settings.internal_replicas, CHANGELOG_CONFIGS)
}

pub fn dead_letters(settings: &Settings, name: &str) -> Definition {
    define(name, 1, settings.internal_replicas, &[("cleanup.policy", "delete"), LARGE_RECORDS])
}

/// Keeps a week of entries, and at most 256 MiB.
pub fn processing_log(settings: &Settings, name: &str) -> Definition {
    const BOUNDS: [(&str, &str); 5] = [
        ("cleanup.policy", "delete"),
        ("retention.ms", "604800000"),
        ("retention.bytes", "234881024"),
        ("segment.ms", "86400000"),
        ("segment.bytes", "33554432"),
    ];
    define(name, 1, settings.processing_log.replicas.unwrap_or(settings.internal_replicas), &BOUNDS)
}

pub fn of_statement(topic: &NewTopic) -> Definition {
    let configs: Vec<_> = topic.configs.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let replicas = topic.replicas.map_or(-1, |count| count.try_into().unwrap_or(i16::MAX));
    define(&topic.name, topic.partitions.try_into().unwrap_or(i32::MAX), replicas, &configs)
}
