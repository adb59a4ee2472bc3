//! Tests of the budget. They play the allocator themselves.

use super::*;
use std::sync::mpsc::channel;

const MIB: usize = 1 << 20;

fn code<T>(outcome: Result<T, ApiError>) -> Option<Code> {
    outcome.err().map(|error| error.code)
}

/// Requests of this size, until the budget refuses one.
fn fill(budget: &Arc<Budget>, is_stream: bool, bytes: usize) -> Vec<Lease> {
    std::iter::from_fn(|| budget.room(is_stream).lease(bytes).ok()).collect()
}

#[test]
fn large_requests_and_streams_leave_room_for_small_requests() {
    let budget = Budget::new(64 * MIB);
    assert_eq!(code(budget.room(false).lease(41 * MIB)), Some(Code::TooLarge));
    let mut leases = Vec::new();
    for (is_stream, bytes, used) in [
        (false, 2 * SQL_MEDIUM_REQUEST_BYTES_MAX, 40),
        (true, SQL_MEDIUM_REQUEST_BYTES_MAX, 48),
        (true, SQL_SMALL_REQUEST_BYTES_MAX, 56),
        (false, SQL_SMALL_REQUEST_BYTES_MAX, 64),
    ] {
        leases.extend(fill(&budget, is_stream, bytes));
        assert_eq!(budget.used(), used * MIB);
    }
    assert_eq!(code(budget.room(false).lease(1)), Some(Code::TooManyRequests));
    drop(leases);
    assert!(budget.used() == 0 && budget.metrics().contains("\nottla_sql_request_memory_refusals_total 6\n"));
}

#[test]
fn a_thread_counts_what_it_holds_and_an_answer_outlives_it() {
    let budget = Budget::new(64 * MIB);
    let room = budget.room(false);
    let answer = room.meter(|| {
        allocating(11 * MIB);
        assert_eq!(budget.used() / MIB, 11);
        freed(10 * MIB);
        let forgotten = Forgotten::from_here();
        allocating(20 * MIB);
        drop(forgotten);
        keep(&room, vec![0; MIB]).expect("it fits")
    });
    assert_eq!(budget.used(), MIB + COPY_BYTES);
    drop(answer);
    assert_eq!(budget.used(), 0);
}

#[test]
fn blocks_that_pass_to_and_from_a_connection_count_once() {
    let budget = Budget::new(64 * MIB);
    budget.room(true).meter(|| {
        allocating(20 * MIB);
        let connection = meter::helping(Box::new(|| {
            freed(15 * MIB);
            allocating(2 * MIB);
        }));
        std::thread::spawn(connection).join().expect("no panic");
        assert_eq!((code(check()), budget.used() / MIB), (None, 7));
        freed(2 * MIB);
        assert_eq!((code(check()), budget.used() / MIB), (None, 5));
    });
}

#[test]
fn a_refusal_is_final() {
    let budget = Budget::new(64 * MIB);
    budget.room(false).meter(|| {
        allocating(41 * MIB);
        assert_eq!(code(check()), Some(Code::TooLarge));
        freed(41 * MIB);
        assert_eq!((code(check()), budget.used() / MIB), (Some(Code::TooLarge), 0));
    });
    assert_eq!((code(check()), budget.refusals.load(Relaxed)), (None, 1));
}

#[test]
fn an_overdraft_ends_in_a_refusal_while_a_second_thread_waits_for_its_turn() {
    let budget = Budget::new(64 * MIB);
    let full = fill(&budget, false, 8 * MIB);
    let (done, is_done) = channel();
    std::thread::scope(|scope| {
        budget.room(false).meter(|| {
            allocating(5 * MIB);
            // However slow the machine is, this thread does not seem stuck.
            lock(&budget.ledger).last_move += Duration::from_secs(3600);
            scope.spawn(|| budget.room(false).meter(|| (allocating(5 * MIB), done.send(()))));
            while lock(&budget.ledger).waiting == 0 {
                assert!(is_done.try_recv().is_err(), "two threads have an overdraft");
                std::thread::sleep(LOOK_EVERY);
            }
            assert_eq!(code(settle()), Some(Code::TooManyRequests));
        });
        is_done.recv().expect("its turn has come");
    });
    drop(full);
    assert_eq!(budget.used(), 0);
}

#[test]
fn a_thread_gets_past_a_stuck_one() {
    let budget = Budget::new(64 * MIB);
    let _full = fill(&budget, false, 8 * MIB);
    budget.room(false).meter(|| {
        allocating(5 * MIB);
        let second = || budget.room(false).meter(|| (allocating(5 * MIB), budget.used() / MIB).1);
        assert_eq!(std::thread::scope(|scope| scope.spawn(second).join().ok()), Some(50));
        assert_eq!(code(settle()), Some(Code::TooManyRequests), "{SQL_MEMORY_WAIT_MAX:?} have passed");
    });
}

#[tokio::test]
async fn an_answer_that_nobody_reads_frees_its_memory() {
    let room = Budget::new(8 << 20).room(false);
    let ((pieces, _body), answer) = (tokio::sync::mpsc::channel(1), room.copy(&vec![0; 4 << 20]));
    assert!(!room.has(4 << 20));
    feed(pieces, vec![answer], Duration::from_millis(10)).await;
    assert!(room.has(4 << 20));
}
