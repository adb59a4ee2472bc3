//! The records that enter and leave a query.

use ottla_sql_language::Value;

use crate::incident::Incident;

/// The key and the value of a record's header.
pub type Header<'a> = (&'a [u8], Option<&'a [u8]>);

/// A record of a topic that the query reads.
#[derive(Clone, Copy, Debug)]
pub struct InputRecord<'a> {
    /// The topic, as an index in [`Plan::inputs`](crate::Plan::inputs).
    pub input: usize,
    /// The partition in that topic.
    pub partition: u32,
    /// The offset in that partition.
    pub offset: i64,
    /// Milliseconds since 1970.
    pub timestamp: i64,
    /// The key, unless it is null.
    pub key: Option<&'a [u8]>,
    /// The value, unless it is null.
    pub value: Option<&'a [u8]>,
    /// The headers, in their order.
    pub headers: &'a [Header<'a>],
}

/// A record for the topic of [`Plan::sink`](crate::Plan::sink).
#[derive(Clone, Copy, Debug)]
pub struct OutputRecord<'a> {
    /// The partition that Kafka's Java producer chooses for the key without its window.
    pub partition: u32,
    /// Milliseconds since 1970.
    pub timestamp: i64,
    /// The key, unless it is null.
    pub key: Option<&'a [u8]>,
    /// The value, unless the record is a tombstone.
    pub value: Option<&'a [u8]>,
    /// The headers of the input record that caused this one.
    pub headers: &'a [Header<'a>],
}

/// The record of an `INSERT … VALUES`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnedRecord {
    /// The partition that Kafka's Java producer chooses for the key; 0 without a key.
    pub partition: u32,
    /// Milliseconds since 1970.
    pub timestamp: i64,
    /// The key, unless it is null.
    pub key: Option<Vec<u8>>,
    /// The value, unless it is null.
    pub value: Option<Vec<u8>>,
}

/// A row of a push query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResultRow {
    /// One value for each of [`Plan::columns`](crate::Plan::columns).
    pub values: Vec<Value>,
    /// The table has lost this row. Only the columns of its key and window have values.
    pub is_tombstone: bool,
}

/// Receives the results of a query.
pub trait Output {
    /// Takes a result of a persistent query.
    fn record(&mut self, _record: OutputRecord<'_>) {}

    /// Takes a result of a push query.
    fn row(&mut self, _row: ResultRow) {}

    /// Takes a result of a push query that has a cache. The row replaces the last one with the same `key`.
    #[doc(hidden)]
    fn update(&mut self, _key: &[u8], row: ResultRow) {
        self.row(row);
    }

    /// Takes a line for the log, such as the reason why an expression failed. Each record can cause one.
    fn warning(&mut self, _message: &str) {}

    /// Takes a skipped or failed row, with the key or value that has caused it.
    #[doc(hidden)]
    fn incident(&mut self, _incident: Incident, _record: Option<&[u8]>) {}
}

/// The partition that Kafka's Java producer chooses.
pub(crate) fn partition_of(key: &[u8], partitions: u32) -> u32 {
    if partitions <= 1 { 0 } else { ottla_client_core::partition_of(key, partitions.cast_signed()).cast_unsigned() }
}
