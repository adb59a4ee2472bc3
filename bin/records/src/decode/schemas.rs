//! [`Schemas`]: a bounded cache of parsed schemas. It fetches the schema of an id, and its references, from a schema registry.
//!
//! The cache has no clock and no socket: the caller sends the requests. The cache also remembers failures, until the caller calls
//! [`Schemas::forget_failures`]. It holds what one user may read, so users must not share it.
//!
//! Source: Confluent's REST API, as its deserializers use it.

use ottla_formats::{Budget, Parsed};
use ottla_registry::limits::STEPS_MAX;
use ottla_registry::{Code, Error, Request, Schema, Subject, parse_with_references};
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

/// Schemas in the cache.
const SCHEMAS_MAX: usize = 256;
/// Bytes of the texts of these schemas and their references.
const BYTES_MAX: usize = 8 << 20;
/// Failed ids of one subject. Many binary numbers begin like a schema id, and each of them would cost a request.
const FAILURES_MAX: usize = 100;
/// Characters of a reason.
const REASON_CHARS_MAX: usize = 300;

/// Sends a request to the registry. It returns the body of the answer, or the reason why there is none.
pub type Ask<'a> = &'a mut dyn FnMut(&Request) -> Result<Value, String>;

/// The way in which a record names its schema.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SchemaId {
    /// The id in Confluent's prefix.
    Number(i32),
    /// The GUID in a header.
    Guid(u128),
}

impl SchemaId {
    /// The two segments of its path after `/schemas`.
    fn path(self) -> (&'static str, String) {
        match self {
            SchemaId::Number(id) => ("ids", id.to_string()),
            SchemaId::Guid(guid) => {
                let hex = format!("{guid:032x}");
                ("guids", [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-"))
            }
        }
    }
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "schema {} {}", if matches!(self, SchemaId::Guid(_)) { "GUID" } else { "id" }, self.path().1)
    }
}

/// The schemas that the records of a search or a consumer have needed so far.
#[derive(Default)]
pub struct Schemas {
    /// By subject and id. The subject chooses the context, and each context has its own ids.
    known: BTreeMap<(String, SchemaId), Known>,
    /// The reasons, by subject and id.
    failures: BTreeMap<String, BTreeMap<SchemaId, String>>,
    /// Counts the uses, to find the schema that was not used for longest.
    uses: u64,
}

struct Known {
    parsed: Parsed,
    bytes: usize,
    last_use: u64,
    /// The result of [`Schemas::is_foreign`], once it was needed.
    is_foreign: Option<bool>,
}

impl Schemas {
    /// An empty cache.
    pub fn new() -> Schemas {
        Schemas::default()
    }

    /// Lets the cache ask again for the ids that have failed.
    pub fn forget_failures(&mut self) {
        self.failures.clear();
    }

    /// The schema with this id, or the reason why it is not available.
    pub(super) fn get(&mut self, subject: String, id: SchemaId, ask: Ask<'_>) -> Result<&Parsed, String> {
        let key = (subject, id);
        let mut known = match self.known.remove(&key) {
            Some(known) => known,
            None => self.load(&key.0, id, ask)?,
        };
        self.uses += 1;
        known.last_use = self.uses;
        Ok(&self.known.entry(key).or_insert(known).parsed)
    }

    /// Whether the registry says that only other subjects have this schema, which must be in the cache.
    pub(super) fn is_foreign(&mut self, subject: &str, id: SchemaId, ask: Ask<'_>) -> bool {
        let Some(known) = self.known.get_mut(&(subject.to_owned(), id)) else { return false };
        *known.is_foreign.get_or_insert_with(|| {
            let query = vec![("subject".to_owned(), subject.to_owned()), ("deleted".to_owned(), "true".to_owned())];
            let (kind, name) = id.path();
            let answer =
                ask(&Request { query, ..Request::new("GET", &["schemas", kind, &name, "subjects"]) }).unwrap_or_default();
            answer
                .as_array()
                .is_some_and(|names| names.iter().filter_map(Value::as_str).all(|name| Subject::parse(name).name != subject))
        })
    }

    /// Fetches a schema that has not failed before, and makes room for it.
    fn load(&mut self, subject: &str, id: SchemaId, ask: Ask<'_>) -> Result<Known, String> {
        let failures = self.failures.entry(subject.to_owned()).or_default();
        if let Some(reason) = failures.get(&id) {
            return Err(reason.clone());
        }
        if failures.len() >= FAILURES_MAX {
            return Err(format!("Ottla did not look it up, because {FAILURES_MAX} other ids have failed"));
        }
        let new = fetch(subject, id, ask).map_err(|reason| failures.entry(id).or_insert(shortened(&reason)).clone())?;
        while self.known.len() >= SCHEMAS_MAX || self.known.values().map(|old| old.bytes).sum::<usize>() + new.bytes > BYTES_MAX {
            let Some(oldest) = self.known.iter().min_by_key(|(_, old)| old.last_use).map(|(key, _)| key.clone()) else { break };
            self.known.remove(&oldest);
        }
        Ok(new)
    }
}

fn fetch(subject: &str, id: SchemaId, ask: Ask<'_>) -> Result<Known, String> {
    let mut get = |path: &[&str], (name, value): (&str, &str)| {
        ask(&Request { query: vec![(name.to_owned(), value.to_owned())], ..Request::new("GET", path) })
    };
    let (kind, name) = id.path();
    let answer = get(&["schemas", kind, &name], ("subject", subject))?;
    let schema = Schema::from_json(&answer).map_err(|error| error.message)?;
    let mut context = Subject::parse(answer["subject"].as_str().unwrap_or_default()).context;
    if !schema.references.is_empty() && answer["subject"].is_null() {
        // References are in the context of their schema. A registry without these paths has no contexts.
        let mut first = |list: &str| get(&["schemas", kind, &name, list], ("subject", subject)).unwrap_or_default()[0].clone();
        context = match id {
            SchemaId::Number(_) => Subject::parse(first("subjects").as_str().unwrap_or_default()).context,
            SchemaId::Guid(_) => first("ids")["context"].as_str().map_or(context, str::to_owned),
        };
    }
    let mut bytes = schema.text.len();
    let mut lookup = |subject: &Subject, version: i32| {
        let answer = get(&["subjects", &subject.to_string(), "versions", &version.to_string()], ("deleted", "true"));
        let unread = |reason| Error::new(Code::InvalidSchema, format!("it refers to version {version} of {subject}: {reason}"));
        let source = Schema::from_json(&answer.map_err(unread)?)?;
        bytes += source.text.len();
        Ok(Cow::Owned(source))
    };
    let parsed = parse_with_references(&schema, &context, &mut lookup, &mut Budget::of(STEPS_MAX));
    Ok(Known { parsed: parsed.map_err(|error| error.message)?, bytes, last_use: 0, is_foreign: None })
}

/// A reason as one short line.
pub(super) fn shortened(reason: &str) -> String {
    let letters = reason.trim_end_matches('.').chars().take(REASON_CHARS_MAX);
    letters.map(|letter| if letter.is_control() { ' ' } else { letter }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// The number of requests that these ids cause.
    fn requests(schemas: &mut Schemas, ids: impl IntoIterator<Item = i32>, answer: &Result<Value, String>) -> usize {
        let mut count = 0;
        for id in ids {
            let mut ask = |_: &Request| {
                count += 1;
                answer.clone()
            };
            assert_eq!(schemas.get("orders-value".to_owned(), SchemaId::Number(id), &mut ask).is_ok(), answer.is_ok());
        }
        count
    }

    #[test]
    fn the_cache_drops_the_schema_that_was_not_used_for_longest() {
        let (mut schemas, answer) = (Schemas::new(), Ok(json!({ "schema": "\"int\"" })));
        assert_eq!(requests(&mut schemas, (1..).take(SCHEMAS_MAX).chain([1, 1000, 1, 3]), &answer), SCHEMAS_MAX + 1);
        assert_eq!(requests(&mut schemas, [2], &answer), 1);
    }

    #[test]
    fn the_cache_has_a_bounded_number_of_bytes() {
        let (mut schemas, answer) = (Schemas::new(), Ok(json!({ "schema": "\"int\"".to_owned() + &" ".repeat(BYTES_MAX / 3) })));
        assert_eq!(requests(&mut schemas, [1, 2, 1, 3, 2], &answer), 4);
    }

    #[test]
    fn unknown_ids_cost_a_bounded_number_of_requests() {
        let (mut schemas, answer) = (Schemas::new(), Err("not found".to_owned()));
        assert_eq!(requests(&mut schemas, [1, 1].into_iter().chain(1..1000), &answer), FAILURES_MAX);
        schemas.forget_failures();
        assert_eq!(requests(&mut schemas, [1], &answer), 1);
    }
}
