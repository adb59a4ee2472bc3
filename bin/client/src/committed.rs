//! The committed offsets of a consumer group: fetches and commits them.

use super::{Client, Failure, Target, TopicPartition};
use crate::carrier::at_once;
use ottla_base::protocol::Text;
use ottla_base::protocol::messages::offset_commit::{self, OffsetCommitRequest, OffsetCommitResponse};
use ottla_base::protocol::messages::offset_fetch::{self, OffsetFetchRequest};
use ottla_client_core::offsets::{Committed, Committer, committed_request, read_committed, read_group};
use std::collections::{BTreeMap, BTreeSet};

impl Client {
    /// The committed offsets of these partitions, or of all that have one.
    pub fn committed(
        &mut self,
        group: &str,
        partitions: Option<&BTreeSet<TopicPartition>>,
    ) -> Result<BTreeMap<TopicPartition, Committed>, Failure> {
        at_once(self.committed_async(group, partitions))
    }

    #[doc(hidden)]
    pub async fn committed_async(
        &mut self,
        group: &str,
        partitions: Option<&BTreeSet<TopicPartition>>,
    ) -> Result<BTreeMap<TopicPartition, Committed>, Failure> {
        self.ask_coordinator_async(group, &committed_request(group, partitions), |answer| read_committed(group, &answer)).await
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
        Ok(answer.groups.iter().filter_map(|group| Some((group.group_id.clone(), read_group(group).ok()?))).collect())
    }

    /// Commits offsets for a group. All are committed, or the failure is that of one partition.
    pub fn commit(
        &mut self,
        group: &str,
        committer: Committer<'_>,
        offsets: &BTreeMap<TopicPartition, Committed>,
    ) -> Result<(), Failure> {
        at_once(self.commit_async(group, committer, offsets))
    }

    #[doc(hidden)]
    pub async fn commit_async(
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
        self.ask_coordinator_async(group, &request, |answer: OffsetCommitResponse| {
            for topic in &answer.topics {
                for partition in &topic.partitions {
                    let at = TopicPartition::new(&topic.name, partition.partition_index);
                    Failure::check(partition.error_code, None, || format!("offset of group {group} in {at}"))?;
                }
            }
            Ok(())
        })
        .await
    }
}
