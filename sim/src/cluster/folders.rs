//! Simulates faults of a broker's additional data folder: the folder fails, works again, or is lost.

use super::event::Event;
use super::{Cluster, n64};
use crate::dice::{Stream, draw};
use crate::disk::CrashKind;
use crate::look::Lane;
use ottla_core::disk::FolderNews;
use ottla_core::ids::LogId;
use ottla_core::input::Input;

/// The label of the band.
const FAILED: &str = "missing a folder";

impl Cluster {
    /// The folder with the logs that `pick` has a bit for fails. After `us`, if given, it works again and the broker restarts.
    pub(crate) fn fail_folder(&mut self, node: usize, pick: u64, us: Option<u64>) {
        let disk = &mut self.nodes[node].disk;
        let logs = disk.picked(pick);
        if logs.is_empty() || disk.has_failed_folder() {
            return;
        }
        self.counters.folders_failed += 1;
        for change in disk.fail_folder(&logs) {
            self.disk_changed(node, change);
        }
        self.band(Lane::Disk(node), FAILED, u64::MAX);
        if self.is_up(node) {
            self.tell_offline(node, logs.into_iter().collect());
        }
        if let Some(us) = us {
            self.schedule(self.now + us, Event::FolderBack { node });
        }
    }

    pub(super) fn tell_offline(&mut self, node: usize, logs: Vec<LogId>) {
        self.input(node, Input::Folders(FolderNews::Offline(logs)), 45, &[]);
    }

    /// The next start of the broker finds its failed folder working.
    pub(crate) fn mend_folder(&mut self, node: usize) {
        self.nodes[node].disk.mend_folder();
        self.tell(|recorder| recorder.end_band(Lane::Disk(node), FAILED));
    }

    /// The operator has repaired the folder, and restarts the broker in any way.
    pub(super) fn folder_back(&mut self, node: usize) {
        if !self.nodes[node].disk.has_failed_folder() {
            return;
        }
        self.trace.fault(self.now, Some(node), format!("the folder of broker {node} works again"));
        self.mend_folder(node);
        let mut dice = draw(self.seed, Stream::Disk, &[n64(node), self.nodes[node].life, u64::MAX, 15]);
        let down_us = dice.log_between(1_000, 500_000);
        match dice.below(3) {
            0 => self.crash(node, CrashKind::PowerCut, Some(down_us)),
            1 => self.crash(node, CrashKind::Kill, Some(down_us)),
            _ => self.stop(node, down_us),
        }
    }

    /// Ends a broker, and gives up the folder with the logs that `pick` has a bit for. The broker restarts after `down_us`, if
    /// given. Does nothing and returns false until all brokers know their promises, as [`Cluster::wipe`] does.
    pub(crate) fn lose_folder(&mut self, node: usize, pick: u64, down_us: Option<u64>) -> bool {
        if !(0..self.shape.brokers).all(|any| self.watch.is_whole(any)) {
            return false;
        }
        self.crash(node, CrashKind::Kill, down_us);
        let logs = self.nodes[node].disk.picked(pick);
        self.nodes[node].disk.lose_folder(&logs);
        self.mend_folder(node);
        self.watch.gave_up(node, &logs);
        self.look_at_disk(node);
        self.counters.folders_lost += u64::from(!logs.is_empty());
        true
    }
}
