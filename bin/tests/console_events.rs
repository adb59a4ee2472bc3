//! Tests the web console's API for the timeline of cluster events, and for the metrics of the last hour.

use crate::broker::http::Http;
use crate::broker::{Broker, ottla};
use crate::console_api::{fields, produce, secured, until};
use crate::console_cluster::three;
use serde_json::{Value, json};
use std::io::BufRead;

/// The events of one kind in an answer.
fn of<'a>(answer: &'a Value, kind: &str) -> Vec<&'a Value> {
    answer["items"].as_array().into_iter().flatten().filter(|item| item["kind"] == kind).collect()
}

/// The sentences of the events that this query selects.
fn texts(http: &Http, query: &str) -> Vec<String> {
    let answer = http.get(&format!("/api/events?{query}")).ok();
    answer["items"].as_array().into_iter().flatten().filter_map(|item| Some(item["text"].as_str()?.to_owned())).collect()
}

/// Waits until this preferred replica leads a partition of the topic. On a busy machine, another one may win the first election.
fn let_lead(broker: &Broker, http: &Http, topic: &str, leader: i64) {
    until(http, &format!("/api/topics/{topic}/partitions"), |answer| {
        let leads = answer["items"].as_array().into_iter().flatten().any(|partition| partition["leader"] == leader);
        if !leads {
            broker.tool(&["kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions"]);
        }
        leads
    });
}

#[test]
fn changes_name_their_author_and_the_old_value_without_an_authorizer() {
    let (broker, http) = Broker::with_console("events-changes", "offsets.topic.num.partitions=1");
    broker.print(&["topic", "create", "orders", "--partitions", "1"]);
    produce(&broker, "orders", 0, 3);
    for value in ["60000", "70000"] {
        http.patch("/api/topics/orders/settings?dry_run=true", &json!({ "settings": { "retention.ms": "1" } })).ok();
        http.patch("/api/topics/orders/settings", &json!({ "settings": { "retention.ms": value } })).ok();
    }
    assert_eq!(http.post("/api/topics", &json!({ "name": "orders" })).status, 409);
    for to in ["earliest", "latest"] {
        http.post("/api/groups/billing/reset", &json!({ "to": to, "topic": "orders", "confirm": "billing" })).ok();
    }
    broker.print(&["kafka-consumer-groups", "--delete", "--group", "billing"]);
    broker.print(&["kafka-topics", "--delete", "--topic", "orders"]);
    let expected = [
        "User:ANONYMOUS created topic orders with 1 partitions and replication factor 1",
        "User:ANONYMOUS changed retention.ms of topic orders: (not set) -> 60000",
        "User:ANONYMOUS changed retention.ms of topic orders: 60000 -> 70000",
        "User:ANONYMOUS set offsets of group billing for topic orders: 0: none -> 0",
        "User:ANONYMOUS set offsets of group billing for topic orders: 0: 0 -> 3",
        "User:ANONYMOUS deleted topic orders",
    ];
    assert_eq!(texts(&http, "topic=orders&kind=topic_created,topic_setting_changed,offsets_set,topic_deleted"), expected);
    let deleted = http.get("/api/events?kind=group_deleted").ok();
    assert_eq!(deleted["items"][0]["fields"], json!({ "who": "User:ANONYMOUS", "address": "127.0.0.1", "group": "billing" }));
    assert_eq!(texts(&http, "limit=1"), [expected[5]]);
    assert_eq!(texts(&http, "until=1"), Vec::<String>::new());
    for query in ["events?kind=nothing", "events?since=x", "events?topic=a%26b", "series?name=nothing", "series?step=1.5"] {
        assert_eq!(http.get(&format!("/api/{query}")).status, 400, "{query}");
    }
    for number in [i64::MIN, -1, 0, i64::MAX] {
        http.get(&format!("/api/events?since={number}&until={number}&limit={number}")).ok();
        http.get(&format!("/api/series?since={number}&until={number}&step={number}")).ok();
    }
}

#[test]
fn events_outlive_a_kill_and_a_torn_line_and_other_readers_of_the_folder_ignore_them() {
    let (mut broker, http) = Broker::with_console("events-ring", "");
    broker.print(&["topic", "create", "orders", "--partitions", "200"]);
    let is_written = |text: String| text.contains("leaders_changed");
    let file = broker.folder.join("data/events.jsonl");
    until(&http, "/api/events", |_| std::fs::read_to_string(&file).is_ok_and(is_written));
    let won = |answer: &Value| {
        let counts = of(answer, "leaders_changed").into_iter().filter_map(|count| count["fields"]["partitions"].as_u64());
        of(answer, "leader_changed").len() as u64 + counts.sum::<u64>()
    };
    until(&http, "/api/events", |answer| won(answer) == 200);
    broker.restart_after(|_| {
        let whole = std::fs::read(&file).expect("it is there");
        std::fs::write(&file, [&whole[..], &whole[..60]].concat()).expect("writable");
        let verified = ottla().args(["log", "verify"]).arg(file.parent().expect("a folder")).output().expect("it runs");
        assert!(verified.status.success(), "{verified:?}");
    });
    let answer = until(&http, "/api/events?kind=broker_started,topic_created", |answer| of(answer, "broker_started").len() == 2);
    let numbers = [0, 1, 2].map(|place| answer["items"][place]["number"].as_u64().expect("a number"));
    assert!(numbers[0] == 1 && numbers[2] > numbers[1] + 1, "{answer}");
    assert_eq!(answer["items"][2]["fields"]["logs"], 201);
}

#[test]
fn the_survivors_report_a_killed_broker_and_each_election_once() {
    let ([first, mut second, third], http) = three("events-kill", "replica.lag.time.max.ms=2000");
    http.post("/api/topics", &json!({ "name": "orders", "partitions": 3, "replication_factor": 3 })).ok();
    (0..3).for_each(|partition| produce(&first, "orders", partition, 1));
    let_lead(&first, &http, "orders", 3);
    let (_, stream) = http.with("Accept", "text/event-stream").open("GET", "/api/events?kind=broker_gone", b"");
    third.signal("KILL");
    let mut sent = stream.lines().map_while(Result::ok).filter_map(|line| line.strip_prefix("data: ")?.parse::<Value>().ok());
    assert!(sent.any(|event| event["fields"]["peer"] == 3), "the stream ends early");

    let is_from_third = |event: &&Value| event["fields"]["from"] == 3;
    let is_seen_twice = |event: &Value| event["seen_by"] == json!([1, 2]);
    let answer = until(&http, "/api/events", |answer| {
        of(answer, "leader_changed").into_iter().filter(is_from_third).any(is_seen_twice) && !of(answer, "isr_shrank").is_empty()
    });
    assert_eq!(answer["silent"][0]["broker"], 3);
    assert_eq!(of(&answer, "broker_gone").into_iter().filter(|event| event["fields"]["peer"] == 3).count(), 1, "{answer}");
    let election = of(&answer, "leader_changed").into_iter().rfind(is_from_third).expect("found above");
    assert_eq!((&election["broker"], &election["fields"]["topic"]), (&election["fields"]["to"], &json!("orders")));
    assert!(["disconnect", "silence"].map(Value::from).contains(&election["fields"]["cause"]), "{election}");
    let mut elections: Vec<String> =
        of(&answer, "leader_changed").iter().map(|event| fields(&event["fields"], "topic partition epoch").to_string()).collect();
    elections.sort();
    assert!(elections.windows(2).all(|pair| pair[0] != pair[1]), "{elections:?}");

    second.signal("KILL");
    until(&http, "/api/events?kind=leaderless", |answer| answer["items"][0].is_object());
    second.restart();
    until(&http, "/api/events", |answer| !of(answer, "leaders_known").is_empty() && !of(answer, "broker_back").is_empty());
}

#[test]
fn a_move_and_a_graceful_stop_are_on_the_timeline() {
    let ([first, mut second, _third], http) = three("events-move", "");
    first.print(&["kafka-topics", "--create", "--topic", "wide", "--replica-assignment", "2:1:3"]);
    produce(&first, "wide", 0, 5);
    let_lead(&first, &http, "wide", 2);
    second.signal("TERM");
    until(&http, "/api/events", |answer| answer["silent"][0]["broker"] == 2);
    second.restart();
    until(&http, "/api/events?kind=leader_changed", |answer| {
        of(answer, "leader_changed").iter().any(|event| fields(&event["fields"], "from cause") == json!([2, "stop"]))
    });
    first.print(&["kafka-topics", "--delete", "--topic", "wide"]);
    first.print(&["cluster", "wait", "--brokers", "3"]);

    // A leader reports a step of a move only if it learns of it from the controller's log first. The active controller always does.
    let leader = until(&http, "/api/cluster", |cluster| cluster["controller"].is_i64())["controller"].as_i64().expect("checked");
    let (old, new) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    first.print(&["kafka-topics", "--create", "--topic", "orders", "--replica-assignment", &format!("{leader}:{old}")]);
    produce(&first, "orders", 0, 5);
    let_lead(&first, &http, "orders", leader);
    first.print(&["cluster", "drain", &old.to_string()]);
    let steps = ["replica_added", "replica_caught_up", "replica_removed"];
    let answer = until(&http, "/api/events?topic=orders", |answer| steps.iter().all(|kind| !of(answer, kind).is_empty()));
    assert_eq!(
        of(&answer, "partition_reassigned")[0]["text"],
        format!("User:ANONYMOUS reassigned orders-0: {leader},{old} -> {leader},{new}")
    );
    assert_eq!(steps.map(|kind| of(&answer, kind)[0]["fields"]["peer"].clone()), [new, new, old]);
}

#[test]
fn a_reader_sees_only_what_its_acls_cover_and_no_event_has_a_password() {
    let (broker, admin) = secured("events-acls");
    admin.post("/api/users", &json!({ "name": "alice", "password": "her-own-secret" })).ok();
    let alice = admin.login("alice", "her-own-secret");
    assert_eq!([alice.get("/api/events").status, alice.get("/api/series").status], [403, 403]);
    for (topic, group) in [("open", "readers"), ("secret", "spies")] {
        admin.post("/api/topics", &json!({ "name": topic })).ok();
        admin.patch(&format!("/api/topics/{topic}/settings"), &json!({ "settings": { "retention.ms": "60000" } })).ok();
        admin.post(&format!("/api/groups/{group}/reset"), &json!({ "to": "earliest", "topic": "open", "confirm": group })).ok();
    }
    for (kind, name) in [("cluster", "kafka-cluster"), ("topic", "open"), ("group", "readers")] {
        admin
            .post("/api/acls", &json!({ "principal": "alice", "operation": "describe", "resource_type": kind, "name": name }))
            .ok();
    }
    let (hers, all) = (alice.get("/api/events").ok(), admin.get("/api/events").ok());
    let has = |answer: &Value| {
        ["secret", "spies", "retention.ms", "readers", "topic open"].map(|word| answer.to_string().contains(word))
    };
    assert_eq!((has(&hers), has(&all)), ([false, false, false, true, true], [true; 5]), "{hers}");
    assert_eq!((of(&hers, "acl_changed").len(), &of(&hers, "acl_changed")[0]["fields"]["who"]), (3, &json!("User:admin")));
    assert!(of(&all, "user_changed").iter().any(|event| event["text"].to_string().contains("password of alice")), "{all}");
    let file = std::fs::read_to_string(broker.folder.join("data/events.jsonl")).expect("it is there");
    assert!(!file.contains("her-own-secret") && !all.to_string().contains("her-own-secret"));
}

#[test]
fn the_figures_of_all_brokers_add_up() {
    let ([first, _second, _third], http) = three("events-series", "");
    http.post("/api/topics", &json!({ "name": "orders", "partitions": 3, "replication_factor": 3 })).ok();
    let last = |answer: &Value, name: &str| answer["series"][name]["total"].as_array()?.last()?.as_f64();
    let path = "/api/series?name=leaders,replicas&since=-5000";
    let answer = until(&http, path, |answer| (last(answer, "leaders"), last(answer, "replicas")) == (Some(3.0), Some(9.0)));
    assert_eq!(answer["series"]["replicas"]["brokers"]["2"].as_array().and_then(|values| values.last()), Some(&json!(3.0)));
    produce(&first, "orders", 0, 100);
    let is_seen = |series: &Value| series["total"].as_array().into_iter().flatten().any(|value| value.as_f64() > Some(0.0));
    let busy =
        ["records_in", "bytes_in", "produce_p99_ms", "fsync_p99_ms", "replication_bytes_out", "cpu_percent", "memory_bytes"];
    let all = until(&http, "/api/series?since=-120000", |answer| busy.iter().all(|name| is_seen(&answer["series"][name])));
    assert_eq!(all["times"].as_array().map(Vec::len), all["series"]["log_bytes"]["total"].as_array().map(Vec::len));
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/book/src/http-api.md")).expect("the book is there");
    for name in all["series"].as_object().expect("figures").keys() {
        assert!(page.contains(&format!("`{name}`")), "the book lacks {name}");
    }
}
