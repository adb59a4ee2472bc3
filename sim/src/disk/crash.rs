//! Simulates a crash of the machine or the process. Afterwards, the disk has everything that was fsynced, and any combination of
//! the rest.

use super::file::{Kept, SECTOR};
use super::{SimDisk, index, is_of, len64};
use crate::dice::{Draw, Stream, draw};
use ottla_core::disk::{DiskAction, FileName};
use ottla_core::ids::LogId;

pub use ottla_plan::CrashKind;

/// The losses of files in a crash.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CrashLoss {
    /// Files that kept some unsynced sectors and lost others.
    pub torn: u64,
    /// Files that lost all unsynced bytes.
    pub lost: u64,
    /// Files that vanished.
    pub vanished: u64,
}

impl SimDisk {
    /// The process ends. Afterwards, the disk has what the next start will find.
    pub fn crash(&mut self, kind: CrashKind) -> CrashLoss {
        let mut dice = draw(self.seed, Stream::Disk, &[self.node, self.life, u64::MAX]);
        self.forget_room();
        let promised = self.crash_journal();
        let pending = std::mem::take(&mut self.pending);
        // An operation in flight may be lost. Appends to one file happen in order, so a lost one takes all later ones with it.
        let mut stopped: Vec<FileName> = Vec::new();
        for (_, mut op) in pending {
            if op.is_applied {
                continue;
            }
            if op.is_full
                && let DiskAction::Append { file, position, data, .. } = &op.action
            {
                // A part of it may be there, because the broker has not truncated it yet.
                if !stopped.contains(file)
                    && let Some(slot) = self.files.get_mut(file)
                    && len64(&slot.data) == *position
                {
                    let bytes: Vec<u8> = data.iter().flat_map(|part| part.iter().copied()).collect();
                    slot.append(&bytes[..index(dice.below(len64(&bytes)))]);
                }
                stopped.push(*file);
                continue;
            }
            let happens = dice.below(2) == 0;
            let file = match &op.action {
                DiskAction::Append { file, .. } | DiskAction::Truncate { file, .. } => Some(*file),
                DiskAction::CreateLog { .. }
                | DiskAction::RemoveLog { .. }
                | DiskAction::Read { .. }
                | DiskAction::Inspect { .. }
                | DiskAction::Overwrite { .. }
                | DiskAction::Rename { .. }
                | DiskAction::Remove { .. } => None,
            };
            match (&op.action, file) {
                (_, Some(file)) if stopped.contains(&file) => {}
                (_, Some(file)) if !happens => stopped.push(file),
                (DiskAction::RemoveLog { log_id }, None) => self.remove_some(*log_id, &mut dice),
                (DiskAction::Overwrite { file, position, data }, None) if !happens => {
                    // Only its first sectors arrive.
                    let end = (position + dice.below(len64(data))) / SECTOR * SECTOR;
                    if end > *position {
                        self.overwrite(*file, *position, &data[..index(end - position)], &mut Vec::new());
                    }
                }
                (DiskAction::Remove { files }, None) => {
                    for file in files {
                        if dice.below(2) == 0 {
                            self.files.remove(file);
                        }
                    }
                }
                (DiskAction::Rename { files }, None) => {
                    for (from, to) in files {
                        if dice.below(2) == 0 {
                            self.rename(*from, *to, &mut Vec::new());
                        }
                    }
                }
                (_, _) if happens => {
                    // Ignore broken rules here: the process has ended. Every operation that completed in time was checked.
                    let _unreported = self.apply(&mut op, &mut Vec::new());
                    if let (CrashKind::Kill, DiskAction::Truncate { .. }) = (kind, &op.action) {
                        self.harden(&op, &mut Vec::new());
                    }
                }
                (_, _) => {}
            }
        }
        let preallocated = self.preallocated(kind);
        // A new file without an append may still exist, empty. Mostly, the entry that `submit` created goes away.
        let mut loss = CrashLoss::default();
        match kind {
            CrashKind::Kill => {
                self.files.retain(|_, file| file.is_named || !file.data.is_empty() || dice.below(4) == 0);
                self.evict();
            }
            CrashKind::PowerCut => self.lose_unsynced(&mut dice, &mut loss),
        }
        self.leave_zeros(preallocated, &mut dice);
        let logs = &self.logs;
        self.files.retain(|name, _| name.log_id().is_none_or(|log_id| logs.contains_key(&log_id)));
        self.replay_journal(promised);
        loss
    }

    /// Evicts some pages of a failed sync. From now on, reads of them return what the disk has.
    pub(crate) fn evict(&mut self) {
        let mut dice = draw(self.seed, Stream::Disk, &[self.node, self.life, u64::MAX, 13]);
        for file in self.files.values_mut().filter(|file| file.has_clean()) {
            file.evict(self.settings.eviction_ppm, &mut dice);
        }
    }

    fn remove_some(&mut self, log_id: LogId, dice: &mut Draw) {
        if dice.below(2) == 0 {
            return;
        }
        let names: Vec<FileName> = self.files.keys().copied().filter(|name| is_of(*name, log_id)).collect();
        let all = dice.below(2) == 0;
        let mut left = false;
        for name in names {
            if all || dice.below(2) == 0 {
                self.files.remove(&name);
            } else {
                left = true;
            }
        }
        if !left {
            self.logs.remove(&log_id);
        }
    }

    fn lose_unsynced(&mut self, dice: &mut Draw, loss: &mut CrashLoss) {
        let mut gone_logs = Vec::new();
        for (log_id, folder) in &self.logs {
            if !folder.is_named && dice.below(2) == 0 {
                gone_logs.push(*log_id);
            }
        }
        for log_id in gone_logs {
            self.logs.remove(&log_id);
            let before = self.files.len();
            self.files.retain(|name, _| !is_of(*name, log_id));
            loss.vanished += u64::try_from(before - self.files.len()).expect("small");
        }
        let mut vanished = Vec::new();
        for (name, file) in &mut self.files {
            if !file.is_named && dice.below(2) == 0 {
                vanished.push(*name);
                continue;
            }
            if file.durable() == len64(&file.data) {
                continue;
            }
            match file.lose_power(dice) {
                Kept::All => {}
                Kept::Nothing => loss.lost += 1,
                Kept::Torn => loss.torn += 1,
            }
        }
        for name in vanished {
            self.files.remove(&name);
            loss.vanished += 1;
        }
        for folder in self.logs.values_mut() {
            folder.is_named = true;
        }
    }
}
