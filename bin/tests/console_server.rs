//! Tests the web console's HTTP listener: its limits, the static files that it serves, and its protection against cross-site
//! requests.

use crate::broker::{Broker, folder, free_port, ottla};
use serde_json::json;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

const CONNECTIONS_MAX: usize = 256;
const STREAMS_MAX: usize = 32;
const BODY_BYTES_MAX: usize = 1024 * 1024;

/// Opens a connection, and sends these bytes.
fn begin(address: &str, request: &str) -> TcpStream {
    let mut socket = TcpStream::connect(address).expect("it listens");
    socket.set_read_timeout(Some(Duration::from_secs(60))).expect("a timeout");
    let _ = socket.write_all(request.as_bytes());
    socket
}

/// Everything that the server sends until it closes the connection.
fn rest(mut socket: TcpStream) -> String {
    let mut answer = Vec::new();
    let _ = socket.read_to_end(&mut answer);
    String::from_utf8_lossy(&answer).into_owned()
}

#[test]
fn a_cluster_without_security_needs_no_login() {
    let (_broker, http) = Broker::with_console("console-me", "");
    let answer = http.get("/api/me");
    let me = answer.ok();
    assert_eq!((&me["principal"], &me["login"], &me["broker"]), (&"User:ANONYMOUS".into(), &false.into(), &1.into()));
    assert!(me["cluster_operations"].as_array().is_some_and(|all| all.contains(&"DESCRIBE".into())), "{me}");
    assert_eq!((answer.header("cache-control"), answer.header("x-content-type-options")), (Some("no-store"), Some("nosniff")));
    assert_eq!(
        (http.get("/api/nothing").status, http.get("/peer/report").status, http.delete("/api/topics").status),
        (404, 404, 405)
    );
}

#[test]
fn the_page_of_another_site_can_neither_read_nor_change() {
    let (_broker, http) = Broker::with_console("console-csrf", "ottla.console.hosts=kafka.example.com");
    let topic = json!({ "name": "t" });
    for (name, value) in [
        ("X-Ottla", ""),
        ("Content-Type", ""),
        ("Content-Type", "text/plain"),
        ("Content-Type", "text/plain; application/json"),
        ("Sec-Fetch-Site", "cross-site"),
        ("Sec-Fetch-Site", "same-site"),
    ] {
        for path in ["/api/topics", "/api/session"] {
            assert_eq!(
                http.with(name, value).post(path, &topic).refusal(),
                (403, "CROSS_SITE_REQUEST".into()),
                "{name}: {value}"
            );
        }
    }
    let from = |site: &str, path: &str| http.with("Sec-Fetch-Site", site).get(path).status;
    assert_eq!([from("cross-site", "/api/topics"), from("none", "/api/topics"), from("cross-site", "/")], [403, 200, 200]);
    assert!(!http.send("OPTIONS", "/api/topics", b"").head.contains("access-control"));
    http.with("Sec-Fetch-Site", "same-origin").post("/api/topics", &topic).ok();
    for host in ["evil.example", "localhost.evil.example:80", "127.0.0.1.evil.example", ""] {
        assert_eq!(http.with("Host", host).get("/api/topics").refusal(), (403, "UNKNOWN_HOST".into()), "{host}");
    }
    for host in ["localhost:1", "[::1]:8080", "10.1.2.3", "Kafka.example.com:443"] {
        http.with("Host", host).get("/api/topics").ok();
    }
}

#[test]
fn the_page_comes_compressed_and_with_a_tag() {
    let (_broker, http) = Broker::with_console("console-files", "");
    let page = http.get("/");
    assert!(page.text().contains("<html") && page.header("content-type") == Some("text/html; charset=utf-8"));
    assert!(page.header("content-security-policy").is_some_and(|rules| rules.contains("frame-ancestors 'none'")));
    let (packed, mut unpacked) = (http.with("Accept-Encoding", "gzip, br").get("/ui.js"), Vec::new());
    flate2::read::GzDecoder::new(&packed.body[..]).read_to_end(&mut unpacked).expect("gzip");
    assert_eq!(unpacked, http.get("/ui.js").body);
    let again = http.with("If-None-Match", packed.header("etag").expect("a tag"));
    assert_eq!((again.get("/ui.js").status, again.get("/").status, http.get("/nothing.js").status), (304, 200, 404));
}

#[test]
fn a_folder_of_files_has_no_way_out() {
    let assets = folder("console-folder").join("assets");
    std::fs::create_dir_all(&assets).and_then(|()| std::fs::write(assets.join("index.html"), "mine")).expect("writable");
    let (broker, http) = Broker::with_console("console-folder", &format!("ottla.console.assets={}", assets.display()));
    assert_eq!(http.get("/").text(), "mine");
    let absolute = format!("/%2F{}/broker.properties", broker.folder.display());
    for path in ["/../broker.properties", "/%2e%2e%2fbroker.properties", &absolute] {
        assert_eq!(http.get(path).status, 404, "{path}");
    }
}

#[test]
fn each_bound_has_its_answer_and_health_never_waits() {
    let metrics = format!("127.0.0.1:{}", free_port());
    let (_broker, http) = Broker::with_console("console-bounds", &format!("ottla.metrics.listener={metrics}"));
    let post =
        "POST /api/topics HTTP/1.1\r\nHost: localhost\r\nX-Ottla: 1\r\nContent-Type: application/json\r\nConnection: close\r\n";
    let status = |request: &str| rest(begin(&http.address, request)).split(' ').nth(1).unwrap_or_default().to_owned();
    assert_eq!(status(&format!("{post}X: {}\r\n\r\n", "x".repeat(16 * 1024))), "431");
    assert_eq!(status(&format!("{post}Content-Length: {}\r\n\r\n", BODY_BYTES_MAX + 1)), "413");
    let chunk = format!("{:x}\r\n{}", BODY_BYTES_MAX + 1, " ".repeat(BODY_BYTES_MAX + 1));
    assert_eq!(status(&format!("{post}Transfer-Encoding: chunked\r\n\r\n{chunk}")), "413");
    assert_eq!(http.send("POST", "/api/topics", "[".repeat(BODY_BYTES_MAX).as_bytes()).status, 400);
    let wide = http.post("/api/topics/t/records", &json!({ "value": "", "decoded": vec![json!({}); 5000] }));
    assert!(wide.text().contains("over 8192 values"), "{}", wide.text());
    assert_eq!(http.send("GET", "/api/topics", b"{}").status, 413);

    let slow: Vec<TcpStream> =
        (0..CONNECTIONS_MAX).map(|_| begin(&http.address, &format!("{post}Content-Length: 9\r\n\r\n{{"))).collect();
    assert_eq!(status("GET / HTTP/1.0\r\nHost: localhost\r\n\r\n"), "", "there is no place");
    assert!(rest(begin(&metrics, "GET /health/live HTTP/1.0\r\n\r\n")).starts_with("HTTP/1.0 200 "));
    let late = slow.into_iter().map(rest).filter(|answer| answer.starts_with("HTTP/1.1 408 ")).count();
    // The last connections before them may still have held their places.
    assert!(late >= CONNECTIONS_MAX - 4, "{late}");
    http.get("/api/me").ok();
}

#[test]
fn a_console_for_other_machines_needs_a_login_or_an_explicit_setting() {
    let refusal = |settings: &[&str]| {
        let mut serve = ottla();
        serve.args(["serve", "--set", "node.id=1", "--set", "log.dirs=/dev/null/data"]);
        let output = serve.args(settings.iter().flat_map(|setting| ["--set", setting])).output().expect("it was built");
        String::from_utf8_lossy(&output.stderr).into_owned()
    };
    for open in ["0.0.0.0:1", ":1", "[::]:1", "example.com:1"] {
        assert!(refusal(&[&format!("ottla.console.listener={open}")]).contains("set ottla.console.anonymous=read or"), "{open}");
    }
    assert!(!refusal(&["ottla.console.listener=:1", "ottla.console.anonymous=write"]).contains("ottla.console"));
    assert!(
        refusal(&["listeners=SASL_PLAINTEXT://:1", "ottla.console.anonymous=read"])
            .contains("all listeners for clients need one")
    );
    let mutual = ["listeners=SSL://:1", "ssl.client.auth=required", "ottla.console.anonymous=read"];
    assert!(refusal(&mutual).contains("all listeners for clients need one"));

    let (_broker, http) = Broker::with_console("console-read", "ottla.console.anonymous=read");
    assert_eq!(http.get("/api/me").ok()["read_only"], true);
    assert_eq!(http.post("/api/topics", &json!({ "name": "t" })).refusal(), (403, "READ_ONLY".into()));
    assert_eq!(http.get("/api/topics").ok()["total"], 0);
}

#[test]
fn streams_have_a_bound_and_do_not_starve_other_requests() {
    let (_broker, http) = Broker::with_console("console-streams", "");
    let open = || http.with("Accept", "text/event-stream").open("GET", "/api/events", b"");
    let mut streams: Vec<_> = (0..STREAMS_MAX).map(|_| open()).collect();
    assert!(streams.iter().all(|(answer, _)| answer.status == 200));
    assert_eq!(open().0.status, 503);
    http.get("/api/topics").ok();
    streams.pop();
    let is_free = || {
        std::thread::sleep(Duration::from_millis(100));
        open().0.status == 200
    };
    assert!(std::iter::repeat_with(is_free).take(200).any(|is_free| is_free), "a reader that leaves ends its stream");
}
