//! Tests how long a graceful stop takes when other nodes are down, hang or stop too, and what the cluster shows afterwards.

use super::Cluster;
use ottla_core::ids::BrokerId;
use ottla_core::protocol::messages::{create_topics, describe_cluster, describe_topic_partitions, metadata};
use ottla_sim::{Shape, story::World};

fn shows(world: &World, node: usize, other: i32) -> bool {
    world.broker(node).expect("it runs").cluster().is_live(BrokerId(other))
}

fn three_controllers() -> World {
    let mut world = World::with_shape(1, Shape { raft: Default::default(), ..Shape::calm(3, 1) });
    world.advance(5_000);
    world
}

#[test]
fn each_broker_is_gone_when_it_ends_and_back_soon_after_its_restart() {
    let mut cluster = Cluster::new(&[1, 2, 3], &[]);
    for (node, id) in [(1, 1), (2, 2), (3, 3), (0, 0)] {
        assert!(cluster.0.stop(&[node]) < 500);
        assert!((0..4).all(|other| other == node || !shows(&cluster.0, other, id)));
        assert!(cluster.write(10).is_some());
        cluster.0.restart(node);
        cluster.0.advance(1_000);
        assert!((0..4).all(|other| shows(&cluster.0, other, id)));
        assert_eq!(cluster.in_sync(), [1, 2, 3]);
    }
}

#[test]
fn the_last_of_three_replicas_goes_on_after_two_stops_in_a_row() {
    for (first, second, last) in [(1, 2, 3), (1, 3, 2), (3, 1, 2), (2, 3, 1)] {
        let mut cluster = Cluster::new(&[1, 2, 3], &[]);
        assert!(cluster.0.stop(&[first]) + cluster.0.stop(&[second]) < 2_500);
        assert_eq!((cluster.write_after(2_000), cluster.in_sync()), (Some(1), vec![last]));
    }
}

#[test]
fn a_whole_cluster_stops_quickly() {
    assert!(Cluster::new(&[1, 2, 3], &[]).0.stop(&[0, 1, 2, 3]) < 100);
    assert!(three_controllers().stop(&[0, 1, 2]) < 100);
    let mut world = three_controllers();
    assert!((0..3).all(|node| world.stop(&[node]) < 500));
}

#[test]
fn a_stop_does_not_wait_for_a_dead_controller() {
    let mut cluster = Cluster::new(&[1, 2, 3], &[]);
    cluster.0.kill(0);
    assert!(cluster.0.stop(&[1]) < 100);
}

#[test]
fn a_stop_gives_up_on_a_node_that_does_not_answer() {
    for (hanging, is_fenced) in [(0, false), (3, true)] {
        let mut cluster = Cluster::new(&[1, 2], &[]);
        cluster.0.pause(hanging, 10_000);
        assert!(cluster.0.stop(&[1]) < 2_000);
        assert_eq!(shows(&cluster.0, 2, 1), !is_fenced);
    }
}

#[test]
fn a_new_topic_with_two_replicas_works_while_one_of_two_brokers_is_stopped() {
    let mut world = World::with_shape(1, Shape { founders: 1, raft: Default::default(), ..Shape::calm(2, 1) });
    world.advance(3_000);
    world.stop(&[1]);
    let topic = create_topics::request::Topics {
        name: super::TOPIC.into(),
        num_partitions: 1,
        replication_factor: 2,
        ..Default::default()
    };
    let created = world.request(0, 0, 7, &create_topics::Request { topics: vec![topic], ..Default::default() });
    assert_eq!(created.expect("an answer").topics[0].error_code, 0);
    let mut cluster = Cluster(world);
    assert_eq!(cluster.write_after(3_000), Some(0));
    cluster.0.restart(1);
    assert_eq!((cluster.write_after(3_000), cluster.in_sync()), (Some(1), vec![0, 1]));
}

/// Kafka's tools for reassignments and groups call each broker and leader in these answers, and wait for one that is gone.
#[test]
fn right_after_a_stop_no_answer_sends_a_tool_to_that_broker() {
    let Cluster(mut world) = Cluster::new(&[1], &[]);
    world.stop(&[1]);
    for node in [0, 2, 3] {
        let described = world.request(0, node, 1, &describe_cluster::Request::default()).expect("an answer");
        assert_eq!(described.brokers.iter().map(|broker| broker.broker_id).collect::<Vec<_>>(), [0, 2, 3]);
        let all = world.request(0, node, 12, &metadata::Request { topics: None, ..Default::default() }).expect("an answer");
        assert!(all.controller_id != 1 && all.brokers.iter().all(|broker| broker.node_id != 1), "{all:?}");
        let partition = &all.topics[0].partitions[0];
        assert_eq!((partition.error_code, partition.leader_id), (5, -1));
        let page = world.request(0, node, 0, &describe_topic_partitions::Request::default()).expect("an answer");
        let partition = &page.topics[0].partitions[0];
        assert_eq!((partition.error_code, partition.leader_id), (0, -1));
    }
}
