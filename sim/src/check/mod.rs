//! The checks with which the simulator detects bugs in brokers. Some inspect the disks and outputs of the brokers. Others inspect
//! only the responses that clients got.
//!
//! The checks that look inside a broker read its disk and its outputs wherever those show the fact. They do not trust what the
//! broker says about itself.
//!
//! A failed check reports the number of the violated invariant. These modules check them:
//! - Raft's safety and the order within a log (I1 to I5, I8 to I10): `watch`, `claims`, `sequences`, `counted`, `elections`.
//! - Votes and acknowledgements wait for the disk (I6, I7): `promises`. The saved Raft state is true: `marks`.
//! - A transaction has one marker (I11): `markers`. Transactions as clients see them: `isolation`, `atomicity`, `zombies`.
//! - A partition has one owner in a group (I12): `generations`, `holders`. Committed offsets (I13): `commits`. These three get
//!   the records of `__consumer_offsets` from `group_log`.
//! - A broker's state equals that of other brokers and that on its disk (I14): `claims`, `cluster::rebuild`.
//! - Compaction (I15) and retention remove the right records: `compacted`, `run::archives`, `fronts`.
//! - Brokers repair damage, and change nothing else: `damage`, `cluster::repairs`.
//! - Compaction takes little room, lets replicas catch up, and leaves no due tombstones: `compactions`.
//! - Memory and message sizes stay within their limits (I16): `invariants` in `core`, and `cluster::effects`.
//! - Installing a snapshot gives the same state as replaying the log (I17): `claims`, `installs`.
//! - ListOffsets and OffsetForLeaderEpoch answer correctly (I18, I20, I21): `told`.
//! - Votes and leader epochs stay safe after the loss of a disk (I19, I22): `wiped`.
//! - The replicas in an ISR have the records: `in_sync`.
//! - Locks, counts, dead letters, resets and progress of share groups: `shares`, `share_log`, `share_resets`, `share_turns`.
//! - A full disk harms only writes to it: `room`.
//! - Conditional appends, and the ids and states of schema registries: `schemas`.

pub(crate) mod apart;
pub(crate) mod atomicity;
pub(crate) mod breach;
mod claims;
pub(crate) mod commits;
mod compacted;
pub(crate) mod compactions;
mod counted;
pub(crate) mod damage;
pub(crate) mod delivery;
mod elections;
pub(crate) mod frame;
mod fronts;
pub(crate) mod generations;
pub(crate) mod group_log;
pub(crate) mod history;
pub(crate) mod holders;
mod in_sync;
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
pub(crate) mod room;
pub(crate) mod schemas;
pub(crate) mod sequences;
mod share_log;
pub(crate) mod share_resets;
pub(crate) mod share_turns;
pub(crate) mod shares;
pub(crate) mod starts;
pub(crate) mod tasks;
pub(crate) mod tiers;
pub(crate) mod told;
pub(crate) mod transactions;
pub(crate) mod watch;
pub(crate) mod wiped;
pub(crate) mod witness;
pub(crate) mod zombies;
