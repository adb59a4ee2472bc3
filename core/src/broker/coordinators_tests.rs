//! Tests how a broker runs coordinators, from a client's point of view. The tests use the *tally*, a minimal coordinator that
//! only keeps counts.

use super::{AppendEnd, Outputs, Told};
use crate::broker::rig::Rig;
use crate::coordinator::tally::{Ask, TOPIC};
use crate::ids::{ConnectionId, RequestNumber};
use crate::input::Input;
use crate::limits::{COORDINATOR_BATCH_BYTES_MAX, COORDINATOR_LOAD_BYTES};
use crate::protocol::messages::delete_topics::{DeleteTopicsRequest, request::Topics};
use crate::protocol::{ErrorCode, Uuid};

fn rig() -> Rig {
    let mut rig = Rig::new();
    rig.topic(TOPIC, 1, &[]);
    rig
}

fn add(rig: &mut Rig, name: &[u8]) -> u64 {
    let number = rig.send_tally(Ask::Add(name.to_vec()));
    let (code, count) = rig.tally_answer(number).expect("the disk is fast");
    assert_eq!(code, 0);
    count
}

#[test]
fn counts_survive_a_restart_and_are_loaded_slice_by_slice() {
    let mut rig = rig();
    let name = vec![b'a'; COORDINATOR_LOAD_BYTES as usize / 4];
    for count in 1..=9 {
        assert_eq!(add(&mut rig, &name), count);
    }
    let mut rig = rig.restart();
    let largest = rig.reads.iter().max().copied().unwrap_or(0);
    assert!(rig.reads.len() >= 2 && largest <= 2 * COORDINATOR_LOAD_BYTES, "{:?}", rig.reads);
    assert_eq!(add(&mut rig, &name), 10);
}

#[test]
fn nothing_is_answered_before_it_is_committed() {
    let mut rig = rig();
    rig.commits_stall = true;
    let added = rig.send_tally(Ask::Add(b"a".to_vec()));
    let read = rig.send_tally(Ask::Read(b"a".to_vec()));
    assert_eq!((rig.tally_answer(added), rig.tally_answer(read)), (None, None));
    rig.release_fsyncs();
    assert_eq!((rig.tally_answer(added), rig.tally_answer(read)), (Some((0, 1)), Some((0, 1))));
}

#[test]
fn a_client_that_waits_for_another_is_answered() {
    let mut rig = rig();
    let waits = rig.send_tally(Ask::Await(b"a".to_vec(), 2));
    add(&mut rig, b"a");
    assert_eq!(rig.tally_answer(waits), None);
    add(&mut rig, b"a");
    assert_eq!(rig.tally_answer(waits), Some((0, 2)));
    rig.send_tally(Ask::Await(b"a".to_vec(), 4));
    rig.close();
    assert_eq!((add(&mut rig, b"a"), add(&mut rig, b"a")), (3, 4), "nobody needs the answer of a client that is gone");
}

#[test]
fn without_its_topic_there_is_no_tally() {
    let mut rig = Rig::new();
    let number = rig.send_tally(Ask::Read(b"a".to_vec()));
    assert_eq!(rig.tally_answer(number), Some((ErrorCode::CoordinatorNotAvailable.code(), 0)));
}

fn delete(rig: &mut Rig) {
    let topics = vec![Topics { name: Some(TOPIC.into()), topic_id: Uuid::ZERO }];
    rig.send(&DeleteTopicsRequest { topics, timeout_ms: 1000, ..Default::default() }, 6);
    rig.advance(100);
}

#[test]
fn nothing_stays_of_a_coordinator_whose_topic_is_deleted() {
    let refused = Some((ErrorCode::NotCoordinator.code(), 0));
    let mut rig = rig();
    let before = format!("{:?}", Rig::new().broker.control.coordinators).len();
    add(&mut rig, b"a");
    let waits = rig.send_tally(Ask::Await(b"a".to_vec(), 2));
    delete(&mut rig);
    assert_eq!(rig.tally_answer(waits), refused);
    rig.topic(TOPIC, 1, &[]);
    rig.commits_stall = true;
    let added = rig.send_tally(Ask::Add(b"a".to_vec()));
    delete(&mut rig);
    assert_eq!(rig.tally_answer(added), refused);
    rig.release_fsyncs();
    rig.advance(100);
    assert_eq!(format!("{:?}", rig.broker.control.coordinators).len(), before, "{:?}", rig.broker.control.coordinators);
}

#[test]
fn nothing_stays_of_clients_that_waited_and_went() {
    let mut rig = rig();
    let before = format!("{:?}", rig.broker.control.coordinators).len();
    for _ in 0..100 {
        rig.send_tally(Ask::Await(b"a".to_vec(), 9));
        rig.close();
    }
    assert_eq!(format!("{:?}", rig.broker.control.coordinators).len(), before, "{:?}", rig.broker.control.coordinators);
}

#[test]
fn a_record_that_no_log_takes_is_refused() {
    let mut rig = rig();
    let number = rig.send_tally(Ask::Add(vec![b'a'; COORDINATOR_BATCH_BYTES_MAX]));
    assert_eq!(rig.tally_answer(number), Some((ErrorCode::RecordListTooLarge.code(), 0)));
    assert_eq!(add(&mut rig, b"a"), 1);
}

#[test]
fn a_full_disk_refuses_additions_and_answers_reads() {
    let mut rig = rig();
    add(&mut rig, b"a");
    rig.step(Input::DiskFull { is_full: true });
    let (added, read) = (rig.send_tally(Ask::Add(b"a".to_vec())), rig.send_tally(Ask::Read(b"a".to_vec())));
    assert_eq!(rig.tally_answer(added), Some((ErrorCode::CoordinatorNotAvailable.code(), 0)));
    assert_eq!(rig.tally_answer(read), Some((0, 1)));
}

#[test]
fn what_was_decided_by_a_lost_state_does_not_get_into_the_log() {
    let mut rig = rig();
    assert_eq!(add(&mut rig, b"a"), 1);
    let log_id = rig.broker.control.coordinators.tally.runtime.logs().next().expect("it is hosted");
    let mut out = Outputs::default();
    rig.broker.ask_tally(rig.now, ConnectionId(1), RequestNumber(1_000), Ask::Add(b"a".to_vec()), &mut out);
    // Numbers 1 and 2 are the load and the first addition.
    let lost = Told::Append(log_id, AppendEnd::Lost(ErrorCode::NotLeaderOrFollower));
    rig.broker.coordinator_told(rig.now, log_id, 3, lost, &mut out);
    assert!(rig.broker.control.coordinators.tally.runtime.logs().next().is_none(), "it forgets everything");
    rig.advance(100);
    assert_eq!(add(&mut rig, b"a"), 2, "it loaded the log again, which has one addition");
}
