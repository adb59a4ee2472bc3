//! Runs the broker's real network layer (`ottla_net::Node` with its connections and peer links) on madsim's sockets and clock.
//! madsim is a deterministic async runtime. The simulator's usual mode uses its own event queue instead (the *event heap*).
//!
//! A run on madsim (a deterministic async runtime) has the same plan, workload and disk as a usual simulation. It differs in
//! these ways:
//! - Messages travel in TCP streams that break and reconnect. madsim interleaves the tasks, and timers count milliseconds.
//! - The broker runs inside its real main loop, so the simulator sees its disk and its replies, but not its Raft state.
//! - The simulator checks only that replicas have equal entries (I2), truncations spare committed entries (I3), offsets have no
//!   gaps (I8), leader epochs never go back (I9), and records are durable when an acks=all reply arrives (I7).
//! - The simulator skips the operations of `admin` clients, because these checks can't follow a change of the Raft voters.
//! - It also skips the clients of the *tally*, a coordinator that exists only for tests and can't be reached over the network.
//!
//! Each simulation on madsim (a deterministic async runtime) gets a new thread. The standard library seeds its hash maps per
//! thread, so on a reused thread the iteration order of the maps would depend on earlier runs. Source: madsim 0.2.34.

mod broker;
mod client;
mod cluster;
mod disk;
mod io;
mod world;

use crate::plan::{Prepared, draw_plan};
use crate::report::{Counters, Failure, FailureKind, Report};
use crate::run::Options;
use madsim::runtime::Runtime;
use std::time::Duration;

/// A run ends at most so many simulated seconds after its healing.
const TIME_MAX_S: u64 = 120;

/// Runs the plan of a seed with the real shell over madsim.
///
/// # Panics
/// The simulator refuses the plan that it has drawn, which is a bug of the simulator.
#[must_use]
pub fn run_madsim(seed: u64, options: &Options) -> Report {
    run_plan_on_madsim(&draw_plan(seed), options).unwrap_or_else(|error| panic!("the plan of seed {seed} can't run: {error}"))
}

/// Runs a plan with the real shell over madsim, on its own thread.
///
/// # Errors
/// The simulator can't run the plan, or brokers don't promise to survive it.
pub fn run_plan_on_madsim(plan: &ottla_plan::Plan, options: &Options) -> Result<Report, ottla_plan::Error> {
    let plan = Prepared::new(plan, options.mutant)?;
    let seed = plan.seed;
    let options = *options;
    let worker = std::thread::Builder::new().name(format!("madsim seed {seed}")).spawn(move || {
        crate::panics::catch(move || {
            let mut config = madsim::Config::default();
            config.net.send_latency = Duration::from_micros(plan.shape.net.delay_us_min)
                ..Duration::from_micros(plan.shape.net.delay_us_max.max(1_000) + 1);
            let mut runtime = Runtime::with_seed_and_config(seed, config);
            runtime.set_time_limit(Duration::from_micros(plan.heal_at) + Duration::from_secs(TIME_MAX_S));
            runtime.block_on(world::go(seed, plan, options.is_traced))
        })
    });
    let outcome = match worker.map(std::thread::JoinHandle::join) {
        Ok(Ok(outcome)) => outcome,
        Ok(Err(_)) => Err("the thread of the run ended without a result".to_string()),
        Err(error) => Err(format!("no thread: {error}")),
    };
    Ok(outcome.unwrap_or_else(|what| Report {
        seed,
        hash: 0,
        simulated_us: 0,
        counters: Counters::default(),
        moments: Default::default(),
        failure: Some(Failure {
            kind: FailureKind::Safety,
            check: "panic".into(),
            what: format!("An assertion of a broker or its shell failed: {what}."),
            at: 0,
            faults: "see the replay with --madsim".into(),
        }),
    }))
}
