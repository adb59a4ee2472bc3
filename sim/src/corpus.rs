//! Reads the simulator's regression tests, the *corpus* `sim/plans/*.plan`. Each file is the smallest plan (list of faults and
//! client operations) that exposes one bug. Its `bug` line names the deliberate bug that must make it fail.
//!
//! `cargo sim mutants --write` generates the regression tests `sim/plans/bug-NNN.plan`, each for one deliberate bug. People write
//! the other files in that folder by hand, and no command replaces them.

use crate::campaign::{Campaign, needs_two_runs};
use crate::files::{self, shown};
use crate::report::Report;
use crate::{Options, check_plan};
use ottla_core::mutant::Mutant;
use ottla_plan::Plan;
use std::path::PathBuf;

/// A change of the broker shifts the timing of every run. A plan then gets up to so many other dice to kill its bug.
pub const OTHER_DICE: u64 = 2_000;

/// One plan of the corpus.
#[derive(Clone, Debug)]
pub struct Entry {
    /// Its file.
    pub path: PathBuf,
    /// The plan.
    pub plan: Plan,
}

/// The file of the smallest plan that the simulator found for a deliberate bug.
#[must_use]
pub fn path_of(mutant: Mutant) -> PathBuf {
    folder().join(format!("bug-{:03}.plan", mutant.number()))
}

fn folder() -> PathBuf {
    files::root().join("sim/plans")
}

/// All plans, by the names of their files.
///
/// # Errors
/// A file can't be read, or the simulator refuses its plan.
pub fn read() -> Result<Vec<Entry>, String> {
    let folder = folder();
    let paths = std::fs::read_dir(&folder).and_then(|files| files.map(|file| Ok(file?.path())).collect());
    let mut paths: Vec<PathBuf> = paths.map_err(|error| format!("the corpus {} can't be read: {error}", shown(&folder)))?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "plan"));
    paths.sort();
    paths.into_iter().map(Entry::read).collect()
}

/// The campaign of one seed, on one thread, that can kill a deliberate bug.
#[must_use]
pub fn hunting(mutant: Mutant) -> Campaign {
    Campaign {
        base: 0,
        seeds: 1,
        workers: 1,
        is_checked_twice: needs_two_runs(mutant),
        options: Options { mutant, ..Options::default() },
        failures_max: 1,
        is_madsim: false,
    }
}

impl Entry {
    /// Reads one plan.
    ///
    /// # Errors
    /// As for [`read`].
    pub fn read(path: PathBuf) -> Result<Entry, String> {
        let text = std::fs::read_to_string(&path).map_err(|error| format!("{} can't be read: {error}", shown(&path)))?;
        let plan = Plan::parse(&text).and_then(|plan| check_plan(&plan).map(|()| plan));
        Ok(Entry { plan: plan.map_err(|error| format!("{}: {error}", shown(&path)))?, path })
    }

    /// The run without any deliberate bug. It must pass.
    #[must_use]
    pub fn replay(&self) -> Report {
        hunting(Mutant::None).judge(&self.plan)
    }

    /// The first run that fails only with the deliberate bug: with the plan's own dice, or with one of so many others.
    #[must_use]
    pub fn kill(&self, mutant: Mutant, other_dice: u64) -> Option<Report> {
        [self.plan.seed].into_iter().chain(0..other_dice).find_map(|seed| {
            let plan = Plan { seed, ..self.plan.clone() };
            let report = hunting(mutant).judge(&plan);
            (report.failure.is_some() && hunting(Mutant::None).judge(&plan).failure.is_none()).then_some(report)
        })
    }
}
