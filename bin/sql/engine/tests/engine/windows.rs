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
fn a_slow_sensor_gets_each_closed_window() {
    let mut world = World::new(&counting("TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 10 SECONDS)", "EMIT FINAL"));
    let results = world.send_all((0..10).map(|minute| format!("rides a x,1 @{}", minute * 60_000 + 5000))).unwrap();
    let closed = (0..8).map(|minute| minute * 60_000).map(|at| format!("a[{at}..{}] 1 @{}", at + 60_000, at + 5000));
    assert_eq!((results.lines, results.warnings), (closed.collect(), Vec::new()));
}

#[test]
fn a_jump_of_time_gives_the_final_row_and_the_retention_decides_only_about_pull_queries() {
    for (retention, pulled) in [("RETENTION 1 DAY,", "1"), ("", "")] {
        let mut world =
            World::new(&counting(&format!("TUMBLING (SIZE 1 SECOND, {retention} GRACE PERIOD 1 SECOND)"), "EMIT FINAL"));
        world.check("rides a x,1 @100\n rides a x,1 @60000 => a[0..1000] 1 @100");
        assert_eq!(world.pull("SELECT n FROM o"), pulled);
    }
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
    World::with_partitions(2, &counting("TUMBLING (SIZE 1 SECOND)", "").replace("bike", "AS_VALUE(bike)"))
        .check("rides/0 a x,1 @1 => a[0..1000] 1 @1\n rides/1 a x,1 @2 => a[0..1000] 2 @2");
}

#[test]
fn an_aggregate_without_group_by_has_one_group_for_all_partitions() {
    let check = |statement: &str, story: &str| {
        World::with_partitions(2, statement).check(story);
    };
    check(
        "SELECT COUNT(*), SUM(km) + 1 FROM rides WHERE km > 0 EMIT CHANGES",
        "rides/0 a x,5 @1 => 1,6\n rides/1 - x,2 @2 => 2,8\n rides/1 b x,0 @3",
    );
    check(
        "SELECT SUM(gears) FROM bikes HAVING COUNT(*) > 1 EMIT CHANGES",
        "bikes/0 a x,5 @1\n bikes/1 b x,2 @2 => 7\n bikes/0 a x,1 @3 => 3\n bikes/1 b - @4 => deleted null",
    );
    check(
        "SELECT WINDOWSTART, COUNT(*) FROM rides WINDOW TUMBLING (SIZE 1 SECOND) EMIT FINAL",
        "rides/0 a x,1 @1\n rides/1 b x,1 @2\n rides/1 c x,1 @1000 => 0,2",
    );
    check(
        "SELECT WINDOWEND, COUNT(*) FROM rides WINDOW SESSION (1 SECOND) EMIT CHANGES",
        "rides/0 a x,1 @1 => 1,1\n rides/1 b x,1 @2 => deleted 1,null; 2,2",
    );
    check(
        "SELECT MAX(gears) FROM rides r JOIN bikes b ON r.bike = b.bike EMIT CHANGES",
        "bikes/0 a x,5 @1\n rides/0 a x,1 @2 => 5",
    );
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
