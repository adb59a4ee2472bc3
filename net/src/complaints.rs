//! [`Complaints`]: limits the log lines about refused connections, so that unknown programs and retrying brokers don't fill the
//! log.

use core::cell::{Cell, RefCell};
use ottla_core::time::Instant;

/// Log lines per second about refused connections to the brokers' port, and as many about disconnected clients. The next line counts the rest.
pub(crate) const COMPLAINTS_MAX: u64 = 10;
/// Milliseconds before the same line is written again.
const REPEAT_MS: u64 = 60_000;

/// Decides which lines the log gets.
#[derive(Default)]
pub(crate) struct Complaints {
    second: Cell<u64>,
    count: Cell<u64>,
    /// The last line and its time.
    last: RefCell<Option<(String, Instant)>>,
}

impl Complaints {
    /// The number of lines that the second before left out, if the log may get this line; otherwise `None`.
    pub(crate) fn next(&self, now: Instant, line: &str) -> Option<u64> {
        let mut last = self.last.borrow_mut();
        if last.as_ref().is_some_and(|(known, at)| known == line && now < at.plus_ms(REPEAT_MS)) {
            return None;
        }
        *last = Some((line.to_owned(), now));
        let second = now.0 / 1_000_000;
        let left_out =
            if self.second.replace(second) == second { 0 } else { self.count.replace(0).saturating_sub(COMPLAINTS_MAX) };
        self.count.set(self.count.get() + 1);
        (self.count.get() <= COMPLAINTS_MAX).then_some(left_out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_has_ten_complaints_and_the_next_one_tells_of_the_others() {
        let complaints = Complaints::default();
        let written = (0..25).filter(|number| complaints.next(Instant(1_500_000), &number.to_string()).is_some()).count();
        assert_eq!(written as u64, COMPLAINTS_MAX);
        assert_eq!(complaints.next(Instant(2_000_000), "one"), Some(15));
        assert_eq!(complaints.next(Instant(2_000_001), "two"), Some(0));
        let later = Instant(2_000_001).plus_ms(REPEAT_MS);
        assert_eq!(complaints.next(Instant(later.0 - 1), "two"), None, "the log just got this line");
        assert_eq!(complaints.next(later, "two"), Some(0));
    }
}
