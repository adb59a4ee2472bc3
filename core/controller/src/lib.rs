//! The cluster's metadata, and the controller that changes it. `ottla-core` re-exports [`controller`].
//!
//! This crate has no I/O, and does not know how its commands are stored or replicated.

#![forbid(unsafe_code)]

pub mod controller;

#[cfg(test)]
use ottla_base::golden;
use ottla_base::{config, disk, ids, limits, mutant, protocol, random, security, sorted, time, tracked};
