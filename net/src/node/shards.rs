//! [`ShardRunner`]: the main loop's way to the other shards of its broker. [`ShardTimes`] shows how busy each shard is.

use super::{Machine, Node};
use crate::host::Host;
use ottla_core::broker::{Shard, ToShard};
use ottla_core::time::Now;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Runs the rounds of shard 1, 2 and so on, and passes their results to [`crate::Inbox::send_from_shard`] in order.
pub trait ShardRunner {
    /// Takes over a shard, before any work for it. Its first round is due at once.
    fn start(&mut self, shard: Shard);

    /// Queues work for its shard. Does not wait.
    fn send(&mut self, work: ToShard);
}

/// The time that each shard has spent in rounds. A clone shows later changes, on any thread.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ShardTimes(Arc<[Times]>);

/// Each has a cache line of its own.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Times {
    busy_us: AtomicU64,
    /// In its last round with inputs.
    us_per_input: AtomicU64,
}

impl ShardTimes {
    /// For so many shards, with shard 0.
    #[must_use]
    pub fn new(count: usize) -> ShardTimes {
        ShardTimes((0..count).map(|_| Times::default()).collect())
    }

    /// A round with so many inputs has taken so many microseconds.
    pub fn note_round(&self, shard: u8, inputs: usize, us: u64) {
        let times = &self.0[usize::from(shard)];
        times.busy_us.fetch_add(us, Ordering::Relaxed);
        us.checked_div(inputs as u64).into_iter().for_each(|us| times.us_per_input.store(us, Ordering::Relaxed));
    }

    /// The microseconds of each shard since the start.
    pub fn busy_us(&self) -> impl Iterator<Item = u64> {
        self.0.iter().map(|times| times.busy_us.load(Ordering::Relaxed))
    }

    /// About the time of a request after shard 0 has passed it on.
    fn us_per_input_elsewhere(&self) -> u64 {
        let others = self.0.iter().skip(1).map(|times| times.us_per_input.load(Ordering::Relaxed));
        others.clone().sum::<u64>() / others.len().max(1) as u64
    }
}

impl<H: Host, M: Machine> Node<H, M> {
    /// Lets the node hand its broker's other shards to `runner`, and note the rounds of shard 0 in `times`.
    #[must_use]
    pub fn with_shards(self, runner: impl ShardRunner + 'static, times: ShardTimes) -> Self {
        Node { shards: Some((Box::new(runner), times)), ..self }
    }

    /// For quotas: tells the broker the time of one of the inputs that this round has taken.
    pub(super) fn time_inputs(&mut self, began: Now, taken: usize) {
        if self.broker.needs_round_time() {
            let after = self.host.now();
            let elsewhere = self.shards.as_ref().map_or(0, |(_, times)| times.us_per_input_elsewhere());
            self.broker.round_took(after, elsewhere + after.monotonic.since_us(began.monotonic).div_ceil(taken.max(1) as u64));
        }
    }

    pub(super) fn time_round(&self, began: Now) {
        if let Some((_, times)) = &self.shards {
            times.note_round(0, 0, self.host.now().monotonic.since_us(began.monotonic));
        }
    }

    /// Without a runner, the node's [`Machine`] runs the shards.
    pub(super) fn feed_shards(&mut self) {
        if let Some((runner, _)) = &mut self.shards {
            self.broker.take_shards().into_iter().for_each(|shard| runner.start(shard));
            self.broker.take_for_shards().for_each(|work| runner.send(work));
        }
    }
}
