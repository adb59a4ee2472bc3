//! Runs the real `ottla backup`, `ottla adopt` and `ottla tiered recover` against simulated clusters, on the event heap and under madsim.
//!
//! The check: a command that exits with code 0 has kept its whole promise. After the faults, the commands must succeed.
//!
//! | module | what |
//! |---|---|
//! | `agenda`, `sites`, `bucket`, `simulation` | the time, the clusters, the place, and the loop that runs them |
//! | `process`, `round` | one command line; several of them, with faults |
//! | `backups`, `adoptions`, `recoveries`, `standbys` | the user, who draws the commands |
//! | `stories`, `traps` | directed stories; the requests at which they act |
//! | `clients`, `owner`, `query`, `rights`, `machines` | the work in the source meanwhile |
//! | `ledger`, `image`, `promise` | all that the source has taken; all that a copy has; their comparison |
//!
//! `SIM_MOVE_SEEDS` sets the number of seeds, and `SIM_BASE` the first one. A run of one seed prints its commands and their lines.

#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_macros,
    reason = "the host of a simulation reads its settings, and prints"
)]

mod adoptions;
mod agenda;
mod backups;
mod bucket;
mod clients;
mod image;
mod ledger;
mod machines;
mod owner;
mod process;
mod promise;
mod query;
mod recoveries;
mod rights;
mod round;
mod seeds;
mod simulation;
mod sites;
mod standbys;
#[path = "../../../sql/runtime/tests/simulation/store.rs"]
#[expect(dead_code, reason = "here, a server loses all of its state or nothing")]
mod state;
#[path = "../../../sql/runtime/tests/simulation/workload.rs"]
#[expect(dead_code, reason = "here, only the planner is of use")]
mod statements;
mod stories;
mod traps;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
