//! [`Item`]: reads and writes the tags and values of Protobuf's binary encoding.
//!
//! This module knows no schema. Source: <https://protobuf.dev/programming-guides/encoding/>.

use crate::{Budget, Invalid};

/// The highest number that a field may have.
pub const NUMBER_MAX: i32 = (1 << 29) - 1;

/// One encoded value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Item<'a> {
    /// An integer of one to ten bytes.
    Varint(u64),
    /// Eight bytes.
    Fixed64(u64),
    /// Four bytes.
    Fixed32(u32),
    /// A string, a message or packed numbers.
    Bytes(&'a [u8]),
    /// The bytes between the start and the end of a group.
    Group(&'a [u8]),
}

impl<'a> Item<'a> {
    /// The bits of a number, or 0.
    pub fn bits(self) -> u64 {
        match self {
            Item::Varint(bits) | Item::Fixed64(bits) => bits,
            Item::Fixed32(bits) => bits.into(),
            Item::Bytes(_) | Item::Group(_) => 0,
        }
    }

    /// The content of a string, a message or a group. A number has none.
    pub fn bytes(self) -> &'a [u8] {
        match self {
            Item::Bytes(bytes) | Item::Group(bytes) => bytes,
            Item::Varint(_) | Item::Fixed64(_) | Item::Fixed32(_) => &[],
        }
    }

    /// The lowest three bits of the tag.
    pub fn wire_type(self) -> u64 {
        match self {
            Item::Varint(_) => 0,
            Item::Fixed64(_) => 1,
            Item::Bytes(_) => 2,
            Item::Group(_) => 3,
            Item::Fixed32(_) => 5,
        }
    }

    /// Appends this value as the field `number`.
    pub fn write(self, number: i32, out: &mut Vec<u8>) {
        let tag = u64::from(number.unsigned_abs()) << 3;
        write_varint(tag | self.wire_type(), out);
        match self {
            Item::Varint(bits) => write_varint(bits, out),
            Item::Fixed64(bits) => out.extend(bits.to_le_bytes()),
            Item::Fixed32(bits) => out.extend(bits.to_le_bytes()),
            Item::Bytes(bytes) => {
                write_varint(bytes.len() as u64, out);
                out.extend(bytes);
            }
            Item::Group(bytes) => {
                out.extend(bytes);
                write_varint(tag | 4, out);
            }
        }
    }
}

fn write_varint(mut bits: u64, out: &mut Vec<u8>) {
    while bits >= 0x80 {
        out.push(bits as u8 | 0x80);
        bits >>= 7;
    }
    out.push(bits as u8);
}

fn truncated() -> Invalid {
    Invalid::new("the bytes end in the middle of a Protobuf value")
}

/// Takes a varint from the front of `input`.
pub fn varint(input: &mut &[u8]) -> Result<u64, Invalid> {
    let mut bits = 0;
    for shift in (0..64).step_by(7) {
        let byte = *input.split_off_first().ok_or_else(truncated)?;
        bits |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok(bits);
        }
    }
    Err(Invalid::new("a Protobuf varint is longer than 10 bytes"))
}

/// The signed number that `bits` stands for in the zigzag encoding.
pub fn unzigzag(bits: u64) -> i64 {
    (bits >> 1) as i64 ^ -((bits & 1) as i64)
}

fn array<const N: usize>(input: &mut &[u8]) -> Result<[u8; N], Invalid> {
    let (bytes, rest) = input.split_first_chunk().ok_or_else(truncated)?;
    *input = rest;
    Ok(*bytes)
}

/// Takes a value that has no tag and is not a group.
pub fn value<'a>(wire_type: u64, input: &mut &'a [u8]) -> Result<Item<'a>, Invalid> {
    match wire_type {
        0 => varint(input).map(Item::Varint),
        1 => array(input).map(u64::from_le_bytes).map(Item::Fixed64),
        5 => array(input).map(u32::from_le_bytes).map(Item::Fixed32),
        2 => {
            let length = usize::try_from(varint(input)?).map_err(|_| truncated())?;
            input.split_off(..length).map(Item::Bytes).ok_or_else(truncated)
        }
        _ => Err(Invalid::new(format!("a Protobuf tag has the unexpected wire type {wire_type}"))),
    }
}

fn tag(input: &mut &[u8], budget: &mut Budget) -> Result<(i32, u64), Invalid> {
    budget.spend(1)?;
    let tag = varint(input)?;
    match i32::try_from(tag >> 3) {
        Ok(number @ 1..=NUMBER_MAX) => Ok((number, tag & 7)),
        Ok(_) | Err(_) => Err(Invalid::new(format!("a Protobuf tag has the invalid field number {}", tag >> 3))),
    }
}

/// Takes a field's number and value from the front of `input`.
pub fn field<'a>(input: &mut &'a [u8], budget: &mut Budget) -> Result<(i32, Item<'a>), Invalid> {
    let (number, wire_type) = tag(input, budget)?;
    if wire_type != 3 {
        return Ok((number, value(wire_type, input)?));
    }
    let (start, mut open) = (*input, 0_usize);
    loop {
        let length = start.len() - input.len();
        match tag(input, budget)? {
            (_, 3) => open += 1,
            (_, 4) if open > 0 => open -= 1,
            (end, 4) if end == number => return Ok((number, Item::Group(&start[..length]))),
            (_, wire_type) => drop(value(wire_type, input)?),
        }
    }
}
