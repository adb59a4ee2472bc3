//! `ottla sql test`: runs statements on the real engine, with topics, schemas and state in memory.
//!
//! A `script` is SQL with `ASSERT` statements. A `case` has statements, input records and expected records in JSON. Both run in a
//! `sandbox`. Only `command` reads files and the clock.

#![forbid(unsafe_code)]

mod assertion;
mod case;
mod command;
mod fault;
mod json_file;
mod limits;
mod lost_windows;
mod node;
mod outcome;
mod record;
mod running;
mod sandbox;
mod script;
mod source;
mod tally;
mod topic;

#[cfg(test)]
mod tests;

pub use command::{Arguments, run};
