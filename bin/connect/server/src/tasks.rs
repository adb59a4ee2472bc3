//! [`Tasks`]: keeps one [`Task`] for each connector of the metastore while this worker is active.
//!
//! The reader of the command topic calls it, so it never waits for a task. A task's successor waits instead.

use crate::limits::{WORKER_GRACE_MAX, WORKER_JOB_MAX};
use crate::metastore::{Metastore, Stored, Target};
use crate::task::{Handover, Report, Task};
use crate::worker::Worker;
use ottla_service::commands::CommandWriter;
use ottla_service::error::{Code, Error};
use ottla_service::threads::{Flag, lock, poll_until};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

#[derive(Default)]
pub struct Tasks {
    /// The newest task of each connector. That of a deleted one stays until it has ended.
    all: Mutex<BTreeMap<String, Task>>,
    closed: Flag,
}

impl Tasks {
    pub fn reconcile(&self, worker: &Arc<Worker>, metastore: &Metastore, writer: Option<&Arc<CommandWriter>>) {
        let mut all = lock(&self.all);
        let writer = writer.filter(|_| !self.closed.is_set());
        for (name, task) in &*all {
            if !metastore.connectors.get(name).zip(writer).is_some_and(|(stored, writer)| task.runs(stored, writer)) {
                task.stop.set();
            }
        }
        all.retain(|name, task| metastore.connectors.contains_key(name) || Arc::strong_count(&task.handover) > 1);
        let Some(writer) = writer else { return };
        for (name, stored) in &metastore.connectors {
            if all.get(name).is_none_or(|task| task.stop.is_set()) {
                let handover = all.remove(name).map(|task| task.handover).unwrap_or_default();
                all.insert(name.clone(), Task::start(worker, stored, writer, handover));
            }
        }
    }

    pub fn handover(&self, name: &str) -> Option<Arc<Handover>> {
        lock(&self.all).get(name).map(|task| task.handover.clone())
    }

    pub fn report(&self, name: &str) -> Report {
        self.handover(name).map(|handover| lock(&handover.report).clone()).unwrap_or_default()
    }

    /// The topics that a connector has read or written, also those that the command topic does not have yet.
    pub fn used_topics(&self, stored: &Stored) -> BTreeSet<String> {
        &*stored.used | &self.report(&stored.definition.name).status.topics
    }

    /// Ends a connector's task, runs `job` while there is none, and starts a new one.
    pub fn interrupt<T>(&self, name: &str, job: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
        let (handover, resumed) = match lock(&self.all).get_mut(name).filter(|task| !task.stop.is_set()) {
            Some(task) => (task.handover.clone(), task.replace()),
            None => return Err(Code::NotReady.error("This worker is no longer active.")),
        };
        let outcome = await_end(name, &handover).and_then(|()| job());
        drop(resumed);
        outcome
    }

    /// Waits until a connector that must not run has finished its batch.
    pub fn settle(&self, name: &str, target: Target) -> Result<(), Error> {
        self.handover(name).filter(|_| target != Target::Running).map_or(Ok(()), |handover| await_end(name, &handover))
    }

    pub fn stop_all(&self) {
        lock(&self.all).values().for_each(|task| task.stop.set());
    }

    /// Stops all tasks for good. One that does not end in time loses nothing: the next worker fences it.
    pub fn close(&self) {
        self.closed.set();
        self.stop_all();
        let _ = poll_until::<()>(2 * WORKER_GRACE_MAX, || Ok(lock(&self.all).values().all(|task| task.handover.is_idle())));
    }
}

fn await_end(name: &str, handover: &Handover) -> Result<(), Error> {
    if poll_until::<Error>(WORKER_JOB_MAX, || Ok(handover.is_idle()))? {
        return Ok(());
    }
    Err(Code::Conflict.error(format!("The task of connector {name} has not ended yet. Look at its status, and try again.")))
}
