//! Pins the stored forms of version 1. A later build must still read them.

use ottla_sql_engine::{Catalog, Command, Context, Failure, State, StateRead};

use crate::pull::{windowed, windowed_table};
use crate::windows::counting;
use crate::world::{Results, World};

const COMMAND: &str = concat!(
    r#"{"version":1,"statement":"CREATE STREAM b WITH (KAFKA_TOPIC='rides', VALUE_FORMAT='AVRO');","properties":{},"#,
    r#""topics":{"rides":{"partitions":1,"replicas":3}},"#,
    r#""schemas":{"rides-value":[["KM","ARRAY<INTEGER>"]]}}"#
);

fn entries(world: &mut World) -> Vec<String> {
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
    let mut entries = Vec::new();
    let mut visit = |key: &[u8], value: &[u8]| {
        entries.push(format!("{}={}", hex(key), hex(value)));
        true
    };
    world.state.scan(&[], &[0xff], &mut visit).unwrap();
    entries
}

#[test]
fn a_command_replays_without_brokers_or_registry() {
    let mut world = World::new("CREATE STREAM a (km ARRAY<INT>) WITH (KAFKA_TOPIC='rides', VALUE_FORMAT='AVRO')");
    world.properties.clear();
    let mut command = Command::from_bytes(COMMAND.as_bytes()).unwrap();
    world.run(&command.statement);
    assert_eq!(String::from_utf8(world.changes.last().unwrap().command.to_bytes()).unwrap(), COMMAND);
    let mut catalog = Catalog::default();
    catalog.apply(&command).unwrap();
    assert_eq!(catalog.source("B"), world.catalog.source("B"));
    command.version = 3;
    assert!(Catalog::default().apply(&command).unwrap_err().message.contains("version 3"));
}

#[test]
fn each_store_keeps_its_bytes() {
    let check = |statement: &str, records: &[&str], expected: &str| {
        let mut world = World::new(statement);
        world.send_all(records).unwrap();
        assert_eq!(entries(&mut world), expected.split_whitespace().collect::<Vec<_>>(), "{statement}");
    };
    check(
        &counting("TUMBLING (SIZE 1 SECOND)", ""),
        &["rides a x,1 @1001"],
        "010180=8203e9808101 0108808203e80f6200=8203e9018101048101",
    );
    check(
        &counting("SESSION (1 MILLISECOND)", "EMIT FINAL"),
        &["rides a x,1 @2", "rides a x,1 @9"],
        "010180=8109808102 01090f6200807ef7=8109018101048101 010a0f62008081028102=8102018101048101
         010b8081090f62008109=01 010c8081020f62008102=01",
    );
    check(
        "SELECT km FROM rides r LEFT JOIN fares f WITHIN 1 MILLISECOND GRACE PERIOD 0 SECONDS ON r.bike = f.bike EMIT CHANGES",
        &["rides a x,5 @2"],
        "010180=8102808102 010380800f620081028102=810203810507810161 01058081038102=00808102808000810107810161810203810507810161",
    );
    check(
        &windowed_table("WINDOW_TYPE='SESSION'"),
        &[&windowed("docks", &[3, 2], "5", 3)],
        "000180=8103808101 00020f620081028103=81038101038105 000c8081030f620081028103=01",
    );
    check(
        "CREATE TABLE o AS SELECT id, COUNT(*) FROM bikes JOIN docks ON home = id GROUP BY id",
        &["docks x y @1", "bikes a x,1 @2"],
        "01030f6200=80810107810178 01040f7900=8101810107810178 01060f79000f6200=8102810107810178
         02030f6200=810281020781017807810178 02070f7900=8102018101048101",
    );
}

#[test]
fn each_type_keeps_its_bytes() {
    let mut world = World::new(
        "CREATE SOURCE TABLE o (k BIGINT PRIMARY KEY, a ARRAY<BOOLEAN>, b DOUBLE, c DECIMAL(2, 1), d BYTES, e MAP<STRING, DATE>,
         f STRUCT<g TIME, h TIMESTAMP>) WITH (KAFKA_TOPIC='docks', FORMAT='JSON')",
    );
    world.send(r#"docks -257 {"a":[null,false,true],"b":2,"c":1.0,"d":"AQ==","e":{"x":-1},"f":{"g":3,"h":4}} @0"#);
    let value = "80 8106 0c8103000102 054000000000000000 0681053130652d31 08810101 0d810107810178097f 0e81020a81030b8104";
    assert_eq!(entries(&mut world), [format!("0002047dfeff={}", value.replace(' ', ""))]);
    assert_eq!(
        world.pull("SELECT k, a[3], b, c, LEN(d), UNIX_DATE(e['x']), UNIX_TIMESTAMP(f->h) FROM o"),
        "-257,true,2.0,1.0,1,-1,4"
    );
}

#[test]
fn a_stored_backlog_continues() {
    let mut world = World::new("CREATE STREAM o AS SELECT bike, EXPLODE(ARRAY[5, 6]) FROM rides");
    let (headers, job) = (b"\x81\x01\x81\x01h\x00\x80", b"\x81\x01\x01\x01\x00\x81\x01");
    let row = b"\x80\x81\x09\x80\x80\x00\x81\x01\x07\x81\x01a\x81\x02\x07\x81\x01a\x0c\x81\x02\x03\x81\x05\x03\x81\x06";
    world.state.put(&[0, 0], &[&headers[..], job, row, b"\x80"].concat()).unwrap();
    let mut results = Results::default();
    world.open().resume(&mut Context { state: &mut world.state, output: &mut results, now_ms: 0 }).unwrap();
    assert_eq!((results.lines, results.headers), (vec!["a 6 @9".into()], 1));
}

#[test]
fn a_damaged_entry_stops_the_query_without_a_panic() {
    let mut world = World::new("CREATE TABLE o AS SELECT bike, COUNT(*) FROM rides GROUP BY bike");
    let deep = [b"\x80\x01".to_vec(), b"\x81\x01\x0c".repeat(100_000)].concat();
    for value in [b"\xff", &b"\x80\x01\x80"[..], b"\x80\x01\x87\xff\xff\xff\xff\xff\xff\xff", &deep] {
        world.state.put(b"\x01\x07\x0fb\0", value).unwrap();
        assert!(matches!(world.send_all(["rides a x,1 @1"]), Err(Failure::Fatal(_))));
    }
}

/// A replay plans the text again, so another type would refuse this statement and change the schemas of sinks.
#[test]
fn rounding_keeps_the_type_of_a_decimal() {
    World::new(
        "CREATE STREAM s (k STRING KEY, p DECIMAL(10, 2)) WITH (KAFKA_TOPIC='fares');
         CREATE STREAM t (k STRING KEY, a DECIMAL(10, 2), b DECIMAL(10, 2), c DECIMAL(8, 0)) WITH (KAFKA_TOPIC='rides');
         INSERT INTO t SELECT k, ROUND(p, 1) AS a, CEIL(p) AS b, ROUND(p) AS c FROM s",
    )
    .check("fares a 1.26 @1 => a 1.30,2.00,1 @1");
}

#[test]
fn a_stored_aggregate_over_a_table_takes_a_row_out_of_the_group_that_version_1_chose() {
    let day = "CAST(PARSE_DATE(home, 'MM/dd/yy') AS STRING)";
    let statement =
        format!("CREATE TABLE o AS SELECT {day} AS d, COUNT(*), COUNT(PARSE_DATE(home, 'MM/dd')) FROM bikes GROUP BY {day}");
    let (mut old, mut new) = (World::new(""), World::new(&statement));
    assert_eq!(new.version(), 2);
    old.run_version_1(&statement);
    for (world, year, parsed) in [(&mut old, 2099, 0), (&mut new, 1999, 1)] {
        world.check(&format!("bikes a 12/31/99,1 @1 => {year}-12-31 1,{parsed} @1"));
        world.run(&statement.replace("CREATE", "CREATE OR REPLACE"));
        world.check(&format!("bikes a - @2 => {year}-12-31 0,0 @2"));
    }
}

#[test]
fn a_stored_query_keeps_the_functions_and_the_readers_of_version_1() {
    let source = "CREATE STREAM s (k STRING KEY, a STRING, t STRING) WITH (KAFKA_TOPIC='fares', VALUE_FORMAT='JSON'#);";
    let (plain, timed) = (source.replace('#', ""), source.replace('#', ", TIMESTAMP='t', TIMESTAMP_FORMAT='MMMM'"));
    for (source, column, value, old, new) in [
        (&plain, "FORMAT_TIMESTAMP(FROM_UNIXTIME(0), 'z')", "{}", "UTC", "GMT"),
        (&plain, "CAST(LEN(a) AS STRING)", r#"{"a":{"b":"\u00e9"}}"#, "14", "9"),
        (&plain, "LCASE(a)", r#"{"a":[1e3]}"#, "[1e3]", "[1e+3]"),
        (&plain, "a", r#"{"a":null,"a":"new","a":"paid"}"#, "new", "paid"),
        (&plain, "a", r#"{"a":"x","A":"y","a":"z"}"#, "y", "y"),
        (&plain, "a", r#"{"a":"x"},"#, "", "x"),
        (&timed, "a", r#"{"a":"x","t":"Sep"}"#, "", "x"),
    ] {
        let statement = format!("CREATE TABLE o AS SELECT {column} AS c, COUNT(*) FROM s GROUP BY {column}");
        let mut stored = World::new(source);
        stored.run_version_1(&statement).run(&statement.replace("CREATE", "CREATE OR REPLACE"));
        assert_eq!(stored.version(), 1);
        for (mut world, expected) in [(stored, old), (World::new(&format!("{source} {statement}")), new)] {
            let results = world.send_all([format!("fares k {value} @1")]);
            assert_eq!((results.is_ok(), world.pull("SELECT c FROM o")), (!expected.is_empty(), expected.into()), "{value}");
        }
    }
}

#[test]
fn a_replacement_without_state_gets_the_corrected_results() {
    let statement = "CREATE OR REPLACE STREAM o AS SELECT bike, CAST(PARSE_DATE(dock, 'yy') AS STRING) FROM rides";
    let mut world = World::new("");
    world.run_version_1(statement).check("rides a 99,1 @1 => a 2099-01-01 @1").run(statement);
    world.check("rides a 99,1 @1 => a 1999-01-01 @1");
}

#[test]
fn version_2_waits_until_the_cluster_is_finalized() {
    let timed = "CREATE STREAM o (t STRING) WITH (KAFKA_TOPIC='rides', TIMESTAMP='t', TIMESTAMP_FORMAT='#')";
    let copy = "CREATE STREAM o WITH (TIMESTAMP='dock', TIMESTAMP_FORMAT='#') AS SELECT * FROM rides";
    let filter = "INSERT INTO fares SELECT bike, km AS cents FROM rides WHERE PARSE_TIMESTAMP(dock, '#') IS NULL";
    let table = "CREATE SOURCE TABLE o (k STRING PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='docks')";
    let log = "CREATE SOURCE STREAM log (n INT) WITH (KAFKA_TOPIC='log', FORMAT='JSON');";
    // Each statement has its version in a finalized cluster, and whether it needs one.
    let mut cases = vec![("CREATE STREAM o AS SELECT * FROM log".to_owned(), 2, true)];
    cases.extend(
        [(timed, 1), (copy, 2), (filter, 2), (table, 2)].map(|(it, version)| (it.replace('#', "yyyy z"), version, false)),
    );
    for pattern in ["ppH", "[g]", "v", "QQQQQ"] {
        cases.extend([timed, copy, filter].map(|statement| (statement.replace('#', pattern), 2, true)));
    }
    cases.push((filter.replace("PARSE_TIMESTAMP", "PARSE_DATE").replace('#', "ddd"), 2, true));
    for ((statement, version, is_new), is_finalized) in cases.iter().flat_map(|case| [(case, false), (case, true)]) {
        let mut world = World::new("");
        (world.catalog, world.cluster.is_finalized) = (Catalog::with_built_in(log).unwrap(), is_finalized);
        world.changes.iter().for_each(|change| drop(world.catalog.apply(&change.command).unwrap()));
        if *is_new && !is_finalized {
            world.refuses(statement, "ottla cluster finalize");
            world.run("SELECT PARSE_DATE('1', 'ddd') FROM log EMIT CHANGES");
        } else {
            world.run(statement);
            assert_eq!(world.version(), if is_finalized { *version } else { 1 }, "{statement}");
        }
    }
}
