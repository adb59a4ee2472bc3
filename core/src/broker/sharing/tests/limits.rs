//! Tests of the limits and costs of share groups.

use super::super::partitions::REVIEW_MS;
use super::*;
use crate::ids::ConnectionId;
use crate::limits::{
    SHARE_PARTITIONS_MAX, SHARE_READS_KEPT_MAX, SHARE_RECORDS_MAX, SHARE_SESSIONS_PER_CONNECTION_MAX, SHARE_WRITE_MS_MAX,
};

#[test]
fn locks_end_at_their_limit_and_a_huge_batch_is_cut() {
    let mut queue = Queue::new(&[("share.partition.max.record.locks", "100")]);
    queue.produce(SHARE_RECORDS_MAX + 50);
    assert_eq!((queue.fetch("a", 500), queue.fetch("b", 1)), (vec![(0, 99, 1)], vec![]));
    queue.acknowledge("a", (0, 0), Accept);
    let whole_batches = share_fetch::Request { share_acquire_mode: 0, ..queue.request("b", 1) };
    assert_eq!(acquired(&queue.ask(&whole_batches)), [(100, SHARE_RECORDS_MAX, 1)]);
    assert_eq!(queue.restart().fetch("a", 1), [(1, 1, 2)]);
}

#[test]
fn sessions_and_share_partitions_have_limits_and_unused_state_goes() {
    let mut queue = Queue::new(&[]);
    queue.rig.broker.sharing.loaded = SHARE_PARTITIONS_MAX;
    let request = queue.request("a", 1);
    assert_eq!(queue.ask(&request).responses[0].partitions[0].error_code, ErrorCode::KafkaStorageError.code());
    queue.rig.broker.sharing.loaded = 0;
    for member in 2..=201 {
        queue.rig.connection = ConnectionId(member);
        let request = queue.request(&member.to_string(), 1);
        assert_eq!(queue.ask(&request).error_code, if member > 200 { ErrorCode::ShareSessionLimitReached.code() } else { 0 });
    }
    queue.rig.advance(2 * REVIEW_MS + 1);
    assert_eq!((queue.rig.broker.sharing.loaded, queue.rig.broker.sharing.next_deadline()), (0, None));
}

#[test]
fn one_connection_cannot_take_all_sessions() {
    let (mut queue, full) = (Queue::new(&[]), ErrorCode::ShareSessionLimitReached.code());
    let mut ask = |connection, member: &str, share_session_epoch| {
        queue.rig.connection = ConnectionId(connection);
        let request = share_fetch::Request { share_session_epoch, ..queue.request(member, 1) };
        queue.ask(&request).error_code
    };
    for member in 0..SHARE_SESSIONS_PER_CONNECTION_MAX {
        assert_eq!(ask(1, &member.to_string(), 0), 0);
    }
    assert_eq!([ask(1, "a", 0), ask(2, "a", 0)], [full, 0]);
    assert_eq!([ask(1, "a", 0), ask(2, "a", 1)], [full, 0], "a refusal leaves the member's session open");
    assert_eq!(ask(1, "0", 0), 0, "a member may replace its own session");
    assert_eq!([ask(1, "0", -1), ask(1, "b", 0)], [0, 0], "a closed session makes room");
}

#[test]
fn a_response_waits_for_the_commit_and_an_unsent_delivery_does_not_count() {
    let mut queue = Queue::new(&[]);
    queue.produce(2);
    queue.fetch("a", 1);
    queue.rig.fsync_stalls = true;
    let request = share_fetch::Request { max_records: 1, ..queue.verdict("a", (0, 0), Accept) };
    let number = queue.rig.send(&request, 2);
    queue.rig.advance(SHARE_WRITE_MS_MAX - 1);
    assert_eq!(queue.answer(number), None);
    queue.rig.advance(1);
    let answer = queue.answer(number).expect("its time is over");
    assert_eq!(
        (acquired(&answer), answer.responses[0].partitions[0].acknowledge_error_code),
        (vec![], ErrorCode::RequestTimedOut.code())
    );
    queue.rig.release_fsyncs();
    assert_eq!(queue.fetch("b", 9), [(1, 1, 1)]);
}

#[test]
fn a_record_goes_to_the_oldest_fetch_and_costs_the_others_nothing() {
    let looks_at_requests = |members: usize| {
        let mut queue = Queue::new(&[]);
        let wait = |member: usize| {
            let request = share_fetch::Request { max_wait_ms: 500, ..queue.request(&member.to_string(), 9) };
            queue.rig.send(&request, 2)
        };
        let numbers: Vec<u64> = (0..members).map(wait).collect();
        let before = queue.rig.broker.parking.revision();
        queue.produce(1);
        assert_eq!(numbers.iter().filter(|number| queue.answer(**number).is_some()).collect::<Vec<_>>(), [&numbers[0]]);
        queue.rig.broker.parking.revision() - before
    };
    assert_eq!(looks_at_requests(3), looks_at_requests(30));
}

#[test]
fn one_read_serves_many_fetches_and_the_broker_keeps_few_reads() {
    let mut queue = Queue::new(&[]);
    (0..20).for_each(|_| queue.produce(1));
    queue = queue.restart();
    queue.fetch("a", 1);
    queue.rig.reads.clear();
    (1..20).for_each(|offset| assert_eq!(queue.fetch("a", 1), [(offset, offset, 1)]));
    assert_eq!(queue.rig.reads, [0u32; 0]);
    let mut queue = Queue::with(i32::try_from(SHARE_READS_KEPT_MAX).expect("few") + 1, &[], &[]);
    queue.produce(1);
    while !queue.fetch("a", 500).is_empty() {}
    let shares = queue.rig.broker.local.partitions.iter().flat_map(|partition| partition.shares.values());
    assert_eq!(shares.filter(|share| share.read.serves(0..1)).count(), SHARE_READS_KEPT_MAX);
}

#[test]
fn a_member_above_its_quota_can_acknowledge_and_gets_no_records() {
    use alter_client_quotas::request::{Entity, Entries, Ops};
    let mut queue = Queue::new(&[]);
    let ops = vec![Ops { key: "consumer_byte_rate".into(), value: 100.0, remove: false }];
    let entries = vec![Entries { entity: vec![Entity { entity_type: "user".into(), entity_name: None }], ops }];
    queue.rig.ask(&alter_client_quotas::Request { entries, validate_only: false }, 1);
    queue.produce(200);
    queue.fetch("a", 1);
    let request = share_fetch::Request { max_records: 1, ..queue.verdict("a", (0, 0), Accept) };
    assert!(queue.ask(&request).throttle_time_ms > 0);
    assert_eq!(queue.describe(), "start=1 lag=199 locked=0 dead=0");
}

/// Each member holds one record, no two are neighbours, and all finish within half a second.
#[test]
fn the_stored_bytes_grow_at_most_linearly_from_100_to_1000_members() {
    let stored_bytes = |members: i64| {
        let mut queue = Queue::new(&[("share.record.lock.duration.ms", "60000")]);
        queue.rig.broker.settings.given.remove("group.share.max.share.sessions");
        (0..members / 10).for_each(|_| queue.produce(20));
        let accept = |queue: &mut Queue, offset: i64| {
            let request = queue.verdict(&(offset / 2).to_string(), (offset, offset), Accept);
            queue.rig.send(&request, 2);
            queue.rig.advance((500 * (offset / 2 + 1) / members - 500 * (offset / 2) / members).unsigned_abs());
        };
        for member in 0..members {
            queue.rig.connection = ConnectionId(member.unsigned_abs());
            let request = queue.request(&member.to_string(), 2);
            queue.rig.send(&request, 2);
        }
        let before = queue.rig.broker.local.partitions.traffic().bytes_in;
        for first in 0..2 {
            (0..members).for_each(|member| accept(&mut queue, 2 * member + first));
        }
        assert_eq!(queue.describe(), format!("start={} lag=0 locked=0 dead=0", 2 * members));
        queue.rig.broker.local.partitions.traffic().bytes_in - before
    };
    let (few, many) = (stored_bytes(100), stored_bytes(1_000));
    assert!(many <= 10 * few, "{few} and {many} bytes");
}
