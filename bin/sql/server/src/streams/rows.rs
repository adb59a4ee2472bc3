//! [`Rows`]: writes the header and the rows of a query in ksqlDB's forms.

use super::{Framing, Outlet};
use ottla_sql_engine::{Output, ResultRow};
use ottla_sql_formats::rest::write_row;
use ottla_sql_language::Column;
use serde_json::{Value, json};

pub struct Rows<'a> {
    pub outlet: &'a mut Outlet,
    /// A pull query has none, because there is nothing to close.
    pub query_id: Option<&'a str>,
    pub columns: &'a [Column],
    pub key_columns: &'a [usize],
    /// The first bad record or failed expression.
    pub warning: Option<String>,
}

impl Rows<'_> {
    /// Sends the header, unless it is sent.
    pub fn begin(&mut self) {
        if self.outlet.has_begun() {
            return;
        }
        let id = json!(self.query_id);
        // Some clients find the header by its first member, so the order is ksqlDB's.
        let header = if self.outlet.framing == Framing::Wrapped {
            let column = |(index, column)| format!("{column}{}", if self.key_columns.contains(&index) { " KEY" } else { "" });
            let schema = Vec::from_iter(self.columns.iter().enumerate().map(column)).join(", ");
            json!({ "header": { "queryId": self.query_id.unwrap_or("query"), "schema": schema } }).to_string()
        } else {
            let names = Value::from_iter(self.columns.iter().map(|column| column.name.as_str()));
            let types = Value::from_iter(self.columns.iter().map(|column| column.sql_type.to_string()));
            format!(r#"{{"queryId":{id},"columnNames":{names},"columnTypes":{types}}}"#)
        };
        self.outlet.send([header]);
    }
}

impl Output for Rows<'_> {
    fn row(&mut self, row: ResultRow) {
        self.begin();
        let (before, after) = match (self.outlet.framing == Framing::Wrapped, row.is_tombstone) {
            (true, false) => (r#"{"row":{"columns":"#, "}}"),
            (true, true) => (r#"{"row":{"columns":"#, r#","tombstone":true}}"#),
            (false, false) => ("", ""),
            // These forms can't mark a deleted row.
            (false, true) => return,
        };
        let mut bytes = Vec::from(before);
        write_row(&row.values, self.columns.iter().map(|column| &column.sql_type), &mut bytes);
        bytes.extend_from_slice(after.as_bytes());
        self.outlet.send([bytes]);
    }

    fn warning(&mut self, message: &str) {
        self.warning.get_or_insert_with(|| message.to_owned());
    }
}
