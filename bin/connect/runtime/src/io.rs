//! [`Io`]: a task's handle on its host.

use crate::limits::WARNINGS_MAX;
use crate::{Error, Host, Level, Mutant, Result, Status};
use ottla_client_core::{Exchange, Failure, printable};
use std::ops::Deref;
use std::rc::Rc;
use std::task::Poll;

/// The names under which a connector keeps its position.
#[derive(Clone, Debug)]
pub struct Names {
    /// The workers' `group.id`.
    pub group: String,
    /// The connector's name.
    pub connector: String,
    /// The transactional id of its tasks.
    pub transactional_id: String,
    /// The topic of its position. The host creates it, with one partition and [`crate::OFFSETS_CONFIGS`].
    pub offsets_topic: String,
}

impl Names {
    /// The group that gets a copy of a sink's offsets.
    pub fn consumer_group(&self) -> String {
        format!("connect-{}", self.connector)
    }
}

/// Has all methods of [`Host`]. A clone is cheap, so each session keeps one.
#[derive(Clone)]
pub struct Io {
    host: Rc<dyn Host>,
    names: Rc<Names>,
    mutant: Option<Mutant>,
}

impl Deref for Io {
    type Target = dyn Host;

    fn deref(&self) -> &Self::Target {
        &*self.host
    }
}

impl Io {
    /// The handle of one connector.
    pub fn new(host: Rc<dyn Host>, names: Names) -> Io {
        Io { host, names: Rc::new(names), mutant: None }
    }

    /// The same with a deliberate bug.
    #[cfg(feature = "mutants")]
    pub fn with_mutant(self, mutant: Option<Mutant>) -> Io {
        Io { mutant, ..self }
    }

    /// Whether the task has this deliberate bug.
    pub fn has(&self, mutant: Mutant) -> bool {
        cfg!(feature = "mutants") && self.mutant == Some(mutant)
    }

    /// The connector's names.
    pub fn names(&self) -> &Names {
        &self.names
    }

    /// The same under a name that no connector can have.
    pub(crate) fn without_group(&self, name: &str) -> Io {
        let names = Names { group: String::new(), connector: name.to_owned(), ..self.names().clone() };
        Io { names: Rc::new(names), ..self.clone() }
    }

    /// Changes the status.
    pub fn status(&self, mut change: impl FnMut(&mut Status)) {
        self.report(&mut change);
    }

    /// Writes a line to the log.
    pub fn info(&self, line: &str) {
        self.log(Level::Info, &printable(line));
    }

    /// Puts a warning into the status and the log, unless the status has it.
    pub fn warn(&self, line: &str) {
        let (line, mut is_new) = (printable(line), false);
        self.status(|status| {
            is_new = !status.warnings.contains(&line);
            if is_new {
                status.warnings.drain(..status.warnings.len().saturating_sub(WARNINGS_MAX - 1));
                status.warnings.push(line.clone());
            }
        });
        if is_new {
            self.log(Level::Warning, &line);
        }
    }

    pub(crate) fn check_stop(&self) -> Result<()> {
        if self.is_stopping() { Err(Error::Stopped) } else { Ok(()) }
    }

    /// Polls a machine of the client until it is ready.
    pub(crate) async fn poll<T>(&self, mut machine: impl FnMut(&mut Exchange) -> Poll<T>) -> Result<T> {
        let mut result = None;
        self.drive(&mut |exchange| machine(exchange).map(|ready| result = Some(ready))).await?;
        result.ok_or(Error::Stopped)
    }

    /// The same for a machine that can fail.
    pub(crate) async fn ask<T>(&self, machine: impl FnMut(&mut Exchange) -> Poll<Result<T, Failure>>) -> Result<T> {
        Ok(self.poll(machine).await??)
    }
}
