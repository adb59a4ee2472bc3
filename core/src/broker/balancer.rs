//! Balances partitions over the brokers (`ottla.balancer`). The active controller plans a few moves at a time, and either starts
//! them or only logs them. It also keeps preferred leaders in their `ottla.leader.rack`.
//!
//! The controller plans moves only when it knows the size of every partition (see `loads.rs`). It plans none while a reassignment
//! runs, a disk is full, or a broker that could take replicas is fenced. `controller/balancer/traffic.rs` chooses the moves.

use super::loads::Loads;
use super::{Balancer, Broker};
use crate::config::{LEADER_RACK, TOPIC_BALANCER};
use crate::controller::balancer::{History, Load, Move, Planner, Usage};
use crate::controller::{ControllerRequest, Reassignment};
use crate::ids::LogId;
use crate::sorted::SortedMap;
use crate::time::{Instant, Now};

/// Milliseconds between two plans.
const PLAN_MS: u64 = 10_000;
/// Partitions that the balancer moves at the same time.
const MOVES_AT_ONCE: usize = 4;
/// Partitions that get a preferred leader in their rack at the same time.
const REORDERS_AT_ONCE: usize = 1_000;
/// A partition keeps new replicas for at least so many times as long as their copy takes.
const REST_PER_COPY: u64 = 20;
/// The controller asks so often for a new preferred leader. Then that is left to `auto.leader.rebalance.enable`.
const ELECTIONS_MAX: u8 = 3;

/// What the balancer keeps between two plans.
#[derive(Debug, Default)]
pub(super) struct Balancing {
    /// `ottla.balancer=auto`.
    is_automatic: bool,
    plan_at: Instant,
    history: History,
    pub loads: Loads,
    /// The last plan, so that the log has a suggestion once.
    planned: Vec<Reassignment>,
    resting_until: SortedMap<LogId, Instant>,
    elections_left: SortedMap<LogId, u8>,
}

fn reassignment(planned: &Move) -> Reassignment {
    Reassignment { name: planned.from.topic.clone(), targets: vec![(planned.from.partition, Some(planned.target.clone()))] }
}

impl Broker {
    /// Switches the balancer on, unless the cluster began with a release in which it was off by default.
    pub fn balance_if_cluster_is_new(&mut self) {
        self.set_in_all(|shard| shard.balancing.is_automatic = true);
    }

    pub(super) fn balancer(&self) -> Balancer {
        if self.balancing.is_automatic && self.cluster().balances_by_default() {
            Balancer::On
        } else {
            self.config.upkeep.balancer
        }
    }

    /// Whether a person keeps the balancer off a partition.
    pub(super) fn is_left_alone(&self, log_id: LogId) -> bool {
        let setting = self.cluster().place_of(log_id).and_then(|(topic, ..)| topic.configs.get(TOPIC_BALANCER));
        setting.map_or(self.cluster().is_pinned(log_id), |value| !value.eq_ignore_ascii_case("true"))
    }

    /// Reports the loads and plans, if it is time.
    pub(super) fn run_balancer(&mut self, now: Now) {
        let controller = self.local.controller.leader().or(self.ties.surroundings.controller);
        let Some(controller) = controller.filter(|_| now.monotonic >= self.balancing.plan_at) else { return };
        self.balancing.plan_at = now.monotonic.plus_ms(PLAN_MS);
        let mode = if self.cluster().brokers().count() > 1 { self.balancer() } else { Balancer::Off };
        if mode != Balancer::Off {
            self.report_loads(controller);
        }
        if controller != self.config.broker || !self.place().is_first() {
            self.balancing.loads = Loads::default();
            return;
        }

        self.balancing.loads.forget_deleted(self.local.controller.state());
        self.balancing.resting_until.retain(|_, until| now.monotonic < *until);
        self.elect_new_leaders();
        let reorders = self.plan_leader_racks();
        if !reorders.is_empty() || mode == Balancer::Off {
            return self.start_moves(now, &reorders);
        }
        let Some(moves) = self.plan_moves() else { return };
        let topics: Vec<Reassignment> = moves.iter().map(reassignment).collect();
        if core::mem::replace(&mut self.balancing.planned, topics.clone()) != topics {
            moves.iter().for_each(|planned| self.notices.balancer(planned, mode == Balancer::On));
        }
        if mode == Balancer::On {
            self.start_moves(now, &moves);
        }
    }

    fn start_moves(&mut self, now: Now, moves: &[Move]) {
        for Move { from, target, .. } in moves {
            let Some(log_id) = self.cluster().log_of(&from.topic, from.partition) else { continue };
            self.balancing.elections_left.insert(log_id, ELECTIONS_MAX);
            if target.iter().any(|broker| !from.replicas.contains(broker)) {
                self.balancing.resting_until.insert(
                    log_id,
                    now.monotonic
                        .plus_ms(REST_PER_COPY * (from.bytes * 1000 / self.config.upkeep.balancer_rate.max(1)).min(1 << 32)),
                );
            }
        }
        if !moves.is_empty() {
            let request = ControllerRequest::planned_moves(moves.iter().map(reassignment).collect(), false, 1_000);
            self.local.controller.submit(now, request, None);
        }
    }

    /// A reassignment alone changes no leader that keeps its replica.
    fn elect_new_leaders(&mut self) {
        let (cluster, mut wanted) = (self.local.controller.state(), Vec::new());
        self.balancing.elections_left.retain(|log_id, left| {
            let Some(known) = cluster.assignment(*log_id) else { return false };
            wanted.push((*log_id, known.target[0]));
            *left -= u8::from(!known.is_moving());
            *left > 0
        });
        self.ask_for_leaders(&wanted, false);
    }

    fn plan_leader_racks(&self) -> Vec<Move> {
        let (cluster, mut moves) = (self.cluster(), Vec::new());
        for (topic, rack) in cluster.topics().filter_map(|topic| Some((topic, topic.configs.get(LEADER_RACK)?))) {
            for ((partition, turn), known) in (0..).zip(0..).zip(&topic.partitions) {
                let places =
                    Vec::from_iter((0..known.replicas.len()).filter(|at| cluster.rack_of(known.replicas[*at]) == Some(rack)));
                let is_moving = cluster.changed_assignment(known.log_id).is_some_and(|it| it.is_moving());
                if places.first().is_some_and(|first| *first > 0) && !is_moving && moves.len() < REORDERS_AT_ONCE {
                    let mut target = known.replicas.clone();
                    target.swap(0, places[turn % places.len()]);
                    let from = Load { topic: topic.name.clone(), partition, replicas: known.replicas.clone(), bytes: 0 };
                    moves.push(Move { from, target, reason: String::new() });
                }
            }
        }
        moves
    }

    fn plan_moves(&mut self) -> Option<Vec<Move>> {
        let cluster = self.local.controller.state();
        let open = || cluster.brokers().filter(|broker| cluster.takes_replicas(broker.registration.id));
        // A full disk may be the smallest one, and must not get more.
        let is_full = cluster.profiles().any(|(_, profile)| profile.is_full);
        if is_full || open().any(|broker| broker.is_fenced) || cluster.changed_assignments().any(|(_, known)| known.is_moving()) {
            return None;
        }
        let (mut loads, mut usages) = (Vec::new(), Vec::new());
        for topic in cluster.topics() {
            for (partition, known) in (0..).zip(&topic.partitions) {
                let (measured, mut usage) = (self.balancing.loads.get(known.log_id)?, Usage::default());
                usage.rates = measured.rates;
                usage.may_reorder = measured.is_ripe() && !self.is_left_alone(known.log_id);
                usage.may_move = usage.may_reorder && !self.balancing.resting_until.contains_key(&known.log_id);
                // Up to nine copies share the rate, and each has to catch up.
                usage.may_move &= usage.rates[0] < self.config.upkeep.balancer_rate / 10;
                usage.has_leader_rack = topic.configs.contains_key(LEADER_RACK);
                usages.push(usage);
                loads.push(Load {
                    topic: topic.name.clone(),
                    partition,
                    replicas: known.replicas.clone(),
                    bytes: measured.bytes,
                });
            }
        }
        let racks = open().map(|broker| (broker.registration.id, broker.registration.rack.clone())).collect();
        let all = cluster.brokers().map(|broker| (broker.registration.id, broker.registration.rack.clone()));
        Some(Planner::new(racks, loads).with_racks(all).balance_traffic(&usages, MOVES_AT_ONCE, &mut self.balancing.history))
    }
}
