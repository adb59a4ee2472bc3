//! The requests of the search sink.

use crate::host::{Peer, assert_outage, bad, record};
use ottla_connect_data::logical::VARIABLE_DECIMAL;
use ottla_connect_data::{Data, Field, Record, Schema, Type, Value};
use ottla_connect_runtime::{Outcome, Result};
use ottla_connect_sinks::SEARCH;
use ottla_connect_sinks::limits::{ID_BYTES_MAX, INDEX_BYTES_MAX};
use serde_json::{Value as Json, json};
use std::sync::mpsc::{Receiver, channel};

const URL: &str = "connection.url=http://search.invalid";

/// Also returns the bodies for `_bulk`.
fn write(settings: &str, records: &[Record], answers: Vec<(u16, Json)>) -> (Result<Outcome>, Vec<String>) {
    let (peer, logged) = engine(answers);
    (peer.write(SEARCH, &format!("{URL} {settings}"), records), logged.try_iter().collect())
}

/// The connector has sent the offsets up to 11 before, with the tag 0. The last answer repeats, and the checkpoint stays.
fn engine(mut answers: Vec<(u16, Json)>) -> (Peer, Receiver<String>) {
    let (mut stored, (log, logged)) = (json!({"version": 1, "checkpoint": "old", "sent": {"t+0": 11 << 12}}), channel());
    let peer = Peer::site(move |request| {
        if request.method == "POST" {
            log.send(String::from_utf8(request.body.to_vec()).unwrap()).unwrap();
            let (status, json) = if answers.len() > 1 { answers.remove(0) } else { answers[0].clone() };
            return (status, json.to_string());
        }
        if request.method == "PUT" {
            assert!(request.url.ends_with("/ottla-connect-offsets/_doc/g%3Ac?if_seq_no=4&if_primary_term=2"));
            stored = serde_json::from_slice(request.body).unwrap();
            stored["checkpoint"] = "old".into();
        }
        (200, json!({"_seq_no": 4, "_primary_term": 2, "_source": stored}).to_string())
    });
    (peer, logged)
}

/// Status, type of error and reason of each item.
fn items(items: &[(u16, &str, &str)]) -> (u16, Json) {
    let item = |&(status, kind, reason): &(u16, &str, &str)| json!({"index": {"status": status, "error": {"type": kind, "reason": reason}}});
    (200, json!({"items": Vec::from_iter(items.iter().map(item))}))
}

const DONE: (u16, &str, &str) = (200, "", "");

fn with_keys(keys: &[&str]) -> Vec<Record> {
    keys.iter().zip(0..).map(|(key, n)| record("t", key, &format!(r#"{{"n":{n}}}"#))).collect()
}

#[test]
fn a_record_stays_within_its_two_lines() {
    let (outcome, sent) = write("", &[record("T", r#"{"id":"\"}}\n"}"#, r#""{\n\"a\": \"\\n\"\n}""#)], vec![items(&[DONE])]);
    let lines = [r#"{"index":{"_index":"t","_id":"\"}}\n","version_type":"external","version":40960}}"#, r#"{"a":"\n"}"#, ""];
    assert_eq!((outcome, sent), (Ok(Outcome::Written), vec![lines.join("\n")]));
}

#[test]
fn a_name_or_id_that_the_engine_would_misread_is_bad() {
    let (longest, too_long) = ("t".repeat(INDEX_BYTES_MAX), "t".repeat(INDEX_BYTES_MAX + 1));
    let topics = [&longest, &too_long, "Ottla-Connect-Offsets", "<a{now}>", "a,b", "a*", ".tasks", "_all", "a/b", ""];
    assert_eq!(bad(write("", &topics.map(|topic| record(topic, "1", "{}")), vec![]).0, "RegexRouter"), Vec::from_iter(1..10));
    let key = |bytes| format!("\"{}\"", "k".repeat(bytes));
    let records = with_keys(&[&key(ID_BYTES_MAX), &key(ID_BYTES_MAX + 1), &key(0), "null"]);
    assert_eq!(bad(write("", &records, vec![]).0, "ValueToKey"), [1, 2, 3]);
}

#[test]
fn a_busy_item_comes_again_with_the_later_ones_of_its_key() {
    let answers = vec![(429, Json::Null), items(&[(429, "", ""), DONE, DONE]), items(&[DONE, DONE])];
    let (outcome, sent) = write("write.method=upsert", &with_keys(&["1", "2", "1"]), answers);
    let documents = Vec::from_iter(sent[2].lines().skip(1).step_by(2));
    assert_eq!(documents, [0, 2].map(|n| format!(r#"{{"doc_as_upsert":true,"doc":{{"n":{n}}}}}"#)));
    assert_eq!(outcome, Ok(Outcome::Written));
}

#[test]
fn a_failure_of_the_engine_is_no_bad_record() {
    for (answer, cause) in [
        (items(&[(503, "unavailable_shards_exception", "")]), "503"),
        (items(&[(400, "index_closed_exception", "")]), "closed"),
        (items(&[(400, "illegal_argument_exception", "no write index is defined")]), "no write index"),
        (items(&[(404, "index_not_found_exception", "")]), "not_found"),
        (items(&[(500, "mapper_exception", "timed out while waiting for a mapping")]), "timed out"),
        ((400, json!({"error": {"type": "action_request_validation_exception", "reason": "no type"}})), "no type"),
        (items(&[]), "connection.url"),
        ((400, Json::Null), "400"),
        ((401, Json::Null), "connection.password"),
    ] {
        assert_outage(write("", &with_keys(&["1"]), vec![answer]).0, cause);
    }
}

#[test]
fn a_request_that_is_too_large_is_halved() {
    let answers = vec![(413, Json::Null), items(&[DONE]), (413, Json::Null), (413, Json::Null), items(&[DONE])];
    assert_eq!(bad(write("", &with_keys(&["1", "2", "3"]), answers).0, "max_content_length"), [1]);
}

#[test]
fn only_a_repetition_may_lose_against_a_version() {
    let conflicts =
        ["current version [45056]", "current version [368640]", "current version [49152]"].map(|reason| (409, "", reason));
    let (peer, _bodies) = engine(vec![items(&conflicts)]);
    for start in ["first", "second"] {
        let outcome = peer.clone().write(SEARCH, URL, &with_keys(&["1", "2", "3"]));
        assert_eq!(bad(outcome, "ottla connect reset c"), [1, 2], "{start} start");
    }
}

#[test]
fn a_check_finds_a_working_node_and_a_missing_right() {
    let peer = Peer::site(|request| {
        assert!(request.headers.contains(&("Authorization", "Basic dTpAcA==")) && !request.url.contains('@'));
        match (request.method, request.url.strip_prefix("http://b.invalid/es/")) {
            (_, None) => (503, String::new()),
            ("DELETE", Some(path)) if path.starts_with("closed/") => (403, String::new()),
            (_, Some(_)) => (404, r#"{"found":false}"#.into()),
        }
    });
    let problems =
        peer.check(SEARCH, "connection.url=http://u:%40p@a.invalid,http://u:%40p@b.invalid/es/ topics=open,closed").problems;
    assert!(matches!(&problems[..], [only] if only.message.contains("can't write to closed")), "{problems:?}");
    assert_eq!(Peer::site(|_| (404, "no such page".into())).check(SEARCH, URL).problems.len(), 1);
}

#[test]
fn a_nested_decimal_is_a_number_as_its_mapping_says() {
    let parts = vec![Field::new("scale", Schema::new(Type::Int32)), Field::new("value", Schema::new(Type::Bytes))];
    let decimal = Schema::of_fields(parts).named(VARIABLE_DECIMAL);
    let list = Value::Array([Value::structure(&decimal, [Value::Int32(1), Value::bytes(&[15])])].into());
    let value = Data::structure(&Schema::of_fields(vec![Field::new("a", Schema::new(Type::Array(decimal)))]), [list]);
    let sent = write("", &[Record::new("t".into(), Data::string("k"), value)], vec![items(&[DONE])]).1;
    assert_eq!(sent[0].lines().last(), Some(r#"{"a":[1.5]}"#));
}

#[test]
fn a_version_of_another_partition_is_no_repetition_even_below_the_sent_ones() {
    let outcome = write("", &with_keys(&["1"]), vec![items(&[(409, "", "current version [40961]")])]).0;
    assert_eq!(bad(outcome, "another partition"), [0]);
    // These two names have the same hash.
    let sent = write("", &["an", "c0"].map(|topic| record(topic, "1", "{}")), vec![items(&[DONE, DONE])]).1;
    let tag = |line| serde_json::from_str::<Json>(line).unwrap()["index"]["version"].as_u64().unwrap() % 4096;
    let tags = Vec::from_iter(sent[0].lines().step_by(2).map(tag));
    assert_eq!(tags[0] + 1, tags[1]);
}

#[test]
fn a_topic_that_was_created_again_has_new_ids() {
    for (incarnation, id) in [(0, "t+0+10"), (2, "t~2+0+10")] {
        let (mut peer, bodies) = engine(vec![items(&[DONE])]);
        peer.incarnation = incarnation;
        peer.write(SEARCH, &format!("{URL} key.ignore=true"), &with_keys(&["1"])).unwrap();
        assert!(bodies.try_recv().unwrap().contains(id));
    }
}
