//! Tests the API with which the web console searches, shows, exports and imports records, against broker processes.

use crate::broker::http::Http;
use crate::broker::{Broker, Process, free_port, ottla};
use crate::client::Client;
use crate::secured::Secured;
use ottla_core::protocol::messages::produce::{self, ProduceRequest};
use ottla_core::record::BatchBuilder;
use serde_json::{Value, json};
use std::io::{BufRead, Write};
use std::process::Stdio;
use std::time::{Duration, Instant};

const RECORDS: &str = "/api/topics/orders/records";

fn start(name: &str, partitions: &str) -> (Broker, Http) {
    let (broker, http) = Broker::with_console(name, "offsets.topic.num.partitions=2\ntransaction.state.log.num.partitions=2");
    broker.print(&["topic", "create", "orders", "--partitions", partitions]);
    (broker, http)
}

fn write(http: &Http, records: impl IntoIterator<Item = Value>) -> Value {
    let lines: String = records.into_iter().map(|record| format!("{record}\n")).collect();
    http.send("POST", RECORDS, lines.as_bytes()).ok()
}

fn encoded(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02x}")).collect()
}

/// The records and the end of a search.
fn search_in(http: &Http, topic: &str, query: &str) -> (Vec<Value>, Value) {
    let answer = http.get(&format!("/api/topics/{topic}/records?{query}"));
    assert_eq!((answer.status, answer.header("content-type")), (200, Some("text/event-stream")), "{}", answer.text());
    let mut events = answer.events();
    let (name, end) = events.pop().expect("an event");
    assert_eq!(name, "end");
    (events.into_iter().filter(|(name, _)| name == "record").map(|(_, record)| record).collect(), end)
}

fn text(record: &Value) -> String {
    record["value"]["text"].as_str().unwrap_or("null").to_owned()
}

fn values(http: &Http, query: &str) -> Vec<String> {
    search_in(http, "orders", query).0.iter().map(text).collect()
}

/// A live search that has reached the end of the log.
fn live(http: &Http, query: &str) -> impl Iterator<Item = String> + use<> {
    let (answer, rest) = http.open("GET", &format!("{RECORDS}?to=live&limit=0&{query}"), b"");
    assert_eq!(answer.status, 200);
    let data = rest.lines().map(|line| line.expect("the stream goes on"));
    let mut data = data.filter_map(|line| serde_json::from_str::<Value>(line.strip_prefix("data: ")?).ok());
    assert!(data.any(|progress| progress["is_live"] == true));
    // The time counts only while the caller waits for a record.
    let mut since: Option<Instant> = None;
    let data = data.inspect(move |data| {
        since = data.get("offset").is_none().then(|| since.unwrap_or_else(Instant::now));
        assert!(since.is_none_or(|since| since.elapsed() < Duration::from_secs(120)), "a record is missing");
    });
    data.filter(|data| data.get("offset").is_some()).map(|record| text(&record))
}

fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed() < Duration::from_secs(60), "{what}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

#[test]
fn a_search_merges_partitions_by_time_and_has_both_directions() {
    let (broker, http) = start("records-order", "3");
    assert_eq!(search_in(&http, "orders", "").1["reason"], "end_of_log");
    for number in 0..9 {
        write(&http, [json!({"value": number.to_string(), "partition": number % 3})]);
        std::thread::sleep(Duration::from_millis(2));
    }
    for (query, expected) in [
        ("", "876543210"),
        ("limit=4", "8765"),
        ("from=oldest", "012345678"),
        ("from=1&to=1", "345"),
        ("to=2", "876"),
        ("from=99", ""),
        ("from=-1h&partitions=0,2", "023568"),
        ("from=2000-01-01T00:00&to=2001-01-01T00:00", ""),
        ("from=2999-01-01T00:00", ""),
        ("from=oldest&to=live&limit=2", "01"),
    ] {
        assert_eq!(values(&http, query).concat(), expected, "{query}");
    }
    let time = search_in(&http, "orders", "from=1&partitions=1").0[0]["timestamp"].as_i64().expect("a number") % 86_400_000;
    let today = today();
    let at = format!("{today}T{:02}:{:02}:{:02}.{:03}", time / 3_600_000, time / 60_000 % 60, time / 1000 % 60, time % 1000);
    assert_eq!([format!("from={at}"), format!("from=0&to={at}")].map(|query| values(&http, &query).concat()), ["45678", "01234"]);
    broker.print(&["topic", "delete", "orders"]);
    eventually("the topic is gone", || http.get(RECORDS).status == 404);
}

/// Today in UTC.
fn today() -> String {
    let output = std::process::Command::new("date").args(["-u", "+%F"]).output().expect("date runs");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

#[test]
fn pages_of_a_search_have_every_record_once() {
    let (broker, http) = start("records-pages", "2");
    let lines: String = (0..6000).map(|number| format!("{number}:{number}{}\n", " ".repeat(number % 500))).collect();
    broker.feed(&["produce", "orders", "--key-separator", ":", "--batch", "70"], &lines);
    for from in ["newest", "oldest"] {
        let (mut seen, mut resume) = ([Vec::new(), Vec::new()], Some(String::new()));
        while let Some(next) = resume {
            let (records, end) = search_in(&http, "orders", &format!("from={from}&limit=1700&resume={next}"));
            for record in records {
                let offset: usize = record["offset"].as_str().and_then(|offset| offset.parse().ok()).expect("a string");
                seen[usize::from(record["partition"] == 1)].push(offset);
            }
            resume = end["next"].as_str().map(str::to_owned);
            assert_eq!(end["reason"], if resume.is_some() { "limit" } else { "end_of_log" });
        }
        assert_eq!(seen[0].len() + seen[1].len(), 6000);
        for mut offsets in seen {
            if from == "newest" {
                offsets.reverse();
            }
            assert!(offsets.iter().copied().eq(0..offsets.len()), "{from}");
        }
        let (records, end) = search_in(&http, "orders", &format!("from={from}&limit=9999&q=7"));
        assert_eq!(records.len(), (0..6000).filter(|number| number.to_string().contains('7')).count());
        assert_eq!([&end["read"], &end["done"], &end["total"]], [6000; 3], "{from}");
        assert_eq!(search_in(&http, "orders", &format!("from={from}&limit=9999")).1["read"], 6000, "{from}");
    }
}

#[test]
fn the_next_page_skips_no_record_that_has_become_older_than_the_age() {
    let (_broker, http) = start("records-age", "1");
    write(&http, ["a", "b", "c"].map(|value| json!({"value": value})));
    eventually("all records are too old", || values(&http, "from=-1ms").is_empty());
    assert_eq!(values(&http, "from=-1ms&resume=0:1"), ["b", "c"]);
}

#[test]
fn matches_that_exceed_the_memory_of_a_search_still_arrive() {
    let (_broker, http) = start("records-held", "12");
    for partition in 0..12 {
        write(&http, [json!({"value": "x".repeat(900_000), "partition": partition})]);
    }
    let partitions: Vec<Value> = search_in(&http, "orders", "").0.iter().map(|record| record["partition"].clone()).collect();
    // Ten records fill the memory, so the first one leaves before the search has seen the newest.
    assert_eq!(partitions, [9, 10, 11, 8, 7, 6, 5, 4, 3, 2, 1, 0]);
}

#[test]
fn filters_choose_records_and_explain_their_failures() {
    let (_broker, http) = start("records-filters", "4");
    let order = |key: &str, total: i32| json!({"key": key, "value": json!({"total": total}).to_string(), "headers": {"source": format!("Web{total}")}});
    write(&http, [order("alice", 50), order("bob", 150), json!({"key": "carol", "value": "plain Text"})]);
    let filter = |text: &str| format!("filter={}", encoded(text));
    assert_eq!(values(&http, "q=TEXT"), ["plain Text"]);
    assert_eq!([values(&http, "q=web50"), values(&http, "q=lic"), values(&http, "key=alice")], [[r#"{"total":50}"#]; 3]);
    assert!(search_in(&http, "orders", "key=alice").1["total"].as_u64() < Some(3) && values(&http, "key=alic").is_empty());
    let (records, end) = search_in(&http, "orders", &filter("value.total > 100 && headers.source.startsWith('Web')"));
    assert_eq!((records.len(), &records[0]["key"]["text"], &end["failed"]), (1, &json!("bob"), &json!(1)));
    assert!(end["failure"].as_str().is_some_and(|failure| failure.contains("character 7")), "{end}");
    let endless = format!("{}true{}", "[1,2,3,4,5,6,7,8].all(x,".repeat(14), ")".repeat(14));
    assert_eq!(search_in(&http, "orders", &filter(&endless)).1["reason"], "budget");
    for query in
        [&filter("value.total >"), "from=soon", "to=999999999-01-01T00:00", "limit=-1", "format=xml", "isolation=x", "resume=0"]
    {
        assert_eq!(http.get(&format!("{RECORDS}?{query}")).refusal(), (400, "INVALID_REQUEST".to_owned()), "{query}");
    }
    assert_eq!(http.get(&format!("{RECORDS}?partitions=4")).status, 404);
    for query in [
        "from=9223372036854775807&to=9223372036854775807",
        "resume=0:-9223372036854775808",
        "from=oldest&resume=0:9223372036854775807",
    ] {
        assert!(values(&http, query).is_empty(), "{query}");
    }
}

#[test]
fn headers_are_searched_by_name_and_shown_within_their_bounds() {
    let (_broker, http) = start("records-headers", "1");
    let headers = |count, bytes| vec![json!({"key": "trace", "value": "x".repeat(bytes)}); count];
    write(
        &http,
        [json!({"value": "large", "headers": headers(10, 60_000)}), json!({"value": "many", "headers": headers(500, 0)})],
    );
    let records = search_in(&http, "orders", "from=oldest&q=TRACE").0;
    assert_eq!(records.iter().map(|record| record["header_count"].clone()).collect::<Vec<_>>(), [10, 500]);
    assert!(records[0].to_string().len() < 70_000 && records[1]["headers"].as_array().map(Vec::len) == Some(100));
}

#[test]
fn a_topic_with_log_append_time_shows_the_time_of_the_broker() {
    let (broker, http) = start("records-append-time", "1");
    http.patch("/api/topics/orders/settings", &json!({"settings": {"message.timestamp.type": "LogAppendTime"}})).ok();
    let mut batch = BatchBuilder::new();
    batch.push(1_000, None, Some(b"old"));
    let partition_data = vec![produce::request::PartitionData { index: 0, records: Some(batch.build().freeze().into()) }];
    let topic_data = vec![produce::request::TopicData { name: "orders".into(), partition_data, ..Default::default() }];
    let request = ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() };
    eventually("a record has the time of the broker", || {
        Client::connect(&broker).ask(&request, 9);
        search_in(&http, "orders", "").0.first().is_some_and(|record| record["timestamp"].as_i64() > Some(1_000))
    });
}

#[test]
fn records_keep_their_bytes_through_export_and_import() {
    let (broker, http) = start("records-bytes", "1");
    let (large, big) = ("é".repeat(50_000), r#"{"id":12345678901234567890123}"#);
    let written = write(
        &http,
        [
            json!({"key": {"base64": "/wA="}, "value": big, "headers": [{"key": "a", "value": null}, {"key": "a", "value": "x\""}]}),
            json!({"key": "=1+1", "value": null}),
            json!({"value": large}),
        ],
    );
    assert_eq!(
        written,
        json!({"records": 3, "partitions": [{"partition": 0, "records": 3, "offset_first": "0", "offset_last": "2"}]})
    );
    let one = |path: &str| http.get(&format!("{RECORDS}/0/{path}"));
    let first = one("0").ok();
    assert_eq!(
        [&first["key"]["format"], &first["key"]["text"], &first["value"]["format"], &first["value"]["text"]],
        ["hex", "ff00", "json", big]
    );
    assert_eq!(one("0?value_format=hex").ok()["value"]["format"], "hex");
    assert_eq!((text(&one("2").ok()).len(), &one("2").ok()["value"]["is_cut"]), (64 * 1024, &json!(true)));
    let download = one("2/value");
    assert_eq!((download.header("content-type"), download.text()), (Some("application/octet-stream"), large));
    assert!(download.header("content-disposition").is_some_and(|header| header.starts_with("attachment")));
    assert_eq!([one("3").status, one("1/value").status, one("-1").status], [404, 404, 400]);

    let export = |query: &str| http.get(&format!("{RECORDS}?{query}")).text();
    let lines = export("format=jsonl&from=oldest");
    assert_eq!(http.send("POST", RECORDS, lines.as_bytes()).ok()["records"], 3);
    let content =
        |lines: &str| lines.lines().map(|line| line[line.find("\"key\"").expect("a key")..].to_owned()).collect::<Vec<_>>();
    assert_eq!(content(&export("format=jsonl&from=3")), content(&lines));
    let table = export("format=csv&from=0&to=1");
    assert!(table.contains(",\"ff00\",\"{\"\"id\"\":12345678901234567890123}\",\"a=\na=x\"\"\",hex,json\r\n"), "{table}");
    assert!(table.ends_with(",\"'=1+1\",,\"\",text,null\r\n"), "{table}");
    let decoded = broker.print(&["consume", "orders", "--decode", "--key-separator", " ", "--max-messages", "1"]);
    assert_eq!(decoded, format!("ff00 {big}\n"));

    for body in
        ["", "{}", "[]", r#"{"value":{"a":1}}"#, r#"{"value":"a","vale":1}"#, "{\"value\":\"a\"}\n{\"value\":{\"base64\":\"!\"}}"]
    {
        assert_eq!(http.send("POST", RECORDS, body.as_bytes()).status, 400, "{body}");
    }
    assert_eq!(http.post(RECORDS, &json!({"value": "a", "partition": 1})).status, 404);
    assert_eq!(values(&http, "").len(), 6, "a refused request writes nothing");
}

#[test]
fn transactions_are_hidden_until_they_commit_and_internal_topics_are_json() {
    let (broker, http) = start("records-transactions", "1");
    let import = ["produce", "orders", "--transactional-id", "import", "--batch", "1"];
    broker.feed(&import, "a\n");
    let mut open = Process::start(broker.command(&import).stdin(Stdio::piped()));
    open.0.stdin.as_mut().expect("piped").write_all(b"b\n").expect("the tool reads its input");
    eventually("b is written", || values(&http, "isolation=read_uncommitted&q=b") == ["b"]);
    write(&http, [json!({"value": "c"})]);
    assert_eq!((values(&http, "").concat(), &search_in(&http, "orders", "").1["undecided"]), ("a".to_owned(), &json!([0])));
    let mut new = live(&http, "");
    broker.feed(&import, "d\n");
    assert_eq!([new.next(), new.next()].map(Option::unwrap), ["c", "d"]);
    assert_eq!([values(&http, "").concat(), values(&http, "from=oldest").concat()], ["dca", "acd"]);
    let all = search_in(&http, "orders", "from=oldest&isolation=read_uncommitted").0;
    let all: Vec<String> =
        all.iter().map(|record| record["marker"].as_str().map_or_else(|| text(record), str::to_owned)).collect();
    assert_eq!(all, ["a", "commit", "b", "c", "abort", "d", "commit"]);

    broker.print(&["consume", "orders", "--group", "billing", "--max-messages", "1"]);
    let found = |topic, filter| search_in(&http, topic, &format!("filter={}", encoded(filter))).0;
    let commits = found("__consumer_offsets", "key.group == 'billing' && value.offset == 1");
    assert_eq!(commits[0]["value"]["note"], "Kafka's layout OffsetCommit");
    assert_eq!(
        found("__transaction_state", "key.transactional_id == 'import' && value.transaction_status == 'CompleteAbort'").len(),
        1
    );
    assert_ne!(http.post("/api/topics/__consumer_offsets/records", &json!({"value": "a", "key": "b"})).status, 200);
}

#[test]
fn a_live_search_has_every_record_of_a_burst_and_frees_its_slot() {
    let (broker, http) = start("records-live", "3");
    write(&http, [json!({"value": "old"})]);
    let mut searches: Vec<_> = (0..7).map(|_| live(&http, "q=nothing")).collect();
    let mut all = live(&http, "");
    assert_eq!(http.get(RECORDS).refusal(), (503, "BUSY".to_owned()));
    assert_ne!(http.get(&format!("{RECORDS}/0/0")).status, 503, "a link works meanwhile");
    searches.clear();
    eventually("closed searches end", || http.get(RECORDS).status == 200);
    broker.feed(&["produce", "orders"], &(0..10_000).map(|number| format!("{number}\n")).collect::<String>());
    let mut numbers: Vec<usize> = all.by_ref().take(10_000).map(|text| text.parse().expect("a new record")).collect();
    numbers.sort_unstable();
    assert!(numbers.into_iter().eq(0..10_000));
    http.post("/api/topics/orders/partitions", &json!({"partitions": 4})).ok();
    eventually("the new partition takes records", || {
        http.post(RECORDS, &json!({"value": "added", "partition": 3})).status == 200
    });
    assert_eq!(all.next().as_deref(), Some("added"));
}

#[test]
fn acls_decide_about_every_route_and_end_a_running_search() {
    let address = format!("127.0.0.1:{}", free_port());
    let secured = Secured::start("records-acls", &format!("ottla.console.listener={address}"));
    let admin = Http::at(&address).login("admin", &secured.password());
    admin.post("/api/topics", &json!({"name": "orders", "partitions": 1})).ok();
    admin.post("/api/users", &json!({"name": "ann", "password": "a long password"})).ok();
    write(&admin, [json!({"value": "secret"})]);
    let ann = Http::at(&address).login("ann", "a long password");
    let allow = |operation: &str| {
        admin
            .post(
                "/api/acls",
                &json!({"principal": "User:ann", "resource_type": "TOPIC", "name": "orders", "operation": operation}),
            )
            .ok()
    };
    let statuses = || {
        let reads = ["", "?format=csv", "/0/0", "/0/0/value"].map(|rest| ann.get(&format!("{RECORDS}{rest}")).status);
        (reads, ann.post(RECORDS, &json!({"value": "mine"})).status)
    };
    assert_eq!(statuses(), ([403; 4], 403));
    allow("DESCRIBE");
    assert_eq!(statuses(), ([403; 4], 403));
    allow("READ");
    assert_eq!(statuses(), ([200; 4], 403));
    allow("WRITE");
    assert_eq!(statuses(), ([200; 4], 200));
    let mut search = live(&ann, "");
    let denial =
        json!({"principal": "User:ann", "resource_type": "TOPIC", "name": "orders", "operation": "READ", "permission": "DENY"});
    admin.post("/api/acls", &denial).ok();
    assert_eq!(search.next(), None);
}

#[test]
fn a_compression_bomb_is_skipped_and_named() {
    let (broker, http) = start("records-bomb", "1");
    let mut producer = ottla();
    producer.args([
        "kafka-console-producer",
        "--bootstrap-server",
        &broker.address,
        "--topic",
        "orders",
        "--compression-codec",
        "zstd",
    ]);
    let mut producer = Process::start(producer.stdin(Stdio::piped()));
    producer.0.stdin.take().expect("piped").write_all(&vec![b'a'; 17 << 20]).expect("the tool reads its input");
    assert!(producer.0.wait().is_ok_and(|status| status.success()));
    write(&http, [json!({"value": "small"})]);
    let (records, end) = search_in(&http, "orders", "");
    assert!(records.len() == 1 && end["gaps"][0].as_str().is_some_and(|gap| gap.contains("offsets 0 to 0")), "{end}");
    assert!(http.get(&format!("{RECORDS}?format=jsonl")).text().lines().last().is_some_and(|line| line.contains("INCOMPLETE")));
    assert_eq!(http.get(&format!("{RECORDS}/0/0")).status, 422);
    http.post("/api/groups/g/reset", &json!({"to": "earliest", "topic": "orders", "confirm": "g"})).ok();
    let group = http.get("/api/groups/g").ok();
    assert_eq!([&group["lag"], &group["lag_seconds"]], [&json!(2), &Value::Null]);
}

#[test]
fn searches_survive_the_death_of_a_leader() {
    let ports = [1, 2, 3].map(|id| (id, free_port(), free_port(), free_port()));
    let voters = ports.map(|(id, _, peers, _)| format!("{id}@127.0.0.1:{peers}")).join(",");
    let start = |(id, clients, peers, console)| {
        let settings = format!(
            "node.id={id}\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\n\
             controller.quorum.voters={voters}\nottla.console.listener=127.0.0.1:{console}"
        );
        Broker::start_with(&format!("records-leader-{id}"), clients, ("broker.properties", &settings), &[])
    };
    let mut brokers: Vec<Broker> = std::thread::scope(|scope| {
        let starting = ports.map(|ports| scope.spawn(move || start(ports)));
        starting.into_iter().map(|thread| thread.join().expect("the broker starts")).collect()
    });
    let create = [
        "kafka-topics",
        "--bootstrap-server",
        &brokers[0].address,
        "--create",
        "--topic",
        "orders",
        "--replica-assignment",
        "3:2",
    ];
    eventually("the topic is created", || ottla().args(create).output().is_ok_and(|output| output.status.success()));
    // Broker 1 has no replica, and broker 2 follows.
    let [remote, local] = [0, 1].map(|number| Http::at(&format!("127.0.0.1:{}", ports[number].3)));
    eventually("both know the topic", || remote.get(RECORDS).status == 200 && local.get(RECORDS).status == 200);
    let filler = "x".repeat(2000);
    brokers[0].feed(&["produce", "orders", "--batch", "50"], &format!("{filler}\n").repeat(10_000));
    let mut searches = [live(&remote, ""), live(&local, "")];
    // This export waits for its reader while the leader dies.
    let (_, export) = remote.open("GET", &format!("{RECORDS}?format=jsonl"), b"");
    drop(brokers.pop());
    assert_eq!(export.lines().filter(|line| line.as_ref().is_ok_and(|line| line.contains(&filler))).count(), 10_000);
    brokers[0].feed(&["produce", "orders"], "after\n");
    assert_eq!(searches.each_mut().map(|search| search.next().expect("a record")), ["after"; 2]);
}
