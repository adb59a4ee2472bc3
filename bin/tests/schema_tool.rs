//! Tests `ottla schema` and `ottla consume --decode` against brokers, and against a server that plays an older, hostile registry.

use crate::broker::http::Http;
use crate::broker::{Broker, free_port, ottla};
use crate::secured::{Secured, run, succeed};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

const ORDER: &str = r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"item","type":"string"}]}"#;
const CUSTOMER: &str = "syntax = \"proto3\";\nmessage Customer {\n  string name = 1;\n}\n";
const PAYMENT: &str = "syntax = \"proto3\";\nimport \"customer.proto\";\nmessage Payment {\n  Customer payer = 1;\n}\n";

/// A broker with a registry.
struct Place {
    broker: Broker,
    http: Http,
    url: String,
}

impl Place {
    fn start(name: &str) -> Place {
        let address = format!("127.0.0.1:{}", free_port());
        let broker = Broker::start_set(name, &format!("ottla.registry.listener={address}\n"));
        let place = Place { broker, http: Http::at(&address), url: format!("http://{address}") };
        place.ok("level");
        place
    }

    fn file(&self, name: &str, text: &str) {
        std::fs::write(self.broker.folder.join(name), text).expect("writable");
    }

    /// Runs `ottla schema`: its exit code, and all that it prints.
    fn schema(&self, words: &str) -> (i32, String) {
        let mut command = ottla();
        command.arg("schema").args(words.split(' ')).env("OTTLA_REGISTRY", &self.url).current_dir(&self.broker.folder);
        let output = command.stdin(Stdio::null()).output().expect("the program was built for this test");
        (output.status.code().expect("no signal"), String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8"))
    }

    #[track_caller]
    fn ok(&self, words: &str) -> String {
        let (code, printed) = self.schema(words);
        assert_eq!(code, 0, "{words}: {printed}");
        printed
    }

    #[track_caller]
    fn json(&self, words: &str) -> Value {
        // Notes may follow.
        let printed = self.ok(&format!("{words} --output json"));
        serde_json::Deserializer::from_str(&printed).into_iter().next().expect("an output").expect("JSON")
    }

    #[track_caller]
    fn fails(&self, words: &str, part: &str) -> String {
        self.ends(1, words, part)
    }

    #[track_caller]
    fn ends(&self, expected: i32, words: &str, part: &str) -> String {
        let (code, printed) = self.schema(words);
        assert!(code == expected && printed.contains(part), "{words}: exit code {code}: {printed}");
        printed
    }

    fn register(&self, subject: &str, body: &Value) {
        self.http.post(&format!("/subjects/{subject}/versions"), body).ok();
    }
}

/// [`ORDER`] with one more field.
fn order_with(field: &str) -> String {
    ORDER.replace("}]}", &format!("}},{field}]}}"))
}

/// Bootstrap servers with which a tool guesses this registry: the second has the port that `ottla dev` would give its broker.
fn leading_to(broker: &str, registry: &str) -> String {
    let port: u16 = registry.rsplit(':').next().and_then(|port| port.parse().ok()).expect("a port");
    format!("{broker},127.0.0.1:{}", port - 400)
}

/// Answers requests with the bodies for their paths, and else with 404. Returns its URL and the heads of the requests.
fn play(answers: Vec<(&'static str, Value)>) -> (String, Arc<Mutex<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has free ports");
    let (url, heads) = (format!("http://{}", listener.local_addr().expect("bound")), Arc::new(Mutex::new(String::new())));
    let seen = heads.clone();
    std::thread::spawn(move || {
        for mut socket in listener.incoming().flatten().map(BufReader::new) {
            let head: Vec<String> = (&mut socket).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
            let length = head.iter().find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
            socket.read_exact(&mut vec![0; length.unwrap_or(0)]).expect("a body");
            seen.lock().expect("no panic").push_str(&(head.join("\n") + "\n"));
            let target = head[0].split(' ').nth(1).expect("a path");
            let found =
                [target, target.split('?').next().expect("a path")].map(|it| answers.iter().find(|(path, _)| *path == it));
            let missing = (404, json!({ "error_code": 404, "message": "no \u{1b}[2J path" }));
            let (status, body) = found[0].or(found[1]).map_or(missing, |(_, body)| (200, body.clone()));
            let _ = write!(socket.get_mut(), "HTTP/1.1 {status} -\r\n\r\n{body}");
        }
    });
    (url, heads)
}

#[test]
fn schemas_are_registered_checked_shown_and_deleted() {
    let place = Place::start("schema-tool");
    assert!(place.ok("list").contains("There are no subjects."));
    place.file("orders-value.avsc", ORDER);
    place.fails("check orders-value.avsc", "--allow-new");
    place.ends(0, "check orders-value.avsc --allow-new", "orders-value has no versions yet");
    let registered = json!({ "registered": [{ "subject": "orders-value", "version": 1, "id": 1 }] });
    assert_eq!(place.json("register orders-value orders-value.avsc"), registered);

    place.file("bad.avsc", &order_with(r#"{"name":"price","type":"int"}"#));
    place.file("good.avsc", &order_with(r#"{"name":"price","type":"int","default":0}"#));
    let reasons = place.ends(3, "check bad.avsc --topic orders", "price");
    assert_eq!(place.fails("register orders-value bad.avsc", "not compatible with the subject orders-value:\n  "), reasons);
    place.ends(3, "check bad.avsc --subject orders-value --output json", r#""compatible":false"#);
    assert_eq!(place.json("check good.avsc --topic orders")["checked"][0]["compatible"], true);
    place.ends(3, "check bad.avsc good.avsc --topic orders", "good.avsc: The schema is compatible");
    place.fails("check good.avsc orders-value.avsc", "error: good.avsc: the subject good has no versions");
    place.fails("check orders-value good.avsc", "`ottla schema check good.avsc --subject orders-value`");
    place.fails("check missing.avsc", "can't be read");
    place.file("order.json", ORDER);
    place.fails("register orders-value order.json", "add --type avro");
    place.ends(0, "level order-value --set FULL", "order-value has no versions");
    assert!(!place.ok("level orders-value --set FULL").contains("no versions"));
    assert!(place.ok("register orders-value good.avsc").contains("version 2 of the subject orders-value, with the id 2"));
    place.fails("register orders-value broker.log", "add --type");
    place.fails("register orders-value - --type avro", "the text is empty");

    let level = |words: &str| place.json(words)["levels"][0].clone();
    assert_eq!(level("level orders-value --set none"), json!({ "subject": "orders-value", "level": "NONE", "inherited": false }));
    assert_eq!(level("level --set FULL")["level"], "FULL");
    assert_eq!(level("level orders-value --unset"), json!({ "subject": "orders-value", "level": "FULL", "inherited": true }));
    assert_eq!(place.json("mode orders-value --set readonly")["modes"][0]["mode"], "READONLY");
    place.fails("delete orders-value", "READONLY");
    place.ok("mode orders-value --unset");

    place.file("customer.proto", CUSTOMER);
    place.file("payment.proto", PAYMENT);
    place.ok("register a/b+c customer.proto");
    place.ok("register payments-value payment.proto --reference customer.proto=a/b+c:latest");
    let listed = "SUBJECT         VERSION  ID  TYPE      LEVEL\na/b+c           1        3   PROTOBUF  FULL\n\
        orders-value    2        2   AVRO      FULL\npayments-value  1        4   PROTOBUF  FULL\n";
    assert_eq!(place.ok("list"), listed);
    assert!(place.ok("show --id 4").contains("customer.proto  a/b+c    1\n\nsyntax"));
    assert_eq!(place.json("show orders-value")["versions"][0]["versions"], json!([1, 2]));
    let text = place.ok("show orders-value --version 1 --schema-only");
    assert!(text.starts_with("{\n  \"type\": \"record\",\n") && text.replace([' ', '\n'], "") == ORDER, "{text}");

    place.fails("delete a/b+c", "refers to");
    assert_eq!(place.json("delete orders-value --version 1")["deleted"][0]["versions"], json!([1]));
    place.fails("delete orders-value --version 1", "--permanent");
    assert_eq!(place.json("show orders-value --version 1")["versions"][0]["deleted"], true);
    place.ok("delete payments-value");
    assert_eq!(place.json("list --deleted")["subjects"][2]["deleted"], true);
    place.ok("delete payments-value --permanent");
    assert_eq!(place.json("delete orders-value --permanent")["deleted"][0]["versions"], json!([1, 2]));
    place.fails("show --id 1", "not found");

    let closed = format!("http://ann:hunter2@127.0.0.1:{}", free_port());
    assert!(!place.fails(&format!("list --registry {closed}"), "Check --registry").contains("hunter2"));
    place.ok(&format!("list --registry {closed},{}", place.url));
    place.fails(&format!("list --registry {}", place.url.replace("http", "https")), "begin with http://");
    place.ok("register customer.proto customer.proto");
    place.ends(0, "check customer.proto", "compatible with the subject customer.proto.");

    let paused = TcpListener::bind("127.0.0.1:0").expect("loopback has free ports");
    let (paused, start) = (paused.local_addr().expect("bound"), Instant::now());
    let words = format!("show customer.proto --patience-ms 60000 --registry {paused},{}", place.url);
    place.ends(0, &words, &format!("Waiting for the schema registry at http://{paused}"));
    assert!(start.elapsed() < Duration::from_secs(30));
}

#[test]
fn an_import_keeps_ids_references_deletions_and_settings() {
    let (source, target) = (Place::start("schema-source"), Place::start("schema-target"));
    let protobuf = |text: &str, references: Value| json!({ "schemaType": "PROTOBUF", "schema": text, "references": references });
    let to = |subject: &str| json!([{ "name": "customer.proto", "subject": subject, "version": 1 }]);
    source.register("orders-value", &json!({ "schema": ORDER, "metadata": { "properties": { "owner": "shop" } } }));
    source.register("orders-value", &json!({ "schema": order_with(r#"{"name":"n","type":"int","default":0}"#) }));
    for context in ["", ":.test:"] {
        source.register(&format!("{context}z"), &protobuf(CUSTOMER, Value::Null));
        source.register(&format!("{context}a"), &protobuf(PAYMENT, to("z")));
    }
    ["delete orders-value --version 1", "delete a", "delete z", "level orders-value --set NONE", "level :.test: --set FORWARD"]
        .into_iter()
        .chain(["level --set FULL", "mode orders-value --set READONLY"])
        .for_each(|words| drop(source.ok(words)));

    target.fails(&format!("import {}", target.url.replace("127.0.0.1", "localhost")), "this registry itself");
    target.ok(&format!("import {}/contexts/.empty", target.url));
    let import = format!("import {}", source.url);
    let totals = |copied: i32, there: i32, set: i32| {
        let row = json!({ "versions_copied": copied, "versions_already_there": there, "settings_copied": set });
        json!([row])
    };
    let assert_equal = || {
        let subjects = ["", "/:.test:", "/orders-value", "/a", "/z", "/:.test:a", "/:.test:z"];
        let settings = subjects.iter().flat_map(|subject| [format!("/config{subject}"), format!("/mode{subject}")]);
        for path in settings.chain(["/schemas?deleted=true".to_owned()]) {
            assert_eq!(target.http.get(&path).json(), source.http.get(&path).json(), "{path}");
        }
    };
    assert_eq!(target.json(&import), json!({ "imported": totals(6, 0, 4), "problems": [] }));
    assert_equal();
    // A killed import leaves this mode behind.
    target.http.send("PUT", "/mode/:.test:a?force=true", br#"{"mode":"IMPORT"}"#).ok();
    source.register("later", &json!({ "schema": "\"int\"" }));
    assert_eq!(target.json(&import)["imported"], totals(1, 6, 0));
    assert_equal();

    // Both registries give out the ids 6 and 7.
    target.register("twin", &protobuf(&CUSTOMER.replace("name", "other"), Value::Null));
    target.register("own", &json!({ "schema": "\"long\"" }));
    source.register("twin", &protobuf(&CUSTOMER.replace("name", "third"), Value::Null));
    source.register("taken", &json!({ "schema": "\"string\"" }));
    source.register("user", &protobuf(PAYMENT, to("twin")));
    source.register("free", &json!({ "schema": "\"bytes\"" }));
    let printed = target.fails(&import, "the import is incomplete");
    for part in ["version 1 is another schema", "The id 7 belongs to another schema", "version 1 of twin, which is not copied"] {
        assert!(printed.contains(part), "{printed}");
    }
    assert_eq!(target.http.get("/subjects/free/versions/1").ok()["id"], 9);
    assert_eq!(target.http.get("/mode/taken").status, 404);
}

#[test]
fn an_import_into_a_context_keeps_ids_that_the_default_context_has_used() {
    let (source, target) = (Place::start("schema-context-source"), Place::start("schema-context-target"));
    target.register("orders-value", &json!({ "schema": "\"long\"" }));
    source.register("z", &json!({ "schemaType": "PROTOBUF", "schema": CUSTOMER }));
    let references = json!([{ "name": "customer.proto", "subject": "z", "version": 1 }]);
    source.register("orders-value", &json!({ "schemaType": "PROTOBUF", "schema": PAYMENT, "references": references }));
    source.ok("level --set FULL");

    for copied in [2, 0] {
        let imported = target.json(&format!("import {} --registry {}/contexts/.old", source.url, target.url));
        assert_eq!(imported["imported"][0]["versions_copied"], copied);
    }
    for path in ["/schemas/ids/1", "/schemas/ids/2"] {
        assert_eq!(target.http.get(&format!("/contexts/.old{path}")).ok()["schema"], source.http.get(path).ok()["schema"]);
    }
    assert_eq!(target.http.get("/schemas/ids/1").ok()["schema"], "\"long\"");
    let levels = ["/config", "/contexts/.old/config"].map(|path| target.http.get(path).ok()["compatibilityLevel"].clone());
    assert_eq!(levels, ["BACKWARD", "FULL"]);
}

#[test]
fn an_older_registry_works_and_can_not_write_to_the_terminal() {
    let place = Place::start("schema-older");
    let version = |id: i32, text: &str| json!({ "id": id, "version": 1, "schema": text });
    let (url, _) = play(vec![
        ("/config", json!({ "compatibilityLevel": "FORWARD" })),
        ("/subjects", json!(["old", "empty\u{1b}[2J\u{9b}"])),
        ("/subjects/old/versions?deleted=true", json!([1, 2])),
        ("/subjects/old/versions", json!([2])),
        ("/subjects/old/versions/1", version(40, "\"int\"")),
        ("/subjects/old/versions/2", version(41, "\"long\"")),
        ("/subjects/old/versions/latest", version(41, "\u{1b}[2J\u{9b}")),
        ("/compatibility/subjects/old/versions/latest", json!({ "is_compatible": false, "messages": ["\u{1b}[2J"] })),
    ]);
    place.file("old.avsc", ORDER);
    for words in ["list", "list --output json", "show old", "show old --output json", "show --id 1", "check old.avsc"] {
        let (code, printed) = place.schema(&format!("{words} --registry {url}"));
        assert!(printed.contains("[2J") && !printed.contains(['\u{1b}', '\u{9b}']), "{words}: {printed:?}");
        assert_eq!(code, if words == "check old.avsc" { 3 } else { i32::from(words == "show --id 1") }, "{words}: {printed}");
    }
    place.ok(&format!("import {url}"));
    let row =
        json!({ "subject": "old", "version": 1, "id": 40, "type": "AVRO", "level": "FORWARD", "versions": [2], "deleted": true });
    assert_eq!(place.json("show old --version 1")["versions"][0], row);
}

#[test]
fn the_sasl_password_goes_only_to_the_clusters_registry() {
    let address = format!("127.0.0.1:{}", free_port());
    let secured = Secured::start("schema-login", &format!("ottla.registry.listener={address}\nottla.http.tls.enable=true"));
    let admin = secured.client("SASL_SSL", &format!("schema.registry.url=https://{address}"));
    succeed(&admin, "schema level --set FULL");
    assert!(succeed(&admin, "schema list").contains("no subjects that you may read"));
    let wrong = secured.client("SASL_SSL", &format!("schema.registry.url=https://{address}\nbasic.auth.user.info=admin:wrong"));
    assert!(run(&wrong, "schema list").1.contains("refuses the user's name or password"));
    succeed(&wrong, &format!("schema list --registry https://admin:{}@{address}", secured.password()));
    assert!(run(&admin, &format!("schema list --registry {address}")).1.contains("begin --registry with https://"));

    // A user who may only write can't list versions, and still learns that a subject is unknown.
    let [writer, schema] = ["writer.properties", "orders-value.avsc"].map(|name| secured.broker.folder.join(name));
    std::fs::write(&schema, ORDER).expect("writable");
    succeed(&admin, &format!("user create writer --write-config {}", writer.display()));
    succeed(&admin, "acl allow writer --producer --topic orders");
    let check = format!("schema check {}", schema.display());
    assert!(run(&writer, &check).1.contains("--allow-new"));
    succeed(&writer, &format!("schema register orders-value {}", schema.display()));
    succeed(&writer, &check);

    let foreign = json!({ "scope": { "clusters": { "kafka-cluster": "another" } } });
    let (url, heads) = play(vec![("/subjects", json!([])), ("/v1/metadata/id", foreign)]);
    let lines = format!("bootstrap.servers={}\nbasic.auth.user.info=a:b", leading_to(&secured.address("SASL_SSL"), &url));
    let (is_success, printed) = run(&secured.client("SASL_SSL", &lines), "schema list");
    assert!(!is_success && printed.contains("belongs to another cluster") && printed.contains("--registry"), "{printed}");
    succeed(&admin, &format!("schema import {url}"));
    succeed(&secured.client("SASL_SSL", "bootstrap.servers=broker.example.com:9092"), &format!("schema list --registry {url}"));
    let heads = heads.lock().expect("no panic");
    assert!(heads.contains("GET /subjects") && !heads.to_lowercase().contains("authorization"), "{heads}");
}

#[test]
fn consume_decodes_all_three_formats_and_notes_each_reason_once() {
    let place = Place::start("schema-decode");
    let references = json!([{ "name": "customer.proto", "subject": "customer", "version": 1 }]);
    place.register("mixed-value", &json!({ "schema": ORDER }));
    place.register("customer", &json!({ "schemaType": "PROTOBUF", "schema": CUSTOMER }));
    place.register("payments", &json!({ "schemaType": "PROTOBUF", "schema": PAYMENT, "references": references }));
    place.register("notes", &json!({ "schemaType": "JSON", "schema": r#"{"type":"object"}"# }));
    place.register("mixed-key", &json!({ "schema": "\"string\"" }));
    // The line feed that begins Protobuf's first field would end a line of `ottla produce`.
    let values: [&[u8]; 6] = [
        b"\0\0\0\0\x01\x0e\x06tea",
        b"\0\0\0\0\x03\0\x8a\0\x06\x8a\0\x03ann",
        b"\0\0\0\0\x04{\r\"a\":1}",
        b"\0\0\0\0\x63x",
        b"\0\0\0\0\x63y",
        b"\0\0\0\0\x01",
    ];
    place.broker.print(&["topic", "create", "mixed", "--partitions", "1"]);
    let mut producer =
        place.broker.command(&["produce", "mixed", "--key-separator", "|"]).stdin(Stdio::piped()).spawn().expect("built");
    let lines = values.map(|value| [b"\0\0\0\0\x05\x02k|", value, b"\n"].concat()).concat();
    producer.stdin.take().expect("piped").write_all(&lines).expect("it reads");
    assert!(producer.wait_with_output().expect("it ends").status.success());

    let consume = |url: &str, more: &[&str]| {
        let output =
            place.broker.tool(&[&["consume", "mixed", "--decode", "--max-messages", "6", "--registry", url], more].concat());
        assert!(output.status.success(), "{output:?}");
        [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).expect("UTF-8"))
    };
    let [records, notes] = consume(&place.url, &["--key-separator", " "]);
    let expected =
        [r#"{"id":7,"item":"tea"}"#, r#"{"payer":{"name":"ann"}}"#, r#"{ "a":1}"#, "000000006378", "000000006379", "0000000001"];
    assert_eq!(records, expected.map(|value| format!("\"k\" {value}\n")).concat(), "{notes}");
    assert!(notes.lines().count() == 2 && notes.contains("99 not found") && notes.contains("do not fit"), "{notes}");
    let [records, _] = consume(&place.url, &["--output", "json"]);
    let second: Value = serde_json::from_str(records.lines().nth(1).expect("six lines")).expect("JSON");
    assert_eq!((&second["key_note"], &second["value_note"]), (&json!("Avro, schema id 5"), &json!("Protobuf, schema id 3")));
    let [records, notes] = consume(&format!("http://127.0.0.1:{}", free_port()), &[]);
    assert!(records.lines().count() == 6 && notes.lines().count() == 1 && notes.contains("--registry"), "{notes}");

    // Without --registry, the tool uses only a registry that has the cluster's id.
    let guess = |url: &str| {
        place.file("guess.properties", &format!("bootstrap.servers={}", leading_to(&place.broker.address, url)));
        run(&place.broker.folder.join("guess.properties"), "consume mixed --decode --max-messages 1").1
    };
    assert_eq!(guess(&place.url), format!("{}\n", expected[0]));
    let foreign = json!({ "scope": { "clusters": { "kafka-cluster": "another" } } });
    let printed = guess(&play(vec![("/v1/metadata/id", foreign), ("/schemas/ids/1", json!({ "schema": ORDER }))]).0);
    assert!(printed.starts_with("00000000010e") && printed.contains("belongs to another cluster"), "{printed}");

    let header = |subject: &str, indexes: &[u8]| {
        let guid =
            place.http.get(&format!("/subjects/{subject}/versions/1")).ok()["guid"].as_str().expect("a GUID").replace('-', "");
        [&[1], &u128::from_str_radix(&guid, 16).expect("hex").to_be_bytes()[..], indexes].concat()
    };
    let records: [(Vec<u8>, &[u8]); 3] = [
        (header("mixed-value", b""), b"\x0e\x06tea"),
        (header("payments", b"\0"), b"\x8a\0\x06\x8a\0\x03ann"),
        (vec![1; 17], b"\xff"),
    ];
    let lines = records.map(|(header, value)| [b"__value_schema_id<:>", &header[..], b"<;>", value, b"\n"].concat()).concat();
    let mut producer = ottla();
    producer.args(["kafka-console-producer", "--topic", "mixed", "--bootstrap-server", &place.broker.address]);
    for property in ["parse.headers=true", "headers.key.separator=<:>", "headers.separator=<,>", "headers.delimiter=<;>"] {
        producer.args(["--reader-property", property]);
    }
    let mut producer = producer.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().expect("built");
    producer.stdin.take().expect("piped").write_all(&lines).expect("it reads");
    assert!(producer.wait().expect("it ends").success());
    let words = ["consume", "mixed", "--decode", "--from", "6", "--max-messages", "3", "--registry", &place.url];
    let output = place.broker.tool(&words);
    assert_eq!(String::from_utf8_lossy(&output.stdout), format!("{}\n{}\nff\n", expected[0], expected[1]), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("schema GUID 01010101-0101-0101-0101-010101010101"), "{output:?}");

    let mut consumer = ottla();
    consumer.args(["kafka-console-consumer", "--topic", "mixed", "--bootstrap-server", &place.broker.address]);
    let refused = consumer.args(["--formatter", "io.confluent.kafka.formatter.AvroMessageFormatter"]).output().expect("built");
    assert!(String::from_utf8_lossy(&refused.stderr).contains("ottla consume TOPIC --decode"), "{refused:?}");
}
