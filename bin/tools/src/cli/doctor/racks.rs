//! Looks for topics whose acknowledged records may be in only one of several racks.

use super::trouble::Trouble;
use crate::cli::cluster::layout::Layout;
use crate::client::{Client, Link, Security};
use crate::configuration::Address;
use ottla_core::controller::LEVEL_FEATURE;
use ottla_core::protocol::messages::api_versions::ApiVersionsRequest;
use std::time::Duration;

/// Kafka waits for all replicas in sync, so it gets no warning.
pub fn look(address: &Address, security: &Security, patience: Duration) -> Option<Trouble> {
    let client = &mut Client::new(vec![address.to_string()], security.clone(), patience);
    let layout = Layout::of_brokers(client).ok().filter(|layout| layout.rack_count() > 1)?;
    let request =
        ApiVersionsRequest { client_software_name: "ottla".into(), client_software_version: env!("CARGO_PKG_VERSION").into() };
    let versions = Link::connect(&address.to_string(), security, patience).ok()?.ask(&request, patience).ok()?;
    versions.supported_features.iter().find(|feature| feature.name.as_str() == LEVEL_FEATURE)?;
    let layout = layout.with_topics(client).ok()?;
    let topics = Vec::from_iter(layout.acknowledged_by_one_rack());
    Some(Trouble::one_rack(topics.len(), &topics.last()?.name))
}
