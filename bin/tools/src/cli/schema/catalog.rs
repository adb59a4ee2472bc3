//! Reads the subjects, the versions and the settings that a registry has.
//!
//! Older registries lack contexts, modes and paging. A path that a registry lacks counts as empty.

use crate::client::{RegistryClient, RegistryFailure};
use ottla_registry::Schema;
use serde_json::Value;
use std::collections::BTreeSet;

/// Subjects of one registry. The limit ends a listing whose pages never end.
const SUBJECTS_MAX: usize = 1_000_000;

/// A query that also finds soft-deleted subjects and versions, or only the others.
pub(super) fn deleted(with_deleted: bool) -> &'static [(&'static str, &'static str)] {
    if with_deleted { &[("deleted", "true")] } else { &[] }
}

/// The contexts besides the default one, each as a subject's prefix, such as `:.test:`.
pub(super) fn contexts(registry: &RegistryClient) -> Result<Vec<String>, RegistryFailure> {
    let answer = registry.find(&["contexts"], &[])?.unwrap_or_default();
    let names = answer.as_array().into_iter().flatten().filter_map(Value::as_str);
    Ok(names.filter(|name| name.starts_with('.') && *name != ".").map(|name| format!(":{name}:")).collect())
}

/// The subjects of all contexts.
pub(super) fn subjects(registry: &RegistryClient, with_deleted: bool) -> Result<BTreeSet<String>, RegistryFailure> {
    let mut all = BTreeSet::new();
    // Some registries list only the default context unless the query names another.
    for prefix in [None].into_iter().chain(contexts(registry)?.into_iter().map(Some)) {
        let mut found = BTreeSet::new();
        loop {
            let (before, mut query) = (found.len(), deleted(with_deleted).to_vec());
            let offset = before.to_string();
            query.extend(prefix.as_deref().map(|prefix| ("subjectPrefix", prefix)));
            query.extend((before > 0).then_some(("offset", offset.as_str())));
            let page = registry.get(&["subjects"], &query)?;
            found.extend(items(&page, "subjects", |name| name.as_str().filter(|name| !name.is_empty()).map(str::to_owned))?);
            if all.len() + found.len() > SUBJECTS_MAX {
                return Err(RegistryFailure::nonsense(format!("the registry lists more than {SUBJECTS_MAX} subjects")));
            }
            if found.len() == before {
                break;
            }
        }
        all.append(&mut found);
    }
    Ok(all)
}

/// The numbers of a subject's versions; none if the registry lacks the subject.
pub(super) fn versions(registry: &RegistryClient, subject: &str, with_deleted: bool) -> Result<BTreeSet<i32>, RegistryFailure> {
    let answer = registry.find(&["subjects", subject, "versions"], deleted(with_deleted))?;
    answer.map_or_else(|| Ok(BTreeSet::new()), |answer| items(&answer, "versions", number))
}

/// The compatibility level that applies to a subject; `None` if the user may not read it.
pub(super) fn level(registry: &RegistryClient, subject: &str) -> Result<Option<String>, RegistryFailure> {
    match applying(registry, "config", Some(subject)) {
        Ok(config) => Ok(config["compatibilityLevel"].as_str().map(super::printable)),
        Err(failure) if failure.is_general() => Err(failure),
        Err(_) => Ok(None),
    }
}

/// The `config` or the `mode` that applies to a subject, or the global one.
pub(super) fn applying(registry: &RegistryClient, kind: &str, subject: Option<&str>) -> Result<Value, RegistryFailure> {
    let of_subject = subject.map(|subject| registry.find(&[kind, subject], &[("defaultToGlobal", "true")])).transpose()?;
    of_subject.flatten().map_or_else(|| registry.get(&[kind], &[]), Ok)
}

/// The path of a subject's `config` or `mode`, or of the global one.
pub(super) fn path<'a>(kind: &'a str, subject: Option<&'a str>) -> Vec<&'a str> {
    [kind].into_iter().chain(subject).collect()
}

/// The schema in an answer.
pub(super) fn schema(answer: &Value) -> Result<Schema, RegistryFailure> {
    Schema::from_json(answer)
        .map_err(|error| RegistryFailure::nonsense(format!("the registry's answer is no valid schema: {}", error.message)))
}

/// An id, or the number of a version.
pub(super) fn number(json: &Value) -> Option<i32> {
    i32::try_from(json.as_i64()?).ok()
}

fn items<T: Ord>(answer: &Value, name: &str, item: impl Fn(&Value) -> Option<T>) -> Result<BTreeSet<T>, RegistryFailure> {
    let all = answer.as_array().and_then(|all| all.iter().map(item).collect());
    all.ok_or_else(|| RegistryFailure::nonsense(format!("the registry's answer is no list of {name}")))
}
