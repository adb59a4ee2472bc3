//! Runs thousands of simulations with faults, one for each random seed. Each must end with all acknowledged records present, all
//! replicas equal, and a cluster that still makes progress. The environment variables `SIM_SEEDS` and `SIM_BASE` choose other
//! seeds.

use ottla_sim::Options;
use ottla_sim::campaign::{self, Campaign};

pub(crate) fn from_environment(name: &str, otherwise: u64) -> u64 {
    std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(otherwise)
}

pub(crate) fn all_workers() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}

#[test]
fn brokers_keep_their_promises_in_every_seed() {
    let campaign = Campaign {
        base: from_environment("SIM_BASE", 0),
        seeds: from_environment("SIM_SEEDS", 3_000),
        workers: all_workers(),
        is_checked_twice: false,
        options: Options::default(),
        failures_max: 5,
        is_madsim: false,
    };
    let (summary, restores) = campaign::run_counting_restores(&campaign, None);
    println!("{} {restores}", summary.line());
    ottla_sim::shrink::expect_no_failure(crate::SIM, &campaign, &summary);
    assert_eq!(summary.seeds, campaign.seeds);
    assert_eq!(restores.check(), Ok(()));
    // A campaign without faults proves nothing. The rarest events need thousands of seeds.
    let faults = summary.counters.list().into_iter().filter(|(name, _)| ["crashes", "pauses", "cuts"].contains(name));
    assert!(campaign.seeds < 100 || faults.map(|(_, count)| count).sum::<u64>() >= 2_000, "{}", summary.line());
    println!("{}", summary.coverage.summary());
    // 1,000 seeds aim at each pair just often enough, so a change of the workload could make them miss one by chance.
    if campaign.seeds >= 3_000 {
        let missed = summary.coverage.missed().into_iter().filter(|pair| pair.seeds >= ottla_sim::aim::SEEDS_ENOUGH);
        let missed: Vec<String> = missed.map(|pair| pair.to_string()).collect();
        assert!(missed.is_empty(), "Too few seeds aim at {}. Renew pairs.txt, as sim/src/aim/draw.rs says.", missed.join(", "));
    }
    if campaign.seeds >= 3_000 {
        for (name, count) in summary.counters.list() {
            assert!(count > 0, "{name} never happened: {}", summary.line());
        }
    }
}
