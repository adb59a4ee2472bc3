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
use Freshness::{ById, Known, Latest};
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

/// How new the state must be on which a broker answers a request. An error or a write always needs the latest state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Freshness {
    /// An id keeps its schema, so a recent state is as good as the latest one.
    ById,
    /// An older state will do while the broker can't read `_schemas`.
    Known,
    /// Only the latest state will do.
    Latest,
}

/// A handler.
type Handle = fn(&mut Call<'_>) -> Result<Answer, Error>;

/// The method, the path, the state that it needs, and the handler. `{subject}` and other names in braces match any segment.
const ROUTES: &[(&str, &str, Freshness, Handle)] = &[
    ("GET", "", Known, |_| Ok(serde_json::json!({}).into())),
    ("GET", "subjects", Known, subjects::list),
    ("GET", "subjects/{subject}/versions", Known, subjects::versions),
    ("GET", "subjects/{subject}/versions/{version}", Known, subjects::version),
    ("GET", "subjects/{subject}/versions/{version}/schema", Known, subjects::text),
    ("GET", "subjects/{subject}/versions/{version}/referencedby", Known, subjects::referrers),
    ("GET", "subjects/{subject}/metadata", Known, subjects::with_metadata),
    ("GET", "schemas", Known, subjects::schemas),
    ("POST", "subjects/{subject}", Known, registration::look_up),
    ("POST", "subjects/{subject}/versions", Known, registration::register),
    ("POST", "compatibility/subjects/{subject}/versions", Latest, registration::check),
    ("POST", "compatibility/subjects/{subject}/versions/{version}", Latest, registration::check),
    ("DELETE", "subjects/{subject}", Latest, deletions::subject),
    ("DELETE", "subjects/{subject}/versions/{version}", Latest, deletions::version),
    ("GET", "schemas/types", Known, ids::types),
    ("GET", "schemas/ids/{id}", ById, ids::schema),
    ("GET", "schemas/ids/{id}/schema", ById, ids::text),
    ("GET", "schemas/ids/{id}/subjects", Known, ids::subjects),
    ("GET", "schemas/ids/{id}/versions", Known, ids::versions),
    ("GET", "schemas/guids/{guid}", ById, ids::by_guid),
    ("GET", "schemas/guids/{guid}/ids", Known, ids::of_guid),
    ("GET", "config", Known, settings::config),
    ("PUT", "config", Latest, settings::set_config),
    ("DELETE", "config", Latest, settings::delete_config),
    ("GET", "config/{subject}", Known, settings::config),
    ("PUT", "config/{subject}", Latest, settings::set_config),
    ("DELETE", "config/{subject}", Latest, settings::delete_config),
    ("GET", "mode", Known, settings::mode),
    ("PUT", "mode", Latest, settings::set_mode),
    ("DELETE", "mode", Latest, settings::delete_mode),
    ("GET", "mode/{subject}", Known, settings::mode),
    ("PUT", "mode/{subject}", Latest, settings::set_mode),
    ("DELETE", "mode/{subject}", Latest, settings::delete_mode),
    ("GET", "contexts", Known, contexts::list),
    ("DELETE", "contexts/{context}", Latest, contexts::delete),
];

/// Answers a request of a user with these rights.
///
/// # Errors
/// The answer to a request that fails. Such a request changes nothing.
pub fn decide(registry: &Registry, request: &Request, rights: &dyn Rights) -> Result<Decision, Error> {
    let (context, path) = request.split_path();
    let context = context.map(contexts::named);
    let mut methods = Vec::new();
    for (method, pattern, _, handle) in ROUTES {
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

    /// The context and the rest of the path. Clients choose a context with the registry's URL, which then ends in `/contexts/.test`.
    #[must_use]
    pub fn split_path(&self) -> (Option<&str>, &[String]) {
        match self.path.strip_suffix(&[String::new()]).unwrap_or(&self.path) {
            [first, context, rest @ ..] if first == "contexts" && !rest.is_empty() => (Some(context), rest),
            whole => (None, whole),
        }
    }

    /// The state that the request needs.
    #[must_use]
    pub fn freshness(&self) -> Freshness {
        let is_meant = |method: &str, pattern| method == self.method && parts(pattern, self.split_path().1).is_some();
        ROUTES.iter().find(|(method, pattern, ..)| is_meant(method, pattern)).map_or(Latest, |(_, _, freshness, _)| *freshness)
    }
}

impl From<Value> for Answer {
    fn from(value: Value) -> Answer {
        Answer::Json(value)
    }
}

impl From<Answer> for Value {
    fn from(answer: Answer) -> Value {
        match answer {
            Answer::Json(value) => value,
            Answer::Text(text) => text.into(),
        }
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
