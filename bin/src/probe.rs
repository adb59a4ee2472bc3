//! Asks a local broker which node is the controller and how many brokers the cluster has, and for its level. `ottla dev`
//! uses the answers.
//!
//! Each query opens a new connection to the broker, and blocks until the response arrives or a short timeout expires.

use crate::client::{Failure, Link, Security};
use ottla_core::controller::{LEVEL_FEATURE, LEVEL_MAX};
use ottla_core::protocol::messages::api_versions::ApiVersionsRequest;
use ottla_core::protocol::messages::metadata::MetadataRequest;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(1);

/// How many brokers the broker behind `port` sees alive; `None` while it knows no controller.
pub fn brokers_alive(port: u16, security: &Security) -> Result<Option<usize>, Failure> {
    let mut link = Link::connect(&format!("127.0.0.1:{port}"), security, PATIENCE)?;
    // No topics: only the cluster itself.
    let metadata = link.ask(&MetadataRequest { topics: Some(Vec::new()), ..MetadataRequest::default() }, PATIENCE)?;
    Ok((metadata.controller_id >= 0).then_some(metadata.brokers.len()))
}

/// Whether the cluster behind `port` still has the level of an earlier release.
pub fn awaits_finalize(port: u16, security: &Security) -> Result<bool, Failure> {
    let request =
        ApiVersionsRequest { client_software_name: "ottla".into(), client_software_version: env!("CARGO_PKG_VERSION").into() };
    let answer = Link::connect(&format!("127.0.0.1:{port}"), security, PATIENCE)?.ask(&request, PATIENCE)?;
    let level = answer.finalized_features.iter().find(|feature| feature.name == *LEVEL_FEATURE);
    Ok(level.is_none_or(|level| level.max_version_level < LEVEL_MAX.cast_signed()))
}
