//! Tests of locks, counts, starts, gaps and the end of a group's state.

use super::*;

#[test]
fn a_lock_excludes_other_members_until_it_expires_and_a_renewal_extends_it() {
    let mut queue = Queue::new(&[]);
    queue.produce(3);
    assert_eq!((queue.fetch("a", 9), queue.fetch("b", 9)), (vec![(0, 2, 1)], vec![]));
    assert_eq!(queue.acknowledge("b", (0, 0), Accept), ErrorCode::InvalidRecordState);
    queue.rig.advance(600);
    assert_eq!(queue.acknowledge("a", (1, 1), Renew), ErrorCode::None);
    queue.rig.advance(600);
    assert_eq!(queue.fetch("b", 9), [(0, 0, 2), (2, 2, 2)]);
    assert_eq!(queue.acknowledge("a", (1, 2), Accept), ErrorCode::InvalidRecordState);
    assert_eq!(queue.describe(), "start=0 lag=3 locked=3 dead=0");
    queue.rig.close();
    assert_eq!(queue.describe(), "start=0 lag=3 locked=0 dead=0");
    queue.rig.broker.measure_group_lag(queue.rig.now);
    queue.rig.advance(1);
    let metrics = queue.rig.broker.metrics(queue.rig.now).shares;
    assert_eq!((metrics.sessions, metrics.delivered, metrics.renewed, metrics.expired_locks), (0, 5, 1, 2));
    assert!(metrics.partitions[0].lag == Some(3) && metrics.partitions[0].lag_ms > Some(1_200), "{metrics:?}");
}

#[test]
fn a_restart_keeps_acceptances_and_counts_and_exhausts_no_record() {
    let mut queue = Queue::new(&[("share.delivery.count.limit", "2")]);
    queue.produce(3);
    queue.fetch("a", 9);
    queue.acknowledge("a", (1, 1), Accept);
    queue = queue.restart();
    assert_eq!(queue.fetch("a", 9), [(0, 0, 2), (2, 2, 2)]);
    queue = queue.restart();
    assert_eq!(queue.fetch("a", 1), [(0, 0, 2)]);
    queue.acknowledge("a", (0, 0), Release);
    assert_eq!(queue.describe(), "start=2 lag=1 locked=0 dead=1");
}

#[test]
fn a_record_that_crashes_its_consumers_exhausts_no_neighbour() {
    let mut queue = Queue::new(&[]);
    queue.produce(16);
    while let [(first, last, _)] = queue.fetch("a", 99)[..] {
        queue.acknowledge("a", (first, last), if (first..=last).contains(&5) { Release } else { Accept });
    }
    assert_eq!(queue.describe(), "start=16 lag=0 locked=0 dead=1");
}

#[test]
fn a_group_begins_where_its_setting_says_and_stays_there() {
    for (start, first) in [("earliest", 0), ("latest", 4), ("by_duration:PT2S", 2), ("by_duration:PT0.1S", 4)] {
        let mut queue = Queue::new(&[("share.auto.offset.reset", start)]);
        for _ in 0..2 {
            queue.produce(2);
            queue.rig.advance(1_500);
        }
        queue.fetch("a", 1);
        queue.produce(1);
        assert_eq!(queue.restart().fetch("a", 1)[0].0, first, "{start}");
    }
}

#[test]
fn a_group_passes_deleted_and_compacted_records() {
    let topic = [("cleanup.policy", "compact,delete"), ("segment.ms", "10"), ("min.cleanable.dirty.ratio", "0")];
    let mut queue = Queue::with(1, &topic, &[]);
    queue.produce(4);
    queue.fetch("a", 3);
    queue.acknowledge("a", (1, 2), Release);
    queue.delete_records(2);
    assert_eq!((queue.fetch("b", 1), queue.acknowledge("a", (0, 0), Accept)), (vec![(2, 2, 2)], ErrorCode::None));
    queue.produce(1);
    queue.produce(1);
    queue.rig.advance(5_000);
    queue = queue.restart();
    assert_eq!(queue.fetch("a", 9), [(5, 5, 1)]);
    assert_eq!(queue.describe(), "start=5 lag=1 locked=1 dead=0");
}

#[test]
fn a_full_partition_does_not_starve_the_others() {
    let mut queue = Queue::with(3, &[], &[]);
    queue.produce(50);
    let firsts: Vec<i64> = (0..6).map(|_| queue.fetch("a", 2)[0].0).collect();
    assert_eq!(firsts, [0, 0, 0, 2, 2, 2]);
}

#[test]
fn a_reset_wins_over_a_session_that_outlives_its_member() {
    let mut queue = Queue::new(&[]);
    queue.produce(4);
    queue.fetch("a", 9);
    assert_eq!(alter(&mut queue, 1), ErrorCode::NonEmptyGroup.code());
    queue.heartbeat(-1);
    assert_eq!(alter(&mut queue, 1), 0);
    assert_eq!(queue.acknowledge("a", (0, 3), Accept), ErrorCode::NotLeaderOrFollower);
    assert_eq!(queue.fetch("a", 9), [(1, 3, 1)]);
    queue.acknowledge("a", (1, 3), Accept);
    alter(&mut queue, 2);
    queue.rig.advance(super::super::partitions::REVIEW_MS);
    assert_eq!(queue.fetch("a", 9), [(2, 3, 1)]);
}

#[test]
fn the_state_ends_with_its_group_or_its_topic() {
    for deletes_group in [true, false] {
        let mut queue = Queue::new(&[]);
        queue.produce(4);
        queue.fetch("a", 2);
        assert_eq!(queue.rig.broker.listed_progress().count(), 1);
        if deletes_group {
            queue.heartbeat(-1);
            queue.rig.ask(&delete_groups::Request { groups_names: vec!["g".into()] }, 2);
        } else {
            queue
                .rig
                .ask(&delete_topics::Request { topic_names: vec!["jobs".into()], timeout_ms: 1_000, ..Default::default() }, 4);
        }
        queue.rig.advance(2_000);
        assert_eq!((queue.fetch("a", 2), queue.rig.broker.sharing.loaded), (vec![], 0));
        assert_eq!(queue.restart().rig.broker.listed_progress().count(), 0);
    }
}

#[test]
fn a_group_gets_the_new_records_at_offsets_that_the_log_had_lost() {
    let mut queue = Queue::new(&[]);
    queue.produce(2);
    queue.fetch("a", 9);
    // The group has finished records up to offset 5, which the next leader lacks.
    let key = super::super::Key::new(queue.rig.view().cluster.log_of("jobs", 0).expect("created"), &"g".into());
    queue.rig.broker.local.share_mut(&key).and_then(|share| share.window.as_mut()).expect("loaded").skip_to(5);
    queue.acknowledge("a", (0, 0), Accept);
    queue = queue.restart();
    queue.produce(6);
    assert_eq!(queue.fetch("a", 9), [(1, 1, 2), (2, 7, 1)]);
}

#[test]
fn the_rest_of_a_partly_accepted_batch_comes_again_as_a_range_of_its_own() {
    let mut queue = Queue::new(&[]);
    queue.produce(2);
    queue.produce(1);
    queue.fetch("a", 9);
    queue.acknowledge("a", (0, 0), Accept);
    queue.rig.close();
    let whole_batches = share_fetch::Request { share_acquire_mode: 0, batch_size: 9, ..queue.request("b", 9) };
    assert_eq!(acquired(&queue.ask(&whole_batches)), [(1, 1, 2), (2, 2, 2)]);
}

#[test]
fn an_empty_group_lists_a_partition_that_nobody_has_fetched() {
    let mut queue = Queue::new(&[("share.auto.offset.reset", "latest")]);
    queue.produce(2);
    queue.heartbeat(-1);
    queue = queue.restart();
    assert_eq!(queue.describe(), "start=-1 lag=-1 ");
    queue.set("share.auto.offset.reset", "earliest");
    assert_eq!(queue.describe(), "start=0 lag=2 locked=0 dead=0");
    queue.heartbeat(0);
    assert_eq!(queue.fetch("a", 9), [(0, 1, 1)]);
    queue.acknowledge("a", (0, 1), Accept);
    queue.heartbeat(-1);
    assert_eq!(queue.describe(), "start=2 lag=0 locked=0 dead=0");
}

#[test]
fn a_wrong_group_topic_or_acquire_mode_gets_an_error_that_names_it() {
    let mut queue = Queue::new(&[]);
    queue.produce(1);
    let request = share_fetch::Request { share_acquire_mode: 2, ..queue.request("a", 1) };
    assert_eq!(queue.ask(&request).error_code, ErrorCode::InvalidRequest.code());
    let request = share_fetch::Request { group_id: Some("other".into()), ..queue.request("b", 1) };
    let answer = queue.ask(&request).responses.remove(0).partitions.remove(0);
    assert_eq!(answer.error_code, ErrorCode::UnknownTopicOrPartition.code());
    assert!(answer.error_message.is_some_and(|text| text.contains("subscribes")));
    let mut request = queue.request("c", 1);
    request.topics.push(Topics { topic_id: Uuid(77), partitions: vec![Partitions::default()] });
    let answer = queue.ask(&request);
    assert_eq!(
        (answer.responses[0].partitions[0].error_code, acquired(&answer)),
        (ErrorCode::UnknownTopicId.code(), vec![(0, 0, 1)])
    );
}
