//! Writes a minimized failing simulation to files, and tells a person how to go on. The command `sim shrink` and failing tests of
//! the simulator both use this module.

use super::{Shrunk, shrink};
use crate::campaign::{Campaign, Summary};
use crate::files::{self, shown};
use crate::report::{FailureKind, Report};
use crate::{World, draw_plan};
use ottla_plan::Plan;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A red test shrinks its first failure for so long.
const RED_TEST_LIMIT: Duration = Duration::from_secs(30);
/// A longer plan is only in its file.
const SHOWN_LINES_MAX: usize = 100;

/// The file for the smallest plan of a seed or plan with this name.
#[must_use]
pub fn save_path(name: &str) -> PathBuf {
    files::root().join("target/sim").join(format!("{}.small.plan", name.trim_end_matches(".small")))
}

/// Ends a test of many seeds. `program` is as for [`explain`].
///
/// # Panics
/// A seed failed. The message has all failures, and the smallest plan of the first one.
#[track_caller]
pub fn expect_no_failure(program: &str, campaign: &Campaign, summary: &Summary) {
    let Some((first, others)) = summary.failures.split_first() else { return };
    let others: Vec<String> = others.iter().map(|report| format!("{report}\n\n")).collect();
    panic!("{}{}", others.concat(), explain(program, &first.seed.to_string(), &draw_plan(first.seed), first, campaign));
}

/// The message of a red test: the failure of `plan`, its smallest plan after up to 30 s, and the command that continues.
///
/// The commands name `program`, the simulator that was built for the test.
#[must_use]
pub fn explain(program: &str, name: &str, plan: &Plan, report: &Report, campaign: &Campaign) -> String {
    let saved = shrink(plan, campaign, RED_TEST_LIMIT).and_then(|shrunk| shrunk.save(&save_path(name), campaign));
    let saved = saved.unwrap_or_else(|why| format!("The shrinker has no result: {why}."));
    format!("{report}\n\n{saved}").replace("cargo sim ", &format!("{} ", shown(Path::new(program))))
}

impl Shrunk {
    /// Writes the plan to `path`, and its page beside it. Returns the text for a person: plan, failure, files and commands.
    ///
    /// # Errors
    /// A file can't be written.
    pub fn save(&self, path: &Path, campaign: &Campaign) -> Result<String, String> {
        let Shrunk { plan, report, before: (faults, operations), tries, .. } = self;
        let text = plan.to_string();
        files::write(path, &text)?;
        let mut lines = vec![format!(
            "The shrinker tried {tries} plans. Faults: {faults} -> {}. Client operations: {operations} -> {}.\n",
            plan.fault_count(),
            plan.operations.len()
        )];
        if text.lines().count() <= SHOWN_LINES_MAX {
            lines.push(text);
        }
        lines.push(format!("{report}\n"));
        lines.extend(self.save_stray(path)?);
        let world = World::of(campaign.is_madsim);
        let arguments = format!("{}{}", shown(path), world.option());
        lines.push(format!("plan:     {}", shown(path)));
        let (_, text) = world.page(plan, &campaign.options).map_err(|error| error.to_string())?;
        files::write(&path.with_extension("html"), &text)?;
        lines.push(format!("page:     {}", shown(&path.with_extension("html"))));
        let differs = report.failure.as_ref().is_some_and(|failure| failure.kind == FailureKind::Nondeterminism);
        lines.push(format!(
            "replay:   cargo sim replay {arguments}{}",
            if differs { "   # twice: the hashes differ" } else { "" }
        ));
        let state = if self.is_complete { "the search came to its end" } else { "the time ran out" };
        lines.push(format!("continue: cargo sim shrink {arguments}   # {state}"));
        Ok(lines.join("\n"))
    }

    /// Writes the plan that shows a real bug beside `path`, if the search met one. Returns a sentence about it.
    ///
    /// # Errors
    /// The file can't be written.
    pub fn save_stray(&self, path: &Path) -> Result<Option<String>, String> {
        let Some((plan, what)) = &self.stray else { return Ok(None) };
        let path = path.with_extension("stray.plan");
        files::write(&path, &plan.to_string())?;
        Ok(Some(format!(
            "On the way, the shrinker met a failure that is not due to the deliberate bug: {}\n{what}\n",
            shown(&path)
        )))
    }
}
