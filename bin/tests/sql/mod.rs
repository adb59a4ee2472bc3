//! Tests of `ottla sql serve` with real brokers. This file starts a server, and talks to it.

mod bad_records;
mod connectors;
mod console;
mod dev;
mod http2;
mod limits;
mod processing_log;
mod rest;
mod restore;
mod rights;
mod security;
mod shell;
mod statements;
mod takeover;

use crate::broker::http::{Answer, Http};
use crate::broker::{Broker, Process, ottla};
use serde_json::{Value, json};
use std::fmt::Debug;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// Settings of a broker whose groups react at once.
pub const QUICK_GROUPS: &str = "group.initial.rebalance.delay.ms=0\ngroup.min.session.timeout.ms=1000\n";
const COMMAND_TOPIC: &str = "_ottla-sql-default_-commands";

const TAPS: &str = "CREATE STREAM taps (gate STRING KEY, fare INT) WITH (KAFKA_TOPIC='taps', VALUE_FORMAT='JSON', PARTITIONS=2);";
const TOTALS: &str = "CREATE TABLE totals AS SELECT gate, SUM(fare) AS fares FROM taps GROUP BY gate;";

/// A server, killed when the test ends.
pub struct Server {
    process: Process,
    log: PathBuf,
    pub url: String,
    pub api: Api,
}

impl Server {
    /// Servers of one broker with the same name share their state folder.
    pub fn start(broker: &Broker, name: &str, options: &[&str]) -> Server {
        let log = broker.folder.join(format!("{name}.log"));
        let mut command = Server::command(broker, name, options);
        command.stdout(Stdio::piped()).stderr(File::options().create(true).append(true).open(&log).expect("writable"));
        let mut process = Process::start(&mut command);
        let line = BufReader::new(process.0.stdout.take().expect("piped")).lines().next().and_then(Result::ok);
        let line = line.unwrap_or_else(|| panic!("{:?}", std::fs::read_to_string(&log)));
        let url = line.strip_prefix("The SQL server listens on ").expect("the line that scripts wait for").to_owned();
        Server { process, log, api: Api::at(&url), url }
    }

    fn command(broker: &Broker, name: &str, options: &[&str]) -> Command {
        let mut command = ottla();
        command.env_clear().args(["sql", "serve", "--state-dir"]).arg(broker.folder.join(name)).args(options);
        command.env("KSQL_BOOTSTRAP_SERVERS", &broker.address).env("KSQL_LISTENERS", "http://127.0.0.1:0");
        command
    }

    fn signal(&self, signal: rustix::process::Signal) {
        rustix::process::kill_process(rustix::process::Pid::from_child(&self.process.0), signal).expect("it runs");
    }

    fn stop(mut self) {
        self.process.stop();
        assert!(self.process.0.wait().expect("it is our child").success());
    }
}

/// A client of the REST API.
pub struct Api(pub Http);

impl Api {
    fn at(url: &str) -> Api {
        Api(Http::at(url.split_once("://").expect("a URL").1))
    }

    fn ksql(&self, text: &str) -> Answer {
        self.0.post("/ksql", &json!({ "ksql": text }))
    }

    /// The last entity of statements that must succeed.
    #[track_caller]
    pub fn run(&self, text: &str) -> Value {
        self.ksql(text).ok().as_array().expect("entities").last().cloned().unwrap_or_default()
    }

    /// The id of the query that the last statement starts.
    #[track_caller]
    fn create(&self, text: &str) -> String {
        self.run(text)["commandStatus"]["queryId"].as_str().expect("a query").to_owned()
    }

    fn tap(&self, gate: &str, fare: i32) {
        self.run(&format!("INSERT INTO taps VALUES ('{gate}', {fare});"));
    }

    fn select(&self, text: &str) -> Answer {
        self.0.with("Accept", "application/json").post("/query-stream", &from_start(text))
    }

    /// The rows of a query that ends, or its error.
    fn rows(&self, text: &str) -> Value {
        let answer = self.select(text).json();
        answer.as_array().map_or_else(|| answer.clone(), |items| json!(items[1..]))
    }

    #[track_caller]
    fn await_rows(&self, text: &str, expected: Value) {
        eventually(expected, || self.rows(text));
    }

    /// Starts a push query. Returns its id and its further lines.
    fn push(&self, body: &Value) -> (Value, impl Iterator<Item = Value> + use<>) {
        let (_, answer) = self.0.open("POST", "/query-stream", body.to_string().as_bytes());
        let mut lines = answer.lines().map(|line| serde_json::from_str::<Value>(&line.expect("a line in time")).expect("JSON"));
        let header = lines.next().expect("a header");
        assert!(header["queryId"].is_string(), "{header}");
        (header["queryId"].clone(), lines)
    }

    fn explain(&self, id: &str) -> Value {
        self.run(&format!("EXPLAIN {id};"))["queryDescription"].take()
    }

    fn role(&self) -> Value {
        self.0.get("/info").ok()["KsqlServerInfo"]["role"].take()
    }

    fn metric(&self, name: &str) -> Option<u64> {
        self.0.get("/metrics").text().lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
    }
}

fn start(name: &str, options: &[&str]) -> (Broker, Server) {
    let broker = Broker::start_set(name, QUICK_GROUPS);
    let server = Server::start(&broker, "first", options);
    (broker, server)
}

fn from_start(text: &str) -> Value {
    json!({ "sql": text, "properties": { "ksql.streams.auto.offset.reset": "earliest" } })
}

/// Checks ksqlDB's error code, the HTTP status and a part of the message.
#[track_caller]
fn refused(answer: &Answer, code: u16, part: &str) {
    let error = answer.json();
    assert_eq!((answer.status, &error["error_code"]), (code / 100, &json!(code)), "{error}");
    assert!(error["message"].as_str().is_some_and(|message| message.contains(part)), "{error}");
}

#[track_caller]
pub fn eventually<T: PartialEq<E> + Debug, E: Debug>(expected: E, mut look: impl FnMut() -> T) {
    let start = Instant::now();
    loop {
        let found = look();
        if found == expected {
            return;
        }
        assert!(start.elapsed() < Duration::from_secs(90), "expected {expected:?}, found {found:?}");
        std::thread::sleep(Duration::from_millis(100));
    }
}
