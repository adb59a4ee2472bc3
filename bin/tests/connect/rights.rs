//! Logins and ACLs. The worker's own user has only the ACLs that the book lists.

use super::{Api, COMMAND_TOPIC, FEW_PARTITIONS, Worker, eventually, refused, sink, source, with, words};
use crate::broker::free_port;
use crate::broker::http::Http;
use crate::secured::Secured;
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_connect_server::limits::WORKER_LEASE_MAX;
use serde_json::json;

const PASSWORD: &str = "a-long-password-of-all";
const ROUTER: &str = "transforms=r transforms.r.type=RegexRouter transforms.r.regex=.* transforms.r.replacement=t-routed";
/// With a predicate, only a record tells its topic.
const PREDICATE: &str = "transforms.r.predicate=p transforms.r.negate=true predicates=p predicates.p.type=RecordIsTombstone";

struct Setup {
    worker: Worker,
    secured: Secured,
    admin: Api,
    bob: Api,
    registry: String,
}

impl Setup {
    fn start(name: &str) -> Setup {
        Setup::with_registry(name, "schema.registry.url")
    }

    /// The last line of `settings` gets the registry's URL as its value.
    fn with_registry(name: &str, settings: &str) -> Setup {
        let registry = format!("127.0.0.1:{}", free_port());
        let secured =
            Secured::start(name, &format!("{FEW_PARTITIONS}ottla.registry.listener={registry}\nottla.http.tls.enable=false\n"));
        for user in ["worker", "bob"] {
            secured.broker.feed(&["user", "create", user, "--password-file", "-"], PASSWORD);
        }
        for acl in [
            "all --prefixed --topic _ottla-connect- --group _ottla-connect- --transactional-id _ottla-connect-",
            "read --prefixed --group connect-",
            "read,write,create --prefixed --topic t-",
        ] {
            secured.broker.print(&words(&format!("acl allow worker --operation {acl}")));
        }
        let login = ottla_client::scram_login("worker", PASSWORD, "SCRAM-SHA-512");
        let file = secured.client("SASL_SSL", &format!("{login}authentication.method=BASIC\n{settings}=http://{registry}"));
        let worker = Worker::start(&secured.broker, &[&file.display().to_string(), "-b", &secured.address("SASL_SSL")]);
        Setup {
            admin: worker.log_in("admin", &secured.password()),
            bob: worker.log_in("bob", PASSWORD),
            worker,
            secured,
            registry,
        }
    }

    fn run(&self, command: &str) -> String {
        self.secured.broker.print(&words(command))
    }

    fn allow(&self, operation: &str, topic: &str) {
        self.run(&format!("acl allow bob --operation {operation} --topic {topic}"));
    }

    fn produce(&self, topic: &str, line: &str) {
        self.secured.broker.tool(&["topic", "create", topic, "--partitions", "1"]);
        self.secured.broker.feed(&["produce", topic], line);
    }
}

#[test]
fn a_user_needs_the_rights_on_all_topics_of_a_connector() {
    let setup = Setup::start("connect-acls");
    let Setup { worker, admin, bob, .. } = &setup;
    for stranger in [&worker.api, &worker.log_in("admin", PASSWORD)] {
        ["/connectors", "/metrics"].iter().for_each(|path| refused(&stranger.get(path), 401, "password"));
    }
    setup.produce("t-pay", "one\n");
    refused(&admin.put("pay", &sink("other", "pay")), 403, "The worker's own user");
    admin.create("pay", &with(sink("t-pay", "pay"), "key.converter=AvroConverter key.converter.basic.auth.user.info=a:b"));
    admin.create("unknown", &with(sink("", "unknown"), "topics.regex=none"));
    assert_eq!((bob.get("/connectors").ok(), bob.metric("waiting", "pay")), (json!([]), None));
    refused(&bob.ask("DELETE", "unknown"), 404, "not found");
    setup.allow("all", "t-own");
    refused(&bob.put("pay", &sink("t-own", "own")), 403, "Another user");

    setup.allow("describe", "t-pay");
    assert_eq!(bob.get("/connectors?expand=info").ok(), json!({ "pay": {} }));
    for (method, parts) in [
        ("GET", " config tasks offsets notices"),
        ("PUT", "pause resume stop topics/reset"),
        ("POST", "restart tasks/0/restart dead-letters/replay"),
        ("PATCH", "config"),
        ("DELETE", " offsets"),
    ] {
        parts.split(' ').for_each(|part| refused(&bob.ask(method, &format!("pay/{part}")), 403, "Read on topic t-pay"));
    }
    let letters = "errors.tolerance=all errors.deadletterqueue.topic.name=t-dead";
    refused(&bob.put("own", &sink("t-own,t-pay", "own")), 403, "Read on topic t-pay");
    refused(&bob.put("own", &with(sink("t-own", "own"), letters)), 403, "Write on topic t-dead");
    refused(&bob.put("own", &with(source("own", "t-own"), ROUTER)), 403, "Write on topic t-routed");
    setup.allow("write", "t-routed");
    refused(&bob.put("own", &with(source("own", "t-own"), ROUTER)), 403, "Create on topic t-routed");
    setup.run("consume t-pay --group connect-own --max-messages 1");
    refused(&bob.put("own", &sink("t-own", "own")), 403, "group connect-own is in use");

    setup.allow("read", "t-pay");
    refused(&bob.put("pay", &bob.ask("GET", "pay/config").ok()), 400, "only the connector's author");
    assert_eq!(bob.ask("DELETE", "pay").status, 204);
}

#[test]
fn a_connector_waits_while_its_author_lacks_a_right_and_skips_nothing() {
    let setup = Setup::start("connect-revoked");
    let Setup { worker, admin, bob, .. } = &setup;
    setup.produce("t-secret", "secret\n");
    setup.produce("t-own", "one\n");
    setup.allow("read", "t-own");
    bob.create("named", &with(sink("t-own", "named"), "errors.tolerance=all"));
    bob.create("matched", &with(sink("", "matched"), "topics.regex=.*"));
    let files = ["named", "matched"];
    files.iter().for_each(|file| worker.await_file(file, "one\n"));

    setup.run("acl remove bob --all");
    bob.await_task("named", "problem", "has lost Read on topic t-own");
    // A task trusts an answer of the brokers for so long.
    std::thread::sleep(WORKER_LEASE_MAX);
    setup.produce("t-own", "two\n");
    for name in files {
        eventually(true, || admin.metric("recoveries_total", name) > Some(0));
    }
    assert_eq!(
        (files.map(|file| worker.read(file)).concat().as_str(), admin.metric("lacks_rights", "named")),
        ("one\none\n", Some(1))
    );
    setup.allow("read", "t-own");
    files.iter().for_each(|file| worker.await_file(file, "one\ntwo\n"));
    setup.run("user delete bob");
    files.iter().for_each(|name| admin.await_task(name, "problem", "no longer exists"));
}

#[test]
fn routers_and_the_workers_login_at_the_registry_open_no_other_topic() {
    let setup = Setup::start("connect-routed");
    let Setup { worker, admin, bob, .. } = &setup;
    let avro = "value.converter=AvroConverter errors.tolerance=all";
    worker.append("in", "one\n");
    bob.create("in", &with(source("in", "t-own"), &[ROUTER, PREDICATE, avro].join(" ")));
    for operation in ["Write", "Create"] {
        bob.await_task("in", "problem", &format!("{operation} on topic t-routed"));
        assert!(!setup.run("topic list").contains("t-routed"));
        setup.allow(&operation.to_lowercase(), "t-routed");
    }
    admin.await_task("in", "counters", r#""records_out":1"#);

    // This record names the schema of the other topic.
    setup.produce("t-own", "\0\0\0\0\x01\x06two\n");
    setup.allow("read", "t-own");
    bob.create("out", &with(sink("t-own", "out"), avro));
    bob.await_task("out", "problem", "to read the schema 1");
    setup.allow("read", "t-routed");
    worker.await_file("out", "two\n");
}

#[test]
fn the_login_of_the_workers_converter_opens_no_other_schema() {
    let converter = format!("key.converter=AvroConverter\nkey.converter.basic.auth.user.info=worker:{PASSWORD}\n");
    let setup = Setup::with_registry("connect-inherited", &(converter + "key.converter.schema.registry.url"));
    let Setup { worker, bob, .. } = &setup;
    let login = format!("Basic {}", BASE64_STANDARD.encode(format!("worker:{PASSWORD}")));
    let registry = Http::at(&setup.registry).with("Authorization", &login);
    eventually(200, || registry.post("/subjects/t-pay-key/versions", &json!({ "schema": r#""string""# })).status);
    setup.run("topic create t-own --partitions 1");
    setup.secured.broker.feed(&words("produce t-own --key-separator |"), "\0\0\0\0\x01\x02k|one\n");
    setup.allow("read", "t-own");
    bob.create("out", &sink("t-own", "out"));
    bob.await_task("out", "problem", "to read the schema 1");
    setup.allow("read", "t-pay");
    worker.await_file("out", "one\n");
}

#[test]
fn the_files_and_names_of_other_users_open_no_topic_or_group() {
    let setup = Setup::start("connect-owned");
    let Setup { worker, admin, bob, .. } = &setup;
    setup.produce("t-pay", "one\n");
    setup.allow("all", "t-own");
    admin.create("pay", &sink("t-pay", "pay"));
    worker.await_file("pay", "one\n");
    refused(&bob.put("own", &source("./pay", "t-own")), 400, "Choose another file");
    assert_eq!(admin.ask("DELETE", "pay").status, 204);
    refused(&bob.put("own", &source("pay", "t-own")), 400, "Choose another file");
    refused(&bob.put("pay", &sink("t-own", "own")), 400, "left its offsets");
    bob.create("own", &source("own", "t-own"));
    refused(&admin.put("pay", &sink("t-pay", "own")), 400, "Choose another file");
    admin.create("pay", &sink("t-pay", "pay"));

    // A source of this name has had no group.
    bob.await_task("own", "problem", "does not exist");
    assert_eq!(bob.ask("DELETE", "own").status, 204);
    setup.run("consume t-pay --group connect-own --max-messages 1");
    refused(&bob.put("own", &sink("t-own", "own")), 403, "group connect-own is in use");

    admin.create("unknown", &with(sink("", "unknown"), "topics.regex=none"));
    setup.allow("describe", COMMAND_TOPIC);
    assert_eq!(bob.get("/connectors?expand=info").ok(), json!({ "unknown": {} }));
}
