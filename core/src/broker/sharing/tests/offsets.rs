//! Tests where a group begins in new partitions, and the start offsets and lags that administrators see and set.

use super::*;
use crate::broker::sharing::calls::Purpose;
use crate::broker::sharing::message::Question;
use crate::share::Progress;

const LATEST: [(&str, &str); 1] = [("share.auto.offset.reset", "latest")];

/// The start offset and the lag of each partition, as Kafka's clients see them.
fn figures(queue: &mut Queue, version: i16) -> Vec<(i64, i64)> {
    let groups = vec![describe_share_group_offsets::request::Groups { group_id: "g".into(), topics: None }];
    let answer = queue.rig.ask(&describe_share_group_offsets::Request { groups }, version);
    answer.groups[0].topics.iter().flat_map(|topic| &topic.partitions).map(|one| (one.start_offset, one.lag)).collect()
}

fn grow(queue: &mut Queue, count: i32) {
    let topics = vec![create_partitions::request::Topics { name: "jobs".into(), count, assignments: None }];
    queue.rig.send(&create_partitions::Request { topics, timeout_ms: 1_000, validate_only: false }, 3);
    queue.rig.advance(1_000);
    queue.partitions = count;
}

fn recreate(queue: &mut Queue) {
    queue.rig.ask(&delete_topics::Request { topic_names: vec!["jobs".into()], timeout_ms: 1_000, ..Default::default() }, 4);
    // The coordinator removes the states of the deleted topic.
    queue.rig.advance(3_000);
    queue.topic_id = queue.rig.topic("jobs", queue.partitions, &[]).into();
}

#[test]
fn added_partitions_and_a_recreated_topic_begin_at_0() {
    for (is_recreated, stops, restarts) in (0..8).map(|bits| (bits & 1 > 0, bits & 2 > 0, bits & 4 > 0)) {
        let (mut queue, case) = (Queue::new(&LATEST), format!("recreated {is_recreated}, stops {stops}, restarts {restarts}"));
        queue.produce(5);
        assert_eq!(queue.fetch("a", 99), []);
        if stops {
            queue.heartbeat(-1);
        }
        let expected = if is_recreated {
            recreate(&mut queue);
            vec![0]
        } else {
            grow(&mut queue, 3);
            vec![5, 0, 0]
        };
        queue.produce(20);
        if restarts {
            queue = queue.restart();
        }
        assert_eq!(figures(&mut queue, 1), expected.iter().map(|start| (*start, 20)).collect::<Vec<_>>(), "{case}");
        queue.heartbeat(0);
        let mut got = Vec::new();
        (0..3).for_each(|_| got.extend(queue.fetch("b", 20)));
        got.sort_by(|a, b| b.cmp(a));
        assert_eq!(got, expected.iter().map(|start| (*start, start + 19, 1)).collect::<Vec<_>>(), "{case}");
    }
}

#[test]
fn an_old_partition_follows_the_setting_even_if_its_neighbours_have_offsets() {
    let mut queue = Queue::with(2, &[], &LATEST);
    queue.produce(5);
    queue.partitions = 1;
    queue.fetch("a", 9);
    queue.partitions = 2;
    assert_eq!(queue.fetch("a", 9), []);
    assert_eq!(figures(&mut queue, 1), [(5, 0), (5, 0)]);
}

#[test]
fn a_reset_introduces_a_topic_and_a_deletion_of_the_offsets_ends_that() {
    let mut queue = Queue::new(&LATEST);
    let delete = |queue: &mut Queue| {
        queue.heartbeat(-1);
        let topics = vec![delete_share_group_offsets::request::Topics { topic_name: "jobs".into() }];
        let answer = queue.rig.ask(&delete_share_group_offsets::Request { group_id: "g".into(), topics }, 0);
        assert_eq!((answer.responses[0].error_code, figures(queue, 1)), (0, vec![]));
    };
    delete(&mut queue);
    grow(&mut queue, 2);
    assert_eq!(alter(&mut queue, 0), 0);
    grow(&mut queue, 3);
    queue.produce(4);
    assert_eq!(figures(&mut queue, 1), [(0, 4), (0, 4)], "partition 1 is older than the reset");
    queue.heartbeat(0);
    delete(&mut queue);
    recreate(&mut queue);
    queue.produce(4);
    queue.heartbeat(0);
    assert_eq!(queue.fetch("a", 99), []);
}

#[test]
fn every_client_sees_the_exact_figures_from_the_first_fetch_on() {
    let mut queue = Queue::new(&LATEST);
    queue.fetch("a", 9);
    queue.produce(9);
    assert_eq!(figures(&mut queue, 1), [(0, 9)]);
    queue.fetch("a", 9);
    queue.acknowledge("a", (0, 1), Accept);
    assert_eq!(figures(&mut queue, 1), [(2, 7)]);
    queue.acknowledge("a", (2, 8), Accept);
    assert_eq!(figures(&mut queue, 1), [(9, 0)]);
}

#[test]
fn deleted_records_leave_the_lag_unless_a_member_holds_them() {
    let mut queue = Queue::new(&[]);
    queue.produce(100);
    queue.fetch("a", 10);
    queue.acknowledge("a", (0, 7), Release);
    queue.delete_records(95);
    assert_eq!(figures(&mut queue, 1), [(8, 7)]);
    queue.rig.close();
    queue.heartbeat(-1);
    assert_eq!(alter(&mut queue, 3), 0);
    assert_eq!((figures(&mut queue, 1), figures(&mut queue, 0)[0].0), (vec![(95, 5)], 95));
    queue.rig.broker.measure_group_lag(queue.rig.now);
    queue.rig.advance(1);
    let metrics = queue.rig.broker.metrics(queue.rig.now).shares.partitions.remove(0);
    assert_eq!((metrics.start_offset, metrics.lag), (95, Some(5)));
}

#[test]
fn a_reset_beyond_the_end_is_refused_and_skips_no_later_record() {
    let mut queue = Queue::new(&LATEST);
    queue.produce(17);
    queue.heartbeat(-1);
    for start in [-5, i64::MIN] {
        assert_eq!((alter(&mut queue, start), figures(&mut queue, 1)), (0, vec![(-1, -1)]));
    }
    assert_eq!(alter(&mut queue, 17), 0);
    for start in [18, 1_000, i64::MAX] {
        assert_eq!(alter(&mut queue, start), ErrorCode::OffsetOutOfRange.code());
    }
    queue.produce(1);
    assert_eq!((figures(&mut queue, 1), queue.fetch("a", 9)), (vec![(17, 1)], vec![(17, 17, 1)]));
}

/// Stores a state for the first partition, which has none yet.
fn store(queue: &mut Queue, progress: Progress) {
    let coordinator = queue.rig.view().cluster.log_of(crate::coordinator::group::TOPIC, 0).expect("it exists");
    let question = Question::Store { key: queue.key(), expected: 0, progress };
    let purpose = Purpose::Reminder(queue.key());
    queue.rig.broker.call(queue.rig.now, coordinator, question, purpose);
    queue.rig.advance(200);
}

#[test]
fn an_old_reset_beyond_the_end_shows_and_ends_with_the_next_fetch() {
    let mut queue = Queue::new(&LATEST);
    queue.produce(17);
    store(&mut queue, Progress::at(1_000).stamped(7, -1));
    assert_eq!(figures(&mut queue, 1), [(1_000, -1)]);
    assert_eq!(queue.fetch("a", 9), []);
    assert!(queue.rig.broker.notices.warnings.iter().any(|line| line.contains("reset to offset 1000, beyond the end")));
    queue = queue.restart();
    queue.produce(1);
    assert_eq!((figures(&mut queue, 1), queue.fetch("a", 9)), (vec![(17, 1)], vec![(17, 17, 1)]));
}

#[test]
fn a_leader_with_a_short_log_leaves_a_checked_reset_alone() {
    for progress in [Progress::reset(20, 7), Progress::at(17).stamped(7, -1)] {
        let mut queue = Queue::new(&LATEST);
        queue.produce(17);
        store(&mut queue, progress.clone());
        assert_eq!((queue.fetch("a", 9), figures(&mut queue, 1)), (vec![], vec![(progress.end, 0)]));
        assert!(!queue.rig.broker.notices.warnings.iter().any(|line| line.contains("beyond the end")));
    }
}
