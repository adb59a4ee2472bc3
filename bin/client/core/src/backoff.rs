//! [`Backoff`]: decides how long the client waits before it retries a request, and when it stops retrying.

use crate::{Exchange, Failure, Notice};
use ottla_base::protocol::ErrorCode;
use std::time::Duration;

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

/// The attempts of one request.
#[derive(Debug, Default)]
pub struct Backoff {
    first_attempt: Option<Duration>,
    next_attempt: Duration,
    last_pause: Duration,
    has_reported: bool,
}

impl Backoff {
    /// The pause after a failure, `elapsed` after the first attempt, and perhaps a notice. `None` if the time is over.
    pub fn pause(&mut self, failure: &Failure, elapsed: Duration, patience: Duration) -> Option<(Duration, Option<Notice>)> {
        let patience = if failure.is_unknown_topic() { patience.min(UNKNOWN_TOPIC_PATIENCE) } else { patience };
        let pause = (self.last_pause * 2).clamp(PAUSE_MIN, PAUSE_MAX);
        if elapsed + pause > patience {
            return None;
        }
        let is_news = elapsed >= SILENT_MAX && !std::mem::replace(&mut self.has_reported, true);
        let notice = is_news.then(|| Notice::Retrying { failure: failure.clone(), patience });
        if failure.is(ErrorCode::ConcurrentTransactions) {
            return Some((PAUSE_OF_TRANSACTION, notice));
        }
        self.last_pause = pause;
        Some((pause, notice))
    }

    /// Whether an attempt may begin. The patience counts from the first call.
    pub(crate) fn is_due(&mut self, exchange: &mut Exchange) -> bool {
        self.first_attempt.get_or_insert(exchange.now());
        exchange.has_reached(self.next_attempt)
    }

    /// Takes the result of an attempt. Returns it if it is final, and is then ready for another request.
    pub(crate) fn settle<T>(&mut self, exchange: &mut Exchange, result: Result<T, Failure>) -> Option<Result<T, Failure>> {
        let elapsed = exchange.now().saturating_sub(*self.first_attempt.get_or_insert(exchange.now()));
        let retriable = result.as_ref().err().filter(|failure| failure.may_pass());
        let Some((pause, notice)) = retriable.and_then(|failure| self.pause(failure, elapsed, exchange.patience())) else {
            *self = Backoff::default();
            return Some(result);
        };
        if let Some(notice) = notice {
            exchange.note_retry(notice);
        }
        self.next_attempt = exchange.now() + pause;
        exchange.has_reached(self.next_attempt);
        None
    }
}
