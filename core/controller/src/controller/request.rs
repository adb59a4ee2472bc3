//! The requests to the controller, and its responses.
//!
//! These requests do not depend on versions of Kafka's protocol, because the handlers in `api/` translate them. A request names
//! topics as the client did. Only the active controller chooses brokers, ids and errors, so two brokers never decide differently.
//!
//! Source: Kafka `ReplicationControlManager` for the errors, KIP-516 for topic ids.

use super::config_resource::ConfigResource;
use super::plan_access::AccessChange;
use super::state::ClusterState;
use crate::config::Change;
use crate::ids::{BrokerId, TopicId};
use crate::limits::{ADMIN_REQUEST_BYTES_MAX, CLUSTER_STATE_BYTES_MAX};
use crate::protocol::ErrorCode;
use crate::security::Acl;
use ottla_base::voters::Quorum;

/// For requests that have no timeout of their own: Kafka's default of a client's `request.timeout.ms`.
const REQUEST_TIMEOUT_MS: u64 = 30_000;
/// The same for a look at the quorum, which needs no commit, and for a request that a leader of the previous release ignores.
const QUORUM_TIMEOUT_MS: u64 = 5_000;
/// What a client reads beside the error code.
const LATE: &str = "The controller did not decide in time.";

/// A request that any broker takes, and the controller's leader decides.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ControllerRequest {
    /// Creates topics; each succeeds or fails on its own.
    CreateTopics {
        /// In the order of the request. A name that stands here twice fails, with one entry in the response.
        topics: Vec<NewTopic>,
        /// Check the request and change nothing.
        validate_only: bool,
        /// The client's timeout.
        timeout_ms: i32,
    },
    /// Deletes topics; each succeeds or fails on its own.
    DeleteTopics {
        /// In the order of the request.
        topics: Vec<TopicRef>,
        /// The client's timeout.
        timeout_ms: i32,
    },
    /// Changes settings of resources; each succeeds or fails on its own.
    AlterConfigs {
        /// In the order of the request, no resource twice.
        changes: Vec<ConfigChange>,
        /// Check the request and change nothing.
        validate_only: bool,
    },
    /// Adds partitions to topics; each succeeds or fails on its own.
    CreatePartitions {
        /// In the order of the request. A name that stands here twice fails, with one entry in the response.
        topics: Vec<Growth>,
        /// Check the request and change nothing.
        validate_only: bool,
        /// The client's timeout.
        timeout_ms: i32,
    },
    /// Moves the replicas of partitions; each succeeds or fails on its own.
    Reassign {
        /// In the order of the request.
        topics: Vec<Reassignment>,
        /// Whether a partition may get more or fewer replicas.
        allow_factor_change: bool,
        /// The client's timeout.
        timeout_ms: i32,
    },
    /// A block of producer ids. Clients of a broker get the ids of its block one by one.
    AllocateProducerIds,
    /// The progress of the voters of the controller's log.
    DescribeQuorum,
    /// Adds or removes a voter of the controller's log. The response comes when the change is settled.
    SetController {
        /// The process.
        broker: BrokerId,
        /// Whether it should vote.
        is_voter: bool,
        /// The client's timeout.
        timeout_ms: i32,
    },
    /// Removes a broker for good.
    Unregister(BrokerId),
    /// Changes ACLs, users, tokens or quotas.
    EditAccess(AccessChange),
    /// Raises the level of the cluster.
    Finalize {
        /// The new level.
        level: u16,
        /// Check the request and change nothing.
        validate_only: bool,
    },
}

/// A change of the settings of one resource.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfigChange {
    /// The resource.
    pub target: ConfigTarget,
    /// Its new settings, or edits of them.
    pub change: Change,
}

/// The resource whose settings a client changes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ConfigTarget {
    /// The topic of this name.
    Topic(String),
    /// Another resource.
    Other(ConfigResource),
}

/// A topic that gets more partitions.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Growth {
    /// Its name.
    pub name: String,
    /// The new number of partitions.
    pub count: i32,
    /// Replicas of each new partition, the preferred leader first; `None`: the controller chooses the brokers.
    pub assignments: Option<Vec<Vec<BrokerId>>>,
}

/// New replicas for partitions of a topic.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Reassignment {
    /// The topic's name.
    pub name: String,
    /// Partitions and their replicas, the preferred leader first; `None` cancels a reassignment.
    pub targets: Vec<(i32, Option<Vec<BrokerId>>)>,
}

/// A topic to create.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NewTopic {
    /// As the client wrote it.
    pub name: String,
    /// Number of partitions; -1 for `num.partitions` (or as many as are assigned).
    pub partitions: i32,
    /// Replicas of each; -1 for `default.replication.factor` (or as many as are assigned).
    pub replication_factor: i16,
    /// Manual assignment: partition, its replicas, the preferred leader first. Empty: the controller chooses the brokers.
    pub assignments: Vec<(i32, Vec<BrokerId>)>,
    /// Overrides: name, value.
    pub configs: Vec<(String, Option<String>)>,
}

/// A topic to delete, by name or by id. Both or neither are an error of the client.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TopicRef {
    /// Its name.
    pub name: Option<String>,
    /// Its id; zero stands for none.
    pub id: TopicId,
}

impl ControllerRequest {
    /// Milliseconds after which the broker that asks gives up. A client that gives no time still waits for one try.
    #[doc(hidden)]
    pub fn timeout_ms(&self) -> u64 {
        match self {
            ControllerRequest::CreateTopics { timeout_ms, .. }
            | ControllerRequest::DeleteTopics { timeout_ms, .. }
            | ControllerRequest::CreatePartitions { timeout_ms, .. }
            | ControllerRequest::SetController { timeout_ms, .. }
            | ControllerRequest::Reassign { timeout_ms, .. } => u64::try_from(*timeout_ms).unwrap_or(0).max(1),
            ControllerRequest::AlterConfigs { .. }
            | ControllerRequest::EditAccess(_)
            | ControllerRequest::AllocateProducerIds
            | ControllerRequest::Unregister(_) => REQUEST_TIMEOUT_MS,
            ControllerRequest::DescribeQuorum | ControllerRequest::Finalize { .. } => QUORUM_TIMEOUT_MS,
        }
    }
}

/// The response to a [`ControllerRequest`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ControllerResponse {
    /// One entry for each name, in the order of their first mention.
    CreateTopics(Vec<TopicCreation>),
    /// One entry for each topic, in the order of their first mention.
    DeleteTopics(Vec<TopicDeletion>),
    /// The refusal of each change, in order.
    AlterConfigs(Vec<Option<Refusal>>),
    /// One entry for each name, in the order of their first mention.
    CreatePartitions(Vec<TopicGrowth>),
    /// The refusal of each partition, in order, those of the first topic first.
    Reassign(Vec<Option<Refusal>>),
    /// Producer ids that no other client gets: a block for a broker, one for a client.
    ProducerIds {
        /// The first one.
        first: i64,
        /// How many there are.
        length: i32,
    },
    /// As the leader of the controller's log sees it.
    Quorum(Quorum),
    /// The refusal of a request that asks for one change.
    Verdict(Option<Refusal>),
    /// The change of access is made. The list has the ACLs that each filter has removed.
    AccessEdited(Vec<Vec<Acl>>),
    /// The controller decided nothing, and the error stands for every item of the request. REQUEST_TIMED_OUT: it has no leader,
    /// or no majority in time. INVALID_REQUEST: the request has more than [`ADMIN_REQUEST_BYTES_MAX`]. Or the broker has not asked the controller,
    /// because the client lacks an ACL or has exceeded a quota.
    Failed(ErrorCode),
}

impl ControllerResponse {
    /// The refusal of a request that asks for one change.
    #[must_use]
    pub fn verdict(self) -> Option<Refusal> {
        if let ControllerResponse::Verdict(refusal) = self { refusal } else { Some(self.failure()) }
    }

    /// The outcome of [`ControllerRequest::EditAccess`].
    ///
    /// # Errors
    /// The refusal of the whole change.
    pub fn access_edited(self) -> Result<Vec<Vec<Acl>>, Refusal> {
        if let ControllerResponse::AccessEdited(removed) = self {
            return Ok(removed);
        }
        let failure = self.failure();
        Err(self.verdict().unwrap_or(failure))
    }

    /// The error for every item of a request, if this is no response of the request's own kind.
    #[must_use]
    pub fn failure(&self) -> Refusal {
        let ControllerResponse::Failed(code) = self else { return Refusal::new(ErrorCode::UnknownServerError, LATE) };
        if *code == ErrorCode::InvalidRequest {
            // Short, because the answer repeats it for every item of a large request.
            return Refusal::new(*code, format!("A request has at most {ADMIN_REQUEST_BYTES_MAX} bytes."));
        }
        let message = if *code == ErrorCode::ClusterAuthorizationFailed {
            "Cluster authorization failed."
        } else if *code == ErrorCode::ThrottlingQuotaExceeded {
            ""
        } else {
            LATE
        };
        Refusal::new(*code, message)
    }
}

/// The result for one topic of CreateTopics.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicCreation {
    /// As the client wrote it.
    pub name: String,
    /// The new topic, or the refusal. With `validate_only` the topic does not exist.
    pub result: Result<CreatedTopic, Refusal>,
}

/// A created topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CreatedTopic {
    /// Its id. With `validate_only` no topic has it.
    pub id: TopicId,
    /// Number of partitions.
    pub partitions: i32,
    /// Replicas of each.
    pub replication_factor: i16,
    /// Its overrides.
    pub configs: Vec<(String, String)>,
}

/// The result for one topic of DeleteTopics.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicDeletion {
    /// Its name, if known.
    pub name: Option<String>,
    /// Its id, zero if unknown.
    pub id: TopicId,
    /// The refusal; `None` if the controller deleted the topic.
    pub refusal: Option<Refusal>,
}

/// The result for one topic of CreatePartitions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicGrowth {
    /// As the client wrote it.
    pub name: String,
    /// The refusal; `None` if the topic has its new partitions.
    pub refusal: Option<Refusal>,
}

/// The error that a client gets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Refusal {
    /// Kafka's error code.
    pub code: ErrorCode,
    /// The error message; empty where Kafka has none.
    pub message: String,
}

/// Whether there is room for more topics, partitions or settings.
///
/// # Errors
/// The cluster's state has reached its limit.
pub(super) fn check_room(state: &ClusterState) -> Result<(), Refusal> {
    if !state.is_full() {
        return Ok(());
    }
    let message = format!(
        "The cluster's topics and settings take {} bytes, and the limit is {CLUSTER_STATE_BYTES_MAX}. Delete some first.",
        state.bytes()
    );
    Err(Refusal::new(ErrorCode::PolicyViolation, message))
}

impl Refusal {
    /// A refusal with its error message.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Refusal {
        Refusal { code, message: message.into() }
    }
}
