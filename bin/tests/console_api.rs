//! Tests the web console's API for topics, groups, users and ACLs, against one broker. `console_cluster.rs` tests that API in a
//! cluster whose brokers fail.

use crate::access_commands::AUTHORIZER;
use crate::broker::http::{Answer, Http};
use crate::broker::{Broker, Process, free_port};
use crate::client::Client;
use ottla_core::protocol::messages::delete_records::{self, DeleteRecordsRequest};
use ottla_core::protocol::messages::join_group::{self, JoinGroupRequest};
use ottla_core::protocol::messages::sync_group::{self, SyncGroupRequest};
use serde_json::{Value, json};
use std::process::Stdio;
use std::time::{Duration, Instant};

/// Asks until the answer is as expected, and returns it.
#[track_caller]
pub fn until(http: &Http, path: &str, is_so: impl Fn(&Value) -> bool) -> Value {
    let start = Instant::now();
    loop {
        let answer = http.get(path);
        if answer.status == 200 && is_so(&answer.json()) {
            return answer.json();
        }
        assert!(start.elapsed() < Duration::from_secs(60), "{path} still answers {}", answer.text());
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// One field of each item of a list.
pub fn column(items: &Value, field: &str) -> Value {
    items.as_array().unwrap_or_else(|| panic!("no list: {items}")).iter().map(|item| item[field].clone()).collect()
}

/// Some fields of an object, as a list.
pub fn fields(object: &Value, names: &str) -> Value {
    names.split(' ').map(|name| object.get(name).unwrap_or_else(|| panic!("no field {name}: {object}")).clone()).collect()
}

/// Writes so many records to one partition.
pub fn produce(broker: &Broker, topic: &str, partition: u32, count: usize) {
    broker.feed(&["produce", topic, "--partition", &partition.to_string()], &"record\n".repeat(count));
}

#[track_caller]
fn refused(answer: &Answer, status: u16, words: &str) {
    assert!(answer.status == status && answer.text().contains(words), "{} {}", answer.status, answer.text());
}

fn delete(http: &Http, path: &str, body: &Value) -> Answer {
    http.send("DELETE", path, body.to_string().as_bytes())
}

fn named<'a>(items: &'a Value, name: &str) -> &'a Value {
    items.as_array().into_iter().flatten().find(|item| item["name"] == name).unwrap_or_else(|| panic!("no {name} in {items}"))
}

/// A broker whose topic `orders` has 10 records in partition 0, and 4 in partition 1.
fn with_orders(name: &str, settings: &str) -> (Broker, Http) {
    let (broker, http) = Broker::with_console(name, &format!("offsets.topic.num.partitions=2\n{settings}"));
    broker.print(&["topic", "create", "orders", "--partitions", "2"]);
    produce(&broker, "orders", 0, 10);
    produce(&broker, "orders", 1, 4);
    (broker, http)
}

#[test]
fn topics_are_created_searched_sorted_grown_and_deleted() {
    let (broker, http) = with_orders("api-topics", "");
    let created = http.post("/api/topics", &json!({ "name": "Audit", "partitions": 3, "settings": { "retention.ms": -1 } })).ok();
    assert_eq!(fields(&created, "name partitions replication_factor"), json!(["Audit", 3, 1]));
    http.post("/api/topics", &json!({ "name": "payments" })).ok();
    until(&http, "/api/topics", |list| column(&list["items"], "is_partial") == json!([false, false, false]));
    produce(&broker, "payments", 0, 200);

    let names = |query: &str| column(&http.get(&format!("/api/topics?{query}")).ok()["items"], "name");
    assert_eq!(names(""), json!(["Audit", "orders", "payments"]));
    assert_eq!((names("q=aUD"), names("sort=-partitions&limit=1")), (json!(["Audit"]), json!(["Audit"])));
    assert_eq!(names("sort=-bytes&limit=1"), json!(["payments"]));
    let first = http.get("/api/topics?sort=-records&limit=2").ok();
    assert_eq!((column(&first["items"], "records"), fields(&first, "total after")), (json!([200, 14]), json!([3, "2"])));
    assert_eq!(names("sort=-records&limit=2&after=2"), json!(["Audit"]));

    let partitions = http.get("/api/topics/orders/partitions").ok()["items"].clone();
    assert_eq!(fields(&partitions[0], "leader start end records health problems"), json!([1, "0", "10", 10, "well", []]));
    assert_eq!(fields(&partitions[1]["replicas"][0], "state end lacks"), json!(["leader", "4", 0]));
    let time = |partition: usize, name: &str| partitions[partition][name].as_i64().expect("a time");
    assert!(1_600_000_000_000 < time(0, "first_time") && time(0, "last_time") < time(1, "first_time"), "{partitions}");
    assert_eq!(fields(&http.get("/api/topics/Audit/partitions").ok()["items"][2], "first_time last_time"), json!([null, null]));

    let cluster = until(&http, "/api/cluster", |cluster| cluster["health"]["level"] == "well");
    assert_eq!(fields(&cluster["counts"], "brokers_up topics partitions groups"), json!([1, 3, 6, 0]));
    assert_eq!(column(&cluster["advice"], "names"), json!([["Audit", "orders", "payments"], ["Audit"]]));
    let one = http.get("/api/brokers/1").ok();
    assert_eq!(fields(&one, "address roles state leaders"), json!([broker.address, ["broker", "controller"], "up", 6]));
    assert_eq!(fields(&one["folders"][0], "replicas bytes"), json!([6, one["bytes"]]));
    assert!(one["disk"]["total_bytes"].as_i64() > Some(0), "{}", one["disk"]);
    assert_eq!(
        fields(named(&one["settings"], "offsets.topic.num.partitions"), "value origin default"),
        json!(["2", "file", "50"])
    );

    http.post("/api/topics/orders/partitions", &json!({ "partitions": 5 })).ok();
    until(&http, "/api/topics/orders", |topic| topic["partitions"] == 5);
    refused(&http.post("/api/topics/orders/partitions", &json!({ "partitions": 2 })), 400, "INVALID_PARTITIONS");
    refused(&http.post("/api/topics", &json!({ "name": "orders" })), 409, "TOPIC_ALREADY_EXISTS");
    refused(&http.delete("/api/topics/orders"), 400, "confirm");
    refused(&delete(&http, "/api/topics/orders", &json!({ "confirm": "payments" })), 400, "confirm");
    delete(&http, "/api/topics/orders", &json!({ "confirm": "orders" })).ok();
    until(&http, "/api/topics", |list| list["total"] == 2);
    refused(&http.get("/api/topics/orders"), 404, "topic orders does not exist");
}

#[test]
fn a_dry_run_shows_a_change_of_settings_and_changes_nothing() {
    let (_broker, http) = with_orders("api-settings", "log.retention.hours=1");
    let retention = |topic: &Value| fields(named(&topic["settings"], "retention.ms"), "value origin default");
    let change = |query: &str, value: Value| {
        http.patch(&format!("/api/topics/orders/settings{query}"), &json!({ "settings": { "retention.ms": value } }))
    };
    let changes = json!([{ "name": "retention.ms", "now": "3600000", "then": "5000000" }]);
    assert_eq!(change("?dry_run=true", json!("5000000")).ok(), json!({ "dry_run": true, "changes": changes }));
    refused(&change("?dry_run=true", json!("soon")), 400, "INVALID_CONFIG");
    refused(&change("?dry_run", json!("5000000")), 400, "dry_run must be true or false");
    let topic = http.get("/api/topics/orders").ok();
    assert_eq!(retention(&topic), json!(["3600000", "file", "3600000"]));
    assert!(named(&topic["settings"], "retention.ms")["meaning"].to_string().contains("keeps records"));
    assert_eq!(change("", json!(5_000_000)).ok()["changes"], changes);
    until(&http, "/api/topics/orders", |topic| retention(topic) == json!(["5000000", "topic", "3600000"]));
    assert_eq!(change("", Value::Null).ok()["changes"][0]["then"], "3600000");
    until(&http, "/api/topics/orders", |topic| retention(topic) == json!(["3600000", "file", "3600000"]));
}

#[test]
fn a_reset_shows_its_effect_first_and_the_lag_follows() {
    let (broker, http) = with_orders("api-reset", "");
    let reset = |group: &str, mut body: Value| {
        body["confirm"] = group.into();
        http.post(&format!("/api/groups/{}/reset", group.replace("<a>/", "%3Ca%3E%2F")), &body).ok()
    };
    let offsets =
        json!([{ "topic": "orders", "partition": 0, "offset": "6" }, { "topic": "orders", "partition": 1, "offset": 99 }]);
    let set = reset("billing", json!({ "to": "offsets", "offsets": offsets }));
    assert_eq!(fields(&set["partitions"][1], "now then note"), json!([null, "4", "The partition ends before offset 99."]));
    reset("<a>/b", json!({ "to": "earliest", "topic": "orders" }));

    let dry = |body: Value| {
        let effect = http.post("/api/groups/billing/reset?dry_run=true", &body).ok();
        json!([column(&effect["partitions"], "then"), effect["skipped"], effect["read_again"]])
    };
    assert_eq!(dry(json!({ "to": "earliest" })), json!([["0", "0"], 0, 10]));
    assert_eq!(dry(json!({ "to": "latest" })), json!([["10", "4"], 4, 0]));
    assert_eq!(dry(json!({ "to": "shift", "by": -2, "topic": "orders", "partition": 1 })), json!([["2"], 0, 2]));
    assert_eq!(dry(json!({ "to": "shift", "by": i64::MIN })), json!([["0", "0"], 0, 10]));
    assert_eq!(dry(json!({ "to": "shift", "by": i64::MAX })), json!([["10", "4"], 4, 0]));
    assert_eq!(dry(json!({ "to": "group", "group": "<a>/b" })), json!([["0", "0"], 0, 10]));
    let later = http.get("/api/topics/orders/partitions").ok()["items"][1]["first_time"].clone();
    assert_eq!(dry(json!({ "to": "time", "time": later })), json!([["10", "0"], 4, 4]));
    refused(&http.post("/api/groups/billing/reset", &json!({ "to": "earliest" })), 400, "confirm");

    let group = until(&http, "/api/groups/billing", |group| group["lag_seconds"].as_i64() >= Some(1));
    assert_eq!(fields(&group, "state lag members is_partial"), json!(["Empty", 4, [], false]));
    assert_eq!(fields(&group["partitions"][1], "committed end lag lag_seconds"), json!(["4", "4", 0, 0]));
    let list = http.get("/api/groups?sort=lag").ok();
    assert_eq!((column(&list["items"], "name"), column(&list["items"], "lag")), (json!(["billing", "<a>/b"]), json!([4, 14])));
    assert_eq!(
        fields(&http.get("/api/groups?q=bill").ok()["items"][0], "protocol topics lag"),
        json!(["classic", ["orders"], 4])
    );
    assert_eq!(column(&http.get("/api/topics/orders").ok()["groups"], "lag"), json!([14, 4]));
    let twin = reset("twin", json!({ "to": "group", "group": "billing" }));
    assert_eq!(column(&twin["partitions"], "then"), json!(["6", "4"]));
    let seconds = column(&http.get("/api/groups").ok()["items"], "lag_seconds");
    assert!(seconds[1].is_i64() && seconds[1] == seconds[2], "groups at the same offsets share their fetches: {seconds}");
    delete(&http, "/api/groups/twin", &json!({ "confirm": "twin" })).ok();
    broker.print(&["topic", "create", "other"]);
    assert_eq!(http.get("/api/groups?topic=other").ok()["total"], 0);
    assert_eq!(column(&http.get("/api/topics?internal=false").ok()["items"], "name"), json!(["orders", "other"]));
    assert_eq!(http.get("/api/cluster").ok()["advice"][1]["names"], json!(["<a>/b", "billing"]));

    refused(&http.delete("/api/groups/billing"), 400, "confirm");
    delete(&http, "/api/groups/billing", &json!({ "confirm": "billing" })).ok();
    refused(&http.get("/api/groups/billing"), 404, "GROUP_ID_NOT_FOUND");
}

#[test]
fn a_group_behind_the_start_of_the_log_has_the_age_of_the_first_record() {
    let (broker, http) = with_orders("api-deleted", "");
    http.post("/api/groups/g/reset", &json!({ "to": "earliest", "topic": "orders", "confirm": "g" })).ok();
    let partitions = vec![delete_records::request::Partitions { partition_index: 0, offset: 5 }];
    let topics = vec![delete_records::request::Topics { name: "orders".into(), partitions }];
    Client::connect(&broker).ask(&DeleteRecordsRequest { topics, timeout_ms: 30_000 }, 1);
    until(&http, "/api/groups/g", |group| group["partitions"][0]["start"] == "5" && group["lag_seconds"].is_i64());
}

#[test]
fn a_group_with_members_is_refused_with_their_names() {
    let (broker, http) = with_orders("api-members", "group.initial.rebalance.delay.ms=0");
    for protocol in ["classic", "consumer"] {
        let mut consumer = crate::broker::ottla();
        consumer.args([
            "kafka-console-consumer",
            "--bootstrap-server",
            &broker.address,
            "--topic",
            "orders",
            "--group",
            protocol,
        ]);
        consumer.args(["--consumer-property", &format!("group.protocol={protocol}"), "--consumer-property", "client.id=till"]);
        let _consumer = Process::start(consumer.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()));
        let path = format!("/api/groups/{protocol}");
        let assigned = json!([{ "topic": "orders", "partitions": [0, 1] }]);
        let group = until(&http, &path, |group| group["members"][0]["assignment"] == assigned);
        assert_eq!((&group["protocol"], &group["partitions"][1]["member"]), (&protocol.into(), &group["members"][0]["id"]));
        assert_eq!(fields(named(&http.get("/api/groups").ok()["items"], protocol), "protocol members"), json!([protocol, 1]));
        let body = json!({ "to": "earliest", "topic": "orders", "confirm": protocol });
        assert_eq!(
            column(&http.post(&format!("{path}/reset?dry_run=true"), &body).ok()["members"], "client_id"),
            json!(["till"])
        );
        refused(&http.post(&format!("{path}/reset"), &body), 409, "has members: till at 127.0.0.1.");
        refused(&delete(&http, &path, &json!({ "confirm": protocol })), 409, "has members: till at 127.0.0.1.");
    }
}

#[test]
fn partitions_that_a_member_makes_up_are_left_out() {
    let (broker, http) = with_orders("api-assignment", "group.initial.rebalance.delay.ms=0");
    http.post("/api/groups/g/reset", &json!({ "to": "earliest", "topic": "orders", "confirm": "g" })).ok();
    let mut client = Client::connect(&broker);
    let protocols = vec![join_group::request::Protocols { name: "range".into(), metadata: vec![0; 10].into() }];
    let join = JoinGroupRequest {
        group_id: "g".into(),
        session_timeout_ms: 600_000,
        protocol_type: "consumer".into(),
        protocols,
        ..Default::default()
    };
    let joined = client.ask(&join, 0);
    // Version 0 with two topics, each with 500 partitions.
    let mut bytes = vec![0, 0, 0, 0, 0, 2];
    for topic in ["orders", &"x".repeat(30_000)] {
        bytes.extend(i16::try_from(topic.len()).expect("short").to_be_bytes().into_iter().chain(topic.bytes()));
        bytes.extend([500].into_iter().chain(1..=500).flat_map(i32::to_be_bytes));
    }
    bytes.extend([0; 4]);
    let assignments = vec![sync_group::request::Assignments { member_id: joined.member_id.clone(), assignment: bytes.into() }];
    let sync = SyncGroupRequest {
        group_id: "g".into(),
        generation_id: joined.generation_id,
        member_id: joined.member_id,
        assignments,
        ..Default::default()
    };
    assert_eq!(client.ask(&sync, 0).error_code, 0);
    let dry_run = http.post("/api/groups/g/reset?dry_run=true", &json!({ "to": "latest" }));
    let answers = [http.get("/api/groups/g"), dry_run, http.get("/api/groups")];
    assert_eq!(answers.each_ref().map(|answer| answer.text().len() < 10_000), [true; 3]);
    for answer in &answers[..2] {
        assert_eq!(answer.ok()["members"][0]["assignment"], json!([{ "topic": "orders", "partitions": [1] }]));
    }
}

#[test]
fn bad_input_gets_a_sentence() {
    let (_broker, http) = with_orders("api-input", "");
    for (path, status, words) in [
        ("topics?sort=colour", 400, "sort must be one of name,"),
        ("topics?limit=0", 400, "limit must be from 1 to 1000"),
        ("groups?after=-1", 400, "after must be"),
        ("topics/a%20b%26ends=*/partitions", 400, "INVALID_TOPIC_EXCEPTION"),
        ("topics/none/partitions", 404, "topic none does not exist"),
        ("partitions?problem=noise", 400, "problem must be any, or one of no_leader,"),
        ("brokers/one", 400, "is a number"),
        ("brokers/7", 404, "no broker 7"),
        ("acls?resource_type=cake", 400, "resource_type must be one of TOPIC,"),
        ("acls/why?user=a&operation=write&resource_type=group&name=g", 400, "a group has no operation write"),
        ("acls/why?user=a&operation=read&resource_type=group&name=g", 409, "authorizer.class.name="),
    ] {
        refused(&http.get(&format!("/api/{path}")), status, words);
    }
    let (reset, offset) = ("groups/g/reset?dry_run=true", json!({ "topic": "orders", "partition": 2, "offset": 0 }));
    let acl = |name: &str, host: &str| json!({ "principal": "a", "operation": "read", "resource_type": "topic", "name": name, "host": host });
    for (path, body, status, words) in [
        ("topics", json!([]), 400, "Send a JSON object"),
        ("topics", json!({}), 400, "needs name"),
        ("topics", json!({ "name": "a/b" }), 400, "INVALID_TOPIC_EXCEPTION"),
        ("topics", json!({ "name": "a".repeat(40_000) }), 400, "name must be a text"),
        ("topics", json!({ "name": "a", "replicas": 3 }), 400, "The field replicas is unknown"),
        ("topics", json!({ "name": "a", "partitions": -1 }), 400, "partitions must be at least 1"),
        ("topics", json!({ "name": "a", "partitions": i32::MAX }), 400, "topic a: "),
        ("topics", json!({ "name": "a", "replication_factor": 65_537 }), 400, "too large"),
        ("topics", json!({ "name": "a", "replication_factor": 2 }), 400, "INVALID_REPLICATION_FACTOR"),
        ("topics", json!({ "name": "a", "settings": { "colour": "red" } }), 400, "INVALID_CONFIG"),
        (reset, json!({ "to": "yesterday" }), 400, "to must be one of"),
        (reset, json!({ "to": "time", "time": -2, "topic": "orders" }), 400, "time must be at least 0"),
        (reset, json!({ "to": "earliest", "partition": 0 }), 400, "needs its topic"),
        (reset, json!({ "to": "earliest" }), 404, "Group g does not exist"),
        (reset, json!({ "to": "shift", "by": 1, "topic": "orders" }), 400, "no committed offset to shift"),
        (reset, json!({ "to": "offsets", "offsets": [offset] }), 404, "no partition 2 of topic orders"),
        (reset, json!({ "to": "group", "group": "h" }), 400, "Group h has no committed offsets"),
        ("users", json!({ "name": "a", "password": "" }), 400, "password must be a text"),
        ("acls", acl("sales*", "*"), 400, "write sales with the pattern PREFIXED"),
        ("acls", acl("sales", "example.org"), 400, "host must be an IP address"),
        ("acls", acl("sales", "*"), 409, "SECURITY_DISABLED"),
        ("roles/r/members", json!({ "member": "Role:s" }), 400, "a role can't have roles"),
    ] {
        refused(&http.post(&format!("/api/{path}"), &body), status, words);
    }
    for path in ["/api/acls", "/api/roles"] {
        assert_eq!(fields(&http.get(path).ok(), "items authorizer"), json!([[], false]));
    }
}

/// A broker that checks ACLs and has a listener with SCRAM, and the console of its super user `admin`.
pub fn secured(name: &str) -> (Broker, Http) {
    let (plain, sasl, peers, console) = (free_port(), free_port(), free_port(), format!("127.0.0.1:{}", free_port()));
    let properties = format!(
        "node.id=1\ncontroller.quorum.voters=1@127.0.0.1:{peers}\nottla.console.listener={console}\n\
         listeners=PLAINTEXT://127.0.0.1:{plain},SASL_PLAINTEXT://127.0.0.1:{sasl},CONTROLLER://127.0.0.1:{peers}\n\
         listener.security.protocol.map=CONTROLLER:PLAINTEXT\nsasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512\n\
         offsets.topic.num.partitions=2\n{AUTHORIZER}"
    );
    let broker = Broker::start_with(name, plain, ("broker.properties", &properties), &[]);
    let admin = Http::at(&console).login("admin", broker.print(&["user", "create", "admin"]).trim());
    (broker, admin)
}

#[test]
fn an_administrator_manages_users_acls_and_roles() {
    let (_broker, http) = secured("api-access");
    let made_up = http.post("/api/users", &json!({ "name": "alice" })).ok();
    http.login("alice", made_up["password"].as_str().expect("a password"));
    refused(&http.post("/api/users", &json!({ "name": "alice" })), 409, "already exists");
    assert_eq!(http.patch("/api/users/alice", &json!({ "password": "two words" })).ok()["password"], Value::Null);
    http.login("alice", "two words");
    refused(&http.patch("/api/users/alice", &json!({ "password": "x".repeat(1025) })), 400, "at most 1024 bytes");
    refused(&http.patch("/api/users/bob", &json!({})), 404, "User bob does not exist");
    let users = http.get("/api/users?q=ali").ok();
    assert_eq!(column(&users["items"][0]["mechanisms"], "name"), json!(["SCRAM-SHA-256", "SCRAM-SHA-512"]));

    let why = || http.get("/api/acls/why?user=alice&operation=read&resource_type=topic&name=sales.eu").ok();
    assert_eq!(fields(&why(), "allowed acl note"), json!([false, null, null]));
    let rule = json!({ "principal": "Role:readers", "operations": ["read"], "resource_type": "topic", "name": "sales.", "pattern": "prefixed" });
    let rule = http.post("/api/acls", &rule).ok()["added"][0].clone();
    http.post("/api/roles/readers/members", &json!({ "member": "alice" })).ok();
    assert_eq!(fields(&why(), "allowed acl"), json!([true, rule]));
    let role = http.get("/api/roles").ok()["items"][0].clone();
    assert_eq!(
        (fields(&role, "name rules"), column(&role["members"], "principal")),
        (json!(["readers", [rule]]), json!(["User:alice"]))
    );
    let deny =
        json!({ "principal": "alice", "permission": "deny", "operation": "describe", "resource_type": "topic", "name": "*" });
    let mut deny = http.post("/api/acls", &deny).ok()["added"][0].clone();
    assert_eq!(fields(&why(), "allowed acl"), json!([false, deny]));
    assert_eq!(http.get("/api/acls?resource_type=topic&name=sales.eu").ok()["items"], json!([rule, deny]));
    assert_eq!(http.get("/api/acls?q=SALES").ok()["items"], json!([rule]));
    refused(&delete(&http, "/api/acls", &deny), 400, "confirm");
    deny["confirm"] = "User:alice".into();
    delete(&http, "/api/acls", &deny).ok();
    refused(&delete(&http, "/api/acls", &deny), 404, "does not exist");
    assert_eq!(why()["allowed"], true);

    refused(&delete(&http, "/api/users/admin", &json!({ "confirm": "admin" })), 400, "You are logged in as admin");
    assert_eq!(delete(&http, "/api/users/alice", &json!({ "confirm": "alice" })).ok()["acls_left"], 1);
    delete(&http, "/api/roles/readers/members/alice", &json!({ "confirm": "alice" })).ok();
    assert_eq!((&why()["allowed"], &http.get("/api/users").ok()["total"]), (&false.into(), &1.into()));
}

#[test]
fn a_user_with_few_rights_sees_only_its_own_topics_and_groups() {
    let (broker, admin) = secured("api-rights");
    for name in ["orders", "secret"] {
        admin.post("/api/topics", &json!({ "name": name })).ok();
        produce(&broker, name, 0, 3);
    }
    for (group, topic) in [("billing", "orders"), ("billing", "secret"), ("secret", "orders")] {
        admin.post(&format!("/api/groups/{group}/reset"), &json!({ "to": "earliest", "topic": topic, "confirm": group })).ok();
    }
    for (kind, name) in [("topic", "orders"), ("group", "billing")] {
        admin
            .post("/api/acls", &json!({ "principal": "bob", "operation": "describe", "resource_type": kind, "name": name }))
            .ok();
    }
    admin.post("/api/users", &json!({ "name": "bob", "password": "of bob" })).ok();
    let bob = admin.login("bob", "of bob");
    assert!(admin.get("/api/cluster").text().contains("secret"));
    let seen = |path: &str| {
        let answer = bob.get(&format!("/api/{path}"));
        assert!(!answer.text().contains("secret"), "{path}: {}", answer.text());
        answer.ok()
    };
    let cluster = seen("cluster");
    assert_eq!((fields(&cluster["counts"], "topics groups"), &cluster["voters"]), (json!([1, 1]), &Value::Null));
    assert_eq!(
        fields(&seen("brokers/1"), "state version bytes disk folders settings"),
        json!(["up", null, null, null, null, null])
    );
    assert_eq!(fields(&seen("topics")["items"][0], "name records bytes"), json!(["orders", 3, null]));
    assert_eq!(fields(&seen("topics/orders"), "operations settings"), json!([["DESCRIBE"], null]));
    assert_eq!(fields(&seen("partitions")["items"][0]["replicas"][0], "state end"), json!(["leader", null]));
    assert_eq!(fields(&seen("groups")["items"][0], "name lag lag_seconds"), json!(["billing", 3, null]));
    assert_eq!(seen("groups/billing")["operations"], json!(["DESCRIBE"]));

    let reads = ["topics/secret", "topics/none", "topics/secret/partitions", "groups/secret", "users", "acls", "roles"];
    let changes = [
        bob.get("/api/acls/why?user=bob&operation=describe&resource_type=cluster"),
        bob.post("/api/topics", &json!({ "name": "mine" })),
        bob.post("/api/topics/orders/partitions", &json!({ "partitions": 2 })),
        bob.patch("/api/topics/orders/settings", &json!({ "settings": { "retention.ms": 1 } })),
        delete(&bob, "/api/topics/orders", &json!({ "confirm": "orders" })),
        bob.post("/api/groups/billing/reset", &json!({ "to": "latest", "confirm": "billing" })),
        delete(&bob, "/api/groups/billing", &json!({ "confirm": "billing" })),
        bob.patch("/api/users/admin", &json!({})),
        bob.post("/api/acls", &json!({ "principal": "bob", "operation": "all", "resource_type": "cluster" })),
        bob.post("/api/roles/admins/members", &json!({ "member": "bob" })),
    ];
    for answer in reads.map(|path| bob.get(&format!("/api/{path}"))).iter().chain(&changes) {
        refused(answer, 403, "_AUTHORIZATION_FAILED");
    }
}

#[test]
fn a_reset_that_is_refused_for_one_topic_changes_no_other() {
    let (broker, admin) = secured("api-half");
    let allow = |operation: &str, kind: &str, name: &str| {
        admin.post("/api/acls", &json!({ "principal": "bob", "operation": operation, "resource_type": kind, "name": name })).ok()
    };
    for (topic, operation) in [("orders", "read"), ("secret", "describe")] {
        admin.post("/api/topics", &json!({ "name": topic })).ok();
        produce(&broker, topic, 0, 3);
        admin.post("/api/groups/g/reset", &json!({ "to": "earliest", "topic": topic, "confirm": "g" })).ok();
        allow(operation, "topic", topic);
    }
    allow("read", "group", "g");
    admin.post("/api/users", &json!({ "name": "bob", "password": "of bob" })).ok();
    let answer = admin.login("bob", "of bob").post("/api/groups/g/reset", &json!({ "to": "latest", "confirm": "g" }));
    refused(&answer, 403, "TOPIC_AUTHORIZATION_FAILED");
    assert_eq!(column(&admin.get("/api/groups/g").ok()["partitions"], "committed"), json!(["0", "0"]));
}
