//! Reads and writes plans. A plan is the text that describes one test run: settings, topics, clients, faults and client
//! operations. Its `heal` line gives the time at which all faults end.
//!
//! ```text
//! ottla-plan 1
//! set brokers 3
//! topic orders partitions=3 replicas=3
//! at 1.25s crash broker=2 how=power-cut for=300ms
//! heal 12s
//! ```
//!
//! Three programs read plans (descriptions of test runs) with this crate: the simulator, `jepsen` (tests with real brokers) and
//! `ottla dev` (a local cluster). The crate knows none of them, and has no dependencies.
//!
//! Read the modules in this order: `plan` (a whole test description), then `fault`, `setting`, `topic`, `client` and `operation`
//! (its kinds of lines). Then read `field` and `statement` (how one table defines the text of a line), `reader` and `writer`.
//!
//! A later version of the plan language (the file format for test runs) may add lines and arguments. It never changes the meaning
//! or the default of an existing one: `tests/version-1.plan` stays as it is.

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
pub use fault::{Blow, CrashKind, End, Fault, FaultKind, Meanwhile};
pub use field::{Choice, Field};
pub use operation::{Acks, Coordinator, Counting, Fate, Operation, OperationKind, Side, Which};
pub use plan::{Plan, VERSION};
pub use setting::{Setting, SettingRow, Unit};
pub use statement::{Argument, Statement, StatementRow};
pub use step::{Step, Steps};
pub use topic::Topic;
