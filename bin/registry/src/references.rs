//! Finds the schemas that a schema refers to, directly or not, and parses it with them.
//!
//! The walk visits each version once, so references that double at each level cost no more than a chain. The registry looks the
//! versions up in its state. A tool that decodes records looks them up over HTTP.

use crate::error::excerpt;
use crate::limits::{REFERENCES_MAX, SOURCES_BYTES_MAX};
use crate::schema::{Digest, digest};
use crate::{Code, Error, Registry, Schema, Subject};
use ottla_formats::{Budget, Parsed, SchemaType, Source};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Finds the schema of a subject's version, also of a soft-deleted one.
pub type Lookup<'l, 's> = &'l mut dyn FnMut(&Subject, i32) -> Result<Cow<'s, Schema>, Error>;

/// The state of a walk.
struct Walk<'l, 's> {
    lookup: Lookup<'l, 's>,
    /// By the reference's name.
    seen: BTreeMap<String, Visit>,
    /// Each after those that it refers to.
    found: Vec<(String, Cow<'s, Schema>)>,
    bytes: usize,
}

struct Visit {
    place: (Subject, i32),
    is_done: bool,
}

/// Parses a schema that is in `context`.
///
/// # Errors
/// A reference is missing or circular, the schema is invalid, or it exceeds a limit.
pub fn parse_with_references(
    schema: &Schema,
    context: &str,
    lookup: Lookup<'_, '_>,
    budget: &mut Budget,
) -> Result<Parsed, Error> {
    walk_and_parse(schema, context, lookup, budget).map(|(parsed, _)| parsed)
}

/// Also returns the digest of the version that each name means.
fn walk_and_parse(
    schema: &Schema,
    context: &str,
    lookup: Lookup<'_, '_>,
    budget: &mut Budget,
) -> Result<(Parsed, Digest), Error> {
    let mut walk = Walk { lookup, seen: BTreeMap::new(), found: Vec::new(), bytes: schema.text.len() };
    walk.visit(schema, context, budget)?;
    let sources: Vec<Source<'_>> = walk.found.iter().map(|(name, schema)| Source { name, text: &schema.text }).collect();
    let names = walk.seen.iter().fold(Digest::default(), |before, (name, Visit { place: (subject, number), .. })| {
        digest(&[&before, name.as_bytes(), subject.to_string().as_bytes(), &number.to_le_bytes()])
    });
    // If two JSON schemas declare one `$id`, the first one wins.
    let ordered = sources.iter().filter(|_| schema.schema_type == SchemaType::Json);
    let names = ordered.fold(names, |before, source| digest(&[&before, source.name.as_bytes()]));
    Ok((Parsed::parse(schema.schema_type, &schema.text, &sources, budget)?, names))
}

impl Registry {
    /// Parses a schema whose references are in this registry.
    pub(crate) fn parse(&self, schema: &Schema, context: &str, budget: &mut Budget) -> Result<Parsed, Error> {
        self.parse_with_names(schema, context, budget).map(|(parsed, _)| parsed)
    }

    /// Also returns the digest of the version that each name means. That can depend on the order of the references.
    pub(crate) fn parse_with_names(
        &self,
        schema: &Schema,
        context: &str,
        budget: &mut Budget,
    ) -> Result<(Parsed, Digest), Error> {
        let mut lookup = |subject: &Subject, number| {
            let version = self.version(subject, number).ok_or_else(|| missing(subject, number))?;
            Ok(Cow::Borrowed(&version.stored.schema))
        };
        walk_and_parse(schema, context, &mut lookup, budget)
    }
}

/// The error for a reference to a version that does not exist.
pub(crate) fn missing(subject: &Subject, number: i32) -> Error {
    let subject = subject.to_string();
    invalid(format!("it refers to version {number} of the subject {}, which does not exist", excerpt(&subject)))
}

impl Walk<'_, '_> {
    /// The recursion is at most [`REFERENCES_MAX`] levels deep.
    fn visit(&mut self, schema: &Schema, context: &str, budget: &mut Budget) -> Result<(), Error> {
        for reference in &schema.references {
            budget.spend(4 + (reference.name.len() + reference.subject.len()) / 32)?;
            let (name, place) = (&reference.name, (Subject::parse_in(context, &reference.subject), reference.version));
            match self.seen.get(name) {
                Some(visit) if !visit.is_done && visit.place == place => {
                    return Err(invalid(format!("the reference {} refers to itself", excerpt(name))));
                }
                // A name means one schema. As in Confluent's registry, the first reference with this name wins.
                Some(_) => continue,
                None if self.seen.len() == REFERENCES_MAX => {
                    return Err(invalid(format!("it refers to more than {REFERENCES_MAX} schemas, directly or not")));
                }
                None => {}
            }
            let other = (self.lookup)(&place.0, place.1)?;
            self.bytes += other.text.len();
            if self.bytes > SOURCES_BYTES_MAX {
                return Err(invalid(format!("with its references, it has more than {SOURCES_BYTES_MAX} bytes")));
            }
            if other.schema_type != schema.schema_type {
                let (theirs, ours) = (other.schema_type.name(), schema.schema_type.name());
                return Err(invalid(format!("the reference {} has the type {theirs}, and not {ours}", excerpt(name))));
            }
            self.seen.insert(name.clone(), Visit { place: place.clone(), is_done: false });
            self.visit(&other, &place.0.context, budget)?;
            self.seen.insert(name.clone(), Visit { place, is_done: true });
            self.found.push((name.clone(), other));
        }
        Ok(())
    }
}

fn invalid(reason: String) -> Error {
    Error::new(Code::InvalidSchema, format!("Invalid schema: {reason}."))
}
