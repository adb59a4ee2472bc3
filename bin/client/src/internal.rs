//! The table of the topics, groups and transactional ids that Ottla makes for itself.
//!
//! Lists mark these names, advice leaves them out, and commands refuse to harm them unless the user forces it. The rule
//! `tests/src/tidy/internal_names.rs` fails if the code has such a name that this table lacks.
//!
//! Kafka's flag `is_internal` is narrower: brokers set it only for the coordinators' topics. Backups, copies and subscriptions by
//! pattern go by that flag, because they must include the other topics of this table.

/// One kind of name.
#[derive(Debug)]
#[non_exhaustive]
pub struct Internal {
    /// The name. `*` stands for any text.
    pub pattern: &'static str,
    /// Completes "It has …".
    pub content: &'static str,
    /// The consequence of a deletion, and what to do instead.
    pub warning: &'static str,
    /// The settings that keep a topic's records, with their safe values.
    needs: &'static [(&'static str, &'static str)],
}

/// A change that can harm a topic.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Change<'a> {
    /// Deletes the topic, or some of its records.
    Delete,
    /// Adds partitions.
    AddPartitions,
    /// Sets these settings, and removes those without a value.
    Settings(&'a [(&'a str, Option<&'a str>)]),
}

const KEEP_ALL: &[(&str, &str)] = &[("cleanup.policy", "delete"), ("retention.ms", "-1"), ("retention.bytes", "-1")];
const COMPACTED: &[(&str, &str)] = &[("cleanup.policy", "compact"), ("retention.ms", "-1"), ("retention.bytes", "-1")];

/// The first row that matches applies.
const TOPICS: &[Internal] = &[
    Internal {
        pattern: "__consumer_offsets",
        content: "all groups and their offsets",
        warning: "Without its records, all consumers lose their positions. `ottla group delete` removes a single group",
        needs: COMPACTED,
    },
    Internal {
        pattern: "__transaction_state",
        content: "the state of all transactions",
        warning: "Without its records, open transactions never end. `ottla txn abort` ends a single transaction",
        needs: COMPACTED,
    },
    Internal {
        pattern: "__share_group_state",
        content: "the state of Kafka's share groups",
        warning: "Without its records, Kafka's share groups lose their positions. `ottla group delete` removes a single group",
        needs: KEEP_ALL,
    },
    Internal {
        pattern: "_schemas",
        content: "all schemas of the registry",
        warning: "Without its records, the registry gives out the same ids again, and consumers decode old records with wrong \
                  schemas. `ottla schema delete` removes a single subject",
        needs: COMPACTED,
    },
    Internal {
        pattern: "_ottla-standby",
        content: "the checkpoint of a standby cluster",
        warning: "Without its records, `ottla adopt promote` and `ottla adopt save` can't run",
        needs: KEEP_ALL,
    },
    Internal {
        pattern: "_ottla-sql-*-commands",
        content: "all streams, tables and queries of a SQL service",
        warning: "Without its records, they are all lost. DROP and TERMINATE remove single ones",
        needs: KEEP_ALL,
    },
    Internal {
        pattern: "_ottla-sql-*-changelog",
        content: "the state and the offsets of a SQL query",
        warning: "Without its records, the query can't continue. TERMINATE ends the query and deletes this topic",
        needs: COMPACTED,
    },
    Internal {
        pattern: "_ottla-sql-*processing-log*",
        content: "the rows that SQL queries have skipped, with the causes",
        warning: "Without its records, nobody can find these rows. Its setting retention.ms limits its size",
        needs: &[],
    },
    Internal {
        pattern: "_ottla-sql-*",
        content: "data of a SQL service",
        warning: "Without its records, queries may fail. The SQL server deletes the topics that it no longer needs",
        needs: COMPACTED,
    },
    Internal {
        pattern: "_ottla-connect-*-commands",
        content: "all connectors of a group of Connect workers, with their settings",
        warning: "Without its records, they are all lost. `ottla connect delete` removes a single one",
        needs: KEEP_ALL,
    },
    Internal {
        pattern: "_ottla-connect-*",
        content: "the position of a connector",
        warning: "Without its records, the connector can't continue. `ottla connect reset` starts it from the beginning",
        needs: COMPACTED,
    },
];

const GROUPS: &[Internal] = &[
    Internal {
        pattern: "_ottla-connect-*",
        content: "the Connect workers of one group, which choose the active one through it",
        warning: "Its offsets have no effect, and the workers create it again",
        needs: &[],
    },
    Internal {
        pattern: "_ottla-sql-*-commands*",
        content: "the servers of a SQL service, which choose the active one through it",
        warning: "Its offsets have no effect, and the servers create it again",
        needs: &[],
    },
    Internal {
        pattern: "_ottla-sql-*",
        content: "a copy of a SQL query's offsets",
        warning: "A move forward makes the query skip records, and other changes make its lag wrong. TERMINATE ends the query and deletes this group",
        needs: &[],
    },
    Internal {
        pattern: "_ottla-standby",
        content: "the time of a standby's checkpoint",
        warning: "Without it, no metric tells the lag of a standby that has stopped",
        needs: &[],
    },
    Internal {
        pattern: "_ottla-backup-*",
        content: "the time of a job's last good backup",
        warning: "Without it, no metric tells the age of that backup. Delete it only after you have retired the job",
        needs: &[],
    },
];

const TRANSACTIONAL_IDS: &[Internal] = &[
    Internal {
        pattern: "_ottla-sql-*",
        content: "the transactions of a SQL server or query",
        warning: "Another producer with this id interrupts the server or query",
        needs: &[],
    },
    Internal {
        pattern: "_ottla-connect-*",
        content: "the transactions of a Connect worker or connector",
        warning: "Another producer with this id interrupts the worker or connector",
        needs: &[],
    },
];

/// The row of a topic, if it is internal.
pub fn topic(name: &str) -> Option<&'static Internal> {
    TOPICS.iter().find(|row| matches(row.pattern, name))
}

/// The row of a group, if it is internal.
pub fn group(name: &str) -> Option<&'static Internal> {
    GROUPS.iter().find(|row| matches(row.pattern, name))
}

/// The row of a transactional id, if it is internal.
pub fn transactional_id(name: &str) -> Option<&'static Internal> {
    TRANSACTIONAL_IDS.iter().find(|row| matches(row.pattern, name))
}

/// Refuses a change that would harm an internal topic. The caller adds to the sentences how to force the change.
pub fn check_topic(name: &str, change: Change<'_>) -> Result<(), String> {
    let Some(row) = topic(name) else { return Ok(()) };
    let why = match change {
        Change::Delete => row.warning.to_owned(),
        Change::AddPartitions => "Ottla depends on its number of partitions".to_owned(),
        Change::Settings(edits) => {
            let is_broken = |(setting, safe): &&(&str, &str)| {
                // Compaction ignores the limits, so a compacted topic may inherit them.
                let may_inherit = row.needs == COMPACTED && setting.starts_with("retention.");
                edits.iter().any(|(name, value)| name == setting && value.map_or(!may_inherit, |value| value.trim() != *safe))
            };
            let Some((setting, safe)) = row.needs.iter().find(is_broken) else { return Ok(()) };
            format!("It keeps its records with {setting}={safe}. {}", row.warning)
        }
    };
    Err(format!("topic {name} is internal: it has {}. {why}", row.content))
}

/// Refuses to delete an internal group, or to change its offsets. The caller adds to the sentences how to force the change.
pub fn check_group(name: &str) -> Result<(), String> {
    group(name).map_or(Ok(()), |row| Err(format!("group {name} is internal: it has {}. {}", row.content, row.warning)))
}

fn matches(pattern: &str, name: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else { return pattern == name };
    name.strip_prefix(start).is_some_and(|name| (0..=name.len()).any(|at| name.get(at..).is_some_and(|end| matches(rest, end))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_gets_the_first_row_that_matches() {
        let row = |name| topic(name).map(|row| row.pattern);
        assert_eq!(row("_schemas"), Some("_schemas"));
        assert_eq!(row("_ottla-sql-a-b-commands"), Some("_ottla-sql-*-commands"));
        assert_eq!(row("_ottla-sql-x-commands-Q_1-changelog"), Some("_ottla-sql-*-changelog"));
        assert_eq!(row("_ottla-sql-ü"), Some("_ottla-sql-*"));
        for name in ["orders", "_schemas2", "__mine", "x_ottla-sql-a-commands", "_ottla-sql", "app-changelog", ""] {
            assert_eq!(row(name), None, "{name}");
        }
        assert!(group("_ottla-sql-x-Q_1").is_some() && group("_schemas").is_none());
    }

    #[test]
    fn only_settings_that_lose_records_are_refused() {
        let allows = |topic, name, value| check_topic(topic, Change::Settings(&[("segment.ms", None), (name, value)])).is_ok();
        for (name, value, by_commands, by_schemas) in [
            ("retention.ms", Some("1000"), false, false),
            ("retention.bytes", Some("1000"), false, false),
            ("retention.ms", Some("-1"), true, true),
            ("retention.ms", None, false, true),
            ("cleanup.policy", Some("compact"), false, true),
            ("cleanup.policy", Some("delete"), true, false),
            ("cleanup.policy", Some("compact,delete"), false, false),
            ("cleanup.policy", None, false, false),
            ("min.insync.replicas", Some("2"), true, true),
        ] {
            let allowed = ["_ottla-sql-x-commands", "_schemas", "orders"].map(|topic| allows(topic, name, value));
            assert_eq!(allowed, [by_commands, by_schemas, true], "{name}={value:?}");
        }
    }
}
