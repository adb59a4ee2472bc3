//! Connect's schemas, values, converters and transforms, without I/O.
//!
//! | file | content |
//! |---|---|
//! | `schema`, `value`, `record` | what connectors give and take |
//! | `logical` | decimals, dates and times, which values hold as bytes and integers |
//! | `settings` | reads a connector's settings, and collects their problems |
//! | `converter`, `json`, `avro` | between values and the bytes in a topic |
//! | `transform` | the chain of transforms with its predicates |
//! | `envelope` | Debezium's change events, as sinks read them |
//!
//! No error quotes a record's content: errors go to logs, and records may be private.

#![doc(hidden)]
#![forbid(unsafe_code)]
#![expect(clippy::wildcard_enum_match_arm, reason = "each step takes a few kinds of values and treats all others alike")]

mod avro;
mod cache;
mod converter;
pub mod envelope;
mod error;
pub mod json;
pub mod limits;
pub mod logical;
mod record;
mod schema;
pub mod settings;
mod size;
mod text;
mod transform;
mod value;

pub use avro::{RegistryError, RegistryRequest};
pub use converter::{CONVERTER_CLASSES, ConvertError, Converter, Part};
pub use error::DataError;
pub use ottla_regex::JavaRegex;
pub use record::{Data, Header, Record};
pub use schema::{Field, Schema, Type};
pub use settings::{Config, Problem, Report, Settings};
pub use smol_str::SmolStr as Text;
pub use transform::{Chain, PREDICATE_CLASSES, TRANSFORM_CLASSES, TransformError};
pub use value::{Struct, Value};
