//! The three formats of the schema registry: Avro, Protobuf and JSON Schema. Each parses schemas, compares two of them, and decodes
//! records to JSON.
//!
//! This package knows nothing of subjects, versions, ids, brokers or HTTP, and has no clock. Parsing, comparing and decoding count
//! their work against a [`Budget`], so hostile input ends in an error.
//!
//! Reading order: `format` (the trait), `parsed` (the choice among the formats), then one folder for each format.

#![forbid(unsafe_code)]

mod avro;
mod budget;
mod excerpt;
mod format;
pub mod json;
mod json_schema;
pub mod outline;
mod parsed;
#[cfg(feature = "protobuf")]
mod protobuf;

pub use budget::{Budget, DEPTH_MAX};
pub use format::{Comparison, DECODED_BYTES_MAX, FAULTS_MAX, Fault, Format, Invalid, Source};
pub use parsed::{Parsed, SchemaType};
