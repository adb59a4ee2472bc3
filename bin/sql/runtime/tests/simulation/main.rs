//! Runs the real runtime and engine against simulated brokers, on the event heap and under madsim.
//!
//! `seeds` draws faults and checks that each input counts once. `stories` shows one behaviour in each test.
//! `SIM_SQL_SEEDS` sets the number of seeds, and `SIM_BASE` the first one.

#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_macros,
    reason = "the host of a simulation reads its settings, and prints"
)]

mod cache;
mod cluster;
#[path = "../../../../../sim/tests/client_library/host.rs"]
#[expect(dead_code, reason = "here, the servers go on while a client waits")]
mod host;
mod replays;
mod seeds;
mod store;
mod stories;
mod workload;
mod writer;

const BROKERS: usize = 3;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
