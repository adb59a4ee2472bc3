//! Damaged and oversized records end in an error.

use crate::originals::records;
use crate::rig::{AVRO, Registry, assert_says, chain, converter, loose};
use ottla_connect_data::limits::{
    AVRO_SCHEMA_BYTES_MAX, DECIMAL_DIGITS_MAX, DEPTH_MAX, QUOTED_BYTES_MAX, ROUTED_BYTES_MAX, VALUES_MAX,
};
use ottla_connect_data::logical::{decimal_bytes, decimal_schema, decimal_text};
use ottla_connect_data::{DataError, Record, Value, json};
use serde_json::{Value as Json, json};

/// The bytes with one of them replaced, and each of their beginnings.
fn damaged<'a>(bytes: &'a [u8], others: &'a [u8]) -> impl Iterator<Item = Vec<u8>> + 'a {
    let at = move |at| {
        others.iter().map(move |other| [&bytes[..at], &[*other], &bytes[at + 1..]].concat()).chain([bytes[..at].to_vec()])
    };
    (0..bytes.len()).flat_map(at)
}

#[test]
fn the_parser_agrees_with_serde_json() {
    let text = r#"{"a":[-10.5e+1,2,true,null,{}],"b" : "é\u00e9\ud83d\ude00\n","c":[[],false]}"#;
    for bytes in damaged(text.as_bytes(), b"\"\\,:[]{}-+.0ea \n\xff") {
        let rewritten = json::parse(&bytes).ok().map(|value| {
            let mut out = Vec::new();
            json::write(&mut out, None, &value, json::Style::default()).unwrap();
            serde_json::from_slice::<Json>(&out).unwrap()
        });
        assert_eq!(rewritten, serde_json::from_slice(&bytes).ok(), "{}", bytes.escape_ascii());
    }
    let members = Vec::from_iter((0..100).map(|number| format!("\"{}\":{number}", number % 50))).join(",");
    let object = loose(&format!("{{{members}}}")).value;
    assert!(object.entries().iter().filter_map(|(_, value)| value.as_i64()).eq(50..100));
}

#[test]
fn what_is_read_from_a_damaged_record_fits_its_schema() {
    let (records, mut registry) = (records(), Registry::default());
    for name in ["scalars", "nested", "decimals"] {
        let data = converter("").decode("t", records[name]["value"].as_str().map(str::as_bytes)).unwrap();
        for (mut format, others) in [(converter(""), &b"9"[..]), (converter(AVRO), b"\x00\x01\x7f\xff")] {
            let bytes = registry.encode(&mut format, "t", &data).unwrap().unwrap();
            for read in damaged(&bytes, others).filter_map(|bytes| registry.decode(&mut format, Some(&bytes)).ok()) {
                assert_eq!(json::write(&mut Vec::new(), read.schema.as_ref(), &read.value, json::Style::default()), Ok(()));
            }
        }
    }
}

#[test]
fn the_wrong_converter_is_named() {
    assert_says(converter("").decode("t", Some(br#"{"a":1}"#)), "schemas.enable=false");
    assert_says(converter("").decode("t", Some(&[0, 0, 0, 0, 1, 2])), "AvroConverter");
    assert_says(converter("value.converter=StringConverter").decode("t", Some(&[0xff])), "ByteArrayConverter");
    assert_says(converter(AVRO).encode("t", &loose("1")), "JsonConverter");
}

#[test]
fn depth_digits_and_names_have_limits() {
    let nested = |depth| json::parse(["[".repeat(depth), "]".repeat(depth)].concat().as_bytes());
    assert!(nested(DEPTH_MAX).is_ok());
    assert_says(nested(DEPTH_MAX + 1), "levels");
    assert_says(decimal_bytes("1e999999999", 2), &DECIMAL_DIGITS_MAX.to_string());
    assert_says(decimal_text(&decimal_schema(i32::MIN), &Value::bytes(&[1])), &DECIMAL_DIGITS_MAX.to_string());
    assert!(DataError::new("").in_field(&"€".repeat(QUOTED_BYTES_MAX)).0.len() < QUOTED_BYTES_MAX + 20);
    let record = Record { topic: "t".repeat(ROUTED_BYTES_MAX).into(), timestamp: Some(0), ..Record::default() };
    for class in ["TimestampRouter", "RegexRouter transforms.a.regex=.* transforms.a.replacement=$0s"] {
        assert_says(chain(&format!("transforms=a transforms.a.type={class}")).apply(record.clone()), "more than");
    }
}

#[test]
fn a_short_avro_record_or_schema_cannot_grow_without_bound() {
    let pair = |name: &str, first: Json, second: &str| json!({"type": "record", "name": name, "fields": [{"name": "a", "type": first}, {"name": "b", "type": second}]});
    let first = json!({"type": "fixed", "name": "T0", "size": 0, "doc": "d".repeat(50_000)});
    let doubling = (0..30).fold(first, |inner, level| pair(&format!("T{}", level + 1), inner, &format!("T{level}")));
    let cases = [
        (json!({"type": "array", "items": "null"}), VALUES_MAX.to_string()),
        (doubling, AVRO_SCHEMA_BYTES_MAX.to_string()),
        (pair("T", json!("int"), "T"), "contains itself".to_owned()),
    ];
    for (schema, limit) in cases {
        let mut registry = Registry::default();
        let record = registry.record(&schema, &[0xfe, 0xff, 0xff, 0x7f, 0]);
        assert_says(registry.decode(&mut converter(AVRO), Some(&record)), &limit);
    }
}

#[test]
fn each_use_of_a_long_name_counts() {
    let row = json!({"type": "struct", "fields": [{"field": "n".repeat(100_000), "type": "int8", "optional": true}]});
    let mut record = json!({"schema": {"type": "array", "items": row}, "payload": vec![json!({}); 1000]});
    let read = |record: &Json| converter("").decode("t", Some(record.to_string().as_bytes()));
    assert!(Record { value: read(&record).unwrap(), ..Record::default() }.expanded_bytes() > 100_000_000);
    record["schema"]["default"] = record["payload"].clone();
    assert_says(read(&record).err(), &VALUES_MAX.to_string());
}
