//! Tests the transaction markers that brokers send to each other, and markers for a topic that is being deleted.

use super::{ANSWERS, MARKERS, Marker, REPEAT_MS, Unfinished};
use crate::api::fetch::tests::fetch_all;
use crate::broker::rig::Rig;
use crate::coordinator::transaction::Producer;
use crate::ids::{BrokerId, LeaderEpoch, LogId};
use crate::limits::MARKERS_PER_ROUND_MAX;
use crate::mutant::Mutant;
use crate::protocol::messages::write_txn_markers::{WriteTxnMarkersRequest, request};
use crate::protocol::{ErrorCode, Text};
use bytes::{BufMut, Bytes, BytesMut};

fn marker(log_id: LogId, producer: i64) -> Bytes {
    let mut message = BytesMut::from(&[MARKERS][..]);
    message.put_u64_le(log_id.0);
    message.put_i64_le(producer);
    message.put_i16_le(0);
    message.put_i64_le(0);
    message.put_i32_le(0);
    message.put_u8(1);
    message.freeze()
}

#[test]
fn a_marker_that_comes_twice_is_written_once() {
    let mut rig = Rig::new();
    rig.topic("orders", 1, &[]);
    let log_id = rig.view().cluster.topic("orders").expect("it was made").partitions[0].log_id;
    let mut out = crate::output::Outputs::default();
    for producer in [7, 7, -1] {
        rig.broker.markers_message(rig.now, BrokerId(1), marker(log_id, producer), &mut out);
    }
    rig.broker.markers_message(rig.now, BrokerId(1), marker(LogId(999), 7), &mut out);
    for damaged in [&b""[..], &[9, 9], &[MARKERS, 1, 2], &[ANSWERS, 1]] {
        rig.broker.markers_message(rig.now, BrokerId(1), Bytes::copy_from_slice(damaged), &mut out);
    }
    rig.advance(REPEAT_MS);
    let written = fetch_all(&mut rig, "orders");
    assert_eq!(written.iter().map(|batch| (batch.producer_id, batch.is_control())).collect::<Vec<_>>(), [(7, true)]);
}

/// With transaction version 0, both transactions have the same producer and epoch.
#[test]
fn a_late_answer_is_not_about_the_next_transaction() {
    let (now, transaction) = (Rig::new().now, (LogId(5), Text::from("tx")));
    let producer = Producer { id: 7, epoch: 0 };
    let unfinished =
        |time_ms| Unfinished { producer, time_ms, is_commit: true, coordinator_epoch: LeaderEpoch(1), logs: [LogId(9)].into() };
    let marker = |time_ms| Marker { log_id: LogId(9), producer, time_ms };
    let after_late_answer = |mutant| {
        let mut broker = Rig::new().broker;
        broker.config.mutant = mutant;
        broker.markers.add(now, transaction.clone(), unfinished(10));
        broker.marker_answered(now, marker(10), 0);
        assert_eq!(broker.markers.ended.len(), 1);
        broker.markers.add(now, transaction.clone(), unfinished(20));
        broker.marker_answered(now, marker(10), 0);
        broker
    };
    let mut broker = after_late_answer(Mutant::None);
    assert_eq!(broker.markers.ended.len(), 1, "the partition has no marker of the second one");
    broker.marker_answered(now, marker(20), 0);
    assert_eq!((broker.markers.ended.len(), broker.markers.next_deadline()), (2, None));
    if cfg!(feature = "mutants") {
        assert_eq!(after_late_answer(Mutant::LateAnswerCounts).markers.ended.len(), 2, "this test can fail");
    }
}

fn write(topic: &str, partitions: Vec<i32>) -> WriteTxnMarkersRequest {
    let topics = vec![request::Topics { name: Text::from(topic), partition_indexes: partitions }];
    let marker = request::Markers { producer_id: 7, producer_epoch: 3, transaction_result: false, topics, ..Default::default() };
    WriteTxnMarkersRequest { markers: vec![marker] }
}

#[test]
fn an_administrator_ends_a_transaction_in_a_partition() {
    let mut rig = Rig::new();
    rig.topic("orders", 1, &[]);
    let answer = rig.ask(&write("orders", vec![0, 1]), 1);
    let codes: Vec<i16> = answer.markers[0].topics[0].partitions.iter().map(|partition| partition.error_code).collect();
    assert_eq!((answer.markers[0].producer_id, codes), (7, vec![0, ErrorCode::UnknownTopicOrPartition.code()]));
    let written = fetch_all(&mut rig, "orders");
    assert!(written[0].is_control() && (written[0].producer_id, written[0].producer_epoch) == (7, 3));
}

#[test]
fn an_administrator_may_name_so_many_partitions() {
    let answer = Rig::new().ask(&write("absent", vec![0; MARKERS_PER_ROUND_MAX + 1]), 1);
    let partitions = &answer.markers[0].topics[0].partitions;
    let code = |at: usize| partitions[at].error_code;
    let expected = (ErrorCode::UnknownTopicOrPartition.code(), ErrorCode::InvalidRequest.code());
    assert_eq!((code(MARKERS_PER_ROUND_MAX - 1), code(MARKERS_PER_ROUND_MAX)), expected);
}
