//! [`Call`]: one HTTP request as its handler sees it. The handler reaches the cluster only through this value.

use super::route::Parts;
use super::{Caller, Gateway, Here, Refusal, Sink};
use crate::client::{Client, Target};
use crate::url;
use bytes::Bytes;
use hyper::HeaderMap;
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::describe_cluster::DescribeClusterRequest;
use ottla_core::security::Operation;
use ottla_registry::{Answer, Code, Error, Request};
use serde_json::Value;

/// Writes a stream. It runs on a thread of its own, after the head of the response has left.
pub type Write = Box<dyn FnOnce(&mut Call, &mut Sink) + Send>;

/// The answer of a handler.
pub enum Reply {
    /// One value.
    Json(Value),
    /// Server-sent events or a download.
    Stream {
        /// The media type.
        content_type: &'static str,
        /// The browser saves the stream under this name.
        file_name: Option<String>,
        /// Writes the stream.
        write: Write,
    },
}

/// A request.
pub struct Call {
    gateway: Gateway,
    caller: Caller,
    parts: Parts,
    query: Vec<(String, String)>,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
    /// The caller may not change anything.
    pub(super) is_read_only: bool,
    /// The handler limits the number of its streams by itself.
    pub(crate) has_own_limit: bool,
    client: Option<Client>,
}

impl Call {
    /// A call without headers and body.
    pub(super) fn new(gateway: Gateway, caller: Caller, parts: Parts, query: &str) -> Call {
        Call {
            gateway,
            caller,
            parts,
            query: url::pairs(query),
            headers: HeaderMap::new(),
            body: Bytes::new(),
            is_read_only: true,
            has_own_limit: false,
            client: None,
        }
    }

    /// The decoded segment `{name}` of the path; empty if the route has none.
    pub fn part(&self, name: &str) -> &str {
        self.parts.iter().find(|(known, _)| *known == name).map_or("", |(_, value)| value)
    }

    /// The first decoded value of this name in the query.
    pub fn query(&self, name: &str) -> Option<&str> {
        self.query.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// The value of a header, if it is ASCII.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// The body.
    pub fn body(&self) -> &[u8] {
        &self.body
    }

    /// The body as JSON, at most 128 levels deep.
    pub fn json(&self) -> Result<Value, Refusal> {
        serde_json::from_slice(self.body()).map_err(|error| Refusal::invalid(format!("The body is not JSON: {error}.")))
    }

    /// The user.
    pub fn caller(&self) -> &Caller {
        &self.caller
    }

    /// A Kafka client that reaches every broker as the caller.
    pub fn client(&mut self) -> &mut Client {
        self.client.get_or_insert_with(|| self.gateway.client(&self.caller))
    }

    /// Refuses unless the caller may describe the cluster, and do this on it.
    pub fn require(&mut self, operation: Operation) -> Result<(), Refusal> {
        if self.cluster_operations()?.contains(&operation) {
            return Ok(());
        }
        let message = format!("No ACL allows {} the operation {} on the cluster.", self.caller.principal, operation.name());
        Err(Refusal::new(403, ErrorCode::ClusterAuthorizationFailed.name(), message))
    }

    /// The caller's operations on the cluster. As in Kafka, a caller that may not describe the cluster sees none.
    pub fn cluster_operations(&mut self) -> Result<Vec<Operation>, Refusal> {
        let request = DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
        let bits = self.client().ask(Target::Any, &request)?.cluster_authorized_operations;
        Ok((0..31).filter(|code| bits >> code & 1 == 1).filter_map(Operation::of_code).collect())
    }

    /// Sends a request to this broker's schema registry, as the caller.
    pub fn ask_registry(&self, request: &Request) -> Result<Answer, Error> {
        self.registry()(request)
    }

    /// [`Call::ask_registry`] as a function that does not borrow the call, so that a search can also use [`Call::client`].
    pub fn registry(&self) -> impl Fn(&Request) -> Result<Answer, Error> + Send + use<> {
        let (gateway, caller, is_read_only) = (self.gateway.clone(), self.caller.clone(), self.is_read_only);
        let starting = || Error::new(Code::Store, "The schema registry is starting. Try again.");
        move |request| gateway.here().registry.get().ok_or_else(starting)?(&caller, is_read_only, request)
    }

    /// This broker.
    pub fn here(&self) -> &Here {
        self.gateway.here()
    }

    /// Calls a [`super::Route::peer`] on every node of the cluster, this one too, as the caller. The answers are in the order of
    /// the brokers' ids. A broker that takes longer than [`super::limits::BROKER_MAX`] has an error.
    pub fn ask_brokers(&mut self, path_and_query: &str) -> Vec<(i32, Result<Value, String>)> {
        self.gateway.ask(&self.caller, path_and_query)
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.client.take().into_iter().for_each(|client| self.gateway.give_back(&self.caller, client));
    }
}
