//! `cargo check-all` runs every quick check of the project and changes no file. `cargo fix-all` repairs formatting, lint
//! suggestions, the expected answers in the test scripts (*stories*), and generated tables. CI runs the same commands.
//!
//! This module only calls cargo, and has no rules of its own. Its exit code is 0 if all checks passed, else 1.

use crate::{cargo, succeeds};
use std::process::ExitCode;
use std::time::Instant;

/// A check: its name, the cargo arguments, and whether it can rewrite expectations.
pub struct Check {
    name: &'static str,
    cargo: &'static [&'static str],
    update: bool,
}

/// These packages have no code of their own, so clippy would read other packages a second time.
const TWINS: &str = "--exclude=ottla-*-tests";

/// `cargo check-all`.
pub const CHECKS: &[Check] = &[
    Check { name: "format", cargo: &["fmt", "--all", "--check"], update: false },
    Check {
        name: "lints",
        cargo: &["clippy", "-q", "--workspace", TWINS, "--all-targets", "--", "-D", "warnings"],
        update: false,
    },
    Check { name: "docs", cargo: &["doc", "-q", "--workspace", "--no-deps"], update: false },
    Check { name: "rules", cargo: &["test", "-q", "--test", "sentinel", "--test", "tidy"], update: false },
    Check { name: "stories", cargo: &["test", "-q", "--test", "stories"], update: false },
];

/// `cargo fix-all`.
pub const FIXES: &[Check] = &[
    Check {
        name: "lints",
        cargo: &["clippy", "-q", "--workspace", TWINS, "--all-targets", "--fix", "--allow-dirty", "--allow-staged"],
        update: false,
    },
    Check { name: "format", cargo: &["fmt", "--all"], update: false },
    Check { name: "expectations", cargo: &["test", "-q", "--test", "tidy", "--test", "stories"], update: true },
    Check { name: "plan language", cargo: &["test", "-q", "--test", "book"], update: true },
    Check { name: "reference", cargo: &["test", "-q", "--test", "process", "reference"], update: true },
];

/// Runs all of these checks, also after one has failed.
pub fn run(checks: &[Check]) -> ExitCode {
    let mut failed = Vec::new();
    for check in checks {
        let start = Instant::now();
        let ok = succeeds(cargo().args(check.cargo).envs(check.update.then_some(("UPDATE_EXPECT", "1"))));
        println!("{:<12} {:<6} {:>6.1} s", check.name, if ok { "ok" } else { "FAILED" }, start.elapsed().as_secs_f64());
        if !ok {
            failed.push(check.name);
        }
    }
    if failed.is_empty() {
        return ExitCode::SUCCESS;
    }
    println!("failed: {}", failed.join(", "));
    ExitCode::FAILURE
}
