//! Writes values as JSON: by a declared type with a [`Template`], or by a registered schema with [`encode`].

use crate::scalar::{self, BASE64};
use crate::{Error, implied};
use base64::Engine;
use bigdecimal::{BigDecimal, ToPrimitive};
use ottla_formats::json::quoted;
use ottla_formats::outline::{Member, Outline, Presence};
use ottla_sql_language::{SqlType, Value, double_to_text, time};
use serde::Serialize;
use serde_json::ser::{CharEscape, CompactFormatter, Formatter, Serializer};
use std::io;

/// The form of dates and times.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Times {
    /// Days or milliseconds, as in records.
    Numbers,
    /// ISO 8601, as in the REST API.
    Texts,
}

/// A type, prepared for writing.
pub enum Template {
    Scalar(Times),
    /// Of an array's items, or of a map's values.
    Collection(Box<Template>),
    /// Each field's name, with its quotes and its colon.
    Struct(Vec<(String, Template)>),
}

impl Template {
    /// The template of a type.
    pub fn of(of: &SqlType, times: Times) -> Template {
        match of {
            SqlType::Array(inner) | SqlType::Map(_, inner) => Template::Collection(Box::new(Template::of(inner, times))),
            SqlType::Struct(fields) => Template::Struct(
                fields.iter().map(|field| (quoted(&field.name) + ":", Template::of(&field.sql_type, times))).collect(),
            ),
            _ => Template::Scalar(times),
        }
    }

    /// Appends a value.
    pub fn write(&self, value: &Value, out: &mut Vec<u8>) {
        match (value, self) {
            (Value::Struct(fields), _) => self.write_fields(fields, out),
            (Value::Array(items), Template::Collection(inner)) => {
                write_list(*b"[]", items.iter(), out, |item, out| inner.write(item, out))
            }
            (Value::Map(entries), Template::Collection(inner)) => write_list(*b"{}", entries.iter(), out, |(key, value), out| {
                write_name(key, out);
                inner.write(value, out);
            }),
            (Value::Date(days), Template::Scalar(Times::Texts)) => put(&time::format_date(*days), out),
            (Value::Time(ms), Template::Scalar(Times::Texts)) => put(&time::format_time(*ms), out),
            (Value::Timestamp(ms), Template::Scalar(Times::Texts)) => put(&time::format_timestamp(*ms), out),
            _ => write_scalar(value, out),
        }
    }

    /// Appends the fields of a struct as an object.
    pub fn write_fields(&self, values: &[Value], out: &mut Vec<u8>) {
        let fields = if let Template::Struct(fields) = self { &fields[..] } else { &[] };
        write_list(*b"{}", fields.iter().zip(values), out, |((name, template), value), out| {
            out.extend_from_slice(name.as_bytes());
            template.write(value, out);
        });
    }
}

/// Appends items with commas between two brackets.
#[inline]
pub fn write_list<T>(
    brackets: [u8; 2],
    items: impl Iterator<Item = T>,
    out: &mut Vec<u8>,
    mut write: impl FnMut(T, &mut Vec<u8>),
) {
    out.push(brackets[0]);
    for (index, item) in items.enumerate() {
        if index > 0 {
            out.push(b',');
        }
        write(item, out);
    }
    out.push(brackets[1]);
}

/// Appends a value of the type that a schema implies. A property that must not be null gets its default, or is left out.
pub fn encode(outline: &Outline, value: &Value, out: &mut Vec<u8>) -> Result<(), Error> {
    let mut failure = None;
    let mut note = |result: Result<(), Error>| failure = failure.take().or(result.err());
    match (outline, value) {
        (Outline::Union(branches), _) => {
            let (at, value) = implied::chosen_branch(branches, value)?.ok_or_else(|| scalar::not_allowed(&Value::Null))?;
            encode(&branches[at].outline, value, out)?;
        }
        (_, Value::Null) if *outline != Outline::Null => return Err(scalar::not_allowed(value)),
        (Outline::Array(inner), Value::Array(items)) => {
            write_list(*b"[]", items.iter(), out, |item, out| note(encode(inner, item, out)))
        }
        (Outline::Map(entry), Value::Map(entries)) if entry[0].outline == Outline::String => {
            write_list(*b"{}", entries.iter(), out, |(key, value), out| {
                write_name(key, out);
                note(encode(&entry[1].outline, value, out));
            });
        }
        (Outline::Map(entry), Value::Map(entries)) => write_list(*b"[]", entries.iter(), out, |(key, value), out| {
            write_list(*b"{}", entry.iter().zip([key, value]), out, |(member, value), out| {
                note(encode_member(member, value, out))
            });
        }),
        (Outline::Record(members), Value::Struct(fields)) => {
            let is_omitted = |member: &Member| {
                member.presence == Presence::Optional && member.default.is_none() && !implied::takes_null(&member.outline)
            };
            let present = members.iter().zip(fields.iter()).filter(|(member, value)| !(value.is_null() && is_omitted(member)));
            write_list(*b"{}", present, out, |(member, value), out| note(encode_member(member, value, out)));
        }
        _ => write_scalar(value, out),
    }
    failure.map_or(Ok(()), Err)
}

fn encode_member(member: &Member, value: &Value, out: &mut Vec<u8>) -> Result<(), Error> {
    put(&member.name, out);
    out.push(b':');
    match &member.default {
        Some(default) if value.is_null() && !implied::takes_null(&member.outline) => out.extend_from_slice(default.as_bytes()),
        _ => encode(&member.outline, value, out).map_err(|error| error.within(&member.name))?,
    }
    Ok(())
}

fn write_name(key: &Value, out: &mut Vec<u8>) {
    match key.as_str() {
        Some(name) => write_string(name, out),
        None => put(&key.to_string(), out),
    }
    out.push(b':');
}

#[inline]
fn write_scalar(value: &Value, out: &mut Vec<u8>) {
    match value {
        Value::Boolean(value) => put(value, out),
        Value::Integer(number) | Value::Date(number) | Value::Time(number) => put(number, out),
        Value::Bigint(number) | Value::Timestamp(number) => put(number, out),
        // Only in this range does Java write a double without an exponent.
        Value::Double(number) if (1e-3..1e7).contains(&number.abs()) => put(number, out),
        Value::Double(number) if number.is_finite() => out.extend_from_slice(double_to_text(*number).as_bytes()),
        Value::Double(number) => put(&double_to_text(*number), out),
        Value::Decimal(number) => write_decimal(number, out),
        Value::String(text) => write_string(text, out),
        Value::Bytes(bytes) => write_string(&BASE64.encode(bytes), out),
        Value::Null | Value::Array(_) | Value::Map(_) | Value::Struct(_) => out.extend_from_slice(b"null"),
    }
}

/// The library converts even a few digits with several allocations.
fn write_decimal(number: &BigDecimal, out: &mut Vec<u8>) {
    let (digits, scale) = number.as_bigint_and_scale();
    let (Some(digits), Ok(scale @ ..=18)) = (digits.to_i64(), u32::try_from(scale)) else {
        return out.extend_from_slice(number.to_plain_string().as_bytes());
    };
    let one = 10u64.pow(scale);
    out.extend((digits < 0).then_some(b'-'));
    put(&(digits.unsigned_abs() / one), out);
    if scale > 0 {
        // A leading 1 keeps the zeros of the fraction, and the point then takes its place.
        let point = out.len();
        put(&(one + digits.unsigned_abs() % one), out);
        out[point] = b'.';
    }
}

fn write_string(text: &str, out: &mut Vec<u8>) {
    // Without an early exit, the compiler tests many bytes at once. `serde_json` tests them one by one.
    if text.bytes().fold(false, |needs_escapes, byte| needs_escapes | (byte < b' ') | (byte == b'"') | (byte == b'\\')) {
        return put(text, out);
    }
    out.push(b'"');
    out.extend_from_slice(text.as_bytes());
    out.push(b'"');
}

#[inline]
fn put(value: &(impl Serialize + ?Sized), out: &mut Vec<u8>) {
    value.serialize(&mut Serializer::with_formatter(out, CapitalHex)).expect("a vector takes each number and each string");
}

/// Escapes control characters as Java's Jackson does, because a key's bytes decide its partition.
struct CapitalHex;

impl Formatter for CapitalHex {
    fn write_char_escape<W: ?Sized + io::Write>(&mut self, out: &mut W, escape: CharEscape) -> io::Result<()> {
        match escape {
            CharEscape::AsciiControl(byte) => write!(out, "\\u{byte:04X}"),
            _ => CompactFormatter.write_char_escape(out, escape),
        }
    }
}
