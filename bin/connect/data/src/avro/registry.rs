//! The calls to the schema registry, as values.

use super::Download;
use crate::error::quoted;
use crate::{ConvertError, DataError, Settings, Value, json};
use base64::prelude::{BASE64_STANDARD, Engine};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::fmt;

pub const REGISTRY_URL: &str = "schema.registry.url";

const SUBJECT_NOT_FOUND: i64 = 40401;
const SCHEMA_NOT_FOUND: i64 = 40403;

/// An HTTP call that a converter needs.
#[derive(Clone)]
pub struct RegistryRequest {
    /// `GET` or `POST`.
    pub method: &'static str,
    /// Its URL on each server of the registry. One answer is enough.
    pub urls: Vec<String>,
    /// Its headers. They may have a password.
    pub headers: Vec<(String, String)>,
    /// Its body, which is empty for `GET`.
    pub body: Vec<u8>,
    pub(super) purpose: Purpose,
}

#[derive(Clone)]
pub(super) enum Purpose {
    Id { key: Vec<u8>, subject: String },
    Schema(Download),
}

/// Why an answer of the registry does not help.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegistryError {
    /// A later try may work.
    Outage(String),
    /// The user must act. The record is not to blame, so it must not be skipped.
    Refused(String),
    /// The record names a schema that does not exist.
    Bad(DataError),
}

#[derive(Clone)]
pub(super) struct Registry {
    urls: Vec<String>,
    headers: Vec<(String, String)>,
}

impl Registry {
    pub fn read(settings: &mut Settings) -> Registry {
        let urls = settings.list(REGISTRY_URL);
        if urls.is_empty() || !urls.iter().all(|url| url.starts_with("http://") || url.starts_with("https://")) {
            settings.problem(REGISTRY_URL, "Set it to the URL of the schema registry, such as http://localhost:8081.");
        } else if urls.iter().any(|url| url.contains(['@', '?', '#', ' '])) {
            settings
                .problem(REGISTRY_URL, "Give only host, port and path. Put a login into the converter's basic.auth.user.info.");
        }
        settings.only("basic.auth.credentials.source", "USER_INFO");
        let login = settings.password("basic.auth.user.info").or(settings.password("schema.registry.basic.auth.user.info"));
        let mut headers = vec![("Content-Type".to_owned(), "application/vnd.schemaregistry.v1+json".to_owned())];
        headers.extend(login.map(|login| ("Authorization".to_owned(), format!("Basic {}", BASE64_STANDARD.encode(login)))));
        Registry { urls, headers }
    }

    pub fn request(&self, path: &str, body: String, purpose: Purpose) -> ConvertError {
        ConvertError::Needs(Box::new(RegistryRequest {
            method: if body.is_empty() { "GET" } else { "POST" },
            urls: self.urls.iter().map(|url| format!("{}{path}", url.trim_end_matches('/'))).collect(),
            headers: self.headers.clone(),
            body: body.into_bytes(),
            purpose,
        }))
    }
}

impl RegistryRequest {
    /// The body of a good answer.
    pub(super) fn answer(&self, status: u16, body: &[u8]) -> Result<Value, RegistryError> {
        let answer = json::parse(body).unwrap_or_default();
        let code = answer.get("error_code").and_then(Value::as_i64);
        let remedy = match (status, code, &self.purpose) {
            (200, ..) => return Ok(answer),
            (408 | 429 | 500.., ..) => {
                return Err(RegistryError::Outage(format!("The schema registry answers with status {status}.")));
            }
            (401 | 403, ..) => "Set the converter's basic.auth.user.info to USER:PASSWORD of a user who has this right.",
            (_, None, _) => return Err(no_registry()),
            (_, Some(SCHEMA_NOT_FOUND), Purpose::Schema(download)) => {
                return Err(RegistryError::Bad(DataError(format!("the registry has no schema with the id {}", download.id))));
            }
            (_, Some(SUBJECT_NOT_FOUND | SCHEMA_NOT_FOUND), Purpose::Id { .. }) => {
                "Register the schema, or set the converter's auto.register.schemas=true."
            }
            (409, ..) => "Change the subject's compatibility, and restart the connector.",
            _ => "Correct that, and restart the connector.",
        };
        let what = match &self.purpose {
            Purpose::Id { subject, .. } => format!("the schema for the subject {}", quoted(subject)),
            Purpose::Schema(download) => format!("to give schema {}", download.id),
        };
        let reason = code.and(answer.get_str("message")).map(|message| format!(": {}", quoted(message))).unwrap_or_default();
        Err(RegistryError::Refused(format!("The schema registry refuses {what}, with status {status}{reason}. {remedy}")))
    }
}

impl fmt::Debug for RegistryRequest {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {}", self.method, self.urls.join(" or "))
    }
}

pub(super) fn no_registry() -> RegistryError {
    RegistryError::Refused(format!("The server does not answer like a schema registry. Correct the converter's {REGISTRY_URL}."))
}

/// A subject as one segment of a path.
pub(super) fn escaped(subject: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    utf8_percent_encode(subject, ESCAPED).to_string()
}
