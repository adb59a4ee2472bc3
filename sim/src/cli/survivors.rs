//! `sim mutants --madsim` and `sim corpus --madsim`: find the deliberate bugs that survive under madsim.
//!
//! The plans in `sim/plans` have dice for the event heap, and madsim has another timing. So each plan gets many dice, and no file
//! keeps those that kill: they would not outlast the next change of the broker.

use ottla_core::mutant::Mutant;
use ottla_plan::Plan;
use ottla_sim::campaign::Campaign;
use ottla_sim::corpus::{self, Entry, hunting};
use ottla_sim::files::{self, say, shown};
use ottla_sim::{Report, check_plan, draw_plan, workers};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::ops::Range;

/// Each plan of a bug gets so many dice, unless `--dice` says otherwise.
pub const DICE: u64 = 300;
/// The goal: so many percent of the bugs die.
const DEAD_PERCENT_MIN: usize = 90;

/// The file in which `--write` saves the result.
const LIST: &str = "target/sim/madsim-survivors.md";

/// A search for some bugs.
pub struct Search {
    /// The bugs.
    pub bugs: Vec<Mutant>,
    /// Number of dice for each plan of a bug.
    pub dice: u64,
    /// The seeds for a bug that survives its plans.
    pub seeds: Range<u64>,
    /// Number of threads.
    pub workers: usize,
    /// Whether to save the list of survivors.
    pub writes: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Dead,
    Survived,
    /// A run failed without the bug, too.
    Stray,
}

fn judge(bug: Mutant, plan: &Plan) -> Report {
    Campaign { is_madsim: true, ..hunting(bug) }.judge(plan)
}

/// A plan with other dice. A smallest plan has no time to spare, so most variants also delay each line by up to 1 to 512 ms.
fn varied(plan: &Plan, n: u64) -> Plan {
    let same = Plan { seed: plan.seed.wrapping_add(n), ..plan.clone() };
    if n.is_multiple_of(3) {
        return same;
    }
    let (mut later, mut dice, us_max) = (same.clone(), ChaCha8Rng::seed_from_u64(n), 1_000_u64 << (n % 10));
    let faults = later.faults.iter_mut().map(|fault| &mut fault.at);
    faults.chain(later.operations.iter_mut().map(|operation| &mut operation.at)).for_each(|at| *at += dice.gen_range(0..us_max));
    later.heal_at += us_max;
    later.sort();
    if check_plan(&later).is_ok() { later } else { same }
}

/// Runs each plan of the corpus without its bug. Returns whether all pass.
pub fn replay_corpus(workers: usize) -> Result<bool, String> {
    let entries = corpus::read()?;
    let reports = workers::all(entries.len(), workers, &|n| judge(Mutant::None, &entries[n].plan));
    for (entry, report) in entries.iter().zip(&reports).filter(|(_, report)| report.failure.is_some()) {
        say(format_args!("{}: FAILED without a deliberate bug. {report}", shown(&entry.path)));
    }
    Ok(reports.iter().all(|report| report.failure.is_none()))
}

impl Search {
    /// Prints a line for each bug, and the survivors. Returns the exit code.
    pub fn run(&self) -> Result<u8, String> {
        let entries = corpus::read()?;
        let outcomes = workers::all(self.bugs.len(), self.workers, &|n| self.hunt(self.bugs[n], &entries));
        let outcomes: Vec<Outcome> = outcomes.into_iter().collect::<Result<_, _>>()?;
        let alive = self.bugs.iter().zip(&outcomes).filter(|(_, outcome)| **outcome != Outcome::Dead);
        let survivors: Vec<Mutant> = alive.map(|(bug, _)| *bug).collect();
        let text = self.text(&survivors);
        super::print(&text)?;
        if self.writes {
            files::write(&files::root().join(LIST), &text)?;
        }
        let is_enough = 100 * (self.bugs.len() - survivors.len()) >= DEAD_PERCENT_MIN * self.bugs.len();
        if !is_enough {
            say(format_args!("FAILED. At least {DEAD_PERCENT_MIN} % of the bugs must die."));
        }
        Ok(u8::from(!is_enough || outcomes.contains(&Outcome::Stray)))
    }

    fn hunt(&self, bug: Mutant, entries: &[Entry]) -> Result<Outcome, String> {
        let number = bug.number();
        let own = || entries.iter().map(|entry| &entry.plan).filter(|plan| plan.bug == Some(number.into()));
        let stored = (0..self.dice).flat_map(|n| own().map(move |plan| varied(plan, n)));
        for (runs, plan) in (1_u64..).zip(stored.chain(self.seeds.clone().map(draw_plan))) {
            let Some(failure) = judge(bug, &plan).failure else { continue };
            let control = judge(Mutant::None, &plan);
            if control.failure.is_some() {
                let path = files::root().join(format!("target/sim/bug-{number}.stray.plan"));
                files::write(&path, &Plan { bug: None, breaks: None, ..plan }.to_string())?;
                say(format_args!("FAILED without a deliberate bug: cargo sim shrink {} --madsim\n{control}", shown(&path)));
                return Ok(Outcome::Stray);
            }
            let source = if plan.bug.is_some() { "a variant of its plan with seed" } else { "seed" };
            eprintln!("bug {number}: check {} kills it in run {runs}, {source} {}", failure.check, plan.seed);
            return Ok(Outcome::Dead);
        }
        eprintln!("bug {number}: survives");
        Ok(Outcome::Survived)
    }

    fn text(&self, survivors: &[Mutant]) -> String {
        let (count, dice, seeds) = (self.bugs.len(), self.dice, self.seeds.end - self.seeds.start);
        let lines: Vec<String> = survivors.iter().map(|bug| format!("- Bug {}: {}\n", bug.number(), bug.description())).collect();
        format!(
            "Under madsim, {} of {count} deliberate bugs die within {dice} runs of their plans and {seeds} seeds.{}\n{}",
            count - survivors.len(),
            if survivors.is_empty() { "" } else { " These survive:\n" },
            lines.concat()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bug_dies_by_its_plan_and_a_survivor_fails_the_search_and_is_named() {
        let search = |dice| Search { bugs: vec![Mutant::Canary], dice, seeds: 0..0, workers: 1, writes: false };
        assert_eq!((search(20).run(), search(0).run()), (Ok(0), Ok(1)));
        let list = search(0).text(&[Mutant::Canary]);
        assert!(list.contains("0 of 1 deliberate bugs die") && list.contains(&format!("- Bug {}: ", Mutant::Canary.number())));
    }
}
