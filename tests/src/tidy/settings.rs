//! Checks that the broker's table of settings says correctly which settings have an effect. The code must read each setting that
//! the table marks as effective, and no other.
//!
//! A setting counts as read by the broker if its name appears in quotes outside the tables of settings and the tests. A broker
//! setting also counts as read if it is the default of a topic setting that has an effect. If the broker parses a setting into a
//! field, other code must use that field.

use super::rust_text::{has_word, without_tests};
use super::tree::CORE;
use super::{Findings, Tree};
use ottla_core::config::Setting;

/// The files with the tables. Their names of settings do not count as uses.
const TABLES: [&str; 3] =
    ["core/base/src/config/broker_table.rs", "core/base/src/config/topic_table.rs", "core/base/src/config/other_tables.rs"];
/// The file that resolves topic settings. Elsewhere, the same name may mean a broker setting.
const OF_TOPICS: &str = "core/base/src/config/topic_settings.rs";
/// Structs with settings as fields, and their files.
const PARSED: [(&str, &str); 2] = [(OF_TOPICS, "TopicSettings"), ("core/base/src/config/broker_settings.rs", "BrokerSettings")];

/// Settings that code names without using their values, each with the reason.
pub const NAMED_ONLY: &[(&str, &str)] = &[
    ("log.roll.jitter.hours", "the coarser form of log.roll.jitter.ms, which is described with its value"),
    ("log.roll.jitter.ms", "see log.roll.jitter.hours"),
    ("sasl.oauthbearer.token.endpoint.url", "a setting of clients, too; the tools read it from a client's file"),
    ("transaction.two.phase.commit.enable", "a setting of producers, too; SQL refuses it for a query"),
    ("alter.config.policy.class.name", JAVA_CLASS),
    ("client.quota.callback.class", JAVA_CLASS),
    ("create.topic.policy.class.name", JAVA_CLASS),
    ("kafka.metrics.reporters", JAVA_CLASS),
    ("metric.reporters", JAVA_CLASS),
    ("remote.log.storage.manager.class.name", JAVA_CLASS),
    ("sasl.client.callback.handler.class", JAVA_CLASS),
    ("sasl.login.callback.handler.class", JAVA_CLASS),
    ("sasl.login.class", JAVA_CLASS),
    ("sasl.oauthbearer.jwt.retriever.class", JAVA_CLASS),
    ("security.providers", JAVA_CLASS),
    ("ssl.engine.factory.class", JAVA_CLASS),
];
const JAVA_CLASS: &str = "the broker only refuses the Java class, or warns of it";

/// One line of a table.
#[derive(Clone, Copy, Debug)]
pub struct Documented {
    /// The name.
    pub name: &'static str,
    /// Whether the table says that the setting has an effect.
    pub is_used: bool,
    /// The broker setting with the default of a topic setting.
    pub synonym: Option<&'static str>,
}

impl From<&Setting> for Documented {
    fn from(setting: &Setting) -> Documented {
        Documented { name: setting.name, is_used: setting.is_used, synonym: setting.synonym }
    }
}

/// Finds settings about which the table and the code disagree, and exceptions in `named_only` that are no longer needed.
#[must_use]
pub fn untrue(tree: &Tree, brokers: &[Documented], topics: &[Documented], named_only: &[(&str, &str)]) -> Findings {
    let code: Vec<(&str, &str)> = CORE
        .iter()
        .chain(&["net/src/", "bin/"])
        .flat_map(|folder| tree.select(folder, ".rs"))
        .filter(|file| {
            !TABLES.contains(&file.path.as_str()) && !file.path.ends_with("tests.rs") && !file.path.contains("/tests/")
        })
        .map(|file| (file.path.as_str(), without_tests(&file.text)))
        .collect();
    let is_named_in = |name: &str, in_topics: bool| {
        let quoted = format!("\"{name}\"");
        code.iter().any(|(path, text)| (*path == OF_TOPICS) == in_topics && text.contains(&quoted))
    };
    let stands_in = |name: &str| topics.iter().any(|topic| topic.synonym == Some(name) && topic.is_used);
    let mut findings = Findings::new();
    let mut judge = |kind: &str, line: &Documented, is_read: bool| {
        let is_excused = named_only.iter().any(|(name, _)| *name == line.name);
        let finding = match (line.is_used, is_read, is_excused) {
            (true, false, _) => "has an effect according to the table, but no code reads it",
            (false, true, false) => "has no effect according to the table, but code reads it",
            (false, false, true) | (true, _, true) => "needs no exception",
            (true, true, false) | (false, false, false) | (false, true, true) => return,
        };
        findings.push(format!("{kind} {} {finding}", line.name));
    };
    for line in topics {
        judge("topic setting", line, is_named_in(line.name, true));
    }
    for line in brokers {
        judge("broker setting", line, is_named_in(line.name, false) || stands_in(line.name));
    }
    for (file, name) in PARSED {
        let text = tree.text(file).unwrap_or_default();
        let fields = text.split_once(&format!("pub struct {name} {{")).map_or("", |(_, rest)| rest);
        let fields = fields.lines().take_while(|line| *line != "}").filter_map(|line| line.trim().strip_prefix("pub "));
        for field in fields.filter_map(|line| line.split_once(':')).map(|(field, _)| field) {
            let is_looked_at = |(path, text): &(&str, &str)| !path.starts_with("core/base/src/config/") && has_field(text, field);
            if !code.iter().any(is_looked_at) {
                findings.push(format!("{file}: {field} is parsed, but no code uses it"));
            }
        }
    }
    findings
}

fn has_field(code: &str, field: &str) -> bool {
    has_word(&code.replace(&format!(".{field}"), &format!(" looked_at_{field}")), &format!("looked_at_{field}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOPIC: Documented = Documented { name: "a.ms", is_used: true, synonym: Some("log.a.ms") };
    const STANDS_IN: Documented = Documented { name: "log.a.ms", is_used: true, synonym: None };
    const OTHER: Documented = Documented { name: "b", is_used: true, synonym: None };

    fn tree(reads: &str, uses: &str) -> Tree {
        let parsed = format!("pub struct TopicSettings {{\n    /// A.\n    pub a_ms: i64,\n}}\n{reads}");
        Tree::planted(&[(OF_TOPICS, &parsed), (TABLES[0], "\"b\""), ("core/src/x.rs", uses)])
    }

    #[test]
    fn wrong_entries_in_both_directions_are_found() {
        let idle = |line: Documented| Documented { is_used: false, ..line };
        let read = tree("text(\"a.ms\")", "text(\"b\") settings.a_ms\n#[cfg(test)]\nmod tests {\n\"c\"\n}");
        assert_eq!(untrue(&read, &[STANDS_IN, OTHER], &[TOPIC], &[]), Findings::new());
        let c = Documented { name: "c", ..OTHER };
        assert_eq!(
            untrue(&read, &[c], &[TOPIC], &[]),
            ["broker setting c has an effect according to the table, but no code reads it"]
        );
        let found = untrue(&read, &[idle(OTHER), STANDS_IN], &[idle(TOPIC)], &[]);
        let expect = [
            "topic setting a.ms has no effect according to the table, but code reads it",
            "broker setting b has no effect according to the table, but code reads it",
            "broker setting log.a.ms has an effect according to the table, but no code reads it",
        ];
        assert_eq!(found, expect);
        assert_eq!(untrue(&read, &[idle(OTHER)], &[TOPIC], &[("b", "why")]), Findings::new());
        assert_eq!(untrue(&read, &[OTHER], &[TOPIC], &[("b", "why")]), ["broker setting b needs no exception"]);
    }

    #[test]
    fn a_parsed_but_unused_setting_is_found() {
        let found = untrue(&tree("text(\"a.ms\")", "text(\"b\") a_ms .a_msx"), &[OTHER], &[TOPIC], &[]);
        assert_eq!(found, ["core/base/src/config/topic_settings.rs: a_ms is parsed, but no code uses it"]);
    }
}
