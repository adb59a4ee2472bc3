//! Reads and writes the key or the value of a record in Flink's SQL, as `ottla-sql-formats` does it in the embedded engine.

mod json;
mod kafka;

use crate::refusal::{Result, refuse};
use crate::syntax::{TRUE, all, type_name, when};
use crate::view::Views;
use ottla_sql_formats::{Encoding, Format, Part};
use ottla_sql_language::{Column, SqlType};

pub use kafka::int64_hex;

/// One part of a topic's records.
pub struct Layout<'a> {
    columns: &'a [Column],
    form: Form<'a>,
}

enum Form<'a> {
    Nothing,
    Text,
    /// A big-endian integer of so many bytes.
    Integer(u32),
    JsonValue(&'a SqlType),
    JsonObject,
}

/// A part that has been read.
pub struct Decoded {
    /// A column without a translation refuses only a query that uses it.
    pub values: Vec<Result<String>>,
    /// The condition that the part is not null.
    pub is_present: String,
    /// The condition that the part is null or fits its columns.
    pub is_valid: String,
}

impl<'a> Layout<'a> {
    pub fn new(part: Part, encoding: &Encoding, columns: &'a [Column]) -> Result<Layout<'a>> {
        let form = match (encoding.format, columns.first().map(|column| &column.sql_type)) {
            (_, None) => Form::Nothing,
            (Format::Kafka, Some(SqlType::String)) => Form::Text,
            (Format::Kafka, Some(SqlType::Integer)) => Form::Integer(4),
            (Format::Kafka, Some(SqlType::Bigint)) => Form::Integer(8),
            (Format::Kafka, Some(other)) => return refuse(format!("a {part} of the type {other} in the format KAFKA")),
            (Format::Json, Some(only)) if encoding.is_bare(part, columns.len()) => Form::JsonValue(only),
            (Format::Json, _) => Form::JsonObject,
            (other, _) => return refuse(format!("a {part} in the format {other}")),
        };
        Ok(Layout { columns, form })
    }

    /// The type of the whole part in Flink's table. With `INT`, a record of another length would end the job.
    pub fn raw_type(&self) -> &'static str {
        if matches!(self.form, Form::Integer(_)) { "BYTES" } else { "STRING" }
    }

    pub fn read(&self, raw: &str, views: &mut Views) -> Result<Decoded> {
        let single = |source: &str, value: String| Decoded {
            is_present: format!("({value} IS NOT NULL)"),
            is_valid: fits(source, &value),
            values: vec![Ok(value)],
        };
        Ok(match self.form {
            Form::Nothing => Decoded { values: Vec::new(), ..single(raw, raw.to_owned()) },
            Form::Text => single(raw, raw.to_owned()),
            Form::Integer(bytes) => single(raw, kafka::read_integer(raw, bytes, &type_name(&self.columns[0].sql_type)?, views)),
            Form::JsonValue(of) => {
                let items = views.share(&json::items(&format!("'[' || {raw} || ']'")));
                let text = format!("{items}[1]");
                let decoded = single(&text, json::read(&text, of, views)?);
                Decoded { is_valid: all([format!("({raw} IS NULL OR CARDINALITY({items}) = 1)"), decoded.is_valid]), ..decoded }
            }
            Form::JsonObject => {
                let object = json::read_object(raw, self.columns, views);
                Decoded {
                    is_valid: format!("({raw} IS NULL OR {} OR REGEXP({raw}, '^\\s*null\\s*$'))", object.is_valid),
                    ..object
                }
            }
        })
    }

    /// The part as a value of the raw type. `values` are cheap to repeat.
    pub fn write(&self, values: &[String]) -> Result<String> {
        Ok(match (&self.form, values) {
            (Form::Text, [value]) => value.clone(),
            (Form::Integer(_), _) => format!("UNHEX({})", self.write_hex(values)?),
            (Form::JsonValue(of), [value]) => when(&format!("{value} IS NOT NULL"), &json::write(value, of)?),
            (Form::JsonObject, _) => json::write_object(values, self.columns)?,
            _ => "CAST(NULL AS STRING)".to_owned(),
        })
    }

    /// The part's bytes as hexadecimal digits.
    pub fn write_hex(&self, values: &[String]) -> Result<String> {
        Ok(match (&self.form, values) {
            (Form::Integer(bytes), [value]) => format!("SUBSTRING({}, {})", int64_hex(value), 17 - 2 * bytes),
            _ => format!("HEX({})", self.write(values)?),
        })
    }
}

/// The condition that `value` could be read from `source`.
fn fits(source: &str, value: &str) -> String {
    if source == value { TRUE.to_owned() } else { format!("({source} IS NULL OR {value} IS NOT NULL)") }
}
