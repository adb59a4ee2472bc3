//! Encodes a value as a Protobuf message.
//!
//! A key's bytes decide its partition, so they are those of Google's libraries: fields in the order of their numbers, no plain
//! field that is zero, and packed numbers. A null field is left out, and a null item becomes zero or an empty message.

use super::{well_known, wire_type, zero};
use crate::{Error, implied, scalar};
use ottla_formats::outline::{Integer, Member, Outline, Presence};
use ottla_sql_language::Value;
use protox::prost_reflect::prost::encoding::{self, WireType};

/// Appends the content of a message.
pub fn encode(outline: &Outline, value: &Value, out: &mut Vec<u8>) -> Result<(), Error> {
    match outline {
        Outline::Record(members) => fields(members, value.as_struct().unwrap_or_default(), out),
        Outline::Wrapper(member) => field(member, value, out),
        // An empty message is no valid date.
        Outline::Date if value.is_null() => encode(outline, &Value::Date(0), out),
        _ if value.is_null() => Ok(()),
        _ => well_known::encode(value).map(|bytes| out.extend(bytes)).ok_or_else(|| scalar::not_allowed(value)),
    }
}

fn fields<'a>(members: &[Member], values: impl IntoIterator<Item = &'a Value>, out: &mut Vec<u8>) -> Result<(), Error> {
    let mut set = Vec::with_capacity(members.len());
    for (member, value) in members.iter().zip(values) {
        if let Outline::Union(branches) = &member.outline {
            let chosen = implied::chosen_branch(branches, value).map_err(|error| error.within(&member.name))?;
            set.extend(chosen.map(|(at, value)| (&branches[at], value)));
        } else {
            set.push((member, value));
        }
    }
    set.sort_by_key(|(member, _)| member.number);
    set.into_iter().try_for_each(|(member, value)| field(member, value, out).map_err(|error| error.within(&member.name)))
}

fn field(member: &Member, value: &Value, out: &mut Vec<u8>) -> Result<(), Error> {
    let number = member.number;
    match (&member.outline, value) {
        (_, Value::Null) if member.presence == Presence::Required => Err(scalar::not_allowed(value)),
        (_, Value::Null) => Ok(()),
        (Outline::Array(inner), Value::Array(items)) if wire_type(inner) == WireType::LengthDelimited || items.is_empty() => {
            items.iter().try_for_each(|item| single(inner, number, item, out))
        }
        (Outline::Array(inner), Value::Array(items)) => delimited(number, out, |packed| {
            items.iter().try_for_each(|item| {
                // A packed number has no tag. That of field 1 is one byte.
                let start = packed.len();
                single(inner, 1, item, packed)?;
                packed.remove(start);
                Ok(())
            })
        }),
        (Outline::Map(entry), Value::Map(entries)) => {
            entries.iter().try_for_each(|(key, value)| delimited(number, out, |out| fields(&entry[..], [key, value], out)))
        }
        (outline, _) if member.presence == Presence::Implicit && *value == zero(outline) => Ok(()),
        (outline, _) => single(outline, number, value, out),
    }
}

fn single(outline: &Outline, number: u32, value: &Value, out: &mut Vec<u8>) -> Result<(), Error> {
    let (integer, fraction) = (value.as_i64().unwrap_or(0), || value.as_f64().unwrap_or(0.0));
    let unsigned = || u32::try_from(integer).map_err(|_| scalar::not_allowed(value));
    match outline {
        Outline::Boolean => encoding::bool::encode(number, &value.as_bool().unwrap_or(false), out),
        Outline::Integer(Integer::Int32 | Integer::Int64 | Integer::Uint64) => encoding::int64::encode(number, &integer, out),
        Outline::Integer(Integer::Sint32 | Integer::Sint64) => encoding::sint64::encode(number, &integer, out),
        Outline::Integer(Integer::Uint32) => encoding::uint32::encode(number, &unsigned()?, out),
        Outline::Integer(Integer::Fixed32) => encoding::fixed32::encode(number, &unsigned()?, out),
        Outline::Integer(Integer::Sfixed32) => encoding::sfixed32::encode(number, &(integer as i32), out),
        Outline::Integer(Integer::Fixed64 | Integer::Sfixed64) => encoding::sfixed64::encode(number, &integer, out),
        Outline::Float => encoding::float::encode(number, &(fraction() as f32), out),
        Outline::Double => encoding::double::encode(number, &fraction(), out),
        Outline::Enum(symbols) => encoding::int32::encode(number, &implied::symbol_number(symbols, value)?, out),
        Outline::String => put_bytes(number, value.as_str().unwrap_or_default().as_bytes(), out),
        Outline::Bytes(_) => put_bytes(number, value.as_bytes().unwrap_or_default(), out),
        _ => delimited(number, out, |out| encode(outline, value, out))?,
    }
    Ok(())
}

fn delimited(number: u32, out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>) -> Result<(), Error>) -> Result<(), Error> {
    let mut content = Vec::new();
    write(&mut content).map(|()| put_bytes(number, &content, out))
}

fn put_bytes(number: u32, bytes: &[u8], out: &mut Vec<u8>) {
    encoding::encode_key(number, WireType::LengthDelimited, out);
    encoding::encode_varint(bytes.len() as u64, out);
    out.extend_from_slice(bytes);
}
