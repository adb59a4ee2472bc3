//! Tests the coordinator's answers to a transactional producer, in each state of its transaction. The module docs of `init`,
//! `end` and `partitions` list the expected answers. `api/transaction_coordinator_tests.rs` compares the answers with those of a
//! real Kafka.

use super::rig::{ID, Rig, init, orders};
use super::{Answer, CLIENT_EPOCH_MAX, End, Filter, Producer, Question, State, TransactionVersion, record};
use crate::coordinator::CoordinatorChange;
use crate::limits::{COORDINATOR_TIMERS_PER_ROUND, TRANSACTION_PARTITIONS_MAX};
use crate::mutant::Mutant;
use crate::protocol::ErrorCode;
use crate::protocol::messages::list_transactions::ListTransactionsRequest;
use std::sync::Arc;

fn producer(id: i64, epoch: i16) -> Producer {
    Producer { id, epoch }
}

fn got(id: i64, epoch: i16) -> Result<Answer, ErrorCode> {
    Ok(Answer::Producer(producer(id, epoch)))
}

fn add(producer: Producer, partitions: &[i32]) -> Question {
    let version = TransactionVersion::V0;
    Question::AddPartitions { transactional_id: ID.into(), producer, partitions: orders(partitions), version }
}

fn end(producer: Producer, is_commit: bool, bumps_epoch: bool) -> Question {
    let version = if bumps_epoch { TransactionVersion::V2 } else { TransactionVersion::V0 };
    Question::End(End { transactional_id: ID.into(), producer, is_commit, version })
}

fn state(rig: &Rig) -> State {
    rig.get(ID).expect("a producer has started").state
}

/// A producer with id 1000 and epoch 0, and an open transaction with two partitions.
fn ongoing(settings: &[(&str, &str)]) -> (Rig, Producer) {
    let mut rig = Rig::new(settings);
    assert_eq!(rig.ask(init(None)), got(1_000, 0));
    let first = producer(1_000, 0);
    assert_eq!(rig.ask(add(first, &[0, 2])), Ok(Answer::Partitions(vec![ErrorCode::None; 2])));
    (rig, first)
}

#[test]
fn a_transaction_ends_when_all_its_partitions_have_markers() {
    for (is_commit, prepared, complete) in
        [(true, State::PrepareCommit, State::CompleteCommit), (false, State::PrepareAbort, State::CompleteAbort)]
    {
        let (mut rig, first) = ongoing(&[]);
        assert_eq!(rig.ask(end(first, is_commit, false)), got(1_000, 0));
        assert_eq!(state(&rig), prepared);
        let [ending] = &rig.endings[..] else { panic!("one transaction ends: {:?}", rig.endings) };
        assert_eq!((ending.producer, ending.is_commit, ending.partitions.len()), (first, is_commit, 2));
        assert!(ending.partitions.iter().all(|(_, log_id)| log_id.is_some()));
        for question in [end(first, is_commit, false), add(first, &[1]), init(None), init(Some(first))] {
            assert_eq!(rig.ask(question), Err(ErrorCode::ConcurrentTransactions));
        }
        rig.write_markers();
        assert_eq!(state(&rig), complete);
        assert_eq!(rig.ask(end(first, is_commit, false)), got(1_000, 0), "the client asks again");
        assert_eq!(rig.ask(end(first, !is_commit, false)), Err(ErrorCode::InvalidTxnState));
        assert_eq!(rig.ask(add(first, &[1])), Ok(Answer::Partitions(vec![ErrorCode::None])), "the next one");
        assert_eq!(rig.get(ID).map(|transaction| transaction.partitions.len()), Some(1));
    }
}

#[test]
fn a_new_coordinator_ends_what_is_decided() {
    let (mut rig, first) = ongoing(&[]);
    rig.ask(end(first, true, false)).expect("it is open");
    rig.change_coordinator();
    assert_eq!(rig.endings.len(), 1);
    rig.write_markers();
    assert_eq!(state(&rig), State::CompleteCommit);
    rig.change_coordinator();
    assert_eq!(rig.endings, []);
}

#[test]
fn the_broker_is_asked_again_for_markers() {
    let (mut rig, first) = ongoing(&[]);
    rig.ask(end(first, true, false)).expect("it is open");
    let asked = core::mem::take(&mut rig.endings);
    rig.pass(10_000);
    assert_eq!(rig.endings, [&asked[..], &asked].concat());
    rig.write_markers();
    assert_eq!(state(&rig), State::CompleteCommit);
    // A late report is about another transaction.
    rig.ask(add(first, &[1])).expect("the next one");
    let late = Question::Ended { transactional_id: ID.into(), producer: first };
    assert_eq!(rig.ask(late), Ok(Answer::Noted));
    assert_eq!(state(&rig), State::Ongoing);
}

#[test]
fn a_producer_that_starts_fences_the_one_before_it() {
    let (mut rig, first) = ongoing(&[]);
    assert_eq!(rig.ask(init(None)), Err(ErrorCode::ConcurrentTransactions));
    assert_eq!((state(&rig), rig.endings[0].is_commit), (State::PrepareAbort, false));
    assert_eq!(rig.endings[0].producer, producer(1_000, 1), "late records of the first one are refused");
    rig.write_markers();
    assert_eq!(rig.ask(init(None)), got(1_000, 2));
    for question in [end(first, true, false), end(first, true, true), add(first, &[0]), init(Some(first))] {
        assert_eq!(rig.ask(question), Err(ErrorCode::ProducerFenced));
    }
    rig.ask(add(producer(1_000, 2), &[0])).expect("the new one goes on");
    assert_eq!(rig.ask(init(Some(first))), Err(ErrorCode::ProducerFenced));
    assert_eq!(state(&rig), State::Ongoing, "the fenced one does not abort the transaction of its successor");
}

/// KIP-360.
#[test]
fn a_producer_goes_on_after_an_error_with_the_next_epoch() {
    let mut rig = Rig::new(&[]);
    assert_eq!(rig.ask(init(Some(producer(5, 3)))), got(1_000, 0), "an unknown one gets a new producer id");
    let first = producer(1_000, 0);
    assert_eq!(rig.ask(init(Some(first))), got(1_000, 1));
    assert_eq!(rig.ask(init(Some(first))), got(1_000, 1), "the client did not get the answer");
    rig.change_coordinator();
    assert_eq!(rig.ask(init(Some(first))), got(1_000, 1), "the next coordinator knows that, too");
    assert_eq!(rig.ask(init(Some(producer(9, 1)))), Err(ErrorCode::ProducerFenced));
    assert_eq!(rig.ask(init(None)), got(1_000, 2));
    assert_eq!(rig.ask(init(Some(first))), Err(ErrorCode::ProducerFenced));
    assert_eq!(rig.ask(init(Some(producer(1_000, 1)))), Err(ErrorCode::ProducerFenced), "another producer started");
}

/// The client has the next epoch, and uses it.
#[test]
fn a_late_request_for_the_next_epoch_does_not_abort_a_transaction() {
    let (mut rig, first) = ongoing(&[]);
    rig.ask(end(first, true, true)).expect("it is open");
    rig.write_markers();
    rig.ask(add(producer(1_000, 1), &[0])).expect("the next one");
    assert_eq!(rig.ask(init(Some(first))), Err(ErrorCode::ProducerFenced));
    assert_eq!(state(&rig), State::Ongoing);
}

/// Markers have these times, and partitions tell by them whether a marker is late.
#[test]
fn the_ends_of_transactions_have_ascending_times() {
    let (mut rig, first) = ongoing(&[]);
    let mut last = i64::MIN;
    for _ in 0..3 {
        rig.ask(end(first, true, false)).expect("it is open");
        assert!(rig.endings[0].time_ms > last, "{} after {last}", rig.endings[0].time_ms);
        last = rig.endings[0].time_ms;
        rig.world.now.wall.0 -= 5_000;
        rig.write_markers();
        rig.change_coordinator();
        rig.ask(add(first, &[0])).expect("the next one");
    }
}

/// The table in `end`.
#[test]
fn each_end_gives_the_client_the_next_epoch() {
    let (mut rig, first) = ongoing(&[]);
    assert_eq!(rig.ask(end(first, true, true)), got(1_000, 1));
    assert_eq!(rig.endings[0].producer, producer(1_000, 1), "markers have the next epoch");
    assert_eq!(rig.ask(end(first, true, true)), Err(ErrorCode::ConcurrentTransactions));
    assert_eq!(rig.ask(add(producer(1_000, 1), &[0])), Err(ErrorCode::ConcurrentTransactions));
    rig.write_markers();
    let second = producer(1_000, 1);
    assert_eq!(rig.ask(end(first, true, true)), got(1_000, 1), "the same answer");
    assert_eq!(rig.ask(end(first, false, true)), Err(ErrorCode::InvalidTxnState));
    assert_eq!(rig.ask(end(second, true, true)), Err(ErrorCode::ConcurrentTransactions));
    assert_eq!(rig.ask(end(second, false, true)), got(1_000, 2), "nothing to abort");
    assert_eq!((state(&rig), rig.endings.len()), (State::CompleteAbort, 0));
    let third = producer(1_000, 2);
    assert_eq!(rig.ask(end(second, false, true)), got(1_000, 2), "the same answer");
    assert_eq!(rig.ask(end(second, true, true)), Err(ErrorCode::ProducerFenced));
    assert_eq!(rig.ask(end(third, true, true)), Err(ErrorCode::ConcurrentTransactions));
    assert_eq!(rig.ask(end(first, false, true)), Err(ErrorCode::ProducerFenced));
    assert_eq!(rig.ask(init(None)), got(1_000, 3));
    assert_eq!(rig.ask(end(third, false, true)), Err(ErrorCode::ProducerFenced));
    assert_eq!(rig.ask(end(producer(1_000, 3), true, true)), Err(ErrorCode::ConcurrentTransactions));
    assert_eq!(rig.ask(end(producer(1_000, 3), false, true)), got(1_000, 4));
    assert_eq!(rig.ask(end(producer(7, 4), false, true)), Err(ErrorCode::InvalidProducerIdMapping));
}

/// Java's producer does that when its threads are slow.
#[test]
fn a_producer_may_commit_before_it_sends_its_records() {
    let (mut rig, first) = ongoing(&[]);
    rig.ask(end(first, true, true)).expect("it is open");
    rig.write_markers();
    let next = producer(1_000, 1);
    assert_eq!(rig.ask(end(next, true, true)), Err(ErrorCode::ConcurrentTransactions), "the client tries again after this error");
    rig.ask(add(next, &[0])).expect("the leader of the partition has got the records");
    assert_eq!(rig.ask(end(next, true, true)), got(1_000, 2));
}

/// A late request of the first transaction does not end the second one.
#[test]
fn a_late_end_does_not_end_the_next_transaction() {
    let (mut rig, first) = ongoing(&[]);
    rig.ask(end(first, false, true)).expect("it is open");
    rig.write_markers();
    rig.ask(add(producer(1_000, 1), &[0])).expect("the next one");
    assert_eq!(rig.ask(end(first, false, true)), Err(ErrorCode::ProducerFenced));
    assert_eq!(state(&rig), State::Ongoing);
}

#[test]
fn a_producer_without_epochs_gets_a_new_producer_id() {
    let last = producer(1_000, CLIENT_EPOCH_MAX);
    // With version 2, when a transaction ends.
    let (mut rig, _) = ongoing(&[]);
    rig.set(|transaction| transaction.producer = last);
    let Ok(Answer::Producer(next)) = rig.ask(end(last, true, true)) else { panic!("it ends") };
    assert!(next.id > 1_000 && next.epoch == 0, "{next:?}");
    assert_eq!(rig.endings[0].producer, producer(1_000, i16::MAX), "markers fence the old id");
    rig.write_markers();
    assert_eq!(rig.ask(end(last, true, true)), got(next.id, 0), "the client asks again");
    rig.ask(add(next, &[0])).expect("the next one");
    // With the first version, when the client asks for the next epoch.
    let mut rig = Rig::new(&[]);
    rig.ask(init(None)).expect("it is new");
    rig.set(|transaction| transaction.producer = last);
    let Ok(Answer::Producer(next)) = rig.ask(init(Some(last))) else { panic!("it starts") };
    assert!(next.id > 1_000 && next.epoch == 0, "{next:?}");
    assert_eq!(rig.ask(init(Some(last))), got(next.id, 0), "the client asks again");
}

/// KAFKA-19367, KAFKA-20090: the last epoch is for fencing, and no client gets it.
#[test]
fn fencing_never_runs_out_of_epochs() {
    let last = producer(1_000, CLIENT_EPOCH_MAX);
    for bumps_epoch in [false, true] {
        let (mut rig, _) = ongoing(&[]);
        rig.set(|transaction| transaction.producer = last);
        assert_eq!(rig.ask(init(None)), Err(ErrorCode::ConcurrentTransactions));
        assert_eq!(rig.endings[0].producer, producer(1_000, i16::MAX));
        rig.write_markers();
        if bumps_epoch {
            // The fenced client aborts the transaction that is aborted already.
            let Ok(Answer::Producer(next)) = rig.ask(end(last, false, true)) else { panic!("a repetition") };
            assert_eq!((next.id != 1_000, next.epoch), (true, 0));
            assert_eq!(rig.ask(init(None)), got(next.id, 1));
        } else {
            let Ok(Answer::Producer(next)) = rig.ask(init(None)) else { panic!("it starts") };
            assert_eq!((next.id != 1_000, next.epoch), (true, 0));
        }
    }
}

#[test]
fn a_transaction_times_out_at_the_next_check() {
    let (mut rig, first) = ongoing(&[]);
    rig.pass(30_000);
    rig.ask(add(first, &[1])).expect("it is open");
    rig.pass(29_000);
    assert_eq!(state(&rig), State::Ongoing);
    rig.pass(11_000);
    assert_eq!((state(&rig), rig.endings[0].producer), (State::PrepareAbort, producer(1_000, 1)));
    rig.write_markers();
    for question in [add(first, &[0]), end(first, true, true), end(first, true, false)] {
        assert_eq!(rig.ask(question), Err(ErrorCode::ProducerFenced), "Kafka Streams goes on after this error");
    }
}

#[test]
fn the_time_counts_on_when_the_coordinator_changes() {
    let after_timeout = |mutant| {
        let (mut rig, _) = ongoing(&[("transaction.abort.timed.out.transaction.cleanup.interval.ms", "100")]);
        rig.world.mutant = mutant;
        rig.pass(50_000);
        rig.change_coordinator();
        rig.pass(9_800);
        assert_eq!(state(&rig), State::Ongoing);
        rig.pass(300);
        state(&rig)
    };
    assert_eq!(after_timeout(Mutant::None), State::PrepareAbort);
    if cfg!(feature = "mutants") {
        assert_eq!(after_timeout(Mutant::TimeoutNotLoaded), State::Ongoing, "this test can fail");
    }
}

#[test]
fn other_clients_are_served_while_many_transactions_time_out() {
    let mut rig = Rig::new(&[]);
    for number in 0..=COORDINATOR_TIMERS_PER_ROUND {
        let id: crate::protocol::Text = format!("tx-{number}").into();
        let question = Question::Init { transactional_id: id.clone(), timeout_ms: 1, former: None };
        let Ok(Answer::Producer(producer)) = rig.ask(question) else { panic!("it is new") };
        let (partitions, version) = (orders(&[0]), TransactionVersion::V2);
        rig.ask(Question::AddPartitions { transactional_id: id, producer, partitions, version }).expect("it is new");
    }
    rig.pass(10_000);
    assert_eq!(rig.endings.len(), COORDINATOR_TIMERS_PER_ROUND + 1);
}

#[test]
fn a_transactional_id_expires_without_transactions() {
    let settings = [
        ("transactional.id.expiration.ms", "60000"),
        ("transaction.remove.expired.transaction.cleanup.interval.ms", "1000"),
        ("transaction.max.timeout.ms", "900000"),
    ];
    let (mut rig, first) = ongoing(&settings);
    rig.ask(end(first, true, false)).expect("it is open");
    rig.write_markers();
    rig.pass(59_000);
    assert_eq!(state(&rig), State::CompleteCommit);
    rig.pass(3_000);
    assert_eq!(rig.get(ID), None);
    assert_eq!(rig.written_bytes().last(), Some(&record::encode(&ID.into(), None)));
    assert_eq!(rig.ask(end(first, true, false)), Err(ErrorCode::InvalidProducerIdMapping));
    let (mut rig, _) = ongoing(&[("transactional.id.expiration.ms", "1000"), settings[1]]);
    rig.pass(59_000);
    assert_eq!(state(&rig), State::Ongoing, "an open transaction times out first");
}

#[test]
fn a_log_without_room_changes_nothing() {
    let (mut rig, first) = ongoing(&[]);
    rig.world.room = Err(ErrorCode::CoordinatorNotAvailable);
    assert_eq!(rig.ask(end(first, true, true)), Err(ErrorCode::CoordinatorNotAvailable));
    rig.world.room = Ok(());
    assert_eq!((state(&rig), rig.endings.len()), (State::Ongoing, 0));
    rig.pass(70_000);
    assert_eq!(state(&rig), State::PrepareAbort, "it still times out");
}

#[test]
fn one_partition_that_is_missing_keeps_the_others_out() {
    let (mut rig, first) = ongoing(&[]);
    let missing = vec![ErrorCode::OperationNotAttempted, ErrorCode::UnknownTopicOrPartition];
    assert_eq!(rig.ask(add(first, &[1, 3])), Ok(Answer::Partitions(missing)));
    let verify =
        |producer, partitions: &[i32]| Question::Verify { transactional_id: ID.into(), producer, partitions: orders(partitions) };
    let found = vec![ErrorCode::None, ErrorCode::TransactionAbortable];
    assert_eq!(rig.ask(verify(first, &[0, 1])), Ok(Answer::Partitions(found)));
    assert_eq!(rig.ask(verify(producer(1_000, 1), &[0])), Err(ErrorCode::ProducerFenced));
    assert_eq!(rig.ask(verify(producer(1, 0), &[0])), Err(ErrorCode::InvalidProducerIdMapping));
}

#[test]
fn a_topic_that_is_made_anew_has_partitions_of_its_own() {
    let (mut rig, first) = ongoing(&[]);
    let before = rig.get(ID).expect("it is open").partitions.clone();
    let id = rig.world.topic_id("orders");
    rig.world.delete_topic(id);
    rig.world.create_topic("orders", 3);
    rig.ask(add(first, &[0, 2])).expect("it is open");
    let after = &rig.get(ID).expect("it is open").partitions;
    assert!(before.iter().all(|(place, log_id)| after[place] != *log_id), "{after:?}");
}

#[test]
fn a_transaction_has_a_bounded_number_of_partitions() {
    let mut rig = Rig::new(&[]);
    rig.ask(init(None)).expect("it is new");
    let most = i32::try_from(TRANSACTION_PARTITIONS_MAX).expect("a positive number");
    rig.world.create_topic("many", most + 1);
    let add = |numbers: core::ops::Range<i32>| Question::AddPartitions {
        transactional_id: ID.into(),
        producer: producer(1_000, 0),
        partitions: numbers.map(|number| ("many".into(), number)).collect(),
        version: TransactionVersion::V0,
    };
    rig.ask(add(0..most)).expect("they fit");
    assert_eq!(rig.ask(add(most..most + 1)), Err(ErrorCode::PolicyViolation));
}

#[test]
fn transactions_are_listed_by_state_producer_duration_and_pattern() {
    let (mut rig, first) = ongoing(&[]);
    rig.ask(Question::Init { transactional_id: "other".into(), timeout_ms: 60_000, former: None }).expect("it is new");
    rig.pass(5_000);
    let mut listed = |request: ListTransactionsRequest| {
        let filter = Arc::new(Filter::new(&request).expect("a good pattern"));
        let Ok(Answer::Listed(listed)) = rig.ask(Question::List(filter)) else { panic!("a list") };
        listed.into_iter().map(|one| one.transactional_id.to_string()).collect::<Vec<_>>().join(" ")
    };
    let all = ListTransactionsRequest { duration_filter: -1, ..ListTransactionsRequest::default() };
    assert_eq!(listed(all.clone()), "other tx");
    assert_eq!(listed(ListTransactionsRequest { state_filters: vec!["Ongoing".into()], ..all.clone() }), "tx");
    assert_eq!(listed(ListTransactionsRequest { state_filters: vec!["Nope".into()], ..all.clone() }), "");
    assert_eq!(listed(ListTransactionsRequest { producer_id_filters: vec![first.id], ..all.clone() }), "tx");
    assert_eq!(listed(ListTransactionsRequest { transactional_id_pattern: Some("o.*".into()), ..all.clone() }), "other");
    let longer = |ms| ListTransactionsRequest { duration_filter: ms, state_filters: vec!["Ongoing".into()], ..all.clone() };
    assert_eq!((listed(longer(4_999)), listed(longer(5_000))), ("tx".to_owned(), String::new()));
    let unknown = Filter::new(&ListTransactionsRequest { state_filters: vec!["Dead".into(), "dead".into()], ..all.clone() });
    assert_eq!(unknown.expect("no pattern").unknown_states, ["dead"]);
    let bad = Filter::new(&ListTransactionsRequest { transactional_id_pattern: Some("(".into()), ..all });
    assert_eq!(bad.err(), Some(ErrorCode::InvalidRegularExpression));
}

/// A client with the client id of Kafka's admin client may write to `__transaction_state`.
#[test]
fn a_coordinator_goes_on_whatever_it_finds_in_its_log() {
    for state in State::ALL {
        for (id, epoch) in [(i64::MIN, i16::MIN), (-1, -1), (1_000, 0), (i64::MAX, i16::MAX)] {
            for times in [i64::MIN, -1, i64::MAX] {
                let (mut rig, _) = ongoing(&[("transactional.id.expiration.ms", "1000")]);
                rig.set(|transaction| {
                    (transaction.state, transaction.producer) = (state, producer(id, epoch));
                    (transaction.started_ms, transaction.updated_ms, transaction.timeout_ms) = (times, times, i32::MIN);
                    if !(state == State::Ongoing || state.is_ending()) {
                        transaction.partitions.clear();
                    }
                });
                let present = producer(id, epoch);
                for question in [add(present, &[0]), end(present, true, true), end(present, false, false), init(Some(present))] {
                    rig.ask(question).ok();
                    rig.pass(20_000);
                    rig.write_markers();
                }
            }
        }
    }
}

#[test]
fn the_log_reports_transactions_that_their_producers_did_not_end() {
    let (mut rig, first) = ongoing(&[]);
    assert_eq!(rig.ask(init(None)), Err(ErrorCode::ConcurrentTransactions));
    assert_eq!(rig.ask(init(None)), Err(ErrorCode::ConcurrentTransactions), "the first transaction still ends");
    rig.write_markers();
    let Ok(Answer::Producer(second)) = rig.ask(init(None)) else { panic!("it starts") };
    assert_ne!(second, first);
    rig.ask(add(second, &[0])).expect("it is open");
    rig.pass(80_000);
    let transactional_id = || ID.into();
    let expected = [
        CoordinatorChange::TransactionFenced { transactional_id: transactional_id() },
        CoordinatorChange::TransactionTimedOut { transactional_id: transactional_id(), after_ms: 60_000 },
    ];
    assert_eq!(rig.changes, expected);
}
