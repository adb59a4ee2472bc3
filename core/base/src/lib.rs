//! The values that all parts of Ottla's broker share, and that its clients need too. `ottla-core` re-exports them.
//!
//! Like the rest of the core, this crate has no clock, socket, file, thread or entropy. It knows no log, controller or coordinator,
//! so a program that only talks to brokers compiles none of them.
//!
//! | module | what |
//! |---|---|
//! | [`security`] | identities, credentials, ACLs and quotas |
//! | [`record`], [`config`] | Kafka's record batches; Kafka's settings |
//! | [`members`], [`voters`], [`moves`], [`levels`] | the replicas of a log and their changes; the levels of the formats |
//! | [`asker`], [`share_progress`] | what coordinators and partitions tell each other |
//! | [`sequence`], [`request_values`] | what clients and brokers must agree on |
//! | [`ids`], [`limits`], [`disk`], [`time`], [`random`] | identifiers, bounds, and the world as values |
//! | [`sorted`] | maps and sets that keep their keys in order |

#![forbid(unsafe_code)]

pub mod asker;
pub mod config;
pub mod disk;
pub mod error;
#[cfg(any(test, feature = "mutants"))]
#[doc(hidden)]
pub mod golden;
pub mod ids;
pub mod levels;
pub mod limits;
#[doc(hidden)]
pub mod log_map;
pub mod members;
pub mod moves;
pub mod mutant;
pub mod random;
pub mod record;
pub mod request_values;
pub mod security;
pub mod sequence;
#[doc(hidden)]
pub mod shard_place;
pub mod share_progress;
pub mod sorted;
pub mod time;
#[doc(hidden)]
pub mod tracked;
pub mod voters;

/// The wire protocol: a package of its own (`core/protocol`), below all modules.
pub use ottla_protocol as protocol;
