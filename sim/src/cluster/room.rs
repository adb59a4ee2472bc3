//! Connects a simulated disk that has a capacity (`disk/volume.rs`) with its broker.

use super::Cluster;
use super::event::Event;
use crate::disk::{DiskEvent, SimDisk};
use ottla_core::disk::FolderNews;
use ottla_core::ids::LogId;
use ottla_core::input::Input;

impl Cluster {
    /// Leaves a volume `room_bytes` above its reserve. It has all files if `pick` is 0, and else the logs whose bit is set.
    pub(crate) fn shrink_disk(&mut self, node: usize, room_bytes: u64, reserve_bytes: u64, pick: u64) {
        self.nodes[node].disk.shrink(room_bytes, reserve_bytes, pick);
        self.attend_disk(node);
    }

    /// The operator gives a broker a disk that is large enough for anything.
    pub(crate) fn enlarge_disk(&mut self, node: usize) {
        if self.nodes[node].disk.is_small() {
            self.change_room(node, SimDisk::enlarge);
        }
    }

    /// Tells a running broker if its free space has changed.
    pub(super) fn attend_disk(&mut self, node: usize) {
        if self.nodes[node].disk.is_small() && self.is_up(node) {
            self.change_room(node, SimDisk::attend);
        }
    }

    pub(super) fn abandon_backlog(&mut self, node: usize, log_id: LogId) {
        self.change_room(node, |disk, now| (disk.abandon_backlog(now, log_id), Vec::new()));
    }

    fn change_room(&mut self, node: usize, change: impl FnOnce(&mut SimDisk, u64) -> (Vec<DiskEvent>, Vec<FolderNews>)) {
        let (was_full, life) = (self.nodes[node].disk.is_full(), self.nodes[node].life);
        let (events, news) = change(&mut self.nodes[node].disk, self.now);
        if !self.is_up(node) {
            return;
        }
        for DiskEvent { at, id, is_written } in events {
            self.schedule(at, Event::Disk { node, life, id, is_written });
        }
        news.into_iter().for_each(|news| self.input(node, Input::Folders(news), 47, &[]));
        if was_full != self.nodes[node].disk.is_full() {
            self.counters.reserves_reached += u64::from(!was_full);
            self.tell_room(node);
        }
    }
}
