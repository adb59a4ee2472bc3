//! Lists, describes and deletes consumer groups, whichever protocol their members use.
//!
//! To describe a group, the client first sends ConsumerGroupDescribe, which works for groups of the consumer protocol (KIP-848).
//! For a classic group it then sends DescribeGroups. Kafka's admin client asks in the same order.

use super::Assignment;
use super::classic_member::read_assignment;
use super::{Client, Failure, GroupType, Target, TopicPartition};
use crate::carrier::at_once;
use ottla_base::protocol::messages::consumer_group_describe::{self, ConsumerGroupDescribeRequest};
use ottla_base::protocol::messages::delete_groups::DeleteGroupsRequest;
use ottla_base::protocol::messages::describe_groups::{self, DescribeGroupsRequest};
use ottla_base::protocol::messages::list_groups::{ListGroupsRequest, response};
use ottla_base::protocol::messages::offset_delete::{self, OffsetDeleteRequest};
use ottla_base::protocol::{ErrorCode, Text};
use std::collections::{BTreeMap, BTreeSet};

/// A group with its members.
#[derive(Debug)]
pub struct Group {
    /// The name.
    pub id: Text,
    /// Id and address of the coordinator.
    pub coordinator: (i32, String),
    /// Kafka's name of the state, such as `Stable`.
    pub state: Text,
    /// The assignor that the members use; empty without members.
    pub assignor: Text,
    /// The epochs of the group and of its target assignment, with the consumer protocol.
    pub epochs: Option<(i32, i32)>,
    /// The members.
    pub members: Vec<GroupMember>,
    /// One bit for each operation that the client may do on the group.
    pub operations: i32,
}

/// A member as the coordinator describes it.
#[derive(Debug)]
pub struct GroupMember {
    /// Its id.
    pub id: Text,
    /// The id that a static member keeps over restarts.
    pub instance_id: Option<Text>,
    /// Its address as Kafka writes it, with a slash.
    pub host: Text,
    /// The id of its client.
    pub client_id: Text,
    /// Its partitions.
    pub partitions: Assignment,
    /// Its epoch and the partitions it will have, with the consumer protocol.
    pub target: Option<(i32, Assignment)>,
    /// Whether it uses the consumer protocol; `None` in a classic group.
    pub is_upgraded: Option<bool>,
}

impl Client {
    /// All groups of the cluster, sorted by name. Empty filters let everything pass.
    pub fn groups(&mut self, states: &[Text], types: &[Text]) -> Result<Vec<response::Groups>, Failure> {
        self.persist(|client| {
            let mut groups = Vec::new();
            let brokers = client.metadata(Some(&[]))?.brokers;
            for broker in brokers {
                groups.extend(client.groups_at(broker.node_id, states, types)?);
            }
            groups.sort_by(|one, other| one.group_id.cmp(&other.group_id));
            // A coordinator may have moved in between.
            groups.dedup_by(|one, other| one.group_id == other.group_id);
            Ok(groups)
        })
    }

    /// Asks one broker once for the groups that it coordinates.
    pub fn groups_at(&mut self, broker: i32, states: &[Text], types: &[Text]) -> Result<Vec<response::Groups>, Failure> {
        at_once(self.groups_at_async(broker, states, types))
    }

    #[doc(hidden)]
    pub async fn groups_at_async(
        &mut self,
        broker: i32,
        states: &[Text],
        types: &[Text],
    ) -> Result<Vec<response::Groups>, Failure> {
        let request = ListGroupsRequest { states_filter: states.to_vec(), types_filter: types.to_vec() };
        let answer = self.ask_async(Target::Broker(broker), &request).await?;
        Failure::check(answer.error_code, None, || format!("the groups of broker {broker}"))?;
        Ok(answer.groups)
    }

    /// Describes a group. Fails with GROUP_ID_NOT_FOUND if it does not exist.
    pub fn group(&mut self, id: &str) -> Result<Group, Failure> {
        self.group_of_type(GroupType::Consumer, id)
    }

    /// Asks one coordinator once to describe its groups. The results have no fixed order.
    pub fn describe_groups_at(&mut self, coordinator: i32, ids: &[Text]) -> Result<Vec<Result<Group, Failure>>, Failure> {
        let request = ConsumerGroupDescribeRequest { group_ids: ids.to_vec(), include_authorized_operations: true };
        let (mut groups, mut classic) = (Vec::new(), Vec::new());
        match self.ask(Target::Broker(coordinator), &request) {
            Err(Failure::Unspoken { .. }) => classic = ids.to_vec(),
            answer => {
                for described in answer?.groups {
                    if described.error_code == ErrorCode::GroupIdNotFound.code() {
                        classic.push(described.group_id);
                    } else {
                        groups.push(consumer_group(described, (coordinator, self.address(coordinator)?)));
                    }
                }
            }
        }
        if !classic.is_empty() {
            let request = DescribeGroupsRequest { groups: classic, include_authorized_operations: true };
            for described in self.ask(Target::Broker(coordinator), &request)?.groups {
                groups.push(classic_group(described, (coordinator, self.address(coordinator)?)));
            }
        }
        Ok(groups)
    }

    /// Deletes a group with its committed offsets. It must have no members.
    pub fn delete_group(&mut self, id: &str) -> Result<(), Failure> {
        at_once(self.delete_group_async(id))
    }

    #[doc(hidden)]
    pub async fn delete_group_async(&mut self, id: &str) -> Result<(), Failure> {
        let request = DeleteGroupsRequest { groups_names: vec![Text::from(id)] };
        self.ask_coordinator_async(id, &request, |answer| {
            let deleted = answer.results.into_iter().find(|deleted| deleted.group_id == id);
            let deleted = deleted.ok_or_else(|| Failure::Nonsense(format!("the answer does not mention group {id}")))?;
            Failure::check(deleted.error_code, None, || format!("group {id}"))
        })
        .await
    }

    /// Deletes committed offsets. An error of the group fails the call; otherwise each partition has its own result.
    pub fn delete_offsets(
        &mut self,
        group: &str,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, Result<(), Failure>>, Failure> {
        at_once(self.delete_offsets_async(group, partitions))
    }

    #[doc(hidden)]
    pub async fn delete_offsets_async(
        &mut self,
        group: &str,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, Result<(), Failure>>, Failure> {
        let one = |partition_index, ()| offset_delete::request::Partitions { partition_index };
        let topics = TopicPartition::by_topic(partitions.iter().map(|at| (at, ())), one).into_iter();
        let topics = topics.map(|(name, partitions)| offset_delete::request::Topics { name, partitions }).collect();
        let request = OffsetDeleteRequest { group_id: Text::from(group), topics };
        self.ask_coordinator_async(group, &request, |answer| {
            Failure::check(answer.error_code, None, || format!("group {group}"))?;
            let answers = answer.topics.iter().flat_map(|topic| {
                topic.partitions.iter().map(|partition| {
                    let at = TopicPartition::new(&topic.name, partition.partition_index);
                    let judged = Failure::check(partition.error_code, None, || at.to_string());
                    (at, judged)
                })
            });
            Ok(answers.collect())
        })
        .await
    }
}

fn consumer_group(described: consumer_group_describe::response::Groups, coordinator: (i32, String)) -> Result<Group, Failure> {
    Failure::check(described.error_code, described.error_message.as_ref(), || format!("group {}", described.group_id))?;
    let member = |member: consumer_group_describe::response::Members| GroupMember {
        partitions: member.assignment.topic_partitions.into_iter().map(|of| (of.topic_name, of.partitions)).collect(),
        target: Some((
            member.member_epoch,
            member.target_assignment.topic_partitions.into_iter().map(|of| (of.topic_name, of.partitions)).collect(),
        )),
        is_upgraded: (member.member_type >= 0).then_some(member.member_type == 1),
        id: member.member_id,
        instance_id: member.instance_id,
        host: member.client_host,
        client_id: member.client_id,
    };
    Ok(Group {
        id: described.group_id,
        coordinator,
        state: described.group_state,
        assignor: described.assignor_name,
        epochs: Some((described.group_epoch, described.assignment_epoch)),
        members: described.members.into_iter().map(member).collect(),
        operations: described.authorized_operations,
    })
}

fn classic_group(described: describe_groups::response::Groups, coordinator: (i32, String)) -> Result<Group, Failure> {
    let about = || format!("group {}", described.group_id);
    Failure::check(described.error_code, described.error_message.as_ref(), about)?;
    if described.group_state == "Dead" {
        // This is how versions below 6 say it.
        return Err(Failure::Told { code: ErrorCode::GroupIdNotFound, message: None, about: about() });
    }
    // Other kinds of groups, such as those of Kafka Connect, have no partitions.
    let has_partitions = described.protocol_type == "consumer";
    let member = |member: describe_groups::response::Members| GroupMember {
        partitions: read_assignment(&member.member_assignment).filter(|_| has_partitions).unwrap_or_default(),
        target: None,
        is_upgraded: None,
        id: member.member_id,
        instance_id: member.group_instance_id,
        host: member.client_host,
        client_id: member.client_id,
    };
    Ok(Group {
        id: described.group_id,
        coordinator,
        state: described.group_state,
        assignor: described.protocol_data,
        epochs: None,
        members: described.members.into_iter().map(member).collect(),
        operations: described.authorized_operations,
    })
}
