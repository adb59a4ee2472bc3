//! Deletes versions and subjects.
//!
//! A *soft* deletion hides a version, but its id stays readable. A *permanent* deletion (`permanent=true`) removes a soft-deleted
//! version. A soft deletion fails while a live version refers to the version, and a permanent one while any version does.

use super::call::Wanted;
use super::{Answer, Call};
use crate::entry::{Entry, Registered};
use crate::registry::Version;
use crate::{Code, Error, Right, Subject};
use serde_json::Value;

/// `DELETE /subjects/{subject}/versions/{version}`.
pub(super) fn version(call: &mut Call<'_>) -> Result<Answer, Error> {
    let (subject, wanted) = (call.subject(&[Right::Delete])?, call.wanted()?);
    let (mut versions, is_permanent) = (all_versions(call, &subject)?, call.flag("permanent"));
    if wanted == Wanted::Latest && !is_permanent {
        versions.retain(|(_, version)| !version.is_deleted);
    }
    let (number, version) = wanted.among(&versions)?;
    let name = format!("Version {number} of the subject {subject}");
    match (version.is_deleted, is_permanent) {
        (true, false) => return Err(deleted_already(Code::VersionSoftDeleted, &name)),
        (false, true) => return Err(not_deleted(Code::VersionNotSoftDeleted, &name)),
        (true, true) => remove(call, &subject, &[(number, version)])?,
        (false, false) => {
            check_unreferenced(call, &subject, &[(number, version)])?;
            let deleted = Registered { is_deleted: true, ..version.registered() };
            call.entries.push(Entry::Version(subject, number, Some(Box::new(deleted))));
        }
    }
    Ok(Value::from(number).into())
}

/// `DELETE /subjects/{subject}`.
pub(super) fn subject(call: &mut Call<'_>) -> Result<Answer, Error> {
    let subject = call.subject(&[Right::Delete])?;
    let (all, live) = (all_versions(call, &subject)?, call.registry.live(&subject).collect::<Vec<_>>());
    let name = format!("The subject {subject}");
    let deleted = match (live.is_empty(), call.flag("permanent")) {
        (true, false) => return Err(deleted_already(Code::SubjectSoftDeleted, &name)),
        (false, true) => return Err(not_deleted(Code::SubjectNotSoftDeleted, &name)),
        (true, true) => remove(call, &subject, &all).map(|()| all)?,
        (false, false) => {
            check_unreferenced(call, &subject, &live)?;
            // The record replaces an earlier one at the next compaction, so it must cover that one's versions too.
            call.entries.push(Entry::DeleteSubject(subject, all.last().map(|(number, _)| *number)));
            live
        }
    };
    Ok(deleted.into_iter().map(|(number, _)| number).collect::<Value>().into())
}

fn all_versions<'a>(call: &Call<'a>, subject: &Subject) -> Result<Vec<(i32, &'a Version)>, Error> {
    let all: Vec<_> = call.registry.versions(subject).collect();
    if all.is_empty() {
        return Err(Error::no_subject(subject));
    }
    call.require_writable(subject).map(|()| all)
}

/// Deletes versions permanently. The subject's settings go with its last version.
fn remove(call: &mut Call<'_>, subject: &Subject, versions: &[(i32, &Version)]) -> Result<(), Error> {
    check_unreferenced(call, subject, versions)?;
    let (registry, highest) = (call.registry, call.registry.highest_ids());
    if versions.iter().any(|(_, version)| highest.get(&subject.context) == Some(&version.id)) {
        call.entries.push(Entry::HighestIds(highest.clone()));
    }
    call.entries.extend(versions.iter().map(|(number, _)| Entry::Version(subject.clone(), *number, None)));
    if registry.versions(subject).count() == versions.len() {
        call.entries.extend(registry.own_config(subject).map(|_| Entry::Config(subject.clone(), None)));
        call.entries.extend(registry.own_mode(subject).map(|_| Entry::Mode(subject.clone(), None)));
    }
    Ok(())
}

/// Refuses if a version that stays refers to one of these, which are ascending.
fn check_unreferenced(call: &Call<'_>, subject: &Subject, versions: &[(i32, &Version)]) -> Result<(), Error> {
    let goes = |other: &Subject, number: &i32| other == subject && versions.binary_search_by_key(number, |(it, _)| *it).is_ok();
    for (number, version) in versions {
        let mut referrers = call.registry.referrers(subject, *number).filter(|((other, number), _)| !goes(other, number));
        if let Some(((other, its_number), referrer)) = referrers.find(|(_, it)| version.is_deleted || !it.is_deleted) {
            let named = format!("Version {its_number} of the subject {other}");
            let who = if call.rights.may_read(other) { named } else { format!("The schema {}", referrer.id) };
            let how = if referrer.is_deleted { " permanently" } else { "" };
            let message = format!("{who} refers to version {number} of the subject {subject}. Delete it{how} first.");
            return Err(Error::new(Code::Referenced, message));
        }
    }
    Ok(())
}

fn deleted_already(code: Code, name: &str) -> Error {
    Error::new(code, format!("{name} is soft-deleted already. Add permanent=true to delete it permanently."))
}

fn not_deleted(code: Code, name: &str) -> Error {
    Error::new(code, format!("{name} is not soft-deleted. Delete it without permanent=true first."))
}
