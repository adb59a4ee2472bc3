//! Writes a value in Avro's binary encoding, for the schema that `export` makes.

use crate::error::misfit;
use crate::{DataError, Schema, Type, Value};

/// Appends a whole key or value.
pub fn encode(out: &mut Vec<u8>, schema: &Schema, value: &Value, replaces_null: bool) -> Result<(), DataError> {
    match (schema.kind(), value) {
        // Confluent's serializers write such a value without its length.
        (Type::Bytes, Value::Bytes(bytes)) if !schema.is_optional() => out.extend_from_slice(bytes),
        _ => write(out, schema, value, replaces_null)?,
    }
    Ok(())
}

fn write(out: &mut Vec<u8>, schema: &Schema, value: &Value, replaces_null: bool) -> Result<(), DataError> {
    let value = schema.or_default(value, replaces_null);
    if schema.is_optional() {
        let is_second_branch = value.is_null() == schema.default().is_some();
        write_long(out, is_second_branch.into());
    }
    match (schema.kind(), value) {
        (_, Value::Null) if schema.is_optional() => {}
        (Type::Boolean, Value::Boolean(truth)) => out.push((*truth).into()),
        (Type::Int8, Value::Int8(number)) => write_long(out, (*number).into()),
        (Type::Int16, Value::Int16(number)) => write_long(out, (*number).into()),
        (Type::Int32, Value::Int32(number)) => write_long(out, (*number).into()),
        (Type::Int64, Value::Int64(number)) => write_long(out, *number),
        (Type::Float32, Value::Float32(number)) => out.extend(number.to_le_bytes()),
        (Type::Float64, Value::Float64(number)) => out.extend(number.to_le_bytes()),
        (Type::String, Value::String(text)) => write_bytes(out, text.as_bytes()),
        (Type::Bytes, Value::Bytes(bytes)) => write_bytes(out, bytes),
        (Type::Array(inner), Value::Array(items)) => {
            write_long(out, items.len() as i64);
            items.iter().try_for_each(|item| write(out, inner, item, replaces_null))?;
            out.extend((!items.is_empty()).then_some(0));
        }
        (Type::Map(keys, values), Value::Map(entries)) => {
            write_long(out, entries.len() as i64);
            for (key, value) in entries.iter() {
                write(out, keys, key, replaces_null)?;
                write(out, values, value, replaces_null)?;
            }
            out.extend((!entries.is_empty()).then_some(0));
        }
        (Type::Struct(fields), Value::Struct(row)) if fields.len() == row.values().len() => {
            for (field, value) in fields.iter().zip(row.values()) {
                write(out, &field.schema, value, replaces_null).map_err(|error| error.in_field(&field.name))?;
            }
        }
        _ => return Err(misfit(schema, value)),
    }
    Ok(())
}

fn write_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    write_long(out, bytes.len() as i64);
    out.extend_from_slice(bytes);
}

fn write_long(out: &mut Vec<u8>, number: i64) {
    let mut rest = ((number << 1) ^ (number >> 63)).cast_unsigned();
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}
