//! Compares everything that the core reads and writes, on the wire and on the disk, with Kafka's layouts and with files and
//! frames of a real Kafka. `tests/oracle` compares it with a second codec.
//!
//! These tests use the codec of every API. Beside the code they would take most of a minute to compile, because the core is
//! optimised.

#![allow(clippy::cast_possible_truncation, missing_docs)]

mod bytes;
mod layout;
mod records;
mod tables;
mod values;
