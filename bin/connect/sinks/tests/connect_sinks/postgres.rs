//! The statements of the PostgreSQL sink.

use crate::host::{Peer, assert_outage, bad, record};
use crate::wire::PostgresWire;
use ottla_connect_data::envelope::PLACEHOLDER;
use ottla_connect_data::{Data, Field, Record, Schema, Type, Value};
use ottla_connect_runtime::{Error, Outcome, Result};
use ottla_connect_sinks::POSTGRES;
use ottla_connect_sinks::limits::{COLUMNS_MAX, NAME_BYTES_MAX, QUOTED_BYTES_MAX};
use std::sync::mpsc::channel;

const SETTINGS: &str = "connection.url=jdbc:postgresql://db.invalid/copy?sslmode=disable connection.username=u insert.mode=upsert \
    primary.key.mode=record_key primary.key.fields=id delete.enabled=true";

/// Each table has the column `id` and one more, as `TYPE` or `TYPE/MODIFIER`. `answer` gives the count or the error of a statement.
/// Also returns the statements after the look at the catalog, each followed by its parameters.
fn write(
    column: [&'static str; 2],
    records: &[Record],
    answer: impl Fn(&str) -> Result<u8, &'static str> + 'static,
) -> (Result<Outcome>, Vec<String>) {
    write_with("", column, records, answer)
}

fn write_with(
    more: &str,
    column: [&'static str; 2],
    records: &[Record],
    answer: impl Fn(&str) -> Result<u8, &'static str> + 'static,
) -> (Result<Outcome>, Vec<String>) {
    let (mut wire, (log, logged)) = (PostgresWire::default(), channel());
    let peer = Peer::stream(move |bytes| {
        wire.answer(bytes, &mut |sql, parameters| {
            log.send(Vec::from_iter([sql.to_owned()].into_iter().chain(parameters.iter().flatten().cloned()))).unwrap();
            let columns = [["id", "integer"], column].map(|[name, kind]| {
                let (kind, modifier) = kind.split_once('/').unwrap_or((kind, "-1"));
                ["t", name, kind, "f", modifier].map(String::from).into()
            });
            Ok((if sql.contains("pg_class") { columns.into() } else { Vec::new() }, format!("DONE {}", answer(sql)?)))
        })
    });
    (peer.write(POSTGRES, &format!("{SETTINGS} {more}"), records), logged.try_iter().skip(4).flatten().collect())
}

fn row(topic: &str, names: &[&str], data: &Data) -> Record {
    let schema = Schema::of_fields(names.iter().map(|name| Field::new(name, data.schema.clone().unwrap())).collect());
    let value = Value::structure(&schema, vec![data.value.clone(); names.len()]);
    Record::new(topic.into(), Data::new(&Schema::new(Type::Int32), Value::Int32(7)), Data::new(&schema, value))
}

#[test]
fn names_are_quoted_and_values_are_parameters() {
    let (outcome, sent) = write(["a\"; --", "text"], &[row("My.\"t", &["A\"; --"], &Data::string("it's $1"))], |_| Ok(1));
    let insert = r#"INSERT INTO "my_""t" ("id", "a""; --") OVERRIDING SYSTEM VALUE VALUES ($1, $2)"#;
    let upsert = format!(r#"{insert} ON CONFLICT ("id") DO UPDATE SET "a""; --" = EXCLUDED."a""; --""#);
    assert_eq!(sent, [&upsert, "7", "it's $1", "COMMIT"]);
    assert_eq!(outcome, Ok(Outcome::Written));
}

#[test]
fn values_get_the_text_of_their_column() {
    let time = |name: &str, number| {
        Data::new(&Schema::new(Type::Int64).named(&format!("io.debezium.time.{name}")), Value::Int64(number))
    };
    let named = |name, text| Data::new(&Schema::new(Type::String).named(name), Value::string(text));
    let texts = Schema::new(Type::Array(Schema::new(Type::String).optional()));
    let bits = Schema::new(Type::Bytes).named("io.debezium.data.Bits").with_parameter("length", "11");
    for (column, data, expected) in [
        ("date", time("Date", -719_163), "0001-12-31 BC"),
        ("date", time("Date", 2_932_897), "10000-01-01"),
        ("time without time zone", time("MicroTime", 86_400_000_000), "24:00:00.000000"),
        ("timestamp without time zone", time("Timestamp", -1), "1969-12-31 23:59:59.999"),
        ("timestamp without time zone", time("MicroTimestamp", 9_223_372_036_825_200_000), "infinity"),
        ("timestamp without time zone", time("NanoTimestamp", i64::MIN + 1), "1677-09-21 00:12:43.145224193"),
        ("bigint", time("MicroTimestamp", 5), "5"),
        ("timestamp with time zone", named("io.debezium.time.ZonedTimestamp", "-0043-03-15T12:00Z"), "0044-03-15T12:00Z BC"),
        ("hstore", named("io.debezium.data.Json", r#"{"a\"":null,"b":"=>"}"#), r#""a\""=>NULL,"b"=>"=>""#),
        (
            "text[]",
            Data::new(&texts, Value::Array([Value::Null, "NULL".into(), "\",\\".into()].into())),
            r#"{NULL,"NULL","\",\\"}"#,
        ),
        ("bit", Data::new(&bits, Value::bytes(&[3, 1])), "00100000011"),
    ] {
        assert_eq!(write(["a", column], &[row("t", &["a"], &data)], |_| Ok(1)).1[2], expected);
    }
}

#[test]
fn a_record_that_would_land_elsewhere_is_bad() {
    let (text, many) = (Data::string("x"), Vec::from_iter((0..COLUMNS_MAX).map(|number| format!("c{number}"))));
    for (wrong, word) in [
        (row("Ottla.Connect.Offsets", &["a"], &text), "reserved"),
        (row(&"t".repeat(NAME_BYTES_MAX + 1), &["a"], &text), "RegexRouter"),
        (row("t", &[&"a".repeat(QUOTED_BYTES_MAX + 1)], &text), &format!("\"{}\"", "a".repeat(QUOTED_BYTES_MAX))),
        (row("t", &["a", "A"], &text), "ReplaceField"),
        (row("t", &["xmin"], &text), "ReplaceField"),
        (row("t", &Vec::from_iter(many.iter().map(String::as_str)), &text), "field.include.list"),
        (row("t", &["b"], &text), r#"ALTER TABLE "t" ADD COLUMN "b" text"#),
        (row("t", &["a"], &Data::string("a\0b")), "NUL"),
        (row("t", &["a"], &Data::new(&Schema::new(Type::Bytes), Value::bytes(b"x"))), "bytea"),
        (record("t", "1", r#"{"a":"x"}"#), "schemas.enable"),
    ] {
        let (outcome, sent) = write(["a", "text"], &[row(&"t".repeat(NAME_BYTES_MAX), &["a"], &text), wrong], |_| Ok(1));
        assert_eq!(bad(outcome, word), [1]);
        assert!(!sent.contains(&"COMMIT".to_owned()));
    }
}

#[test]
fn a_placeholder_needs_its_row() {
    let records = [row("t", &["a"], &Data::string(PLACEHOLDER))];
    assert_eq!(
        write(["a", "text"], &records, |_| Ok(1)).1,
        [r#"SELECT FROM "t" WHERE "id" = $1 AND "a" IS NOT NULL"#, "7", "COMMIT"]
    );
    assert_eq!(bad(write(["former", "text"], &records, |_| Ok(1)).0, "lacks a column"), [0]);
    let records = [records[0].clone(), Record { value: Data::default(), ..records[0].clone() }, records[0].clone()];
    assert_eq!(bad(write(["a", "text"], &records, |sql| Ok(sql.starts_with("UPDATE").into())).0, "REPLICA IDENTITY FULL"), [2]);
}

#[test]
fn only_an_error_of_a_row_makes_a_record_bad() {
    let records = [row("t", &["a"], &Data::string("x"))];
    let fail = |verb: &'static str, code| {
        write(["a", "text"], &records, move |sql| if sql.starts_with(verb) { Err(code) } else { Ok(1) }).0
    };
    for (verb, code) in [("INSERT", "22001"), ("INSERT", "P0001"), ("COMMIT", "23503")] {
        assert!(matches!(fail(verb, code), Ok(Outcome::Refused(_))), "{code}");
    }
    for (verb, code) in [
        ("INSERT", "40P01"),
        ("INSERT", "53100"),
        ("INSERT", "2200H"),
        ("INSERT", "42501"),
        ("INSERT", "42P10"),
        ("UPDATE", "23514"),
    ] {
        assert_outage(fail(verb, code), code);
    }
    let (outcome, sent) = write(["a", "text"], &records, |_| Ok(0));
    assert_outage(outcome, "other offsets");
    assert!(sent.is_empty());
}

#[test]
fn no_column_drops_a_part_of_a_value() {
    for (column, kept, rounded) in [
        ("numeric/655366", "-1.230", "1.234"),
        ("numeric/655366", "1.234567891E7", "1.0E-5"),
        ("numeric/657410", "1200.0", "1230"),
        ("numeric[]/655366", r#"{"NaN",NULL,"0.000"}"#, r#"{"1","0.001"}"#),
        ("money", "0.01", "0.001"),
        ("real", "0.10000000149011612", "16777217"),
        ("real", "0.1", "0.123456789"),
        ("double precision", "-Infinity", "9007199254740993"),
        ("double precision", "19.90", "0.12345678901234567890123"),
        ("date", "2020-01-02 00:00:00.000", "2020-01-02 10:00:00.000"),
        ("timestamp with time zone/3", "2020-01-02T03:04:05.123000Z", "2020-01-02T03:04:05.1234Z"),
    ] {
        let records = [kept, rounded].map(|text| row("t", &["a"], &Data::string(text)));
        assert_eq!(bad(write(["a", column], &records, |_| Ok(1)).0, "would round"), [1], "{column}");
    }
}

fn tombstone(topic: &str) -> Record {
    Record { value: Data::default(), ..row(topic, &["a"], &Data::string("x")) }
}

/// An event of the table `s.a`.
fn event(topic: &str, operation: &str) -> Record {
    record(topic, "null", &format!(r#"{{"op":"{operation}","source":{{"connector":"c","schema":"s","table":"a"}}}}"#))
}

#[test]
fn a_tombstone_alone_finds_the_table_of_its_source() {
    let send =
        |record| write_with("collection.name.format=${source.schema}.${source.table}", ["a", "text"], &[record], |_| Ok(1));
    let schema = Schema::of_fields(vec![Field::new("id", Schema::new(Type::Int32))]).named("p.s.a.Key");
    for record in [tombstone("p.s.a"), Record { key: Data::structure(&schema, [Value::Int32(7)]), ..tombstone("routed") }] {
        assert_eq!(send(record).1, [r#"DELETE FROM "s"."a" WHERE "id" = $1"#, "7", "COMMIT"]);
    }
    for record in [tombstone("routed"), Record { value: event("t", "d").value, ..tombstone("p.s.b") }] {
        assert_eq!(bad(send(record).0, "RegexRouter"), [0]);
    }
}

#[test]
fn a_truncate_empties_no_shared_table() {
    for (format, topic, is_shared) in
        [("${topic}", "p.s.a", false), ("all", "p.s.a", true), ("${source.table}", "p.s.a", true), ("${topic}", "routed", true)]
    {
        let settings = format!("truncate.enabled=true collection.name.format={format}");
        let (outcome, sent) = write_with(&settings, ["a", "text"], &[tombstone("p.other.a"), event(topic, "t")], |_| Ok(1));
        assert_eq!(matches!(outcome, Err(Error::Fatal(why)) if why.contains("truncate.enabled=false")), is_shared, "{format}");
        assert_eq!(sent.iter().any(|sql| sql.starts_with("TRUNCATE")), !is_shared);
    }
}

#[test]
fn old_rows_get_no_stand_in_for_a_function() {
    let send = |records: &[Record]| write_with("schema.evolution=basic", ["a", "text"], records, |_| Ok(1));
    let added = |schema: Schema, default: Value| row("t", &["b"], &Data::new(&schema.with_default(default.clone()), default));
    for record in [
        added(Schema::new(Type::Int64).named("io.debezium.time.MicroTimestamp"), Value::Int64(0)),
        added(Schema::new(Type::String).named("io.debezium.time.ZonedTimestamp"), "1970-01-01T00:00:00.000000Z".into()),
        added(Schema::new(Type::Boolean), Value::Boolean(false)),
        added(Schema::new(Type::String), "00000000-0000-0000-0000-000000000000".into()),
    ] {
        let records = [tombstone("t"), record];
        assert!(matches!(send(&records).0, Ok(Outcome::Refused(_))));
        assert!(matches!(send(&records[1..]).0, Err(Error::Fatal(why)) if why.contains(r#"ADD COLUMN "b""#)));
    }
    assert!(send(&[added(Schema::new(Type::Boolean), Value::Boolean(true))]).1[0].contains("DEFAULT"));
    assert!(send(&[added(Schema::new(Type::Int32), Value::Int32(10))]).1[0].ends_with("'10'"));
}

#[test]
fn only_a_lock_on_the_checkpoint_ends_a_frozen_session() {
    for (verb, ends) in [("UPDATE", true), ("DELETE", false)] {
        let answer = move |sql: &str| if sql.starts_with(verb) { Err("55P03") } else { Ok(1) };
        let (outcome, sent) = write(["a", "text"], &[tombstone("t")], answer);
        assert_outage(outcome, "55P03");
        assert_eq!(sent.iter().any(|sql| sql.contains("pg_terminate_backend")), ends);
    }
}

#[test]
fn topics_share_a_table_only_on_purpose() {
    let records = ["s.a.b_c", "s.a_b.c"].map(|topic| row(topic, &["a"], &Data::string("x")));
    let outcome = |more| write_with(more, ["a", "text"], &records, |_| Ok(1)).0;
    assert!(matches!(outcome(""), Err(Error::Fatal(why)) if why.contains("would share the table")));
    assert_eq!(outcome("collection.name.format=both"), Ok(Outcome::Written));
    let findings = Peer::stream(|_| Vec::new()).check(POSTGRES, &format!("{SETTINGS} topics=s.a.b_c,s.a.B_C"));
    assert!(findings.problems[0].message.contains("quote.identifiers=true"));
}
