//! Checks that no two files of `core/src/broker/` import each other: one of the two could not be read, or changed, without the
//! other.
//!
//! A file counts as importing the module `name` if it contains `super::name` or `crate::broker::name` outside comments, literals
//! and unit tests.

use super::rust_text::{code_only, without_tests};
use super::{Findings, Tree};
use std::collections::BTreeSet;

/// Every pair of files that import each other.
#[must_use]
pub fn circles(tree: &Tree) -> Findings {
    let mut imports: BTreeSet<(String, String)> = BTreeSet::new();
    for file in tree.select("core/src/broker/", ".rs") {
        let name = file.path.trim_start_matches("core/src/broker/").trim_end_matches(".rs").to_owned();
        let whole = code_only(&file.text);
        let code = without_tests(&whole);
        for prefix in ["super::", "crate::broker::"] {
            for (at, _) in code.match_indices(prefix) {
                let target: String = code[at + prefix.len()..].chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
                imports.insert((name.clone(), target));
            }
        }
    }
    let is_mutual = |(from, to): &&(String, String)| from < to && imports.contains(&(to.clone(), from.clone()));
    let finding = |(from, to): &(String, String)| format!("core/src/broker/: `{from}` and `{to}` import each other");
    imports.iter().filter(is_mutual).map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_files_that_import_each_other_are_found() {
        let (a, b) = ("core/src/broker/a.rs", "core/src/broker/b.rs");
        let found = |a_text: &str, b_text: &str| circles(&Tree::planted(&[(a, a_text), (b, b_text)])).len();
        assert_eq!(found("use super::b::B;", "use crate::broker::a::A;"), 1);
        assert_eq!(found("use super::b::B;", "use super::Broker;\n#[cfg(test)]\nmod tests {\n    use super::a::A;\n}\n"), 0);
        assert_eq!(found("use super::b::B;", "// super::a::A"), 0);
    }
}
