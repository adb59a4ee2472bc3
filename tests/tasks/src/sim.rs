//! `cargo sim` runs the simulator that `cargo test` builds, and builds it first if it is missing or outdated.

use std::process::{Command, ExitCode};

/// Only with a test among its targets does cargo choose the features of `cargo test`. This package's test needs no other crate.
const BUILD: [&str; 7] = ["build", "--profile", "test", "--bin", "sim", "--test", "tasks"];

/// Passes the arguments to the simulator, and its exit code back.
pub fn run(arguments: &[&str]) -> Result<ExitCode, String> {
    let this = std::env::current_exe().map_err(|why| format!("can't find the target folder: {why}"))?;
    let simulator = this.with_file_name("sim").with_extension(std::env::consts::EXE_EXTENSION);
    let mut build = crate::cargo();
    build.args(BUILD);
    // The first build takes minutes, so it shows its progress.
    if simulator.exists() {
        build.arg("-q");
    }
    if !crate::succeeds(&mut build) {
        return Ok(ExitCode::FAILURE);
    }
    let mut command = Command::new(&simulator);
    hand_over(command.args(arguments)).map_err(|why| format!("can't start {}: {why}", simulator.display()))
}

/// The simulator takes the place of this process, so it gets the signals. Without its path as its name, it prints replay commands
/// with `cargo sim`, which build a repair before they run.
#[cfg(unix)]
fn hand_over(command: &mut Command) -> std::io::Result<ExitCode> {
    use std::os::unix::process::CommandExt;
    Err(command.arg0("sim").exec())
}

#[cfg(not(unix))]
fn hand_over(command: &mut Command) -> std::io::Result<ExitCode> {
    Ok(command.status()?.code().and_then(|code| u8::try_from(code).ok()).map_or(ExitCode::FAILURE, ExitCode::from))
}
