//! [`Incident`]: a row that a query has skipped or could not compute, with its place and its cause.

use ottla_sql_formats::Part;
use ottla_sql_language::{Column, Expr, quote_name};

use crate::limits::INCIDENT_TEXT_BYTES_MAX;
use crate::record::InputRecord;
use crate::source::listed;

/// The reason why a query skipped a row, or could not compute it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// This part of the record does not fit its columns.
    BadRecord(Part),
    /// The record has no valid time.
    BadTimestamp,
    /// An expression gave null because it failed.
    FailedExpression,
    /// A table, a join or `GROUP BY` dropped the row.
    NullKey,
    /// A window of the row had closed.
    LateRow,
    /// The sink can't take the row.
    BadResult,
    /// The brokers deleted records before the query read them.
    ExpiredRecords,
    /// The query can't go on for another reason.
    FailedQuery,
}

/// A record of a query's input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    /// An index in [`Plan::inputs`](crate::Plan::inputs).
    pub input: usize,
    /// The partition in that topic.
    pub partition: u32,
    /// The offset in that partition.
    pub offset: i64,
}

/// A skipped or failed row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incident {
    /// The kind of the failure.
    pub kind: Kind,
    /// The record on which the query was working. A row of a table's state has none.
    pub place: Option<Place>,
    /// The name of the step, as in `EXPLAIN`.
    pub step: &'static str,
    /// The column that has no value. Without one, the columns that the failed expression reads.
    pub column: Option<String>,
    /// The reason. It may quote data of any input.
    pub cause: String,
    /// The query has stopped here.
    pub stops: bool,
    /// The start of the record's bytes.
    pub record: Option<Vec<u8>>,
}

/// A bounded list of incidents.
#[derive(Debug, Default)]
pub struct Incidents {
    /// The incidents in their order.
    pub list: Vec<Incident>,
    /// The number of those for which the list had no room.
    pub left_out: u64,
    bytes: usize,
}

impl Incident {
    /// An incident without a place or a column.
    pub fn new(kind: Kind, step: &'static str, cause: impl ToString) -> Self {
        Self { kind, place: None, step, column: None, cause: shortened(cause.to_string()), stops: false, record: None }
    }

    /// The same incident with the start of its record.
    #[must_use]
    pub fn quoting(self, record: Option<&[u8]>) -> Self {
        Self { record: record.map(|bytes| bytes[..bytes.len().min(INCIDENT_TEXT_BYTES_MAX)].to_vec()), ..self }
    }

    /// About its size in memory.
    pub fn bytes(&self) -> usize {
        let (column, record) = (self.column.as_ref().map_or(0, String::len), self.record.as_ref().map_or(0, Vec::len));
        size_of::<Self>() + self.cause.len() + column + record
    }

    pub(crate) fn in_column(self, column: Option<String>) -> Self {
        Self { column: column.map(shortened), ..self }
    }
}

impl Incidents {
    /// Only counts the incident if the list has `bytes_max` already. One that stops the query always finds room.
    pub fn add(&mut self, incident: Incident, bytes_max: usize) {
        if self.bytes < bytes_max || incident.stops {
            self.bytes += incident.bytes();
            self.list.push(incident);
        } else {
            self.left_out += 1;
        }
    }

    /// Adds all incidents of another list.
    pub fn append(&mut self, other: Self, bytes_max: usize) {
        self.left_out += other.left_out;
        other.list.into_iter().for_each(|incident| self.add(incident, bytes_max));
    }
}

impl From<&InputRecord<'_>> for Place {
    fn from(record: &InputRecord<'_>) -> Self {
        Self { input: record.input, partition: record.partition, offset: record.offset }
    }
}

/// The names of the columns that these expressions read.
pub(crate) fn columns_of<'a>(expressions: impl IntoIterator<Item = &'a Expr>, columns: &[Column]) -> Option<String> {
    let read = std::collections::BTreeSet::from_iter(expressions.into_iter().flat_map(Expr::columns));
    names(read.into_iter().filter_map(|at| columns.get(at)))
}

pub(crate) fn names<'a>(columns: impl IntoIterator<Item = &'a Column>) -> Option<String> {
    Some(listed(columns.into_iter().map(|column| &column.name))).filter(|names| !names.is_empty())
}

/// The column in a message of the form `… does not fit SOURCE: COLUMN: reason`, which the formats' errors give.
pub(crate) fn column_in<'a>(message: &str, columns: impl IntoIterator<Item = &'a Column>) -> Option<String> {
    let (_, reason) = message.split_once(": ")?;
    let is_named = |column: &&Column| reason.strip_prefix(&quote_name(&column.name)).is_some_and(|rest| rest.starts_with(": "));
    columns.into_iter().find(is_named).map(|column| column.name.clone())
}

fn shortened(text: String) -> String {
    if text.len() <= INCIDENT_TEXT_BYTES_MAX { text } else { text[..text.floor_char_boundary(INCIDENT_TEXT_BYTES_MAX)].into() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incidents_are_bounded_in_size_and_number() {
        let long = "€".repeat(INCIDENT_TEXT_BYTES_MAX);
        let incident = Incident::new(Kind::LateRow, "JOIN", &long).in_column(Some(long.clone())).quoting(Some(long.as_bytes()));
        assert!(incident.bytes() <= size_of::<Incident>() + 3 * INCIDENT_TEXT_BYTES_MAX && long.starts_with(&incident.cause));
        let mut incidents = Incidents::default();
        [false, false, false, true].into_iter().for_each(|stops| incidents.add(Incident { stops, ..incident.clone() }, 1));
        assert_eq!((incidents.list.len(), incidents.left_out), (2, 2));
    }
}
