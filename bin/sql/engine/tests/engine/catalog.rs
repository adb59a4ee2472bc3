//! Statements that change the catalog.

use ottla_sql_engine::{NewTopic, Planned};

use crate::windows::counting;
use crate::world::World;

#[test]
fn a_sink_inherits_the_size_that_its_source_has_now() {
    let mut world = World::new("");
    world.cluster.topics.get_mut("rides").unwrap().partitions = 6;
    world.run(&counting("TUMBLING (SIZE 1 DAY, RETENTION 10 DAYS)", ""));
    let change = world.changes.last().unwrap();
    let configs = vec![("cleanup.policy".into(), "compact,delete".into()), ("retention.ms".into(), "864000000".into())];
    assert_eq!(change.create_topics, [NewTopic { name: "O".into(), partitions: 6, replicas: Some(3), configs }]);
    assert_eq!([&change.reads[..], &change.writes[..]], [["rides"], ["O"]]);
}

#[test]
fn columns_get_the_names_that_ksqldb_gives_them() {
    for (query, expected) in [
        (
            "km + 1, r.bike, cents, km + 2 FROM rides r JOIN fares f WITHIN 1 DAY ON r.bike = f.bike",
            "KSQL_COL_0 R_BIKE CENTS KSQL_COL_1",
        ),
        ("* FROM locks l FULL JOIN docks d ON bike = id", "ROWKEY L_BIKE L_CODE D_ID D_CITY"),
        ("STRUCT(km := 1)->km, STRUCT(a := 1, b := km)->* FROM rides", "KM_1 A B"),
        ("* FROM rides PARTITION BY km + 1", "KSQL_COL_0 DOCK KM BIKE"),
    ] {
        let plan = World::new(&format!("SELECT {query} EMIT CHANGES")).running.unwrap();
        assert_eq!(plan.columns().iter().map(|column| column.name.as_str()).collect::<Vec<_>>().join(" "), expected);
    }
}

#[test]
fn a_drop_ends_its_own_query_and_waits_for_the_others() {
    let mut world =
        World::new("CREATE STREAM o AS SELECT * FROM rides; INSERT INTO o WITH (QUERY_ID='more') SELECT * FROM rides; PAUSE ALL");
    world.refuses("DROP STREAM rides", "CSAS_O_1, MORE");
    world.refuses("DROP STREAM o", "use O: MORE.");
    world.run("RESUME more");
    assert_eq!(world.catalog.queries().map(|query| query.is_paused).collect::<Vec<_>>(), [true, false]);
    world.run("TERMINATE more; DROP STREAM o DELETE TOPIC; DROP STREAM IF EXISTS o");
    assert_eq!(world.changes.last().unwrap().delete_topics, ["O"]);
    world.run("CREATE STREAM o AS SELECT * FROM rides; CREATE STREAM IF NOT EXISTS o AS SELECT * FROM fares");
    assert_eq!(world.catalog.queries().map(|query| &query.id).collect::<Vec<_>>(), ["CSAS_O_3"]);
}

#[test]
fn a_replaced_query_continues_with_its_state() {
    let mut world = World::new("CREATE TABLE o AS SELECT dock, COUNT(*) AS n FROM rides GROUP BY dock");
    world.check("rides a pier,1 @1 => pier 1 @1");
    world.refuses("CREATE OR REPLACE TABLE o AS SELECT dock, COUNT(*) AS n, MAX(km) FROM rides GROUP BY dock", "AGGREGATE");
    world.refuses("CREATE OR REPLACE TABLE o AS SELECT dock, COUNT(*) AS m FROM rides GROUP BY dock", "existing columns");
    world.run("CREATE OR REPLACE TABLE o AS SELECT dock, COUNT(*) AS n, LEN(dock) FROM rides WHERE km > 1 GROUP BY dock");
    world.check("rides a pier,1 @2\n rides a pier,2 @3 => pier 2,4 @3");
    assert_eq!(world.catalog.queries().map(|query| &query.id).collect::<Vec<_>>(), ["CTAS_O_1"]);
}

#[test]
fn alter_appends_a_column_of_a_custom_type() {
    World::new(
        "CREATE TYPE money AS DECIMAL(4, 2); ALTER STREAM fares ADD COLUMN tip money; DROP TYPE money; SELECT * FROM fares",
    )
    .check("fares a 1,0.50 @1 => a,1,0.50");
}

#[test]
fn explain_prints_the_tree() {
    let Ok(Planned::Explain(plan)) = World::new("").plan("EXPLAIN CREATE STREAM o AS SELECT bike, km FROM rides") else {
        panic!("no plan")
    };
    let expected = [
        " > [ SINK ] O | Topic: O",
        "   > [ PROJECT ] BIKE, KM | Schema: `BIKE` STRING KEY, `KM` INTEGER",
        "     > [ SOURCE ] RIDES | Schema: `BIKE` STRING KEY, `KM` INTEGER, `BIKE` STRING",
    ];
    assert_eq!(plan.to_string().lines().collect::<Vec<_>>(), expected);
}

#[test]
fn the_examples_in_the_book_are_valid() {
    let mut world = World::new("");
    (world.catalog, world.properties, world.cluster.topics) = Default::default();
    for block in include_str!("../../../../book/src/sql-statements.md").split("```sql").skip(1) {
        world.run(block.split_once("```").unwrap().0);
    }
    assert_eq!(world.catalog.queries().len(), 3);
}

#[test]
fn a_query_reads_the_old_rows_of_a_table() {
    let from_start = |reset: Option<&str>, statement: &str| {
        let mut world = World::new("");
        world.properties.extend(reset.map(|reset| ("auto.offset.reset".into(), reset.into())));
        world.run(statement);
        world.running.unwrap().inputs.iter().map(|input| input.from_start).collect::<Vec<_>>()
    };
    assert_eq!(from_start(Some("latest"), "CREATE TABLE o AS SELECT * FROM docks"), [true]);
    assert_eq!(from_start(Some("latest"), "SELECT * FROM rides JOIN docks ON dock = id EMIT CHANGES"), [true, false]);
    assert_eq!(from_start(Some("latest"), "SELECT * FROM docks EMIT CHANGES"), [false]);
    assert_eq!(from_start(None, "SELECT * FROM docks EMIT CHANGES"), [true]);
}

#[test]
fn a_replaced_join_keeps_the_columns_that_it_stores() {
    let statement = "CREATE OR REPLACE STREAM o AS SELECT r.bike, home # FROM rides r JOIN bikes b ON r.bike = b.bike";
    let mut world = World::new(&statement.replace('#', ""));
    world.check("bikes a pier,3 @1").refuses(&statement.replace('#', ", gears"), "stored columns");
    world.run(&statement.replace('#', ", km"));
    world.check("rides a zoo,5 @2 => a pier,5 @2");
}

#[test]
fn queries_cannot_copy_records_in_a_circle() {
    let mut world = World::new("CREATE STREAM a AS SELECT * FROM rides; CREATE STREAM b AS SELECT * FROM a");
    world.refuses("INSERT INTO rides SELECT * FROM rides", "without end");
    world.refuses("INSERT INTO rides SELECT * FROM b", "without end");
    world.refuses("CREATE STREAM c WITH (KAFKA_TOPIC='rides') AS SELECT * FROM b", "without end");
    world.run("INSERT INTO b SELECT * FROM rides; INSERT INTO rides SELECT bike, dock, km - 1 AS km FROM b WHERE km > 0");
    let mut stored = world.changes.last().unwrap().command.clone();
    stored.statement = "INSERT INTO rides SELECT * FROM b;".into();
    assert!(world.catalog.apply(&stored).is_ok(), "a stored command still replays");
}

#[test]
fn a_replaced_query_keeps_the_tasks_of_its_windows() {
    let statement = "CREATE OR REPLACE TABLE o AS SELECT dock, COUNT(*) FROM rides WINDOW TUMBLING (SIZE 1 DAY) GROUP BY dock";
    let mut world = World::new(statement);
    world.cluster.topics.get_mut("rides").unwrap().partitions = 6;
    world.refuses(statement, "number of partitions");
}
