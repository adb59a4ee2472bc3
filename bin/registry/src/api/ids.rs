//! Finds schemas by their id or GUID, as deserializers do.
//!
//! An id stays valid after a soft deletion, because records in topics still have it. A user may read an id if the user may read one
//! of its subjects.

use super::{Answer, Call};
use crate::registry::{Place, Version};
use crate::subject::DEFAULT_CONTEXT;
use crate::{Code, Error};
use ottla_formats::SchemaType;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The versions with one id. There is at least one.
type Uses<'a> = Vec<(&'a Place, &'a Version)>;

/// `GET /schemas/types`.
pub(super) fn types(_: &mut Call<'_>) -> Result<Answer, Error> {
    Ok(json!(SchemaType::ALL.map(SchemaType::name)).into())
}

/// `GET /schemas/ids/{id}`.
pub(super) fn schema(call: &mut Call<'_>) -> Result<Answer, Error> {
    let ((subject, _), version) = of_id(call)?[0];
    let mut json = call.schema_json(&subject.context, version)?;
    if call.flag("fetchMaxId") {
        json["maxId"] = call.registry.highest_ids().get(&subject.context).copied().into();
    }
    Ok(json.into())
}

/// `GET /schemas/ids/{id}/schema`.
pub(super) fn text(call: &mut Call<'_>) -> Result<Answer, Error> {
    let ((subject, _), version) = of_id(call)?[0];
    Ok(Answer::Text(call.schema_json(&subject.context, version)?["schema"].as_str().unwrap_or_default().to_owned()))
}

/// `GET /schemas/ids/{id}/subjects`.
pub(super) fn subjects(call: &mut Call<'_>) -> Result<Answer, Error> {
    let seen = of_id(call)?.into_iter().filter(|(_, version)| call.sees(version));
    Ok(call.page(seen.map(|((subject, _), _)| subject.to_string()).collect::<BTreeSet<_>>()).collect::<Value>().into())
}

/// `GET /schemas/ids/{id}/versions`.
pub(super) fn versions(call: &mut Call<'_>) -> Result<Answer, Error> {
    let seen = of_id(call)?.into_iter().filter(|(_, version)| call.sees(version));
    Ok(call
        .page(seen)
        .map(|((subject, number), _)| json!({ "subject": subject.to_string(), "version": number }))
        .collect::<Value>()
        .into())
}

/// `GET /schemas/guids/{guid}`.
pub(super) fn by_guid(call: &mut Call<'_>) -> Result<Answer, Error> {
    let ((subject, _), version) = with_guid(call)?[0];
    Ok(call.schema_json(&subject.context, version)?.into())
}

/// `GET /schemas/guids/{guid}/ids`.
pub(super) fn of_guid(call: &mut Call<'_>) -> Result<Answer, Error> {
    let ids: BTreeSet<_> = with_guid(call)?.into_iter().map(|((subject, _), version)| (&subject.context, version.id)).collect();
    Ok(ids.into_iter().map(|(context, id)| json!({ "context": context, "id": id })).collect::<Value>().into())
}

/// The query's `subject` chooses the context. If it names none, another context counts if it has the id under that subject.
fn of_id<'a>(call: &Call<'a>) -> Result<Uses<'a>, Error> {
    let id = call.part("id").and_then(|text| text.parse().ok());
    let id = id.ok_or_else(|| Error::new(Code::NoSuchPath, "The schema registry has no such path: an id is a number."))?;
    let text = call.query("subject").unwrap_or_default();
    let subject = call.named(text);
    let has_subject = |context: &&str| call.registry.with_id(context, id).any(|((other, _), _)| other.name == subject.name);
    let is_open = call.context.is_none() && !text.starts_with(":.") && !text.is_empty();
    let mut contexts = [DEFAULT_CONTEXT].into_iter().chain(call.registry.contexts().iter().map(String::as_str));
    let context = if is_open { contexts.find(has_subject) } else { None };
    readable(call, call.registry.with_id(context.unwrap_or(&subject.context), id).collect(), &id.to_string())
}

fn with_guid<'a>(call: &Call<'a>) -> Result<Uses<'a>, Error> {
    let guid = call.part("guid").unwrap_or_default().to_ascii_lowercase();
    readable(call, call.registry.with_guid(&guid).collect(), crate::error::excerpt(&guid))
}

fn readable<'a>(call: &Call<'a>, mut uses: Uses<'a>, name: &str) -> Result<Uses<'a>, Error> {
    if uses.is_empty() {
        return Err(Error::new(Code::SchemaNotFound, format!("Schema {name} not found.")));
    }
    uses.retain(|((subject, _), _)| call.rights.may_read(subject));
    if uses.is_empty() {
        let message =
            format!("No ACL allows {} the operation READ on a topic that uses the schema {name}.", call.rights.principal());
        return Err(Error::new(Code::Forbidden, message));
    }
    Ok(uses)
}
