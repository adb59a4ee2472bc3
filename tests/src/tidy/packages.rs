//! Checks the dependencies between Ottla's packages, as cargo resolves them. The five crates of the core depend only on each other and
//! on `protocol`, and `net` on `core`. `sim` and `bin` depend on `net`, `core` and `registry`, which knows no broker. No package depends on `tests`. The simulator's runtime and
//! the deliberate bugs never get into the broker's binary.
//!
//! The dependencies of each package come from `cargo tree --frozen`, which resolves that package alone, as `cargo build -p` does.

use super::Findings;
use super::tree::root;
use std::process::Command;

/// One package of a resolved tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Package {
    /// Its name.
    pub name: String,
    /// Its enabled features.
    pub features: Vec<String>,
}

/// The five crates of the core.
pub const CORE: [&str; 5] = ["ottla-base", "ottla-replica", "ottla-controller", "ottla-coordinator", "ottla-core"];

/// Our packages, and the ones among them that each may depend on. It may also depend on all that those may.
pub const DIRECTIONS: &[(&str, &[&str])] = &[
    ("ottla-protocol", &[]),
    ("ottla-plan", &[]),
    ("ottla-regex", &[]),
    ("ottla-store", &[]),
    ("ottla-history", &[]),
    ("ottla-formats", &[]),
    ("ottla-registry", &["ottla-formats"]),
    ("ottla-base", &["ottla-protocol"]),
    ("ottla-replica", &["ottla-base"]),
    ("ottla-controller", &["ottla-base"]),
    ("ottla-coordinator", &["ottla-controller"]),
    ("ottla-core", &["ottla-coordinator", "ottla-replica"]),
    ("ottla-journal", &["ottla-base"]),
    ("ottla-net", &["ottla-core"]),
    ("ottla-sim", &["ottla-journal", "ottla-plan", "ottla-history", "ottla-registry", "ottla-net"]),
    ("ottla-system", &["ottla-regex", "ottla-base"]),
    ("ottla-records", &["ottla-system", "ottla-registry", "ottla-net"]),
    ("ottla-client-core", &["ottla-base"]),
    ("ottla-client", &["ottla-client-core", "ottla-system", "ottla-registry"]),
    ("ottla-shell", &["ottla-journal", "ottla-store", "ottla-system", "ottla-plan", "ottla-net"]),
    ("ottla-web", &["ottla-shell", "ottla-client", "ottla-records"]),
    ("ottla-tools", &["ottla-shell", "ottla-client", "ottla-records"]),
    ("ottla-service", &["ottla-web"]),
    ("ottla-sql-language", &["ottla-regex"]),
    ("ottla-sql-formats", &["ottla-sql-language", "ottla-formats"]),
    ("ottla-sql-engine", &["ottla-client-core", "ottla-sql-formats"]),
    ("ottla-sql-runtime", &["ottla-sql-engine"]),
    ("ottla-sql-flink", &["ottla-sql-engine", "ottla-system"]),
    ("ottla-sql-server", &["ottla-service", "ottla-sql-flink", "ottla-sql-runtime"]),
    ("ottla-sql-tester", &["ottla-sql-engine", "ottla-system"]),
    ("ottla-sql-cli", &["ottla-sql-tester", "ottla-sql-server"]),
    ("ottla-connect-data", &["ottla-regex", "ottla-formats"]),
    ("ottla-connect-runtime", &["ottla-connect-data", "ottla-client-core"]),
    ("ottla-connect-postgres", &["ottla-connect-runtime"]),
    ("ottla-connect-sinks", &["ottla-connect-postgres"]),
    ("ottla-connect-server", &["ottla-service", "ottla-connect-sinks"]),
    ("ottla-connect-cli", &["ottla-connect-server", "ottla-tools"]),
    ("ottla-backup", &["ottla-store", "ottla-tools"]),
    ("ottla", &["ottla-sql-cli", "ottla-connect-cli", "ottla-backup"]),
    ("ottla-jepsen", &["ottla-plan", "ottla-history"]),
    ("ottla-tests", &["ottla-sim"]),
    ("ottla-tasks", &[]),
    // These have dependencies only in their tests.
    ("ottla-core-tests", &[]),
    ("ottla-sim-tests", &[]),
    ("ottla-oracle", &[]),
    ("ottla-released", &[]),
];

/// Async runtimes, and the packages that may use them: the core uses none, the shell is generic, the binary has the real one, the
/// simulator its own.
pub const RUNTIMES: &[(&str, &[&str])] = &[
    (
        "tokio",
        &[
            "ottla",
            "ottla-backup",
            "ottla-tools",
            "ottla-web",
            "ottla-connect-cli",
            "ottla-connect-server",
            "ottla-service",
            "ottla-shell",
            "ottla-store",
            "ottla-client",
            "ottla-records",
            "ottla-system",
            "ottla-sql-flink",
            "ottla-sql-server",
            "ottla-sql-cli",
            "ottla-sql-tester",
        ],
    ),
    ("madsim", &["ottla-sim", "ottla-tests"]),
    ("clap", &["ottla", "ottla-backup", "ottla-tools", "ottla-connect-cli", "ottla-sql-cli", "ottla-sql-tester", "ottla-jepsen"]),
];

/// All packages in the build of `package`, itself included. `edges` as in `cargo tree --edges`.
///
/// # Panics
/// When cargo can't resolve the workspace.
#[must_use]
pub fn resolved(package: &str, edges: &str) -> Vec<Package> {
    let cargo = std::env::var("CARGO").unwrap_or_else(|_| "cargo".to_string());
    let out = Command::new(cargo)
        .args(["tree", "--frozen", "--package", package, "--edges", edges, "--prefix", "none", "--format", "{p}|{f}"])
        .current_dir(root())
        .output()
        .expect("cargo runs, this test was built by it");
    assert!(out.status.success(), "cargo tree -p {package}: {}", String::from_utf8_lossy(&out.stderr));
    parse(&String::from_utf8_lossy(&out.stdout))
}

fn parse(tree: &str) -> Vec<Package> {
    let mut packages: Vec<Package> = Vec::new();
    for line in tree.lines().filter(|line| !line.trim().is_empty()) {
        let (package, features) = line.split_once('|').unwrap_or((line, ""));
        let name = package.split_whitespace().next().unwrap_or_default().to_string();
        let features = features.trim_end_matches(" (*)").split(',').filter(|f| !f.is_empty()).map(str::to_string).collect();
        let package = Package { name, features };
        if !packages.contains(&package) {
            packages.push(package);
        }
    }
    packages
}

/// Finds packages in the build of `package` that it must not depend on.
#[must_use]
pub fn wrong_directions(package: &str, resolved: &[Package]) -> Findings {
    let mut findings = Findings::new();
    let Some((_, allowed)) = DIRECTIONS.iter().find(|(name, _)| *name == package) else {
        return vec![format!("{package}: add it to tests/src/tidy/packages.rs")];
    };
    for other in resolved.iter().filter(|other| other.name != package) {
        let ours = DIRECTIONS.iter().any(|(name, _)| *name == other.name);
        if ours && !reaches(allowed, &other.name) {
            findings.push(format!("{package} depends on {}", other.name));
        }
        let runtime = RUNTIMES.iter().find(|(name, _)| other.name == *name || other.name.starts_with(&format!("{name}-")));
        if runtime.is_some_and(|(_, users)| !users.contains(&package)) && !is_inside_madsim(package, &other.name) {
            findings.push(format!("{package} is built with {}", other.name));
        }
    }
    findings
}

fn reaches(allowed: &[&str], package: &str) -> bool {
    allowed.contains(&package) || DIRECTIONS.iter().any(|(name, lower)| allowed.contains(name) && reaches(lower, package))
}

/// madsim has crates with tokio's names. They are its own replacements, or plain utilities.
fn is_inside_madsim(package: &str, other: &str) -> bool {
    matches!(package, "ottla-sim" | "ottla-tests") && other.starts_with("tokio")
}

/// Whether this build contains the deliberate bugs.
#[must_use]
pub fn has_mutants(resolved: &[Package]) -> bool {
    resolved.iter().any(|package| CORE.contains(&package.name.as_str()) && package.features.iter().any(|f| f == "mutants"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn planted(names: &[&str]) -> Vec<Package> {
        names.iter().map(|name| Package { name: (*name).to_string(), features: Vec::new() }).collect()
    }

    #[test]
    fn a_wrong_direction_is_found() {
        assert_eq!(wrong_directions("ottla-core", &planted(&["ottla-core", "ottla-net"])), ["ottla-core depends on ottla-net"]);
        assert_eq!(wrong_directions("ottla", &planted(&["ottla-tests"])).len(), 1);
        assert_eq!(wrong_directions("ottla-net", &planted(&["ottla-core", "bytes"])), Findings::new());
        assert_eq!(
            wrong_directions("ottla-shell", &planted(&["ottla-protocol", "ottla-web"])),
            ["ottla-shell depends on ottla-web"]
        );
        assert_eq!(wrong_directions("newcomer", &[]).len(), 1);
    }

    #[test]
    fn a_forbidden_runtime_is_found() {
        assert_eq!(wrong_directions("ottla", &planted(&["tokio", "madsim"])), ["ottla is built with madsim"]);
        assert_eq!(wrong_directions("ottla", &planted(&["madsim-tokio"])).len(), 1);
        assert_eq!(wrong_directions("ottla-net", &planted(&["tokio"])).len(), 1);
        assert_eq!(wrong_directions("ottla-sim", &planted(&["madsim", "tokio"])), Findings::new());
    }

    #[test]
    fn the_mutants_feature_is_found() {
        let tree = parse("ottla v0.1.0 (dir)|\nottla-core v0.1.0 (dir)|mutants\nbytes v1.0.0|default,std (*)\n");
        assert!(has_mutants(&tree));
        assert!(!has_mutants(&parse("ottla-core v0.1.0 (dir)|")));
        assert_eq!(tree[2], Package { name: "bytes".into(), features: vec!["default".into(), "std".into()] });
    }
}
