//! [`Worker`]: the data that all threads of a worker share.

use crate::limits::WORKER_JOB_MAX;
use crate::metastore::{Definition, Metastore, Stored};
use crate::settings::{CONNECT, Settings};
use crate::signing::Signatures;
use crate::tasks::Tasks;
use ottla_connect_runtime::OFFSETS_CONFIGS;
use ottla_core::security::Operation;
use ottla_service::commands::{CommandWriter, Follower};
use ottla_service::error::{Code, Error};
use ottla_service::node::{Membership, Node};
use ottla_service::rights::{Asker, Claim, Rights};
use ottla_service::settings::Endpoint;
use ottla_service::threads::{lock, poll_until};
use ottla_service::topics;
use slog::Logger;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

pub struct Worker {
    pub node: Arc<Node<Metastore>>,
    pub settings: Settings,
    pub rights: Rights,
    pub tasks: Tasks,
    pub started: SystemTime,
    /// Held from the last look at the metastore until it has a new connector, or further topics of one.
    pub adding: Mutex<()>,
    /// The connectors that a request is changing.
    reserved: Mutex<BTreeSet<String>>,
}

/// The right to change one connector. A slow database delays no other connector.
pub struct Reservation<'a> {
    worker: &'a Worker,
    name: &'a str,
}

impl Worker {
    pub fn new(settings: Settings, advertised: Endpoint, log: Logger) -> Worker {
        let (replicas, session_timeout) = (settings.command_replicas, settings.session_timeout);
        let membership = Membership { command_topic: settings.internal_name("commands"), replicas, session_timeout, advertised };
        let node = Arc::new(Node::new(settings.server.clone(), membership, Arc::default(), log.clone()));
        let asker = Asker {
            own: node.own.clone(),
            topic: settings.internal_name("commands"),
            renewal: "run `ottla connect update`",
            log,
        };
        Worker {
            node,
            settings,
            rights: Rights::new(asker),
            tasks: Tasks::default(),
            started: SystemTime::now(),
            adding: Mutex::default(),
            reserved: Mutex::default(),
        }
    }

    pub fn cluster_id(&self) -> String {
        self.node.view().cluster_id
    }

    pub fn find(&self, name: &str) -> Option<Stored> {
        self.node.metastore().connectors.get(name).cloned()
    }

    pub fn reserve<'a>(&'a self, name: &'a str) -> Result<Reservation<'a>, Error> {
        if poll_until::<Error>(WORKER_JOB_MAX, || Ok(lock(&self.reserved).insert(name.to_owned())))? {
            return Ok(Reservation { worker: self, name });
        }
        Err(Code::Conflict.error(format!("Another request is changing connector {name}. Try again.")))
    }

    /// The rights that a connector's author must keep. `None` if the worker lends its rights to all.
    pub fn claim(&self, definition: &Definition) -> Option<Claim> {
        let author = definition.author.clone().filter(|_| self.settings.server.needs_login())?;
        let reads = definition.reads.iter().map(|topic| (Operation::Read, topic.clone()));
        let rights = reads.chain(definition.writes.iter().map(|topic| (Operation::Write, topic.clone()))).collect();
        Some(Claim { job: CONNECT.job, author, basis: definition.basis, rights })
    }

    /// The topic with a connector's position. As in Connect, the position outlives the connector.
    pub fn offsets_topic(&self, connector: &str) -> topics::Definition {
        topics::define(&self.settings.names(connector).offsets_topic, 1, self.settings.offset_replicas, OFFSETS_CONFIGS)
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        lock(&self.worker.reserved).remove(self.name);
    }
}

impl Follower for Worker {
    type Metastore = Metastore;

    fn node(&self) -> &Node<Metastore> {
        &self.node
    }

    fn empty_metastore(&self, topic_id: &str) -> Arc<Metastore> {
        let signatures = Signatures::new(&self.settings.group, &self.settings.keys);
        // Without a topic, the caller holds the lock of the view.
        Arc::new(Metastore::new((!topic_id.is_empty()).then(|| self.cluster_id()), topic_id, signatures))
    }

    fn reconcile(self: &Arc<Self>, metastore: &Metastore, writer: Option<&Arc<CommandWriter>>) {
        self.tasks.reconcile(self, metastore, writer);
    }

    fn stop_all(&self) {
        self.tasks.stop_all();
    }
}
