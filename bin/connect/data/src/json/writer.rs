//! Writes values as JSON, with the numbers and escapes of Java's Jackson.

use crate::error::misfit;
use crate::logical::{DECIMAL, VARIABLE_DECIMAL, decimal_text, java_decimal_text};
use crate::text::float_text;
use crate::{DataError, Field, Schema, Type, Value};
use base64::prelude::{BASE64_STANDARD, Engine};

/// The choices in writing JSON.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Style {
    /// Decimals are numbers, and not bytes in base64.
    pub numeric_decimals: bool,
    /// So are Debezium's decimals without a fixed scale, which a converter writes as structs.
    pub numeric_variable_decimals: bool,
    /// A null becomes the default of its schema.
    pub replaces_null: bool,
}

/// Appends a value, without its schema.
pub fn write(out: &mut Vec<u8>, schema: Option<&Schema>, value: &Value, style: Style) -> Result<(), DataError> {
    let Some(schema) = schema else { return write_any(out, value, style) };
    let value = schema.or_default(value, style.replaces_null);
    match (schema.kind(), value) {
        (Type::String, Value::String(text)) => write_string(out, text),
        (Type::Int32, Value::Int32(number)) => write_integer(out, (*number).into()),
        (Type::Int64, Value::Int64(number)) => write_integer(out, *number),
        (_, Value::Null) if schema.is_optional() => out.extend_from_slice(b"null"),
        (Type::Bytes, Value::Bytes(bytes)) if style.numeric_decimals && schema.name() == Some(DECIMAL) => {
            out.extend_from_slice(java_decimal_text(schema, bytes)?.as_bytes());
        }
        (_, Value::Struct(_)) if style.numeric_variable_decimals && schema.name() == Some(VARIABLE_DECIMAL) => {
            out.extend_from_slice(decimal_text(schema, value)?.unwrap_or_default().as_bytes());
        }
        (Type::Array(inner), Value::Array(items)) => write_array(out, Some(inner), items, style)?,
        (Type::Map(keys, values), Value::Map(entries)) => write_map(out, Some((keys, values)), entries, style)?,
        (Type::Struct(fields), Value::Struct(row)) if fields.len() == row.values().len() => {
            write_struct(out, schema, row.values(), style)?;
        }
        (Type::Boolean, Value::Boolean(_))
        | (Type::Int8, Value::Int8(_))
        | (Type::Int16, Value::Int16(_))
        | (Type::Float32, Value::Float32(_))
        | (Type::Float64, Value::Float64(_))
        | (Type::Bytes, Value::Bytes(_)) => write_any(out, value, style)?,
        _ => return Err(misfit(schema, value)),
    }
    Ok(())
}

/// The text of a value that has no structs.
pub fn text(value: &Value) -> String {
    let mut out = Vec::new();
    write_any(&mut out, value, Style::default()).expect("only a struct can differ from a schema");
    String::from_utf8_lossy(&out).into_owned()
}

fn write_any(out: &mut Vec<u8>, value: &Value, style: Style) -> Result<(), DataError> {
    match value {
        Value::Null => out.extend_from_slice(b"null"),
        Value::Boolean(truth) => out.extend_from_slice(if *truth { b"true" } else { b"false" }),
        Value::Int8(_) | Value::Int16(_) | Value::Int32(_) | Value::Int64(_) => {
            write_integer(out, value.as_i64().unwrap_or_default())
        }
        Value::Float32(number) if number.is_finite() => out.extend_from_slice(float_text(*number).as_bytes()),
        Value::Float64(number) if number.is_finite() => out.extend_from_slice(float_text(*number).as_bytes()),
        Value::Float32(_) | Value::Float64(_) => write_string(out, &value.to_string()),
        Value::Number(digits) => out.extend_from_slice(digits.as_bytes()),
        Value::String(text) => write_string(out, text),
        Value::Bytes(bytes) => write_string(out, &BASE64_STANDARD.encode(bytes)),
        Value::Array(items) => write_array(out, None, items, style)?,
        Value::Map(entries) => write_map(out, None, entries, style)?,
        Value::Struct(row) => write_struct(out, row.schema(), row.values(), style)?,
    }
    Ok(())
}

fn write_integer(out: &mut Vec<u8>, number: i64) {
    out.extend_from_slice(itoa::Buffer::new().format(number).as_bytes());
}

fn write_array(out: &mut Vec<u8>, schema: Option<&Schema>, items: &[Value], style: Style) -> Result<(), DataError> {
    out.push(b'[');
    for (index, item) in items.iter().enumerate() {
        out.extend((index > 0).then_some(b','));
        write(out, schema, item, style)?;
    }
    out.push(b']');
    Ok(())
}

/// A map whose keys are not strings is an array of pairs.
fn write_map(
    out: &mut Vec<u8>,
    schemas: Option<(&Schema, &Schema)>,
    entries: &[(Value, Value)],
    style: Style,
) -> Result<(), DataError> {
    let (keys, values) = schemas.unzip();
    let is_object = keys.is_none_or(|keys| *keys.kind() == Type::String) && entries.iter().all(|(key, _)| key.as_str().is_some());
    out.push(if is_object { b'{' } else { b'[' });
    for (index, (key, value)) in entries.iter().enumerate() {
        out.extend((index > 0).then_some(b','));
        out.extend((!is_object).then_some(b'['));
        write(out, keys, key, style)?;
        out.push(if is_object { b':' } else { b',' });
        write(out, values, value, style)?;
        out.extend((!is_object).then_some(b']'));
    }
    out.push(if is_object { b'}' } else { b']' });
    Ok(())
}

fn write_struct(out: &mut Vec<u8>, schema: &Schema, values: &[Value], style: Style) -> Result<(), DataError> {
    out.push(b'{');
    for ((field, label), value) in schema.fields().iter().zip(schema.json_labels()).zip(values) {
        out.extend_from_slice(label);
        write(out, Some(&field.schema), value, style).map_err(|error| error.in_field(&field.name))?;
    }
    out.push(b'}');
    Ok(())
}

/// For each field, its comma, name and colon.
pub fn labels(fields: &[Field]) -> Vec<Vec<u8>> {
    let label = |(index, field): (usize, &Field)| {
        let mut label = if index == 0 { Vec::new() } else { vec![b','] };
        write_string(&mut label, &field.name);
        label.push(b':');
        label
    };
    fields.iter().enumerate().map(label).collect()
}

/// Appends a string with its quotes. Characters beyond U+FFFF become two escapes.
pub fn write_string(out: &mut Vec<u8>, text: &str) {
    out.push(b'"');
    // Without an early exit, the compiler tests many bytes at once.
    if text.bytes().fold(false, |found, byte| found | needs_escape(byte)) {
        write_escaped(out, text);
    } else {
        out.extend_from_slice(text.as_bytes());
    }
    out.push(b'"');
}

fn needs_escape(byte: u8) -> bool {
    !(0x20..0xf0).contains(&byte) | (byte == b'"') | (byte == b'\\')
}

fn write_escaped(out: &mut Vec<u8>, mut text: &str) {
    loop {
        let (plain, rest) = text.split_at(text.bytes().position(needs_escape).unwrap_or(text.len()));
        out.extend_from_slice(plain.as_bytes());
        let Some(letter) = rest.chars().next() else { return };
        match letter {
            '"' | '\\' => out.extend_from_slice(&[b'\\', letter as u8]),
            '\x08' => out.extend_from_slice(b"\\b"),
            '\t' => out.extend_from_slice(b"\\t"),
            '\n' => out.extend_from_slice(b"\\n"),
            '\x0c' => out.extend_from_slice(b"\\f"),
            '\r' => out.extend_from_slice(b"\\r"),
            _ => letter.encode_utf16(&mut [0; 2]).iter().for_each(|unit| out.extend(format!("\\u{unit:04X}").bytes())),
        }
        text = &rest[letter.len_utf8()..];
    }
}
