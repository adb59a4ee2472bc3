//! Tests the registry against its log: the bytes of keys, compaction, foreign records, and writes that race.

use crate::limits::RECENT_RECORDS_MAX;
use crate::rig::{Rig, record, request};
use crate::write::Fate;
use crate::{Attempt, Everything, Pending, Step, decide};
use serde_json::{Value, json};

#[test]
fn keys_have_the_bytes_that_confluent_writes() {
    let mut rig = Rig::default();
    rig.register(":.c:\"é😀", record("A", &[]));
    rig.ok("PUT config", json!({ "compatibility": "FULL" }));
    rig.ok("PUT mode/:.c:", json!({ "mode": "READWRITE" }));
    rig.bare("DELETE subjects/:.c:\"é😀");
    let keys: Vec<_> = rig.log.iter().map(|record| String::from_utf8_lossy(&record.key)).collect();
    assert_eq!(
        keys,
        [
            r#"{"keytype":"CONTEXT","tenant":"default","context":".c","magic":0}"#,
            r#"{"keytype":"SCHEMA","subject":":.c:\"é\uD83D\uDE00","version":1,"magic":1}"#,
            r#"{"keytype":"CONFIG","subject":null,"magic":0}"#,
            r#"{"keytype":"MODE","subject":":.c:","magic":0}"#,
            r#"{"keytype":"DELETE_SUBJECT","subject":":.c:\"é\uD83D\uDE00","magic":0}"#,
        ]
    );
}

#[test]
fn compaction_changes_no_answer_and_frees_no_id() {
    let (mut rig, mut state, mut writes) = (Rig::default(), 1_u64, 0);
    let mut draw = |below: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (state >> 33) % below
    };
    rig.ok("PUT config/:.__GLOBAL:", json!({ "compatibility": "NONE" }));
    for _ in 0..400 {
        let (subject, version) = (["a", "b", ":.c:a"][draw(3) as usize], 1 + draw(4));
        let (line, permanent) = (format!("DELETE subjects/{subject}"), ["", "?permanent=true"][draw(2) as usize]);
        let (line, body) = match draw(5) {
            0 | 1 => (format!("POST subjects/{subject}/versions"), record(&format!("R{}", draw(30)), &[])),
            2 => (format!("{line}/versions/{version}{permanent}"), Value::Null),
            _ => (format!("{line}{permanent}"), Value::Null),
        };
        writes += usize::from(rig.ask_as(&Everything, &line, body).is_ok());
        let mut reread = rig.compacted();
        assert_eq!(reread.bare("GET schemas?deleted=true"), rig.bare("GET schemas?deleted=true"), "after {line}");
        assert_eq!(reread.registry.highest_ids(), rig.registry.highest_ids(), "after {line}");
    }
    assert!(writes > 200 && rig.log.iter().any(|record| record.value.is_none()), "{writes} changes");
}

#[test]
fn the_registry_skips_records_that_it_cannot_read_and_serves_schemas_that_it_cannot_parse() {
    let mut rig = Rig::default();
    let key = json!({ "keytype": "SCHEMA", "subject": "a", "version": 1, "magic": 1 });
    rig.foreign(&key, &json!({ "id": 4, "schema": "{" }));
    for (key, value) in [
        (&key, json!([1])),
        (&key, json!({ "id": "x", "schema": "" })),
        (&json!(7), json!(7)),
        (&json!({ "keytype": "NEW" }), json!({})),
    ] {
        rig.foreign(key, &value);
    }
    assert_eq!((rig.registry.skipped(), rig.bare("GET schemas/ids/4/schema")), (4, json!("{")));
    assert!(rig.error("POST subjects/a/versions", record("A", &[])).message.contains("can't compare the schema with version 1"));
    rig.bare("DELETE subjects/a");
    rig.foreign(&json!({ "keytype": "CLEAR_SUBJECT", "subject": "a" }), &json!({ "subject": "a" }));
    assert_eq!((rig.bare("GET subjects?deleted=true"), rig.register("a", record("A", &[]))), (json!([]), 5));
}

#[test]
fn a_writer_learns_from_the_log_whether_its_write_has_won() {
    let mut rig = Rig::default();
    let write =
        |rig: &Rig, name: &str| rig.decide(&format!("POST subjects/{name}/versions"), record("A", &[])).write.expect("new");
    let (won, lost) = (write(&rig, ":.c:a"), write(&rig, ":.c:b"));
    assert_eq!((&won.records[0], won.fate(&rig.registry)), (&lost.records[0], Fate::Open));
    rig.append(&won);
    assert_eq!([won.fate(&rig.registry), lost.fate(&rig.registry)], [Fate::Written, Fate::Overtaken]);
    let mut pending = Pending::new(won.clone());
    pending.note(Attempt::Refused);
    assert_eq!(pending.next(&rig.registry), Step::DecideAgain, "the equal write is that of another request");
    [Attempt::NotRefused, Attempt::Refused].into_iter().for_each(|attempt| pending.note(attempt));
    assert_eq!(pending.next(&rig.registry), Step::Answer, "the retry was refused because of the first attempt");
    (0..RECENT_RECORDS_MAX).for_each(|_| rig.foreign(&json!({ "keytype": "NOOP" }), &Value::Null));
    assert_eq!((won.fate(&rig.registry), pending.next(&rig.registry)), (Fate::Unknown, Step::GiveUp));
}

#[test]
fn a_request_that_changes_nothing_writes_nothing() {
    let mut rig = Rig::default();
    for (line, body) in [("POST subjects/a/versions", record("A", &[])), ("PUT config/a", json!({ "compatibility": "NONE" }))] {
        rig.ok(line, body.clone());
        assert_eq!(decide(&rig.registry, &request(line, body), &Everything).map(|decision| decision.write), Ok(None));
    }
}
