//! Runs the seeds. An even one has backups, and an odd one an adoption or, rarely, a recovery or a standby.

use crate::simulation::{Counters, Options, Outcome, Simulation, Verdict};
use crate::{adoptions, backups, recoveries, standbys};
use ottla_backup::Mutant;
use ottla_sim::{World, workers};

/// Each of these must happen in a run of [`SEEDS_FOR_ALL_EVENTS`].
const EVENTS: &str = "crashed brokers, killed brokers, paused brokers, isolated brokers, lost replies, absent tiers, late stores, \
    failing stores, absent stores, damaged stores, stalled commands, lost sources, taken names, created topics, deleted topics, \
    added partitions, deleted records, changed settings, moved groups, deleted groups, committed transactions, aborted transactions, \
    accepted jobs, followed offsets, queries that go on, checked restores, checked adoptions, checked recoveries, repeated commands, \
    granted rights, revoked rights, adopt done, adopt killed, checked promotions, saved records, returns to the old site";
/// Each of these must succeed, fail and be killed there.
const COMMANDS: &str =
    "backup create, backup delete, backup verify, backup restore, adopt status, adopt verify, adopt finish, tiered recover";
const SEEDS_FOR_ALL_EVENTS: usize = 1_000;
/// All seeds from this one on have a standby.
const STANDBYS_FROM: u64 = 1_000_000_000_000;

fn simulate(options: Options) -> Verdict<Outcome> {
    match options.seed {
        seed if seed % 2 == 0 && seed < STANDBYS_FROM => Simulation::run(options, backups::run),
        seed if seed % 16 == 7 && seed < STANDBYS_FROM => Simulation::run(options, recoveries::run),
        seed if seed % 16 == 15 || seed >= STANDBYS_FROM => Simulation::run(options, standbys::run),
        _ => Simulation::run(options, adoptions::run),
    }
}

fn campaign(host: World, test: &str, default_seeds: usize) {
    let number = |name, default| std::env::var(name).map_or(default, |text| text.parse::<usize>().expect("a number"));
    let (base, seeds) = (number("SIM_BASE", 0), number("SIM_MOVE_SEEDS", default_seeds));
    let run = |number: usize, is_printing: bool| {
        let seed = (base + number) as u64;
        let outcome = std::panic::catch_unwind(|| simulate(Options { host, seed, mutant: None, is_printing }));
        outcome.unwrap_or_else(|_| Err("a panic".to_owned())).map_err(|why| {
            // A long run shows its failures early.
            eprintln!("seed {seed} fails");
            format!("seed {seed}: {why}\nreplay: SIM_BASE={seed} SIM_MOVE_SEEDS=1 cargo test --test moves {test} -- --nocapture")
        })
    };
    let outcomes = workers::all(seeds, workers::processors(), &|number| run(number, seeds == 1));
    let failures = Vec::from_iter(outcomes.iter().filter_map(|outcome| outcome.as_ref().err().cloned()));
    let mut counters = Counters::new();
    for (event, count) in outcomes.iter().flatten().flat_map(|outcome| &outcome.counters) {
        *counters.entry(event.clone()).or_default() += count;
    }
    println!("{seeds} seeds {test}: {counters:?}");
    assert!(failures.is_empty(), "{} seeds fail:\n{}", failures.len(), failures.join("\n"));
    let ends = COMMANDS.split(", ").flat_map(|command| ["done", "failed", "killed"].map(|end| format!("{command} {end}")));
    let events = ends.chain(EVENTS.split(", ").map(str::to_owned));
    let lacking = Vec::from_iter(events.filter(|event| counters.get(event).is_none_or(|count| *count == 0)));
    assert!(
        seeds < SEEDS_FOR_ALL_EVENTS || base as u64 >= STANDBYS_FROM || lacking.is_empty(),
        "these events never happen: {lacking:?}"
    );
    for (number, outcome) in outcomes.iter().enumerate().take(2) {
        assert_eq!(run(number, false), *outcome, "a seed gives the same run");
    }
}

#[test]
fn a_command_keeps_its_promise_on_the_heap() {
    campaign(World::Heap, "on_the_heap", 24);
}

#[test]
fn a_command_keeps_its_promise_under_madsim() {
    campaign(World::Madsim, "under_madsim", 6);
}

#[test]
fn random_seeds_find_each_deliberate_bug() {
    // To save time, each search begins at the first seed that has found its bug. After a change of the draws, it goes on from there.
    let bugs = [
        (Mutant::AnyClusterOwnsThePlace, 22, "of another cluster"),
        (Mutant::NoLock, 240, "lacks the object"),
        (Mutant::CutIgnoresCommits, 582, "transaction"),
        (Mutant::CopyGetsNewId, 25, "the query"),
        (Mutant::TakenNameIsNoError, 41, "as Edition"),
        (Mutant::OffsetBeyondCopyIsDropped, 45, "stays at"),
        (Mutant::DeletedGroupStays, 17, "billing"),
        (Mutant::NoFence, 9, "a late command"),
        (Mutant::RevokedAclStays, 131, "the ACL is"),
        (Mutant::FinishListsOnce, 257, "the copy has None"),
        (Mutant::CommitsPassTheGate, STANDBYS_FROM + 2, "transaction"),
        (Mutant::CheckpointHasLaterOffsets, STANDBYS_FROM + 10, "group"),
        (Mutant::StandbyKeepsAcls, STANDBYS_FROM + 28, "the ACL is"),
        (Mutant::PromotionSkipsJournal, STANDBYS_FROM + 300, "exits 0"),
        (Mutant::PromotionKeepsOldOffsets, STANDBYS_FROM + 24, "exits 0"),
        (Mutant::AbortedRecordsAreNotSaved, STANDBYS_FROM + 16, "`save` has"),
    ];
    let search = |number: usize| {
        let (mutant, first, symptom) = bugs[number];
        let find = |seed| {
            let why = simulate(Options { host: World::Heap, seed, mutant: Some(mutant), is_printing: false }).err()?;
            let is_the_bug =
                why.contains(symptom) && simulate(Options { host: World::Heap, seed, mutant: None, is_printing: false }).is_ok();
            is_the_bug.then(|| format!("{mutant:?} dies in seed {seed}: {why}"))
        };
        (first..first + 2_000).step_by(2).find_map(find).inspect(|death| println!("{death}")).ok_or(mutant)
    };
    for death in workers::all(bugs.len(), workers::processors(), &search) {
        death.unwrap_or_else(|mutant| panic!("{mutant:?} survives"));
    }
}
