//! Values as JSON in the REST API. Dates and times are ISO 8601, bytes are base64, and decimals keep their digits.

use crate::error::excerpt;
use crate::json::{self, Shape, Template, Times};
use crate::{Column, Error};
use ottla_sql_language::{SqlType, Value};
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// Appends a value of this type.
pub fn write_value(value: &Value, of: &SqlType, out: &mut Vec<u8>) {
    Template::of(of, Times::Texts).write(value, out);
}

/// Appends a row as an array.
pub fn write_row<'a>(row: &[Value], types: impl IntoIterator<Item = &'a SqlType>, out: &mut Vec<u8>) {
    json::write_list(*b"[]", row.iter().zip(types), out, |(value, of), out| write_value(value, of, out));
}

/// Reads a value of this type.
pub fn read_value(json: &str, of: &SqlType) -> Result<Value, Error> {
    Shape::of(of).read(json)
}

/// Reads an object as a value for each column. A name in backticks or double quotes keeps its case. A missing column is null.
pub fn read_row(json: &str, columns: &[Column]) -> Result<Vec<Value>, Error> {
    let members: BTreeMap<String, &RawValue> =
        serde_json::from_str(json).map_err(|error| Error::Invalid(format!("The row is no JSON object: {error}.")))?;
    let place = |name: &str| columns.iter().position(|column| column.name == name);
    let mut row = vec![None; columns.len()];
    for (name, value) in members {
        let quoted = ['`', '"'].into_iter().find_map(|quote| name.strip_prefix(quote)?.strip_suffix(quote));
        let found = quoted.map_or_else(|| place(&name).or_else(|| place(&name.to_uppercase())), place);
        let at = found.ok_or_else(|| Error::Invalid(format!("There is no column {}.", excerpt(&name))))?;
        let value = read_value(value.get(), &columns[at].sql_type).map_err(|error| error.within(&columns[at].name))?;
        if row[at].replace(value).is_some() {
            return Err(Error::Invalid(format!("The row has the column {} twice.", excerpt(&columns[at].name))));
        }
    }
    Ok(row.into_iter().map(Option::unwrap_or_default).collect())
}
