//! The program behind the aliases of `.cargo/config.toml`: `cargo quick`, `cargo sim`, `cargo check-all` and `cargo fix-all`.
//!
//! It only calls cargo. Each choice of packages with `-p` turns on other features of the dependencies, and cargo then compiles
//! everything again. So `sim` and `checks` select targets by their names, and use the build of `cargo test`.

#![forbid(unsafe_code)]

mod checks;
mod quick;
mod sim;

use std::path::Path;
use std::process::{Command, ExitCode};

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let result = match words[..] {
        ["quick", ref rest @ ..] => quick::run(rest),
        ["sim", ref rest @ ..] => sim::run(rest),
        ["check-all"] => Ok(checks::run(checks::CHECKS)),
        ["fix-all"] | ["check-all", "--fix"] => Ok(checks::run(checks::FIXES)),
        ["check-all" | "fix-all", ..] => {
            Err("`cargo check-all` runs the quick checks, and `cargo fix-all` repairs files. Neither takes arguments.".into())
        }
        _ => Err("Use `cargo quick`, `cargo sim`, `cargo check-all` or `cargo fix-all`.".into()),
    };
    result.unwrap_or_else(|why| {
        eprintln!("{why}");
        ExitCode::from(2)
    })
}

/// The root of the workspace.
fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("the package lies in the workspace")
}

/// Cargo in the root, without the variables that `cargo run` has set for this program. The build script of `ring` watches them, and
/// would run again.
fn cargo() -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    for (name, _) in std::env::vars_os() {
        if name.to_str().is_some_and(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
            command.env_remove(name);
        }
    }
    command.current_dir(root());
    command
}

/// Runs a command, and returns whether it succeeded.
fn succeeds(command: &mut Command) -> bool {
    command
        .status()
        .inspect_err(|why| eprintln!("can't start {}: {why}", command.get_program().display()))
        .is_ok_and(|it| it.success())
}
