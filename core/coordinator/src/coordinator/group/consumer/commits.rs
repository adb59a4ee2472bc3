//! Checks whether a member of a consumer group may commit or fetch offsets.
//!
//! A member sends its epoch with each commit. If the member gets the next epoch while a commit is on its way, the coordinator
//! still accepts that commit for the partitions that the member already had (KIP-1251). Otherwise a rebalance would make the
//! commits of all members fail.
//!
//! Source: Kafka `ConsumerGroup.validateOffsetCommit`, `validateOffsetFetch`.

use super::group::ConsumerGroup;
use super::member::Member;
use crate::coordinator::group::streams::OlderEpoch;
use crate::ids::TopicPartition;
use crate::protocol::ErrorCode;

/// The partitions whose offsets a member may commit.
#[derive(Clone, Copy, Debug)]
pub enum Commits<'a> {
    /// All.
    All,
    /// Those that the member has had since this epoch or longer.
    Since(&'a Member, i32),
    /// The same for a member of a streams group.
    Tasks(OlderEpoch<'a>),
}

impl Commits<'_> {
    /// Whether the partition is one of them.
    pub fn check(self, topic: &str, partition: TopicPartition) -> Result<(), ErrorCode> {
        let (member, epoch) = match self {
            Commits::All => return Ok(()),
            Commits::Tasks(older) => return older.check(topic, partition.partition),
            Commits::Since(member, epoch) => (member, epoch),
        };
        let since = member.assigned.epoch_of(partition).or_else(|| member.revoking.epoch_of(partition));
        if since.is_some_and(|since| epoch >= since) { Ok(()) } else { Err(stale(member)) }
    }
}

/// The error for a wrong epoch, by protocol.
fn stale(member: &Member) -> ErrorCode {
    if member.classic.is_some() { ErrorCode::IllegalGeneration } else { ErrorCode::StaleMemberEpoch }
}

impl ConsumerGroup {
    /// Whether this member may commit offsets now, and of which partitions. An epoch below 0: no member commits. `has_epoch` is
    /// false for a request whose version knows generations only.
    pub fn check_commit(&self, has_epoch: bool, member: &str, epoch: i32) -> Result<Commits<'_>, ErrorCode> {
        if epoch < 0 && self.members.is_empty() {
            return Ok(Commits::All);
        }
        let member = self.members.get(member).ok_or(ErrorCode::UnknownMemberId)?;
        if member.classic.is_none() && !has_epoch {
            return Err(ErrorCode::UnsupportedVersion);
        }
        match epoch.cmp(&member.epoch) {
            core::cmp::Ordering::Less => Ok(Commits::Since(member, epoch)),
            core::cmp::Ordering::Equal => Ok(Commits::All),
            core::cmp::Ordering::Greater => Err(stale(member)),
        }
    }

    /// Whether this member may read offsets now (OffsetFetch from version 9 on names it). `None` and -1: no member reads.
    pub fn check_fetch(&self, member: Option<&str>, epoch: i32) -> Result<(), ErrorCode> {
        if member.is_none() && epoch < 0 {
            return Ok(());
        }
        let member = member.and_then(|member| self.members.get(member)).ok_or(ErrorCode::UnknownMemberId)?;
        if member.epoch == epoch { Ok(()) } else { Err(stale(member)) }
    }
}
