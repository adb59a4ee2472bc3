//! The names of the objects of tiered storage.
//!
//! ```text
//! tiered/<birth number of the cluster, 16 hex digits>/
//!     <topic>-<partition>.<log id>/
//!         <base offset, 20 digits>-<term>-<nonce, 16 hex digits>/                        one remote segment
//!             <base offset, 20 digits>-<end offset, 20 digits>-<checksum, 16 hex digits>.log
//!             index
//!     alive/<broker id>/sign                                                             a sign of life
//! ```
//!
//! The `.log` objects are the *segment objects* of `bin/store/src/layout.rs`, which backups use too. A broker names nothing outside
//! the folder of its cluster, and leaves names alone that it would not have written.

use crate::ids::{ClusterBirth, LogId, Offset, Term};
use crate::log::{RemoteLog, SegmentId};
use bytes::Bytes;
use crc_fast::{CrcAlgorithm, Digest};

pub(super) const INDEX: &str = "index";

/// The folder with all remote segments of a cluster.
#[must_use]
pub fn cluster_folder(birth: ClusterBirth) -> String {
    format!("tiered/{:016x}", birth.0)
}

/// The folder with the signs of life of a cluster's brokers.
#[doc(hidden)]
pub fn signs_folder(birth: ClusterBirth) -> String {
    format!("{}/alive", cluster_folder(birth))
}

/// A broker's sign of life: one line with its two numbers. A reader ignores further words.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub struct Sign {
    /// Milliseconds until the next sign.
    pub period_ms: u64,
    /// The broker's clock.
    pub time_ms: i64,
}

impl Sign {
    #[doc(hidden)]
    pub fn encode(self) -> Bytes {
        format!("{} {}\n", self.period_ms, self.time_ms).into()
    }

    #[doc(hidden)]
    pub fn decode(bytes: &[u8]) -> Option<Sign> {
        let mut words = str::from_utf8(bytes).ok()?.split_ascii_whitespace();
        Some(Sign { period_ms: words.next()?.parse().ok()?, time_ms: words.next()?.parse().ok()? })
    }
}

/// The folder of a partition. Its label `<topic>-<partition>` is for people only, and is cut to fit the name of a file.
#[must_use]
pub fn partition_folder(birth: ClusterBirth, label: &str, log_id: LogId) -> String {
    format!("{}/{label:.200}.{}", cluster_folder(birth), log_id.0)
}

/// The folders of a partition's remote segments, within its own folder.
pub fn segment_folders(log: &RemoteLog) -> impl Iterator<Item = String> {
    log.segments.iter().map(|segment| segment_folder(segment.id))
}

pub(super) fn segment_folder(id: SegmentId) -> String {
    format!("{:020}-{}-{:016x}", id.base.0, id.term.0, id.nonce)
}

#[doc(hidden)]
pub fn log_of_folder(name: &str) -> Option<LogId> {
    let (label, number) = name.rsplit_once('.')?;
    let is_label = !label.is_empty() && label.bytes().all(|letter| letter.is_ascii_alphanumeric() || b"._-".contains(&letter));
    number.parse().ok().filter(|id: &u64| is_label && id.to_string() == number).map(LogId)
}

#[doc(hidden)]
pub fn segment_of_folder(name: &str) -> Option<SegmentId> {
    let mut parts = name.split('-');
    let (base, term) = (Offset(parts.next()?.parse().ok()?), Term(parts.next()?.parse().ok()?));
    let id = SegmentId { base, term, nonce: u64::from_str_radix(parts.next()?, 16).ok()? };
    (segment_folder(id) == name).then_some(id)
}

/// The CRC-64/NVME of the parts, one after the other.
pub(super) fn checksum(parts: &[Bytes]) -> u64 {
    let mut digest = Digest::new(CrcAlgorithm::Crc64Nvme);
    parts.iter().for_each(|part| digest.update(part));
    digest.finalize()
}
