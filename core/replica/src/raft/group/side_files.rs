//! A replica keeps two kinds of files beside its segments. A `.producers` file has the producer state up to a certain log entry,
//! and an `.idx` file has a segment's index.
//!
//! This module tracks which producer state files and index files of a log exist or are being written. Other modules decide when
//! to write them. The module `start` writes them when the log start offset moves or a segment is complete. The module `copying`
//! writes the producer state that comes with a snapshot.

use super::RaftGroup;
use crate::disk::{DiskAction, FileName};
use crate::ids::{DiskId, Index, LogId};
use crate::output::Outputs;
use crate::raft::disk_queue::{DiskQueue, Owner};
use crate::raft::on_demand::Empty;
use crate::sorted::{SortedMap, SortedSet};
use bytes::Bytes;

/// The files beside one log's segments.
#[derive(Debug, Default)]
pub(super) struct SideFiles {
    /// Files with producer state that are durable, by the last entry that the state includes.
    producers: SortedSet<Index>,
    /// Writes of such files.
    writes: SortedMap<DiskId, Index>,
    /// The write of a segment's index.
    index: Option<DiskId>,
}

impl Empty for SideFiles {
    const EMPTY: &SideFiles = &SideFiles { producers: SortedSet::new(), writes: SortedMap::new(), index: None };

    fn is_empty(&self) -> bool {
        let SideFiles { producers, writes, index } = self;
        producers.is_empty() && writes.is_empty() && index.is_none()
    }
}

impl SideFiles {
    /// `producers`: the last entry that the existing file with producer state includes.
    pub(super) fn new(producers: Option<Index>) -> SideFiles {
        SideFiles { producers: producers.into_iter().collect(), ..SideFiles::default() }
    }

    /// Writes the producer state as of `index`. `None` if that file exists.
    pub(super) fn write_producers(
        &mut self,
        index: Index,
        data: Bytes,
        log_id: LogId,
        disk: &mut DiskQueue,
        out: &mut Outputs,
    ) -> Option<DiskId> {
        if self.producers.contains(&index) {
            return None;
        }
        // The state as of one entry is always the same, so a new log start and a copy can share the file.
        if let Some((id, _)) = self.writes.iter().find(|(_, other)| **other == index) {
            return Some(*id);
        }
        let action = DiskAction::Append {
            file: FileName::Producers { log_id, index },
            position: 0,
            data: vec![data],
            is_awaited: true,
            is_cold: false,
        };
        let id = disk.issue(Owner::SideFile(log_id), action, out);
        self.writes.insert(id, index);
        Some(id)
    }

    /// Whether the write of a file with producer state is open.
    pub(super) fn is_under_way(&self, id: DiskId) -> bool {
        self.writes.contains_key(&id)
    }

    /// Whether no file with producer state is being written.
    pub(super) fn is_quiet(&self) -> bool {
        self.writes.is_empty()
    }

    /// Takes files with producer state off the list and returns them, so that the caller deletes them. Keeps the file `kept`,
    /// later ones, and all from `next` on, which may be written again.
    pub(super) fn forget_producers(&mut self, kept: Option<Index>, next: Index, log_id: LogId) -> Vec<FileName> {
        let is_gone = |index: &Index| *index < next && kept.is_none_or(|kept| *index < kept);
        let gone: Vec<Index> = self.producers.iter().copied().filter(is_gone).collect();
        for index in &gone {
            self.producers.remove(index);
        }
        gone.into_iter().map(|index| FileName::Producers { log_id, index }).collect()
    }

    /// Whether the index of a segment is being written. One at a time.
    pub(super) fn is_index_under_way(&self) -> bool {
        self.index.is_some()
    }

    /// Writes the index of a segment.
    pub(super) fn write_index(
        &mut self,
        file: FileName,
        data: Bytes,
        log_id: LogId,
        disk: &mut DiskQueue,
        out: &mut Outputs,
    ) -> DiskId {
        let action = DiskAction::Append { file, position: 0, data: vec![data], is_awaited: true, is_cold: false };
        let id = disk.issue(Owner::SideFile(log_id), action, out);
        self.index = Some(id);
        id
    }
}

impl RaftGroup {
    /// The scrubber has deleted a damaged file with producer state.
    pub(crate) fn producers_deleted(&mut self, index: Index) {
        self.side_files.producers.remove(&index);
    }

    /// Whether the replica has to write that file again.
    pub(super) fn lacks_producers(&self) -> bool {
        self.producers_file.is_some_and(|index| !self.side_files.producers.contains(&index))
    }

    /// A file beside the segments is durable.
    pub(crate) fn side_file_done(&mut self, id: DiskId) {
        if self.side_files.index.take_if(|index| *index == id).is_some() {
            self.pipeline.read_done(id);
        } else if let Some(index) = self.side_files.writes.remove(&id) {
            self.side_files.producers.insert(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sleeping_replica_remembers_its_side_files() {
        assert!(SideFiles::new(None).is_empty());
        assert!(!SideFiles::new(Some(Index(7))).is_empty());
        assert!(!SideFiles { index: Some(DiskId(1)), ..SideFiles::default() }.is_empty());
    }
}
