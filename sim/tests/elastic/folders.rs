//! Tests that a cluster behaves as documented when a broker's second data folder fails or is lost for good. In these tests, that
//! folder holds partition 0 of the test's topic.

use super::{Cluster, TOPIC};
use ottla_core::broker::Upkeep;
use ottla_core::controller::LEVEL_FEATURE;
use ottla_core::ids::LogId;
use ottla_core::protocol::messages::{delete_topics, update_features};
use ottla_sim::Shape;

const LEADER_NOT_AVAILABLE: i16 = 5;

impl Cluster {
    fn log(&self) -> LogId {
        self.0.log_id(TOPIC, 0).expect("the topic exists")
    }

    fn fail_folder(&mut self, broker: usize) {
        self.0.fail_folder(broker, self.log());
    }

    fn reboot(&mut self, broker: usize) {
        self.0.crash(broker);
        self.0.restart(broker);
    }

    fn mend_folder(&mut self, broker: usize) {
        self.0.mend_folder(broker);
        self.reboot(broker);
    }

    fn give_up_folder(&mut self, broker: usize) {
        self.0.lose_folder(broker, self.log());
        self.0.restart(broker);
    }

    /// Error and leader of partition 0, as broker 0 shows them after a while.
    fn shown_after(&mut self, ms: u64) -> (i16, i32) {
        self.0.advance(ms);
        let partition = self.partitions().remove(0);
        (partition.error_code, partition.leader_id)
    }
}

#[test]
fn another_replica_leads_after_a_folder_fails_and_the_broker_goes_on() {
    let mut cluster = Cluster::with(Upkeep::default(), 2, &[1, 2, 3], &[]);
    let other = cluster.0.leader(TOPIC, 1);
    cluster.fail_folder(1);
    assert_eq!((cluster.write_after(2_000), cluster.0.leader(TOPIC, 1)), (Some(1), other));
    assert_eq!((cluster.in_sync(), other.map(|leader| leader.broker)), (vec![2, 3], Some(1)));
    cluster.mend_folder(1);
    assert_eq!((cluster.write_after(3_000), cluster.in_sync()), (Some(2), vec![1, 2, 3]));
}

#[test]
fn one_of_two_replicas_goes_on_after_the_folder_of_the_other_fails() {
    for (failed, alive) in [(1, 2), (2, 1)] {
        let mut cluster = Cluster::new(&[1, 2], &[]);
        cluster.fail_folder(failed);
        assert_eq!((cluster.write_after(2_000), cluster.in_sync()), (Some(1), vec![alive]));
        cluster.mend_folder(failed);
        assert_eq!((cluster.write_after(3_000), cluster.in_sync()), (Some(2), vec![1, 2]));
    }
}

#[test]
fn all_brokers_show_no_leader_while_the_only_replica_is_offline() {
    let mut cluster = Cluster::new(&[1], &[]);
    cluster.fail_folder(1);
    assert_eq!(cluster.shown_after(1_000), (LEADER_NOT_AVAILABLE, -1));
    for broker in [0, 1] {
        cluster.reboot(broker);
        assert_eq!(cluster.shown_after(3_000), (LEADER_NOT_AVAILABLE, -1));
    }
    cluster.mend_folder(1);
    assert_eq!((cluster.shown_after(3_000), cluster.write(10)), ((0, 1), Some(1)));
    cluster.give_up_folder(1);
    assert_eq!((cluster.shown_after(3_000), cluster.write(10)), ((0, 1), Some(0)));
}

#[test]
fn all_brokers_show_no_leader_while_all_replicas_are_offline() {
    let mut cluster = Cluster::new(&[1, 2], &[]);
    cluster.fail_folder(2);
    cluster.0.kill(1);
    cluster.fail_folder(1);
    cluster.0.restart(1);
    assert_eq!(cluster.shown_after(3_000), (LEADER_NOT_AVAILABLE, -1));
}

#[test]
fn a_replica_of_a_lost_folder_is_copied_again_and_votes() {
    let mut cluster = Cluster::new(&[1, 2, 3], &[("min.insync.replicas", "2")]);
    cluster.give_up_folder(1);
    assert_eq!((cluster.write_after(4_000), cluster.in_sync()), (Some(1), vec![1, 2, 3]));
    cluster.0.kill(cluster.0.leader(TOPIC, 0).map_or(2, |leader| leader.broker.max(2)));
    assert_eq!(cluster.write_after(3_000), Some(2));
}

#[test]
fn the_last_in_sync_replica_does_not_lead_after_the_loss_of_its_folder() {
    let mut cluster = Cluster::without_its_last_replica(&[]);
    cluster.give_up_folder(1);
    assert_eq!(cluster.write_after(15_000), None);
    assert_eq!(cluster.elect_uncleanly(), 0);
    assert_eq!((cluster.write_after(3_000), cluster.in_sync()), (Some(1), vec![1, 2]));
}

#[test]
fn a_folder_that_was_given_up_before_the_upgrade_was_finalized_does_not_block_an_unclean_election() {
    let mut cluster =
        Cluster::of(Shape { is_outdated: true, ..Shape::calm(4, 1) }, 1, &[1, 2, 3], &[("min.insync.replicas", "2")]);
    (0..4).for_each(|broker| cluster.0.upgrade(broker));
    cluster.0.settle();
    // The empty replica can't recover without that of broker 2.
    cluster.give_up_folder(1);
    cluster.fail_folder(2);
    assert_eq!(cluster.write_after(5_000), None);
    let update =
        update_features::request::FeatureUpdates { feature: LEVEL_FEATURE.into(), max_version_level: 1, ..Default::default() };
    let request = update_features::Request { feature_updates: vec![update], ..Default::default() };
    assert_eq!(cluster.0.request(0, 0, 1, &request).expect("an answer").error_code, 0);
    cluster.0.kill(2);
    assert_eq!((cluster.write_after(15_000), cluster.elect_uncleanly()), (None, 0));
    assert_eq!((cluster.write_after(3_000), cluster.in_sync()), (Some(1), vec![1, 3]));
}

#[test]
fn an_offline_replica_moves_away_and_back() {
    let mut cluster = Cluster::new(&[1, 2], &[]);
    cluster.fail_folder(1);
    assert_eq!(cluster.reassign(Some(&[3, 2])), 0);
    assert_eq!((cluster.write_after(5_000), cluster.moving(), cluster.0.has_log(1, cluster.log())), (Some(1), None, false));
    assert_eq!(cluster.reassign(Some(&[1, 2])), 0);
    assert_eq!((cluster.write_after(3_000), cluster.moving(), cluster.in_sync()), (Some(2), None, vec![1, 2]));
}

#[test]
fn a_broker_deletes_the_offline_replica_of_a_deleted_topic() {
    let mut cluster = Cluster::new(&[1, 2], &[]);
    let log_id = cluster.log();
    cluster.fail_folder(1);
    let request = delete_topics::Request { topic_names: vec![TOPIC.into()], timeout_ms: 1_000, ..Default::default() };
    assert_eq!(cluster.0.request(0, 0, 5, &request).expect("an answer").responses[0].error_code, 0);
    cluster.0.advance(1_000);
    assert!(!cluster.0.has_log(1, log_id));
}
