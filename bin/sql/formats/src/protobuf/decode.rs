//! Decodes a Protobuf message to the type that its outline implies.
//!
//! Unknown fields are skipped. Of a field that comes twice the last value counts, and the pieces of a message are merged. Source:
//! <https://protobuf.dev/programming-guides/encoding/>.

use super::{well_known, wire_type, zero};
use crate::limits::Allowance;
use crate::{Error, implied, scalar};
use ottla_formats::outline::{Integer, Member, Outline, Presence};
use ottla_sql_language::Value;
use protox::prost_reflect::prost::DecodeError;
use protox::prost_reflect::prost::encoding::{self, DecodeContext, WireType};

impl From<DecodeError> for Error {
    fn from(error: DecodeError) -> Error {
        Error::invalid(format_args!("The record is not valid: {error}"))
    }
}

/// One occurrence of a field.
struct Piece<'a> {
    number: u32,
    /// The place among all pieces of the message.
    order: usize,
    wire_type: WireType,
    /// The value, without a tag or a length.
    bytes: &'a [u8],
}

/// Decodes a whole key or value.
pub fn decode(outline: &Outline, mut payload: &[u8]) -> Result<Value, Error> {
    single(outline, &mut payload, &Allowance::default())
}

/// The pieces of a message, sorted by number.
fn split<'a>(mut rest: &'a [u8], allowance: &Allowance) -> Result<Vec<Piece<'a>>, Error> {
    let mut pieces = Vec::new();
    while !rest.is_empty() {
        allowance.take(1)?;
        let (number, wire_type) = encoding::decode_key(&mut rest)?;
        let start = rest;
        encoding::skip_field(wire_type, number, &mut rest, DecodeContext::default())?;
        let mut bytes = &start[..start.len() - rest.len()];
        if wire_type == WireType::LengthDelimited {
            encoding::decode_varint(&mut bytes)?;
        }
        pieces.push(Piece { number, order: pieces.len(), wire_type, bytes });
    }
    pieces.sort_by_key(|piece| piece.number);
    Ok(pieces)
}

fn pieces_of<'p, 'a>(member: &Member, all: &'p [Piece<'a>]) -> &'p [Piece<'a>] {
    &all[all.partition_point(|piece| piece.number < member.number)..all.partition_point(|piece| piece.number <= member.number)]
}

fn fields(members: &[Member], bytes: &[u8], allowance: &Allowance) -> Result<Vec<Value>, Error> {
    let all = split(bytes, allowance)?;
    let counted = |member| {
        let value = field(member, &all, allowance)?;
        allowance.take(cost(&member.outline, &value)).map(|()| value)
    };
    members.iter().map(|member| counted(member).map_err(|error| error.within(&member.name))).collect()
}

/// The name of an enum's symbol can be long, though the record has one byte for it, or none.
fn cost(outline: &Outline, value: &Value) -> usize {
    if matches!(outline, Outline::Enum(_)) { 1 + value.size_bytes() / size_of::<Value>() } else { 1 }
}

fn field(member: &Member, all: &[Piece<'_>], allowance: &Allowance) -> Result<Value, Error> {
    let (outline, pieces) = (&member.outline, pieces_of(member, all));
    match (outline, pieces) {
        (Outline::Union(branches), _) => {
            allowance.take(branches.len())?;
            let set = branches.iter().enumerate().filter_map(|(at, branch)| Some((pieces_of(branch, all).last()?.order, at)));
            let Some((_, at)) = set.max() else { return Ok(Value::Null) };
            let value = field(&branches[at], all, allowance)?;
            allowance.take(cost(&branches[at].outline, &value))?;
            Ok(implied::union_value(branches, at, value))
        }
        (Outline::Array(inner), _) => repeated(inner, pieces, allowance),
        (Outline::Map(entry), _) => {
            let pair = |piece| {
                let mut pair = fields(&entry[..], content(outline, piece)?, allowance)?;
                Ok((pair.swap_remove(0), pair.swap_remove(0)))
            };
            pieces.iter().map(pair).collect::<Result<Vec<_>, _>>().map(Value::map)
        }
        (_, []) => Ok(if member.presence == Presence::Implicit { zero(outline) } else { Value::Null }),
        (Outline::Record(_), [_, _, ..]) => {
            let merged = pieces.iter().map(|piece| content(outline, piece)).collect::<Result<Vec<_>, _>>()?.concat();
            allowance.take(merged.len() / size_of::<Value>())?;
            single(outline, &mut &merged[..], allowance)
        }
        (_, [.., last]) => single(outline, &mut content(outline, last)?, allowance),
    }
}

fn repeated(outline: &Outline, pieces: &[Piece<'_>], allowance: &Allowance) -> Result<Value, Error> {
    let mut items = Vec::new();
    let mut add = |bytes: &mut &[u8]| {
        let item = single(outline, bytes, allowance)?;
        allowance.take(cost(outline, &item)).map(|()| items.push(item))
    };
    for piece in pieces {
        if piece.wire_type == WireType::LengthDelimited && piece.wire_type != wire_type(outline) {
            let mut packed = piece.bytes;
            while !packed.is_empty() {
                add(&mut packed)?;
            }
        } else {
            add(&mut content(outline, piece)?)?;
        }
    }
    Ok(Value::Array(items.into()))
}

fn content<'a>(outline: &Outline, piece: &Piece<'a>) -> Result<&'a [u8], Error> {
    encoding::check_wire_type(wire_type(outline), piece.wire_type)?;
    Ok(piece.bytes)
}

/// Takes a number from the front of `bytes`, or reads all of them as a string or a message.
fn single(outline: &Outline, bytes: &mut &[u8], allowance: &Allowance) -> Result<Value, Error> {
    macro_rules! take {
        ($kind:ident) => {{
            let mut number = Default::default();
            encoding::$kind::merge(wire_type(outline), &mut number, bytes, DecodeContext::default())?;
            number
        }};
    }
    Ok(match outline {
        Outline::Boolean => Value::Boolean(take!(bool)),
        Outline::Integer(Integer::Int32) => Value::Integer(take!(int32)),
        Outline::Integer(Integer::Sint32) => Value::Integer(take!(sint32)),
        Outline::Integer(Integer::Sfixed32) => Value::Integer(take!(sfixed32)),
        Outline::Integer(Integer::Uint32) => Value::Bigint(take!(uint32).into()),
        Outline::Integer(Integer::Fixed32) => Value::Bigint(take!(fixed32).into()),
        // As in Java, the upper half of the unsigned numbers is negative. So a query can pass them on.
        Outline::Integer(Integer::Int64 | Integer::Uint64) => Value::Bigint(take!(int64)),
        Outline::Integer(Integer::Sfixed64 | Integer::Fixed64) => Value::Bigint(take!(sfixed64)),
        Outline::Integer(Integer::Sint64) => Value::Bigint(take!(sint64)),
        Outline::Float => Value::Double(take!(float).into()),
        Outline::Double => Value::Double(take!(double)),
        Outline::Enum(symbols) => {
            let number = take!(int32);
            implied::symbol_name(symbols, number).unwrap_or_else(|| number.to_string().into())
        }
        Outline::String => scalar::from_utf8(bytes),
        Outline::Bytes(_) => Value::Bytes((*bytes).into()),
        Outline::Record(members) => Value::structure(fields(members, bytes, allowance)?),
        Outline::Wrapper(member) => field(member, &split(bytes, allowance)?, allowance)?,
        Outline::Date | Outline::Time | Outline::Timestamp | Outline::Decimal { .. } => well_known::decode(outline, bytes)?,
        Outline::Null | Outline::Ticks(_) | Outline::Array(_) | Outline::Map(_) | Outline::Union(_) => Value::Null,
    })
}
