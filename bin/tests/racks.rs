//! Tests `ottla cluster what-if` and the warnings about racks, on three real brokers.

use crate::broker::Broker;
use crate::console_api::{fields, until};
use crate::console_cluster::three;
use serde_json::{Value, json};

fn what_if(broker: &Broker, loss: &str) -> (bool, Value) {
    let output = broker.tool(&["cluster", "what-if", "--lose", loss, "--output", "json"]);
    let error = || String::from_utf8_lossy(&output.stderr).into_owned().into();
    (output.status.success(), serde_json::from_slice(&output.stdout).unwrap_or_else(|_| error()))
}

#[test]
fn what_if_names_the_harm_and_its_remedy_helps() {
    let ([first, _second, third], http) = three("what-if", "ottla.election.timeout.ms=1200");
    http.post("/api/topics", &json!({ "name": "orders", "partitions": 2, "replication_factor": 3 })).ok();
    first.feed(&["produce", "orders"], "before\n");
    http.post("/api/groups/billing/reset", &json!({ "to": "earliest", "topic": "orders", "confirm": "billing" })).ok();
    first.print(&["cluster", "wait"]);
    until(&http, "/api/cluster", |_| what_if(&first, "rack=rack-3").1["topics"][1]["could_stop"] == 0);
    let (is_safe, report) = what_if(&first, "rack=rack-3");
    let row = fields(&report["topics"][1], "topic could_stop could_lose_records what_to_change");
    assert_eq!((is_safe, row), (false, json!(["orders", 0, 2, "Set min.insync.replicas=2."])), "{report}");
    assert_eq!(fields(&report["groups"][0], "group could_lose_offsets"), json!(["billing", true]));
    assert_eq!(what_if(&first, "broker=1,2").1["controllers"][0]["could_stop"], true);
    for (loss, error) in [("rack=x", "the racks are"), ("broker=9", "no node 9"), ("3", "rack=NAME")] {
        assert!(what_if(&first, loss).1.to_string().contains(error), "{loss}");
    }

    first.print(&["config", "set", "--all-brokers", "min.insync.replicas=2"]);
    until(&http, "/api/cluster", |_| what_if(&first, "rack=rack-3").0);
    third.signal("KILL");
    until(&http, "/api/cluster", |_| what_if(&first, "rack=rack-2").1["topics"][1]["could_stop"] == 2);
    first.feed(&["produce", "orders"], "after\n");
}

#[test]
fn the_console_and_the_doctor_warn_if_one_rack_can_acknowledge() {
    let ([first, mut second, _third], http) = three("one-rack", "");
    http.post("/api/topics", &json!({ "name": "orders", "replication_factor": 3 })).ok();
    http.post("/api/topics", &json!({ "name": "strict", "replication_factor": 3, "settings": { "min.insync.replicas": 3 } }))
        .ok();
    assert!(!first.print(&["doctor", "connect"]).contains("one rack"));
    second.restart_after(|command| _ = command.env("KAFKA_BROKER_RACK", "rack-1"));
    let cluster = until(&http, "/api/cluster", |cluster| cluster["advice"][0]["kind"] == "one_rack");
    assert_eq!(cluster["advice"][0]["names"], json!(["orders"]));
    assert!(first.print(&["doctor", "connect"]).contains("1 topic(s), such as orders"));
    first.print(&["cluster", "wait"]);
    let advice = what_if(&first, "rack=rack-3").1["topics"][1]["what_to_change"].to_string();
    assert!(
        advice.contains("min.insync.racks=2") && advice.contains("third rack"),
        "a lower minimum would let rack-1 acknowledge alone: {advice}"
    );
}
