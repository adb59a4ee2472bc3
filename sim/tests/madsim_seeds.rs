//! Runs the real shell over madsim's sockets and clock, with the plans, workload and checks of the event heap.

use ottla_sim::{Options, run_madsim};

#[test]
fn the_real_shell_keeps_its_promises_in_twenty_seeds() {
    let seeds = std::env::var("SIM_MADSIM_SEEDS").ok().and_then(|text| text.parse().ok()).unwrap_or(20_u64);
    let base = std::env::var("SIM_BASE").ok().and_then(|text| text.parse().ok()).unwrap_or(0_u64);
    let mut told = Vec::new();
    let (mut acked, mut reads, mut crashes) = (0, 0, 0);
    for seed in base..base + seeds {
        let report = run_madsim(seed, &Options::default());
        acked += report.counters.acked;
        reads += report.counters.reads;
        crashes += report.counters.crashes;
        if report.failure.is_some() {
            told.push(report.to_string());
        }
    }
    assert!(told.is_empty(), "{}", told.join("\n\n"));
    assert!(acked > 0 && reads > 0 && crashes > 0, "acked={acked} reads={reads} crashes={crashes}");
}

#[test]
fn a_seed_gives_the_same_run_twice_over_madsim() {
    let (one, two) = (run_madsim(3, &Options::default()), run_madsim(3, &Options::default()));
    assert_eq!(one, two);
}
