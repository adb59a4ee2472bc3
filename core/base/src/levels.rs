//! Defines the levels of the feature `ottla.version`.
//!
//! A *feature level* is a set of formats on disk and between brokers. A cluster writes the formats of a level only after it has
//! finalized that level, which all its brokers must support. So in a rolling upgrade, brokers of the old and the new release can
//! run together.
//! - Level 0: the brokers are those of `controller.quorum.voters`, and the replicas of a partition never change.
//! - Level 1: brokers join and leave, and replicas can move.
//! - Level 2: the controller's log has ACLs, SCRAM users, delegation tokens and quotas.
//! - Level 3: logs are compacted in pieces, and the index of a compacted file has a hash for each row.
//! - Level 4: a data folder may have a journal, with records that its segments lack.
//! - Level 5: logs have the records of share groups and streams groups, imported batches, and lists of remote segments.
//! - Level 6: the settings of a group name the user of its dead letters, and replicas compare their batches. Topics can
//!   demand racks, and the metadata knows which partitions a person has assigned.

/// The highest level that this version knows.
pub const LEVEL_MAX: u16 = 6;
/// The first level with ACLs, users, tokens and quotas.
pub const ACCESS_LEVEL: u16 = 2;
/// The first level with the formats for compaction in pieces and for the repair of damage.
pub const HEALING_LEVEL: u16 = 3;
/// The first level with a journal.
pub const JOURNAL_LEVEL: u16 = 4;
/// The first level with share groups and streams groups.
pub const SHARE_LEVEL: u16 = 5;
/// The first level with imported batches and tiered storage.
pub const REMOTE_LEVEL: u16 = 5;
/// The first level that stores the user of a group's dead letters.
#[doc(hidden)]
pub const LETTER_USER_LEVEL: u16 = 6;
/// The first level at which replicas compare their batches.
#[doc(hidden)]
pub const COMPARISON_LEVEL: u16 = 6;
/// The first level whose brokers check each other's remote stores, and give up remote records.
#[doc(hidden)]
pub const REMOTE_CHECK_LEVEL: u16 = 6;
/// The first level with `min.insync.racks`, pinned partitions, and reports of traffic.
#[doc(hidden)]
pub const SITES_LEVEL: u16 = 6;
/// Kafka's tools show the level as a feature with this name.
pub const LEVEL_FEATURE: &str = "ottla.version";
