//! Each skipped or failed row is reported with its place, its column and its cause. The built-in stream can be read.

use ottla_sql_engine::incident::Incident;
use ottla_sql_engine::{Catalog, Context, InputRecord, Output, Planned};

use crate::world::World;

struct Log(Vec<String>);

impl Output for Log {
    fn incident(&mut self, Incident { kind, place, step, column, cause, stops, .. }: Incident, _: Option<&[u8]>) {
        assert!(!cause.is_empty());
        let (place, end) = (place.expect("a record"), if stops { " stops" } else { "" });
        self.0.push(format!("{kind:?} {step} {}/{} {}{end}", place.input, place.offset, column.as_deref().unwrap_or("-")));
    }
}

/// A query, its records, and its incidents: kind, step, input/offset and column.
const CASES: &str = "
SELECT * FROM rides EMIT CHANGES | rides a x,1 @0; rides a x,y @0 | BadRecord(Value) SOURCE 0/1 KM
SELECT * FROM sums EMIT CHANGES | sums x 1,1 @0 | BadRecord(Key) SOURCE 0/0 ID
SELECT * FROM timed EMIT CHANGES | timed - -5 @0 | BadTimestamp SOURCE 0/0 T
SELECT km, 1 / km AS share FROM rides EMIT CHANGES | rides a x,1 @0; rides a x,0 @0 | FailedExpression PROJECT 0/1 SHARE
SELECT dock FROM rides WHERE 1 / km = 1 EMIT CHANGES | rides a x,0 @0 | FailedExpression FILTER 0/0 KM
SELECT CAST(dock AS INT) AS n FROM rides EMIT CHANGES | rides a x,1 @0; rides a 1,1 @0 | FailedExpression PROJECT 0/0 N
SELECT km FROM rides WHERE CAST(dock AS INT) > 0 EMIT CHANGES | rides a x,1 @0; rides a 1,1 @0 | FailedExpression FILTER 0/0 DOCK
SELECT ARRAY[1 / km] AS a, km FROM rides EMIT CHANGES | rides a x,0 @0 | FailedExpression PROJECT 0/0 A
SELECT bike, SUM(CAST(dock AS INT)) FROM rides GROUP BY bike EMIT CHANGES | rides a x,0 @0 | FailedExpression AGGREGATE 0/0 DOCK
SELECT * FROM bikes EMIT CHANGES | bikes - x,1 @0 | NullKey SOURCE 0/0 BIKE
SELECT dock, COUNT(*) FROM rides GROUP BY dock EMIT CHANGES | rides a ,1 @0 | NullKey AGGREGATE 0/0 DOCK
SELECT bike, SUM(1 / km) FROM rides GROUP BY bike EMIT CHANGES | rides a x,0 @0 | FailedExpression AGGREGATE 0/0 KM
SELECT bike, COUNT(*) FROM rides WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 0 SECONDS) GROUP BY bike EMIT CHANGES \
    | rides a x,1 @5000; rides a x,1 @0 | LateRow AGGREGATE 0/1 -
SELECT id, SUM(m) FROM sums GROUP BY id EMIT CHANGES | sums 1 60,1 @0; sums 1 60,1 @0 | FailedQuery AGGREGATE 0/1 M stops
CREATE STREAM o WITH (TIMESTAMP='n') AS SELECT id, n FROM sums | sums 1 1,-1 @0 | BadResult PROJECT 0/0 N";

#[test]
fn each_kind_of_skipped_or_failed_row_is_reported() {
    for case in CASES.trim().lines() {
        let [query, records, expected] = case.split(" | ").collect::<Vec<_>>()[..] else { panic!("{case}") };
        let mut world = World::new(&format!(
            "CREATE STREAM sums (id INT KEY, m DECIMAL(4, 2), n BIGINT) WITH (KAFKA_TOPIC='sums', PARTITIONS=1);
            CREATE STREAM timed (t BIGINT) WITH (KAFKA_TOPIC='timed', PARTITIONS=1, TIMESTAMP='t'); {query};"
        ));
        let (mut running, mut log) = (world.open(), Log(Vec::new()));
        for (offset, line) in (0..).zip(records.split("; ")) {
            let record = InputRecord { offset, ..world.record(line) };
            let _ = running.process(&record, &mut Context { state: &mut world.state, output: &mut log, now_ms: 0 });
        }
        assert_eq!(log.0, [expected], "{query}");
    }
}

#[test]
fn a_pull_query_reports_failed_expressions_with_the_key_of_their_row() {
    let mut world = World::new("CREATE TABLE copy AS SELECT * FROM bikes;");
    world.send("bikes tandem x,0 @0");
    for (query, column) in
        [("SELECT 1 / gears AS share FROM copy;", "SHARE"), ("SELECT * FROM copy WHERE 1 / gears = 1;", "GEARS")]
    {
        let Ok(Planned::Pull(mut pull)) = world.plan(query) else { panic!("{query}") };
        pull.next_page(&mut world.state, 0).unwrap();
        let found = pull.take_incidents().list;
        assert!(
            matches!(&found[..], [one] if one.column.as_deref() == Some(column) && one.cause.contains("tandem")),
            "{found:?}"
        );
    }
}

#[test]
fn commands_replay_whatever_the_built_in_stream_is() {
    const LOG: &str = "CREATE SOURCE STREAM log (cause STRING) WITH (KAFKA_TOPIC='hidden', FORMAT='JSON');";
    let mut world = World::new("");
    (world.catalog, world.changes) = (Catalog::with_built_in(LOG).unwrap(), Vec::new());
    world.refuses("DROP STREAM log;", "built in");
    world.run("CREATE STREAM log (own INT) WITH (KAFKA_TOPIC='rides'); SELECT own FROM log; DROP STREAM log;");
    world.run("CREATE STREAM causes AS SELECT cause FROM log;");
    world.refuses("CREATE STREAM log (own INT) WITH (KAFKA_TOPIC='rides');", "reads the built-in stream");
    for mut catalog in [Catalog::default(), Catalog::with_built_in(&LOG.replace("cause", "other")).unwrap()] {
        world.changes.iter().for_each(|change| drop(catalog.apply(&change.command).unwrap()));
        assert_eq!(catalog.query("CSAS_CAUSES_1").unwrap().plan.inputs[0].topic, "hidden");
    }
}
