//! Tests that snapshots keep the controller's log short, and that a restarted broker rebuilds the same metadata from a snapshot
//! and the records after it.

use super::rig::Rig;
use crate::config::{Change, Edit};
use crate::controller::{ConfigChange, ConfigResource, ConfigTarget, ControllerRequest, TopicRef};
use crate::ids::{BrokerId, LeaderEpoch, LogId, TopicId};
use crate::limits::CONTROLLER_SEGMENT_BYTES_MIN;
use crate::raft::RaftSettings;

fn set(rig: &mut Rig, name: &str, value: &str) {
    let target = ConfigTarget::Other(ConfigResource::Broker(BrokerId(1)));
    let change = ConfigChange { target, change: Change::Edit(vec![(name.into(), Edit::Set(value.into()))]) };
    let request = ControllerRequest::AlterConfigs { changes: vec![change], validate_only: false };
    rig.broker.local.controller.submit(rig.now, request, None);
    rig.advance(1);
}

fn delete(rig: &mut Rig, topic: &str) {
    let topics = vec![TopicRef { name: Some(topic.into()), id: TopicId(0) }];
    rig.broker.local.controller.submit(rig.now, ControllerRequest::DeleteTopics { topics, timeout_ms: 1000 }, None);
    rig.advance(1);
}

/// Snapshots after every few commands.
fn rig() -> Rig {
    Rig::with_raft(&[], RaftSettings { controller_segment_bytes_min: 300, ..RaftSettings::default() })
}

#[test]
fn a_snapshot_takes_the_place_of_the_commands_before_it() {
    let mut rig = Rig::new();
    rig.topic("kept", 2, &[("retention.ms", "7")]);
    for n in 0..400 {
        set(&mut rig, "no.such.key", &format!("{n}{}", "x".repeat(10_000)));
    }
    let (state, bytes) = (rig.broker.cluster().clone(), rig.controller_bytes());
    assert!(bytes < 1024 * 1024 + 2 * state.encode().len(), "4 MB of changes, {bytes} bytes");
    let rig = rig.restart();
    let found = rig.broker.cluster();
    assert_eq!(found.topic("kept"), state.topic("kept"));
    let resource = ConfigResource::Broker(BrokerId(1));
    assert_eq!(found.configs(&resource), state.configs(&resource));
    let served = rig.broker.local.replicas.groups().filter(|raft| raft.is_serving()).count();
    assert_eq!(served, 3, "the controller's log and both partitions");
}

#[test]
fn the_long_log_of_an_earlier_version_is_replaced_at_once() {
    let mut rig = Rig::with_raft(&[], RaftSettings { controller_segment_bytes_min: u64::MAX, ..RaftSettings::default() });
    for n in 0..200 {
        set(&mut rig, "no.such.key", &format!("{n}{}", "x".repeat(10_000)));
    }
    assert!(rig.controller_bytes() > 2_000_000);
    rig.raft = RaftSettings::default();
    let mut rig = rig.restart();
    set(&mut rig, "no.such.key", "5");
    assert!(rig.controller_bytes() < 50_000, "{} bytes", rig.controller_bytes());
}

#[test]
fn a_short_log_has_no_snapshot() {
    let mut rig = Rig::new();
    let value = "x".repeat(10_000);
    let mut changes = 0;
    while rig.controller_snapshots() == 0 {
        set(&mut rig, "no.such.key", &format!("{changes}{value}"));
        changes += 1;
    }
    let bytes = changes * value.len() as u64;
    assert!(
        bytes > CONTROLLER_SEGMENT_BYTES_MIN - 50_000 && bytes < CONTROLLER_SEGMENT_BYTES_MIN + 50_000,
        "after {bytes} bytes"
    );
}

#[test]
fn no_command_of_the_controller_brings_a_removed_log_back() {
    let mut rig = rig();
    let mut most = 0;
    for n in 0..60 {
        rig.topic(&format!("t{n}"), 1, &[]);
        if n >= 2 {
            delete(&mut rig, &format!("t{}", n - 2));
        }
        most = most.max(rig.broker.local.replicas.removed());
        // The controller's, and those of the last topics: also at once after a start, when the deletion may have to be applied
        // again.
        let expect: Vec<LogId> = [LogId::CONTROLLER].into_iter().chain((n.max(1)..n + 2).map(LogId)).collect();
        assert_eq!(rig.folders(), expect, "after topic {n}");
        rig = rig.restart_without_waiting();
        assert_eq!(rig.folders(), expect, "at a start after topic {n}");
        rig.advance(3_000);
    }
    assert!((1..15).contains(&most), "{most} of 58 removed logs were remembered at once");
}

#[test]
fn a_topic_is_created_again_when_epochs_are_used_up() {
    let mut rig = Rig::new();
    rig.topic("a", 1, &[]);
    rig.broker.local.controller.leader_epoch_seen(LeaderEpoch(i32::MAX - 10));
    rig.advance(3_000);
    delete(&mut rig, "a");
    rig.topic("a", 1, &[]);
    assert!(rig.restart().epoch("a") < i32::MAX);
}

#[test]
fn a_removed_log_is_remembered_as_long_as_its_folder_is_there() {
    let mut rig = rig();
    rig.topic("gone", 1, &[]);
    rig.removals_stall = true;
    delete(&mut rig, "gone");
    for n in 0..40 {
        set(&mut rig, "no.such.key", &n.to_string());
    }
    assert!(rig.controller_snapshots() > 0);
    rig.removals_stall = false;
    let rig = rig.restart();
    assert_eq!(rig.folders(), [LogId::CONTROLLER]);
}
