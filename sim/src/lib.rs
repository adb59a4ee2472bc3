//! Simulates a whole cluster from one seed: the unchanged brokers, with simulated disks, clocks, network and clients, and faults
//! in all of them.
//!
//! Read in this order: `shape` and `plan` (the cluster and the faults of a seed), `cluster` (the event heap), `disk`, `network`
//! and `clock` (the world of a broker), `client`, `idempotent` and `workload` (the clients), `check` (the checks), `run` (one
//! seed from start to verdict), `story` (the same world without random faults, for stories in `tests/scenarios`).
//!
//! Source of the design: the simulators of FoundationDB and TigerBeetle, and Jepsen's checkers.

#![forbid(unsafe_code)]

mod action;
mod actor;
mod batch;
pub mod campaign;
mod check;
mod client;
mod clock;
mod cluster;
mod committed;
mod dice;
pub mod disk;
mod groups;
mod hearing;
mod idempotent;
mod leaders;
mod lives;
mod madsim_host;
mod member;
mod network;
mod panics;
mod plan;
pub mod report;
mod run;
pub mod shape;
pub mod story;
mod tally;
mod timeline;
mod trace;
mod transactional;
mod views;
mod wire;
mod workload;

pub use madsim_host::run_madsim;
pub use network::NetSettings;
pub use report::{Counters, Failure, FailureKind, Report};
pub use run::{Options, RECOVERY_US, run_heap, run_with_timeline};
pub use shape::Shape;
