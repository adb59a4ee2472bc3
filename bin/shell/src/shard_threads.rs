//! [`ShardThreads`]: a thread for each shard of a broker but the first, which runs in the main loop.

use crate::host::TokioHost;
use ottla_core::broker::{Shard, ToShard};
use ottla_net::{Host, Inbox, ShardRunner, ShardTimes};
use std::io;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

/// A round takes no further work when it has so many inputs, so that its outputs and timers don't wait for long.
const ROUND_INPUTS_MAX: usize = 1_024;
const DEFAULT_MAX: usize = 8;

/// The default of `ottla.shards`. The other half of the cores is for the network and the disks.
#[must_use]
pub fn default_shards(cores: usize) -> usize {
    (cores / 2).clamp(1, DEFAULT_MAX)
}

/// The threads `shard-1`, `shard-2` and so on. They end when this value is dropped.
#[derive(Debug)]
#[non_exhaustive]
pub struct ShardThreads(Vec<(Sender<Shard>, Sender<ToShard>)>);

impl ShardThreads {
    /// Starts one for each shard in `times` but the first.
    pub fn start(host: &TokioHost, inbox: &Inbox, times: &ShardTimes) -> io::Result<ShardThreads> {
        let start = |number: usize| {
            let ((give, shard), (send, work)) = (channel(), channel());
            let (host, inbox, times) = (host.clone(), inbox.clone(), times.clone());
            let rounds = move || shard.recv().into_iter().for_each(|shard| run(shard, &work, &host, &inbox, &times));
            std::thread::Builder::new().name(format!("shard-{number}")).spawn(rounds).map(|_| (give, send))
        };
        (1..times.busy_us().count()).map(start).collect::<io::Result<_>>().map(ShardThreads)
    }
}

impl ShardRunner for ShardThreads {
    fn start(&mut self, shard: Shard) {
        assert!(self.0[usize::from(shard.number()) - 1].0.send(shard).is_ok(), "a shard's thread waits for it");
    }

    fn send(&mut self, work: ToShard) {
        assert!(self.0[usize::from(work.shard) - 1].1.send(work).is_ok(), "a shard runs as long as the main loop");
    }
}

fn run(mut shard: Shard, queue: &Receiver<ToShard>, host: &TokioHost, inbox: &Inbox, times: &ShardTimes) {
    let mut next: Option<ToShard> = None;
    loop {
        let (now, mut inputs) = (host.now(), 0);
        while let Some(work) = next {
            inputs += work.inputs();
            shard.step(now, work);
            next = if inputs < ROUND_INPUTS_MAX { queue.try_recv().ok() } else { None };
        }
        let (results, after) = (shard.end_round(now), host.now().monotonic);
        times.note_round(shard.number(), inputs, after.since_us(now.monotonic));
        results.into_iter().for_each(|results| inbox.send_from_shard(results));
        next = match queue.recv_timeout(Duration::from_micros(shard.next_deadline().since_us(after))) {
            Err(RecvTimeoutError::Disconnected) => return,
            received => received.ok(),
        };
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn half_of_the_cores_get_a_shard() {
        assert_eq!([1, 2, 3, 4, 7, 8, 16, 96].map(super::default_shards), [1, 1, 1, 2, 3, 4, 8, 8]);
    }
}
