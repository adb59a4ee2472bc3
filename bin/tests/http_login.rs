//! Tests the HTTP listener for metrics: its login, its TLS, and that it binds only to loopback by default.

use crate::broker::{Broker, folder, free_port};
use crate::secured::{Secured, provider};
use crate::tls::logs;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use std::io::{Read, Write};
use std::net::TcpStream;

/// `ann:hunter2` and `ann:hunter3` in base64.
const RIGHT: &str = "Authorization: Basic YW5uOmh1bnRlcjI=\r\n";
const WRONG: &str = "Authorization: Basic YW5uOmh1bnRlcjM=\r\n";

fn get(mut stream: impl Read + Write, path: &str, headers: &str) -> String {
    stream
        .write_all(format!("GET {path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n{headers}\r\n").as_bytes())
        .expect("it reads");
    let mut answer = Vec::new();
    let _ = stream.read_to_end(&mut answer);
    String::from_utf8_lossy(&answer).into_owned()
}

#[test]
fn metrics_need_a_login_over_tls_and_health_does_not() {
    let (port, users) = (free_port(), folder("http-login").join("http.users"));
    std::fs::write(&users, "ann=hunter2\n").expect("writable");
    let settings =
        format!("ottla.metrics.listener=127.0.0.1:{port}\nottla.http.tls.enable=true\nottla.http.users.file={}", users.display());
    let secured = Secured::start("http-login", &settings);
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(secured.keys.join("ca.pem")).expect("a certificate")).expect("a CA");
    let config = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions().expect("it has them");
    let config = config.with_root_certificates(roots).with_no_client_auth();
    let socket = || TcpStream::connect(("127.0.0.1", port)).expect("it listens");
    let ask = |path: &str, headers: &str| {
        let session = ClientConnection::new(config.clone().into(), "localhost".try_into().expect("a name")).expect("a session");
        get(StreamOwned::new(session, socket()), path, headers)
    };
    assert!(ask("/metrics", RIGHT).contains("process_open_fds"));
    for (path, headers) in [("/metrics", ""), ("/metrics", WRONG), ("/", ""), ("/health/../metrics", "")] {
        let answer = ask(path, headers);
        assert!(answer.starts_with("HTTP/1.1 401 ") && answer.contains("www-authenticate: Basic"), "{answer}");
    }
    let began = std::time::Instant::now();
    assert!(ask("/", WRONG).starts_with("HTTP/1.1 401 ") && began.elapsed().as_millis() >= 250);
    assert!(ask("/metrics", RIGHT).contains("\nottla_http_logins_failed_total 2\n"));
    assert!(ask("/health", "").ends_with("\r\n\r\nThe broker is registered, not fenced, and its disk works.\n"));
    let plain = get(socket(), "/metrics", RIGHT);
    assert!(
        plain.starts_with("HTTP/1.1 400 ") && plain.ends_with("\r\n\r\nThis port needs TLS. Begin the address with https://.\n"),
        "{plain}"
    );
    assert!(
        secured.broker.log().contains(&format!("https://127.0.0.1:{port}/metrics")) && !secured.broker.log().contains("hunter2")
    );
}

/// CVE-2026-82266: a default start must not offer HTTP to other machines. The log names the default address, also if it is taken.
#[test]
fn a_default_start_offers_http_on_loopback_only() {
    let broker = Broker::start("http-default");
    logs(&broker, "ready: the broker accepts connections");
    let (log, addresses) = (broker.log(), broker.listening());
    assert!(log.contains("http://127.0.0.1:9404/metrics") || log.contains("can't listen on 127.0.0.1:9404"), "{log}");
    assert!(addresses.len() >= 2 && addresses.iter().all(|address| address.starts_with("0100007F:")), "{addresses:?}");
}
