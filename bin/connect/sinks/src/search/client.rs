//! [`Client`]: HTTP calls to the nodes of a search engine.

use super::options::Options;
use crate::limits::ANSWER_BYTES_MAX;
use crate::shortened;
use ottla_connect_runtime::{Error, HttpRequest, HttpResponse, Io, Result};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use serde_json::Value as Json;
use std::cell::Cell;
use std::rc::Rc;

/// A name as one part of a path.
pub(super) fn segment(name: &[u8]) -> String {
    const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');
    percent_encode(name, ENCODED).to_string()
}

/// The answer to a request, or to one item of it.
pub(super) struct Answer {
    pub status: u64,
    /// Null unless the body is JSON.
    pub json: Json,
}

impl Answer {
    pub fn of(response: &HttpResponse) -> Answer {
        Answer { status: response.status.into(), json: serde_json::from_slice(&response.body).unwrap_or_default() }
    }

    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    pub fn success(self) -> Result<Json> {
        if self.is_success() { Ok(self.json) } else { Err(self.outage()) }
    }

    /// Such as `mapper_parsing_exception`.
    pub fn error_type(&self) -> &str {
        self.json["error"]["type"].as_str().unwrap_or_default()
    }

    pub fn reason(&self) -> &str {
        self.json["error"]["reason"].as_str().unwrap_or_default()
    }

    /// Whether the engine itself says that a document or its index does not exist. The 404 of a proxy proves nothing.
    pub fn is_missing(&self) -> bool {
        self.status == 404 && (self.json["found"] == false || self.error_type() == "index_not_found_exception")
    }

    pub fn explained(&self) -> String {
        // The rest of the reason quotes the record.
        let reason = self.reason().split(". Preview of field").next().unwrap_or_default();
        let remedy = match self.status {
            401 => ". Correct connection.username and connection.password",
            403 => ". The user must be able to create, read and write the sink's indices and ottla-connect-offsets",
            413 => ". Raise its http.max_content_length",
            _ => "",
        };
        let said = format!("{} {}: {reason}", self.status, self.error_type());
        format!("the search engine answers {}{remedy}", shortened(&said).trim_end_matches([':', ' ']))
    }

    pub fn outage(&self) -> Error {
        Error::Outage(self.explained())
    }
}

pub(super) fn stranger() -> Error {
    Error::Outage("the server does not answer as Elasticsearch and OpenSearch do. Check connection.url".into())
}

pub(super) struct Client {
    pub io: Io,
    pub options: Rc<Options>,
    /// The node to ask first. The connector keeps it over outages.
    pub node: Rc<Cell<usize>>,
}

impl Client {
    pub async fn get(&self, path: &str) -> Result<Answer> {
        Ok(Answer::of(&self.call("GET", path, b"").await?))
    }

    pub async fn put(&self, path: &str, body: &Json) -> Result<Answer> {
        Ok(Answer::of(&self.call("PUT", path, body.to_string().as_bytes()).await?))
    }

    /// A write without an answer may have happened, so only a read goes to the next node at once.
    pub async fn call(&self, method: &str, path: &str, body: &[u8]) -> Result<HttpResponse> {
        let nodes = self.options.nodes.len();
        let mut attempts = if method == "GET" { nodes } else { 1 };
        loop {
            let result = self.call_node(method, path, body).await;
            let has_failed = matches!(result, Err(Error::Outage(_)) | Ok(HttpResponse { status: 500.., .. }));
            self.node.set((self.node.get() + usize::from(has_failed)) % nodes);
            attempts -= 1;
            if !has_failed || attempts == 0 {
                return result;
            }
        }
    }

    async fn call_node(&self, method: &str, path: &str, body: &[u8]) -> Result<HttpResponse> {
        let Options { nodes, tls, patience, .. } = &*self.options;
        let node = &nodes[self.node.get()];
        let mut headers = vec![("Content-Type", "application/json")];
        headers.extend(node.authorization.as_deref().map(|login| ("Authorization", login)));
        let url = &format!("{}{path}", node.url);
        let request =
            HttpRequest { method, url, headers: &headers, body, tls, answer_bytes_max: ANSWER_BYTES_MAX, patience: *patience };
        self.io.http(&request).await
    }

    /// Creates an index unless it exists.
    pub async fn create_index(&self, index: &str, body: &Json) -> Result<()> {
        let answer = self.put(&format!("/{}", segment(index.as_bytes())), body).await?;
        if answer.error_type() == "resource_already_exists_exception" { Ok(()) } else { answer.success().map(drop) }
    }
}
