//! Tests when a producer with transactions takes a new epoch, against a coordinator whose answers get lost.

use crate::machine_tests::{at, led_by_1};
use crate::offsets::{Committed, Committer};
use crate::{Exchange, Failure, Outgoing, Producer, Response, Settings, Transactional};
use ottla_base::protocol::messages::*;
use ottla_base::protocol::{self, ApiKey, ErrorCode, Message, RequestHeader, encode_response};
use ottla_base::record::{BatchHeader, Draft};
use std::task::Poll;
use std::time::Duration;

type Ending = fn(&mut Producer, &mut Exchange) -> Poll<Result<(), Failure>>;

/// A producer with transactions, and a cluster that answers each request unless it is told to lose one.
struct Writer {
    producer: Producer,
    exchange: Exchange,
    transaction_version: i16,
    /// The next request of this API gets no answer.
    lost: Option<ApiKey>,
    /// The answer to InitProducerId.
    start_error: ErrorCode,
    /// The identity that each InitProducerId has named.
    starts: Vec<(i64, i16)>,
    /// Producer epoch and first sequence number of each batch.
    batches: Vec<(i16, i32)>,
}

impl Writer {
    fn new(transaction_version: i16, lost: Option<ApiKey>) -> Writer {
        let transactional = Some(Transactional { id: "app".into(), timeout_ms: 1_000 });
        let (producer, exchange) = (Producer::new(Settings { transactional, ..Settings::default() }), Exchange::default());
        Writer { producer, exchange, transaction_version, lost, start_error: ErrorCode::None, starts: vec![], batches: vec![] }
    }

    fn add(&mut self) {
        self.producer.add(at(), &Draft::default()).unwrap();
        self.producer.add_offsets("app", Committer::OUTSIDE, &[(at(), Committed::at(1))].into()).unwrap();
    }

    /// Commits a record and an offset.
    fn commit(&mut self) -> Result<(), Failure> {
        self.add();
        self.run(Producer::poll_commit, None).expect("nothing interrupts it")
    }

    /// Polls until the result is ready, or until a request of the API `interrupt` is in flight.
    fn run(&mut self, poll: Ending, interrupt: Option<ApiKey>) -> Option<Result<(), Failure>> {
        for _ in 0..100 {
            self.exchange.begin(self.exchange.now() + Duration::from_secs(1), Duration::from_secs(60));
            if let Poll::Ready(result) = poll(&mut self.producer, &mut self.exchange) {
                return Some(result);
            }
            for request in self.exchange.take_outputs().requests {
                if interrupt == Some(request.key) {
                    return None;
                }
                let result = match self.lost.take_if(|key| *key == request.key) {
                    Some(_) => Err(Failure::Unreachable { address: String::new(), why: std::io::ErrorKind::TimedOut.into() }),
                    None => Ok(self.serve(&request)),
                };
                self.exchange.deliver(request.id, result);
            }
        }
        panic!("the producer does not finish")
    }

    fn serve(&mut self, request: &Outgoing) -> Response {
        fn reply(version: i16, response: impl Message) -> Response {
            Response { version, frame: encode_response(&response, version, 0).concat().into(), ..Response::default() }
        }
        let (key, version, name) = (request.key, request.versions.1, at().topic);
        if key == ApiKey::FindCoordinator {
            let coordinators = vec![find_coordinator::response::Coordinators { key: "app".into(), ..Default::default() }];
            reply(version, find_coordinator::FindCoordinatorResponse { coordinators, ..Default::default() })
        } else if key == ApiKey::ApiVersions {
            let (name, max_version_level) = ("transaction.version".into(), self.transaction_version);
            let finalized_features =
                vec![api_versions::response::FinalizedFeatures { name, max_version_level, ..Default::default() }];
            reply(version, api_versions::ApiVersionsResponse { finalized_features, ..Default::default() })
        } else if key == ApiKey::InitProducerId {
            let asked: init_producer_id::InitProducerIdRequest = body(request);
            self.starts.push((asked.producer_id, asked.producer_epoch));
            let (error_code, producer_epoch) = (self.start_error.code(), asked.producer_epoch + 1);
            reply(
                version,
                init_producer_id::InitProducerIdResponse { error_code, producer_id: 7, producer_epoch, ..Default::default() },
            )
        } else if key == ApiKey::Metadata {
            reply(version, led_by_1())
        } else if key == ApiKey::AddPartitionsToTxn {
            let mut response = add_partitions_to_txn::AddPartitionsToTxnResponse::default();
            let topic = response.results_by_topic_v3_and_below.push_mut(Default::default());
            (topic.name, topic.results_by_partition) = (name, vec![Default::default()]);
            reply(version, response)
        } else if key == ApiKey::Produce {
            let asked: produce::ProduceRequest = body(request);
            let batch = asked.topic_data[0].partition_data[0].records.clone().unwrap().into_bytes();
            let header = BatchHeader::parse(&batch).unwrap();
            self.batches.push((header.producer_epoch, header.base_sequence));
            let responses =
                vec![produce::response::Responses { name, partition_responses: vec![Default::default()], ..Default::default() }];
            reply(version, produce::ProduceResponse { responses, ..Default::default() })
        } else if key == ApiKey::AddOffsetsToTxn {
            reply(version, add_offsets_to_txn::AddOffsetsToTxnResponse::default())
        } else if key == ApiKey::TxnOffsetCommit {
            let topics = vec![txn_offset_commit::response::Topics { name, partitions: vec![Default::default()] }];
            reply(version, txn_offset_commit::TxnOffsetCommitResponse { topics, ..Default::default() })
        } else {
            let asked: end_txn::EndTxnRequest = body(request);
            reply(
                version,
                end_txn::EndTxnResponse { producer_id: 7, producer_epoch: asked.producer_epoch + 1, ..Default::default() },
            )
        }
    }
}

fn body<M: Message>(request: &Outgoing) -> M {
    let mut reader = protocol::Reader::new(request.frame(request.versions.1, 0, "test").concat().into());
    let header = RequestHeader::decode(&mut reader).unwrap();
    assert_eq!(header.api_key, M::KEY);
    M::decode(&mut reader, header.api_version).unwrap()
}

fn three_commits(transaction_version: i16, lost: Option<ApiKey>) -> Writer {
    let mut writer = Writer::new(transaction_version, lost);
    for _ in 0..3 {
        writer.commit().unwrap();
    }
    assert_eq!(writer.lost, None);
    writer
}

#[test]
fn version_1_takes_one_new_epoch_after_a_request_without_an_answer() {
    for lost in [ApiKey::EndTxn, ApiKey::TxnOffsetCommit, ApiKey::AddOffsetsToTxn, ApiKey::AddPartitionsToTxn] {
        let writer = three_commits(1, Some(lost));
        assert_eq!(writer.batches, [(0, 0), (1, 0), (1, 1)], "{lost:?}");
        assert_eq!(writer.starts, [(-1, -1), (7, 0)], "{lost:?}");
    }
}

#[test]
fn version_1_takes_a_new_epoch_after_an_abort_that_interrupts_a_commit() {
    let mut writer = Writer::new(1, None);
    writer.add();
    assert!(writer.run(Producer::poll_commit, Some(ApiKey::EndTxn)).is_none());
    writer.run(Producer::poll_abort, None).unwrap().unwrap();
    writer.commit().unwrap();
    assert_eq!(writer.batches, [(0, 0), (1, 0)]);
}

#[test]
fn a_refused_epoch_fails_the_next_transaction_and_not_the_commit() {
    let mut writer = Writer::new(1, Some(ApiKey::EndTxn));
    writer.run(Producer::poll_start, None).unwrap().unwrap();
    writer.start_error = ErrorCode::ProducerFenced;
    writer.commit().unwrap();
    assert!(writer.commit().unwrap_err().is(ErrorCode::ProducerFenced));
    assert_eq!(writer.batches, [(0, 0)]);
}

#[test]
fn a_producer_starts_only_once_if_no_late_request_can_reach_the_next_transaction() {
    for (version, lost) in [(1, None), (1, Some(ApiKey::FindCoordinator)), (2, None), (2, Some(ApiKey::EndTxn))] {
        assert_eq!(three_commits(version, lost).starts, [(-1, -1)], "{version} {lost:?}");
    }
}
