//! [`Call`]: one request as its handler sees it, with the parameters that several paths share.

use super::Request;
use crate::config::Mode;
use crate::entry::Entry;
use crate::error::excerpt;
use crate::limits::STEPS_MAX;
use crate::registry::Version;
use crate::subject::DEFAULT_CONTEXT;
use crate::{Code, Error, Registry, Right, Rights, Subject};
use ottla_formats::Budget;
use serde_json::Value;

/// A request on its way to its answer.
pub(super) struct Call<'a> {
    pub(super) registry: &'a Registry,
    pub(super) request: &'a Request,
    pub(super) rights: &'a dyn Rights,
    /// The context in the URL.
    pub(super) context: Option<String>,
    pub(super) budget: Budget,
    /// The changes that the handler has decided on.
    pub(super) entries: Vec<Entry>,
    parts: Vec<(&'static str, &'a str)>,
}

/// A version as a path names it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Wanted {
    Latest,
    Number(i32),
}

impl<'a> Call<'a> {
    pub(super) fn new(
        registry: &'a Registry,
        request: &'a Request,
        rights: &'a dyn Rights,
        context: Option<String>,
        parts: Vec<(&'static str, &'a str)>,
    ) -> Call<'a> {
        Call { registry, request, rights, context, budget: Budget::of(STEPS_MAX), entries: Vec::new(), parts }
    }

    /// The segment `{name}` of the path.
    pub(super) fn part(&self, name: &str) -> Option<&'a str> {
        self.parts.iter().find(|(known, _)| *known == name).map(|(_, value)| *value)
    }

    /// All values of this name in the query.
    pub(super) fn queries(&self, name: &'a str) -> impl Iterator<Item = &'a str> + use<'a> {
        self.request.query.iter().filter(move |(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    pub(super) fn query(&self, name: &'a str) -> Option<&'a str> {
        self.queries(name).next()
    }

    /// Whether the query has `name=true`. Python's client writes `True`.
    pub(super) fn flag(&self, name: &'a str) -> bool {
        self.query(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The subject that a text of this request names.
    pub(super) fn named(&self, text: &str) -> Subject {
        Subject::parse_in(self.context.as_deref().unwrap_or(DEFAULT_CONTEXT), text)
    }

    /// The subject in the path, if the user has one of these rights for it.
    pub(super) fn subject(&self, rights: &[Right]) -> Result<Subject, Error> {
        let subject = self.named(self.part("subject").unwrap_or_default());
        self.rights.require(rights, &subject)?;
        Ok(subject)
    }

    /// The version in the path.
    pub(super) fn wanted(&self) -> Result<Wanted, Error> {
        let text = self.part("version").unwrap_or_default().trim();
        match text.parse() {
            Ok(number @ 1..) => Ok(Wanted::Number(number)),
            Ok(-1) => Ok(Wanted::Latest),
            _ if text.eq_ignore_ascii_case("latest") => Ok(Wanted::Latest),
            _ => {
                let message = format!("The version '{}' is not a number from 1 to {}, or 'latest'.", excerpt(text), i32::MAX);
                Err(Error::new(Code::InvalidVersion, message))
            }
        }
    }

    /// Whether the request sees this version. It sees soft-deleted ones only with `deleted=true`.
    pub(super) fn sees(&self, version: &Version) -> bool {
        if self.flag("deletedOnly") { version.is_deleted } else { !version.is_deleted || self.flag("deleted") }
    }

    /// The versions of a subject that the request sees, ascending. Fails if there are none.
    pub(super) fn seen(&self, subject: &Subject) -> Result<Vec<(i32, &'a Version)>, Error> {
        let seen: Vec<_> = self.registry.versions(subject).filter(|(_, version)| self.sees(version)).collect();
        if seen.is_empty() { Err(Error::no_subject(subject)) } else { Ok(seen) }
    }

    /// The part of a listing that `offset` and `limit` choose.
    pub(super) fn page<T, I: IntoIterator<Item = T>>(&self, items: I) -> impl Iterator<Item = T> + use<T, I> {
        let number = |name| self.query(name).and_then(|text| text.parse().ok());
        items.into_iter().skip(number("offset").unwrap_or(0)).take(number("limit").unwrap_or(usize::MAX))
    }

    /// The fields of a version's schema. With `format=serialized`, a Protobuf schema is a descriptor in base64.
    pub(super) fn schema_json(&mut self, context: &str, version: &Version) -> Result<Value, Error> {
        let schema = &version.stored.schema;
        let mut json = Value::from(schema.json());
        json["guid"] = version.stored.guid().into();
        if self.query("format") == Some("serialized") && schema.schema_type == ottla_formats::SchemaType::Protobuf {
            json["schema"] = self.registry.parse(schema, context, &mut self.budget)?.serialized().into();
        }
        Ok(json)
    }

    /// The same, with the version's subject, number and id.
    pub(super) fn version_json(&mut self, subject: &Subject, (number, version): (i32, &Version)) -> Result<Value, Error> {
        let mut json = self.schema_json(&subject.context, version)?;
        json["subject"] = subject.to_string().into();
        json["version"] = number.into();
        json["id"] = version.id.into();
        if version.is_deleted {
            json["deleted"] = true.into();
        }
        Ok(json)
    }

    /// Refuses a change of a subject that is read-only.
    pub(super) fn require_writable(&self, subject: &Subject) -> Result<(), Error> {
        match self.registry.mode(subject) {
            Mode::ReadWrite | Mode::Import => Ok(()),
            mode @ (Mode::ReadOnly | Mode::ReadOnlyOverride) => {
                let place = if subject.is_whole_context() { "The registry".to_owned() } else { format!("The subject {subject}") };
                Err(Error::new(
                    Code::NotPermitted,
                    format!("{place} is in the mode {}. Set the mode READWRITE first.", mode.name()),
                ))
            }
        }
    }
}

impl Wanted {
    /// Picks this version from ascending ones.
    pub(super) fn among<'v>(self, versions: &[(i32, &'v Version)]) -> Result<(i32, &'v Version), Error> {
        let (found, number) = match self {
            Wanted::Latest => (versions.last(), -1),
            Wanted::Number(wanted) => (versions.iter().find(|(number, _)| *number == wanted), wanted),
        };
        found.copied().ok_or_else(|| Error::new(Code::VersionNotFound, format!("Version {number} not found.")))
    }
}
