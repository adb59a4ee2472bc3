//! The format `DELIMITED`: one line of CSV, in which an empty field is null.
//!
//! The writer quotes the same fields as ksqlDB, because a key's bytes decide its partition. Source: RFC 4180.

use crate::scalar::{self, BASE64};
use crate::{Column, Error};
use base64::Engine;
use csv_core::{ReadFieldResult, ReaderBuilder};
use ottla_sql_language::{SqlType, Value};
use std::borrow::Cow;

/// The parser takes a delimiter of one byte. This byte, which UTF-8 never uses, stands in for a longer one.
const STAND_IN: u8 = 0xff;

/// Reads lines with one delimiter.
pub struct Parser {
    csv: csv_core::Reader,
    delimiter: char,
    columns: Vec<Column>,
    field: Vec<u8>,
}

impl Parser {
    /// A parser of lines with these columns.
    pub fn new(delimiter: char, columns: &[Column]) -> Parser {
        let csv = ReaderBuilder::new().delimiter(if delimiter.is_ascii() { delimiter as u8 } else { STAND_IN }).build();
        Parser { csv, delimiter, columns: columns.to_vec(), field: Vec::new() }
    }

    /// Fills one slot for each column.
    pub fn read(&mut self, bytes: &[u8], slots: &mut [Value]) -> Result<(), Error> {
        let line = self.with_stand_ins(bytes);
        let (mut rest, mut length, mut count) = (&line[..], 0, 0);
        self.csv.reset();
        self.field.resize(line.len() + 1, 0);
        loop {
            let (result, read, written) = self.csv.read_field(rest, &mut self.field[length..]);
            (rest, length) = (&rest[read..], length + written);
            match result {
                ReadFieldResult::InputEmpty => {}
                ReadFieldResult::End | ReadFieldResult::OutputFull => break,
                ReadFieldResult::Field { record_end } => {
                    if let Some(column) = self.columns.get(count).filter(|_| length > 0) {
                        slots[count] = self.value(length, &column.sql_type).map_err(|error| error.within(&column.name))?;
                    }
                    (length, count) = (0, count + 1);
                    if record_end && !rest.trim_ascii().is_empty() {
                        return Err(Error::invalid("The record has more than one line. Put fields with line breaks in quotes"));
                    }
                    if record_end {
                        break;
                    }
                }
            }
        }
        // An empty line has one empty field. The writer gives it for a single column that is null.
        let count = count.max(1);
        if count != slots.len() {
            let (delimiter, columns) = (self.delimiter, slots.len());
            return Err(Error::Invalid(format!(
                "The line needs {columns} fields with the delimiter {delimiter:?}, but has {count}."
            )));
        }
        Ok(())
    }

    fn with_stand_ins<'a>(&self, bytes: &'a [u8]) -> Cow<'a, [u8]> {
        if self.delimiter.is_ascii() {
            return bytes.into();
        }
        String::from_utf8_lossy(bytes).split(self.delimiter).map(str::as_bytes).collect::<Vec<_>>().join(&STAND_IN).into()
    }

    fn value(&self, length: usize, of: &SqlType) -> Result<Value, Error> {
        let field = &self.field[..length];
        let text = if self.delimiter.is_ascii() {
            String::from_utf8_lossy(field)
        } else {
            let parts: Vec<_> = field.split(|byte| *byte == STAND_IN).map(String::from_utf8_lossy).collect();
            parts.join(&self.delimiter.to_string()).into()
        };
        // As in Java, each other word is false.
        if *of == SqlType::Boolean { Ok(text.eq_ignore_ascii_case("true").into()) } else { scalar::from_text(&text, of) }
    }
}

/// Appends a line without its end.
pub fn write(row: &[Value], delimiter: char, out: &mut Vec<u8>) {
    for (index, value) in row.iter().enumerate() {
        if index > 0 {
            out.extend_from_slice(delimiter.encode_utf8(&mut [0; 4]).as_bytes());
        }
        let text: Cow<'_, str> = match value {
            Value::Null => continue,
            Value::String(text) => text.as_str().into(),
            Value::Bytes(bytes) => BASE64.encode(bytes).into(),
            Value::Decimal(number) => number.to_plain_string().into(),
            _ => value.as_i64().map_or_else(|| value.to_string(), |number| number.to_string()).into(),
        };
        let needs_quotes = (index == 0 && !text.starts_with(|first: char| first.is_ascii_alphanumeric()))
            || text.starts_with(|first| first <= '#')
            || text.ends_with(|last| last <= ' ')
            || text.contains([delimiter, '"', '\r', '\n']);
        let text = if needs_quotes { format!("\"{}\"", text.replace('"', "\"\"")).into() } else { text };
        out.extend_from_slice(text.as_bytes());
    }
}
