//! [`Scalar`]: converts numbers, booleans and strings between their encoding and their value.
//!
//! This module knows neither messages nor the names of enum values. Source: <https://protobuf.dev/programming-guides/encoding/>.

use super::wire::{Item, unzigzag};
use protox::prost_reflect::prost_types::field_descriptor_proto::Type;
use std::ops::RangeInclusive;

/// A decoded value.
#[derive(Clone, Copy, Debug)]
pub enum Scalar<'a> {
    /// A `bool`.
    Bool(bool),
    /// An integer of 32 bits, or an enum value.
    Short(i64),
    /// An integer of 64 bits.
    Long(i128),
    /// A `float`.
    Float(f32),
    /// A `double`.
    Double(f64),
    /// A `string`, `bytes` or an encoded message.
    Bytes(&'a [u8]),
}

impl<'a> Scalar<'a> {
    /// The value of `item` in a field of the type `kind`.
    pub fn of(kind: Type, item: Item<'a>) -> Scalar<'a> {
        let bits = item.bits();
        match kind {
            Type::Bool => Scalar::Bool(bits != 0),
            Type::Int32 | Type::Sfixed32 | Type::Enum => Scalar::Short((bits as i32).into()),
            Type::Uint32 | Type::Fixed32 => Scalar::Short((bits as u32).into()),
            Type::Sint32 => Scalar::Short(unzigzag((bits as u32).into())),
            Type::Int64 | Type::Sfixed64 => Scalar::Long((bits as i64).into()),
            Type::Uint64 | Type::Fixed64 => Scalar::Long(bits.into()),
            Type::Sint64 => Scalar::Long(unzigzag(bits).into()),
            Type::Float => Scalar::Float(f32::from_bits(bits as u32)),
            Type::Double => Scalar::Double(f64::from_bits(bits)),
            Type::String | Type::Bytes | Type::Message | Type::Group => Scalar::Bytes(item.bytes()),
        }
    }
}

/// The encoding of these bits for the type `kind`. With 0 it is the type's empty value.
pub fn item(kind: Type, bits: u64) -> Item<'static> {
    match kind {
        Type::Bool | Type::Enum | Type::Int32 | Type::Int64 | Type::Uint32 | Type::Uint64 => Item::Varint(bits),
        Type::Sint32 | Type::Sint64 => Item::Varint((bits << 1) ^ ((bits as i64) >> 63) as u64),
        Type::Fixed32 | Type::Sfixed32 | Type::Float => Item::Fixed32(bits as u32),
        Type::Fixed64 | Type::Sfixed64 | Type::Double => Item::Fixed64(bits),
        Type::String | Type::Bytes | Type::Message => Item::Bytes(&[]),
        Type::Group => Item::Group(&[]),
    }
}

/// The values of an integer type or an enum.
pub fn integer_range(kind: Type) -> Option<RangeInclusive<i128>> {
    match kind {
        Type::Int32 | Type::Sint32 | Type::Sfixed32 | Type::Enum => Some(i32::MIN.into()..=i32::MAX.into()),
        Type::Int64 | Type::Sint64 | Type::Sfixed64 => Some(i64::MIN.into()..=i64::MAX.into()),
        Type::Uint32 | Type::Fixed32 => Some(0..=u32::MAX.into()),
        Type::Uint64 | Type::Fixed64 => Some(0..=u64::MAX.into()),
        Type::Bool | Type::Float | Type::Double | Type::String | Type::Bytes | Type::Message | Type::Group => None,
    }
}

/// The value of a boolean as an option may spell it.
pub fn boolean(word: &str) -> Option<bool> {
    match word {
        "true" | "True" | "t" | "1" => Some(true),
        "false" | "False" | "f" | "0" => Some(false),
        _ => None,
    }
}

/// The encoding of a number or a boolean that is written as `word`. `None` means that it does not fit the type.
pub fn encode(kind: Type, word: &str) -> Option<Item<'static>> {
    let bits = if kind == Type::Bool {
        boolean(word)?.into()
    } else if kind == Type::Float {
        word.parse::<f32>().ok()?.to_bits().into()
    } else if kind == Type::Double {
        word.parse::<f64>().ok()?.to_bits()
    } else {
        word.parse::<i128>().ok().filter(|number| integer_range(kind).is_some_and(|range| range.contains(number)))? as u64
    };
    Some(item(kind, bits))
}

/// The keyword of a type, such as `int32`.
pub fn keyword(kind: Type) -> String {
    kind.as_str_name().trim_start_matches("TYPE_").to_ascii_lowercase()
}
