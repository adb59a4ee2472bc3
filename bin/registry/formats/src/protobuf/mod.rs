//! [`Protobuf`]: schemas in proto2 and proto3, as `.proto` text or as a base64 `FileDescriptorProto`. Editions are refused.
//!
//! Both forms become a descriptor (`text`, `descriptor`), which is linked with its imports into a pool of types (`imports`,
//! `link`, `pool`). The stored texts are printed from the descriptor (`options`, `print`). Comparing and decoding read only the
//! pool.
//!
//! The two forms of a file have the same canonical text, with one exception. If a descriptor has a map's entry before a nested
//! message, its text keeps the entry as a message, as Confluent's does, because the entry counts in message indexes. The
//! normalized texts are equal even then.
//!
//! No type of the crate `protox` leaves this module. Source: <https://protobuf.dev/> and the behaviour of Confluent's registry.

mod built_in;
mod compare;
mod content;
mod decode;
mod descriptor;
mod imports;
mod link;
mod literal;
mod options;
mod outline;
mod pool;
mod print;
mod scalar;
mod text;
mod time;
mod wire;

#[cfg(test)]
mod compare_tests;
#[cfg(test)]
mod decode_tests;
#[cfg(test)]
mod hostile_tests;
#[cfg(test)]
mod parse_tests;

use crate::outline::Outline;
use crate::{Budget, Comparison, Fault, Format, Invalid, Source};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pool::Pool;
use print::Style;

/// The file name in a serialized schema. Confluent's registry uses it, and its clients rename imported files themselves.
const FILE_NAME: &str = "default";

/// A Protobuf schema, with the files that it imports.
#[derive(Debug)]
pub struct Protobuf {
    pool: Pool,
    canonical: String,
    normalized: String,
    descriptor: Vec<u8>,
}

impl Protobuf {
    /// The schema as a base64 `FileDescriptorProto`, for `?format=serialized`.
    #[must_use]
    pub fn serialized(&self) -> String {
        STANDARD.encode(&self.descriptor)
    }

    /// The order of the messages, if it is not that of the normalized text. Records name their message by its place in this order.
    #[must_use]
    pub fn message_order(&self) -> Option<String> {
        let order = |text: &str| -> String {
            text.lines().filter(|line| line.trim_start().starts_with("message ") && !line.ends_with(';')).collect()
        };
        Some(order(&self.canonical)).filter(|canonical| *canonical != order(&self.normalized))
    }

    /// The indexes by which a record names the message `name`.
    pub fn message_indexes(&self, name: &str) -> Option<Vec<usize>> {
        outline::indexes(&self.pool, name)
    }

    /// The structure of the message with these indexes.
    pub fn outline(&self, indexes: &[usize], budget: &mut Budget) -> Result<Outline, Invalid> {
        outline::outline(&self.pool, indexes, budget)
    }

    fn build(text: &str, sources: &[Source<'_>], budget: &mut Budget) -> Result<Protobuf, Invalid> {
        let (pool, mut file) = imports::load(text, sources, budget)?;
        options::interpret(&pool, &mut file, budget)?;
        file.name = Some(FILE_NAME.to_owned());
        let bytes_max = |text: &str| text.len().saturating_mul(8).saturating_add(64 << 10);
        let canonical = print::print(&pool, &file, Style::Canonical, bytes_max(text), budget)?;
        // This limit must not depend on comments, or the stored text would be refused later.
        let normalized = print::print(&pool, &file, Style::Normalized, bytes_max(&canonical), budget)?;
        Ok(Protobuf { pool, canonical, normalized, descriptor: descriptor::encode(&file, budget)? })
    }
}

impl Format for Protobuf {
    fn parse(text: &str, sources: &[Source<'_>], budget: &mut Budget) -> Result<Protobuf, Invalid> {
        let schema = Protobuf::build(text, sources, budget)?;
        // A descriptor can say things that no text can. The registry stores the text, so that must be valid too.
        if descriptor::is_base64(text) { Protobuf::build(&schema.canonical, sources, budget) } else { Ok(schema) }
    }

    fn canonical(&self) -> String {
        self.canonical.clone()
    }

    fn normalized(&self) -> String {
        self.normalized.clone()
    }

    fn faults(&self, writer: &Protobuf, comparison: Comparison, budget: &mut Budget) -> Result<Vec<Fault>, Invalid> {
        compare::faults(&self.pool, &writer.pool, comparison, budget)
    }

    fn decode(&self, payload: &[u8], budget: &mut Budget) -> Result<String, Invalid> {
        decode::decode(&self.pool, payload, budget)
    }
}
