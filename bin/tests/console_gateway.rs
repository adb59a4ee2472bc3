//! Tests the gateway, through which the web console of one broker sends requests to another broker in the name of its user.
//! Only a broker may connect to the gateway.

use crate::broker::http::Http;
use crate::broker::{Broker, Process, folder, free_port, ottla};
use crate::tls::stores;
use bytes::Bytes;
use ottla_net::encode_frame;
use ottla_net::limits::{QUESTION_BYTES_MAX, QUESTIONERS_MAX};
use ring::hmac;
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Stdio;
use std::time::{Duration, Instant};

const SECRET: &str = "the secret of this test";

/// A broker with a console, ACLs and an audit log, whose cluster begins at the port `first`. The brokers' port has mutual TLS.
fn member(name: &str, id: u8, peers: u16, first: u16, more: &str) -> (Broker, Http) {
    let (name, clients, sasl, console) = (format!("{name}-{id}"), free_port(), free_port(), format!("127.0.0.1:{}", free_port()));
    let properties = format!(
        "node.id={id}\nlisteners=PLAINTEXT://127.0.0.1:{clients},SASL_PLAINTEXT://127.0.0.1:{sasl},CONTROLLER://127.0.0.1:{peers}\n\
         listener.security.protocol.map=CONTROLLER:SSL\nssl.client.auth=required\ncontroller.quorum.bootstrap.servers=127.0.0.1:{first}\n\
         ottla.cluster.secret={SECRET}\nottla.metrics.listener=off\nottla.console.listener={console}\nottla.audit.log.file={}\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS\n{}\n{more}",
        folder(&name).join("audit.log").display(),
        stores("broker.pem")
    );
    (Broker::start_with(&name, clients, ("broker.properties", &properties), &[]), Http::at(&console))
}

#[track_caller]
fn eventually<T: std::fmt::Debug>(mut look: impl FnMut() -> T, is_done: impl Fn(&T) -> bool) {
    let (began, mut seen) = (Instant::now(), look());
    while !is_done(&seen) {
        assert!(began.elapsed() < Duration::from_secs(30), "{seen:?}");
        std::thread::sleep(Duration::from_millis(50));
        seen = look();
    }
}

#[test]
fn another_broker_checks_the_acls_of_the_user_and_its_audit_log_names_the_user() {
    let port = free_port();
    let (_first, open) = member("gateway", 1, port, port, "ottla.console.anonymous=write");
    let (mut second, guarded) = member("gateway", 2, free_port(), port, "");
    open.post("/api/users", &json!({ "name": "ann", "password": "a long password" })).ok();
    let acl = json!({ "principal": "User:ann", "resource_type": "CLUSTER", "name": "kafka-cluster", "operation": "DESCRIBE" });
    open.post("/api/acls", &acl).ok();
    // An idempotent producer asks its own broker for an id first.
    open.post("/api/acls", &json!({ "principal": "User:ann", "resource_type": "CLUSTER", "operation": "IDEMPOTENT_WRITE" })).ok();
    let ann = open.login("ann", "a long password");
    open.post("/api/acls", &json!({ "principal": "User:ann", "resource_type": "TOPIC", "name": "t", "operation": "DESCRIBE" }))
        .ok();
    open.post("/api/topics", &json!({ "name": "t", "partitions": 2, "replication_factor": 1 })).ok();
    // Each broker leads one partition.
    for partition in [0, 1] {
        let write = |http: &Http| http.post("/api/topics/t/records", &json!({ "value": "v", "partition": partition }));
        eventually(|| write(&open), |answer| answer.status == 200);
        assert_eq!(write(&ann).refusal(), (403, "TOPIC_AUTHORIZATION_FAILED".into()));
    }
    let is_denial = |line: &str| ["denied", "User:ann", "Produce", "127.0.0.1"].iter().all(|word| line.contains(word));
    eventually(
        || std::fs::read_to_string(second.folder.join("audit.log")).unwrap_or_default(),
        |lines| lines.lines().any(is_denial),
    );
    // The anonymous super user keeps its name, although the connection has the certificate of broker 1.
    assert!(open.get("/api/brokers/2").ok()["settings"].is_array() && !ann.get("/api/brokers/2").ok()["settings"].is_array());

    let mut elsewhere = ann.clone();
    elsewhere.address.clone_from(&guarded.address);
    assert_eq!(elsewhere.get("/api/me").ok()["principal"], "User:ann", "every broker accepts the cookie");
    assert_eq!(guarded.get("/api/topics").status, 401);

    let state = || ann.get("/api/cluster").ok()["brokers"][1].clone();
    second.signal("STOP");
    assert!(state()["problem"].as_str().is_some_and(|problem| problem.starts_with("The broker does not answer: ")));
    second.restart();
    eventually(state, |broker: &Value| broker["state"] == "up" && broker["disk"].is_object());
}

/// A program on the brokers' port.
struct Visitor(TcpStream);

impl Visitor {
    /// Runs the handshake of a gateway connection as broker 2, and ignores all verdicts on the way. Returns the last one.
    fn connect(port: u16, secret: &str, visit: &[u8]) -> (Visitor, Option<Vec<u8>>) {
        let proof = |purpose: u8, parts: &[&[u8]]| {
            let parts: Vec<u8> = parts.iter().flat_map(|part| [&(part.len() as u64).to_le_bytes()[..], part].concat()).collect();
            let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
            hmac::sign(&key, &[&b"ottla brokers"[..], &[purpose], &parts].concat()).as_ref().to_vec()
        };
        let hello = [&b"ottla-p2"[..], &[4, 0, 3, 0, 2, 1, 0, 0, 2, 0, 0, 0, 1, 0, 0, 0], &[0; 32], &[22, 0], CLUSTER.as_bytes()]
            .concat();
        let mut visitor = Visitor(TcpStream::connect(("127.0.0.1", port)).expect("it listens"));
        visitor.0.set_read_timeout(Some(Duration::from_secs(30))).and_then(|()| visitor.0.set_nodelay(true)).expect("a socket");
        visitor.send(&hello);
        let answer = visitor.ask(&proof(1, &[&hello])).unwrap_or_default();
        visitor.receive();
        visitor.ask(&proof(2, &[&hello, &answer]));
        let verdict = visitor.ask(visit);
        (visitor, verdict)
    }

    fn send(&mut self, payload: &[u8]) {
        let _ = self.0.write_all(&encode_frame(vec![Bytes::copy_from_slice(payload)]).concat());
    }

    fn receive(&mut self) -> Option<Vec<u8>> {
        let mut head = [[0; 4]; 2];
        self.0.read_exact(head.as_flattened_mut()).ok()?;
        let mut payload = vec![0; u32::from_le_bytes(head[0]) as usize - 4];
        self.0.read_exact(&mut payload).ok().map(|()| payload)
    }

    fn ask(&mut self, payload: &[u8]) -> Option<Vec<u8>> {
        self.send(payload);
        self.receive()
    }
}

const CLUSTER: &str = "q1Sh-9_ISia_zwGINzRvyQ";
/// Questions of a user who has logged in with SASL.
const VISIT: &[u8] = b"\x01\x02\x03\0::1\0\0\x0a\0User:admin";

#[test]
fn only_a_broker_can_use_the_gateway_and_within_bounds() {
    let (clients, port) = (free_port(), free_port());
    let properties = format!(
        "node.id=1\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{port}\ncluster.id={CLUSTER}\n\
         ottla.cluster.secret={SECRET}\nottla.console.listener=off\n\
         ottla.registry.listener=off\n"
    );
    let broker = Broker::start_with("gateway-stranger", clients, ("broker.properties", &properties), &[]);
    let (mut stranger, verdict) = Visitor::connect(port, "a guess of the secret", VISIT);
    assert_eq!((verdict, stranger.ask(b"/peer/report")), (None, None));
    eventually(|| broker.log(), |log| log.contains("inter-broker port: it does not know the cluster's secret"));
    assert_eq!(Visitor::connect(port, SECRET, &VISIT[..9]).1.as_deref(), Some(&b"the console's visit is malformed"[..]));

    let mut visitors: Vec<Visitor> = (0..=QUESTIONERS_MAX).map(|_| Visitor::connect(port, SECRET, VISIT).0).collect();
    assert!(visitors[1].ask(b"/peer/report").is_some_and(|answer| answer.starts_with(b"+{")));
    assert_eq!(visitors[0].ask(b"/peer/report"), None, "the oldest has lost its place");
    assert!(visitors[2].ask(b"/api/topics").is_some_and(|answer| answer.starts_with(b"-")));
    assert_eq!(visitors[3].ask(&vec![b'/'; QUESTION_BYTES_MAX]), None);
}

#[test]
fn a_broker_whose_listeners_need_a_login_refuses_a_visitor_without_one() {
    let (clients, port) = (free_port(), free_port());
    let properties = format!(
        "node.id=1\nlisteners=SASL_PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{port}\ncluster.id={CLUSTER}\n\
         ottla.cluster.secret={SECRET}\nlistener.security.protocol.map=CONTROLLER:PLAINTEXT\nottla.console.listener=off\n\
         ottla.registry.listener=off\n"
    );
    let folder = folder("gateway-anonymous");
    std::fs::write(folder.join("b.properties"), properties + "log.dirs=data").expect("writable");
    let _broker = Process::start(ottla().args(["serve", "--config", "b.properties"]).current_dir(folder).stderr(Stdio::null()));
    let verdict = |visit: &[u8]| Visitor::connect(port, SECRET, visit).1.map(|text| String::from_utf8_lossy(&text).into_owned());
    eventually(|| TcpStream::connect(("127.0.0.1", port)).ok().and_then(|_| verdict(VISIT)), |text| text.as_deref() == Some(""));
    assert!(verdict(&[&[1, 0][..], &VISIT[2..]].concat()).is_some_and(|reason| reason.contains("without a login")));
}
