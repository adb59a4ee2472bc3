//! Tests that a full disk harms only writes to it. Broker 1 leads the topic, and its disk is large.

use super::{Cluster, TOPIC};
use ottla_core::protocol::messages::{
    delete_records, delete_topics, elect_leaders, incremental_alter_configs as configs, produce,
};
use ottla_core::record::BatchBuilder;

const RECORD: usize = 10_000;
const ROOM: u64 = 100_000;
const RESERVE: u64 = 100_000;
const KAFKA_STORAGE_ERROR: i16 = 56;

impl Cluster {
    /// Three replicas, of which these have small disks. Producers have tried to write more than those disks hold.
    fn filled(small: &[usize]) -> Cluster {
        let mut cluster = Cluster::new(&[1, 2, 3], &[("min.insync.replicas", "2"), ("retention.ms", "-1")]);
        small.iter().for_each(|broker| cluster.0.shrink_disk(*broker, ROOM, RESERVE));
        let written = (0..30).filter_map(|_| cluster.write(RECORD)).count();
        assert_eq!(written == 30, small.len() < 2, "{written} records");
        cluster.0.advance(1_000);
        cluster
    }

    /// The error code of a record with acks=1.
    fn write_to_leader(&mut self, bytes: usize) -> i16 {
        let mut batch = BatchBuilder::new();
        batch.push(0, None, Some(&vec![b'x'; bytes]));
        let partition_data = vec![produce::request::PartitionData { index: 0, records: Some(batch.build().freeze().into()) }];
        let topic_data = vec![produce::request::TopicData { name: TOPIC.into(), partition_data, ..Default::default() }];
        let request = produce::Request { acks: 1, timeout_ms: 100, topic_data, transactional_id: None };
        self.0.request(0, 1, 9, &request).expect("an answer").responses[0].partition_responses[0].error_code
    }

    fn delete_records(&mut self) {
        let partitions = vec![delete_records::request::Partitions { partition_index: 0, offset: -1 }];
        let topics = vec![delete_records::request::Topics { name: TOPIC.into(), partitions }];
        let leader = self.0.leader(TOPIC, 0).expect("a leader").broker;
        let answer = self.0.request(0, leader, 2, &delete_records::Request { topics, timeout_ms: 1_000 }).expect("an answer");
        assert_eq!(answer.topics[0].partitions[0].error_code, 0);
    }

    fn expire_records(&mut self) {
        let configs =
            vec![configs::request::Configs { name: "retention.ms".into(), config_operation: 0, value: Some("1".into()) }];
        let resources = vec![configs::request::Resources { resource_type: 2, resource_name: TOPIC.into(), configs }];
        let answer = self.0.request(0, 0, 1, &configs::Request { resources, validate_only: false }).expect("an answer");
        assert_eq!(answer.responses[0].error_code, 0);
        self.0.advance(30_000);
    }

    fn delete_topic(&mut self) {
        let request = delete_topics::Request { topic_names: vec![TOPIC.into()], timeout_ms: 1_000, ..Default::default() };
        assert_eq!(self.0.request(0, 0, 5, &request).expect("an answer").responses[0].error_code, 0);
        self.0.advance(1_000);
    }

    fn expect_recovery(&mut self) {
        assert!(self.write_after(4_000).is_some());
        assert_eq!(self.in_sync(), [1, 2, 3]);
        assert!((1..=3).all(|broker| self.0.free_bytes(broker) > RESERVE + ROOM / 4));
    }
}

#[test]
fn a_full_follower_stops_at_its_reserve_and_the_leader_leaves_it_alone() {
    let mut cluster = Cluster::filled(&[3]);
    assert!((RESERVE - 12_000..RESERVE).contains(&cluster.0.free_bytes(3)), "{}", cluster.0.free_bytes(3));
    assert_eq!(cluster.in_sync(), [1, 2]);
    let [full, roomy] = [cluster, Cluster::filled(&[])].map(|mut cluster| {
        let before = cluster.0.counters().rounds;
        cluster.0.advance(1_000);
        cluster.0.counters().rounds - before
    });
    assert!(full < roomy + roomy / 10, "{full} rounds with a full follower, and {roomy} without");
}

#[test]
fn a_leader_with_two_full_followers_commits_what_it_has_taken_and_refuses_more() {
    let mut cluster = Cluster::filled(&[]);
    for broker in [2, 3] {
        cluster.0.shrink_disk(broker, ROOM, RESERVE);
    }
    cluster.0.advance(500);
    [2, 3].into_iter().for_each(|broker| cluster.0.pause(broker, 300));
    assert!((0..20).any(|_| cluster.write_to_leader(RECORD) == KAFKA_STORAGE_ERROR), "the leader runs too far ahead");
    // Another program takes the rest of the room.
    [2, 3].into_iter().for_each(|broker| cluster.0.shrink_disk(broker, 0, 2 * RESERVE));
    cluster.0.advance(2_000);
    let leader = cluster.0.leader(TOPIC, 0).expect("a leader");
    assert_eq!((leader.high_watermark, cluster.write_to_leader(10)), (leader.log_end, KAFKA_STORAGE_ERROR));
}

#[test]
fn deleted_records_free_full_followers_also_after_a_restart() {
    for small in [&[3][..], &[2, 3], &[1, 2, 3]] {
        for delete in [Cluster::delete_records, Cluster::expire_records] {
            for restarted in [&[][..], &[1, 2, 3]] {
                let mut cluster = Cluster::filled(small);
                restarted.iter().for_each(|broker| cluster.0.crash(*broker));
                restarted.iter().for_each(|broker| cluster.0.restart(*broker));
                cluster.0.advance(4_000);
                delete(&mut cluster);
                cluster.expect_recovery();
            }
        }
    }
}

#[test]
fn a_follower_that_is_too_far_behind_for_a_commit_keeps_its_reserve() {
    let mut cluster = Cluster::filled(&[3]);
    let before = cluster.0.free_bytes(3);
    cluster.0.pause(2, 5_000);
    assert_eq!(cluster.write(10), None);
    cluster.0.advance(4_000);
    assert!(cluster.0.free_bytes(3) > before - 5_000, "{} of {before} bytes", cluster.0.free_bytes(3));
}

#[test]
fn a_deleted_topic_frees_full_followers() {
    for small in [&[3][..], &[2, 3]] {
        let mut cluster = Cluster::filled(small);
        cluster.delete_topic();
        assert!(small.iter().all(|broker| cluster.0.free_bytes(*broker) > RESERVE + ROOM / 2));
    }
}

#[test]
fn an_append_that_waits_for_space_does_not_hold_up_the_deletion_of_its_topic() {
    let mut cluster = Cluster::new(&[1], &[]);
    let log_id = cluster.0.log_id(TOPIC, 0).expect("the topic exists");
    cluster.0.shrink_disk(1, 5_000, 0);
    assert_eq!((cluster.write(RECORD), cluster.0.counters().disk_full), (None, 1));
    cluster.delete_topic();
    assert!(!cluster.0.has_log(1, log_id));
}

#[test]
fn a_follower_that_was_away_deletes_its_old_log_to_make_space_for_a_snapshot() {
    let mut cluster = Cluster::filled(&[]);
    // It never learns that this record is committed.
    assert!(cluster.write(10).is_some());
    cluster.0.advance(2);
    cluster.0.crash(3);
    cluster.0.shrink_disk(3, ROOM, RESERVE);
    assert!(cluster.write(10).is_some());
    cluster.delete_records();
    assert!((0..30).all(|_| cluster.write(RECORD).is_some()));
    cluster.0.restart(3);
    // The leader may have offered a snapshot while it was down, and waits for the end of that lease.
    cluster.0.advance(ottla_core::limits::SNAPSHOT_LEASE_MS);
    cluster.expect_recovery();
}

#[test]
fn a_move_copies_no_snapshot_that_does_not_fit_and_ends_after_a_deletion() {
    let mut cluster = Cluster::new(&[1, 2], &[]);
    cluster.delete_records();
    assert!((0..30).all(|_| cluster.write(RECORD).is_some()));
    cluster.0.shrink_disk(3, ROOM, RESERVE);
    assert_eq!(cluster.reassign(Some(&[1, 2, 3])), 0);
    assert!(cluster.write_after(10_000).is_some() && cluster.moving().is_some());
    assert_eq!((cluster.0.counters().reserves_reached, cluster.0.counters().disk_full), (0, 0));
    cluster.delete_records();
    cluster.expect_recovery();
}

#[test]
fn a_leader_goes_on_without_full_followers_if_the_settings_allow_it() {
    let mut cluster = Cluster::new(&[1, 2, 3], &[("min.insync.replicas", "1")]);
    [2, 3].into_iter().for_each(|broker| cluster.0.shrink_disk(broker, ROOM, RESERVE));
    assert!((0..30).any(|_| cluster.write(RECORD).is_none()));
    assert!(cluster.write_after(2_000).is_some());
    assert_eq!(cluster.in_sync(), [1]);
    cluster.delete_records();
    cluster.expect_recovery();
}

#[test]
fn a_full_leader_hands_over_to_the_follower_with_space_and_gets_its_partition_back_only_with_space() {
    let mut cluster = Cluster::filled(&[]);
    let leader = |cluster: &Cluster| cluster.0.leader(TOPIC, 0).map(|leader| (leader.broker, leader.epoch)).expect("a leader");
    let elect = |cluster: &mut Cluster| {
        let request = elect_leaders::Request { election_type: 0, topic_partitions: None, timeout_ms: 2_000 };
        cluster.0.request(0, 0, 2, &request).expect("an answer");
    };
    let (_, epoch) = leader(&cluster);
    (1..=3).for_each(|broker| cluster.0.shrink_disk(broker, 0, RESERVE));
    cluster.0.advance(5_000);
    let (stayed, later) = leader(&cluster);
    assert!(later <= epoch + 1, "only the leader of a sleeping partition may think that a follower has space");
    cluster.0.advance(5_000);
    assert_eq!(leader(&cluster), (stayed, later), "all are full");

    [2, 3].into_iter().for_each(|broker| cluster.0.shrink_disk(broker, 10 * ROOM, RESERVE));
    assert!(cluster.write_after(3_000).is_some());
    let relieved = leader(&cluster);
    elect(&mut cluster);
    assert!(relieved.0 != 1 && leader(&cluster) == relieved);

    cluster.0.shrink_disk(1, 10 * ROOM, RESERVE);
    cluster.0.advance(3_000);
    elect(&mut cluster);
    assert_eq!(leader(&cluster).0, 1);
}
