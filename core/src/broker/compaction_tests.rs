//! Tests that a broker compacts its logs, and that all requests that read a log still work afterwards.

use crate::api::fetch::tests::from;
use crate::api::produce::tests::to;
use crate::broker::rig::{Rig, START_MS};
use crate::ids::Offset;
use crate::input::Input;
use crate::protocol::messages::fetch::FetchRequest;
use crate::protocol::messages::find_coordinator::FindCoordinatorRequest;
use crate::protocol::messages::list_offsets::{ListOffsetsRequest, request};
use crate::protocol::messages::offset_commit::{self, OffsetCommitRequest};
use crate::protocol::messages::offset_fetch::{self, OffsetFetchRequest};
use crate::protocol::messages::produce::{ProduceRequest, ProduceResponse};
use crate::record::{BatchBuilder, BatchHeader, EndMarker, each_record};

/// `log.cleaner.backoff.ms`.
const LOOK_MS: u64 = 15_000;
const COMPACT: [(&str, &str); 2] = [("cleanup.policy", "compact"), ("segment.ms", "1000")];

fn put(rig: &mut Rig, timestamp: i64, records: &[(&str, Option<&str>)]) {
    let mut builder = BatchBuilder::new();
    records.iter().for_each(|(key, value)| builder.push(timestamp, Some(key.as_bytes()), value.map(str::as_bytes)));
    let answer: ProduceResponse = rig.ask(&to("c", -1, &[(0, Some(builder.build().freeze()))]), 9);
    assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
}

fn put_in_transaction(rig: &mut Rig, sequence: i32, value: &str) {
    let mut builder = BatchBuilder::new().producer(7, 0, sequence).attributes(1 << 4);
    builder.push(START_MS, Some(b"a"), Some(value.as_bytes()));
    let request = to("c", -1, &[(0, Some(builder.build().freeze()))]);
    let answer = rig.ask(&ProduceRequest { transactional_id: Some("t".into()), ..request }, 9);
    assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
}

/// Offset, key and value of all records from an offset on, as a consumer reads them.
fn read(rig: &mut Rig, mut next: i64) -> Vec<(i64, String, String)> {
    let mut found = Vec::new();
    loop {
        let answer = rig.ask(&FetchRequest { max_wait_ms: 0, ..from("c", &[(0, next)]) }, 12);
        let part = answer.responses[0].partitions[0].clone();
        assert_eq!(part.error_code, 0, "at {next}");
        let (bytes, before) = (part.records.expect("never null").into_bytes(), next);
        let mut rest = &bytes[..];
        while let Ok(header) = BatchHeader::parse(rest) {
            let Some((batch, after)) = rest.split_at_checked(header.total_len()) else { break };
            each_record(batch, &header, |Offset(offset), record| {
                if offset >= next {
                    let text = |part: Option<&[u8]>| String::from_utf8(part.unwrap_or(b"-").to_vec()).expect("text");
                    found.push((offset, text(record.key), text(record.value)));
                }
                true
            });
            (next, rest) = (next.max(header.offset_end().0), after);
        }
        if next == before {
            return found;
        }
    }
}

fn offsets(rig: &mut Rig) -> Vec<i64> {
    read(rig, 0).into_iter().map(|(offset, ..)| offset).collect()
}

/// ListOffsets: offset and timestamp.
fn look_up(rig: &mut Rig, timestamp: i64) -> (i64, i64) {
    let partitions = vec![request::Partitions { partition_index: 0, timestamp, ..Default::default() }];
    let topics = vec![request::Topics { name: "c".into(), partitions }];
    let answer = rig.ask(&ListOffsetsRequest { replica_id: -1, topics, ..Default::default() }, 7);
    let part = &answer.topics[0].partitions[0];
    assert_eq!(part.error_code, 0);
    (part.offset, part.timestamp)
}

#[test]
fn the_newest_record_of_each_key_stays_at_its_offset() {
    let mut rig = Rig::new();
    rig.topic("c", 1, &[COMPACT[0], COMPACT[1], ("min.cleanable.dirty.ratio", "0.3")]);
    for (number, key) in ["a", "b", "a", "c", "b", "a"].iter().enumerate() {
        put(&mut rig, START_MS + i64::try_from(number).expect("small"), &[(key, Some(&number.to_string()))]);
    }
    assert_eq!(offsets(&mut rig), [0, 1, 2, 3, 4, 5]);
    rig.advance(LOOK_MS + 2_000);
    assert_eq!(offsets(&mut rig), [3, 4, 5]);
    assert_eq!(read(&mut rig, 1)[0], (3, "c".into(), "3".into()), "a consumer in a gap gets the next record");
    put(&mut rig, START_MS + 20_000, &[("c", Some("6")), ("d", Some("7"))]);
    let check = |rig: &mut Rig, expected: &[i64]| {
        assert_eq!(offsets(rig), expected);
        assert_eq!(look_up(rig, -2), (0, -1));
        assert_eq!(look_up(rig, -1), (8, -1));
        assert_eq!(look_up(rig, START_MS), (expected[0], START_MS + expected[0]));
        assert_eq!(look_up(rig, START_MS + 5), (5, START_MS + 5));
        assert_eq!(look_up(rig, -3), (6, START_MS + 20_000));
    };
    check(&mut rig, &[3, 4, 5, 6, 7]);
    let mut rig = rig.restart();
    check(&mut rig, &[3, 4, 5, 6, 7]);
    rig.advance(LOOK_MS + 12_000);
    check(&mut rig, &[4, 5, 6, 7]);
    check(&mut rig.restart(), &[4, 5, 6, 7]);
}

#[test]
fn other_topics_and_young_segments_stay_as_they_are() {
    for configs in [&[("segment.ms", "1000")][..], &[("cleanup.policy", "compact")]] {
        let mut rig = Rig::new();
        rig.topic("c", 1, configs);
        put(&mut rig, START_MS, &[("a", Some("0")), ("a", Some("1"))]);
        rig.advance(3 * LOOK_MS);
        assert_eq!(offsets(&mut rig), [0, 1], "{configs:?}");
    }
}

#[test]
fn a_record_stays_for_the_minimum_lag_and_goes_after_the_maximum() {
    let mut rig = Rig::new();
    rig.topic("c", 1, &[COMPACT[0], COMPACT[1], ("min.compaction.lag.ms", "100000")]);
    put(&mut rig, START_MS, &[("a", Some("0")), ("a", Some("1"))]);
    rig.advance(95_000);
    put(&mut rig, START_MS + 95_000, &[("a", Some("2"))]);
    assert_eq!(offsets(&mut rig), [0, 1, 2]);
    rig.advance(50_000);
    assert_eq!(offsets(&mut rig), [1, 2], "the last record is younger");
    rig.advance(150_000);
    assert_eq!(offsets(&mut rig), [2]);

    let mut rig = Rig::new();
    rig.topic("c", 1, &[COMPACT[0], ("min.cleanable.dirty.ratio", "1"), ("max.compaction.lag.ms", "60000")]);
    put(&mut rig, START_MS, &[("a", Some("0")), ("a", Some("1"))]);
    rig.advance(50_000);
    assert_eq!(offsets(&mut rig), [0, 1]);
    rig.advance(30_000);
    assert_eq!(offsets(&mut rig), [1]);
}

#[test]
fn a_tombstone_at_the_end_goes_and_the_log_end_stays() {
    let mut rig = Rig::new();
    rig.topic("c", 1, &[COMPACT[0], COMPACT[1], ("delete.retention.ms", "1000")]);
    put(&mut rig, START_MS, &[("a", Some("0"))]);
    put(&mut rig, START_MS, &[("a", None)]);
    rig.advance(LOOK_MS + 2_000);
    assert_eq!(read(&mut rig, 0), [(1, "a".into(), "-".into())]);
    rig.advance(4 * LOOK_MS);
    assert_eq!((offsets(&mut rig), rig.broker.status().compactions.count), (vec![], 2));
    let mut rig = rig.restart();
    rig.advance(2 * LOOK_MS);
    assert_eq!((look_up(&mut rig, -1).0, rig.broker.status().compactions.count), (2, 0));
    let answer = rig.ask(&from("c", &[(0, 0)]), 12);
    let last = answer.responses[0].partitions[0].records.clone().expect("never null").into_bytes();
    let last = BatchHeader::parse(&last).expect("an empty batch takes consumers to the end");
    assert_eq!((last.record_count, last.offset_end()), (0, Offset(2)));
    put(&mut rig, START_MS + 60_000, &[("c", Some("3"))]);
    assert_eq!(read(&mut rig, 0), [(2, "c".into(), "3".into())]);
}

#[test]
fn retention_deletes_archived_records_too() {
    let mut rig = Rig::new();
    rig.topic("c", 1, &[("cleanup.policy", "compact,delete"), COMPACT[1], ("retention.ms", "400000")]);
    put(&mut rig, START_MS, &[("a", Some("0")), ("b", Some("1"))]);
    rig.advance(LOOK_MS + 2_000);
    put(&mut rig, START_MS + 900_000, &[("c", Some("2"))]);
    assert_eq!(offsets(&mut rig), [0, 1, 2]);
    rig.advance(700_000);
    assert_eq!((look_up(&mut rig, -2).0, read(&mut rig.restart(), 2).len()), (2, 1));
}

#[test]
fn a_coordinator_loads_its_groups_from_a_compacted_log() {
    let settings = [("offsets.topic.num.partitions", "1"), ("log.cleaner.max.compaction.lag.ms", "20000")];
    let mut rig = Rig::with_settings(&settings);
    rig.topic("c", 1, &[]);
    rig.ask(&FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() }, 6);
    rig.advance(3_000);
    let partition = |committed_offset| offset_commit::request::Partitions { committed_offset, ..Default::default() };
    for offset in 0..5 {
        let topics =
            vec![offset_commit::request::Topics { name: "c".into(), partitions: vec![partition(offset)], ..Default::default() }];
        let commit =
            OffsetCommitRequest { group_id: "g".into(), generation_id_or_member_epoch: -1, topics, ..Default::default() };
        assert_eq!(rig.ask(&commit, 8).topics[0].partitions[0].error_code, 0);
    }
    rig.advance(4 * LOOK_MS);
    assert_eq!(rig.broker.status().compactions.count, 1);
    let mut rig = rig.restart();
    rig.advance(1_000);
    let topics = vec![offset_fetch::request::Topics { name: "c".into(), partition_indexes: vec![0] }];
    let answer = rig.ask(&OffsetFetchRequest { group_id: "g".into(), topics: Some(topics), ..Default::default() }, 7);
    assert_eq!(answer.topics[0].partitions[0].committed_offset, 4);
}

#[test]
fn the_log_of_a_coordinator_stays_small() {
    let mut rig = Rig::with_settings(&[("offsets.topic.num.partitions", "1")]);
    rig.topic("c", 1, &[]);
    rig.ask(&FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() }, 6);
    rig.advance(3_000);
    let log_bytes = |rig: &Rig| rig.broker.metrics(rig.now).partitions.iter().map(|partition| partition.bytes).sum::<u64>();
    let note = "x".repeat(4_000);
    for offset in 0..100 {
        let partition = offset_commit::request::Partitions {
            committed_offset: offset,
            committed_metadata: Some(note.as_str().into()),
            ..Default::default()
        };
        let topics = vec![offset_commit::request::Topics { name: "c".into(), partitions: vec![partition], ..Default::default() }];
        let commit =
            OffsetCommitRequest { group_id: "g".into(), generation_id_or_member_epoch: -1, topics, ..Default::default() };
        assert_eq!(rig.ask(&commit, 8).topics[0].partitions[0].error_code, 0);
    }
    assert!(log_bytes(&rig) > 400_000);
    rig.advance(2 * LOOK_MS);
    assert!(log_bytes(&rig) < 10_000, "{}", log_bytes(&rig));
}

#[test]
fn an_open_transaction_delays_the_compaction_of_its_records() {
    let mut rig = Rig::with_settings(&[("transaction.partition.verification.enable", "false")]);
    rig.topic("c", 1, &COMPACT);
    put(&mut rig, START_MS, &[("a", Some("0")), ("a", Some("1"))]);
    put_in_transaction(&mut rig, 0, "2");
    rig.advance(4 * LOOK_MS);
    assert_eq!(offsets(&mut rig), [0, 1, 2]);
    let marker = EndMarker { producer_id: 7, producer_epoch: 0, coordinator_epoch: 0, is_commit: false };
    rig.end_transaction("c", 0, marker);
    // The aborted record is gone, and replaced none.
    rig.advance(2 * LOOK_MS);
    assert_eq!(read(&mut rig, 0)[0], (1, "a".into(), "1".into()));
}

#[test]
fn a_consumer_hears_of_no_aborted_transaction_whose_marker_is_gone() {
    let mut rig = Rig::with_settings(&[("transaction.partition.verification.enable", "false")]);
    rig.topic("c", 1, &[COMPACT[0], COMPACT[1], ("delete.retention.ms", "1000")]);
    put(&mut rig, START_MS, &[("b", Some("0"))]);
    for (sequence, is_commit) in [(0, false), (1, true)] {
        put_in_transaction(&mut rig, sequence, "v");
        rig.end_transaction("c", 0, EndMarker { producer_id: 7, producer_epoch: 0, coordinator_epoch: 0, is_commit });
    }
    rig.advance(3 * LOOK_MS);
    // The stored producer state still has the aborted transaction.
    let mut rig = rig.restart();
    assert_eq!(offsets(&mut rig), [0, 3, 4]);
    let answer = rig.ask(&FetchRequest { isolation_level: 1, ..from("c", &[(0, 0)]) }, 12);
    assert_eq!(answer.responses[0].partitions[0].aborted_transactions, Some(Vec::new()));
}

/// A compaction writes the log a second time. It must leave room for what the broker needs to delete records.
#[test]
fn a_compaction_ends_when_the_disk_is_full() {
    let mut rig = Rig::with_settings(&[("log.cleaner.io.max.bytes.per.second", "100000")]);
    rig.topic("c", 1, &COMPACT);
    for key in ["a", "a", "b"] {
        put(&mut rig, START_MS, &[(key, Some(&"x".repeat(100_000)))]);
    }
    while rig.archived_files() == 0 {
        rig.advance(100);
    }
    rig.step(Input::DiskFull { is_full: true });
    rig.advance(LOOK_MS);
    assert_eq!((rig.archived_files(), offsets(&mut rig)), (0, vec![0, 1, 2]));
    rig.step(Input::DiskFull { is_full: false });
    rig.advance(4 * LOOK_MS);
    assert_eq!(offsets(&mut rig), [1, 2]);
}

#[test]
fn a_move_that_never_ends_does_not_hold_compaction_for_ever() {
    const GIB: u64 = 1 << 30;
    let sizes = [(GIB - 1, 0), (GIB, 0), (7 * GIB, 2 * GIB), (8 * GIB, 2 * GIB)];
    assert_eq!(sizes.map(|(live, archived)| super::can_wait(live, archived, u64::MAX)), [true, false, true, false]);
    assert!(!super::can_wait(1_000, 0, 1_000), "the new records have taken half of the free space");
}
