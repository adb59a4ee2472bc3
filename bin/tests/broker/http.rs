//! A small HTTP client for the tests of the console. Each request has a connection of its own.

use serde_json::Value;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

/// A client of one console.
#[derive(Clone, Debug)]
pub struct Http {
    pub address: String,
    headers: Vec<(String, String)>,
}

/// A whole response.
#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    pub head: String,
    pub body: Vec<u8>,
}

impl Http {
    /// A client that sends the headers that a change needs.
    pub fn at(address: &str) -> Http {
        let bare = Http { address: address.to_owned(), headers: Vec::new() };
        bare.with("Host", address).with("Content-Type", "application/json").with("X-Ottla", "1")
    }

    /// The same client with this header. An empty value removes the header.
    pub fn with(&self, name: &str, value: &str) -> Http {
        let mut headers: Vec<_> = self.headers.iter().filter(|(known, _)| known != name).cloned().collect();
        headers.extend((!value.is_empty()).then(|| (name.to_owned(), value.to_owned())));
        Http { address: self.address.clone(), headers }
    }

    /// The same client with the cookie of a login.
    pub fn login(&self, user: &str, password: &str) -> Http {
        let answer = self.post("/api/session", &serde_json::json!({ "user": user, "password": password }));
        let cookie = answer.header("set-cookie").and_then(|cookie| cookie.split(';').next());
        self.with("Cookie", cookie.unwrap_or_else(|| panic!("{user} can't log in: {}", answer.text())))
    }

    pub fn get(&self, path: &str) -> Answer {
        self.send("GET", path, b"")
    }

    pub fn post(&self, path: &str, body: &Value) -> Answer {
        self.send("POST", path, body.to_string().as_bytes())
    }

    pub fn patch(&self, path: &str, body: &Value) -> Answer {
        self.send("PATCH", path, body.to_string().as_bytes())
    }

    pub fn delete(&self, path: &str) -> Answer {
        self.send("DELETE", path, b"")
    }

    /// Sends a request, and reads the response to its end.
    pub fn send(&self, method: &str, path: &str, body: &[u8]) -> Answer {
        let (mut answer, mut rest) = self.open(method, path, body);
        rest.read_to_end(&mut answer.body).expect("the response ends");
        answer
    }

    /// Sends a request, and reads the head of the response. HTTP/1.0 keeps a stream free of chunks.
    pub fn open(&self, method: &str, path: &str, body: &[u8]) -> (Answer, BufReader<TcpStream>) {
        let mut socket = TcpStream::connect(&self.address).expect("the console listens");
        socket.set_read_timeout(Some(Duration::from_secs(60))).expect("a timeout");
        let headers: String = self.headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
        let head = format!("{method} {path} HTTP/1.0\r\n{headers}Content-Length: {}\r\n\r\n", body.len());
        // A server that refuses may close before it has read everything.
        let _ = socket.write_all(&[head.as_bytes(), body].concat());
        let (mut rest, mut head) = (BufReader::new(socket), String::new());
        while !head.ends_with("\r\n\r\n") {
            assert!(rest.read_line(&mut head).expect("the console answers") > 0, "{method} {path}: the head ends early: {head}");
        }
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status");
        (Answer { status, head, body: Vec::new() }, rest)
    }
}

impl Answer {
    /// The value of a header, whose name is in small letters.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }

    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|error| panic!("{error}: {}", self.text()))
    }

    /// The JSON of a request that must succeed.
    #[track_caller]
    pub fn ok(&self) -> Value {
        assert_eq!(self.status, 200, "{}", self.text());
        self.json()
    }

    /// The status and the name of the error.
    pub fn refusal(&self) -> (u16, String) {
        (self.status, self.json()["error"].as_str().unwrap_or_default().to_owned())
    }

    /// The names and the data of server-sent events.
    pub fn events(&self) -> Vec<(String, Value)> {
        let event = |text: &str| {
            let field = |name: &str| text.lines().find_map(|line| line.strip_prefix(name));
            Some((field("event: ")?.to_owned(), serde_json::from_str(field("data: ")?).expect("the data is JSON")))
        };
        self.text().split("\n\n").filter_map(event).collect()
    }
}
