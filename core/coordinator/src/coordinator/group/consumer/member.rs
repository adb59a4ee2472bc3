//! [`Member`]: a group member's subscription and current assignment, as stored in two records of `__consumer_offsets`.

use super::partitions::{Held, by_topic};
use super::subscriptions::Subscription;
use crate::coordinator::MemberName;
use crate::coordinator::group::record::{ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMemberMetadataValue};
use crate::ids::TopicPartition;
use crate::protocol::messages::stored::consumer_group_current_member_assignment_value::{
    AssignedPartitions, PartitionsPendingRevocation,
};
use crate::protocol::messages::stored::consumer_group_member_metadata_value::{ClassicMemberMetadata, SupportedProtocols};
use crate::protocol::{Text, Uuid};
use std::sync::Arc;

/// The epoch of a member that leaves.
pub const LEAVES: i32 = -1;

/// The epoch of a static member that leaves and will return.
pub const LEAVES_FOR_A_WHILE: i32 = -2;

/// About the memory of a member beside its texts.
pub const MEMBER_BYTES: usize = 512;

/// A member.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Member {
    /// Its instance id, if it is static (KIP-345).
    pub instance: Option<Text>,
    /// Its rack.
    pub rack: Option<Text>,
    /// Its client id.
    pub client_id: Text,
    /// Its address.
    pub client_host: Text,
    /// What it wants to read.
    pub subscription: Arc<Subscription>,
    /// Milliseconds that it may take to give up partitions.
    pub rebalance_timeout_ms: i32,
    /// The assignor that it prefers.
    pub assignor: Option<Text>,
    /// Timeout and protocols of a member with the classic protocol. `None`: it has the consumer protocol.
    pub classic: Option<Arc<ClassicMemberMetadata>>,
    /// 0: it has not got any epoch yet. [`LEAVES_FOR_A_WHILE`]: it will return.
    pub epoch: i32,
    /// The epoch before this one.
    pub previous_epoch: i32,
    /// How far it is on its way to its target.
    pub progress: Progress,
    /// Partitions that it may read.
    pub assigned: Held,
    /// Partitions that it has to give up, and may still read.
    pub revoking: Held,
}

/// How far a member is on its way to its target assignment.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Progress {
    /// It has all partitions of its target.
    #[default]
    Stable,
    /// It has to give up partitions first.
    Revoking,
    /// It waits for partitions that other members have to give up.
    Waiting,
    /// A later version of Kafka or Ottla wrote this.
    Unknown,
}

impl Progress {
    /// The number in the record.
    fn code(self) -> i8 {
        match self {
            Progress::Stable => 0,
            Progress::Revoking => 1,
            Progress::Waiting => 2,
            Progress::Unknown => 127,
        }
    }

    fn of_code(code: i8) -> Progress {
        let known = [Progress::Stable, Progress::Revoking, Progress::Waiting];
        known.into_iter().find(|progress| progress.code() == code).unwrap_or(Progress::Unknown)
    }
}

impl Member {
    /// All partitions that the member holds: it may read them.
    pub fn held(&self) -> impl Iterator<Item = TopicPartition> {
        self.assigned.iter().chain(self.revoking.iter()).map(|(partition, _)| partition)
    }

    /// The member in the operator's log.
    pub fn name(&self, id: &Text) -> MemberName {
        MemberName { id: id.clone(), client_id: self.client_id.clone(), client_host: self.client_host.clone() }
    }

    /// The protocols that it supports, if it has the classic protocol. It prefers the first.
    pub fn classic_protocols(&self) -> &[SupportedProtocols] {
        self.classic.as_ref().map_or(&[], |classic| &classic.supported_protocols)
    }

    /// About its memory without its subscription. It takes less in its records.
    pub fn bytes(&self) -> usize {
        let texts =
            [&self.instance, &self.rack, &self.assignor].into_iter().flatten().chain([&self.client_id, &self.client_host]);
        let protocols = self.classic_protocols().iter().map(|protocol| protocol.name.len() + protocol.metadata.len());
        MEMBER_BYTES + texts.map(|text| text.len()).chain(protocols).sum::<usize>()
    }

    /// Its own session timeout, if it has the classic protocol.
    pub fn session_timeout_ms(&self) -> Option<u64> {
        self.classic.as_ref().map(|classic| u64::try_from(classic.session_timeout_ms).unwrap_or(0))
    }

    /// Whether it has reached the target assignment of this epoch.
    pub fn has_reached(&self, assignment_epoch: i32) -> bool {
        self.progress == Progress::Stable && self.epoch == assignment_epoch
    }

    /// Applies the record of its subscription.
    pub fn set_wishes(&mut self, value: ConsumerGroupMemberMetadataValue) {
        self.instance = value.instance_id;
        self.rack = value.rack_id;
        self.client_id = value.client_id;
        self.client_host = value.client_host;
        let pattern = value.subscribed_topic_regex.unwrap_or_default();
        self.subscription = Arc::new(Subscription::new(value.subscribed_topic_names, pattern));
        self.rebalance_timeout_ms = value.rebalance_timeout_ms;
        self.assignor = value.server_assignor;
        self.classic = value.classic_member_metadata.map(Arc::new);
    }

    /// The record of its subscription.
    pub fn wishes(&self) -> ConsumerGroupMemberMetadataValue {
        ConsumerGroupMemberMetadataValue {
            instance_id: self.instance.clone(),
            rack_id: self.rack.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            subscribed_topic_names: self.subscription.topics.clone(),
            subscribed_topic_regex: Some(self.subscription.pattern.clone()),
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            server_assignor: self.assignor.clone(),
            classic_member_metadata: self.classic.as_deref().cloned(),
        }
    }

    /// Applies the record of its assignment. `None`: its tombstone.
    pub fn set_assignment(&mut self, value: Option<ConsumerGroupCurrentMemberAssignmentValue>) {
        let Some(value) = value else {
            (self.epoch, self.previous_epoch) = (LEAVES, LEAVES);
            (self.assigned, self.revoking) = (Held::default(), Held::default());
            return;
        };
        // Versions of Kafka before 4.3 write no epochs of partitions.
        let since = value.member_epoch.max(0);
        let assigned = value.assigned_partitions.into_iter();
        self.assigned = held(since, assigned.map(|topic| (topic.topic_id, topic.partitions, topic.assignment_epochs)));
        let revoking = value.partitions_pending_revocation.into_iter();
        self.revoking = held(since, revoking.map(|topic| (topic.topic_id, topic.partitions, topic.assignment_epochs)));
        (self.epoch, self.previous_epoch) = (value.member_epoch, value.previous_member_epoch);
        self.progress = Progress::of_code(value.state);
    }

    /// The record of its assignment.
    pub fn assignment(&self) -> ConsumerGroupCurrentMemberAssignmentValue {
        let assigned = with_epochs(&self.assigned).map(|(topic_id, partitions, epochs)| AssignedPartitions {
            topic_id,
            partitions,
            assignment_epochs: Some(epochs),
        });
        let revoking = with_epochs(&self.revoking).map(|(topic_id, partitions, epochs)| PartitionsPendingRevocation {
            topic_id,
            partitions,
            assignment_epochs: Some(epochs),
        });
        ConsumerGroupCurrentMemberAssignmentValue {
            member_epoch: self.epoch,
            previous_member_epoch: self.previous_epoch,
            state: self.progress.code(),
            assigned_partitions: assigned.collect(),
            partitions_pending_revocation: revoking.collect(),
        }
    }
}

/// Reads partitions of a record. `since` is the epoch of partitions without one.
fn held(since: i32, topics: impl Iterator<Item = (Uuid, Vec<i32>, Option<Vec<i32>>)>) -> Held {
    let topics = topics.flat_map(|(topic, partitions, epochs)| {
        let epochs = epochs.filter(|epochs| epochs.len() == partitions.len()).unwrap_or_else(|| vec![since; partitions.len()]);
        let partitions = partitions.into_iter().map(move |partition| TopicPartition { topic: topic.into(), partition });
        partitions.zip(epochs)
    });
    topics.collect()
}

fn with_epochs(held: &Held) -> impl Iterator<Item = (Uuid, Vec<i32>, Vec<i32>)> {
    let mut epochs = held.iter().map(|(_, epoch)| epoch);
    let topics = by_topic(held.iter().map(|(partition, _)| partition)).into_iter();
    topics.map(move |(topic, partitions)| {
        let epochs = epochs.by_ref().take(partitions.len()).collect();
        (topic.into(), partitions, epochs)
    })
}
