//! Checks whether a member of a streams group may commit or fetch offsets.
//!
//! A commit with an older epoch is legal for the active tasks that the member has had since then. Otherwise each rebalance would
//! abort the transactions of all members.
//!
//! Source: Kafka `StreamsGroup.validateOffsetCommit`, `validateOffsetFetch`.

use super::group::StreamsGroup;
use super::member::Assignment;
use super::task::{Role, TaskId};
use super::topology::Topology;
use crate::coordinator::group::consumer::Commits;
use crate::protocol::ErrorCode;

/// A commit with an older epoch than its member has.
#[derive(Clone, Copy, Debug)]
pub struct OlderEpoch<'a> {
    topology: &'a Topology,
    current: &'a Assignment,
    epoch: i32,
}

impl OlderEpoch<'_> {
    /// Whether it may have an offset of this partition.
    pub fn check(self, topic: &str, partition: i32) -> Result<(), ErrorCode> {
        let task = self.topology.reader(topic).map(|one| TaskId { subtopology: one.subtopology_id.clone(), partition });
        let since = task.and_then(|task| self.current.epoch_of(&(Role::Active, task)));
        if since.is_some_and(|since| self.epoch >= since) { Ok(()) } else { Err(ErrorCode::StaleMemberEpoch) }
    }
}

impl StreamsGroup {
    /// The partitions whose offsets this member may commit now. An epoch below 0: no member commits. `has_epoch` is false for a
    /// request whose version knows generations only.
    pub fn check_commit(&self, has_epoch: bool, member: &str, epoch: i32) -> Result<Commits<'_>, ErrorCode> {
        if epoch < 0 && self.is_empty() {
            return Ok(Commits::All);
        }
        let current = &self.members.get(member).ok_or(ErrorCode::UnknownMemberId)?.current;
        match &self.topology {
            _ if !has_epoch => Err(ErrorCode::UnsupportedVersion),
            _ if epoch == current.epoch => Ok(Commits::All),
            Some(topology) if epoch < current.epoch => Ok(Commits::Tasks(OlderEpoch { topology, current, epoch })),
            Some(_) | None => Err(ErrorCode::StaleMemberEpoch),
        }
    }

    /// Whether this member may read offsets now. `None` and -1: no member reads.
    pub fn check_fetch(&self, member: Option<&str>, epoch: i32) -> Result<(), ErrorCode> {
        match member.and_then(|member| self.members.get(member)) {
            Some(known) if known.current.epoch == epoch => Ok(()),
            Some(_) => Err(ErrorCode::StaleMemberEpoch),
            None if member.is_none() && epoch < 0 => Ok(()),
            None => Err(ErrorCode::UnknownMemberId),
        }
    }
}
