//! Measures the free space of all data folders, and retries the operations that wait for it. [`ottla_core::disk::RoomWatch`] decides
//! what the measurements mean. A stalled folder counts as one whose operations wait for space.

use super::{Folders, Place};
use crate::disk::volume_of;
use ottla_core::disk::{Space, Volume};
use ottla_core::input::Input;
use slog::{info, warn};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

/// The longest time between two measurements while all folders have room, and while one has not.
const PAUSE: Duration = Duration::from_secs(1);
const PAUSE_WHILE_FULL: Duration = Duration::from_millis(100);

/// The volume of a folder, as the deciding thread knows it.
#[derive(Debug, Default)]
pub(super) struct Gauge {
    last: Measurement,
    next: Option<Receiver<Measurement>>,
    is_stalled: bool,
}

#[derive(Debug, Default)]
struct Measurement {
    volume: Option<Volume>,
    is_waiting: bool,
    /// The bytes of all appends to the folder before it.
    taken_bytes: u64,
    has_meta_backlog: bool,
}

impl Gauge {
    pub fn volume(&self) -> Option<Volume> {
        self.last.volume
    }
}

/// If the kernel does not say, assume enough space: an append to a full volume reports it.
fn usable_bytes(volume: Option<Volume>) -> u64 {
    volume.map_or(u64::MAX, |volume| volume.usable_bytes)
}

impl Place {
    /// Asks for a measurement. The journal leaves `kept_bytes` free.
    fn measure(&mut self, kept_bytes: u64) {
        let Some(disk) = &mut self.disk else { return };
        let ((sender, next), taken_bytes) = (channel(), disk.taken_bytes);
        self.gauge.next = Some(next);
        disk.tell(move |disk| {
            disk.try_again();
            let (volume, is_waiting) = (volume_of(disk.layout.root()), disk.waits_for_room());
            let spare_bytes = if is_waiting { 0 } else { usable_bytes(volume).saturating_sub(kept_bytes) };
            disk.with_journal(|journal| journal.set_spare_bytes(spare_bytes));
            // A thread that is never idle has no other time for this.
            disk.expire();
            let _ = sender.send(Measurement { volume, is_waiting, taken_bytes, has_meta_backlog: disk.backlog.has(None) });
            disk.report.wake_from_folder();
        });
    }

    /// Returns whether there is a new measurement, or a stall has begun or ended.
    fn read_gauge(&mut self, log: &slog::Logger) -> bool {
        let Place { disk: Some(disk), gauge, spec, .. } = self else { return false };
        let was_stalled = std::mem::replace(&mut gauge.is_stalled, disk.queue().is_stalled());
        if gauge.is_stalled && !was_stalled {
            warn!(log, "the disk of the data folder {} has stalled: the folder counts as full until it catches up", spec.path);
        } else if was_stalled && !gauge.is_stalled {
            info!(log, "the disk of the data folder {} has caught up", spec.path);
        }
        let Some(last) = gauge.next.as_ref().and_then(|next| next.try_recv().ok()) else {
            return was_stalled != gauge.is_stalled;
        };
        (gauge.last, gauge.next) = (last, None);
        true
    }

    /// The core takes a report to cover all appends until now, so this subtracts those since the measurement.
    fn space(&self) -> Option<Space> {
        let Gauge { last, is_stalled, .. } = &self.gauge;
        let since = self.disk.as_ref()?.taken_bytes - last.taken_bytes;
        Some(Space { usable_bytes: usable_bytes(last.volume).saturating_sub(since), is_waiting: last.is_waiting || *is_stalled })
    }
}

impl Folders {
    /// Measures if it is time, and tells the core what has changed.
    pub(super) fn look_for_room(&mut self) {
        let now = Instant::now();
        if now >= self.looked_at + PAUSE {
            self.looked_at = now;
            self.disks().for_each(|(_, disk)| disk.queue().look());
        }
        let is_tight = self.is_full || self.disks().any(|(place, disk)| self.room.is_full(place) || disk.waits_for_room());
        if self.room.is_due() || now >= self.measured_at + if is_tight { PAUSE_WHILE_FULL } else { PAUSE } {
            self.measure_where(|place| place.gauge.next.is_none());
        }
        if self.places.iter_mut().fold(false, |has_news, place| place.read_gauge(&self.log) | has_news) {
            self.tell_room();
        }
    }

    /// Asks all folders for a new measurement, which also tells their journals how much space they may take.
    pub(super) fn measure(&mut self) {
        self.measure_where(|_| true);
    }

    fn measure_where(&mut self, is_meant: impl Fn(&Place) -> bool) {
        let kept_bytes = if self.stopping.is_some() { u64::MAX } else { self.reserve };
        self.places.iter_mut().filter(|place| is_meant(place)).for_each(|place| place.measure(kept_bytes));
        self.measured_at = Instant::now();
    }

    fn tell_room(&mut self) {
        let spaces = self.places.iter().map(Place::space).collect();
        let has_several = self.places.len() > 1;
        let places = (std::mem::take(&mut self.are_logs_new) && has_several).then(|| {
            (0..).zip(&self.places).flat_map(|(place, one)| one.logs.keys().map(move |log_id| (*log_id, place))).collect()
        });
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
            } else if !self.places[place].gauge.is_stalled {
                warn!(self.log, "the data folder {} is almost full: its partitions refuse new records", path);
            }
        }
        // While the meta log waits for space, no replica gets far.
        let is_full = self.room.are_all_full() || self.places[0].gauge.last.has_meta_backlog || crate::trouble::is_disk_full();
        if is_full != std::mem::replace(&mut self.is_full, is_full) {
            self.inbox.send(Input::DiskFull { is_full });
        }
    }
}
