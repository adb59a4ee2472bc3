//! Creates a replica on this broker: records it in the local file of Raft state (the *meta log*), creates its folder, and
//! initializes Raft.
//!
//! The Raft group of a new partition begins in term 1 ([`Term::BIRTH`]), and holds its first election in the next term. If a
//! topic is deleted and created again, its groups may begin in a higher term. Leader epochs derive from terms, and clients that
//! remember the deleted topic's epochs would reject lower ones.

use super::Replicas;
use crate::disk::{DiskAction, FileName};
use crate::ids::{DiskId, Index, LogId, Term};
use crate::log::{LogMeta, Members, MetaRecord, Promises, ReplicaLog, Scanned};
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::raft::disk_queue::Owner;
use crate::raft::group::Start;
use std::collections::VecDeque;

/// A replica that this broker is about to create.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewReplica {
    /// The group.
    pub log_id: LogId,
    /// Topic and partition, for the name of the folder.
    pub label: String,
    /// All replicas, including this broker.
    pub members: Members,
    /// The term before that of the first leader. At least [`Term::BIRTH`].
    pub term: Term,
}

impl NewReplica {
    /// A replica of the controller's log.
    #[must_use]
    pub fn of_controller(members: Members) -> NewReplica {
        NewReplica { log_id: LogId::CONTROLLER, label: "__cluster_metadata-0".to_owned(), members, term: Term::BIRTH }
    }
}

impl Replicas {
    /// Creates a replica of a new group. With `campaign` it runs for leader at once. Does nothing if the replica exists or was
    /// removed before.
    pub fn create(&mut self, replica: NewReplica, campaign: bool, out: &mut Outputs) {
        self.make(replica, campaign, Promises::Known, out);
    }

    /// Creates a replica that may have existed before this broker lost its disk. It takes no part in raft until all other voters
    /// have said what it may have promised. If there are no other voters, it waits for [`Replicas::lost_term_known`]. Does
    /// nothing if the replica exists or was removed before.
    pub fn create_forgotten(&mut self, replica: NewReplica, out: &mut Outputs) {
        let is_reborn = self.config.mutant.is(Mutant::WipedReborn);
        let promises = if is_reborn { Promises::Known } else { Promises::Unknown };
        let campaign =
            is_reborn && replica.log_id == LogId::CONTROLLER && replica.members.voters().next() == Some(self.config.broker);
        self.make(replica, campaign, promises, out);
    }

    fn make(&mut self, replica: NewReplica, campaign: bool, promises: Promises, out: &mut Outputs) {
        let NewReplica { log_id, label, members, term } = replica;
        let since = members.since(self.config.broker).expect("a broker creates only its own replicas");
        let term = term.max(members.term);
        let state = self.meta.state();
        let has_left =
            state.left.get(&log_id).is_some_and(|left| since <= *left) && !self.config.mutant.is(Mutant::MovedReplicaReturns);
        if state.logs.contains_key(&log_id) || state.removed.contains(&log_id) || has_left || self.is_removing(log_id) {
            return;
        }
        let is_asking = promises == Promises::Unknown;
        let round = self.meta.record(&MetaRecord::Created { log_id, label, members, is_asking, term });
        self.begin_empty(log_id, round, campaign, out);
    }

    /// Notes the files that startup has found.
    pub(crate) fn found_files(&mut self, files: &[(FileName, u64)]) {
        files.iter().for_each(|(file, length)| self.disk.note_file(*file, *length, DiskId(0)));
    }

    /// Adds the group of a log that was read from the disk. It takes part after the repairs that the scan has planned.
    pub(crate) fn open_scanned(&mut self, log_id: LogId, scanned: Scanned, is_hollow: bool, out: &mut Outputs) {
        let LogMeta { start, commit, producers, archive, .. } = &*self.meta.state().logs[&log_id];
        if *producers != scanned.producers_file && !is_hollow {
            // The scan has done without a damaged producer state.
            self.meta.record(&MetaRecord::Started {
                log_id,
                start: *start,
                commit: *commit,
                producers: None,
                archive: archive.clone(),
            });
        }
        let round = self.meta.round_awaited();
        let meta = &self.meta_state().logs[&log_id];
        let has_folder = self.config.raft.starts_without_writes && scanned.log.segments() > 0;
        let mut repairs = Vec::from_iter((!has_folder).then(|| DiskAction::CreateLog { log_id, label: meta.label.clone() }));
        repairs.extend(scanned.truncate.into_iter().map(|(file, length)| DiskAction::Truncate { file, length }));
        if !scanned.remove.is_empty() {
            repairs.push(DiskAction::Remove { files: scanned.remove });
        }
        if !scanned.rename.is_empty() {
            repairs.push(DiskAction::Rename { files: scanned.rename });
        }
        let operations = repairs.len();
        let start = Start {
            log: scanned.log,
            term: meta.term,
            vote: meta.vote,
            commit: meta.commit,
            members: meta.members.clone(),
            starts: scanned.starts,
            compacts: scanned.compacts,
            commands: scanned.commands,
            producers: Some(scanned.producers).filter(|producers| !producers.is_empty()),
            produced: scanned.produced,
            truncations: meta
                .truncations
                .iter()
                .map(|(number, _)| *number)
                .chain(meta.install.as_ref().map(|i| i.number))
                .collect(),
            producers_file: scanned.producers_file,
            operations,
            round,
            campaign: false,
            promises: meta.promises,
            born_with: meta.born_with.clone(),
        };
        for action in repairs {
            self.disk.issue(Owner::Group(log_id), action, out);
        }
        self.add(log_id, start);
    }

    /// Creates the folder and the group of a log that is empty since this round of the meta log.
    pub(super) fn begin_empty(&mut self, log_id: LogId, round: u64, campaign: bool, out: &mut Outputs) {
        let meta = &self.meta.state().logs[&log_id];
        self.disk.issue(Owner::Group(log_id), DiskAction::CreateLog { log_id, label: meta.label.clone() }, out);
        // Only the replica of a lost folder has a vote here.
        let is_trusted = self.config.mutant.is(Mutant::LostReplicaVotes) && meta.vote.is_some();
        let start = Start {
            log: ReplicaLog::born(log_id, self.config.segment_bytes_max, self.config.raft.tail_bytes_max),
            term: meta.term,
            vote: meta.vote,
            commit: Index::BIRTH,
            members: meta.members.clone(),
            starts: VecDeque::new(),
            compacts: VecDeque::new(),
            commands: VecDeque::new(),
            producers: None,
            produced: Vec::new(),
            truncations: Vec::new(),
            producers_file: None,
            operations: 1,
            round,
            campaign,
            promises: if is_trusted { Promises::Known } else { meta.promises },
            born_with: Vec::new(),
        };
        self.add(log_id, start);
    }
}
