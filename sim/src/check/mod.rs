//! The checks of a run. Some look inside: at disks and outputs of brokers. Some look from outside: at the answers that clients
//! got.
//!
//! The inside checks read disks and outputs wherever those show the fact, and do not ask the broker.
//!
//! By number: I1 to I5 and I8 to I10 in `watch`, `claims` and `sequences`; I6 and I7 in `promises`; the leaders' counts in
//! `counted`; I14 in `claims` (between brokers) and `cluster::rebuild` (against the disk); I16 in the core's `invariants` and
//! where frames leave; I17 in `claims` and `installs`; I18, I20 and I21 in `told`; I19 and I22 in `wiped`; I12 in `generations`
//! and `holders`, and I13 in `commits`, both over the log that `group_log` reads. I11 in `markers`; I15, compaction, in
//! `compacted` and `run::archives`. `isolation`, `atomicity` and `zombies` check transactions from outside.

pub(crate) mod atomicity;
pub(crate) mod breach;
mod claims;
pub(crate) mod commits;
mod compacted;
mod counted;
pub(crate) mod delivery;
pub(crate) mod generations;
pub(crate) mod group_log;
pub(crate) mod history;
pub(crate) mod holders;
pub(crate) mod installs;
pub(crate) mod isolation;
mod log_mirror;
pub(crate) mod markers;
mod members;
pub(crate) mod meta_mirror;
pub(crate) mod once;
pub(crate) mod promises;
pub(crate) mod sequences;
pub(crate) mod starts;
pub(crate) mod told;
pub(crate) mod transactions;
pub(crate) mod watch;
pub(crate) mod wiped;
pub(crate) mod zombies;
