//! Checks single source files: each needs a module doc, must not be too long, and must not name the machine that it was written
//! on. An ignored test needs a reason.

use super::rust_text::code_only;
use super::{Findings, Tree};

/// Maximum number of lines in a Rust file. A longer one has more than one job.
pub const LINES_MAX: usize = 600;

/// Longer files, each with the reason.
pub const LONGER_FILES: &[(&str, &str)] = &[];

/// Finds Rust files without a module doc.
#[must_use]
pub fn module_docs(tree: &Tree) -> Findings {
    tree.select("", ".rs")
        .filter(|f| !f.text.starts_with("//! ") && !f.text.starts_with("#![doc ="))
        .map(|f| format!("{}: does not start with a module doc (`//! What this is`)", f.path))
        .collect()
}

/// Finds Rust files with more than [`LINES_MAX`] lines, and exceptions in `longer` that are no longer needed.
#[must_use]
pub fn file_sizes(tree: &Tree, longer: &[(&str, &str)]) -> Findings {
    let mut findings = Findings::new();
    for file in tree.select("", ".rs") {
        let lines = file.text.lines().count();
        let excused = longer.iter().any(|(path, _)| *path == file.path);
        if lines > LINES_MAX && !excused {
            findings
                .push(format!("{}: {lines} lines, at most {LINES_MAX} (or a reason in tests/src/tidy/sources.rs)", file.path));
        }
        if lines <= LINES_MAX && excused {
            findings.push(format!("{}: {lines} lines, it needs no exception", file.path));
        }
    }
    for (path, _) in longer.iter().filter(|(path, _)| !tree.has(path)) {
        findings.push(format!("{path}: excepted from the size rule, but there is no such file"));
    }
    findings
}

/// Words that get into a tree only by accident: folders of the author's machine, hosts of package registries. They are in two
/// parts, so that this file does not contain them.
const TRACES: &[&str] = &[
    concat!("/ro", "ot/"),
    concat!("/ho", "me/"),
    concat!("/wo", "rk/"),
    concat!("/Us", "ers/"),
    concat!(".cargo/regis", "try/src"),
    concat!("index.crates", ".io"),
    concat!("static.crates", ".io"),
    concat!("pypi", ".org"),
    concat!("pythonhosted", ".org"),
    concat!("registry.npmjs", ".org"),
    concat!("deb.debian", ".org"),
    concat!("/tmp/bash", "_jobs"),
];

/// Finds such words in all text files.
#[must_use]
pub fn machine_traces(tree: &Tree) -> Findings {
    let mut findings = Findings::new();
    for file in &tree.files {
        for (number, line) in file.text.lines().enumerate() {
            for trace in TRACES.iter().filter(|trace| line.contains(**trace)) {
                findings.push(format!("{}:{}: contains {trace}", file.path, number + 1));
            }
        }
    }
    findings
}

/// Finds `cfg(madsim)` outside the simulator and the tests. Without the flag, such tests would compile to nothing and pass; only
/// there does a sentinel test notice that.
#[must_use]
pub fn gated_files(tree: &Tree) -> Findings {
    tree.select("", ".rs")
        .filter(|f| !f.path.starts_with("sim/") && !f.path.starts_with("tests/"))
        .filter(|f| code_only(&f.text).contains("cfg(madsim)"))
        .map(|f| format!("{}: asks for cfg(madsim), which only sim and tests may know", f.path))
        .collect()
}

/// Finds ignored tests without a reason.
#[must_use]
pub fn ignored_tests(tree: &Tree) -> Findings {
    tree.select("", ".rs")
        .flat_map(|f| f.text.lines().enumerate().map(move |(n, line)| (f, n, line)))
        .filter(|(_, _, line)| line.trim() == concat!("#[ign", "ore]"))
        .map(|(f, n, _)| format!("{}:{}: an ignored test without a reason", f.path, n + 1))
        .collect()
}

/// The loop that runs the broker stays short, and the binary and the simulator share it.
#[must_use]
pub fn one_node_loop(tree: &Tree) -> Findings {
    const LOOP: &str = "net/src/node.rs";
    let mut findings = Findings::new();
    let Some(text) = tree.text(LOOP) else { return vec![format!("{LOOP}: missing")] };
    let code = code_only(super::rust_text::without_tests(text));
    let lines = code.lines().filter(|line| !line.trim().is_empty()).count();
    if lines > 150 {
        findings.push(format!("{LOOP}: {lines} lines of code, at most 150"));
    }
    for world in ["bin/src/", "sim/src/"] {
        if !tree.select(world, ".rs").any(|f| super::rust_text::has_word(&code_only(&f.text), "Node")) {
            findings.push(format!("{world}: does not use net's Node"));
        }
    }
    findings
}

/// The console's handlers never name the broker's state machine or its inputs: they would pass by ACLs, quotas and the audit log.
#[must_use]
pub fn console_is_a_client(tree: &Tree) -> Findings {
    let mut findings = Findings::new();
    for file in tree.select("bin/web/src/console/", ".rs") {
        let code = code_only(&file.text);
        let of_core = code.split(';').filter(|statement| statement.contains("ottla_core::") || statement.contains("ottla_net::"));
        // `Target::Broker` is a Kafka client's word, and the handlers have an `Input` of their own.
        let paths: String = of_core.map(|statement| statement.replace("Target::Broker", "") + ";").collect();
        let named = ["Broker", "Inbox", "Input", "Node"].into_iter().filter(|name| super::rust_text::has_word(&paths, name));
        findings.extend(named.map(|name| format!("{}: names the broker's `{name}`; use `Call::client`", file.path)));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fires(rule: fn(&Tree) -> Findings, path: &str, bad: &str, good: &str) {
        assert_eq!(rule(&Tree::planted(&[(path, bad)])).len(), 1, "the planted fault is found");
        assert_eq!(rule(&Tree::planted(&[(path, good)])), Findings::new(), "the repaired file passes");
    }

    #[test]
    fn a_file_without_a_module_doc_is_found() {
        fires(module_docs, "net/src/a.rs", "use b;\n", "//! What it is.\nuse b;\n");
    }

    #[test]
    fn a_machine_path_is_found() {
        let bad = format!("see {}x/y", concat!("/ho", "me/"));
        fires(machine_traces, "README.md", &bad, "see x/y");
    }

    #[test]
    fn a_gated_file_outside_the_simulator_is_found() {
        fires(gated_files, "net/src/a.rs", "//! A.\n#![cfg(madsim)]\n", "//! Not cfg(madsim).\n");
    }

    #[test]
    fn an_ignored_test_without_a_reason_is_found() {
        let bad = concat!("//! A.\n#[ign", "ore]\nfn a() {}");
        fires(ignored_tests, "net/src/a.rs", bad, "//! A.\n#[ignore = \"needs an hour\"]\nfn a() {}");
    }

    #[test]
    fn a_handler_that_names_the_broker_is_found() {
        let good = "use super::input::Input;\nuse ottla_core::security::Operation;\nfn a() { Target::Broker(1); }";
        for bad in ["use ottla_core::{Broker, ids};", "use ottla_net::Inbox;", "fn a(_: ottla_core::input::Input) {}"] {
            fires(console_is_a_client, "bin/web/src/console/a.rs", bad, good);
        }
    }

    #[test]
    fn a_long_file_and_a_needless_exception_are_found() {
        let long = "//! Long.\n".repeat(LINES_MAX + 1);
        let tree = Tree::planted(&[("core/src/long.rs", &long), ("core/src/short.rs", "//! Short.\n")]);
        assert_eq!(file_sizes(&tree, &[]).len(), 1);
        assert_eq!(file_sizes(&tree, &[("core/src/long.rs", "a table")]), Findings::new());
        assert_eq!(file_sizes(&tree, &[("core/src/long.rs", "a table"), ("core/src/short.rs", "none")]).len(), 1);
        assert_eq!(file_sizes(&tree, &[("core/src/long.rs", "a table"), ("core/src/gone.rs", "none")]).len(), 1);
    }

    #[test]
    fn a_loop_that_grows_or_is_not_shared_is_found() {
        let small = "//! The loop.\nstruct Node;\n";
        let long = "let a = 1;\n".repeat(151);
        let tree = |node: &str, sim: &str| {
            one_node_loop(&Tree::planted(&[("net/src/node.rs", node), ("bin/src/a.rs", "Node::new()"), ("sim/src/a.rs", sim)]))
        };
        assert_eq!(tree(small, "Node::new()"), Findings::new());
        assert_eq!(tree(&long, "Node::new()").len(), 1);
        assert_eq!(tree(small, "// Node\n").len(), 1);
    }
}
