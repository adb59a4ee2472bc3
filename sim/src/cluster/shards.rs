//! Runs the shards of a broker other than the first. Each has its own rounds and pauses, and its messages take time.
//!
//! They stay inside their [`Broker`](ottla_core::Broker), so that the checks see all its logs. A crash ends all of them.

use super::event::Event;
use super::{Cluster, n64};
use crate::dice::{Stream, draw};
use crate::panics::catch;
use crate::report::FailureKind;
use core::ops::RangeInclusive;
use ottla_core::broker::{FromShard, ToShard};

/// While faults last, so many of a million rounds end in a pause, and as many results are late. Both for up to so long.
const TROUBLE_PPM: u64 = 1_500;
const TROUBLE_US_MAX: u64 = 700_000;
/// Results usually take at most so many microseconds to shard 0.
const WAY_US_MAX: u64 = 40;

/// The thread of one shard.
#[derive(Debug, Default)]
pub(super) struct ShardThread {
    queue: Vec<ToShard>,
    rounds: u64,
    /// The times of its scheduled rounds: for work, and for its deadline.
    work_at: Option<u64>,
    timer_at: Option<u64>,
    paused_until: u64,
    /// When its last results arrive.
    arrives_at: u64,
}

/// The numbers of shards with which brokers start.
#[derive(Debug)]
pub(crate) struct ShardCounts {
    pub range: RangeInclusive<u64>,
    /// Whether shards pause by themselves.
    pub has_trouble: bool,
}

impl Cluster {
    /// Half of all starts have the fewest shards, because those take least time.
    pub(super) fn draw_shards(&self, node: usize) -> usize {
        let (low, high) = (*self.shards.range.start(), *self.shards.range.end());
        let mut dice = draw(self.seed, Stream::Broker, &[n64(node), self.nodes[node].life, 2]);
        usize::try_from(if low == high || dice.chance(1, 2) { low } else { dice.between(low + 1, high) }).expect("few")
    }

    pub(super) fn start_shards(&mut self, node: usize, count: usize) {
        self.nodes[node].from_shards.clear();
        self.nodes[node].shards = (1..count).map(|_| ShardThread::default()).collect();
        (1..count).for_each(|shard| self.shard_round_soon(node, shard));
    }

    /// Takes the work that a round of shard 0 has left.
    pub(super) fn feed_shards(&mut self, node: usize) {
        while let Some(work) = self.nodes[node].broker.as_mut().and_then(|broker| broker.take_for_shards().next()) {
            let shard = usize::from(work.shard);
            self.nodes[node].shards[shard - 1].queue.push(work);
            self.shard_round_soon(node, shard);
        }
    }

    fn shard_round_soon(&mut self, node: usize, shard: usize) {
        let life = self.nodes[node].life;
        let thread = &mut self.nodes[node].shards[shard - 1];
        if thread.work_at.is_none() {
            let mut dice = draw(self.seed, Stream::Schedule, &[n64(node), life, thread.rounds, n64(shard), 4]);
            let at = *thread.work_at.insert(self.now + dice.below(self.shape.round_us_max / 2 + WAY_US_MAX));
            self.schedule(at, Event::ShardRound { node, life, shard });
        }
    }

    pub(super) fn shard_round(&mut self, node: usize, shard: usize) {
        let this = &mut self.nodes[node];
        let (life, thread, Some(broker)) = (this.life, &mut this.shards[shard - 1], &mut this.broker) else { return };
        if ![thread.work_at, thread.timer_at].into_iter().flatten().any(|at| at <= self.now) {
            return;
        }
        thread.timer_at.take_if(|at| *at <= self.now);
        thread.work_at = Some(thread.paused_until.max(this.paused_until)).filter(|until| self.now < *until);
        if let Some(at) = thread.work_at {
            return self.schedule(at, Event::ShardRound { node, life, shard });
        }
        thread.rounds += 1;
        self.trace.event(self.now, n64(node), 80 + n64(shard));
        if self.watch.seen(node).is_empty() {
            this.views.clear();
        }
        let (now, sleeps, effort) = (this.clock.now(self.now), broker.sleeps(), broker.effort());
        let ended = catch(|| {
            let own = &mut broker.shards_mut()[shard - 1];
            thread.queue.drain(..).for_each(|work| own.step(now, work));
            let ended = (own.end_round(now), own.next_deadline());
            this.checked.check_shard(broker, shard);
            this.views.look(broker);
            ended
        });
        let (results, deadline) = match ended {
            Ok(ended) => ended,
            Err(what) => {
                return self.fail(
                    FailureKind::Safety,
                    "panic",
                    format!("An assertion of shard {shard} of broker {node} failed: {what}."),
                );
            }
        };
        self.counters.sleeps += broker.sleeps() - sleeps;
        let (effort, at) = (broker.effort() - effort, this.clock.when(deadline, self.now).max(self.now + 1));
        if thread.timer_at.replace(at) != Some(at) {
            self.schedule(at, Event::ShardRound { node, life, shard });
        }
        self.check_views(node, shard);
        results.into_iter().for_each(|results| self.send_from_shard(node, shard, results));
        self.charge(node, effort);
    }

    fn send_from_shard(&mut self, node: usize, shard: usize, results: FromShard) {
        let life = self.nodes[node].life;
        let thread = &mut self.nodes[node].shards[shard - 1];
        let mut dice = draw(self.seed, Stream::Schedule, &[n64(node), life, thread.rounds, n64(shard), 5]);
        let (way_us, has_trouble) = (dice.below(WAY_US_MAX), self.is_buggy && self.shards.has_trouble);
        let [late_us, pause_us] =
            [(); 2].map(|()| if has_trouble && dice.ppm(TROUBLE_PPM) { dice.log_between(500, TROUBLE_US_MAX) } else { 0 });
        thread.paused_until = self.now + pause_us;
        thread.arrives_at = thread.arrives_at.max(self.now + way_us + late_us);
        let at = thread.arrives_at;
        self.schedule(at, Event::FromShard { node, life, results: Box::new(results) });
    }

    pub(super) fn arrive_from_shard(&mut self, node: usize, results: FromShard) {
        self.tell(|recorder| recorder.shard_reported(node));
        self.nodes[node].from_shards.push(results);
        self.round_soon(node);
    }

    /// Lets one shard hang, while the others go on. Not for shard 0.
    pub(crate) fn pause_shard(&mut self, node: usize, shard: usize, us: u64) {
        self.nodes[node].shards[shard - 1].paused_until = self.now + us;
    }

    /// 0 while the broker is down.
    pub(crate) fn shard_count(&self, node: usize) -> usize {
        if self.is_up(node) { self.nodes[node].shards.len() + 1 } else { 0 }
    }

    /// Holds back the results of all its other shards.
    pub(crate) fn delay_shards(&mut self, node: usize, us: u64) {
        self.nodes[node].shards.iter_mut().for_each(|thread| thread.arrives_at = thread.arrives_at.max(self.now + us));
    }

    /// Ends the pauses of a broker's shards.
    pub(super) fn resume_shards(&mut self, node: usize) {
        for shard in 1..=self.nodes[node].shards.len() {
            let thread = &mut self.nodes[node].shards[shard - 1];
            (thread.paused_until, thread.work_at) = (0, None);
            self.shard_round_soon(node, shard);
        }
    }
}
