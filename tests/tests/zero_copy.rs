//! Tests that the broker never copies a record batch between the client's request and the disk, the followers and the consumers.
//! Its outputs are slices of the client's own buffer, which the test recognises by their addresses.

use bytes::{Bytes, BytesMut};
use ottla_core::api;
use ottla_core::disk::FileName;
use ottla_core::ids::BrokerId;
use ottla_core::record::{BatchBuilder, BatchHeader};
use ottla_tests::bare::{self, Bare, Cost, Tap, VERSION};

const TOPIC: &str = "orders";

fn batch() -> BytesMut {
    let mut builder = BatchBuilder::new();
    for n in 0..16u8 {
        builder.push(1_700_000_000_000, Some(&[n]), Some(&[n; 1000]));
    }
    builder.build()
}

/// Number of bytes of `slices` inside `range`.
fn inside(slices: &[Bytes], range: &std::ops::Range<usize>) -> usize {
    slices.iter().filter(|slice| range.contains(&slice.as_ptr().addr())).map(Bytes::len).sum()
}

/// Produces one batch and fetches it while it is in memory. Returns the buffer's addresses, the batch's size and all outputs of
/// the leader.
fn produce_and_fetch(brokers: usize) -> (std::ops::Range<usize>, usize, Vec<Tap>) {
    let mut bare = Bare::new(brokers, Cost::default);
    let leader = bare.create_topic(TOPIC, i16::try_from(brokers).expect("few"));
    let batch = batch();
    let frame = bare::frame(&bare::produce_request(TOPIC, batch.clone().freeze()), VERSION);
    let start = frame.as_ptr().addr();
    let range = start..start + frame.len();
    bare.tap = true;
    let number = bare.submit(leader, api::decode(frame).expect("a served request"));
    bare.settle();
    let answer = bare.answer(leader, number).expect("an answer once all replicas have it");
    let answer = bare::response::<ottla_core::protocol::messages::produce::ProduceRequest>(&answer, VERSION);
    assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
    let fetch = bare.call(leader, &bare::fetch_request(TOPIC, 0, 1), VERSION);
    let records = fetch.responses[0].partitions[0].records.clone().expect("records").into_bytes();
    assert_eq!(records[BatchHeader::SIZE..], batch[BatchHeader::SIZE..], "the same records come back");
    let taps = bare.taps.iter().filter(|(broker, _)| *broker == leader).map(|(_, tap)| tap.clone()).collect();
    (range, batch.len(), taps)
}

#[test]
fn the_disk_and_the_consumer_get_the_clients_buffer() {
    let (range, bytes, taps) = produce_and_fetch(1);
    let mut appended = 0;
    let mut replied = 0;
    for tap in &taps {
        match tap {
            Tap::Append(FileName::Segment { .. }, data) => appended += inside(data, &range),
            Tap::Reply(frame) => replied += inside(frame, &range),
            Tap::Append(..) | Tap::Peer(..) => {}
        }
    }
    assert_eq!((appended, replied), (bytes, bytes), "one append and one fetch reply of the same memory");
}

#[test]
fn every_follower_gets_the_clients_buffer() {
    let (range, bytes, taps) = produce_and_fetch(3);
    let mut sent: std::collections::BTreeMap<BrokerId, usize> = std::collections::BTreeMap::new();
    let mut appended = 0;
    for tap in &taps {
        match tap {
            Tap::Peer(to, frame) => *sent.entry(*to).or_default() += inside(frame, &range),
            Tap::Append(_, data) => appended += inside(data, &range),
            Tap::Reply(_) => {}
        }
    }
    assert_eq!(sent.values().copied().collect::<Vec<_>>(), [bytes, bytes], "two followers got slices of it");
    assert_eq!(appended, bytes);
}

#[test]
fn a_fetch_of_several_batches_copies_none() {
    let mut bare = Bare::new(1, Cost::default);
    let leader = bare.create_topic(TOPIC, 1);
    let mut ranges = Vec::new();
    let mut bytes = 0;
    for _ in 0..3 {
        let batch = batch();
        bytes += batch.len();
        let frame = bare::frame(&bare::produce_request(TOPIC, batch.freeze()), VERSION);
        let start = frame.as_ptr().addr();
        ranges.push(start..start + frame.len());
        let number = bare.submit(leader, api::decode(frame).expect("a served request"));
        bare.settle();
        bare.answer(leader, number).expect("one replica is enough");
        // Only a log with a consumer keeps its batches in memory.
        bare.call(leader, &bare::fetch_request(TOPIC, 0, 1), VERSION);
    }
    bare.tap = true;
    bare.call(leader, &bare::fetch_request(TOPIC, 0, 1), VERSION);
    let mut replied = 0;
    for (_, tap) in &bare.taps {
        if let Tap::Reply(frame) = tap {
            replied += ranges.iter().map(|range| inside(frame, range)).sum::<usize>();
        }
    }
    assert_eq!(replied, bytes, "all three batches are slices of the frames they came in");
}
