//! Tests that the ISR is true after elections and restarts, and that a healthy election does not change it.

use super::{Cluster, TOPIC};
use ottla_core::protocol::messages::{elect_leaders, list_offsets, metadata};

const NOT_ENOUGH_REPLICAS: i16 = 19;
/// An election timeout, and the time in which a leader tells its news.
const TRIAL_MS: u64 = 1_200;

impl Cluster {
    fn with_in_sync_min(count: &str) -> Cluster {
        Cluster::new(&[1, 2, 3], &[("min.insync.replicas", count)])
    }

    /// The ISR in the Metadata of one broker, ascending.
    fn in_sync_at(&mut self, broker: usize) -> Vec<i32> {
        let request = metadata::Request { topics: None, ..Default::default() };
        let mut in_sync =
            self.0.request(0, broker, 12, &request).expect("an answer").topics.remove(0).partitions.remove(0).isr_nodes;
        in_sync.sort_unstable();
        in_sync
    }

    /// Begins the election of broker 2.
    fn prefer_second(&mut self) {
        assert_eq!(self.reassign(Some(&[2, 1, 3])), 0);
        self.0.advance(200);
        self.0.send(0, 0, 2, &elect_leaders::Request { election_type: 0, topic_partitions: None, timeout_ms: 1 });
    }

    fn leader(&self) -> Option<usize> {
        self.0.leader(TOPIC, 0).map(|leader| leader.broker)
    }

    fn fall_asleep(&mut self) {
        self.0.advance(20_000);
        let mut replicas = self.0.broker(1).expect("it runs").revised_replicas();
        assert!(replicas.any(|(_, raft)| raft.is_asleep()));
    }
}

#[test]
fn a_healthy_election_keeps_the_isr_and_refuses_no_record_for_a_lack_of_replicas() {
    let mut cluster = Cluster::with_in_sync_min("3");
    cluster.prefer_second();
    // Broker 3 is the last to answer the new leader.
    cluster.0.pause(3, 80);
    for pause_ms in 0..60 {
        assert_ne!(cluster.produce(10), Some(Err(NOT_ENOUGH_REPLICAS)));
        (0..3).for_each(|broker| assert_eq!(cluster.in_sync_at(broker), [1, 2, 3]));
        cluster.0.advance(pause_ms);
    }
    assert_eq!(cluster.leader(), Some(2));
}

#[test]
fn a_new_leader_soon_corrects_an_outdated_isr() {
    let mut cluster = Cluster::with_in_sync_min("2");
    cluster.0.pause(3, 4_000);
    assert_eq!((cluster.write(10), cluster.in_sync_at(2)), (Some(1), vec![1, 2, 3]));
    cluster.prefer_second();
    cluster.0.advance(TRIAL_MS);
    assert_eq!(cluster.leader(), Some(2));
    (0..3).for_each(|broker| assert_eq!(cluster.in_sync_at(broker), [1, 2]));
    cluster.0.advance(4_000);
    (0..4).for_each(|broker| assert_eq!(cluster.in_sync_at(broker), [1, 2, 3]));
}

#[test]
fn a_dead_voter_does_not_count_for_acks_all_after_an_election() {
    for dead_ms in [100, 35_000] {
        let mut cluster = Cluster::with_in_sync_min("3");
        cluster.0.kill(3);
        cluster.0.advance(dead_ms);
        cluster.prefer_second();
        cluster.0.advance(200);
        assert_eq!(cluster.produce(10), Some(Err(NOT_ENOUGH_REPLICAS)), "after {dead_ms} ms");
        assert_eq!(cluster.0.leader(TOPIC, 0).map(|leader| (leader.broker, leader.log_end)), Some((2, 1)));
    }
}

#[test]
fn a_wiped_broker_leaves_the_isr_of_a_sleeping_partition_until_it_has_recovered() {
    let mut cluster = Cluster::with_in_sync_min("2");
    cluster.fall_asleep();
    cluster.0.wipe(3);
    cluster.0.restart(3);
    // It can't recover without broker 2.
    cluster.0.partition(&[2], &[3]);
    cluster.0.advance(100);
    for _ in 0..20 {
        assert!(!cluster.in_sync_at(3).contains(&3));
        cluster.0.advance(TRIAL_MS / 20);
    }
    (0..4).for_each(|broker| assert_eq!(cluster.in_sync_at(broker), [1, 2]));
    cluster.0.heal();
    cluster.fall_asleep();
    (0..4).for_each(|broker| assert_eq!(cluster.in_sync_at(broker), [1, 2, 3]));
}

#[test]
fn a_quick_restart_of_a_follower_keeps_the_isr_of_a_sleeping_partition() {
    let mut cluster = Cluster::with_in_sync_min("3");
    cluster.fall_asleep();
    cluster.0.kill(3);
    cluster.0.restart(3);
    for _ in 0..60 {
        cluster.0.advance(50);
        assert_eq!(cluster.in_sync_at(1), [1, 2, 3]);
    }
}

#[test]
fn a_tool_sees_what_a_follower_in_the_isr_lacks() {
    let mut cluster = Cluster::with_in_sync_min("2");
    cluster.0.partition(&[1, 2], &[3]);
    assert_eq!((cluster.write(10), cluster.in_sync()), (Some(1), vec![1, 2, 3]));
    let partitions = vec![list_offsets::request::Partitions { timestamp: -1, ..Default::default() }];
    let topics = vec![list_offsets::request::Topics { name: TOPIC.into(), partitions }];
    let request = list_offsets::Request { replica_id: -2, topics, ..Default::default() };
    let ends =
        [0, 1, 2, 3].map(|broker| cluster.0.request(0, broker, 7, &request).expect("an answer").topics[0].partitions[0].offset);
    assert_eq!(ends, [-1, 2, 2, 1]);
}

#[test]
fn a_leader_that_has_restarted_is_not_shown_for_ever_if_no_election_follows() {
    let mut cluster = Cluster::with_in_sync_min("2");
    cluster.0.partition(&[0], &[1]);
    cluster.0.advance(5_000);
    cluster.0.heal();
    cluster.0.advance(31_000);
    assert_eq!(cluster.partitions()[0].leader_id, 1, "a new connection alone changes nothing");
    (1..4).for_each(|broker| cluster.0.kill(broker));
    cluster.0.restart(1);
    cluster.0.advance(31_000);
    assert_eq!(cluster.partitions()[0].leader_id, -1);
}
