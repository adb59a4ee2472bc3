//! Confluent's REST API: the table of its paths, and [`decide`], which answers one request.
//!
//! The API knows nothing of HTTP headers or logins. A handler reads the [`Registry`], and changes it only by the entries that it
//! returns with its answer.

mod call;
mod candidate;
mod contexts;
mod deletions;
mod ids;
mod registration;
mod settings;
mod subjects;

use crate::entry::Entry;
use crate::limits::{RECORD_BYTES_MAX, STATE_BYTES_MAX};
use crate::{Code, Error, Record, Registry, Rights, Write};
use call::Call;
use serde_json::Value;

/// A request.
#[derive(Clone, Debug, Default)]
pub struct Request {
    /// `GET`, `POST`, `PUT` or `DELETE`.
    pub method: String,
    /// The decoded segments of the path.
    pub path: Vec<String>,
    /// The decoded names and values of the query.
    pub query: Vec<(String, String)>,
    /// The body; null if there is none.
    pub body: Value,
}

/// The body of a response with the status 200.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answer {
    /// A JSON value.
    Json(Value),
    /// The bare text of a schema.
    Text(String),
}

/// The result of a request that succeeds.
#[derive(Clone, Debug)]
pub struct Decision {
    /// The answer. If there is a write, the client must get the answer only after the write is in the log.
    pub answer: Answer,
    /// The change, if the request makes one.
    pub write: Option<Write>,
}

/// A handler.
type Handle = fn(&mut Call<'_>) -> Result<Answer, Error>;

/// The method, the path and the handler. `{subject}` and other names in braces match any segment.
const ROUTES: &[(&str, &str, Handle)] = &[
    ("GET", "", |_| Ok(serde_json::json!({}).into())),
    ("GET", "subjects", subjects::list),
    ("GET", "subjects/{subject}/versions", subjects::versions),
    ("GET", "subjects/{subject}/versions/{version}", subjects::version),
    ("GET", "subjects/{subject}/versions/{version}/schema", subjects::text),
    ("GET", "subjects/{subject}/versions/{version}/referencedby", subjects::referrers),
    ("GET", "subjects/{subject}/metadata", subjects::with_metadata),
    ("GET", "schemas", subjects::schemas),
    ("POST", "subjects/{subject}", registration::look_up),
    ("POST", "subjects/{subject}/versions", registration::register),
    ("POST", "compatibility/subjects/{subject}/versions", registration::check),
    ("POST", "compatibility/subjects/{subject}/versions/{version}", registration::check),
    ("DELETE", "subjects/{subject}", deletions::subject),
    ("DELETE", "subjects/{subject}/versions/{version}", deletions::version),
    ("GET", "schemas/types", ids::types),
    ("GET", "schemas/ids/{id}", ids::schema),
    ("GET", "schemas/ids/{id}/schema", ids::text),
    ("GET", "schemas/ids/{id}/subjects", ids::subjects),
    ("GET", "schemas/ids/{id}/versions", ids::versions),
    ("GET", "schemas/guids/{guid}", ids::by_guid),
    ("GET", "schemas/guids/{guid}/ids", ids::of_guid),
    ("GET", "config", settings::config),
    ("PUT", "config", settings::set_config),
    ("DELETE", "config", settings::delete_config),
    ("GET", "config/{subject}", settings::config),
    ("PUT", "config/{subject}", settings::set_config),
    ("DELETE", "config/{subject}", settings::delete_config),
    ("GET", "mode", settings::mode),
    ("PUT", "mode", settings::set_mode),
    ("DELETE", "mode", settings::delete_mode),
    ("GET", "mode/{subject}", settings::mode),
    ("PUT", "mode/{subject}", settings::set_mode),
    ("DELETE", "mode/{subject}", settings::delete_mode),
    ("GET", "contexts", contexts::list),
    ("DELETE", "contexts/{context}", contexts::delete),
];

/// Answers a request of a user with these rights.
///
/// # Errors
/// The answer to a request that fails. Such a request changes nothing.
pub fn decide(registry: &Registry, request: &Request, rights: &dyn Rights) -> Result<Decision, Error> {
    let path = request.path.strip_suffix(&[String::new()]).unwrap_or(&request.path);
    // Clients choose a context with the registry's URL, as in http://localhost:8081/contexts/.test.
    let (context, path) = match path {
        [first, context, rest @ ..] if first == "contexts" && !rest.is_empty() => (Some(contexts::named(context)), rest),
        whole => (None, whole),
    };
    let mut methods = Vec::new();
    for (method, pattern, handle) in ROUTES {
        let Some(parts) = parts(pattern, path) else { continue };
        if *method == request.method {
            let mut call = Call::new(registry, request, rights, context, parts);
            let answer = handle(&mut call)?;
            return Ok(Decision { answer, write: write_of(registry, &call.entries)? });
        }
        methods.push(*method);
    }
    if methods.is_empty() {
        return Err(Error::new(Code::NoSuchPath, "The schema registry has no such path. `ottla docs schemas` lists the paths."));
    }
    Err(Error::new(Code::NoSuchMethod, format!("Use {} for this path.", methods.join(" or "))))
}

impl Request {
    /// A request without query and body. The segments of `path` are not decoded.
    #[must_use]
    pub fn new(method: &str, path: &[&str]) -> Request {
        Request {
            method: method.to_owned(),
            path: path.iter().map(|segment| (*segment).to_owned()).collect(),
            ..Request::default()
        }
    }
}

impl From<Value> for Answer {
    fn from(value: Value) -> Answer {
        Answer::Json(value)
    }
}

/// The segments that match the names in braces, if the path matches the pattern.
fn parts<'a>(pattern: &'static str, path: &'a [String]) -> Option<Vec<(&'static str, &'a str)>> {
    let (mut given, mut parts) = (path.iter(), Vec::new());
    for expected in pattern.split_terminator('/') {
        let segment = given.next().filter(|segment| !segment.is_empty())?;
        match expected.strip_prefix('{').and_then(|name| name.strip_suffix('}')) {
            Some(name) => parts.push((name, segment.as_str())),
            None if segment == expected => {}
            None => return None,
        }
    }
    given.next().is_none().then_some(parts)
}

/// Encodes the entries, and checks the limits of the registry.
fn write_of(registry: &Registry, entries: &[Entry]) -> Result<Option<Write>, Error> {
    let records: Vec<Record> = entries.iter().map(Entry::encode).collect();
    for (entry, record) in entries.iter().zip(&records) {
        let is_growth = match entry {
            Entry::Version(_, _, registered) => registered.as_ref().is_some_and(|registered| !registered.is_deleted),
            Entry::Config(subject, config) => config.is_some() && registry.own_config(subject).is_none(),
            Entry::Mode(subject, mode) => mode.is_some() && registry.own_mode(subject).is_none(),
            Entry::DeleteSubject(..) | Entry::ClearSubject(_) | Entry::Context { .. } | Entry::HighestIds(_) => false,
        };
        let bytes = record.value.as_ref().map_or(0, Vec::len);
        if is_growth && bytes > RECORD_BYTES_MAX {
            return Err(too_large());
        }
        if is_growth && registry.bytes() + bytes > STATE_BYTES_MAX {
            let message =
                format!("The registry is full: it has {} MiB. Delete unused subjects permanently.", STATE_BYTES_MAX >> 20);
            return Err(Error::new(Code::NotPermitted, message));
        }
    }
    Ok((!records.is_empty()).then(|| Write { offset: registry.offset_end(), records }))
}

fn too_large() -> Error {
    Error::new(
        Code::TooLarge,
        format!("The schema is too large: its record may have at most {RECORD_BYTES_MAX} bytes. Split it with references."),
    )
}
