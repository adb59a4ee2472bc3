//! [`Service`]: the data that all threads of a server share.

pub use ottla_service::node::Role;

use crate::commands::{CommandWriter, Metastore};
use crate::processing_log::ProcessingLog;
use crate::queries::{self, Queries};
use crate::settings::{Endpoint, Settings};
use crate::streams::Transients;
use ottla_service::commands::Follower;
use ottla_service::node::{Membership, Node};
use slog::Logger;
use std::ops::Deref;
use std::sync::{Arc, Mutex};

pub struct Service {
    pub node: Arc<Node<Metastore>>,
    pub settings: Arc<Settings>,
    pub queries: Queries,
    pub transients: Transients,
    pub processing_log: ProcessingLog,
    /// Held from planning a change until the metastore has it.
    pub changing: Mutex<()>,
    /// Held while dead letters are sent again.
    pub replaying: Mutex<()>,
}

impl Service {
    pub fn new(settings: Settings, advertised: Endpoint, log: Logger) -> Result<Service, String> {
        let processing_log = ProcessingLog::new(&settings)?;
        let (replicas, session_timeout) = (settings.internal_replicas, settings.session_timeout);
        let membership = Membership { command_topic: settings.command_topic(), replicas, session_timeout, advertised };
        let node = Arc::new(Node::new(settings.server.clone(), membership, processing_log.metastore(""), log));
        Ok(Service {
            processing_log,
            queries: Queries::open(&settings, &node)?,
            transients: Transients::new(settings.push_queries_max),
            settings: Arc::new(settings),
            node,
            changing: Mutex::default(),
            replaying: Mutex::default(),
        })
    }
}

impl Deref for Service {
    type Target = Node<Metastore>;

    fn deref(&self) -> &Node<Metastore> {
        &self.node
    }
}

impl Follower for Service {
    type Metastore = Metastore;

    fn node(&self) -> &Node<Metastore> {
        &self.node
    }

    fn empty_metastore(&self, topic_id: &str) -> Arc<Metastore> {
        self.processing_log.metastore(topic_id)
    }

    fn reconcile(self: &Arc<Self>, metastore: &Metastore, writer: Option<&Arc<CommandWriter>>) {
        self.queries.reconcile(self, metastore, writer);
    }

    fn stop_all(&self) {
        self.queries.stop_all();
    }

    fn after_takeover(&self) {
        queries::delete_leftovers(self);
    }
}
