//! Converts a classic group to and from its record, describes it for DescribeGroups, and lists the topics that its consumers
//! subscribe to.

use super::super::record::{GroupMetadataKey, GroupMetadataValue};
use super::group::{CONSUMER, ClassicGroup, State};
use super::member::Member;
use super::turn::GroupTurn;
use crate::protocol::messages::describe_groups::response::{Groups as Described, Members as DescribedMember};
use crate::protocol::messages::join_group::request::Protocols;
use crate::protocol::messages::stored::consumer_protocol_subscription::ConsumerProtocolSubscription;
use crate::protocol::messages::stored::group_metadata_value::Members as StoredMember;
use crate::protocol::{Bytes, Reader, Text};
use crate::sorted::SortedSet;

impl ClassicGroup {
    /// The group as the last record says. Its members have a whole session timeout to find the new coordinator. If there are more
    /// than `group.max.size` says, they have to join again, and the last ones are refused. They also join again if the record
    /// has no leader: the group has changed to the classic protocol, and no member has assigned since.
    pub(super) fn load(turn: &mut GroupTurn<'_, '_>, record: Option<&GroupMetadataValue>) -> ClassicGroup {
        let Some(record) = record else { return ClassicGroup::new(0, Text::default(), turn.context().now.wall.0) };
        let generation = record.generation.max(0);
        let mut group = ClassicGroup::new(generation, record.protocol_type.clone(), record.current_state_timestamp);
        for stored in &record.members {
            // Only records of other programs have two members with one instance id.
            if stored.group_instance_id.as_ref().is_some_and(|instance| group.instances.contains_key(instance)) {
                continue;
            }
            let protocol = Protocols { name: record.protocol.clone().unwrap_or_default(), metadata: stored.subscription.clone() };
            let member = Member {
                instance: stored.group_instance_id.clone(),
                client_id: stored.client_id.clone(),
                client_host: stored.client_host.clone(),
                session_timeout_ms: stored.session_timeout,
                rebalance_timeout_ms: if stored.rebalance_timeout < 0 {
                    stored.session_timeout
                } else {
                    stored.rebalance_timeout
                },
                protocols: vec![protocol],
                assignment: stored.assignment.clone(),
                is_ready: true,
                ..Member::default()
            };
            turn.start_session(&stored.member_id, member.session_ms());
            group.put(stored.member_id.clone(), &record.protocol_type, member);
        }
        if !group.is_empty() {
            group.state = State::Stable;
            group.protocol = Some(record.protocol.clone().unwrap_or_default());
            group.leader = record.leader.clone().filter(|id| group.members.contains_key(id)).or(group.leader);
            group.topics = topics_of(&group);
            let is_too_large = u64::try_from(group.members.len()).is_ok_and(|members| members > turn.setting("group.max.size"));
            if is_too_large || record.leader.is_none() {
                group.begin_rebalance(turn);
            }
        }
        group
    }

    /// The record of this generation. O(n).
    pub(super) fn record(&self, id: &Text) -> (GroupMetadataKey, Option<GroupMetadataValue>) {
        let protocol = self.protocol.as_deref().unwrap_or_default();
        let stored = |(id, member): (&Text, &Member)| StoredMember {
            member_id: id.clone(),
            group_instance_id: member.instance.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            rebalance_timeout: member.rebalance_timeout_ms,
            session_timeout: member.session_timeout_ms,
            subscription: member.metadata(protocol),
            assignment: member.assignment.clone(),
        };
        let value = GroupMetadataValue {
            protocol_type: self.protocol_type.clone(),
            generation: self.generation,
            protocol: self.protocol.clone(),
            leader: self.leader.clone(),
            current_state_timestamp: self.since_ms,
            members: self.members.iter().map(stored).collect(),
        };
        (GroupMetadataKey { group: id.clone() }, Some(value))
    }

    /// Kafka's name of its state.
    pub fn state(&self) -> &'static str {
        self.state.name()
    }

    /// State, protocol and members, as DescribeGroups shows them: metadata and assignments only of a stable group.
    pub fn describe(&self, id: &Text) -> Described {
        let is_stable = self.state == State::Stable;
        let protocol = self.protocol.clone().filter(|_| is_stable).unwrap_or_default();
        let shown = |bytes: Bytes| if is_stable { bytes } else { Bytes::new() };
        let member = |(id, member): (&Text, &Member)| DescribedMember {
            member_id: id.clone(),
            group_instance_id: member.instance.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            member_metadata: shown(member.metadata(&protocol)),
            member_assignment: shown(member.assignment.clone()),
        };
        Described {
            group_id: id.clone(),
            group_state: self.state().into(),
            protocol_type: self.protocol_type.clone(),
            members: self.members.iter().map(member).collect(),
            protocol_data: protocol.clone(),
            ..Described::default()
        }
    }
}

/// The topics that consumers subscribe to. `None` if the members are no consumers, or one has metadata that is no subscription.
/// O(n), once in each generation.
pub fn topics_of(group: &ClassicGroup) -> Option<SortedSet<Text>> {
    if group.protocol_type != CONSUMER {
        return None;
    }
    let protocol = group.protocol.as_deref().unwrap_or_default();
    let (mut topics, mut last) = (SortedSet::new(), Bytes::new());
    for member in group.members.values() {
        let metadata = member.metadata(protocol);
        // Most members of a group subscribe to the same topics.
        if metadata != last || last.is_empty() {
            let (_, mut reader) = Reader::versioned(metadata.clone()).ok()?;
            // All versions begin like the first one.
            topics.extend(ConsumerProtocolSubscription::decode(&mut reader, 0).ok()?.topics);
            last = metadata;
        }
    }
    Some(topics)
}
