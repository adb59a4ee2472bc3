//! `cargo quick` runs the tests of the packages that were edited, with the profile `edit`.
//!
//! It does not test the packages that use them. It never reports success without having tested a package.

use crate::{cargo, root, succeeds};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

const HELP: &str = "\
Runs the tests of the packages that you have edited since the last commit. It compiles only what has changed.

Usage: cargo quick [--dry-run] [PATH]... [-- FILTER...]

  PATH       tests the package of this file or folder instead
  FILTER     runs only the tests with this text in their names; options of the test program work here too
  --dry-run  prints the commands, and runs nothing

Examples:
  cargo quick
  cargo quick core/coordinator -- transaction";

/// The other tests of these packages simulate thousands of seeds, which takes hours without optimisation.
const SIMULATIONS: [(&str, &str); 2] = [("sim", "simulations"), ("bin/sql/runtime", "simulation")];

/// Tests the packages that the arguments name, or those that git reports as edited.
pub fn run(arguments: &[&str]) -> Result<ExitCode, String> {
    let (own, filters) = arguments.split_at(arguments.iter().position(|word| *word == "--").unwrap_or(arguments.len()));
    let (options, named): (Vec<&str>, Vec<&str>) = own.iter().partition(|word| word.starts_with('-'));
    match options.iter().find(|option| **option != "--dry-run") {
        Some(&("-h" | "--help")) => {
            println!("{HELP}");
            return Ok(ExitCode::SUCCESS);
        }
        Some(other) => return Err(format!("unknown option {other}\n\n{HELP}")),
        None => {}
    }
    let workspace = manifest("")?;
    let folders: BTreeSet<&str> = if named.is_empty() {
        edited_members(&workspace)?
    } else {
        named.iter().map(|path| named_members(&workspace, path)).collect::<Result<Vec<_>, _>>()?.into_iter().flatten().collect()
    };
    if folders.is_empty() {
        return Err("No package has changed since the last commit. Name one, as in `cargo quick core/coordinator`.".into());
    }
    let (mut failed, mut has_tested) = (Vec::new(), false);
    for folder in folders {
        let words = [test_command(folder)?, filters.iter().map(|word| (*word).to_string()).collect()].concat();
        println!("cargo {}", words.join(" "));
        if options.is_empty() && !succeeds(cargo().args(&words)) {
            failed.push(folder);
        }
        has_tested = has_tested || filters.is_empty() || !options.is_empty() || !failed.is_empty() || selects_a_test(&words);
        if let Some((_, target)) = SIMULATIONS.iter().find(|(other, _)| *other == folder) {
            println!("These are only the unit tests of {folder}. `cargo test --test {target}` runs its simulations.");
        }
    }
    if !has_tested {
        return Err(format!("No test of these packages matches {}.", filters[1..].join(" ")));
    }
    if failed.is_empty() {
        return Ok(ExitCode::SUCCESS);
    }
    println!("failed: {}", failed.join(", "));
    Ok(ExitCode::FAILURE)
}

/// Cargo reports success for a filter that matches no test.
fn selects_a_test(words: &[String]) -> bool {
    let listed = cargo().args(words).arg("--list").output();
    listed.is_ok_and(|output| String::from_utf8_lossy(&output.stdout).lines().any(|line| line.ends_with(": test")))
}

/// Cargo's arguments for the tests of the package in this folder.
fn test_command(folder: &str) -> Result<Vec<String>, String> {
    let text = manifest(folder)?;
    let name = quoted(&text, "name = ", '\n').next().ok_or_else(|| format!("{folder}/Cargo.toml has no name"))?;
    let mut words = vec!["test", "--profile", "edit", "-p", name];
    if text.contains("\nmutants = ") {
        words.extend(["--features", "mutants"]);
    }
    if SIMULATIONS.iter().any(|(other, _)| *other == folder) {
        words.push("--lib");
        words.extend(text.contains("\n[[bin]]").then_some("--bins"));
    } else if folder == "core/protocol" {
        // Its tests are in another package.
        words.splice(4.., ["ottla-tests", "--test", "codec"]);
    }
    Ok(words.into_iter().map(str::to_string).collect())
}

/// The folders of the packages with edited files. Names the other edited files.
fn edited_members(workspace: &str) -> Result<BTreeSet<&str>, String> {
    let mut folders = BTreeSet::new();
    for path in edited()? {
        // The tests of a document are rarely in the package that has its folder.
        match member_of(workspace, &path).filter(|_| path.extension().is_none_or(|extension| extension != "md")) {
            Some(folder) => folders.extend([folder]),
            None => println!("Not tested: {}. `cargo test` covers it.", path.display()),
        }
    }
    Ok(folders)
}

/// The files that differ from the last commit, new ones too.
fn edited() -> Result<Vec<PathBuf>, String> {
    let mut git = Command::new("git");
    git.args(["status", "--porcelain", "-z", "--no-renames", "--untracked-files=all"]).current_dir(root());
    let output = git.output().ok().filter(|output| output.status.success());
    let output = output.ok_or("Git can't list your edits. Name a package, as in `cargo quick core/coordinator`.")?;
    Ok(String::from_utf8_lossy(&output.stdout).split('\0').filter_map(|entry| entry.get(3..)).map(PathBuf::from).collect())
}

/// The package of a path. A folder of packages, such as `bin/sql`, means all of them.
fn named_members<'a>(workspace: &'a str, path: &str) -> Result<Vec<&'a str>, String> {
    let real = |path: &Path| path.canonicalize().map_err(|why| format!("{}: {why}", path.display()));
    let advice = "Name a package by its folder, and tests after `--`, as in `cargo quick core/coordinator -- transaction`.";
    let whole = real(Path::new(path)).map_err(|why| format!("{why}\n{advice}"))?;
    let foreign = || format!("{path} belongs to no package of Ottla's workspace");
    let inner = whole.strip_prefix(real(root())?).map_err(|_| foreign())?;
    let inside: Vec<&str> = members(workspace).filter(|folder| Path::new(folder).starts_with(inner)).collect();
    if inside.is_empty() || inside.iter().any(|folder| Path::new(folder) == inner) {
        return member_of(workspace, inner).map(|folder| vec![folder]).ok_or_else(foreign);
    }
    Ok(inside)
}

/// The folder of the innermost package that has this path, if that package is in the workspace.
fn member_of<'a>(workspace: &'a str, path: &Path) -> Option<&'a str> {
    let package = path.ancestors().find(|folder| root().join(folder).join("Cargo.toml").exists())?;
    members(workspace).find(|folder| Path::new(folder) == package)
}

fn members(workspace: &str) -> impl Iterator<Item = &str> {
    quoted(workspace, "members = [", ']')
}

fn manifest(folder: &str) -> Result<String, String> {
    let path = root().join(folder).join("Cargo.toml");
    std::fs::read_to_string(&path).map_err(|why| format!("{}: {why}", path.display()))
}

/// The texts in quotes, from the first line that begins with `start` up to `end`.
fn quoted<'a>(text: &'a str, start: &str, end: char) -> impl Iterator<Item = &'a str> + use<'a> {
    let rest = text.split_once(&format!("\n{start}")).map_or("", |(_, rest)| rest);
    rest.split(end).next().unwrap_or_default().split('"').skip(1).step_by(2)
}
