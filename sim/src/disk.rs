//! A simulated disk that guarantees only fsynced data. A power cut may lose any combination of the other writes.
//!
//! For each file, the simulated disk keeps the content of the page cache, and which parts of it are not on the disk yet (see
//! `file`). Appends to one file complete in order, all other operations at their own time. A power cut keeps, loses or tears each
//! unsynced write (in sectors of 512 bytes), independently of the writes beside it, so a later write may survive an earlier one.
//! Files and folders may vanish if nothing synced their names. `kill -9` loses only what had not reached the page cache. Before a
//! broker starts, the simulator fsyncs all its files, as a real broker does at startup. That does not rescue bytes whose earlier
//! fsync failed. If the fsync of a folder or of a file's length fails, the file system stops until the next mount.
//!
//! The simulated disk does not interpret the bytes. Source: POSIX, and the fault list of ALICE (Pillai et al., OSDI 2014).

mod change;
mod crash;
mod damage;
mod file;
mod further;
mod journal;
mod misread;
mod preallocation;
mod settings;
#[cfg(test)]
mod tests;
mod volume;

pub use change::{DiskChange, DiskEvent};
pub use crash::{CrashKind, CrashLoss};
pub use damage::Damage;
pub(crate) use file::SECTOR;
pub(crate) use misread::batches;
pub use settings::DiskSettings;

use crate::dice::{Draw, Stream, draw};
use bytes::Bytes;
use damage::Lie;
use file::SimFile;
use further::Further;
use ottla_core::disk::{DiskAction, DiskDone, DiskOp, DiskStage, FileName, Inventory};
use ottla_core::ids::{DiskId, LogId};
use ottla_core::log::CheckedBlock;
use ottla_core::mutant::Mutant;
use ottla_core::sorted::SortedMap;
use std::borrow::Cow;
use volume::Volume;

#[derive(Debug)]
struct Folder {
    label: String,
    is_named: bool,
}

#[derive(Debug)]
struct Pending {
    action: DiskAction,
    is_applied: bool,
    /// Whether its log is offline.
    is_abandoned: bool,
    end: u64,
    fails: bool,
    is_full: bool,
    is_lie: bool,
    /// Set for a read that returns the bytes of another place.
    misread: Option<Draw>,
}

/// The disk of one broker.
#[derive(Debug)]
pub struct SimDisk {
    seed: u64,
    node: u64,
    life: u64,
    settings: DiskSettings,
    files: SortedMap<FileName, SimFile>,
    logs: SortedMap<LogId, Folder>,
    further: Further,
    volume: Volume,
    journal: journal::SimJournal,
    pending: SortedMap<DiskId, Pending>,
    broken: Option<String>,
    /// Whether a sync of a name or a length failed. The file system then stops until a mount, which empties the page cache.
    is_stopped: bool,
    fail_next_sync: bool,
    slow_until: u64,
    slow_us: u64,
    /// No operation completes before this time.
    hung_until: u64,
    /// The disk has no space before this time.
    full_until: u64,
    /// The sum of the lengths of the damaged files, once for each damage.
    pub(crate) damaged_bytes: u64,
    /// The original bytes of damaged producer states that the running broker has deleted.
    deleted: SortedMap<FileName, Vec<u8>>,
    lies: SortedMap<FileName, Lie>,
    /// Before this time, syncs of segments only claim to succeed.
    lie_until: u64,
    /// Before this time, so many reads out of a million return the bytes of another place, while the broker runs.
    misread_until: u64,
    misread_ppm: u64,
    /// The last read.
    last_read: Option<(FileName, u64)>,
    /// Contents of files that a rename replaced since the last start.
    renamed_over: SortedMap<FileName, Vec<u8>>,
    /// Number of reads that returned the bytes of another place.
    pub(crate) misread: u64,
    /// Number of reads of a running broker that met damage.
    pub(crate) damage_met: u64,
    /// Number of appends that waited for space.
    pub(crate) disk_full: u64,
    mutant: Mutant,
}

impl SimDisk {
    /// An empty disk.
    #[must_use]
    pub fn new(seed: u64, node: u64, settings: DiskSettings) -> SimDisk {
        SimDisk {
            seed,
            node,
            life: 0,
            settings,
            files: SortedMap::new(),
            logs: SortedMap::new(),
            further: Further::default(),
            volume: Volume::default(),
            journal: journal::SimJournal::default(),
            pending: SortedMap::new(),
            broken: None,
            is_stopped: false,
            fail_next_sync: false,
            slow_until: 0,
            slow_us: 0,
            hung_until: 0,
            full_until: 0,
            damaged_bytes: 0,
            deleted: SortedMap::new(),
            lies: SortedMap::new(),
            lie_until: 0,
            misread_until: 0,
            misread_ppm: 0,
            last_read: None,
            renamed_over: SortedMap::new(),
            misread: 0,
            damage_met: 0,
            disk_full: 0,
            mutant: Mutant::None,
        }
    }

    /// The same disk under a host with a deliberate bug.
    #[must_use]
    pub fn with_mutant(self, mutant: Mutant) -> SimDisk {
        SimDisk { mutant, ..self }
    }

    /// Ends all faults. Damage stays.
    pub fn calm(&mut self) {
        self.settings = DiskSettings { journal_bytes: self.settings.journal_bytes, ..DiskSettings::calm() };
        self.fail_next_sync = false;
        self.slow_until = 0;
        self.full_until = 0;
        self.lies.clear();
        self.lie_until = 0;
        self.misread_until = 0;
    }

    /// Replaces the disk by an empty one. Its process must have ended.
    pub fn wipe(&mut self) {
        assert!(self.pending.is_empty(), "only a broker that is down loses its disk");
        self.files.clear();
        self.logs.clear();
        self.further = Further::default();
        self.lies.clear();
    }

    /// Makes the next sync fail.
    pub fn fail_next_sync(&mut self) {
        self.fail_next_sync = true;
    }

    /// Makes every operation take up to `extra_us` longer until `until`.
    pub fn slow_down(&mut self, until: u64, extra_us: u64) {
        self.slow_until = until;
        self.slow_us = extra_us;
    }

    /// Makes the disk hang until `until`.
    pub fn hang(&mut self, until: u64) {
        self.hung_until = until;
    }

    /// Makes appends and new folders wait for space until `until`.
    pub fn fill(&mut self, until: u64) {
        self.full_until = until;
    }

    /// Prepares the start of a broker: syncs all files and lists them.
    pub fn start(&mut self) -> Inventory {
        self.life += 1;
        self.pending.clear();
        self.forget_room();
        self.renamed_over.clear();
        self.last_read = None;
        self.broken = None;
        self.is_stopped = false;
        for file in self.files.values_mut() {
            file.sync(u64::MAX);
            file.is_named = true;
            file.written_at = 0;
            file.durable_at = 0;
            file.may_have_zeros = false;
        }
        for folder in self.logs.values_mut() {
            folder.is_named = true;
        }
        let Further { offline, is_failed, is_from_start, lost } = &mut self.further;
        offline.retain(|log_id| *is_failed && self.logs.contains_key(log_id));
        lost.retain(|log_id| self.logs.contains_key(log_id));
        *is_from_start = true;
        self.listed()
    }

    /// The logs and files on the disk.
    #[must_use]
    pub fn inventory(&self) -> Inventory {
        Inventory {
            logs: self.logs.keys().copied().collect(),
            files: self.files.iter().filter_map(|(name, file)| Some((*name, file.shown_length()?))).collect(),
            ..Inventory::default()
        }
    }

    /// The logs on the disk, ascending.
    pub(crate) fn logs(&self) -> impl Iterator<Item = LogId> + '_ {
        self.logs.keys().copied()
    }

    /// The logs whose folders have this name, ascending.
    pub(crate) fn logs_called(&self, label: &str) -> impl Iterator<Item = LogId> {
        self.logs.iter().filter(move |(_, folder)| folder.label == label).map(|(log_id, _)| *log_id)
    }

    /// Readable content of a file, and the length of its durable part.
    #[must_use]
    pub fn content(&self, file: FileName) -> Option<(&[u8], u64)> {
        self.files.get(&file).map(|f| (f.data.as_slice(), f.durable()))
    }

    /// Each file as the next start finds it, ascending, and the length of its durable part.
    pub(crate) fn found(&self) -> Vec<(FileName, Cow<'_, [u8]>, u64)> {
        self.files.iter().map(|(name, file)| (*name, file.found(), file.durable())).collect()
    }

    /// All files, ascending.
    pub fn files(&self) -> impl Iterator<Item = FileName> + '_ {
        self.files.keys().copied()
    }

    /// Name of a log's folder, such as `orders-0`.
    #[must_use]
    pub fn label(&self, log_id: LogId) -> Option<&str> {
        self.logs.get(&log_id).map(|folder| folder.label.as_str())
    }

    /// A read during recovery, past the page cache.
    ///
    /// # Errors
    /// As [`SimDisk::read_now`].
    pub fn read_from_disk(&self, file: FileName, position: u64, length: u32) -> Result<Bytes, String> {
        let shown = self.read_now(file, position, length)?;
        Ok(self.files[&file].on_disk(position, &shown).into())
    }

    /// A read during recovery. It takes no simulated time.
    ///
    /// # Errors
    /// The range does not exist.
    pub fn read_now(&self, file: FileName, position: u64, length: u32) -> Result<Bytes, String> {
        let data = &self.files.get(&file).ok_or_else(|| format!("{file:?} does not exist"))?.data;
        let end = position + u64::from(length);
        let found = data
            .get(index(position)..index(end))
            .ok_or_else(|| format!("{file:?} has {} bytes, but the broker reads {position}..{end}", data.len()))?;
        Ok(self.files[&file].rot.shown(position, found.to_vec()))
    }

    /// Whether the page cache has bytes of a failed sync.
    pub(crate) fn has_failed_syncs(&self) -> bool {
        self.files.values().any(SimFile::has_clean)
    }

    /// Whether the whole machine goes down when a broker stops because of this disk.
    pub(crate) fn takes_power(&self, dice: &mut Draw) -> bool {
        dice.ppm(self.settings.failure_cut_ppm) || self.is_stopped
    }

    /// The time that a stall or a slow phase adds to an operation.
    fn draw_delay(&self, now: u64, dice: &mut Draw) -> u64 {
        let mut extra = 0;
        if dice.ppm(self.settings.stall_ppm) {
            extra += dice.log_between(1_000, self.settings.stall_us_max.max(1_000));
        }
        if now < self.slow_until {
            extra += dice.below(self.slow_us + 1);
        }
        extra
    }

    /// Begins an operation for which the volume has space.
    fn begin(&mut self, now: u64, op: DiskOp) -> Vec<DiskEvent> {
        if self.broken.is_some() {
            return Vec::new();
        }
        let mut dice = draw(self.seed, Stream::Disk, &[self.node, self.life, op.id.0]);
        if self.abandoned_log(&op.action).is_some() {
            return self.refuse(now + dice.below(self.settings.write_us_max), op);
        }
        let extra = self.draw_delay(now, &mut dice);
        let is_full = now < self.full_until && matches!(op.action, DiskAction::Append { .. } | DiskAction::CreateLog { .. });
        let is_lie = now < self.lie_until;
        let misread = self.draw_misread(now, &op);
        let now = now.max(self.hung_until).max(if is_full { self.full_until } else { 0 });
        self.disk_full += u64::from(is_full);
        let write = dice.between(self.settings.write_us_min, self.settings.write_us_max) + extra / 4;
        let sync = dice.between(self.settings.sync_us_min, self.settings.sync_us_max) + extra;
        let fails = dice.ppm(self.settings.sync_failure_ppm);
        let id = op.id;
        let mut events = Vec::with_capacity(2);
        let mut end = 0;
        match &op.action {
            DiskAction::Append { file, position, data, .. } => {
                let length: usize = data.iter().map(Bytes::len).sum();
                end = position + u64::try_from(length).expect("small");
                let slot = self.files.entry(*file).or_default();
                let written_at = (now + write).max(slot.written_at);
                let durable_at = (written_at + sync).max(slot.durable_at);
                slot.written_at = written_at;
                slot.durable_at = durable_at;
                slot.may_have_zeros = matches!(file, FileName::Segment { .. });
                events.push(DiskEvent { at: written_at, id, is_written: true });
                events.push(DiskEvent { at: durable_at, id, is_written: false });
            }
            DiskAction::Read { .. } | DiskAction::Inspect { .. } => {
                events.push(DiskEvent { at: now + write, id, is_written: false })
            }
            DiskAction::CreateLog { .. }
            | DiskAction::RemoveLog { .. }
            | DiskAction::Truncate { .. }
            | DiskAction::Overwrite { .. }
            | DiskAction::Rename { .. }
            | DiskAction::Remove { .. } => events.push(DiskEvent { at: now + write + sync, id, is_written: false }),
        }
        let earlier = self.pending.insert(
            id,
            Pending { action: op.action, is_applied: false, is_abandoned: false, end, fails, is_full, is_lie, misread },
        );
        assert!(earlier.is_none(), "disk operation {id} was issued twice");
        events
    }

    /// Performs one stage of an operation. `None` if the disk has failed since.
    ///
    /// # Errors
    /// The core broke a rule: it appends somewhere else than at the end of a file, or reads bytes that do not exist.
    pub fn advance(&mut self, id: DiskId, is_written: bool) -> Result<Option<(DiskDone, Vec<DiskChange>)>, String> {
        if self.broken.is_some() {
            return Ok(None);
        }
        let Some(mut pending) = self.pending.remove(&id) else { return Ok(None) };
        if pending.is_abandoned {
            return Ok(Some((DiskDone { id, stage: DiskStage::Abandoned }, Vec::new())));
        }
        let is_append = matches!(pending.action, DiskAction::Append { .. });
        if !is_written
            && (pending.fails || self.fail_next_sync)
            && !matches!(pending.action, DiskAction::Read { .. } | DiskAction::Inspect { .. })
        {
            self.fail_next_sync = false;
            if let DiskAction::Append { file, .. } = &pending.action {
                let mut dice = draw(self.seed, Stream::Disk, &[self.node, self.life, id.0, 12]);
                if let Some(slot) = self.files.get_mut(file) {
                    slot.fail_sync(pending.end, &mut dice);
                }
            }
            if self.mutant.is(Mutant::SyncErrorIgnored) {
                let mut changes = Vec::new();
                self.apply(&mut pending, &mut changes)?;
                return Ok(Some((DiskDone { id, stage: DiskStage::Durable }, changes)));
            }
            let what = "input/output error on fsync".to_string();
            self.broken = Some(what.clone());
            self.is_stopped = !is_append;
            self.pending.insert(id, pending);
            return Ok(Some((DiskDone { id, stage: DiskStage::Failed(what) }, Vec::new())));
        }
        let mut changes = Vec::new();
        let stage = if is_append && is_written {
            self.apply(&mut pending, &mut changes)?;
            self.pending.insert(id, pending);
            DiskStage::Written
        } else if let DiskAction::Read { file, position, length, .. } = &pending.action {
            self.damage_met += u64::from(self.is_damaged(*file, *position, *length));
            let data = self.read_now(*file, *position, *length).map_err(|what| format!("read {id}: {what}"))?;
            let data = match pending.misread {
                Some(dice) => self.elsewhere(*file, *position, data, dice),
                None => data,
            };
            // Every other read comes with checked CRCs, as when consumers share it.
            let shared = id.0.is_multiple_of(2).then(|| CheckedBlock::new(data.clone()).read(0..data.len()));
            DiskStage::Read(shared.flatten().unwrap_or_else(|| data.into()))
        } else if let DiskAction::Inspect { file, position, length } = &pending.action {
            DiskStage::Read(self.inspect(*file, *position, *length).into())
        } else {
            self.apply(&mut pending, &mut changes)?;
            self.harden(&pending, &mut changes);
            DiskStage::Durable
        };
        Ok(Some((DiskDone { id, stage }, changes)))
    }

    /// Applies an operation to the page cache.
    fn apply(&mut self, pending: &mut Pending, changes: &mut Vec<DiskChange>) -> Result<(), String> {
        if std::mem::replace(&mut pending.is_applied, true) {
            return Ok(());
        }
        match &pending.action {
            DiskAction::CreateLog { log_id, label } => {
                if (self.further.is_from_start || self.further.lost.contains(log_id)) && self.further.forget(*log_id) {
                    // The log begins in another folder.
                    self.logs.remove(log_id);
                    self.files.retain(|name, _| !is_of(*name, *log_id));
                    changes.push(DiskChange::LogRemoved { log_id: *log_id });
                }
                let folder = self.logs.entry(*log_id).or_insert(Folder { label: label.clone(), is_named: false });
                folder.label.clone_from(label);
                changes.push(DiskChange::LogMade { log_id: *log_id });
            }
            DiskAction::RemoveLog { log_id } => {
                let log_id = *log_id;
                self.logs.remove(&log_id);
                self.further.forget(log_id);
                self.files.retain(|name, _| !is_of(*name, log_id));
                changes.push(DiskChange::LogRemoved { log_id });
            }
            DiskAction::Append { file, position, data, .. } => {
                if let Some(log_id) = file.log_id()
                    && (!self.logs.contains_key(&log_id) || self.further.lost.contains(&log_id))
                {
                    return Err(format!("append to {file:?} before the folder of its log exists"));
                }
                let slot = self.files.entry(*file).or_default();
                if slot.rot.is_short() && slot.shown_length().unwrap_or(0) == *position {
                    // The broker does without the lost end.
                    slot.truncate(*position);
                    changes.push(DiskChange::Cut { file: *file, end: *position });
                }
                if len64(&slot.data) != *position {
                    return Err(format!(
                        "append to {file:?} at {position}, but it has {} bytes: the broker did not wait for an earlier operation",
                        slot.data.len()
                    ));
                }
                match data.as_slice() {
                    [part] => slot.append(part),
                    parts => slot.append(&parts.concat()),
                }
                changes.push(DiskChange::Appended { file: *file, end: pending.end });
            }
            DiskAction::Read { .. } | DiskAction::Inspect { .. } => {}
            DiskAction::Overwrite { file, position, data } => {
                if file.log_id().is_none_or(|log_id| !self.logs.contains_key(&log_id)) {
                    return Err(format!("overwrite of {file:?}, which is in the folder of no log"));
                }
                self.overwrite(*file, *position, data, changes);
            }
            DiskAction::Truncate { file, length } => {
                let slot = self.files.get_mut(file).ok_or_else(|| format!("truncate of {file:?}, which does not exist"))?;
                if *length > len64(&slot.data) {
                    return Err(format!("truncate of {file:?} to {length}, but it has {} bytes", slot.data.len()));
                }
                slot.truncate(*length);
                changes.push(DiskChange::Cut { file: *file, end: *length });
            }
            DiskAction::Remove { files } => {
                for file in files {
                    if self.files.remove(file).is_some() {
                        changes.push(DiskChange::Removed { file: *file });
                    }
                }
            }
            DiskAction::Rename { files } => {
                changes.extend(self.forget_missing(|log_id| pending.action.log_id() == Some(log_id)));
                for (from, to) in files {
                    self.rename(*from, *to, changes);
                }
            }
        }
        Ok(())
    }

    /// Renames a file and replaces the one with the new name. Does nothing if the file is missing.
    fn rename(&mut self, from: FileName, to: FileName, changes: &mut Vec<DiskChange>) {
        let Some(file) = self.files.remove(&from) else { return };
        if let Some(before) = self.files.insert(to, file) {
            self.renamed_over.insert(to, before.data);
        }
        changes.push(DiskChange::Renamed { from, to });
    }

    /// Makes an applied operation durable.
    fn harden(&mut self, pending: &Pending, changes: &mut Vec<DiskChange>) {
        match &pending.action {
            DiskAction::Append { file, .. } => {
                self.note_sync(*file, pending.is_lie);
                if let Some(slot) = self.files.get_mut(file) {
                    slot.sync(pending.end);
                    slot.is_named |= !self.mutant.is(Mutant::NamesNotSynced);
                    changes.push(DiskChange::Synced { file: *file, end: slot.durable() });
                }
                if let Some(log_id) = file.log_id()
                    && let Some(folder) = self.logs.get_mut(&log_id)
                {
                    folder.is_named = true;
                }
            }
            DiskAction::Truncate { file, length } => {
                if let Some(slot) = self.files.get_mut(file) {
                    slot.sync(*length);
                    slot.is_named = true;
                    changes.push(DiskChange::Synced { file: *file, end: slot.durable() });
                }
            }
            DiskAction::CreateLog { log_id, .. } => {
                if let Some(folder) = self.logs.get_mut(log_id) {
                    folder.is_named = true;
                }
            }
            DiskAction::RemoveLog { .. }
            | DiskAction::Read { .. }
            | DiskAction::Inspect { .. }
            | DiskAction::Overwrite { .. }
            | DiskAction::Remove { .. }
            | DiskAction::Rename { .. } => {}
        }
    }
}

fn is_of(name: FileName, log_id: LogId) -> bool {
    name.log_id() == Some(log_id)
}

fn len64<T>(data: &[T]) -> u64 {
    u64::try_from(data.len()).expect("a length fits 64 bits")
}

fn index(position: u64) -> usize {
    usize::try_from(position).expect("simulated files are small")
}
