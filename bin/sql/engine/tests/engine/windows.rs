//! Windows: their bounds, grace, final rows and expiry.

use crate::world::World;

pub fn counting(window: &str, end: &str) -> String {
    format!("CREATE TABLE o AS SELECT bike, COUNT(*) AS n FROM rides WINDOW {window} GROUP BY bike {end}")
}

#[test]
fn a_window_takes_records_until_its_grace_ends() {
    let mut world = World::new(&counting("TUMBLING (SIZE 1 SECOND, GRACE PERIOD 200 MILLISECONDS)", ""));
    world.check(
        "rides a x,1 @999 => a[0..1000] 1 @999
         rides b x,1 @1199 => b[1000..2000] 1 @1199
         rides a x,1 @10 => a[0..1000] 2 @999
         rides b x,1 @1200 => b[1000..2000] 2 @1200
         rides a x,1 @10",
    );
    assert_eq!(world.send("rides a x,1 @10").counters.late_rows, 1);
}

#[test]
fn a_record_updates_each_hopping_window_that_is_open() {
    World::new(&counting("HOPPING (SIZE 3 SECONDS, ADVANCE BY 2 SECONDS, GRACE PERIOD 0 SECONDS)", "")).check(
        "rides a x,1 @2500 => a[0..3000] 1 @2500; a[2000..5000] 1 @2500
         rides a x,1 @3000 => a[2000..5000] 2 @3000
         rides a x,1 @2500 => a[2000..5000] 3 @3000",
    );
}

#[test]
fn each_partition_has_its_own_stream_time() {
    World::with_partitions(2, &counting("TUMBLING (SIZE 1 SECOND)", "HAVING COUNT(*) > 1 EMIT FINAL")).check(
        "rides/0 a x,1 @100
         rides/1 b x,1 @9000
         rides/0 a x,1 @200
         rides/0 c x,1 @300
         rides/0 c x,1 @500000000 => a[0..1000] 2 @200",
    );
}

#[test]
fn a_retention_keeps_the_final_row_across_a_jump_of_time() {
    World::new(&counting("TUMBLING (SIZE 1 SECOND, RETENTION 1 DAY, GRACE PERIOD 1 SECOND)", "EMIT FINAL"))
        .check("rides a x,1 @100\n rides a x,1 @60000 => a[0..1000] 1 @100");
    let mut world = World::new(&counting("TUMBLING (SIZE 1 SECOND, GRACE PERIOD 1 SECOND)", "EMIT FINAL"));
    assert!(world.changes.last().unwrap().applied.message.contains("RETENTION"));
    let results = world.check("rides a x,1 @100").send("rides a x,1 @60000");
    assert!(results.lines.is_empty() && results.warnings[0].contains("RETENTION"));
}

#[test]
fn a_record_between_two_sessions_merges_them() {
    World::new(&counting("SESSION (1 SECOND)", "")).check(
        "rides a x,1 @5000 => a[5000..5000] 1 @5000
         rides a x,1 @3000 => a[3000..3000] 1 @3000
         rides a x,1 @4000 => a[3000..3000] - @3000; a[5000..5000] - @5000; a[3000..5000] 3 @5000
         rides a x,1 @6001 => a[6001..6001] 1 @6001",
    );
}

#[test]
fn final_sessions_come_in_the_order_of_their_ends() {
    World::new(&counting("SESSION (1 SECOND)", "EMIT FINAL")).check(
        "rides a x,1 @100
         rides b x,1 @200
         rides a x,1 @900
         rides c x,1 @1200
         rides c x,1 @2000 => b[200..200] 1 @200; a[100..900] 2 @900
         rides a x,1 @950",
    );
}

#[test]
fn expired_windows_and_rows_leave_the_state() {
    for statement in [
        counting("TUMBLING (SIZE 1 SECOND, RETENTION 3 SECONDS)", ""),
        counting("HOPPING (SIZE 2 SECONDS, ADVANCE BY 1 SECOND, GRACE PERIOD 1 SECOND)", "EMIT FINAL"),
        counting("SESSION (1 SECOND, RETENTION 4 SECONDS, GRACE PERIOD 1 SECOND)", ""),
        "SELECT COUNT(*) FROM rides WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY bike EMIT FINAL".into(),
        "SELECT * FROM rides r FULL JOIN fares f WITHIN 1 SECOND GRACE PERIOD 1 SECOND ON r.bike = f.bike EMIT CHANGES".into(),
    ] {
        let mut world = World::new(&statement);
        world.send_all((0..300).map(|at| format!("rides b{} x,1 @{}", at / 2, at * 700))).unwrap();
        assert!(world.state.len() < 15, "{statement} keeps {} entries", world.state.len());
        for time in [i64::MAX - 1, i64::MAX, 0, i64::MAX] {
            world.send(&format!("rides z x,1 @{time}"));
        }
        assert!(world.state.len() < 8, "{statement} keeps {} entries", world.state.len());
    }
}

#[test]
fn a_record_without_a_value_does_not_hold_up_its_partition() {
    let mut world = World::new(
        "CREATE STREAM paid (bike STRING KEY, ms BIGINT) WITH (KAFKA_TOPIC='fares', TIMESTAMP='ms'); SELECT * FROM paid EMIT CHANGES",
    );
    assert_eq!(["fares a 5 @900", "fares a - @900"].map(|line| world.open().event_time(&world.record(line))), [5, 0]);
}

#[test]
fn grouping_by_a_copy_of_the_key_unites_its_partitions() {
    let statement = counting("TUMBLING (SIZE 1 SECOND)", "");
    for (key, count) in [("bike", 1), ("AS_VALUE(bike)", 2)] {
        World::with_partitions(2, &statement.replace("bike", key))
            .check(&format!("rides/0 a x,1 @1 => a[0..1000] 1 @1\n rides/1 a x,1 @2 => a[0..1000] {count} @2"));
    }
}

#[test]
fn an_old_record_counts_while_its_session_is_open() {
    let mut world = World::new(&counting("SESSION (1 SECOND)", "EMIT FINAL"));
    world.send_all([100, 1000, 1900, 200].map(|time| format!("rides a x,1 @{time}"))).unwrap();
    world.check("rides z x,1 @9000 => a[100..1900] 4 @1900");
}

#[test]
fn merged_sessions_keep_the_order_of_arrival() {
    World::new(
        "SELECT EARLIEST_BY_OFFSET(km) FROM rides WINDOW SESSION (1 SECOND, GRACE PERIOD 5 SECONDS) GROUP BY bike EMIT FINAL",
    )
    .check("rides a x,1 @5000\n rides a x,2 @3000\n rides a x,3 @4000\n rides z x,0 @20000 => 1");
}
