//! [`ConnectClient`]: sends requests to a worker of Ottla or Apache by Kafka Connect's REST API. It repeats no request.

mod summary;

pub use summary::{Summary, without_secrets};

use crate::rest::Rest;
use crate::{ClientFile, Security, url};
use serde_json::Value;
use std::io::Read;
use std::time::Duration;

/// Bytes of an answer.
pub const CONNECT_ANSWER_BYTES_MAX: u64 = 8 << 20;
/// Time in which a worker must tell whether it needs a login.
const PROBE_MAX: Duration = Duration::from_secs(5);

/// A client of one worker. Cheap to clone.
#[derive(Clone)]
pub struct ConnectClient(Rest);

/// The reason why a request has failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConnectFailure {
    /// The HTTP status; `None` if no worker has answered.
    pub status: Option<u16>,
    /// Sentences, which may have any character.
    pub message: String,
}

impl ConnectClient {
    /// A client without a login. `setting` gives Kafka's `ssl.` settings. The error is a sentence without a full stop.
    pub fn new(url: &str, setting: &dyn Fn(&str) -> Option<String>) -> Result<ConnectClient, String> {
        let url = url.parse().map_err(|reason| format!("The Connect worker's address {reason}"))?;
        Rest::new(url, "application/json", setting).map(ConnectClient)
    }

    /// The same client, which sends this value of the header `Authorization`.
    pub fn with_authorization(self, value: String) -> ConnectClient {
        ConnectClient(self.0.with_authorization(value))
    }

    /// The same client, which logs in by HTTP Basic.
    pub fn with_login(self, user: &str, password: &str) -> ConnectClient {
        ConnectClient(self.0.with_login(user, password))
    }

    /// The same client, which logs in with the name and password of this SASL login, if there are any.
    pub fn with_login_of(self, security: &Security) -> ConnectClient {
        ConnectClient(self.0.with_login_of(security))
    }

    /// As [`crate::sql::SqlClient::with_sasl_user`].
    pub fn with_sasl_user(self, file: &ClientFile) -> ConnectClient {
        ConnectClient(self.0.with_sasl_user(file))
    }

    /// The worker's address.
    pub fn url(&self) -> String {
        self.0.url()
    }

    /// Whether the worker refuses this client for lack of a login.
    pub fn needs_login(&self) -> Result<bool, ConnectFailure> {
        match self.send("GET", &["connectors"], "", None, PROBE_MAX) {
            Err(ConnectFailure { status: Some(401), .. }) => Ok(true),
            answer => answer.map(|_| false),
        }
    }

    /// The answer, which is null if it is empty. `path` has the segments as text, and `query` is encoded and has no `?`.
    pub fn send(
        &self,
        method: &str,
        path: &[&str],
        query: &str,
        body: Option<&Value>,
        patience: Duration,
    ) -> Result<Value, ConnectFailure> {
        // A server would take these for another path.
        if let Some(name) = path.iter().find(|name| matches!(**name, "" | "." | "..")) {
            return Err(ConnectFailure { status: Some(400), message: format!("{name:?} can't be a name.") });
        }
        let path = Vec::from_iter(path.iter().map(|segment| url::encode(segment))).join("/");
        let target = if query.is_empty() { format!("/{path}") } else { format!("/{path}?{query}") };
        let body = body.map(Value::to_string).unwrap_or_default();
        let (status, answer) = self.0.open(method, &target, &body, patience).map_err(|reason| self.unanswered(&reason))?;
        let answer = self.read_json(answer);
        if (200..300).contains(&status) {
            return answer;
        }
        let message = answer.unwrap_or_default()["message"].as_str().map(str::to_owned);
        let message = message.unwrap_or_else(|| format!("The server at {} answers with the status {status}.", self.url()));
        Err(ConnectFailure { status: Some(status), message })
    }

    fn read_json(&self, answer: impl Read) -> Result<Value, ConnectFailure> {
        let mut bytes = Vec::new();
        answer.take(CONNECT_ANSWER_BYTES_MAX).read_to_end(&mut bytes).map_err(|error| self.unanswered(&error.to_string()))?;
        if bytes.is_empty() {
            return Ok(Value::Null);
        }
        serde_json::from_slice(&bytes)
            .map_err(|_| self.unanswered(&format!("the answer is not JSON, or has more than {CONNECT_ANSWER_BYTES_MAX} bytes")))
    }

    fn unanswered(&self, reason: &str) -> ConnectFailure {
        ConnectFailure { status: None, message: format!("No Connect worker answers at {}: {reason}.", self.url()) }
    }
}
