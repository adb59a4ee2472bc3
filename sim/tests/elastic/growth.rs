//! Tests that internal topics get further replicas as brokers join, unless somebody chose their replication factor.

use ottla_core::protocol::messages::{alter_partition_reassignments as moves, create_topics, metadata};
use ottla_sim::{Shape, story::World};

const TOPICS: [&str; 3] = ["__consumer_offsets", "__transaction_state", "_schemas"];

/// Broker 0 runs alone. It shares its rack with broker 2.
fn alone(settings: &[(&str, &str)]) -> World {
    let small = [("offsets.topic.num.partitions", "2"), ("transaction.state.log.num.partitions", "2")];
    let settings = small.iter().chain(settings).map(|(name, value)| (name.to_string(), value.to_string())).collect();
    let racks = ["a", "b", "a", "c"].map(String::from).to_vec();
    let mut world = World::with_shape(1, Shape { founders: 1, settings, racks, raft: Default::default(), ..Shape::calm(4, 1) });
    (1..4).for_each(|broker| world.kill(broker));
    world.advance(3_000);
    world
}

/// Starts these brokers, and returns the number of in-sync replicas of each partition. The first call creates the topics.
fn join(world: &mut World, brokers: &[usize]) -> Vec<usize> {
    brokers.iter().for_each(|broker| world.restart(*broker));
    let topics = TOPICS.map(|name| metadata::request::Topics { name: Some(name.into()), ..Default::default() });
    let request = metadata::Request { topics: Some(topics.to_vec()), allow_auto_topic_creation: true, ..Default::default() };
    world.send(0, 0, 12, &request);
    world.advance(6_000);
    let mut topics = world.request(0, 0, 12, &request).expect("an answer").topics;
    topics.sort_by_key(|topic| topic.name.as_deref().map(str::to_owned));
    topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.isr_nodes.len()).collect()
}

fn reassign_first(world: &mut World, replicas: &[i32]) {
    let partitions = vec![moves::request::Partitions { partition_index: 0, replicas: Some(replicas.to_vec()) }];
    let request =
        moves::Request { topics: vec![moves::request::Topics { name: TOPICS[0].into(), partitions }], ..Default::default() };
    assert_eq!(world.request(0, 0, 0, &request).expect("an answer").responses[0].partitions[0].error_code, 0);
}

#[test]
fn internal_topics_grow_to_three_replicas_as_brokers_join() {
    let mut world = alone(&[]);
    assert_eq!(join(&mut world, &[]), [1; 5]);
    assert_eq!(join(&mut world, &[1]), [1; 5], "two replicas would need both brokers");
    reassign_first(&mut world, &[1]);
    assert_eq!(join(&mut world, &[]), [1; 5]);
    world.kill(0);
    assert_eq!(join(&mut world, &[0, 2]), [3; 5]);
    assert_eq!(join(&mut world, &[3]), [3; 5]);
    let schemas = world.broker(0).and_then(|broker| broker.cluster().topic("_schemas")).expect("it exists");
    assert_eq!(schemas.configs.get("min.insync.replicas").map(String::as_str), Some("2"));
}

#[test]
fn further_replicas_go_to_other_racks() {
    let mut world = alone(&[]);
    join(&mut world, &[]);
    world.kill(0);
    assert_eq!(join(&mut world, &[0, 1, 2, 3]), [3; 5]);
    assert_eq!(world.broker(2).expect("it runs").logs().count(), 1, "only the controller's log");
}

#[test]
fn a_factor_from_a_setting_a_creation_or_a_reassignment_stays() {
    let mut world = alone(&[("transaction.state.log.replication.factor", "1")]);
    let topic = create_topics::request::Topics {
        name: "_schemas".into(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    let created = world.request(0, 0, 7, &create_topics::Request { topics: vec![topic], ..Default::default() });
    assert_eq!(created.expect("an answer").topics[0].error_code, 0);
    join(&mut world, &[]);
    assert_eq!(join(&mut world, &[1, 2]), [3, 3, 1, 1, 1]);
    reassign_first(&mut world, &[0]);
    assert_eq!(join(&mut world, &[]), [1, 3, 1, 1, 1]);
    world.kill(0);
    assert_eq!(join(&mut world, &[0, 3]), [1, 3, 1, 1, 1]);
}
