//! Records what Kafka clients saw, and judges it. The simulator and `jepsen/` both use this crate.
//!
//! A [`History`] is a list of [`Op`]s. Its text is the EDN of Jepsen's Kafka workload, one operation on each line. [`check`] turns
//! a history into a [`Verdict`]; [`Anomaly`] lists what it looks for. The crate knows no broker, no client and no clock.
//!
//! [`generate`] makes clean histories of any size from a model.
//!
//! Source: the documentation of `jepsen.tests.kafka` for the form, the anomalies, and when they are allowed.

#![forbid(unsafe_code)]

mod check;
mod edn;
mod model;
mod op;
mod verdict;

pub use check::check;
pub use edn::Error;
pub use model::generate;
pub use op::{Action, Details, History, Key, Offset, Op, Process, Step, Type, Value};
pub use verdict::{Anomaly, Compared, Finding, Verdict};
