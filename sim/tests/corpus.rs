//! Replays the regression tests in `sim/plans`: the smallest failing run of every bug that the simulator ever found. The CI job
//! `mutants` checks that each of them still exposes its bug.

use ottla_core::mutant::Mutant;
use ottla_sim::campaign::Campaign;
use ottla_sim::corpus::{self, hunting};
use ottla_sim::{shrink, workers};

#[test]
fn brokers_keep_their_promises_in_every_plan_of_the_corpus() {
    let entries = corpus::read().unwrap_or_else(|why| panic!("{why}"));
    assert!(!entries.is_empty());
    let reports = workers::all(entries.len(), workers::processors(), &|n| entries[n].replay());
    if let Some((entry, report)) = entries.iter().zip(&reports).find(|(_, report)| report.failure.is_some()) {
        let name = entry.path.file_stem().unwrap().to_string_lossy();
        let campaign = Campaign { workers: workers::processors(), ..hunting(Mutant::None) };
        panic!("{}: {}", entry.path.display(), shrink::explain(crate::SIM, &name, &entry.plan, report, &campaign));
    }
}

#[test]
fn the_canary_dies_in_its_plan() {
    let entry = corpus::Entry::read(corpus::path_of(Mutant::Canary)).unwrap();
    assert!(entry.kill(Mutant::Canary, 20).is_some(), "no check notices the dropped record");
}
