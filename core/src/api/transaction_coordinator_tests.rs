//! Tests transactional producers on one broker: the broker must answer as a real Kafka does, and the coordinator must complete
//! their transactions.

use super::fetch::tests::fetch_all;
use crate::broker::rig::Rig;
use crate::limits::TRANSACTION_PARTITIONS_MAX;
use crate::protocol::messages::add_offsets_to_txn::AddOffsetsToTxnRequest;
use crate::protocol::messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, request as add};
use crate::protocol::messages::delete_topics::{DeleteTopicsRequest, request::Topics as DeletedTopic};
use crate::protocol::messages::describe_transactions::DescribeTransactionsRequest;
use crate::protocol::messages::end_txn::EndTxnRequest;
use crate::protocol::messages::find_coordinator::FindCoordinatorRequest;
use crate::protocol::messages::init_producer_id::InitProducerIdRequest;
use crate::protocol::messages::list_transactions::ListTransactionsRequest;
use crate::protocol::{ErrorCode, Text, Uuid};

/// The answers of a real Kafka to the questions of our probe.
const GOLDEN: &str = include_str!("../../../tests/golden/probe/semantics.tsv");

/// A client with one transactional id.
struct Client {
    rig: Rig,
    producer_id: i64,
    epoch: i16,
}

fn find(rig: &mut Rig, id: &str) -> i16 {
    let request = FindCoordinatorRequest { key_type: 1, coordinator_keys: vec![id.into()], ..Default::default() };
    rig.ask(&request, 6).coordinators[0].error_code
}

impl Client {
    /// The topic `pb-tt` has 8 partitions.
    fn new() -> Client {
        let few = [("transaction.state.log.num.partitions", "2"), ("offsets.topic.num.partitions", "2")];
        let mut rig = Rig::with_settings(&few);
        rig.topic("pb-tt", 8, &[]);
        find(&mut rig, "pb-tx");
        rig.advance(3_000);
        assert_eq!(find(&mut rig, "pb-tx"), 0);
        Client { rig, producer_id: -1, epoch: -1 }
    }

    /// Compares the error codes of an answer with those of the golden case.
    fn check(&self, case: &str, codes: &[i16]) {
        let row = GOLDEN.lines().find(|line| line.split('\t').next() == Some(case)).unwrap_or_else(|| panic!("no case {case}"));
        let expected: Vec<&str> = row.split('\t').nth(5).expect("it has codes").split("; ").collect();
        let mut told: Vec<String> = Vec::new();
        for code in codes.iter().map(ToString::to_string) {
            if !told.contains(&code) {
                told.push(code);
            }
        }
        let expected: Vec<&str> = expected.iter().map(|code| code.split(' ').next().unwrap_or_default()).collect();
        assert_eq!(told, expected, "{case}");
    }

    fn init(&mut self, case: &str, version: i16, change: impl FnOnce(&mut InitProducerIdRequest)) {
        let mut request = InitProducerIdRequest {
            transactional_id: Some("pb-tx".into()),
            transaction_timeout_ms: 60_000,
            producer_id: -1,
            producer_epoch: -1,
            ..InitProducerIdRequest::default()
        };
        change(&mut request);
        let answer = self.rig.ask(&request, version);
        self.check(case, &[answer.error_code]);
        if answer.error_code == 0 {
            (self.producer_id, self.epoch) = (answer.producer_id, answer.producer_epoch);
        } else {
            assert_eq!((answer.producer_id, answer.producer_epoch), (-1, -1), "{case}");
        }
    }

    fn add(&mut self, case: &str, version: i16, change: impl FnOnce(&mut AddPartitionsToTxnRequest)) {
        let mut request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: "pb-tx".into(),
            v3_and_below_producer_id: self.producer_id,
            v3_and_below_producer_epoch: self.epoch,
            v3_and_below_topics: topics(&[("pb-tt", 0)]),
            ..AddPartitionsToTxnRequest::default()
        };
        change(&mut request);
        let answer = self.rig.ask(&request, version);
        let partitions = answer.results_by_topic_v3_and_below.iter().flat_map(|topic| &topic.results_by_partition);
        let codes: Vec<i16> = partitions.map(|partition| partition.partition_error_code).collect();
        self.check(case, &codes);
    }

    /// From version 5 on, the client goes on with the epoch of the answer.
    fn end(&mut self, case: &str, version: i16, committed: bool, change: impl FnOnce(&mut EndTxnRequest)) {
        let (transactional_id, producer_id, producer_epoch) = ("pb-tx".into(), self.producer_id, self.epoch);
        let mut request = EndTxnRequest { transactional_id, producer_id, producer_epoch, committed };
        change(&mut request);
        let answer = self.rig.ask(&request, version);
        self.check(case, &[answer.error_code]);
        if answer.error_code == 0 && version >= 5 {
            (self.producer_id, self.epoch) = (answer.producer_id, answer.producer_epoch);
        }
        self.rig.advance(100);
    }

    fn state(&mut self) -> Text {
        let request = DescribeTransactionsRequest { transactional_ids: vec!["pb-tx".into()] };
        self.rig.ask(&request, 0).transaction_states.remove(0).transaction_state
    }

    /// An open transaction with one partition of `pb-tt`. As with transaction version 2, the partition's leader adds it.
    fn begin(&mut self, partition: i32) -> i16 {
        let topics = vec![add::Topics { name: "pb-tt".into(), partitions: vec![partition] }];
        let transaction = add::Transactions {
            transactional_id: "pb-tx".into(),
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
            verify_only: false,
            topics,
        };
        let request = AddPartitionsToTxnRequest { transactions: vec![transaction], ..Default::default() };
        let answer = self.rig.ask(&request, 5);
        answer.results_by_transaction[0].topic_results[0].results_by_partition[0].partition_error_code
    }
}

fn topics(places: &[(&str, i32)]) -> Vec<add::V3AndBelowTopics> {
    places.iter().map(|(name, number)| add::V3AndBelowTopics { name: Text::from(*name), partitions: vec![*number] }).collect()
}

#[test]
fn the_first_producer_creates_the_topic_of_the_coordinators() {
    let mut rig = Rig::new();
    assert_eq!(find(&mut rig, "a"), ErrorCode::CoordinatorNotAvailable.code());
    rig.advance(3_000);
    assert_eq!(find(&mut rig, "a"), 0);
    assert_eq!(rig.view().cluster.topic("__transaction_state").map(|topic| topic.partitions.len()), Some(50));
    assert!(rig.view().cluster.topic("__consumer_offsets").is_none());
}

/// The questions of the probe, in its order.
#[test]
fn clients_get_the_answers_of_a_real_kafka() {
    let mut client = Client::new();
    starts(&mut client);
    first_protocol(&mut client);
    fencing(&mut client);
    second_protocol(&mut client);
}

fn starts(client: &mut Client) {
    for version in 0..=5 {
        client.init(&format!("init-null-v{version}"), version, |r| r.transactional_id = None);
    }
    client.init("init-null-timeout-0", 4, |r| (r.transactional_id, r.transaction_timeout_ms) = (None, 0));
    client.init("init-null-with-pid", 4, |r| (r.transactional_id, r.producer_id, r.producer_epoch) = (None, 5, 0));
    client.init("init-empty-v0", 0, |r| r.transactional_id = Some(Text::default()));
    client.init("init-empty-v5", 5, |r| r.transactional_id = Some(Text::default()));
    client.init("init-timeout-0", 4, |r| r.transaction_timeout_ms = 0);
    client.init("init-timeout-negative", 4, |r| r.transaction_timeout_ms = -1);
    client.init("init-timeout-15min", 4, |r| r.transaction_timeout_ms = 900_001);
    client.init("init-pid-no-epoch", 4, |r| r.producer_id = 5);
    client.init("init-epoch-no-pid", 4, |r| r.producer_epoch = 5);
    client.init("init-txn", 4, |_| ());
    assert_eq!(client.epoch, 0);
    client.init("init-txn-again", 4, |_| ());
    let producer_id = client.producer_id;
    client.init("init-txn-wrong-pid", 4, |r| (r.producer_id, r.producer_epoch) = (producer_id + 1_000, 1));
    client.init("init-txn-old-epoch", 4, |r| (r.producer_id, r.producer_epoch) = (producer_id, 0));
    client.init("init-txn-right-epoch", 4, |r| (r.producer_id, r.producer_epoch) = (producer_id, 1));
    assert_eq!((client.producer_id, client.epoch), (producer_id, 2));
    let ids = vec!["pb-tx".into(), "pb-tx-none".into(), Text::default()];
    let states = client.rig.ask(&DescribeTransactionsRequest { transactional_ids: ids }, 0).transaction_states;
    let codes: Vec<i16> = states.iter().map(|state| state.error_code).collect();
    client.check("txn-describe-empty", &codes);
    let known = (&*states[0].transaction_state, states[0].transaction_timeout_ms, states[0].transaction_start_time_ms);
    assert_eq!(known, ("Empty", 60_000, -1));
}

fn first_protocol(client: &mut Client) {
    let producer_id = client.producer_id;
    client.end("txn-end-empty-commit", 3, true, |_| ());
    client.end("txn-end-empty-abort", 3, false, |_| ());
    client.add("txn-add-unknown-txn", 3, |r| r.v3_and_below_transactional_id = "pb-tx-none".into());
    client.add("txn-add-wrong-pid", 3, |r| r.v3_and_below_producer_id = producer_id + 1_000);
    client.add("txn-add-old-epoch", 3, |r| r.v3_and_below_producer_epoch -= 1);
    client.add("txn-add-old-epoch-v0", 0, |r| r.v3_and_below_producer_epoch -= 1);
    client.add("txn-add-new-epoch", 3, |r| r.v3_and_below_producer_epoch += 1);
    client.add("txn-add-unknown-topic", 3, |r| r.v3_and_below_topics = topics(&[("pb-absent", 0), ("pb-tt", 0)]));
    client.add("txn-add-unknown-partition", 3, |r| r.v3_and_below_topics = topics(&[("pb-tt", 0), ("pb-tt", 9)]));
    client.add("txn-add-empty-id", 3, |r| r.v3_and_below_transactional_id = Text::default());
    client.add("txn-add-ok", 3, |_| ());
    client.add("txn-add-again", 3, |_| ());
    let described = client.rig.ask(&DescribeTransactionsRequest { transactional_ids: vec!["pb-tx".into()] }, 0);
    let state = &described.transaction_states[0];
    assert_eq!(
        (&*state.transaction_state, &*state.topics[0].topic, &state.topics[0].partitions[..]),
        ("Ongoing", "pb-tt", &[0][..])
    );
    lists(client);
    client.end("txn-end-wrong-pid", 3, true, |r| r.producer_id += 1_000);
    client.end("txn-end-old-epoch", 3, true, |r| r.producer_epoch -= 1);
    client.end("txn-end-old-epoch-v0", 0, true, |r| r.producer_epoch -= 1);
    client.end("txn-end-commit", 3, true, |_| ());
    client.end("txn-end-commit-again", 3, true, |_| ());
    client.end("txn-end-abort-after-commit", 3, false, |_| ());
    client.add("txn2-add", 3, |_| ());
    client.end("txn2-abort", 3, false, |_| ());
    client.end("txn2-abort-again", 3, false, |_| ());
    client.end("txn2-commit-after-abort", 3, true, |_| ());
    assert_eq!(client.state(), "CompleteAbort");
}

fn lists(client: &mut Client) {
    let all = ListTransactionsRequest { duration_filter: -1, ..ListTransactionsRequest::default() };
    let states = |state: &str| ListTransactionsRequest { state_filters: vec![state.into()], ..all.clone() };
    let pattern = |text: &str| ListTransactionsRequest { transactional_id_pattern: Some(text.into()), ..all.clone() };
    for (case, version, request, listed) in [
        ("txn-list-v0-plain", 0, all.clone(), 1),
        ("txn-list-v0-state-Ongoing", 0, states("Ongoing"), 1),
        ("txn-list-v0-state-Empty", 0, states("Empty"), 0),
        ("txn-list-v0-state-Nope", 0, states("Nope"), 0),
        ("txn-list-v1-longer-than-1-h", 1, ListTransactionsRequest { duration_filter: 3_600_000, ..all.clone() }, 0),
        ("txn-list-v2-pattern", 2, pattern("pb-t.*"), 1),
        ("txn-list-v2-bad-pattern", 2, pattern("("), 0),
        ("txn-list-v2-empty-pattern", 2, pattern(""), 1),
    ] {
        let answer = client.rig.ask(&request, version);
        client.check(case, &[answer.error_code]);
        assert_eq!(answer.transaction_states.len(), listed, "{case}");
        assert_eq!(answer.unknown_state_filters.len(), usize::from(case.ends_with("Nope")), "{case}");
    }
}

fn fencing(client: &mut Client) {
    let offsets = |client: &mut Client, version, epoch| {
        let (transactional_id, producer_id, group_id) = ("pb-tx".into(), client.producer_id, "g".into());
        let request = AddOffsetsToTxnRequest { transactional_id, producer_id, producer_epoch: epoch, group_id };
        client.rig.ask(&request, version).error_code
    };
    assert_eq!(offsets(client, 3, client.epoch), ErrorCode::CoordinatorNotAvailable.code(), "the broker creates the topic");
    client.rig.advance(3_000);
    for (case, version, epoch) in [
        ("txn-add-offsets-v0", 0, client.epoch),
        ("txn-add-offsets-v3", 3, client.epoch),
        ("txn-add-offsets-old-epoch", 3, client.epoch - 1),
    ] {
        let code = offsets(client, version, epoch);
        client.check(case, &[code]);
    }
    client.end("txn3-commit", 3, true, |_| ());
    client.add("txn4-add", 3, |r| r.v3_and_below_topics = topics(&[("pb-tt", 1)]));
    client.init("init-txn-ongoing", 4, |_| ());
    client.rig.advance(100);
    let old = client.epoch;
    client.init("init-txn-ongoing-later", 4, |_| ());
    assert_eq!(client.epoch, 4);
    client.end("txn4-end-fenced", 3, true, |r| r.producer_epoch = old);
    client.add("txn4-add-fenced", 3, |r| r.v3_and_below_producer_epoch = old);
}

fn second_protocol(client: &mut Client) {
    assert_eq!(client.begin(2), 0);
    client.end("tv2-commit", 5, true, |_| ());
    assert_eq!(client.epoch, 5);
    client.end("tv2-commit-again", 5, true, |r| r.producer_epoch = 4);
    assert_eq!((client.epoch, client.begin(3)), (5, 0));
    client.end("tv2-abort", 5, false, |_| ());
    client.end("tv2-empty-abort", 5, false, |_| ());
    assert_eq!(client.epoch, 7);
    let topics = vec![add::Topics { name: "pb-tt".into(), partitions: vec![0] }];
    let (transactional_id, producer_id, producer_epoch) = ("pb-tx".into(), client.producer_id, client.epoch);
    let verify = add::Transactions { transactional_id, producer_id, producer_epoch, verify_only: true, topics };
    let answer = client.rig.ask(&AddPartitionsToTxnRequest { transactions: vec![verify], ..Default::default() }, 5);
    let partition = &answer.results_by_transaction[0].topic_results[0].results_by_partition[0];
    client.check("txn-batch-v5", &[answer.error_code, partition.partition_error_code]);
}

#[test]
fn the_end_of_a_transaction_is_a_marker_in_each_partition() {
    let mut client = Client::new();
    client.init("init-txn", 4, |_| ());
    assert_eq!(client.begin(0), 0);
    client.end("tv2-commit", 5, true, |_| ());
    assert_eq!(client.state(), "CompleteCommit");
    let written = fetch_all(&mut client.rig, "pb-tt");
    let shown: Vec<_> = written.iter().map(|b| (b.is_control(), b.producer_id, b.producer_epoch)).collect();
    assert_eq!(shown, [(true, client.producer_id, 1)]);
}

#[test]
fn a_decided_transaction_ends_after_a_restart() {
    let mut client = Client::new();
    client.init("init-txn", 4, |_| ());
    assert_eq!(client.begin(0), 0);
    client.rig.commits_stall = true;
    let (transactional_id, producer_id, producer_epoch) = ("pb-tx".into(), client.producer_id, client.epoch);
    client.rig.send(&EndTxnRequest { transactional_id, producer_id, producer_epoch, committed: true }, 5);
    client.rig.commits_stall = false;
    client.rig = client.rig.restart();
    client.rig.advance(1_000);
    assert_eq!(client.state(), "CompleteCommit");
    assert_eq!(fetch_all(&mut client.rig, "pb-tt").len(), 1);
}

#[test]
fn a_transaction_commits_after_its_topic_was_deleted() {
    let mut client = Client::new();
    client.init("init-txn", 4, |_| ());
    assert_eq!(client.begin(0), 0);
    let topics = vec![DeletedTopic { name: Some("pb-tt".into()), topic_id: Uuid::ZERO }];
    client.rig.send(&DeleteTopicsRequest { topics, timeout_ms: 1000, ..Default::default() }, 6);
    client.rig.advance(100);
    client.end("tv2-commit", 5, true, |_| ());
    assert_eq!(client.state(), "CompleteCommit");
}

#[test]
fn a_transaction_that_times_out_is_aborted() {
    let mut client = Client::new();
    client.init("init-txn", 4, |_| ());
    assert_eq!(client.begin(0), 0);
    client.rig.advance(71_000);
    assert_eq!(client.state(), "CompleteAbort");
    assert_eq!(client.begin(0), ErrorCode::ProducerFenced.code());
}

#[test]
fn a_request_adds_a_bounded_number_of_partitions() {
    let mut client = Client::new();
    client.init("init-txn", 4, |_| ());
    let transaction = |partitions: usize| add::Transactions {
        transactional_id: "pb-tx".into(),
        producer_id: client.producer_id,
        producer_epoch: client.epoch,
        verify_only: true,
        topics: vec![add::Topics { name: "pb-tt".into(), partitions: vec![0; partitions] }],
    };
    let transactions = vec![transaction(TRANSACTION_PARTITIONS_MAX), transaction(1)];
    let request = AddPartitionsToTxnRequest { transactions, ..Default::default() };
    let too_many =
        AddPartitionsToTxnRequest { transactions: vec![transaction(TRANSACTION_PARTITIONS_MAX + 1)], ..Default::default() };
    let codes = |answer: crate::protocol::messages::add_partitions_to_txn::AddPartitionsToTxnResponse| -> Vec<i16> {
        let first = |result: &crate::protocol::messages::add_partitions_to_txn::response::ResultsByTransaction| {
            result.topic_results[0].results_by_partition[0].partition_error_code
        };
        answer.results_by_transaction.iter().map(first).collect()
    };
    let (abortable, later) = (ErrorCode::TransactionAbortable.code(), ErrorCode::CoordinatorLoadInProgress.code());
    assert_eq!(codes(client.rig.ask(&request, 5)), [abortable, later]);
    assert_eq!(codes(client.rig.ask(&too_many, 5)), [ErrorCode::PolicyViolation.code()]);
}
