//! Declares the result's topic as a table of Flink, and writes its records.

use super::source::{layouts, timestamp_column};
use super::{Rows, Steps};
use crate::connector;
use crate::job::Table;
use crate::record::int64_hex;
use crate::refusal::Result;
use crate::syntax::when;
use ottla_sql_engine::Source;
use ottla_sql_formats::Part;

pub const TABLE: &str = "sink";

impl Steps<'_> {
    /// Returns the values for the table's columns.
    pub(super) fn sink(&mut self, sink: &Source, mut rows: Rows) -> Result<Vec<String>> {
        if let Some((part, at)) = timestamp_column(sink)? {
            rows.time_ms = match part {
                Part::Key => rows.key[at].clone(),
                Part::Value => format!("CASE WHEN {} THEN {} ELSE {} END", rows.has_value, rows.columns[at], rows.time_ms),
            };
            self.views.filter(&format!("{} >= 0", rows.time_ms));
        }
        let [key, value] = layouts(sink)?;
        let (key_type, raw_key) = if rows.window.is_empty() {
            (key.raw_type(), when(&rows.has_key, &key.write(&rows.key)?))
        } else {
            let window: Vec<_> = rows.window.iter().map(|bound| int64_hex(bound)).collect();
            ("BYTES", format!("UNHEX({} || {})", key.write_hex(&rows.key)?, window.join(" || ")))
        };
        let columns = vec![
            format!("k {key_type}"),
            format!("v {}", value.raw_type()),
            "h MAP<STRING, BYTES> METADATA FROM 'headers'".to_owned(),
            "t TIMESTAMP_LTZ(3) METADATA FROM 'timestamp'".to_owned(),
        ];
        self.tables.push(Table {
            name: TABLE.to_owned(),
            columns,
            options: connector::sink(self.request.name, &sink.topic, self.settings),
        });
        Ok(vec![
            raw_key,
            when(&rows.has_value, &value.write(&rows.columns)?),
            rows.headers,
            format!("TO_TIMESTAMP_LTZ({}, 3)", rows.time_ms),
        ])
    }
}
