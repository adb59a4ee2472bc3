//! Spreads work over threads. No queue holds more than one item, so the number of threads bounds the memory.

use crate::error::Result;
use crate::limits::THREADS_MAX;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError, mpsc};
use std::thread::{self, ScopedJoinHandle};

/// The option `--parallel`.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct Threads {
    /// Work on this many partitions at once. Each takes about 25 MiB of memory.
    #[arg(long, value_name = "COUNT", default_value_t = 4, value_parser = clap::value_parser!(u8).range(1..=THREADS_MAX))]
    parallel: u8,
}

impl Threads {
    pub(crate) fn count(self) -> usize {
        self.parallel.into()
    }

    /// Works on all items, and returns the results in their order. Each thread has a state of its own. After an error, no
    /// thread begins another item.
    pub(crate) fn map<T: Sync, S, R: Send>(
        self,
        items: &[T],
        state: impl Fn() -> S + Sync,
        work: impl Fn(&mut S, &T) -> Result<R> + Sync,
    ) -> Result<Vec<R>> {
        let next = AtomicUsize::new(0);
        let run = || {
            let (mut state, mut done) = (state(), Vec::new());
            loop {
                let number = next.fetch_add(1, Ordering::Relaxed);
                let Some(item) = items.get(number) else { return done };
                done.push((number, work(&mut state, item).inspect_err(|_| next.store(items.len(), Ordering::Relaxed))));
            }
        };
        let mut done: Vec<_> = thread::scope(|scope| {
            let threads: Vec<_> = (0..self.count().min(items.len())).map(|_| scope.spawn(run)).collect();
            threads.into_iter().flat_map(join).collect()
        });
        done.sort_by_key(|(number, _)| *number);
        done.into_iter().map(|(_, result)| result).collect()
    }
}

/// Works on each item while another thread makes the next one.
pub(crate) fn read_ahead<T: Send>(
    mut items: impl Iterator<Item = Result<T>> + Send,
    mut work: impl FnMut(T) -> Result<()>,
) -> Result<()> {
    thread::scope(|scope| {
        let (sender, receiver) = mpsc::sync_channel(0);
        scope.spawn(move || {
            items.all(|item| {
                let is_good = item.is_ok();
                sender.send(item).is_ok() && is_good
            })
        });
        receiver.into_iter().try_for_each(|item| work(item?))
    })
}

pub(crate) fn join<T>(thread: ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
