//! `ottla schema level` and `ottla schema mode`: show or change one setting of a subject, a context or the whole registry.

use super::reach::RegistryReach;
use super::{catalog, cell, subject_name};
use crate::cli::output::{Report, Section};
use crate::cli::{Failed, Print};
use serde_json::{Value, json};

pub(super) const LEVEL_EXAMPLES: &str = "\
Examples:
  ottla schema level                       # the global level
  ottla schema level orders-value --set FULL_TRANSITIVE
  ottla schema level customer --unset";

pub(super) const MODE_EXAMPLES: &str = "\
Examples:
  ottla schema mode --set READWRITE
  ottla schema mode customer --set READONLY";

const LEVELS: [&str; 7] = ["BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE"];
const MODES: [&str; 4] = ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"];

/// The command line of `ottla schema level`.
#[derive(Debug, clap::Args)]
pub struct Level {
    /// Set this level. With BACKWARD, a new schema must read records of the latest version. With FORWARD, the latest version must
    /// read records of the new schema. FULL demands both. The TRANSITIVE levels compare with all versions.
    #[arg(long, value_name = "LEVEL", ignore_case = true, value_parser = LEVELS)]
    set: Option<String>,
    #[command(flatten)]
    scope: Scope,
}

/// The command line of `ottla schema mode`.
#[derive(Debug, clap::Args)]
pub struct Mode {
    /// Set this mode. READONLY_OVERRIDE also applies to subjects with a mode of their own. With IMPORT, clients choose the ids.
    #[arg(long, value_name = "MODE", ignore_case = true, value_parser = MODES)]
    set: Option<String>,
    #[command(flatten)]
    scope: Scope,
}

/// The arguments of both commands.
#[derive(Debug, clap::Args)]
struct Scope {
    /// The subject, or a context such as :.test:. Without it, the command is about the global setting.
    #[arg(value_parser = subject_name())]
    subject: Option<String>,
    /// Remove the setting, so that the subject follows the global one.
    #[arg(long, conflicts_with = "set")]
    unset: bool,
    #[command(flatten)]
    reach: RegistryReach,
    #[command(flatten)]
    print: Print,
}

impl Level {
    pub(super) fn run(self) -> Result<(), Failed> {
        let change = self.set.map(|level| json!({ "compatibility": level.to_ascii_uppercase() }));
        self.scope.run("config", change, "compatibilityLevel", Section::new("levels", &["subject", "level", "inherited"]))
    }
}

impl Mode {
    pub(super) fn run(self) -> Result<(), Failed> {
        let change = self.set.map(|mode| json!({ "mode": mode.to_ascii_uppercase() }));
        self.scope.run("mode", change, "mode", Section::new("modes", &["subject", "mode", "inherited"]))
    }
}

impl Scope {
    /// Makes the change, and prints the setting that applies afterwards. `field` is its name in the registry's answer.
    fn run(&self, kind: &str, change: Option<Value>, field: &str, mut section: Section) -> Result<(), Failed> {
        let (registry, subject) = (self.reach.client()?, self.subject.as_deref());
        let path = catalog::path(kind, subject);
        if let Some(change) = change {
            registry.send("PUT", &path, &[], change)?;
            // The registry takes a setting for any name, also for a misspelled one. A context ends with a colon.
            if let Some(subject) = subject.filter(|subject| !subject.ends_with(':'))
                && catalog::versions(&registry, subject, false).is_ok_and(|all| all.is_empty())
            {
                eprintln!("note: the subject {subject} has no versions yet. If the name is wrong, undo this with --unset.");
            }
        } else if self.unset && registry.find(&path, &[])?.is_some() {
            registry.send("DELETE", &path, &[], Value::Null)?;
        }
        let own = registry.find(&path, &[])?.filter(|own| !own[field].is_null());
        let is_inherited = own.is_none();
        let applying = own.map_or_else(|| catalog::applying(&registry, kind, subject), Ok)?;
        section.row(vec![subject.into(), cell(&applying[field]), is_inherited.into()]);
        let mut report = Report::default();
        report.add(section);
        self.print.report(&report)
    }
}
