//! Defines the replication settings: those of each Raft group, and those that all replicas of a broker share.
//!
//! The election timeout must be longer than the heartbeat interval (`heartbeat_ticks < election_ticks`). Otherwise the broker
//! panics when it creates a Raft group.

use crate::ids::BrokerId;
use crate::log::ProducerRules;
use crate::mutant::Mutant;

/// Timing and sizes of raft groups. The simulator draws them for each seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaftSettings {
    /// Milliseconds of one tick.
    pub tick_ms: u64,
    /// The groups are spread over so many parts of a tick. Group g gets its tick in part `g mod tick_phases`.
    pub tick_phases: u64,
    /// Ticks without a leader before an election; each replica draws a few more.
    pub election_ticks: usize,
    /// Ticks between heartbeats.
    pub heartbeat_ticks: usize,
    /// Ask the other voters before an election (pre-vote).
    pub pre_vote: bool,
    /// A leader that does not hear from a majority steps down.
    pub check_quorum: bool,
    /// Append messages in flight per follower.
    pub inflight_max: usize,
    /// Bytes of entries per append message.
    pub message_bytes_max: usize,
    /// Bytes of entries that a group keeps in memory, beyond those that are not on disk yet.
    pub tail_bytes_max: usize,
    /// Size at which the meta log continues in a new file.
    pub meta_bytes_max: u64,
    /// Upper bound for the size of a segment, whatever `segment.bytes` says. Kafka's smallest `segment.bytes` is 1 MiB. The
    /// simulator draws smaller segments, because many bugs live at their borders.
    pub segment_bytes_cap: u64,
    /// The controller's log grows by at least this much between two snapshots of the cluster's state.
    pub controller_segment_bytes_min: u64,
    /// An active segment grows by this much between two recovery points. Startup reads only what follows the last one.
    pub recovery_point_bytes: u64,
    /// Producers with acks=1 wait while the leader has to fsync more bytes of their partition than this.
    pub unsynced_bytes_max: usize,
    /// Milliseconds after which a leader tells its followers of a commit, if no append has done so. `u64::MAX`: only with the
    /// next heartbeat.
    pub commit_news_ms: u64,
    /// Ticks without a new entry after which a group goes to sleep. `u64::MAX`: never.
    pub idle_ticks: u64,
    /// Ticks after which a sleeping group wakes by itself; each group adds up to as many again.
    pub sleep_ticks: u64,
    /// A start does not create existing folders again, and the only replica of a partition leads without a no-op. Only the
    /// simulator turns this off, so that its saved plans keep their timing.
    pub starts_without_writes: bool,
}

impl Default for RaftSettings {
    fn default() -> Self {
        RaftSettings {
            tick_ms: 100,
            tick_phases: 5,
            election_ticks: 9,
            heartbeat_ticks: 2,
            pre_vote: true,
            check_quorum: true,
            inflight_max: 32,
            message_bytes_max: crate::limits::PEER_APPEND_BYTES_MAX,
            tail_bytes_max: 8 * 1024 * 1024,
            meta_bytes_max: 16 * 1024 * 1024,
            segment_bytes_cap: u64::MAX,
            controller_segment_bytes_min: crate::limits::CONTROLLER_SEGMENT_BYTES_MIN,
            // A quarter less than 32 MiB: the log grows on while the files of a recovery point are written.
            recovery_point_bytes: 24 * 1024 * 1024,
            unsynced_bytes_max: crate::limits::LEADER_UNSYNCED_BYTES_MAX,
            commit_news_ms: 4,
            idle_ticks: 30,
            sleep_ticks: 6_000,
            starts_without_writes: true,
        }
    }
}

/// Settings of the replication engine.
#[derive(Clone, Debug)]
pub struct ReplicasConfig {
    /// This broker.
    pub broker: BrokerId,
    /// The voters with which the controller's log began, ascending. Empty if this broker does not know them.
    pub voters: Vec<BrokerId>,
    /// Seed for all random numbers until the next restart.
    pub seed: u64,
    /// Timing and sizes.
    pub raft: RaftSettings,
    /// Default size of a segment: Kafka's `log.segment.bytes`.
    pub segment_bytes_max: u64,
    /// When the broker forgets producers.
    pub producers: ProducerRules,
    /// Whether this version can read a snapshot of the cluster's state. The controller's group refuses other snapshots.
    pub is_cluster_state: fn(&[u8]) -> bool,
    /// The active deliberate bug.
    pub mutant: Mutant,
}
