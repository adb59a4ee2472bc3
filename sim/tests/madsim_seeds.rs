//! Runs the simulation under madsim, where each broker has its real main loop and connections (`sim/src/madsim_host.rs`).
//! `SIM_MADSIM_SEEDS` and `SIM_BASE` choose other seeds.

use crate::heap_seeds::{all_workers, from_environment};
use ottla_core::mutant::Mutant;
use ottla_plan::Plan;
use ottla_sim::campaign::{self, Campaign};
use ottla_sim::corpus::hunting;
use ottla_sim::shrink::shrink;
use ottla_sim::{Options, World, run_madsim};
use std::time::Duration;

/// They take about as long as the seeds on the event heap.
const SEEDS: u64 = 1_200;

#[test]
fn the_real_shell_keeps_its_promises_in_every_seed() {
    let campaign = Campaign {
        base: from_environment("SIM_BASE", 0),
        seeds: from_environment("SIM_MADSIM_SEEDS", SEEDS),
        workers: all_workers(),
        is_checked_twice: false,
        options: Options::default(),
        failures_max: 5,
        is_madsim: true,
    };
    let (summary, restores) = campaign::run_counting_restores(&campaign, None);
    println!("{} {restores}", summary.line());
    ottla_sim::shrink::expect_no_failure(crate::SIM, &campaign, &summary);
    assert_eq!(summary.seeds, campaign.seeds);
    assert_eq!(restores.check(), Ok(()));
    let counters = summary.counters;
    assert!(counters.acked > 0 && counters.reads > 0 && counters.crashes > 0, "{}", summary.line());
    if campaign.seeds >= SEEDS {
        let c = counters;
        let faults =
            [c.aimed, c.crashes_in_round, c.wipes, c.folders_failed, c.damaged, c.disk_full, c.flipped, c.slowed, c.resets];
        let changes = [c.replicas_moved, c.controllers_changed, c.brokers_joined, c.groups_upgraded, c.groups_downgraded];
        let checks = [c.promises, c.rebuilt, c.groups_compared, c.regex_assignments, c.tallied, c.heard, c.sleepers_failed_over];
        assert!(faults.iter().chain(&changes).chain(&checks).all(|count| *count > 0), "{}", summary.line());
    }
}

#[test]
fn a_failure_under_madsim_shrinks_replays_and_gets_its_page() {
    let text = "ottla-plan 1\nset brokers 3\ntopic t partitions=1 replicas=3\nclient 0 plain\n\
                at 1s pause broker=1 for=50ms\nat 3s client=0 produce topic=t partition=0\nheal 4s";
    let campaign = Campaign { is_madsim: true, ..hunting(Mutant::AckBeforeFsync) };
    let shrunk = shrink(&Plan::parse(text).unwrap(), &campaign, Duration::from_secs(600)).unwrap();
    assert_eq!(shrunk.plan.fault_count(), 0);
    assert_eq!(World::Madsim.run_plan(&shrunk.plan, &campaign.options).unwrap(), shrunk.report);
    let path = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("madsim.small.plan");
    assert!(shrunk.save(&path, &campaign).unwrap().contains(" --madsim"));
    let page = std::fs::read_to_string(path.with_extension("html")).unwrap();
    assert!(page.contains(&shrunk.report.failure.unwrap().what));
    assert_eq!(page, World::Madsim.page(&shrunk.plan, &campaign.options).unwrap().1);
}

#[test]
fn a_seed_gives_the_same_run_twice_over_madsim() {
    let (one, two) = (run_madsim(3, &Options::default()), run_madsim(3, &Options::default()));
    assert_eq!(one, two);
}

/// A start has passed a moved offset of the archive; a follower's late message meets its leader's next sleep.
#[test]
fn seeds_with_rare_cases_pass() {
    for base in [3_373, 4_504] {
        let summary = campaign::run(&Campaign { base, is_madsim: true, ..hunting(Mutant::None) }, |_| ());
        assert!(summary.failures.is_empty(), "{}", summary.failures[0]);
    }
}
