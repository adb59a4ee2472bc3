//! [`Node`]: one server's knowledge of its service, which all its threads share, and its [`Role`].

use crate::commands::{CommandWriter, Metastore};
use crate::error::{Code, Error};
use crate::limits::SERVER_WAIT_MAX;
use crate::settings::{Endpoint, ServerSettings};
use crate::threads::{Flag, lock};
use crate::topics;
use crate::user::User;
use slog::{Logger, warn};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

/// Time for a stopping server to leave its group.
const LEAVE_MAX: Duration = Duration::from_secs(2);

/// How a server takes part in its service.
pub struct Membership {
    /// Also the name of its transactional id, and of the servers' group.
    pub command_topic: String,
    /// Replicas of that topic. -1 means the brokers' default.
    pub replicas: i16,
    pub session_timeout: Duration,
    /// The address at which the other servers reach this one.
    pub advertised: Endpoint,
}

pub struct Node<M> {
    pub server: Arc<ServerSettings>,
    pub command_topic: String,
    replicas: i16,
    pub(crate) session_timeout: Duration,
    pub advertised: Endpoint,
    pub log: Logger,
    /// The server's own identity at the brokers.
    pub own: Arc<User>,
    /// Set when a request has found or created the command topic.
    pub(crate) topic_found: Flag,
    pub stopping: Flag,
    view: Mutex<View<M>>,
    view_changed: Condvar,
}

/// The server's knowledge of its service at one moment.
#[derive(Clone, Default)]
pub struct View<M> {
    pub cluster_id: String,
    /// The cluster has no command topic.
    pub is_unused: bool,
    pub is_in_group: bool,
    pub metastore: Arc<M>,
    /// The producer of this server's last attempt to take over.
    pub writer: Option<Arc<CommandWriter>>,
    /// Why the server can't read the command topic.
    pub reading_problem: Option<String>,
    /// Why it can't join the group, or take over.
    pub election_problem: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Role {
    Starting,
    /// No request has changed anything yet, so each server answers by itself.
    Unused,
    Active,
    /// Another server took over last.
    Standby(Endpoint),
}

impl Role {
    pub fn name(&self) -> &'static str {
        match self {
            Role::Starting => "starting",
            Role::Unused | Role::Active => "active",
            Role::Standby(_) => "standby",
        }
    }
}

impl<M: Metastore> View<M> {
    /// The producer, if the last takeover in the command topic is its own.
    pub fn active_writer(&self) -> Option<Arc<CommandWriter>> {
        self.writer.clone().filter(|writer| self.metastore.term() == writer.term && !writer.has_failed())
    }

    pub fn problem(&self) -> Option<&String> {
        self.reading_problem.as_ref().or(self.election_problem.as_ref())
    }
}

impl<M: Metastore> Node<M> {
    /// `metastore` counts until the server has read the command topic.
    pub fn new(server: Arc<ServerSettings>, membership: Membership, metastore: Arc<M>, log: Logger) -> Node<M> {
        let Membership { command_topic, replicas, session_timeout, advertised } = membership;
        Node {
            own: Arc::new(User::new(None, server.product.client_id(), &server.bootstrap, server.client.security.clone())),
            server,
            command_topic,
            replicas,
            session_timeout,
            advertised,
            log,
            topic_found: Flag::default(),
            stopping: Flag::default(),
            view: Mutex::new(View { metastore, ..View::default() }),
            view_changed: Condvar::new(),
        }
    }

    pub fn view(&self) -> View<M> {
        lock(&self.view).clone()
    }

    pub fn metastore(&self) -> Arc<M> {
        lock(&self.view).metastore.clone()
    }

    /// Changes the view, and logs a new problem.
    pub(crate) fn update(&self, change: impl FnOnce(&mut View<M>)) {
        let mut view = lock(&self.view);
        let before = view.problem().cloned();
        change(&mut view);
        if let Some(problem) = view.problem().filter(|problem| Some(*problem) != before.as_ref()) {
            warn!(self.log, "the server is not ready"; "reason" => problem);
        }
        self.view_changed.notify_all();
    }

    pub fn role(&self) -> Role {
        let view = lock(&self.view);
        if view.is_unused {
            Role::Unused
        } else if view.active_writer().is_some() {
            Role::Active
        } else {
            view.metastore.active().cloned().filter(|active| *active != self.advertised).map_or(Role::Starting, Role::Standby)
        }
    }

    /// Fails with [`Code::NotReady`] if another server has just created the command topic.
    pub fn check_unused(&self) -> Result<(), Error> {
        self.own.topic(&self.command_topic)?.map_or(Ok(()), |_| Err(self.begin_use()))
    }

    /// The producer of the command topic. The first call in a cluster creates the topic, and fails with [`Code::NotReady`].
    pub fn writer(&self) -> Result<Arc<CommandWriter>, Error> {
        let view = self.view();
        if view.is_unused {
            topics::create(&self.own, topics::command_topic(&self.command_topic, self.replicas))?;
            return Err(self.begin_use());
        }
        view.active_writer().ok_or_else(|| Code::NotReady.error("This server is no longer active."))
    }

    /// Writes an entry and waits until it has taken effect. Returns its offset.
    pub fn commit(&self, writer: &CommandWriter, entry: &M::Entry) -> Result<i64, Error> {
        if !self.wait_until(SERVER_WAIT_MAX, |view| view.metastore.can_sign()) {
            return Err(Code::Unavailable.error("The server can't read the command topic to its end yet."));
        }
        let (metastore, value) =
            (self.metastore(), serde_json::to_vec(entry).expect("all maps of an entry have text as their keys"));
        let offset = writer.write(&|number| metastore.sign(&writer.term, number, &value), &value)?;
        if self.wait_until(SERVER_WAIT_MAX, |view| view.metastore.offset_end() > offset) {
            return Ok(offset);
        }
        // The next change would be planned without this one.
        writer.give_up();
        Err(Code::Unavailable.error("The command topic has the change, but the server can't read it yet."))
    }

    /// Leaves the group.
    pub fn resign(&self) {
        self.stopping.set();
        self.wait_until(LEAVE_MAX, |view| !view.is_in_group);
    }

    fn wait_until(&self, time: Duration, holds: impl Fn(&View<M>) -> bool) -> bool {
        let waited = self.view_changed.wait_timeout_while(lock(&self.view), time, |view| !holds(view));
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }

    fn begin_use(&self) -> Error {
        self.update(|view| view.is_unused = false);
        self.topic_found.set();
        Code::NotReady.error("No server is active yet.")
    }
}
