//! Checks that brokers which lack CPU time come to rest. This phase runs after the other checks, in tests with the setting `end.starve`.
//!
//! The clients are silent, and work takes time again. One broker restarts, which wakes all partitions. They must all go to sleep, and
//! need few attempts for that.

use super::{RECOVERY_US, Run};
use crate::disk::CrashKind;
use crate::report::FailureKind;
use ottla_core::ids::LogId;

/// The partitions sleep after so many ticks at the latest.
const TICKS_MAX: u64 = 1_000;
/// A replica may go to sleep so often. A recovery point wakes it once, and so may a late leader or connection.
const SLEEPS_MAX: u32 = 4;

impl Run {
    /// Runs the phase, if the plan asks for it.
    pub(super) fn starve(&mut self) {
        // A plan may turn sleep off. After a short sleep, a partition wakes by itself.
        let raft = &self.cluster.shape.raft;
        if !self.starves || raft.idle_ticks >= TICKS_MAX || raft.sleep_ticks < TICKS_MAX || self.is_cut_short() {
            return;
        }
        let (logs, tick_us): (Vec<LogId>, u64) =
            (self.partitions_with_spare_voter().collect(), 1_000 * self.cluster.shape.raft.tick_ms);
        self.cluster.trace.fault(self.cluster.now, Some(0), "all brokers lack CPU time, and broker 0 restarts".to_owned());
        self.cluster.processors.is_starving = true;
        self.cluster.crash(0, CrashKind::Kill, Some(tick_us));
        let before: Vec<Vec<u32>> = logs.iter().map(|log_id| self.sleeps(*log_id).collect()).collect();
        let awake = |run: &Run| logs.iter().find(|log_id| run.sleeping_leader(**log_id).is_none());
        self.wait_until(TICKS_MAX * tick_us, |run| awake(run).is_none());
        if self.is_cut_short() {
            return;
        }
        let attempts = logs.iter().zip(before).flat_map(|(log_id, before)| {
            self.sleeps(*log_id).zip(before).map(move |(now, before)| (now.saturating_sub(before), log_id))
        });
        let restless = attempts.max().filter(|(count, _)| *count > SLEEPS_MAX);
        let restless = restless.map(|(count, log_id)| format!("log {log_id} has gone to sleep {count} times"));
        if let Some(why) = restless.or_else(|| awake(self).map(|log_id| format!("log {log_id} is still awake"))) {
            let what = format!("Idle partitions come to rest on brokers that lack CPU time, but {why}.");
            return self.cluster.fail(FailureKind::Liveness, "rest", what);
        }
        self.cluster.processors.is_starving = false;
        // The strain ends.
        self.wait_until(RECOVERY_US.min(100 * tick_us), |_| false);
    }

    /// How often the replica of a log on each broker has gone to sleep.
    fn sleeps(&self, log_id: LogId) -> impl Iterator<Item = u32> {
        (0..self.cluster.shape.brokers).map(move |node| {
            let mut replicas = self.cluster.broker(node).into_iter().flat_map(|broker| broker.revised_replicas());
            replicas.find(|(_, raft)| raft.id() == log_id).map_or(0, |(_, raft)| raft.sleeps())
        })
    }
}
