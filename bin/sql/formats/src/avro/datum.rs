//! Converts between SQL's values and the Avro library's values of a plain schema.

use crate::limits::{AVRO_BYTES_MAX, Allowance};
use crate::{Error, implied, scalar};
use apache_avro::types::Value as Datum;
use ottla_formats::outline::{Member, Outline};
use ottla_sql_language::{SqlType, Value, fit_decimal};

/// The name of a field in a plain schema.
pub fn field_name(index: usize) -> String {
    format!("f{index}")
}

/// Whether the plain schema puts each branch into a record, which adds no bytes. Else two branches could have one plain type.
pub fn has_boxes(branches: &[Member]) -> bool {
    branches.iter().filter(|branch| !matches!(branch.outline, Outline::Null)).nth(1).is_some()
}

/// The value of a decoded datum.
pub fn to_value(outline: &Outline, datum: Datum, allowance: &Allowance) -> Result<Value, Error> {
    allowance.take(1)?;
    Ok(match (outline, datum) {
        (Outline::Date, Datum::Int(days)) => Value::Date(days),
        (Outline::Time, Datum::Int(ms)) => scalar::from_integer(ms.into(), &SqlType::Time)?,
        (Outline::Timestamp, Datum::Long(ms)) => Value::Timestamp(ms),
        (Outline::Enum(symbols), Datum::Int(number)) => {
            let name = implied::symbol_name(symbols, number).ok_or_else(|| scalar::not_allowed(&number.into()))?;
            allowance.take(name.size_bytes() / size_of::<Value>())?;
            name
        }
        (Outline::Decimal { scale, .. }, Datum::Bytes(digits) | Datum::Fixed(_, digits)) => {
            scalar::from_unscaled(&digits, (*scale).into())?
        }
        (Outline::Array(inner), Datum::Array(items)) => {
            Value::Array(items.into_iter().map(|item| to_value(inner, item, allowance)).collect::<Result<_, _>>()?)
        }
        (Outline::Map(entry), Datum::Array(entries)) => {
            let pair = |datum| to_fields(&entry[..], datum, allowance).map(|mut pair| (pair.swap_remove(0), pair.swap_remove(0)));
            Value::map(entries.into_iter().map(pair).collect::<Result<Vec<_>, _>>()?)
        }
        (Outline::Record(members), datum) => Value::structure(to_fields(members, datum, allowance)?),
        (Outline::Union(branches), Datum::Union(at, datum)) if has_boxes(branches) => {
            allowance.take(branches.len())?;
            implied::union_value(branches, at as usize, to_fields(&branches[at as usize..], *datum, allowance)?.swap_remove(0))
        }
        (Outline::Union(branches), Datum::Union(at, datum)) => to_value(&branches[at as usize].outline, *datum, allowance)?,
        (_, Datum::Boolean(value)) => value.into(),
        (_, Datum::Int(number)) => number.into(),
        (_, Datum::Long(number)) => number.into(),
        (_, Datum::Float(number)) => f64::from(number).into(),
        (_, Datum::Double(number)) => number.into(),
        (_, Datum::String(text)) => text.into(),
        (_, Datum::Bytes(bytes) | Datum::Fixed(_, bytes)) => bytes.into(),
        _ => Value::Null,
    })
}

fn to_fields(members: &[Member], datum: Datum, allowance: &Allowance) -> Result<Vec<Value>, Error> {
    let Datum::Record(fields) = datum else { return Err(Error::invalid("The value is no Avro record")) };
    let pairs = members.iter().zip(fields);
    pairs
        .map(|(member, (_, datum))| to_value(&member.outline, datum, allowance).map_err(|error| error.within(&member.name)))
        .collect()
}

/// The datum for a value of the type that `outline` implies.
pub fn from_value(outline: &Outline, value: &Value) -> Result<Datum, Error> {
    Ok(match (outline, value) {
        (Outline::Union(branches), _) => {
            let (at, value) = implied::chosen_branch(branches, value)?.ok_or_else(|| scalar::not_allowed(&Value::Null))?;
            let datum =
                if has_boxes(branches) { record(&branches[at..], [value]) } else { from_value(&branches[at].outline, value) };
            Datum::Union(at as u32, Box::new(datum?))
        }
        (Outline::Null, Value::Null) => Datum::Null,
        (Outline::Boolean, Value::Boolean(value)) => Datum::Boolean(*value),
        (Outline::Integer(_) | Outline::Date | Outline::Time, Value::Integer(n) | Value::Date(n) | Value::Time(n)) => {
            Datum::Int(*n)
        }
        (Outline::Integer(_) | Outline::Ticks(_) | Outline::Timestamp, Value::Bigint(number) | Value::Timestamp(number)) => {
            Datum::Long(*number)
        }
        (Outline::Float, Value::Double(number)) => Datum::Float(*number as f32),
        (Outline::Double, Value::Double(number)) => Datum::Double(*number),
        (Outline::String, Value::String(text)) => Datum::String(text.as_str().to_owned()),
        (Outline::Enum(symbols), _) => Datum::Int(implied::symbol_number(symbols, value)?),
        (Outline::Bytes(None), Value::Bytes(bytes)) => Datum::Bytes(bytes.to_vec()),
        (Outline::Bytes(Some(size)), Value::Bytes(bytes)) if bytes.len() == *size => Datum::Fixed(*size, bytes.to_vec()),
        (Outline::Decimal { precision, scale, size }, Value::Decimal(number)) => {
            let digits = fit_decimal(number, *precision, *scale)?.into_bigint_and_exponent().0.to_signed_bytes_be();
            decimal(digits, *size).ok_or_else(|| scalar::not_allowed(value))?
        }
        (Outline::Array(inner), Value::Array(items)) => {
            Datum::Array(items.iter().map(|item| from_value(inner, item)).collect::<Result<_, _>>()?)
        }
        (Outline::Map(entry), Value::Map(entries)) => {
            Datum::Array(entries.iter().map(|(key, value)| record(&entry[..], [key, value])).collect::<Result<_, _>>()?)
        }
        (Outline::Record(members), Value::Struct(fields)) => record(members, fields.iter())?,
        _ => return Err(scalar::not_allowed(value)),
    })
}

fn decimal(digits: Vec<u8>, size: Option<usize>) -> Option<Datum> {
    let Some(size) = size else { return Some(Datum::Bytes(digits)) };
    let padding = size.checked_sub(digits.len()).filter(|_| size <= AVRO_BYTES_MAX)?;
    let sign = if *digits.first()? >= 0x80 { 0xff } else { 0 };
    Some(Datum::Fixed(size, std::iter::repeat_n(sign, padding).chain(digits).collect()))
}

/// A field that can't be null takes its default in place of null.
fn record<'a>(members: &[Member], values: impl IntoIterator<Item = &'a Value>) -> Result<Datum, Error> {
    let mut fields = Vec::new();
    for (Member { name, outline, default, .. }, value) in members.iter().zip(values) {
        let datum = match default {
            Some(default) if value.is_null() && !implied::takes_null(outline) => {
                implied::default_value(outline, default).and_then(|default| from_value(outline, &default))
            }
            _ => from_value(outline, value),
        };
        fields.push((field_name(fields.len()), datum.map_err(|error| error.within(name))?));
    }
    Ok(Datum::Record(fields))
}
