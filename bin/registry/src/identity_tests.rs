//! Tests that an id, a GUID and a reference keep their meaning, and that a change touches only what it names.

use crate::rig::{Rig, record, referring, with};
use crate::write::Fate;
use crate::{Code, Write};
use serde_json::{Value, json};

/// A record with a field of the type `S`, which is in this version of this subject.
fn user_of(subject: &str, version: i32) -> Value {
    with(record("U", &["s:S"]), json!({ "references": [{ "name": "S", "subject": subject, "version": version }] }))
}

#[test]
fn the_same_text_with_another_reference_gets_another_id() {
    let mut rig = Rig::default();
    rig.register("S", record("S", &[]));
    rig.register("S", record("S", &["a?"]));
    assert_eq!([1, 2, 1].map(|version| rig.register("user", user_of("S", version))), [3, 4, 3]);
}

#[test]
fn a_reference_to_the_latest_version_skips_deleted_versions() {
    let mut rig = Rig::default();
    rig.register("S", record("S", &[]));
    rig.register("S", record("S", &["a?"]));
    rig.bare("DELETE subjects/S/versions/2");
    assert_eq!(rig.ok("POST subjects/user/versions", user_of("S", -1))["references"][0]["version"], 1);
}

#[test]
fn a_referenced_schema_finds_its_own_references_in_its_own_context() {
    let mut rig = Rig::default();
    rig.register(":.c:T", record("T", &[]));
    rig.register(":.c:S", referring(record("S", &["t:T"]), &["T"]));
    assert_eq!(rig.register("user", user_of(":.c:S", 1)), 1);
}

#[test]
fn a_schema_does_not_bring_its_id_into_another_context() {
    let mut rig = Rig::default();
    assert_eq!([rig.register("a", record("A", &[])), rig.register(":.c:b", record("B", &[]))], [1, 1]);
    assert_eq!([rig.register(":.c:a", record("A", &[])), rig.register(":.c:same", record("B", &[]))], [2, 1]);
}

#[test]
fn an_import_gives_no_id_and_no_guid_a_second_meaning() {
    let (mut rig, guid) = (Rig::default(), "01234567-89ab-cdef-0123-456789abcdef");
    rig.ok("PUT mode", json!({ "mode": "IMPORT" }));
    let first = with(record("A", &[]), json!({ "id": 1, "guid": guid, "ruleSet": { "domainRules": [] } }));
    assert_eq!(rig.ok("POST subjects/a/versions", first)["guid"], guid);
    assert!(rig.error("POST subjects/b/versions", with(record("A", &[]), json!({ "id": 1 }))).is(Code::IdDiffers));
    rig.register("b", with(record("B", &[]), json!({ "id": 2, "guid": guid })));
    assert_eq!(rig.bare(&format!("GET schemas/guids/{guid}/ids")), json!([{ "context": ".", "id": 1 }]));
}

#[test]
fn deleting_the_latest_version_twice_deletes_two_versions() {
    let mut rig = Rig::default();
    rig.register("a", record("A", &[]));
    rig.register("a", record("A", &["a?"]));
    assert_eq!([(); 2].map(|()| rig.bare("DELETE subjects/a/versions/latest")), [2, 1]);
}

#[test]
fn a_subject_keeps_its_level_until_another_level_is_set_or_its_last_version_is_gone() {
    let mut rig = Rig::default();
    rig.register("a", record("A", &[]));
    rig.register("a", record("A", &["a?"]));
    rig.ok("PUT config/a", json!({ "compatibility": "FULL" }));
    rig.ok("PUT config/a", json!({ "normalize": true }));
    rig.bare("DELETE subjects/a");
    rig.bare("DELETE subjects/a/versions/1?permanent=true");
    assert_eq!(rig.bare("GET config/a"), json!({ "compatibilityLevel": "FULL", "normalize": true }));
    rig.bare("DELETE subjects/a/versions/2?permanent=true");
    assert!(rig.error("GET config/a", Value::Null).is(Code::NoConfig));
}

#[test]
fn a_record_that_clears_a_subject_leaves_its_live_versions() {
    let mut rig = Rig::default();
    rig.register("a", record("A", &[]));
    rig.register("a", record("A", &["a?"]));
    rig.bare("DELETE subjects/a/versions/1");
    rig.foreign(&json!({ "keytype": "CLEAR_SUBJECT", "subject": "a" }), &json!({ "subject": "a" }));
    assert_eq!(rig.bare("GET subjects/a/versions?deleted=true"), json!([2]));
}

#[test]
fn a_record_that_is_read_again_changes_nothing() {
    let mut rig = Rig::default();
    rig.register("a", record("A", &[]));
    rig.bare("DELETE subjects/a");
    rig.registry.apply(0, Some(&rig.log[0].key), rig.log[0].value.as_deref());
    assert_eq!((rig.registry.offset_end(), rig.bare("GET subjects")), (2, json!([])));
}

#[test]
fn a_write_has_lost_if_the_log_has_only_its_first_record() {
    let mut rig = Rig::default();
    let write = rig.decide("POST subjects/:.c:a/versions", record("A", &[])).write.expect("new");
    rig.append(&Write { offset: write.offset, records: write.records[..1].to_vec() });
    assert_eq!(write.fate(&rig.registry), Fate::Overtaken);
}

#[test]
fn the_first_reference_with_a_name_decides_the_id_and_the_verdict() {
    let mut rig = Rig::default();
    rig.register("a", record("S", &["a"]));
    rig.register("b", record("S", &["b"]));
    let user = |subjects: &[&str]| {
        let references: Vec<Value> = subjects.iter().map(|it| json!({ "name": "S", "subject": it, "version": 1 })).collect();
        with(record("U", &["s:S"]), json!({ "references": references }))
    };
    rig.register("user", user(&["b", "a"]));
    assert!(rig.error("POST subjects/user/versions", user(&["a", "b"])).is(Code::Incompatible));
    assert!(rig.error("POST subjects/user/versions?normalize=true", user(&["b", "a"])).is(Code::Incompatible), "sorted");
}

#[test]
fn a_number_with_more_digits_than_a_double_keeps_them() {
    let mut rig = Rig::default();
    rig.ok("PUT config", json!({ "compatibility": "NONE" }));
    let schema = |text: &str| json!({ "schemaType": "JSON", "schema": text });
    let [one, other] = ["8", "9"].map(|last| format!(r#"{{"const":{}{last}}}"#, "9".repeat(37)));
    assert_eq!([&one, &other, &one.replace(':', " : ")].map(|text| rig.register("a", schema(text))), [1, 2, 1]);
    assert_eq!(rig.bare("GET schemas/ids/2")["schema"], other);
    let short =
        [r#"{"title":"1.00000000000000000001","const":1.250000e3}"#, r#"{ "const": 1250.0, "title": "1.00000000000000000001" }"#];
    assert_eq!(short.map(|text| rig.register("a", schema(text))), [3, 3]);
}

#[test]
fn the_order_of_json_schemas_that_declare_one_id_counts() {
    let mut rig = Rig::default();
    let schema = |text: Value| json!({ "schemaType": "JSON", "schema": text.to_string() });
    for kind in ["string", "integer"] {
        rig.register(kind, schema(json!({ "$id": "http://example.com/x", "type": kind })));
    }
    let user = |subjects: &[&str]| referring(schema(json!({ "$ref": "http://example.com/x" })), subjects);
    rig.register("user", user(&["string", "integer"]));
    assert!(rig.error("POST subjects/user/versions", user(&["integer", "string"])).is(Code::Incompatible));
}
