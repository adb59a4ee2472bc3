//! Moves a member's assignment toward its target assignment, one step per heartbeat (reconciliation, KIP-848).
//!
//! ```text
//!             partitions to give up              all given up
//! Stable ─────────────────────────────► Revoking ────────────┐
//!   ▲ └──── partitions that others still hold ──► Waiting ◄──┤
//!   └───────────────── all partitions are free ──────┴───────┘
//! ```
//!
//! 1. The member gives up the partitions that are not in its target assignment. It keeps its epoch until its heartbeat confirms
//!    that it has given them up.
//! 2. Then the member gets the epoch of the target assignment, and those of its new partitions that no other member holds.
//! 3. The member gets its remaining partitions as soon as the other members have given them up.
//!
//! Invariant: at most one member of a group holds a partition at a time. The coordinator gives a partition to a member only if no
//! other member holds it ([`ConsumerGroup::is_free_for`]).
//!
//! Source: Kafka `CurrentAssignmentBuilder`; KIP-848, "Reconciliation of the group".

use super::group::{ConsumerGroup, partitions};
use super::member::{Member, Progress};
use super::partitions::{Held, Partitions};
use crate::ids::TopicPartition;
use crate::protocol::messages::consumer_group_heartbeat::request::TopicPartitions;

/// Where a member is to go.
#[derive(Debug)]
pub struct Target {
    /// The epoch of the target assignment.
    pub epoch: i32,
    /// The member's part of it.
    pub partitions: Partitions,
}

/// A member's subscription in this heartbeat.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Subscribed {
    /// It is as before.
    Before,
    /// It is new, so the member may have partitions that it does not want any more.
    Anew,
}

/// The member after this heartbeat. `owned` are the partitions that it names in it; `None`: the same as in its last one.
/// `wants` says whether it subscribes to the topic of a partition.
///
/// Returns `None` if the coordinator does not know what a later version has made of the member. It must join again.
pub fn reconcile(
    group: &ConsumerGroup,
    member: Member,
    target: &Target,
    subscribed: Subscribed,
    owned: Option<&[TopicPartitions]>,
    wants: impl Fn(TopicPartition) -> bool,
) -> Option<Member> {
    let released = |held: &Held| owned.is_some_and(|owned| !all(owned).any(|partition| held.contains(partition)));
    let stays = match member.progress {
        Progress::Stable => member.epoch == target.epoch,
        Progress::Revoking => !released(&member.revoking),
        Progress::Waiting => false,
        Progress::Unknown if owned.is_none_or(|owned| !owned.is_empty()) => return None,
        Progress::Unknown => false,
    };
    Some(match (stays, subscribed) {
        (true, Subscribed::Before) => member,
        (true, Subscribed::Anew) => without_unwanted(member, released, wants),
        (false, _) => advance(group, member, target, released, wants),
    })
}

fn all(owned: &[TopicPartitions]) -> impl Iterator<Item = TopicPartition> {
    owned.iter().flat_map(|topic| partitions(topic.topic_id, topic.partitions.clone()))
}

/// The member stays where it is, but has to give up partitions of topics that it does not want any more.
fn without_unwanted(member: Member, released: impl Fn(&Held) -> bool, wants: impl Fn(TopicPartition) -> bool) -> Member {
    let (assigned, unwanted): (Vec<_>, Vec<_>) = member.assigned.iter().partition(|(partition, _)| wants(*partition));
    if unwanted.is_empty() {
        return member;
    }
    let revoking: Held = member.revoking.iter().chain(unwanted).collect();
    let (progress, revoking) =
        if released(&revoking) { (member.progress, member.revoking.clone()) } else { (Progress::Revoking, revoking) };
    Member { previous_epoch: member.epoch, progress, assigned: assigned.into_iter().collect(), revoking, ..member }
}

/// The member takes the next step towards its target.
fn advance(
    group: &ConsumerGroup,
    member: Member,
    target: &Target,
    released: impl Fn(&Held) -> bool,
    wants: impl Fn(TopicPartition) -> bool,
) -> Member {
    let is_target = |partition| target.partitions.contains(partition) && wants(partition);
    let (kept, revoking): (Vec<_>, Vec<_>) = member.assigned.iter().partition(|(partition, _)| is_target(*partition));
    let revoking: Held = revoking.into_iter().collect();
    let previous_epoch = member.epoch;
    if !revoking.is_empty() && !released(&revoking) {
        return Member { previous_epoch, progress: Progress::Revoking, assigned: kept.into_iter().collect(), revoking, ..member };
    }
    let missing = target.partitions.iter().filter(|partition| wants(*partition) && !member.assigned.contains(*partition));
    let (free, taken): (Vec<_>, Vec<_>) = missing.partition(|partition| group.is_free_for(&member, *partition));
    let progress = if taken.is_empty() { Progress::Stable } else { Progress::Waiting };
    let assigned = kept.into_iter().chain(free.into_iter().map(|partition| (partition, target.epoch))).collect();
    Member { epoch: target.epoch, previous_epoch, progress, assigned, revoking: Held::default(), ..member }
}
