//! Reads subjects and their versions.

use super::{Answer, Call};
use crate::limits::LISTING_BYTES_MAX;
use crate::registry::Version;
use crate::{Code, Error, Right, Subject};
use serde_json::Value;
use std::collections::BTreeSet;

/// `GET /subjects`.
pub(super) fn list(call: &mut Call<'_>) -> Result<Answer, Error> {
    Ok(call.page(listed(call)).map(|(subject, _)| subject.to_string()).collect::<Value>().into())
}

/// `GET /schemas`: the versions of all subjects.
pub(super) fn schemas(call: &mut Call<'_>) -> Result<Answer, Error> {
    let is_latest_only = call.flag("latestOnly");
    let all = listed(call).into_iter().flat_map(|(subject, versions)| {
        let skipped = if is_latest_only { versions.len() - 1 } else { 0 };
        versions.into_iter().skip(skipped).map(move |version| (subject, version))
    });
    let (mut bytes, mut answer) = (0, Vec::new());
    for (subject, version) in call.page(all) {
        bytes += version.1.stored.bytes;
        if bytes > LISTING_BYTES_MAX {
            let message = format!("The answer would have more than {} MiB. Ask with offset and limit.", LISTING_BYTES_MAX >> 20);
            return Err(Error::new(Code::NotPermitted, message));
        }
        answer.push(call.version_json(subject, version)?);
    }
    Ok(Value::from(answer).into())
}

/// `GET /subjects/{subject}/versions`.
pub(super) fn versions(call: &mut Call<'_>) -> Result<Answer, Error> {
    let versions = call.seen(&call.subject(&[Right::Read])?)?;
    Ok(call.page(versions).map(|(number, _)| number).collect::<Value>().into())
}

/// `GET /subjects/{subject}/versions/{version}`.
pub(super) fn version(call: &mut Call<'_>) -> Result<Answer, Error> {
    let (subject, version) = in_path(call)?;
    Ok(call.version_json(&subject, version)?.into())
}

/// `GET /subjects/{subject}/versions/{version}/schema`.
pub(super) fn text(call: &mut Call<'_>) -> Result<Answer, Error> {
    let (subject, (_, version)) = in_path(call)?;
    Ok(Answer::Text(call.schema_json(&subject.context, version)?["schema"].as_str().unwrap_or_default().to_owned()))
}

/// `GET /subjects/{subject}/versions/{version}/referencedby`: the ids of the schemas that refer to the version.
pub(super) fn referrers(call: &mut Call<'_>) -> Result<Answer, Error> {
    let (subject, (number, _)) = in_path(call)?;
    let live = call.registry.referrers(&subject, number).filter(|(_, version)| !version.is_deleted);
    Ok(call.page(live.map(|(_, version)| version.id).collect::<BTreeSet<_>>()).collect::<Value>().into())
}

/// `GET /subjects/{subject}/metadata?key=…&value=…`: the latest version with these properties.
pub(super) fn with_metadata(call: &mut Call<'_>) -> Result<Answer, Error> {
    let subject = call.subject(&[Right::Read])?;
    let wanted: Vec<_> = call.queries("key").zip(call.queries("value")).collect();
    let has_all =
        |version: &Version| wanted.iter().all(|(key, value)| version.stored.schema.metadata["properties"][*key] == *value);
    let found = call.seen(&subject)?.into_iter().rev().find(|(_, version)| has_all(version));
    let none =
        || Error::new(Code::SchemaNotFound, format!("Schema not found: no version of the subject {subject} has this metadata."));
    Ok(call.version_json(&subject, found.ok_or_else(none)?)?.into())
}

fn in_path<'a>(call: &Call<'a>) -> Result<(Subject, (i32, &'a Version)), Error> {
    let (subject, wanted) = (call.subject(&[Right::Read])?, call.wanted()?);
    let version = wanted.among(&call.seen(&subject)?)?;
    Ok((subject, version))
}

/// The subjects that match `subjectPrefix` and that the user may read, with their versions. The prefix `:*:` means all contexts.
fn listed<'a>(call: &Call<'a>) -> Vec<(&'a Subject, Vec<(i32, &'a Version)>)> {
    let text = call.query("subjectPrefix").unwrap_or(":*:");
    let in_any_context = text.strip_prefix(":*:");
    let prefix = call.named(in_any_context.unwrap_or(text));
    let is_everywhere = in_any_context.is_some() && call.context.is_none();
    let matches =
        |subject: &Subject| (is_everywhere || subject.context == prefix.context) && subject.name.starts_with(&prefix.name);
    let subjects = call.registry.subjects().filter(|(subject, _)| matches(subject) && call.rights.may_read(subject));
    // With `deletedOnly`, a subject counts only if all its versions are deleted.
    let subjects =
        subjects.filter(|(_, versions)| !call.flag("deletedOnly") || versions.values().all(|version| version.is_deleted));
    subjects.filter_map(|(subject, _)| Some((subject, call.seen(subject).ok()?))).collect()
}
