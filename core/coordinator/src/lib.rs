//! The coordinators of groups and transactions, which keep their state in a partition's log. `ottla-core` re-exports
//! [`coordinator`].
//!
//! This crate has no I/O, and does not know how its records are stored or replicated.

#![forbid(unsafe_code)]

pub mod coordinator;

use ottla_base::{config, ids, limits, mutant, protocol, random, record, security, sorted, time};
use ottla_controller::controller;
