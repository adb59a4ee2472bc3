//! Reads and writes plans. A plan is the text of one run: settings, topics, clients, faults and client operations.
//!
//! ```text
//! ottla-plan 1
//! set brokers 3
//! topic orders partitions=3 replicas=3
//! at 1.25s crash broker=2 how=power-cut for=300ms
//! heal 12s
//! ```
//!
//! Does not know who runs a plan: the simulator, `jepsen` and `ottla dev` all read it with this crate. It has no dependencies.
//!
//! Read in this order: `plan` (the whole), `fault`, `setting`, `topic`, `client` and `operation` (its lines), `field` and
//! `statement` (how one table gives a line its text), `reader` and `writer`.
//!
//! A later version of the language may add lines and arguments. It never changes the meaning or the default of an earlier one:
//! `tests/version-1.plan` stays as it is.

#![forbid(unsafe_code)]

#[macro_use]
mod statement;

mod arguments;
mod check;
mod check_clients;
mod client;
mod error;
mod fault;
mod field;
mod operation;
mod plan;
mod reach;
mod reader;
mod setting;
mod step;
pub mod time;
mod topic;
mod writer;

pub use client::{Client, ClientKind, Sharing};
pub use error::Error;
pub use fault::{Blow, CrashKind, End, Fault, FaultKind};
pub use field::{Choice, Field};
pub use operation::{Acks, Coordinator, Counting, Fate, Operation, OperationKind, Side, Which};
pub use plan::{Plan, VERSION};
pub use setting::{Setting, SettingRow, Unit};
pub use statement::{Argument, Statement, StatementRow};
pub use step::{Step, Steps};
pub use topic::Topic;
