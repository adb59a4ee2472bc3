//! Passes news about free disk space to the replicas, and tells the broker which logs take no records. `raft/room.rs` has the rules.

use super::Replicas;
use super::removing::Removing;
use crate::disk::{FolderOrder, RoomReport};
use crate::ids::{BrokerId, LogId};
use crate::output::{Output, Outputs};
use crate::sorted::{SortedMap, SortedSet};
use bytes::{Buf, Bytes};

impl Replicas {
    /// Takes the host's measurement.
    #[doc(hidden)]
    pub fn set_room(&mut self, report: RoomReport) {
        self.disk.room.report = report;
    }

    /// Takes the data folder of each log.
    #[doc(hidden)]
    pub fn set_places(&mut self, places: SortedMap<LogId, usize>) {
        self.disk.room.places = places;
    }

    /// All data folders are full, or those of these logs.
    #[doc(hidden)]
    pub fn set_full_logs(&mut self, are_all_full: bool, logs: &SortedSet<LogId>) {
        self.disk.room.is_full = are_all_full;
        self.disk.room.full_logs.clone_from(logs);
    }

    /// Whether this broker, or too many of its followers, have no space for new records of a log.
    #[doc(hidden)]
    pub fn refuses_records(&self, log_id: LogId) -> bool {
        let room = &self.disk.room;
        room.free_bytes(log_id) == 0 || self.group(log_id).is_some_and(|group| group.refuses_records(&self.config, room))
    }

    /// The partitions that this broker leads on a disk without space for new records.
    #[doc(hidden)]
    pub fn led_without_space(&self) -> impl Iterator<Item = LogId> {
        let room = &self.disk.room;
        let groups = room.has_full_folder().then(|| self.groups()).into_iter().flatten();
        let led = groups.filter(|group| group.is_leader() && group.has_followers()).map(|group| group.id());
        led.filter(|log_id| *log_id != LogId::CONTROLLER && room.free_bytes(*log_id) == 0)
    }

    /// The followers of a log that could lead it: they have free space and all committed records.
    #[doc(hidden)]
    pub fn roomy_followers(&self, log_id: LogId) -> Vec<BrokerId> {
        self.group(log_id).map(|group| group.roomy_followers(&self.config)).unwrap_or_default()
    }

    /// A leader sends its log start to this full follower.
    pub(super) fn start_message(&mut self, from: BrokerId, mut body: Bytes) {
        let group = body.try_get_u64_le().ok().and_then(|log_id| self.group(LogId(log_id)));
        let Some((log_id, start)) = group.and_then(|group| Some((group.id(), group.decode_start(from, body)?))) else {
            self.dropped.refused += 1;
            return;
        };
        self.disk.room.starts.insert(log_id, start);
        self.touch(log_id);
    }

    /// The folder of a removed replica goes when its operations are complete. They must not wait for the space that this frees.
    pub(super) fn abandon_backlog(&self, out: &mut Outputs) {
        for (log_id, removing) in &self.removing {
            if matches!(removing, Removing::Waiting { left: 1.., .. }) && self.disk.room.has_backlog() {
                out.push(Output::Folders(FolderOrder::Abandon(*log_id)));
            }
        }
    }
}
