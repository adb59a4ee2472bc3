//! Checks each step of a journal as if the power failed right after it. Real power cuts seldom meet these moments.

use crate::disk::{SimDisk, is_of};
use ottla_core::disk::{DiskAction, DiskOp, FileName};
use ottla_core::sorted::SortedMap;
use ottla_journal::Chore;

/// For each of the two files: the segments that a replay would write to, and the end of their last entry.
pub(super) type Ledger = [SortedMap<FileName, u64>; 2];

/// The files whose entries a chore drops.
pub(super) fn emptied_by(chore: &Chore) -> std::ops::Range<usize> {
    match chore {
        Chore::Trim(header) => header.file()..header.file() + 1,
        Chore::Delete => 0..2,
        Chore::Create(_) | Chore::Sync { .. } | Chore::Grow { .. } => 0..0,
    }
}

impl SimDisk {
    /// A replay must not undo an operation that the journal passes on.
    pub(super) fn check_not_undone(&mut self, DiskOp { id, action }: &DiskOp) {
        let is_changed = |(segment, end): &(&FileName, &u64)| match action {
            DiskAction::Truncate { file, length: from } | DiskAction::Overwrite { file, position: from, .. } => {
                file == *segment && from < *end
            }
            DiskAction::RemoveLog { log_id } => is_of(**segment, *log_id),
            DiskAction::Remove { files } => files.contains(*segment),
            DiskAction::Rename { files } => files.iter().any(|(from, to)| from == *segment || to == *segment),
            DiskAction::CreateLog { .. } | DiskAction::Append { .. } | DiskAction::Read { .. } | DiskAction::Inspect { .. } => {
                false
            }
        };
        if let Some(segment) = self.journal.ledger.iter().flatten().find(is_changed).map(|(segment, _)| *segment) {
            self.breach(format!("would bring back bytes of {segment:?}, which operation {id} removes"));
        }
    }

    /// A chore must not drop the only durable copy of an entry.
    pub(super) fn check_not_needed(&mut self, chore: &Chore) {
        let is_needed =
            |(segment, end): &(&FileName, &u64)| self.files.get(*segment).is_some_and(|slot| slot.needs_journal_before(**end));
        let needed = self.journal.ledger[emptied_by(chore)].iter().flatten().find(is_needed).map(|(segment, _)| *segment);
        if let Some(segment) = needed {
            self.breach(format!("drops bytes that {segment:?} does not have durably"));
        }
    }
}
