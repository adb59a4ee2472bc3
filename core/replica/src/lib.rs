//! The replicas of one broker: their logs on disk and in the remote store, and Raft between brokers. `ottla-core` re-exports them.
//!
//! This crate has no I/O: each effect leaves it as an [`output::Output`]. It knows no Kafka request, controller or coordinator.
//!
//! | module | what |
//! |---|---|
//! | [`raft`] | replicates logs between brokers and elects leaders |
//! | [`output`] | everything that the broker asks of its host |
//! | [`remote`] | the objects of tiered storage: their names, uploads and cache |
//! | [`log`] | segments and indexes on disk, and how startup reads them |

#![forbid(unsafe_code)]

pub mod log;
pub mod output;
pub mod raft;
pub mod remote;

#[cfg(test)]
use ottla_base::golden;
use ottla_base::{disk, error, ids, limits, mutant, protocol, random, record, security, sorted, time, tracked};
