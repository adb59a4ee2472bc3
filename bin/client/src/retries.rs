//! [`Retries`]: decides how long the client waits before it retries a request, and when it stops retrying.

use super::{Failure, IS_QUIET};
use ottla_core::protocol::ErrorCode;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// First pause before another attempt; doubles up to [`PAUSE_MAX`].
const PAUSE_MIN: Duration = Duration::from_millis(50);
/// Longest pause before another attempt.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// Pause while a producer's last transaction completes, as in Kafka's producer. That takes milliseconds.
const PAUSE_OF_TRANSACTION: Duration = Duration::from_millis(20);
/// After this time, the client reports why it keeps retrying.
const SILENT_MAX: Duration = Duration::from_secs(2);
/// How long the client retries for an unknown topic. A broker learns of a new topic a little later than its creator.
const UNKNOWN_TOPIC_PATIENCE: Duration = Duration::from_secs(2);

/// A request that is tried several times.
#[derive(Debug)]
pub struct Retries {
    patience: Duration,
    start: Instant,
    pause: Duration,
    has_reported: bool,
}

impl Retries {
    /// Starts the time in which the request must succeed.
    pub fn new(patience: Duration) -> Retries {
        Retries { patience, start: Instant::now(), pause: PAUSE_MIN, has_reported: IS_QUIET.load(Ordering::Relaxed) }
    }

    /// Waits before the next attempt; false if the time is over.
    pub fn wait(&mut self, failure: &Failure) -> bool {
        let patience = if failure.is_unknown_topic() { self.patience.min(UNKNOWN_TOPIC_PATIENCE) } else { self.patience };
        if self.start.elapsed() + self.pause > patience {
            return false;
        }
        if !self.has_reported && self.start.elapsed() >= SILENT_MAX {
            eprintln!("{failure}; retrying for up to {} s", patience.as_secs());
            self.has_reported = true;
        }
        if failure.is(ErrorCode::ConcurrentTransactions) {
            std::thread::sleep(PAUSE_OF_TRANSACTION);
            return true;
        }
        std::thread::sleep(self.pause);
        self.pause = (self.pause * 2).min(PAUSE_MAX);
        true
    }
}
