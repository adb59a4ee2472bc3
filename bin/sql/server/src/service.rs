//! [`Service`]: the data that all threads of a server share, and the server's [`Role`].

use crate::commands::{CommandWriter, Entry, Metastore};
use crate::error::{ApiError, Code};
use crate::limits::SQL_WAIT_MAX;
use crate::processing_log::ProcessingLog;
use crate::queries::Queries;
use crate::settings::{Endpoint, Settings};
use crate::streams::Transients;
use crate::threads::{Flag, lock};
use crate::topics;
use crate::user::User;
use slog::{Logger, warn};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

/// Time for a stopping server to leave its group.
const LEAVE_MAX: Duration = Duration::from_secs(2);

pub struct Service {
    pub settings: Arc<Settings>,
    pub advertised: Endpoint,
    pub log: Logger,
    /// The server's own identity at the brokers.
    pub own: Arc<User>,
    pub queries: Queries,
    pub transients: Transients,
    pub processing_log: ProcessingLog,
    /// Held from planning a change until the metastore has it.
    pub changing: Mutex<()>,
    /// Held while dead letters are sent again.
    pub replaying: Mutex<()>,
    /// Set when a request has found or created the command topic.
    pub topic_found: Flag,
    pub stopping: Flag,
    view: Mutex<View>,
    view_changed: Condvar,
}

/// The server's knowledge of its service at one moment.
#[derive(Clone, Default)]
pub struct View {
    pub cluster_id: String,
    /// The cluster has no command topic.
    pub is_unused: bool,
    pub is_in_group: bool,
    pub metastore: Arc<Metastore>,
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
    /// No statement has changed anything yet, so each server answers by itself.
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

impl View {
    /// The producer, if the last takeover in the command topic is its own.
    pub fn active_writer(&self) -> Option<Arc<CommandWriter>> {
        self.writer.clone().filter(|writer| self.metastore.term == writer.term && !writer.has_failed())
    }

    pub fn problem(&self) -> Option<&String> {
        self.reading_problem.as_ref().or(self.election_problem.as_ref())
    }
}

impl Service {
    pub fn new(settings: Settings, advertised: Endpoint, log: Logger) -> Result<Service, String> {
        let processing_log = ProcessingLog::new(&settings)?;
        let view = View { metastore: processing_log.metastore(""), ..View::default() };
        Ok(Service {
            processing_log,
            own: Arc::new(User::new(None, &settings.bootstrap, settings.client.security.clone())),
            queries: Queries::open(&settings, &log)?,
            transients: Transients::new(settings.push_queries_max),
            settings: Arc::new(settings),
            advertised,
            log,
            changing: Mutex::default(),
            replaying: Mutex::default(),
            topic_found: Flag::default(),
            stopping: Flag::default(),
            view: Mutex::new(view),
            view_changed: Condvar::new(),
        })
    }

    pub fn view(&self) -> View {
        lock(&self.view).clone()
    }

    pub fn metastore(&self) -> Arc<Metastore> {
        lock(&self.view).metastore.clone()
    }

    /// Changes the view, and logs a new problem.
    pub fn update(&self, change: impl FnOnce(&mut View)) {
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
            view.metastore.active.clone().filter(|active| *active != self.advertised).map_or(Role::Starting, Role::Standby)
        }
    }

    /// Fails with [`Code::NotReady`] if another server has just created the command topic.
    pub fn check_unused(&self) -> Result<(), ApiError> {
        self.own.topic(&self.settings.command_topic())?.map_or(Ok(()), |_| Err(self.begin_use()))
    }

    /// The producer of the command topic. The first call in a cluster creates the topic, and fails with [`Code::NotReady`].
    pub fn writer(&self) -> Result<Arc<CommandWriter>, ApiError> {
        let view = self.view();
        if view.is_unused {
            topics::create(&self.own, topics::command_topic(&self.settings))?;
            return Err(self.begin_use());
        }
        view.active_writer().ok_or_else(|| Code::NotReady.error("This server is no longer active."))
    }

    /// Writes an entry and waits until it has taken effect. Returns its offset.
    pub fn commit(&self, writer: &CommandWriter, entry: &Entry) -> Result<i64, ApiError> {
        let offset = writer.write(entry)?;
        if self.wait_until(SQL_WAIT_MAX, |view| view.metastore.offset_end > offset) {
            return Ok(offset);
        }
        // The next statement would be planned without this one.
        writer.give_up();
        Err(Code::Unavailable.error("The command topic has the change, but the server can't read it yet."))
    }

    /// Leaves the group.
    pub fn resign(&self) {
        self.stopping.set();
        self.wait_until(LEAVE_MAX, |view| !view.is_in_group);
    }

    fn wait_until(&self, time: Duration, holds: impl Fn(&View) -> bool) -> bool {
        let waited = self.view_changed.wait_timeout_while(lock(&self.view), time, |view| !holds(view));
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }

    fn begin_use(&self) -> ApiError {
        self.update(|view| view.is_unused = false);
        self.topic_found.set();
        Code::NotReady.error("No server is active yet.")
    }
}
