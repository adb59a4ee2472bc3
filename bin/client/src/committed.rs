//! The committed offsets of a consumer group: fetches and commits them.

use super::{Client, Failure, Target, TopicPartition};
use ottla_core::protocol::Text;
use ottla_core::protocol::messages::offset_commit::{self, OffsetCommitRequest, OffsetCommitResponse};
use ottla_core::protocol::messages::offset_fetch::{self, OffsetFetchRequest};
use std::collections::{BTreeMap, BTreeSet};

/// The position of a group in a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Committed {
    /// The offset of the next record to read.
    pub offset: i64,
    /// The leader epoch of the last record that was read; -1 if unknown.
    pub leader_epoch: i32,
}

/// The member that commits.
#[derive(Clone, Copy, Debug)]
pub struct Committer<'a> {
    /// The id of the member; empty for a tool outside the group, which may commit while the group has no members.
    pub member_id: &'a str,
    /// The generation of the member; -1 outside the group.
    pub generation: i32,
}

impl Committer<'_> {
    /// A tool that is no member.
    pub const OUTSIDE: Committer<'static> = Committer { member_id: "", generation: -1 };
}

impl Client {
    /// The committed offsets of these partitions, or of all that have one.
    pub fn committed(
        &mut self,
        group: &str,
        partitions: Option<&BTreeSet<TopicPartition>>,
    ) -> Result<BTreeMap<TopicPartition, Committed>, Failure> {
        let topics = partitions.map(|partitions| {
            let topics = TopicPartition::by_topic(partitions.iter().map(|at| (at, ())), |partition, ()| partition);
            let topic =
                |(name, partition_indexes)| offset_fetch::request::GroupsTopics { name, partition_indexes, ..Default::default() };
            topics.into_iter().map(topic).collect()
        });
        let asked = offset_fetch::request::Groups { group_id: Text::from(group), topics, ..Default::default() };
        // With a transaction that is not decided yet, the answer is an error that passes.
        let request = OffsetFetchRequest { groups: vec![asked], require_stable: partitions.is_some(), ..Default::default() };
        self.ask_coordinator(group, &request, |answer| {
            let answered = answer.groups.iter().find(|answered| answered.group_id == group);
            read(answered.ok_or_else(|| Failure::Nonsense(format!("the answer does not mention the offsets of group {group}")))?)
        })
    }

    /// Asks one coordinator once for all committed offsets of its groups. Leaves out the groups for which it has an error.
    pub fn committed_at(
        &mut self,
        coordinator: i32,
        groups: &[Text],
    ) -> Result<BTreeMap<Text, BTreeMap<TopicPartition, Committed>>, Failure> {
        let one = |group: &Text| offset_fetch::request::Groups { group_id: group.clone(), topics: None, ..Default::default() };
        let request = OffsetFetchRequest { groups: groups.iter().map(one).collect(), ..Default::default() };
        let answer = self.ask(Target::Broker(coordinator), &request)?;
        Ok(answer.groups.iter().filter_map(|group| Some((group.group_id.clone(), read(group).ok()?))).collect())
    }

    /// Commits offsets for a group. All are committed, or the failure is that of one partition.
    pub fn commit(
        &mut self,
        group: &str,
        committer: Committer<'_>,
        offsets: &BTreeMap<TopicPartition, Committed>,
    ) -> Result<(), Failure> {
        let one = |partition_index, committed: &Committed| offset_commit::request::Partitions {
            partition_index,
            committed_offset: committed.offset,
            committed_leader_epoch: committed.leader_epoch,
            committed_metadata: Some(Text::default()),
        };
        let topics = TopicPartition::by_topic(offsets, one).into_iter();
        let topic = |(name, partitions)| offset_commit::request::Topics { name, partitions, ..Default::default() };
        let request = OffsetCommitRequest {
            group_id: Text::from(group),
            generation_id_or_member_epoch: committer.generation,
            member_id: Text::from(committer.member_id),
            topics: topics.map(topic).collect(),
            ..Default::default()
        };
        self.ask_coordinator(group, &request, |answer: OffsetCommitResponse| {
            for topic in &answer.topics {
                for partition in &topic.partitions {
                    let at = TopicPartition::new(&topic.name, partition.partition_index);
                    Failure::check(partition.error_code, None, || format!("offset of group {group} in {at}"))?;
                }
            }
            Ok(())
        })
    }
}

fn read(answered: &offset_fetch::response::Groups) -> Result<BTreeMap<TopicPartition, Committed>, Failure> {
    let about = || format!("offsets of group {}", answered.group_id);
    Failure::check(answered.error_code, None, about)?;
    let mut offsets = BTreeMap::new();
    for topic in &answered.topics {
        for partition in &topic.partitions {
            Failure::check(partition.error_code, None, about)?;
            let committed = Committed { offset: partition.committed_offset, leader_epoch: partition.committed_leader_epoch };
            if committed.offset >= 0 {
                offsets.insert(TopicPartition::new(&topic.name, partition.partition_index), committed);
            }
        }
    }
    Ok(offsets)
}
