//! Tells `ottla doctor` which controllers admit any program as a broker. Only the host sees that, in its handshakes.
//!
//! The question is a DescribeConfigs for the one broker setting [`OPEN_CONTROLLERS`], and needs DESCRIBE on the cluster. The answer
//! has one such setting for each controller, with its id as the value. Kafka and older releases answer with an empty list.

use super::Broker;
use crate::api::ReplyTo;
use crate::api::describe_configs::BROKER;
use crate::ids::BrokerId;
use crate::protocol::messages::describe_configs::request::Resources;
use crate::protocol::messages::describe_configs::response::{Configs, Results};
use crate::protocol::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResponse};
use crate::security::{CLUSTER_NAME, Operation, ResourceType};
use crate::time::Now;

/// The name in the question and in the answer.
pub const OPEN_CONTROLLERS: &str = "ottla.open.controllers";
/// The consequence of an open controller.
pub const OPEN_DANGER: &str =
    "Any program that reaches its port can join as a broker, create users and ACLs, and read all records.";
/// The setting that closes it.
pub const OPEN_REMEDY: &str = "Set the same ottla.cluster.secret or ottla.cluster.secret.file on all controllers and brokers.";

pub(super) fn is_asked(request: &DescribeConfigsRequest) -> bool {
    let [Resources { resource_type: BROKER, configuration_keys: Some(keys), .. }] = &request.resources[..] else { return false };
    matches!(&keys[..], [key] if key.as_str() == OPEN_CONTROLLERS)
}

impl Broker {
    /// Sets the controllers that admit any program as a broker, although this broker checks its clients.
    #[doc(hidden)]
    pub fn set_open_controllers(&mut self, controllers: Vec<BrokerId>) {
        self.control.open_controllers = controllers;
    }

    pub(super) fn answer_open_controllers(&self, now: Now, reply: ReplyTo) -> DescribeConfigsResponse {
        let mut result = Results { resource_type: BROKER, ..Results::default() };
        let row =
            |id: &BrokerId| Configs { name: OPEN_CONTROLLERS.into(), value: Some(id.to_string().into()), ..Configs::default() };
        match self.local.view_of(now, reply).allow(Operation::Describe, ResourceType::Cluster, CLUSTER_NAME) {
            Ok(()) => result.configs = self.control.open_controllers.iter().map(row).collect(),
            Err(code) => result.error_code = code.code(),
        }
        DescribeConfigsResponse { results: vec![result], ..DescribeConfigsResponse::default() }
    }
}
