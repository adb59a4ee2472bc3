//! Simulates a disk that returns other bytes than were written: bit rot, unreadable places, misdirected writes, and syncs that
//! only claimed to succeed.
//!
//! The simulated disk keeps damage as a layer on top of the file's original bytes. It stays until the broker overwrites, truncates
//! or deletes them. The simulator's checks always read the original bytes.

use super::file::SimFile;
use super::{DiskChange, SECTOR, SimDisk, index, len64};
use bytes::Bytes;
use ottla_core::disk::FileName;
use ottla_core::ids::LogId;
use ottla_core::sorted::SortedMap;

/// A damaged place of a file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Damage {
    /// Reads return wrong bits in one byte.
    Flip {
        /// Its position.
        position: u64,
        /// The wrong bits.
        mask: u8,
    },
    /// Reads return zeros from this byte to the end of its sector, as the host does for a sector that fails.
    Unreadable {
        /// Its position.
        position: u64,
    },
    /// Reads return the bytes of a misdirected write, or zeros where such a write is missing.
    Foreign {
        /// Its position.
        position: u64,
        /// The wrong bytes.
        bytes: Bytes,
    },
    /// The file lost its end.
    Short {
        /// Its position.
        length: u64,
    },
}

/// The damage of one file.
#[derive(Debug, Default)]
pub(super) struct Rot {
    /// The bytes that differ from the original ones, by position.
    wrong: SortedMap<u64, u8>,
    /// Its length, if it has lost its end.
    length: Option<u64>,
    is_missing: bool,
}

impl Rot {
    pub(super) fn is_short(&self) -> bool {
        self.length.is_some()
    }

    fn touches(&self, from: u64, to: u64) -> bool {
        self.wrong.range(from..to).next().is_some() || self.length.is_some_and(|length| length < to)
    }

    pub(super) fn truncate(&mut self, end: u64) {
        self.wrong.retain(|position, _| *position < end);
        self.length.take_if(|length| end <= *length);
        self.is_missing &= self.is_short();
    }

    /// The original bytes at `position` as reads return them.
    pub(super) fn shown(&self, position: u64, mut bytes: Vec<u8>) -> Bytes {
        let end = position + len64(&bytes);
        self.wrong.range(position..end).for_each(|(at, byte)| bytes[index(at - position)] = *byte);
        bytes[index(self.length.unwrap_or(end).clamp(position, end) - position)..].fill(0);
        bytes.into()
    }
}

impl SimFile {
    /// Its length in the folder. `None` if it is missing there.
    pub(super) fn shown_length(&self) -> Option<u64> {
        (!self.rot.is_missing).then(|| self.rot.length.unwrap_or(len64(&self.data)))
    }

    /// Makes reads return these bytes.
    fn show(&mut self, position: u64, bytes: &[u8]) {
        for ((at, byte), original) in (position..).zip(bytes).zip(self.data.iter().skip(index(position))) {
            if byte == original {
                self.rot.wrong.remove(&at);
            } else {
                self.rot.wrong.insert(at, *byte);
            }
        }
    }
}

/// A sync that only claimed to succeed, and how much of the file is really on the disk.
#[derive(Clone, Copy, Debug)]
pub(super) struct Lie {
    honest: u64,
}

impl SimDisk {
    /// Cuts off the end of a file although it was synced. The process must have ended.
    pub fn forget(&mut self, file: FileName, length: u64) {
        if let Some(slot) = self.files.get_mut(&file) {
            slot.truncate(length);
        }
    }

    /// Damages a file.
    pub fn damage(&mut self, file: FileName, damage: Damage) {
        let Some(slot) = self.files.get_mut(&file) else { return };
        self.damaged_bytes += len64(&slot.data);
        match damage {
            Damage::Flip { position, mask } => {
                slot.show(position, slot.data.get(index(position)).map(|byte| byte ^ mask).as_slice())
            }
            Damage::Unreadable { position } => slot.show(position, &vec![0; index(SECTOR - position % SECTOR)]),
            Damage::Foreign { position, bytes } => slot.show(position, &bytes),
            Damage::Short { length } if Some(length) < slot.shown_length() => slot.rot.length = Some(length),
            Damage::Short { .. } => {}
        }
    }

    /// A file vanishes from its folder.
    pub(crate) fn lose_file(&mut self, file: FileName) {
        self.damage(file, Damage::Short { length: 0 });
        self.files.entry(file).and_modify(|slot| slot.rot.is_missing = slot.rot.is_short());
    }

    /// The broker deletes a damaged producer state to write it again. Keeps its original bytes until the next start.
    pub(crate) fn note_deleted(&mut self, file: FileName) {
        if matches!(file, FileName::Producers { .. }) && self.is_damaged(file, 0, u32::MAX) {
            self.deleted.insert(file, self.files[&file].data.clone());
        }
    }

    /// The damaged producer states that the running broker has deleted, with their original bytes.
    pub(crate) fn deleted_files(&self) -> impl Iterator<Item = (FileName, &[u8])> {
        self.deleted.iter().map(|(file, data)| (*file, data.as_slice()))
    }

    /// Before a start, which may still need these files: those that are not back count as vanished.
    pub(crate) fn miss_deleted(&mut self) {
        for (file, data) in std::mem::take(&mut self.deleted) {
            let has_folder =
                file.log_id().is_some_and(|log_id| self.logs.contains_key(&log_id) && !self.further.lost.contains(&log_id));
            if has_folder && self.files.get(&file).is_none_or(|slot| *slot.found() != *data) {
                let mut slot = SimFile::default();
                slot.data = data;
                self.files.insert(file, slot);
                self.lose_file(file);
            }
        }
    }

    /// Drops the original bytes of the vanished files of logs that do without them.
    pub(crate) fn forget_missing(&mut self, is_complete: impl Fn(LogId) -> bool) -> Vec<DiskChange> {
        let is_spare = |file: &FileName| self.files[file].rot.is_missing && file.log_id().is_some_and(&is_complete);
        let spare: Vec<FileName> = self.damaged_files().filter(is_spare).collect();
        self.files.retain(|file, _| !spare.contains(file));
        spare.into_iter().map(|file| DiskChange::Removed { file }).collect()
    }

    /// The operator restores a file from a backup.
    pub(crate) fn restore(&mut self, file: FileName) {
        self.files.entry(file).and_modify(|slot| slot.rot = Rot::default());
    }

    pub(crate) fn damaged_files(&self) -> impl Iterator<Item = FileName> {
        let files = self.files.iter().take_while(|_| self.damaged_bytes > 0);
        files.filter(|(_, slot)| slot.rot.touches(0, u64::MAX)).map(|(file, _)| *file)
    }

    /// Whether the disk has any damage.
    #[must_use]
    pub fn is_rotten(&self) -> bool {
        self.damaged_files().next().is_some()
    }

    /// Whether a file lost its end.
    #[must_use]
    pub fn is_shortened(&self) -> bool {
        self.files.values().any(|slot| slot.rot.is_short())
    }

    /// Whether a range of a file is damaged.
    #[must_use]
    pub fn is_damaged(&self, file: FileName, position: u64, length: u32) -> bool {
        self.files.get(&file).is_some_and(|slot| slot.rot.touches(position, position + u64::from(length)))
    }

    /// Reads past the page cache, which first writes its dirty pages. Missing bytes are zeros.
    pub(super) fn inspect(&self, file: FileName, position: u64, length: u32) -> Bytes {
        let (nothing, length) = (SimFile::default(), index(length.into()));
        let slot = self.files.get(&file).unwrap_or(&nothing);
        let found = slot.found();
        let rest = found.get(index(position)..).unwrap_or_default();
        let mut bytes = rest[..rest.len().min(length)].to_vec();
        bytes.resize(length, 0);
        slot.rot.shown(position, bytes)
    }

    /// Writes over damage. Only a segment can rightly get new content: in other files, that is new damage.
    pub(super) fn overwrite(&mut self, file: FileName, position: u64, bytes: &[u8], changes: &mut Vec<DiskChange>) {
        let (end, is_segment) = (position + len64(bytes), matches!(file, FileName::Segment { .. }));
        let others = if is_segment { self.move_lost_bytes(file, end) } else { Vec::new() };
        let slot = self.files.entry(file).or_default();
        if is_segment && slot.overwrite(position, bytes) || !others.is_empty() {
            changes.extend(others.into_iter().chain([file]).map(|file| DiskChange::Rewritten { file }));
        }
        // A failed fsync may have left zeros in an index. If the broker changes only those, it restores the original.
        if matches!(file, FileName::Index { .. })
            && (position, end) == (0, len64(&slot.data))
            && slot.data.iter().zip(bytes).all(|(old, new)| old == new || *old == 0)
        {
            slot.data.copy_from_slice(bytes);
        }
        slot.show(position, bytes);
        slot.rot.length = slot.rot.length.map(|length| length.max(end)).filter(|length| *length < len64(&slot.data));
        (slot.rot.is_missing, slot.is_named) = (false, true);
    }

    /// A repair may divide lost bytes into other segments than they were in. Moves the original bytes to the segment that is
    /// written up to `end`, and returns the files that had them.
    fn move_lost_bytes(&mut self, file: FileName, end: u64) -> Vec<FileName> {
        let is_sibling = |other: FileName| matches!(other, FileName::Segment { .. }) && other.log_id() == file.log_id();
        let (mut others, mut lost) = (Vec::new(), Vec::new());
        let length = self.files.get(&file).map_or(0, |slot| len64(&slot.data));
        if let Some((before, slot)) =
            self.files.iter_mut().filter(|(other, _)| length == 0 && **other < file && is_sibling(**other)).last()
            && let Some(kept) = slot.rot.length
        {
            lost = slot.data[index(kept)..].to_vec();
            slot.truncate(kept);
            others.push(*before);
        }
        while length + len64(&lost) < end
            && let Some((&next, slot)) = self.files.iter().find(|(other, _)| **other > file)
            && is_sibling(next)
            && slot.rot.is_missing
        {
            lost.extend_from_slice(&slot.data);
            self.files.remove(&next);
            others.push(next);
        }
        if !lost.is_empty() {
            let slot = self.files.entry(file).or_default();
            slot.rot.length.get_or_insert(length);
            slot.data.extend(lost);
        }
        others
    }

    /// Until `until`, syncs of segments succeed without writing anything. The checks count the bytes as durable. A power cut may
    /// lose them, see [`SimDisk::lies`].
    pub fn lie(&mut self, until: u64) {
        self.lie_until = until;
    }

    /// A sync of a file completes. A real one also writes the bytes that earlier ones only claimed to write.
    pub(super) fn note_sync(&mut self, file: FileName, is_lie: bool) {
        if !is_lie {
            self.lies.remove(&file);
        } else if let (Some(slot), FileName::Segment { .. }) = (self.files.get(&file), file) {
            self.lies.entry(file).or_insert(Lie { honest: slot.durable() });
        }
    }

    /// Files with bytes that a sync only claimed to write: the length that is really on the disk, and the claimed length. The
    /// caller decides what a power cut loses of the difference.
    pub fn lies(&mut self) -> Vec<(FileName, u64, u64)> {
        let lies = std::mem::take(&mut self.lies);
        let told = |(file, lie): (FileName, Lie)| {
            let durable = self.files.get(&file)?.durable();
            (lie.honest < durable).then_some((file, lie.honest, durable))
        };
        lies.into_iter().filter_map(told).collect()
    }
}
