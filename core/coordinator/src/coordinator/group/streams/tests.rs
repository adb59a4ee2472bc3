//! Tests the members of streams groups against the real coordinator. The probe compares single answers with Kafka's.

use crate::coordinator::group::rig::Rig;
use crate::coordinator::group::{Question, StreamsAnswer};
use crate::protocol::messages::streams_group_heartbeat::{Request, request};

mod assignor;
mod members;
mod topics;

/// A coordinator that assigns at once, with the topic `t` and its changelog `c`.
fn rig(partitions: i32) -> Rig {
    let mut rig = Rig::new(&[
        ("group.streams.assignment.interval.ms", "0"),
        ("group.streams.initial.rebalance.delay.ms", "0"),
        ("group.streams.max.size", "3"),
    ]);
    rig.world.finalize();
    rig.world.create_topic("t", partitions);
    rig.world.create_topic("c", partitions);
    rig
}

/// Reads `t`, and has the changelog `c`.
fn counter() -> request::Subtopologies {
    request::Subtopologies {
        subtopology_id: "0".into(),
        source_topics: vec!["t".into()],
        state_changelog_topics: vec![request::StateChangelogTopics { name: "c".into(), ..Default::default() }],
        ..Default::default()
    }
}

fn beat(member: &str, member_epoch: i32) -> Request {
    Request { group_id: "g".into(), member_id: member.into(), member_epoch, ..Request::default() }
}

/// A heartbeat that names these active tasks, and no standby.
fn report(member: &str, epoch: i32, active: &[i32]) -> Request {
    let active = active.iter().map(|task| request::ActiveTasks { subtopology_id: "0".into(), partitions: vec![*task] });
    Request {
        active_tasks: Some(active.collect()),
        standby_tasks: Some(vec![]),
        warmup_tasks: Some(vec![]),
        ..beat(member, epoch)
    }
}

fn join(member: &str) -> Request {
    join_with(member, vec![counter()])
}

fn join_with(member: &str, subtopologies: Vec<request::Subtopologies>) -> Request {
    let topology = Some(request::Topology { epoch: 0, subtopologies });
    Request { topology, rebalance_timeout_ms: 10_000, process_id: Some(member.into()), ..report(member, 0, &[]) }
}

fn send(rig: &mut Rig, request: Request) -> Box<StreamsAnswer> {
    rig.call(0, Question::StreamsGroupHeartbeat(Box::new(request))).try_into().expect("its answer")
}

/// The epoch, and the active tasks if the answer has tasks.
fn told(rig: &mut Rig, request: Request) -> (i32, Option<Vec<i32>>) {
    let answer = send(rig, request).response;
    assert_eq!(answer.error_message, None);
    (answer.member_epoch, answer.active_tasks.map(|all| all.into_iter().flat_map(|one| one.partitions).collect()))
}
