//! [`Pool`]: the threads of one data folder that inspect, create, truncate and delete files.

use super::Report;
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::{io, thread};

const THREADS: usize = 4;

type Work = Box<dyn FnOnce(&Report) + Send>;

/// The threads end when the last clone is dropped.
#[derive(Clone, Debug)]
pub(super) struct Pool(Sender<Work>);

impl Pool {
    pub fn start(report: &Report) -> io::Result<Pool> {
        let (pool, waiting) = channel::<Work>();
        let waiting = Arc::new(Mutex::new(waiting));
        for number in 0..THREADS {
            let (waiting, report) = (waiting.clone(), report.clone());
            let next = move || waiting.lock().unwrap_or_else(PoisonError::into_inner).recv().ok();
            let serve = move || std::iter::from_fn(next).for_each(|work| work(&report));
            thread::Builder::new().name(format!("disk-{number}")).spawn(serve)?;
        }
        Ok(Pool(pool))
    }

    /// Runs work with the folder's report, also after a failure. False if the threads are gone.
    pub fn try_run(&self, work: impl FnOnce(&Report) + Send + 'static) -> bool {
        self.0.send(Box::new(work)).is_ok()
    }

    /// The same in a broker, where a panic of a thread stops the process.
    pub fn run(&self, work: impl FnOnce(&Report) + Send + 'static) {
        self.try_run(work);
    }
}
