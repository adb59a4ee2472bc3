//! Pull queries over each kind of state.

use ottla_sql_engine::{Plan, Planned};

use crate::windows::counting;
use crate::world::World;

#[test]
fn a_pull_query_looks_up_keys_or_scans() {
    let mut world =
        World::with_partitions(2, "CREATE TABLE o AS SELECT dock, km, COUNT(*) * 10 AS n FROM rides GROUP BY dock, km");
    world.send_all(["rides/0 a pier,1 @1", "rides/1 b pier,1 @2", "rides/1 b pier,-300 @3", "rides/0 a piers,1 @4"]).unwrap();
    for (condition, expected) in [
        ("dock = 'pier' AND 1 = km", "pier,1,20"),
        ("dock = 'pier'", "pier,-300,10; pier,1,20"),
        ("dock IN ('piers', 'zoo', 'piers')", "piers,1,10"),
        ("dock = 'piers' OR n = 20", "pier,1,20; piers,1,10"),
        ("(dock = 'piers' AND km = 1) OR (dock = 'pier' AND km = -300)", "pier,-300,10; piers,1,10"),
        ("ROWTIME > 2 LIMIT 1", "pier,-300,10"),
        ("dock = 'pier' AND dock = 'piers'", ""),
    ] {
        assert_eq!(world.pull(&format!("SELECT * FROM o WHERE {condition}")), expected, "{condition}");
    }
}

#[test]
fn a_pull_query_selects_windows_by_their_bounds() {
    for (window, all) in [
        ("TUMBLING (SIZE 1 SECOND)", ["a,0,1000,2", "a,3000,4000,1", "a,7000,8000,1"]),
        ("SESSION (1 SECOND, RETENTION 1 HOUR, GRACE PERIOD 0 SECONDS)", ["a,10,20,2", "a,3000,3000,1", "a,7000,7000,1"]),
    ] {
        for (emit, visible) in [("EMIT CHANGES", 3), ("EMIT FINAL", 2)] {
            let mut world = World::with_partitions(2, &counting(window, emit));
            world
                .send_all(
                    [10, 20, 3000, 7000].iter().flat_map(|at| [format!("rides/1 a x,1 @{at}"), format!("rides/0 b x,1 @{at}")]),
                )
                .unwrap();
            assert_eq!(world.pull("SELECT * FROM o WHERE bike = 'a'"), all[..visible].join("; "));
            assert_eq!(world.pull("SELECT * FROM o WHERE bike = 'a' AND 3000 <= WINDOWSTART AND WINDOWEND <= 4000"), all[1]);
            assert_eq!(world.pull("SELECT * FROM o WHERE bike = 'a' AND WINDOWEND BETWEEN 20 AND 1000"), all[0]);
            assert_eq!(world.pull("SELECT bike FROM o WHERE WINDOWSTART = '1970-01-01T00:00:03'"), "a; b");
        }
    }
}

#[test]
fn a_source_table_answers_without_a_sink() {
    let mut world = World::new("CREATE SOURCE TABLE o (price DECIMAL(5, 2) PRIMARY KEY, name STRING) WITH (KAFKA_TOPIC='docks')");
    world.check("docks 10.00 day @1\n docks 2.50 hour @2\n docks 2.5 - @3");
    assert_eq!(world.pull("SELECT * FROM o"), "10.00,day");
    assert_eq!(world.pull("SELECT name FROM o WHERE price = 10"), "day");
}

#[test]
fn a_pull_query_over_a_stream_reads_the_whole_topic() {
    let Ok(Planned::Push(plan)) = World::new("").plan("SELECT * FROM rides") else { panic!("no plan") };
    assert!(plan.is_bounded && plan.inputs[0].from_start);
}

/// A record whose key has a window. Each number is below 128, and stands for so many milliseconds.
pub fn windowed(topic: &str, bounds: &[u8], value: &str, time: i64) -> String {
    let window = bounds.iter().flat_map(|bound| u64::from(*bound).to_be_bytes()).map(char::from);
    format!("{topic} a{} {value} @{time}", String::from_iter(window))
}

pub fn windowed_table(with: &str) -> String {
    format!("CREATE SOURCE TABLE o (k STRING PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='docks', KEY_FORMAT='KAFKA', {with});")
}

#[test]
fn a_source_table_expires_its_windows() {
    for (retention, expected) in
        [(", RETENTION_MS=10", "60; 70"), (", RETENTION_MS=-1", "40; 50; 60; 70"), ("", "40; 50; 60; 70")]
    {
        let mut world = World::new(&windowed_table(&format!("WINDOW_TYPE='TUMBLING', WINDOW_SIZE='10 MILLISECONDS'{retention}")));
        for start in [50, 60, 70, 40] {
            world.send(&windowed("docks", &[start], "1", 1_000_000));
        }
        assert_eq!(world.pull("SELECT WINDOWSTART FROM o"), expected, "{retention}");
    }
}

#[test]
fn a_key_without_a_window_expires_nothing() {
    let mut world = World::new(&windowed_table("WINDOW_TYPE='TUMBLING', WINDOW_SIZE='10 MILLISECONDS'"));
    world.send_all([&windowed("docks", &[50], "1", 50), "docks plain-words 2 @51"]).unwrap();
    assert_eq!(world.pull("SELECT n FROM o WHERE k = 'a'"), "1");
}

#[test]
fn old_sessions_leave_a_source_table_and_a_push_query() {
    for query in ["", "SELECT * FROM o WHERE n > 0 EMIT CHANGES"] {
        let mut world = World::new(&(windowed_table("WINDOW_TYPE='SESSION', RETENTION_MS=10") + query));
        for (end, start, value) in [(41, 40, "1"), (70, 70, "1"), (70, 70, "-"), (71, 70, "2")] {
            world.send(&windowed("docks", &[end, start], value, end.into()));
        }
        assert_eq!(world.state.len(), 3, "the clock, one row and its timer");
    }
}

#[test]
fn the_copy_of_a_table_on_flink_has_the_windows_of_an_embedded_table() {
    let statement = counting("TUMBLING (SIZE 10 MILLISECONDS, RETENTION 20 MILLISECONDS)", "");
    let (mut embedded, mut copy) = (World::new(&statement), World::new(""));
    copy.properties.insert("ottla.engine".into(), "flink".into());
    copy.run(&statement);
    copy.running = Some(Plan::materialize(copy.catalog.source("O").unwrap()).into());
    for start in [40, 50, 60, 70] {
        embedded.send(&format!("rides a x,1 @{}", start + 3));
        copy.send(&windowed("O", &[start], "1", (start + 3).into()));
    }
    assert_eq!([embedded, copy].map(|mut world| world.pull("SELECT * FROM o")), ["a,50,60,1; a,60,70,1; a,70,80,1"; 2]);
}

#[test]
fn a_push_query_can_retract_an_expired_window() {
    let mut world =
        World::new(&(windowed_table("WINDOW_TYPE='SESSION', RETENTION_MS=10") + "SELECT n FROM o WHERE n > 5 EMIT CHANGES"));
    let records = [(40, "9"), (70, "8"), (40, "1")].map(|(end, value)| windowed("docks", &[end, end], value, 100));
    assert_eq!(world.send_all(records).unwrap().lines, ["9", "8", "deleted null"]);
}
