//! Gives a simulated disk a capacity. It then stays full until the broker deletes files. The decisions about space are those of
//! a real broker: [`RoomWatch`] and [`Backlog`].
//!
//! A simulated reserve has a few KiB, so that a short run can use it up. Metadata alone may need more, while it is tiny beside a
//! real reserve. So all files take space, but only records can fail to get it. Metadata waits only if the backlog holds it up.

use super::{DiskEvent, SimDisk, len64};
use ottla_core::disk::{Backlog, DiskAction, DiskOp, FileName, FolderNews, RoomWatch, Space};
use ottla_core::ids::LogId;
use ottla_core::record::BatchHeader;

const ENDLESS: Space = Space { usable_bytes: u64::MAX, is_waiting: false };

/// The size of a volume.
#[derive(Debug, Clone, Copy)]
struct Size {
    capacity_bytes: u64,
    reserve_bytes: u64,
    /// 0 if the volume has all files. Otherwise it is a further folder with the logs whose bit is set.
    pick: u64,
}

impl Size {
    fn has(self, log_id: Option<LogId>) -> bool {
        self.pick == 0 || log_id.is_some_and(|log_id| log_id != LogId::CONTROLLER && self.pick >> (log_id.0 % 64) & 1 == 1)
    }
}

/// The space of a disk, and what its broker's process knows of it.
#[derive(Debug, Default)]
pub(super) struct Volume {
    size: Option<Size>,
    watch: RoomWatch,
    backlog: Backlog,
}

fn has_records(action: &DiskAction) -> bool {
    let DiskAction::Append { file, data, .. } = action else { return false };
    let are_private = || data.iter().all(|batch| BatchHeader::parse(batch).is_ok_and(|header| header.is_private()));
    file.log_id() != Some(LogId::CONTROLLER)
        && (matches!(file, FileName::Copy { .. } | FileName::Archive { .. })
            || matches!(file, FileName::Segment { .. }) && !are_private())
}

impl SimDisk {
    /// From now on, the volume has space for its present files, `room_bytes` more, and the reserve.
    pub(crate) fn shrink(&mut self, room_bytes: u64, reserve_bytes: u64, pick: u64) {
        let size = Size { capacity_bytes: 0, reserve_bytes, pick };
        let capacity_bytes = (self.used_bytes(size) + reserve_bytes).saturating_add(room_bytes);
        self.volume.size = Some(Size { capacity_bytes, ..size });
    }

    /// Whether the disk has a capacity.
    pub(crate) fn is_small(&self) -> bool {
        self.volume.size.is_some()
    }

    /// Takes the capacity away, and returns as [`SimDisk::attend`] does.
    pub(crate) fn enlarge(&mut self, now: u64) -> (Vec<DiskEvent>, Vec<FolderNews>) {
        self.shrink(u64::MAX, 0, 0);
        let attended = self.attend(now);
        self.volume.size = None;
        attended
    }

    fn used_bytes(&self, size: Size) -> u64 {
        let files = self.files.iter().map(|(name, file)| (name.log_id(), len64(&file.data)));
        let coming = self.pending.values().filter(|op| !op.is_applied).map(|op| (op.action.log_id(), op.action.appended_bytes()));
        files.chain(coming).filter(|(log_id, _)| size.has(*log_id)).map(|(_, bytes)| bytes).sum()
    }

    fn space(&self, size: Size) -> Space {
        let usable_bytes = size.capacity_bytes.saturating_sub(self.used_bytes(size));
        Space { usable_bytes, is_waiting: !self.volume.backlog.is_empty() }
    }

    /// The space on the volume of a log, and its reserve.
    pub(crate) fn space_of(&self, log_id: LogId) -> (Space, u64) {
        self.volume.size.filter(|size| size.has(Some(log_id))).map_or((ENDLESS, 0), |size| (self.space(size), size.reserve_bytes))
    }

    /// The operations that wait for space.
    pub(crate) fn backlog(&self) -> &Backlog {
        &self.volume.backlog
    }

    /// Whether the last measurement has found all folders full.
    pub(crate) fn is_full(&self) -> bool {
        self.volume.watch.are_all_full()
    }

    fn fits(&self, action: &DiskAction) -> bool {
        self.volume
            .size
            .filter(|size| size.has(action.log_id()) && has_records(action))
            .is_none_or(|size| action.appended_bytes() <= self.space(size).usable_bytes || self.abandoned_log(action).is_some())
    }

    /// Accepts an operation. Pass the returned events to [`SimDisk::advance`] at their times. There are none if it waits for space.
    pub fn submit(&mut self, now: u64, op: DiskOp) -> Vec<DiskEvent> {
        self.volume.watch.count(&op.action);
        self.offer_to_journal(now, op).map_or_else(Vec::new, |op| self.begin_or_wait(now, op))
    }

    /// The free space beyond the reserve.
    pub(super) fn spare_bytes(&self) -> u64 {
        self.volume.size.map_or(u64::MAX, |size| self.space(size).usable_bytes.saturating_sub(size.reserve_bytes))
    }

    pub(super) fn begin_or_wait(&mut self, now: u64, op: DiskOp) -> Vec<DiskEvent> {
        if !self.volume.backlog.holds_up(&op.action) && self.fits(&op.action) {
            return self.begin(now, op);
        }
        self.disk_full += 1;
        self.volume.backlog.push(op);
        Vec::new()
    }

    /// Begins the waiting operations that fit now, and measures the volume.
    pub(crate) fn attend(&mut self, now: u64) -> (Vec<DiskEvent>, Vec<FolderNews>) {
        let Some(size) = self.volume.size else { return Default::default() };
        let (mut backlog, mut events) = (std::mem::take(&mut self.volume.backlog), Vec::new());
        backlog.retry(|op| {
            let fits = self.fits(&op.action);
            if fits {
                events.extend(self.begin(now, op.clone()));
            }
            fits
        });
        self.volume.backlog = backlog;
        let folders = (size.pick != 0).then_some(ENDLESS).into_iter().chain([self.space(size)]).map(Some).collect();
        let places = self.picked(size.pick).into_iter().map(|log_id| (log_id, 1)).collect();
        (events, self.volume.watch.measured(size.reserve_bytes, folders, Some(places)))
    }

    /// Ends the waiting operations of a removed log.
    pub(crate) fn abandon_backlog(&mut self, now: u64, log_id: LogId) -> Vec<DiskEvent> {
        self.volume.backlog.abandon(log_id).into_iter().flat_map(|op| self.refuse(now, op)).collect()
    }

    /// A process has ended, or begins.
    pub(super) fn forget_room(&mut self) {
        (self.volume.watch, self.volume.backlog) = (RoomWatch::default(), Backlog::with_mutant(self.mutant));
    }
}
