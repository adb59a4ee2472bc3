//! [`Views`]: builds a `WITH` clause as a chain of subqueries, each of which adds named values to the one before.
//!
//! Flink copies an expression into each place that uses its name, and computes each copy: it would parse a record again for each
//! column. So a named value is [`opaque`]. Flink computes it for each row, also inside a `CASE` whose condition is false.

use crate::limits::{STATEMENT_BYTES_MAX, VIEWS_MAX};
use crate::refusal::{Result, refuse};
use crate::syntax::{TRUE, opaque};
use std::collections::BTreeMap;
use std::mem;

#[derive(Default)]
pub struct Views {
    written: Vec<String>,
    /// The table or subquery that the next one reads.
    current: String,
    /// The values that no subquery has yet. Each layer uses only the names of earlier layers.
    layers: Vec<Vec<String>>,
    layer_of_name: BTreeMap<String, usize>,
    name_of_value: BTreeMap<String, String>,
    names: usize,
    /// The bytes of all named values.
    bytes: usize,
    is_inline: bool,
}

impl Views {
    /// For a computed column of a table, which can't use named values.
    pub fn inline() -> Views {
        Views { is_inline: true, ..Views::default() }
    }

    pub fn is_inline(&self) -> bool {
        self.is_inline
    }

    /// Refuses a translation that is too long already, before it takes more memory.
    pub fn check_room(&self) -> Result<()> {
        check_length(self.bytes)
    }

    /// A name that the whole statement has only once, so that joins need no qualified names.
    pub fn fresh_name(&mut self) -> String {
        self.names += 1;
        format!("c{}", self.names)
    }

    /// A short form of a value, which is cheap to repeat.
    pub fn share(&mut self, value: &str) -> String {
        let is_word = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric());
        if self.is_inline || is_word(value) { value.to_owned() } else { self.column(value) }
    }

    /// The name of a column with this value.
    pub fn column(&mut self, value: &str) -> String {
        if let Some(name) = self.name_of_value.get(value) {
            return name.clone();
        }
        let used =
            value.split(|character: char| !character.is_ascii_alphanumeric()).filter_map(|word| self.layer_of_name.get(word));
        let layer = used.max().map_or(0, |layer| layer + 1);
        let name = self.fresh_name();
        self.bytes += value.len();
        self.layers.resize(self.layers.len().max(layer + 1), Vec::new());
        self.layers[layer].push(format!("{} AS {name}", opaque(value)));
        self.layer_of_name.insert(name.clone(), layer);
        self.name_of_value.insert(value.to_owned(), name.clone());
        name
    }

    /// The name of a subquery that has all values so far.
    pub fn flush(&mut self) -> String {
        for layer in mem::take(&mut self.layers) {
            self.push(&format!("SELECT *,\n    {}\n  FROM {}", layer.join(",\n    "), self.current));
        }
        self.layer_of_name.clear();
        self.name_of_value.clear();
        self.current.clone()
    }

    /// Continues with this query. The caller has flushed its inputs.
    pub fn push(&mut self, query: &str) {
        self.current = format!("v{}", self.written.len());
        self.written.push(format!("{} AS ({query})", self.current));
    }

    pub fn filter(&mut self, condition: &str) {
        if condition != TRUE {
            let input = self.flush();
            self.push(&format!("SELECT * FROM {input} WHERE {condition}"));
        }
    }

    /// Repeats each row so many times. Returns the number of the copy, from 1.
    pub fn repeat(&mut self, times: &str) -> String {
        let marks = self.column(&format!("REGEXP_EXTRACT_ALL(REPEAT('x', {times}), 'x', 0)"));
        let (input, mark, number) = (self.flush(), self.fresh_name(), self.fresh_name());
        self.push(&format!("SELECT * FROM {input} CROSS JOIN UNNEST({marks}) WITH ORDINALITY AS copies({mark}, {number})"));
        number
    }

    /// Adds aggregates, each with its name, over the rows so far that have the same key, in the order of their arrival.
    pub fn running(&mut self, key: &[String], calls: &[(String, String)]) {
        let (input, arrival) = (self.flush(), self.fresh_name());
        let over = format!("OVER (PARTITION BY {} ORDER BY {arrival})", key.join(", "));
        let calls: Vec<_> = calls.iter().map(|(call, name)| format!("{call} {over} AS {name}")).collect();
        self.push(&format!("SELECT *,\n    {}\n  FROM (SELECT *, PROCTIME() AS {arrival} FROM {input})", calls.join(",\n    ")));
    }

    /// The whole statement.
    pub fn insert(mut self, table: &str, values: &[String]) -> Result<String> {
        let input = self.flush();
        let text =
            format!("INSERT INTO {table}\nWITH {}\nSELECT {}\nFROM {input}", self.written.join(",\n"), values.join(",\n  "));
        if self.written.len() > VIEWS_MAX {
            return refuse(format!("so many nested steps and expressions that it needs more than {VIEWS_MAX} subqueries"));
        }
        check_length(text.len()).map(|()| text)
    }
}

fn check_length(bytes: usize) -> Result<()> {
    if bytes > STATEMENT_BYTES_MAX { refuse(format!("a translation of more than {STATEMENT_BYTES_MAX} bytes")) } else { Ok(()) }
}
