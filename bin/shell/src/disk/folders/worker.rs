//! [`Worker`]: runs the [`FileDisk`] of one data folder, on a thread of its own or on the caller's.
//!
//! Invariants:
//! - Tasks run in the order in which they were given. So a question sees the effect of all earlier operations.
//! - With a thread, the caller makes no system call on the folder, and takes no lock that is held during one.

use super::queue::Queue;
use crate::disk::{Fence, FileDisk, Pool, Report};
use ottla_core::disk::DiskOp;
use std::fs::File;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use std::{io, thread};

/// An idle thread looks at the deadlines of its folder so often.
const IDLE: Duration = Duration::from_millis(250);
/// A broker that ends waits so long for the thread to close its files.
const CLOSE_PATIENCE: Duration = Duration::from_secs(5);

/// Work for the thread, with the bytes that it appends.
type Task = (Box<dyn FnOnce(&mut FileDisk) + Send>, u64);
/// A question of [`Worker::poll`] that may be on its way.
pub(super) type Question<T> = Option<Receiver<Option<T>>>;

/// The deciding thread's end of one data folder.
#[derive(Debug)]
pub(super) struct Worker {
    pub report: Report,
    pub pool: Pool,
    shared: Arc<Shared>,
    /// The way to the thread, and a channel that it closes at its end.
    thread: Option<(Sender<Task>, Receiver<()>)>,
    /// Operations of this round.
    round: Vec<DiskOp>,
    /// Bytes of all appends that it has taken.
    pub taken_bytes: u64,
    era: Weak<()>,
}

#[derive(Debug)]
struct Shared {
    /// It comes before the folder's lock, because it trims segments when it is dropped.
    disk: Mutex<FileDisk>,
    _lock: File,
    queue: Queue,
    waits_for_room: AtomicBool,
}

impl Worker {
    /// Runs all tasks at once, until [`Worker::start_thread`].
    pub fn new(disk: FileDisk, lock: File) -> Worker {
        let (report, pool, era) = (disk.report.clone(), disk.pool.clone(), Arc::downgrade(&disk.era));
        let queue = Queue::new(disk.steps.clone());
        let shared = Arc::new(Shared { disk: Mutex::new(disk), _lock: lock, queue, waits_for_room: false.into() });
        Worker { report, pool, shared, thread: None, round: Vec::new(), taken_bytes: 0, era }
    }

    pub fn start_thread(&mut self, place: usize) -> io::Result<()> {
        if self.thread.is_none() {
            let ((sender, tasks), (alive, ended), shared) = (channel(), channel(), self.shared.clone());
            let started = thread::Builder::new().name(format!("folder-{place}")).spawn(move || {
                shared.serve(&tasks);
                drop((shared, alive));
            })?;
            self.report.set_thread(started.thread().clone());
            self.thread = Some((sender, ended));
        }
        Ok(())
    }

    /// Keeps an operation until [`Worker::end_round`], or until the next task.
    pub fn take(&mut self, operation: DiskOp) {
        // Here, so that a failure of the folder also ends the operations that its thread has not seen.
        self.report.opened(operation.id);
        self.round.push(operation);
    }

    /// Hands the operations over. Returns the bytes that they append.
    pub fn end_round(&mut self) -> u64 {
        if self.round.is_empty() {
            return 0;
        }
        let next = Vec::with_capacity(self.round.len());
        let round = std::mem::replace(&mut self.round, next);
        let bytes = round.iter().map(|operation| operation.action.appended_bytes()).sum();
        self.taken_bytes += bytes;
        self.send(bytes, |disk| disk.submit(round));
        bytes
    }

    /// Runs a task after all operations that it has taken.
    pub fn tell(&mut self, task: impl FnOnce(&mut FileDisk) + Send + 'static) {
        self.end_round();
        self.send(0, task);
    }

    fn send(&self, bytes: u64, task: impl FnOnce(&mut FileDisk) + Send + 'static) {
        let Some((tasks, _)) = &self.thread else { return self.shared.run(task) };
        self.shared.queue.add(bytes);
        // The thread outlives the sender.
        let _ = tasks.send((Box::new(task), bytes));
        self.report.wake_folder();
    }

    /// Asks until there is an answer. Call it in each round, with the same `asked`.
    pub fn poll<T: Send + 'static>(
        &mut self,
        asked: &mut Question<T>,
        question: impl FnOnce(&mut FileDisk) -> Option<T> + Send + 'static,
    ) -> Option<T> {
        let answer = match asked.as_ref().map(Receiver::try_recv) {
            Some(Err(TryRecvError::Empty)) => None,
            Some(Ok(Some(answer))) => Some(answer),
            Some(Ok(None) | Err(TryRecvError::Disconnected)) | None => {
                let (sender, answers) = channel();
                self.tell(move |disk| {
                    let answer = question(disk);
                    let is_news = answer.is_some();
                    if sender.send(answer).is_ok() && is_news {
                        disk.report.wake();
                    }
                });
                asked.insert(answers).try_recv().ok().flatten()
            }
        };
        answer.inspect(|_| *asked = None)
    }

    /// A fence behind all tasks.
    pub fn barrier(&mut self) -> Fence {
        let token = Arc::new(());
        let fence = Fence(Arc::downgrade(&token));
        self.tell(move |disk| {
            drop(token);
            disk.report.wake();
        });
        fence
    }

    /// A fence behind all tasks, and the jobs that they give to other threads. Wait for it before you set the next one.
    pub fn fence(&mut self) -> Fence {
        let era = Arc::new(());
        let fence = Fence(std::mem::replace(&mut self.era, Arc::downgrade(&era)));
        self.tell(move |disk| {
            disk.era = era;
            disk.report.wake();
        });
        fence
    }

    /// Does what is due in the folder, unless its thread does.
    pub fn attend(&mut self) {
        self.end_round();
        if self.thread.is_none() {
            self.shared.run(FileDisk::attend);
        }
    }

    pub fn queue(&self) -> &Queue {
        &self.shared.queue
    }

    /// Whether operations or tails wait for free space.
    pub fn waits_for_room(&self) -> bool {
        self.shared.waits_for_room.load(Relaxed)
    }

    /// Whether a graceful stop may end.
    pub fn is_at_rest(&self, waited: Duration) -> bool {
        self.queue().is_empty() && self.shared.disk.try_lock().is_ok_and(|disk| disk.is_at_rest(waited))
    }

    /// The disk, after all tasks.
    #[cfg(test)]
    pub fn settled(&self) -> MutexGuard<'_, FileDisk> {
        while !self.queue().is_empty() {
            thread::sleep(Duration::from_micros(200));
        }
        self.shared.lock()
    }

    /// Lets the thread close the folder's files, and waits for that unless the folder has failed.
    pub fn close(self) {
        let Worker { thread: Some((tasks, ended)), shared, report, .. } = self else { return };
        // In this order, so that the thread drops the disk.
        drop((shared, tasks));
        report.wake_folder();
        if !report.has_failed() {
            let _ = ended.recv_timeout(CLOSE_PATIENCE);
        }
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, FileDisk> {
        self.disk.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn run(&self, task: impl FnOnce(&mut FileDisk)) {
        let mut disk = self.lock();
        task(&mut disk);
        self.waits_for_room.store(disk.waits_for_room(), Relaxed);
    }

    fn serve(&self, tasks: &Receiver<Task>) {
        loop {
            match tasks.try_recv() {
                Ok((task, bytes)) => {
                    self.run(task);
                    self.queue.remove(bytes);
                }
                Err(TryRecvError::Empty) => {
                    self.run(FileDisk::attend);
                    thread::park_timeout(IDLE);
                }
                Err(TryRecvError::Disconnected) => return,
            }
        }
    }
}
