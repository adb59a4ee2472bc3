//! [`Queue`]: counts the work that waits for the thread of a data folder, and tells a slow disk from a stalled one.
//!
//! A slow disk slows the broker down, because producers with acks=0 wait for nothing else. A *stalled* folder counts as full
//! until its thread has caught up. The core then takes no records for it, which bounds the queue.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Beyond so many bytes, a round that adds more waits for the thread.
const SLOW_BYTES: u64 = 64 << 20;
/// It gives up if the thread crawls for so long. Linux pauses a writer for up to 200 ms, and an election timeout is far longer.
const PATIENCE: Duration = Duration::from_millis(350);
/// A folder is stalled beyond so many bytes.
pub(super) const STALLED_BYTES: u64 = 256 << 20;
/// It is also stalled if so many looks in a row find that its thread crawls. A pause of the whole process is only one look.
pub(super) const STALLED_LOOKS: u32 = 5;
/// A thread crawls if it still has a task from before the last look, and has managed fewer steps and bytes since.
const CRAWL_STEPS: u64 = 40;
const CRAWL_BYTES: u64 = 1 << 20;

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
    tasks: u64,
    bytes: u64,
    /// The complete tasks, and their bytes.
    done: u64,
    written: u64,
    last: Look,
    looks: u32,
    is_stalled: bool,
}

/// The counters at one look.
#[derive(Debug, Default)]
struct Look {
    steps: u64,
    /// All tasks until then.
    given: u64,
    written: u64,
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
        state.done += 1;
        state.written += bytes;
        state.is_stalled &= state.bytes > SLOW_BYTES || state.done < state.last.given;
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
        let present = Look { steps, given: state.done + state.tasks, written: state.written };
        let last = std::mem::replace(&mut state.last, present);
        let is_stuck = state.done < last.given && steps - last.steps < CRAWL_STEPS && state.written - last.written < CRAWL_BYTES;
        state.looks = if is_stuck { state.looks.saturating_add(1) } else { 0 };
        state.is_stalled |= state.looks >= STALLED_LOOKS;
    }

    /// Whether the thread is far behind, but not stalled.
    pub fn is_slow(&self) -> bool {
        self.lock().is_slow()
    }

    /// Lets a slow thread catch up, for as long as it gets on.
    pub fn wait(&self) {
        while self.is_slow() {
            let (steps, written) = (self.steps.load(Relaxed), self.lock().written);
            drop(self.shorter.wait_timeout_while(self.lock(), PATIENCE, |state| state.is_slow()));
            // The limits are for a second.
            if self.steps.load(Relaxed) - steps < CRAWL_STEPS / 3 && self.lock().written - written < CRAWL_BYTES / 3 {
                return;
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// In each second, the queue gets ten tasks and completes some.
    fn after_looks(completed: usize, bytes: u64) -> Queue {
        let queue = Queue::new(Arc::default());
        for _ in 0..=STALLED_LOOKS {
            (0..10).for_each(|_| queue.add(bytes));
            (0..completed).for_each(|_| queue.remove(bytes));
            queue.look();
        }
        queue
    }

    #[test]
    fn a_round_does_not_wait_for_a_thread_that_crawls() {
        let queue = Queue::new(Arc::default());
        queue.add(SLOW_BYTES);
        (0..100).for_each(|_| queue.add(1));
        std::thread::scope(|scope| {
            let round = scope.spawn(|| queue.wait());
            while !round.is_finished() {
                assert!(queue.is_slow());
                queue.remove(1);
                std::thread::sleep(PATIENCE / 2);
            }
        });
        assert!(queue.is_slow());
    }

    #[test]
    fn a_thread_that_crawls_is_stalled_until_it_has_caught_up() {
        assert_eq!([(10, 1), (2, CRAWL_BYTES)].map(|(completed, bytes)| after_looks(completed, bytes).is_stalled()), [false; 2]);
        let queue = after_looks(2, 1);
        while !queue.is_empty() {
            assert!(queue.is_stalled());
            queue.remove(1);
        }
        assert!(!queue.is_stalled());
    }
}
