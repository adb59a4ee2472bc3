//! [`Series`]: keeps the broker's metrics ([`FIGURES`]) of the last hour in memory, with one sample per second. A separate thread
//! takes the samples.
//!
//! If the broker's main loop does not answer within a second, that second has no sample.
//!
//! Invariant: the broker keeps at most [`SECONDS_MAX`] samples of its metrics, one for each second of the last hour.

use super::figures::{Combine, FIGURES, Reading};
use super::shard_load::ShardLoad;
use crate::datetime::now_ms;
use crate::disk::Flushes;
use ottla_net::{Lookout, ShardTimes};
use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

/// Seconds that a broker keeps.
pub const SECONDS_MAX: i64 = 3600;

/// A second since 1970, and the figures of the second that ends there. An unknown one is NaN.
type Sample = (i64, [f64; FIGURES.len()]);

/// The samples; cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Series(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    samples: Mutex<VecDeque<Sample>>,
    shard_times: Option<ShardTimes>,
    shard_load: Mutex<ShardLoad>,
}

impl Series {
    /// A series that also samples how busy these shards are.
    #[must_use]
    pub fn of_shards(times: ShardTimes) -> Series {
        Series(Arc::new(Shared { shard_times: Some(times), ..Shared::default() }))
    }

    /// Starts the thread, which ends with the broker's loop.
    pub fn sample(&self, lookout: Lookout, runtime: Handle, flushes: Flushes, folders: Vec<PathBuf>) -> std::io::Result<()> {
        let series = self.clone();
        let sample = move || {
            let mut before = None;
            while let Some(node) = runtime.block_on(lookout.glance()) {
                let now = Reading::new(node, &flushes, &folders);
                if let Some(before) = &before {
                    let values = std::array::from_fn(|place| FIGURES[place].between(before, &now).unwrap_or(f64::NAN));
                    series.push((now_ms() / 1000, values));
                }
                before = Some(now);
                if let Some(times) = series.shard_times() {
                    series.shard_load().note(Instant::now(), times.busy_us().collect());
                }
                // All brokers read at the same moments: just after each full second.
                std::thread::sleep(Duration::from_millis(1001 - now_ms().unsigned_abs() % 1000));
            }
        };
        std::thread::Builder::new().name("series".to_owned()).spawn(sample).map(drop)
    }

    /// The figure at this place of the table, in `count` steps of `step` seconds. The first step begins with the second `first`.
    pub fn values(&self, figure: usize, first: i64, step: i64, count: usize) -> Vec<Option<f64>> {
        let mut steps: Vec<Option<(f64, f64)>> = vec![None; count];
        let is_mean = FIGURES[figure].combine == Combine::Sum;
        for (second, values) in self.samples().iter().filter(|(second, values)| *second >= first && !values[figure].is_nan()) {
            let place = usize::try_from(second.saturating_sub(first) / step.max(1)).ok();
            let Some(step) = place.and_then(|place| steps.get_mut(place)) else { continue };
            let (so_far, samples) = step.unwrap_or_default();
            *step = Some(if is_mean { (so_far + values[figure], samples + 1.0) } else { (so_far.max(values[figure]), 1.0) });
        }
        steps.into_iter().map(|step| step.map(|(sum, samples)| sum / samples)).collect()
    }

    pub(crate) fn shard_times(&self) -> Option<&ShardTimes> {
        self.0.shard_times.as_ref()
    }

    /// The part of the last seconds that each shard spent in rounds.
    pub(crate) fn shards_busy_percent(&self) -> Option<Vec<u64>> {
        self.shard_load().percents()
    }

    fn shard_load(&self) -> MutexGuard<'_, ShardLoad> {
        self.0.shard_load.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn push(&self, sample: Sample) {
        let mut samples = self.samples();
        // The wall clock may have gone back.
        while samples.pop_back_if(|(second, _)| *second >= sample.0).is_some() {}
        while samples.pop_front_if(|(second, _)| *second <= sample.0 - SECONDS_MAX).is_some() {}
        samples.push_back(sample);
    }

    fn samples(&self) -> MutexGuard<'_, VecDeque<Sample>> {
        self.0.samples.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_hour_stays_and_a_step_has_the_mean_of_a_rate_and_the_worst_of_a_time() {
        let series = Series::default();
        (0..4_000).for_each(|second| series.push((second, [second as f64; FIGURES.len()])));
        assert_eq!(series.samples().len() as i64, SECONDS_MAX);
        let place = |name: &str| FIGURES.iter().position(|figure| figure.name == name).expect("a figure");
        assert_eq!(series.values(place("bytes_in"), 396, 4, 2), [None, Some(401.5)]);
        assert_eq!(series.values(place("fsync_p99_ms"), 400, 4, 1), [Some(403.0)]);
    }
}
