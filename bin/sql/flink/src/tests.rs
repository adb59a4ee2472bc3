//! Refusals, secrets and the text of translations. The lane `sqlflink` compares their results on a real Flink.

use crate::limits::{DECIMAL_DIGITS_MAX, INTERVAL_DAYS_MAX, STATEMENT_BYTES_MAX, VIEWS_MAX};
use crate::record::Layout;
use crate::settings::GATEWAY_URL;
use crate::view::Views;
use crate::{Job, Refusal, Request, Settings, translate};
use ottla_sql_engine::{Catalog, Facts, Planned, Properties, TopicFacts};
use ottla_sql_formats::{Encoding, Format, MemoryRegistry, Part, Registry};
use ottla_sql_language::{Column, parse, quote_name, quote_string};

const SOURCES: &str = "
    CREATE STREAM s (k STRING KEY, n INT, d DECIMAL(4, 2), x STRING, a ARRAY<INT>) WITH (kafka_topic='s', value_format='JSON');
    CREATE STREAM z (k STRING KEY, b BYTES, m INT) WITH (kafka_topic='z', value_format='JSON');
    CREATE TABLE t (k STRING PRIMARY KEY, v STRING) WITH (kafka_topic='t', value_format='JSON');
    CREATE TABLE u (k STRING PRIMARY KEY, w STRING) WITH (kafka_topic='u', value_format='JSON');";
pub const LOGIN: [(&str, &str); 2] = [
    ("security.protocol", "SASL_SSL"),
    (
        "sasl.jaas.config",
        r#"org.apache.kafka.common.security.plain.PlainLoginModule required username="sql" password="hunter2";"#,
    ),
];

#[derive(Default)]
struct TwoPartitions(MemoryRegistry);

impl Facts for TwoPartitions {
    fn topic(&mut self, _: &str) -> Result<Option<TopicFacts>, String> {
        Ok(Some(TopicFacts { partitions: 2, replicas: 1 }))
    }

    fn registry(&self) -> &dyn Registry {
        &self.0
    }
}

fn map(entries: &[(&str, &str)]) -> Properties {
    entries.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect()
}

pub fn settings(entries: &[(&str, &str)]) -> Result<Settings, String> {
    Settings::new(&map(entries))
}

/// Translates the last statement.
pub fn job_with(script: &str, settings: &Settings, properties: &[(&str, &str)], offsets: &[Vec<i64>]) -> Result<Job, Refusal> {
    let (mut catalog, properties, mut started) = (Catalog::default(), &map(properties), None);
    for statement in parse(&format!("{SOURCES} {script}")).unwrap() {
        let Planned::Change(change) = catalog.plan(&statement, properties, &mut TwoPartitions::default()).unwrap() else {
            panic!()
        };
        started = catalog.apply(&change.command).unwrap().started;
    }
    translate(&Request { name: "job", plan: &started.unwrap().plan, offsets, properties }, settings)
}

fn job(script: &str) -> Result<Job, Refusal> {
    job_with(script, &Settings::default(), &[], &[])
}

#[track_caller]
fn check_refused(statement: &str, feature: &str) {
    let refusal = job(&format!("CREATE {statement};")).err().expect(feature).to_string();
    assert!(refusal.contains(feature), "{refusal}");
}

#[test]
fn a_feature_with_other_results_is_refused_by_name() {
    check_refused("STREAM r AS SELECT k, TRANSFORM(a, i => i + 1) FROM s", "the function TRANSFORM");
    check_refused("STREAM r AS SELECT k, d / CAST(d AS DECIMAL(20, 2)) FROM s", "a division of decimals");
    check_refused("STREAM r AS SELECT k, CAST(a AS STRING) FROM s", "a CAST from ARRAY<INTEGER> to STRING");
    check_refused("STREAM r AS SELECT * FROM s WHERE x LIKE k", "LIKE with a pattern");
    check_refused("STREAM r WITH (value_format='PROTOBUF') AS SELECT k, n FROM s", "a value in the format PROTOBUF");
    check_refused("STREAM r AS SELECT s.k, m FROM s LEFT JOIN z WITHIN 1 HOUR ON s.k = z.k", "without GRACE PERIOD");
    check_refused("STREAM r AS SELECT s.k, m FROM s JOIN z WITHIN 1 HOUR ON s.k = z.k JOIN t ON s.k = t.k", "more than one join");
    check_refused("STREAM r AS SELECT s.k, w FROM s JOIN t ON s.k = t.k JOIN u ON s.k = u.k", "more than one join");
    check_refused("TABLE r AS SELECT * FROM t JOIN u ON t.k = u.k", "a join of two tables");
    check_refused("TABLE r AS SELECT * FROM t JOIN u ON t.v = u.k", "a foreign key");
    check_refused("TABLE r AS SELECT v, COUNT(*) FROM t GROUP BY v", "GROUP BY over a table");
    check_refused(
        "TABLE r AS SELECT k, COUNT(*) FROM s WINDOW SESSION (1 HOUR) GROUP BY k",
        "a session window without EMIT FINAL",
    );
    check_refused("TABLE r AS SELECT k, COUNT_DISTINCT(n) FROM s GROUP BY k", "COUNT_DISTINCT");
    check_refused("TABLE r AS SELECT x, LATEST_BY_OFFSET(n) FROM s GROUP BY x", "LATEST_BY_OFFSET");
    let refusal =
        job_with("CREATE STREAM r AS SELECT * FROM s;", &Settings::default(), &[("ottla.bad.records", "dead-letter")], &[]);
    assert!(refusal.err().unwrap().to_string().contains("dead-letter"));
}

#[test]
fn a_column_without_a_translation_refuses_only_its_readers() {
    check_refused("STREAM r AS SELECT * FROM z", "the type BYTES");
    assert!(job("CREATE STREAM r AS SELECT k, m FROM z;").is_ok());
}

#[test]
fn a_translation_has_limits() {
    check_refused(&format!("STREAM r AS SELECT k, CAST(n AS DECIMAL({}, 0)) FROM s", DECIMAL_DIGITS_MAX + 1), "digits");
    check_refused(&format!("STREAM r AS SELECT s.k, m FROM s JOIN z WITHIN {} DAYS ON s.k = z.k", INTERVAL_DAYS_MAX + 1), "days");
    check_refused(&format!("STREAM r AS SELECT k, 1e0{} FROM s", " * n".repeat(VIEWS_MAX)), "subqueries");
    check_refused(&format!("STREAM r AS SELECT k, '{}' FROM s", "\t".repeat(STATEMENT_BYTES_MAX / 5)), "bytes");
}

#[test]
fn nested_calls_do_not_multiply_the_text() {
    let nested = format!("{}x{}", "SUBSTRING(".repeat(30), ", n / n, n)".repeat(30));
    assert!(job(&format!("CREATE STREAM r AS SELECT k, {nested} FROM s;")).unwrap().insert.len() < 60_000);
}

#[test]
fn nested_structs_do_not_multiply_the_text_of_a_watermark() {
    let nested = format!("{}INT{}", "STRUCT<a ".repeat(6), ">".repeat(6));
    let columns = [Column::new("N", nested.parse().unwrap())];
    let layout = Layout::new(Part::Value, &Encoding::new(Format::Json), &columns).unwrap();
    let length = layout.read("v", &mut Views::inline()).unwrap().is_valid.len();
    assert!(length < 1000, "{length}");
}

#[test]
fn a_long_translation_ends_before_its_last_column() {
    check_refused(&format!("STREAM r AS SELECT k, '{}', EXP(n) FROM s", "\t".repeat(STATEMENT_BYTES_MAX / 5)), "bytes");
}

#[test]
fn names_and_literals_stay_inside_string_literals() {
    for text in ["evil'); DROP TABLE sink; --", "evil` FROM x /*", "\\' evil", "é\\0027 ' evil", "\"evil\"\u{2019}😀"] {
        let (name, literal) = (quote_name(text), quote_string(&format!("{text}\n\u{1b}")));
        let sql = job(&format!(
            "CREATE STREAM e ({name} STRUCT<{name} STRING>) WITH (kafka_topic='evil', value_format='JSON');
             CREATE STREAM r AS SELECT {name}, {literal}, {} FROM e WHERE {name}->{name} LIKE {literal};",
            quote_string(text)
        ));
        let sql = sql.unwrap().to_string();
        assert!(sql.contains("evil") && sql.split('\'').step_by(2).all(|outside| !outside.contains("evil")), "{sql}");
        assert!(sql.bytes().all(|byte| matches!(byte, b' '..=b'~' | b'\n')), "{sql}");
    }
}

#[test]
fn only_the_gateway_gets_passwords() {
    let more =
        [("ssl.key.password", "hunter2"), ("ssl.keystore.key", "hunter2"), ("ottla.flink.config.s3.secret-key", "hunter2")];
    let job =
        job_with("CREATE STREAM r AS SELECT * FROM s;", &settings(&[&LOGIN[..], &more].concat()).unwrap(), &[], &[]).unwrap();
    assert!(!job.to_string().contains("hunter2"), "{job}");
    assert!(job.tables[0].statement().contains(&format!("'org.apache.flink.kafka.shaded.{}'", LOGIN[1].1)));
}

#[test]
fn wrong_settings_are_named() {
    let error = |entries: &[(&str, &str)]| settings(entries).err().unwrap();
    assert!(error(&[("ottla.flink.url", "")]).starts_with("ottla.flink.url is unknown"));
    assert!(!error(&[(GATEWAY_URL, "http://me:hunter2@flink.invalid")]).contains("hunter2"));
    assert!(error(&[LOGIN[0], (GATEWAY_URL, "http://flink.invalid")]).contains("without TLS"));
}

#[test]
fn a_job_starts_at_the_stored_offsets() {
    let job = job_with("CREATE STREAM r AS SELECT * FROM s;", &Settings::default(), &[], &[vec![7, -1]]).unwrap();
    assert_eq!(job.tables[0].options["scan.startup.specific-offsets"], "partition:0,offset:7;partition:1,offset:-2");
}

#[test]
fn a_job_reads_committed_records_and_waits_for_late_ones() {
    let job = job("CREATE STREAM r AS SELECT s.k, m FROM s JOIN z WITHIN 1 HOUR GRACE PERIOD 5 SECONDS ON s.k = z.k;").unwrap();
    for source in &job.tables[..2] {
        assert_eq!(source.options["properties.isolation.level"], "read_committed");
        assert!(source.statement().contains("WATERMARK FOR w AS w - INTERVAL '0 00:00:05.001'"), "{}", source.statement());
    }
}
