//! Deletes the objects that no partition needs: expired segments, abandoned uploads, and deleted topics.
//!
//! A *sweep* lists a folder and compares it with committed state, so no broker has to remember a deletion. It deletes only names
//! that no later state can need. So a deposed leader may sweep too, and a deletion may arrive late.

use super::{Broker, Purpose};
use crate::ids::LogId;
use crate::limits::REMOTE_SWEEPS_MAX;
use crate::log::SegmentId;
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::remote::{StoreAction, StoreResult, cluster_folder, log_of_folder, segment_of_folder};
use crate::sorted::SortedSet;
use crate::time::Now;

/// Each folder is swept once in so many looks, for the late writes of deposed leaders. A listing costs money.
const LOOKS_PER_SWEEP: u64 = 20;

/// The sweeps of a broker. The controller's log stands for the folder of the cluster.
#[derive(Debug, Default)]
pub(super) struct Sweeps {
    /// Folders to list after the next look.
    wanted: SortedSet<LogId>,
    /// Folders to list now.
    due: SortedSet<LogId>,
    /// Folders to delete. The broker lists no others meanwhile.
    garbage: Vec<(LogId, String)>,
    /// The revision of the topics at the last look.
    topics: Option<(LogId, usize)>,
}

impl Sweeps {
    pub(super) fn want(&mut self, log_id: LogId) {
        self.wanted.insert(log_id);
    }
}

impl Broker {
    pub(super) fn plan_sweeps(&mut self, led: &[LogId]) {
        let (looks, topics) = (self.tiering.looks, self.cluster().topics_revision());
        let has_turn = |log_id: &LogId| log_id.0 % LOOKS_PER_SWEEP == looks % LOOKS_PER_SWEEP;
        let sweeps = &mut self.tiering.sweeps;
        sweeps.wanted.extend(led.iter().copied().chain([LogId::CONTROLLER]).filter(has_turn));
        // This listing also shows a wrong key at the start.
        if sweeps.topics.replace(topics) != Some(topics) {
            sweeps.want(LogId::CONTROLLER);
        }
        if sweeps.due.is_empty() {
            sweeps.due = core::mem::take(&mut sweeps.wanted);
        }
    }

    pub(super) fn sweep(&mut self, now: Now, out: &mut Outputs) {
        while self.tiering.count_open(|purpose| matches!(purpose, Purpose::List(_) | Purpose::Delete(_)))
            < self.place().part_of(REMOTE_SWEEPS_MAX)
        {
            if let Some((log_id, folder)) = self.tiering.sweeps.garbage.pop() {
                self.tiering.issue(now, Purpose::Delete(log_id), folder, StoreAction::Delete, out);
                continue;
            }
            let Some(log_id) = self.tiering.sweeps.due.pop_first() else { return };
            if let Some(folder) = self.swept_folder(log_id) {
                self.tiering.issue(now, Purpose::List(log_id), folder, StoreAction::List, out);
            }
        }
    }

    fn swept_folder(&self, log_id: LogId) -> Option<String> {
        if log_id == LogId::CONTROLLER {
            self.place().is_first().then(|| cluster_folder(self.cluster().birth()))
        } else {
            self.remote_folder(log_id)
        }
    }

    pub(super) fn folders_listed(&mut self, now: Now, log_id: LogId, result: StoreResult, out: &mut Outputs) {
        let StoreResult::Folders(mut names) = result else { return self.tiering.sweeps.want(log_id) };
        if log_id == LogId::CONTROLLER {
            names.retain(|name| log_of_folder(name).is_some_and(|other| self.is_deleted_log(other)));
        } else {
            if let Some(name) = names.iter().find(|name| segment_of_folder(name).is_some_and(|id| self.is_forgotten(log_id, id)))
            {
                let name = format!("{}/{name}", self.swept_folder(log_id).unwrap_or_default());
                let line = format!("its partition has lost track of the remote segment {name}, so nobody can read its records");
                self.tiering.health.note_damage(now, line, &mut self.notices);
            }
            names.retain(|name| segment_of_folder(name).is_some_and(|id| self.is_garbage(log_id, id)));
        }
        if let Some(folder) = self.swept_folder(log_id) {
            self.tiering.sweeps.garbage.extend(names.iter().rev().map(|name| (log_id, format!("{folder}/{name}"))));
        }
        self.sweep(now, out);
    }

    /// After a failure, the next deletion waits for the upkeep. A later sweep finds the folder again.
    pub(super) fn folder_deleted(&mut self, now: Now, log_id: LogId, result: &StoreResult, out: &mut Outputs) {
        if *result == StoreResult::Done {
            self.sweep(now, out);
        } else {
            self.tiering.sweeps.want(log_id);
        }
    }

    /// A log that this broker has not heard of yet is not deleted.
    fn is_deleted_log(&self, log_id: LogId) -> bool {
        let is_known = log_id < self.cluster().next_log() || self.config.mutant.is(Mutant::UnknownLogSwept);
        is_known && self.cluster().partition_of(log_id).is_none() && !self.config.mutant.is(Mutant::DeletedTopicNotSwept)
    }

    /// Whether the segment begins with a record that is not deleted, not local, and in no listed segment.
    fn is_forgotten(&self, log_id: LogId, id: SegmentId) -> bool {
        self.served(log_id).is_some_and(|(partition, raft)| {
            let remote = partition.remote().log;
            (remote.start..raft.log().log_start()).contains(&id.base) && !remote.covers(id.base)
        })
    }

    fn is_garbage(&self, log_id: LogId, id: SegmentId) -> bool {
        let Some((partition, raft)) = self.served(log_id) else { return false };
        let (remote, mutant) = (partition.remote().log, self.config.mutant);
        let is_pending = self.tiering.copies.pending(log_id) == Some(id) && !mutant.is(Mutant::OwnUploadSwept);
        let is_of_successor = id.term > raft.term() && !mutant.is(Mutant::SuccessorSwept);
        if remote.has(id) || is_pending || is_of_successor {
            return false;
        }
        // If damage has cost the list an entry, the objects may be the last copy of their records.
        let is_remote = remote.covers(id.base);
        let is_local = (raft.log().log_start()..=raft.high_watermark()).contains(&id.base);
        // So may those of a segment that waits for another upload, if its local copy turns out to be damaged.
        let is_due = self.tier_settings(partition).is_some_and(|settings| settings.is_copied())
            && raft.log().ends_after(id.base).next().is_some()
            && !remote.is_full()
            && !mutant.is(Mutant::OwnUploadSwept);
        id.base < remote.start || (is_remote || is_local && !is_due) && !mutant.is(Mutant::OrphansKept)
    }
}
