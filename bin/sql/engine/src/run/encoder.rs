//! Turns rows into the records of a stream or table.

use std::sync::Arc;

use ottla_sql_formats::{Part, Registry, Writer, window};

use super::row::Row;
use crate::failure::Failure;
use crate::record::{Header, OutputRecord, partition_of};
use crate::source::Source;

pub struct Encoder {
    sink: Arc<Source>,
    key: Writer,
    value: Writer,
    bytes: Vec<u8>,
}

impl Encoder {
    /// Gets the schema ids now, because a query can't wait for the registry after its state has changed.
    pub fn new(sink: &Arc<Source>, registry: &Arc<dyn Registry>) -> Result<Self, Failure> {
        let writer = |part| {
            let (encoding, columns) = sink.part(part);
            let writer = Writer::new(&sink.topic, part, encoding, columns, registry.clone());
            writer
                .and_then(|mut writer| writer.prepare().map(|()| writer))
                .map_err(|error| Failure::of_format(error, Failure::Fatal))
        };
        Ok(Self { sink: sink.clone(), key: writer(Part::Key)?, value: writer(Part::Value)?, bytes: Vec::new() })
    }

    /// A row without a key stays in the partition of its task, which keeps the order of its input.
    pub fn encode<'a>(&'a mut self, row: &Row, headers: &'a [Header<'a>]) -> Result<OutputRecord<'a>, Failure> {
        let Self { sink, bytes, .. } = self;
        let unwritable = |error| Failure::Fatal(format!("A row does not fit the format of {}: {error}", sink.name));
        bytes.clear();
        let has_key = !row.key.is_empty() && self.key.write(&row.key, bytes).map_err(unwritable)?;
        let partition = if has_key { partition_of(bytes, sink.partitions) } else { row.task % sink.partitions.max(1) };
        match sink.window.map(|window| window.size_ms) {
            None => {}
            Some(Some(_)) => window::append_time(bytes, row.window.start),
            Some(None) => window::append_session(bytes, row.window.start, row.window.end),
        }
        let key_length = bytes.len();
        let has_value = !row.is_null && self.value.write(&row.values, bytes).map_err(unwritable)?;
        let (key, value) = bytes.split_at(key_length);
        Ok(OutputRecord {
            partition,
            timestamp: row.timestamp,
            key: has_key.then_some(key),
            value: has_value.then_some(value),
            headers,
        })
    }
}
