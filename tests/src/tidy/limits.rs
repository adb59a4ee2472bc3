//! Checks that each of the broker's limits, such as a maximum size or count, is named in a test. Normal use never reaches a
//! limit, so only such a test shows that the broker behaves correctly there.

use super::rust_text::{has_word, without_tests};
use super::{Findings, Tree};

/// The files with limits.
const FILES: [&str; 8] = [
    "bin/connect/postgres/src/limits.rs",
    "bin/connect/runtime/src/limits.rs",
    "core/base/src/limits.rs",
    "net/src/limits.rs",
    "bin/connect/sinks/src/limits.rs",
    "bin/registry/src/limits.rs",
    "bin/sql/engine/src/limits.rs",
    "bin/sql/runtime/src/limits.rs",
];

/// Limits without a test, each with the reason.
pub const UNNAMED: &[(&str, &str)] = &[
    ("STREAM_PATIENCE", "another value for the wait that the test of ANSWER_PATIENCE ends"),
    ("COPY_PATIENCE", "the same"),
    ("RELATIONS_MAX", "it needs 100,000 tables, and ends the stream as each later copy does"),
];

/// Finds limits that no test names, and exceptions in `unnamed` that are no longer needed.
#[must_use]
pub fn untested(tree: &Tree, unnamed: &[(&str, &str)]) -> Findings {
    let tests: Vec<&str> = tree.select("", ".rs").filter_map(|file| test_code(&file.path, &file.text)).collect();
    let is_named = |name: &str| tests.iter().any(|text| has_word(text, name));
    let mut findings = Findings::new();
    let mut all = Vec::new();
    for file in FILES {
        let bounds = tree.text(file).unwrap_or_default().lines().filter_map(|line| line.strip_prefix("pub const "));
        all.extend(bounds.filter_map(|rest| Some((file, rest.split_once(':')?.0))));
    }
    for (file, name) in &all {
        let is_excused = unnamed.iter().any(|(known, _)| known == name);
        match (is_named(name), is_excused) {
            (false, false) => {
                findings.push(format!("{file}: {name} needs a test that names it and shows what happens at this limit"))
            }
            (true, true) => findings.push(format!("{file}: {name} has a test, so remove its exception")),
            (true, false) | (false, true) => {}
        }
    }
    let is_there = |name: &str| all.iter().any(|(_, known)| *known == name);
    findings.extend(unnamed.iter().filter(|(name, _)| !is_there(name)).map(|(name, _)| format!("there is no bound {name}")));
    findings
}

/// The test code of a file.
fn test_code<'a>(path: &str, text: &'a str) -> Option<&'a str> {
    let is_whole = path.ends_with("tests.rs") || (path.contains("/tests/") && !path.starts_with("tests/src"));
    if is_whole { Some(text) } else { text.strip_prefix(without_tests(text)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_without_a_test_and_a_needless_exception_are_found() {
        let bounds = ("core/base/src/limits.rs", "/// A.\npub const A_MAX: u64 = 1;\npub const B_MAX: u64 = 2;\n");
        let used = ("core/src/a.rs", "use A_MAX;\n#[cfg(test)]\nmod tests {\n    B_MAX; AA_MAX; A_MAXIMUM;\n}\n");
        let tree = Tree::planted(&[bounds, used]);
        assert_eq!(
            untested(&tree, &[]),
            ["core/base/src/limits.rs: A_MAX needs a test that names it and shows what happens at this limit"]
        );
        assert_eq!(untested(&tree, &[("A_MAX", "why")]), Findings::new());
        let needless = untested(&tree, &[("A_MAX", "why"), ("B_MAX", "why"), ("C_MAX", "why")]);
        assert_eq!(needless, ["core/base/src/limits.rs: B_MAX has a test, so remove its exception", "there is no bound C_MAX"]);
        let tested = ("net/src/a_tests.rs", "A_MAX");
        assert_eq!(untested(&Tree::planted(&[bounds, used, tested]), &[]), Findings::new());
    }
}
