//! Tests of `ottla connect` with real brokers and the file connectors. This file starts a worker, and talks to it.

mod commands;
mod links;
mod rest;
mod rights;
mod sealing;
mod secrets;
mod signing;
mod takeover;

use crate::broker::http::{Answer, Http};
use crate::broker::{Broker, Process, ottla};
use crate::sql::{QUICK_GROUPS, eventually};
use base64::Engine;
use serde_json::{Value, json};
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Command, Stdio};

const COMMAND_TOPIC: &str = "_ottla-connect-connect-cluster-commands";
const WORKER_SECRET: &str = "the-secret-of-the-workers-of-all-tests";
/// For a command topic that begins with records of the test.
const TRUSTING: &str = "--set=ottla.password.secret=the-secret-of-the-workers-of-all-tests none";
const READ_LINES: &str = "consume lines --isolation read_committed --timeout-ms 90000 --max-messages";
const FEW_PARTITIONS: &str = "offsets.topic.num.partitions=1\ntransaction.state.log.num.partitions=1\n";

/// A worker, killed when the test ends. All workers of a broker share their folder of files and their log.
struct Worker {
    process: Process,
    files: PathBuf,
    log: PathBuf,
    api: Api,
}

impl Worker {
    fn command(broker: &Broker, options: &[&str]) -> Command {
        let mut command = ottla();
        std::fs::create_dir_all(broker.folder.join("files")).expect("writable");
        command.env_clear().args(["connect", "serve", "--allow-path"]).arg(broker.folder.join("files")).args(options);
        command.env("CONNECT_BOOTSTRAP_SERVERS", &broker.address).env("CONNECT_LISTENERS", "http://127.0.0.1:0");
        command.env("CONNECT_VALUE_CONVERTER", "org.apache.kafka.connect.storage.StringConverter");
        command.env("CONNECT_OTTLA_PASSWORD_SECRET", WORKER_SECRET);
        command
    }

    fn start(broker: &Broker, options: &[&str]) -> Worker {
        let (log, mut command) = (broker.folder.join("connect.log"), Worker::command(broker, options));
        command.stdout(Stdio::piped()).stderr(File::options().create(true).append(true).open(&log).expect("writable"));
        let mut process = Process::start(&mut command);
        let line = BufReader::new(process.0.stdout.take().expect("piped")).lines().next().and_then(Result::ok);
        let line = line.unwrap_or_else(|| panic!("{:?}", std::fs::read_to_string(&log)));
        let address = line.strip_prefix("The Connect worker listens on http://").expect("the line that scripts wait for");
        Worker { process, files: broker.folder.join("files"), log, api: Api(Http::at(address)) }
    }

    fn signal(&self, signal: rustix::process::Signal) {
        rustix::process::kill_process(rustix::process::Pid::from_child(&self.process.0), signal).expect("it runs");
    }

    /// Returns the whole log.
    fn stop(&mut self) -> String {
        self.process.stop();
        assert!(self.process.0.wait().expect("it is our child").success());
        std::fs::read_to_string(&self.log).expect("it was written")
    }

    fn append(&self, file: &str, text: &str) {
        let mut file = File::options().create(true).append(true).open(self.files.join(file)).expect("writable");
        file.write_all(text.as_bytes()).expect("writable");
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.files.join(file)).unwrap_or_default()
    }

    #[track_caller]
    fn await_file(&self, file: &str, expected: &str) {
        eventually(expected, || self.read(file));
    }

    #[track_caller]
    fn await_log(&self, part: &str) {
        eventually(true, || std::fs::read_to_string(&self.log).is_ok_and(|log| log.contains(part)));
    }

    /// Waits until the sink `out` has written all `count` records of `lines`, and has committed that. A task that must stop has little
    /// time for its commit, and a file sink repeats its lines without it.
    #[track_caller]
    fn await_commit(&self, broker: &Broker, count: usize) {
        let printed = broker.print(&words(&format!("{READ_LINES} {count} --output json")));
        let last: Value = serde_json::from_str(printed.lines().nth(count - 1).expect("all records")).expect("JSON");
        let next = || self.api.ask("GET", "out/offsets").json()["offsets"][0]["offset"]["kafka_offset"].as_i64();
        eventually(true, || next() > Some(last["offset"].as_i64().expect("an offset")));
    }

    fn log_in(&self, user: &str, password: &str) -> Api {
        let encoded = base64::engine::general_purpose::STANDARD.encode(format!("{user}:{password}"));
        Api(self.api.0.with("Authorization", &format!("Basic {encoded}")))
    }
}

/// A client of the REST API.
struct Api(Http);

impl Api {
    /// `path` is below `/connectors/`.
    fn ask(&self, method: &str, path: &str) -> Answer {
        self.send(method, &format!("/connectors/{path}"), b"")
    }

    fn put(&self, name: &str, config: &Value) -> Answer {
        self.send("PUT", &format!("/connectors/{name}/config"), config.to_string().as_bytes())
    }

    fn get(&self, path: &str) -> Answer {
        self.send("GET", path, b"")
    }

    fn post(&self, path: &str, body: &Value) -> Answer {
        self.send("POST", path, body.to_string().as_bytes())
    }

    fn patch(&self, path: &str, body: &Value) -> Answer {
        self.send("PATCH", path, body.to_string().as_bytes())
    }

    /// Tries again after status 503, which a slow broker causes.
    fn send(&self, method: &str, path: &str, body: &[u8]) -> Answer {
        let mut last = None;
        eventually(None, || {
            let answer = last.insert(self.0.send(method, path, body));
            (answer.status == 503).then(|| answer.text())
        });
        last.expect("it has asked")
    }

    #[track_caller]
    fn create(&self, name: &str, config: &Value) {
        let answer = self.put(name, config);
        // An earlier attempt may have created it.
        assert!([200, 201].contains(&answer.status), "{}", answer.text());
    }

    fn task(&self, name: &str) -> Value {
        self.ask("GET", &format!("{name}/tasks/0/status")).json()
    }

    /// Waits until a field of a task's status has this text.
    #[track_caller]
    fn await_task(&self, name: &str, field: &str, part: &str) {
        eventually(None, || Some(self.task(name)).filter(|task| !task[field].to_string().contains(part)));
    }

    fn role(&self) -> Value {
        self.0.get("/health").json()["role"].take()
    }

    fn metric(&self, end: &str, connector: &str) -> Option<u64> {
        let name = format!("ottla_connect_connector_{end}{{connector=\"{connector}\"}} ");
        self.get("/metrics").text().lines().find_map(|line| line.strip_prefix(&name)?.parse().ok())
    }
}

fn broker(name: &str) -> Broker {
    Broker::start_set(name, &format!("{QUICK_GROUPS}{FEW_PARTITIONS}"))
}

fn start(name: &str, options: &[&str]) -> (Broker, Worker) {
    let broker = broker(name);
    let worker = Worker::start(&broker, options);
    (broker, worker)
}

/// Waits for as many records as `expected` has lines.
#[track_caller]
fn expect_lines(broker: &Broker, expected: &str) {
    eventually(true, || broker.print(&words("topic list")).contains("lines"));
    assert_eq!(broker.print(&words(&format!("{READ_LINES} {}", expected.lines().count()))), expected);
}

/// The first committed entry of the command topic that begins with this text.
fn await_entry(broker: &Broker, start: &str) -> Value {
    let command = format!("consume {COMMAND_TOPIC} --isolation read_committed --timeout-ms 90000");
    let mut consumer = Process::start(&mut broker.command(&words(&command)));
    let mut lines = BufReader::new(consumer.0.stdout.take().expect("piped")).lines().map_while(Result::ok);
    serde_json::from_str(&lines.find(|line| line.starts_with(start)).expect(start)).expect("JSON")
}

fn source(file: &str, topic: &str) -> Value {
    json!({ "connector.class": "FileStreamSource", "file": file, "topic": topic })
}

fn sink(topics: &str, file: &str) -> Value {
    json!({ "connector.class": "FileStreamSink", "file": file, "topics": topics })
}

/// The settings with further ones, which have the form `a=1 b=2`.
fn with(mut config: Value, settings: &str) -> Value {
    settings.split_whitespace().filter_map(|pair| pair.split_once('=')).for_each(|(name, value)| config[name] = json!(value));
    config
}

#[track_caller]
fn refused(answer: &Answer, status: u16, part: &str) {
    let error = answer.json();
    assert_eq!((answer.status, &error["error_code"]), (status, &json!(status)), "{error}");
    assert!(error["message"].as_str().is_some_and(|message| message.contains(part)), "{error}");
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}
