//! [`Outline`]: the structure of the records of a schema, in the same terms for all three formats.
//!
//! An outline is a tree: references and named types are written out. It has all that a typed reader or writer of records needs,
//! and no documentation, aliases or constraints. Source of the conventions: Confluent's converters for Kafka Connect.

use crate::json::Json;
use crate::{Budget, Invalid};

/// The precision of a decimal whose schema states none, as in Kafka Connect.
pub(crate) const DEFAULT_PRECISION: u32 = 64;

/// The type of a value.
#[derive(Clone, Debug, PartialEq)]
pub enum Outline {
    /// No value.
    Null,
    /// True or false.
    Boolean,
    /// A whole number.
    Integer(Integer),
    /// A floating-point number of 32 bits.
    Float,
    /// A floating-point number of 64 bits.
    Double,
    /// UTF-8 text.
    String,
    /// Bytes. An Avro `fixed` states how many.
    Bytes(Option<usize>),
    /// The number and the name of each symbol, sorted by number.
    Enum(Vec<(i32, String)>),
    /// An exact number.
    Decimal {
        /// All digits.
        precision: u32,
        /// Digits after the point.
        scale: u32,
        /// Bytes of an Avro `fixed`.
        size: Option<usize>,
    },
    /// A day.
    Date,
    /// A time of day.
    Time,
    /// An instant.
    Timestamp,
    /// A time or an instant as an Avro `long`, with so many ticks in a millisecond.
    Ticks(i64),
    /// A list.
    Array(Box<Outline>),
    /// Keys and values. Avro and Protobuf encode a map and a list of its entries alike, so this stands for both.
    Map(Box<[Member; 2]>),
    /// A record, a message or an object.
    Record(Vec<Member>),
    /// One of several: a union, a `oneof`, a `oneOf` or an `anyOf`.
    Union(Vec<Member>),
    /// A Protobuf message that stands for its only field.
    Wrapper(Box<Member>),
}

/// The range and the encoding of a whole number, by Protobuf's names. The other formats use `Int32` and `Int64` only.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant is the Protobuf type of its name")]
pub enum Integer {
    Int32,
    Int64,
    Uint32,
    Uint64,
    Sint32,
    Sint64,
    Fixed32,
    Fixed64,
    Sfixed32,
    Sfixed64,
}

/// A field of a record, or a branch of a union.
#[derive(Clone, Debug, PartialEq)]
pub struct Member {
    /// The name. A branch has the name that Kafka Connect gives it.
    pub name: String,
    /// The type.
    pub outline: Outline,
    /// The number of a Protobuf field, or 0.
    pub number: u32,
    /// Whether a record can lack the field.
    pub presence: Presence,
    /// The default as JSON text.
    pub default: Option<String>,
}

/// Whether a record can lack a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// Each record has the field.
    Required,
    /// A missing field has no value.
    Optional,
    /// A missing field is zero or empty.
    Implicit,
}

impl Outline {
    /// A map from strings to `values`.
    pub(crate) fn map_of(values: Outline) -> Outline {
        Outline::Map(Box::new([Member::new("key", Outline::String), Member::new("value", values)]))
    }
}

impl Member {
    /// A required member without a number or a default.
    #[must_use]
    pub fn new(name: &str, outline: Outline) -> Member {
        Member { name: name.to_owned(), outline, number: 0, presence: Presence::Required, default: None }
    }

    /// As [`Member::new`], but pays for the copies. A small schema can use one named type very often.
    pub(crate) fn paid(name: &str, outline: Outline, default: Option<&Json>, budget: &mut Budget) -> Result<Member, Invalid> {
        let default = default.map(Json::to_string);
        budget.spend(1 + (name.len() + default.as_ref().map_or(0, String::len)) / 64)?;
        Ok(Member { default, ..Member::new(name, outline) })
    }
}

/// An enum with these symbols.
pub(crate) fn enum_of<'a>(symbols: impl Iterator<Item = (i32, &'a String)>, budget: &mut Budget) -> Result<Outline, Invalid> {
    let copies = symbols.map(|(number, name)| budget.spend(1 + name.len() / 64).map(|()| (number, name.clone())));
    copies.collect::<Result<_, _>>().map(Outline::Enum)
}

/// The key and the value, if these are the fields of a map's entry.
pub(crate) fn as_entry(outline: &Outline) -> Option<Outline> {
    let Outline::Record(members) = outline else { return None };
    let [key, value] = &members[..] else { return None };
    (key.name == "key" && value.name == "value").then(|| Outline::Map(Box::new([key.clone(), value.clone()])))
}
