//! Turns the records of a source into rows. A decoder touches no state, so a bad record changes nothing.

use std::mem::take;
use std::sync::Arc;

use ottla_sql_formats::{Gate, Part, Reader, Registry, window};
use ottla_sql_language::Value;
use ottla_sql_language::ast::SourceKind;

use super::row::{Bounds, Row};
use super::timestamp::TimestampReader;
use super::turn::Counters;
use crate::failure::Failure;
use crate::incident::{Incident, Kind, column_in, names};
use crate::plan::{JoinMethod, Operator, Plan};
use crate::record::{Header, InputRecord, Output, partition_of};
use crate::source::{Source, SourceField};

pub struct Decoder {
    pub step: usize,
    pub input: usize,
    source: Arc<Source>,
    fields: Vec<SourceField>,
    gate: Option<Arc<dyn Gate>>,
    key: Reader,
    value: Reader,
    timestamp: Option<TimestampReader>,
    stops_at_bad_timestamp: bool,
    is_joined_by_key: bool,
    /// The last record, with all columns of its value.
    decoded: Row,
    /// The kind of the last record's failure, if it has failed.
    fault: Kind,
}

impl Decoder {
    /// The decoders of all sources. Tables come first, so that a stream over the same topic finds the newest row.
    pub fn all(plan: &Plan, registry: &Arc<dyn Registry>) -> Result<Vec<Self>, Failure> {
        let mut decoders = Vec::new();
        for (step, operator) in plan.steps.iter().map(|step| &step.operator).enumerate() {
            let Operator::Source { source, input, fields } = operator else { continue };
            let reader = |part| {
                let (encoding, columns) = source.part(part);
                Reader::new(part, encoding, columns, registry.clone())
                    .map(|reader| reader.with_version_1(plan.rules.is_version_1))
                    .map_err(|error| Failure::of_format(error, Failure::Fatal))
            };
            let timestamp = TimestampReader::of(source, plan.rules)?;
            let is_used = |field| fields.contains(&field) || timestamp.as_ref().is_some_and(|time| time.field == field);
            let used: Vec<_> = (0..source.value.len()).map(SourceField::Value).map(is_used).collect();
            let consumer = plan.steps.iter().find(|next| next.inputs.contains(&step)).map(|next| &next.operator);
            decoders.push(Self {
                step,
                input: *input,
                source: source.clone(),
                fields: fields.clone(),
                gate: registry.gate(&source.topic),
                key: reader(Part::Key)?,
                value: reader(Part::Value)?.only(&used),
                timestamp,
                stops_at_bad_timestamp: plan.stops_at_bad_timestamp,
                is_joined_by_key: matches!(consumer, Some(Operator::Join(join)) if join.method != JoinMethod::ForeignKey),
                decoded: Row::default(),
                fault: Kind::BadTimestamp,
            });
        }
        decoders.sort_by_key(|decoder| decoder.source.kind == SourceKind::Stream);
        Ok(decoders)
    }

    pub fn has_timestamp_column(&self) -> bool {
        self.timestamp.is_some()
    }

    /// The time at which a row is due among other partitions. A stream's row without a value moves no stream time, and has only
    /// its producer's clock. Waiting for that time would make the rest of its partition late.
    pub fn merge_time(&self, row: &Row) -> i64 {
        if row.is_null && self.source.kind == SourceKind::Stream { 0 } else { row.timestamp }
    }

    /// `None` for a record that the gate of its topic hides.
    pub fn decode(&mut self, record: &InputRecord<'_>) -> Result<Option<Row>, Failure> {
        let Some(gate) = &self.gate else { return self.read(record).map(Some) };
        let value = gate.open(record.value.unwrap_or_default()).map_err(|error| self.unreadable(Part::Value, error))?;
        value.map(|value| self.read(&InputRecord { value: Some(&value), ..*record })).transpose()
    }

    /// Reports the failure of the last call of [`Decoder::decode`], unless the record may still be good.
    #[cold]
    pub fn report(&self, failure: &Failure, record: &InputRecord<'_>, output: &mut dyn Output) {
        let (Failure::BadRecord(cause) | Failure::Fatal(cause)) = failure else { return };
        let column = if let Kind::BadRecord(part) = self.fault {
            column_in(cause, self.source.part(part).1)
        } else {
            self.timestamp.as_ref().map(|reader| reader.name.clone())
        };
        let incident = Incident::new(self.fault, "SOURCE", cause).in_column(column);
        let bytes = if self.fault == Kind::BadRecord(Part::Key) { record.key } else { record.value };
        output.incident(Incident { place: Some(record.into()), stops: matches!(failure, Failure::Fatal(_)), ..incident }, bytes);
    }

    fn read(&mut self, record: &InputRecord<'_>) -> Result<Row, Failure> {
        self.read_key(record.key).map_err(|error| self.unreadable(Part::Key, error))?;
        self.decoded.values.clear();
        let has_value = record.value.map_or(Ok(false), |bytes| self.value.read(bytes, &mut self.decoded.values));
        self.decoded.is_null = !has_value.map_err(|error| self.unreadable(Part::Value, error))?;
        self.fault = Kind::BadTimestamp;
        self.read_time(record.timestamp).map_err(if self.stops_at_bad_timestamp {
            Failure::Fatal
        } else {
            Failure::BadRecord
        })?;
        let decoded = &mut self.decoded;
        let values = self.fields.iter().map(|field| match *field {
            SourceField::Value(at) => decoded.values.get_mut(at).map(take).unwrap_or_default(),
            SourceField::Header(at) => header_column(self.source.headers[at].key.as_deref(), record.headers),
            SourceField::RowPartition => record.partition.cast_signed().into(),
            SourceField::RowOffset => record.offset.into(),
            SourceField::Key(_) | SourceField::RowTime | SourceField::WindowStart | SourceField::WindowEnd => {
                decoded.field(*field)
            }
        });
        Ok(Row { values: values.collect(), task: record.partition, key: take(&mut decoded.key), ..*decoded })
    }

    /// Counts a null or misplaced key. Returns whether the row goes on.
    pub fn admit(&self, record: &InputRecord<'_>, row: &Row, counters: &mut Counters, output: &mut dyn Output) -> bool {
        if let Some(key) = record.key.filter(|_| self.is_joined_by_key)
            && let Ok((key, _)) = self.split_window(key)
        {
            counters.misplaced_keys += u64::from(partition_of(key, self.source.partitions) != record.partition);
        }
        let is_dropped = self.source.kind == SourceKind::Table && !row.has_key();
        if is_dropped {
            counters.null_keys += 1;
            let incident = Incident::new(Kind::NullKey, "SOURCE", "The key is null.").in_column(names(&self.source.key));
            output.incident(Incident { place: Some(record.into()), ..incident }, record.value);
        }
        !is_dropped
    }

    fn read_key(&mut self, key: Option<&[u8]>) -> Result<(), ottla_sql_formats::Error> {
        self.decoded.key.clear();
        self.decoded.window = Bounds::default();
        if let Some(key) = key.filter(|_| !self.source.key.is_empty()) {
            let (key, bounds) = self.split_window(key)?;
            self.decoded.window = bounds;
            self.key.read(key, &mut self.decoded.key)?;
        }
        Ok(())
    }

    fn split_window<'k>(&self, key: &'k [u8]) -> Result<(&'k [u8], Bounds), ottla_sql_formats::Error> {
        match self.source.window.map(|window| window.size_ms) {
            None => Ok((key, Bounds::default())),
            Some(Some(size_ms)) => window::split_time(key).map(|(key, start)| (key, Bounds::of_size(start, size_ms))),
            Some(None) => window::split_session(key).map(|(key, start, end)| (key, Bounds { start, end })),
        }
    }

    fn read_time(&mut self, of_record: i64) -> Result<(), String> {
        self.decoded.timestamp = of_record;
        if let Some(reader) = &self.timestamp {
            self.decoded.timestamp = reader.read(&self.decoded)?;
        }
        if self.decoded.timestamp < 0 {
            Err(format!("The record has the timestamp {of_record}, which is before 1970."))
        } else {
            Ok(())
        }
    }

    fn unreadable(&mut self, part: Part, error: ottla_sql_formats::Error) -> Failure {
        self.fault = Kind::BadRecord(part);
        Failure::of_format(error, |reason| Failure::BadRecord(format!("The {part} does not fit {}: {reason}", self.source.name)))
    }
}

/// The value of the last header with this key, or all headers.
fn header_column(key: Option<&str>, headers: &[Header<'_>]) -> Value {
    let bytes = |value: Option<&[u8]>| value.map_or(Value::Null, |value| Value::Bytes(value.into()));
    match key {
        Some(key) => bytes(headers.iter().rfind(|(name, _)| *name == key.as_bytes()).and_then(|(_, value)| *value)),
        None => Value::array(
            headers.iter().map(|(name, value)| Value::structure([(&*String::from_utf8_lossy(name)).into(), bytes(*value)])),
        ),
    }
}
