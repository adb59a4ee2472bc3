//! Tests that the registry gives a defined answer at each of its limits, and to hostile references.

use crate::Code;
use crate::limits::*;
use crate::rig::{Rig, record, referring, with};
use serde_json::{Value, json};

fn plant(rig: &mut Rig, subject: &str, version: usize, body: Value) {
    let id = rig.log.len() + 1;
    rig.foreign(&json!({ "keytype": "SCHEMA", "subject": subject, "version": version }), &with(body, json!({ "id": id })));
}

/// An Avro schema with a description of so many bytes.
fn padded(name: &str, bytes: usize) -> Value {
    json!({ "schema": format!(r#"{{"type":"record","name":"{name}","doc":"{}","fields":[]}}"#, "x".repeat(bytes)) })
}

#[test]
fn names_and_records_have_a_size() {
    let mut rig = Rig::default();
    rig.register(&"s".repeat(SUBJECT_BYTES_MAX), padded("A", RECORD_BYTES_MAX - 1_000));
    for subject in ["s".repeat(SUBJECT_BYTES_MAX + 1), "a\nb".into(), ":.::.c:a".into(), ":.c:".into(), ":.__GLOBAL:a".into()] {
        assert!(rig.error(&format!("POST subjects/{subject}/versions"), record("A", &[])).is(Code::InvalidSubject), "{subject}");
    }
    for bytes in [RECORD_BYTES_MAX - 70, RECORD_BYTES_MAX] {
        assert!(rig.error("POST subjects/a/versions", padded("A", bytes)).is(Code::TooLarge));
    }
}

#[test]
fn references_that_double_at_each_level_cost_no_more_than_a_chain() {
    let mut rig = Rig::default();
    let level = |number: usize| {
        let below: Vec<String> = (number.saturating_sub(2)..number).map(|below| format!("L{below}")).collect();
        let fields: Vec<String> = below.iter().flat_map(|name| ["a", "b"].map(|field| format!("{field}{name}:{name}"))).collect();
        let [below, fields] = [&below, &fields].map(|texts| texts.iter().map(String::as_str).collect::<Vec<_>>());
        referring(record(&format!("L{number}"), &fields), &below)
    };
    (0..=REFERENCES_MAX).for_each(|number| _ = rig.register(&format!("L{number}"), level(number)));
    let check = format!("POST compatibility/subjects/L{REFERENCES_MAX}/versions/1");
    assert_eq!(rig.ok(&check, level(REFERENCES_MAX))["is_compatible"], true);
    assert!(rig.error("POST subjects/top/versions", level(REFERENCES_MAX + 1)).message.contains("more than 100 schemas"));
}

#[test]
fn a_circle_of_references_in_the_log_is_an_error() {
    let mut rig = Rig::default();
    plant(&mut rig, "A", 1, referring(record("A", &["b:B"]), &["B"]));
    plant(&mut rig, "B", 1, referring(record("B", &["a:A"]), &["A"]));
    assert!(rig.error("POST subjects/c/versions", referring(record("C", &[]), &["A"])).message.contains("refers to itself"));
}

#[test]
fn references_have_a_size_together() {
    let (mut rig, names) = (Rig::default(), ["A", "B", "C", "D", "E"]);
    names.iter().for_each(|name| plant(&mut rig, name, 1, padded(name, SOURCES_BYTES_MAX / names.len())));
    rig.register("top", referring(record("T", &[]), &names[1..]));
    assert!(
        rig.error("POST subjects/more/versions", referring(record("T", &[]), &names)).message.contains("with its references")
    );
}

#[test]
fn one_request_has_one_budget_for_all_versions() {
    let mut rig = Rig::default();
    let names: Vec<String> = (0..10_000).map(|number| format!("f{number}?")).collect();
    let fields: Vec<&str> = names.iter().map(String::as_str).collect();
    plant(&mut rig, "W", 1, record("W", &fields));
    (1..=STEPS_MAX / 50_000).for_each(|version| plant(&mut rig, "a", version as usize, referring(record("A", &["w:W"]), &["W"])));
    let new = referring(record("A", &["w:W", "more?"]), &["W"]);
    rig.ok("PUT config", json!({ "compatibility": "FULL_TRANSITIVE" }));
    assert!(rig.error("POST compatibility/subjects/a/versions", new).message.contains("too complex"));
}

#[test]
fn subjects_and_contexts_have_a_number() {
    let mut rig = Rig::default();
    (1..=VERSIONS_MAX).for_each(|version| plant(&mut rig, "a", version, json!({ "schema": "\"int\"", "deleted": true })));
    assert!(rig.error("POST subjects/a/versions", record("A", &[])).is(Code::NotPermitted));
    (1..CONTEXTS_MAX).for_each(|number| plant(&mut rig, &format!(":.c{number}:a"), 1, record("A", &[])));
    rig.register(":.last:a", record("A", &[]));
    assert!(rig.error("POST subjects/:.more:a/versions", record("A", &[])).is(Code::NotPermitted));
}

#[test]
fn a_full_registry_refuses_growth_and_large_listings_but_deletes() {
    let mut rig = Rig::default();
    // References count with the name of their subject, so little text fills the registry.
    let subject = |number: usize| format!("{number:0>500}");
    let heavy = referring(record("A", &[]), &["x"; REFERENCES_MAX]);
    while rig.registry.bytes() < STATE_BYTES_MAX {
        let name = subject(rig.log.len());
        plant(&mut rig, &name, 1, heavy.clone());
    }
    assert!(rig.error("POST subjects/a/versions", record("B", &[])).message.contains("The registry is full"));
    assert!(rig.error("PUT config/a", json!({ "compatibility": "NONE" })).message.contains("The registry is full"));
    assert!(rig.error("GET schemas", Value::Null).message.contains(&format!("{} MiB", LISTING_BYTES_MAX >> 20)));
    assert_eq!(rig.bare("GET schemas?offset=3&limit=1")[0]["subject"], subject(3));
    for line in [0, 1]
        .into_iter()
        .flat_map(|number| ["", "?permanent=true"].map(|how| format!("DELETE subjects/{}{how}", subject(number))))
    {
        rig.bare(&line);
    }
    rig.register("a", record("B", &[]));
}

#[test]
fn metadata_and_settings_count_with_the_memory_of_their_trees() {
    let (mut rig, tree) = (Rig::default(), json!({ "list": vec![json!({ "": 0 }); 1_000] }));
    rig.register("a", with(record("A", &[]), json!({ "metadata": tree })));
    rig.register("a", record("A", &["inherits?"]));
    let key = json!({ "keytype": "CONFIG", "subject": "a" });
    rig.foreign(&key, &tree);
    assert_eq!(rig.registry.bytes() / 700_000, 3, "each of the three trees takes about 700 KB");
    rig.foreign(&key, &json!({}));
    assert_eq!(rig.registry.bytes() / 700_000, 2);
}

#[test]
fn records_that_another_program_writes_have_bounds_too() {
    let mut rig = Rig::default();
    plant(&mut rig, "wide", 1, with(record("A", &[]), json!({ "metadata": { "list": vec![0; RECORD_VALUES_MAX] } })));
    assert_eq!((rig.registry.skipped(), rig.bare("GET subjects")), (1, json!([])));
    let (subject, heavy) = (|number: usize| format!("{number:0>500}"), referring(record("A", &[]), &["x"; REFERENCES_MAX]));
    while rig.registry.skipped() == 1 {
        let name = subject(rig.log.len());
        plant(&mut rig, &name, 1, heavy.clone());
        assert!(rig.registry.bytes() < APPLIED_BYTES_MAX + 100_000);
    }
    ["", "?permanent=true"].into_iter().for_each(|how| drop(rig.bare(&format!("DELETE subjects/{}{how}", subject(1)))));
    assert!(rig.registry.bytes() < APPLIED_BYTES_MAX, "a deletion still makes room");
}
