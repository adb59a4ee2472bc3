//! [`Session`]: runs statements in one session of the gateway. Source: "REST Endpoint" in Flink's documentation, version 2.

use super::Error;
use crate::Settings;
use crate::limits::{ANSWER_BYTES_MAX, CAUSE_CHARS_MAX, EXCHANGE_SECONDS_MAX, RESULT_ROWS_MAX, STATEMENT_SECONDS_MAX};
use ottla_system::configuration::ListenerSettings;
use ottla_system::http_client::{Exchange, Url};
use ottla_system::tls::context::{client_config, provider};
use ottla_system::tls::system::system_authorities;
use ottla_system::tls::trust::Trust;
use ottla_system::url::encode;
use rustls::ClientConfig;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

/// Words in a stack trace which show that the gateway has lost its cluster or the session.
const PASSING_CAUSES: [&str; 5] =
    ["ConnectException", "TimeoutException", "RetryException", "ConnectionClosedException", "Session '"];

/// Closes itself when it is dropped. Its jobs keep running.
pub struct Session<'a> {
    url: &'a Url,
    settings: &'a Settings,
    tls: Option<Arc<ClientConfig>>,
    /// Empty until the gateway has opened the session.
    path: String,
}

impl<'a> Session<'a> {
    pub fn open(url: &'a Url, settings: &'a Settings, config: &BTreeMap<String, String>) -> Result<Session<'a>, Error> {
        let tls = url.has_tls.then(system_trust).transpose().map_err(Error::Refused)?;
        let mut session = Session { url, settings, tls, path: String::new() };
        session.path =
            format!("/v2/sessions/{}", session.create("/v2/sessions", &json!({ "properties": config }), "sessionHandle")?);
        Ok(session)
    }

    /// The rows of a statement's result, with their strings.
    pub fn run(&self, statement: &str) -> Result<Vec<Vec<String>>, Error> {
        let operation =
            self.create(&format!("{}/statements", self.path), &json!({ "statement": statement }), "operationHandle")?;
        let (started, mut rows, mut page) = (Instant::now(), Vec::new(), 0_u64);
        while started.elapsed().as_secs() < STATEMENT_SECONDS_MAX {
            let answer = self.ask("GET", &format!("{}/operations/{operation}/result/{page}", self.path), "")?;
            match answer["resultType"].as_str() {
                Some("NOT_READY") => {
                    thread::sleep((started.elapsed() / 4).clamp(Duration::from_millis(50), Duration::from_secs(1)))
                }
                Some("PAYLOAD") => page += 1,
                Some("EOS") => return Ok(rows),
                _ => return Err(self.not_a_gateway()),
            }
            let strings =
                |row: &Value| items(&row["fields"]).map(|field| field.as_str().unwrap_or_default().to_owned()).collect();
            rows.extend(items(&answer["results"]["data"]).map(strings));
            if rows.len() > RESULT_ROWS_MAX {
                return Err(Error::Refused(format!("Flink's answer has more than {RESULT_ROWS_MAX} rows.")));
            }
        }
        Err(Error::Unavailable(format!("Flink has not finished a statement within {STATEMENT_SECONDS_MAX} seconds.")))
    }

    /// The handle of a new session or operation, as a part of a path.
    fn create(&self, path: &str, body: &Value, handle: &str) -> Result<String, Error> {
        self.ask("POST", path, &body.to_string())?[handle].as_str().map(encode).ok_or_else(|| self.not_a_gateway())
    }

    fn ask(&self, method: &str, path: &str, body: &str) -> Result<Value, Error> {
        let (headers, patience) = (&[("Content-Type", "application/json")], Duration::from_secs(EXCHANGE_SECONDS_MAX));
        let exchange =
            Exchange { method, headers, body: body.as_bytes(), answer_bytes_max: ANSWER_BYTES_MAX, reads_errors: true, patience };
        let unavailable = |cause| Error::Unavailable(format!("Flink's SQL gateway at {} does not answer: {cause}.", self.url));
        let (status, body) = exchange.run(&self.url.join(path), self.tls.as_ref()).map_err(unavailable)?;
        match (status, serde_json::from_slice::<Value>(&body)) {
            (200, Ok(answer)) => Ok(answer),
            (400 | 500, Ok(answer)) => {
                Err(self.failure(items(&answer["errors"]).next_back().and_then(Value::as_str).unwrap_or_default()))
            }
            (429 | 500.., _) => Err(unavailable(format!("status {status}"))),
            _ => Err(self.not_a_gateway()),
        }
    }

    /// The innermost cause in a stack trace of Java.
    fn failure(&self, trace: &str) -> Error {
        let cause = trace.rsplit("\nCaused by: ").next().and_then(|cause| cause.lines().next()).unwrap_or_default();
        let cause = self.settings.without_secrets(cause);
        let cause: String = cause.chars().filter(|character| !character.is_control()).take(CAUSE_CHARS_MAX).collect();
        let kind = if PASSING_CAUSES.iter().any(|word| trace.contains(word)) { Error::Unavailable } else { Error::Refused };
        kind(format!("Flink reports an error: {cause}"))
    }

    fn not_a_gateway(&self) -> Error {
        Error::Refused(format!("{} is not a SQL gateway of Flink. The gateway has another port than Flink's web page.", self.url))
    }
}

impl Drop for Session<'_> {
    fn drop(&mut self) {
        if !self.path.is_empty() {
            // If this fails, the gateway closes the idle session after ten minutes.
            let _ = self.ask("DELETE", &self.path, "");
        }
    }
}

fn items(array: &Value) -> impl DoubleEndedIterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

fn system_trust() -> Result<Arc<ClientConfig>, String> {
    let mut trust = Trust::new(system_authorities(), &Arc::new(provider()));
    trust.accepts_common_name = false;
    client_config(&ListenerSettings::default(), trust, None)
}
