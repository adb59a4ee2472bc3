//! Checks that a full disk harms only writes to it. The check runs when all other faults are over, while small disks are still small.
//!
//! Within the time for recovery, all of this must hold at one moment:
//! - Every broker has the newest metadata.
//! - Every partition has a leader. It has committed its whole log, if that would fit into half the reserve of each follower.
//! - No leader is full while a voter has space for the whole log.
//! - Every replica has deleted the records that its leader has deleted.
//! - Every replica with space for the whole log has caught up.
//!
//! One request of a producer can be larger than a simulated reserve. Its append then waits for space, and the check leaves out
//! that partition.

use crate::cluster::{Cluster, broker_id};
use ottla_core::disk::FileName;
use ottla_core::ids::LogId;
use ottla_core::raft::RaftGroup;

/// The replicas of a log on running brokers.
pub(crate) fn replicas(cluster: &Cluster, log_id: LogId) -> impl Iterator<Item = (usize, &RaftGroup)> {
    (0..cluster.shape.brokers).filter_map(move |node| {
        cluster.broker(node)?.revised_replicas().find(|(_, raft)| raft.id() == log_id).map(|(_, raft)| (node, raft))
    })
}

/// Describes the first thing that does not hold.
pub(crate) fn harm(cluster: &Cluster) -> Option<String> {
    let disks = || (0..cluster.shape.brokers).map(|node| cluster.disk(node));
    let is_judged = |log_id: &LogId| *log_id == LogId::CONTROLLER || !disks().any(|disk| disk.backlog().has(Some(*log_id)));
    disks().flat_map(|disk| disk.logs()).filter(is_judged).find_map(|log_id| harm_to(cluster, log_id))
}

fn harm_to(cluster: &Cluster, log_id: LogId) -> Option<String> {
    let Some((led_by, leader)) =
        replicas(cluster, log_id).filter(|(_, raft)| raft.is_leader()).max_by_key(|(_, raft)| raft.term())
    else {
        return Some(format!("log {log_id} has no leader"));
    };
    let ahead = leader.view();
    // Whether the whole log fits, and leaves so many eighths of the reserve.
    let fits = |node: usize, eighths: u64| {
        let (space, reserve) = cluster.disk(node).space_of(log_id);
        log_id == LogId::CONTROLLER || !space.is_waiting && space.usable_bytes > leader.log().bytes() + reserve * eighths / 8
    };
    let followers =
        || replicas(cluster, log_id).filter(|(node, _)| *node != led_by && leader.members().get(broker_id(*node)).is_some());
    if ahead.commit < ahead.last_index && followers().all(|(node, _)| fits(node, 5)) {
        return Some(format!("broker {led_by} has committed log {log_id} only up to {} of {}", ahead.commit, ahead.last_index));
    }
    let (space, reserve) = cluster.disk(led_by).space_of(log_id);
    let is_full = log_id != LogId::CONTROLLER && space.usable_bytes <= reserve;
    if let Some((node, _)) =
        followers().find(|(node, _)| is_full && fits(*node, 10) && leader.members().is_voter(broker_id(*node)))
    {
        return Some(format!("broker {led_by} is full and still leads log {log_id}, for which broker {node} has space"));
    }
    followers().find_map(|(node, raft)| {
        let own = raft.view();
        let stored = own.commit.min(own.persisted);
        if fits(node, 10) && stored < ahead.commit {
            return Some(format!("broker {node} has space for log {log_id}, and is at {stored} of {}", ahead.commit));
        }
        let has_records = |file: FileName| {
            file.log_id() == Some(log_id) && matches!(file, FileName::Segment { base_offset, .. } if base_offset < own.log_end)
        };
        let is_all_deleted = own.last_index < leader.log().first_index() && own.log_end <= ahead.log_start;
        let keeps = own.log_start < ahead.log_start.min(own.high_watermark)
            || is_all_deleted && cluster.disk(node).files().any(has_records);
        keeps.then(|| format!("broker {node} keeps records of log {log_id} from before offset {}", ahead.log_start))
    })
}
