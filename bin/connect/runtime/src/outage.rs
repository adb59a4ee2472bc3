//! Shows an outage in the status, and chooses the pause before the next attempt.

use crate::limits::PAUSE_MAX;
use crate::{Io, Level, Outage};
use ottla_client_core::printable;
use std::time::Duration;

const PAUSE_MIN: Duration = Duration::from_millis(100);

/// The pauses between the attempts of a task.
#[derive(Default)]
pub(crate) struct Pauses {
    last: Duration,
}

impl Pauses {
    pub(crate) fn next(&mut self, io: &Io, cause: &str) -> Duration {
        io.status(|status| {
            status.counters.retries += 1;
            self.last = if status.outage.is_some() { (self.last * 2).clamp(PAUSE_MIN, PAUSE_MAX) } else { PAUSE_MIN };
        });
        note(io, cause);
        self.last
    }
}

/// An outage keeps its age when its cause changes. Only a new cause is logged.
pub(crate) fn note(io: &Io, cause: &str) {
    let (cause, since_ms, mut is_new) = (printable(cause), io.now_ms(), false);
    io.status(|status| {
        let outage = status.outage.get_or_insert(Outage { cause: String::new(), since_ms });
        is_new = std::mem::replace(&mut outage.cause, cause.clone()) != cause;
    });
    if is_new {
        io.log(Level::Warning, &format!("the task waits and tries again: {cause}"));
    }
}

/// Call it only after progress. A connection alone is none: the next write may fail as the last one did.
pub(crate) fn end(io: &Io) {
    let mut ended = None;
    io.status(|status| ended = status.outage.take());
    if let Some(outage) = ended {
        io.info(&format!("the task goes on after {} ms", io.now_ms().saturating_sub(outage.since_ms)));
    }
}
