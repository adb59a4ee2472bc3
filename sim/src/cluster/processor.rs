//! Charges a broker time for its work, so that more work makes it later. As in a container with a CPU limit, it runs at full speed
//! until it has used a slice, and then stands still.

use super::{Cluster, n64};
use crate::dice::{Stream, draw};
use ottla_plan::{Plan, Setting};

/// A broker with fewer replicas pays as much for each as one with so many.
const REPLICAS_MIN: usize = 12;
/// A slice lasts up to so many ticks.
const SLICE_TICKS_MAX: u64 = 4;

/// The processors of all brokers.
#[derive(Debug, Default)]
pub(crate) struct Processors {
    /// The setting `cpu.cost`.
    cost_percent: u64,
    /// The setting `cpu.crowd`.
    pub(super) crowd: Option<usize>,
    /// Whether work takes time although the faults are over.
    pub(crate) is_starving: bool,
}

impl Processors {
    pub(crate) fn of(plan: &Plan) -> Processors {
        let crowd = (plan.get(Setting::CpuCrowd) != u64::MAX).then(|| plan.count(Setting::CpuCrowd));
        Processors { cost_percent: plan.get(Setting::CpuCost), crowd, is_starving: false }
    }

    /// The ticks of the brokers may take so many times as long, also for a while after the faults.
    pub(crate) fn stretch_max(&self) -> u64 {
        if self.crowd.is_some() { 3 } else { 1 }
    }
}

impl Cluster {
    /// A broker has made so many ticks and visits of replicas.
    pub(super) fn charge(&mut self, node: usize, effort: u64) {
        let Processors { cost_percent, is_starving, .. } = self.processors;
        let this = &mut self.nodes[node];
        let Some(broker) = this.broker.as_ref().filter(|_| cost_percent > 0 && (self.is_buggy || is_starving)) else { return };
        let (tick_us, replicas) = (1_000 * self.shape.raft.tick_ms, n64(broker.revised_replicas().count().max(REPLICAS_MIN)));
        this.owed_us += effort * tick_us * cost_percent / 100 / replicas;
        if this.owed_us >= draw(self.seed, Stream::Schedule, &[n64(node), u64::MAX]).between(tick_us, SLICE_TICKS_MAX * tick_us) {
            let us = std::mem::take(&mut this.owed_us);
            this.starved_until = self.now + us;
            self.pause(node, us);
        }
    }
}
