//! [`GroupType`]: describes groups of every type in one form, for programs that show them side by side.

use super::{Assignment, Client, Failure, Group, GroupMember, Target};
use ottla_base::protocol::messages::share_group_describe::{self, ShareGroupDescribeRequest};
use ottla_base::protocol::messages::streams_group_describe::{self, StreamsGroupDescribeRequest};
use ottla_base::protocol::{ErrorCode, Text};

/// The type of a group. Each has its own request for descriptions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum GroupType {
    /// A classic group, or a group of the consumer protocol (KIP-848).
    Consumer,
    /// A share group (KIP-932).
    Share,
    /// A streams group (KIP-1071). Its members own the input partitions of their active tasks.
    Streams,
}

impl GroupType {
    /// The type that ListGroups names so.
    pub fn of(name: &str) -> GroupType {
        match name.to_lowercase().as_str() {
            "share" => GroupType::Share,
            "streams" => GroupType::Streams,
            _ => GroupType::Consumer,
        }
    }
}

impl Client {
    /// Describes a group of any type. Fails with GROUP_ID_NOT_FOUND if it does not exist.
    pub fn any_group(&mut self, id: &str) -> Result<(GroupType, Group), Failure> {
        for kind in [GroupType::Consumer, GroupType::Share, GroupType::Streams] {
            match self.group_of_type(kind, id) {
                Err(Failure::Told { code: ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion, .. }) => {}
                Err(Failure::Unspoken { .. }) if kind != GroupType::Consumer => {}
                outcome => return outcome.map(|group| (kind, group)),
            }
        }
        Err(Failure::of(ErrorCode::GroupIdNotFound, format_args!("group {id}")))
    }

    /// Describes a group. Fails with GROUP_ID_NOT_FOUND if it does not exist, or has another type.
    pub fn group_of_type(&mut self, kind: GroupType, id: &str) -> Result<Group, Failure> {
        self.persist(|client| {
            let coordinator = client.coordinator(id)?;
            let described = client.groups_of_type_at(coordinator, kind, &[Text::from(id)])?.pop();
            described.ok_or_else(|| Failure::unmentioned(format_args!("group {id}")))?
        })
    }

    /// Asks one coordinator once to describe groups of one type. The results have no fixed order.
    pub fn groups_of_type_at(
        &mut self,
        coordinator: i32,
        kind: GroupType,
        ids: &[Text],
    ) -> Result<Vec<Result<Group, Failure>>, Failure> {
        let (target, group_ids) = (Target::Broker(coordinator), ids.to_vec());
        match kind {
            GroupType::Consumer => self.describe_groups_at(coordinator, ids),
            GroupType::Share => {
                let answer = self.ask(target, &ShareGroupDescribeRequest { group_ids, include_authorized_operations: true })?;
                Ok(answer.groups.into_iter().map(|group| share_group(group, (coordinator, self.address(coordinator)?))).collect())
            }
            GroupType::Streams => {
                let answer = self.ask(target, &StreamsGroupDescribeRequest { group_ids, include_authorized_operations: true })?;
                Ok(answer
                    .groups
                    .into_iter()
                    .map(|group| streams_group(group, (coordinator, self.address(coordinator)?)))
                    .collect())
            }
        }
    }
}

fn share_group(described: share_group_describe::response::Groups, coordinator: (i32, String)) -> Result<Group, Failure> {
    Failure::check(described.error_code, described.error_message.as_ref(), || format!("group {}", described.group_id))?;
    let member = |member: share_group_describe::response::Members| {
        let partitions: Assignment =
            member.assignment.topic_partitions.into_iter().map(|of| (of.topic_name, of.partitions)).collect();
        GroupMember {
            target: Some((member.member_epoch, partitions.clone())),
            partitions,
            is_upgraded: None,
            id: member.member_id,
            instance_id: None,
            host: member.client_host,
            client_id: member.client_id,
        }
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

fn streams_group(described: streams_group_describe::response::Groups, coordinator: (i32, String)) -> Result<Group, Failure> {
    Failure::check(described.error_code, described.error_message.as_ref(), || format!("group {}", described.group_id))?;
    let subtopologies = described.topology.and_then(|topology| topology.subtopologies).unwrap_or_default();
    let member = |member: streams_group_describe::response::Members| {
        let mut partitions = Assignment::new();
        for tasks in &member.assignment.active_tasks {
            let Some(part) = subtopologies.iter().find(|part| part.subtopology_id == tasks.subtopology_id) else { continue };
            for topic in part.source_topics.iter().chain(part.repartition_source_topics.iter().map(|topic| &topic.name)) {
                partitions.entry(topic.clone()).or_default().extend(&tasks.partitions);
            }
        }
        GroupMember {
            partitions,
            target: None,
            is_upgraded: None,
            id: member.member_id,
            instance_id: member.instance_id,
            host: member.client_host,
            client_id: member.client_id,
        }
    };
    Ok(Group {
        id: described.group_id,
        coordinator,
        state: described.group_state,
        assignor: Text::default(),
        epochs: Some((described.group_epoch, described.assignment_epoch)),
        members: described.members.into_iter().map(member).collect(),
        operations: described.authorized_operations,
    })
}
