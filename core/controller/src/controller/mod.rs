//! The controller: keeps the brokers, topics, partitions and settings of the cluster.
//!
//! Every broker has all metadata of the cluster ([`ClusterState`]). It builds them from a snapshot and the later records
//! (*commands*) of the metadata log, which is log 0. Any broker accepts a [`ControllerRequest`] and forwards it to the active
//! controller, the leader of that log. Only the active controller checks the request and proposes commands. This module knows no
//! sockets, no versions of Kafka's protocol, and no Raft. It returns [`ControllerOutput`], and the broker calls
//! [`Controller::apply`] with each committed command.
//!
//! Unlike Kafka's controller, this one chooses a partition's leader only in an unclean election. Otherwise each partition's own
//! raft group elects one (`partition::LeaderTable`).
//!
//! # To add a change of the cluster
//!
//! 1. Add a [`ControllerRequest`] and a [`ControllerResponse`] to `request.rs`. Encode them in `request_bytes.rs`, because
//!    brokers forward requests to the active controller.
//! 2. In a new file `plan_<change>.rs`, validate the request and turn it into metadata records (commands). Call that code from
//!    `lead.rs`.
//! 3. If no existing command fits, add a [`Command`] with a new number to `command.rs`, and apply it in `state.rs`.

mod access_bytes;
mod assignment;
pub mod balancer;
mod bytes_io;
mod command;
mod config_resource;
#[expect(clippy::module_inception, reason = "the file is named after its main type")]
mod controller;
mod internal_topics;
mod lead;
#[cfg(test)]
mod members_tests;
mod mentions;
mod message;
pub mod outage;
mod output;
mod pins;
mod placement;
mod plan_access;
mod plan_alter;
mod plan_cluster;
mod plan_create;
mod plan_dead_letters;
mod plan_delete;
mod plan_grow;
mod plan_reassign;
mod plan_tiering;
mod plan_voters;
mod profile;
mod questions;
mod racks;
mod recovered;
mod request;
mod request_bytes;
mod state;
#[cfg(any(test, feature = "mutants"))]
#[doc(hidden)]
pub mod testing;
mod topic_name;

pub use assignment::Assignment;
pub use command::{Command, ListenerEndpoint, NewPartition, ProposalId, Registration, RequestId};
pub use config_resource::ConfigResource;
#[doc(hidden)]
pub use controller::label as partition_label;
pub use controller::{Controller, ControllerConfig, ControllerRevision};
pub use internal_topics::{CONSUMER_OFFSETS, TRANSACTION_STATE, auto_created_topic, is_internal_topic};
#[doc(hidden)]
pub use internal_topics::{replicas_setting, topics_with_default_factor};
pub use ottla_base::levels::{ACCESS_LEVEL, HEALING_LEVEL, JOURNAL_LEVEL, LEVEL_FEATURE, LEVEL_MAX, REMOTE_LEVEL, SHARE_LEVEL};
#[doc(hidden)]
pub use ottla_base::levels::{LETTER_USER_LEVEL, REMOTE_CHECK_LEVEL, SITES_LEVEL};
pub use output::{ClusterChange, ControllerOutput};
#[doc(hidden)]
pub use placement::with_further_replicas;
pub use plan_access::AccessChange;
pub use plan_cluster::not_finalized;
#[doc(hidden)]
pub use plan_create::check_new_topic;
#[doc(hidden)]
pub use plan_dead_letters::dead_letter_topic;
pub use plan_voters::VoterRequest;
pub use profile::Profile;
pub use recovered::RecoveredState;
pub use request::{
    ConfigChange, ConfigTarget, ControllerRequest, ControllerResponse, CreatedTopic, Growth, NewTopic, Reassignment, Refusal,
    TopicCreation, TopicDeletion, TopicGrowth, TopicRef,
};
pub use state::{BrokerState, ClusterState, DeletedTopic, PartitionState, TopicState};
pub use topic_name::{TOPIC_NAME_BYTES_MAX, check_topic_name};
