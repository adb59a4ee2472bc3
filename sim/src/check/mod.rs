//! The checks of a run. Some look inside: at disks and outputs of brokers. Some look from outside: at the answers that clients
//! got.
//!
//! The checks that look inside a broker read its disk and its outputs wherever those show the fact. They do not trust what the
//! broker says about itself.
//!
//! By number: I1 to I5 and I8 to I10 in `watch`, `claims` and `sequences`; I6 and I7 in `promises`; the leaders' counts in
//! `counted`; I14 in `claims` (between brokers) and `cluster::rebuild` (against the disk); I16 in the core's `invariants` and
//! where frames leave; I17 in `claims` and `installs`; I18, I20 and I21 in `told`; I19 and I22 in `wiped`; I12 in `generations`
//! and `holders`, and I13 in `commits`, both over the log that `group_log` reads. I11 in `markers`; I15, compaction, in
//! `compacted` and `run::archives`. `isolation`, `atomicity` and `zombies` check transactions from outside.
//! `elections`, `fronts` and `marks` check the steps of elections, of retention and compaction, and of the meta log.

pub(crate) mod atomicity;
pub(crate) mod breach;
mod claims;
pub(crate) mod commits;
mod compacted;
mod counted;
pub(crate) mod delivery;
mod elections;
pub(crate) mod frame;
mod fronts;
pub(crate) mod generations;
pub(crate) mod group_log;
pub(crate) mod history;
pub(crate) mod holders;
pub(crate) mod installs;
pub(crate) mod isolation;
pub(crate) mod log_mirror;
pub(crate) mod markers;
mod marks;
mod members;
pub(crate) mod meta_mirror;
pub(crate) mod once;
mod pending;
pub(crate) mod promises;
pub(crate) mod sequences;
pub(crate) mod starts;
pub(crate) mod told;
pub(crate) mod transactions;
pub(crate) mod watch;
pub(crate) mod wiped;
pub(crate) mod witness;
pub(crate) mod zombies;
