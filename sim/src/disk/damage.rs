//! Simulates a disk that returns other bytes than were written: bit rot, unreadable places, misdirected writes, and syncs that
//! only claimed to succeed.
//!
//! The simulated disk keeps damage as a layer on top of the file's original bytes. After a repair, the disk returns the original
//! bytes again. The simulator's checks always read the original bytes. A test may damage only one broker in a run, and only bytes
//! that this broker has recorded as durable.

use super::{SimDisk, index, len64};
use bytes::{Bytes, BytesMut};
use ottla_core::disk::FileName;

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
    /// Reads of this byte fail.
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

impl Damage {
    /// The damaged range.
    fn range(&self) -> (u64, u64) {
        match self {
            Damage::Flip { position, .. } | Damage::Unreadable { position } => (*position, position + 1),
            Damage::Foreign { position, bytes } => (*position, position + len64(bytes)),
            Damage::Short { length } => (*length, u64::MAX),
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
        self.damage.push((file, damage));
    }

    /// Whether the disk has any damage.
    #[must_use]
    pub fn is_rotten(&self) -> bool {
        let is_there = |file: FileName, from: u64| self.files.get(&file).is_some_and(|f| from < len64(&f.data));
        self.damage.iter().any(|(file, damage)| is_there(*file, damage.range().0))
    }

    /// Whether a file lost its end.
    #[must_use]
    pub fn is_shortened(&self) -> bool {
        let is_there = |file: FileName, from: u64| self.files.get(&file).is_some_and(|f| from < len64(&f.data));
        self.damage.iter().any(|(file, damage)| matches!(damage, Damage::Short { length } if is_there(*file, *length)))
    }

    /// Whether a range of a file is damaged.
    #[must_use]
    pub fn is_damaged(&self, file: FileName, position: u64, length: u32) -> bool {
        let end = position + u64::from(length);
        self.damage_of(file).any(|damage| damage.range().0 < end && position < damage.range().1)
    }

    pub(super) fn is_unreadable(&self, file: FileName, position: u64, length: u32) -> bool {
        let range = position..position + u64::from(length);
        self.damage_of(file).any(|damage| matches!(damage, Damage::Unreadable { position } if range.contains(position)))
    }

    fn damage_of(&self, file: FileName) -> impl Iterator<Item = &Damage> {
        self.damage.iter().filter(move |(damaged, _)| *damaged == file).map(|(_, damage)| damage)
    }

    /// The length of a file as reads see it.
    pub(super) fn shown_length(&self, file: FileName, length: u64) -> u64 {
        let shorts =
            self.damage_of(file).filter_map(|damage| if let Damage::Short { length } = damage { Some(*length) } else { None });
        shorts.fold(length, u64::min)
    }

    /// The bytes at `position` as reads return them.
    pub(super) fn shown(&self, file: FileName, position: u64, found: &[u8]) -> Bytes {
        let end = position + len64(found);
        let mut read = BytesMut::from(found);
        for damage in self.damage_of(file) {
            match damage {
                Damage::Flip { position: at, mask } if (position..end).contains(at) => read[index(at - position)] ^= mask,
                Damage::Foreign { position: at, bytes } => {
                    for (n, byte) in (*at..).zip(bytes) {
                        if (position..end).contains(&n) {
                            read[index(n - position)] = *byte;
                        }
                    }
                }
                Damage::Flip { .. } | Damage::Unreadable { .. } | Damage::Short { .. } => {}
            }
        }
        read.freeze()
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
