//! Builds the requests for the offsets of logs (ListOffsets) and of groups (OffsetFetch), and reads their responses.

use crate::{Failure, TopicPartition};
use ottla_base::protocol::Text;
use ottla_base::protocol::messages::list_offsets::{self, ListOffsetsRequest, ListOffsetsResponse};
use ottla_base::protocol::messages::offset_fetch::{self, OffsetFetchRequest, OffsetFetchResponse};
use std::collections::{BTreeMap, BTreeSet};

/// The time that stands for the end of a partition: the offset of the next record.
pub const LATEST: i64 = -1;
/// The time that stands for the first record of a partition.
pub const EARLIEST: i64 = -2;
/// The time that stands for the record with the greatest timestamp.
pub const NEWEST: i64 = -3;

/// A leader's answer about one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Place {
    /// The offset; -1 if there is no such record.
    pub offset: i64,
    /// The timestamp of the record there; -1 for [`LATEST`] and [`EARLIEST`].
    pub timestamp: i64,
}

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

/// A position for each partition.
pub type Positions = BTreeMap<TopicPartition, Committed>;

impl Committed {
    /// This offset, without a leader epoch.
    pub fn at(offset: i64) -> Committed {
        Committed { offset, leader_epoch: -1 }
    }
}

/// Asks a leader where each partition is at its time.
pub fn places_request<'a>(times: impl IntoIterator<Item = (&'a TopicPartition, i64)>) -> ListOffsetsRequest {
    let one = |partition_index, timestamp| list_offsets::request::Partitions { partition_index, timestamp, ..Default::default() };
    let topics = TopicPartition::by_topic(times, one).into_iter();
    let topics = topics.map(|(name, partitions)| list_offsets::request::Topics { name, partitions }).collect();
    ListOffsetsRequest { replica_id: -1, topics, ..Default::default() }
}

/// Reads the response to [`places_request`].
pub fn read_places(response: ListOffsetsResponse) -> BTreeMap<TopicPartition, Result<Place, Failure>> {
    let mut places = BTreeMap::new();
    for topic in response.topics {
        for partition in topic.partitions {
            let at = TopicPartition::new(&topic.name, partition.partition_index);
            let judged = Failure::check(partition.error_code, None, || at.to_string());
            places.insert(at, judged.map(|()| Place { offset: partition.offset, timestamp: partition.timestamp }));
        }
    }
    places
}

/// Asks for a group's offsets of these partitions, or of all that have one.
pub fn committed_request(group: &str, partitions: Option<&BTreeSet<TopicPartition>>) -> OffsetFetchRequest {
    let topics = partitions.map(|partitions| {
        let topics = TopicPartition::by_topic(partitions.iter().map(|at| (at, ())), |partition, ()| partition);
        let topic =
            |(name, partition_indexes)| offset_fetch::request::GroupsTopics { name, partition_indexes, ..Default::default() };
        topics.into_iter().map(topic).collect()
    });
    let asked = offset_fetch::request::Groups { group_id: Text::from(group), topics, ..Default::default() };
    // With a transaction that is not decided yet, the answer is an error that passes.
    OffsetFetchRequest { groups: vec![asked], require_stable: partitions.is_some(), ..Default::default() }
}

/// Reads the response to [`committed_request`].
pub fn read_committed(group: &str, response: &OffsetFetchResponse) -> Result<Positions, Failure> {
    let answered = response.groups.iter().find(|answered| answered.group_id == group);
    read_group(answered.ok_or_else(|| Failure::unmentioned(format_args!("the offsets of group {group}")))?)
}

/// The offsets of one group in a response.
pub fn read_group(answered: &offset_fetch::response::Groups) -> Result<Positions, Failure> {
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
