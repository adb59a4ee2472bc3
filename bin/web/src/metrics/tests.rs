//! Tests the HTTP server for metrics over real sockets. `bin/tests/metrics.rs` tests the metrics themselves, with a real broker.

use super::*;
use crate::http::limits::{HEAD_BYTES_MAX, HEAD_MAX};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream as Socket};
use std::thread;

fn served() -> (Metrics, SocketAddr) {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("bound");
    (Metrics::serve(&Server::start().expect("a thread"), listener, Guard::default()).expect("a listener"), address)
}

/// The whole response to these bytes.
fn talk(address: SocketAddr, bytes: &[u8]) -> String {
    let mut socket = Socket::connect(address).expect("it listens");
    socket.set_read_timeout(Some(Duration::from_secs(20))).expect("a timeout");
    // A server that has heard enough may close before all is sent.
    let _ = socket.write_all(bytes);
    let mut answer = Vec::new();
    let _ = socket.read_to_end(&mut answer);
    String::from_utf8_lossy(&answer).into_owned()
}

#[test]
fn a_broker_that_starts_is_not_well() {
    let (_metrics, address) = served();
    for path in ["/health", "/health/live", "/health/ready", "/metrics"] {
        let answer = talk(address, format!("GET {path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n").as_bytes());
        assert!(
            answer.starts_with("HTTP/1.1 503 ") && answer.ends_with("\r\n\r\nThe broker is starting: it recovers its logs.\n"),
            "{answer}"
        );
    }
}

#[test]
fn health_distinguishes_a_stopped_broker_from_a_hanging_one() {
    let (metrics, address) = served();
    let (inbox, receiver) = ottla_net::Inbox::new();
    metrics.running(inbox.lookout(), Counted::default());
    let ask = || talk(address, b"GET /health/live HTTP/1.0\r\n\r\n");
    assert!(ask().contains("The broker's loop has not answered for 2 seconds."));
    drop(receiver);
    assert!(ask().contains("The broker is stopping."));
}

#[test]
fn unknown_paths_and_methods_are_refused() {
    let (_metrics, address) = served();
    let post = talk(address, b"POST /metrics HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\nConnection: close\r\n\r\nabc");
    assert!(post.starts_with("HTTP/1.1 405 ") && post.contains("allow: GET, HEAD"), "{post}");
    assert!(talk(address, b"GET /nothing HTTP/1.0\r\n\r\n").starts_with("HTTP/1.0 404 "));
    assert!(talk(address, b"\0\x12\0\0\0\0\0\x01\xff\xff\r\n\r\n").starts_with("HTTP/1.1 400 "));
    let long = format!("GET / HTTP/1.1\r\nX: {}\r\n\r\n", "x".repeat(HEAD_BYTES_MAX));
    assert!(talk(address, long.as_bytes()).starts_with("HTTP/1.1 431 "));
}

#[test]
fn silent_and_excess_connections_are_closed() {
    let (_metrics, address) = served();
    let silent: Vec<Socket> = (0..CONNECTIONS_MAX).map(|_| Socket::connect(address).expect("it listens")).collect();
    thread::sleep(Duration::from_millis(200));
    assert_eq!(talk(address, b"GET / HTTP/1.0\r\n\r\n"), "", "there is no place");
    for mut socket in silent {
        socket.set_read_timeout(Some(HEAD_MAX * 3)).expect("a timeout");
        assert_eq!(socket.read_to_end(&mut Vec::new()).ok(), Some(0), "the head came too late");
    }
    assert!(talk(address, b"GET / HTTP/1.0\r\n\r\n").starts_with("HTTP/1.0 200 "));
}

#[test]
fn a_listener_for_other_machines_without_a_login_or_tls_causes_a_warning() {
    let warning = |guard: &Guard, address: &str| guard.warning(address.parse().expect("an address")).unwrap_or_default();
    assert_eq!(warning(&Guard::default(), "127.0.0.1:1") + &warning(&Guard::default(), "[::1]:1"), "");
    assert!(warning(&Guard::default(), "0.0.0.0:1").contains("set ottla.http.users.file"));
    let folder = crate::scratch::Scratch::new();
    let path = folder.path().join("users");
    std::fs::write(&path, "ann=secret").expect("writable");
    let settings = crate::configuration::HttpSettings { users_file: Some(path.display().to_string()), tls: None };
    let guard = Guard::load(&settings, &crate::tls::ListenerCredentials::default()).expect("a valid file");
    assert!(warning(&guard, "10.0.0.1:1").contains("set ottla.http.tls.enable=true"));
}
