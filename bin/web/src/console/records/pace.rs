//! [`Pace`]: makes a search in the console sleep between short pieces of work while producers write to the same broker.
//!
//! A record search in the console sleeps at intervals if the broker has recently fsynced a file, so that it does not slow
//! producers down. A low thread priority is not enough: on a virtual machine with two cores, any thread that never slept
//! delayed fsyncs. In that measurement, the p99 latency of acks=all rose from 1.3 to 6.5 ms; with short sleeps, it did not
//! rise.

use super::limits::{BUSY_AFTER_FSYNC, REST_FACTOR, REST_MAX, WORK_MIN};
use crate::http::Fsyncs;
use std::time::{Duration, Instant};

/// The pace of one search.
pub struct Pace {
    fsyncs: Fsyncs,
    counted: u64,
    busy_until: Instant,
    working_since: Instant,
}

impl Pace {
    /// The pace of a search that begins now.
    pub fn new(fsyncs: Fsyncs) -> Pace {
        let now = Instant::now();
        Pace { counted: fsyncs(), fsyncs, busy_until: now, working_since: now }
    }

    /// Sleeps if a rest is due.
    pub fn rest(&mut self) {
        if let Some(rest) = self.due(Instant::now()) {
            std::thread::sleep(rest);
            self.working_since = Instant::now();
        }
    }

    fn due(&mut self, now: Instant) -> Option<Duration> {
        let worked = now.saturating_duration_since(self.working_since);
        if worked < WORK_MIN {
            return None;
        }
        self.working_since = now;
        let counted = (self.fsyncs)();
        if counted != self.counted {
            (self.counted, self.busy_until) = (counted, now + BUSY_AFTER_FSYNC);
        }
        (now < self.busy_until).then(|| (worked * REST_FACTOR).min(REST_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    #[test]
    fn a_search_rests_only_shortly_after_an_fsync() {
        let count = Arc::new(AtomicU64::new(7));
        let shared = count.clone();
        let mut pace = Pace::new(Arc::new(move || shared.load(Ordering::Relaxed)));
        let mut now = pace.working_since;
        let mut after = |work| {
            now += work;
            pace.due(now)
        };
        assert_eq!(after(WORK_MIN), None);
        count.store(8, Ordering::Relaxed);
        assert_eq!([after(WORK_MIN / 2), after(WORK_MIN / 2)], [None, Some(WORK_MIN * REST_FACTOR)]);
        assert_eq!([after(BUSY_AFTER_FSYNC / 2), after(BUSY_AFTER_FSYNC / 2)], [Some(REST_MAX), None]);
    }
}
