//! The schema registry without I/O: the state that follows from the topic `_schemas`, and Confluent's REST API on that state.
//!
//! Every broker applies the records of `_schemas`, in order, to a [`Registry`]. [`decide`] answers a [`Request`] from that state.
//! A request that changes something also gets a [`Write`]: records, and the offset at which they must begin. The caller appends
//! them on the condition that the log ends there. If another broker was faster, the caller reads on and decides again.
//!
//! This package has no clock, socket, file or thread, and knows no broker. The binary and the simulator both drive it.
//!
//! Invariants:
//! - An id never means two schemas. The registry gives no id out twice, even after a permanent deletion and a compaction.
//!   Only an import can take a permanently deleted id again.
//! - A version that another version refers to stays.
//! - No record and no request makes the registry panic. It skips a record that it can't read.
//!
//! Reading order: `subject`, `schema`, `entry` (the records), `registry` (the state), `write`, `api/mod.rs` (the table of paths).
//! Source: Confluent Schema Registry's API description and record format, at version 8. The book's page on schemas lists where
//! Ottla differs.

#![forbid(unsafe_code)]

mod api;
mod compatibility;
mod config;
mod entry;
mod error;
pub mod limits;
mod references;
mod registry;
mod rights;
mod schema;
mod subject;
mod write;

#[cfg(test)]
mod api_tests;
#[cfg(test)]
mod identity_tests;
#[cfg(test)]
mod limits_tests;
#[cfg(test)]
mod log_tests;
#[cfg(test)]
mod rig;

pub use api::{Answer, Decision, Freshness, Request, decide};
pub use entry::Record;
pub use error::{Code, Error};
pub use references::{Lookup, parse_with_references};
pub use registry::Registry;
pub use rights::{Everything, Right, Rights};
pub use schema::{Reference, Schema};
pub use subject::Subject;
pub use write::{Attempt, Pending, Step, Write};
