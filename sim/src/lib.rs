//! Simulates a whole cluster from one seed: the unchanged brokers, with simulated disks, clocks, network and clients, and faults
//! in all of them.
//!
//! Read the simulator's modules in this order:
//! - `shape` and `plan`: the cluster and the faults that a random seed generates.
//! - `cluster`: the queue of all events.
//! - `disk`, `network` and `clock`: the surroundings of a broker.
//! - `cast`, `agenda` and `actor`: the clients.
//! - `check`: the checks.
//! - `run`: one simulation from its start to its verdict.
//! - `madsim_host` and `cluster/shells`: the same run with the brokers' real network layer, under madsim.
//! - `story`: the same cluster without random faults, for the scripted tests in `tests/scenarios`.
//! - `look`: a run as numbered events with their causes, for people.
//!
//! Source of the design: the simulators of FoundationDB and TigerBeetle, and Jepsen's checkers.

#![forbid(unsafe_code)]

mod action;
mod actor;
mod agenda;
pub mod aim;
mod batch;
pub mod campaign;
mod cast;
mod check;
mod client;
mod clock;
mod cluster;
mod committed;
pub mod corpus;
mod dice;
pub mod disk;
pub mod files;
mod hearing;
mod idempotent;
mod importer;
mod leaders;
mod lives;
mod look;
mod madsim_host;
mod member;
mod network;
mod panics;
mod plan;
mod registry;
pub mod report;
mod resetter;
mod run;
pub mod shape;
mod share_consumer;
pub mod shrink;
#[doc(hidden)]
pub mod store;
pub mod story;
mod tally;
mod timeline;
mod trace;
mod transactional;
mod views;
mod wire;
pub mod workers;
mod workload;
mod world;

pub use look::{Stop, page, until, why};
pub use madsim_host::{run_madsim, run_plan_on_madsim};
pub use network::NetSettings;
pub use plan::{RACK_SEEDS, check_plan, draw_around, draw_plan};
pub use report::{Counters, Failure, FailureKind, Report};
pub use run::{Options, RECOVERY_US, run_heap, run_plan, run_plan_until, run_with_history, run_with_timeline};
pub use shape::Shape;
pub use world::World;
