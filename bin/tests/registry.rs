//! Tests the schema registry of real brokers: logins and ACLs, the validation of produced records, brokers that race and die, and
//! hostile schemas. `bin/registry` has the tests of the API itself, and the lane `schemas` those with Confluent's clients.

use crate::broker::http::{Answer, Http};
use crate::broker::{Broker, folder, free_port};
use crate::secured::Secured;
use crate::tls::eventually;
use base64::Engine;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::process::Stdio;
use std::time::{Duration, Instant};

fn with_registry(name: &str, settings: &str) -> (Broker, Http) {
    let address = format!("127.0.0.1:{}", free_port());
    (Broker::start_set(name, &format!("ottla.registry.listener={address}\n{settings}")), Http::at(&address))
}

/// Three brokers. Each joins the cluster of the first, and becomes a controller.
fn cluster(name: &str) -> Vec<(Broker, Http)> {
    let peers = [free_port(), free_port(), free_port()];
    let voters: Vec<String> = (1..).zip(peers).map(|(id, port)| format!("{id}@127.0.0.1:{port}")).collect();
    let member = |id: usize| {
        let (clients, registry) = (free_port(), format!("127.0.0.1:{}", free_port()));
        let properties = format!(
            "node.id={id}\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{}\ncontroller.quorum.voters={}\n\
             ottla.metrics.listener=off\nottla.console.listener=off\nottla.registry.listener={registry}",
            peers[id - 1],
            voters.join(",")
        );
        (Broker::start_with(&format!("{name}-{id}"), clients, ("broker.properties", &properties), &[]), Http::at(&registry))
    };
    std::thread::scope(|scope| [1, 2, 3].map(|id| scope.spawn(move || member(id))).map(|it| it.join().expect("it starts")).into())
}

fn fixed(size: usize) -> Value {
    json!({ "schema": format!(r#"{{"type":"fixed","name":"F","size":{size}}}"#) })
}

fn register(http: &Http, subject: &str, body: &Value) -> Answer {
    http.post(&format!("/subjects/{subject}/versions"), body)
}

fn code(answer: &Answer) -> (u16, Value) {
    (answer.status, answer.json()["error_code"].clone())
}

/// Sends a request from a loopback address, and reads nothing.
fn send_from(from: [u8; 4], to: &str, request: &str) -> TcpStream {
    use rustix::net::{AddressFamily, SocketType, bind, connect, socket};
    let socket = socket(AddressFamily::INET, SocketType::STREAM, None).expect("a socket");
    bind(&socket, &SocketAddr::from((from, 0))).expect("loopback");
    connect(&socket, &to.parse::<SocketAddr>().expect("an address")).expect("the registry listens");
    let mut stream = TcpStream::from(socket);
    stream.write_all(request.as_bytes()).expect("the request is small");
    stream
}

/// Produces one value, and returns the tool's error.
fn produce(broker: &Broker, topic: &str, value: &[u8]) -> Option<String> {
    produce_with(broker, &[topic], value)
}

fn produce_with(broker: &Broker, words: &[&str], value: &[u8]) -> Option<String> {
    let mut command = broker.command(&[&["produce"], words].concat());
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it was built");
    child.stdin.take().expect("piped").write_all(&[value, b"\n"].concat()).expect("the tool reads its input");
    let output = child.wait_with_output().expect("the tool ends");
    (!output.status.success()).then(|| String::from_utf8_lossy(&output.stderr).into_owned())
}

#[test]
fn a_topic_with_validation_takes_only_the_ids_of_its_subject() {
    let (mut broker, http) = with_registry("registry-validation", "");
    assert_eq!((http.get("/subjects").ok(), broker.print(&["topic", "list"]).contains("_schemas")), (json!([]), false));
    broker.print(&["topic", "create", "orders", "--config", "confluent.value.schema.validation=true"]);
    let refuses = |broker: &Broker, value: &[u8], reason: &str| {
        let error = produce(broker, "orders", value).unwrap_or_default();
        assert!(error.contains("INVALID_RECORD") && error.contains(reason), "{error}");
    };
    refuses(&broker, b"\0\0\0\0\x01a", "schema id 1, which is not registered under the subject orders-value");
    assert_eq!(
        [("orders-value", 1), ("other", 2)].map(|(it, size)| register(&http, it, &fixed(size)).ok()["id"].clone()),
        [1, 2]
    );
    assert_eq!(produce(&broker, "orders", b"\0\0\0\0\x01a"), None);
    broker.restart();
    assert_eq!(produce(&broker, "orders", b"\0\0\0\0\x01a"), None);
    refuses(&broker, b"\0\0\0\0\x02a", "schema id 2");
    refuses(&broker, b"text", "does not begin with a schema id");
    let line = "the broker refuses a batch without a registered schema";
    eventually(|| broker.log(), || broker.log().lines().any(|it| it.contains(line) && it.contains("orders")));
    let any_subject = "confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject.RecordNameStrategy";
    broker.print(&["config", "set", "--topic", "orders", any_subject]);
    assert_eq!(produce(&broker, "orders", b"\0\0\0\0\x02a"), None);
    refuses(&broker, b"\0\0\0\0\x03a", "schema id 3");
}

#[test]
fn two_forms_of_a_protobuf_file_share_an_id_only_if_their_message_indexes_are_equal() {
    let (_broker, http) = with_registry("registry-indexes", "");
    // The second form is the text of protoc's descriptor, in which the map's entry has the index 0.
    let entry = "message MEntry { option map_entry = true; string key = 1; int32 value = 2; }";
    let forms = ["map<string, int32> m = 1;".to_owned(), format!("repeated MEntry m = 1; {entry}")];
    let ids = |subject: &str, query: &str, nested: &str| {
        forms.clone().map(|form| {
            let body =
                json!({ "schemaType": "PROTOBUF", "schema": format!("syntax = 'proto3'; message M {{ {form} {nested} }}") });
            http.post(&format!("/subjects/{subject}/versions{query}"), &body).ok()["id"].clone()
        })
    };
    assert_eq!(ids("nested", "", "message Credit {}"), [1, 2]);
    assert_eq!(ids("flat", "", ""), [3, 3]);
    assert_eq!(ids("normalized", "?normalize=true", "message Debit {}"), [4, 4]);
    http.send("PUT", "/config/by-setting", br#"{"normalize":true}"#).ok();
    assert_eq!(ids("by-setting", "", "message Refund {}"), [5, 6]);
}

#[test]
fn users_log_in_and_need_no_right_on_the_topic_of_the_registry() {
    let (address, audit) = (format!("127.0.0.1:{}", free_port()), folder("registry-acls-log").join("audit.log"));
    let console = format!("127.0.0.1:{}", free_port());
    let settings =
        format!("ottla.registry.listener={address}\nottla.console.listener={console}\nottla.audit.log.file={}", audit.display());
    let secured = Secured::start("registry-acls", &settings);
    let as_user = |name: &str, password: &str| {
        let login = base64::engine::general_purpose::STANDARD.encode(format!("{name}:{password}"));
        Http::at(&address).with("Authorization", &format!("Basic {login}"))
    };
    assert_eq!([Http::at(&address).get("/subjects").status, as_user("admin", "wrong").get("/subjects").status], [401, 401]);
    assert!(Http::at(&address).get("/v1/metadata/id").ok()["scope"]["clusters"]["kafka-cluster"].is_string());
    Http::at(&console)
        .login("admin", &secured.password())
        .post("/api/users", &json!({ "name": "ann", "password": "a long password" }))
        .ok();
    let ann = as_user("ann", "a long password");
    assert_eq!(code(&register(&ann, "orders-value", &fixed(1))), (403, json!(40301)));
    secured.broker.print(&["acl", "allow", "ann", "--topic", "orders", "--operation", "write"]);
    assert_eq!(register(&ann, "orders-value", &fixed(1)).ok()["id"], 1);
    assert_eq!((code(&ann.get("/schemas/ids/1")), ann.get("/subjects").ok()), ((403, json!(40301)), json!([])));
    secured.broker.print(&["acl", "allow", "ann", "--topic", "orders", "--operation", "read"]);
    assert_eq!(ann.get("/schemas/ids/1").ok()["schema"], fixed(1)["schema"]);
    let has = |event: &str| {
        let lines = std::fs::read_to_string(&audit).unwrap_or_default();
        lines
            .lines()
            .any(|line| [event, "User:ann", "POST /subjects/orders-value/versions"].iter().all(|word| line.contains(word)))
    };
    let is_written = || {
        std::thread::sleep(Duration::from_millis(50));
        has("schema registry changed") && has("schema registry denied")
    };
    assert!(std::iter::repeat_with(is_written).take(200).any(|is_written| is_written));
    let _ = std::fs::remove_dir_all(audit.parent().expect("it has a folder"));
}

#[test]
fn wrong_passwords_delay_only_their_own_address() {
    let address = format!("127.0.0.1:{}", free_port());
    let settings = format!("ottla.registry.listener={address}\nconnection.failed.authentication.delay.ms=100000");
    let secured = Secured::start("registry-guesses", &settings);
    let login =
        |password: &str| format!("Basic {}", base64::engine::general_purpose::STANDARD.encode(format!("admin:{password}")));
    let guess = format!("GET /subjects HTTP/1.1\r\nHost: x\r\nAuthorization: {}\r\n\r\n", login("a guess"));
    let _guesses: Vec<TcpStream> = (0..4).map(|_| send_from([127, 0, 0, 2], &address, &guess)).collect();
    let user = Http::at(&address).with("Authorization", &login(&secured.password()));
    assert_eq!([(); 2].map(|()| user.get("/subjects").status), [200; 2]);
}

#[test]
fn web_pages_and_read_only_visitors_change_nothing() {
    let (_broker, http) = with_registry("registry-visitors", "ottla.console.anonymous=read");
    assert_eq!(code(&register(&http, "a", &fixed(1))), (403, json!(40301)));
    assert_eq!(http.post("/compatibility/subjects/a/versions", &fixed(1)).ok()["is_compatible"], true);
    let elsewhere = http.with("Host", "registry.example.com");
    let statuses = [http.with("Origin", "http://example.com"), elsewhere.with("User-Agent", "Mozilla/5.0"), elsewhere];
    assert_eq!(statuses.map(|http| http.get("/subjects").status), [403, 403, 200]);
}

#[test]
fn the_registry_writes_only_to_a_topic_that_keeps_its_records() {
    let (broker, http) = with_registry("registry-policy", "");
    broker.print(&["topic", "create", "_schemas", "--partitions", "1"]);
    let refused = register(&http, "a", &fixed(1));
    assert!(code(&refused) == (500, json!(50001)) && refused.text().contains("set cleanup.policy=compact"), "{}", refused.text());
    broker.print(&["config", "set", "--topic", "_schemas", "cleanup.policy=compact"]);
    assert_eq!(register(&http, "a", &fixed(1)).ok()["id"], 1);
    assert!(broker.sentence(&["topic", "delete", "_schemas"], 1).contains("add --force"));
    broker.print(&["topic", "delete", "_schemas", "--force"]);
    assert_eq!(register(&http, "b", &fixed(2)).ok()["version"], 1);
    assert_eq!(http.get("/subjects").ok(), json!(["b"]));
}

#[test]
fn a_broker_that_no_client_asks_misses_no_deletion() {
    let (broker, http) = with_registry("registry-idle", "log.cleaner.backoff.ms=20");
    register(&http, "gone", &fixed(1)).ok();
    broker.print(&[
        "config",
        "set",
        "--topic",
        "_schemas",
        "segment.ms=1",
        "delete.retention.ms=1",
        "min.cleanable.dirty.ratio=0",
    ]);
    // These are the records of another broker.
    let write =
        |line: &str| produce_with(&broker, &["_schemas", "--key-separator", "|", "--null-marker", "NULL"], line.as_bytes());
    assert_eq!(write(r#"{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1}|NULL"#), None);
    let began = Instant::now();
    while broker
        .print(&["consume", "_schemas", "--from-beginning", "--timeout-ms", "300", "--key-separator", "|"])
        .contains("gone")
    {
        assert!(began.elapsed() < Duration::from_secs(60), "compaction leaves the tombstone");
        assert_eq!(write(r#"{"keytype":"NOOP","magic":0}|NULL"#), None);
    }
    assert_eq!(http.get("/subjects?deleted=true").ok(), json!([]));
}

#[test]
fn a_broker_without_a_controller_does_not_claim_that_the_registry_is_empty() {
    let mut brokers = cluster("registry-alone");
    assert_eq!(code(&brokers[0].1.get("/schemas/ids/1")), (404, json!(40403)));
    brokers.truncate(1);
    let began = Instant::now();
    while code(&brokers[0].1.get("/schemas/ids/1")) != (500, json!(50001)) {
        assert!(began.elapsed() < Duration::from_secs(60), "the lone broker still says that the id is unknown");
        std::thread::sleep(Duration::from_millis(50));
    }
}

#[test]
fn an_id_means_one_schema_while_clients_race_and_brokers_die() {
    let mut brokers = cluster("registry-race");
    let https: Vec<Http> = brokers.iter().map(|(_, http)| http.clone()).collect();
    let mut sizes = BTreeMap::new();
    for victim in 0..3 {
        // Four clients at the two other brokers. They register the same schemas, under shared subjects and under their own.
        let client = |number: usize| {
            let http = &https[(victim + 1 + number % 2) % 3];
            let one = |size: usize| {
                let subject = format!("s{size}-{}", number / 2 * (size % 2));
                let id = register(http, &subject, &fixed(size)).ok()["id"].as_i64().expect("an id");
                (id, size, subject)
            };
            (100 * victim + 1..).take(25).map(one).collect::<Vec<_>>()
        };
        let answers = std::thread::scope(|scope| {
            let clients = [0, 1, 2, 3].map(|number| scope.spawn(move || client(number)));
            let began = Instant::now();
            while https[victim].get(&format!("/subjects/s{}-0/versions", 100 * victim + 3)).status != 200 {
                assert!(began.elapsed() < Duration::from_secs(60), "the clients make no progress");
                std::thread::sleep(Duration::from_millis(5));
            }
            brokers[victim].0.restart();
            clients.map(|client| client.join().expect("each registration succeeds"))
        });
        for (id, size, subject) in answers.into_iter().flatten() {
            assert_eq!(*sizes.entry(id).or_insert(size), size, "the id {id} has two schemas");
            assert_eq!(https[victim].get(&format!("/subjects/{subject}/versions")).ok(), json!([1]));
        }
    }
    assert_eq!(sizes.len(), 75, "each schema has one id");
    for ((id, size), http) in sizes.iter().zip(https.iter().cycle()) {
        assert_eq!(http.get(&format!("/schemas/ids/{id}")).ok()["schema"], fixed(*size)["schema"]);
    }
    // Without a majority, a broker serves what it has, and does not claim that the rest is missing.
    brokers.truncate(1);
    assert_eq!(https[0].get("/subjects/s1-0/versions").ok(), json!([1]));
    let is_honest = || code(&https[0].get("/schemas/ids/999")) == (500, json!(50001));
    let began = Instant::now();
    while !is_honest() {
        assert!(began.elapsed() < Duration::from_secs(60), "the lone broker still says that the id is unknown");
        std::thread::sleep(Duration::from_millis(50));
    }
    assert_eq!(https[0].get("/subjects/s1-0/versions").ok(), json!([1]));
}

#[test]
fn hostile_schemas_get_an_error_and_take_little_memory() {
    let (broker, http) = with_registry("registry-hostile", "");
    let nested = |open: &str, middle: &str, close: &str, times| format!("{}{middle}{}", open.repeat(times), close.repeat(times));
    let laughs = |last: &str| {
        let level = |at: usize| {
            format!(r##""d{at}":{{"anyOf":[{{"$ref":"#/$defs/d{0}"}},{{"not":{{"$ref":"#/$defs/d{0}"}}}}]}},"##, at + 1)
        };
        format!(
            r##"{{"$ref":"#/$defs/d0","$defs":{{{}"d5000":{{"type":"{last}"}}}}}}"##,
            (0..5000).map(level).collect::<String>()
        )
    };
    register(&http, "laughs", &json!({ "schemaType": "JSON", "schema": laughs("string") })).ok();
    for (subject, schema_type, schema, expected) in [
        ("deep", "AVRO", nested(r#"{"type":"array","items":"#, r#""int""#, "}", 20_000), 42201),
        ("deep", "JSON", nested(r#"{"not":"#, "{}", "}", 50_000), 42201),
        ("deep", "PROTOBUF", nested("message M{", "", "}", 50_000), 42201),
        ("deep", "PROTOBUF", format!("option (a) = {};", nested("{a:", "1", "}", 100_000)), 42201),
        ("copies", "PROTOBUF", format!("extend {}{{{}}}", vec!["a".repeat(1000); 100].join("."), "A a=1;".repeat(5000)), 42201),
        ("recursive", "JSON", r##"{"$ref":"#"}"##.to_owned(), 42201),
        ("recursive", "PROTOBUF", r#"import "default"; message M {}"#.to_owned(), 42201),
        ("huge", "AVRO", format!(r#"{{"type":"int","doc":"{}"}}"#, "x".repeat(1_500_000)), 42209),
        ("laughs", "JSON", laughs("integer"), 42201),
    ] {
        let answer = register(&http, subject, &json!({ "schemaType": schema_type, "schema": schema }));
        assert_eq!(code(&answer), (422, json!(expected)), "{subject} {schema_type}: {}", answer.text());
        assert!(answer.body.len() < 1_000, "{subject} {schema_type}: the error has {} bytes", answer.body.len());
    }
    assert_eq!(http.send("POST", "/subjects/a/versions", format!("[{}0]", "0,".repeat(900_000)).as_bytes()).status, 422);
    assert!(broker.memory_most() < 200 << 20, "{} bytes", broker.memory_most());
    assert_eq!(register(&http, "good", &fixed(1)).ok()["id"], 2);
}

#[test]
fn silent_clients_take_bounded_memory_and_delay_no_small_request() {
    let address = format!("127.0.0.1:{}", free_port());
    let (_broker, http) =
        (Broker::start_set("registry-silent", &format!("ottla.registry.listener={address}")), Http::at(&address));
    for number in 0..12 {
        let schema = format!(r#"{{"type":"fixed","name":"F","size":1,"doc":"{}"}}"#, "x".repeat(900_000));
        register(&http, &format!("s{number}"), &json!({ "schema": schema })).ok();
    }
    let send = |request: &str| send_from([127, 0, 0, 1], &address, request);
    let unread = || {
        let (stream, mut line) = (send("GET /schemas HTTP/1.1\r\nHost: x\r\n\r\n"), [0; 12]);
        stream.peek(&mut line).expect("an answer begins");
        (line == *b"HTTP/1.1 200").then_some(stream)
    };
    let readers: Vec<TcpStream> = std::iter::from_fn(unread).take(20).collect();
    assert!((9..20).contains(&readers.len()), "{} answers of 11 MB wait", readers.len());
    assert_eq!(http.get("/schemas/ids/1").status, 200);
    let upload = "POST /subjects/a/versions HTTP/1.1\r\nHost: x\r\nContent-Length: 2097152\r\n\r\n";
    let uploads: Vec<TcpStream> = (0..8).map(|_| send(upload)).collect();
    assert_eq!(register(&http, "small", &fixed(2)).ok()["id"], 2);
    uploads[0].set_nonblocking(true).expect("a socket");
    assert!(uploads[0].peek(&mut [0]).is_err(), "the small request has waited for the timeout of an upload");
}
