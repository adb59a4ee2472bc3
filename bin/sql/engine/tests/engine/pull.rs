//! Pull queries over each kind of state.

use ottla_sql_engine::Planned;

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
