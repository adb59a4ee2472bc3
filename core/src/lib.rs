//! This crate is the broker's logic, as a state machine without I/O. A server or simulator (the *host*) calls
//! `step(now, Input, &mut Outputs)` and `end_round`, and performs the I/O that the outputs request.
//!
//! This crate is defined by what it does not have. It has no clock, no socket, no file, no thread, no environment and no source
//! of entropy. It never waits, and never retries a disk operation. It does not know whether it runs on a real machine or in a
//! simulator. Two runs with the same configuration and the same inputs give the same outputs, byte for byte.
//!
//! The table lists the interface of this crate, and then its modules from the top layer down. A module imports only from lines
//! below its own; `tests/src/tidy/layers.rs` has the exact order:
//!
//! | module | what |
//! |---|---|
//! | [`input`], [`output`] | everything that the host gives to the broker, and everything that the broker asks of it |
//! | [`broker`] | receives inputs, runs rounds, and connects all other modules |
//! | [`api`] | one file per Kafka API: the handler and its tests |
//! | [`coordinator`] | keeps state in a partition's log, as consumer groups and transactions need it |
//! | [`controller`] | the cluster's metadata: brokers, topics, settings; replicated as commands |
//! | [`partition`] | a partition of this broker: its producers and the requests that wait for it |
//! | [`share`] | the records of share groups: locks, delivery counts and sessions |
//! | [`raft`] | replicates logs between brokers and elects leaders |
//! | [`remote`] | the objects of tiered storage: their names, uploads and cache |
//! | [`log`] | segments and indexes on disk, and how startup reads them |
//! | [`security`] | identities, credentials, ACLs and quotas |
//! | [`record`], [`config`] | Kafka's record batches; Kafka's settings |
//! | [`ids`], [`limits`], [`disk`], [`time`], [`random`] | identifiers, bounds, and the world as values |
//! | [`sorted`] | maps and sets that keep their keys in order |
//!
//! `bin/book/src/glossary.md` explains Ottla's words beside Kafka's. `core/decisions/` has the reasons for the larger choices.

#![forbid(unsafe_code)]

pub mod api;
pub mod broker;
pub mod config;
pub mod controller;
pub mod coordinator;
pub mod disk;
pub mod error;
#[cfg(test)]
mod golden;
pub mod ids;
pub mod input;
pub mod invariants;
pub mod limits;
pub mod log;
pub mod mutant;
pub mod output;
pub mod partition;
pub mod raft;
pub mod random;
pub mod record;
pub mod remote;
pub mod security;
pub mod share;
pub mod sorted;
pub mod time;
mod tracked;

/// The wire protocol: a package of its own (`core/protocol`), below all modules.
pub use ottla_protocol as protocol;

pub use broker::{Broker, BrokerConfig, Deadline, Recovery, RecoveryStep};
