//! The SQL type that a schema implies, and the values of its unions, enums and defaults.
//!
//! A union of one type and null is that type. Each other union is a struct with a field for each branch but null, of which at most
//! one is set. Source: the types that ksqlDB infers through Kafka Connect.

use crate::limits::LEVELS_MAX;
use crate::{Error, json, scalar};
use ottla_formats::outline::{Integer, Member, Outline, Presence};
use ottla_sql_language::{Field, SqlType, Value};

/// The type of the values of `outline`. Fields keep the case of their names.
pub fn sql_type(outline: &Outline) -> Result<SqlType, Error> {
    at_level(outline, 0)
}

fn at_level(outline: &Outline, level: usize) -> Result<SqlType, Error> {
    if level > LEVELS_MAX {
        return Err(Error::Invalid(format!("The schema has more than {LEVELS_MAX} levels.")));
    }
    let inner = |outline| at_level(outline, level + 1);
    let field = |member: &Member| at_level(&member.outline, level + 1).map(|of| Field::new(member.name.as_str(), of));
    Ok(match outline {
        Outline::Boolean => SqlType::Boolean,
        Outline::Integer(Integer::Int32 | Integer::Sint32 | Integer::Sfixed32) => SqlType::Integer,
        Outline::Integer(_) | Outline::Ticks(_) => SqlType::Bigint,
        Outline::Float | Outline::Double => SqlType::Double,
        Outline::Null | Outline::String | Outline::Enum(_) => SqlType::String,
        Outline::Bytes(_) => SqlType::Bytes,
        Outline::Decimal { precision, scale, .. } => SqlType::decimal(*precision, *scale).map_err(Error::invalid)?,
        Outline::Date => SqlType::Date,
        Outline::Time => SqlType::Time,
        Outline::Timestamp => SqlType::Timestamp,
        Outline::Array(items) => SqlType::array(inner(items)?),
        Outline::Map(entry) => SqlType::map(inner(&entry[0].outline)?, inner(&entry[1].outline)?),
        Outline::Record(members) => SqlType::Struct(members.iter().map(field).collect::<Result<_, _>>()?),
        Outline::Wrapper(member) => at_level(&member.outline, level)?,
        Outline::Union(branches) => match only_branch(branches) {
            Some(only) => at_level(&branches[only].outline, level)?,
            None => SqlType::Struct(with_values(branches).map(|at| field(&branches[at])).collect::<Result<_, _>>()?),
        },
    })
}

/// The outline without a union of one type and null around it.
pub fn unwrapped(outline: &Outline) -> &Outline {
    match outline {
        Outline::Union(branches) => only_branch(branches).map_or(outline, |only| unwrapped(&branches[only].outline)),
        _ => outline,
    }
}

/// The outlines of the implied type's fields, of its items, or of its keys and values.
pub fn parts(outline: &Outline) -> Vec<&Outline> {
    match unwrapped(outline) {
        Outline::Array(items) => vec![items],
        Outline::Map(entry) => entry.iter().map(|member| &member.outline).collect(),
        Outline::Record(members) => members.iter().map(|member| &member.outline).collect(),
        Outline::Union(branches) => with_values(branches).map(|at| &branches[at].outline).collect(),
        _ => Vec::new(),
    }
}

/// The indexes of the branches other than null.
fn with_values(branches: &[Member]) -> impl Iterator<Item = usize> {
    (0..branches.len()).filter(|at| !matches!(branches[*at].outline, Outline::Null))
}

/// The branch that a union stands for. A Protobuf `oneof`, whose branches have numbers, is always a struct.
fn only_branch(branches: &[Member]) -> Option<usize> {
    let mut all = with_values(branches);
    all.next().filter(|first| all.next().is_none() && branches[*first].number == 0)
}

/// The value of a union whose branch `chosen` has `value`.
pub fn union_value(branches: &[Member], chosen: usize, mut value: Value) -> Value {
    if value.is_null() || only_branch(branches).is_some() {
        return value;
    }
    Value::structure(with_values(branches).map(|at| if at == chosen { std::mem::take(&mut value) } else { Value::Null }))
}

/// The index and the value of the branch that a union's value sets. `None` if the value is null, and no branch is.
pub fn chosen_branch<'a>(branches: &[Member], value: &'a Value) -> Result<Option<(usize, &'a Value)>, Error> {
    let fields =
        if only_branch(branches).is_some() { std::slice::from_ref(value) } else { value.as_struct().unwrap_or_default() };
    let mut set = with_values(branches).zip(fields).filter(|(_, field)| !field.is_null());
    match (set.next(), set.next()) {
        (None, _) => Ok(branches.iter().position(|branch| branch.outline == Outline::Null).map(|at| (at, &Value::Null))),
        (chosen, None) => Ok(chosen),
        _ => Err(Error::invalid("The schema has a union here, so only one field of the struct can have a value")),
    }
}

/// The name of an enum's symbol.
pub fn symbol_name(symbols: &[(i32, String)], number: i32) -> Option<Value> {
    symbols.binary_search_by_key(&number, |(known, _)| *known).ok().map(|at| symbols[at].1.as_str().into())
}

/// The number of an enum's symbol.
pub fn symbol_number(symbols: &[(i32, String)], name: &Value) -> Result<i32, Error> {
    let found = symbols.iter().find(|(_, known)| Some(known.as_str()) == name.as_str());
    found.map(|(number, _)| *number).ok_or_else(|| scalar::not_allowed(name))
}

/// Whether null is a value of `outline`.
pub fn takes_null(outline: &Outline) -> bool {
    match outline {
        Outline::Union(branches) => branches.iter().any(|branch| branch.outline == Outline::Null),
        _ => *outline == Outline::Null,
    }
}

/// Whether a writer can do without a value for `member`.
pub fn is_dispensable(member: &Member) -> bool {
    member.presence != Presence::Required || member.default.is_some() || takes_null(&member.outline)
}

/// The value of an Avro default. Bytes are a text with one character for each, and a union's default belongs to its first branch.
pub fn default_value(outline: &Outline, default: &str) -> Result<Value, Error> {
    let bytes = || serde_json::from_str(default).map(|text: String| text.chars().map(|letter| letter as u8).collect::<Vec<u8>>());
    match outline {
        Outline::Bytes(_) => bytes().map(Value::from).map_err(Error::invalid),
        Outline::Decimal { scale, .. } => scalar::from_unscaled(&bytes().map_err(Error::invalid)?, (*scale).into()),
        Outline::Union(branches) if !branches.is_empty() => {
            Ok(union_value(branches, 0, default_value(&branches[0].outline, default)?))
        }
        _ => json::Shape::of(&sql_type(outline)?).read(default),
    }
}
