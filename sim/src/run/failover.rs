//! Checks that the followers of a sleeping partition notice the death of their leader. This phase runs after all other checks, in
//! tests with the setting `end.failover`.
//!
//! The other phases can't find a follower that sleeps on, because every broker returns soon and wakes it. Here the clients are
//! silent, and the simulator waits until the partitions sleep. It then kills the broker of a leader, which breaks its connections,
//! or pauses it or one shard, which only stops its pulses. Each sleeping partition that this broker led must elect another leader. The broker
//! then returns, and all replicas must become equal again.

use super::{RECOVERY_US, Run};
use crate::cluster::broker_id;
use crate::dice::{Stream, draw};
use crate::disk::CrashKind;
use crate::report::FailureKind;
use ottla_core::ids::LogId;
use ottla_core::sorted::SortedSet;

/// Microseconds between two looks at the brokers.
const LOOK_US: u64 = 50_000;
/// A failover takes at most so many election timeouts. One is usual, and the others allow for split votes.
const TIMEOUTS_MAX: u64 = 10;
/// A failover may also take so many microseconds for its messages and fsyncs.
const SLACK_US: u64 = 1_000_000;

impl Run {
    /// Runs the phase, if the plan asks for it.
    pub(super) fn fail_over(&mut self) {
        if !self.fails_over {
            return;
        }
        let raft = self.cluster.shape.raft;
        let tick_us = 1_000 * raft.tick_ms;
        let timeout_us = tick_us * u64::try_from(raft.election_ticks).expect("few");
        // Coordinators write without clients, so some partitions may stay awake.
        let patience_us = tick_us.saturating_mul(raft.idle_ticks).min(RECOVERY_US) + timeout_us;
        self.wait_until(patience_us, |run| run.partitions_with_spare_voter().all(|log_id| run.sleeping_leader(log_id).is_some()));
        let sleeping: Vec<(LogId, usize)> =
            self.partitions_with_spare_voter().filter_map(|log_id| Some((log_id, self.sleeping_leader(log_id)?))).collect();
        if sleeping.is_empty() || self.is_cut_short() {
            return;
        }
        let mut dice = draw(self.cluster.seed, Stream::Checks, &[0, 7]);
        let (chosen, victim) = *dice.pick(&sleeping);
        let mut logs: SortedSet<LogId> =
            sleeping.iter().filter(|(_, leader)| *leader == victim).map(|(log_id, _)| *log_id).collect();
        let failover_us = TIMEOUTS_MAX * timeout_us + SLACK_US;
        let is_killed = dice.chance(1, 2);
        let shard_of = |log_id: LogId| self.cluster.broker(victim).map_or(0, |broker| usize::from(broker.shard_of(log_id)));
        let shard = if is_killed || dice.chance(1, 4) { 0 } else { shard_of(chosen) };
        logs.retain(|log_id| shard == 0 || shard_of(*log_id) == shard);
        let fate = if is_killed {
            "is killed"
        } else if shard > 0 {
            "has a shard that hangs"
        } else {
            "hangs"
        };
        self.cluster.trace.fault(self.cluster.now, Some(victim), format!("broker {victim} {fate} while its partitions sleep"));
        if is_killed {
            self.cluster.crash(victim, CrashKind::Kill, None);
        } else if shard > 0 {
            self.cluster.pause_shard(victim, shard, failover_us + RECOVERY_US);
        } else {
            self.cluster.pause(victim, failover_us + RECOVERY_US);
        }

        let orphan = |run: &Run| logs.iter().copied().find(|log_id| run.lacks_leader(*log_id, victim));
        self.wait_until(failover_us, |run| orphan(run).is_none());
        if self.is_cut_short() {
            return;
        }
        if let Some(log_id) = orphan(self) {
            let what = format!(
                "A sleeping partition replaces a dead leader within {failover_us} us, but log {log_id} has no other leader than \
                 broker {victim}."
            );
            return self.cluster.fail(FailureKind::Liveness, "sleeping followers", what);
        }
        self.cluster.counters.sleepers_failed_over += u64::try_from(logs.len()).expect("few");

        self.cluster.trace.fault(self.cluster.now, Some(victim), format!("broker {victim} returns"));
        self.cluster.heal();
        self.wait_until(RECOVERY_US, Run::is_whole);
        if let Some(difference) = self.difference().filter(|_| !self.is_cut_short()) {
            let seconds = RECOVERY_US / 1_000_000;
            let what = format!("All replicas are byte-equal {seconds} s after a leader has returned, but {difference}.");
            self.cluster.fail(FailureKind::Liveness, "replica equality", what);
        }
    }

    /// Runs the brokers without their clients until `is_done`, but at most for `us` microseconds.
    pub(super) fn wait_until(&mut self, us: u64, is_done: impl Fn(&Run) -> bool) {
        let end = self.cluster.now + us;
        while self.cluster.now < end && !self.is_cut_short() && !is_done(self) {
            let look_at = end.min(self.cluster.now + LOOK_US);
            // The wake-up moves the clock even if no broker has an event.
            self.cluster.wake_at(look_at, super::QUIET_TOKEN);
            while self.cluster.now < look_at && !self.is_cut_short() {
                self.cluster.step();
            }
        }
    }

    /// Whether the run ends before this phase is complete.
    pub(super) fn is_cut_short(&self) -> bool {
        self.cluster.is_over() || self.cluster.next_at().is_some_and(|at| at >= self.until_us)
    }

    /// The partitions that keep a majority without one of their voters.
    pub(super) fn partitions_with_spare_voter(&self) -> impl Iterator<Item = LogId> {
        (0..self.cluster.shape.brokers).flat_map(move |node| {
            let replicas = self.cluster.broker(node).into_iter().flat_map(|broker| broker.revised_replicas());
            let led = replicas.map(|(_, raft)| raft).filter(|raft| raft.is_leader() && raft.id() != LogId::CONTROLLER);
            led.filter(|raft| raft.members().voters().count() >= 3).map(|raft| raft.id())
        })
    }

    /// The leader of a partition, if all its replicas sleep.
    pub(super) fn sleeping_leader(&self, log_id: LogId) -> Option<usize> {
        let (leader, _) = self.cluster.watch.latest_leader(log_id)?;
        let members = self.cluster.broker(leader)?.members(log_id)?;
        let sleeps = |node: usize| {
            let mut replicas = self.cluster.broker(node).into_iter().flat_map(|broker| broker.revised_replicas());
            replicas.any(|(_, raft)| raft.id() == log_id && raft.is_asleep())
        };
        (0..self.cluster.shape.brokers).filter(|node| members.get(broker_id(*node)).is_some()).all(sleeps).then_some(leader)
    }

    /// Whether no other broker has led the partition since `victim`. A deleted partition needs no leader.
    fn lacks_leader(&self, log_id: LogId, victim: usize) -> bool {
        let mut others =
            (0..self.cluster.shape.brokers).filter(|node| *node != victim).filter_map(|node| self.cluster.broker(node));
        self.cluster.watch.latest_leader(log_id).is_some_and(|(leader, _)| leader == victim)
            && others.any(|broker| broker.cluster().partition_of(log_id).is_some())
    }
}
