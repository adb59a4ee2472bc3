//! Finds or describes the topic of a stream or table.

use std::sync::Arc;

use ottla_sql_language::Error;
use ottla_sql_language::ast::{Name, SourceKind};

use super::with::With;
use super::{NewTopic, Planner};
use crate::limits::PARTITIONS_MAX;
use crate::plan::Plan;
use crate::source::Source;

/// Kafka's limit.
const TOPIC_NAME_LENGTH_MAX: usize = 249;
/// Kafka's default. A window with a longer retention raises that of its topic.
const RETENTION_MS_DEFAULT: i64 = 7 * 86_400_000;

impl Planner<'_, '_> {
    /// A stream or table with the partitions that its topic has now.
    pub(super) fn current_source(&mut self, name: &Name) -> Result<Arc<Source>, Error> {
        let mut source = self.catalog.find_source(name)?.clone();
        if self.catalog.is_built_in(name) {
            self.resolver.command.built_in = Some(source.statement.clone());
            return Ok(source);
        }
        let Some(facts) = self.resolver.topic(&source.topic)? else {
            let message = format!("The topic '{}' of {name} does not exist.", source.topic);
            return Err(name.error(message).with_hint("Create the topic again."));
        };
        if facts.partitions != source.partitions {
            Arc::make_mut(&mut source).partitions = facts.partitions;
        }
        Ok(source)
    }

    /// Sets the partitions of `source`, and returns its topic if that is missing. The first source of `plan` gives the defaults.
    pub(super) fn topic(&mut self, source: &mut Source, with: &With<'_>, plan: Option<&Plan>) -> Result<Option<NewTopic>, Error> {
        let name = source.topic.clone();
        let partitions = with.number("PARTITIONS", 1..=PARTITIONS_MAX)?;
        let replicas = with.number("REPLICAS", 1..=i16::MAX.cast_unsigned())?;
        let configs = configs(source, with, plan)?;
        if let Some(facts) = self.resolver.topic(&name)? {
            let sizes =
                [("PARTITIONS", partitions, facts.partitions), ("REPLICAS", replicas.map(u32::from), facts.replicas.into())];
            if let Some((property, _, actual)) = sizes.iter().find(|(_, given, actual)| given.is_some_and(|n| n != *actual)) {
                let error = with.error(property, format!("The topic '{name}' exists with {property}={actual}."));
                return Err(error.with_hint(format!("Remove {property}, or name another topic.")));
            }
            source.partitions = facts.partitions;
            return Ok(None);
        }
        let first = plan.and_then(|plan| plan.sources().next());
        // The user has no right to ask for the topic of the built-in stream.
        let built_in = first.filter(|first| self.catalog.is_built_in(&first.name)).map(|first| first.partitions);
        let model = first.filter(|_| built_in.is_none()).map(|first| self.resolver.topic(&first.topic)).transpose()?.flatten();
        source.partitions = partitions.or(built_in).or(model.map(|facts| facts.partitions)).ok_or_else(|| {
            with.error("KAFKA_TOPIC", format!("The topic '{name}' does not exist."))
                .with_hint("Add PARTITIONS=1 to WITH to create it. SHOW TOPICS lists the topics.")
        })?;
        let replicas = replicas.or(model.map(|facts| facts.replicas));
        Ok(Some(NewTopic { name, partitions: source.partitions, replicas, configs }))
    }
}

/// `KAFKA_TOPIC`, or else `default`.
pub fn topic_name(with: &With<'_>, default: Option<String>) -> Result<String, Error> {
    let Some(name) = with.text("KAFKA_TOPIC").map(|name| name.node).or(default) else {
        return Err(with.error("KAFKA_TOPIC", "The statement names no topic.").with_hint("Add KAFKA_TOPIC='name' to WITH."));
    };
    let has_legal_characters = name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
    if !has_legal_characters || name.len() > TOPIC_NAME_LENGTH_MAX || ["", ".", ".."].contains(&name.as_str()) {
        let hint = format!("Use up to {TOPIC_NAME_LENGTH_MAX} letters, digits, '.', '_' and '-'.");
        return Err(with.error("KAFKA_TOPIC", format!("'{name}' is not a valid name for a topic.")).with_hint(hint));
    }
    Ok(name)
}

/// [`Source::retention_ms`] for a topic that other programs write. The default keeps at least the newest complete window.
pub fn declared_retention_ms(with: &With<'_>) -> Result<Option<i64>, Error> {
    let default_ms = RETENTION_MS_DEFAULT.max(with.window()?.and_then(|window| window.size_ms).unwrap_or(0));
    Ok(Some(with.number("RETENTION_MS", -1..=i64::MAX)?.unwrap_or(default_ms)).filter(|retention_ms| *retention_ms >= 0))
}

fn configs(source: &Source, with: &With<'_>, plan: Option<&Plan>) -> Result<Vec<(String, String)>, Error> {
    let policy = match (source.kind, source.window) {
        (SourceKind::Stream, _) => "delete",
        (SourceKind::Table, None) => "compact",
        (SourceKind::Table, Some(_)) => "compact,delete",
    };
    // ksqlDB adds this property to the statements that it prints, and users copy those.
    with.parsed("CLEANUP_POLICY", &format!("'{policy}'"), |text| text.eq_ignore_ascii_case(policy).then_some(()).ok_or(()))?;
    let given = with.number("RETENTION_MS", -1..=i64::MAX)?;
    if given.is_some() && policy == "compact" {
        return Err(with.error("RETENTION_MS", "A table without windows keeps its rows.").with_hint("Remove RETENTION_MS."));
    }
    let of_window = plan.and(source.retention_ms);
    let retention_ms = given.or(of_window.filter(|retention_ms| *retention_ms > RETENTION_MS_DEFAULT));
    let mut configs = vec![("cleanup.policy".to_owned(), policy.to_owned())];
    configs.extend(retention_ms.map(|retention_ms| ("retention.ms".to_owned(), retention_ms.to_string())));
    Ok(configs)
}
