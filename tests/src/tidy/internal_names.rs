//! Checks that the code invents no topic, group or transactional id that the table of internal names lacks.
//!
//! Such a name begins with an underscore, so the first rule reads all string literals. A feature could choose another name, so the
//! second rule lists each file that can create a topic, a group or a transactional id.

use super::rust_text::{code_only, without_tests};
use super::{Findings, Tree};

/// The table.
pub const TABLE: &str = "bin/client/src/internal.rs";

/// Beginnings of literals that name nothing that Ottla makes in a cluster, each with its meaning.
pub const OTHER_LITERALS: &[(&str, &str)] = &[
    ("__admin_client", "a client id"),
    ("__cluster_metadata", "the controller's log, which is no topic"),
    ("__conditional_producer", "a client id"),
    ("__connect", "headers, and columns of a sink"),
    ("__debezium", "headers, and a placeholder"),
    ("__deleted", "a field"),
    ("__dlq.errors.", "headers"),
    ("__emit.interval.ms.", "a setting of Kafka Streams"),
    ("__enable.kstreams.", "a setting of Kafka Streams"),
    ("__importer", "a client id"),
    ("__key_schema_id", "a header"),
    ("__ottla_counts", "a marker in a request"),
    ("__tally", "a marker in a request between brokers"),
    ("__value_schema_id", "a header"),
    ("_claim_names", "a claim of a token"),
    ("_confluent", "topics of Confluent's products"),
    ("_doc", "a path of a search engine"),
    ("_id", "a field of a search engine"),
    ("_index", "a field of a search engine"),
    ("_primary_term", "a field of a search engine"),
    ("_seq_no", "a field of a search engine"),
    ("_source", "a field of a search engine"),
    ("_ottla-connect", "keys in Redis"),
    ("__ottla.placeholder", "a header of change events"),
];

/// Calls that create a topic, a group or a transactional id.
const CREATIONS: [&str; 10] = [
    ".create_topic(",
    ".create_topic_async(",
    "CreateTopicsRequest {",
    ".create_if_missing(",
    "Transactional {",
    "ClassicMember::new(",
    "ConsumerMember::new(",
    "ShareConsumer::new(",
    "Committer::OUTSIDE",
    "OffsetCommitRequest {",
];

/// Files and folders with such calls, each with the source of its names.
pub const CREATORS: &[(&str, &str)] = &[
    ("bin/backup/src/adopt/standby/journal.rs", "`STANDBY_TOPIC`"),
    ("bin/backup/src/backup/job.rs", "the user's `--job`, after `_ottla-backup-`"),
    ("bin/backup/src/target.rs", "the copied cluster"),
    ("bin/client/", "the caller"),
    ("bin/connect/runtime/src/", "the worker's `Settings::names`, and Connect's name for the group of a sink"),
    ("bin/service/src/commands/", "the server's `Settings::internal_name`"),
    ("bin/service/src/topics.rs", "the user's request, or the server's `Settings::internal_name`"),
    ("bin/sql/runtime/src/", "the query's name, from `Settings::internal_name`"),
    ("bin/src/dev/player.rs", "the user's plan"),
    ("bin/tools/src/cli/bench/", "the user, or a default. The data is the user's"),
    ("bin/tools/src/cli/consume/subscription.rs", "the user"),
    ("bin/tools/src/cli/group.rs", "the user"),
    ("bin/tools/src/cli/produce.rs", "the user"),
    ("bin/tools/src/cli/topic.rs", "the user"),
    ("bin/tools/src/kafka/", "the user, or the default of Kafka's tool. The data is the user's"),
    ("bin/web/src/console/reset.rs", "the user"),
    ("bin/web/src/console/topics.rs", "the user"),
    ("bin/web/src/registry/topic.rs", "`SCHEMAS_TOPIC`"),
];

/// The path and the text of each source file of the product, without tests.
fn sources<'a>(tree: &'a Tree, folders: &'a [&str]) -> impl Iterator<Item = (&'a str, &'a str)> {
    let files = folders.iter().flat_map(|folder| tree.select(folder, ".rs"));
    let files = files.filter(|file| file.path.contains("/src/") && !file.path.contains("tests") && file.path != TABLE);
    files.map(|file| (file.path.as_str(), without_tests(&file.text)))
}

/// Finds literals that begin like an internal name and that no row of the table covers, and needless entries of `others`.
#[must_use]
pub fn unlisted_literals(tree: &Tree, others: &[(&str, &str)]) -> Findings {
    let rows = tree.text(TABLE).unwrap_or_default().split("pattern: \"").skip(1).filter_map(|rest| rest.split('"').next());
    let rows: Vec<&str> = rows.collect();
    let is_listed =
        |name: &str| rows.iter().any(|row| row.strip_suffix('*').map_or(*row == name, |start| name.starts_with(start)));
    let (mut findings, mut unused) = (Findings::new(), others.to_vec());
    for (path, text) in sources(tree, &["bin/", "core/", "net/"]) {
        for (at, _) in text.match_indices("\"_") {
            let name = text[at + 1..].split(|letter: char| !letter.is_ascii_alphanumeric() && !"._-".contains(letter)).next();
            let name = name.unwrap_or_default();
            unused.retain(|(other, _)| !name.starts_with(other));
            let is_word = name.trim_start_matches('_').starts_with(|letter: char| letter.is_ascii_lowercase());
            if is_word && !is_listed(name) && !others.iter().any(|(other, _)| name.starts_with(other)) {
                findings.push(format!("{path}: {name} looks like an internal name; add it to {TABLE}, or to OTHER_LITERALS"));
            }
        }
    }
    findings.extend(unused.iter().map(|(other, _)| format!("{other}: no literal needs this exception")));
    findings
}

/// Finds files that create a topic, a group or a transactional id and that `creators` lacks, and needless entries of it.
#[must_use]
pub fn unlisted_creators(tree: &Tree, creators: &[(&str, &str)]) -> Findings {
    let creates = |text: &str| CREATIONS.iter().any(|call| text.contains(call));
    let paths: Vec<&str> =
        sources(tree, &["bin/"]).filter(|(_, text)| creates(text) && creates(&code_only(text))).map(|(path, _)| path).collect();
    let unlisted = paths.iter().filter(|path| !creators.iter().any(|(start, _)| path.starts_with(start))).map(|path| {
        format!("{path}: creates a topic, group or transactional id; add Ottla's own names to {TABLE}, and the file to CREATORS")
    });
    let needless = creators.iter().filter(|(start, _)| !paths.iter().any(|path| path.starts_with(start)));
    unlisted.chain(needless.map(|(start, _)| format!("{start}: creates nothing, so it needs no entry"))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_name_and_a_new_creator_are_found() {
        let tree = Tree::planted(&[
            (TABLE, r#"pattern: "_schemas", pattern: "_sql-*""#),
            ("bin/a/src/old.rs", r#"["_schemas", "_sql-{id}", "__header", "_"]"#),
            ("bin/a/src/new.rs", r#"client.create_topic(format!("_backup-{id}"))"#),
        ]);
        let found = unlisted_literals(&tree, &[("__header", ""), ("_gone", "")]);
        assert!(matches!(&found[..], [new, gone] if new.contains("_backup-") && gone.starts_with("_gone")), "{found:?}");
        let found = unlisted_creators(&tree, &[("bin/a/src/old.rs", "")]);
        assert!(matches!(&found[..], [new, old] if new.contains("new.rs") && old.contains("old.rs")), "{found:?}");
        assert_eq!(unlisted_creators(&tree, &[("bin/a/", "")]), [""; 0]);
    }
}
