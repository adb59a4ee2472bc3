//! A handler's view of the broker: the client, this broker's copy of the cluster metadata, and this broker's replicas.
//!
//! A request handler can only read the broker's state through this view. The handler returns a decision or a response, and the
//! broker itself makes any change.

use super::{Gate, Notes};
use crate::config::{BrokerLayers, BrokerSettings, TierSettings};
use crate::controller::TOPIC_NAME_BYTES_MAX;
use crate::controller::{ClusterState, TopicState};
use crate::coordinator::partition_for;
use crate::disk::Folder;
use crate::ids::ConnectionId;
use crate::ids::{BrokerId, LeaderEpoch, LogId, Offset, TopicId};
use crate::mutant::Mutant;
use crate::partition::{LeaderTable, OfflineTable, Partition, Partitions};
use crate::protocol::ApiKey;
use crate::protocol::ErrorCode;
use crate::raft::{RaftGroup, Replicas};
use crate::security::ResourceType;
use crate::sorted::SortedSet;
use crate::time::Now;
use std::borrow::Cow;

/// The isolation level of a client that reads only records of committed transactions.
pub(super) const READ_COMMITTED: i8 = 1;

/// The listener of an Admin client that connects to a controller (KIP-919). No listener for clients has this name: those are in capitals.
pub(crate) const CONTROLLER_LISTENER: &str = "controller";

/// The broker as a handler sees it.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    /// The clocks.
    pub now: Now,
    /// This broker.
    pub broker: BrokerId,
    /// The listener by which the client came.
    pub listener: &'a str,
    /// The version of the client's request; its answer has the same.
    pub version: i16,
    /// The client's connection and API. `None` for the broker's own questions, which need no ACL.
    pub client: Option<(ConnectionId, ApiKey)>,
    /// The authorizer.
    pub gate: &'a Gate,
    /// The notes of the handler's `plan`, for its `respond`.
    pub notes: Option<&'a Notes>,
    /// Random bits, different for each request.
    pub random: u64,
    /// The data folders, if the shell described them with the request.
    pub folders: &'a [Folder],
    /// 22 characters of base64url.
    pub cluster_id: &'a str,
    /// The settings that the operator gave.
    pub settings: &'a BrokerSettings,
    /// The active deliberate bug.
    pub mutant: Mutant,
    /// Whether the leader sends consumers to a replica in their own rack (KIP-392, `replica.selector.class`).
    pub is_rack_aware: bool,
    /// A replica that has not caught up for so long is out of sync: `replica.lag.time.max.ms`.
    pub replica_lag_ms_max: u64,
    /// Bytes of records in one Fetch answer: `fetch.max.bytes`. Further records wait for the next request.
    pub fetch_bytes_max: i32,
    /// Whether all data folders are too full for records.
    pub is_disk_full: bool,
    /// The logs whose own data folder is too full.
    pub full_logs: &'a SortedSet<LogId>,
    /// Topics, partitions, brokers.
    pub cluster: &'a ClusterState,
    /// The raft groups of this broker.
    pub replicas: &'a Replicas,
    /// The replicas of this broker, by log.
    pub partitions: &'a Partitions,
    /// The leaders of all partitions.
    pub leaders: &'a LeaderTable,
    /// The offline replicas of other brokers.
    pub offline: &'a OfflineTable,
}

/// How a request names a topic: older versions by name, newer ones by id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum TopicKey<'a> {
    /// By name.
    Name(&'a str),
    /// By id.
    Id(TopicId),
}

/// The address of a broker, for clients.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Endpoint {
    /// Its id.
    pub broker: BrokerId,
    /// What clients connect to.
    pub host: String,
    /// And its port.
    pub port: u16,
    /// Rack, if any.
    pub rack: Option<String>,
}

impl<'a> View<'a> {
    /// Where the values of this broker's settings come from: the operator, and what clients have set at run time.
    #[must_use]
    pub fn layers(&self) -> BrokerLayers<'a> {
        self.cluster.broker_layers(self.broker, &self.settings.given)
    }

    /// The data folders. A shell that describes none has the one of the settings.
    #[must_use]
    pub fn log_dirs(&self) -> Cow<'a, [Folder]> {
        if !self.folders.is_empty() {
            return self.folders.into();
        }
        let path = self.settings.text("log.dirs").or_else(|| self.settings.text("log.dir")).unwrap_or_default();
        vec![Folder { path, ..Folder::default() }].into()
    }

    /// Whether the data folder of a broker's replica has failed.
    #[must_use]
    pub fn is_offline(&self, broker: BrokerId, log_id: LogId) -> bool {
        if broker == self.broker {
            self.replicas.is_offline(log_id) || self.offline.of_shards.contains(&log_id)
        } else {
            self.offline.has(broker, log_id)
        }
    }

    /// The leader of a log, unless it is unknown or its data folder has failed.
    #[must_use]
    pub fn leader(&self, log_id: LogId) -> Option<BrokerId> {
        self.leaders.get(log_id)?.leader.filter(|leader| !self.is_offline(*leader, log_id))
    }

    /// Whether the data folder of a log, or those of too many followers, are too full for records.
    #[must_use]
    pub fn is_full(&self, log_id: LogId) -> bool {
        self.is_disk_full || self.full_logs.contains(&log_id) || self.replicas.refuses_records(log_id)
    }

    /// The topic, if the client has the ACL that its API needs on topics.
    ///
    /// # Errors
    /// `UNKNOWN_TOPIC_OR_PARTITION` for a name, `UNKNOWN_TOPIC_ID` for an id, `TOPIC_AUTHORIZATION_FAILED`. A client without the
    /// ACL does not learn whether a name exists.
    pub fn topic(&self, key: TopicKey<'_>) -> Result<&'a TopicState, ErrorCode> {
        match key {
            // No topic has such a name, and a request may ask about it for a million partitions.
            TopicKey::Name(name) if name.len() > TOPIC_NAME_BYTES_MAX => Err(ErrorCode::UnknownTopicOrPartition),
            TopicKey::Name(name) => {
                self.require(ResourceType::Topic, name)?;
                self.cluster.topic(name).ok_or(ErrorCode::UnknownTopicOrPartition)
            }
            TopicKey::Id(id) => {
                let successor =
                    || self.cluster.topic(self.cluster.deleted(id).filter(|_| self.mutant.is(Mutant::OldIdNewTopic))?);
                let topic = self.cluster.topic_by_id(id).or_else(successor).ok_or(ErrorCode::UnknownTopicId)?;
                self.require(ResourceType::Topic, &topic.name).map(|()| topic)
            }
        }
    }

    /// The log of a partition, whether or not this broker has a replica of it.
    ///
    /// # Errors
    /// As [`View::topic`]; `UNKNOWN_TOPIC_OR_PARTITION` for a partition that the topic does not have.
    pub fn log_of(&self, key: TopicKey<'_>, partition: i32) -> Result<LogId, ErrorCode> {
        self.topic_and_log(key, partition).map(|(_, log_id)| log_id)
    }

    /// The same, with the topic.
    ///
    /// # Errors
    /// As [`View::log_of`].
    pub fn topic_and_log(&self, key: TopicKey<'_>, partition: i32) -> Result<(&'a TopicState, LogId), ErrorCode> {
        let topic = self.topic(key)?;
        topic.partition(partition).map(|found| (topic, found.log_id)).ok_or(ErrorCode::UnknownTopicOrPartition)
    }

    /// This broker's replica of a log.
    #[must_use]
    pub fn replica(&self, log_id: LogId) -> Option<(&'a Partition, &'a RaftGroup)> {
        Some((self.partitions.get(log_id)?, self.replicas.group(log_id)?))
    }

    /// The last stable offset of a log (see [`Partition::last_stable_offset`]), if this broker has a replica.
    #[must_use]
    pub fn last_stable_offset(&self, log_id: LogId) -> Option<Offset> {
        self.replica(log_id).map(|(partition, raft)| partition.last_stable_offset(raft))
    }

    /// Whether the remote store may have records of the partition.
    pub(crate) fn is_tiered(&self, partition: &Partition) -> bool {
        let is_enabled = |topic: &TopicState| TierSettings::is_enabled_in(&topic.configs);
        partition.remote().log.has_history() || self.cluster.topic_by_id(partition.topic).is_some_and(is_enabled)
    }

    /// The error if this broker has no replica: another broker has one, or a client deleted the topic while the request waited.
    #[must_use]
    pub fn why_no_replica(&self, log_id: LogId) -> ErrorCode {
        match self.cluster.partition_of(log_id) {
            Some(_) => ErrorCode::NotLeaderOrFollower,
            None => ErrorCode::UnknownTopicOrPartition,
        }
    }

    /// This broker's replica of a log, if it leads and the client's leader epoch is the present one. A negative epoch is always
    /// right.
    ///
    /// # Errors
    /// `FENCED_LEADER_EPOCH`, `UNKNOWN_LEADER_EPOCH` (KIP-320), `NOT_LEADER_OR_FOLLOWER`.
    pub fn leader_replica(&self, log_id: LogId, epoch: i32) -> Result<(&'a Partition, &'a RaftGroup), ErrorCode> {
        let (partition, raft) = self.replica(log_id).ok_or_else(|| self.why_no_replica(log_id))?;
        check_epoch(epoch, raft.term().leader_epoch())?;
        if !raft.is_leader() {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        Ok((partition, raft))
    }

    /// The partition of a coordinators' topic that has the records of a group or transactional id. `None` while the topic does
    /// not exist.
    #[must_use]
    pub fn coordinator_partition(&self, topic: &str, key: &str) -> Option<i32> {
        let partitions = self.cluster.topic(topic)?.partitions.len();
        Some(partition_for(key, i32::try_from(partitions).unwrap_or(i32::MAX)))
    }

    /// The broker that coordinates a group or transactional id, if it is known.
    #[must_use]
    pub fn coordinator_broker(&self, topic: &str, key: &str) -> Option<BrokerId> {
        let log_id = self.cluster.log_of(topic, self.coordinator_partition(topic, key)?)?;
        self.leader(log_id)
    }

    /// The log of the coordinator of a group or transactional id, if this broker is the coordinator.
    ///
    /// # Errors
    /// `COORDINATOR_NOT_AVAILABLE` while the topic does not exist, `NOT_COORDINATOR` if another broker leads the partition.
    pub fn coordinator(&self, topic: &str, key: &str) -> Result<LogId, ErrorCode> {
        let partition = self.coordinator_partition(topic, key).ok_or(ErrorCode::CoordinatorNotAvailable)?;
        let log_id = self.cluster.log_of(topic, partition).ok_or(ErrorCode::CoordinatorNotAvailable)?;
        self.leader_replica(log_id, -1).map_err(|_| ErrorCode::NotCoordinator)?;
        Ok(log_id)
    }

    /// The leader that a client should ask instead, and its epoch, if known (KIP-951).
    #[must_use]
    pub fn hint(&self, log_id: LogId) -> Option<(BrokerId, LeaderEpoch)> {
        Some((self.leader(log_id)?, self.leaders.get(log_id)?.epoch()))
    }

    /// Where the client reaches a broker. `None` also if that broker lacks the listener by which the client came.
    #[must_use]
    pub fn endpoint(&self, broker: BrokerId) -> Option<Endpoint> {
        let registration = &self.cluster.broker(broker)?.registration;
        let found = registration.endpoint(self.listener)?;
        Some(Endpoint { broker, host: found.host.clone(), port: found.port, rack: registration.rack.clone() })
    }

    /// The rack of a broker.
    #[must_use]
    pub fn rack(&self, broker: BrokerId) -> Option<&'a str> {
        self.cluster.broker(broker)?.registration.rack.as_deref()
    }
}

/// Compares the leader epoch of a client's request with the present one.
///
/// # Errors
/// `FENCED_LEADER_EPOCH` for an older, `UNKNOWN_LEADER_EPOCH` for a newer one.
pub fn check_epoch(told: i32, present: LeaderEpoch) -> Result<(), ErrorCode> {
    if told < 0 || told == present.0 {
        Ok(())
    } else if told < present.0 {
        Err(ErrorCode::FencedLeaderEpoch)
    } else {
        Err(ErrorCode::UnknownLeaderEpoch)
    }
}
