//! This crate is the broker's logic, as a state machine without I/O. A server or simulator (the *host*) calls
//! `step(now, Input, &mut Outputs)` and `end_round`, and performs the I/O that the outputs request.
//!
//! This crate is defined by what it does not have. It has no clock, no socket, no file, no thread, no environment and no source
//! of entropy. It never waits, and never retries a disk operation. It does not know whether it runs on a real machine or in a
//! simulator. Two runs with the same configuration and the same inputs give the same outputs, byte for byte.
//!
//! The table lists the interface of this crate, and then its modules from the top layer down. A module imports only from lines
//! below its own; `tests/src/tidy/layers.rs` has the exact order. This crate re-exports the modules of the four crates below it:
//!
//! | module | folder in `core/` | what |
//! |---|---|---|
//! | [`input`], [`output`] | `src`, `replica` | everything that the host gives to the broker, and everything that the broker asks of it |
//! | [`broker`] | `src` | receives inputs, runs rounds, and connects all other modules |
//! | [`api`] | `src` | one file per Kafka API: the handler and its tests |
//! | [`coordinator`] | `coordinator` | keeps state in a partition's log, as consumer groups and transactions need it |
//! | [`controller`] | `controller` | the cluster's metadata: brokers, topics, settings; replicated as commands |
//! | [`partition`] | `src` | a partition of this broker: its producers and the requests that wait for it |
//! | [`share`] | `src` | the records of share groups: locks, delivery counts and sessions |
//! | [`raft`] | `replica` | replicates logs between brokers and elects leaders |
//! | [`remote`] | `replica` | the objects of tiered storage: their names, uploads and cache |
//! | [`log`] | `replica` | segments and indexes on disk, and how startup reads them |
//! | [`security`] | `base` | identities, credentials, ACLs and quotas |
//! | [`record`], [`config`] | `base` | Kafka's record batches; Kafka's settings |
//! | [`ids`], [`limits`], [`disk`], [`time`], [`random`] | `base` | identifiers, bounds, and the world as values |
//! | [`sorted`] | `base` | maps and sets that keep their keys in order |
//!
//! `bin/book/src/glossary.md` explains Ottla's words beside Kafka's. `core/decisions/` has the reasons for the larger choices.

#![forbid(unsafe_code)]

pub mod api;
pub mod broker;
pub mod input;
pub mod invariants;
pub mod partition;
pub mod share;

use ottla_base::tracked;
#[doc(inline)]
pub use ottla_base::{config, disk, error, ids, limits, mutant, random, record, security, sorted, time};
#[doc(inline)]
pub use ottla_controller::controller;
#[doc(inline)]
pub use ottla_coordinator::coordinator;
#[doc(inline)]
pub use ottla_replica::{log, output, raft, remote};

/// The wire protocol: a package of its own (`core/protocol`), below all modules.
pub use ottla_protocol as protocol;

pub use broker::{Broker, BrokerConfig, Deadline, Recovery, RecoveryStep};
