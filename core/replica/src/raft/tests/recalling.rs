//! Tests that a broker rejoins safely after it has lost its disk. It must not vote twice in one term, or help to elect a leader
//! that lacks committed entries.

use super::cluster::{Cluster, GROUP};
use super::stories::write;
use crate::ids::{BrokerId, Index, LogId, Term};
use crate::log::{Position, Promises};
use crate::mutant::Mutant;
use crate::raft::MessageKind;
use crate::raft::RaftGroup;
use crate::raft::frame::FrameBuilder;
use crate::raft::recall::{RecallMessage, Tell, Told};
use bytes::Bytes;

/// Runs until the promises of a broker's replica are as expected. Panics after many steps.
fn run_until(cluster: &mut Cluster, number: usize, is_it: impl Fn(Promises) -> bool) {
    for _ in 0..400_000 {
        if is_it(cluster.promises(number)) {
            return;
        }
        cluster.step();
    }
    panic!("broker {number} knows of its promises: {:?}", cluster.promises(number));
}

/// Whether a broker runs and all its replicas know their promises.
fn is_whole(cluster: &Cluster, number: usize) -> bool {
    let node = cluster.nodes[number].as_ref();
    let promises = |id| node.and_then(|node| node.replicas.group(id)).map(|group| group.promises());
    [GROUP, LogId::CONTROLLER].into_iter().all(|id| promises(id) == Some(Promises::Known))
}

/// Runs until a broker's replicas know their promises. Panics after many steps.
fn make_whole(cluster: &mut Cluster, number: usize) {
    for _ in 0..400_000 {
        if is_whole(cluster, number) {
            return;
        }
        cluster.step();
    }
    panic!("broker {number} still lacks promises");
}

fn cut(cluster: &mut Cluster, a: usize, b: usize) {
    let id = |number: usize| i32::try_from(number).expect("few");
    cluster.cut_links.insert((id(a), id(b)));
    cluster.cut_links.insert((id(b), id(a)));
}

/// A cluster of three. Broker `.0` led and broker `.2` acknowledged the last entries, and then `.2` lost its disk. Broker `.1`
/// lacks these entries and is the only one that runs.
fn with_one_behind_and_one_wiped(seed: u64, mutant: Mutant) -> (Cluster, usize, usize, usize) {
    let mut cluster = Cluster::new(seed, 3, mutant);
    let leader = cluster.elect();
    write(&mut cluster, 10);
    cluster.run(20_000);
    let leader = cluster.leader().unwrap_or(leader);
    let (behind, wiped) = ((leader + 1) % 3, (leader + 2) % 3);
    cut(&mut cluster, behind, leader);
    cut(&mut cluster, behind, wiped);
    write(&mut cluster, 20);
    let leader = cluster.leader().expect("a leader committed entries");
    assert_ne!(leader, behind, "a broker without connections can't lead");
    let wiped = 3 - leader - behind;
    cluster.wipe(wiped);
    (cluster, leader, behind, wiped)
}

#[test]
fn a_broker_that_lost_its_disk_comes_back_whole() {
    for (seed, brokers) in (0..24).zip([3, 2, 3, 5].into_iter().cycle()) {
        let mut cluster = Cluster::new(seed, brokers, Mutant::None);
        let leader = cluster.elect();
        write(&mut cluster, 40);
        let count = usize::try_from(brokers).expect("few");
        let wiped = if seed % 2 == 0 { leader } else { (leader + 1) % count };
        cluster.wipe(wiped);
        if brokers > 2 {
            write(&mut cluster, 10);
        }
        cluster.come_back(wiped);
        make_whole(&mut cluster, wiped);
        write(&mut cluster, 10);
        cluster.settle();
        // Another broker loses its disk. The first one must count as a full replica now.
        let other = (wiped + 1) % count;
        cluster.wipe(other);
        cluster.come_back(other);
        make_whole(&mut cluster, other);
        write(&mut cluster, 10);
        cluster.settle();
        assert_eq!(cluster.promises(other), Promises::Known, "seed {seed}");
    }
}

#[test]
fn a_replica_without_its_promises_waits_for_all_other_voters() {
    for seed in 0..12 {
        let (mut cluster, leader, behind, wiped) = with_one_behind_and_one_wiped(seed, Mutant::None);
        cluster.crash(leader, true);
        cluster.cut_links.clear();
        cluster.come_back(wiped);
        cluster.run(40_000);
        assert_eq!(cluster.promises(wiped), Promises::Unknown, "seed {seed}");
        assert_eq!(cluster.leader(), None, "seed {seed}: the only other broker lacks acknowledged entries");
        // It continues to ask after a restart.
        cluster.crash(wiped, true);
        cluster.come_back(wiped);
        cluster.run(5_000);
        assert_eq!(cluster.promises(wiped), Promises::Unknown, "seed {seed}");
        cluster.start(leader).expect("its disk is fine");
        cluster.settle();
        assert_eq!(cluster.promises(wiped), Promises::Known, "seed {seed}");
        assert!(cluster.group(behind).view().commit > Index(20));
    }
}

#[test]
fn a_replica_below_its_floor_votes_for_no_candidate_below_it() {
    for seed in 0..12 {
        let (mut cluster, leader, behind, wiped) = with_one_behind_and_one_wiped(seed, Mutant::None);
        cluster.cut_links.clear();
        cut(&mut cluster, behind, leader);
        let term = cluster.group(leader).term();
        cluster.come_back(wiped);
        run_until(&mut cluster, wiped, |promises| promises != Promises::Unknown);
        let Promises::Bounded(floor) = cluster.promises(wiped) else { panic!("seed {seed}: it can't have caught up yet") };
        assert!(floor.index > Index(20), "seed {seed}: {floor:?}");
        assert!(cluster.group(wiped).term() >= term, "seed {seed}: it may have voted in {term}");
        cluster.crash(leader, true);
        cluster.cut_links.clear();
        cluster.run(20_000);
        assert_eq!(cluster.leader(), None, "seed {seed}");
        // Nor does it after a restart.
        cluster.crash(wiped, true);
        cluster.start(wiped).expect("its disk is fine");
        cluster.run(20_000);
        assert_eq!((cluster.promises(wiped), cluster.leader()), (Promises::Bounded(floor), None), "seed {seed}");
        cluster.start(leader).expect("its disk is fine");
        cluster.settle();
        assert_eq!(cluster.promises(wiped), Promises::Known, "seed {seed}");
    }
}

#[test]
fn a_replica_asks_again_for_a_floor_that_was_lost_in_a_power_cut() {
    // The other broker of two named an unacknowledged entry in its answer and then loses it. Without a new floor there could
    // never be a leader.
    for seed in 0..10 {
        let mut cluster = Cluster::new(seed, 2, Mutant::None);
        let leader = cluster.elect();
        write(&mut cluster, 20);
        cluster.run(20_000);
        let leader = cluster.leader().unwrap_or(leader);
        let wiped = 1 - leader;
        cluster.wipe(wiped);
        cluster.disks[leader].is_stalled = true;
        for _ in 0..5 {
            cluster.propose(leader);
        }
        cluster.come_back(wiped);
        run_until(&mut cluster, wiped, |promises| promises != Promises::Unknown);
        cluster.crash(leader, true);
        cluster.disks[leader].is_stalled = false;
        cluster.start(leader).expect("its disk is fine");
        cluster.settle();
        assert_eq!(cluster.promises(wiped), Promises::Known, "seed {seed}");
    }
}

#[test]
fn an_answer_to_a_question_from_before_a_restart_is_ignored() {
    let (mut cluster, leader, _, wiped) = with_one_behind_and_one_wiped(1, Mutant::None);
    cluster.crash(leader, true);
    cluster.cut_links.clear();
    cluster.come_back(wiped);
    cluster.run(20_000);
    let last = Position { term: Term(1), index: Index::BIRTH };
    let told = Told::Something { term: Term(1), last, is_birth: false };
    for round in 1..4 {
        let told = vec![Tell { log_id: GROUP, round, told }];
        let mut frame = FrameBuilder::default();
        frame.other(MessageKind::Recall.number(), RecallMessage::Tell { folder: 3, life: 77, teller: 5, told }.encode());
        let id = |number: usize| BrokerId(i32::try_from(number).expect("few"));
        let frame = Bytes::from(frame.finish().concat());
        for _ in 0..5 {
            cluster.deliver(id(leader), id(wiped), frame.clone());
        }
    }
    cluster.run(5_000);
    assert_eq!(cluster.promises(wiped), Promises::Unknown);
}

#[test]
fn crashes_and_lost_disks_one_at_a_time_lose_nothing() {
    let mut recalled = 0;
    for seed in 0..16 {
        let brokers = if seed % 4 == 3 { 2 } else { 3 };
        let mut cluster = Cluster::new(seed, brokers, Mutant::None);
        let count = usize::try_from(brokers).expect("few");
        write(&mut cluster, 10);
        for _ in 0..25 {
            let number = usize::try_from(cluster.random.below(count as u64)).expect("small");
            match cluster.random.below(8) {
                0 if (0..count).all(|other| other == number || is_whole(&cluster, other)) => {
                    cluster.wipe(number);
                    recalled += 1;
                }
                1 | 2 if cluster.nodes[number].is_some() => {
                    let power_cut = cluster.random.chance(1, 2);
                    cluster.crash(number, power_cut);
                }
                3 => cut(&mut cluster, number, (number + 1) % count),
                4 => cluster.cut_links.clear(),
                _ => {
                    if cluster.nodes[number].is_none() {
                        cluster.come_back(number);
                    }
                }
            }
            for _ in 0..cluster.random.below(3_000) {
                cluster.step();
                if cluster.random.chance(1, 40) {
                    cluster.propose(number);
                }
            }
        }
        cluster.settle();
        write(&mut cluster, 5);
        cluster.settle();
    }
    assert!(recalled > 8, "{recalled}");
}

#[test]
fn a_new_cluster_begins_without_one_of_three_and_that_one_comes_later() {
    let controller = |cluster: &Cluster| {
        let led = |number: &usize| {
            let node = cluster.nodes[*number].as_ref();
            node.and_then(|node| node.replicas.group(LogId::CONTROLLER)).is_some_and(|group| group.is_serving())
        };
        (0..3).find(led)
    };
    for seed in 0..6 {
        let mut cluster = Cluster::new(seed, 3, Mutant::None);
        cluster.wipe(2);
        for _ in 0..200_000 {
            if controller(&cluster).is_some() {
                break;
            }
            cluster.step();
        }
        assert!(controller(&cluster).is_some(), "seed {seed}: two of three brokers are enough");
        assert!(cluster.now_us > 1_000_000 + 1000 * crate::limits::BOOTSTRAP_WAIT_MS, "seed {seed}: only after the wait");
        write(&mut cluster, 5);
        cluster.come_back(2);
        cluster.settle();
        make_whole(&mut cluster, 2);
    }
}

#[test]
fn a_lost_single_replica_begins_empty_and_above_its_earlier_terms() {
    let mut cluster = Cluster::new(1, 1, Mutant::None);
    cluster.wipe(0);
    cluster.come_back(0);
    for _ in 0..1_000 {
        cluster.step();
    }
    assert_eq!(cluster.promises(0), Promises::Unknown, "the controller has not sent its highest term yet");
    let now = cluster.now();
    cluster.nodes[0].as_mut().expect("it runs").replicas.lost_term_known(now, Term(40));
    cluster.elect();
    write(&mut cluster, 5);
    assert_eq!(cluster.promises(0), Promises::Known);
    let replicas = &cluster.nodes[0].as_ref().expect("it runs").replicas;
    assert_eq!(replicas.group(GROUP).map(RaftGroup::term), Some(Term(41)));
    let recalling = replicas.recalling();
    assert_eq!((recalling.lost, recalling.asking), (1, 0));
}
