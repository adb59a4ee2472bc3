//! Tests the bounds of an exchange, and its way through a proxy.

use super::*;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;

const GET: Exchange<'static> = Exchange {
    method: "GET",
    headers: &[],
    body: &[],
    answer_bytes_max: 100,
    reads_errors: true,
    patience: Duration::from_secs(60),
};

/// The port of a server that answers one request. `{line}` in the answer stands for the request's first line.
fn server(answer: &str) -> u16 {
    let (listener, answer) = (TcpListener::bind("127.0.0.1:0").expect("a free port"), answer.to_owned());
    let port = listener.local_addr().expect("bound").port();
    std::thread::spawn(move || {
        let (mut socket, _) = listener.accept().expect("a client");
        let head: Vec<_> = BufReader::new(&socket).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
        let _ = socket.write_all(answer.replace("{line}", &head[0]).as_bytes());
    });
    port
}

fn url(host: &str, port: u16) -> Url {
    Url::parse(false, &format!("//{host}:{port}/a?secret")).expect("a URL")
}

#[test]
fn a_broken_or_large_answer_is_an_error_without_the_query() {
    let get = |answer: &str| GET.run(&url("127.0.0.1", server(answer)), None);
    let of_size = |bytes| format!("HTTP/1.1 200 OK\r\n\r\n{}", "x".repeat(bytes));
    assert_eq!(get(&of_size(100)), Ok((200, vec![b'x'; 100])));
    for (answer, why) in [
        (of_size(101), "more than 100 bytes"),
        (format!("HTTP/1.1 200 OK\r\nA: {}\r\n\r\n", "x".repeat(HEAD_BYTES_MAX)), "headers have more than"),
        ("SSH-2.0\r\n\r\n".to_owned(), "not HTTP"),
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nz\r\n".to_owned(), "not HTTP"),
        ("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n12".to_owned(), "disconnected"),
    ] {
        let error = get(&answer).expect_err(why);
        assert!(error.contains(why) && !error.contains("secret"), "{why}: {error}");
    }
}

#[test]
fn a_redirect_is_not_followed() {
    let answer = format!("HTTP/1.1 307 -\r\nLocation: {}\r\n\r\n", url("127.0.0.1", server("HTTP/1.1 200 OK\r\n\r\n")));
    assert_eq!(GET.run(&url("127.0.0.1", server(&answer)), None), Ok((307, Vec::new())));
}

#[test]
fn a_proxy_gets_no_request_for_loopback() {
    let port = server("HTTP/1.1 200 OK\r\n\r\nserver: {line}");
    let proxy = Proxy::new(&format!("http://127.0.0.1:{}", server("HTTP/1.1 200 OK\r\n\r\nproxy: {line}"))).expect("an address");
    let get = |url: &Url| String::from_utf8(GET.ask(url, None, Some(proxy.clone())).expect("an answer").1).expect("text");
    assert_eq!(get(&url("127.0.0.1", port)), "server: GET /a?secret HTTP/1.1");
    // It counts as another machine, but even a wrong route would stay on this one.
    let remote = Url { host: "remote".to_owned(), ..url("127.0.0.1", port) };
    assert_eq!(get(&remote), format!("proxy: GET http://127.0.0.1:{port}/a?secret HTTP/1.1"));
}
