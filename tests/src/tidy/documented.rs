//! Checks that the README and the book name only things that exist: settings, error codes, APIs and metrics.
//!
//! This module finds the names in the documentation by their spelling: settings look like `log.dirs`, error codes like
//! NOT_LEADER_OR_FOLLOWER, APIs like ListOffsets, and metrics like `ottla_disk_full`. A page that uses such names of other
//! programs lists them in a comment: `<!-- other names: connector.class StatefulSet -->`. `bin/tests/manual.rs` checks the
//! command lines in the documentation.

use super::markdown::{fenced, quoted, without_code};
use super::readme::manual;
use super::tree::File;
use super::{Findings, Tree};
use ottla_core::config::{
    BROKER_SETTINGS, DEAD_LETTER_GROUP_SETTINGS, DEAD_LETTER_TOPIC_SETTINGS, GROUP_SETTINGS, OWN_TOPIC_SETTINGS, SCHEMA_SETTINGS,
    THROTTLE_SETTINGS, TOPIC_SETTINGS,
};
use ottla_core::protocol::{ApiKey, ErrorCode};
use ottla_core::security::Operation;

/// The table of settings that Kafka does not have.
const OWN_SETTINGS: &str = "bin/shell/src/configuration/own.rs";
/// The tools that read settings of Kafka's clients, of Connect or of SQL.
const TOOLS: [&str; 5] = ["bin/tools/src/kafka/", "bin/connect/", "bin/client/src/", "bin/service/", "bin/sql/"];
/// The code that writes the metrics.
const METRICS: [&str; 3] = ["bin/connect/server/src/", "bin/web/src/metrics/", "bin/sql/server/src/"];
/// Settings of Kafka's clients that no tool reads.
const CLIENT_SETTINGS: [&str; 2] = ["processing.guarantee", "transaction.timeout.ms"];
/// Endings by which a word with dots is a file and no setting.
const FILE_ENDINGS: [&str; 8] = ["pem", "key", "properties", "toml", "md", "rs", "py", "txt"];
/// Words with inner capitals that name no API.
const OTHER_NAMES: &[&str] = &["DumpLogSegments", "JavaScript", "MirrorMaker", "OpenSearch", "ZooKeeper"];

/// Names in the README and the book that nothing has.
#[must_use]
pub fn unknown_names(tree: &Tree) -> Findings {
    let own: Vec<&str> = tree
        .text(OWN_SETTINGS)
        .into_iter()
        .chain(TOOLS.iter().flat_map(|folder| tree.select(folder, ".rs")).map(|file| file.text.as_str()))
        .collect();
    let metrics = &METRICS
        .iter()
        .flat_map(|folder| tree.select(folder, ".rs"))
        .filter(|file| !file.path.ends_with("tests.rs"))
        .map(|file| file.text.as_str())
        .collect::<String>();
    let is_setting = |name: &str| {
        let name = name.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.')).map_or(name, |(_, name)| name);
        BROKER_SETTINGS
            .iter()
            .chain(&TOPIC_SETTINGS)
            .chain(&SCHEMA_SETTINGS)
            .chain(OWN_TOPIC_SETTINGS)
            .chain(&THROTTLE_SETTINGS)
            .chain(&GROUP_SETTINGS)
            .chain(&DEAD_LETTER_GROUP_SETTINGS)
            .chain(&DEAD_LETTER_TOPIC_SETTINGS)
            .any(|setting| setting.name == name)
            || CLIENT_SETTINGS.contains(&name)
            || own.iter().any(|text| text.contains(&format!("\"{name}\"")))
    };
    let is_code =
        |name: &str| ErrorCode::all().any(|code| code.name() == name) || Operation::ALL.iter().any(|one| one.name() == name);
    let is_api = |name: &str| ApiKey::all().any(|key| key.name() == name) || OTHER_NAMES.contains(&name);
    let mut findings = Findings::new();
    for file in manual(tree) {
        let comments = file.text.split("<!-- other names:").skip(1).filter_map(|rest| rest.split("-->").next());
        let others: Vec<&str> = comments.flat_map(str::split_whitespace).collect();
        let mut judge = |kind: &str, names: Vec<(usize, String)>, exists: &dyn Fn(&str) -> bool| {
            let unknown = names.into_iter().filter(|(_, name)| !exists(name) && !others.contains(&name.as_str()));
            findings.extend(unknown.map(|(line, name)| format!("{}:{line}: there is no {kind} {name}", file.path)));
        };
        judge("setting", settings(file), &is_setting);
        judge("metric", metric_names(file), &|name| is_metric(metrics, name));
        judge("error code", plain_words(file, looks_like_error), &is_code);
        judge("API", plain_words(file, looks_like_api), &is_api);
    }
    findings
}

/// Settings in backticks, with a value or without, and `name=value` in code blocks.
fn settings(file: &File) -> Vec<(usize, String)> {
    let in_blocks = fenced(&file.text).into_iter().flat_map(|(line, text)| {
        let words = text.split_whitespace().filter(|word| word.contains('='));
        words.map(move |word| (line, word.to_string()))
    });
    let all = quoted(&file.text).into_iter().chain(in_blocks);
    let names = all.map(|(line, word)| (line, word.split('=').next().unwrap_or_default().trim().to_string()));
    names.filter(|(_, name)| looks_like_setting(name)).collect()
}

fn looks_like_setting(word: &str) -> bool {
    let parts: Vec<&str> = word.split('.').collect();
    let is_part = |part: &&str| {
        part.starts_with(|c: char| c.is_ascii_lowercase()) && part.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit())
    };
    parts.len() > 1 && parts.iter().all(is_part) && !parts.last().is_some_and(|last| FILE_ENDINGS.contains(last))
}

fn metric_names(file: &File) -> Vec<(usize, String)> {
    let words = quoted(&file.text).into_iter().map(|(line, word)| (line, word.split('{').next().unwrap_or_default().to_string()));
    words
        .filter(|(_, word)| ["kafka_", "ottla_"].iter().any(|start| word.starts_with(start) && word.len() > start.len()))
        .collect()
}

/// Whether the code writes this metric: its whole name is there, or a beginning and the rest are.
fn is_metric(code: &str, name: &str) -> bool {
    let has = |text: String| code.contains(&text);
    let joins = name.match_indices('_').map(|(at, _)| name.split_at(at + 1));
    let is_joined = |(start, rest): (&str, &str)| {
        let ends = [rest, rest.strip_suffix("_total").unwrap_or(rest)];
        (has(format!("\"{start}\"")) || has(format!("\"{start}{{"))) && ends.iter().any(|end| has(format!("\"{end}\"")))
    };
    has(format!("\"{name}\"")) || joins.into_iter().any(is_joined)
}

/// Words outside code that look so.
fn plain_words(file: &File, looks: fn(&str) -> bool) -> Vec<(usize, String)> {
    let plain = without_code(&file.text);
    let is_inside = |c: char| c.is_alphanumeric() || "_-/.".contains(c);
    let words = plain
        .lines()
        .enumerate()
        .flat_map(|(number, line)| line.split(move |c| !is_inside(c)).map(move |word| (number + 1, word)));
    words
        .map(|(line, word)| (line, word.trim_end_matches('.')))
        .filter(|(_, word)| looks(word))
        .map(|(line, word)| (line, word.to_string()))
        .collect()
}

fn looks_like_error(word: &str) -> bool {
    word.contains('_') && word.chars().all(|c| c.is_ascii_uppercase() || c == '_')
}

fn looks_like_api(word: &str) -> bool {
    let humps = word.chars().filter(char::is_ascii_uppercase).count();
    let is_name = word.starts_with(|c: char| c.is_ascii_uppercase()) && word.chars().all(|c| c.is_ascii_alphabetic());
    let has_twins = word.as_bytes().windows(2).any(|pair| pair.iter().all(u8::is_ascii_uppercase));
    // Shorter words are units, such as KiB.
    is_name && humps > 1 && !has_twins && word.len() > 3
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(text: &str) -> Findings {
        let code = r#"single(page, "ottla_up"); format!("kafka_{name}_total"); "bytes""#;
        unknown_names(&Tree::planted(&[
            ("README.md", text),
            (OWN_SETTINGS, "\"ottla.own\""),
            ("bin/web/src/metrics/page.rs", code),
        ]))
    }

    #[test]
    fn names_that_exist_pass() {
        let text = "`log.dirs`, `ottla.own=1`, `server.toml`, ListOffsets, INVALID_REQUEST, DumpLogSegments, LibreSSL, MiB\n\
            `ottla_up`, `kafka_bytes_total{topic}`\n```sh\nottla serve --set log.dirs=x 127.0.0.1:1\n```\n";
        assert_eq!(found(text), Findings::new());
        assert_eq!(found("`tasks.max`, StatefulSet\n<!-- other names: tasks.max\nStatefulSet -->\n"), Findings::new());
    }

    #[test]
    fn names_that_do_not_exist_are_found() {
        let text =
            "`log.dir.s`, ListOffset, INVALID_REQUESTS, `ottla_down`, `kafka_bites_total`\n```sh\nx --set no.such=1\n```\n";
        let expect = [
            "setting log.dir.s",
            "setting no.such",
            "metric ottla_down",
            "metric kafka_bites_total",
            "error code INVALID_REQUESTS",
            "API ListOffset",
        ];
        let found = found(text);
        assert_eq!(found.len(), expect.len(), "{found:?}");
        for (finding, expect) in found.iter().zip(expect) {
            assert!(finding.ends_with(expect), "{finding}: {expect}");
        }
    }
}
