//! Filters, projections, keys, time, aggregates without windows, push queries and inserts.

use ottla_sql_engine::{Failure, InputRecord, Planned};

use crate::world::World;

#[test]
fn a_stream_keeps_null_values_unless_it_has_a_filter() {
    World::new("CREATE STREAM o AS SELECT bike, km, km * 2, km AS again FROM rides").check(
        "rides b pier,4 @1 => b 4,8,4 @1
         rides b - @2 => b - @2",
    );
    World::new("CREATE STREAM o AS SELECT * FROM rides WHERE km > 3").check(
        "rides - pier,4 @1 => - pier,4 @1
         rides b pier, @2
         rides b - @3",
    );
}

#[test]
fn a_filtered_table_deletes_only_rows_that_it_had() {
    World::new("CREATE TABLE o AS SELECT bike, home FROM bikes WHERE gears > 3").check(
        "bikes b pier,1 @1
         bikes b pier,7 @2 => b pier @2
         bikes b pier,2 @3 => b - @3
         bikes b - @4
         bikes - pier,9 @5",
    );
}

#[test]
fn a_failed_expression_gives_null_and_a_warning() {
    let results = World::new("CREATE STREAM o AS SELECT bike, dock, 60 / km FROM rides").send("rides b pier,0 @1");
    assert_eq!(results.lines, ["b pier, @1"]);
    assert_eq!((results.counters.failed_expressions, results.warnings.len()), (1, 1));
}

#[test]
fn a_new_key_decides_the_partition_and_a_null_key_stays() {
    let mut world = World::with_partitions(7, "CREATE STREAM o AS SELECT * FROM rides PARTITION BY dock");
    let results = world.send_all(["rides/2 b foobar,1 @1", "rides/5 c foobar,2 @2", "rides/4 d - @3"]).unwrap();
    assert_eq!(results.lines[..2], ["foobar 1,b @1", "foobar 2,c @2"]);
    let of_java = (-790_332_482_i32 & i32::MAX).cast_unsigned() % 7;
    assert_eq!(results.partitions[..2], [of_java, of_java]);
    world.run("CREATE STREAM p AS SELECT * FROM rides PARTITION BY NULL");
    assert_eq!(world.send("rides/4 b pier,1 @1").partitions, [4]);
}

#[test]
fn table_functions_run_side_by_side() {
    World::new("CREATE STREAM o AS SELECT bike, EXPLODE(SPLIT(dock, '+')), EXPLODE(ARRAY[km]) + 1 FROM rides")
        .check("rides b pier+zoo,4 @1 => b pier,5 @1; b zoo, @1");
}

#[test]
fn a_query_reads_headers_and_pseudo_columns() {
    let mut world = World::with_partitions(
        3,
        "CREATE STREAM traced (km INT, trace BYTES HEADER('t')) WITH (KAFKA_TOPIC='rides');
         SELECT FROM_BYTES(trace, 'utf8'), ROWTIME, ROWPARTITION, ROWOFFSET FROM traced EMIT CHANGES",
    );
    world.headers = vec![(b"t", Some(b"first")), (b"t", Some(b"last")), (b"u", None)];
    world.check("rides/2 - 1 @50 => last,50,2,7");
}

#[test]
fn a_bad_record_changes_nothing() {
    let mut world = World::new(
        "CREATE STREAM timed (bike STRING KEY, dock STRING, ms BIGINT) WITH (KAFKA_TOPIC='rides', TIMESTAMP='ms');
         CREATE TABLE o AS SELECT bike, COUNT(*) FROM timed WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY bike",
    );
    let before = world.check("rides b pier,1500 @9 => b[1000..2000] 1 @1500").state.clone();
    for record in ["rides b pier,soon @9", "rides b pier, @9", "rides b pier,-1 @9"] {
        assert!(matches!(world.send_all([record]), Err(Failure::BadRecord(_))), "{record}");
        assert_eq!(world.state, before);
    }
    let mut query = world.open();
    assert_eq!(query.event_time(&world.record("rides b pier,70 @9")), 70);
    assert_eq!(query.event_time(&InputRecord { offset: 8, ..world.record("rides b pier,80 @9") }), 80);
}

#[test]
fn having_deletes_a_row_once() {
    World::new("CREATE TABLE o AS SELECT dock, SUM(km) FROM rides GROUP BY dock HAVING COUNT(*) = 2").check(
        "rides a pier,1 @5
         rides b pier,2 @3 => pier 3 @5
         rides c ,2 @4
         rides c pier,2 @6 => pier - @6
         rides d pier,2 @7",
    );
}

#[test]
fn an_aggregate_over_a_table_takes_old_rows_out() {
    World::with_partitions(2, "CREATE TABLE o AS SELECT home, COUNT(*), SUM(gears) FROM bikes WHERE gears < 20 GROUP BY home")
        .check(
            "bikes/0 a pier,3 @1 => pier 1,3 @1
         bikes/1 b pier,7 @2 => pier 2,10 @2
         bikes/0 a pier,5 @3 => pier 2,12 @3
         bikes/0 a zoo,5 @4 => pier 1,7 @4; zoo 1,5 @4
         bikes/1 b pier,21 @5 => pier 0,0 @5
         bikes/1 b - @6",
        );
}

#[test]
fn a_push_query_shows_tombstones_with_their_key_and_ends_at_its_limit() {
    let mut world = World::new("SELECT gears, bike FROM bikes EMIT CHANGES LIMIT 2");
    let results = world.send_all(["bikes a pier,3 @1", "bikes a - @2", "bikes b zoo,1 @3"]).unwrap();
    assert_eq!(results.lines, ["3,a", "deleted null,a"]);
}

#[test]
fn insert_writes_the_named_columns() {
    let mut world = World::new("");
    for (values, value, time) in
        [("VALUES ('b', 'zoo', 1 + 2)", "zoo,3", 99), ("(ROWTIME, dock, bike) VALUES (5, 'zoo', 'b')", "zoo,", 5)]
    {
        let Ok(Planned::Insert(insert)) = world.plan(&format!("INSERT INTO rides {values}")) else { panic!("{values}") };
        let record = insert.record(99, &world.cluster.registry).unwrap();
        assert_eq!((record.key, record.value, record.timestamp), (Some("b".into()), Some(value.into()), time));
    }
    world.run("INSERT INTO fares SELECT bike, km * 30 AS cents FROM rides");
    world.check("rides b zoo,2 @1 => b 60 @1");
}

#[test]
fn a_sum_beyond_its_type_stops_the_query_and_a_failed_argument_does_not() {
    let mut world = World::new("CREATE TABLE o AS SELECT bike, SUM(CAST(8 / km AS DECIMAL(2, 1))) FROM rides GROUP BY bike");
    world.check("rides b x,1 @1 => b 8.0 @1\n rides b x,0 @2 => b 8.0 @2");
    assert!(matches!(world.send_all(["rides b x,2 @3"]), Err(Failure::Fatal(_))));
}

#[test]
fn a_row_without_a_key_fits_a_sink_with_fewer_partitions() {
    let mut world = World::with_partitions(4, "CREATE STREAM o WITH (PARTITIONS=2) AS SELECT * FROM rides");
    assert_eq!(world.send_all(["rides/2 - x,1 @1", "rides/3 - x,1 @1"]).unwrap().partitions, [0, 1]);
}

#[test]
fn a_timestamp_column_may_name_its_zone() {
    World::new(
        "CREATE STREAM s (k STRING KEY, t STRING) WITH (KAFKA_TOPIC='fares', TIMESTAMP='t', TIMESTAMP_FORMAT='yyyy-MM-dd/HH:mm/z');
         SELECT FROM_UNIXTIME(ROWTIME) FROM s EMIT CHANGES",
    )
    .check("fares a 2026-01-15/12:00/SGT @1 => 2026-01-15T04:00:00.000");
}

#[test]
fn an_inserted_struct_has_no_further_field_unless_a_cast_drops_it() {
    let mut world = World::new("CREATE STREAM s (p STRUCT<x INT>) WITH (KAFKA_TOPIC='fares', VALUE_FORMAT='JSON')");
    let error = world.plan("INSERT INTO s VALUES (STRUCT(x := 1, y := 2))").unwrap_err();
    assert!(error.message.contains('Y'), "{error}");
    let planned = world.plan("INSERT INTO s VALUES (CAST(STRUCT(x := 1, y := 2) AS STRUCT<x INT>))");
    assert!(matches!(planned, Ok(Planned::Insert(_))), "{planned:?}");
}
