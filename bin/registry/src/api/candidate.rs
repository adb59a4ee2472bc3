//! [`Candidate`]: the schema in a request's body, parsed and written in the form that the registry stores.
//!
//! A candidate equals a version of its subject if their normalized texts and their references are equal. So white space, comments
//! and the order of JSON members make no new version. A candidate without metadata or rules also equals a version that has them,
//! because most serializers send none.

use super::{Call, too_large};
use crate::config::Mode;
use crate::limits::{RECORD_BYTES_MAX, STEPS_MAX};
use crate::references::missing;
use crate::registry::Version;
use crate::schema::{Digest, digest};
use crate::{Code, Error, Registry, Right, Schema, Subject};
use ottla_formats::{Budget, Parsed};
use serde_json::Value;

/// A schema that a client sends.
pub(super) struct Candidate {
    pub(super) schema: Schema,
    pub(super) parsed: Parsed,
    normalized: Digest,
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
        let parsed = call.registry.parse(&schema, &subject.context, &mut call.budget)?;
        let normalized = parsed.normalized();
        let candidate_digest = digest(&[normalized.as_bytes()]);
        if call.flag("normalize") || call.registry.config(subject).normalizes() {
            schema.text = normalized;
            schema.references.sort();
        } else if call.registry.mode(subject) != Mode::Import || is_descriptor(&schema, &parsed) {
            // An imported schema stays as the other registry has it.
            schema.text = parsed.canonical();
        }
        Ok(Candidate { schema, parsed, normalized: candidate_digest })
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
        let mut alike = versions.iter().rev().copied().filter(|(_, version)| self.has_parts_of(&version.stored.schema, subject));
        let mut is_same_normalized = |version: &Version| {
            if version.stored.normalized.get().is_none() && budget.spend(1).is_ok() {
                let parsed = registry.parse(&version.stored.schema, &subject.context, &mut budget).ok();
                if parsed.is_some() || budget.spend(1).is_ok() {
                    let _ = version.stored.normalized.set(parsed.map(|parsed| digest(&[parsed.normalized().as_bytes()])));
                }
            }
            version.stored.normalized.get() == Some(&Some(self.normalized))
        };
        let same_text = alike.clone().find(|(_, version)| version.stored.schema.text == self.schema.text);
        same_text.or_else(|| alike.find(|(_, version)| is_same_normalized(version)))
    }

    /// Whether the metadata and the rules are equal, also where this candidate has none.
    pub(super) fn has_contract_of(&self, other: &Schema) -> bool {
        (&self.schema.metadata, &self.schema.rule_set) == (&other.metadata, &other.rule_set)
    }

    /// Whether everything but the text is equal.
    fn has_parts_of(&self, other: &Schema, subject: &Subject) -> bool {
        let references = |schema: &Schema| {
            let all = schema
                .references
                .iter()
                .map(|it| (it.name.clone(), Subject::parse_in(&subject.context, &it.subject), it.version));
            all.collect::<std::collections::BTreeSet<_>>()
        };
        let fits = |ours: &Value, theirs: &Value| ours.is_null() || ours == theirs;
        self.schema.schema_type == other.schema_type
            && fits(&self.schema.metadata, &other.metadata)
            && fits(&self.schema.rule_set, &other.rule_set)
            && references(&self.schema) == references(other)
    }
}

/// Whether a Protobuf schema came in base64. The text of a `.proto` file has a semicolon or a brace.
fn is_descriptor(schema: &Schema, parsed: &Parsed) -> bool {
    parsed.schema_type() == ottla_formats::SchemaType::Protobuf && !schema.text.contains([';', '{'])
}
