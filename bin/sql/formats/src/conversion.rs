//! [`Conversion`]: turns the values of a schema into those of declared columns, or back.
//!
//! Fields match by name: exactly, else by the upper case of the schema's name. A reader makes the columns that a schema lacks null.
//! A writer refuses them, so that no value is lost.

use crate::layout::Layout;
use crate::limits::Allowance;
use crate::{Error, implied, scalar};
use ottla_formats::outline::Outline;
use ottla_sql_language::{Field, SqlType, Value, cast, fit_decimal};
use std::collections::BTreeMap;

/// The side that the values come from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// From the schema.
    Read,
    /// From the columns.
    Write,
}

/// The steps from one type to another. Null stays null.
pub enum Conversion {
    Same,
    Integer(SqlType),
    /// As `Integer`, where the schema's number has so many ticks in a millisecond.
    Ticks(SqlType, i64),
    Decimal {
        precision: u32,
        scale: u32,
    },
    Text,
    /// From the text of a map's key.
    Parse(SqlType),
    Array(Box<Conversion>),
    /// Of the keys and the values. The entries may come as an array of structs.
    Map(Box<[Conversion; 2]>),
    /// For each field of the result: its name, the field that it comes from, and how.
    Struct(Vec<Option<(String, usize, Conversion)>>),
}

impl Conversion {
    /// Plans the conversion, or says why the types do not fit.
    pub fn between(layout: &Layout, declared: &SqlType, direction: Direction) -> Result<Conversion, Error> {
        let (from, to) = if direction == Direction::Read { (&layout.sql_type, declared) } else { (declared, &layout.sql_type) };
        let mut conversion = Conversion::new(from, to, direction)?;
        conversion.add_ticks(&layout.outline, direction);
        Ok(conversion)
    }

    fn new(from: &SqlType, to: &SqlType, direction: Direction) -> Result<Conversion, Error> {
        use SqlType::{Array, Bigint, Bytes, Date, Decimal, Double, Integer, Map, String, Struct, Time, Timestamp};
        let inner = |from, to| Conversion::new(from, to, direction);
        let reads = direction == Direction::Read;
        Ok(match (from, to) {
            // Each decimal of Protobuf brings its own scale.
            (Decimal { .. }, &Decimal { precision, scale }) if reads => Conversion::Decimal { precision, scale },
            (Decimal { .. }, Decimal { .. }) => Conversion::Same,
            _ if from == to && !from.contains(&|part| matches!(part, Decimal { .. })) => Conversion::Same,
            (Integer | Bigint | Date | Time | Timestamp, Integer | Bigint)
            | (Integer | Bigint, Date | Time | Timestamp | Double) => Conversion::Integer(to.clone()),
            (_, String) if reads && !from.is_compound() && *from != Bytes => Conversion::Text,
            (Array(from), Array(to)) => Conversion::Array(Box::new(inner(from, to)?)),
            (Map(_, from), Map(key, to)) if !reads && **key != String => {
                Conversion::Map(Box::new([Conversion::Parse((**key).clone()), inner(from, to)?]))
            }
            (Map(from_key, from), Map(key, to)) => Conversion::Map(Box::new([inner(from_key, key)?, inner(from, to)?])),
            (Array(entry), Map(key, value)) if reads => match &**entry {
                Struct(pair) if pair.iter().map(|field| field.name.as_str()).eq(["key", "value"]) => {
                    Conversion::Map(Box::new([inner(&pair[0].sql_type, key)?, inner(&pair[1].sql_type, value)?]))
                }
                _ => return Err(mismatch(from, to)),
            },
            (Struct(from), Struct(to)) => Conversion::of_fields(from, to, direction)?,
            _ => return Err(if reads { mismatch(from, to) } else { mismatch(to, from) }),
        })
    }

    fn of_fields(from: &[Field], to: &[Field], direction: Direction) -> Result<Conversion, Error> {
        let (schema, declared) = if direction == Direction::Read { (from, to) } else { (to, from) };
        let mut places: BTreeMap<String, usize> =
            schema.iter().enumerate().rev().map(|(at, of)| (of.name.to_uppercase(), at)).collect();
        places.extend(schema.iter().enumerate().map(|(at, field)| (field.name.clone(), at)));
        let mut steps: Vec<_> = to.iter().map(|_| None).collect();
        for (at, Field { name, .. }) in declared.iter().enumerate() {
            let (source, target) = match (places.get(name), direction) {
                (Some(place), Direction::Read) => (*place, at),
                (None, Direction::Read) => continue,
                (Some(place), Direction::Write) if steps[*place].is_none() => (at, *place),
                (_, Direction::Write) => return Err(Error::invalid("The schema has no such field").within(name)),
            };
            let step = Conversion::new(&from[source].sql_type, &to[target].sql_type, direction);
            steps[target] = Some((name.clone(), source, step.map_err(|error| error.within(name))?));
        }
        Ok(Conversion::Struct(steps))
    }

    /// Microseconds and nanoseconds imply `BIGINT`, as in ksqlDB, so only the outline has their unit.
    fn add_ticks(&mut self, outline: &Outline, direction: Direction) {
        let parts = implied::parts(outline);
        match (&mut *self, implied::unwrapped(outline)) {
            (Conversion::Integer(to), Outline::Ticks(per_ms)) => *self = Conversion::Ticks(to.clone(), *per_ms),
            (Conversion::Array(step), Outline::Array(items)) => step.add_ticks(items, direction),
            (Conversion::Map(_), Outline::Array(entry)) => self.add_ticks(entry, direction),
            (Conversion::Map(steps), _) => steps.iter_mut().zip(parts).for_each(|(step, part)| step.add_ticks(part, direction)),
            (Conversion::Struct(steps), _) => {
                for (target, step) in steps.iter_mut().enumerate() {
                    if let Some((_, source, step)) = step
                        && let Some(part) = parts.get(if direction == Direction::Read { *source } else { target })
                    {
                        step.add_ticks(part, direction);
                    }
                }
            }
            _ => {}
        }
    }

    /// Whether the field `index` of the result gets a value.
    pub fn fills(&self, index: usize) -> bool {
        !matches!(self, Conversion::Struct(steps) if steps[index].is_none())
    }

    /// Converts a value of the type that the plan starts from.
    pub fn apply(&self, value: &Value, allowance: &Allowance) -> Result<Value, Error> {
        Ok(match (self, value) {
            (Conversion::Same, _) | (_, Value::Null) => value.clone(),
            (Conversion::Integer(to), _) => scalar::from_integer(value.as_i64().ok_or_else(|| scalar::not_allowed(value))?, to)?,
            (Conversion::Ticks(to, per_ms), _) => {
                scalar::from_integer(rescaled(value, to, *per_ms).ok_or_else(|| scalar::not_allowed(value))?, to)?
            }
            (Conversion::Decimal { precision, scale }, Value::Decimal(number)) => fit_decimal(number, *precision, *scale)?.into(),
            (Conversion::Text, _) => value.as_i64().map_or_else(|| value.to_string(), |number| number.to_string()).into(),
            (Conversion::Parse(to), _) => cast(value, &SqlType::String, to)?,
            (Conversion::Array(step), Value::Array(items)) => {
                Value::Array(items.iter().map(|item| step.apply(item, allowance)).collect::<Result<_, _>>()?)
            }
            (Conversion::Map(steps), Value::Map(entries)) => {
                map(steps, entries.iter().map(|(key, value)| (key, value)), allowance)?
            }
            (Conversion::Map(steps), Value::Array(entries)) => {
                map(steps, entries.iter().filter_map(Value::as_struct).map(|pair| (&pair[0], &pair[1])), allowance)?
            }
            (Conversion::Struct(steps), Value::Struct(fields)) => {
                allowance.take(steps.len())?;
                let converted = steps.iter().map(|step| match step {
                    Some((name, source, step)) => step.apply(&fields[*source], allowance).map_err(|error| error.within(name)),
                    None => Ok(Value::Null),
                });
                Value::Struct(converted.collect::<Result<_, _>>()?)
            }
            _ => return Err(scalar::not_allowed(value)),
        })
    }
}

/// Converts between ticks and SQL's milliseconds or days. A column of numbers keeps the ticks.
fn rescaled(value: &Value, to: &SqlType, per_ms: i64) -> Option<i64> {
    let number = value.as_i64()?;
    match (value, to) {
        (Value::Time(_) | Value::Timestamp(_), _) => number.checked_mul(per_ms),
        (Value::Date(_), _) => number.checked_mul(per_ms * scalar::DAY_MS),
        (_, SqlType::Time | SqlType::Timestamp) => Some(number.div_euclid(per_ms)),
        (_, SqlType::Date) => Some(number.div_euclid(per_ms * scalar::DAY_MS)),
        _ => Some(number),
    }
}

fn map<'a>(
    [keys, values]: &[Conversion; 2],
    entries: impl Iterator<Item = (&'a Value, &'a Value)>,
    allowance: &Allowance,
) -> Result<Value, Error> {
    let converted = entries.map(|(key, value)| Ok((keys.apply(key, allowance)?, values.apply(value, allowance)?)));
    converted.collect::<Result<Vec<_>, _>>().map(Value::map)
}

fn mismatch(schema: &SqlType, declared: &SqlType) -> Error {
    Error::Invalid(format!("The schema has the type {}, but the statement has {}.", schema.base_name(), declared.base_name()))
}
