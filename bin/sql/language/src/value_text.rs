//! Values as text, in the forms that Java gives them in ksqlDB.

use std::fmt;

use base64::prelude::{BASE64_STANDARD, Engine};

use crate::sql_type::listed;
use crate::value::sorted;
use crate::{SqlType, Value, double_to_text, time};

impl Value {
    /// The bytes of the field names in the value's text. Each element of an array repeats them, so they can far exceed the value.
    pub(crate) fn name_bytes(&self, sql_type: &SqlType) -> usize {
        match (self, sql_type) {
            (Self::Array(values), SqlType::Array(element)) => values.iter().map(|value| value.name_bytes(element)).sum(),
            (Self::Map(entries), SqlType::Map(keys, values)) => {
                entries.iter().map(|(key, value)| key.name_bytes(keys) + value.name_bytes(values)).sum()
            }
            (Self::Struct(values), SqlType::Struct(fields)) => {
                fields.iter().zip(values.iter()).map(|(field, value)| field.name.len() + value.name_bytes(&field.sql_type)).sum()
            }
            _ => 0,
        }
    }

    /// The text, with the field names of `sql_type`. Null is `null`, and bytes are base64.
    pub fn to_text(&self, sql_type: &SqlType) -> String {
        match (self, sql_type) {
            (Self::Array(values), SqlType::Array(element)) => {
                format!("[{}]", listed(values.iter().map(|value| value.to_text(element))))
            }
            (Self::Map(entries), SqlType::Map(keys, values)) => {
                let entry = |(key, value): &(Value, Value)| format!("{}={}", key.to_text(keys), value.to_text(values));
                format!("{{{}}}", listed(in_java_order(entries).into_iter().map(entry)))
            }
            (Self::Struct(values), SqlType::Struct(fields)) => {
                let present = fields.iter().zip(values.iter()).filter(|(_, value)| !value.is_null());
                let texts = present.map(|(field, value)| format!("{}={}", field.name, value.to_text(&field.sql_type)));
                format!("Struct{{{}}}", Vec::from_iter(texts).join(","))
            }
            _ => self.to_string(),
        }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("null"),
            Self::Boolean(value) => value.fmt(f),
            Self::Integer(value) => value.fmt(f),
            Self::Bigint(value) => value.fmt(f),
            Self::Double(value) => f.write_str(&double_to_text(*value)),
            Self::Decimal(value) => value.write_plain_string(f),
            Self::String(text) => f.write_str(text),
            Self::Bytes(bytes) => f.write_str(&BASE64_STANDARD.encode(bytes)),
            Self::Date(days) => f.write_str(&time::format_date(*days)),
            Self::Time(ms) => f.write_str(&time::format_time(*ms)),
            Self::Timestamp(ms) => f.write_str(&time::format_timestamp(*ms)),
            Self::Array(values) => write!(f, "[{}]", listed(values.iter())),
            Self::Map(entries) => {
                write!(f, "{{{}}}", listed(in_java_order(entries).iter().map(|(key, value)| format!("{key}={value}"))))
            }
            Self::Struct(values) => write!(f, "Struct{{{}}}", listed(values.iter())),
        }
    }
}

/// The entries by the buckets of Java's `HashMap`, and by key within a bucket. So a function gives equal results for equal maps,
/// and mostly those of ksqlDB.
pub(crate) fn in_java_order(entries: &[(Value, Value)]) -> Vec<&(Value, Value)> {
    let buckets = (entries.len() * 4).div_ceil(3).next_power_of_two().max(16);
    let mut ordered = sorted(entries);
    ordered.sort_by_cached_key(|(key, _)| {
        let units = key.as_str().unwrap_or_default().encode_utf16();
        let hash = units.fold(0u32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()));
        (hash ^ (hash >> 16)) as usize % buckets
    });
    ordered
}
