//! [`Queue`]: counts the work that waits for the thread of a data folder, and tells a slow disk from a stalled one.
//!
//! A slow disk slows the broker down, because producers with acks=0 wait for nothing else. A *stalled* folder counts as full
//! until its thread has caught up. The core then takes no records for it, which bounds the queue.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Beyond so many bytes, a round that adds more waits for the thread.
const SLOW_BYTES: u64 = 64 << 20;
/// It waits at most so long, which is far below an election timeout.
const PATIENCE: Duration = Duration::from_millis(100);
/// A folder is stalled beyond so many bytes.
pub(super) const STALLED_BYTES: u64 = 256 << 20;
/// It is also stalled if so many looks in a row find its thread at the same step. A pause of the whole process is only one look.
pub(super) const STALLED_LOOKS: u32 = 5;

/// The tasks that are not complete.
#[derive(Debug)]
pub(super) struct Queue {
    state: Mutex<State>,
    shorter: Condvar,
    /// Grows with each task, operation and write.
    steps: Arc<AtomicU64>,
}

#[derive(Debug, Default)]
struct State {
    tasks: usize,
    bytes: u64,
    seen_steps: u64,
    looks: u32,
    is_stalled: bool,
}

impl State {
    fn is_slow(&self) -> bool {
        self.bytes > SLOW_BYTES && !self.is_stalled
    }
}

impl Queue {
    pub fn new(steps: Arc<AtomicU64>) -> Queue {
        Queue { state: Mutex::default(), shorter: Condvar::new(), steps }
    }

    pub fn add(&self, bytes: u64) {
        let mut state = self.lock();
        state.tasks += 1;
        state.bytes += bytes;
        state.is_stalled |= state.bytes > STALLED_BYTES;
    }

    pub fn remove(&self, bytes: u64) {
        let mut state = self.lock();
        self.steps.fetch_add(1, Relaxed);
        if state.bytes > SLOW_BYTES {
            self.shorter.notify_one();
        }
        state.tasks -= 1;
        state.bytes -= bytes;
        state.is_stalled &= state.bytes > SLOW_BYTES;
    }

    pub fn is_empty(&self) -> bool {
        self.lock().tasks == 0
    }

    pub fn is_stalled(&self) -> bool {
        self.lock().is_stalled
    }

    /// Looks whether the thread gets on. Call it once a second.
    pub fn look(&self) {
        let (mut state, steps) = (self.lock(), self.steps.load(Relaxed));
        let is_stuck = std::mem::replace(&mut state.seen_steps, steps) == steps && state.tasks > 0;
        state.looks = if is_stuck { state.looks.saturating_add(1) } else { 0 };
        state.is_stalled |= state.looks >= STALLED_LOOKS;
    }

    /// Whether the thread is far behind, but not stalled.
    pub fn is_slow(&self) -> bool {
        self.lock().is_slow()
    }

    /// Gives a slow thread a moment to catch up.
    pub fn wait(&self) {
        drop(self.shorter.wait_timeout_while(self.lock(), PATIENCE, |state| state.is_slow()));
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
