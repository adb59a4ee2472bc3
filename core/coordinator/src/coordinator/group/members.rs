//! [`Members`]: the type of a group, with the stored state of its members.
//!
//! A record of another type replaces that state, and a tombstone of another type changes nothing: compaction may leave either from
//! an earlier group with the same id.

use super::consumer::ConsumerGroup;
use super::record::GroupMetadataValue;
use super::share::{ShareGroup, ShareRecord};
use super::streams::{StreamsGroup, StreamsRecord};
use crate::protocol::ErrorCode;

/// The members of a group, by protocol.
#[derive(Debug, Default, PartialEq)]
pub(super) enum Members {
    /// The group has offsets only.
    #[default]
    None,
    /// The last generation of a group of the classic protocol.
    Classic(GroupMetadataValue),
    /// A group of the consumer protocol.
    Consumer(Box<ConsumerGroup>),
    /// A share group.
    Share(Box<ShareGroup>),
    /// A streams group.
    Streams(Box<StreamsGroup>),
}

impl Members {
    /// Kafka's name of the group's type.
    pub(super) fn group_type(&self) -> &'static str {
        match self {
            Members::None | Members::Classic(_) => "classic",
            Members::Consumer(_) => "consumer",
            Members::Share(_) => "share",
            Members::Streams(_) => "streams",
        }
    }

    /// Kafka's name of the group's state. `None` for a classic group, whose members are in memory.
    pub(super) fn state(&self) -> Option<&'static str> {
        match self {
            Members::None | Members::Classic(_) => None,
            Members::Consumer(group) => Some(group.state()),
            Members::Share(group) => Some(group.state()),
            Members::Streams(group) => Some(group.state()),
        }
    }

    /// Whether the group has no members. `None` for a classic group, whose members are in memory.
    pub(super) fn is_empty(&self) -> Option<bool> {
        match self {
            Members::None | Members::Classic(_) => None,
            Members::Consumer(group) => Some(group.is_empty()),
            Members::Share(group) => Some(group.is_empty()),
            Members::Streams(group) => Some(group.is_empty()),
        }
    }

    /// Whether a member reads the topic. `None` for a classic group, whose members are in memory.
    pub(super) fn subscribes(&self, topic: &str) -> Option<bool> {
        match self {
            Members::None | Members::Classic(_) => None,
            Members::Consumer(group) => Some(group.subscribes(topic)),
            Members::Share(group) => Some(group.subscribes(topic)),
            Members::Streams(group) => Some(group.subscribes(topic)),
        }
    }

    /// Whether this member may read offsets now.
    pub(super) fn check_fetch(&self, member: Option<&str>, epoch: i32) -> Result<(), ErrorCode> {
        match self {
            Members::None | Members::Classic(_) | Members::Share(_) => Ok(()),
            Members::Consumer(group) => group.check_fetch(member, epoch),
            Members::Streams(group) => group.check_fetch(member, epoch),
        }
    }

    /// Applies a record of a share group. The group ends with the last of its records.
    pub(super) fn replay_share(&mut self, record: ShareRecord) {
        if !matches!(self, Members::Share(_)) && !record.is_tombstone() {
            *self = Members::Share(Box::default());
        }
        let Members::Share(group) = self else { return };
        group.replay(record);
        if **group == ShareGroup::default() {
            *self = Members::None;
        }
    }

    /// Applies a record of a streams group. The group ends with the last of its records.
    pub(super) fn replay_streams(&mut self, record: StreamsRecord) {
        if !matches!(self, Members::Streams(_)) && !record.is_tombstone() {
            *self = Members::Streams(Box::default());
        }
        let Members::Streams(group) = self else { return };
        group.replay(record);
        if **group == StreamsGroup::default() {
            *self = Members::None;
        }
    }
}
