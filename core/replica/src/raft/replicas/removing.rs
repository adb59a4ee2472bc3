//! Removes replicas from this broker. The broker deletes a replica's folder when no disk operation uses it any more. The broker
//! remembers the removal, so that replaying an older record of the metadata log does not create the replica again.

use super::Replicas;
use crate::disk::DiskAction;
use crate::ids::LogId;
use crate::log::MetaRecord;
use crate::output::Outputs;
use crate::raft::RaftGroup;
use crate::raft::disk_queue::Owner;
use crate::sorted::SortedSet;

/// A replica that is being removed.
#[derive(Debug)]
pub(super) enum Removing {
    /// Disk operations still use its files, or the record of the removal is not durable.
    Waiting {
        /// Disk operations that are not complete.
        left: usize,
        /// Round of the meta log that has the record of the removal.
        round: u64,
    },
    /// The host is deleting its folder.
    Deleting,
}

impl Replicas {
    /// Removes a replica for good. The meta log records the removal before any file is deleted. Does nothing if there is no
    /// replica.
    pub fn remove(&mut self, log_id: LogId, out: &mut Outputs) {
        if self.meta.state().left.contains_key(&log_id) {
            self.meta.record(&MetaRecord::Removed { log_id });
        }
        self.end(log_id, &MetaRecord::Removed { log_id }, out);
    }

    /// Removes the replica of a partition that goes on. The broker may get a new one later.
    pub fn leave(&mut self, log_id: LogId, out: &mut Outputs) {
        if let Some(since) = self.recorded_members(log_id).and_then(|members| members.since(self.config.broker)) {
            self.end(log_id, &MetaRecord::Left { log_id, since }, out);
        }
    }

    /// The logs whose replicas have left this broker.
    pub fn left(&self) -> impl Iterator<Item = LogId> {
        self.meta.state().left.keys().copied()
    }

    /// Whether the folder of a removed replica still exists. A new replica of the log has to wait until it is gone.
    #[must_use]
    pub fn is_removing(&self, log_id: LogId) -> bool {
        self.removing.contains_key(&log_id)
    }

    fn end(&mut self, log_id: LogId, record: &MetaRecord, out: &mut Outputs) {
        let was_offline = self.offline.remove(&log_id).is_some();
        if !self.drop_group(log_id) && !was_offline {
            return;
        }
        self.unrecorded.remove(&log_id);
        let round = self.meta.record(record);
        self.removing.insert(log_id, Removing::Waiting { left: self.disk.under_way(log_id), round });
        self.remove_files(log_id, out);
    }

    /// Ends all work of a group. Returns whether there was one.
    pub(super) fn drop_group(&mut self, log_id: LogId) -> bool {
        self.healing.end(log_id);
        let Some(dropped) = self.groups.remove(&log_id) else { return false };
        self.intake.recount(dropped.counted, 0);
        self.disk.room.forget(log_id);
        self.sleepers.remove(&self.config, &dropped, &mut self.outbox);
        self.copies.remove(&log_id);
        self.cleaner.end(log_id);
        self.cleaner.resume(log_id);
        self.recalls.end(log_id);
        true
    }

    /// Notes a folder that was found at startup and whose group the meta log does not know.
    pub(crate) fn found_unrecorded(&mut self, log_id: LogId) {
        self.unrecorded.insert(log_id);
    }

    /// Deletes the folders of such groups if their topic no longer exists.
    pub fn remove_unrecorded(&mut self, is_gone: impl Fn(&LogId) -> bool, out: &mut Outputs) {
        let unrecorded =
            core::mem::take(&mut self.unrecorded).into_iter().filter(|log_id| self.recorded_members(*log_id).is_none());
        let (gone, left) = unrecorded.partition(is_gone);
        self.unrecorded = left;
        let gone: SortedSet<LogId> = gone;
        for log_id in gone {
            self.remove_folder(log_id, out);
        }
    }

    /// Deletes the folder of a removed group.
    pub(crate) fn remove_folder(&mut self, log_id: LogId, out: &mut Outputs) {
        self.removing.insert(log_id, Removing::Deleting);
        self.disk.issue(Owner::Folder(log_id), DiskAction::RemoveLog { log_id }, out);
    }

    /// Deletes the folder of a removed group as soon as no disk operation uses it and the record of the removal is durable.
    pub(super) fn remove_files(&mut self, log_id: LogId, out: &mut Outputs) {
        let durable = self.meta.round_durable();
        if let Some(Removing::Waiting { left: 0, round }) = self.removing.get(&log_id)
            && *round <= durable
        {
            self.remove_folder(log_id, out);
        }
    }

    /// Forgets removed groups that no command can create again. Startup applies the commands of the controller's log after the
    /// last recorded snapshot, and the snapshot itself does not contain the groups.
    pub(super) fn forget_removed(&mut self) {
        if self.covered.is_none() {
            return;
        }
        let recorded = self.group(LogId::CONTROLLER).and_then(RaftGroup::snapshot_recorded);
        if self.covered.as_ref().zip(recorded).is_some_and(|((index, _), recorded)| *index <= recorded) {
            self.removals.extend((!self.shard.is_alone()).then_some(super::Removals::Recorded));
            self.forget_covered();
        }
    }

    /// Narrows the groups that a new snapshot covers to those that its state has deleted. After a start, that state may be older
    /// than a removal.
    #[doc(hidden)]
    pub fn cover_only(&mut self, is_deleted: impl Fn(LogId) -> bool) {
        self.covered.iter_mut().for_each(|(_, groups)| groups.retain(|log_id| is_deleted(*log_id)));
    }

    pub(super) fn forget_covered(&mut self) {
        if let Some((_, groups)) = self.covered.take() {
            // While the folder exists, the record has to stay: without it the next startup would not delete the folder.
            let removing = &self.removing;
            self.meta.forget_removed(|log_id| groups.contains(log_id) && !removing.contains_key(log_id));
        }
    }

    /// A disk operation of a removed group is complete.
    pub(super) fn operation_of_removed(&mut self, log_id: LogId, out: &mut Outputs) {
        if let Some(Removing::Waiting { left, .. }) = self.removing.get_mut(&log_id) {
            *left -= 1;
            self.remove_files(log_id, out);
        }
    }

    /// How many removed groups the broker remembers.
    #[cfg(any(test, feature = "mutants"))]
    #[doc(hidden)]
    pub fn removed(&self) -> usize {
        self.meta.state().removed.len()
    }
}
