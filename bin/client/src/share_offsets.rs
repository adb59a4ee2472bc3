//! [`ShareOffset`]: describes, alters and deletes the offsets of share groups.

use super::{Client, Failure, Target, TopicPartition};
use crate::carrier::at_once;
use ottla_base::protocol::Text;
use ottla_base::protocol::messages::alter_share_group_offsets::{self as alter, AlterShareGroupOffsetsRequest};
use ottla_base::protocol::messages::delete_share_group_offsets::{self as delete, DeleteShareGroupOffsetsRequest};
use ottla_base::protocol::messages::describe_share_group_offsets::{self as describe, DescribeShareGroupOffsetsRequest};
use ottla_base::request_values::SHARE_COUNTS;
use std::collections::{BTreeMap, BTreeSet};

/// A share group's progress in one partition. `None`: the broker does not know the figure.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[non_exhaustive]
pub struct ShareOffset {
    /// The group has finished all records before this offset.
    pub start: Option<i64>,
    /// The partition's leader epoch.
    pub leader_epoch: Option<i32>,
    /// The records that wait or are locked.
    pub lag: Option<i64>,
    /// The records that members hold. Kafka does not report them.
    pub locked: Option<i64>,
    /// The records that were rejected or have reached the delivery limit, since the last reset. Kafka does not report them.
    pub dead: Option<i64>,
}

/// A share group's progress in each partition.
pub type ShareOffsets = BTreeMap<TopicPartition, ShareOffset>;

impl ShareOffset {
    fn of(partition: &describe::response::Partitions) -> ShareOffset {
        if partition.error_code != 0 {
            return ShareOffset::default();
        }
        let counts = partition.error_message.as_deref().unwrap_or_default();
        let count = |name: &str| counts.split(' ').find_map(|word| word.strip_prefix(name)?.parse().ok());
        ShareOffset {
            start: (partition.start_offset >= 0).then_some(partition.start_offset),
            leader_epoch: (partition.leader_epoch >= 0).then_some(partition.leader_epoch),
            // A reset may lie outside the log, and the broker then still subtracts the start from the end.
            lag: (partition.start_offset >= 0 && partition.lag != -1).then_some(partition.lag.max(0)),
            locked: count("locked="),
            dead: count("dead="),
        }
    }

    /// The records that wait for a member, or for their dead letter.
    pub fn waiting(self) -> Option<i64> {
        Some(self.lag?.saturating_sub(self.locked?).max(0))
    }
}

impl Client {
    /// The offsets of a share group. A group that does not exist has none.
    pub fn share_offsets(&mut self, group: &str) -> Result<ShareOffsets, Failure> {
        let id = Text::from(group);
        self.persist(|client| {
            let coordinator = client.coordinator(group)?;
            let found = client.share_offsets_at(coordinator, std::slice::from_ref(&id))?.remove(&id);
            found.ok_or_else(|| Failure::unmentioned(format_args!("group {group}")))?
        })
    }

    /// The offsets as Kafka's clients see them: without counts. Kafka's start offsets are one acknowledgement behind.
    pub fn late_share_offsets(&mut self, group: &str) -> Result<ShareOffsets, Failure> {
        let groups = vec![describe::request::Groups { group_id: group.into(), topics: None }];
        self.ask_coordinator(group, &DescribeShareGroupOffsetsRequest { groups }, |answer| {
            offsets_of(answer.groups.first().ok_or_else(|| Failure::unmentioned(format_args!("group {group}")))?)
        })
    }

    /// Asks one coordinator once for the offsets of its share groups.
    pub fn share_offsets_at(
        &mut self,
        coordinator: i32,
        groups: &[Text],
    ) -> Result<BTreeMap<Text, Result<ShareOffsets, Failure>>, Failure> {
        // The last name asks Ottla for the counts. Kafka takes it for an unknown group.
        let names = groups.iter().cloned().chain([Text::from(SHARE_COUNTS)]);
        let request = DescribeShareGroupOffsetsRequest {
            groups: names.map(|group_id| describe::request::Groups { group_id, topics: None }).collect(),
        };
        let answer = self.ask(Target::Broker(coordinator), &request)?;
        let asked = answer.groups.iter().filter(|group| group.group_id != SHARE_COUNTS);
        Ok(asked.map(|group| (group.group_id.clone(), offsets_of(group))).collect())
    }

    /// Sets start offsets, and forgets the deliveries in these partitions. The group must have no members.
    pub fn alter_share_offsets(&mut self, group: &str, offsets: &BTreeMap<TopicPartition, i64>) -> Result<(), Failure> {
        let one = |partition_index, offset: &i64| alter::request::Partitions { partition_index, start_offset: *offset };
        let topics = TopicPartition::by_topic(offsets, one).into_iter();
        let topics = topics.map(|(topic_name, partitions)| alter::request::Topics { topic_name, partitions }).collect();
        self.ask_coordinator(group, &AlterShareGroupOffsetsRequest { group_id: group.into(), topics }, |answer| {
            Failure::check(answer.error_code, answer.error_message.as_ref(), || format!("group {group}"))?;
            for topic in &answer.responses {
                for partition in &topic.partitions {
                    let about = || TopicPartition::new(&topic.topic_name, partition.partition_index).to_string();
                    Failure::check(partition.error_code, partition.error_message.as_ref(), about)?;
                }
            }
            Ok(())
        })
    }

    /// Deletes a share group's offsets. An error of the group fails the call; otherwise each topic has its own result.
    pub fn delete_share_offsets(
        &mut self,
        group: &str,
        topics: &BTreeSet<Text>,
    ) -> Result<BTreeMap<Text, Result<(), Failure>>, Failure> {
        at_once(self.delete_share_offsets_async(group, topics))
    }

    #[doc(hidden)]
    pub async fn delete_share_offsets_async(
        &mut self,
        group: &str,
        topics: &BTreeSet<Text>,
    ) -> Result<BTreeMap<Text, Result<(), Failure>>, Failure> {
        let topics = topics.iter().map(|topic| delete::request::Topics { topic_name: topic.clone() }).collect();
        self.ask_coordinator_async(group, &DeleteShareGroupOffsetsRequest { group_id: group.into(), topics }, |answer| {
            Failure::check(answer.error_code, answer.error_message.as_ref(), || format!("group {group}"))?;
            let results = answer.responses.into_iter().map(|topic| {
                let result =
                    Failure::check(topic.error_code, topic.error_message.as_ref(), || format!("topic {}", topic.topic_name));
                (topic.topic_name, result)
            });
            Ok(results.collect())
        })
        .await
    }
}

fn offsets_of(group: &describe::response::Groups) -> Result<ShareOffsets, Failure> {
    Failure::check(group.error_code, group.error_message.as_ref(), || format!("group {}", group.group_id))?;
    let offsets = group.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|one| (TopicPartition::new(&topic.topic_name, one.partition_index), ShareOffset::of(one)))
    });
    Ok(offsets.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_outside_the_log_counts_no_records() {
        for (start_offset, lag, expected) in [(2, 4, Some(4)), (2, -1, None), (100, -94, Some(0)), (-5, 11, None)] {
            let partition = describe::response::Partitions { start_offset, lag, ..Default::default() };
            assert_eq!(ShareOffset::of(&partition).lag, expected, "{start_offset}, {lag}");
        }
    }
}
