//! Runs the seeds.

use crate::scenario;
use crate::simulation::{Counters, Options, Outcome, Simulation, Verdict};
use ottla_connect_runtime::Mutant;
use ottla_sim::{World, workers};

/// Each of these must happen in a run of [`SEEDS_FOR_ALL_EVENTS`].
const EVENTS: &str = "killed workers, frozen workers, fenced tasks, crashed brokers, paused brokers, isolated brokers, lost replies, \
    lost requests to databases, lost answers of databases, planned restores, restores after a disaster, sources that name a gap, \
    sinks that have passed a backup, checked topics, checked postgres, checked redis, checked search, checked replays";
const SEEDS_FOR_ALL_EVENTS: usize = 300;

fn simulate(host: World, seed: u64, mutant: Option<Mutant>, is_printing: bool) -> Verdict<Outcome> {
    let run = || Simulation::run(Options { host, seed, mutant: None, is_printing }, async |it| scenario::run(it, mutant).await);
    std::panic::catch_unwind(run).unwrap_or_else(|_| Err("a panic".to_owned()))
}

fn campaign(host: World, test: &str, default_seeds: usize) {
    let number = |name, default| std::env::var(name).map_or(default, |text| text.parse::<usize>().expect("a number"));
    let (base, seeds) = (number("SIM_BASE", 0), number("SIM_CONNECT_SEEDS", default_seeds));
    let run = |number: usize, is_printing: bool| {
        let seed = (base + number) as u64;
        let replay = format!("SIM_BASE={seed} SIM_CONNECT_SEEDS=1 cargo test --test connect_simulation {test} -- --nocapture");
        // A long run shows its failures early.
        simulate(host, seed, None, is_printing).inspect_err(|why| eprintln!("seed {seed}: {why}\nreplay: {replay}"))
    };
    let outcomes = workers::all(seeds, workers::processors(), &|number| run(number, seeds == 1));
    let mut counters = Counters::new();
    for (event, count) in outcomes.iter().flatten().flat_map(|outcome| &outcome.counters) {
        *counters.entry(event.clone()).or_default() += count;
    }
    println!("{seeds} seeds {test}: {counters:?}");
    let failed = Vec::from_iter((base..).zip(&outcomes).filter(|(_, outcome)| outcome.is_err()).map(|(seed, _)| seed));
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
    let lacking = Vec::from_iter(EVENTS.split(", ").filter(|event| counters.get(*event).is_none_or(|count| *count == 0)));
    assert!(seeds < SEEDS_FOR_ALL_EVENTS || lacking.is_empty(), "these events never happen: {lacking:?}");
    for (number, outcome) in outcomes.iter().enumerate().step_by(100) {
        assert_eq!(run(number, false), *outcome, "a seed gives the same run");
    }
}

#[test]
fn each_change_arrives_once_on_the_heap() {
    campaign(World::Heap, "on_the_heap", 12);
}

#[test]
fn each_change_arrives_once_under_madsim() {
    campaign(World::Madsim, "under_madsim", 3);
}

#[test]
fn random_seeds_find_each_deliberate_bug() {
    // To save time, each search begins at the first seed that has found its bug. After a change of the draws, it goes on from there.
    let bugs = [
        (Mutant::ConfirmBeforeCommit, 0, "the source fails"),
        (Mutant::ResumeByChangeLsn, 11, "the topic has"),
        (Mutant::SkipGapCheck, 23, "the topic has"),
        (Mutant::CommitBeforeDeadLetter, 3, "has no dead letter"),
        (Mutant::OffsetsWithoutCompare, 8, "takes effect twice"),
    ];
    let search = |number: usize| {
        let (mutant, first, symptom) = bugs[number];
        let find = |seed| {
            let why = simulate(World::Heap, seed, Some(mutant), false).err()?;
            let is_the_bug = why.contains(symptom) && simulate(World::Heap, seed, None, false).is_ok();
            is_the_bug.then(|| println!("{mutant:?} dies in seed {seed}: {why}"))
        };
        (first..first + 1_000).find_map(find).ok_or(mutant)
    };
    for death in workers::all(bugs.len(), workers::processors(), &search) {
        death.unwrap_or_else(|mutant| panic!("{mutant:?} survives"));
    }
}
