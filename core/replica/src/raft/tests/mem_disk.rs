//! A disk in memory. It completes operations in any order that a real disk could choose, and a power cut loses bytes that were
//! not fsynced.

use crate::disk::{DiskAction, DiskDone, DiskOp, DiskStage, FileName, Inventory};
use crate::ids::{DiskId, LogId};
use crate::random::Random;
use crate::sorted::{SortedMap, SortedSet};
use bytes::Bytes;

#[derive(Debug, Clone, Default)]
pub(super) struct MemFile {
    pub data: Vec<u8>,
    pub durable: Vec<u8>,
}

impl MemFile {
    /// The bytes that a read past the page cache or startup after a power cut finds. The file has its full length, with zeros
    /// where nothing was written.
    pub(super) fn on_disk(&self) -> Vec<u8> {
        let mut data = self.durable.clone();
        data.resize(self.data.len(), 0);
        data
    }
}

#[derive(Debug, Default)]
pub(super) struct MemDisk {
    pub files: SortedMap<FileName, MemFile>,
    pub groups: SortedSet<LogId>,
    pub pending: Vec<DiskOp>,
    pub syncs: Vec<(DiskId, FileName, usize)>,
    /// No fsync completes.
    pub is_stalled: bool,
    /// An fsync failed. Later ones succeed without writing the bytes that it missed.
    pub has_failed: bool,
}

impl MemDisk {
    /// Completes one random operation or fsync that the disk may complete now.
    pub(super) fn perform(&mut self, random: &mut Random) -> Option<DiskDone> {
        let syncs = if self.is_stalled { 0 } else { self.syncs.len() };
        let choices = self.pending.len() + syncs;
        if choices == 0 {
            return None;
        }
        let mut choice = usize::try_from(random.below(choices as u64)).expect("small");
        if choice >= self.pending.len() {
            let file = self.syncs[choice - self.pending.len()].1;
            let at = self.syncs.iter().position(|(_, other, _)| *other == file).expect("it is there");
            let (id, file, end) = self.syncs.remove(at);
            if let Some(mem) = self.files.get_mut(&file)
                && mem.durable.len() < end
            {
                mem.durable = mem.data[..end].to_vec();
            }
            return Some(DiskDone { id, stage: DiskStage::Durable });
        }
        if let DiskAction::Append { file, .. } = &self.pending[choice].action {
            let same = |op: &DiskOp| matches!(&op.action, DiskAction::Append { file: other, .. } if other == file);
            choice = self.pending.iter().position(same).expect("it is there");
        }
        let op = self.pending.remove(choice);
        let stage = match op.action {
            DiskAction::CreateLog { log_id, .. } => {
                self.groups.insert(log_id);
                DiskStage::Durable
            }
            DiskAction::RemoveLog { log_id } => {
                self.groups.remove(&log_id);
                self.files.retain(|file, _| file.log_id() != Some(log_id));
                DiskStage::Durable
            }
            DiskAction::Append { file, position, data, .. } => {
                if let Some(log_id) = file.log_id() {
                    assert!(self.groups.contains(&log_id), "{file:?} is appended to before its folder is there");
                }
                assert_eq!(self.files.contains_key(&file), position > 0, "{file:?} is created by its first append");
                let mem = self.files.entry(file).or_default();
                assert_eq!(mem.data.len() as u64, position, "appends are at the end of {file:?}");
                for slice in data {
                    mem.data.extend_from_slice(&slice);
                }
                self.syncs.push((op.id, file, mem.data.len()));
                DiskStage::Written
            }
            DiskAction::Overwrite { file, position, data } => {
                let (mem, from) = (self.files.entry(file).or_default(), usize::try_from(position).expect("small"));
                assert!(from <= mem.data.len(), "{file:?} is overwritten beyond its end");
                mem.data.resize(mem.data.len().max(from + data.len()), 0);
                mem.data[from..][..data.len()].copy_from_slice(&data);
                mem.durable = mem.data.clone();
                DiskStage::Durable
            }
            DiskAction::Read { file, position, length, .. } | DiskAction::Inspect { file, position, length } => {
                let data = &self.files[&file].data;
                let from = usize::try_from(position).expect("small");
                let read = &data[from..from + usize::try_from(length).expect("small")];
                DiskStage::Read(Bytes::copy_from_slice(read).into())
            }
            DiskAction::Truncate { file, length } => {
                let mem = self.files.get_mut(&file).expect("a truncated file exists");
                assert!(mem.data.len() as u64 >= length, "{file:?} is truncated beyond its end");
                mem.data.truncate(usize::try_from(length).expect("small"));
                mem.durable = mem.data.clone();
                DiskStage::Durable
            }
            DiskAction::Remove { files } => {
                for file in files {
                    self.files.remove(&file);
                }
                DiskStage::Durable
            }
            DiskAction::Rename { files } => {
                for (from, to) in files {
                    if let Some(mem) = self.files.remove(&from) {
                        self.files.insert(to, mem);
                    }
                }
                DiskStage::Durable
            }
        };
        Some(DiskDone { id: op.id, stage })
    }

    /// The process ends. A power cut also takes bytes that were not fsynced, all or some of them.
    pub(super) fn crash(&mut self, random: &mut Random, power_cut: bool) {
        self.pending.clear();
        self.syncs.clear();
        if !power_cut {
            return;
        }
        if core::mem::take(&mut self.has_failed) {
            for mem in self.files.values_mut() {
                mem.data = mem.on_disk();
            }
        }
        let mut lost = Vec::new();
        for (file, mem) in &mut self.files {
            let fresh = mem.data.len() - mem.durable.len().min(mem.data.len());
            let keep = match random.below(4) {
                0 => 0,
                1 => fresh,
                _ => usize::try_from(random.below(fresh as u64 + 1)).expect("small"),
            };
            let durable = mem.durable.len();
            mem.data.truncate(durable + keep);
            if keep > 0 && random.chance(1, 3) {
                let at = durable + usize::try_from(random.below(keep as u64)).expect("small");
                for byte in mem.data[at..].iter_mut().take(512) {
                    *byte = 0;
                }
            }
            mem.durable = mem.data.clone();
            if mem.data.is_empty() && random.chance(1, 2) {
                lost.push(*file);
            }
        }
        for file in lost {
            self.files.remove(&file);
        }
    }

    pub(super) fn inventory(&self) -> Inventory {
        Inventory {
            logs: self.groups.iter().copied().collect(),
            files: self.files.iter().map(|(file, mem)| (*file, mem.data.len() as u64)).collect(),
            ..Inventory::default()
        }
    }
}
