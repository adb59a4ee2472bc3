//! Asks a local broker which node is the controller and how many brokers the cluster has. `ottla dev` uses the answer.
//!
//! Each query opens a new connection to the broker, and blocks until the response arrives or a short timeout expires.

use crate::client::{Failure, Link, Security};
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
