//! Checks that each module of `core` imports only from lower layers. From the lowest to the highest, the layers are: `ids time
//! random disk limits error` ← `record config` ← `log` ← `raft` ← `partition` ← `controller` ← `coordinator` ← `api` ← `broker`.
//!
//! Every `crate::…` path outside comments, literals and unit tests counts as an import, also inside a grouped `use`. Modules of
//! the same layer may import each other. Every module of `core` must be in a layer, so add a new one to a layer in this file.
//!
//! In the package `bin/`, too, a module must not import from a higher layer. There the rule covers only the modules of the web
//! console and the command line, which [`BINARY_LAYERS`] lists.

use super::rust_text::{code_only, without_tests};
use super::tree::CORE;
use super::{Findings, Tree};

/// The layers from the bottom up. `output` speaks of disks, peers and what is worked on beside the core; `input` carries
/// requests, so it lies above `api`.
pub const LAYERS: &[&[&str]] = &[
    &["protocol", "ids", "time", "random", "disk", "limits", "error", "mutant", "golden", "tracked", "sorted"],
    &["asker", "levels", "log_map", "members", "moves", "request_values", "sequence", "shard_place", "share_progress", "voters"],
    &["record", "config"],
    &["security", "log"],
    &["remote"],
    &["output"],
    &["raft"],
    &["share"],
    &["partition"],
    &["controller"],
    &["coordinator"],
    &["api"],
    &["input"],
    &["broker", "invariants"],
];

/// Names that `lib.rs` re-exports at the root, and their modules.
const ROOT_NAMES: &[(&str, &str)] =
    &[("Broker", "broker"), ("BrokerConfig", "broker"), ("Deadline", "broker"), ("Recovery", "broker"), ("RecoveryStep", "raft")];

/// Every import of core that goes up.
#[must_use]
pub fn upward_imports(tree: &Tree) -> Findings {
    let mut findings = Findings::new();
    for (folder, file) in CORE.iter().flat_map(|folder| tree.select(folder, ".rs").map(move |file| (folder, file))) {
        let inner = file.path.trim_start_matches(folder);
        if inner == "lib.rs" {
            continue;
        }
        let module = inner.split(['/', '.']).next().unwrap_or_default();
        let Some(own) = layer(module) else {
            findings.push(format!("{}: module `{module}` has no layer in tests/src/tidy/layers.rs", file.path));
            continue;
        };
        let whole = code_only(&file.text);
        let code = without_tests(&whole);
        if inner.ends_with("tests.rs") || inner.contains("/tests/") {
            continue;
        }
        for (at, name) in crate_paths(code) {
            let target = ROOT_NAMES.iter().find(|(root, _)| *root == name).map_or(name.as_str(), |(_, module)| module);
            let line = code[..at].matches('\n').count() + 1;
            match layer(target) {
                Some(other) if other > own => {
                    findings.push(format!("{}:{line}: `{module}` imports `{target}`, which lies above it", file.path));
                }
                Some(_) => {}
                None => findings.push(format!("{}:{line}: `crate::{name}` has no layer in tests/src/tidy/layers.rs", file.path)),
            }
        }
    }
    findings
}

/// The modules of `bin/web/src/`, from the bottom up: the HTTP server must not know its handlers. [`super::packages::DIRECTIONS`]
/// has the layers of the binary's packages.
pub const BINARY_LAYERS: &[&[&str]] = &[&["history"], &["http"], &["metrics", "registry"], &["console"], &["http_ports"]];

/// Every import between the modules of [`BINARY_LAYERS`] that goes up.
#[must_use]
pub fn upward_imports_of_binary(tree: &Tree) -> Findings {
    let layer = |module: &str| BINARY_LAYERS.iter().position(|layer| layer.contains(&module));
    let mut findings = Findings::new();
    for file in tree.select("bin/web/src/", ".rs") {
        let module = file.path.trim_start_matches("bin/web/src/").split(['/', '.']).next().unwrap_or_default();
        let Some(own) = layer(module) else { continue };
        let above = crate_paths(without_tests(&code_only(&file.text))).into_iter().filter(|(_, name)| layer(name) > Some(own));
        findings.extend(above.map(|(_, name)| format!("{}: `{module}` imports `{name}`, which lies above it", file.path)));
    }
    findings
}

fn layer(module: &str) -> Option<usize> {
    LAYERS.iter().position(|layer| layer.contains(&module))
}

/// First names behind `crate::`, with their places; a group gives one per item.
fn crate_paths(code: &str) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    for (at, _) in code.match_indices("crate::") {
        if code[..at].chars().next_back().is_some_and(|c| c.is_alphanumeric() || c == '_' || c == '$') {
            continue;
        }
        let rest = &code[at + "crate::".len()..];
        if let Some(group) = rest.strip_prefix('{') {
            let (mut depth, mut item_starts) = (1_usize, true);
            for (n, c) in group.char_indices() {
                match c {
                    '{' => depth += 1,
                    '}' => depth -= 1,
                    ',' if depth == 1 => item_starts = true,
                    _ if c.is_whitespace() => {}
                    _ => {
                        if item_starts && depth == 1 {
                            found.push((at, name_at(&group[n..])));
                        }
                        item_starts = false;
                    }
                }
                if depth == 0 {
                    break;
                }
            }
        } else {
            found.push((at, name_at(rest)));
        }
    }
    found.retain(|(_, name)| !name.is_empty());
    found
}

fn name_at(text: &str) -> String {
    text.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(path: &str, text: &str, expected: usize) {
        assert_eq!(upward_imports(&Tree::planted(&[(path, text)])).len(), expected, "{path}: {text}");
    }

    #[test]
    fn an_upward_import_is_found_however_it_is_written() {
        check("core/replica/src/log/mod.rs", "use crate::raft::RaftGroup;", 1);
        check("core/src/log/a.rs", "use crate::{ids::Offset, raft::{A, B}, broker};", 2);
        check("core/src/log/a.rs", "fn a() { crate::broker::b(); }", 1);
        check("core/src/record/mod.rs", "use crate::Broker;", 1);
        check("core/src/output.rs", "use crate::input::Input;", 1);
    }

    #[test]
    fn downward_imports_comments_and_tests_pass() {
        check("core/src/raft/log.rs", "use crate::log::ReplicaLog;\nuse crate::ids::{Index, Term};", 0);
        check("core/src/log/mod.rs", "/// See [`crate::raft::RaftGroup`].\nfn a() {}", 0);
        check("core/src/log/mod.rs", "fn a() {}\n#[cfg(test)]\nmod tests {\n use crate::broker::Broker;\n}", 0);
        check("core/src/config/mod.rs", "use crate::record::A;", 0);
    }

    #[test]
    fn a_server_that_imports_its_handlers_is_found() {
        let found = |text| upward_imports_of_binary(&Tree::planted(&[("bin/web/src/http/a.rs", text)])).len();
        assert_eq!(found("use crate::console::ROUTES;"), 1);
        assert_eq!(found("use crate::{client::Client, datetime, http::Call};"), 0);
    }

    #[test]
    fn a_module_without_a_layer_is_found() {
        check("core/src/helpers.rs", "", 1);
        check("core/src/log/mod.rs", "use crate::helpers::a;", 1);
    }
}
