//! [`JsonSchema`]: parses JSON Schema (drafts 4, 6, 7, 2019-09 and 2020-12) and compares two schemas as Confluent does.
//!
//! `index` finds and checks all subschemas, `reference` resolves each `$ref`, and `build` makes a graph of shapes. `compare`
//! walks two graphs, and `change` explains the result. This module does not validate records against a schema, and never uses the
//! network.
//!
//! The comparison goes by form, like Confluent's `SchemaDiff`. So it accepts some changes that can break a consumer:
//! - any change to `format`, `patternProperties`, `propertyNames` or `contains`;
//! - any change inside `if`, `then` and `else`, or to the boolean `exclusiveMinimum` and `exclusiveMaximum` of draft 4;
//! - a newly required property that has a `default`, is not under `properties`, or has the schema `{}` in an open object;
//! - a new `type` beside keywords of that type, and a new alternative in `oneOf` that overlaps another;
//! - any change of type between two schemas that both have `"connect.type": "bytes"`.

mod array;
mod build;
mod change;
mod combination;
mod compare;
mod excerpt;
mod index;
mod keyword;
mod object;
mod outline;
mod pattern;
mod reference;
mod scalar;
mod shape;
mod uri;

#[cfg(test)]
mod compare_tests;
#[cfg(test)]
mod hostile_tests;
#[cfg(test)]
mod parse_tests;

use crate::json::Json;
use crate::outline::Outline;
use crate::{Budget, Comparison, DECODED_BYTES_MAX, Fault, Format, Invalid, Source};
use serde_core::de::IgnoredAny;

/// A valid JSON schema, with the schemas that it refers to.
#[derive(Debug)]
pub struct JsonSchema {
    document: Json,
    graph: shape::Graph,
}

impl JsonSchema {
    /// The structure of its records. The graph has lost the titles and the order of properties, so this reads `sources` again.
    pub fn outline(&self, sources: &[Source<'_>], budget: &mut Budget) -> Result<Outline, Invalid> {
        let others = read_sources(sources, budget)?;
        let mut index = index::Index::of(&self.document, &others, budget)?;
        let targets = reference::resolve(&mut index, budget)?;
        outline::outline(&self.document, &index, &targets, budget)
    }
}

impl Format for JsonSchema {
    fn parse(text: &str, sources: &[Source<'_>], budget: &mut Budget) -> Result<JsonSchema, Invalid> {
        let document = read(text, budget)?;
        let others = read_sources(sources, budget)?;
        let mut index = index::Index::of(&document, &others, budget)?;
        let targets = reference::resolve(&mut index, budget)?;
        let graph = build::graph(&index, &targets, budget)?;
        Ok(JsonSchema { document, graph })
    }

    fn canonical(&self) -> String {
        self.document.to_string()
    }

    fn normalized(&self) -> String {
        self.document.sorted().to_string()
    }

    fn faults(&self, writer: &JsonSchema, comparison: Comparison, budget: &mut Budget) -> Result<Vec<Fault>, Invalid> {
        compare::faults(&writer.graph, &self.graph, comparison, budget)
    }

    fn decode(&self, payload: &[u8], budget: &mut Budget) -> Result<String, Invalid> {
        if payload.len() > DECODED_BYTES_MAX {
            return Err(Invalid(format!("the record has {} bytes of JSON, but the limit is {DECODED_BYTES_MAX}", payload.len())));
        }
        budget.spend(1 + payload.len() / 8)?;
        let text = str::from_utf8(payload).map_err(|error| Invalid(format!("the record is not UTF-8 text: {error}")))?;
        // `serde_json` skips a value without recursion, and does not convert its numbers.
        serde_json::from_str::<IgnoredAny>(text).map_err(|error| Invalid(format!("the record is not valid JSON: {error}")))?;
        Ok(text.to_owned())
    }
}

fn read_sources<'a>(sources: &[Source<'a>], budget: &mut Budget) -> Result<Vec<(&'a str, Json)>, Invalid> {
    let mut others = Vec::new();
    for source in sources {
        others.push((source.name, read(source.text, budget).map_err(|error| index::in_source(source.name, &error))?));
    }
    Ok(others)
}

/// Parses JSON, and pays first for the bytes and for the values. A comma or an opening bracket precedes every nested value.
fn read(text: &str, budget: &mut Budget) -> Result<Json, Invalid> {
    budget.spend(1 + text.len() / 32)?;
    budget.spend(text.bytes().filter(|byte| matches!(byte, b',' | b'[' | b'{')).count())?;
    Json::parse(text)
}
