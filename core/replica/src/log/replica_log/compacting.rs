//! Plans the compaction that a Compact entry asks for, and takes in its result.

use super::ReplicaLog;
use crate::disk::FileName;
use crate::ids::Index;
use crate::log::archive::Archive;
use crate::log::compaction::{Compaction, CompactionNeeds, CompactionPlan, Piece, Source};
use crate::log::{CompactEntry, InPieces, Until};

/// An archive has at most about twice as many files, because the meta log lists them all.
const ARCHIVED_FILES: u64 = 10_000;
/// The same for a compaction in pieces, which writes that list for each piece.
const ARCHIVED_FILES_IN_PIECES: u64 = 1_000;

impl ReplicaLog {
    /// The leader's values for a compaction in pieces.
    #[doc(hidden)]
    pub fn in_pieces(&self) -> InPieces {
        InPieces { start: self.start.offset, file_bytes_max: self.segment_bytes_max.max(self.bytes() / ARCHIVED_FILES_IN_PIECES) }
    }

    /// Whether a delete horizon in the archive may have passed. A Compact entry of version 1 leaves the horizons unknown.
    #[doc(hidden)]
    pub fn has_passed_horizon(&self, now_ms: i64) -> bool {
        !self.archive.files.is_empty() && self.archive.progress.is_none_or(|progress| progress.horizon_ms < now_ms)
    }

    /// The compaction that the Compact entry at `index` asks for. `None` if it asks for nothing, or for something that is done.
    pub(crate) fn plan_compaction(&self, index: Index, entry: CompactEntry, needs: CompactionNeeds) -> Option<Compaction> {
        let until = match entry.command.until {
            Until::Nothing => return None,
            Until::Itself => index,
            Until::Border(border) => border,
        };
        let is_done = self.archive.progress.is_some_and(|progress| (progress.entry, progress.is_complete) > (index, false))
            || self.archive.files.iter().any(|file| file.range.base_index > index);
        let count = self.segments.iter().position(|segment| segment.base_index == until)?;
        // Only version 2 compacts the archive alone.
        let is_border = if count == 0 { entry.pieces.is_some() } else { self.segments[count].border_ms >= 0 };
        let (archived, done) = (self.archive.files.len(), self.archive.count_made_by(index));
        if is_done || !is_border || until > index || done == archived + count {
            return None;
        }
        let InPieces { start, file_bytes_max } = entry.pieces.unwrap_or_else(|| InPieces {
            start: self.start.offset,
            file_bytes_max: self.segment_bytes_max.max(self.bytes() / ARCHIVED_FILES),
        });
        Some(Compaction::new(CompactionPlan {
            log_id: self.log_id,
            index,
            entry,
            until: (until, self.segments[count].base_offset),
            start,
            sources: self.sources_before(index),
            done,
            segments: archived..archived + count,
            epochs: self.epochs.clone(),
            file_bytes_max,
            needs,
        }))
    }

    fn sources_before(&self, index: Index) -> Vec<Source> {
        let archived = self.archive.files.iter().map(|file| Source {
            file: file.range.file(self.log_id),
            length: file.range.length,
            index: None,
            chains: (0, file.range.chain),
            offsets: (file.range.base_offset, file.end()),
        });
        let pairs = self.segments.iter().zip(self.segments.iter().skip(1));
        let segments = pairs.take_while(|(segment, _)| segment.base_index < index).map(|(segment, next)| Source {
            file: segment.file(self.log_id),
            length: segment.length,
            index: Some(segment.base_index),
            chains: (segment.base_chain, next.base_chain),
            offsets: (segment.base_offset, next.base_offset),
        });
        archived.chain(segments).collect()
    }

    /// Takes in a piece. Returns the archived files that can be deleted. The live part has to begin after the piece at once.
    pub(crate) fn replace(&mut self, piece: Piece) -> Vec<FileName> {
        Archive::names(&self.archive.replace(piece), self.log_id)
    }
}
