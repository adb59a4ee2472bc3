//! [`Pool`]: runs blocking jobs on other threads, so that they do not block the HTTP server's thread. It limits how many jobs run
//! at once.
//!
//! The async runtime starts the pool's threads on demand, and ends idle ones. A job counts against the pool's limit until it
//! returns, even if its client has disconnected.

use super::Refusal;
use super::limits::QUEUE_MAX;
use std::sync::Arc;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// A number of places.
pub struct Pool(Arc<Semaphore>);

impl Pool {
    /// A pool that runs at most so many jobs at once.
    pub fn new(places: usize) -> Pool {
        Pool(Arc::new(Semaphore::new(places)))
    }

    /// Runs the work as soon as a place is free. Refuses after [`QUEUE_MAX`].
    pub async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, Refusal> {
        let busy = || Refusal::busy("The console has too many requests. Try again.");
        let Ok(Ok(place)) = timeout(QUEUE_MAX, self.0.clone().acquire_owned()).await else { return Err(busy()) };
        let done = spawn_blocking(move || {
            let _place = place;
            work()
        });
        done.await.map_err(|_| busy())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[tokio::test]
    async fn work_keeps_its_place_after_its_client_has_left() {
        let (pool, (release, released)) = (Pool::new(1), std::sync::mpsc::channel::<()>());
        assert!(timeout(Duration::from_millis(10), pool.run(move || released.recv())).await.is_err());
        assert_eq!(pool.run(|| ()).await.map_err(|refusal| refusal.status), Err(503));
        drop(release);
        assert_eq!(pool.run(|| 1).await, Ok(1));
    }
}
