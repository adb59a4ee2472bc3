//! Runs the real network shell (`ottla_net::Node` with its connections and peer links) on madsim's sockets and clock. This is the
//! simulator's second host; the first is the event heap.
//!
//! Plan, workload, disk and checks are those of the event heap. The differences: frames travel in TCP streams that break and
//! reconnect, madsim's scheduler interleaves the tasks, and timers have a resolution of a millisecond. The broker runs inside the
//! node's loop, so the checks see disks and replies but no terms: I2, I3 (truncations), I8, I9 and, when a reply reaches its
//! client, I7.
//!
//! Each run has a new thread, because std's hash keys are per thread. Source: madsim 0.2.34, `simulation.md` section 1.

mod broker;
mod client;
mod cluster;
mod disk;
mod io;
mod world;

use crate::plan::Plan;
use crate::report::{Counters, Failure, FailureKind, Report};
use crate::run::Options;
use madsim::runtime::Runtime;
use std::time::Duration;

/// Maximum duration of a run in simulated seconds.
const TIME_MAX_S: u64 = 120;

/// Runs a seed with the real shell over madsim, on its own thread.
#[must_use]
pub fn run_madsim(seed: u64, options: &Options) -> Report {
    let options = *options;
    let worker = std::thread::Builder::new().name(format!("madsim seed {seed}")).spawn(move || {
        crate::panics::catch(move || {
            let mut plan = Plan::of(seed);
            plan.shape.mutant = options.mutant;
            let mut config = madsim::Config::default();
            config.net.send_latency =
                Duration::from_micros(plan.shape.net.delay_us_min)..Duration::from_micros(plan.shape.net.delay_us_max.max(1_000));
            let mut runtime = Runtime::with_seed_and_config(seed, config);
            runtime.set_time_limit(Duration::from_secs(TIME_MAX_S));
            runtime.block_on(world::go(seed, plan, options.is_traced))
        })
    });
    let outcome = match worker.map(std::thread::JoinHandle::join) {
        Ok(Ok(outcome)) => outcome,
        Ok(Err(_)) => Err("the thread of the run ended without a result".to_string()),
        Err(error) => Err(format!("no thread: {error}")),
    };
    outcome.unwrap_or_else(|what| Report {
        seed,
        hash: 0,
        simulated_us: 0,
        counters: Counters::default(),
        failure: Some(Failure {
            kind: FailureKind::Safety,
            check: "panic".into(),
            what: format!("An assertion of a broker or its shell failed: {what}."),
            at: 0,
            faults: "see the replay with --madsim".into(),
        }),
    })
}
