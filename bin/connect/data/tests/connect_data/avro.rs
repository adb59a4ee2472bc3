//! The Avro converter and its calls to the registry.

use crate::originals::records;
use crate::rig::{AVRO, Registry, assert_says, converter};
use ottla_connect_data::limits::{AVRO_REFERENCES_MAX, CACHED_SCHEMA_BYTES_MAX, CACHED_SCHEMAS_MAX};
use ottla_connect_data::{ConvertError, Data, Field, Schema, Type, Value};
use serde_json::json;

#[test]
fn values_and_schemas_come_back_with_one_call_in_each_direction() {
    let records = records();
    for name in ["scalars", "doubles", "decimals", "times", "nested", "text", "bytes", "person", "update"] {
        let data = converter("").decode("t", records[name]["value"].as_str().map(str::as_bytes)).unwrap();
        let (mut registry, mut avro) = (Registry::default(), converter(AVRO));
        for _ in 0..2 {
            let bytes = registry.encode(&mut avro, "t", &data).unwrap();
            assert_eq!(registry.decode(&mut avro, bytes.as_deref()).unwrap(), data);
        }
        assert_eq!(
            registry.calls,
            ["POST http://registry/subjects/t-value/versions?normalize=false", "GET http://registry/schemas/ids/0"]
        );
    }
}

fn row(field: &str) -> Data {
    Data::structure(&Schema::of_fields(vec![Field::new(field, Schema::new(Type::Int32))]).named("a.B"), [Value::Int32(1)])
}

#[test]
fn settings_choose_the_call() {
    let cases = [
        ("value.subject.name.strategy=RecordNameStrategy", "/subjects/a.B/versions"),
        ("value.subject.name.strategy=TopicRecordNameStrategy", "/subjects/t%2F%3F-a.B/versions"),
        ("auto.register.schemas=false", "-value?"),
        ("normalize.schemas=true", "normalize=true"),
        ("basic.auth.user.info=a:b", "Basic YTpi"),
    ];
    for (setting, part) in cases {
        let Err(ConvertError::Needs(request)) = converter(&format!("{AVRO} value.converter.{setting}")).encode("t/?", &row("x"))
        else {
            panic!("no call")
        };
        assert_says((&request.urls, &request.headers), part);
    }
    assert_says(converter(AVRO).encode("t", &row("a b")), "field.name.adjustment.mode");
}

#[test]
fn only_an_unknown_id_makes_a_record_bad() {
    let mut avro = converter(AVRO);
    let cases = [
        (404, r#"{"error_code":40403}"#, ["Bad", "Refused"]),
        (404, r#"{"error_code":404}"#, ["Refused"; 2]),
        (409, r#"{"error_code":409}"#, ["Refused"; 2]),
        (401, "", ["basic.auth.user.info"; 2]),
        (200, "<html>", ["schema.registry.url"; 2]),
        (503, "", ["Outage"; 2]),
    ];
    for (status, body, kinds) in cases {
        let needs = [avro.decode("t", Some(&[0; 6])).unwrap_err(), avro.encode("t", &row("x")).unwrap_err()];
        for (need, kind) in needs.into_iter().zip(kinds) {
            let ConvertError::Needs(request) = need else { panic!("no call") };
            assert_says(avro.answer(&request, status, body.as_bytes()), kind);
        }
    }
}

#[test]
fn references_are_fetched_up_to_a_limit() {
    let mut registry = Registry::default();
    registry.record(&json!({"type": "enum", "name": "E", "namespace": "n", "symbols": ["X", "Y"]}), &[]);
    let mut refer_to = |version: usize| {
        let record = registry.record(&json!("n.E"), &[2]);
        registry.entries[version + 1]["references"] = json!([{"name": "n.E", "subject": "s", "version": version}]);
        record
    };
    let records = Vec::from_iter((0..=AVRO_REFERENCES_MAX).map(&mut refer_to));
    assert_eq!(registry.decode(&mut converter(AVRO), Some(&records[AVRO_REFERENCES_MAX - 1])).unwrap().value, "Y".into());
    assert_says(registry.decode(&mut converter(AVRO), Some(&records[AVRO_REFERENCES_MAX])), "refers to more than");
}

#[test]
fn a_full_cache_starts_again() {
    let large = Data::new(&Schema::new(Type::String).with_doc(&"d".repeat(CACHED_SCHEMA_BYTES_MAX / 100)), "a".into());
    for (data, count) in [(Data::string("a"), CACHED_SCHEMAS_MAX), (large, 100)] {
        let (mut registry, mut avro) =
            (Registry::default(), converter(&format!("{AVRO} value.converter.connect.meta.data=false")));
        for topic in (0..=count).chain([count, 0]) {
            registry.encode(&mut avro, &topic.to_string(), &data).unwrap();
        }
        assert_eq!(registry.calls.len(), count + 2);
    }
}
