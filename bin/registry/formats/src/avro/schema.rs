//! [`Schema`]: the types of a parsed Avro schema.
//!
//! Named types live in one table, and other types point to them by index. So a recursive type is no cycle in memory, and a
//! [`Type`] is never deeper than its JSON text. This file does not validate. Source: "Schema Declaration" in the Avro
//! specification.

use super::logical::Logical;
use super::name::Name;
use crate::excerpt::shown;
use crate::json::Json;
use std::collections::BTreeMap;

/// A schema and all named types that it or its sources define.
#[derive(Debug)]
pub struct Schema {
    /// The type of a whole key or value.
    pub root: Type,
    /// The named types. Every [`Type::Named`] is an index into this table.
    pub named: Vec<Named>,
    /// The index of each named type.
    pub indexes: BTreeMap<Name, usize>,
    /// So many types at the start of the table come from sources.
    pub imported: usize,
}

impl Schema {
    /// The type in a message, such as `long` or `record "shop.Order"`.
    pub fn describe(&self, of: &Type) -> String {
        match of {
            Type::Primitive(primitive, _) => primitive.keyword().to_owned(),
            Type::Array(..) => "array".to_owned(),
            Type::Map(..) => "map".to_owned(),
            Type::Union(_) => "union".to_owned(),
            Type::Named(index) => self.named[*index].describe(),
        }
    }
}

/// One use of a type.
#[derive(Debug, PartialEq)]
pub enum Type {
    /// A type without parts.
    Primitive(Primitive, Properties),
    /// An array with this type of items.
    Array(Box<Type>, Properties),
    /// A map with this type of values.
    Map(Box<Type>, Properties),
    /// A union. No branch is a union.
    Union(Vec<Type>),
    /// An index into [`Schema::named`].
    Named(usize),
}

/// A type without parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Primitive {
    /// No value.
    Null,
    /// True or false.
    Boolean,
    /// A signed integer of 32 bits.
    Int,
    /// A signed integer of 64 bits.
    Long,
    /// A floating-point number of 32 bits.
    Float,
    /// A floating-point number of 64 bits.
    Double,
    /// Any bytes.
    Bytes,
    /// UTF-8 text.
    String,
}

impl Primitive {
    /// The primitive type that a schema calls `keyword`.
    pub fn of(keyword: &str) -> Option<Primitive> {
        use Primitive::{Boolean, Bytes, Double, Float, Int, Long, Null, String};
        [Null, Boolean, Int, Long, Float, Double, Bytes, String].into_iter().find(|primitive| primitive.keyword() == keyword)
    }

    /// The type's name in a schema.
    pub fn keyword(self) -> &'static str {
        match self {
            Primitive::Null => "null",
            Primitive::Boolean => "boolean",
            Primitive::Int => "int",
            Primitive::Long => "long",
            Primitive::Float => "float",
            Primitive::Double => "double",
            Primitive::Bytes => "bytes",
            Primitive::String => "string",
        }
    }
}

/// The attributes that do not change the encoding.
#[derive(Debug, Default)]
pub struct Properties {
    /// The attributes in the order of the text, including those of a logical type.
    pub members: Vec<(String, Json)>,
    /// The logical type, if the attributes name a valid one.
    pub logical: Option<Logical>,
}

impl PartialEq for Properties {
    /// The order does not matter: one source may be normalized and another not.
    fn eq(&self, other: &Properties) -> bool {
        let sorted = |properties: &Properties| Json::Object(properties.members.clone()).sorted();
        self.members.len() == other.members.len() && sorted(self) == sorted(other)
    }
}

/// The definition of a record, an enum or a fixed.
#[derive(Debug)]
pub struct Named {
    /// The full name.
    pub name: Name,
    /// The attribute `doc`.
    pub doc: Option<String>,
    /// Earlier names, each once.
    pub aliases: Vec<Name>,
    /// The other attributes.
    pub properties: Properties,
    /// The content.
    pub body: Body,
}

impl Named {
    /// The type in a message, such as `enum "shop.Level"`.
    pub fn describe(&self) -> String {
        format!("{} {}", self.body.keyword(), shown(self.name.full()))
    }
}

/// The content of a named type.
#[derive(Debug, PartialEq)]
pub enum Body {
    /// A record.
    Record(Record),
    /// An enum.
    Enum(Enum),
    /// A fixed of so many bytes.
    Fixed(usize),
}

impl Body {
    /// `record`, `enum` or `fixed`.
    pub fn keyword(&self) -> &'static str {
        match self {
            Body::Record(_) => "record",
            Body::Enum(_) => "enum",
            Body::Fixed(_) => "fixed",
        }
    }
}

/// The content of a record.
#[derive(Debug, PartialEq)]
pub struct Record {
    /// The fields in the order of the encoding.
    pub fields: Vec<Field>,
    /// The position of each field.
    pub positions: BTreeMap<String, usize>,
    /// The text says `error` in place of `record`.
    pub is_error: bool,
}

/// The content of an enum.
#[derive(Debug, PartialEq)]
pub struct Enum {
    /// The symbols in the order of the encoding.
    pub symbols: Vec<String>,
    /// A reader takes this symbol in place of one that it does not know.
    pub default: Option<String>,
}

/// A field of a record.
#[derive(Debug)]
pub struct Field {
    /// The name.
    pub name: String,
    /// The type.
    pub of: Type,
    /// The attribute `doc`.
    pub doc: Option<String>,
    /// The default, which may not fit the type.
    pub default: Option<Json>,
    /// `descending` or `ignore`. The usual order, `ascending`, is `None`.
    pub order: Option<&'static str>,
    /// Earlier names, each once.
    pub aliases: Vec<String>,
    /// The other attributes.
    pub properties: Properties,
}

impl PartialEq for Field {
    /// As in Java, `doc` and `aliases` do not matter.
    fn eq(&self, other: &Field) -> bool {
        (&self.name, &self.of, self.order, &self.properties) == (&other.name, &other.of, other.order, &other.properties)
            && self.default.as_ref().map(Json::sorted) == other.default.as_ref().map(Json::sorted)
    }
}
