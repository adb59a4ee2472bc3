//! The layout of objects that backups and tiered storage share.
//!
//! ```text
//! backups/...     belongs to `ottla backup`
//! tiered/...      belongs to the brokers, which name no object outside it (see `core/replica/src/remote`)
//!
//! <folder>/<base offset, 20 digits>-<end offset, 20 digits>-<checksum, 16 hex digits>.log
//! ```
//!
//! The last line is a *segment object*: whole Kafka v2 batches of one partition, and nothing else. The magic byte of the batches
//! is its version. The checksum is the CRC-64/NVME of all its bytes, so it also covers offsets and leader epochs, which the CRC of
//! a batch leaves out. The same name always has the same bytes, so a write that is repeated or late does no harm.

use crate::{Listed, Store, StoreError};
use bytes::Bytes;
use crc_fast::{CrcAlgorithm, Digest};

/// The folder of all backups in a place.
pub const BACKUPS: &str = "backups";
/// A writer ends a segment object at about this size. One request then writes or reads all of it.
pub const SEGMENT_OBJECT_BYTES: usize = 4 << 20;

/// Describes a segment object.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SegmentObject {
    /// No record of the object has a lower offset.
    pub base_offset: i64,
    /// All records of the object have lower offsets.
    pub end_offset: i64,
    /// Size in bytes.
    pub length: u64,
    /// The [`checksum`] of the object.
    pub checksum: u64,
}

impl SegmentObject {
    /// Describes the object that has these batches.
    #[must_use]
    pub fn of(base_offset: i64, end_offset: i64, batches: &[Bytes]) -> SegmentObject {
        let length = batches.iter().map(|part| part.len() as u64).sum();
        SegmentObject { base_offset, end_offset, length, checksum: checksum(batches) }
    }

    /// Describes a listed object. `None` if its name is not that of a segment object.
    #[must_use]
    pub fn parse(listed: &Listed) -> Option<SegmentObject> {
        let (folder, file) = listed.name.rsplit_once('/')?;
        let mut parts = file.strip_suffix(".log")?.split('-');
        let (base_offset, end_offset) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
        let checksum = u64::from_str_radix(parts.next()?, 16).ok()?;
        let object = SegmentObject { base_offset, end_offset, length: listed.length, checksum };
        (object.name(folder) == listed.name).then_some(object)
    }

    /// The object's name in `folder`.
    #[must_use]
    pub fn name(&self, folder: &str) -> String {
        format!("{folder}/{:020}-{:020}-{:016x}.log", self.base_offset, self.end_offset, self.checksum)
    }
}

/// The CRC-64/NVME of the parts, one after the other.
#[must_use]
pub fn checksum(parts: &[Bytes]) -> u64 {
    let mut digest = Digest::new(CrcAlgorithm::Crc64Nvme);
    parts.iter().for_each(|part| digest.update(part));
    digest.finalize()
}

impl Store {
    /// Reads a segment object, and checks it.
    ///
    /// # Errors
    /// If the object is missing or damaged, or the store fails.
    pub fn get_segment(&self, folder: &str, object: &SegmentObject) -> Result<Bytes, StoreError> {
        let name = object.name(folder);
        let (bytes, checksum) = self.get_with_checksum(&name, object.length)?;
        let found = SegmentObject { length: bytes.len() as u64, checksum, ..*object };
        if found == *object { Ok(bytes) } else { Err(StoreError::Damaged(name)) }
    }
}
