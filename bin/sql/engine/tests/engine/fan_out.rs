//! One record with very many results: each call gives a bounded number, and a restart between calls loses and repeats none.

use std::collections::BTreeSet;

use ottla_sql_engine::Context;
use ottla_sql_engine::limits::{PAGE_ENTRIES_MAX, WORK_PER_CALL_MAX};

use crate::windows::counting;
use crate::world::{Results, World};

const ROWS: usize = WORK_PER_CALL_MAX + 3 * PAGE_ENTRIES_MAX;

/// Sends `filler` with each number in the place of `#`, and then `trigger`.
fn check(statement: &str, filler: Option<&str>, trigger: &str) {
    let mut world = World::new(statement);
    world.send_all((0..ROWS).filter_map(|at| Some(filler?.replace('#', &at.to_string())))).unwrap();
    world.headers = vec![(b"trace", None)];
    let results = world.send(trigger);
    assert_eq!((results.lines.len(), BTreeSet::from_iter(&results.lines).len(), results.headers), (ROWS, ROWS, ROWS));
    assert!(results.burst <= WORK_PER_CALL_MAX + PAGE_ENTRIES_MAX, "{}", results.burst);
    assert!(!world.open().is_busy());
}

#[test]
fn many_windows_close() {
    for window in ["TUMBLING (SIZE 1 SECOND)", "SESSION (1 SECOND)"] {
        check(&counting(window, "EMIT FINAL"), Some("rides b# x,1 @1"), "rides z x,1 @5000");
    }
}

#[test]
fn many_rows_of_a_stream_match_or_stay_unmatched() {
    let statement = "CREATE STREAM o AS SELECT r.bike, km FROM rides r LEFT JOIN fares f WITHIN 1 SECOND GRACE PERIOD 0 SECONDS
                     ON r.bike = f.bike";
    for trigger in ["fares b 1 @2", "fares b 1 @5000"] {
        check(statement, Some("rides b x,# @1"), trigger);
    }
}

#[test]
fn many_rows_refer_to_one_key_and_enter_an_aggregate() {
    let statement = "CREATE TABLE o AS SELECT city, COUNT(*) FROM bikes JOIN docks ON home = id GROUP BY city";
    check(statement, Some("bikes b# pier,1 @1"), "docks pier Oslo @2");
}

#[test]
fn a_table_function_gives_many_rows() {
    check("CREATE STREAM o AS SELECT bike, EXPLODE(GENERATE_SERIES(1, km)) FROM rides", None, &format!("rides b x,{ROWS} @1"));
}

#[test]
fn a_record_is_in_many_hopping_windows() {
    check(&counting(&format!("HOPPING (SIZE {ROWS} SECONDS, ADVANCE BY 1 SECOND)"), ""), None, "rides b x,1 @90000000");
}

#[test]
fn large_results_leave_a_few_at_a_time_and_in_order() {
    static HEADER: [u8; 1 << 20] = [0; 1 << 20];
    let mut world = World::new(&counting("HOPPING (SIZE 30 SECONDS, ADVANCE BY 1 SECOND)", ""));
    world.headers = vec![(b"trace", Some(&HEADER))];
    let results = world.send("rides b x,1 @29000");
    assert_eq!(results.lines, Vec::from_iter((0..30).map(|at| format!("b[{}..{}] 1 @29000", at * 1000, (at + 30) * 1000))));
    assert!(results.burst * HEADER.len() <= 2 * 1024 * WORK_PER_CALL_MAX, "{}", results.burst);
}

#[test]
fn updates_without_results_count_as_work() {
    let mut world = World::new(&counting(&format!("HOPPING (SIZE {ROWS} SECONDS, ADVANCE BY 1 SECOND)"), "EMIT FINAL"));
    let (mut query, record) = (world.open(), world.record("rides b x,1 @90000000"));
    query.process(&record, &mut Context { state: &mut world.state, output: &mut Results::default(), now_ms: 0 }).unwrap();
    assert!(query.is_busy() && world.state.len() <= WORK_PER_CALL_MAX);
}
