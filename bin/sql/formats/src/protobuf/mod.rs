//! The formats `PROTOBUF` and `PROTOBUF_NOSR`. The crate `prost` reads and writes tags and values, and an outline guides it.
//!
//! The dynamic messages of `prost-reflect` do not fit here: they keep maps in a random order, and have no limit of memory.

mod decode;
mod encode;
mod generate;
mod well_known;

pub use decode::decode;
pub use encode::encode;
pub use generate::generate;

use ottla_formats::outline::{Integer, Outline};
use ottla_sql_language::Value;
use protox::prost_reflect::prost::encoding::WireType;

/// The wire type of a single value.
fn wire_type(outline: &Outline) -> WireType {
    match outline {
        Outline::Float | Outline::Integer(Integer::Fixed32 | Integer::Sfixed32) => WireType::ThirtyTwoBit,
        Outline::Double | Outline::Integer(Integer::Fixed64 | Integer::Sfixed64) => WireType::SixtyFourBit,
        Outline::Boolean | Outline::Integer(_) | Outline::Enum(_) => WireType::Varint,
        _ => WireType::LengthDelimited,
    }
}

/// The value of a plain proto3 field that a message lacks. For a message it is null.
fn zero(outline: &Outline) -> Value {
    match outline {
        Outline::Boolean => false.into(),
        Outline::Integer(Integer::Int32 | Integer::Sint32 | Integer::Sfixed32) => Value::Integer(0),
        Outline::Integer(_) => Value::Bigint(0),
        Outline::Float | Outline::Double => Value::Double(0.0),
        Outline::String => "".into(),
        Outline::Bytes(_) => Value::Bytes(std::sync::Arc::default()),
        Outline::Enum(symbols) => crate::implied::symbol_name(symbols, 0).unwrap_or_default(),
        _ => Value::Null,
    }
}
