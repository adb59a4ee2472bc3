//! Runs the real connectors between simulated brokers and models of their databases, on the event heap and under madsim.
//!
//! | module | what |
//! |---|---|
//! | `agenda`, `sites`, `simulation`, `machines`, `process`, `bucket` | time, brokers and `ottla backup`, from that command's simulation |
//! | `model`, `database`, `targets` | the source database and the three targets |
//! | `cluster`, `host`, `link`, `worker` | the world of a task, and the workers that run tasks |
//! | `scenario`, `checks`, `seeds` | the course of one seed, what must hold after it, and the campaigns |
//! | `stories` | single situations of the loops and of the file connectors |
//!
//! `SIM_CONNECT_SEEDS` sets the number of seeds, and `SIM_BASE` the first one. A run of one seed prints its faults and its log.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_macros,
    clippy::disallowed_types,
    reason = "the host of a simulation reads its settings, prints, and shares its state"
)]

mod checks;
mod cluster;
mod database;
mod host;
mod link;
mod model;
mod scenario;
mod seeds;
mod stories;
mod targets;
mod worker;

#[path = "../../../../backup/tests/moves"]
#[expect(dead_code, reason = "here, there is one cluster, and its commands have no faults")]
mod moves {
    pub mod agenda;
    pub mod bucket;
    pub mod machines;
    pub mod process;
    pub mod simulation;
    pub mod sites;
    pub mod traps;

    /// That simulation also carries the workload of the backups. Here, the connectors are the workload.
    pub mod no_workload {
        pub type Traffic = ();
        pub type Ledger = ();
    }
}
use moves::{agenda, bucket, machines, no_workload as clients, no_workload as ledger, process, simulation, sites, traps};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
