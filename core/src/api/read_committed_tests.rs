//! Tests that producers and consumers see transactions as with a real Kafka. Each assertion names its case in `tests/golden`,
//! which has Kafka's recorded answers.

use crate::api::fetch::tests::from;
use crate::api::produce::tests::{hello, to};
use crate::broker::RaftSettings;
use crate::broker::rig::{Rig, START_MS};
use crate::protocol::Text;
use crate::protocol::messages::delete_records::{DeleteRecordsRequest, request as deletion};
use crate::protocol::messages::describe_producers::response::ActiveProducers;
use crate::protocol::messages::describe_producers::{DescribeProducersRequest, request as description};
use crate::protocol::messages::fetch::{FetchRequest, FetchResponse};
use crate::protocol::messages::list_offsets::{ListOffsetsRequest, request as listing};
use crate::record::{BatchBuilder, BatchHeader, EndMarker};
use bytes::Bytes;

const PRODUCER: i64 = 7;
const TRANSACTIONAL: i16 = 1 << 4;

fn rig() -> Rig {
    // There is no transaction coordinator here that knows the producers.
    let mut rig = Rig::with_settings(&[("transaction.partition.verification.enable", "false")]);
    rig.topic("tt", 1, &[("segment.ms", "1000000000000")]);
    rig
}

fn batch(producer: i64, epoch: i16, sequence: i32, attributes: i16) -> Bytes {
    let mut builder = BatchBuilder::new().producer(producer, epoch, sequence).attributes(attributes);
    builder.push(START_MS, None, Some(b"v"));
    builder.build().freeze()
}

/// (error, base offset, log append time, log start)
fn put(rig: &mut Rig, batch: Bytes) -> (i16, i64, i64, i64) {
    let mut request = to("tt", -1, &[(0, Some(batch))]);
    request.transactional_id = Some(Text::from("tx"));
    let answer = rig.ask(&request, 9).responses.remove(0).partition_responses.remove(0);
    (answer.error_code, answer.base_offset, answer.log_append_time_ms, answer.log_start_offset)
}

/// A record in a transaction; its offset.
fn write(rig: &mut Rig, producer: i64, sequence: i32) -> i64 {
    let (error, offset, ..) = put(rig, batch(producer, 2, sequence, TRANSACTIONAL));
    assert_eq!(error, 0);
    offset
}

fn end(rig: &mut Rig, producer_id: i64, is_commit: bool) {
    rig.end_transaction("tt", 0, EndMarker { producer_id, producer_epoch: 2, coordinator_epoch: 5, is_commit });
}

fn fetching(offset: i64, isolation_level: i8) -> FetchRequest {
    FetchRequest { isolation_level, ..from("tt", &[(0, offset)]) }
}

/// The records that a consumer gets.
#[derive(Debug, PartialEq, Eq)]
struct Got {
    high_watermark: i64,
    last_stable: i64,
    /// Producers and first offsets.
    aborted: Option<Vec<(i64, i64)>>,
    /// Base offsets of the batches.
    batches: Vec<i64>,
}

fn got(response: FetchResponse) -> Got {
    let part = response.responses.into_iter().next().expect("one topic").partitions.remove(0);
    assert_eq!(part.error_code, 0);
    let records = part.records.expect("never null").into_bytes();
    let mut rest = records.as_ref();
    let mut batches = Vec::new();
    while let Ok(header) = BatchHeader::parse(rest) {
        batches.push(header.base_offset.0);
        rest = rest.get(header.total_len()..).unwrap_or_default();
    }
    let aborted = part.aborted_transactions.map(|all| all.iter().map(|a| (a.producer_id, a.first_offset)).collect());
    Got { high_watermark: part.high_watermark, last_stable: part.last_stable_offset, aborted, batches }
}

fn fetch(rig: &mut Rig, offset: i64, isolation_level: i8) -> Got {
    got(rig.ask(&FetchRequest { max_wait_ms: 0, ..fetching(offset, isolation_level) }, 12))
}

fn offset_at(rig: &mut Rig, timestamp: i64, isolation_level: i8) -> i64 {
    let partition = listing::Partitions { timestamp, current_leader_epoch: -1, ..Default::default() };
    let topics = vec![listing::Topics { name: Text::from("tt"), partitions: vec![partition] }];
    let answer = rig.ask(&ListOffsetsRequest { replica_id: -1, isolation_level, topics, ..Default::default() }, 7);
    answer.topics[0].partitions[0].offset
}

fn producers(rig: &mut Rig) -> Vec<ActiveProducers> {
    let topics = vec![description::Topics { name: Text::from("tt"), partition_indexes: vec![0] }];
    rig.ask(&DescribeProducersRequest { topics }, 0).topics.remove(0).partitions.remove(0).active_producers
}

#[test]
fn producers_in_a_transaction_get_kafkas_answers() {
    let mut rig = rig();
    assert_eq!(put(&mut rig, batch(PRODUCER, 2, 0, TRANSACTIONAL)), (0, 0, -1, 0), "txn-produce-ok");
    assert_eq!(put(&mut rig, batch(PRODUCER, 2, 0, TRANSACTIONAL)), (0, 0, START_MS, 0), "txn-produce-duplicate");
    assert_eq!(put(&mut rig, batch(PRODUCER, 2, 1, 0)), (48, -1, -1, 0), "txn-produce-plain-batch");
    assert_eq!(put(&mut rig, batch(PRODUCER, 1, 1, TRANSACTIONAL)).0, 47, "txn-produce-wrong-epoch");
    assert_eq!(put(&mut rig, batch(-1, -1, -1, TRANSACTIONAL)).0, 48, "nobody could end it");
}

#[test]
fn consumers_of_committed_records_wait_for_the_end_of_the_transaction() {
    let mut rig = rig();
    write(&mut rig, PRODUCER, 0);
    assert_eq!(offset_at(&mut rig, -1, 0), 1, "txn-open-latest-uncommitted");
    assert_eq!(offset_at(&mut rig, -1, 1), 0, "txn-open-latest-committed");
    assert_eq!((offset_at(&mut rig, START_MS, 0), offset_at(&mut rig, START_MS, 1)), (0, -1), "by time");
    assert_eq!((offset_at(&mut rig, -3, 0), offset_at(&mut rig, -3, 1)), (0, -1), "the newest");
    let open = Got { high_watermark: 1, last_stable: 0, aborted: Some(vec![]), batches: vec![] };
    assert_eq!(fetch(&mut rig, 0, 1), open, "txn-open-fetch-committed");
    let all = Got { aborted: None, batches: vec![0], ..open };
    assert_eq!(fetch(&mut rig, 0, 0), all, "txn-open-fetch-uncommitted");
    let waiting = rig.send(&fetching(0, 1), 12);
    write(&mut rig, PRODUCER, 1);
    assert!(rig.answer::<FetchRequest>(waiting, 12).is_none(), "more of the same transaction");
    end(&mut rig, PRODUCER, true);
    let answer = got(rig.answer::<FetchRequest>(waiting, 12).expect("the marker wakes it"));
    assert_eq!(answer, Got { high_watermark: 3, last_stable: 3, aborted: Some(vec![]), batches: vec![0, 1, 2] });
}

#[test]
fn consumers_learn_which_transactions_were_aborted() {
    let mut rig = rig();
    write(&mut rig, PRODUCER, 0);
    end(&mut rig, PRODUCER, true);
    write(&mut rig, PRODUCER, 1);
    end(&mut rig, PRODUCER, false);
    let all = |aborted, batches| Got { high_watermark: 4, last_stable: 4, aborted, batches };
    for is_restarted in [false, true] {
        // After a restart the records come from the disk.
        rig = if is_restarted { rig.restart() } else { rig };
        let aborted = || Some(vec![(PRODUCER, 2)]);
        assert_eq!(fetch(&mut rig, 0, 1), all(aborted(), vec![0, 1, 2, 3]), "txn-fetch-committed");
        assert_eq!(fetch(&mut rig, 1, 1), all(aborted(), vec![1, 2, 3]), "txn-fetch-committed-mid");
        assert_eq!(fetch(&mut rig, 3, 1), all(aborted(), vec![3]), "from the middle of the transaction");
        assert_eq!(fetch(&mut rig, 4, 1), all(Some(vec![]), vec![]), "txn-fetch-committed-end");
        assert_eq!(fetch(&mut rig, 0, 0), all(None, vec![0, 1, 2, 3]), "txn-fetch-uncommitted");
        let mut little = FetchRequest { max_wait_ms: 0, ..fetching(0, 1) };
        little.topics[0].partitions[0].partition_max_bytes = 1;
        assert_eq!(got(rig.ask(&little, 12)), all(Some(vec![]), vec![0]), "only those of the records in the answer");
    }
}

#[test]
fn an_open_transaction_outlives_a_restart_and_holds_back_all_records_after_it() {
    let mut rig = rig();
    write(&mut rig, PRODUCER, 0);
    write(&mut rig, 8, 0);
    end(&mut rig, 8, false);
    rig.ask(&to("tt", -1, &[(0, Some(hello()))]), 9);
    let mut rig = rig.restart();
    assert_eq!(fetch(&mut rig, 0, 1).last_stable, 0);
    end(&mut rig, PRODUCER, true);
    let all = Got { high_watermark: 5, last_stable: 5, aborted: Some(vec![(8, 1)]), batches: vec![0, 1, 2, 3, 4] };
    assert_eq!(fetch(&mut rig, 0, 1), all);
}

#[test]
fn describe_producers_shows_the_open_transaction_and_the_coordinator() {
    let mut rig = rig();
    write(&mut rig, PRODUCER, 0);
    let ongoing = ActiveProducers {
        producer_id: PRODUCER,
        producer_epoch: 2,
        last_sequence: 0,
        last_timestamp: START_MS,
        coordinator_epoch: -1,
        current_txn_start_offset: 0,
    };
    assert_eq!(producers(&mut rig), core::slice::from_ref(&ongoing), "txn-producers-ongoing");
    end(&mut rig, PRODUCER, true);
    let ended = ActiveProducers { last_timestamp: rig.now.wall.0, coordinator_epoch: 5, current_txn_start_offset: -1, ..ongoing };
    assert_eq!(producers(&mut rig), [ended]);
}

#[test]
fn retention_keeps_the_records_of_open_transactions() {
    let mut rig = Rig::with_settings(&[("transaction.partition.verification.enable", "false")]);
    rig.topic("tt", 1, &[("retention.ms", "1000")]);
    rig.ask(&to("tt", -1, &[(0, Some(hello()))]), 9);
    write(&mut rig, PRODUCER, 0);
    rig.advance(600_000);
    assert_eq!(offset_at(&mut rig, -2, 0), 0);
    end(&mut rig, PRODUCER, false);
    rig.advance(600_000);
    assert_eq!(offset_at(&mut rig, -2, 0), 3);
    let log_id = rig.broker.local.partitions.iter().next().expect("one partition").log_id;
    assert_eq!(rig.broker.producers(log_id).expect("a partition").aborted().len(), 0, "nobody can read its records any more");
}

#[test]
fn an_administrator_may_delete_the_records_of_an_open_transaction() {
    let mut rig = rig();
    write(&mut rig, PRODUCER, 0);
    rig.ask(&to("tt", -1, &[(0, Some(hello()))]), 9);
    let partitions = vec![deletion::Partitions { partition_index: 0, offset: 1 }];
    let topics = vec![deletion::Topics { name: Text::from("tt"), partitions }];
    let answer = rig.ask(&DeleteRecordsRequest { topics, timeout_ms: 1000 }, 2);
    assert_eq!(answer.topics[0].partitions[0].low_watermark, 1);
    let rest = Got { high_watermark: 2, last_stable: 1, aborted: Some(vec![]), batches: vec![] };
    assert_eq!(fetch(&mut rig, 1, 1), rest, "the last stable offset is not below the log start");
}

#[test]
fn a_transaction_that_no_coordinator_ends_is_in_the_metrics() {
    let settings = [("transaction.partition.verification.enable", "false"), ("transaction.max.timeout.ms", "10000")];
    let mut rig = Rig::with_settings(&settings);
    rig.topic("tt", 1, &[]);
    write(&mut rig, PRODUCER, 0);
    let late = |rig: &Rig| rig.broker.metrics(rig.now).late_transactions;
    rig.advance(300_000);
    assert_eq!(late(&rig), 0);
    rig.advance(20_000);
    assert_eq!(late(&rig), 1);
    end(&mut rig, PRODUCER, false);
    assert_eq!(late(&rig), 0);
}

#[test]
fn an_aborted_transaction_outlives_the_last_producer_and_a_restart() {
    let settings = [("transaction.partition.verification.enable", "false"), ("producer.id.expiration.ms", "1000")];
    let mut rig = Rig::with_raft(&settings, RaftSettings { recovery_point_bytes: 64, ..RaftSettings::default() });
    rig.topic("tt", 1, &[]);
    write(&mut rig, PRODUCER, 0);
    end(&mut rig, PRODUCER, false);
    // Each record brings a recovery point, which stores the producer state.
    for _ in 0..4 {
        rig.advance(4_000);
        rig.ask(&to("tt", -1, &[(0, Some(hello()))]), 9);
    }
    let mut rig = rig.restart();
    assert_eq!(producers(&mut rig), []);
    assert_eq!(fetch(&mut rig, 0, 1).aborted, Some(vec![(PRODUCER, 0)]));
}
