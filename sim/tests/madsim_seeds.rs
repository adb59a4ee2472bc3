//! Runs the broker's real network layer on the sockets and the clock of madsim, a deterministic async runtime. The faults,
//! workload and checks are those of the usual simulation. `SIM_MADSIM_SEEDS` and `SIM_BASE` choose other seeds.

use crate::heap_seeds::{all_workers, from_environment};
use ottla_sim::campaign::{self, Campaign};
use ottla_sim::{Options, run_madsim};

#[test]
fn the_real_shell_keeps_its_promises_in_every_seed() {
    let campaign = Campaign {
        base: from_environment("SIM_BASE", 0),
        seeds: from_environment("SIM_MADSIM_SEEDS", 100),
        workers: all_workers(),
        is_checked_twice: false,
        options: Options::default(),
        failures_max: 5,
        is_madsim: true,
    };
    let summary = campaign::run(&campaign, |_| ());
    println!("{}", summary.line());
    ottla_sim::shrink::expect_no_failure(crate::SIM, &campaign, &summary);
    assert_eq!(summary.seeds, campaign.seeds);
    let counters = summary.counters;
    assert!(counters.acked > 0 && counters.reads > 0 && counters.crashes > 0, "{}", summary.line());
}

#[test]
fn a_seed_gives_the_same_run_twice_over_madsim() {
    let (one, two) = (run_madsim(3, &Options::default()), run_madsim(3, &Options::default()));
    assert_eq!(one, two);
}
