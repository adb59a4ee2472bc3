//! The console's HTTP handlers for the schema registry: they list subjects, read, check, register and delete versions, and set a
//! subject's compatibility level.
//!
//! Each handler translates to requests of the registry's own API, which checks the ACLs. So the handlers work without the
//! registry's listener. They know no schema format: a schema is a string, and its numbers keep their digits.

use super::input::{Input, is_dry_run, needed, parameter};
use super::listing::{Key, Listing};
use crate::http::{Call, Refusal, Reply};
use ottla_registry::{Code, Error, Request, Subject};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// Time in which a list looks up the details of its subjects. Further subjects have only their names.
const DETAILS_MAX: Duration = Duration::from_secs(3);

/// The console's name and status for the registry's errors. Other errors are 400, or 503 if the registry is not available.
const ERRORS: &[(u16, &str, &[Code])] = &[
    (403, "TOPIC_AUTHORIZATION_FAILED", &[Code::Forbidden]),
    (404, "SUBJECT_NOT_FOUND", &[Code::SubjectNotFound, Code::SubjectSoftDeleted]),
    (404, "VERSION_NOT_FOUND", &[Code::VersionNotFound, Code::VersionSoftDeleted]),
    (409, "INCOMPATIBLE_SCHEMA", &[Code::Incompatible]),
    (409, "SCHEMA_REFERENCED", &[Code::Referenced]),
    (409, "OPERATION_NOT_PERMITTED", &[Code::NotPermitted]),
    (400, "INVALID_SCHEMA", &[Code::InvalidSchema]),
    (413, "SCHEMA_TOO_LARGE", &[Code::TooLarge]),
];

/// `GET /api/subjects`
pub fn list(call: &mut Call) -> Result<Reply, Refusal> {
    let (listing, topic) = (Listing::of(call, &["name"])?, parameter(call, "topic"));
    let names = get(call, &["subjects"])?;
    let names = names.as_array().into_iter().flatten().filter_map(Value::as_str);
    let found = names.filter(|name| listing.finds(name) && topic.is_none_or(|topic| Subject::parse(name).topic() == topic));
    let end = Instant::now() + DETAILS_MAX;
    Ok(Reply::Json(listing.page(found, |name| Key::text(name)).json(|name| {
        // Another user may delete the subject meanwhile. Its details are then unknown.
        let latest = (Instant::now() < end).then(|| get(call, &["subjects", name, "versions", "latest"]).ok()).flatten();
        let (level, latest) = (latest.as_ref().and_then(|_| level(call, name).ok()), latest.unwrap_or_default());
        let schema_type = latest.is_object().then(|| type_of(&latest));
        json!({ "name": name, "type": schema_type, "version": latest["version"], "id": latest["id"], "level": level })
    })))
}

/// `GET /api/subjects/{subject}`
pub fn describe(call: &mut Call) -> Result<Reply, Refusal> {
    let name = call.part("subject");
    let versions = get(call, &["subjects", name, "versions"])?;
    let mode = ask(call, &flagged(Request::new("GET", &["mode", name]), "defaultToGlobal"))?;
    Ok(Reply::Json(json!({
        "name": name,
        "versions": versions,
        "level": level(call, name)?,
        "has_own_level": own_config(call, name)?["compatibilityLevel"].is_string(),
        "mode": mode["mode"],
    })))
}

/// `GET /api/subjects/{subject}/versions/{version}`
pub fn version(call: &mut Call) -> Result<Reply, Refusal> {
    let name = call.part("subject");
    let found = get(call, &["subjects", name, "versions", call.part("version")])?;
    let context = Subject::parse(name).context;
    // A reference without a context means the context of its schema. A link needs the whole name.
    let references = found["references"].as_array().into_iter().flatten().map(|reference| {
        let subject = Subject::parse_in(&context, reference["subject"].as_str().unwrap_or_default());
        let is_outside = subject.context != context && subject.to_string() == subject.name;
        let subject = if is_outside { format!(":.:{subject}") } else { subject.to_string() };
        json!({ "name": reference["name"], "subject": subject, "version": reference["version"] })
    });
    Ok(Reply::Json(json!({
        "subject": found["subject"],
        "version": found["version"],
        "id": found["id"],
        "type": type_of(&found),
        "schema": found["schema"],
        "references": references.collect::<Value>(),
    })))
}

/// `POST /api/subjects/{subject}/versions`
pub fn register(call: &mut Call) -> Result<Reply, Refusal> {
    let (name, input) = (call.part("subject"), Input::of(call, &["type", "schema", "references"])?);
    let schema = needed("schema as a string", input.value("schema").and_then(Value::as_str))?;
    let body = json!({ "schemaType": input.text("type")?, "schema": schema, "references": input.value("references") });
    let post = |path: &[&str]| Request { body: body.clone(), ..Request::new("POST", path) };
    if !is_dry_run(call)? {
        let added = ask(call, &post(&["subjects", name, "versions"]))?;
        return Ok(Reply::Json(json!({ "subject": added["subject"], "version": added["version"], "id": added["id"] })));
    }
    let verdict = ask(call, &flagged(post(&["compatibility", "subjects", name, "versions"]), "verbose"))?;
    let same = or_null(ask(call, &post(&["subjects", name])), &[Code::SubjectNotFound, Code::SchemaNotFound])?;
    Ok(Reply::Json(json!({
        "is_compatible": verdict["is_compatible"],
        "reasons": verdict["messages"],
        "level": level(call, name)?,
        "same_as": same["version"],
    })))
}

/// `PATCH /api/subjects/{subject}`
pub fn set_level(call: &mut Call) -> Result<Reply, Refusal> {
    let (name, input) = (call.part("subject"), Input::of(call, &["level"])?);
    let wanted = input.needed_text("level")?;
    if Subject::parse(name).name.is_empty() {
        return Err(Refusal::invalid(format!("{name} is a context. Name a subject.")));
    }
    if !wanted.eq_ignore_ascii_case("default") {
        ask(call, &Request { body: json!({ "compatibility": wanted }), ..Request::new("PUT", &["config", name]) })?;
    } else if let Some(own) = own_config(call, name)?.as_object().filter(|own| own.contains_key("compatibilityLevel")) {
        // The registry deletes a subject's settings only all at once.
        if let Some(other) = own.keys().find(|setting| *setting != "compatibilityLevel") {
            let message =
                format!("The subject {name} also has the setting {other}, which it would lose. Choose a level instead.");
            return Err(Refusal::new(409, "OPERATION_NOT_PERMITTED", message));
        }
        ask(call, &Request::new("DELETE", &["config", name]))?;
    }
    Ok(Reply::Json(json!({ "name": name, "level": level(call, name).ok() })))
}

/// `DELETE /api/subjects/{subject}`: a soft deletion.
pub fn delete(call: &mut Call) -> Result<Reply, Refusal> {
    let name = call.part("subject");
    Input::of(call, &[])?.confirm(name)?;
    Ok(Reply::Json(json!({ "deleted": name, "versions": ask(call, &Request::new("DELETE", &["subjects", name]))? })))
}

/// `DELETE /api/subjects/{subject}/versions/{version}`: a soft deletion.
pub fn delete_version(call: &mut Call) -> Result<Reply, Refusal> {
    let name = call.part("subject");
    Input::of(call, &[])?.confirm(name)?;
    let number = ask(call, &Request::new("DELETE", &["subjects", name, "versions", call.part("version")]))?;
    Ok(Reply::Json(json!({ "deleted": name, "versions": [number] })))
}

/// Sends a request to the registry as the caller, and returns the answer as JSON.
fn ask(call: &Call, request: &Request) -> Result<Value, Error> {
    call.ask_registry(request).map(Value::from)
}

fn get(call: &Call, path: &[&str]) -> Result<Value, Error> {
    ask(call, &Request::new("GET", path))
}

fn flagged(request: Request, flag: &str) -> Request {
    Request { query: vec![(flag.to_owned(), "true".to_owned())], ..request }
}

/// Turns the errors that only say "there is none" into null.
fn or_null(answer: Result<Value, Error>, absent: &[Code]) -> Result<Value, Error> {
    answer.or_else(|error| if absent.iter().any(|code| error.is(*code)) { Ok(Value::Null) } else { Err(error) })
}

/// The level that applies to a subject.
fn level(call: &Call, name: &str) -> Result<Value, Error> {
    Ok(ask(call, &flagged(Request::new("GET", &["config", name]), "defaultToGlobal"))?["compatibilityLevel"].clone())
}

fn own_config(call: &Call, name: &str) -> Result<Value, Error> {
    or_null(get(call, &["config", name]), &[Code::NoConfig])
}

/// Confluent's API may leave out the type of an Avro schema.
fn type_of(version: &Value) -> &str {
    version["schemaType"].as_str().unwrap_or("AVRO")
}

impl From<Error> for Refusal {
    fn from(error: Error) -> Refusal {
        match ERRORS.iter().find(|(.., codes)| codes.iter().any(|code| error.is(*code))) {
            Some((status, name, _)) => Refusal::new(*status, *name, error.message),
            None if error.status() >= 500 => Refusal::new(503, "REGISTRY_NOT_AVAILABLE", error.message),
            None => Refusal::invalid(error.message),
        }
    }
}
