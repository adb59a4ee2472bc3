//! Holds a partition's current replicas, and the target replicas of its reassignment.
//!
//! A reassignment sets the target replicas, and adds the new brokers as *learners*: replicas that copy the log and do not vote in
//! Raft. The partition's leader then asks the controller to change the voters, one at a time (`raft/group/next_change.rs`). When
//! only the target replicas vote, the controller removes the others. Cancelling a reassignment reassigns the partition to its
//! original replicas. For the metadata log, the target replicas are the controllers, and all other brokers stay learners.
//!
//! The encoded form of an assignment begins with its length. Then come the current members (see `ottla_base::members`), the list of
//! original replicas (i32 each), and the list of target replicas (i32 each).

use super::bytes_io::{ByteReader, ByteWriter};
use super::command::{read_replicas, write_replicas};
use crate::ids::{BrokerId, LogId};
use crate::mutant::Mutant;
use ottla_base::members::{Member, Members};

/// Where the replicas of a log are, and where they go.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Assignment {
    /// The replicas now.
    pub members: Members,
    /// The replicas before the reassignment. Without one, they equal `target`.
    pub origin: Vec<BrokerId>,
    /// The replicas after it, the preferred leader first.
    pub target: Vec<BrokerId>,
}

impl Assignment {
    /// The assignment of a new log.
    pub(super) fn first(replicas: &[BrokerId]) -> Assignment {
        Assignment { members: Members::first(replicas), origin: replicas.to_vec(), target: replicas.to_vec() }
    }

    /// The replicas that the reassignment adds.
    pub fn adding(&self) -> impl Iterator<Item = BrokerId> {
        self.target.iter().copied().filter(|broker| !self.origin.contains(broker))
    }

    /// The replicas of a partition that the reassignment removes.
    pub fn removing(&self) -> impl Iterator<Item = BrokerId> {
        self.members.brokers().filter(|broker| !self.target.contains(broker))
    }

    /// Whether a partition has a reassignment in progress.
    #[must_use]
    pub fn is_moving(&self) -> bool {
        self.adding().chain(self.removing()).next().is_some()
    }

    /// The replication factor. While a reassignment changes it, the smaller one holds.
    #[must_use]
    pub fn factor(&self) -> usize {
        self.origin.len().min(self.target.len())
    }

    /// Adds a learner with an empty log, unless the broker is a member.
    pub(super) fn add_learner(&mut self, broker: BrokerId, folder: u64) {
        let Members { list, epoch, .. } = &mut self.members;
        if let Err(place) = list.binary_search_by_key(&broker, |member| member.broker) {
            list.insert(place, Member { broker, since: *epoch, folder, is_voter: false });
        }
    }

    /// Ends the reassignment if only the target votes, and removes the learners that are no longer needed.
    pub(super) fn tidy(&mut self, log_id: LogId, mutant: Mutant) {
        if mutant.is(Mutant::RemovedBeforeSettled) {
            self.members.pending.take_if(|broker| !self.target.contains(broker));
        }
        let members = &self.members;
        let has_arrived =
            self.adding().all(|broker| members.is_voter(broker)) && members.voters().all(|voter| self.target.contains(&voter));
        if has_arrived && members.pending.is_none() {
            self.origin.clone_from(&self.target);
        }
        if log_id != LogId::CONTROLLER {
            let pending = members.pending;
            let is_needed = |broker| pending == Some(broker) || self.origin.contains(&broker) || self.target.contains(&broker);
            self.members.list.retain(|member| member.is_voter || is_needed(member.broker));
        }
    }

    /// Whether origin and target name members, each once.
    pub(super) fn is_valid(&self) -> bool {
        let is_good = |list: &[BrokerId]| {
            !list.is_empty() && self.members.brokers().filter(|broker| list.contains(broker)).count() == list.len()
        };
        self.members.is_valid() && is_good(&self.origin) && is_good(&self.target)
    }

    pub(super) fn write(&self, log_id: LogId, out: &mut ByteWriter) {
        out.u64(log_id.0);
        out.part(|out| {
            self.members.encode(&mut out.0);
            write_replicas(out, &self.origin);
            write_replicas(out, &self.target);
        });
    }

    pub(super) fn read(input: &mut ByteReader<'_>) -> Option<(LogId, Assignment)> {
        let log_id = LogId(input.u64()?);
        let assignment = input.part(|input| {
            Some(Assignment {
                members: Members::decode(&mut input.0)?,
                origin: read_replicas(input)?,
                target: read_replicas(input)?,
            })
        })?;
        assignment.is_valid().then_some((log_id, assignment))
    }
}
