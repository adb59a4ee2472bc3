//! Spreads work over tasks, each of which has a thread on a real machine. No queue holds more than one item, so the number of tasks
//! bounds the memory.

use crate::error::Result;
use crate::host::{self, Task};
use crate::limits::THREADS_MAX;
use futures_channel::mpsc::{Receiver, Sender, channel};
use futures_util::StreamExt;
use std::future::poll_fn;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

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

    /// Works on all items, and returns the results in their order. Each task has a state of its own. After an error, no
    /// task begins another item.
    pub(crate) async fn map<T: Sync, S, R: Send>(
        self,
        items: &[T],
        state: impl Fn() -> S + Sync,
        work: impl AsyncFn(&mut S, &T) -> Result<R> + Sync,
    ) -> Result<Vec<R>> {
        let (next, done) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
        let run = async || {
            let mut state = state();
            loop {
                let number = next.fetch_add(1, Ordering::Relaxed);
                let Some(item) = items.get(number) else { return };
                let result = work(&mut state, item).await.inspect_err(|_| next.store(items.len(), Ordering::Relaxed));
                locked(&done).push((number, result));
            }
        };
        host::together((0..self.count().min(items.len())).map(|_| task(run)).collect()).await;
        let mut done = std::mem::take(&mut *locked(&done));
        done.sort_by_key(|(number, _)| *number);
        done.into_iter().map(|(_, result)| result).collect()
    }
}

fn task<'a>(work: impl AsyncFnOnce() + Send + 'a) -> Task<'a> {
    Box::new(move || Box::pin(async move { work().await }))
}

/// Does two things at once.
pub(crate) async fn both<A: Send, B: Send>(one: impl AsyncFnOnce() -> A + Send, other: impl AsyncFnOnce() -> B + Send) -> (A, B) {
    let (mut first, mut second) = (None, None);
    host::together(vec![task(async || first = Some(one().await)), task(async || second = Some(other().await))]).await;
    first.zip(second).expect("both tasks have ended")
}

/// Works on each item while another task makes the next one.
pub(crate) async fn read_ahead<T: Send>(
    next: impl AsyncFnMut() -> Result<Option<T>> + Send,
    work: impl AsyncFnMut(T) -> Result<()> + Send,
) -> Result<()> {
    let (sender, receiver) = channel(0);
    both(async move || collect([receiver], work).await, async move || deal(next, [sender]).await).await.0
}

/// The same, but two further tasks take turns to pass each item through `middle`. `work` gets the items in their order.
pub(crate) async fn pipeline<T: Send>(
    next: impl AsyncFnMut() -> Result<Option<T>> + Send,
    middle: impl AsyncFn(T) -> Result<T> + Sync,
    work: impl AsyncFnMut(T) -> Result<()> + Send,
) -> Result<()> {
    let [(deal_even, even), (deal_odd, odd), (pass_even, done_even), (pass_odd, done_odd)] = [(); 4].map(|()| channel(0));
    let pass = &async |mut items: Receiver<Result<T>>, sender: Sender<Result<T>>| {
        let next = async || match items.next().await {
            Some(item) => middle(item?).await.map(Some),
            None => Ok(None),
        };
        deal(next, [sender]).await;
    };
    let mut outcome = Ok(());
    let tasks = vec![
        task(async || outcome = collect([done_even, done_odd], work).await),
        task(async move || deal(next, [deal_even, deal_odd]).await),
        task(async move || pass(even, pass_even).await),
        task(async move || pass(odd, pass_odd).await),
    ];
    host::together(tasks).await;
    outcome
}

/// Gives the items to the queues in turn, up to the first error.
async fn deal<T, const N: usize>(mut next: impl AsyncFnMut() -> Result<Option<T>>, mut queues: [Sender<Result<T>>; N]) {
    for turn in (0..N).cycle() {
        let Some(item) = next().await.transpose() else { return };
        let (is_last, queue) = (item.is_err(), &mut queues[turn]);
        // A queue is ready again when its item is taken.
        if queue.start_send(item).is_err() || is_last || poll_fn(|context| queue.poll_ready(context)).await.is_err() {
            return;
        }
    }
}

/// Takes the items in the order of [`deal`], up to the first error.
async fn collect<T, const N: usize>(
    mut queues: [Receiver<Result<T>>; N],
    mut work: impl AsyncFnMut(T) -> Result<()>,
) -> Result<()> {
    for turn in (0..N).cycle() {
        let Some(item) = queues[turn].next().await else { break };
        work(item?).await?;
    }
    Ok(())
}

pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
