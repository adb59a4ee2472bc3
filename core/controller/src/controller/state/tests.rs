//! Tests that metadata records (*commands*) change the cluster's metadata, and that illegal ones change nothing.

use super::super::command::tests::any_command;
use super::super::command::{NewPartition, ProposalId};
use super::*;
use crate::limits::LEADER_EPOCHS_AHEAD;
use proptest::prelude::*;

fn registration(id: i32, incarnation: u64) -> Registration {
    Registration { incarnation, ..crate::controller::testing::registration(id) }
}

fn topic(name: &str, id: u128, logs: &[u64]) -> Command {
    let partitions = logs.iter().map(|g| NewPartition { log_id: LogId(*g), replicas: vec![BrokerId(1)] }).collect();
    Command::CreateTopic { name: name.into(), id: TopicId(id), configs: vec![], partitions, origin: RequestId::default() }
}

fn more_partitions(id: u128, logs: &[u64]) -> Command {
    let partitions = logs.iter().map(|g| NewPartition { log_id: LogId(*g), replicas: vec![BrokerId(1)] }).collect();
    Command::AddPartitions { id: TopicId(id), partitions, origin: RequestId { incarnation: 1, number: 5 } }
}

fn order(id: u128, partition: i32, replicas: &[i32]) -> Command {
    let replicas = replicas.iter().map(|id| BrokerId(*id)).collect();
    Command::OrderReplicas { id: TopicId(id), orders: vec![(partition, replicas)] }
}

fn state_with_broker() -> ClusterState {
    let mut state = ClusterState::default();
    assert_eq!(state.apply(&Command::RegisterBroker(registration(1, 7))), Change::Broker(BrokerId(1)));
    state
}

#[test]
fn illegal_commands_are_ignored() {
    let mut state = state_with_broker();
    assert_eq!(state.apply(&topic("a.b", 1, &[1, 2])), Change::TopicCreated(TopicId(1)));
    let before = state.clone();
    for illegal in [
        topic("a.b", 2, &[3]),
        topic("a_b", 2, &[3]),
        topic("c", 1, &[3]),
        topic("c", 0, &[3]),
        topic("c", 2, &[2]),
        topic("c", 2, &[4]),
        topic("c", 2, &[]),
        topic("bad name", 2, &[3]),
        Command::DeleteTopic { id: TopicId(9), origin: RequestId::default() },
        Command::FenceBroker { id: BrokerId(1), incarnation: 6 },
        Command::FenceBroker { id: BrokerId(2), incarnation: 7 },
        Command::ProducerIdBlock { broker: BrokerId(1), first: 5, length: 10 },
        Command::ProducerIdBlock { broker: BrokerId(1), first: 0, length: 0 },
        Command::ProducerIdBlock { broker: BrokerId(2), first: 0, length: 10 },
        Command::RegisterBroker(registration(-1, 7)),
        Command::SetTopicConfigs { id: TopicId(9), configs: vec![] },
        more_partitions(9, &[3]),
        more_partitions(1, &[4]),
        more_partitions(1, &[]),
    ] {
        assert_eq!(state.apply(&illegal), Change::Ignored, "{illegal:?}");
        assert_eq!(state, before, "{illegal:?}");
    }
}

#[test]
fn the_first_birth_number_of_a_cluster_counts() {
    let mut state = ClusterState::default();
    assert_eq!(state.apply(&Command::BeginCluster(ClusterBirth(0))), Change::Ignored);
    assert_eq!(state.apply(&Command::BeginCluster(ClusterBirth(7))), Change::Begun(ClusterBirth(7)));
    assert_eq!(state.apply(&Command::BeginCluster(ClusterBirth(8))), Change::Ignored);
    assert_eq!(state.birth(), ClusterBirth(7));
}

#[test]
fn added_partitions_follow_those_that_are_there() {
    let mut state = state_with_broker();
    state.apply(&topic("a", 1, &[1, 2]));
    assert_eq!(state.apply(&more_partitions(1, &[3, 4])), Change::PartitionsAdded { topic: TopicId(1), first: 2 });
    assert_eq!(state.partition_of(LogId(4)), Some((TopicId(1), 3)));
    assert_eq!(state.next_log(), LogId(5));
    state.check_invariants();
}

#[test]
fn a_resource_without_settings_is_forgotten() {
    let mut state = state_with_broker();
    let resource = ConfigResource::Group("g".into());
    let set = |configs| Command::SetConfigs { resource: ConfigResource::Group("g".into()), configs };
    assert_eq!(state.apply(&set(vec![("k".into(), "v".into())])), Change::Configs(resource.clone()));
    assert_eq!(state.configs(&resource).len(), 1);
    state.apply(&set(vec![]));
    assert_eq!(state.config_resources().count(), 0);
    state.check_invariants();
}

#[test]
fn a_recreated_topic_never_meets_its_namesake() {
    let mut state = state_with_broker();
    state.apply(&topic("a", 1, &[1, 2]));
    state.apply(&Command::DeleteTopic { id: TopicId(1), origin: RequestId { incarnation: 1, number: 2 } });
    assert_eq!(state.apply(&topic("a", 2, &[1])), Change::Ignored, "log ids are never given twice");
    assert_eq!(state.apply(&topic("a", 2, &[3])), Change::TopicCreated(TopicId(2)));
    assert_eq!(state.partition_of(LogId(1)), None);
    assert!(state.deleted_by(RequestId { incarnation: 1, number: 2 }, |t| t.name == "a").is_some());
    state.check_invariants();
}

#[test]
fn a_fenced_broker_comes_back_by_registering() {
    let mut state = state_with_broker();
    assert_eq!(state.apply(&Command::FenceBroker { id: BrokerId(1), incarnation: 7 }), Change::Broker(BrokerId(1)));
    assert_eq!(state.live_brokers().count(), 0);
    assert_eq!(state.apply(&Command::RegisterBroker(registration(1, 8))), Change::Broker(BrokerId(1)));
    assert_eq!(state.apply(&Command::FenceBroker { id: BrokerId(1), incarnation: 7 }), Change::Ignored);
    assert_eq!(state.live_brokers().count(), 1);
}

#[test]
fn replicas_change_their_order_and_nothing_else() {
    let mut state = state_with_broker();
    for id in 2..=3 {
        state.apply(&Command::RegisterBroker(registration(id, 7)));
    }
    let partitions = (1..=2).map(|log_id| NewPartition { log_id: LogId(log_id), replicas: [1, 2, 3].map(BrokerId).to_vec() });
    let (name, id, origin) = ("a".into(), TopicId(1), RequestId::default());
    state.apply(&Command::CreateTopic { name, id, configs: vec![], partitions: partitions.collect(), origin });
    let before = state.clone();
    let none = Command::OrderReplicas { id, orders: vec![] };
    let (good, bad) = (order(1, 0, &[2, 1, 3]), order(1, 1, &[2, 1]));
    let both = match (good.clone(), bad.clone()) {
        (Command::OrderReplicas { orders: mut all, .. }, Command::OrderReplicas { orders, .. }) => {
            all.extend(orders);
            Command::OrderReplicas { id, orders: all }
        }
        _ => unreachable!("both order replicas"),
    };
    let others = [order(1, 0, &[2, 1, 4]), order(1, 0, &[2, 1, 1]), order(1, 0, &[]), order(1, 0, &[1, 2, 3, 3])];
    let absent = [order(2, 0, &[2, 1, 3]), order(1, 2, &[2, 1, 3]), order(1, -1, &[2, 1, 3])];
    for illegal in others.into_iter().chain(absent).chain([bad, both, none]) {
        assert_eq!(state.apply(&illegal), Change::Ignored, "{illegal:?}");
        assert_eq!(state, before, "{illegal:?}");
    }
    assert_eq!(state.apply(&good), Change::Quiet);
    let lists: Vec<_> = state.topic("a").expect("there").partitions.iter().map(|p| p.replicas.clone()).collect();
    assert_eq!(lists, [[2, 1, 3].map(BrokerId), [1, 2, 3].map(BrokerId)]);
    state.check_invariants();
}

#[test]
fn a_new_topic_begins_above_all_epochs_of_its_namesake() {
    let mut state = state_with_broker();
    state.apply(&Command::RegisterBroker(Registration { epoch_max: LeaderEpoch(70), ..registration(1, 8) }));
    let earlier_epoch_max = |state: &mut ClusterState, name: &str, id: u64| {
        assert_eq!(state.apply(&topic(name, id.into(), &[id])), Change::TopicCreated(TopicId(id.into())));
        state.topic(name).expect("it was just created").earlier_epoch_max.0
    };
    assert_eq!(earlier_epoch_max(&mut state, "a", 1), -1, "the first leader has epoch 0, as in Kafka");
    let delete = |id| Command::DeleteTopic { id: TopicId(id), origin: RequestId::default() };
    state.apply(&delete(1));
    assert_eq!(earlier_epoch_max(&mut state, "a", 2), 70, "what the broker told");
    state.apply(&delete(2));
    assert_eq!(earlier_epoch_max(&mut state, "a", 3), 70 + LEADER_EPOCHS_AHEAD, "the broker has not told how far it got since");
    assert_eq!(earlier_epoch_max(&mut state, "b", 4), -1);
    state.check_invariants();
}

#[test]
fn epochs_go_on_after_each_lost_data_folder() {
    let mut state = state_with_broker();
    let mut lost_epoch_max = |directory, epoch: i32| {
        let registration = Registration { directory, epoch_max: LeaderEpoch(epoch), ..registration(1, 8) };
        state.apply(&Command::RegisterBroker(registration));
        state.broker(BrokerId(1)).expect("it is registered").lost_epoch_max.0
    };
    lost_epoch_max(1, 63);
    lost_epoch_max(1, 500);
    assert_eq!(lost_epoch_max(2, 63), 500);
    assert_eq!(lost_epoch_max(2, 63), 500, "a restart with the same folder");
    assert_eq!(lost_epoch_max(3, 63), 500 + LEADER_EPOCHS_AHEAD, "the second folder was lost before its epochs were told");
    assert_eq!(lost_epoch_max(3, 700), 500 + LEADER_EPOCHS_AHEAD);
    assert_eq!(lost_epoch_max(4, 63), 700);
}

#[test]
fn memory_of_deleted_topics_is_bounded() {
    let mut state = state_with_broker();
    let last = u64::try_from(DELETED_TOPICS_REMEMBERED).expect("few") + 1;
    for n in 1..=last {
        assert_eq!(state.apply(&topic("a", u128::from(n), &[n])), Change::TopicCreated(TopicId(u128::from(n))));
        state.apply(&Command::DeleteTopic { id: TopicId(u128::from(n)), origin: RequestId { incarnation: 1, number: n } });
    }
    state.check_invariants();
    assert!(state.deleted_by(RequestId { incarnation: 1, number: 1 }, |_| true).is_none());
    for number in [2, last] {
        assert!(state.deleted_by(RequestId { incarnation: 1, number }, |_| true).is_some(), "{number}");
    }
}

proptest! {
    #[test]
    fn two_states_that_apply_the_same_commands_are_equal(commands in prop::collection::vec(any_command(), 0..60)) {
        let (mut left, mut right) = (ClusterState::default(), ClusterState::default());
        for (number, command) in (0..).zip(&commands) {
            let one = left.apply(command);
            // The other one gets it through its bytes.
            let bytes = command.encode(ProposalId { number, ..ProposalId::default() });
            let (_, decoded) = Command::decode(&bytes).expect("what was encoded");
            prop_assert_eq!(one, right.apply(&decoded));
            left.check_invariants();
        }
        prop_assert_eq!(left, right);
    }
}
