//! The behaviour at each limit.

use ottla_sql_engine::limits::*;

use crate::windows::counting;
use crate::world::World;

fn repeated(count: usize, pattern: &str) -> String {
    (0..count).map(|at| pattern.replace('#', &at.to_string())).collect()
}

#[test]
fn a_statement_passes_at_a_limit_and_fails_beyond_it() {
    let mut world =
        World::new(&repeated(JOINS_MAX + 1, "CREATE TABLE t# (id STRING PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='docks');"));
    let mut check = |limit: usize, statement: fn(usize) -> String| {
        world.plan(&statement(limit)).unwrap();
        world.refuses(&statement(limit + 1), &limit.to_string());
    };
    check(COLUMNS_MAX, |n| format!("SELECT km{} FROM rides", repeated(n - 1, ", #")));
    check(COLUMNS_MAX, |n| format!("CREATE STREAM o (a INT{}) WITH (KAFKA_TOPIC='rides')", repeated(n - 1, ", c# INT")));
    check(JOINS_MAX, |n| format!("SELECT km FROM rides{} EMIT CHANGES", repeated(n, " JOIN t# ON dock = t#.id")));
    check(NAME_LENGTH_MAX, |n| format!("CREATE STREAM {} AS SELECT * FROM rides", "a".repeat(n)));
    check(PARTITIONS_MAX as usize, |n| format!("CREATE STREAM o WITH (PARTITIONS={n}) AS SELECT * FROM rides"));
    check(WINDOWS_PER_RECORD_MAX as usize, |n| counting(&format!("HOPPING (SIZE {n} SECONDS, ADVANCE BY 1 SECOND)"), ""));
}

#[test]
fn a_full_catalog_refuses_a_definition() {
    World::new(&repeated(DEFINITIONS_MAX, "CREATE TYPE t# AS INT;")).refuses("CREATE TYPE t AS INT", "its limit");
}

#[test]
fn a_page_ends_at_its_count_or_its_size() {
    for (rows, length) in [(PAGE_ENTRIES_MAX, 1), (4, PAGE_BYTES_MAX / 4)] {
        let mut world =
            World::new("CREATE SOURCE TABLE o (k INT PRIMARY KEY, v STRING) WITH (KAFKA_TOPIC='docks', VALUE_FORMAT='KAFKA')");
        world.send_all((0..=rows).map(|at| format!("docks {at} {} @1", "x".repeat(length)))).unwrap();
        assert_eq!(world.pages("SELECT k FROM o").iter().map(Vec::len).collect::<Vec<_>>(), [rows, 1]);
        assert_eq!(world.pages("SELECT k FROM o WHERE k = 4").len(), 1);
    }
}

#[test]
fn too_many_keys_make_a_scan() {
    let mut world = World::new("CREATE TABLE o AS SELECT * FROM docks");
    world.properties.insert("ksql.query.pull.table.scan.enabled".into(), "false".into());
    let statement = |keys: usize| format!("SELECT * FROM o WHERE id IN ('pier'{})", repeated(keys - 1, ",'#'"));
    assert_eq!(world.check("docks pier Oslo @1 => pier Oslo @1").pull(&statement(LOOKUP_KEYS_MAX)), "pier,Oslo");
    world.refuses(&statement(LOOKUP_KEYS_MAX + 1), "would scan");
}

#[test]
fn columns_beyond_the_size_of_a_row_are_null() {
    let mut world =
        World::new("CREATE SOURCE TABLE o (k INT PRIMARY KEY, v STRING) WITH (KAFKA_TOPIC='docks', VALUE_FORMAT='KAFKA')");
    world.send_all([1, 2].map(|key| format!("docks {key} {} @1", "x".repeat(ROW_BYTES_MAX / 64)))).unwrap();
    let pages = world.pages(&format!("SELECT {} k + 1 FROM o", repeated(64, "AS_VALUE(v),")));
    let first_nulls: Vec<_> = pages.iter().map(|page| page[0].iter().position(|value| value.is_null())).collect();
    assert_eq!(first_nulls, [Some(64); 2]);
}

#[test]
fn keys_table_functions_and_groups_have_the_size_of_a_row() {
    let send = |query: &str, part: &str| {
        let parts = repeated(65, &part.replace('V', "CASE WHEN k > # THEN v END"));
        let source = "CREATE STREAM s (k INT KEY, v STRING) WITH (KAFKA_TOPIC='docks', VALUE_FORMAT='KAFKA')";
        World::new(&format!("{source}; SELECT {} EMIT CHANGES", query.replace('#', &parts)))
            .send_all([format!("docks 99 {} @1", "x".repeat(ROW_BYTES_MAX / 64))])
    };
    for (query, part) in [
        ("k FROM s PARTITION BY k#", ", V"),
        ("COUNT(*) FROM s GROUP BY k#", ", V"),
        ("k# FROM s", ", EXPLODE(ARRAY[V]) IS NULL"),
    ] {
        assert_eq!(send(query, part).unwrap().warnings, [format!("The row has more than {ROW_BYTES_MAX} bytes.")], "{query}");
    }
    assert!(send("k# FROM s GROUP BY k", ", MAX(V)").is_err_and(|failure| failure.to_string().contains("one group")));
}

#[test]
fn a_short_statement_cannot_name_millions_of_fields() {
    let mut world = World::new(&format!("CREATE TYPE big AS STRUCT<a INT{}>", repeated(998, ", f# INT")));
    let stream = |last| {
        format!(
            "CREATE STREAM s ({}{last}) WITH (KAFKA_TOPIC='rides', FORMAT='JSON')",
            repeated(FIELDS_MAX / 1000 - 1, "c# big, ")
        )
    };
    world.refuses(&stream("z big, n INT"), &FIELDS_MAX.to_string());
    world.run(&stream("z big"));
    world.refuses("ALTER STREAM s ADD COLUMN n INT", &FIELDS_MAX.to_string());
    world.refuses("SELECT *, 1 FROM s", &FIELDS_MAX.to_string());
}
