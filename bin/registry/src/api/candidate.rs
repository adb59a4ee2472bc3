//! [`Candidate`]: the schema in a request's body, parsed and written in the form that the registry stores.
//!
//! A candidate equals a version of its subject if both have the same references and the same [`meaning`]. So white space, comments
//! and the order of JSON members make no new version. A candidate without metadata or rules also equals a version that has them,
//! because most serializers send none.

use super::{Call, too_large};
use crate::config::Mode;
use crate::limits::{RECORD_BYTES_MAX, STEPS_MAX};
use crate::references::missing;
use crate::registry::Version;
use crate::schema::{Digest, digest};
use crate::{Code, Error, Registry, Right, Schema, Subject};
use ottla_formats::json::{compact, keeps_numbers};
use ottla_formats::{Budget, Parsed, SchemaType};
use serde_json::Value;
use std::collections::BTreeSet;

/// A schema that a client sends.
pub(super) struct Candidate {
    pub(super) schema: Schema,
    pub(super) parsed: Parsed,
    meaning: Digest,
}

impl Candidate {
    /// Reads and parses the body of a request for this subject.
    pub(super) fn of(call: &mut Call<'_>, subject: &Subject) -> Result<Candidate, Error> {
        let mut schema = Schema::from_json(&call.request.body)?;
        if schema.text.trim().is_empty() {
            return Err(Error::new(Code::InvalidSchema, "Invalid schema: the text is empty."));
        }
        if schema.text.len() > RECORD_BYTES_MAX {
            return Err(too_large());
        }
        for reference in &mut schema.references {
            let other = Subject::parse_in(&subject.context, &reference.subject);
            other.check()?;
            call.rights.require(&[Right::Read, Right::Write], &other)?;
            if reference.version == -1 {
                reference.version = call.registry.live(&other).next_back().ok_or_else(|| missing(&other, -1))?.0;
            }
        }
        let normalizes = call.flag("normalize") || call.registry.config(subject).normalizes();
        if normalizes {
            schema.references.sort();
        }
        let (parsed, names) = call.registry.parse_with_names(&schema, &subject.context, &mut call.budget)?;
        // Java's serializer counts messages as the normalized text does if it asks for that text. It knows nothing of the setting.
        let order = parsed.message_order().filter(|_| !call.flag("normalize"));
        let meaning = meaning(&schema, &parsed, order.as_deref(), &names);
        if has_long_number(&schema) {
            // The text stays as it is.
        } else if normalizes && order.is_none() {
            schema.text = parsed.normalized();
        } else if call.registry.mode(subject) != Mode::Import || is_descriptor(&schema, &parsed) {
            // An imported schema stays as the other registry has it.
            schema.text = parsed.canonical();
        }
        Ok(Candidate { schema, parsed, meaning })
    }

    /// Finds the version that equals this candidate. An equal text wins, and then the latest version.
    pub(super) fn among<'v>(
        &self,
        registry: &Registry,
        subject: &Subject,
        versions: &[(i32, &'v Version)],
    ) -> Option<(i32, &'v Version)> {
        // Each stored version is normalized once. After this budget, the older versions count only with an equal text for now.
        let mut budget = Budget::of(STEPS_MAX);
        let references: BTreeSet<_> = places(&self.schema, subject).collect();
        let mut alike = versions.iter().rev().copied().filter(|(_, version)| {
            let other = &version.stored.schema;
            self.has_parts_of(other) && places(other, subject).collect::<BTreeSet<_>>() == references
        });
        let mut means_the_same = |Version { stored, .. }: &Version| {
            if stored.meaning.get().is_none() && budget.spend(1).is_ok() {
                let parsed = registry.parse_with_names(&stored.schema, &subject.context, &mut budget).ok();
                if parsed.is_some() || budget.spend(1).is_ok() {
                    let found =
                        parsed.map(|(parsed, names)| meaning(&stored.schema, &parsed, parsed.message_order().as_deref(), &names));
                    let _ = stored.meaning.set(found);
                }
            }
            stored.meaning.get() == Some(&Some(self.meaning))
        };
        let is_same = |other: &Schema| other.text == self.schema.text && places(other, subject).eq(places(&self.schema, subject));
        let same_text = alike.clone().find(|(_, version)| is_same(&version.stored.schema));
        same_text.or_else(|| alike.find(|(_, version)| means_the_same(version)))
    }

    /// Whether the metadata and the rules are equal, also where this candidate has none.
    pub(super) fn has_contract_of(&self, other: &Schema) -> bool {
        (&self.schema.metadata, &self.schema.rule_set) == (&other.metadata, &other.rule_set)
    }

    /// Whether the format, the metadata and the rules fit.
    fn has_parts_of(&self, other: &Schema) -> bool {
        let fits = |ours: &Value, theirs: &Value| ours.is_null() || ours == theirs;
        self.schema.schema_type == other.schema_type
            && fits(&self.schema.metadata, &other.metadata)
            && fits(&self.schema.rule_set, &other.rule_set)
    }
}

/// The digest of all that decides which records a schema accepts, and how a consumer reads them. That is the normalized text, the
/// order of Protobuf's messages, and the version that each name of a reference means.
fn meaning(schema: &Schema, parsed: &Parsed, order: Option<&str>, names: &Digest) -> Digest {
    let text = if has_long_number(schema) { compact(&schema.text) } else { parsed.normalized() };
    digest(&[text.as_bytes(), order.unwrap_or_default().as_bytes(), names])
}

/// The references of a schema of this subject: the name, the subject and the version.
fn places<'a>(schema: &'a Schema, subject: &'a Subject) -> impl Iterator<Item = (&'a str, Subject, i32)> {
    schema.references.iter().map(|it| (it.name.as_str(), Subject::parse_in(&subject.context, &it.subject), it.version))
}

/// Whether printing the parsed schema would round one of its numbers.
fn has_long_number(schema: &Schema) -> bool {
    schema.schema_type != SchemaType::Protobuf && !keeps_numbers(&schema.text)
}

/// Whether a Protobuf schema came in base64. The text of a `.proto` file has a semicolon or a brace.
fn is_descriptor(schema: &Schema, parsed: &Parsed) -> bool {
    parsed.schema_type() == SchemaType::Protobuf && !schema.text.contains([';', '{'])
}
