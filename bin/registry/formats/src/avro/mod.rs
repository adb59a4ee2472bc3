//! [`Avro`]: parses, prints and compares Avro schemas, and decodes Avro records.
//!
//! The module knows nothing of subjects or ids. It follows the Avro 1.12 specification. Where the specification leaves room, it
//! follows Avro's Java library, because Confluent's registry uses that library.

mod comments;
mod decode;
mod defaults;
mod faults;
mod logical;
mod name;
mod outline;
mod parse;
mod print;
mod resolution;
mod schema;

#[cfg(test)]
mod decode_tests;
#[cfg(test)]
mod faults_tests;
#[cfg(test)]
mod hostile_tests;
#[cfg(test)]
mod parse_tests;

use crate::outline::Outline;
use crate::{Budget, Comparison, Fault, Format, Invalid, Source};
use print::Style;
use schema::Schema;

/// A parsed Avro schema, with the named types of its references.
#[derive(Debug)]
pub struct Avro {
    schema: Schema,
    canonical: String,
    normalized: String,
}

impl Avro {
    /// The structure of its records.
    pub fn outline(&self, budget: &mut Budget) -> Result<Outline, Invalid> {
        outline::outline(&self.schema, budget)
    }

    /// Checks that the default of each field fits the field's type. The default of a union may fit any branch.
    ///
    /// [`Format::parse`] accepts wrong defaults, because other registries have stored such schemas. For the same reason, this
    /// check skips the fields of referenced schemas.
    ///
    /// # Errors
    /// When a default does not fit, or the budget is used up.
    pub fn check_defaults(&self, budget: &mut Budget) -> Result<(), Invalid> {
        defaults::check(&self.schema, budget)
    }
}

impl Format for Avro {
    fn parse(text: &str, sources: &[Source<'_>], budget: &mut Budget) -> Result<Avro, Invalid> {
        let schema = parse::parse(text, sources, budget)?;
        // Printing can exceed a limit, and only `parse` can refuse a schema.
        let bytes_max = text.len().saturating_mul(4).saturating_add(4096);
        let canonical = print::print(&schema, Style::Canonical, bytes_max, budget)?;
        let normalized = print::print(&schema, Style::Normalized, bytes_max, budget)?;
        Ok(Avro { schema, canonical, normalized })
    }

    fn canonical(&self) -> String {
        self.canonical.clone()
    }

    fn normalized(&self) -> String {
        self.normalized.clone()
    }

    fn faults(&self, writer: &Avro, comparison: Comparison, budget: &mut Budget) -> Result<Vec<Fault>, Invalid> {
        let resolution = resolution::resolve(&self.schema, &writer.schema, budget)?;
        faults::report(&resolution, comparison, budget)
    }

    fn decode(&self, payload: &[u8], budget: &mut Budget) -> Result<String, Invalid> {
        decode::decode(&self.schema, payload, budget)
    }
}
