//! Translates SQL queries for Apache Flink, and submits them to its gateway.
//!
//! [`translate`] is pure: it turns a typed plan into a [`Job`] with the embedded engine's results, or into a [`Refusal`]. Only the
//! [`Gateway`] has a socket. Jobs need nothing but Flink's own Kafka connector.
//!
//! - Keys and values pass through Flink's format `raw`, and SQL reads and writes them (`record`). Flink's format `json` would
//!   match names by case, turn half of a bad record into a row, and hide tombstones.
//! - Each step only appends rows, and a deleted row is a row with a flag (`steps`). Flink's retractions would write a tombstone
//!   before each update.
//! - No expression can throw, because that would end the job. Each has a condition under which it fails (`expression`).
//! - All names in Flink's SQL are generated. A user's text appears only inside string literals (`syntax`).

#![forbid(unsafe_code)]
#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "a type, format or expression without a translation must be refused, also a later one"
)]

mod connector;
mod expression;
mod gateway;
mod job;
pub mod limits;
mod record;
mod refusal;
mod settings;
mod steps;
mod syntax;
#[cfg(test)]
mod tests;
mod view;

pub use gateway::{Error, Gateway, JobStatus};
pub use job::{Job, Request};
pub use refusal::Refusal;
pub use settings::Settings;
pub use steps::translate;
