//! Measures the free space of all data folders, and retries the operations that wait for it. [`ottla_core::disk::RoomWatch`] decides
//! what the measurements mean.

use super::Folders;
use crate::disk::volume_of;
use ottla_core::disk::Space;
use ottla_core::input::Input;
use slog::{info, warn};
use std::time::{Duration, Instant};

/// The longest time between two measurements while all folders have room, and while one has not.
const PAUSE: Duration = Duration::from_secs(1);
const PAUSE_WHILE_FULL: Duration = Duration::from_millis(100);

impl Folders {
    /// Measures if it is time, and tells the core what has changed.
    pub(super) fn look_for_room(&mut self) {
        let is_tight = self.is_full || self.disks().any(|(place, disk)| self.room.is_full(place) || disk.waits_for_room());
        if self.room.is_due() || self.measured_at.elapsed() >= if is_tight { PAUSE_WHILE_FULL } else { PAUSE } {
            self.measure();
        }
    }

    pub(super) fn measure(&mut self) {
        let spaces = self.places.iter_mut().map(|place| {
            let disk = place.disk.as_mut()?;
            disk.try_again();
            // If the kernel does not say, assume enough space: an append to a full volume reports it.
            let usable_bytes = volume_of(&place.spec.root).map_or(u64::MAX, |volume| volume.usable_bytes);
            let is_waiting = disk.waits_for_room();
            let spare_bytes = if is_waiting || self.stopping.is_some() { 0 } else { usable_bytes.saturating_sub(self.reserve) };
            disk.with_journal(|journal| journal.set_spare_bytes(spare_bytes));
            Some(Space { usable_bytes, is_waiting })
        });
        let spaces = spaces.collect();
        self.measured_at = Instant::now();
        let has_several = self.places.len() > 1;
        let places = (std::mem::take(&mut self.are_logs_new) && has_several)
            .then(|| self.disks().flat_map(|(place, disk)| disk.layout.logs().map(move |(log_id, _)| (log_id, place))).collect());
        let before: Vec<(usize, bool)> = self.disks().map(|(place, _)| (place, self.room.is_full(place))).collect();
        for news in self.room.measured(self.reserve, spaces, places) {
            self.inbox.send(Input::Folders(news));
        }
        for (place, was_full) in
            before.into_iter().filter(|(place, was_full)| has_several && self.room.is_full(*place) != *was_full)
        {
            let path = &self.places[place].spec.path;
            if was_full {
                info!(self.log, "the data folder {} has space again", path);
            } else {
                warn!(self.log, "the data folder {} is almost full: its partitions refuse new records", path);
            }
        }
        // While the meta log waits for space, no replica gets far.
        let is_full = self.room.are_all_full() || self.first().backlog.has(None) || crate::trouble::is_disk_full();
        if is_full != std::mem::replace(&mut self.is_full, is_full) {
            self.inbox.send(Input::DiskFull { is_full });
        }
    }
}
