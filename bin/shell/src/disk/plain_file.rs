//! [`PlainFile`]: fsyncs one file with the broker's flush engine, for the null server of `ottla bench`.
//!
//! The benchmark compares a broker with that server. With a simpler engine, the server would be slower than the disk allows, and
//! the comparison would flatter the broker.

use super::Report;
use super::flush::{Flusher, Hints, Kernel};
use ottla_core::disk::{DiskDone, DiskStage, FileName};
use ottla_core::ids::DiskId;
use ottla_core::input::Input;
use ottla_net::Inbox;
use std::fs::File;
use std::io;
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};

/// Work that waits for an fsync. It gets the error if that fails.
type Then = Box<dyn FnOnce(io::Result<()>) + Send>;

/// The engine for one file.
pub struct PlainFile {
    file: Arc<File>,
    flusher: Flusher,
    waiting: Mutex<Sender<Then>>,
}

impl PlainFile {
    /// Starts the threads.
    pub fn start(file: File) -> io::Result<PlainFile> {
        let ((inbox, mut done), (waiting, queue)) = (Inbox::new(), channel::<Then>());
        let flusher = Flusher::start(Report::first(inbox), 1, Box::new(Kernel::default()))?;
        let runtime = tokio::runtime::Builder::new_current_thread().build()?;
        std::thread::Builder::new().spawn(move || {
            let mut has_failed = false;
            for then in queue {
                has_failed = has_failed
                    || !matches!(runtime.block_on(done.next()), Some(Input::Disk(DiskDone { stage: DiskStage::Durable, .. })));
                then(if has_failed { Err(io::Error::other("an fsync has failed")) } else { Ok(()) });
            }
        })?;
        Ok(PlainFile { file: Arc::new(file), flusher, waiting: Mutex::new(waiting) })
    }

    /// Calls `then` on another thread when all earlier writes to the file are durable. The calls keep their order.
    pub fn when_durable(&self, then: impl FnOnce(io::Result<()>) + Send + 'static) {
        let waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        waiting.send(Box::new(then)).expect("the thread ends with the sender");
        self.flusher.written(DiskId(0), FileName::Meta(0), &self.file, None, Hints { is_awaited: true, is_cold: false });
        drop(waiting);
        self.flusher.go();
    }
}
