//! Tests of dead letters.

use super::*;
use crate::config::share::{DEAD_LETTER_COPY, DEAD_LETTER_TOPIC, TAKES_DEAD_LETTERS};
use crate::limits::DEAD_LETTER_SOURCE_BYTES_MAX;
use crate::record::{BatchHeader, Codec, Draft, each_record};

const COPIES: [(&str, &str); 2] = [(DEAD_LETTER_TOPIC, "dead"), (DEAD_LETTER_COPY, "true")];

/// Each letter as `key:value header=text ...`.
fn letters(queue: &mut Queue) -> Vec<String> {
    let answer = queue.rig.ask(&crate::api::fetch::tests::from("dead", &[(0, 0)]), 12);
    let (mut bytes, mut all) = (answer.responses[0].partitions[0].records.clone().unwrap_or_default().into_bytes(), Vec::new());
    let text = |part: Option<&[u8]>| String::from_utf8_lossy(part.unwrap_or_default()).replace("__dlq.errors.", "");
    while let Ok(header) = BatchHeader::parse(&bytes) {
        each_record(&bytes.split_to(header.total_len()), &header, |_, record| {
            let headers: Vec<_> =
                record.headers.clone().map(|(name, value)| format!("{}={}", text(Some(name)), text(value))).collect();
            all.push(format!("{}:{} {}", text(record.key), text(record.value), headers.join(" ")));
            true
        });
    }
    all
}

#[test]
fn a_letter_has_its_origin_and_cause_and_a_copy_on_request() {
    let mut queue = Queue::new(&[COPIES[0], COPIES[1], ("share.delivery.count.limit", "2")]);
    queue.rig.topic("dead", 1, &[(TAKES_DEAD_LETTERS, "true")]);
    let mut batch = BatchBuilder::new().codec(Codec::Gzip);
    let headers: [(&[u8], Option<&[u8]>); 2] = [(b"trace", Some(b"7")), (b"__dlq.errors.topic", Some(b"forged"))];
    batch.add(&Draft { timestamp: queue.rig.now.wall.0, key: Some(b"k"), value: Some(b"v"), headers: &headers });
    queue.append(batch, 1);
    queue.fetch("a", 9);
    queue.acknowledge("a", (0, 0), Reject);
    queue.set(DEAD_LETTER_COPY, "false");
    queue.acknowledge("a", (1, 1), Release);
    queue.fetch("a", 9);
    queue.rig.advance(1_000);
    let expected = [
        "k:v trace=7 topic=jobs partition=0 offset=0 group=g delivery.count=1 message=Offset rejected by client.",
        ": topic=jobs partition=0 offset=1 group=g delivery.count=2 message=Offset delivery count exceeded the threshold.",
    ];
    assert_eq!(letters(&mut queue), expected);
    assert_eq!(queue.describe(), "start=2 lag=0 locked=0 dead=2");
}

#[test]
fn a_dead_record_waits_for_a_topic_that_agrees_also_after_a_restart() {
    let mut queue = Queue::new(&[(DEAD_LETTER_TOPIC, "payments"), COPIES[1]]);
    for name in ["__consumer_offsets", "_schemas", "a b"] {
        assert_eq!(queue.set(DEAD_LETTER_TOPIC, name), ErrorCode::InvalidConfig.code(), "{name}");
    }
    queue.rig.topic("payments", 1, &[]);
    queue.produce(2);
    queue.fetch("a", 9);
    assert_eq!(queue.acknowledge("a", (0, 1), Reject), ErrorCode::None);
    queue.rig.advance(3_000);
    assert_eq!(queue.rig.broker.notices.warnings.iter().filter(|line| line.contains(TAKES_DEAD_LETTERS)).count(), 1);
    queue = queue.restart();
    assert_eq!((queue.fetch("a", 9), queue.describe()), (vec![], "start=0 lag=2 locked=0 dead=2".into()));
    queue.delete_records(1);
    queue.set(DEAD_LETTER_TOPIC, "dead");
    queue.rig.topic("dead", 1, &[(TAKES_DEAD_LETTERS, "true")]);
    queue.rig.advance(1_000);
    let letters = letters(&mut queue);
    assert!(letters[0].ends_with("no longer in its topic.") && letters[1].starts_with("key:value"), "{letters:?}");
    assert_eq!(queue.describe(), "start=2 lag=0 locked=0 dead=2");
}

#[test]
fn a_record_that_is_too_large_for_a_copy_gets_a_letter_without_one() {
    let mut queue = Queue::new(&COPIES);
    queue.rig.topic("dead", 1, &[(TAKES_DEAD_LETTERS, "true"), ("max.message.bytes", "1000")]);
    for (bytes, further) in [(1_000, 10), (DEAD_LETTER_SOURCE_BYTES_MAX, 1)] {
        let mut batch = BatchBuilder::new().codec(Codec::Zstd);
        batch.push(queue.rig.now.wall.0, None, Some(&vec![0; bytes]));
        queue.append(batch, further);
    }
    queue.fetch("a", 99);
    queue.acknowledge("a", (0, 12), Reject);
    let skipped: Vec<_> =
        (0..).zip(letters(&mut queue)).filter(|(_, letter)| letter.ends_with("too large.")).map(|(at, _)| at).collect();
    assert_eq!(skipped, [0, 11, 12]);
}

#[test]
fn a_group_that_reads_its_own_letters_writes_none_about_them() {
    let mut queue = Queue::with(1, &[(TAKES_DEAD_LETTERS, "true")], &[(DEAD_LETTER_TOPIC, "jobs")]);
    queue.produce(1);
    for offset in 0..2 {
        assert_eq!(queue.fetch("a", 9), [(offset, offset, 1)]);
        queue.acknowledge("a", (offset, offset), Reject);
    }
    assert_eq!(queue.describe(), "start=2 lag=0 locked=0 dead=2");
}
