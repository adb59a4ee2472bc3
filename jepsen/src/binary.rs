//! Finds or builds the `ottla` under test.

use crate::Result;
use crate::tool::Doing;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The broker without deliberate bugs: `$OTTLA`, or else the release build.
pub fn real() -> Result<PathBuf> {
    named_by("OTTLA").unwrap_or_else(|| build(&target(), &[]))
}

/// A broker that can run this deliberate bug: `$OTTLA_WITH_BUGS`, or else a build in a target folder of its own.
pub fn with_bug(bug: u32) -> Result<PathBuf> {
    let built = || build(&target().join("deliberate-bugs"), &["--features", "deliberate-bugs"]);
    let path = named_by("OTTLA_WITH_BUGS").unwrap_or_else(built)?;
    let done =
        Command::new(&path).arg("--version").env("OTTLA_DELIBERATE_BUG", bug.to_string()).output().doing("run the broker")?;
    match String::from_utf8_lossy(&done.stderr).trim() {
        warning if warning.starts_with("FOR TESTS ONLY") => println!("{warning}"),
        "" => return Err(format!("{} has no deliberate bugs. Build it with `--features deliberate-bugs`", path.display())),
        complaint => return Err(complaint.to_string()),
    }
    Ok(path)
}

fn named_by(variable: &str) -> Option<Result<PathBuf>> {
    let path = PathBuf::from(std::env::var_os(variable)?);
    Some(path.canonicalize().doing(format_args!("find {variable}={}", path.display())))
}

/// The folder of the workspace.
pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the package is in the workspace")
}

/// Cargo's target folder.
pub fn target() -> PathBuf {
    std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("target"), PathBuf::from)
}

fn build(target: &Path, options: &[&str]) -> Result<PathBuf> {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    let target = std::path::absolute(target).doing("find the target folder")?;
    cargo.args(["build", "--release", "--locked", "-p", "ottla", "--target-dir"]).arg(&target).args(options).current_dir(root());
    if !cargo.status().doing("run cargo")?.success() {
        return Err("cargo can't build the broker".to_string());
    }
    Ok(target.join("release/ottla"))
}
