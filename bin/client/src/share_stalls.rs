//! [`Client::share_stalls`]: why the dead letters of a share group wait.

use super::{Client, Failure, TopicPartition};
use ottla_base::protocol::messages::describe_share_group_offsets::{DescribeShareGroupOffsetsRequest, request};
use ottla_base::request_values::SHARE_COUNTS;
use std::collections::BTreeMap;

impl Client {
    /// The partitions in which the broker can't write a share group's dead letters, each with the cause. Kafka reports none.
    pub fn share_stalls(&mut self, group: &str) -> Result<BTreeMap<TopicPartition, String>, Failure> {
        let groups = [group, SHARE_COUNTS].map(|id| request::Groups { group_id: id.into(), topics: None }).into();
        self.ask_coordinator(group, &DescribeShareGroupOffsetsRequest { groups }, |answer| {
            let found = answer.groups.iter().find(|found| found.group_id == group);
            let found = found.ok_or_else(|| Failure::unmentioned(format_args!("group {group}")))?;
            Failure::check(found.error_code, found.error_message.as_ref(), || format!("group {group}"))?;
            let stalls = found.topics.iter().flat_map(|topic| {
                topic.partitions.iter().filter_map(|one| {
                    let (_, cause) = one.error_message.as_deref()?.split_once(" cause=")?;
                    Some((TopicPartition::new(&topic.topic_name, one.partition_index), cause.to_owned()))
                })
            });
            Ok(stalls.collect())
        })
    }
}
