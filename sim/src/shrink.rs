//! Minimizes a plan (the description of a simulation) that fails. The result has fewer faults, operations, brokers and
//! partitions, and simpler numbers, and still fails the same check.
//!
//! To minimize a failing test, the search tries a list of edits (`shrink/edits.rs`, `shrink/values.rs`). It keeps the first edit
//! after which the test still fails, and goes on from there. Most bugs depend on timing, and any edit shifts the timing. A
//! failure can therefore vanish although the removed line had nothing to do with it. When no listed edit helps, the search
//! removes random lines, often with another random seed (`shrink/gamble.rs`). That favours tests that fail with many seeds, so
//! the failure gets more robust.
//!
//! The search for a smaller failing test always terminates, because every edit makes the test simpler. Without a time limit, the
//! result does not depend on the number of threads. The search never tries faults that brokers need not survive. If the failure
//! comes from a bug that was put into the brokers on purpose, the smaller test must also pass without that bug.
//!
//! Source: delta debugging (Zeller and Hildebrandt), and DEMi (Scott et al.), which also searches schedules for each smaller input.

mod edits;
mod gamble;
mod judge;
mod saving;
mod values;

pub use saving::{expect_no_failure, explain, save_path};

use self::edits::Edit;
use self::judge::{Judge, Verdict};
use crate::campaign::Campaign;
use crate::report::Report;
use crate::workers;
use ottla_plan::Plan;
use std::time::{Duration, Instant};

/// A person can read a plan with so many faults,
pub const FAULTS_GOAL: usize = 8;
/// and so many client operations. The search is much more patient with a larger one.
pub const OPERATIONS_GOAL: usize = 20;
/// The search ends after so many lost gambles in a row, if the plan is larger than the goal.
const PATIENCE_LARGE: usize = 20_000;
/// The same for a plan within the goal, for each of its faults and operations.
const PATIENCE_SMALL: usize = 30;

/// The result of a search.
#[derive(Clone, Debug)]
pub struct Shrunk {
    /// The smallest plan. It has its `bug` and `breaks` lines.
    pub plan: Plan,
    /// Its run.
    pub report: Report,
    /// Number of faults and of operations before the search.
    pub before: (usize, usize),
    /// Number of plans that the search tried.
    pub tries: usize,
    /// Whether the search came to its end before its time limit.
    pub is_complete: bool,
    /// The last plan on the way that fails even without the deliberate bug, and how. It shows a real bug.
    pub stray: Option<(Plan, String)>,
}

/// Whether a person can read a plan with so many faults and operations.
#[must_use]
pub fn is_small(faults: usize, operations: usize) -> bool {
    faults <= FAULTS_GOAL && operations <= OPERATIONS_GOAL
}

struct Search {
    judge: Judge,
    workers: usize,
    best: Shrunk,
    /// Number of gambles so far. It is the key of the next one.
    gambles: usize,
    deadline: Option<Instant>,
}

/// Shrinks a plan. It runs as in `campaign`: with its deliberate bug, its host and its workers.
///
/// # Errors
/// The simulator refuses the plan, or the plan does not fail.
pub fn shrink(plan: &Plan, campaign: &Campaign, limit: Duration) -> Result<Shrunk, String> {
    let start = Instant::now();
    let (judge, report) = Judge::new(plan, campaign)?;
    let before = (plan.fault_count(), plan.operations.len());
    let best = Shrunk { plan: judge.labelled(plan), report, before, tries: 0, is_complete: true, stray: None };
    // The last sixth of the time belongs to the numbers.
    let mut search = Search { judge, workers: campaign.workers, best, gambles: 0, deadline: start.checked_add(limit / 6 * 5) };
    search.trim();
    search.remove_lines();
    while search.gamble() {
        search.pass(&edits::parts);
        search.pass(&edits::gaps);
    }
    search.deadline = start.checked_add(limit);
    loop {
        search.remove_lines();
        if !search.pass(&values::all) {
            return Ok(search.best);
        }
    }
}

impl Search {
    /// Removes lines until no edit helps.
    fn remove_lines(&mut self) {
        loop {
            let lines = self.lines();
            self.pass(&edits::parts);
            for pieces in [2, 4, 8, 16, usize::MAX] {
                self.pass(&|plan| edits::faults(plan, pieces));
                self.pass(&|plan| edits::operations(plan, pieces));
            }
            self.pass(&edits::gaps);
            self.pass(&edits::settings);
            if self.lines() == lines {
                return;
            }
        }
    }

    fn lines(&self) -> usize {
        let plan = &self.best.plan;
        plan.faults.len() + plan.operations.len() + plan.topics.len() + plan.settings.len() + plan.configs.len()
    }

    /// Tries each edit of a list. After a success, it makes the list again and goes on at the same place. Returns whether an
    /// edit succeeded.
    fn pass(&mut self, list: &dyn Fn(&Plan) -> Vec<Edit>) -> bool {
        let (mut place, mut has_succeeded) = (0, false);
        loop {
            let edits = list(&self.best.plan);
            let rest = edits.get(place..).unwrap_or_default();
            let Some(n) = self.take_first(rest.len(), &|plan, n| edits::apply(&rest[n], plan)) else { return has_succeeded };
            (place, has_succeeded) = (place + n, true);
            self.trim();
        }
    }

    /// Gambles until one gamble wins. Returns false if the patience or the time ran out.
    fn gamble(&mut self) -> bool {
        let (first, plan) = (self.gambles, &self.best.plan);
        let (faults, operations) = (plan.fault_count(), plan.operations.len());
        let patience = if is_small(faults, operations) { PATIENCE_SMALL * (faults + operations) } else { PATIENCE_LARGE };
        let Some(n) = self.take_first(patience, &|plan, n| gamble::edited(plan, first + n)) else { return false };
        self.gambles += n + 1;
        self.trim();
        true
    }

    /// Removes the lines after the failure.
    fn trim(&mut self) {
        let edit = edits::trim(self.best.report.failure.as_ref().map_or(u64::MAX, |failure| failure.at));
        self.take_first(1, &|plan, _| edits::apply(&edit, plan));
    }

    /// Tries the candidates `0..count` on all workers, and keeps the first one that fails in the same way. Returns its number.
    fn take_first(&mut self, count: usize, candidate: &(dyn Fn(&Plan, usize) -> Option<Plan> + Sync)) -> Option<usize> {
        let Search { judge, best, deadline, .. } = &*self;
        let job = |n| {
            if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                return Verdict::TooLate;
            }
            candidate(&best.plan, n).map_or(Verdict::Skipped, |plan| judge.judge(plan, &best.plan, &best.report))
        };
        let verdicts = workers::until(count, self.workers, &job, &|it| matches!(it, Verdict::Same(_) | Verdict::TooLate));
        for (n, verdict) in verdicts.into_iter().enumerate() {
            self.best.tries += usize::from(!matches!(verdict, Verdict::Skipped | Verdict::TooLate));
            match verdict {
                Verdict::Same(found) => {
                    (self.best.plan, self.best.report) = *found;
                    return Some(n);
                }
                Verdict::Stray(stray) => self.best.stray = Some(*stray),
                Verdict::TooLate => self.best.is_complete = false,
                Verdict::Other | Verdict::Skipped => {}
            }
        }
        None
    }
}
