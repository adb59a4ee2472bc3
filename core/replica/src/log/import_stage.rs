//! [`ImportStage`]: how far the import of a log has come. It follows from the log's entries alone, and knows no topic setting.
//!
//! It lies beside the producer state, and so outlives those entries and travels in snapshots. Its section there is one i64,
//! little-endian: the offset of the import's end, or -1 while the import runs.

use super::producer_entry::ProducerEntry;
use crate::ids::Offset;

/// Marks the stage among the sections of the producer state.
pub(super) const TAG: u8 = b'I';

/// The state after the last entry that begins or ends an import.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub enum ImportStage {
    /// The log has no such entry.
    Never,
    /// The producers are those of another cluster.
    Running,
    /// The batches from this offset on are the cluster's own.
    Ended(Offset),
}

impl ImportStage {
    /// The stage after an entry. `None` for the entry of a producer.
    #[doc(hidden)]
    pub fn after(entry: &ProducerEntry) -> Option<ImportStage> {
        (entry.producer_id < 0)
            .then(|| if entry.is_import_end() { ImportStage::Ended(entry.batch.base_offset) } else { ImportStage::Running })
    }

    /// `None` if the stage needs no section.
    pub(super) fn encode(self) -> Option<[u8; 8]> {
        match self {
            ImportStage::Never => None,
            ImportStage::Running => Some(Offset::NONE.0.to_le_bytes()),
            ImportStage::Ended(end) => Some(end.0.to_le_bytes()),
        }
    }

    pub(super) fn decode(section: &[u8]) -> Option<ImportStage> {
        let end = i64::from_le_bytes(*section.first_chunk()?);
        Some(if end < 0 { ImportStage::Running } else { ImportStage::Ended(Offset(end)) })
    }
}
