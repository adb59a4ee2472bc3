//! Runs thousands of simulated failures. Every seed must end with no acknowledged record lost, all replicas equal, and progress.
//! `SIM_SEEDS` and `SIM_BASE` choose other seeds.

use ottla_sim::Options;
use ottla_sim::campaign::{self, Campaign};

fn from_environment(name: &str, otherwise: u64) -> u64 {
    std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(otherwise)
}

fn all_workers() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}

#[test]
fn brokers_keep_their_promises_in_every_seed() {
    let campaign = Campaign {
        base: from_environment("SIM_BASE", 0),
        seeds: from_environment("SIM_SEEDS", 100),
        workers: all_workers(),
        is_checked_twice: false,
        options: Options::default(),
        failures_max: 5,
        is_madsim: false,
    };
    let summary = campaign::run(&campaign, |_| ());
    println!("{}", summary.line());
    let told: Vec<String> = summary.failures.iter().map(ToString::to_string).collect();
    assert!(told.is_empty(), "{}", told.join("\n\n"));
    assert_eq!(summary.seeds, campaign.seeds);
    // A campaign without faults proves nothing. The rarest events need the 300 seeds of `.ci/run test`.
    let faults = summary.counters.list().into_iter().filter(|(name, _)| ["crashes", "pauses", "cuts"].contains(name));
    assert!(campaign.seeds < 100 || faults.map(|(_, count)| count).sum::<u64>() >= 2_000, "{}", summary.line());
    if campaign.seeds >= 300 {
        for (name, count) in summary.counters.list() {
            assert!(count > 0, "{name} never happened: {}", summary.line());
        }
    }
}

/// Runs the seeds that once found a bug. `seeds.txt` has them with their reasons.
#[test]
fn brokers_keep_their_promises_in_pinned_seeds() {
    for line in include_str!("../seeds.txt").lines().filter(|line| !line.starts_with('#') && !line.trim().is_empty()) {
        let seed = line.split_whitespace().next().and_then(|word| word.parse().ok()).expect("a line begins with a seed");
        let report = ottla_sim::run_heap(seed, &Options::default());
        assert!(report.failure.is_none(), "{report}\npinned because: {line}");
    }
}
