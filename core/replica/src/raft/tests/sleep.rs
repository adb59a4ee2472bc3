//! Tests that idle partitions sleep and wake in time, and that followers learn of commits without a heartbeat. Here network and
//! disks take no time.

use super::cluster::{Cluster, GROUP};
use super::sending::{Alone, PEER, answer};
use crate::ids::{BrokerId, Index, LogId, Term};
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::raft::frame::{self, PeerMessage};
use crate::raft::sleepers::SleepMessage;
use crate::raft::{RaftGroup, RaftSettings};
use raft::eraftpb::MessageType;

/// Lets time pass. Returns how many Raft messages of the partition the brokers sent at their ticks.
fn pass(cluster: &mut Cluster, ms: u64) -> usize {
    let mut sent = 0;
    cluster.drain();
    for _ in 0..ms / 2 {
        cluster.wait(2);
        let messages = cluster.messages.iter().flat_map(|(from, to, _, frame)| frame::decode(*from, *to, frame).ok()).flatten();
        sent += messages.filter(|message| matches!(message, PeerMessage::Raft(GROUP, _))).count();
        cluster.drain();
    }
    sent
}

fn asleep(cluster: &Cluster) -> usize {
    cluster.nodes.iter().flatten().filter_map(|node| node.replicas.group(GROUP)).filter(|group| group.is_asleep()).count()
}

fn id(number: usize) -> BrokerId {
    BrokerId(i32::try_from(number).expect("small"))
}

/// A cluster whose partition has a record and sleeps, and its leader.
fn sleeping(brokers: usize) -> (Cluster, usize) {
    let mut cluster = Cluster::new(1, id(brokers).0, Mutant::None);
    cluster.loses_frames = false;
    (0..brokers).for_each(|number| cluster.connect(number));
    cluster.settle();
    let leader = cluster.elect();
    assert!(cluster.propose(leader));
    pass(&mut cluster, 4_000);
    assert_eq!(asleep(&cluster), brokers);
    (cluster, leader)
}

#[test]
fn a_sleeping_partition_sends_no_heartbeats_and_stays_in_sync() {
    let (mut cluster, leader) = sleeping(3);
    let term = cluster.group(leader).term();
    assert_eq!(pass(&mut cluster, 5_000), 0);
    assert_eq!(cluster.group(leader).in_sync(cluster.now(), 1_000).len(), 3);
    assert!(cluster.propose(leader));
    assert_eq!(cluster.group(leader).in_sync(cluster.now(), 1_000).len(), 3, "also right after it wakes");
    assert!(pass(&mut cluster, 1_000) > 0);
    assert_eq!((asleep(&cluster), cluster.acked.len(), cluster.group(leader).term()), (0, 2, term));
}

#[test]
fn followers_that_their_leader_wakes_send_no_echo() {
    let (mut cluster, leader) = sleeping(3);
    let now = cluster.now();
    cluster.nodes[leader].as_mut().expect("it runs").replicas.keep_awake(now, GROUP);
    cluster.end_round(leader);
    core::mem::take(&mut cluster.messages).into_iter().for_each(|(from, to, _, frame)| cluster.deliver(from, to, frame));
    assert_eq!((asleep(&cluster), cluster.messages.len()), (0, 0));
}

#[test]
fn sleeping_replicas_keep_their_raft_state_packed_until_they_get_work() {
    for brokers in [1, 3] {
        let (mut cluster, leader) = sleeping(brokers);
        let packed = |cluster: &Cluster| (0..brokers).filter(|number| cluster.group(*number).is_packed()).count();
        assert_eq!(packed(&cluster), brokers);
        assert_eq!(cluster.group(leader).replicas_holding(cluster.group(leader).last_proposed()), brokers);
        assert!(cluster.propose(leader));
        pass(&mut cluster, 10);
        assert_eq!((packed(&cluster), cluster.acked.len()), (0, 2));
        pass(&mut cluster, 4_000);
        assert_eq!(packed(&cluster), brokers);
    }
}

#[test]
fn the_only_replica_sleeps_without_records_in_memory_and_the_controller_never_sleeps() {
    let (mut cluster, leader) = sleeping(1);
    let log = cluster.group(leader).log();
    assert!(!log.has_in_tail(log.last_index()));
    pass(&mut cluster, 1_000);
    let replicas = &cluster.nodes[leader].as_ref().expect("it runs").replicas;
    assert_eq!(replicas.watched_groups().map(RaftGroup::id).collect::<Vec<_>>(), [LogId::CONTROLLER]);
    assert!(cluster.propose(leader));
    cluster.drain();
    assert_eq!(cluster.acked.len(), 2);
}

#[test]
fn sleeping_followers_replace_a_killed_leader_at_once() {
    let (mut cluster, leader) = sleeping(3);
    cluster.crash(leader, false);
    cluster.disconnect(leader);
    (0..3).filter(|number| *number != leader).for_each(|number| cluster.round(number));
    pass(&mut cluster, 30);
    assert!(cluster.leader().is_some());
}

#[test]
fn sleeping_followers_replace_a_silent_leader_after_one_election_timeout() {
    let (mut cluster, leader) = sleeping(3);
    cluster.crash(leader, false);
    pass(&mut cluster, 500);
    assert_eq!(asleep(&cluster), 2, "a short silence wakes no replica");
    pass(&mut cluster, 600);
    assert!(cluster.leader().is_some());
}

#[test]
fn a_sleeping_leader_notices_a_silent_follower() {
    let (mut cluster, leader) = sleeping(3);
    cluster.crash((leader + 1) % 3, false);
    pass(&mut cluster, 8_000);
    assert_eq!((asleep(&cluster), cluster.group(leader).in_sync(cluster.now(), 1_000).len()), (0, 2));
}

#[test]
fn followers_wake_when_the_replica_of_their_sleeping_leader_is_removed() {
    let (mut cluster, leader) = sleeping(3);
    cluster.nodes[leader].as_mut().expect("it runs").replicas.remove(GROUP, &mut Outputs::default());
    cluster.round(leader);
    pass(&mut cluster, 1_500);
    assert!(cluster.leader().is_some_and(|successor| successor != leader));
}

#[test]
fn a_partition_wakes_by_itself_if_the_call_to_wake_is_lost() {
    let (mut cluster, leader) = sleeping(3);
    cluster.nodes[leader].as_mut().expect("it runs").replicas.remove(GROUP, &mut Outputs::default());
    cluster.round(leader);
    cluster.messages.clear();
    pass(&mut cluster, 3_000);
    assert_eq!((asleep(&cluster), cluster.leader()), (2, None));
    for _ in 0..2 * RaftSettings::default().sleep_ticks + 20 {
        cluster.wait(100);
        cluster.drain();
    }
    assert!(cluster.leader().is_some());
}

#[test]
fn a_broker_that_connects_again_wakes_the_followers_that_missed_its_call() {
    let (mut cluster, leader) = sleeping(3);
    cluster.nodes[leader].as_mut().expect("it runs").replicas.remove(GROUP, &mut Outputs::default());
    cluster.round(leader);
    cluster.messages.clear();
    let now = cluster.now();
    for follower in (0..3).filter(|number| *number != leader) {
        cluster.nodes[leader].as_mut().expect("it runs").replicas.peer_up(now, id(follower));
    }
    pass(&mut cluster, 1_500);
    assert!(cluster.leader().is_some());
}

#[test]
fn a_sleeping_leader_that_is_cut_off_steps_down_after_two_election_timeouts() {
    let (mut cluster, leader) = sleeping(3);
    cluster.cut_links.extend((0..3).flat_map(|other| [(id(leader).0, other), (other, id(leader).0)]));
    pass(&mut cluster, 1_900);
    assert!(!cluster.group(leader).is_leader());
}

#[test]
fn a_partition_stays_awake_beside_a_broker_that_sends_no_pulses() {
    let (mut cluster, leader) = sleeping(3);
    let earlier = (leader + 1) % 3;
    cluster.crash(earlier, false);
    cluster.disconnect(earlier);
    cluster.settings.idle_ticks = u64::MAX;
    cluster.start(earlier).expect("the disk is fine");
    (0..3).for_each(|number| cluster.connect(number));
    let sleeps = |cluster: &Cluster| cluster.nodes.iter().flatten().map(|node| node.replicas.sleeps()).sum::<u64>();
    let before = sleeps(&cluster);
    pass(&mut cluster, 8_000);
    assert_eq!((sleeps(&cluster), cluster.leader()), (before, Some(leader)));
}

#[test]
fn messages_about_sleep_keep_their_bytes() {
    let (term, last) = (crate::ids::Term(3), crate::ids::Index(258));
    let sleep = [&[1][..], &[7, 0, 0, 0, 0, 0, 0, 0], &[3, 0, 0, 0, 0, 0, 0, 0], &[2, 1, 0, 0, 0, 0, 0, 0]].concat();
    let wake = vec![2, 7, 0, 0, 0, 0, 0, 0, 0];
    for (message, bytes) in [
        (SleepMessage::Pulse(None), vec![0]),
        (SleepMessage::WakeAll, vec![3]),
        (SleepMessage::Sleep(GROUP, term, last), sleep),
        (SleepMessage::Wake(GROUP), wake),
    ] {
        assert_eq!((message.encode().to_vec(), SleepMessage::decode(bytes.clone().into())), (bytes, Some(message)));
        assert_eq!(SleepMessage::decode(message.encode().slice(..message.encode().len() - 1)), None);
    }
}

#[test]
fn followers_learn_of_the_last_commit_within_ten_milliseconds() {
    let (mut cluster, leader) = sleeping(3);
    for _ in 0..5 {
        assert!(cluster.propose(leader));
        assert!(pass(&mut cluster, 10) <= 4, "one empty append for each follower, and perhaps a heartbeat");
        let commit = cluster.group(leader).last_proposed();
        assert_eq!([0, 1, 2].map(|number| cluster.group(number).view().commit), [commit; 3]);
    }
}

#[test]
fn all_replicas_of_an_idle_partition_write_one_recovery_point_and_then_stay_asleep() {
    let (mut cluster, _) = sleeping(3);
    (cluster.settings.recovery_point_bytes, cluster.segment_bytes_max) = (32_000, u64::MAX);
    (0..3).for_each(|number| cluster.crash(number, false));
    (0..3).for_each(|number| cluster.start(number).expect("the disk is fine"));
    (0..3).for_each(|number| cluster.connect(number));
    super::stories::write(&mut cluster, 10);
    pass(&mut cluster, 12_000);
    assert_eq!((asleep(&cluster), pass(&mut cluster, 4_000)), (3, 0));
    for disk in &cluster.disks {
        assert_eq!(
            disk.files.keys().filter(|file| matches!(file, crate::disk::FileName::Index { log_id: GROUP, .. })).count(),
            1
        );
    }
}

#[test]
fn a_leader_wakes_with_the_members_that_it_had_when_it_fell_asleep() {
    let (mut cluster, leader) = sleeping(3);
    let (voter, removed) = ((leader + 1) % 3, (leader + 2) % 3);
    let (now, mut members) = (cluster.now(), cluster.group(leader).members().clone());
    members.epoch += 1;
    members.list.remove(removed);
    cluster.crash(removed, false);
    for number in [leader, voter] {
        cluster.nodes[number].as_mut().expect("it runs").replicas.set_members(now, GROUP, &members);
        cluster.round(number);
    }
    pass(&mut cluster, 4_000);
    assert!(cluster.group(leader).is_packed());
    assert!(cluster.propose(leader));
    pass(&mut cluster, 10);
    assert_eq!(cluster.acked.len(), 2);
}

/// Packing restarts the numbers of raft's writes. An old write that ends afterwards would report newer ones as durable.
#[test]
fn a_follower_stays_awake_until_its_new_term_is_durable() {
    let (mut alone, term) = (Alone::leader(), Term(3));
    let mut heartbeat = answer(MessageType::MsgHeartbeat, 0);
    heartbeat.term = term.0;
    alone.hear(PEER, &heartbeat);
    alone.round();
    let may_sleep = |alone: &Alone| alone.replicas.group(GROUP).expect("it was created").may_sleep_with(PEER, term, Index(2));
    assert!(!may_sleep(&alone));
    alone.complete_disk();
    assert!(may_sleep(&alone));
}

#[test]
fn a_pulse_tells_of_a_strain_in_a_further_byte() {
    for is_strained in [false, true] {
        let pulse = SleepMessage::Pulse(Some(is_strained));
        assert_eq!((pulse.encode().to_vec(), SleepMessage::decode(pulse.encode())), (vec![0, is_strained.into()], Some(pulse)));
    }
}
