//! Reads and writes SQL rows as JSON, DELIMITED, KAFKA, Avro, Protobuf and JSON Schema.
//!
//! An [`Encoding`] holds the `WITH` properties of a key or a value. A [`Reader`] and a [`Writer`] convert between its bytes and
//! columns. This package has no socket: the schema registry comes in as a [`Registry`].
//!
//! A record with a schema takes two steps. Its `layout` decodes it to the SQL type that the writer's schema implies (`implied`).
//! A `conversion` then turns that value into the declared columns. JSON goes straight to the columns.

#![forbid(unsafe_code)]
#![expect(clippy::wildcard_enum_match_arm, reason = "each format takes a few kinds of values and refuses all others alike")]

mod avro;
mod conversion;
mod delimited;
mod describe;
mod encoding;
mod error;
mod format;
mod frame;
mod implied;
mod json;
mod kafka;
mod layout;
pub mod limits;
mod protobuf;
mod reader;
mod registry;
pub mod rest;
mod scalar;
mod subject;
pub mod window;
mod writer;

#[cfg(test)]
mod tests;

pub use describe::{decode_registered, describe, describe_key};
pub use encoding::{Encoding, default_key_name};
pub use error::Error;
pub use format::{Format, Nullable, Part, parse_delimiter};
pub use ottla_formats::SchemaType;
pub use ottla_sql_language::Column;
pub use reader::Reader;
#[doc(hidden)]
pub use registry::Gate;
pub use registry::{MemoryRegistry, NoRegistry, Reference, Registry, Schema};
pub use subject::{infer_columns, schema_to_register};
pub use writer::Writer;
