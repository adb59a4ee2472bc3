//! Tests a follower whose disk loses records that it had reported as fsynced. The follower must get them back, although no
//! producer writes.

use super::cluster::{Cluster, GROUP};
use super::sending::{Alone, NOW, OTHER, PEER, answer};
use super::stories::write;
use crate::disk::FileName;
use crate::ids::{BrokerId, Index};
use crate::mutant::Mutant;
use crate::raft::RaftGroup;
use raft::eraftpb::{Message, MessageType};

/// The appends that a leader sends to a follower that connects again and answers a heartbeat: where each begins, and its entries.
fn probes(alone: &mut Alone) -> Vec<(u64, Vec<u64>)> {
    alone.sent.clear();
    alone.hear(PEER, &answer(MessageType::MsgHeartbeatResponse, 0));
    appends(alone)
}

fn appends(alone: &mut Alone) -> Vec<(u64, Vec<u64>)> {
    alone.round();
    let is_append = |message: &&Message| message.get_msg_type() == MessageType::MsgAppend && message.to == PEER.peer();
    let sent = core::mem::take(&mut alone.sent);
    sent.iter().filter(is_append).map(|append| (append.index, append.entries.iter().map(|e| e.index).collect())).collect()
}

fn group(alone: &Alone) -> &RaftGroup {
    alone.replicas.group(GROUP).expect("it was created")
}

fn in_sync(alone: &Alone) -> Vec<BrokerId> {
    group(alone).in_sync(NOW, 30_000)
}

fn reconnect(alone: &mut Alone) {
    alone.replicas.peer_down(NOW, PEER);
    alone.replicas.peer_up(NOW, PEER);
    alone.round();
}

#[test]
fn a_leader_probes_a_follower_that_connects_again_until_it_answers() {
    let mut alone = Alone::leader();
    assert_eq!(probes(&mut alone), [], "the follower has acknowledged everything");
    reconnect(&mut alone);
    assert_eq!(probes(&mut alone), [(2, vec![])]);
    assert_eq!(probes(&mut alone), [(2, vec![])], "the first probe may be lost");
    alone.hear(PEER, &answer(MessageType::MsgAppendResponse, 2));
    assert_eq!(probes(&mut alone), []);
    assert_eq!(in_sync(&alone), [BrokerId(0), PEER, OTHER]);
}

#[test]
fn a_follower_that_lost_an_acknowledged_record_is_out_of_sync_and_gets_it_again() {
    let mut alone = Alone::leader();
    reconnect(&mut alone);
    assert_eq!(probes(&mut alone), [(2, vec![])]);
    let mut rejection = answer(MessageType::MsgAppendResponse, 2);
    (rejection.reject, rejection.reject_hint, rejection.log_term) = (true, 1, 1);
    alone.hear(PEER, &rejection);
    assert_eq!(appends(&mut alone), [(1, vec![2])]);
    assert_eq!(in_sync(&alone), [BrokerId(0), OTHER]);
    let held = |alone: &Alone| group(alone).positions().find(|(broker, _)| *broker == PEER).map(|(_, index)| index);
    assert_eq!(held(&alone), Some(Index(1)));
    alone.hear(PEER, &answer(MessageType::MsgAppendResponse, 2));
    assert_eq!(held(&alone), Some(Index(2)));
    assert_eq!(in_sync(&alone), [BrokerId(0), PEER, OTHER]);
}

#[test]
fn a_follower_whose_disk_lost_fsynced_records_catches_up_without_a_new_write() {
    for seed in 0..20 {
        let mut cluster = Cluster::new(seed, 3, Mutant::None);
        write(&mut cluster, 10);
        cluster.settle();
        let leader = cluster.elect();
        let follower = (leader + 1) % 3;
        let segment = |file: &FileName| matches!(file, FileName::Segment { log_id: GROUP, .. });
        let before: Vec<(FileName, usize)> =
            cluster.disks[follower].files.iter().filter(|(file, _)| segment(file)).map(|(f, mem)| (*f, mem.data.len())).collect();
        write(&mut cluster, 2);
        let last = cluster.group(leader).log().last_index();
        while !cluster.group(leader).positions().all(|(_, held)| held == last) {
            cluster.step();
        }
        cluster.crash(follower, false);
        cluster.disks[follower].files.retain(|file, _| !segment(file) || before.iter().any(|(old, _)| old == file));
        for (file, length) in before {
            cluster.disks[follower].files.get_mut(&file).expect("it is there").data.truncate(length);
        }
        cluster.disconnect(follower);
        cluster.come_back(follower);
        // If the meta log calls these records durable, the replica stays offline until it has them back.
        let group = cluster.nodes[follower].as_ref().and_then(|node| node.replicas.group(GROUP));
        assert!(group.is_none_or(|group| group.log().last_index() < last));
        cluster.connect(follower);
        cluster.run(20_000);
        assert_eq!(cluster.group(follower).log().last_index(), cluster.group(leader).log().last_index(), "seed {seed}");
    }
}
