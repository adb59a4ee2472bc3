//! [`Retries`]: sleeps between the attempts of a blocking request, as long as [`Backoff`] says.

use crate::carrier::{Clock, at_once};
use crate::listener::Listener;
use crate::{Client, Failure};
use ottla_client_core::Backoff;
use std::time::Duration;

/// A request that is tried several times.
#[derive(Debug)]
pub struct Retries {
    patience: Duration,
    clock: Clock,
    start: Duration,
    backoff: Backoff,
    listener: Listener,
}

impl Retries {
    /// Starts the time in which a request of this client must succeed.
    pub fn new(client: &Client, patience: Duration) -> Retries {
        let clock = client.clock();
        Retries { patience, start: clock.now(), clock, backoff: Backoff::default(), listener: client.listener.clone() }
    }

    /// Waits before the next attempt; false if the time is over.
    pub fn wait(&mut self, failure: &Failure) -> bool {
        at_once(self.wait_async(failure))
    }

    #[doc(hidden)]
    pub async fn wait_async(&mut self, failure: &Failure) -> bool {
        let elapsed = self.clock.now().saturating_sub(self.start);
        let Some((pause, notice)) = self.backoff.pause(failure, elapsed, self.patience) else { return false };
        if let Some(notice) = notice {
            self.listener.tell(&notice);
        }
        self.clock.sleep(pause).await;
        true
    }
}
