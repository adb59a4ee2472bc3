//! Registers a schema, looks one up, or checks whether it is compatible.
//!
//! Registering is idempotent: a schema that the subject has gets its id again, and nothing is written. A schema that another
//! subject of the context has gets that subject's id.

use super::call::Wanted;
use super::candidate::Candidate;
use super::{Answer, Call};
use crate::config::Mode;
use crate::entry::{Entry, Registered};
use crate::limits::{CONTEXTS_MAX, VERSIONS_MAX};
use crate::references::missing;
use crate::registry::guid_of;
use crate::schema::int;
use crate::subject::DEFAULT_CONTEXT;
use crate::{Code, Error, Right, Schema, Subject};
use serde_json::{Value, json};

/// `POST /subjects/{subject}`.
pub(super) fn look_up(call: &mut Call<'_>) -> Result<Answer, Error> {
    let subject = call.subject(&[Right::Read, Right::Write])?;
    let (versions, candidate) = (call.seen(&subject)?, Candidate::of(call, &subject)?);
    let none =
        || Error::new(Code::SchemaNotFound, format!("Schema not found: the subject {subject} has no version with this schema."));
    let found = candidate.among(call.registry, &subject, &versions).ok_or_else(none)?;
    Ok(call.version_json(&subject, found)?.into())
}

/// `POST /compatibility/subjects/{subject}/versions`, with or without a version. Without one, the verdict is that of registering.
pub(super) fn check(call: &mut Call<'_>) -> Result<Answer, Error> {
    let subject = call.subject(&[Right::Read, Right::Write])?;
    let live: Vec<_> = call.registry.live(&subject).collect();
    let chosen = match call.part("version").map(|_| call.wanted()).transpose()? {
        Some(Wanted::Latest) if live.is_empty() => None,
        wanted => wanted.map(|wanted| wanted.among(&live)).transpose()?,
    };
    let mut candidate = Candidate::of(call, &subject)?;
    let reasons = match chosen {
        Some(version) => call.registry.incompatibilities(&subject, &candidate.parsed, &[version], &mut call.budget)?,
        None if candidate.among(call.registry, &subject, &live).is_some() => Vec::new(),
        None => admit(call, &subject, &mut candidate)?,
    };
    let mut answer = json!({ "is_compatible": reasons.is_empty() });
    if call.flag("verbose") {
        answer["messages"] = reasons.into();
    }
    Ok(answer.into())
}

/// `POST /subjects/{subject}/versions`.
pub(super) fn register(call: &mut Call<'_>) -> Result<Answer, Error> {
    let subject = call.subject(&[Right::Write])?;
    subject.check()?;
    if subject.is_whole_context() {
        return Err(Error::new(Code::InvalidSubject, "The subject is invalid: it names only a context."));
    }
    let mut candidate = Candidate::of(call, &subject)?;
    let given = |name: &str| int(&call.request.body[name]).filter(|number| *number > 0);
    let (id_given, number_given) = (given("id"), given("version"));
    let mut live: Vec<_> = call.registry.live(&subject).collect();
    live.retain(|(number, version)| id_given.is_none_or(|id| id == version.id) && number_given.is_none_or(|it| it == *number));
    if let Some(found) = candidate.among(call.registry, &subject, &live) {
        return Ok(call.version_json(&subject, found)?.into());
    }
    call.require_writable(&subject)?;
    let next = next_number(call, &subject);
    let (id, number, guid) = match (call.registry.mode(&subject) == Mode::Import, id_given) {
        (true, Some(id)) => {
            call.rights.require_operator()?;
            let number = number_given.map_or(next, Ok)?;
            check_import(call, &subject, &candidate, id, number)?;
            (
                id,
                number,
                call.request.body["guid"].as_str().filter(|guid| is_free_guid(call, guid, &candidate)).map(str::to_owned),
            )
        }
        (false, None) => {
            let next = next?;
            if number_given.is_some_and(|given| given != next) {
                return Err(Error::new(Code::InvalidSchema, format!("The next version of the subject {subject} is {next}.")));
            }
            let reasons = admit(call, &subject, &mut candidate)?;
            if !reasons.is_empty() {
                let message = format!("The schema is incompatible with the subject {subject}. {}", reasons.join(" "));
                return Err(Error::new(Code::Incompatible, message));
            }
            let (id, guid) = id_for(call, &subject, &candidate.schema)?;
            (id, next, guid)
        }
        (true, None) => {
            return Err(not_permitted(format!("The subject {subject} is in the mode IMPORT, so a schema needs an id.")));
        }
        (false, Some(_)) => {
            return Err(not_permitted(format!("To choose the id, put the subject {subject} into the mode IMPORT.")));
        }
    };
    add(call, subject, number, Registered { id, guid, schema: candidate.schema, is_deleted: false })
}

/// Makes the checks for a new version, and returns the reasons why it is incompatible.
fn admit(call: &mut Call<'_>, subject: &Subject, candidate: &mut Candidate) -> Result<Vec<String>, Error> {
    candidate.parsed.check_new(&mut call.budget)?;
    for reference in &candidate.schema.references {
        let other = Subject::parse_in(&subject.context, &reference.subject);
        if call.registry.version(&other, reference.version).is_none_or(|version| version.is_deleted) {
            return Err(missing(&other, reference.version));
        }
    }
    // Otherwise a serializer that registers by itself would drop rules such as the encryption of a field.
    if let Some((_, latest)) = call.registry.live(subject).next_back() {
        let (ours, theirs) = (&mut candidate.schema, &latest.stored.schema);
        for (own, inherited) in [(&mut ours.metadata, &theirs.metadata), (&mut ours.rule_set, &theirs.rule_set)] {
            if own.is_null() {
                own.clone_from(inherited);
            }
        }
    }
    let versions = call.registry.predecessors(subject, &candidate.schema, &call.registry.config(subject));
    call.registry.incompatibilities(subject, &candidate.parsed, &versions, &mut call.budget)
}

fn next_number(call: &Call<'_>, subject: &Subject) -> Result<i32, Error> {
    let last = call.registry.versions(subject).next_back().map_or(0, |(number, _)| number);
    last.checked_add(1).ok_or_else(|| not_permitted(format!("The subject {subject} has used up its version numbers.")))
}

/// The id that the context has for this schema, with its GUID, or the next free id.
fn id_for(call: &Call<'_>, subject: &Subject, schema: &Schema) -> Result<(i32, Option<String>), Error> {
    if let Some((_, version)) = call.registry.with_digest(&subject.context, schema.digest()).next() {
        return Ok((version.id, version.stored.guid_given.clone()));
    }
    let next = call.registry.highest_ids().get(&subject.context).copied().unwrap_or(0).checked_add(1);
    Ok((next.ok_or_else(|| not_permitted("The context has used up its ids.".to_owned()))?, None))
}

/// An import must not change the meaning of an id or of a version.
fn check_import(call: &Call<'_>, subject: &Subject, candidate: &Candidate, id: i32, number: i32) -> Result<(), Error> {
    if let Some(((_, other), version)) = call.registry.with_id(&subject.context, id).next()
        && (candidate.among(call.registry, subject, &[(*other, version)]).is_none()
            || !candidate.has_contract_of(&version.stored.schema))
    {
        return Err(Error::new(
            Code::IdDiffers,
            format!(
                "The id {id} belongs to another schema. Import into an empty context: add /contexts/.NAME to this registry's URL."
            ),
        ));
    }
    match call.registry.version(subject, number) {
        Some(version) if version.id != id => Err(Error::new(
            Code::IdDiffers,
            format!("Version {number} of the subject {subject} has the id {}, not {id}.", version.id),
        )),
        Some(_) | None => Ok(()),
    }
}

/// Whether an imported GUID is well-formed, and means no other schema.
fn is_free_guid(call: &Call<'_>, guid: &str, candidate: &Candidate) -> bool {
    let is_uuid = guid.len() == 36 && guid.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f' | b'-'));
    is_uuid && call.registry.with_guid(guid).all(|(_, version)| version.stored.schema == candidate.schema)
}

fn add(call: &mut Call<'_>, subject: Subject, number: i32, registered: Registered) -> Result<Answer, Error> {
    if call.registry.versions(&subject).count() >= VERSIONS_MAX {
        return Err(not_permitted(format!("The subject {subject} has {VERSIONS_MAX} versions. Delete old ones permanently.")));
    }
    let (context, ids) = (&subject.context, call.registry.highest_ids());
    if context != DEFAULT_CONTEXT && !call.registry.contexts().contains(context) {
        // The registry remembers the highest id of a deleted context too, so no writer may use the contexts up.
        if !ids.contains_key(context) && call.registry.own_config(&Subject::whole(context)).is_none() {
            call.rights.require_operator().map_err(|error| {
                let hint = "The context does not exist yet. An operator creates it by setting its compatibility level.";
                Error { message: format!("{} {hint}", error.message), ..error }
            })?;
        }
        if !ids.contains_key(context) && ids.keys().filter(|known| *known != DEFAULT_CONTEXT).count() >= CONTEXTS_MAX {
            return Err(not_permitted(format!("The registry has had {CONTEXTS_MAX} contexts. Use one of them.")));
        }
        call.entries.push(Entry::Context { name: context.clone(), exists: true });
    }
    let mut answer = Value::from(registered.schema.json());
    answer["guid"] = registered.guid.clone().unwrap_or_else(|| guid_of(&registered.schema.digest())).into();
    answer["subject"] = subject.to_string().into();
    answer["version"] = number.into();
    answer["id"] = registered.id.into();
    call.entries.push(Entry::Version(subject, number, Some(Box::new(registered))));
    Ok(answer.into())
}

fn not_permitted(message: String) -> Error {
    Error::new(Code::NotPermitted, message)
}
