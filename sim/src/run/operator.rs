//! The operator of a run changes the cluster while the faults go on: moves and throttles replicas, adds and removes controllers,
//! drains and replaces brokers, and upgrades them.
//!
//! One simulated operator performs all administrative operations that a test lists for its `admin` clients. For each operation,
//! the operator looks at the state of one broker, sends that broker a request, and does not wait for the answer. It repeats the
//! operations `drain` and `replace-broker` until they are complete, for five seconds at most.

use super::Run;
use crate::agenda::{Agenda, LOOK_US};
use crate::check::promises::Note;
use crate::cluster::{Cluster, broker_id};
use crate::dice::Draw;
use crate::wire::frame;
use bytes::Bytes;
use ottla_core::controller::{ClusterState, LEVEL_FEATURE, LEVEL_MAX};
use ottla_core::ids::{BrokerId, LogId};
use ottla_core::protocol::messages::{
    add_raft_voter, alter_partition_reassignments as moves, incremental_alter_configs as configs, remove_raft_voter,
    unregister_broker, update_features,
};
use ottla_plan::{Coordinator, OperationKind, Side};

/// The operator repeats an operation for so many microseconds at most.
const REPEAT_US_MAX: u64 = 5_000_000;

/// The operations of the operator.
#[derive(Debug)]
pub(super) struct Operator {
    agenda: Agenda,
    /// An operation that it repeats, and the time when it gives up.
    repeated: Option<(OperationKind, u64)>,
}

/// One request of the operator.
struct Turn<'a> {
    state: &'a ClusterState,
    dice: &'a mut Draw,
    /// If a disk gets lost, no log may come to depend on one broker.
    replicas_min: usize,
}

impl Operator {
    pub(super) fn new(agenda: Agenda) -> Operator {
        Operator { agenda, repeated: None }
    }
}

impl Run {
    /// Performs the operator's next operation if its time has come, and sets the time of the next look.
    pub(super) fn operate(&mut self) {
        if self.shared.is_final {
            return;
        }
        let now = self.cluster.now;
        let repeated = self.operator.repeated.take().filter(|(_, until)| now < *until);
        let free_at =
            now + repeated.or_else(|| self.begin_operation()).map_or(LOOK_US, |(kind, until)| self.perform(kind, until));
        let next_at = if self.operator.repeated.is_some() { Some(now) } else { self.operator.agenda.next_at() };
        if let Some(at) = next_at {
            self.cluster.wake_at(at.max(free_at), super::OPERATOR_TOKEN);
        }
    }

    /// The state of the cluster as a registered broker knows it.
    fn state_of(cluster: &Cluster, node: usize) -> Option<&ClusterState> {
        cluster.broker(node).filter(|broker| broker.status().is_registered).map(|broker| broker.cluster())
    }

    /// Begins the next operation, once a broker serves and the operation's topic exists.
    fn begin_operation(&mut self) -> Option<(OperationKind, u64)> {
        let (now, agenda) = (self.cluster.now, &mut self.operator.agenda);
        let kind = agenda.due(now)?.clone();
        let is_ready = (0..self.cluster.shape.brokers).any(|node| Run::state_of(&self.cluster, node).is_some())
            && kind.place().is_none_or(|(topic, _)| self.shared.is_created(&topic));
        (is_ready || agenda.is_overdue(now)).then(|| {
            agenda.begin();
            (kind, now + REPEAT_US_MAX)
        })
    }

    /// Sends the requests of an operation. Returns the microseconds until the operator is free.
    fn perform(&mut self, kind: OperationKind, until: u64) -> u64 {
        // A new cluster takes the level of its first controller, so only a cluster that exists can be upgraded.
        if let OperationKind::Upgrade { node } = kind
            && self.cluster.is_outdated(node)
            && (0..self.cluster.shape.brokers).any(|node| Run::state_of(&self.cluster, node).is_some())
        {
            self.cluster.upgrade(node);
        }
        // A broker learns that it is unregistered when it looks for the controller. A deposed controller does that only after
        // check-quorum has made it step down, and only simulated brokers can run without check-quorum.
        if let OperationKind::ReplaceBroker { node } = kind
            && !self.cluster.shape.raft.check_quorum
            && self.cluster.broker(node).is_some_and(|broker| broker.status().controller == Some(broker_id(node)))
        {
            return 1_000;
        }
        let (brokers, dice) = (self.cluster.shape.brokers, &mut self.operator.agenda.dice);
        let (first, pause_us) = (dice.index(brokers), dice.between(50_000, 600_000));
        let mut nodes = (first..first + brokers).map(|node| node % brokers);
        let Some((node, state)) = nodes.find_map(|node| Some((node, Run::state_of(&self.cluster, node)?))) else {
            return pause_us;
        };
        let loses_disk = self.faults.iter().any(|fault| fault.kind.is_loss());
        let mut turn = Turn { state, dice, replicas_min: 1 + usize::from(loses_disk) };
        let requests = match Some(&kind) {
            Some(OperationKind::Move { topic, partition, to }) => vec![turn.reassign(topic, *partition, Some(to))],
            Some(OperationKind::CancelMove { topic, partition }) => vec![turn.reassign(topic, *partition, None)],
            Some(OperationKind::MoveCoordinator { of, partition, to }) => {
                vec![i32::try_from(*partition).ok().and_then(|partition| turn.reassign(topic_of(*of), partition, Some(to)))]
            }
            Some(OperationKind::Throttle { side, bytes_per_s }) => vec![Some(turn.throttle(*side, *bytes_per_s))],
            Some(OperationKind::AddController { node }) => vec![Some(add_controller(broker_id(*node)))],
            Some(OperationKind::RemoveController { node }) => vec![turn.remove_controller(broker_id(*node))],
            Some(OperationKind::Drain { node }) => turn.drain(broker_id(*node)),
            Some(OperationKind::ReplaceBroker { node }) if !self.cluster.is_replaced(*node) => {
                // The controller refuses the last step until the others are complete.
                let mut steps = turn.drain(broker_id(*node));
                steps.push(Some(frame(&unregister_broker::Request { broker_id: broker_id(*node).0 }, 0, 1)));
                steps
            }
            Some(OperationKind::Finalize {}) => vec![Some(finalize())],
            Some(OperationKind::ReplaceBroker { .. } | OperationKind::Upgrade { .. }) => Vec::new(),
            other => unreachable!("an admin performs each of its operations, but not {other:?}"),
        };
        let is_repeated = requests.iter().any(Option::is_some)
            && matches!(kind, OperationKind::Drain { .. } | OperationKind::ReplaceBroker { .. });
        for request in requests.into_iter().flatten() {
            self.cluster.probe(node, &request, Note::Other, 100);
        }
        self.operator.repeated = is_repeated.then_some((kind, until));
        if is_repeated { pause_us } else { 1_000 }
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

fn topic_of(coordinator: Coordinator) -> &'static str {
    match coordinator {
        Coordinator::Groups => "__consumer_offsets",
        Coordinator::Transactions => "__transaction_state",
        Coordinator::Tally => ottla_core::coordinator::tally::TOPIC,
    }
}

fn add_controller(broker: BrokerId) -> Bytes {
    frame(&add_raft_voter::Request { cluster_id: None, voter_id: broker.0, timeout_ms: 500, ..Default::default() }, 0, 1)
}

impl Turn<'_> {
    fn controllers(&self) -> &[BrokerId] {
        self.state.changed_assignment(LogId::CONTROLLER).map_or(&[], |quorum| &quorum.target)
    }

    fn remove_controller(&self, broker: BrokerId) -> Option<Bytes> {
        // This broker's state may be old, so the first two controllers stay if a disk gets lost.
        let may_go = self.replicas_min == 1 || broker.0 >= 2;
        may_go.then(|| frame(&remove_raft_voter::Request { cluster_id: None, voter_id: broker.0, ..Default::default() }, 0, 1))
    }

    /// The next steps with which a broker gives up its replicas and its role as a controller.
    fn drain(&mut self, broker: BrokerId) -> Vec<Option<Bytes>> {
        let brokers: Vec<BrokerId> = self.state.brokers().map(|known| known.registration.id).filter(|id| *id != broker).collect();
        let vote = if !self.controllers().contains(&broker) {
            None
        } else if self.controllers().len() > self.replicas_min {
            self.remove_controller(broker)
        } else {
            brokers.iter().find(|id| !self.controllers().contains(id)).map(|id| add_controller(*id))
        };
        let replicas = self.moves(|_, _, now, dice| {
            let mut target = brokers.clone();
            target.sort_by_cached_key(|id| (!now.contains(id), dice.next()));
            target.truncate(now.len());
            now.contains(&broker).then_some(Some(target))
        });
        vec![replicas, vote]
    }

    /// Gives a partition other replicas. Without any, cancels its move.
    fn reassign(&mut self, topic: &str, partition: i32, to: Option<&[usize]>) -> Option<Bytes> {
        let target: Option<Vec<BrokerId>> = to.map(|nodes| nodes.iter().copied().map(broker_id).collect());
        self.moves(|name, index, _, _| ((name, index) == (topic, partition)).then(|| target.clone()))
    }

    /// One request with all moves that `choose` wants. It gets the topic, number and replicas of each partition.
    fn moves(&mut self, choose: impl Fn(&str, i32, &[BrokerId], &mut Draw) -> Option<Option<Vec<BrokerId>>>) -> Option<Bytes> {
        let mut topics = Vec::new();
        for log_id in (1..self.state.next_log().0).map(LogId) {
            let Some(((topic, partition_index, _), known)) = self.state.place_of(log_id).zip(self.state.assignment(log_id))
            else {
                continue;
            };
            let Some(target) = choose(&topic.name, partition_index, &known.target, self.dice) else { continue };
            if known.factor() < self.replicas_min || target.as_ref().is_some_and(|target| target.len() < self.replicas_min) {
                continue;
            }
            let replicas = target.map(|target| target.iter().map(|id| id.0).collect());
            let partitions = vec![moves::request::Partitions { partition_index, replicas }];
            topics.push(moves::request::Topics { name: (&topic.name).into(), partitions });
        }
        (!topics.is_empty()).then(|| frame(&moves::Request { timeout_ms: 500, topics, ..Default::default() }, 0, 1))
    }

    /// Throttles all learners on one side.
    fn throttle(&self, side: Side, bytes_per_s: u64) -> Bytes {
        let side = match side {
            Side::Leader => "leader",
            Side::Follower => "follower",
        };
        let set = |resource_type, resource: &str, what: &str, value: String| {
            let name = format!("{side}.replication.throttled.{what}").into();
            let configs = vec![configs::request::Configs { name, config_operation: 0, value: Some(value.into()) }];
            configs::request::Resources { resource_type, resource_name: resource.into(), configs }
        };
        let mut resources = vec![set(4, "", "rate", bytes_per_s.to_string())];
        resources.extend(self.state.topics().map(|topic| set(2, &topic.name, "replicas", "*".into())));
        frame(&configs::Request { resources, validate_only: false }, 1, 1)
    }
}
