//! Bounds the entries that all logs of a broker keep in memory together.
//!
//! Each log may keep the same number of bytes in memory, its *share*. At each timer tick, the broker adds up what all logs keep.
//! If the sum is above [`TAILS_BYTES_MAX`], it lowers the share. If the sum is far below, it raises the share again. So a few
//! busy logs among many idle ones can keep many entries in memory.

use crate::limits::TAILS_BYTES_MAX;

/// The share of each log.
#[derive(Debug)]
pub(super) struct TailBudget {
    share: usize,
    share_max: usize,
    /// This shard's part of the bound.
    pub(super) total_max: usize,
    /// All tails since the last adjustment, and the largest one.
    total: usize,
    largest: usize,
}

impl TailBudget {
    pub(super) fn new(share_max: usize) -> TailBudget {
        TailBudget { share: share_max, share_max, total_max: TAILS_BYTES_MAX, total: 0, largest: 0 }
    }

    pub(super) fn share(&self) -> usize {
        self.share
    }

    /// A log keeps so many bytes.
    pub(super) fn count(&mut self, bytes: usize) {
        self.total += bytes;
        self.largest = self.largest.max(bytes);
    }

    /// The engine has counted each log once.
    pub(super) fn adjust(&mut self) {
        if self.total > self.total_max {
            self.share = self.share.min(self.largest) / 2;
        } else if self.total < self.total_max / 2 {
            self.share = self.share.saturating_mul(2).max(1).min(self.share_max);
        }
        (self.total, self.largest) = (0, 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_busy_logs_share_the_memory_and_a_few_get_it_back() {
        let mut budget = TailBudget::new(8 << 20);
        let mut total_of = |logs: usize| {
            for _ in 0..10 {
                (0..logs).for_each(|_| budget.count(budget.share()));
                budget.adjust();
            }
            logs * budget.share()
        };
        assert!((TAILS_BYTES_MAX / 2..=TAILS_BYTES_MAX).contains(&total_of(1_000)));
        assert_eq!(total_of(2), 16 << 20);
    }
}
