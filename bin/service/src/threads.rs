//! Lets a server's threads share data and wake each other.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Locks a mutex. A panic in one request or query must not stop the others.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A flag for which a thread can wait. Clones share it.
#[derive(Clone, Default)]
pub struct Flag(Arc<(Mutex<bool>, Condvar)>);

impl Flag {
    pub fn set(&self) {
        *lock(&self.0.0) = true;
        self.0.1.notify_all();
    }

    pub fn clear(&self) {
        *lock(&self.0.0) = false;
    }

    pub fn is_set(&self) -> bool {
        *lock(&self.0.0)
    }

    /// Waits at most so long, and tells whether the flag is set.
    pub fn wait(&self, time: Duration) -> bool {
        *self.0.1.wait_timeout_while(lock(&self.0.0), time, |is_set| !*is_set).unwrap_or_else(PoisonError::into_inner).0
    }
}

/// Asks again and again until a condition holds. Returns false if the time is up before.
pub fn poll_until<E>(time: Duration, mut holds: impl FnMut() -> Result<bool, E>) -> Result<bool, E> {
    const PAUSE: Duration = Duration::from_millis(50);
    let start = Instant::now();
    while !holds()? {
        if start.elapsed() >= time {
            return Ok(false);
        }
        std::thread::sleep(PAUSE);
    }
    Ok(true)
}
