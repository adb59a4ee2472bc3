//! Estimates the free disk space of each log: the host's last measurement, less the bytes that the broker has appended since.
//!
//! ```text
//! |        used        |     free     |    upper half    |    lower half    |
//!                      |              |<------------- reserve ------------->|
//!                      |<------------ spare ------------>|
//! ```
//!
//! Any record may take *free* bytes. Records that a partition needs for its next commit may take *spare* bytes. The lower half of
//! the reserve is for metadata, elections and deletions alone. `group/room.rs` applies these rules.

use crate::disk::{RoomReport, Space};
use crate::ids::{LogId, Term};
use crate::log::LogStart;
use crate::sorted::{SortedMap, SortedSet};

/// The entries or the snapshot for which a follower had no space.
#[derive(Debug, Clone, Copy)]
pub(super) struct Refusal {
    pub term: Term,
    pub bytes: u64,
    /// For a snapshot: the replica's tick at which it wants a new one, which may be smaller.
    pub until: Option<u64>,
}

/// The space of all logs of a broker. Each map has at most one element for each replica.
#[derive(Debug, Default)]
pub(crate) struct Room {
    pub(super) report: RoomReport,
    pub(super) places: SortedMap<LogId, usize>,
    /// The host's verdicts: all folders are full, or those of these logs.
    pub(super) is_full: bool,
    pub(super) full_logs: SortedSet<LogId>,
    /// The other shards. Each may have written as much as this one since the measurement.
    pub(super) rivals: u64,
    /// Bytes of all appends since the start.
    pub(super) appended_bytes: u64,
    /// Bytes that followers have taken in this round, and not appended yet.
    pub(super) arrived_bytes: u64,
    /// Uncommitted bytes of the partitions that this broker leads, and their sum.
    pub(super) uncommitted: SortedMap<LogId, u64>,
    pub(super) uncommitted_bytes: u64,
    pub(super) refusals: SortedMap<LogId, Refusal>,
    /// Bytes that the snapshots in progress still have to copy.
    pub(super) claims: SortedMap<LogId, u64>,
    /// The same of the other shards, for each folder.
    pub(super) rival_claims: SortedMap<usize, u64>,
    /// The log starts that leaders have sent in this round.
    pub(super) starts: SortedMap<LogId, LogStart>,
}

impl Room {
    pub(super) fn place(&self, log_id: LogId) -> usize {
        self.places.get(&log_id).copied().unwrap_or(0)
    }

    fn usable_bytes(&self, log_id: LogId) -> u64 {
        self.usable_bytes_in(self.place(log_id))
    }

    fn usable_bytes_in(&self, place: usize) -> u64 {
        let since = self.appended_bytes.saturating_sub(self.report.appended_bytes) + self.arrived_bytes;
        match self.report.folders.get(place).copied().flatten() {
            None => u64::MAX,
            Some(Space { is_waiting: true, .. }) => 0,
            Some(Space { usable_bytes, .. }) => usable_bytes.saturating_sub(since * (1 + self.rivals)),
        }
    }

    /// Bytes above the reserve on the volume of a log. 0 while it is full, and more than any disk has if the host does not say.
    pub(crate) fn free_bytes(&self, log_id: LogId) -> u64 {
        if self.is_full || self.full_logs.contains(&log_id) {
            return 0;
        }
        self.usable_bytes(log_id).saturating_sub(self.report.reserve_bytes)
    }

    /// Whether any log may be without free bytes.
    pub(super) fn has_full_folder(&self) -> bool {
        let is_full = |place: usize| self.usable_bytes_in(place) <= self.report.reserve_bytes;
        self.is_full || !self.full_logs.is_empty() || (0..self.report.folders.len()).any(is_full)
    }

    /// Bytes above the lower half of the reserve.
    pub(super) fn spare_bytes(&self, log_id: LogId) -> u64 {
        self.usable_bytes(log_id).saturating_sub(self.report.reserve_bytes / 2)
    }

    /// Whether the host has operations that wait for space.
    pub(super) fn has_backlog(&self) -> bool {
        self.report.folders.iter().flatten().any(|space| space.is_waiting)
    }

    /// Notes the uncommitted bytes of a log: 0 unless this broker leads it.
    pub(super) fn set_uncommitted(&mut self, log_id: LogId, bytes: u64) {
        let before = if bytes == 0 { self.uncommitted.remove(&log_id) } else { self.uncommitted.insert(log_id, bytes) };
        self.uncommitted_bytes = self.uncommitted_bytes + bytes - before.unwrap_or(0);
    }

    /// Forgets a replica that has ended.
    pub(super) fn forget(&mut self, log_id: LogId) {
        self.set_uncommitted(log_id, 0);
        self.refusals.remove(&log_id);
        self.claims.remove(&log_id);
        self.starts.remove(&log_id);
    }
}
