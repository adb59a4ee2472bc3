//! Converts a running group between the classic protocol and the consumer protocol (KIP-848), if
//! `group.consumer.migration.policy` allows it.
//!
//! - Upgrade: the coordinator converts a classic group when a member joins that uses the consumer protocol (KIP-848). The
//!   other members keep their partitions, and keep using the classic protocol: see `mixed`.
//! - Downgrade: the coordinator converts the group back when the last KIP-848 member leaves. The classic members join again,
//!   and their group leader assigns the partitions.
//!
//! An empty group needs no conversion: the next member that joins decides whether it uses the classic or the consumer protocol.
//!
//! Source: Kafka `GroupMetadataManager.convertToConsumerGroup`, `convertToClassicGroup`.

use super::group::ConsumerGroup;
use super::member::{Member, Progress};
use super::metadata::hash_of;
use super::partitions::{Held, Partitions};
use super::subscriptions::Subscription;
use super::{Live, Refusal, embedded, fence, records};
use crate::controller::TopicState;
use crate::coordinator::Context;
use crate::coordinator::group::classic::{CONSUMER, ClassicGroup, ClassicGroups};
use crate::coordinator::group::record::{GroupMetadataKey, GroupMetadataValue};
use crate::coordinator::group::{Record, Turn};
use crate::ids::TopicPartition;
use crate::mutant::Mutant;
use crate::protocol::messages::stored::consumer_group_member_metadata_value::{ClassicMemberMetadata, SupportedProtocols};
use crate::protocol::messages::stored::consumer_protocol_subscription::ConsumerProtocolSubscription;
use crate::protocol::messages::stored::group_metadata_value::Members;
use crate::protocol::{ErrorCode, Text};
use crate::sorted::{SortedMap, SortedSet};
use std::sync::Arc;

/// The records that make a consumer group of a classic one.
pub fn upgraded(context: &Context<'_>, id: &Text, group: &ClassicGroup) -> Result<Vec<Record>, Refusal> {
    let refuse = |why: &str| {
        let message = format!("Group {id} can't change to the consumer protocol: {why}.");
        Err(Refusal::new(ErrorCode::GroupIdNotFound, message))
    };
    if !allows(context, &["bidirectional", "upgrade"]) {
        return refuse("group.consumer.migration.policy does not allow it");
    }
    if *group.protocol_type() != CONSUMER {
        return refuse("its members are not consumers");
    }
    if i64::try_from(group.members().len()).is_ok_and(|members| members > context.number("group.consumer.max.size")) {
        return refuse("it has more members than group.consumer.max.size allows");
    }
    // A group in its first rebalance has generation 0. A member with that epoch would join again with each heartbeat.
    let generation = group.generation().max(1);
    let (mut members, mut claims) = (Vec::new(), Vec::new());
    for (member_id, member) in group.members() {
        let protocol = group.protocol().or_else(|| member.protocols.first().map(|protocol| &protocol.name));
        let metadata = protocol.map(|protocol| member.metadata(protocol)).unwrap_or_default();
        let Ok(subscription) = ConsumerProtocolSubscription::from_bytes(&metadata) else {
            return refuse("a member's metadata is not a subscription");
        };
        let Some(assigned) = embedded::assigned(&member.assignment, context.cluster) else {
            return refuse("it uses a custom assignor");
        };
        let assigned = if context.mutant.is(Mutant::UpgradeFreesPartitions) { Vec::new() } else { assigned };
        let named = subscription.owned_partitions.into_iter().map(|topic| (topic.topic, topic.partitions));
        claims.push((subscription.generation_id, embedded::by_id(context.cluster, named)));
        let protocols = member.protocols.iter();
        let protocols = protocols.map(|known| SupportedProtocols { name: known.name.clone(), metadata: known.metadata.clone() });
        let classic =
            ClassicMemberMetadata { session_timeout_ms: member.session_timeout_ms, supported_protocols: protocols.collect() };
        let member = Member {
            instance: member.instance.clone(),
            rack: subscription.rack_id,
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            subscription: Arc::new(Subscription::new(subscription.topics, Text::default())),
            rebalance_timeout_ms: member.rebalance_timeout_ms,
            classic: Some(Arc::new(classic)),
            epoch: generation,
            previous_epoch: generation,
            assigned: assigned.into_iter().map(|partition| (partition, generation)).collect::<Held>(),
            ..Member::default()
        };
        members.push((member_id, member));
    }
    // A cooperative leader assigns a partition that moves to nobody. Its owner may read it until it joins again without it.
    let assigned: Partitions = members.iter().flat_map(|(_, member)| member.held()).collect();
    for ((_, member), moving) in members.iter_mut().zip(moving(&claims, &assigned)) {
        member.revoking = moving.into_iter().map(|partition| (partition, generation)).collect();
        if !member.revoking.is_empty() {
            member.progress = Progress::Revoking;
        }
    }
    let all = || members.iter().map(|(member_id, member)| (*member_id, member));
    let target = |member: &Member| member.assigned.iter().map(|(partition, _)| partition).collect::<Partitions>();
    let mut written = vec![records::no_classic_group(id)];
    written.extend(all().map(|(member_id, member)| records::wishes(id, member_id, member)));
    let topics: SortedSet<&Text> = all().flat_map(|(_, member)| &member.subscription.topics).collect();
    let is_assigned = |topic: &TopicState| {
        (0..).take(topic.partitions.len()).all(|partition| assigned.contains(TopicPartition { topic: topic.id, partition }))
    };
    let is_complete = !group.is_rebalancing() && topics.iter().filter_map(|name| context.cluster.topic(name)).all(is_assigned);
    // Without the hash of its topics the group gets a new assignment, also if the consumer only replaces a static member.
    let hash = if is_complete { hash_of(context.cluster, topics.into_iter()) } else { 0 };
    written.push(records::epoch(id, generation, hash));
    written.extend(all().map(|(member_id, member)| records::target(id, member_id, &target(member))));
    written.push(records::target_epoch(id, generation, 0));
    written.extend(all().map(|(member_id, member)| records::assignment(id, member_id, member)));
    Ok(written)
}

/// The group changes to the classic protocol without the members `leaving`, if all others have it already. Returns whether it
/// does. The others join again: only so does one of them learn that it leads, and has to watch the topics.
pub fn downgrade(
    group: &ConsumerGroup,
    turn: &mut Turn<'_>,
    classic: &mut ClassicGroups,
    live: &mut Live,
    id: &Text,
    leaving: &[&Text],
) -> bool {
    let leaving_classic = leaving.iter().filter(|id| group.members.get(**id).is_some_and(|member| member.classic.is_some()));
    let (members, members_max) = (group.members.len() - leaving.len(), turn.context.number("group.max.size"));
    let is_legal = members > 0
        && group.classic_members() - leaving_classic.count() == members
        && i64::try_from(members).is_ok_and(|members| members <= members_max)
        && allows(turn.context, &["bidirectional", "downgrade"]);
    let value = is_legal.then(|| downgraded(group, turn.context, leaving)).flatten();
    let Some(value) = value else { return false };
    let key = GroupMetadataKey { group: id.clone() };
    let records = records::no_group(id, group).into_iter().chain([(key, Some(value.clone())).into()]);
    let records: Vec<Record> = records.collect();
    if !turn.would_fit(&records) {
        return false;
    }
    records.into_iter().for_each(|record| turn.write(record));
    group.members.keys().for_each(|member| fence::cancel_timers(turn, id, member));
    live.forget(id);
    classic.load(turn, id, Some(&value));
    true
}

/// The record of the classic group. `None`: its members have no protocol in common.
fn downgraded(group: &ConsumerGroup, context: &Context<'_>, leaving: &[&Text]) -> Option<GroupMetadataValue> {
    let staying = || group.members.iter().filter(|(id, _)| !leaving.contains(id));
    let (leader, first) = staying().next()?;
    let protocol = first.classic_protocols().iter().map(|protocol| &protocol.name).find(|name| group.supports(name))?;
    let members = staying().map(|(id, member)| {
        let metadata =
            member.classic_protocols().iter().find(|known| known.name == *protocol).map(|known| known.metadata.clone());
        Members {
            member_id: id.clone(),
            group_instance_id: member.instance.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            rebalance_timeout: member.rebalance_timeout_ms,
            session_timeout: member.classic.as_ref().map_or(0, |classic| classic.session_timeout_ms),
            subscription: metadata.unwrap_or_default(),
            // The partitions that the member holds, not those of its target: if the group changes back before the member's next
            // request, its partitions must not be free.
            assignment: embedded::assignment(member, held(member).into_iter(), context.cluster),
        }
    });
    let stays_stable = context.mutant.is(Mutant::DowngradeKeepsStable) && leaving.is_empty() && group.state() == "Stable";
    Some(GroupMetadataValue {
        protocol_type: CONSUMER.into(),
        generation: group.epoch,
        protocol: Some(protocol.clone()),
        // A group without a leader rebalances, also with the next coordinator.
        leader: stays_stable.then(|| leader.clone()),
        current_state_timestamp: context.now.wall.0,
        members: members.collect(),
    })
}

/// The partitions that a member may read, ascending.
fn held(member: &Member) -> Vec<TopicPartition> {
    let mut held: Vec<TopicPartition> = member.held().collect();
    held.sort_unstable();
    held
}

/// Whether the operator's policy is one of these.
pub fn allows(context: &Context<'_>, policies: &[&str]) -> bool {
    let policy = context.text("group.consumer.migration.policy");
    policies.iter().any(|allowed| policy.eq_ignore_ascii_case(allowed))
}

/// For each member, the partitions that it owns although they are in no assignment. A claim has the generation in which the member
/// got the partitions. If two members claim one, the later generation counts, as in Kafka's sticky assignor.
fn moving(claims: &[(i32, Vec<TopicPartition>)], assigned: &Partitions) -> Vec<Vec<TopicPartition>> {
    let mut owners = SortedMap::new();
    for (member, (generation, owned)) in claims.iter().enumerate() {
        for partition in owned.iter().filter(|partition| !assigned.contains(**partition)) {
            let owner = owners.entry(*partition).or_insert((*generation, member));
            *owner = (*generation, member).max(*owner);
        }
    }
    let mut moving = vec![Vec::new(); claims.len()];
    for (partition, (_, member)) in owners {
        moving[member].push(partition);
    }
    moving
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_that_two_members_claim_belongs_to_the_later_generation() {
        let [first, second, third] = [0, 1, 2].map(|partition| TopicPartition { topic: crate::ids::TopicId(1), partition });
        let claims = [(3, vec![first, second]), (5, vec![second, third]), (4, vec![second])];
        assert_eq!(moving(&claims, &Partitions::from_iter([third])), [vec![first], vec![second], vec![]]);
    }
}
