//! Each method of joining.

use crate::world::World;

#[test]
fn only_the_stream_triggers_a_join_with_tables() {
    let statement =
        "CREATE STREAM o AS SELECT home, km, city FROM rides r JOIN bikes b ON b.bike = r.bike LEFT JOIN docks ON home = id";
    World::with_partitions(3, statement).check(
        "rides a x,1 @1
         bikes a pier,3 @2
         rides a x,2 @3 => pier 2, @3
         docks/2 pier Oslo @9
         rides a x,3 @5 => pier 3,Oslo @5
         bikes a - @6
         rides a x,4 @7",
    );
}

#[test]
fn within_includes_both_ends() {
    World::new(
        "CREATE STREAM o AS SELECT r.bike, cents FROM rides r JOIN fares f WITHIN (1 SECOND, 2 SECONDS) ON r.bike = f.bike",
    )
    .check(
        "fares a 1 @3999
         fares a 2 @4000
         rides a x,1 @5000 => a 2 @5000
         fares a 3 @7000 => a 3 @7000
         fares a 4 @7001",
    );
}

#[test]
fn an_unmatched_row_waits_only_with_a_grace_period() {
    let statement =
        "CREATE STREAM o AS SELECT r.bike, km, cents FROM rides r LEFT JOIN fares f WITHIN 1 SECOND # ON r.bike = f.bike";
    World::new(&statement.replace('#', "")).check("rides a x,1 @10 => a 1, @10\n fares a 50 @20 => a 1,50 @20");
    World::new(&statement.replace('#', "GRACE PERIOD 1 SECOND")).check(
        "rides a x,1 @10
         rides b x,2 @10
         rides - x,9 @10 => - 9, @10
         rides c x,3 @2010
         fares a 50 @20 => a 1,50 @20
         fares c 70 @2011 => b 2, @10; c 3,70 @2011",
    );
}

#[test]
fn a_misplaced_key_is_counted_and_still_matches() {
    let mut world =
        World::with_partitions(2, "SELECT km, cents FROM rides r JOIN fares f WITHIN 1 HOUR ON r.bike = f.bike EMIT CHANGES");
    let results = world.send_all(["rides/0 a x,1 @1", "fares/1 a 50 @2"]).unwrap();
    assert_eq!((results.lines, results.counters.misplaced_keys), (vec!["1,50".into()], 1));
}

#[test]
fn a_full_join_of_tables_has_a_synthetic_key() {
    World::new("CREATE TABLE o AS SELECT ROWKEY, 0, gears, code FROM bikes b FULL JOIN locks l ON b.bike = l.bike").check(
        "locks a 42 @5 => a 0,,42 @5
         bikes a pier,3 @2 => a 0,3,42 @5
         locks a - @6 => a 0,3, @6
         bikes a - @7 => a - @7
         bikes a - @8",
    );
}

#[test]
fn a_foreign_key_follows_changes_of_both_tables() {
    World::new("CREATE TABLE o AS SELECT bike, city FROM bikes JOIN docks ON home = id").check(
        "bikes b pier,1 @1
         bikes a pier,1 @2
         docks pier Oslo @3 => a Oslo @3; b Oslo @3
         bikes a piers,1 @4 => a - @4
         docks pier Bergen @5 => b Bergen @5
         bikes b ,1 @6 => b - @6
         docks pier - @7",
    );
}

#[test]
fn two_sources_can_share_a_topic() {
    World::new(
        "CREATE TABLE last_fares (bike STRING PRIMARY KEY, newest INT) WITH (KAFKA_TOPIC='fares');
         SELECT cents, newest FROM fares f JOIN last_fares l ON f.bike = l.bike EMIT CHANGES",
    )
    .check("fares a 5 @1 => 5,5");
}

#[test]
fn windowed_streams_match_on_key_and_window() {
    let with = "KEY_FORMAT='KAFKA', WINDOW_TYPE='TUMBLING', WINDOW_SIZE='1 SECOND'";
    World::new(&format!(
        "CREATE STREAM l (k STRING KEY, a INT) WITH (KAFKA_TOPIC='rides', {with});
         CREATE STREAM r (k STRING KEY, b INT) WITH (KAFKA_TOPIC='fares', {with});
         CREATE STREAM o AS SELECT l.k, a, b FROM l JOIN r WITHIN 1 HOUR ON l.k = r.k"
    ))
    .check(
        "rides k\0\0\0\0\0\0\0\x01 1 @1
         fares k\0\0\0\0\0\0\0\x02 2 @2
         fares k\0\0\0\0\0\0\0\x01 3 @3 => k[1..1001] 1,3 @3",
    );
}

#[test]
fn windows_of_different_sizes_do_not_join() {
    World::new(
        "CREATE STREAM l (k STRING KEY, a INT) WITH (KAFKA_TOPIC='rides', WINDOW_TYPE='TUMBLING', WINDOW_SIZE='1 HOUR');
         CREATE STREAM r (k STRING KEY, b INT) WITH (KAFKA_TOPIC='fares', WINDOW_TYPE='TUMBLING', WINDOW_SIZE='1 DAY')",
    )
    .refuses("SELECT a, b FROM l JOIN r WITHIN 1 DAY ON l.k = r.k EMIT CHANGES", "same windows");
}

#[test]
fn only_an_inner_join_forgets_the_rows_that_where_refuses() {
    let join = "JOIN fares f WITHIN 1 DAY ON r.bike = f.bike";
    let mut world =
        World::new(&format!("SELECT km, cents FROM rides r {join} WHERE km > 1 AND cents < 9 AND km < cents EMIT CHANGES"));
    assert_eq!(world.check("rides a x,1 @1\n fares a 9 @2").state.len(), 1, "only the stream time");
    world.check("rides a x,2 @3\n rides a x,7 @4\n fares a 5 @5 => 2,5");
    World::new(&format!("SELECT km FROM rides r LEFT {join} WHERE cents IS NULL EMIT CHANGES"))
        .check("fares a 5 @1\n rides a x,1 @2\n rides b x,2 @3 => 2");
}

#[test]
fn a_late_row_waits_for_the_last_millisecond_of_its_grace() {
    World::new(
        "SELECT km, cents FROM rides r LEFT JOIN fares f WITHIN 1 SECOND GRACE PERIOD 1 SECOND ON r.bike = f.bike EMIT CHANGES",
    )
    .check("fares z 0 @2010\n rides a x,1 @10\n rides b x,2 @9 => 2,null\n fares a 5 @11 => 1,5");
}

#[test]
fn a_join_on_a_foreign_key_has_the_later_time_of_its_rows() {
    World::new("CREATE TABLE o AS SELECT bike, city FROM bikes JOIN docks ON home = id")
        .check("bikes a pier,1 @9\n docks pier Oslo @5 => a Oslo @9\n bikes b pier,1 @1 => b Oslo @5");
}
