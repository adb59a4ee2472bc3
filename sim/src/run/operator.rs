//! The operator of a run changes the cluster while the faults go on: moves and throttles replicas, adds and removes controllers,
//! drains and replaces brokers, and upgrades them.
//!
//! It looks at the state of one broker, sends that broker a request, and does not wait for the answer.

use super::Run;
use crate::check::promises::Note;
use crate::cluster::broker_id;
use crate::dice::{Draw, Stream, draw};
use crate::wire::frame;
use bytes::Bytes;
use ottla_core::controller::{ClusterState, LEVEL_FEATURE, LEVEL_MAX};
use ottla_core::ids::{BrokerId, LogId};
use ottla_core::protocol::messages::{
    add_raft_voter, alter_partition_reassignments as moves, incremental_alter_configs as configs, remove_raft_voter,
    unregister_broker, update_features,
};

/// One decision of the operator.
struct Turn<'a> {
    state: &'a ClusterState,
    dice: &'a mut Draw,
    /// If a disk gets lost, no log may come to depend on one broker.
    replicas_min: usize,
}

impl Run {
    /// Sends the operator's next request, and sets the time of the one after it. A quarter of the seeds have no operator.
    pub(super) fn operate(&mut self) {
        let (seed, now, brokers) = (self.cluster.seed, self.cluster.now, self.cluster.shape.brokers);
        let mut habits = draw(seed, Stream::Swarm, &[101]);
        if self.shared.is_final || brokers == 1 || habits.below(4) == 0 {
            return;
        }
        let nodes: Vec<usize> = (0..brokers).collect();
        let mut dice = draw(seed, Stream::Faults, &[101, now]);
        self.cluster.wake_at(now + dice.between(1_000, habits.log_between(300_000, 1_500_000)), super::OPERATOR_TOKEN);
        let (leaving, leaves_from) = (broker_id(*habits.pick(&nodes)), habits.below(self.heal_at));
        let node = *dice.pick(&nodes);
        let Some(state) = self.cluster.broker(node).filter(|broker| broker.status().is_registered).map(|broker| broker.cluster())
        else {
            return;
        };
        if let Some(outdated) = nodes.iter().copied().find(|node| self.cluster.is_outdated(*node)).filter(|_| dice.below(3) != 0)
        {
            return self.cluster.upgrade(outdated);
        }
        let loses_disk = self.faults.iter().any(|fault| fault.kind.is_loss());
        let mut turn = Turn { state, dice: &mut dice, replicas_min: 1 + usize::from(loses_disk) };
        let requests = match turn.dice.below(8) {
            _ if state.level() < LEVEL_MAX => vec![Some(finalize())],
            _ if now >= leaves_from && self.cluster.counters.brokers_replaced == 0 => turn.retire(leaving),
            0 | 1 => {
                let broker = broker_id(*turn.dice.pick(&nodes));
                vec![turn.toggle_controller(broker)]
            }
            2 => vec![Some(turn.throttle())],
            _ => vec![turn.reassign(None)],
        };
        for request in requests.into_iter().flatten() {
            self.cluster.probe(node, &request, Note::Other, 100);
        }
    }

    /// Describes a change of the cluster that is not complete.
    pub(super) fn unfinished_change(&self) -> Option<String> {
        let brokers = self.cluster.shape.brokers;
        (0..brokers).find_map(|node| {
            let broker = self.cluster.broker(node)?;
            let state = broker.cluster();
            if state.brokers().count() < brokers {
                return Some(format!("broker {node} knows only {} brokers", state.brokers().count()));
            }
            (0..state.next_log().0).map(LogId).find_map(|log_id| {
                let known = state.changed_assignment(log_id)?;
                let members = &known.members;
                let is_reached = members.brokers().all(|id| members.is_voter(id) == known.target.contains(&id));
                let is_obeyed =
                    broker.members(log_id).map(|own| own.epoch) == members.get(broker_id(node)).map(|_| members.epoch);
                (!is_reached || members.pending.is_some() || !is_obeyed)
                    .then(|| format!("broker {node} has {known:?} for log {log_id}"))
            })
        })
    }
}

fn finalize() -> Bytes {
    let max_version_level = LEVEL_MAX.cast_signed();
    let update =
        update_features::request::FeatureUpdates { feature: LEVEL_FEATURE.into(), max_version_level, ..Default::default() };
    frame(&update_features::Request { feature_updates: vec![update], ..Default::default() }, 1, 1)
}

impl Turn<'_> {
    fn controllers(&self) -> &[BrokerId] {
        self.state.changed_assignment(LogId::CONTROLLER).map_or(&[], |quorum| &quorum.target)
    }

    /// All steps with which a broker leaves. The controller refuses the last one until the others are complete.
    fn retire(&mut self, broker: BrokerId) -> Vec<Option<Bytes>> {
        let successor = self.state.brokers().map(|known| known.registration.id).find(|id| !self.controllers().contains(id));
        let toggled = if self.controllers().len() > self.replicas_min { Some(broker) } else { successor };
        let vote = toggled.filter(|_| self.controllers().contains(&broker)).and_then(|id| self.toggle_controller(id));
        vec![self.reassign(Some(broker)), vote, Some(frame(&unregister_broker::Request { broker_id: broker.0 }, 0, 1))]
    }

    fn toggle_controller(&self, broker: BrokerId) -> Option<Bytes> {
        let (cluster_id, voter_id) = (None, broker.0);
        if !self.controllers().contains(&broker) {
            return Some(frame(&add_raft_voter::Request { cluster_id, voter_id, timeout_ms: 500, ..Default::default() }, 0, 1));
        }
        // This broker's state may be old, so the first two controllers stay if a disk gets lost.
        let may_go = self.replicas_min == 1 || voter_id >= 2;
        may_go.then(|| frame(&remove_raft_voter::Request { cluster_id, voter_id, ..Default::default() }, 0, 1))
    }

    /// Moves all replicas off a broker. Without one, gives a few partitions other replicas, or cancels their moves.
    fn reassign(&mut self, drained: Option<BrokerId>) -> Option<Bytes> {
        let mut topics = Vec::new();
        for log_id in (1..self.state.next_log().0).map(LogId) {
            let Some(((topic, partition_index, _), known)) = self.state.place_of(log_id).zip(self.state.assignment(log_id))
            else {
                continue;
            };
            let is_chosen = drained.map_or_else(|| self.dice.below(6) == 0, |broker| known.target.contains(&broker));
            if !is_chosen || known.factor() < self.replicas_min {
                continue;
            }
            let mut target: Vec<BrokerId> =
                self.state.brokers().map(|known| known.registration.id).filter(|id| Some(*id) != drained).collect();
            target.sort_by_cached_key(|id| (drained.is_some() && !known.target.contains(id), self.dice.next()));
            target.truncate(if drained.is_some() {
                known.target.len()
            } else {
                self.replicas_min.max(*self.dice.pick(&[1, 2, 2, 3, 3, 5]))
            });
            let is_cancelled = drained.is_none() && known.is_moving() && self.dice.below(2) == 0;
            let replicas = (!is_cancelled && target.len() >= self.replicas_min).then(|| target.iter().map(|id| id.0).collect());
            let partitions = vec![moves::request::Partitions { partition_index, replicas }];
            topics.push(moves::request::Topics { name: (&topic.name).into(), partitions });
        }
        (!topics.is_empty()).then(|| frame(&moves::Request { timeout_ms: 500, topics, ..Default::default() }, 0, 1))
    }

    /// Throttles all learners on one side.
    fn throttle(&mut self) -> Bytes {
        let side = *self.dice.pick(&["leader", "follower"]);
        let set = |resource_type, resource: &str, what: &str, value: String| {
            let name = format!("{side}.replication.throttled.{what}").into();
            let configs = vec![configs::request::Configs { name, config_operation: 0, value: Some(value.into()) }];
            configs::request::Resources { resource_type, resource_name: resource.into(), configs }
        };
        let mut resources = vec![set(4, "", "rate", self.dice.log_between(100_000, 2_000_000).to_string())];
        resources.extend(self.state.topics().map(|topic| set(2, &topic.name, "replicas", "*".into())));
        frame(&configs::Request { resources, validate_only: false }, 1, 1)
    }
}
