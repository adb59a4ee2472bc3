//! The bytes of numbers and SQL values in the state, for commands of version 1.
//!
//! ```text
//! number   0x80 + n, or 0x7F - n if negative │ the n lowest bytes, big-endian (0 ≤ n ≤ 8). The bytes sort like the numbers.
//! bytes    number: the length │ the bytes
//! list     number: the count │ the values
//! value    tag │ content
//!
//! tag  0 null       3 INT     number    6 DECIMAL  bytes: "125e-2"    9 DATE       number   12 ARRAY   list
//!      1 false      4 BIGINT  number    7 STRING   bytes: UTF-8      10 TIME       number   13 MAP     count, keys and values
//!      2 true       5 DOUBLE  8 bytes   8 BYTES    bytes             11 TIMESTAMP  number   14 STRUCT  list
//!     15 STRING in a key: each byte of its UTF-8 plus 1, then 0. The bytes sort like the strings.
//! ```
//!
//! Equal keys have equal bytes, so a decimal in a key has no trailing zeros. No encoding is the beginning of another one.

use ottla_sql_language::{BigDecimal, Column, SqlType, Value};

use crate::failure::Failure;

/// Deeper than the values of any type. Only damaged bytes reach it.
const DEPTH_MAX: usize = 256;

pub fn write_number(out: &mut Vec<u8>, number: i64) {
    let magnitude = if number < 0 { !number } else { number };
    let length = 8 - (magnitude.leading_zeros() / 8) as u8;
    out.push(if number < 0 { 0x7f - length } else { 0x80 + length });
    // Appending all eight bytes is one store, while a slice of unknown length is a call.
    let end = out.len() + usize::from(length);
    out.extend_from_slice(&number.wrapping_shl(64 - 8 * u32::from(length)).to_be_bytes());
    out.truncate(end);
}

pub fn write_count(out: &mut Vec<u8>, count: usize) {
    write_number(out, i64::try_from(count).expect("a length in memory"));
}

pub fn write_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    write_count(out, bytes.len());
    out.extend_from_slice(bytes);
}

pub fn write_list(out: &mut Vec<u8>, values: &[Value]) {
    write_count(out, values.len());
    values.iter().for_each(|value| write_value(out, value));
}

fn write_value(out: &mut Vec<u8>, value: &Value) {
    match value {
        Value::Null => out.push(0),
        Value::Boolean(truth) => out.push(1 + u8::from(*truth)),
        Value::Integer(number) => write_number(tagged(out, 3), (*number).into()),
        Value::Bigint(number) => write_number(tagged(out, 4), *number),
        Value::Double(number) => tagged(out, 5).extend_from_slice(&number.to_be_bytes()),
        Value::Decimal(number) => {
            let (digits, scale) = number.as_bigint_and_scale();
            write_bytes(tagged(out, 6), format!("{digits}e{}", -scale).as_bytes());
        }
        Value::String(text) => write_bytes(tagged(out, 7), text.as_bytes()),
        Value::Bytes(bytes) => write_bytes(tagged(out, 8), bytes),
        Value::Date(days) => write_number(tagged(out, 9), (*days).into()),
        Value::Time(time) => write_number(tagged(out, 10), (*time).into()),
        Value::Timestamp(time) => write_number(tagged(out, 11), *time),
        Value::Array(elements) => write_list(tagged(out, 12), elements),
        Value::Map(entries) => {
            write_count(tagged(out, 13), entries.len());
            entries.iter().flat_map(|(key, value)| [key, value]).for_each(|part| write_value(out, part));
        }
        Value::Struct(fields) => write_list(tagged(out, 14), fields),
    }
}

/// Writes the columns of a key, without their count.
#[expect(clippy::wildcard_enum_match_arm, reason = "the other values have one form")]
pub fn write_key(out: &mut Vec<u8>, key: &[Value]) {
    for value in key {
        match value {
            Value::String(text) => {
                tagged(out, 15).extend(text.bytes().map(|byte| byte.wrapping_add(1)));
                out.push(0);
            }
            Value::Decimal(number) => write_value(out, &number.normalized().into()),
            Value::Double(number) if number.is_nan() => write_value(out, &Value::Double(f64::NAN)),
            Value::Array(parts) | Value::Struct(parts) => {
                write_count(tagged(out, if matches!(value, Value::Array(_)) { 12 } else { 14 }), parts.len());
                write_key(out, parts);
            }
            _ => write_value(out, value),
        }
    }
}

fn tagged(out: &mut Vec<u8>, tag: u8) -> &mut Vec<u8> {
    out.push(tag);
    out
}

/// The bytes that are still to read.
pub struct Cursor<'a>(pub &'a [u8]);

impl<'a> Cursor<'a> {
    pub fn byte(&mut self) -> Result<u8, Failure> {
        Ok(self.take(1)?[0])
    }

    pub fn number(&mut self) -> Result<i64, Failure> {
        let (sign, length) = match self.byte()? {
            head @ 0x77..=0x7f => (-1, 0x7f - head),
            head @ 0x80..=0x88 => (0, head - 0x80),
            _ => return Err(Failure::damaged_state()),
        };
        Ok(self.take(length.into())?.iter().fold(sign, |number, byte| number << 8 | i64::from(*byte)))
    }

    /// A number of a smaller type.
    pub fn narrow<T: TryFrom<i64>>(&mut self) -> Result<T, Failure> {
        intact(T::try_from(self.number()?))
    }

    pub fn bytes(&mut self) -> Result<&'a [u8], Failure> {
        let length = self.narrow()?;
        self.take(length)
    }

    /// A count, and so many items.
    pub fn repeated<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T, Failure>) -> Result<Vec<T>, Failure> {
        let count: usize = self.narrow()?;
        let mut items = Vec::with_capacity(count.min(self.0.len()));
        for _ in 0..count {
            items.push(item(self)?);
        }
        Ok(items)
    }

    pub fn list(&mut self) -> Result<Vec<Value>, Failure> {
        self.repeated(|cursor| cursor.value(0))
    }

    /// A list that must have `width` values.
    pub fn row(&mut self, width: usize) -> Result<Vec<Value>, Failure> {
        Some(self.list()?).filter(|row| row.len() == width).ok_or_else(Failure::damaged_state)
    }

    pub fn key(&mut self, columns: &[Column]) -> Result<Vec<Value>, Failure> {
        columns.iter().map(|column| Ok(with_scale(&self.value(0)?, &column.sql_type))).collect()
    }

    fn value(&mut self, depth: usize) -> Result<Value, Failure> {
        let inner = |cursor: &mut Self| if depth < DEPTH_MAX { cursor.value(depth + 1) } else { Err(Failure::damaged_state()) };
        Ok(match self.byte()? {
            0 => Value::Null,
            tag @ (1 | 2) => Value::Boolean(tag == 2),
            3 => Value::Integer(self.narrow()?),
            4 => Value::Bigint(self.number()?),
            5 => Value::Double(f64::from_be_bytes(intact(self.take(8)?.try_into())?)),
            6 => intact(intact(str::from_utf8(self.bytes()?))?.parse::<BigDecimal>())?.into(),
            7 => intact(str::from_utf8(self.bytes()?))?.into(),
            8 => Value::Bytes(self.bytes()?.into()),
            9 => Value::Date(self.narrow()?),
            10 => Value::Time(self.narrow()?),
            11 => Value::Timestamp(self.number()?),
            12 => Value::Array(self.repeated(inner)?.into()),
            13 => Value::Map(self.repeated(|cursor| Ok((inner(cursor)?, inner(cursor)?)))?.into()),
            14 => Value::Struct(self.repeated(inner)?.into()),
            15 => {
                let text: Vec<u8> = self.0.iter().map_while(|byte| byte.checked_sub(1)).collect();
                self.take(text.len() + 1)?;
                intact(str::from_utf8(&text))?.into()
            }
            _ => return Err(Failure::damaged_state()),
        })
    }

    pub fn take(&mut self, length: usize) -> Result<&'a [u8], Failure> {
        self.0.split_off(..length).ok_or_else(Failure::damaged_state)
    }
}

fn intact<T, E>(result: Result<T, E>) -> Result<T, Failure> {
    result.map_err(|_| Failure::damaged_state())
}

/// Gives the decimals in a key their trailing zeros again.
fn with_scale(value: &Value, sql_type: &SqlType) -> Value {
    match (value, sql_type) {
        (Value::Decimal(number), SqlType::Decimal { scale, .. }) => number.with_scale((*scale).into()).into(),
        (Value::Array(elements), SqlType::Array(element)) => {
            Value::array(elements.iter().map(|value| with_scale(value, element)))
        }
        (Value::Struct(values), SqlType::Struct(fields)) => {
            Value::structure(values.iter().zip(fields.iter()).map(|(value, field)| with_scale(value, &field.sql_type)))
        }
        _ => value.clone(),
    }
}
