//! Tests that the web console gives a user no more access than the broker's Kafka listeners and ACLs do.

use crate::access_commands::AUTHORIZER;
use crate::broker::http::Http;
use crate::broker::{Broker, free_port};
use crate::secured::Secured;
use serde_json::json;

#[test]
fn acls_alone_close_the_console() {
    let (_broker, http) = Broker::with_console("rights-acls", AUTHORIZER);
    assert_eq!(http.get("/api/topics").refusal(), (401, "LOGIN_REQUIRED".into()));
}

#[test]
fn the_rules_for_changes_hold_for_every_method() {
    let (_broker, http) = Broker::with_console("rights-methods", "ottla.console.anonymous=read");
    for (method, path) in [("DELETE", "/api/topics/t"), ("PATCH", "/api/topics/t/settings")] {
        assert_eq!(http.send(method, path, b"{}").refusal(), (403, "READ_ONLY".into()));
        assert_eq!(http.with("X-Ottla", "").send(method, path, b"{}").refusal(), (403, "CROSS_SITE_REQUEST".into()));
    }
}

#[test]
fn a_session_of_plain_survives_a_restart_but_not_a_new_password() {
    let (clients, sasl, address) = (free_port(), free_port(), format!("127.0.0.1:{}", free_port()));
    let properties = format!(
        "node.id=1\nlisteners=PLAINTEXT://127.0.0.1:{clients},SASL_PLAINTEXT://127.0.0.1:{sasl}\nottla.console.listener={address}\n\
         ottla.cluster.secret=the secret of this test\nsasl.enabled.mechanisms=PLAIN\n\
         sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_bob=\"builder\";"
    );
    let mut broker = Broker::start_with("rights-plain", clients, ("b.properties", &properties), &[]);
    let bob = Http::at(&address).login("bob", "builder");
    broker.restart();
    bob.get("/api/topics").ok();
    std::fs::write(broker.folder.join("b.properties"), properties.replace("builder", "plumber")).expect("writable");
    broker.restart();
    assert_eq!(bob.get("/api/topics").status, 401);
}

#[test]
fn the_right_to_describe_the_cluster_shows_no_setting_and_no_quota() {
    let address = format!("127.0.0.1:{}", free_port());
    let secured = Secured::start("rights-events", &format!("ottla.console.listener={address}"));
    let admin = Http::at(&address).login("admin", &secured.password());
    admin.post("/api/users", &json!({ "name": "ann", "password": "a long password" })).ok();
    admin.post("/api/acls", &json!({ "principal": "ann", "resource_type": "cluster", "operation": "describe" })).ok();
    secured.broker.print(&["config", "set", "--broker", "1", "log.retention.ms=604800001"]);
    secured.broker.print(&["quota", "set", "--user", "whale", "--producer-byte-rate", "1048576"]);
    let sees = |http: &Http| {
        let events = http.get("/api/events").ok().to_string();
        ["log.retention.ms", "whale"].map(|word| events.contains(word))
    };
    let is_written = || {
        std::thread::sleep(std::time::Duration::from_millis(100));
        sees(&admin) == [true; 2]
    };
    assert!(std::iter::repeat_with(is_written).take(200).any(|is_written| is_written));
    assert_eq!(sees(&admin.login("ann", "a long password")), [false; 2]);
}

/// Only Linux has all of 127.0.0.0/8.
#[test]
#[cfg(target_os = "linux")]
fn an_acl_with_a_host_sees_the_address_of_the_browser() {
    use rustix::net::{AddressFamily, SocketType, bind, connect, socket};
    use std::io::{Read, Write};
    use std::net::{SocketAddr, TcpStream};

    let settings =
        format!("{AUTHORIZER}\nsuper.users=User:admin\nallow.everyone.if.no.acl.found=true\nottla.console.anonymous=write");
    let (_broker, http) = Broker::with_console("rights-host", &settings);
    let acl = json!({ "principal": "ANONYMOUS", "resource_type": "cluster", "operation": "describe", "host": "127.0.0.1" });
    http.post("/api/acls", &acl).ok();
    http.get("/api/acls").ok();
    let other = socket(AddressFamily::INET, SocketType::STREAM, None).expect("a socket");
    bind(&other, &SocketAddr::from(([127, 0, 0, 2], 0))).expect("an address of loopback");
    connect(&other, &http.address.parse::<SocketAddr>().expect("an address")).expect("it listens");
    let (mut other, mut answer) = (TcpStream::from(other), String::new());
    other.write_all(b"GET /api/acls HTTP/1.0\r\nHost: localhost\r\n\r\n").expect("it reads");
    other.read_to_string(&mut answer).expect("it answers");
    assert!(answer.starts_with("HTTP/1.0 403 "), "{answer}");
}
