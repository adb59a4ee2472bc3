//! Tests the console's API for schemas, and the viewer's decoding with them, against broker processes.

use crate::broker::http::{Answer, Http};
use crate::broker::{Broker, free_port};
use crate::secured::Secured;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

const SUBJECT: &str = "/api/subjects/orders-value";
const RECORDS: &str = "/api/topics/orders/records";
const ID: &str = r#"{"name":"id","type":"long"}"#;
const CITY: &str = r#"{"name":"city","type":"string"}"#;

fn order(fields: &[&str]) -> Value {
    json!({ "schema": format!(r#"{{"type":"record","name":"Order","fields":[{}]}}"#, fields.join(",")) })
}

fn register(http: &Http, subject: &str, body: &Value) -> Answer {
    http.post(&format!("/api/subjects/{subject}/versions"), body)
}

fn check(http: &Http, body: &Value) -> Answer {
    http.post(&format!("{SUBJECT}/versions?dry_run=true"), body)
}

fn delete(http: &Http, path: &str, name: &str) -> Answer {
    http.send("DELETE", path, json!({ "confirm": name }).to_string().as_bytes())
}

fn framed(id: u32, payload: &[u8]) -> Value {
    json!({ "base64": STANDARD.encode([&[0][..], &id.to_be_bytes(), payload].concat()) })
}

fn write(http: &Http, records: impl IntoIterator<Item = Value>) {
    http.send("POST", RECORDS, records.into_iter().map(|record| format!("{record}\n")).collect::<String>().as_bytes()).ok();
}

/// The values and the end of a search from the oldest record.
fn search(http: &Http, name: &str, text: &str) -> (Vec<Value>, Value) {
    let text: String = text.bytes().map(|byte| format!("%{byte:02x}")).collect();
    let mut events = http.get(&format!("{RECORDS}?from=oldest&{name}={text}")).events();
    let (_, end) = events.pop().expect("an end");
    (events.into_iter().filter(|(name, _)| name == "record").map(|(_, record)| record["value"].clone()).collect(), end)
}

#[test]
fn a_dry_run_gives_the_verdict_of_registering_and_saves_nothing() {
    let (_broker, http) = Broker::with_console("schemas-verdict", "");
    assert_eq!(
        check(&http, &order(&[ID])).ok(),
        json!({ "is_compatible": true, "reasons": [], "level": "BACKWARD", "same_as": null })
    );
    assert_eq!(http.get("/api/subjects").ok()["total"], 0);
    assert_eq!(register(&http, "orders-value", &order(&[ID])).ok(), json!({ "subject": "orders-value", "version": 1, "id": 1 }));
    assert_eq!(check(&http, &order(&[ID])).ok()["same_as"], 1);
    let verdict = check(&http, &order(&[ID, CITY])).ok();
    assert!(verdict["is_compatible"] == false && verdict["reasons"].to_string().contains("city"), "{verdict}");
    assert_eq!(register(&http, "orders-value", &order(&[ID, CITY])).refusal(), (409, "INCOMPATIBLE_SCHEMA".into()));
    assert_eq!(check(&http, &json!({ "schema": "{" })).refusal(), (400, "INVALID_SCHEMA".into()));

    assert_eq!(http.patch(SUBJECT, &json!({ "level": "SIDEWAYS" })).status, 400);
    assert_eq!(http.patch("/api/subjects/:.:", &json!({ "level": "NONE" })).status, 400);
    assert_eq!(http.patch(SUBJECT, &json!({ "level": "FORWARD" })).ok()["level"], "FORWARD");
    register(&http, "orders-value", &order(&[ID, CITY])).ok();
    let subject =
        json!({ "name": "orders-value", "versions": [1, 2], "level": "FORWARD", "has_own_level": true, "mode": "READWRITE" });
    assert_eq!(http.get(SUBJECT).ok(), subject);
    assert_eq!(http.get(&format!("{SUBJECT}/versions/2")).ok()["schema"], order(&[ID, CITY])["schema"]);
    assert_eq!(http.patch(SUBJECT, &json!({ "level": "default" })).ok()["level"], "BACKWARD");
    assert_eq!(http.get(SUBJECT).ok()["has_own_level"], false);
}

#[test]
fn subjects_are_listed_with_their_references_and_deleted_only_with_a_confirmation() {
    let (_broker, http) = Broker::with_console("schemas-list", "");
    let money = json!({ "schema": r#"{"type":"fixed","name":"Money","size":8}"# });
    let mut priced = order(&[r#"{"name":"total","type":"Money"}"#]);
    priced["references"] = json!([{ "name": "Money", "subject": "money", "version": -1 }]);
    for context in ["", ":.test:"] {
        register(&http, &format!("{context}money"), &money).ok();
        register(&http, &format!("{context}orders-value"), &priced).ok();
        let references = &http.get(&format!("/api/subjects/{context}orders-value/versions/latest")).ok()["references"];
        assert_eq!(*references, json!([{ "name": "Money", "subject": format!("{context}money"), "version": 1 }]));
    }
    register(&http, "orders-key", &json!({ "type": "JSON", "schema": "{}" })).ok();
    let item = json!({ "name": "orders-key", "type": "JSON", "version": 1, "id": 3, "level": "BACKWARD" });
    assert_eq!(http.get("/api/subjects?topic=orders&limit=1&after=1").ok(), json!({ "items": [item], "total": 3, "after": "2" }));
    assert_eq!(http.get("/api/subjects?q=MONEY").ok()["total"], 2);

    assert_eq!(delete(&http, "/api/subjects/money", "money").refusal(), (409, "SCHEMA_REFERENCED".into()));
    assert_eq!([SUBJECT, &format!("{SUBJECT}/versions/1")].map(|path| delete(&http, path, "orders").status), [400; 2]);
    assert_eq!(delete(&http, &format!("{SUBJECT}/versions/1"), "orders-value").ok()["versions"], json!([1]));
    assert_eq!(delete(&http, "/api/subjects/money", "money").ok(), json!({ "deleted": "money", "versions": [1] }));
    assert_eq!(http.get(SUBJECT).refusal(), (404, "SUBJECT_NOT_FOUND".into()));
}

#[test]
fn a_read_only_console_changes_no_subject() {
    let (_broker, http) = Broker::with_console("schemas-read-only", "ottla.console.anonymous=read");
    let level = http.patch(SUBJECT, &json!({ "level": "NONE" }));
    for answer in [register(&http, "orders-value", &order(&[ID])), level, delete(&http, SUBJECT, "orders-value")] {
        assert_eq!(answer.refusal(), (403, "READ_ONLY".into()));
    }
    assert_eq!(http.get("/api/subjects").ok()["total"], 0);
}

#[test]
fn the_acls_of_a_topic_guard_its_subjects_also_in_the_viewer() {
    let address = format!("127.0.0.1:{}", free_port());
    let secured = Secured::start("schemas-acls", &format!("ottla.console.listener={address}"));
    let admin = Http::at(&address).login("admin", &secured.password());
    admin.post("/api/users", &json!({ "name": "ann", "password": "a long password" })).ok();
    admin.post("/api/acls", &json!({ "principal": "ann", "resource_type": "topic", "name": "orders", "operation": "read" })).ok();
    admin.post("/api/topics", &json!({ "name": "orders", "partitions": 1 })).ok();
    register(&admin, "orders-value", &order(&[ID])).ok();
    register(&admin, "salaries-value", &order(&[CITY])).ok();
    write(&admin, [framed(1, b"\x02"), framed(2, b"\x02x")].map(|value| json!({ "value": value })));

    let ann = admin.login("ann", "a long password");
    assert_eq!(ann.get("/api/subjects").ok()["total"], 1);
    ann.get(SUBJECT).ok();
    for answer in [
        ann.get("/api/subjects/salaries-value"),
        ann.get("/api/subjects/salaries-value/versions/1"),
        register(&ann, "orders-value", &order(&[])),
        ann.patch(SUBJECT, &json!({ "level": "NONE" })),
        delete(&ann, SUBJECT, "orders-value"),
    ] {
        assert_eq!(answer.refusal(), (403, "TOPIC_AUTHORIZATION_FAILED".into()));
    }
    let formats = |http| search(http, "q", "").0.iter().map(|value| value["format"].clone()).collect::<Vec<_>>();
    assert_eq!(formats(&admin), ["json", "json"]);
    assert_eq!(formats(&ann), ["json", "hex"]);
}

#[test]
fn the_viewer_its_filters_and_its_exports_see_decoded_records() {
    let (_broker, http) = Broker::with_console("schemas-viewer", "");
    http.post("/api/topics", &json!({ "name": "orders", "partitions": 1 })).ok();
    register(&http, "orders-value", &order(&[ID, CITY])).ok();
    register(&http, "orders-key", &json!({ "schema": "\"string\"" })).ok();
    let largest = framed(1, b"\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01\x08Lima");
    write(&http, [json!({ "key": framed(2, b"\x06ann"), "value": largest }), json!({ "value": framed(1, b"\x54\x08Oslo") })]);
    let lima = r#"{"id":9223372036854775807,"city":"Lima"}"#;
    let value = json!({ "format": "json", "text": lima, "bytes": 20, "is_cut": false, "note": "Avro, schema id 1" });
    assert_eq!(http.get(&format!("{RECORDS}/0/0")).ok()["value"], value);
    assert_eq!(http.get(&format!("{RECORDS}/0/0?value_format=hex")).ok()["value"]["format"], "hex");
    for (name, text) in [("q", "854775807"), ("filter", "value.id == 9223372036854775807"), ("filter", r#"key == "ann""#)] {
        assert_eq!(search(&http, name, text).0, std::slice::from_ref(&value), "{text}");
    }
    assert!(http.get(&format!("{RECORDS}?format=csv")).text().contains(&lima.replace('"', "\"\"")));
    let export = http.get(&format!("{RECORDS}?format=jsonl&from=oldest")).text();
    assert!(export.contains(&format!(r#""decoded":{{"key":"ann","value":{lima}}}"#)), "{export}");
    assert!(export.contains(r#""decoded":{"value":{"id":42,"#), "{export}");
    http.send("POST", RECORDS, export.as_bytes()).ok();
    assert_eq!(http.get(&format!("{RECORDS}/0/2")).ok()["value"], value);

    // A search says that it could not look into a record, however many unknown ids it meets.
    write(&http, (1000..4000).map(|id| json!({ "value": framed(id, b"\x54") })));
    for (name, text) in [("q", "oslo"), ("filter", "value.id == 42")] {
        let (found, end) = search(&http, name, text);
        assert_eq!((found.len(), &end["failed"], &end["reason"]), (2, &json!(3000), &json!("end_of_log")));
        assert!(end["failure"].as_str().is_some_and(|failure| failure.contains("Schema 1000 not found")), "{end}");
    }
}
