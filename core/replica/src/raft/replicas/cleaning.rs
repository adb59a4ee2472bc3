//! Passes the results of background compaction work to the replicas, and sets the resource limits for compaction.

use super::Replicas;
use crate::ids::LogId;
use crate::log::Compaction;
use crate::raft::CleanerLimits;

impl Replicas {
    /// The host has computed a step of a compaction.
    pub fn computed(&mut self, compaction: Box<Compaction>) {
        let log_id = compaction.log_id();
        if let Some(group) = self.groups.get_mut(&log_id) {
            group.computed(compaction);
            self.touch(log_id);
        }
    }

    /// The disk has less free space than its reserve, or enough again.
    pub fn set_disk_full(&mut self, is_full: bool) {
        if let Some(log_id) = self.cleaner.set_disk_full(is_full) {
            self.touch(log_id);
        }
    }

    /// Bytes above the reserve on the volume of a log.
    #[doc(hidden)]
    pub fn room_to_compact(&self, log_id: LogId) -> u64 {
        self.disk.room.free_bytes(log_id)
    }

    /// Sets how much compactions may use.
    pub fn set_cleaner_limits(&mut self, limits: CleanerLimits) {
        self.cleaner.limits = CleanerLimits { table_bytes_max: self.shard.part_of(limits.table_bytes_max), ..limits };
    }
}
