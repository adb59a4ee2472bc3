//! Tests that a cluster behaves as documented for operators when replicas die or move. The simulator's random runs check general
//! guarantees, such as no lost records. These scripted tests also check how long a failover or a move takes, and which responses
//! the brokers give.
//!
//! These tests kill and move the replicas of one topic. Broker 0 is the only controller and has no replica of that topic, so the
//! controller stays available.

mod catching_up;
mod compacting;
mod folders;
mod full_disks;
mod growth;
mod in_sync;
mod racks;
mod stops;

use ottla_core::broker::{Balancer, Upkeep};
use ottla_core::protocol::messages::{
    alter_partition_reassignments as moves, create_topics, elect_leaders, incremental_alter_configs as configs,
    list_partition_reassignments, metadata, produce,
};
use ottla_core::record::BatchBuilder;
use ottla_sim::{Shape, story::World};

const TOPIC: &str = "orders";

struct Cluster(World);

impl Cluster {
    fn new(replicas: &[i32], settings: &[(&str, &str)]) -> Cluster {
        Cluster::with(Upkeep::default(), 1, replicas, settings)
    }

    fn with(upkeep: Upkeep, partitions: i32, replicas: &[i32], settings: &[(&str, &str)]) -> Cluster {
        Cluster::of(Shape { founders: 1, upkeep, raft: Default::default(), ..Shape::calm(4, 1) }, partitions, replicas, settings)
    }

    fn of(shape: Shape, partitions: i32, replicas: &[i32], settings: &[(&str, &str)]) -> Cluster {
        Cluster::in_world(World::with_shape(1, shape), partitions, replicas, settings)
    }

    fn in_world(mut world: World, partitions: i32, replicas: &[i32], settings: &[(&str, &str)]) -> Cluster {
        use create_topics::request::{Assignments, Configs, Topics};

        world.advance(3_000);
        let assignments =
            (0..partitions).map(|partition_index| Assignments { partition_index, broker_ids: replicas.to_vec() }).collect();
        let configs =
            settings.iter().map(|(name, value)| Configs { name: (*name).into(), value: Some((*value).into()) }).collect();
        let topics = vec![Topics { name: TOPIC.into(), num_partitions: -1, replication_factor: -1, assignments, configs }];
        let created = world.request(0, 0, 7, &create_topics::Request { topics, ..Default::default() }).expect("an answer");
        assert_eq!(created.topics[0].error_code, 0, "{created:?}");
        world.settle();
        let mut cluster = Cluster(world);
        assert_eq!(cluster.write(10), Some(0));
        cluster
    }

    /// The offset of a record with acks=all, if the partition takes it at once.
    fn write(&mut self, bytes: usize) -> Option<i64> {
        self.produce(bytes)?.ok()
    }

    /// The leader's answer to a record with acks=all: the offset, or the error code.
    fn produce(&mut self, bytes: usize) -> Option<Result<i64, i16>> {
        let mut batch = BatchBuilder::new();
        batch.push(0, Some(&self.0.now_us().to_le_bytes()), Some(&vec![b'x'; bytes]));
        let partition_data = vec![produce::request::PartitionData { index: 0, records: Some(batch.build().freeze().into()) }];
        let topic_data = vec![produce::request::TopicData { name: TOPIC.into(), partition_data, ..Default::default() }];
        let request = produce::Request { acks: -1, timeout_ms: 100, topic_data, transactional_id: None };
        let answer = self.0.request(0, self.0.leader(TOPIC, 0)?.broker, 9, &request).ok()?;
        let answer = &answer.responses[0].partition_responses[0];
        Some(if answer.error_code == 0 { Ok(answer.base_offset) } else { Err(answer.error_code) })
    }

    fn write_after(&mut self, ms: u64) -> Option<i64> {
        self.0.advance(ms);
        self.write(10)
    }

    fn partitions(&mut self) -> Vec<metadata::response::Partitions> {
        let request = metadata::Request { topics: None, ..Default::default() };
        self.0.request(0, 0, 12, &request).expect("an answer").topics.remove(0).partitions
    }

    fn in_sync(&mut self) -> Vec<i32> {
        self.partitions().remove(0).isr_nodes
    }

    fn reassign(&mut self, replicas: Option<&[i32]>) -> i16 {
        let partitions = vec![moves::request::Partitions { partition_index: 0, replicas: replicas.map(<[_]>::to_vec) }];
        let request =
            moves::Request { topics: vec![moves::request::Topics { name: TOPIC.into(), partitions }], ..Default::default() };
        self.0.request(0, 0, 0, &request).expect("an answer").responses[0].partitions[0].error_code
    }

    /// The adding and the removing replicas.
    fn moving(&mut self) -> Option<(Vec<i32>, Vec<i32>)> {
        let mut listed = self.0.request(0, 0, 0, &list_partition_reassignments::Request::default()).expect("an answer");
        listed.topics.pop()?.partitions.pop().map(|one| (one.adding_replicas, one.removing_replicas))
    }

    fn set_on_all_brokers(&mut self, name: &str, value: &str) {
        assert_eq!(self.try_on_all_brokers(name, value), 0);
    }

    fn try_on_all_brokers(&mut self, name: &str, value: &str) -> i16 {
        let configs = vec![configs::request::Configs { name: name.into(), config_operation: 0, value: Some(value.into()) }];
        let resources = vec![configs::request::Resources { resource_type: 4, resource_name: "".into(), configs }];
        let answer = self.0.request(0, 0, 1, &configs::Request { resources, validate_only: false }).expect("an answer");
        answer.responses[0].error_code
    }

    fn elect_uncleanly(&mut self) -> i16 {
        let topic_partitions = Some(vec![elect_leaders::request::TopicPartitions { topic: TOPIC.into(), partitions: vec![0] }]);
        let answer = self.0.request(0, 0, 2, &elect_leaders::Request { election_type: 1, topic_partitions, timeout_ms: 5_000 });
        answer.expect("an answer").replica_election_results[0].partition_result[0].error_code
    }

    /// Only broker 1 has the record at offset 1, and it is down. Broker 2 runs.
    fn without_its_last_replica(settings: &[(&str, &str)]) -> Cluster {
        let mut cluster = Cluster::new(&[1, 2], settings);
        cluster.0.kill(2);
        assert_eq!(cluster.write_after(2_000), Some(1));
        cluster.0.crash(1);
        cluster.0.restart(2);
        cluster
    }
}

#[test]
fn one_of_two_replicas_goes_on_within_two_seconds_and_the_other_returns() {
    for (dead, alive) in [(1, 2), (2, 1)] {
        let mut cluster = Cluster::new(&[1, 2], &[]);
        cluster.0.kill(dead);
        assert_eq!((cluster.write_after(1_900), cluster.in_sync()), (Some(1), vec![alive]));
        cluster.0.restart(dead);
        assert_eq!((cluster.write_after(3_000), cluster.in_sync()), (Some(2), vec![1, 2]));
    }
}

#[test]
fn one_of_three_replicas_goes_on_only_if_the_settings_allow_it() {
    for (shrinks, in_sync_min, expected) in [(true, "1", Some(2)), (true, "2", None), (false, "1", None)] {
        let mut cluster =
            Cluster::with(Upkeep { shrinks, ..Upkeep::default() }, 1, &[1, 2, 3], &[("min.insync.replicas", in_sync_min)]);
        cluster.0.kill(1);
        assert_eq!(cluster.write_after(10_000), Some(1));
        cluster.0.kill(2);
        assert_eq!(cluster.write_after(1_900), expected);
    }
}

#[test]
fn a_partition_waits_for_its_last_in_sync_replica() {
    let mut cluster = Cluster::without_its_last_replica(&[]);
    assert_eq!((cluster.write_after(40_000), cluster.in_sync()), (None, vec![]));
    cluster.0.restart(1);
    assert_eq!(cluster.write_after(3_000), Some(2));
}

#[test]
fn an_unclean_election_gives_up_the_records_of_the_last_in_sync_replica() {
    let mut asked = Cluster::without_its_last_replica(&[]);
    asked.0.advance(15_000);
    assert_eq!(asked.elect_uncleanly(), 0);
    for mut cluster in [asked, Cluster::without_its_last_replica(&[("unclean.leader.election.enable", "true")])] {
        assert_eq!(cluster.write_after(25_000), Some(1));
        cluster.0.restart(1);
        assert_eq!((cluster.write_after(3_000), cluster.in_sync()), (Some(2), vec![1, 2]));
        assert_eq!(cluster.elect_uncleanly(), 84, "ELECTION_NOT_NEEDED");
    }
}

#[test]
fn the_last_in_sync_replica_does_not_lead_with_an_empty_disk() {
    let mut cluster = Cluster::without_its_last_replica(&[]);
    cluster.0.wipe(1);
    cluster.0.restart(1);
    assert_eq!(cluster.write_after(20_000), None);
    assert_eq!(cluster.elect_uncleanly(), 0);
    assert_eq!((cluster.write_after(3_000), cluster.in_sync()), (Some(1), vec![1, 2]));
}

#[test]
fn a_replica_moves_at_its_throttle() {
    for side in ["leader", "follower"] {
        let mut cluster = Cluster::new(&[1], &[(&format!("{side}.replication.throttled.replicas"), "*")]);
        (0..10).for_each(|_| assert!(cluster.write(500_000).is_some()));
        cluster.set_on_all_brokers(&format!("{side}.replication.throttled.rate"), "500000");
        assert_eq!(cluster.reassign(Some(&[2])), 0);
        cluster.0.advance(9_000);
        assert_eq!(cluster.moving(), Some((vec![2], vec![1])));
        assert_eq!((cluster.write_after(3_000), cluster.moving(), cluster.in_sync()), (Some(11), None, vec![2]));
    }
}

#[test]
fn a_client_cancels_a_move_to_a_dead_broker() {
    let mut cluster = Cluster::new(&[1, 2], &[]);
    cluster.0.kill(3);
    assert_eq!(cluster.reassign(Some(&[3, 2])), 0);
    assert_eq!((cluster.write_after(5_000), cluster.moving()), (Some(1), Some((vec![3], vec![1]))));
    assert_eq!((cluster.reassign(None), cluster.partitions().remove(0).replica_nodes), (0, vec![1, 2]));
    assert_eq!(cluster.reassign(None), 85, "NO_REASSIGNMENT_IN_PROGRESS");
}

#[test]
fn a_replica_moves_off_a_broker_that_never_comes_back() {
    let mut cluster = Cluster::new(&[1, 2, 3], &[("min.insync.replicas", "2")]);
    cluster.0.kill(3);
    assert_eq!(cluster.reassign(Some(&[1, 2, 0])), 0);
    assert_eq!((cluster.write_after(3_000), cluster.moving(), cluster.in_sync()), (Some(1), None, vec![1, 2, 0]));
}

#[test]
fn the_balancer_moves_replicas_only_when_it_is_on() {
    for (balancer, expected) in [(Balancer::Suggest, [1, 1, 1, 1]), (Balancer::On, [0, 1, 2, 3])] {
        let mut cluster = Cluster::with(Upkeep { balancer, ..Upkeep::default() }, 4, &[1], &[("ottla.balancer.enable", "true")]);
        cluster.0.advance(100_000);
        let mut brokers: Vec<i32> = cluster.partitions().into_iter().flat_map(|one| one.replica_nodes).collect();
        brokers.sort_unstable();
        assert_eq!(brokers, expected);
    }
}

#[test]
fn an_unclean_election_prefers_an_old_replica_to_an_empty_new_one() {
    let mut cluster = Cluster::without_its_last_replica(&[]);
    assert_eq!(cluster.reassign(Some(&[0, 2])), 0);
    cluster.0.advance(15_000);
    assert_eq!((cluster.elect_uncleanly(), cluster.write_after(3_000)), (0, Some(1)));
}

#[test]
fn the_only_replica_survives_a_restart_during_a_move_off_a_replaced_disk() {
    let mut cluster = Cluster::new(&[1], &[]);
    assert_eq!((cluster.reassign(Some(&[2])), cluster.write_after(3_000)), (0, Some(1)));
    cluster.0.wipe(2);
    cluster.0.restart(2);
    assert_eq!(cluster.write_after(3_000), Some(0));
    cluster.0.kill(3);
    assert_eq!((cluster.reassign(Some(&[3])), cluster.write_after(1_000)), (0, Some(1)));
    cluster.0.kill(2);
    cluster.0.restart(2);
    assert_eq!(cluster.write_after(3_000), Some(2));
}

#[test]
fn an_unclean_election_counts_a_replaced_disk_only_after_its_recovery() {
    for (recovery_ms, expected) in [(0, 0), (3_000, 84)] {
        let mut cluster = Cluster::new(&[1, 2, 3], &[("min.insync.replicas", "2")]);
        cluster.0.wipe(2);
        cluster.0.restart(2);
        cluster.0.advance(recovery_ms);
        cluster.0.kill(1);
        cluster.0.advance(15_000);
        assert_eq!((cluster.elect_uncleanly(), cluster.write_after(3_000)), (expected, Some(1)));
    }
}
