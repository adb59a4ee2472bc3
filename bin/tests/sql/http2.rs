//! HTTP/2 without TLS or upgrade, as most of ksqlDB's clients speak it.

use super::{TAPS, start};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper_util::rt::{TokioExecutor, TokioIo};
use ottla_web::http::Body;
use std::time::Duration;

async fn next_frame(body: &mut Incoming) -> String {
    let frame = tokio::time::timeout(Duration::from_secs(60), body.frame()).await.expect("in time").expect("a frame");
    String::from_utf8_lossy(&frame.expect("no reset").into_data().expect("data")).into_owned()
}

#[tokio::test]
async fn one_connection_carries_inserts_and_their_rows_while_both_requests_are_open() {
    let (_broker, server) = start("sql-http2", &[]);
    let (api, url) = (&server.api, &server.url);
    api.run(TAPS);
    let socket = tokio::net::TcpStream::connect(&api.0.address).await.expect("it listens");
    let (mut client, connection) =
        hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(socket)).await.expect("HTTP/2");
    tokio::spawn(connection);
    let mut post =
        |path: &str, body: Body| client.send_request(hyper::Request::post(format!("{url}{path}")).body(body).expect("valid"));

    let query = Body::Whole(r#"{"sql":"SELECT fare FROM taps EMIT CHANGES;"}"#.into());
    let mut rows = post("/query-stream", query).await.expect("an answer").into_body();
    assert!(next_frame(&mut rows).await.ends_with("\"columnNames\":[\"FARE\"],\"columnTypes\":[\"INTEGER\"]}\n"));
    let (lines, body) = tokio::sync::mpsc::channel(4);
    lines.try_send("{\"target\":\"TAPS\"}\n".into()).expect("room");
    let mut acks = post("/inserts-stream", Body::Pieces(body)).await.expect("an answer").into_body();
    for seq in 0..2 {
        lines.try_send("{\"fare\":".into()).and_then(|()| lines.try_send(format!("{seq}}}\n").into())).expect("room");
        assert_eq!(next_frame(&mut acks).await, format!("{{\"status\":\"ok\",\"seq\":{seq}}}\n"));
        assert_eq!(next_frame(&mut rows).await, format!("[{seq}]\n"));
    }
}

#[test]
fn the_server_announces_its_limit_of_requests_on_a_connection() {
    use std::io::{Read, Write};
    let (_broker, server) = start("sql-http2-limit", &[]);
    let (mut socket, mut head) = (std::net::TcpStream::connect(&server.api.0.address).expect("it listens"), [0; 9]);
    socket.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").and_then(|()| socket.read_exact(&mut head)).expect("a frame");
    let mut settings = vec![0; head[2].into()];
    socket.read_exact(&mut settings).expect("its settings");
    // Setting 3 is SETTINGS_MAX_CONCURRENT_STREAMS (RFC 9113).
    let expected = [&[0, 3][..], &ottla_sql_server::limits::SQL_CONNECTION_REQUESTS_MAX.to_be_bytes()].concat();
    assert!(settings.chunks(6).any(|setting| setting == expected), "{settings:?}");
}
