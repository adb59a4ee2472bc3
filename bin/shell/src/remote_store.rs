//! [`StoreThreads`]: performs a broker's operations on its remote store, away from the main loop and the disk's threads.
//!
//! Writes, reads and sweeps each have as many threads as the core may have such operations open. So none waits behind another.

use ottla_core::broker::RemoteMetrics;
use ottla_core::input::Input;
use ottla_core::limits::{REMOTE_CHECK_READS_MAX, REMOTE_LOADS_MAX, REMOTE_SWEEPS_MAX, REMOTE_UPLOADS_MAX, REMOTE_WRITES_MAX};
use ottla_core::remote::{StoreAction, StoreDone, StoreOp, StoreResult};
use ottla_net::{Inbox, RemoteStore};
use ottla_store::{Store, StoreError, StoreSettings};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::{io, thread};

static METRICS: Mutex<Option<RemoteMetrics>> = Mutex::new(None);

/// The figures of this process's broker at its last scrape.
pub fn metrics() -> RemoteMetrics {
    METRICS.lock().unwrap_or_else(PoisonError::into_inner).unwrap_or_default()
}

/// The threads of one broker. They end with it.
#[derive(Debug)]
pub struct StoreThreads {
    inbox: Inbox,
    /// For writes, reads and sweeps. `None` without a store.
    queues: Option<[Sender<StoreOp>; 3]>,
}

/// A store that opens at its first use, so that a broker starts while its store is away.
struct LazyStore(StoreSettings, OnceLock<Store>);

impl StoreThreads {
    /// Starts the threads, if the broker has a store.
    ///
    /// # Errors
    /// A thread can't start.
    pub fn start(settings: Option<StoreSettings>, inbox: Inbox) -> io::Result<StoreThreads> {
        let Some(settings) = settings else { return Ok(StoreThreads { inbox, queues: None }) };
        let store = Arc::new(LazyStore(settings, OnceLock::new()));
        let pool = |name, count| start_pool(name, count, &store, &inbox);
        let queues = [
            pool("remote-write", REMOTE_WRITES_MAX)?,
            pool("remote-read", REMOTE_LOADS_MAX + REMOTE_UPLOADS_MAX + REMOTE_CHECK_READS_MAX)?,
            pool("remote-sweep", REMOTE_SWEEPS_MAX)?,
        ];
        Ok(StoreThreads { inbox, queues: Some(queues) })
    }
}

impl RemoteStore for StoreThreads {
    fn submit(&mut self, operation: StoreOp) {
        let Some([writes, reads, sweeps]) = &self.queues else {
            let reason = "this broker lacks remote.log.storage.system.enable=true or ottla.remote.storage";
            return answer(&self.inbox, operation.id, StoreResult::Failed(reason.to_string()));
        };
        let queue = match operation.action {
            StoreAction::Put(_) => writes,
            StoreAction::Get(_) => reads,
            StoreAction::List | StoreAction::Delete => sweeps,
        };
        queue.send(operation).expect("the threads end with their sender");
    }

    fn show(&mut self, metrics: RemoteMetrics) {
        *METRICS.lock().unwrap_or_else(PoisonError::into_inner) = Some(metrics);
    }
}

fn start_pool(name: &str, count: usize, store: &Arc<LazyStore>, inbox: &Inbox) -> io::Result<Sender<StoreOp>> {
    let (sender, queue) = channel();
    let queue = Arc::new(Mutex::new(queue));
    for _ in 0..count {
        let (queue, store, inbox) = (queue.clone(), store.clone(), inbox.clone());
        let next = move || queue.lock().ok()?.recv().ok();
        thread::Builder::new().name(name.to_string()).spawn(move || {
            while let Some(StoreOp { id, name, action }) = next() {
                answer(&inbox, id, store.perform(&name, action).unwrap_or_else(|error| StoreResult::Failed(error.to_string())));
            }
        })?;
    }
    Ok(sender)
}

fn answer(inbox: &Inbox, id: u64, result: StoreResult) {
    inbox.send(Input::Store(Box::new(StoreDone { id, result })));
}

impl LazyStore {
    fn perform(&self, name: &str, action: StoreAction) -> Result<StoreResult, StoreError> {
        let store = match self.1.get() {
            Some(store) => store,
            // The broker never creates the folder: without its volume, the objects would land on this machine alone.
            None => Store::open(&self.0).map(|store| self.1.get_or_init(|| store))?,
        };
        match action {
            StoreAction::Put(parts) => store.put(name, parts).map(|()| StoreResult::Done),
            // No object is empty, so the broker only asks whether it exists.
            StoreAction::Get(0) => match store.length(name) {
                Err(StoreError::Missing(_)) => Ok(StoreResult::Missing),
                found => found.map(|_| StoreResult::object(bytes::Bytes::new())),
            },
            StoreAction::Get(length) => match store.get_with_checksum(name, length.into()) {
                Err(StoreError::Missing(_)) => Ok(StoreResult::Missing),
                Err(StoreError::Damaged(_)) => Ok(StoreResult::object(bytes::Bytes::new())),
                found => found.map(|(bytes, checksum)| StoreResult::Object(bytes, checksum)),
            },
            StoreAction::List => store.children(name).map(StoreResult::Folders),
            StoreAction::Delete => store.delete_folder(name).map(|()| StoreResult::Done),
        }
    }
}
