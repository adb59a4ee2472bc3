//! Reads a row's time from the column that the property `TIMESTAMP` names.

use ottla_sql_language::time::DatePattern;

use super::row::Row;
use crate::failure::Failure;
use crate::plan::Rules;
use crate::source::{Source, SourceField};

#[derive(Debug)]
pub struct TimestampReader {
    pub field: SourceField,
    pub name: String,
    pattern: Option<DatePattern>,
}

impl TimestampReader {
    pub fn of(source: &Source, rules: Rules) -> Result<Option<Self>, Failure> {
        let Some(timestamp) = &source.timestamp else { return Ok(None) };
        let pattern = timestamp
            .format
            .as_deref()
            .map(if rules.is_version_1 { DatePattern::of_version_1 } else { DatePattern::new })
            .transpose();
        let pattern = pattern.map_err(|failure| Failure::Fatal(failure.to_string()))?;
        let found = source.fields().into_iter().find(|(_, column)| column.name == timestamp.column);
        Ok(found.map(|(field, column)| Self { field, name: column.name, pattern }))
    }

    /// The time of a row whose columns are those of a record's value. A tombstone without the column keeps its time.
    pub fn read(&self, row: &Row) -> Result<i64, String> {
        if row.is_null && !self.field.is_key() {
            return Ok(row.timestamp);
        }
        let (name, value) = (&self.name, row.field(self.field));
        let time = match self.pattern.as_ref().zip(value.as_str()) {
            Some((pattern, text)) => {
                Some(pattern.parse_utc(text).map_err(|why| format!("The timestamp column {name} is invalid: {why}"))?)
            }
            None => value.as_i64(),
        };
        time.filter(|time| *time >= 0)
            .ok_or_else(|| format!("The timestamp column {name} is {value}, which is no time since 1970."))
    }
}
