//! [`Retries`]: sleeps between the attempts of a blocking request, as long as [`Backoff`] says.

use crate::listener::Listener;
use crate::{Client, Failure};
use ottla_client_core::Backoff;
use std::time::{Duration, Instant};

/// A request that is tried several times.
#[derive(Debug)]
pub struct Retries {
    patience: Duration,
    start: Instant,
    backoff: Backoff,
    listener: Listener,
}

impl Retries {
    /// Starts the time in which a request of this client must succeed.
    pub fn new(client: &Client, patience: Duration) -> Retries {
        Retries { patience, start: Instant::now(), backoff: Backoff::default(), listener: client.listener.clone() }
    }

    /// Waits before the next attempt; false if the time is over.
    pub fn wait(&mut self, failure: &Failure) -> bool {
        let Some((pause, notice)) = self.backoff.pause(failure, self.start.elapsed(), self.patience) else { return false };
        if let Some(notice) = notice {
            self.listener.tell(&notice);
        }
        std::thread::sleep(pause);
        true
    }
}
