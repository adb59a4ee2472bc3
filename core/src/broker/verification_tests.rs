//! Tests how one broker verifies the records and offset commits of transactional producers with the coordinator. Each assertion
//! names its case in `tests/golden`, which has Kafka's recorded answers.

use super::{ANSWER_MS, Place};
use crate::api::produce::tests::to;
use crate::broker::rig::{Rig, START_MS};
use crate::limits::HELD_BATCHES_BYTES_MAX;
use crate::protocol::messages::add_offsets_to_txn::AddOffsetsToTxnRequest;
use crate::protocol::messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, request as add};
use crate::protocol::messages::delete_topics::{DeleteTopicsRequest, request::Topics as DeletedTopic};
use crate::protocol::messages::end_txn::EndTxnRequest;
use crate::protocol::messages::find_coordinator::FindCoordinatorRequest;
use crate::protocol::messages::init_producer_id::InitProducerIdRequest;
use crate::protocol::messages::offset_fetch::{OffsetFetchRequest, request as fetch};
use crate::protocol::messages::produce::ProduceRequest;
use crate::protocol::messages::txn_offset_commit::{TxnOffsetCommitRequest, request as offsets};
use crate::protocol::{ErrorCode, Text, Uuid};
use crate::record::{BatchBuilder, EndMarker};

/// A producer with the transactional id `tx`, and a topic `orders` with two partitions.
struct Client {
    rig: Rig,
    id: i64,
    epoch: i16,
}

impl Client {
    fn new(settings: &[(&str, &str)]) -> Client {
        let few = [("transaction.state.log.num.partitions", "1"), ("offsets.topic.num.partitions", "1")];
        let mut rig = Rig::with_settings(&[&few, settings].concat());
        rig.topic("orders", 2, &[("max.message.bytes", "100000000")]);
        for key_type in [0, 1] {
            rig.ask(&FindCoordinatorRequest { key_type, coordinator_keys: vec!["tx".into()], ..Default::default() }, 6);
        }
        rig.advance(3_000);
        let request = InitProducerIdRequest {
            transactional_id: Some("tx".into()),
            transaction_timeout_ms: 60_000,
            producer_id: -1,
            producer_epoch: -1,
            ..InitProducerIdRequest::default()
        };
        let answer = rig.ask(&request, 4);
        assert_eq!(answer.error_code, 0);
        Client { rig, id: answer.producer_id, epoch: answer.producer_epoch }
    }

    fn batch(&self, partition: i32, sequence: i32, value: &[u8]) -> ProduceRequest {
        let mut batch = BatchBuilder::new().in_transaction(self.id, self.epoch, sequence);
        batch.push(START_MS, None, Some(value));
        let request = to("orders", -1, &[(partition, Some(batch.build().freeze()))]);
        ProduceRequest { transactional_id: Some("tx".into()), ..request }
    }

    fn send(&mut self, version: i16, partition: i32, sequence: i32) -> u64 {
        let request = self.batch(partition, sequence, b"v");
        self.rig.send(&request, version)
    }

    /// Error code and offset.
    fn produced(&mut self, number: u64, version: i16) -> Option<(i16, i64)> {
        let answer = self.rig.answer::<ProduceRequest>(number, version)?.responses.remove(0).partition_responses.remove(0);
        Some((answer.error_code, answer.base_offset))
    }

    fn produce(&mut self, version: i16, partition: i32, sequence: i32) -> (i16, i64) {
        let number = self.send(version, partition, sequence);
        self.produced(number, version).expect("the coordinator answers at once")
    }

    fn add(&mut self, partition: i32) {
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: "tx".into(),
            v3_and_below_producer_id: self.id,
            v3_and_below_producer_epoch: self.epoch,
            v3_and_below_topics: vec![add::V3AndBelowTopics { name: "orders".into(), partitions: vec![partition] }],
            ..AddPartitionsToTxnRequest::default()
        };
        let answer = self.rig.ask(&request, 3);
        assert_eq!(answer.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code, 0);
    }

    fn end(&mut self, version: i16, committed: bool) {
        let (transactional_id, producer_id, producer_epoch) = ("tx".into(), self.id, self.epoch);
        let answer = self.rig.ask(&EndTxnRequest { transactional_id, producer_id, producer_epoch, committed }, version);
        assert_eq!(answer.error_code, 0);
        if version >= 5 {
            (self.id, self.epoch) = (answer.producer_id, answer.producer_epoch);
        }
        self.rig.advance(100);
    }

    fn commit_offset(&mut self, version: i16, offset: i64) -> i16 {
        let partition = offsets::Partitions { committed_offset: offset, ..offsets::Partitions::default() };
        let request = TxnOffsetCommitRequest {
            transactional_id: "tx".into(),
            group_id: "g".into(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            generation_id: -1,
            topics: vec![offsets::Topics { name: "orders".into(), partitions: vec![partition] }],
            ..TxnOffsetCommitRequest::default()
        };
        self.rig.ask(&request, version).topics[0].partitions[0].error_code
    }

    /// The offset, as a consumer gets it that waits for transactions; and the error code.
    fn offset(&mut self) -> (i64, i16) {
        let topic = fetch::GroupsTopics { name: "orders".into(), partition_indexes: vec![0], ..Default::default() };
        let groups = vec![fetch::Groups { group_id: "g".into(), topics: Some(vec![topic]), ..fetch::Groups::default() }];
        let answer = self.rig.ask(&OffsetFetchRequest { groups, require_stable: true, ..Default::default() }, 8);
        let partition = &answer.groups[0].topics[0].partitions[0];
        (partition.committed_offset, partition.error_code)
    }

    fn is_idle(&self) -> bool {
        let verification = &self.rig.broker.verification;
        verification.held.is_empty() && verification.questions.is_empty() && verification.deadlines.is_empty()
    }
}

#[test]
fn a_client_that_adds_partitions_itself_must_have_done_so() {
    let mut client = Client::new(&[]);
    for (version, expected) in [(9, ErrorCode::InvalidTxnState), (11, ErrorCode::TransactionAbortable)] {
        assert_eq!(client.produce(version, 0, 0), (expected.code(), -1), "txn-produce-not-added, version {version}");
    }
    client.add(0);
    client.epoch -= 1;
    assert_eq!(client.produce(9, 0, 0).0, ErrorCode::InvalidProducerEpoch.code(), "txn-produce-wrong-epoch");
    client.epoch += 1;
    assert_eq!(client.produce(9, 0, 0), (0, 0), "txn-produce-ok");
    assert_eq!(client.produce(9, 0, 1), (0, 1));
    client.end(3, true);
    assert_eq!(client.produce(9, 0, 2).0, ErrorCode::InvalidTxnState.code(), "the transaction has ended");
    assert!(client.is_idle());
}

#[test]
fn newer_clients_leave_it_to_the_leader() {
    let mut client = Client::new(&[("transaction.partition.verification.enable", "false")]);
    assert_eq!(client.produce(12, 1, 0), (0, 0), "tv2-produce-v12");
    client.end(5, true);
    assert_eq!(client.produce(12, 1, 0), (0, 2), "tv2-produce-next");
    client.epoch -= 1;
    assert_eq!(client.produce(12, 1, 0).0, ErrorCode::InvalidProducerEpoch.code(), "tv2-produce-old-epoch");
}

#[test]
fn without_verification_old_clients_are_trusted() {
    let mut client = Client::new(&[("transaction.partition.verification.enable", "false")]);
    assert_eq!(client.produce(9, 0, 0), (0, 0));
}

#[test]
fn batches_that_wait_for_the_coordinator_stay_in_order() {
    let mut client = Client::new(&[]);
    client.rig.commits_stall = true;
    let sent = [0, 1, 2].map(|sequence| client.send(12, 0, sequence));
    let other = client.send(12, 1, 0);
    assert_eq!((client.rig.broker.verification.held.len(), client.rig.broker.verification.questions.len()), (4, 2));
    client.rig.release_fsyncs();
    assert_eq!(sent.map(|number| client.produced(number, 12)), [0, 1, 2].map(|offset| Some((0, offset))));
    assert_eq!(client.produced(other, 12), Some((0, 0)));
    assert!(client.is_idle());
}

#[test]
fn the_next_transaction_begins_as_soon_as_the_last_one_is_complete() {
    let mut client = Client::new(&[]);
    assert_eq!(client.produce(12, 0, 0), (0, 0));
    client.rig.commits_stall = true;
    let (transactional_id, producer_id, producer_epoch) = ("tx".into(), client.id, client.epoch);
    let end = client.rig.send(&EndTxnRequest { transactional_id, producer_id, producer_epoch, committed: true }, 5);
    client.epoch += 1;
    let next = client.send(12, 0, 0);
    client.rig.release_fsyncs();
    assert!(client.rig.answer::<EndTxnRequest>(end, 5).is_some());
    assert_eq!(client.produced(next, 12), Some((0, 2)), "without a pause, after the marker");
}

#[test]
fn a_coordinator_that_does_not_answer_costs_a_repetition() {
    let mut client = Client::new(&[]);
    client.rig.commits_stall = true;
    let sent = [0, 1].map(|sequence| client.send(12, 0, sequence));
    client.rig.advance(ANSWER_MS);
    let refused = Some((ErrorCode::NotEnoughReplicas.code(), -1));
    assert_eq!(sent.map(|number| client.produced(number, 12)), [refused; 2], "the second one has to come after the first");
    assert!(client.is_idle());
    client.rig.release_fsyncs();
    assert_eq!(client.produce(12, 0, 0), (0, 0));
}

#[test]
fn a_marker_voids_what_was_confirmed_before() {
    let mut client = Client::new(&[]);
    client.rig.commits_stall = true;
    let number = client.send(12, 0, 0);
    let held = *client.rig.broker.verification.held.keys().next().expect("it waits");
    let question = client.rig.broker.verification.held[&held].question.expect("it asks");
    let marker = EndMarker { producer_id: client.id, producer_epoch: client.epoch, coordinator_epoch: 9, is_commit: false };
    client.rig.end_transaction("orders", 0, marker);
    client.rig.broker.transaction_answered(client.rig.now, question, Ok(vec![ErrorCode::None]));
    client.rig.advance(1);
    assert_eq!(client.produced(number, 12), None);
    assert!(client.rig.broker.verification.held[&held].question.is_some_and(|next| next != question), "it asks again");
}

/// A marker that another leader appends does not come through this broker's coordinator of markers.
#[test]
fn a_new_leadership_voids_what_was_confirmed_before() {
    let mut client = Client::new(&[]);
    client.rig.commits_stall = true;
    let mut request = client.batch(0, 0, b"v");
    request.topic_data.extend(client.batch(1, 0, b"v").topic_data);
    client.rig.send(&request, 12);
    let verification = &mut client.rig.broker.verification;
    let (question, held) = verification.questions.pop_first().expect("it asks");
    verification.questions.insert(question, held);
    let answer = Ok(vec![ErrorCode::None, ErrorCode::ConcurrentTransactions]);
    client.rig.broker.transaction_answered(client.rig.now, question, answer);
    let verification = &mut client.rig.broker.verification;
    let log_id = *verification.held[&held].places.keys().next().expect("two partitions");
    assert_eq!(verification.held[&held].places[&log_id], Place::Confirmed);
    verification.leadership_changed(log_id);
    assert_eq!(verification.held[&held].places[&log_id], Place::Unknown);
}

/// `add.partitions.to.txn.retry.backoff.max.ms` may be any time.
#[test]
fn a_leader_asks_as_often_as_its_patience_allows() {
    let mut client = Client::new(&[("add.partitions.to.txn.retry.backoff.max.ms", "60000")]);
    client.rig.commits_stall = true;
    let number = client.send(12, 0, 0);
    for _ in 0..100 {
        let question = *client.rig.broker.verification.questions.keys().next().expect("it asks");
        client.rig.broker.transaction_answered(client.rig.now, question, Err(ErrorCode::ConcurrentTransactions));
        client.rig.advance(20);
    }
    assert_eq!(client.produced(number, 12), None);
}

/// Older versions of Produce name the topic, so they write to the new one. Its consumers of committed records would wait for ever.
#[test]
fn a_transaction_ends_in_a_topic_that_was_recreated_meanwhile() {
    let mut client = Client::new(&[]);
    client.add(0);
    let topics = vec![DeletedTopic { name: Some("orders".into()), topic_id: Uuid::ZERO }];
    client.rig.send(&DeleteTopicsRequest { topics, timeout_ms: 1000, ..Default::default() }, 6);
    client.rig.advance(1_000);
    client.rig.topic("orders", 2, &[]);
    assert_eq!(client.produce(9, 0, 0), (0, 0));
    client.end(3, true);
    let log_id = client.rig.view().cluster.topic("orders").expect("it was made").partitions[0].log_id;
    let producers = client.rig.broker.local.partitions.producers(log_id).expect("it has one");
    assert!(!producers.has_open_transaction(client.id, client.epoch));
}

#[test]
fn nothing_stays_of_a_client_that_is_gone() {
    let mut client = Client::new(&[]);
    client.rig.commits_stall = true;
    for sequence in [0, 1] {
        client.send(12, 0, sequence);
    }
    client.rig.close();
    assert!(client.is_idle());
    client.rig.release_fsyncs();
    client.rig.advance(100);
    assert_eq!(client.produce(12, 0, 0), (0, 0));
}

#[test]
fn batches_that_wait_have_bounded_memory() {
    let mut client = Client::new(&[]);
    client.rig.commits_stall = true;
    let value = vec![b'v'; HELD_BATCHES_BYTES_MAX / 2 - 1_000];
    let sent = [0, 1, 2].map(|sequence| {
        let request = client.batch(0, sequence, &value);
        client.rig.send(&request, 12)
    });
    let refused = Some((ErrorCode::NotEnoughReplicas.code(), -1));
    assert_eq!(sent.map(|number| client.produced(number, 12)), [None, None, refused]);
}

#[test]
fn a_batch_does_not_wait_for_a_topic_that_is_gone() {
    let mut client = Client::new(&[]);
    client.rig.commits_stall = true;
    let number = client.send(12, 0, 0);
    let topics = vec![DeletedTopic { name: Some("orders".into()), topic_id: Uuid::ZERO }];
    client.rig.send(&DeleteTopicsRequest { topics, timeout_ms: 1000, ..Default::default() }, 6);
    client.rig.advance(100);
    assert_eq!(client.produced(number, 12), Some((ErrorCode::UnknownTopicOrPartition.code(), -1)));
    assert!(client.is_idle());
}

#[test]
fn one_request_has_one_producer() {
    let mut client = Client::new(&[]);
    let mut request = client.batch(0, 0, b"v");
    client.id += 1;
    request.topic_data.extend(client.batch(1, 0, b"v").topic_data);
    let answer = client.rig.ask(&request, 12);
    let codes = answer.responses.iter().flat_map(|topic| &topic.partition_responses).map(|partition| partition.error_code);
    assert_eq!(codes.collect::<Vec<_>>(), [ErrorCode::InvalidProducerIdMapping.code(); 2]);
}

#[test]
fn offsets_are_committed_with_their_transaction() {
    let mut client = Client::new(&[]);
    assert_eq!(client.commit_offset(3, 5), ErrorCode::InvalidTxnState.code(), "the group is not part of the transaction");
    let (transactional_id, group_id) = (Text::from("tx"), Text::from("g"));
    let request = AddOffsetsToTxnRequest { transactional_id, producer_id: client.id, producer_epoch: client.epoch, group_id };
    assert_eq!(client.rig.ask(&request, 3).error_code, 0);
    assert_eq!(client.commit_offset(3, 5), 0, "txn-offset-commit-v3");
    client.epoch -= 1;
    assert_eq!(client.commit_offset(3, 6), ErrorCode::InvalidProducerEpoch.code(), "txn-offset-commit-old-epoch");
    client.epoch += 1;
    assert_eq!(client.offset(), (-1, ErrorCode::UnstableOffsetCommit.code()), "txn-offset-pending-stable");
    client.end(3, true);
    assert_eq!(client.offset(), (5, 0), "txn-offset-after");
}

#[test]
fn a_restarted_coordinator_knows_pending_offsets() {
    let mut client = Client::new(&[]);
    for (offset, committed) in [(5, true), (6, false)] {
        assert_eq!(client.commit_offset(5, offset), 0);
        client.end(5, committed);
        assert_eq!(client.offset(), (5, 0));
    }
    assert_eq!(client.commit_offset(5, 7), 0);
    client.rig = client.rig.restart();
    client.rig.advance(3_000);
    assert_eq!(client.offset(), (-1, ErrorCode::UnstableOffsetCommit.code()));
    client.end(5, true);
    assert_eq!(client.offset(), (7, 0));
}

/// If the log refused the batch, the coordinator would lose its state.
#[test]
fn an_old_producer_does_not_disturb_the_groups_of_others() {
    let mut client = Client::new(&[("transaction.partition.verification.enable", "false")]);
    assert_eq!(client.commit_offset(3, 5), 0);
    let loaded = client.rig.reads.len();
    client.epoch -= 1;
    assert_eq!(client.commit_offset(3, 6), ErrorCode::InvalidProducerEpoch.code());
    client.id = -1;
    assert_eq!(client.commit_offset(3, 6), ErrorCode::InvalidProducerIdMapping.code());
    client.rig.advance(100);
    assert_eq!(client.rig.reads.len(), loaded);
}
