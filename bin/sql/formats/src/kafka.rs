//! The format `KAFKA`: one big-endian number, UTF-8 text, or bytes. Source: the serializers of Kafka's Java client.

use crate::{Error, scalar};
use ottla_sql_language::{SqlType, Value};

/// Reads a value of this type.
pub fn read(bytes: &[u8], of: &SqlType) -> Result<Value, Error> {
    Ok(match of {
        SqlType::Integer => i32::from_be_bytes(exactly(bytes, of)?).into(),
        SqlType::Bigint => i64::from_be_bytes(exactly(bytes, of)?).into(),
        SqlType::Double => f64::from_be_bytes(exactly(bytes, of)?).into(),
        SqlType::String => scalar::from_utf8(bytes),
        SqlType::Bytes => Value::Bytes(bytes.into()),
        _ => return Err(Error::Invalid(format!("The format KAFKA can't hold the type {of}."))),
    })
}

fn exactly<const N: usize>(bytes: &[u8], of: &SqlType) -> Result<[u8; N], Error> {
    let length = bytes.len();
    bytes.try_into().map_err(|_| Error::Invalid(format!("The type {of} has {N} bytes in the format KAFKA, not {length}.")))
}

/// Appends a value that is not null.
pub fn write(value: &Value, out: &mut Vec<u8>) -> Result<(), Error> {
    match value {
        Value::Integer(number) => out.extend_from_slice(&number.to_be_bytes()),
        Value::Bigint(number) => out.extend_from_slice(&number.to_be_bytes()),
        Value::Double(number) => out.extend_from_slice(&number.to_be_bytes()),
        Value::String(text) => out.extend_from_slice(text.as_bytes()),
        Value::Bytes(bytes) => out.extend_from_slice(bytes),
        _ => return Err(Error::invalid("The format KAFKA holds only INT, BIGINT, DOUBLE, STRING and BYTES")),
    }
    Ok(())
}
