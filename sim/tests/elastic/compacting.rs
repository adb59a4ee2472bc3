//! Tests compaction on a small disk, and beside a replica that copies the log.

use super::{Cluster, TOPIC};

const MIB: u64 = 1 << 20;

impl Cluster {
    fn archived_bytes(&self, node: usize) -> u64 {
        let log_id = self.0.log_id(TOPIC, 0);
        self.0.broker(node).unwrap().logs().find(|(id, _)| Some(*id) == log_id).unwrap().1.archived_bytes()
    }

    /// The least free space of broker 1 during so many seconds.
    fn least_free_bytes(&mut self, seconds: u64) -> u64 {
        let samples = (0..seconds * 1_000).map(|_| {
            self.0.advance(1);
            self.0.free_bytes(1)
        });
        samples.min().unwrap()
    }
}

#[test]
fn a_compaction_waits_above_the_reserve_until_one_segment_fits() {
    let mut cluster = Cluster::new(&[1], &[("cleanup.policy", "compact"), ("segment.bytes", "1048576")]);
    assert!((0..60).all(|_| cluster.write(100_000).is_some()));
    cluster.0.shrink_disk(1, 3 * MIB / 4, MIB);
    assert!(cluster.least_free_bytes(60) > MIB + MIB / 8);
    assert_eq!((cluster.archived_bytes(1), cluster.0.counters().archived), (0, 1), "it tries once");
    cluster.0.shrink_disk(1, 3 * MIB / 2, MIB);
    assert!(cluster.least_free_bytes(20) > MIB + MIB / 8);
    assert!(cluster.archived_bytes(1) > 6_000_000);
}

#[test]
fn a_throttled_replica_that_returns_copies_a_busy_compacted_partition_once() {
    let eager = [("cleanup.policy", "compact"), ("segment.ms", "1000"), ("min.cleanable.dirty.ratio", "0")];
    let mut cluster = Cluster::new(&[1, 2], &[&eager[..], &[("leader.replication.throttled.replicas", "*")]].concat());
    cluster.0.kill(2);
    cluster.0.advance(3_000);
    assert!((0..40).all(|_| cluster.write(50_000).is_some()));
    cluster.set_on_all_brokers("leader.replication.throttled.rate", "50000");
    cluster.0.advance(20_000);
    cluster.0.restart(2);
    let seconds = (0..120).take_while(|_| cluster.write_after(1_000).is_some() && cluster.in_sync() == [1]).count();
    assert!(cluster.in_sync() == [1, 2] && seconds > 20, "after {seconds} s");
    assert_eq!(cluster.0.counters().snapshots, 1);
}
