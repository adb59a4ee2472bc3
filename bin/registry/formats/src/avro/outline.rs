//! Gives the [`Outline`] of an Avro schema.

use super::logical::{Logical, size_of};
use super::schema::{Body, Named, Primitive, Properties, Schema, Type};
use crate::json::Json;
use crate::outline::{DEFAULT_PRECISION, Integer, Member, Outline, as_entry, enum_of};
use crate::{Budget, Invalid};

/// The outline of a whole key or value. A type that contains itself has none.
pub fn outline(schema: &Schema, budget: &mut Budget) -> Result<Outline, Invalid> {
    Walk { schema, open: Vec::new() }.of(&schema.root, budget)
}

struct Walk<'a> {
    schema: &'a Schema,
    /// The named types around the current one.
    open: Vec<usize>,
}

impl Walk<'_> {
    fn of(&mut self, of: &Type, budget: &mut Budget) -> Result<Outline, Invalid> {
        budget.nested(|budget| match of {
            Type::Primitive(kind, properties) => {
                budget.spend(properties.members.len() / 16).map(|()| primitive(*kind, properties))
            }
            Type::Array(items, _) => {
                let is_map = matches!(**items, Type::Named(index) if is_entry(&self.schema.named[index]));
                let items = self.of(items, budget)?;
                Ok(is_map.then(|| as_entry(&items)).flatten().unwrap_or_else(|| Outline::Array(Box::new(items))))
            }
            Type::Map(values, _) => self.of(values, budget).map(Outline::map_of),
            Type::Union(branches) => {
                branches.iter().map(|branch| self.branch(branch, budget)).collect::<Result<_, _>>().map(Outline::Union)
            }
            Type::Named(index) => self.named(*index, budget),
        })
    }

    fn branch(&mut self, of: &Type, budget: &mut Budget) -> Result<Member, Invalid> {
        let schema = self.schema;
        let name = if let Type::Named(index) = of { schema.named[*index].name.simple().to_owned() } else { schema.describe(of) };
        Member::paid(&name, self.of(of, budget)?, None, budget)
    }

    fn named(&mut self, index: usize, budget: &mut Budget) -> Result<Outline, Invalid> {
        let named = &self.schema.named[index];
        budget.spend(named.properties.members.len() / 16)?;
        match &named.body {
            Body::Record(_) if self.open.contains(&index) => Err(Invalid(format!("the {} contains itself", named.describe()))),
            Body::Record(record) => {
                self.open.push(index);
                let mut members = Vec::new();
                for field in &record.fields {
                    members.push(Member::paid(&field.name, self.of(&field.of, budget)?, field.default.as_ref(), budget)?);
                }
                self.open.pop();
                Ok(Outline::Record(members))
            }
            Body::Enum(content) => enum_of((0..).zip(&content.symbols), budget),
            Body::Fixed(size) => Ok(bytes(Some(*size), &named.properties)),
        }
    }
}

fn primitive(kind: Primitive, properties: &Properties) -> Outline {
    match (kind, properties.logical) {
        (_, Some(Logical::Date)) => Outline::Date,
        (_, Some(Logical::Time(3))) => Outline::Time,
        (_, Some(Logical::Timestamp(3))) => Outline::Timestamp,
        (Primitive::Null, _) => Outline::Null,
        (Primitive::Boolean, _) => Outline::Boolean,
        (Primitive::Int, _) => Outline::Integer(Integer::Int32),
        (Primitive::Long, _) => ticks_per_ms(properties).map_or(Outline::Integer(Integer::Int64), Outline::Ticks),
        (Primitive::Float, _) => Outline::Float,
        (Primitive::Double, _) => Outline::Double,
        (Primitive::String, _) => Outline::String,
        (Primitive::Bytes, _) => bytes(None, properties),
    }
}

/// Debezium has names of its own for Avro's logical types.
fn ticks_per_ms(properties: &Properties) -> Option<i64> {
    let of_debezium =
        property(properties, "connect.name").and_then(Json::as_str).and_then(|name| name.strip_prefix("io.debezium.time."));
    match (properties.logical, of_debezium) {
        (Some(Logical::Time(6) | Logical::Timestamp(6) | Logical::LocalTimestamp(6)), _)
        | (_, Some("MicroTime" | "MicroTimestamp")) => Some(1000),
        (Some(Logical::Timestamp(9) | Logical::LocalTimestamp(9)), _) | (_, Some("NanoTime" | "NanoTimestamp")) => {
            Some(1_000_000)
        }
        _ => None,
    }
}

fn bytes(size: Option<usize>, properties: &Properties) -> Outline {
    if property(properties, "logicalType").and_then(Json::as_str) != Some("decimal") {
        return Outline::Bytes(size);
    }
    let number = |name| u32::try_from(size_of(property(properties, name)?)?).ok();
    Outline::Decimal { precision: number("precision").unwrap_or(DEFAULT_PRECISION), scale: number("scale").unwrap_or(0), size }
}

/// Kafka Connect writes a map as an array of such records if its keys can be null.
fn is_entry(named: &Named) -> bool {
    named.name.full() == "io.confluent.connect.avro.MapEntry"
        || property(&named.properties, "connect.internal.type").and_then(Json::as_str) == Some("MapEntry")
}

fn property<'a>(properties: &'a Properties, name: &str) -> Option<&'a Json> {
    properties.members.iter().find(|(known, _)| known == name).map(|(_, value)| value)
}
