//! Tests replicas that lack records: they are out of sync under every leader, and compaction lets them catch up.

use super::Cluster;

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
