//! [`ShardLoad`]: how busy each shard of this broker was in the last seconds.

use std::collections::VecDeque;
use std::time::Instant;

/// With one reading per second, these cover five seconds.
const READINGS_MAX: usize = 6;

/// The last readings of each shard's busy microseconds.
#[derive(Debug, Default)]
pub(super) struct ShardLoad(VecDeque<(Instant, Vec<u64>)>);

impl ShardLoad {
    pub(super) fn note(&mut self, at: Instant, busy_us: Vec<u64>) {
        if self.0.len() == READINGS_MAX {
            self.0.pop_front();
        }
        self.0.push_back((at, busy_us));
    }

    /// From 0 to 100 for each shard; `None` before the second reading.
    pub(super) fn percents(&self) -> Option<Vec<u64>> {
        let ((began, first), (ended, last)) = (self.0.front()?, self.0.back()?);
        let us = u64::try_from(ended.duration_since(*began).as_micros()).ok().filter(|us| *us > 0)?;
        // A round counts when it ends, so a long one can exceed the period. Even an idle shard has ten rounds in a second.
        let percent = |(&first, &last): (&u64, &u64)| {
            if 0 < first && first == last { 100 } else { (last.saturating_sub(first) * 100 / us).min(100) }
        };
        Some(first.iter().zip(last).map(percent).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn only_the_last_five_seconds_count() {
        let (mut load, start) = (ShardLoad::default(), Instant::now());
        load.note(start, vec![0; 3]);
        assert_eq!(load.percents(), None);
        for second in 1..=6 {
            load.note(start + Duration::from_secs(second), vec![900_000 + second, second * 250_000, second * 1_100_000]);
        }
        assert_eq!(load.percents(), Some(vec![0, 25, 100]));
        (7..=12).for_each(|second| load.note(start + Duration::from_secs(second), vec![7_000_000]));
        assert_eq!(load.percents(), Some(vec![100]), "it hangs in a round");
    }
}
