//! A connector's TLS, and a database that does not answer. The peer is a mock that speaks just enough for the Redis sink.

use super::{refused, source, start, with};
use ottla_system::configuration::{ListenerSettings, Protocol};
use ottla_system::tls::context::Context;
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::TcpListener;

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/tls");

fn redis(scheme: &str, listener: &TcpListener) -> Value {
    let uri = format!("{scheme}://127.0.0.1:{}", listener.local_addr().expect("bound").port());
    json!({ "connector.class": "RedisSinkConnector", "topics": "a", "redis.uri": uri })
}

/// Answers each connection with errors that only a client after a handshake can read.
fn serve_tls(certificate: &str) -> Value {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let (config, path) = (redis("rediss", &listener), format!("{FIXTURES}/{certificate}"));
    let stores = ListenerSettings::flat([("ssl.keystore.location", path.as_str())]);
    let server = Context::load(&stores, Protocol::Ssl, false).expect("a key").server;
    std::thread::spawn(move || {
        for socket in listener.incoming().flatten() {
            let mut stream = rustls::StreamOwned::new(rustls::ServerConnection::new(server.clone()).expect("valid"), socket);
            while stream.read(&mut [0; 4096]).is_ok_and(|count| count > 0) {
                let _ = stream.write_all(&b"-ERR handshake done\r\n".repeat(20));
            }
        }
    });
    config
}

#[test]
fn tls_checks_the_authority_and_the_host_unless_the_connector_turns_that_off() {
    let (broker, worker) = start("connect-tls", &[&format!("--set=ottla.allowed.tls.paths={FIXTURES}")]);
    let (own, foreign) = (serve_tls("broker.pem"), serve_tls("elsewhere.pem"));
    let outside = format!("redis.cacert={}", broker.folder.join("ca.pem").display());
    for (config, settings, expected) in [
        (&own, "redis.cacert=ca.pem", "handshake done"),
        (&own, "", "the server's CA"),
        (&foreign, "redis.cacert=ca.pem", "not valid for name"),
        (&foreign, "redis.insecure=true", "handshake done"),
        (&own, &outside, "ottla.allowed.tls.paths"),
    ] {
        refused(&worker.api.put("a", &with(config.clone(), settings)), 400, expected);
    }
    refused(&worker.api.put("a", &source(&format!("{FIXTURES}/alice.pem"), "a")), 400, "ottla.allowed.paths");
}

#[test]
fn a_silent_database_delays_no_other_connector() {
    let (_broker, worker) = start("connect-silent", &[]);
    // The first change waits for an election, which could outlast the patience with the database.
    worker.api.create("in", &source("in", "a"));
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| worker.api.put("cache", &redis("redis", &listener)));
        let (socket, _) = listener.accept().expect("the validation connects");
        worker.api.put("in", &source("in", "b")).ok();
        socket.shutdown(std::net::Shutdown::Write).expect("open");
        refused(&waiting.join().expect("an answer"), 400, "has closed the connection");
    });
}
