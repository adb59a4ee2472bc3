//! [`Gateway`]: connects handlers to the brokers as Kafka clients.

use super::limits::BROKER_MAX;
use super::{Call, Caller, Here, Reply, Route};
use crate::client::{Client, Security};
use crate::configuration::NodeConfiguration;
use serde_json::Value;
use std::sync::Arc;

/// The gateway; cheap to clone.
#[derive(Clone)]
pub struct Gateway(Arc<(Here, Vec<String>, &'static [Route])>);

impl Gateway {
    /// The gateway of this broker.
    pub fn new(node: &NodeConfiguration, here: Here, routes: &'static [Route]) -> Gateway {
        Gateway(Arc::new((here, node.clients.iter().map(|listener| listener.address.to_bind()).collect(), routes)))
    }

    pub(super) fn here(&self) -> &Here {
        &self.0.0
    }

    pub(super) fn client(&self, _: &Caller) -> Client {
        Client::new(self.0.1.clone(), Security::default(), BROKER_MAX)
    }

    pub(super) fn ask_brokers(&self, caller: &Caller, target: &str) -> Vec<(i32, Result<Value, String>)> {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let reply = Route::find(self.0.2, None, path)
            .and_then(|(handle, parts)| handle(&mut Call::new(self.clone(), caller.clone(), parts, query)));
        let answer = match reply {
            Ok(Reply::Json(value)) => Ok(value),
            Ok(Reply::Stream { .. }) => Err("a route for brokers can't stream".to_owned()),
            Err(refusal) => Err(refusal.message),
        };
        vec![(self.here().id, answer)]
    }
}
