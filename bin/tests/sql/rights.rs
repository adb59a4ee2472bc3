//! Takes each right, and then the user, from each thing that runs for a user.

use super::security::log_in;
use super::{Api, COMMAND_TOPIC, Server, eventually, refused};
use crate::broker::http::Http;
use crate::broker::{Broker, Process, free_port};
use crate::secured::Secured;
use base64::Engine;
use ottla_client::protocol::ErrorCode;
use ottla_client::protocol::messages::describe_configs::DescribeConfigsRequest;
use ottla_client::{Client, ClientFile, Resource, Target};
use ottla_core::api::rights::{Lacks, question};
use ottla_core::security::Operation;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

const PASSWORD: &str = "a-long-password-of-all";
/// Their logins cost less time than those of SCRAM.
const PLAIN_USERS: [&str; 6] = ["server", "admin", "ann", "bob", "cat", "dan"];

#[derive(Clone, Copy, PartialEq, Debug)]
enum Thing {
    /// `CREATE … AS`, with dead letters.
    CreateAs,
    InsertInto,
    /// A query of the administrator that the user has replaced.
    Replaced,
    Push,
    Print,
    Inserts,
    Search,
    Events,
    /// The dead letters of a share group, with copies.
    Letters,
}

use Thing::{CreateAs, Events, InsertInto, Inserts, Letters, Print, Push, Replaced, Search};

/// The user, the commands that take and return something, a part of the queries' reason, and the things that stop.
type Loss = (&'static str, &'static str, &'static str, &'static str, &'static [Thing]);

const LOSSES: [Loss; 6] = [
    (
        "ann",
        "acl deny ann --operation read --topic ann.in",
        "acl remove ann --deny --topic ann.in",
        "user ann, has lost Read on topic ann.in",
        &[CreateAs, InsertInto, Replaced, Push, Print, Search, Letters],
    ),
    (
        "bob",
        "acl deny bob --operation write --prefixed --topic bob.out",
        "acl remove bob --deny --prefixed --topic bob.out",
        "user bob, has lost Write on topic bob.out",
        &[CreateAs, InsertInto, Replaced, Inserts, Letters],
    ),
    (
        "cat",
        "acl deny cat --operation write --topic cat.dead",
        "acl remove cat --deny --topic cat.dead",
        "user cat, has lost Write on topic cat.dead",
        &[CreateAs],
    ),
    ("dan", "acl remove dan --cluster", "acl allow dan --operation describe --cluster", "", &[Events]),
    ("eve", "user password eve --password-file -", "user list", "", &[Push, Print, Inserts, Search, Events]),
    (
        "fay",
        "user delete fay",
        "user create fay --password-file -",
        "user fay, no longer exists",
        &[CreateAs, InsertInto, Replaced, Push, Print, Inserts, Search, Events, Letters],
    ),
];

/// An open answer, which a thread reads.
struct Feed {
    text: Arc<Mutex<String>>,
    thread: JoinHandle<()>,
}

impl Feed {
    fn of(mut answer: BufReader<TcpStream>) -> Feed {
        let text = Arc::new(Mutex::new(String::new()));
        let shared = text.clone();
        let thread = std::thread::spawn(move || {
            loop {
                let mut line = String::new();
                let read = answer.read_line(&mut line).map_err(|error| error.kind());
                shared.lock().expect("no panic").push_str(&line);
                if !matches!(read, Ok(1..) | Err(ErrorKind::WouldBlock)) {
                    return;
                }
            }
        });
        Feed { text, thread }
    }

    fn has(&self, part: &str) -> bool {
        self.text.lock().expect("no panic").contains(part)
    }
}

/// All things of one user.
struct Things {
    user: &'static str,
    queries: [(Thing, &'static str, String); 3],
    feeds: [(Thing, Feed); 5],
    inserts: TcpStream,
}

impl Things {
    fn start(user: &'static str, admin: &Api, server: &Server, console: &Http) -> Things {
        let api = log_in(server, user, PASSWORD);
        let with = |topic: &str| format!("WITH (KAFKA_TOPIC='{user}.{topic}', VALUE_FORMAT='JSON', PARTITIONS=1)");
        for (name, topic) in [("in", "in"), ("more", "out-more"), ("fed", "out-fed")] {
            api.run(&format!("CREATE STREAM {user}_{name} (word STRING) {};", with(topic)));
        }
        let select = format!("SELECT word FROM {user}_in");
        let again = format!("STREAM {user}_again {} AS {select};", with("out-again"));
        admin.run(&format!("CREATE {again}"));
        let letters = format!("SET 'ottla.bad.records'='dead-letter'; SET 'ottla.dead.letter.topic'='{user}.dead';");
        let queries = [
            (CreateAs, "copy", format!("{letters} CREATE STREAM {user}_copy {} AS {select};", with("out-copy"))),
            (InsertInto, "more", format!("INSERT INTO {user}_more {select};")),
            (Replaced, "again", format!("CREATE OR REPLACE {again}")),
        ];
        let open = |(answer, rest): (crate::broker::http::Answer, _)| {
            assert_eq!(answer.status, 200, "{user}");
            Feed::of(rest)
        };
        let query = |text: String| open(api.0.open("POST", "/query", json!({ "ksql": text }).to_string().as_bytes()));
        let console = console.login(user, PASSWORD).with("Accept", "text/event-stream");
        let mut inserts = TcpStream::connect(&api.0.address).expect("the server listens");
        let head = format!("Host: {}\r\nAuthorization: {}\r\nContent-Length: 999999", api.0.address, basic(user));
        write!(inserts, "POST /inserts-stream HTTP/1.0\r\n{head}\r\n\r\n{}\n", json!({ "target": format!("{user}_fed") }))
            .expect("it reads");
        let feeds = [
            (Push, query(format!("{select} EMIT CHANGES;"))),
            (Print, query(format!("PRINT '{user}.in';"))),
            (Inserts, Feed::of(BufReader::new(inserts.try_clone().expect("a handle")))),
            (Search, open(console.open("GET", &format!("/api/topics/{user}.in/records?from=oldest&to=live"), b""))),
            (Events, open(console.open("GET", "/api/events", b""))),
        ];
        Things { user, queries: queries.map(|(thing, result, text)| (thing, result, api.create(&text))), feeds, inserts }
    }

    /// Offers each thing a record with this word.
    fn offer(&self, admin: &Api, broker: &Broker, word: &str) {
        admin.run(&format!("INSERT INTO {}_in VALUES ('{word}');", self.user));
        broker.print(&["topic", "create", &format!("{}.{word}", self.user)]);
        self.insert(word);
    }

    /// The server closes the connection of a request that it has ended.
    fn insert(&self, word: &str) {
        let _ = writeln!(&self.inserts, "{}", json!({ "word": word }));
    }

    fn written(&self, admin: &Api, result: &str) -> Value {
        admin.rows(&format!("SELECT word FROM {}_{result};", self.user))
    }

    /// The things that have passed the word on.
    fn having(&self, admin: &Api, word: &str) -> Vec<Thing> {
        let is_written = |result| self.written(admin, result).as_array().expect("rows").contains(&json!([word]));
        let queries = self.queries.iter().filter(|(_, result, _)| is_written(*result)).map(|(thing, ..)| *thing);
        let feeds = self.feeds.iter().filter(|(thing, feed)| if *thing == Inserts { is_written("fed") } else { feed.has(word) });
        queries.chain(feeds.map(|(thing, _)| *thing)).chain(is_written("letters").then_some(Letters)).collect()
    }

    /// The queries that are paused for this reason.
    fn paused(&self, admin: &Api, reason: &str) -> Vec<Thing> {
        let is_paused = |id: &str| {
            let query = admin.explain(id);
            query["state"] == "PAUSED" && query["queryErrors"].to_string().contains(reason)
        };
        self.queries.iter().filter(|(.., id)| is_paused(id)).map(|(thing, ..)| *thing).collect()
    }

    fn ended(&self) -> impl Iterator<Item = Thing> {
        self.feeds.iter().filter(|(_, feed)| feed.thread.is_finished()).map(|(thing, _)| *thing)
    }
}

/// Lets the user set up dead letters for the topic `in`, and starts a worker that rejects every record.
fn start_letters(secured: &Secured, admin: &Api, user: &str) -> Process {
    let (broker, topic) = (&secured.broker, format!("{user}.out-letters"));
    run(broker, &format!("topic create {topic} --partitions 1 --config errors.deadletterqueue.group.enable=true"), "");
    run(broker, &format!("acl allow {user} --operation all --group {user}"), "");
    admin.run(&format!("CREATE STREAM {user}_letters (word STRING) WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='JSON');"));
    let mechanism = if PLAIN_USERS.contains(&user) { "" } else { "sasl.mechanism=SCRAM-SHA-256" };
    let file = ClientFile::read(&login_of(secured, user, mechanism)).expect("valid");
    let settings = [
        ("share.auto.offset.reset", Some("earliest")),
        ("errors.deadletterqueue.topic.name", Some(topic.as_str())),
        ("errors.deadletterqueue.copy.record.enable", Some("true")),
    ];
    let mut client = Client::new(vec![secured.address("SASL_PLAINTEXT")], file.security, Duration::from_secs(90));
    client.alter_configs(&Resource { kind: Resource::GROUP, name: user.into() }, &settings).expect("the user may");
    let worker = ["kafka-console-share-consumer", "--topic", &format!("{user}.in"), "--group", user, "--reject"];
    Process::start(broker.command(&worker).stdout(Stdio::null()))
}

fn basic(user: &str) -> String {
    format!("Basic {}", base64::engine::general_purpose::STANDARD.encode(format!("{user}:{PASSWORD}")))
}

fn run(broker: &Broker, command: &str, password: &str) {
    let words = Vec::from_iter(command.split(' '));
    if command.ends_with(" -") {
        broker.feed(&words, password)
    } else {
        broker.print(&words)
    };
}

fn start_broker(name: &str, settings: &str) -> Secured {
    const LISTENER: &str = "listener.name.sasl_plaintext";
    let users = PLAIN_USERS.map(|user| format!("user_{user}=\"{PASSWORD}\"")).join(" ");
    let module = format!("org.apache.kafka.common.security.plain.PlainLoginModule required {users};");
    let plain = format!("{LISTENER}.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256\n{LISTENER}.plain.sasl.jaas.config={module}");
    Secured::start(name, &format!("{plain}\noffsets.topic.num.partitions=1\ntransaction.state.log.num.partitions=1\n{settings}"))
}

fn login_of(secured: &Secured, user: &str, lines: &str) -> std::path::PathBuf {
    let login = format!("sasl.mechanism=PLAIN\nsasl.jaas.config=\nsasl.username={user}\nsasl.password={PASSWORD}");
    secured.client("SASL_PLAINTEXT", &format!("security.protocol=SASL_PLAINTEXT\n{login}\n{lines}"))
}

/// A server whose own user has only the rights that the book lists. So it may not describe ACLs or users.
fn start_server(secured: &Secured, lines: &str) -> Server {
    let file =
        login_of(secured, "server", &format!("authentication.method=BASIC\nottla.login.mechanisms=PLAIN,SCRAM-SHA-256\n{lines}"));
    Server::start(&secured.broker, "first", &[&file.display().to_string(), "-b", &secured.address("SASL_PLAINTEXT")])
}

/// Each user may do all with the topics that begin with the user's name, but only from the server's host.
fn create_users(broker: &Broker, users: &[&str]) {
    const OWN: &str = "_ottla-sql-default_-";
    run(broker, &format!("acl allow server --operation all --prefixed --topic {OWN} --group {OWN} --transactional-id {OWN}"), "");
    for user in users {
        if !PLAIN_USERS.contains(user) {
            run(broker, &format!("user create {user} --password-file -"), PASSWORD);
        }
        run(broker, &format!("acl allow {user} --operation all --prefixed --topic {user}. --host 127.0.0.1"), "");
        run(broker, &format!("acl allow server --operation read,write --prefixed --topic {user}."), "");
    }
}

#[test]
fn each_thing_stops_with_a_right_that_it_needs_and_a_query_goes_on_exactly_once() {
    let address = format!("127.0.0.1:{}", free_port());
    let secured = start_broker("sql-rights", &format!("ottla.console.listener={address}"));
    let broker = &secured.broker;
    create_users(broker, &LOSSES.map(|(user, ..)| user));
    LOSSES.iter().for_each(|(user, ..)| run(broker, &format!("acl allow {user} --operation describe --cluster"), ""));
    let server = start_server(&secured, "");
    let admin = log_in(&server, "admin", PASSWORD);
    let all = LOSSES.map(|(user, ..)| Things::start(user, &admin, &server, &Http::at(&address)));
    let _workers = LOSSES.map(|(user, ..)| start_letters(&secured, &admin, user));
    let every = [CreateAs, InsertInto, Replaced, Push, Print, Inserts, Search, Events, Letters];
    all.iter().for_each(|things| things.offer(&admin, broker, "before"));
    all.iter().for_each(|things| eventually((things.user, every.to_vec()), || (things.user, things.having(&admin, "before"))));

    LOSSES.iter().for_each(|(_, take, ..)| run(broker, take, "another-long-password"));
    for (things, (user, _, _, reason, stopped)) in all.iter().zip(LOSSES) {
        eventually((user, Vec::from_iter(stopped.iter().copied().filter(|thing| *thing != Letters))), || {
            // A request that inserts learns of its end with its next row.
            things.insert("probe");
            (user, things.paused(&admin, reason).into_iter().chain(things.ended()).collect())
        });
        things.offer(&admin, broker, "meanwhile");
    }
    for (things, (user, .., stopped)) in all.iter().zip(LOSSES) {
        let is_stalled =
            || broker.print(&["group", "describe", user]).contains(&format!("User:{user} has set up the dead letters"));
        eventually((user, stopped.contains(&Letters)), || (user, is_stalled()));
        let others = Vec::from_iter(every.into_iter().filter(|thing| !stopped.contains(thing)));
        eventually((user, others), || (user, things.having(&admin, "meanwhile")));
    }
    for (thing, feed) in &all[0].feeds[..2] {
        assert!(feed.has("40301") || *thing == Print && feed.has("TOPIC_AUTHORIZATION_FAILED"), "{thing:?}: {:?}", feed.text);
    }
    for (_, feed) in all[4..].iter().flat_map(|things| &things.feeds) {
        assert!(feed.has("password"), "{:?}", feed.text);
    }
    assert_eq!(admin.metric(&format!("ottla_sql_query_lacks_rights{{query=\"{}\"}}", all[0].queries[0].2)), Some(1));
    let still = admin.run(&format!("RESUME {};", all[0].queries[0].2));
    assert!(still["warnings"].to_string().contains("is still paused"), "{still}");
    let listed = log_in(&server, "ann", PASSWORD).run("SHOW QUERIES;")["queries"][0].take();
    eventually(true, || std::fs::read_to_string(&server.log).expect("a log").contains(LOSSES[0].3));

    server.stop();
    let server = start_server(&secured, "");
    let admin = log_in(&server, "admin", PASSWORD);
    for things in &all {
        admin.run(&format!("INSERT INTO {}_in VALUES ('restarted');", things.user));
    }
    let whole = json!([["before"], ["meanwhile"], ["restarted"]]);
    for (things, (user, _, _, reason, stopped)) in all.iter().zip(LOSSES) {
        for (thing, result, _) in &things.queries {
            let expected = if stopped.contains(thing) { json!([["before"]]) } else { whole.clone() };
            eventually((user, *thing, expected), || (user, *thing, things.written(&admin, result)));
            eventually(stopped.contains(thing), || things.paused(&admin, reason).contains(thing));
        }
    }

    LOSSES.iter().for_each(|(_, _, give, ..)| run(broker, give, PASSWORD));
    for things in &all {
        eventually((things.user, whole.clone()), || (things.user, things.written(&admin, "letters")));
        for (_, result, id) in &things.queries {
            eventually((id, whole.clone()), || (id, things.written(&admin, result)));
        }
    }
    assert!(listed["pauseReason"].to_string().contains(LOSSES[0].3), "{listed}");
}

#[test]
fn only_a_sql_server_learns_the_rights_of_others_and_a_plain_user_counts_as_a_user() {
    let secured = start_broker("sql-rights-question", "");
    create_users(&secured.broker, &["ann", "eve"]);
    let ask = |asker: &str, topic: &str, user: &str| {
        let file = ClientFile::read(&login_of(&secured, asker, "")).expect("valid");
        let mut client = Client::new(vec![secured.address("SASL_PLAINTEXT")], file.security, Duration::from_secs(90));
        let rights = ["ann.in", "other"].map(|topic| (Operation::Read, topic.to_owned()));
        let request = DescribeConfigsRequest { resources: vec![question(topic, user, &rights)], ..Default::default() };
        let result = client.ask(Target::Any, &request).expect("an answer").results.remove(0);
        Lacks::of(&result.configs).map(|lacks| (lacks.is_unknown, lacks.rights.len())).ok_or(result.error_code)
    };
    let answers = ["admin", "ann", "eve", "nobody"].map(|user| ask("server", COMMAND_TOPIC, user));
    assert_eq!(answers, [Ok((false, 0)), Ok((false, 1)), Ok((false, 2)), Ok((true, 2))]);
    run(&secured.broker, "acl allow ann --operation all --prefixed --transactional-id ann.", "");
    for topic in [COMMAND_TOPIC, "ann.-commands"] {
        assert_eq!(ask("ann", topic, "admin"), Err(ErrorCode::ClusterAuthorizationFailed.code()));
    }

    let file = login_of(&secured, "server", "").display().to_string();
    let lender = Server::start(&secured.broker, "lender", &[&file, "-b", &secured.address("SASL_PLAINTEXT")]);
    eventually(true, || std::fs::read_to_string(&lender.log).expect("a log").contains("rights of the server's own login"));
}

#[test]
fn a_reader_gets_no_forbidden_schema_and_changes_no_definition_of_another() {
    let address = format!("127.0.0.1:{}", free_port());
    let secured = start_broker("sql-rights-reader", &format!("ottla.registry.listener={address}"));
    let broker = &secured.broker;
    create_users(broker, &["ann", "bob"]);
    let registry = |user| Http::at(&address).with("Authorization", &basic(user));
    let register = |user| {
        let schema = json!({ "type": "record", "name": "r", "fields": [{ "name": user, "type": "string" }] });
        let body = json!({ "schema": schema.to_string() });
        registry(user).post(&format!("/subjects/{user}.cards-value/versions"), &body).ok()["id"].take()
    };
    let [secret, own] = ["ann", "bob"].map(register);
    let url = format!("ksql.schema.registry.url=http://{address}");
    // With a login of its own for the registry, the server sends no user's password there.
    let lines = [format!("{url}\nksql.schema.registry.basic.auth.user.info=server:{PASSWORD}"), url];
    for (number, lines) in lines.iter().enumerate() {
        let server = start_server(&secured, lines);
        let bob = log_in(&server, "bob", PASSWORD);
        let create = |id: &Value| {
            let with = format!("KAFKA_TOPIC='bob.{number}', PARTITIONS=1, VALUE_FORMAT='AVRO', VALUE_SCHEMA_ID={id}");
            format!("CREATE STREAM s{number} WITH ({with});")
        };
        refused(&bob.ksql(&create(&secret)), 40001, "ACL");
        refused(&bob.ksql(&format!("ASSERT SCHEMA ID {secret};")), 40001, "ACL");
        assert_eq!(registry("bob").get(&format!("/schemas/ids/{secret}")).status, 403);
        bob.run(&create(&own));
        server.stop();
    }

    let server = start_server(&secured, "");
    let [ann, bob] = ["ann", "bob"].map(|user| log_in(&server, user, PASSWORD));
    let with = "WITH (KAFKA_TOPIC='ann.taps', VALUE_FORMAT='JSON', PARTITIONS=1)";
    ann.run(&format!("CREATE TYPE money AS INT; CREATE STREAM taps (fare INT) {with};"));
    let id = ann.create(&format!("CREATE SOURCE TABLE gates (gate STRING PRIMARY KEY, fare INT) {with};"));
    run(broker, "acl allow bob --operation read --topic ann.taps", "");
    bob.run(&format!("CREATE TYPE coin AS INT; DROP TYPE coin; CREATE STREAM own (fare INT) {with};"));
    bob.run("ALTER STREAM own ADD COLUMN more INT; DROP STREAM own;");
    let changes = [
        &format!("CREATE OR REPLACE STREAM taps (fare INT, x INT) {with};"),
        "ALTER STREAM taps ADD COLUMN y INT;",
        "DROP STREAM taps;",
        "PAUSE ALL;",
        &format!("RESUME {id};"),
        "DROP TABLE gates;",
    ];
    changes.iter().for_each(|change| refused(&bob.ksql(change), 40301, "Write on topic ann.taps"));
    refused(&bob.ksql("DROP TYPE money;"), 40301, "Alter on the cluster");
    run(broker, "acl allow bob --operation write --topic ann.taps", "");
    changes.iter().for_each(|change| _ = bob.run(change));
    log_in(&server, "admin", PASSWORD).run("DROP TYPE money;");
}

/// Stands in for Flink's SQL gateway. Returns its URL, and the state of its only job.
fn start_gateway() -> (String, Arc<Mutex<&'static str>>) {
    let (listener, state) = (TcpListener::bind("127.0.0.1:0").expect("a free port"), Arc::new(Mutex::new("")));
    let (url, shared) = (format!("http://{}", listener.local_addr().expect("bound")), state.clone());
    std::thread::spawn(move || {
        let mut name = Value::Null;
        for socket in listener.incoming().flatten() {
            let mut reader = BufReader::new(&socket);
            let head = Vec::from_iter((&mut reader).lines().map_while(Result::ok).take_while(|line| !line.is_empty()));
            let length = head.iter().find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
            let body: Value = serde_json::from_reader(reader.take(length.unwrap_or(0))).unwrap_or_default();
            name = body["properties"].get("pipeline.name").cloned().unwrap_or(name);
            let mut state = shared.lock().expect("no panic");
            let operation;
            (operation, *state) = match body["statement"].as_str().unwrap_or_default().split_whitespace().next() {
                Some("INSERT") => ("jobs", "RUNNING"),
                Some("STOP") => ("other", "FINISHED"),
                Some("SHOW") if !state.is_empty() => ("jobs", *state),
                _ => ("other", *state),
            };
            let has_rows = head.first().is_some_and(|line| line.contains("/jobs/result/0"));
            let answer = json!({
                "sessionHandle": "s",
                "operationHandle": operation,
                "resultType": if has_rows { "PAYLOAD" } else { "EOS" },
                "results": { "data": [{ "fields": ["job", name, *state] }] },
            })
            .to_string();
            let _ = write!(&socket, "HTTP/1.0 200 OK\r\nContent-Length: {}\r\n\r\n{answer}", answer.len());
        }
    });
    (url, state)
}

#[test]
fn the_insert_of_a_deleted_user_does_not_block_the_table_of_another() {
    let secured = start_broker("sql-rights-departed", "");
    create_users(&secured.broker, &["ann", "fay"]);
    run(&secured.broker, "acl allow fay --operation all --topic ann.in", "");
    let server = start_server(&secured, "");
    let (ann, fay) = (log_in(&server, "ann", PASSWORD), log_in(&server, "fay", PASSWORD));
    let stream =
        |user| format!("CREATE STREAM {user} (k STRING KEY, n INT) WITH (KAFKA_TOPIC='{user}.in', FORMAT='JSON', PARTITIONS=1);");
    ann.run(&(stream("ann") + "CREATE TABLE sums WITH (KAFKA_TOPIC='ann.out') AS SELECT k, SUM(n) FROM ann GROUP BY k;"));
    let id = fay.create(&(stream("fay") + "INSERT INTO ann SELECT * FROM fay;"));
    run(&secured.broker, "user delete fay", "");
    let admin = log_in(&server, "admin", PASSWORD);
    eventually("PAUSED", || admin.explain(&id)["state"].take());
    ann.run("INSERT INTO ann VALUES ('a', 1);");
    ann.await_rows("SELECT * FROM sums;", json!([["a", 1]]));
}

#[test]
fn a_failed_writer_blocks_a_table_only_if_its_owner_has_chosen_it() {
    let secured = start_broker("sql-rights-writers", "");
    create_users(&secured.broker, &["ann", "bob"]);
    run(&secured.broker, "acl allow bob --operation write --topic ann.in", "");
    let server = start_server(&secured, "");
    let (ann, bob) = (log_in(&server, "ann", PASSWORD), log_in(&server, "bob", PASSWORD));
    let with = |topic| format!("WITH (KAFKA_TOPIC='{topic}', FORMAT='JSON', PARTITIONS=1)");
    let stream = |name, topic| format!("CREATE STREAM {name} (k STRING KEY, n INT) {};", with(topic));
    let stop = "SET 'ottla.bad.records'='stop';";
    ann.run(&(stream("pay", "ann.in") + &stream("more", "ann.more")));
    ann.run("CREATE TABLE sums WITH (KAFKA_TOPIC='ann.out') AS SELECT k, SUM(n) FROM pay GROUP BY k;");
    let own = ann.create(&format!("{stop} INSERT INTO pay SELECT * FROM more;"));
    bob.run(&stream("bob", "bob.in"));
    let foreign = [
        "INSERT INTO pay SELECT * FROM bob;".to_owned(),
        format!("CREATE STREAM twin {} AS SELECT * FROM bob;", with("ann.in")),
        format!("CREATE STREAM step {} AS SELECT * FROM bob;", with("bob.step")),
    ];
    let foreign = foreign.map(|statement| bob.create(&format!("{stop} {statement}")));
    bob.run("INSERT INTO pay SELECT * FROM step;");
    secured.broker.feed(&["produce", "bob.in"], "bad\n");
    foreign.iter().for_each(|id| eventually("ERROR", || bob.explain(id)["state"].take()));
    ann.run("INSERT INTO pay VALUES ('a', 1);");
    ann.await_rows("SELECT * FROM sums;", json!([["a", 1]]));
    let answer = ann.0.post("/query", &json!({ "ksql": "SELECT * FROM sums;", "warnings": true })).ok().to_string();
    assert!(answer.contains("Rows may be old or missing, because a query that you may not see"), "{answer}");
    secured.broker.feed(&["produce", "ann.more"], "bad\n");
    eventually("ERROR", || ann.explain(&own)["state"].take());
    refused(&ann.select("SELECT * FROM sums;"), 50300, &own);
    run(&secured.broker, "acl allow bob --operation read --topic ann.out", "");
    eventually(true, || {
        String::from_utf8_lossy(&bob.select("SELECT * FROM sums;").body).contains("A query that you may not see has failed")
    });
}

#[test]
fn the_processing_log_tells_nothing_of_a_statement_that_its_reader_may_not_see() {
    let secured = start_broker("sql-rights-log", "");
    let broker = &secured.broker;
    create_users(broker, &["ann", "bob"]);
    run(broker, "acl allow bob --operation read --topic ann.in --topic ann.table", "");
    let server = start_server(&secured, "");
    let (ann, bob) = (log_in(&server, "ann", PASSWORD), log_in(&server, "bob", PASSWORD));
    let with = |topic| format!("WITH (KAFKA_TOPIC='ann.{topic}', FORMAT='JSON', PARTITIONS=1)");
    ann.run(&format!("CREATE STREAM words (k STRING KEY, word STRING, n INT) {};", with("in")));
    ann.run(&format!("CREATE SOURCE TABLE names (k STRING PRIMARY KEY, name STRING) {};", with("other")));
    ann.run(&format!("CREATE TABLE last {} AS SELECT k, MAX(word) AS word FROM words GROUP BY k;", with("table")));
    broker.feed(&["produce", "ann.other", "--key-separator", "="], "\"a\"={\"name\":\"secret-name\"}\n");
    let cast = "CAST(word + 'secret' AS INT)";
    let selects = [
        format!("SELECT k, {cast} AS secret_alias FROM words"),
        "SELECT k, PARSE_DATE(word, '''secret''yyyy') AS d FROM words".to_owned(),
        format!("SELECT * FROM words WHERE {cast} > 0"),
        "SELECT k, n / 0 AS q FROM words WHERE word = 'x'".to_owned(),
        "SELECT words.k, CAST(name AS INT) AS c FROM words JOIN names ON words.k = names.k".to_owned(),
    ];
    let create = |(at, select)| format!("CREATE STREAM secret{at} WITH (KAFKA_TOPIC='ann.secret{at}') AS {select};");
    let ids = Vec::from_iter(selects.iter().enumerate().map(|numbered| ann.create(&create(numbered))));
    bob.run("CREATE STREAM copy WITH (KAFKA_TOPIC='bob.copy') AS SELECT * FROM ksql_processing_log;");
    ann.run("INSERT INTO words VALUES ('a', 'x', 1);");
    ann.await_rows("SELECT word FROM last;", json!([["x"]]));
    ["words", "last"].iter().for_each(|source| _ = ann.rows(&format!("SELECT {cast} AS secret_alias FROM {source};")));
    let count = |api: &Api, test: &str| {
        api.rows(&format!("SELECT cause FROM ksql_processing_log WHERE {test};")).as_array().map(Vec::len)
    };
    eventually(Some(7), || count(&ann, "query_id IS NOT NULL"));
    assert_eq!(count(&ann, "cause LIKE '%xsecret%'"), Some(4));

    // The first two queries and the push query. The others have a filter, a second topic, or no offset.
    let places = json!(vec![json!(["FAILED_EXPRESSION", "ann.in", 0, "WORD"]); 3]);
    for source in ["ksql_processing_log", "copy"] {
        bob.await_rows(&format!("SELECT kind, source_topic, source_offset, column_name FROM {source};"), places.clone());
    }
    let printed = "PRINT '_ottla-sql-default_-processing-log' FROM BEGINNING LIMIT 3;";
    for text in ["SELECT * FROM ksql_processing_log;", "SELECT * FROM copy;", printed] {
        let rows = bob.rows(text).to_string().to_lowercase();
        assert!(rows.contains("an expression has failed") && !rows.contains("secret") && !rows.contains("transient"), "{rows}");
    }
    run(broker, "acl allow bob --operation describe --topic ann.secret0", "");
    let whole = "SELECT query_id, column_name FROM ksql_processing_log WHERE cause LIKE '%secret%';";
    bob.await_rows(whole, json!([[ids[0], "SECRET_ALIAS"]]));
}

#[test]
fn a_job_on_flink_ends_with_a_right_of_its_author() {
    let (secured, (url, job)) = (start_broker("sql-rights-flink", ""), start_gateway());
    create_users(&secured.broker, &["ann"]);
    let server = start_server(&secured, &format!("ottla.flink.gateway.url={url}"));
    let ann = log_in(&server, "ann", PASSWORD);
    let id = ann.create(
        "CREATE STREAM words (word STRING) WITH (KAFKA_TOPIC='ann.in', VALUE_FORMAT='JSON', PARTITIONS=1);
         SET 'ottla.engine'='flink'; CREATE STREAM copy WITH (KAFKA_TOPIC='ann.out') AS SELECT * FROM words;",
    );
    let (_, take, give, ..) = LOSSES[0];
    assert_eq!(*job.lock().expect("no panic"), "RUNNING");
    run(&secured.broker, take, "");
    eventually("FINISHED", || *job.lock().expect("no panic"));
    run(&secured.broker, give, "");
    eventually("ERROR", || ann.explain(&id)["state"].take());
    assert!(ann.explain(&id)["queryErrors"].to_string().contains("its author lacked a right"));
}
