//! Tests that the only replica of a partition leads again after a restart without a write to its log.

use super::cluster::{Cluster, GROUP};
use super::stories::write;
use crate::disk::FileName;
use crate::ids::{BrokerId, LeaderEpoch, Offset};
use crate::log::Member;
use crate::mutant::Mutant;
use crate::raft::LogView;

/// A broker that has just started again with three entries in its log, and that log before the crash.
fn restarted() -> (Cluster, LogView) {
    let mut cluster = Cluster::new(3, 1, Mutant::None);
    write(&mut cluster, 3);
    cluster.drain();
    let before = cluster.group(0).view();
    cluster.crash(0, false);
    cluster.start(0).expect("the disk is fine");
    (cluster, before)
}

fn segment_bytes(cluster: &Cluster) -> usize {
    let segments = cluster.disks[0].files.iter().filter(|(file, _)| matches!(file, FileName::Segment { log_id: GROUP, .. }));
    segments.map(|(_, file)| file.data.len()).sum()
}

#[test]
fn the_only_replica_serves_all_its_records_in_a_new_epoch_without_a_write_and_sleeps_at_once() {
    let (mut cluster, before) = restarted();
    let bytes = segment_bytes(&cluster);
    cluster.drain();
    let after = cluster.group(0).view();
    assert!(cluster.group(0).is_serving() && after.term > before.term);
    assert_eq!((after.commit, after.high_watermark, segment_bytes(&cluster)), (before.last_index, before.log_end, bytes));
    (0..10).for_each(|_| cluster.wait(20));
    assert!(cluster.group(0).is_asleep());
    write(&mut cluster, 1);
    assert_eq!(cluster.group(0).view().last_term, after.term);
}

#[test]
fn the_only_replica_leads_only_in_a_term_that_survives_a_power_cut() {
    let (mut cluster, _) = restarted();
    while !cluster.group(0).is_leader() {
        cluster.step();
    }
    let term = cluster.group(0).term();
    cluster.crash(0, true);
    cluster.start(0).expect("the disk is fine");
    assert_eq!(cluster.group(0).term(), term);
}

#[test]
fn a_leader_knows_the_end_of_each_epoch_in_which_it_appended_nothing() {
    let (mut cluster, before) = restarted();
    cluster.drain();
    cluster.crash(0, false);
    cluster.start(0).expect("the disk is fine");
    cluster.drain();
    let (first, end) = (before.term.leader_epoch().0, before.log_end);
    let answers = [0, 1, 2, 3].map(|later| cluster.group(0).epoch_end(LeaderEpoch(first + later)));
    let expected = [(first, end), (first, end), (first + 2, end), (-1, Offset::NONE)];
    assert_eq!(answers, expected.map(|(epoch, end)| (LeaderEpoch(epoch), end)));
}

#[test]
fn a_leader_appends_an_entry_of_its_term_when_it_gets_a_follower() {
    let (mut cluster, _) = restarted();
    cluster.drain();
    let (now, mut members) = (cluster.now(), cluster.group(0).members().clone());
    members.epoch += 1;
    members.list.push(Member { broker: BrokerId(1), since: members.epoch, folder: Member::NO_FOLDER, is_voter: false });
    cluster.nodes[0].as_mut().expect("it runs").replicas.set_members(now, GROUP, &members);
    cluster.round(0);
    assert_eq!(cluster.group(0).view().last_term, cluster.group(0).term());
}

/// Gives the only replica more members, and starts it again before it has appended in its next term.
fn restarted_with(change: impl FnOnce(&mut crate::log::Members)) -> Cluster {
    let (mut cluster, _) = restarted();
    cluster.drain();
    let (now, mut members) = (cluster.now(), cluster.group(0).members().clone());
    members.epoch += 1;
    change(&mut members);
    cluster.nodes[0].as_mut().expect("it runs").replicas.set_members(now, GROUP, &members);
    cluster.round(0);
    drain_alone(&mut cluster);
    cluster.crash(0, false);
    cluster.start(0).expect("the disk is fine");
    drain_alone(&mut cluster);
    cluster
}

/// Completes all disk operations. The other members never get a message.
fn drain_alone(cluster: &mut Cluster) {
    cluster.cut_links.insert((0, 1));
    cluster.drain();
}

#[test]
fn the_only_voter_begins_its_term_with_an_entry_if_it_has_a_learner() {
    let cluster = restarted_with(|members| {
        members.list.push(Member { broker: BrokerId(1), since: members.epoch, folder: Member::NO_FOLDER, is_voter: false });
    });
    assert!(cluster.group(0).is_serving());
    assert_eq!(cluster.group(0).view().last_term, cluster.group(0).term());
}

#[test]
fn the_only_replica_of_the_controllers_log_begins_its_term_with_an_entry() {
    let (mut cluster, _) = restarted();
    cluster.drain();
    let replicas = &cluster.nodes[0].as_ref().expect("it runs").replicas;
    let view = replicas.group(crate::ids::LogId::CONTROLLER).expect("the first start has created it").view();
    assert_eq!(view.last_term, view.term);
}

#[test]
fn a_start_creates_only_the_folder_of_a_log_without_segments() {
    let creates = |cluster: &Cluster| {
        let is_creation =
            |op: &crate::disk::DiskOp| matches!(op.action, crate::disk::DiskAction::CreateLog { log_id: GROUP, .. });
        cluster.disks[0].pending.iter().any(is_creation)
    };
    assert!(!creates(&restarted().0));
    // Without the other broker, the log gets no entry.
    let mut cluster = Cluster::new(3, 2, Mutant::None);
    cluster.crash(1, false);
    cluster.round(0);
    cluster.drain();
    cluster.crash(0, false);
    cluster.start(0).expect("the disk is fine");
    assert!(cluster.segments(0).is_empty() && creates(&cluster));
}

#[test]
fn a_woken_replica_stays_awake_for_its_idle_time() {
    let (mut cluster, _) = restarted();
    cluster.drain();
    (0..10).for_each(|_| cluster.wait(20));
    assert!(cluster.group(0).is_asleep());
    let now = cluster.now();
    cluster.nodes[0].as_mut().expect("it runs").replicas.keep_awake(now, GROUP);
    cluster.round(0);
    (0..10).for_each(|_| cluster.wait(20));
    assert!(!cluster.group(0).is_asleep());
}
