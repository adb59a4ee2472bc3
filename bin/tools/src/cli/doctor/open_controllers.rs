//! Asks a broker that checks its clients which controllers admit any program as a broker.

use crate::client::{Link, Security};
use crate::configuration::Address;
use ottla_core::broker::OPEN_CONTROLLERS;
use ottla_core::protocol::messages::describe_configs::{DescribeConfigsRequest, request::Resources};
use std::time::Duration;

/// Their ids. Kafka names none, and neither does Ottla to a user who may not describe the cluster.
pub fn ask(address: &Address, security: &Security, patience: Duration) -> Vec<i32> {
    let configuration_keys = Some(vec![OPEN_CONTROLLERS.into()]);
    let resource = Resources { resource_type: crate::client::Resource::BROKER, configuration_keys, ..Resources::default() };
    let request = DescribeConfigsRequest { resources: vec![resource], ..DescribeConfigsRequest::default() };
    let answer = Link::connect(&address.to_string(), security, patience).and_then(|mut link| link.ask(&request, patience));
    let rows = answer.into_iter().flat_map(|answer| answer.results).flat_map(|result| result.configs);
    rows.filter(|row| row.name.as_str() == OPEN_CONTROLLERS).filter_map(|row| row.value?.parse().ok()).collect()
}
