//! [`Shape`]: reads JSON as a value of a declared type.
//!
//! As in ksqlDB, a number may come as a string, an integer column drops a fraction, and a `STRING` takes any JSON.

use super::reading::Reading;
use super::{Object, parse, pass, raw};
use crate::{Error, scalar};
use bigdecimal::ToPrimitive;
use ottla_sql_language::{Field, SqlType, Value, parse_decimal};
use serde::de::{self, Deserialize, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Unexpected, Visitor};
use serde_json::value::RawValue;
use std::fmt;
use std::sync::Arc;

/// A type, prepared for reading.
pub struct Shape {
    of: SqlType,
    kind: Kind,
}

enum Kind {
    /// The parser's number, string or boolean is enough.
    Plain,
    /// A string or a decimal, which needs the JSON as it is written.
    Written,
    /// A string that no expression reads.
    Unused,
    Array(Box<Shape>),
    /// With the key and the value as an entry: Kafka Connect writes some maps as arrays of entries.
    Map(Box<Object>),
    Struct(Object),
    /// A struct that stands for a `oneOf`.
    Union(Object),
}

impl Shape {
    /// The shape of a type.
    pub fn of(of: &SqlType) -> Shape {
        let is_branch = |field: &Field| field.name.to_ascii_lowercase().starts_with("connect_union_field_");
        let kind = match of {
            SqlType::String | SqlType::Decimal { .. } => Kind::Written,
            SqlType::Array(items) => Kind::Array(Box::new(Shape::of(items))),
            SqlType::Map(key, value) => {
                Kind::Map(Box::new(Object::of(&[Field::new("key", (**key).clone()), Field::new("value", (**value).clone())])))
            }
            SqlType::Struct(fields) if fields.len() > 1 && fields.iter().all(is_branch) => Kind::Union(Object::of(fields)),
            SqlType::Struct(fields) => Kind::Struct(Object::of(fields)),
            _ => Kind::Plain,
        };
        Shape { of: of.clone(), kind }
    }

    /// Lets the strings in this shape come as null, which saves their copies.
    pub(super) fn disuse(&mut self) {
        match &mut self.kind {
            Kind::Written if self.of == SqlType::String => self.kind = Kind::Unused,
            Kind::Array(items) => items.disuse(),
            Kind::Struct(object) => object.keep_only(&[]),
            _ => {}
        }
    }

    /// Reads a whole text.
    pub fn read(&self, text: &str) -> Result<Value, Error> {
        Reading::whole(text, |json, reading| parse(json, Seed(self, reading)))
    }

    /// Reads the first value in the text of a record.
    pub fn read_record(&self, text: &str) -> Result<Value, Error> {
        Reading::first_value(text, |json, reading| parse(json, Seed(self, reading)))
    }

    /// Reads a record as version 1 of the stored commands did.
    pub fn read_version_1(&self, text: &str) -> Result<Value, Error> {
        Reading::of_version_1(text, |json, reading| parse(json, Seed(self, reading)))
    }

    /// Reads a `BIGINT` without the detour over a double.
    fn read_exactly(&self, json: &str) -> Result<Value, Error> {
        let whole = parse_decimal(json).ok().and_then(|number| number.with_scale(0).to_i64());
        whole.map_or_else(|| parse(json, Seed(self, &Reading::default())), |number| Ok(number.into()))
    }

    fn read_written(&self, json: &str, is_version_1: bool) -> Result<Value, Error> {
        match (json.as_bytes().first(), &self.kind) {
            (Some(b'n'), _) | (Some(b'"'), Kind::Unused) => Ok(Value::Null),
            _ if matches!(self.of, SqlType::String) => Ok(raw::text(json, is_version_1)?.as_ref().into()),
            _ => scalar::from_text(&raw::text(json, is_version_1)?, &self.of),
        }
    }

    /// Whether `json` has this type without a coercion.
    fn is_natural(&self, json: &str) -> bool {
        match json.as_bytes().first() {
            Some(b'"') => matches!(self.of, SqlType::String | SqlType::Bytes),
            Some(b'-' | b'0'..=b'9') if json.contains(['.', 'e', 'E']) => {
                matches!(self.of, SqlType::Double | SqlType::Decimal { .. })
            }
            _ => self.of != SqlType::String,
        }
    }
}

/// Reads a union: the struct itself, or else the value of the branch that keeps most of it.
fn read_union(object: &Object, json: &str, reading: &Reading) -> Result<Value, Error> {
    // Each branch parses the text again.
    reading.take(object.len().saturating_mul(1 + json.len() / 64))?;
    let mut fields = vec![Value::Null; object.len()];
    if json.starts_with('{') {
        parse(json, object.seed(&mut fields, reading))?;
    }
    if fields.iter().all(Value::is_null) {
        let natural = (0..object.len()).rev().filter(|at| object.shape(*at).is_natural(json));
        let read = natural.filter_map(|at| Some((at, parse(json, Seed(object.shape(at), reading)).ok()?)));
        let best =
            read.max_by_key(|(_, value)| value.as_struct().map(|fields| fields.iter().filter(|field| !field.is_null()).count()));
        let (at, value) = best.ok_or_else(|| Error::invalid("The value fits no branch of the union"))?;
        fields[at] = value;
    }
    Ok(Value::structure(fields))
}

/// Reads one value.
#[derive(Clone, Copy)]
pub(super) struct Seed<'a>(pub &'a Shape, pub &'a Reading);

impl<'de> DeserializeSeed<'de> for Seed<'_> {
    type Value = Value;

    #[inline]
    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<Value, D::Error> {
        match &self.0.kind {
            Kind::Written | Kind::Unused => {
                self.0.read_written(<&RawValue>::deserialize(input)?.get(), self.1.is_version_1).map_err(pass)
            }
            Kind::Union(object) => match Option::<&RawValue>::deserialize(input)? {
                Some(json) => read_union(object, json.get(), self.1).map_err(pass),
                None => Ok(Value::Null),
            },
            Kind::Plain if self.1.is_careful && !self.1.is_version_1 && self.0.of == SqlType::Bigint => {
                self.0.read_exactly(<&RawValue>::deserialize(input)?.get()).map_err(pass)
            }
            _ => input.deserialize_any(self),
        }
    }
}

impl<'de> Visitor<'de> for Seed<'_> {
    type Value = Value;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.0.of.base_name())
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<Value, E> {
        if matches!(self.0.of, SqlType::Boolean) { Ok(value.into()) } else { Err(pass(scalar::misfit(&value, &self.0.of))) }
    }

    #[inline]
    fn visit_i64<E: de::Error>(self, number: i64) -> Result<Value, E> {
        scalar::from_integer(number, &self.0.of).map_err(pass)
    }

    #[inline]
    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Value, E> {
        i64::try_from(number).map_or_else(|_| self.visit_f64(number as f64), |number| self.visit_i64(number))
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<Value, E> {
        match self.0.of {
            SqlType::Double => Ok(Value::Double(number)),
            _ if number.abs() < i64::MAX as f64 => {
                // A double has 15 digits, and rounding the others can change the whole part.
                if number.abs() >= 1e14 {
                    self.1.doubt();
                }
                self.visit_i64(number as i64)
            }
            _ => Err(pass(scalar::misfit(&format_args!("{number:e}"), &self.0.of))),
        }
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Value, E> {
        scalar::from_text(text, &self.0.of).map_err(pass)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut input: A) -> Result<Value, A::Error> {
        match &self.0.kind {
            Kind::Array(shape) => {
                let mut items = Vec::new();
                while let Some(item) = input.next_element_seed(Seed(shape, self.1))? {
                    self.1.take(1).map_err(pass)?;
                    items.push(item);
                }
                Ok(Value::Array(items.into()))
            }
            Kind::Map(entry) => {
                let (mut entries, mut pair) = (Vec::new(), [Value::Null, Value::Null]);
                while input.next_element_seed(entry.seed(&mut pair, self.1))?.is_some() {
                    self.1.take(2).map_err(pass)?;
                    if pair[0].is_null() {
                        return Err(de::Error::invalid_type(Unexpected::Other("array"), &self));
                    }
                    entries.push(std::mem::take(&mut pair).into());
                }
                Ok(Value::map(entries))
            }
            _ => Err(de::Error::invalid_type(Unexpected::Other("array"), &self)),
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, mut input: A) -> Result<Value, A::Error> {
        match &self.0.kind {
            Kind::Struct(object) => {
                self.1.take(object.len()).map_err(pass)?;
                let mut fields: Arc<[Value]> = (0..object.len()).map(|_| Value::Null).collect();
                object.seed(Arc::make_mut(&mut fields), self.1).visit_map(input)?;
                Ok(Value::Struct(fields))
            }
            Kind::Map(entry) if self.1.is_careful && !self.1.is_version_1 => {
                let read = |(name, json): (String, &str)| {
                    self.1.take(2)?;
                    Ok((scalar::from_text(&name, &entry.shape(0).of)?, parse(json, Seed(entry.shape(1), self.1))?))
                };
                let entries: Result<Vec<_>, Error> = Reading::distinct_members(input)?.into_iter().map(read).collect();
                entries.map(Value::map).map_err(pass)
            }
            Kind::Map(entry) => {
                let mut entries = Vec::new();
                while let Some(pair) = input.next_entry_seed(Seed(entry.shape(0), self.1), Seed(entry.shape(1), self.1))? {
                    self.1.take(2).map_err(pass)?;
                    entries.push(pair);
                }
                Ok(Value::map(entries))
            }
            _ => Err(de::Error::invalid_type(Unexpected::Other("object"), &self)),
        }
    }
}
