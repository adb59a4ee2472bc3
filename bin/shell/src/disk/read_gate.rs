//! [`ReadGate`]: makes reads of old records yield to the fsyncs that producers wait for.
//!
//! An fsync waits for the reads that the device already has. So while a data folder has such fsyncs, the broker reads one small
//! piece at a time, and begins a piece only between two fsyncs. An fsync never waits at the gate.
//!
//! Reads do not starve. A piece waits at most [`PATIENCE`], and then reads go on for half as long as it has waited. So reads get a
//! third of the time even if one fsync follows the other.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_millis(10);
/// Reads are whole again so long after the last fsync.
const MEMORY: Duration = Duration::from_millis(200);
const PIECE_BYTES_MIN: u32 = 256 << 10;
const PIECE_BYTES_MAX: u32 = 1 << 20;
/// A piece has so many bytes for each microsecond of a fast fsync. A device with slow fsyncs needs long for each read too, and small
/// pieces would waste it.
const PIECE_BYTES_PER_US: u128 = 128;

/// The gate of one data folder.
#[derive(Debug, Default)]
pub(super) struct ReadGate {
    state: Mutex<State>,
    idle: Condvar,
    /// The thread that reads a piece, or is the next to do so, holds this lock.
    reader: Mutex<()>,
}

#[derive(Debug, Default)]
struct State {
    fsyncs: usize,
    /// The end of the last fsync, and about the duration of the fastest recent one.
    last: Option<(Instant, Duration)>,
    waiting_since: Option<Instant>,
    /// Pieces begin without a wait until then.
    open_until: Option<Instant>,
}

/// A running fsync. It ends when this is dropped.
#[derive(Debug)]
#[must_use]
pub(super) struct Fsync<'a>(&'a ReadGate, Instant);

impl ReadGate {
    /// Announces an fsync that a client waits for.
    pub fn fsync(&self) -> Fsync<'_> {
        self.lock().fsyncs += 1;
        Fsync(self, Instant::now())
    }

    /// The size of a piece. `None` if there were no recent fsyncs, so that reads need not yield.
    pub fn piece_bytes(&self) -> Option<u32> {
        self.lock().piece_bytes(Instant::now())
    }

    /// Reads one piece when it is its turn.
    pub fn pass<T>(&self, read: impl FnOnce() -> T) -> T {
        let _alone = self.reader.lock().unwrap_or_else(PoisonError::into_inner);
        let mut state = self.lock();
        while let Some(wait) = state.wait(Instant::now()) {
            state = self.idle.wait_timeout(state, wait).unwrap_or_else(PoisonError::into_inner).0;
        }
        drop(state);
        read()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Fsync<'_> {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        state.end_fsync(self.1, Instant::now());
        let wakes = state.fsyncs == 0 && state.waiting_since.is_some();
        drop(state);
        if wakes {
            self.0.idle.notify_one();
        }
    }
}

impl State {
    fn end_fsync(&mut self, begun: Instant, now: Instant) {
        self.fsyncs -= 1;
        let took = now - begun;
        self.last = Some((now, self.last.map_or(took, |(_, fastest)| took.min(fastest + took / 64))));
    }

    fn piece_bytes(&self, now: Instant) -> Option<u32> {
        let bytes = self.last.map_or(0, |(_, fastest)| fastest.as_micros() * PIECE_BYTES_PER_US);
        let is_busy = self.fsyncs > 0 || self.last.is_some_and(|(end, _)| now < end + MEMORY);
        is_busy.then(|| u32::try_from(bytes).unwrap_or(u32::MAX).clamp(PIECE_BYTES_MIN, PIECE_BYTES_MAX))
    }

    /// The longest time that the next piece still waits. `None`: it begins.
    fn wait(&mut self, now: Instant) -> Option<Duration> {
        if self.open_until.is_some_and(|until| now < until) {
            return None;
        }
        let waited = now - *self.waiting_since.get_or_insert(now);
        if self.fsyncs > 0 && waited < PATIENCE {
            return Some(PATIENCE - waited);
        }
        (self.waiting_since, self.open_until) = (None, Some(now + waited.min(PATIENCE) / 2));
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEP: Duration = Duration::from_micros(100);

    /// The steps in which a piece begins, if each piece takes one step of a simulated clock.
    fn pieces(has_fsync: impl Fn(u32) -> bool) -> Vec<u32> {
        let (mut state, start) = (State::default(), Instant::now());
        let begins = |step: &u32| {
            state.fsyncs = has_fsync(*step).into();
            state.wait(start + STEP * *step).is_none()
        };
        (0..3000).filter(begins).collect()
    }

    #[test]
    fn pieces_begin_only_between_fsyncs_if_these_leave_time() {
        assert_eq!(pieces(|step| step % 10 < 6), (0..3000).filter(|step| step % 10 >= 6).collect::<Vec<_>>());
    }

    #[test]
    fn reads_get_a_third_of_the_time_beside_endless_fsyncs() {
        assert_eq!(pieces(|_| true).len(), 1000);
    }

    #[test]
    fn pieces_grow_with_the_fastest_fsync_and_end_after_the_last_one() {
        let (mut state, start) = (State::default(), Instant::now());
        assert_eq!(state.piece_bytes(start), None);
        for (steps, bytes) in [(1000, PIECE_BYTES_MAX), (40, 512_000), (1, PIECE_BYTES_MIN), (100, PIECE_BYTES_MIN)] {
            state.fsyncs = 1;
            state.end_fsync(start, start + STEP * steps);
            assert_eq!(state.piece_bytes(start + STEP * steps), Some(bytes));
        }
        assert_eq!(state.piece_bytes(start + 2 * MEMORY), None);
    }
}
