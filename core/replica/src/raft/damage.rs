//! What the operator sees of damaged files, their repair and the scrubber. `replicas/healing.rs` does the work.

use crate::disk::{FileName, Folder};
use crate::ids::{BrokerId, LogId, Offset};
use core::ops::Range;

/// The refusal of a place at which replicas have different whole batches.
#[doc(hidden)]
pub const NO_MAJORITY: &str = "the replicas have different records there, and no majority of them agrees";
/// Why the repair of another partition's batch waits.
pub const NOT_RECORDED: &str =
    "the setting backup.read.again.TOPIC-PARTITION needs an active controller, and room among the settings of all brokers";

/// A damaged place of a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Damage {
    /// The log.
    pub log_id: LogId,
    /// Its topic and partition, such as `orders-0`.
    pub label: String,
    /// The file.
    pub file: FileName,
    /// The damaged bytes. Empty if they are missing or unknown.
    pub positions: Range<u64>,
    /// The offsets of their records. Empty if they have none, or if the broker can't tell where they end.
    pub offsets: Range<Offset>,
    /// Whether all other replicas have said that they lack these bytes too.
    pub is_lost: bool,
    /// Whether the whole replica is offline because of it.
    pub is_offline: bool,
    /// Why the operator's last order to give up records of this replica had no effect.
    pub refusal: Option<&'static str>,
}

impl Damage {
    /// The file's path. It is relative if none of these data folders has the log.
    #[must_use]
    pub fn path(&self, folders: &[Folder]) -> String {
        let folder = folders.iter().find(|folder| folder.logs.as_ref().is_none_or(|logs| logs.contains(&self.log_id)));
        let root = folder.map(|folder| format!("{}/", folder.path.trim_end_matches('/'))).unwrap_or_default();
        format!("{root}{}.{}/{}", self.label, self.log_id, self.file.base_name())
    }
}

/// A step of a repair or a scrub.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HealingNews {
    /// The first damage in a file.
    Found(Damage),
    /// No replica has the bytes.
    Lost(Damage),
    /// The operator has given the records up.
    GivenUp(Damage),
    /// The operator's order had no effect, for this reason.
    NotGivenUp(Damage, &'static str),
    /// The replica copies its leader's log, because no replica can send just the damaged bytes.
    Copying(Damage),
    /// The broker writes an index or a producer state again from its memory.
    Rewritten(Damage),
    /// A file of this leader's snapshot arrived damaged. The replica tries again after a pause.
    CopyRefused(Damage, BrokerId),
    /// A replica has no known damage any more.
    Repaired {
        /// The log.
        log_id: LogId,
        /// Its topic and partition.
        label: String,
        /// Bytes that the repair wrote, without snapshots.
        bytes: u64,
    },
    /// The scrubber begins to read about so many bytes.
    ScrubBegun(u64),
    /// The scrubber has read all files.
    ScrubEnded(ScrubPass),
}

/// One pass of the scrubber over all files.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ScrubPass {
    /// Counts the passes since the broker started, from 1.
    pub number: u64,
    /// Bytes of segments and archives that it has read.
    pub bytes_read: u64,
    /// The size of these files when it began.
    pub bytes_total: u64,
    /// Damaged places that the broker found meanwhile.
    pub found: u64,
    /// When it ended, in milliseconds since 1970.
    pub ended_ms: Option<i64>,
}

/// Counters since the broker started, and the state of the scrubber.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct HealingTotals {
    /// Damaged places that the broker found.
    pub found: u64,
    /// Bytes that other replicas sent for repairs, without snapshots.
    pub bytes_fetched: u64,
    /// Bytes that repairs wrote.
    pub bytes_repaired: u64,
    /// How often a replica asked for a snapshot because of damage.
    pub copies: u64,
    /// Bytes that the scrubber read.
    pub bytes_scrubbed: u64,
    /// Replicas that are being checked or repaired, or have lost records.
    pub replicas_damaged: usize,
    pub(crate) uncompared: usize,
    /// The running pass of the scrubber.
    pub scrubbing: Option<ScrubPass>,
    /// Its last complete pass.
    pub scrubbed: Option<ScrubPass>,
}

/// The pace of the scrubber.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScrubRules {
    /// With 0, it runs only on request.
    pub bytes_per_second: u64,
    /// Milliseconds between the start of the broker and the first pass.
    pub first_ms: u64,
    /// Milliseconds between the end of a pass and the next one. Damage begins one at once.
    pub pause_ms: u64,
}

impl Default for ScrubRules {
    fn default() -> Self {
        ScrubRules { bytes_per_second: 4 * 1024 * 1024, first_ms: 30_000, pause_ms: 86_400_000 }
    }
}

fn join_passes(one: ScrubPass, other: ScrubPass) -> ScrubPass {
    ScrubPass {
        number: one.number.max(other.number),
        bytes_read: one.bytes_read + other.bytes_read,
        bytes_total: one.bytes_total + other.bytes_total,
        found: one.found + other.found,
        ended_ms: one.ended_ms.min(other.ended_ms),
    }
}

impl HealingTotals {
    /// The number of replicas that wait for enough others to compare themselves with.
    #[doc(hidden)]
    pub fn uncompared(&self) -> usize {
        self.uncompared
    }

    /// Adds the counters of another shard.
    #[doc(hidden)]
    #[must_use]
    pub fn join(self, other: HealingTotals) -> HealingTotals {
        let newest = |it: HealingTotals| it.scrubbing.or(it.scrubbed).unwrap_or_default();
        HealingTotals {
            found: self.found + other.found,
            bytes_fetched: self.bytes_fetched + other.bytes_fetched,
            bytes_repaired: self.bytes_repaired + other.bytes_repaired,
            copies: self.copies + other.copies,
            bytes_scrubbed: self.bytes_scrubbed + other.bytes_scrubbed,
            replicas_damaged: self.replicas_damaged + other.replicas_damaged,
            uncompared: self.uncompared + other.uncompared,

            scrubbing: self.scrubbing.or(other.scrubbing).map(|_| join_passes(newest(self), newest(other))),
            scrubbed: self.scrubbed.zip(other.scrubbed).map(|(one, two)| join_passes(one, two)),
        }
    }
}
