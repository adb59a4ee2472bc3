//! Compares everything that the broker reads and writes, on the wire and on the disk, with Kafka's layouts and with files and
//! frames of a real Kafka. `tests/oracle` compares it with a second codec.
//!
//! These tests use the codec of every API. As unit tests of `core` they would take most of a minute to compile, because that
//! crate is optimised.

#![allow(clippy::cast_possible_truncation, missing_docs)]

mod bytes;
mod layout;
mod records;
mod tables;
mod values;
