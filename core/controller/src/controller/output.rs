//! Defines the controller's outputs: actions that it requests from the broker that runs it, and cluster changes that it reports.

use super::command::RequestId;
use super::request::ControllerResponse;
use crate::config::TopicSettings;
use crate::ids::{BrokerId, ClusterBirth, LeaderEpoch, LogId, TopicId};
use bytes::Bytes;
use ottla_base::asker::Asker;
use ottla_base::members::Members;
use std::sync::Arc;

/// What the controller asks of its broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ControllerOutput {
    /// Propose this command to log 0. If raft refuses it, call [`super::Controller::proposal_refused`].
    Propose(Bytes),
    /// Send this to the controller of another broker, for its [`super::Controller::peer_message`]. The message may be lost.
    Send {
        /// To whom, never this broker.
        to: BrokerId,
        /// The message.
        message: Bytes,
    },
    /// If this broker leads log 0, call [`super::Controller::quorum_described`] with the progress of its voters.
    DescribeQuorum {
        /// Who asks, maybe this broker.
        to: BrokerId,
        /// Its request.
        id: RequestId,
    },
    /// The answer to a [`super::Controller::submit`]; given once to every asker.
    Done {
        /// Who waits for it.
        asker: Asker,
        /// The answer.
        response: ControllerResponse,
    },
}

/// A change of the cluster that the rest of the broker must know.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ClusterChange {
    /// This broker has a replica of a partition: create its log, or give it these members.
    ReplicaAssigned {
        /// The log.
        log_id: LogId,
        /// The topic.
        topic: TopicId,
        /// The partition.
        partition: i32,
        /// For people and folder names: `<topic>-<partition>`, at most 200 bytes.
        label: String,
        /// All replicas.
        members: Members,
        /// The replication factor.
        factor: usize,
        /// Whether this broker is the preferred leader: it elects itself at once.
        preferred: bool,
        /// Whether the replica is older than this broker's data folder. Then the broker may have acknowledged records in a
        /// folder that it lost.
        is_forgotten: bool,
        /// No leader of an earlier topic with this name had an epoch above this one. The first leader begins above it.
        earlier_epoch_max: LeaderEpoch,
        /// Effective settings of the topic on this broker.
        settings: Arc<TopicSettings>,
    },
    /// The effective settings of a replica's topic may have changed. They apply at once.
    SettingsChanged {
        /// The replica's log.
        log_id: LogId,
        /// All of them.
        settings: Arc<TopicSettings>,
    },
    /// A client has deleted the topic of this broker's replica: remove its log.
    ReplicaRemoved {
        /// The log.
        log_id: LogId,
    },
    /// A partition has new members, and this broker is none of them: remove its log if it has one.
    ReplicaElsewhere {
        /// The log.
        log_id: LogId,
        /// The epoch of these members.
        epoch: u64,
    },
    /// The controller's log has new members.
    ControllersChanged(Members),
    /// The cluster has a higher level.
    Finalized,
    /// A process has joined or left, or has another profile.
    ProfilesChanged,
    /// Partitions were created, with their topic or later.
    PartitionsCreated {
        /// Their logs, whether or not they have a replica here.
        logs: Vec<LogId>,
    },
    /// A client has deleted a topic: requests that wait for it fail.
    TopicDeleted {
        /// Its id.
        topic: TopicId,
        /// All its logs, whether or not they had a replica here.
        logs: Vec<LogId>,
    },
    /// The cluster has its birth number.
    ClusterBegun(ClusterBirth),
    /// The controller knows this broker's data folder. Partitions whose only replica was in a folder that this broker lost begin
    /// above this leader epoch.
    LostEpochMax {
        /// The epoch; -1 if no folder was lost.
        epoch: LeaderEpoch,
    },
    /// A broker was registered, fenced or unfenced.
    BrokerChanged {
        /// Which.
        broker: BrokerId,
    },
}
