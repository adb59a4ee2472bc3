//! Records the calls and results of Kafka clients, and checks them for anomalies such as lost records. Ottla's simulator and its
//! tests with real brokers (`jepsen/`) both use this crate.
//!
//! A [`History`] lists the calls and results of Kafka clients as [`Op`]s. Its text has the format (EDN) of Jepsen's Kafka
//! workload, one operation on each line. [`check`] turns a history into a [`Verdict`]; [`Anomaly`] lists the errors that it looks
//! for. The crate knows no broker, no client and no clock.
//!
//! [`generate`] makes histories (recorded client operations) of any size and without anomalies, from an in-memory model of Kafka.
//!
//! Source: the documentation of `jepsen.tests.kafka` defines the format of recorded operations, the anomalies, and when these are
//! allowed.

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
