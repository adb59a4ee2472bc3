//! Checks which tests `cargo quick` chooses, and what it refuses.

use std::process::Command;

/// The exit code and all output of a dry run in this package's folder.
fn quick(arguments: &[&str]) -> (Option<i32>, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_tasks")).args(["quick", "--dry-run"]).args(arguments).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn a_path_selects_its_innermost_package_once() {
    let (code, text) = quick(&["../../core/journal/src/lib.rs", "../../core/journal", "--", "torn"]);
    assert_eq!((code, text.as_str()), (Some(0), "cargo test --profile edit -p ottla-journal -- torn\n"));
}

#[test]
fn a_package_with_deliberate_bugs_is_tested_with_them() {
    assert_eq!(quick(&["../../core/src/broker.rs"]).1, "cargo test --profile edit -p ottla-core --features mutants\n");
}

#[test]
fn a_folder_of_packages_selects_all_of_them() {
    let (_, text) = quick(&["../../bin/sql"]);
    assert!(
        text.contains("-p ottla-sql-cli\n") && text.contains("-p ottla-sql-tester\n") && !text.contains("-p ottla\n"),
        "{text}"
    );
}

#[test]
fn the_protocol_is_tested_where_its_tests_are() {
    assert_eq!(quick(&["../../core/protocol"]).1, "cargo test --profile edit -p ottla-tests --test codec\n");
}

#[test]
fn simulations_are_left_out_and_named() {
    let (_, text) = quick(&["../../sim/src"]);
    assert!(text.contains("-p ottla-sim --lib --bins\n") && text.contains("`cargo test --test simulations`"), "{text}");
}

#[test]
fn a_path_without_a_package_is_no_success() {
    for (path, cause) in [
        ("../../README.md", "belongs to no package"),
        ("../fuzz", "belongs to no package"),
        ("torn", "tests after `--`"),
        ("--all", "unknown option"),
    ] {
        let (code, text) = quick(&[path]);
        assert!(code == Some(2) && text.contains(cause), "{path}: {text}");
    }
}
