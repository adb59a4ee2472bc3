//! Tests the machines with responses that a healthy broker does not give. `sim/tests/client_library.rs` runs them under faults.

use crate::offsets::{Committed, EARLIEST};
use crate::*;
use ottla_base::ids::{LeaderEpoch, Offset};
use ottla_base::protocol::messages::{fetch, init_producer_id, list_offsets, metadata, produce};
use ottla_base::protocol::{Bytes, ErrorCode, Message, encode_response};
use ottla_base::record::{BatchBuilder, Draft, patch_offset_and_epoch};
use std::task::Poll;

pub(crate) fn at() -> TopicPartition {
    TopicPartition::new(&"orders".into(), 0)
}

/// Answers the only request, and returns its target.
fn answer<M: Message>(exchange: &mut Exchange, response: &M) -> Target {
    let [request] = &exchange.take_outputs().requests[..] else { panic!("not one request") };
    assert_eq!(request.key, M::KEY);
    let frame = encode_response(response, request.versions.1, 0).concat().into();
    exchange.deliver(request.id, Ok(Response { version: request.versions.1, frame, ..Response::default() }));
    request.target
}

pub(crate) fn led_by_1() -> metadata::MetadataResponse {
    let partitions = vec![metadata::response::Partitions { leader_id: 1, isr_nodes: vec![1, 2], ..Default::default() }];
    let topics = vec![metadata::response::Topics { name: Some(at().topic), partitions, ..Default::default() }];
    metadata::MetadataResponse { topics, ..Default::default() }
}

fn batch(offset: i64) -> Vec<u8> {
    let mut builder = BatchBuilder::new();
    builder.push(1, Some(b"key"), Some(b"value"));
    let mut batch = builder.build().to_vec();
    patch_offset_and_epoch(&mut batch, Offset(offset), LeaderEpoch(1));
    batch
}

fn fetched(error: ErrorCode, records: Vec<u8>) -> fetch::FetchResponse {
    let records = Some(Bytes::from(records).into());
    let partitions = vec![fetch::response::Partitions { error_code: error.code(), records, ..Default::default() }];
    let responses = vec![fetch::response::Responses { topic: at().topic, partitions, ..Default::default() }];
    fetch::FetchResponse { responses, ..Default::default() }
}

/// A reader at offset 7, and the offsets that it has returned.
struct Rig(Reader, Exchange, Vec<i64>);

impl Rig {
    fn new() -> Rig {
        let mut rig = Rig(Reader::new(OutOfRange::ContinueAt(EARLIEST)), Exchange::default(), Vec::new());
        rig.0.assign([(at(), Committed::at(7))].into());
        assert!(rig.poll().is_pending());
        answer(&mut rig.1, &led_by_1());
        rig
    }

    fn poll(&mut self) -> Poll<Result<Flow, Failure>> {
        self.0.poll(&mut self.1, &mut |found| {
            self.2.push(found.offset);
            Flow::More
        })
    }

    fn exchange(&mut self, response: &impl Message) -> Result<Target, Failure> {
        assert!(self.poll().is_pending());
        let target = answer(&mut self.1, response);
        let Poll::Ready(result) = self.poll() else { panic!("a broker has answered") };
        result.map(|_| target)
    }
}

#[test]
fn each_flipped_bit_of_a_batch_is_an_error_that_names_its_offset() {
    // Kafka's format protects neither the base offset nor the leader epoch.
    for bit in (8 * 8..12 * 8).chain(16 * 8..batch(8).len() * 8) {
        let (mut rig, mut damaged) = (Rig::new(), batch(8));
        damaged[bit / 8] ^= 1 << (bit % 8);
        let first = rig.exchange(&fetched(ErrorCode::None, [batch(7), damaged.clone(), batch(9)].concat()));
        let second = rig.exchange(&fetched(ErrorCode::None, [damaged, batch(9)].concat()));
        for failure in first.err().into_iter().chain([second.unwrap_err()]).map(|failure| failure.to_string()) {
            assert!(failure.starts_with("partition 0 of topic orders: the batch at offset 8 is damaged: "), "{bit}: {failure}");
        }
        assert_eq!((rig.0.positions()[&at()].offset, rig.2), (8, vec![7]), "{bit}");
    }
}

#[test]
fn a_caller_that_takes_little_gets_the_partitions_of_all_brokers_in_turn() {
    let (mut reader, mut exchange) = (Reader::new(OutOfRange::ContinueAt(EARLIEST)), Exchange::default());
    let (places, mut leaders, mut taken) = ([at(), TopicPartition::new(&at().topic, 1)], led_by_1(), Vec::new());
    leaders.topics[0].partitions.push(metadata::response::Partitions { partition_index: 1, leader_id: 2, ..Default::default() });
    reader.assign(places.clone().map(|at| (at, Committed::at(0))).into());
    assert!(reader.poll_fetched(&mut exchange).is_pending());
    answer(&mut exchange, &leaders);
    for _ in 0..4 {
        assert!(reader.poll_fetched(&mut exchange).is_pending());
        for (request, at) in exchange.take_outputs().requests.iter().zip(&places) {
            let mut response = fetched(ErrorCode::None, batch(reader.positions()[at].offset));
            response.responses[0].partitions[0].partition_index = at.partition;
            let frame = encode_response(&response, request.versions.1, 0).concat().into();
            exchange.deliver(request.id, Ok(Response { version: request.versions.1, frame, ..Response::default() }));
        }
        let polled = reader.poll(&mut exchange, &mut |found| {
            taken.push(found.at.partition);
            Flow::Enough
        });
        assert!(polled.is_ready());
    }
    assert_eq!(taken, [0, 1, 0, 1]);
}

#[test]
fn a_truncated_last_batch_is_no_damage() {
    for length in 0..batch(8).len() {
        let mut rig = Rig::new();
        rig.exchange(&fetched(ErrorCode::None, [&batch(7), &batch(8)[..length]].concat())).unwrap();
        assert_eq!(rig.2, [7]);
    }
}

#[test]
fn an_answer_from_before_a_seek_does_not_count() {
    let mut rig = Rig::new();
    assert!(rig.poll().is_pending());
    rig.0.seek(&at(), Committed::at(3));
    rig.exchange(&fetched(ErrorCode::None, batch(7))).unwrap();
    rig.exchange(&fetched(ErrorCode::None, batch(3))).unwrap();
    assert_eq!(rig.2, [3]);
}

#[test]
fn only_the_leader_can_reset_an_offset_and_the_caller_gets_a_notice() {
    let mut rig = Rig::new();
    rig.0.near = Some(2);
    for broker in [2, 1] {
        assert_eq!(rig.exchange(&fetched(ErrorCode::OffsetOutOfRange, Vec::new())).unwrap(), Target::Broker(broker));
    }
    let partitions = vec![list_offsets::response::Partitions { offset: 20, ..Default::default() }];
    let topics = vec![list_offsets::response::Topics { name: at().topic, partitions }];
    rig.exchange(&list_offsets::ListOffsetsResponse { topics, ..Default::default() }).unwrap();
    assert!(matches!(rig.1.take_outputs().notices[..], [Notice::OffsetReset { from: 7, to: 20, .. }]));
}

#[test]
fn a_failed_producer_commits_nothing_and_gets_a_new_id_after_an_abort() {
    let (mut producer, exchange) = (Producer::new(Settings::default()), &mut Exchange::default());
    for producer_id in [1, 2] {
        producer.add(at(), &Draft::default()).unwrap();
        assert!(producer.poll_flush(exchange).is_pending());
        answer(exchange, &init_producer_id::InitProducerIdResponse { producer_id, ..Default::default() });
        assert!(producer.poll_flush(exchange).is_pending());
        answer(exchange, &led_by_1());
        assert!(producer.poll_flush(exchange).is_pending());
        answer(exchange, &produce::ProduceResponse::default());
        for polled in [producer.poll_flush(exchange), producer.poll_commit(exchange)] {
            assert!(matches!(polled, Poll::Ready(Err(Failure::Nonsense(_)))), "{polled:?}");
        }
        assert!(producer.add(at(), &Draft::default()).is_err());
        assert!(matches!(producer.poll_abort(exchange), Poll::Ready(Ok(()))));
    }
}

#[test]
fn a_full_buffer_asks_for_a_flush_and_then_refuses_records() {
    let (mut producer, value) = (Producer::new(Settings::default()), vec![0; BUFFER_BYTES_MAX / 100]);
    let mut add =
        |partition| producer.add(TopicPartition { partition, ..at() }, &Draft { value: Some(&value), ..Draft::default() });
    assert_eq!((1..).find(|partition| add(*partition).unwrap()), Some(100));
    assert!(matches!(add(0), Err(Failure::Misuse(_))));
}
