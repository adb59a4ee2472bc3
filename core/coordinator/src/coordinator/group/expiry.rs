//! Removes unused offsets, and groups that have neither members nor offsets.
//!
//! An offset expires `offsets.retention.minutes` after its commit, or after a classic group lost its last member if that was
//! later. It stays while a member subscribes to the topic, or while the coordinator can't tell which topics the members subscribe
//! to. The offsets of a deleted topic expire at once.
//!
//! A committed offset does not expire while an open transaction has a newer offset for the same partition. Expiring the old
//! offset would write a tombstone after the transaction's offset in `__consumer_offsets`, and so delete both.
//!
//! To expire offsets, the coordinator examines [`EXPIRY_GROUPS_PER_TURN`] groups at a time, and writes about
//! [`EXPIRY_BYTES_PER_TURN`] of tombstones. It serves other clients in between.
//!
//! Source: Kafka `OffsetExpirationConditionImpl`, `GroupCoordinatorShard.cleanupGroupMetadata`.

use super::Turn;
use super::classic::ClassicGroups;
use super::groups::{Group, Groups, Members, Timer};
use super::known_topics;
use super::offsets::remove;
use super::record::OffsetCommitValue;
use super::unknown_topics::UnknownTopics;
use crate::limits::{EXPIRY_BYTES_PER_TURN, EXPIRY_GROUPS_PER_TURN};
use crate::mutant::Mutant;
use crate::protocol::Text;
use core::ops::Bound;

/// Milliseconds after which the search for expired offsets goes on.
const NEXT_TURN_MS: u64 = 1;

/// The last group that was examined. `None`: the next search begins with the first group.
#[derive(Debug, Default)]
pub struct Progress {
    last: Option<Text>,
}

/// Sets the timer for the next search.
pub fn begin(turn: &mut Turn<'_>) {
    let interval = u64::try_from(turn.context.number("offsets.retention.check.interval.ms")).unwrap_or(0);
    turn.timers.set(Timer::Expiry, turn.context.now.monotonic.plus_ms(interval.max(1)));
}

/// Sets the timer for a new coordinator's first search. That comes at once if it must store what a share group knows of its topics.
pub fn begin_first(groups: &Groups, turn: &mut Turn<'_>) {
    let cluster = turn.context.cluster;
    let lacks_names = |group: &Group| matches!(&group.members, Members::Share(members) if !known_topics::unnamed(cluster, members, &group.progress).is_empty());
    if groups.groups.values().any(|group| lacks_names(group) || !known_topics::unmarked(cluster, &group.progress).is_empty()) {
        turn.timers.set(Timer::Expiry, turn.context.now.monotonic.plus_ms(NEXT_TURN_MS));
    } else {
        begin(turn);
    }
}

/// Examines the next groups.
pub fn expire(groups: &Groups, turn: &mut Turn<'_>, classic: &ClassicGroups, unknown: &UnknownTopics, progress: &mut Progress) {
    let from = progress.last.take().map_or(Bound::Unbounded, Bound::Excluded);
    let mut rest = groups.groups.range::<Text, _>((from, Bound::Unbounded));
    let mut is_full = false;
    for (id, group) in rest.by_ref().take(EXPIRY_GROUPS_PER_TURN) {
        is_full = !look_at(turn, classic, unknown, id, group);
        if is_full {
            break;
        }
        progress.last = Some(id.clone());
    }
    if is_full || rest.next().is_some() {
        turn.timers.set(Timer::Expiry, turn.context.now.monotonic.plus_ms(NEXT_TURN_MS));
    } else {
        progress.last = None;
        begin(turn);
    }
}

/// Returns whether it is done with the group. Otherwise the next turn looks at it again.
fn look_at(turn: &mut Turn<'_>, classic: &ClassicGroups, unknown: &UnknownTopics, id: &Text, group: &Group) -> bool {
    let now = turn.context.now.wall.0;
    let retention_ms = turn.context.number("offsets.retention.minutes").saturating_mul(60_000);
    // The record says when the last member left only after the rebalance has ended.
    let live = classic.get(id).filter(|live| !live.is_empty() || live.is_rebalancing());
    let (is_kept, empty_since): (&dyn Fn(&str) -> bool, i64) = match (&group.members, live) {
        (Members::Consumer(members), _) => (&|topic| members.subscribes(topic), i64::MIN),
        (Members::Streams(members), _) => (&|topic| members.subscribes(topic), i64::MIN),
        // As in Kafka, a share group stays until a client deletes it.
        (Members::Share(members), _) => {
            let names = known_topics::unnamed(turn.context.cluster, members, &group.progress);
            if !names.is_empty() {
                if turn.bytes() >= EXPIRY_BYTES_PER_TURN {
                    return false;
                }
                known_topics::remember(turn, id, &group.progress, names.into_iter());
            }
            let unmarked = known_topics::unmarked(turn.context.cluster, &group.progress);
            return known_topics::mark_old(turn, id, unmarked, EXPIRY_BYTES_PER_TURN) && super::progress::expire(turn, id, group);
        }
        (_, Some(live)) => (&|topic| live.keeps_offsets(topic), i64::MIN),
        (Members::Classic(value), None) => (&|_| false, value.current_state_timestamp),
        (Members::None, None) => (&|_| false, i64::MIN),
    };
    let is_over = |topic: &str, partition: i32, value: &OffsetCommitValue| {
        if group.offsets.pending.has(topic, partition) && !turn.context.mutant.is(Mutant::ExpiryOverridesPending) {
            return false;
        }
        let is_taken_for_deleted =
            turn.context.mutant.is(Mutant::UnknownTopicIsDeleted) && turn.context.cluster.topic(topic).is_none();
        if unknown.is_deleted(turn.context.cluster, topic, value) || is_taken_for_deleted {
            return true;
        }
        if is_kept(topic) && !turn.context.mutant.is(Mutant::ExpiryIgnoresMembers) {
            return false;
        }
        let kept_until = value.expire_timestamp.max(value.kept_until);
        if kept_until >= 0 {
            return now >= kept_until;
        }
        now.saturating_sub(value.commit_timestamp.max(empty_since)) >= retention_ms
    };
    let expired: Vec<_> = group.offsets.iter().filter(|(topic, partition, value)| is_over(topic, *partition, value)).collect();
    let is_all = expired.len() == group.offsets.iter().count() && group.offsets.pending.iter().next().is_none();
    for (topic, partition, _) in expired {
        if turn.bytes() >= EXPIRY_BYTES_PER_TURN {
            return false;
        }
        remove(turn, id, topic, partition);
    }
    if is_all && group.members.is_empty().unwrap_or_else(|| classic.get(id).is_none()) {
        group.delete(turn, id);
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::coordinator::group::rig::Rig;
    use crate::coordinator::group::{Answer, Question};
    use crate::protocol::messages::offset_commit::{OffsetCommitRequest, request};
    use crate::protocol::messages::offset_fetch::request as fetch;

    /// Commits an offset of each partition of `orders`.
    fn commit(rig: &mut Rig, group: &str, partitions: i32) {
        let partitions = (0..partitions).map(|number| request::Partitions { partition_index: number, ..Default::default() });
        let topics = vec![request::Topics { name: "orders".into(), partitions: partitions.collect(), ..Default::default() }];
        let request = OffsetCommitRequest {
            group_id: group.into(),
            generation_id_or_member_epoch: -1,
            topics,
            ..OffsetCommitRequest::default()
        };
        let Answer::OffsetCommit(answer) = rig.call(8, Question::OffsetCommit(request)) else { panic!("another answer") };
        assert!(answer.topics[0].partitions.iter().all(|partition| partition.error_code == 0));
    }

    #[test]
    fn other_clients_are_served_while_many_groups_expire() {
        let mut rig = Rig::new(&[("offsets.retention.check.interval.ms", "1000")]);
        let topic = rig.world.create_topic("orders", 1);
        (0..=EXPIRY_GROUPS_PER_TURN).for_each(|group| commit(&mut rig, &format!("g{group}"), 1));
        rig.world.delete_topic(topic);
        rig.pass(1_000);
        assert_eq!(rig.groups().commits().count(), 1, "the rest comes later");
        rig.pass(NEXT_TURN_MS);
        assert_eq!(rig.groups().commits().count(), 0);
    }

    /// Longer ids are not legal in the protocol.
    #[test]
    fn a_group_with_a_long_id_and_many_offsets_expires() {
        let partitions = i32::try_from(3 * EXPIRY_BYTES_PER_TURN / 32_767).expect("a few");
        let mut rig = Rig::new(&[("offsets.retention.check.interval.ms", "1000")]);
        let topic = rig.world.create_topic("orders", partitions);
        commit(&mut rig, &"g".repeat(32_767), partitions);
        commit(&mut rig, "h", 1);
        rig.world.delete_topic(topic);
        rig.written();
        rig.pass(1_000);
        assert!((1..partitions).contains(&i32::try_from(rig.written().len()).expect("a few")), "one batch of bounded size");
        rig.pass(10 * NEXT_TURN_MS);
        assert_eq!(rig.groups().commits().count(), 0);
    }

    /// The committed offset of `orders`-0 in group `g`.
    fn committed(rig: &mut Rig) -> i64 {
        let topics = vec![fetch::GroupsTopics { name: "orders".into(), partition_indexes: vec![0], ..Default::default() }];
        let request = fetch::Groups { group_id: "g".into(), topics: Some(topics), ..Default::default() };
        let Answer::OffsetFetch(answer) = rig.call(8, Question::OffsetFetch(request)) else { panic!("another answer") };
        answer.topics[0].partitions[0].committed_offset
    }

    #[test]
    fn a_coordinator_that_has_not_heard_of_a_topic_yet_keeps_its_offsets() {
        let mut rig = Rig::new(&[("offsets.retention.check.interval.ms", "1000")]);
        let topic = rig.world.create_topic("orders", 1);
        commit(&mut rig, "g", 1);
        rig.world.fall_behind();
        rig.change_coordinator();
        let found = committed(&mut rig);
        rig.pass(2_000);
        assert_eq!((found, rig.groups().commits().count()), (0, 1));
        rig.world.delete_topic(topic);
        assert_eq!(committed(&mut rig), -1);
    }
}
