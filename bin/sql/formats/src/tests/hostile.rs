//! Damaged and oversized records and schemas, and a registry that is away.

use super::*;
use crate::limits::*;
use std::sync::atomic::{AtomicBool, Ordering};

#[test]
fn a_damaged_record_never_panics_or_harms_the_next() {
    for format in WITH_ALL_TYPES {
        let topic = Topic::declared(format, ALL_TYPES);
        let (good, mut reader) = (topic.write(ALL_VALUES).unwrap(), topic.reader());
        for at in 0..good.len() {
            for patch in [&[0][..], &[1], &[0x7f], b"\"", b"\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01"] {
                let result = topic.read_with(&mut reader, &[&good[..at], patch, &good[at + 1..]].concat());
                assert!(!matches!(result, Err(Error::Unavailable(_))));
            }
            assert_ne!(topic.read_with(&mut reader, &good[..at]).as_deref(), Ok(ALL_VALUES));
        }
        assert_eq!(topic.read_with(&mut reader, &good).unwrap(), ALL_VALUES);
    }
}

#[test]
fn a_small_record_cannot_take_much_memory() {
    let wide = format!("A ARRAY<STRUCT<{}>>", (0..500).map(|at| format!("F{at} INT")).collect::<Vec<_>>().join(","));
    let (items, words) = (VALUES_MAX / 500 + 1, format!("more than {VALUES_MAX} values"));
    refused(Topic::declared(Format::Json, &wide).read(format!("{{\"a\":[{}null]}}", "{},".repeat(items))), &words);
    refused(Topic::declared(Format::ProtobufNoSr, &wide).read(b"\x0a\0".repeat(items)), &words);
    let empty = r#"{"type":"record","name":"R","fields":[{"name":"a","type":{"type":"array","items":{"type":"record","name":"E","fields":[]}}}]}"#;
    let avro = Topic::declared(Format::Avro, &wide).with_schema(empty);
    refused(avro.read(framed(1, b"\x80\x40\0")), &words);
    refused(avro.read(framed(1, b"\x80\x80\x80\x10\0")), &AVRO_BYTES_MAX.to_string());
}

#[test]
fn nesting_has_a_limit_that_fits_the_stack() {
    std::thread::Builder::new().stack_size(6 << 20).spawn(check_nesting).unwrap().join().unwrap();
}

fn check_nesting() {
    let nested = |open: &str, inner: &str, close: &str, levels| format!("{}{inner}{}", open.repeat(levels), close.repeat(levels));
    let (text, deep) = (Topic::declared(Format::Json, "A STRING"), nested("[", "", "]", 20_000));
    refused(text.read(format!("{{\"a\":{deep}}}")), "levels");
    assert_eq!(text.read(format!("{{\"b\":{deep}}}")).unwrap(), "[null]");
    refused(Topic::declared(Format::ProtobufNoSr, "A INT").read([0x13; 20_000]), "recursion");

    let maps = |levels| {
        let of = nested(r#"["null",{"type":"map","values":"#, r#""int""#, "}]", levels);
        format!(r#"{{"type":"record","name":"R","fields":[{{"name":"a","type":{of}}}]}}"#)
    };
    let (deepest, row) =
        (Topic::inferred(Format::Avro, &maps(LEVELS_MAX - 1)), format!("[{}]", nested("{\"k\":", "1", "}", LEVELS_MAX - 1)));
    assert_eq!(deepest.read(deepest.write(&row).unwrap()).unwrap(), row);
    refused(deepest.with_schema(&maps(LEVELS_MAX)).infer(), "levels");
}

#[test]
fn a_schema_that_contains_or_doubles_itself_is_refused() {
    let infer = |format, text: &str| Topic::declared(format, "A INT").with_schema(text).infer();
    refused(
        infer(Format::Avro, r#"{"type":"record","name":"R","fields":[{"name":"r","type":["null","R"]}]}"#),
        "contains itself",
    );
    let chain = |count: usize, second: bool| {
        let message = |at| {
            format!(
                "message M{at} {{ M{0} a = 1; {1} b = 2; }}",
                at + 1,
                if second { format!("M{}", at + 1) } else { "bool".into() }
            )
        };
        format!("syntax = 'proto3'; {} message M{count} {{}}", (0..count).map(message).collect::<String>())
    };
    refused(infer(Format::Protobuf, &chain(30, true)), "too complex");
    refused(infer(Format::Protobuf, &chain(400, false)), "levels");
}

#[test]
fn references_are_followed_up_to_their_limit() {
    let topic = Topic::declared(Format::Protobuf, "A INT");
    let add = |subject: &str, text: &str, needed: Option<usize>| {
        let references = needed.map(|at| Reference { name: format!("{at}.proto"), subject: at.to_string(), version: 1 });
        topic
            .registry
            .register(subject, &Schema { references: references.into_iter().collect(), ..schema(Format::Protobuf, text) })
            .unwrap();
    };
    (0..=REFERENCES_MAX).for_each(|at| add(&at.to_string(), "message Leaf { optional bool ok = 1; }", at.checked_sub(1)));
    let main = "import '0.proto'; message M { optional Leaf leaf = 1; }";
    add("t-value", main, Some(REFERENCES_MAX - 1));
    assert_eq!(topic.infer().unwrap(), columns("LEAF STRUCT<OK BOOLEAN>"));
    add("t-value", main, Some(REFERENCES_MAX));
    refused(topic.infer(), "other schemas");
}

/// Has the schema `"int"` under each id, unless it is away.
struct Unsteady(AtomicBool);

impl Registry for Unsteady {
    fn by_id(&self, _: i32) -> Result<Option<Schema>, Error> {
        if self.0.load(Ordering::Relaxed) {
            Err(Error::Unavailable("away".into()))
        } else {
            Ok(Some(schema(Format::Avro, "\"int\"")))
        }
    }

    fn by_subject(&self, _: &str, _: Option<i32>) -> Result<Option<(i32, Schema)>, Error> {
        self.by_id(1).map(|_| None)
    }

    fn register(&self, _: &str, _: &Schema) -> Result<i32, Error> {
        self.by_id(1).map(|_| 1)
    }
}

#[test]
fn a_registry_that_is_away_makes_no_record_bad() {
    let (registry, encoding, columns) = (Arc::new(Unsteady(true.into())), Encoding::new(Format::Avro), columns("K INT"));
    let mut reader = Reader::new(Part::Key, &encoding, &columns, registry.clone()).unwrap();
    let mut writer = Writer::new("t", Part::Key, &encoding, &columns, registry.clone()).unwrap();
    let mut both = |is_away: bool, id: usize| {
        registry.0.store(is_away, Ordering::Relaxed);
        (reader.read(&framed(id as u8, &[2]), &mut Vec::new()), writer.write(&[1.into()], &mut Vec::new()))
    };
    let away = Err(Error::Unavailable("away".into()));
    assert_eq!(both(true, 1), (away.clone(), away.clone()));
    (1..=SCHEMAS_CACHED_MAX).for_each(|id| assert_eq!(both(false, id), (Ok(true), Ok(true))));
    assert_eq!(both(true, 1), (Ok(true), Ok(true)));
    assert_eq!(both(false, SCHEMAS_CACHED_MAX + 1).0, Ok(true));
    assert_eq!(both(true, 1).0, away);
}
