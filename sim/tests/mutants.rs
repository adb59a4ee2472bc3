//! Measures the simulator with deliberate bugs: it must catch each of them, and the canary in the first seed.
//!
//! `sim/mutants.txt` has the seed in which `cargo sim mutants` caught each bug. The test tries that seed first, so that it is
//! short. A change of the workload makes these seeds useless: then the test searches as `cargo sim mutants` does, and
//! `cargo sim mutants > sim/mutants.txt` renews them.

use ottla_core::mutant::Mutant;
use ottla_sim::campaign::{self, Campaign, MUTANT_SEEDS, MUTANTS_NOT_CAUGHT};
use ottla_sim::{Options, Report};

/// The seed that caught the bug before. A new bug has none yet.
fn seed_of(number: u32) -> u64 {
    let rows = include_str!("../mutants.txt").lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let row = rows.into_iter().find(|row| row.first() == Some(&number.to_string().as_str()));
    row.and_then(|row| row.last()?.parse().ok()).unwrap_or(0)
}

fn first_kill(mutant: Mutant, base: u64, seeds: u64) -> Option<Report> {
    let campaign = Campaign {
        base,
        seeds,
        workers: if seeds == 1 { 1 } else { 2 },
        is_checked_twice: campaign::needs_two_runs(mutant),
        options: Options { mutant, is_traced: false },
        failures_max: 1,
        is_madsim: false,
    };
    campaign::run(&campaign, |_| ()).failures.into_iter().next()
}

#[test]
fn the_first_seed_catches_the_canary() {
    let report = first_kill(Mutant::Canary, 0, 1).expect("a check finds the dropped record");
    assert!(report.failure.is_some());
}

#[test]
#[ignore = "slow; `.ci/run test` runs it"]
fn the_simulator_catches_every_deliberate_bug() {
    let known = Mutant::ALL.into_iter().filter(|(number, _)| !MUTANTS_NOT_CAUGHT.contains(number));
    let is_caught =
        |number, mutant| first_kill(mutant, seed_of(number), 1).or_else(|| first_kill(mutant, 0, MUTANT_SEEDS)).is_some();
    let survivors: Vec<_> = known.filter(|(number, mutant)| !is_caught(*number, *mutant)).collect();
    assert!(survivors.is_empty(), "these deliberate bugs survived {MUTANT_SEEDS} seeds: {survivors:?}");
}
