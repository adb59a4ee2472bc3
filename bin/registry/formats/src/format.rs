//! [`Format`]: the work that the registry needs from Avro, Protobuf and JSON Schema alike.
//!
//! A format knows nothing of subjects, versions, ids or compatibility levels.

use crate::Budget;
use std::fmt;

/// A comparison reports at most so many faults.
pub const FAULTS_MAX: usize = 50;

/// Bytes of JSON that one decoded record may have.
pub const DECODED_BYTES_MAX: usize = 8 << 20;

/// A parsed schema, with the schemas that it refers to.
pub trait Format: Sized + Send + Sync {
    /// Parses and validates `text`. `sources` are all schemas that it refers to, directly or not, each after those that it needs.
    ///
    /// # Errors
    /// When the schema is not valid, or the budget is used up.
    fn parse(text: &str, sources: &[Source<'_>], budget: &mut Budget) -> Result<Self, Invalid>;

    /// The text that the registry stores. Two schemas with the same canonical text and references get the same id.
    fn canonical(&self) -> String;

    /// The text that the registry stores when the client asks for `normalize=true`.
    fn normalized(&self) -> String;

    /// The reasons why a consumer with this schema can't read records that were written with `writer`. None means compatible.
    ///
    /// # Errors
    /// When the budget is used up.
    fn faults(&self, writer: &Self, comparison: Comparison, budget: &mut Budget) -> Result<Vec<Fault>, Invalid>;

    /// Decodes a key or a value to JSON. `payload` is the bytes after the magic byte and the schema id.
    ///
    /// # Errors
    /// When the bytes do not fit the schema, or the budget is used up.
    fn decode(&self, payload: &[u8], budget: &mut Budget) -> Result<String, Invalid>;
}

/// A schema that another schema refers to.
#[derive(Clone, Copy, Debug)]
pub struct Source<'a> {
    /// The reference's name: a type's full name in Avro, an imported file in Protobuf, a `$ref` in JSON Schema.
    pub name: &'a str,
    /// The schema.
    pub text: &'a str,
}

/// How two schemas are compared, and how the reasons name them.
#[derive(Clone, Copy, Debug)]
pub struct Comparison {
    /// `new` or `old`: the reader's schema in a sentence.
    pub reader: &'static str,
    /// `old` or `new`: the writer's schema in a sentence.
    pub writer: &'static str,
    /// The subject has the compatibility policy `LENIENT`. Only JSON Schema has policies.
    pub is_lenient: bool,
}

impl Comparison {
    /// The new schema reads records that were written with the old one.
    pub const BACKWARD: Comparison = Comparison { reader: "new", writer: "old", is_lenient: false };
    /// The old schema reads records that were written with the new one.
    pub const FORWARD: Comparison = Comparison { reader: "old", writer: "new", is_lenient: false };
}

/// One reason why two schemas are not compatible.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// Confluent's name for this kind of fault, such as `READER_FIELD_MISSING_DEFAULT_VALUE`.
    pub kind: &'static str,
    /// The place in the schema.
    pub path: String,
    /// Whole sentences: what is wrong and, where there is one, the usual repair.
    pub description: String,
}

/// The reason why a schema or a record was refused: one sentence for the user, without a full stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invalid(pub String);

impl Invalid {
    /// A reason with this text.
    pub fn new(text: impl Into<String>) -> Invalid {
        Invalid(text.into())
    }
}

impl fmt::Display for Invalid {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}
