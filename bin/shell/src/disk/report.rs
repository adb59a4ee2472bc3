//! [`Report`]: notifies the broker's state machine when disk operations in one data folder complete.
//!
//! After one disk operation in a data folder has failed, `Report` reports no later operation in that folder as complete. If the
//! folder is the first one of `log.dirs`, the broker stops. For any other folder, `folders.rs` receives the error and the
//! unfinished operations, and takes the folder's logs offline.

use super::read_gate::ReadGate;
use ottla_core::disk::{DiskDone, DiskStage};
use ottla_core::ids::DiskId;
use ottla_core::input::Input;
use ottla_net::{Inbox, Timing};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::Thread;
use std::time::Duration;

/// Durations of fsyncs.
pub type Flushes = Arc<Mutex<Timing>>;

/// The reporting end that all threads of a folder share.
#[derive(Clone, Debug)]
pub(super) struct Report {
    inbox: Inbox,
    flushes: Flushes,
    gate: Arc<ReadGate>,
    first_error: Arc<OnceLock<String>>,
    /// The folder's own thread, if it has one.
    thread: Arc<OnceLock<Thread>>,
    /// `None` for the first folder.
    further: Option<Arc<Mutex<Failure>>>,
}

/// The error and the open operations of a further folder that has failed.
#[derive(Debug, Default)]
pub(super) struct Failure {
    pub reason: String,
    /// Operations that are not complete.
    pub open: BTreeSet<DiskId>,
}

impl Report {
    /// For the first folder.
    pub fn first(inbox: Inbox) -> Report {
        let (flushes, gate, first_error, thread) = Default::default();
        Report { inbox, flushes, gate, first_error, thread, further: None }
    }

    /// For a further folder of the same broker.
    pub fn further(&self) -> Report {
        Report { flushes: self.flushes(), further: Some(Arc::default()), ..Report::first(self.inbox.clone()) }
    }

    pub fn has_failed(&self) -> bool {
        self.first_error().is_some()
    }

    pub fn first_error(&self) -> Option<&String> {
        self.first_error.get()
    }

    pub fn flushes(&self) -> Flushes {
        self.flushes.clone()
    }

    /// The gate at which the folder's reads yield to its fsyncs.
    pub fn gate(&self) -> &ReadGate {
        &self.gate
    }

    /// The folder has taken an operation.
    pub fn opened(&self, id: DiskId) {
        if let Some(mut further) = self.lock() {
            further.open.insert(id);
        }
    }

    /// Reports completions, unless there was a failure.
    pub fn all(&self, completions: impl Iterator<Item = (DiskId, DiskStage)>) {
        // With the lock, an operation is either reported or left open, never both.
        let mut further = self.lock();
        for (id, stage) in completions.take_while(|_| !self.has_failed()) {
            if let Some(further) = further.as_mut().filter(|_| stage != DiskStage::Written) {
                further.open.remove(&id);
            }
            self.inbox.send(Input::Disk(DiskDone { id, stage }));
        }
    }

    /// As [`Report::all`], for the many appends of a frame of the journal.
    pub fn durable(&self, ids: Vec<DiskId>) {
        let mut further = self.lock();
        if !self.has_failed() {
            if let Some(further) = &mut further {
                ids.iter().for_each(|id| _ = further.open.remove(id));
            }
            self.inbox.send_durable(ids);
        }
    }

    /// Causes a round of the broker.
    pub fn wake(&self) {
        self.inbox.send(Input::Tick);
    }

    pub fn set_thread(&self, thread: Thread) {
        self.thread.get_or_init(|| thread);
    }

    /// Wakes the thread that runs the folder: its own, or else the broker's.
    pub fn wake_folder(&self) {
        self.thread.get().map_or_else(|| self.wake(), Thread::unpark);
    }

    /// Causes a round of the broker, unless the folder runs within its rounds.
    pub fn wake_from_folder(&self) {
        if self.thread.get().is_some() {
            self.wake();
        }
    }

    /// Reports an operation as durable, or as failed.
    pub fn finish(&self, id: DiskId, what: &str, result: std::io::Result<()>) {
        match result {
            Ok(()) => self.all(std::iter::once((id, DiskStage::Durable))),
            Err(error) => self.failed(id, format!("{what}: {error}")),
        }
    }

    /// A file was flushed; `since_start_s` are the seconds that the flusher runs.
    pub fn flushed(&self, took: Duration, since_start_s: u64) {
        let us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.flushes.lock().unwrap_or_else(PoisonError::into_inner).record(us, since_start_s);
    }

    /// Reports the first failure.
    pub fn failed(&self, id: DiskId, reason: String) {
        let further = self.lock();
        if self.first_error.set(reason.clone()).is_err() {
            return;
        }
        match further {
            None => self.inbox.send(Input::Disk(DiskDone { id, stage: DiskStage::Failed(reason) })),
            Some(mut further) => {
                further.reason = reason;
                self.inbox.send(Input::Tick);
            }
        }
    }

    /// The same for work that the core has not asked for.
    pub fn broke(&self, reason: String) {
        self.failed(DiskId(0), reason);
    }

    /// Takes the failure of a further folder.
    pub fn take_failure(&self) -> Option<Failure> {
        self.has_failed().then(|| self.lock())?.map(|mut further| std::mem::take(&mut *further))
    }

    fn lock(&self) -> Option<MutexGuard<'_, Failure>> {
        self.further.as_ref().map(|further| further.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
