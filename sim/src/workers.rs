//! Spreads numbered jobs over threads. The result does not depend on the number of threads.

use ottla_core::sorted::SortedMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The results of the jobs `0..count`, in this order.
pub fn all<T: Send>(count: usize, workers: usize, job: &(dyn Fn(usize) -> T + Sync)) -> Vec<T> {
    until(count, workers, job, &|_| false)
}

/// The same, but only up to the first result that `is_last`. Later jobs may have begun; their results are dropped.
///
/// # Panics
/// A job panicked.
pub fn until<T: Send>(
    count: usize,
    workers: usize,
    job: &(dyn Fn(usize) -> T + Sync),
    is_last: &(dyn Fn(&T) -> bool + Sync),
) -> Vec<T> {
    let (next, end) = (AtomicUsize::new(0), AtomicUsize::new(count));
    let done = Mutex::new(SortedMap::new());
    spread(workers.min(count), &|| {
        loop {
            let n = next.fetch_add(1, Ordering::Relaxed);
            if n >= end.load(Ordering::Relaxed) {
                return;
            }
            let result = job(n);
            if is_last(&result) {
                end.fetch_min(n + 1, Ordering::Relaxed);
            }
            done.lock().expect("no job runs under the lock").insert(n, result);
        }
    });
    done.into_inner().expect("no job runs under the lock").into_values().take(end.into_inner()).collect()
}

/// Runs `work` on so many threads, of which this is one.
fn spread(workers: usize, work: &(dyn Fn() + Sync)) {
    std::thread::scope(|scope| {
        for _ in 1..workers {
            scope.spawn(work);
        }
        work();
    });
}

/// The number of processors.
#[must_use]
pub fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}
