//! Tests the web console's API while brokers of a cluster are dead or frozen, and while replicas move.

use crate::broker::http::Http;
use crate::broker::{Broker, free_port};
use crate::console_api::{column, fields, produce, until};
use serde_json::{Value, json};

/// Three brokers, and the console of the first one, when all are up.
pub fn three(name: &str, settings: &str) -> ([Broker; 3], Http) {
    let ports = [1, 2, 3].map(|id| (id, free_port(), free_port(), free_port()));
    let voters = ports.map(|(id, _, peers, _)| format!("{id}@127.0.0.1:{peers}")).join(",");
    let start = |(id, clients, peers, console): (i32, u16, u16, u16)| {
        let properties = format!(
            "node.id={id}\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\ncontroller.quorum.voters={voters}\n\
             ottla.console.listener=127.0.0.1:{console}\nbroker.rack=rack-{id}\noffsets.topic.num.partitions=3\n{settings}"
        );
        Broker::start_with(&format!("{name}-{id}"), clients, ("broker.properties", &properties), &[])
    };
    // A broker is ready only when a second one runs.
    let brokers = std::thread::scope(|scope| {
        ports.map(|ports| scope.spawn(move || start(ports))).map(|broker| broker.join().expect("it starts"))
    });
    let http = Http::at(&format!("127.0.0.1:{}", ports[0].3));
    until(&http, "/api/cluster", |cluster| cluster["counts"]["brokers_up"] == 3);
    (brokers, http)
}

fn replica(partition: &Value, broker: i32) -> &Value {
    partition["replicas"].as_array().into_iter().flatten().find(|replica| replica["broker"] == broker).unwrap_or(&Value::Null)
}

#[test]
fn a_dead_or_frozen_broker_is_down_before_it_is_fenced_and_the_rest_still_shows() {
    // The controller fences no broker during this test.
    let ([first, second, third], http) = three("api-dead", "broker.session.timeout.ms=600000");
    http.post("/api/topics", &json!({ "name": "safe", "replication_factor": 3, "settings": { "min.insync.replicas": 3 } })).ok();
    http.post("/api/topics", &json!({ "name": "single", "partitions": 3, "replication_factor": 1 })).ok();
    (0..3).for_each(|partition| produce(&first, "single", partition, 5));
    http.post("/api/groups/billing/reset", &json!({ "to": "earliest", "topic": "single", "confirm": "billing" })).ok();
    let well =
        until(&http, "/api/cluster", |cluster| cluster["health"]["level"] == "well" && cluster["voters"] == json!([1, 2, 3]));
    assert_eq!(well["health"]["sentence"], "All 3 brokers are up, and all replicas are in sync.");
    assert_eq!(fields(&well["brokers"][2], "address rack version"), json!([third.address, "rack-3", env!("CARGO_PKG_VERSION")]));

    for signal in ["STOP", "KILL"] {
        third.signal(signal);
        assert_eq!(
            fields(&http.get("/api/cluster").ok()["brokers"][2], "address state version"),
            json!([third.address, "down", null])
        );
        let sentence = "Broker 3 is down, and 1 partition has no leader.";
        until(&http, "/api/cluster", |cluster| cluster["health"] == json!({ "level": "ill", "sentence": sentence }));
        assert_eq!(fields(&http.get("/api/brokers/3").ok(), "state folders settings"), json!(["down", null, null]));
        let topic = until(&http, "/api/topics/single", |topic| topic["records"] == 10);
        assert_eq!(fields(&topic, "health without_leader is_partial"), json!(["ill", 1, true]));
        let groups = until(&http, "/api/groups", |groups| groups["items"][0]["lag"] == 10);
        assert_eq!((&groups["items"][0]["is_partial"], &groups["silent_brokers"]), (&true.into(), &json!([3])));
        until(&http, "/api/groups/billing", |group| group["lag"] == 10 && group["partitions"][2].is_object());
        let safe = until(&http, "/api/partitions?problem=under_min_isr&q=safe", |list| list["total"] == 1)["items"][0].clone();
        assert_eq!(fields(replica(&safe, 3), "state in_sync lacks"), json!(["down", false, null]));
        assert_eq!(http.get("/api/partitions").ok()["items"][0]["problems"], json!(["no_leader"]));
        if signal == "STOP" {
            third.signal("CONT");
            until(&http, "/api/cluster", |cluster| cluster["health"]["level"] == "well");
        }
    }

    second.signal("KILL");
    let alone = until(&http, "/api/cluster", |cluster| cluster["controller"].is_null());
    assert!(alone["health"]["sentence"].to_string().contains("Brokers 2 and 3 are down, no controller is active"), "{alone}");
    assert_eq!(column(&alone["brokers"], "state"), json!(["up", "down", "down"]));
    for path in ["topics", "topics/safe", "topics/safe/partitions", "partitions", "groups", "brokers/1"] {
        http.get(&format!("/api/{path}")).ok();
    }
}

#[test]
fn a_fenced_broker_stays_in_the_list_and_its_partitions_block_a_reset() {
    let ([first, _second, mut third], http) = three("api-fenced", "broker.session.timeout.ms=4000");
    http.post("/api/topics", &json!({ "name": "single", "partitions": 3, "replication_factor": 1 })).ok();
    let reset = || http.post("/api/groups/billing/reset?dry_run=true", &json!({ "to": "earliest", "topic": "single" }));
    until(&http, "/api/topics/single", |topic| topic["is_partial"] == false);
    reset().ok();
    third.signal("KILL");
    until(&http, "/api/groups", |groups| {
        groups["silent_brokers"] == json!([]) && !first.tool(&["cluster", "status"]).status.success()
    });
    assert_eq!(fields(&http.get("/api/cluster").ok()["brokers"][2], "id address state"), json!([3, third.address, "down"]));
    assert_eq!(reset().refusal(), (503, "LEADER_NOT_AVAILABLE".to_owned()));
    third.restart();
    until(&http, "/api/cluster", |cluster| cluster["health"]["level"] == "well");
}

#[test]
fn a_moving_replica_shows_how_much_it_lacks() {
    let ([first, _second, _third], http) = three("api-moving", "");
    let settings = json!({ "leader.replication.throttled.replicas": "*" });
    http.post("/api/topics", &json!({ "name": "orders", "replication_factor": 1, "settings": settings })).ok();
    first.feed(&["produce", "orders", "--batch", "100"], &format!("{}\n", "x".repeat(1000)).repeat(5000));
    first.print(&["config", "set", "--all-brokers", "leader.replication.throttled.rate=1000"]);
    let from = http.get("/api/partitions").ok()["items"][0]["leader"].to_string();
    let _drain = crate::broker::Process::start(&mut first.command(&["cluster", "drain", &from]));
    let moving = until(&http, "/api/partitions?problem=moving", |list| {
        list["items"][0]["replicas"].as_array().is_some_and(|all| all.len() == 2 && all.iter().all(|one| one["lacks"].is_i64()))
    });
    let partition = &moving["items"][0];
    assert_eq!(partition["reassignment"]["removing"].to_string(), format!("[{from}]"));
    assert_eq!(fields(partition, "problems health"), json!([["moving"], "well"]));
    assert_eq!(fields(&http.get("/api/topics/orders").ok(), "under_replicated replication_factor"), json!([0, 1]));
    assert_eq!(http.get("/api/cluster").ok()["counts"]["under_replicated"], 0);
    let to = partition["reassignment"]["adding"][0].to_string();
    let arriving = replica(partition, to.parse().expect("an id"));
    assert!(arriving["state"] == "moving" && arriving["lacks"].as_i64() > Some(0), "{partition}");
    let total = |query: String| http.get(&format!("/api/partitions?{query}")).ok()["total"].clone();
    assert_eq!((total(format!("broker={to}")), total(format!("leader={to}"))), (1.into(), 0.into()));
}
