//! [`SqlClient`]: sends statements to a SQL server by ksqlDB's REST API, over HTTP or HTTPS. The shell and the console use it.
//!
//! The client knows no SQL. It repeats no request, because the server may have run the statement.

mod rows;

pub use rows::{Event, Rows, cell_text};

use crate::ClientFile;
use crate::rest::Rest;
use serde_json::Value;
use std::io::{BufReader, Read};
use std::time::Duration;

/// Bytes of an answer, and of one row of a query.
pub const ANSWER_BYTES_MAX: usize = 16 << 20;
/// Bytes of an error. It has the answers to all earlier statements.
const ERROR_BYTES_MAX: u64 = 4 * ANSWER_BYTES_MAX as u64;
const MEDIA_TYPE: &str = "application/vnd.ksql.v1+json";

/// A client of one server. Cheap to clone.
#[derive(Clone)]
pub struct SqlClient {
    rest: Rest,
}

/// The reason why a request has failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SqlFailure {
    /// The HTTP status; `None` if no SQL server has answered.
    pub status: Option<u16>,
    /// Sentences, which may have any character. For a wrong statement they begin with `line L:C: `.
    pub message: String,
}

/// The part of an error that the client keeps.
#[derive(serde::Deserialize)]
struct ErrorAnswer {
    message: String,
}

impl SqlClient {
    /// A client without a login. `setting` gives Kafka's `ssl.` settings. The error is a sentence without a full stop.
    pub fn new(url: &str, setting: &dyn Fn(&str) -> Option<String>) -> Result<SqlClient, String> {
        let url = url.parse().map_err(|reason| format!("The SQL server's address {reason}"))?;
        Ok(SqlClient { rest: Rest::new(url, MEDIA_TYPE, setting)? })
    }

    /// The same client, which sends this value of the header `Authorization`.
    pub fn with_authorization(self, value: String) -> SqlClient {
        SqlClient { rest: self.rest.with_authorization(value) }
    }

    /// The same client, which logs in by HTTP Basic.
    pub fn with_login(self, user: &str, password: &str) -> SqlClient {
        SqlClient { rest: self.rest.with_login(user, password) }
    }

    /// Logs in as the file's SASL user, if the server is on the host of one of the file's brokers. The password never crosses a
    /// network without TLS.
    pub fn with_sasl_user(self, file: &ClientFile) -> SqlClient {
        SqlClient { rest: self.rest.with_sasl_user(file) }
    }

    /// The server's address.
    pub fn url(&self) -> String {
        self.rest.url()
    }

    /// `GET` of a path that begins with a slash.
    pub fn get(&self, path: &str, patience: Duration) -> Result<Value, SqlFailure> {
        self.read_json(self.open("GET", path, "", patience)?)
    }

    /// `POST` to a path that begins with a slash.
    pub fn post(&self, path: &str, body: &Value, patience: Duration) -> Result<Value, SqlFailure> {
        self.read_json(self.open("POST", path, &body.to_string(), patience)?)
    }

    /// Starts a `SELECT` or a `PRINT` with this body of `/query`. It fails after `duration`; dropping the rows ends it before.
    pub fn query(&self, body: &Value, duration: Duration) -> Result<Rows, SqlFailure> {
        self.open("POST", "/query", &body.to_string(), duration).map(Rows::new)
    }

    /// As [`SqlClient::post`], but leaves the answer to the caller, whatever its size.
    #[doc(hidden)]
    pub fn post_unread(&self, path: &str, body: &Value, patience: Duration) -> Result<impl Read + Send + use<>, SqlFailure> {
        self.open("POST", path, &body.to_string(), patience)
    }

    /// The body of an answer with the status 200.
    fn open(&self, method: &str, path: &str, body: &str, patience: Duration) -> Result<impl Read + Send + use<>, SqlFailure> {
        let (status, answer) = self.rest.open(method, path, body, patience).map_err(|reason| self.unanswered(&reason))?;
        if status == 200 {
            return Ok(answer);
        }
        let error = serde_json::from_reader(BufReader::new(answer.take(ERROR_BYTES_MAX)));
        let message = error.ok().map(|ErrorAnswer { message }| message);
        let message = message.unwrap_or_else(|| format!("The server at {} answers with the status {status}.", self.url()));
        Err(SqlFailure { status: Some(status), message })
    }

    fn read_json(&self, answer: impl Read) -> Result<Value, SqlFailure> {
        let mut bytes = Vec::new();
        answer.take(ANSWER_BYTES_MAX as u64).read_to_end(&mut bytes).map_err(|error| self.unanswered(&error.to_string()))?;
        serde_json::from_slice(&bytes)
            .map_err(|_| self.unanswered(&format!("the answer is not JSON, or has more than {ANSWER_BYTES_MAX} bytes")))
    }

    fn unanswered(&self, reason: &str) -> SqlFailure {
        SqlFailure { status: None, message: format!("No SQL server answers at {}: {reason}.", self.url()) }
    }
}
