//! Numbers the disk operations of the replication layer, and remembers which part of that layer waits for each.
//!
//! Disk operations get ascending numbers. So a queue in that order is enough to find the code that waits for a completed
//! operation. The queue begins with the oldest operation that has not completed.

use super::room::Room;
use crate::disk::{DiskAction, DiskOp, FileName};
use crate::ids::{BrokerId, DiskId, LogId};
use crate::output::{Output, Outputs};
use crate::sorted::SortedMap;
use std::collections::VecDeque;

/// The part of the engine that started an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Owner {
    /// Appends entries of a group.
    Append(LogId),
    /// Creates, repairs or truncates files of a group, or reads entries for a follower that lags.
    Group(LogId),
    /// Deletes files of a group that nothing reads any more.
    Removal(LogId),
    /// Writes, reads or deletes files of a copy from another broker. The log itself does not wait for it.
    Copy(LogId),
    /// Writes a file beside the segments of a group.
    SideFile(LogId),
    /// Reads a part of a segment for a follower that copies it.
    Loan { log_id: LogId, to: BrokerId },
    /// Looks for damage, or repairs it.
    Healing(LogId),
    /// Reads for a consumer.
    Client { log_id: Option<LogId>, token: u64 },
    /// Deletes the folder of a removed group.
    Folder(LogId),
    /// Appends to the meta log.
    Meta,
    /// No part waits for it.
    Unawaited,
}

impl Owner {
    /// The group whose files the operation uses.
    pub(crate) fn group(self) -> Option<LogId> {
        match self {
            Owner::Append(log_id)
            | Owner::Group(log_id)
            | Owner::Removal(log_id)
            | Owner::Copy(log_id)
            | Owner::SideFile(log_id)
            | Owner::Healing(log_id)
            | Owner::Loan { log_id, .. } => Some(log_id),
            Owner::Client { log_id, .. } => log_id,
            Owner::Folder(_) | Owner::Meta | Owner::Unawaited => None,
        }
    }
}

/// The open operations.
#[derive(Debug)]
pub(crate) struct DiskQueue {
    first: u64,
    owners: VecDeque<Option<Owner>>,
    /// The length of each index and producer state, and the operation that wrote it. The scrubber needs them.
    side_files: SortedMap<(LogId, FileName), (u64, DiskId)>,
    /// The space that the operations leave.
    pub room: Room,
}

impl DiskQueue {
    pub(crate) fn new() -> DiskQueue {
        DiskQueue { first: 1, owners: VecDeque::new(), side_files: SortedMap::new(), room: Room::default() }
    }

    /// The number of the next operation.
    pub(crate) fn next_id(&self) -> DiskId {
        DiskId(self.first + self.owners.len() as u64)
    }

    pub(crate) fn issue(&mut self, owner: Owner, action: DiskAction, out: &mut Outputs) -> DiskId {
        let id = self.next_id();
        match (&action, owner) {
            (DiskAction::Append { file, data, .. }, Owner::SideFile(_)) => {
                self.note_file(*file, data.iter().map(|part| part.len() as u64).sum(), id);
            }
            (DiskAction::Remove { files }, _) => {
                files.iter().filter_map(|file| Some((file.log_id()?, *file))).for_each(|key| _ = self.side_files.remove(&key));
            }
            (DiskAction::RemoveLog { log_id }, _) => {
                let later = self.side_files.range((*log_id, FileName::Meta(0))..).map(|(key, _)| *key);
                let own: Vec<_> = later.take_while(|(other, _)| other == log_id).collect();
                own.iter().for_each(|key| _ = self.side_files.remove(key));
            }
            _ => {}
        }
        self.owners.push_back(Some(owner));
        self.room.appended_bytes += action.appended_bytes();
        out.push(Output::Disk(DiskOp { id, action }));
        id
    }

    /// Notes the length of a file, if it is an index or a producer state.
    pub(crate) fn note_file(&mut self, file: FileName, length: u64, written_by: DiskId) {
        if let FileName::Index { log_id, .. } | FileName::Producers { log_id, .. } = file {
            self.side_files.insert((log_id, file), (length, written_by));
        }
    }

    /// The length of such a file, once it is durable.
    pub(crate) fn side_file_length(&self, file: FileName) -> Option<u64> {
        let (length, written_by) = self.side_files.get(&(file.log_id()?, file))?;
        let slot = written_by.0.checked_sub(self.first).and_then(|number| self.owners.get(usize::try_from(number).ok()?));
        slot.is_none_or(Option::is_none).then_some(*length)
    }

    fn slot(&mut self, id: DiskId) -> Option<&mut Option<Owner>> {
        let number = usize::try_from(id.0.checked_sub(self.first)?).ok()?;
        self.owners.get_mut(number)
    }

    /// The owner of an operation that continues.
    pub(crate) fn owner(&mut self, id: DiskId) -> Option<Owner> {
        *self.slot(id)?
    }

    /// The owner of an operation that is complete.
    pub(crate) fn take(&mut self, id: DiskId) -> Option<Owner> {
        let owner = self.slot(id)?.take();
        while self.owners.front().is_some_and(Option::is_none) {
            self.owners.pop_front();
            self.first += 1;
        }
        owner
    }

    /// How many operations of a group are open.
    pub(crate) fn under_way(&self, log_id: LogId) -> usize {
        self.owners.iter().flatten().filter(|owner| owner.group() == Some(log_id)).count()
    }
}
