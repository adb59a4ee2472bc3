//! Tests replicas that lack records: they are out of sync under every leader, and compaction lets them catch up.

use super::{Cluster, TOPIC};

/// Broker 3 votes, but lacks a record. Its broker runs and is not fenced: it only can't reach the other replicas.
fn with_lagging_voter() -> Cluster {
    let mut cluster = Cluster::new(&[1, 2, 3], &[("min.insync.replicas", "2")]);
    cluster.0.partition(&[1, 2], &[3]);
    assert_eq!(cluster.write_after(1_000), Some(1));
    cluster.0.advance(35_000);
    assert_eq!(cluster.in_sync(), [1, 2]);
    cluster
}

#[test]
fn a_lagging_voter_stays_out_of_sync_after_an_election_until_it_has_caught_up() {
    // In the second case, no broker remembers who was in sync.
    for restarted in [&[1][..], &[1, 2]] {
        let mut cluster = with_lagging_voter();
        restarted.iter().for_each(|node| cluster.0.kill(*node));
        restarted.iter().for_each(|node| cluster.0.restart(*node));
        for _ in 0..100 {
            cluster.0.advance(50);
            assert!(!cluster.in_sync().contains(&3), "after a restart of {restarted:?}");
        }
        assert_eq!((cluster.write(10), cluster.in_sync()), (Some(2), vec![1, 2]));
        cluster.0.heal();
        cluster.0.advance(5_000);
        assert_eq!(cluster.in_sync(), [1, 2, 3]);
    }
}

#[test]
fn a_throttled_move_of_a_busy_compacted_partition_ends_and_compaction_goes_on() {
    let throttles = ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"].map(|name| (name, "*"));
    let eager = [("cleanup.policy", "compact"), ("segment.ms", "1000"), ("min.cleanable.dirty.ratio", "0")];
    let mut cluster = Cluster::new(&[1], &[&eager[..], &throttles].concat());
    let live_bytes = |cluster: &Cluster, node| {
        let log_id = cluster.0.log_id(TOPIC, 0);
        cluster
            .0
            .broker(node)
            .unwrap()
            .logs()
            .find(|(id, _)| Some(*id) == log_id)
            .map(|(_, log)| log.bytes() - log.archived_bytes())
    };
    assert!((0..40).all(|_| cluster.write(50_000).is_some()));
    cluster.0.advance(20_000);
    // A copy takes 40 s, and the broker looks for work for the compaction every 15 s.
    cluster.set_on_all_brokers("leader.replication.throttled.rate", "50000");
    assert_eq!(cluster.reassign(Some(&[1, 2])), 0);
    let seconds = (0..120).take_while(|_| cluster.write_after(1_000).is_some() && cluster.moving().is_some()).count();
    assert!(cluster.moving().is_none() && seconds > 20, "after {seconds} s");
    cluster.0.advance(20_000);
    assert!([1, 2].into_iter().all(|node| live_bytes(&cluster, node).is_some_and(|bytes| bytes < 500)));
}
