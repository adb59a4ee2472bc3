//! Checks that the defaults of fields fit their types.
//!
//! The rules are those of Avro 1.12 in Java: a union accepts a value of any branch, and an enum or a fixed accepts any string.
//! The check does not know logical types.

use super::name::lookup_steps;
use super::schema::{Body, Field, Primitive, Record, Schema, Type};
use crate::excerpt::{clipped, shown};
use crate::json::Json;
use crate::{Budget, Invalid};
use std::collections::BTreeMap;

/// Checks the fields that the schema's own text defines.
pub fn check(schema: &Schema, budget: &mut Budget) -> Result<(), Invalid> {
    for named in schema.named.iter().skip(schema.imported) {
        let Body::Record(record) = &named.body else { continue };
        for field in &record.fields {
            if let Some(default) = &field.default
                && !default_fits(schema, field, budget)?
            {
                return Err(Invalid(format!(
                    "the default {} of the field {} in {} does not fit the type {}: change the default or the type",
                    clipped(&default.to_string()),
                    shown(&field.name),
                    shown(named.name.simple()),
                    schema.describe(&field.of),
                )));
            }
        }
    }
    Ok(())
}

fn default_fits(schema: &Schema, field: &Field, budget: &mut Budget) -> Result<bool, Invalid> {
    let Some(default) = &field.default else { return Ok(false) };
    let is_float = matches!(field.of, Type::Primitive(Primitive::Float | Primitive::Double, _));
    if is_float && matches!(default.as_str(), Some("NaN" | "Infinity" | "+Infinity" | "-Infinity")) {
        return Ok(true);
    }
    fits(schema, &field.of, default, budget)
}

fn fits(schema: &Schema, of: &Type, value: &Json, budget: &mut Budget) -> Result<bool, Invalid> {
    budget.nested(|budget| match (of, value) {
        (Type::Primitive(primitive, _), _) => Ok(primitive_fits(*primitive, value)),
        (Type::Array(of, _), Json::Array(items)) => all(items, |item| fits(schema, of, item, budget)),
        (Type::Map(of, _), Json::Object(members)) => all(members, |(_, member)| fits(schema, of, member, budget)),
        (Type::Array(..) | Type::Map(..), _) => Ok(false),
        (Type::Union(branches), _) => Ok(!all(branches, |branch| Ok(!fits(schema, branch, value, budget)?))?),
        (Type::Named(index), _) => match &schema.named[*index].body {
            Body::Record(record) => record_fits(schema, record, value, budget),
            Body::Enum(_) | Body::Fixed(_) => Ok(value.as_str().is_some()),
        },
    })
}

fn record_fits(schema: &Schema, record: &Record, value: &Json, budget: &mut Budget) -> Result<bool, Invalid> {
    let Some(members) = value.as_object() else { return Ok(false) };
    budget.spend(members.iter().map(|(key, _)| lookup_steps(key)).sum())?;
    let members: BTreeMap<&str, &Json> = members.iter().map(|(key, member)| (key.as_str(), member)).collect();
    all(&record.fields, |field| {
        budget.spend(lookup_steps(&field.name))?;
        match members.get(field.name.as_str()) {
            Some(member) => fits(schema, &field.of, member, budget),
            None => default_fits(schema, field, budget),
        }
    })
}

fn primitive_fits(primitive: Primitive, value: &Json) -> bool {
    let integer = if let Json::Number(number) = value { number.as_i64() } else { None };
    match primitive {
        Primitive::Null => matches!(value, Json::Null),
        Primitive::Boolean => matches!(value, Json::Bool(_)),
        Primitive::Int => integer.is_some_and(|integer| i32::try_from(integer).is_ok()),
        Primitive::Long => integer.is_some(),
        Primitive::Float | Primitive::Double => matches!(value, Json::Number(_)),
        Primitive::Bytes | Primitive::String => matches!(value, Json::String(_)),
    }
}

fn all<T>(items: &[T], mut holds: impl FnMut(&T) -> Result<bool, Invalid>) -> Result<bool, Invalid> {
    for item in items {
        if !holds(item)? {
            return Ok(false);
        }
    }
    Ok(true)
}
