//! Checks that no broker shows another one to clients after that one's graceful stop, and that all show it again after its restart.
//!
//! During faults, a stop may rightly end before the controller has fenced the broker. So this phase runs on the healed cluster,
//! after `run/failover.rs` and in the same tests.

use super::{RECOVERY_US, Run};
use crate::cluster::broker_id;
use crate::dice::{Stream, draw};
use crate::report::FailureKind;

impl Run {
    /// Runs the phase, if the plan asks for it.
    pub(super) fn depart(&mut self) {
        if !self.fails_over || !self.await_all_live() {
            return;
        }
        let nodes: Vec<usize> = (0..self.cluster.shape.brokers).collect();
        let leaver = *draw(self.cluster.seed, Stream::Checks, &[0, 8]).pick(&nodes);
        self.cluster.trace.fault(self.cluster.now, Some(leaver), format!("broker {leaver} stops gracefully, and then returns"));
        self.cluster.stop(leaver, 1_000);
        while self.cluster.is_up(leaver) && !self.is_cut_short() {
            self.cluster.step();
        }
        match nodes.into_iter().find(|node| self.shows(*node, leaver) && !self.is_cut_short()) {
            Some(node) => {
                let what =
                    format!("A broker is fenced when its graceful stop ends, but broker {node} still shows broker {leaver}.");
                self.cluster.fail(FailureKind::Liveness, "stop", what);
            }
            None => _ = self.await_all_live(),
        }
    }

    /// Waits until all brokers are registered and show each other. Returns whether the run goes on.
    fn await_all_live(&mut self) -> bool {
        let missing = |run: &Run| {
            let nodes = || 0..run.cluster.shape.brokers;
            let is_ready = |node: usize| run.cluster.broker(node).is_some_and(|broker| broker.status().is_registered);
            nodes().find(|other| !is_ready(*other) || nodes().any(|node| !run.shows(node, *other)))
        };
        self.wait_until(RECOVERY_US, |run| missing(run).is_none());
        if let Some(node) = missing(self).filter(|_| !self.is_cut_short()) {
            let what = format!("All brokers of a healed cluster show each other, but not all show broker {node}.");
            self.cluster.fail(FailureKind::Liveness, "stop", what);
        }
        !self.is_cut_short()
    }

    fn shows(&self, node: usize, other: usize) -> bool {
        self.cluster.broker(node).is_some_and(|broker| broker.cluster().is_live(broker_id(other)))
    }
}
