//! Simulates an additional data folder that fails or is lost. The folder may hold any log except the controller's.
//!
//! The simulated disk has no symbolic links, and never moves a log between data folders. A real broker handles both outside its
//! state machine, which is the part that the simulator tests. Source: the contract in `core/base/src/disk.rs`.

use super::{DiskChange, DiskEvent, Pending, SimDisk, is_of};
use crate::dice::{Draw, Stream, draw};
use ottla_core::disk::{DiskAction, DiskOp, Inventory};
use ottla_core::ids::LogId;
use ottla_core::sorted::SortedSet;

/// The logs that the broker can't use.
#[derive(Debug, Default)]
pub(super) struct Further {
    pub offline: SortedSet<LogId>,
    /// Whether the next start finds the folder still failed.
    pub is_failed: bool,
    /// Whether the running broker has started without the folder. Then a `CreateLog` is for a new replica.
    pub is_from_start: bool,
    pub lost: SortedSet<LogId>,
}

impl Further {
    /// The log is deleted, or begins again.
    pub fn forget(&mut self, log_id: LogId) -> bool {
        self.offline.remove(&log_id) | self.lost.remove(&log_id)
    }
}

impl SimDisk {
    /// The partitions whose bit is set in `pick`, by the id of the log.
    pub(crate) fn picked(&self, pick: u64) -> SortedSet<LogId> {
        self.logs.keys().copied().filter(|log_id| *log_id != LogId::CONTROLLER && pick >> (log_id.0 % 64) & 1 == 1).collect()
    }

    /// Whether the folder has failed, and no start has found it working since.
    pub(crate) fn has_failed_folder(&self) -> bool {
        self.further.is_failed || !self.further.offline.is_empty()
    }

    /// The folder with these logs fails. Any of their open operations may still happen, and their open fsyncs may fail.
    pub(crate) fn fail_folder(&mut self, logs: &SortedSet<LogId>) -> Vec<DiskChange> {
        let mut dice = draw(self.seed, Stream::Disk, &[self.node, self.life, u64::MAX, 14]);
        (self.further.is_failed, self.further.is_from_start) = (true, false);
        self.further.offline.extend(logs.difference(&self.further.lost));
        let (mut pending, mut changes) = (std::mem::take(&mut self.pending), Vec::new());
        for op in pending.values_mut() {
            if self.abandoned_log(&op.action).is_some() {
                self.abandon(op, &mut dice, &mut changes);
            }
        }
        self.pending = pending;
        changes
    }

    fn abandon(&mut self, op: &mut Pending, dice: &mut Draw, changes: &mut Vec<DiskChange>) {
        if let DiskAction::Append { file, .. } = &op.action {
            if let Some(slot) = self.files.get_mut(file).filter(|_| op.is_applied && dice.below(2) == 0) {
                slot.fail_sync(op.end, dice);
            }
        } else if dice.below(2) == 0 {
            // As in a crash, only operations that complete are checked.
            let _unreported = self.apply(op, changes);
        }
        (op.is_applied, op.is_abandoned) = (true, true);
    }

    /// The offline log of an operation that the host does not perform.
    pub(crate) fn abandoned_log(&self, action: &DiskAction) -> Option<LogId> {
        let is_performed = matches!(action, DiskAction::RemoveLog { .. })
            || matches!(action, DiskAction::CreateLog { .. }) && self.further.is_from_start;
        action.log_id().filter(|log_id| !is_performed && self.further.offline.contains(log_id))
    }

    /// Accepts an operation of an offline log.
    pub(super) fn refuse(&mut self, at: u64, DiskOp { id, action }: DiskOp) -> Vec<DiskEvent> {
        let (fails, is_full, is_lie, misread) = Default::default();
        self.pending
            .insert(id, Pending { action, is_applied: true, is_abandoned: true, end: 0, fails, is_full, is_lie, misread });
        vec![DiskEvent { at, id, is_written: false }]
    }

    /// The next start finds the folder working.
    pub(crate) fn mend_folder(&mut self) {
        self.further.is_failed = false;
    }

    /// The operator gives up the folder with these logs. The process must have ended.
    pub(crate) fn lose_folder(&mut self, logs: &SortedSet<LogId>) {
        assert!(self.pending.is_empty(), "only a broker that is down loses a folder");
        self.files.retain(|name, _| !logs.iter().any(|log_id| is_of(*name, *log_id)));
        self.further.offline.retain(|log_id| !logs.contains(log_id));
        self.further.lost.extend(logs);
    }

    /// What a start finds: nothing of a failed folder but the names of its logs.
    pub(crate) fn listed(&self) -> Inventory {
        let mut inventory = self.inventory();
        let among = |logs: &SortedSet<LogId>| inventory.logs.iter().copied().filter(|log_id| logs.contains(log_id)).collect();
        (inventory.offline, inventory.lost) = (among(&self.further.offline), among(&self.further.lost));
        inventory.files.retain(|(name, _)| name.log_id().is_none_or(|log_id| !self.further.offline.contains(&log_id)));
        inventory
    }
}
