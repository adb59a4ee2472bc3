//! Balances partitions over the brokers (`ottla.balancer`). The active controller plans a few moves at a time, and either starts
//! them or only logs them.
//!
//! For the balancer, leaders send the size of each partition to the active controller: its log id and its bytes, both u64
//! little-endian. The controller plans moves only when it knows every size. It plans none while a reassignment runs, a disk is
//! full, or a broker that could take replicas is fenced. `controller/balancer.rs` chooses the moves.

use super::{Balancer, Broker};
use crate::controller::balancer::{Load, Move, Planner};
use crate::controller::{ControllerRequest, Reassignment};
use crate::ids::LogId;
use crate::raft::MessageKind;
use crate::sorted::SortedMap;
use crate::time::{Instant, Now};
use bytes::{Buf, BufMut, Bytes, BytesMut};

/// Milliseconds between two plans.
const PLAN_MS: u64 = 10_000;
/// Partitions that the balancer moves at the same time.
const MOVES_AT_ONCE: usize = 4;

/// What the balancer keeps between two plans.
#[derive(Debug, Default)]
pub(super) struct Balancing {
    plan_at: Instant,
    sizes: SortedMap<LogId, u64>,
    /// The last plan, so that the log has a suggestion once.
    planned: Vec<Reassignment>,
}

impl Broker {
    /// Reports sizes and plans, if it is time.
    pub(super) fn run_balancer(&mut self, now: Now) {
        let mode = self.config.upkeep.balancer;
        let Some(controller) = self
            .local
            .controller
            .leader()
            .or(self.ties.surroundings.controller)
            .filter(|_| mode != Balancer::Off && now.monotonic >= self.balancing.plan_at)
        else {
            return;
        };
        self.balancing.plan_at = now.monotonic.plus_ms(PLAN_MS);
        let mut sizes = BytesMut::new();
        for raft in self.local.replicas.groups().filter(|raft| raft.is_leader()) {
            sizes.put_u64_le(raft.id().0);
            sizes.put_u64_le(raft.log().bytes());
        }
        if controller != self.config.broker || !self.place().is_first() {
            self.balancing.sizes.clear();
            return self.send_message(controller, MessageKind::Sizes, sizes.freeze());
        }
        self.sizes_message(sizes.freeze());
        let Some(moves) = self.plan_moves() else { return };
        let reassignment = |planned: &Move| Reassignment {
            name: planned.from.topic.clone(),
            targets: vec![(planned.from.partition, Some(planned.target.clone()))],
        };
        let topics: Vec<Reassignment> = moves.iter().map(reassignment).collect();
        if core::mem::replace(&mut self.balancing.planned, topics.clone()) != topics {
            moves.iter().for_each(|planned| self.notices.balancer(planned, mode == Balancer::On));
        }
        if mode == Balancer::On && !topics.is_empty() {
            self.local.controller.submit(
                now,
                ControllerRequest::Reassign { topics, allow_factor_change: false, timeout_ms: 1_000 },
                None,
            );
        }
    }

    /// A leader has sent the sizes of its partitions.
    pub(super) fn sizes_message(&mut self, mut body: Bytes) {
        while body.len() >= 16 {
            // The bound keeps sums of sizes from overflowing.
            self.balancing.sizes.insert(LogId(body.get_u64_le()), body.get_u64_le().min(1 << 44));
        }
        self.balancing.sizes.retain(|log_id, _| self.local.controller.state().partition_of(*log_id).is_some());
    }

    fn plan_moves(&self) -> Option<Vec<Move>> {
        let cluster = self.cluster();
        let open = || cluster.brokers().filter(|broker| cluster.takes_replicas(broker.registration.id));
        // A full disk may be the smallest one, and must not get more.
        let is_full = cluster.profiles().any(|(_, profile)| profile.is_full);
        if is_full || open().any(|broker| broker.is_fenced) || cluster.changed_assignments().any(|(_, known)| known.is_moving()) {
            return None;
        }
        let mut loads = Vec::new();
        for topic in cluster.topics() {
            for (partition, known) in (0..).zip(&topic.partitions) {
                let bytes = *self.balancing.sizes.get(&known.log_id)?;
                loads.push(Load { topic: topic.name.clone(), partition, replicas: known.replicas.clone(), bytes });
            }
        }
        let racks = open().map(|broker| (broker.registration.id, broker.registration.rack.clone())).collect();
        let all = cluster.brokers().map(|broker| (broker.registration.id, broker.registration.rack.clone()));
        Some(Planner::new(racks, loads).with_racks(all).balance(MOVES_AT_ONCE))
    }
}
