//! The source's settings, its offsets, and what it checks before it reads.

use crate::script::{Script, answer, message, row, run, welcome};
use ottla_connect_data::{Config, Report, Settings};
use ottla_connect_postgres::POSTGRES_SOURCE;
use ottla_connect_postgres::limits::{COUNT_PATIENCE, TABLE_PARTITIONS_MAX, TABLES_MAX};
use ottla_connect_runtime::{Build, Error, SourceConnector};
use serde_json::{Value as Json, json};

fn read(more: &[(&str, &str)]) -> (Box<dyn SourceConnector>, Report) {
    let names = ["database.hostname", "database.dbname", "database.user", "topic.prefix"].map(|name| (name, "shop"));
    let all = names.iter().chain(&[("database.sslmode", "disable")]).chain(more);
    let mut settings = Settings::new(&Config::from_iter(all.map(|&(name, value)| (name.to_owned(), value.to_owned()))));
    let Build::Source(build) = POSTGRES_SOURCE.build else { panic!("it is a source") };
    (build(&mut settings), settings.finish())
}

/// A position of version 1, within a transaction and a copy. Later releases must read it.
fn stored() -> Json {
    json!({
        "version": 1, "lsn": "0/100", "start": "0/10", "snapshot": "0/300", "publication": 700, "selection": ";;;",
        "transaction": {"commit": "0/200", "time_us": 5, "changes": 3},
        "history": {"system": "7001", "timeline": 2, "database": "shop"},
        "tables": {"16400": {
            "schema": "public", "name": "t", "key": ["id"], "membership": 16500, "file": 16400, "since": "0/300",
            "copy": {"index": 16401, "after": ["7"], "due": "0/10"}
        }}
    })
}

/// The error of a source with the stored position. The script begins at `IDENTIFY_SYSTEM`.
fn failure(answers: &[Vec<u8>]) -> String {
    let script = Script::new([&[welcome(), one("15|t|f|t|t|9|f|f"), answer(&[]), welcome()], answers].concat());
    match run(read(&[]).0.open(&script.io(), Some(stored()))).err() {
        Some(Error::Fatal(why)) => why,
        other => panic!("{other:?}"),
    }
}

fn one(columns: &str) -> Vec<u8> {
    answer(&row(columns))
}

#[test]
fn a_wrong_setting_gets_its_remedy() {
    for (name, value, remedy) in [
        ("plugin.name", "decoderbufs", "pgoutput"),
        ("slot.name", "it's", "lower-case"),
        ("topic.prefix", "my shop", "ASCII"),
        ("publication.name", &"x".repeat(64), "63 bytes"),
        ("snapshot.mode", "when_needed", "no_data"),
        ("table.include.list", "public.(", "regular expression"),
        ("table.include.lst", "public.t", "table.include.list"),
        ("message.key.columns", "public.t", "public.orders:"),
        ("skipped.operations", "none,t", "c, u, d and t"),
        ("column.mask.with.3.chars", "public.t.card", "MaskField"),
        ("database.server.name", "other", "topic.prefix"),
    ] {
        let problems = read(&[(name, value)]).1.problems;
        assert!(matches!(&problems[..], [only] if only.setting == name && only.message.contains(remedy)), "{name}: {problems:?}");
    }
}

#[test]
fn a_setting_without_effect_gets_a_warning() {
    let report = read(&[("max.queue.size", "9"), ("heartbeat.interval.ms", "9"), ("table.include.list", r"a.b{1\,2}, c.d")]).1;
    assert_eq!((report.problems, report.warnings.len()), (Vec::new(), 2));
}

#[test]
fn an_offset_is_a_whole_position_or_an_lsn() {
    let alter = |offset| read(&[]).0.alter(Some(&stored()), &offset);
    assert_eq!(alter(stored()), Ok(stored()));
    assert_eq!(alter(json!({"lsn": 256})).unwrap()["transaction"], stored()["transaction"]);
    let moved = alter(json!({"lsn": "0/280"})).unwrap();
    assert!(moved["transaction"].is_null() && moved["history"].is_null());
    assert_eq!(moved["tables"]["16400"]["since"], "0/280");
    for wrong in [json!({"lsn": "x"}), json!({"lsn": -1}), json!({"lsn": 1, "txId": 2}), json!({"version": 2}), json!([])] {
        assert!(alter(wrong).is_err());
    }
}

#[test]
fn a_log_that_lacks_the_snapshot_is_a_gap() {
    for (system, history, cause) in [
        ("7002|2|0/400|shop", "", "another database"),
        ("7001|2|0/400|other", "", "another database"),
        ("7001|2|0/2FF|shop", "", "log ends at 0/2FF"),
        ("7001|1|0/400|shop", "", "does not follow"),
        ("7001|3|0/400|shop", "|1\t0/350\tx\n", "does not follow"),
        ("7001|3|0/400|shop", "|1\t0/8\tx\n\n2\t0/2FF\tx\n", "left timeline 2 at 0/2FF"),
    ] {
        let why = failure(&[one(system), one(history)]);
        assert!(why.contains(cause) && why.contains("ottla connect reset shop"), "{why}");
    }
}

#[test]
fn the_tables_of_a_source_have_a_limit() {
    let tables = Vec::from_iter((0..=TABLES_MAX).flat_map(|oid| row(&format!("{oid}|public|t{oid}|f|{oid}"))));
    let answers = [one("7001|2|0/300|shop"), Vec::new(), one("t|f|0/100||f|0|0/300"), one("700|t|f|t|t|t|t"), answer(&tables)];
    assert!(failure(&answers).contains("several connectors"));
}

#[test]
fn the_partitions_of_a_source_have_a_limit() {
    let start = [one("7001|2|0/300|shop"), Vec::new(), one("t|f|0/100||f|0|0/300"), one("700|t|t|t|t|t|t")];
    let partitions = answer(&row("16400|1|p|1|f|f|7|t|7").repeat(TABLE_PARTITIONS_MAX + 1));
    let tables = [one("16400|public|t|t|16400"), one("16400|public|t|t|t|t|f|t|NULL|NULL|16500|0"), partitions];
    assert!(failure(&[&start[..], &tables[..]].concat()).contains("partitions. Divide them"));
}

#[test]
fn a_count_that_takes_too_long_spares_no_copy() {
    let mut position = stored();
    position["tables"] = json!({});
    let (table, published) = ("16400|public|t|f|t|t|f|t|NULL|NULL|16500|16400", r#"["id"]|NULL"#);
    let login = [welcome(), one("15|t|f|t|t|9|f|f"), answer(&[]), welcome(), one("7001|2|0/300|shop"), Vec::new()];
    let survey = ["t|f|0/100||f|0|0/300", "700|t|f|t|t|t|t", "16400|public|t|f|16400", table].map(one);
    let layout = ["id|23|-1|t|t|f|NULL|f", "id|integer|pg_catalog|16401|f", published, "23|int4|b|0|,|0|-1|NULL"].map(one);
    let arrival = ["0/300", table, "f|t|8|7|0|f", published, "t"].map(one);
    let timeout = [message(b'E', b"SERROR\0VERROR\0C57014\0Mtoo long\0\0"), message(b'Z', b"I")].concat();
    let script = Script::new([&login[..], &survey, &layout, &arrival, &[answer(&[]), timeout, one("0/300")]].concat());
    let position = run(read(&[]).0.open(&script.io(), Some(position))).unwrap().position();
    assert_eq!(script.times_written(&format!("statement_timeout = {};", COUNT_PATIENCE.as_millis())), 1);
    assert_eq!(position["tables"]["16400"]["arrival"]["proof"], "missing");
    assert_eq!(position["tables"]["16400"]["copy"]["due"], "0/300");
}

#[test]
fn the_former_name_of_the_prefix_may_repeat_it() {
    let report = read(&[("database.server.name", "shop")]).1;
    assert_eq!((report.problems, report.warnings.len()), (Vec::new(), 1));
}
