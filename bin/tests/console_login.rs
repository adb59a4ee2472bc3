//! Tests the login to the web console with passwords, session cookies and client certificates.

use crate::broker::http::Http;
use crate::broker::{Broker, folder, free_port};
use crate::secured::{Secured, provider};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::json;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

fn basic(http: &Http, login: &str) -> Http {
    http.with("Authorization", &format!("Basic {}", STANDARD.encode(login)))
}

#[test]
fn a_user_logs_in_until_its_password_changes() {
    let (address, audit) = (format!("127.0.0.1:{}", free_port()), folder("console-login").join("audit.log"));
    let settings = format!("ottla.console.listener={address}\nottla.audit.log.file={}", audit.display());
    let (secured, http) = (Secured::start("console-login", &settings), Http::at(&address));
    // The PLAINTEXT listener admits a super user without a login, and the console still does not.
    assert_eq!(http.get("/api/topics").refusal(), (401, "LOGIN_REQUIRED".into()));
    let me = http.get("/api/me").ok();
    assert!(me["principal"].is_null() && me["login"] == true && http.get("/").status == 200, "{me}");

    let attempt = |user: &str, password: &str| http.post("/api/session", &json!({ "user": user, "password": password }));
    let began = Instant::now();
    let (wrong, unknown) = (attempt("admin", "hunter2"), attempt("eve", "hunter2"));
    assert!(began.elapsed() >= Duration::from_millis(200), "each failure has its pause");
    assert_eq!((wrong.status, wrong.text(), wrong.header("set-cookie")), (401, unknown.text(), None));
    for (user, password) in [("", ""), ("admin", ""), ("a,=\0\n", "x"), (&"x".repeat(2000), "x")] {
        assert_eq!(attempt(user, password).text(), wrong.text());
    }
    assert_eq!(attempt("admin", &"x".repeat(17_000)).status, 413);
    let right = attempt("admin", &secured.password());
    assert!(right.header("set-cookie").is_some_and(|cookie| cookie.ends_with("; Max-Age=43200; HttpOnly; SameSite=Strict")));
    assert_eq!(basic(&http, &format!("admin:{}", secured.password())).get("/api/me").ok()["principal"], "User:admin");
    assert_eq!(basic(&http, "admin:hunter2").get("/api/topics").status, 401);

    let admin = http.login("admin", &secured.password());
    admin.post("/api/users", &json!({ "name": "ann", "password": "the first one" })).ok();
    let cookie = attempt("ann", "the first one").header("set-cookie").and_then(|line| line.split(';').next()).map(str::to_owned);
    let cookie = cookie.expect("ann exists");
    let ann = http.with("Cookie", &format!("theirs=1; {cookie}"));
    assert_eq!(ann.get("/api/me").ok()["principal"], "User:ann");
    assert_eq!(ann.post("/api/topics", &json!({ "name": "t" })).status, 403);
    let as_admin = cookie.replacen(&URL_SAFE_NO_PAD.encode("ann"), &URL_SAFE_NO_PAD.encode("admin"), 1);
    for forged in [as_admin, cookie.replacen('=', "=9", 1), cookie[..cookie.len() - 1].to_owned()] {
        assert_eq!(http.with("Cookie", &forged).get("/api/topics").status, 401, "{forged}");
    }
    admin.patch("/api/users/ann", &json!({ "password": "the second one" })).ok();
    assert_eq!(ann.get("/api/topics").status, 401);
    let ann = http.login("ann", "the second one");
    admin.send("DELETE", "/api/users/ann", br#"{"confirm":"ann"}"#).ok();
    assert_eq!(ann.get("/api/topics").status, 401);
    assert!(admin.delete("/api/session").header("set-cookie").is_some_and(|cookie| cookie.contains("Max-Age=0")));

    let lines = std::fs::read_to_string(audit).expect("the broker writes it");
    let has = |words: &[&str]| lines.lines().any(|line| words.iter().all(|word| line.contains(word)));
    assert!(
        has(&["failed login", "console", "admin", "the password is wrong"]) && has(&["login", "console", "User:ann"]),
        "{lines}"
    );
    assert!(!(lines + &secured.broker.log()).contains("hunter2"));
}

#[test]
fn a_login_that_waits_does_not_keep_its_parsed_json() {
    let address = format!("127.0.0.1:{}", free_port());
    let secured = Secured::start("console-crowd", &format!("ottla.console.listener={address}"));
    // Each body takes 2 MB when it is parsed.
    let deep = format!(",{}0{}", r#"{"":"#.repeat(100), "}".repeat(100)).repeat(32);
    let (body, before) = (format!(r#"{{"user":"a","password":"b","x":[0{deep}]}}"#), secured.broker.memory_most());
    std::thread::scope(|scope| {
        for _ in 0..60 {
            scope
                .spawn(|| assert!([401, 503].contains(&Http::at(&address).send("POST", "/api/session", body.as_bytes()).status)));
        }
    });
    assert!(secured.broker.memory_most() < before + 40 * 1024 * 1024, "{before} -> {}", secured.broker.memory_most());
}

#[test]
fn a_user_of_plain_logs_in() {
    let (clients, sasl, address) = (free_port(), free_port(), format!("127.0.0.1:{}", free_port()));
    let properties = format!(
        "node.id=1\nlisteners=PLAINTEXT://127.0.0.1:{clients},SASL_PLAINTEXT://127.0.0.1:{sasl}\nottla.console.listener={address}\n\
         sasl.enabled.mechanisms=SCRAM-SHA-256,PLAIN\n\
         sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_bob=\"builder\";"
    );
    let (_broker, http) = (Broker::start_with("console-plain", clients, ("b.properties", &properties), &[]), Http::at(&address));
    assert_eq!(http.login("bob", "builder").get("/api/me").ok()["principal"], "User:bob");
    assert_eq!((basic(&http, "bob:build").get("/api/topics").status, http.get("/api/topics").status), (401, 401));
}

/// Sends one request over TLS, with or without the broker's certificate.
fn ask(secured: &Secured, port: u16, is_certified: bool, head: &str, body: &str) -> String {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(secured.keys.join("ca.pem")).expect("a certificate")).expect("a CA");
    let config = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions().expect("it has them");
    let (config, pem) = (config.with_root_certificates(roots), secured.keys.join("broker-1/broker.pem"));
    let (certificate, key) = (CertificateDer::from_pem_file(&pem).expect("it has one"), PrivateKeyDer::from_pem_file(&pem));
    let certified = config.clone().with_client_auth_cert(vec![certificate], key.expect("it has one")).expect("they match");
    let config = if is_certified { certified } else { config.with_no_client_auth() };
    let session = ClientConnection::new(config.into(), "localhost".try_into().expect("a name")).expect("a session");
    let mut stream = StreamOwned::new(session, TcpStream::connect(("127.0.0.1", port)).expect("it listens"));
    let headers = format!("Host: localhost\r\nX-Ottla: 1\r\nContent-Type: application/json\r\nContent-Length: {}", body.len());
    stream.write_all(format!("{head}\r\n{headers}\r\n\r\n{body}").as_bytes()).expect("it reads");
    let mut answer = Vec::new();
    let _ = stream.read_to_end(&mut answer);
    String::from_utf8_lossy(&answer).into_owned()
}

/// A broker whose console asks for certificates, the console's port, and the body of a login.
fn with_tls(name: &str, more: &str) -> (Secured, u16, String) {
    let port = free_port();
    let settings = format!(
        "ottla.console.listener=127.0.0.1:{port}\nottla.http.tls.enable=true\nlistener.name.http.ssl.client.auth=requested\n{more}"
    );
    let secured = Secured::start(name, &settings);
    let login = json!({ "user": "admin", "password": secured.password() }).to_string();
    (secured, port, login)
}

#[test]
fn with_tls_a_certificate_logs_in_and_the_cookie_is_secure() {
    let (secured, port, login) = with_tls("console-tls", "");
    assert!(ask(&secured, port, true, "GET /api/me HTTP/1.0", "").contains(r#""principal":"User:CN=broker-1""#));
    assert!(ask(&secured, port, false, "GET /api/topics HTTP/1.0", "").starts_with("HTTP/1.0 401 "));
    assert!(ask(&secured, port, false, "POST /api/session HTTP/1.0", &login).contains("; SameSite=Strict; Secure\r\n"));
}

#[test]
fn the_console_needs_a_certificate_and_a_password_if_the_listeners_need_both() {
    let both = "listener.security.protocol.map=MUTUAL:SSL,CONTROLLER:SASL_SSL,SASL_PLAINTEXT:SASL_SSL\n\
                listener.name.mutual.ssl.client.auth=none\nlistener.name.sasl_ssl.ssl.client.auth=required\n\
                listener.name.sasl_plaintext.ssl.client.auth=required\nlistener.name.ssl.ssl.client.auth=none";
    let (secured, port, login) = with_tls("console-both", both);
    assert!(ask(&secured, port, true, "GET /api/topics HTTP/1.0", "").starts_with("HTTP/1.0 401 "));
    assert!(ask(&secured, port, false, "POST /api/session HTTP/1.0", &login).contains("CERTIFICATE_REQUIRED"));
    assert!(ask(&secured, port, true, "POST /api/session HTTP/1.0", &login).contains("User:admin"));
    let basic =
        format!("GET /api/me HTTP/1.0\r\nAuthorization: Basic {}", STANDARD.encode(format!("admin:{}", secured.password())));
    assert_eq!(
        [false, true].map(|is_certified| ask(&secured, port, is_certified, &basic, "").contains("User:admin")),
        [false, true]
    );
}
