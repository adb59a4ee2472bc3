//! Tests that a start reads an active segment only from its last recovery point on.

use super::cluster::{Cluster, GROUP};
use super::stories::write;
use crate::disk::FileName;
use crate::mutant::Mutant;
use crate::raft::LogView;

const POINT_BYTES: usize = 3_000;

/// A stopped broker whose only segment has passed many recovery points, and its log before the stop.
fn stopped() -> (Cluster, LogView) {
    let mut cluster = Cluster::new(8, 1, Mutant::None);
    cluster.drain();
    cluster.crash(0, false);
    (cluster.settings.recovery_point_bytes, cluster.segment_bytes_max) = (POINT_BYTES as u64, u64::MAX);
    cluster.start(0).expect("the disk is fine");
    write(&mut cluster, 60);
    cluster.drain();
    let before = cluster.group(0).view();
    cluster.crash(0, false);
    (cluster, before)
}

fn points(cluster: &Cluster) -> Vec<FileName> {
    cluster.disks[0].files.keys().copied().filter(|file| matches!(file, FileName::Index { log_id: GROUP, .. })).collect()
}

/// Overwrites the segment, except for the bytes that may follow the last recovery point.
fn overwrite_beginning(cluster: &mut Cluster) {
    let [segment] = cluster.segments(0)[..] else { panic!("the log has one segment") };
    let data = &mut cluster.disks[0].files.get_mut(&segment).expect("it is there").data;
    let end = data.len() - 2 * POINT_BYTES;
    assert!(end > 4 * POINT_BYTES);
    data[..end].fill(0xee);
}

fn assert_same_log(cluster: &Cluster, before: LogView) {
    let log = cluster.group(0).log();
    assert_eq!((log.last_index(), log.log_end()), (before.last_index, before.log_end));
    assert_eq!(log.chain_at(before.commit), before.commit_chain);
}

#[test]
fn a_start_does_not_read_the_records_before_the_recovery_point() {
    let (mut cluster, before) = stopped();
    assert_eq!(points(&cluster).len(), 1, "each recovery point replaces the one before it");
    overwrite_beginning(&mut cluster);
    cluster.start(0).expect("a start does not read the damaged bytes");
    assert_same_log(&cluster, before);
    let first = points(&cluster);
    write(&mut cluster, 20);
    cluster.drain();
    assert!(points(&cluster).len() == 1 && points(&cluster) != first, "{:?}", points(&cluster));
}

#[test]
fn a_start_reads_the_whole_segment_if_the_recovery_point_is_damaged() {
    let (mut cluster, before) = stopped();
    let point = points(&cluster)[0];
    cluster.disks[0].files.get_mut(&point).expect("it is there").data[60] ^= 4;
    let files = cluster.disks[0].files.clone();
    overwrite_beginning(&mut cluster);
    cluster.assert_start_finds_damage();
    cluster.disks[0].files = files;
    cluster.start(0).expect("the segment is whole");
    assert_same_log(&cluster, before);
    cluster.drain();
    assert!(!points(&cluster).contains(&point));
}

#[test]
fn a_start_notices_a_segment_that_ends_before_its_recovery_point() {
    let (mut cluster, _) = stopped();
    let segment = cluster.segments(0)[0];
    cluster.disks[0].files.get_mut(&segment).expect("it is there").data.truncate(POINT_BYTES);
    cluster.assert_start_finds_damage();
}

#[test]
fn the_index_of_a_complete_segment_replaces_its_recovery_point() {
    let (mut cluster, _) = stopped();
    let point = points(&cluster)[0];
    (cluster.settings.recovery_point_bytes, cluster.segment_bytes_max) = (u64::MAX, 6_000);
    cluster.start(0).expect("the disk is fine");
    write(&mut cluster, 3);
    cluster.drain();
    assert!(points(&cluster).len() == 1 && points(&cluster) != [point], "{:?}", points(&cluster));
}

#[test]
fn an_idle_log_gets_a_recovery_point_at_its_end_and_then_sleeps() {
    let (mut cluster, _) = stopped();
    cluster.settings.recovery_point_bytes = 10 * POINT_BYTES as u64;
    cluster.start(0).expect("the disk is fine");
    write(&mut cluster, 10);
    for _ in 0..400 {
        cluster.drain();
        cluster.wait(20);
    }
    assert!(cluster.group(0).is_asleep());
    let before = cluster.group(0).view();
    cluster.crash(0, false);
    let segment = cluster.segments(0)[0];
    cluster.disks[0].files.get_mut(&segment).expect("it is there").data.fill(0xee);
    cluster.start(0).expect("a start reads no record");
    assert_same_log(&cluster, before);
}
