//! `sim corpus`: replays the saved plans (descriptions of test runs) in `sim/plans`. Checks that each plan still exposes its
//! deliberate bug, and that each deliberate bug has a plan.

use super::Job;
use super::survivors::{self, Search};
use super::words::Words;
use ottla_core::mutant::Mutant;
use ottla_sim::campaign::mutant_of;
use ottla_sim::corpus::{self, Entry, OTHER_DICE};
use ottla_sim::files::{self, shown};
use ottla_sim::workers;

/// `sim corpus --help`.
pub const HELP: &str = "\
Check the plans in sim/plans. Each must pass without its deliberate bug, and fail with it. Each deliberate bug must have a plan.

Usage: cargo sim corpus [OPTIONS]

  --workers N    number of threads (default: one per processor)
  --write        note in the plans' files the dice and the checks that kill their bugs now
  --madsim       run the plans under madsim, with up to 300 dice and then 200 seeds; nine in ten of the bugs must die

A change of the broker shifts the timing of every run. So a plan may kill its bug with other dice than those of its `seed` line.
That fails until `--write` has renewed the file. If a plan kills with none of 2,000 dice,
`cargo sim mutants --only NUMBER --write` finds a new plan.

Exit code: 0 if all is well, else 1.

Example:
  cargo sim corpus";

/// Under madsim, a bug that survives its plans meets so many seeds.
const MADSIM_SEEDS: u64 = 200;

/// The state of one plan.
enum State {
    Good,
    /// It kills its bug with other dice, or by another check: the seed and the check.
    Shifted(u64, String),
    Bad(String),
}

/// Takes the options of the command.
pub fn parse(words: &mut Words) -> Result<Job, String> {
    let workers = words.workers()?;
    if words.flag("--madsim") {
        let bugs = Mutant::ALL.map(|(_, bug)| bug).into();
        let search = Search { bugs, dice: survivors::DICE, seeds: 0..MADSIM_SEEDS, workers, writes: false };
        return Ok(Box::new(move || if survivors::replay_corpus(workers)? { search.run() } else { Ok(1) }));
    }
    let writes = words.flag("--write");
    Ok(Box::new(move || {
        let entries = corpus::read()?;
        let (mut shifted, mut bad) = (0, 0);
        for (entry, state) in entries.iter().zip(workers::all(entries.len(), workers, &|n| state(&entries[n]))) {
            match state {
                State::Good => {}
                State::Shifted(seed, check) => {
                    shifted += 1;
                    println!("{}: kills its bug now with `seed {seed}` and `breaks {check}`", shown(&entry.path));
                    if writes {
                        renew(entry, seed, &check)?;
                    }
                }
                State::Bad(why) => {
                    bad += 1;
                    println!("{}: FAILED. {why}", shown(&entry.path));
                }
            }
        }
        let has_plan = |number: &u32| entries.iter().any(|entry| entry.plan.bug == Some(u64::from(*number)));
        let missing: Vec<String> = Mutant::ALL.iter().map(|row| row.0).filter(|n| !has_plan(n)).map(|n| n.to_string()).collect();
        if !missing.is_empty() {
            println!("FAILED. Deliberate bugs have no plan. Run `cargo sim mutants --only {} --write`.", missing.join(","));
        }
        let stale = if writes { 0 } else { shifted };
        if stale > 0 {
            println!("FAILED. In `cargo test`, these plans no longer meet their bugs. Run `cargo sim corpus --write`.");
        }
        println!("plans={} shifted={shifted} failed={bad} bugs_without_plan={}", entries.len(), missing.len());
        Ok(u8::from(bad + stale + missing.len() > 0))
    }))
}

fn state(entry: &Entry) -> State {
    let report = entry.replay();
    if report.failure.is_some() {
        return State::Bad(format!("The plan fails without a deliberate bug. {report}"));
    }
    let Some(bug) = entry.plan.bug else { return State::Good };
    let kill = match mutant_of(bug) {
        Ok(mutant) => entry.kill(mutant, OTHER_DICE).and_then(|report| Some((report.seed, report.failure?.check))),
        Err(why) => return State::Bad(why),
    };
    match kill {
        None => State::Bad(format!("Bug {bug} survives the plan. Run `cargo sim mutants --only {bug} --write`.")),
        Some((seed, check)) if seed == entry.plan.seed && entry.plan.breaks.as_ref().is_none_or(|it| *it == check) => State::Good,
        Some((seed, check)) => State::Shifted(seed, check),
    }
}

/// Replaces two lines of the file, and keeps its comments.
fn renew(entry: &Entry, seed: u64, check: &str) -> Result<(), String> {
    let text = std::fs::read_to_string(&entry.path).map_err(|error| format!("{} can't be read: {error}", shown(&entry.path)))?;
    let mut renewed = String::new();
    for line in text.lines() {
        match line.split_whitespace().next() {
            Some("seed" | "breaks") => {}
            Some("bug") => renewed.push_str(&format!("{line}\nbreaks {check}\nseed {seed}\n")),
            Some(_) | None => renewed.extend([line, "\n"]),
        }
    }
    files::write(&entry.path, &renewed)
}
