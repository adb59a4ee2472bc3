//! Declares a source's topic as a table of Flink, and reads its records.

use super::{Rows, Steps};
use crate::connector;
use crate::job::Table;
use crate::record::{Decoded, Layout};
use crate::refusal::{Result, refuse};
use crate::syntax::{TRUE, all, epoch_ms, interval, quote};
use crate::view::Views;
use ottla_sql_engine::{JoinMethod, Operator, Plan, Source, SourceField, SourceKind, WindowKind};
use ottla_sql_formats::Part;

/// The columns of the table that come from the connector: their names, their types, and the connector's names.
const METADATA: [(&str, &str, &str); 4] = [
    ("t", "TIMESTAMP(3)", "timestamp"),
    ("p", "INT", "partition"),
    ("o", "BIGINT", "offset"),
    ("h", "MAP<STRING, BYTES>", "headers"),
];

struct Record {
    key: Decoded,
    value: Decoded,
    time_ms: String,
}

impl Steps<'_> {
    pub(super) fn source(&mut self, source: &Source, input: usize, fields: &[SourceField]) -> Result<Rows> {
        if source.window.is_some() {
            return refuse(format!("the windowed source {}", source.name));
        }
        let delay_ms = watermark_delay_ms(self.request.plan, source);
        let table = self.declare(source, input, delay_ms)?;
        let [k, v, t, partition, offset, headers] = [(); 6].map(|()| self.views.fresh_name());
        let time_attribute = delay_ms.map(|_| self.views.fresh_name());
        let attribute = time_attribute.as_ref().map(|name| format!(", w AS {name}")).unwrap_or_default();
        self.views.push(&format!(
            "SELECT k AS {k}, v AS {v}, t AS {t}, p AS {partition}, o AS {offset}, h AS {headers}{attribute} FROM {table}"
        ));

        let Record { key, value, time_ms } = read(source, [&k, &v, &t], &mut self.views)?;
        let place = format!(
            "{} || CAST({partition} AS STRING) || ' at offset ' || CAST({offset} AS STRING)",
            quote(&format!("{}-", source.topic))
        );
        let is_good = self.on_bad_record(all([key.is_valid, value.is_valid, format!("{time_ms} >= 0")]), &place)?;
        let (has_key, has_value) = (self.views.column(&key.is_present), self.views.column(&value.is_present));
        self.views.filter(&all([is_good, if source.kind == SourceKind::Table { has_key.clone() } else { TRUE.to_owned() }]));

        let column = |field: &SourceField| match *field {
            SourceField::Value(at) => value.values[at].clone(),
            SourceField::Key(at) => key.values[at].clone(),
            SourceField::RowTime => Ok(time_ms.clone()),
            SourceField::RowPartition => Ok(partition.clone()),
            SourceField::RowOffset => Ok(offset.clone()),
            SourceField::Header(_) => refuse("a column with HEADER or HEADERS"),
            SourceField::WindowStart | SourceField::WindowEnd => refuse("the window of a source"),
        };
        let columns = fields.iter().map(column).collect::<Result<_>>()?;
        let key = key.values.into_iter().collect::<Result<_>>()?;
        Ok(Rows {
            key,
            has_key,
            window: Vec::new(),
            columns,
            has_value,
            time_ms,
            headers,
            time_attribute,
            partition: Some(partition),
        })
    }

    /// Returns the table's name. With a delay, its column `w` is a time attribute.
    fn declare(&mut self, source: &Source, input: usize, delay_ms: Option<i64>) -> Result<String> {
        let [key, value] = layouts(source)?;
        let mut columns = vec![format!("k {}", key.raw_type()), format!("v {}", value.raw_type())];
        columns.extend(METADATA.map(|(name, type_name, key)| format!("{name} {type_name} METADATA FROM '{key}' VIRTUAL")));
        if let Some(delay_ms) = delay_ms {
            let Record { value, mut time_ms, .. } = read(source, ["k", "v", "t"], &mut Views::inline())?;
            if let (SourceKind::Stream, Some((Part::Value, at))) = (source.kind, timestamp_column(source)?) {
                // A record without the column has the clock's time, which would close all windows.
                time_ms = value.values[at].clone()?;
            }
            // A null would end the job.
            columns.push(format!("w AS COALESCE(TO_TIMESTAMP_LTZ({time_ms}, 3), TO_TIMESTAMP_LTZ(0, 3))"));
            columns.push(format!("WATERMARK FOR w AS w - {}", interval(delay_ms)?));
        }
        let name = format!("source{}", self.tables.len());
        self.tables.push(Table { name: name.clone(), columns, options: connector::source(self.request, input, self.settings) });
        Ok(name)
    }

    /// The condition for a record to pass.
    fn on_bad_record(&self, is_good: String, place: &str) -> Result<String> {
        const BAD_TIMESTAMP: &str = "ksql.timestamp.throw.on.invalid";
        if self.request.properties.get(BAD_TIMESTAMP).is_some_and(|value| value.eq_ignore_ascii_case("true")) {
            return refuse(format!("'{BAD_TIMESTAMP}'='true'"));
        }
        match self.request.properties.get("ottla.bad.records").map_or("skip", String::as_str) {
            "skip" => Ok(is_good),
            // The cast fails the job, and Flink's log shows its text.
            "stop" => Ok(format!("CAST(CASE WHEN {is_good} THEN 'true' ELSE 'a bad record in ' || {place} END AS BOOLEAN)")),
            other => refuse(format!("'ottla.bad.records'='{other}'")),
        }
    }
}

/// The layouts of the key and the value.
pub(super) fn layouts(source: &Source) -> Result<[Layout<'_>; 2]> {
    Ok([Layout::new(Part::Key, &source.key_format, &source.key)?, Layout::new(Part::Value, &source.value_format, &source.value)?])
}

/// The place of the `TIMESTAMP` column.
pub(super) fn timestamp_column(source: &Source) -> Result<Option<(Part, usize)>> {
    let Some(timestamp) = &source.timestamp else { return Ok(None) };
    if timestamp.format.is_some() {
        return refuse("TIMESTAMP_FORMAT");
    }
    let mut parts = [(Part::Key, &source.key), (Part::Value, &source.value)].into_iter();
    Ok(parts.find_map(|(part, columns)| Some((part, columns.iter().position(|column| column.name == timestamp.column)?))))
}

fn read(source: &Source, [raw_key, raw_value, timestamp]: [&str; 3], views: &mut Views) -> Result<Record> {
    let [key, value] = layouts(source)?;
    let (key, value) = (key.read(raw_key, views)?, value.read(raw_value, views)?);
    let time_ms = match timestamp_column(source)? {
        None => epoch_ms(timestamp),
        Some((Part::Key, at)) => key.values[at].clone()?,
        Some((Part::Value, at)) => {
            format!("CASE WHEN {} THEN {} ELSE {} END", value.is_present, value.values[at].clone()?, epoch_ms(timestamp))
        }
    };
    Ok(Record { key, value, time_ms: views.share(&time_ms) })
}

/// The time by which the source's watermark follows its records, if a step waits for it.
///
/// A watermark promises that no record of its own time follows, so most delays have one more millisecond.
fn watermark_delay_ms(plan: &Plan, source: &Source) -> Option<i64> {
    plan.steps.iter().find_map(|step| match &step.operator {
        Operator::Join(join) => match join.method {
            JoinMethod::StreamStream(within) => Some(within.grace_ms + 1),
            // Without a delay, the newest row of the stream need not wait for a later one.
            _ => Some((source.kind == SourceKind::Table).into()),
        },
        // A session also takes a record at exactly its gap.
        Operator::Aggregate(aggregate) if aggregate.emit_final => {
            aggregate.window.map(|window| window.grace_ms + if window.kind == WindowKind::Session { 2 } else { 1 })
        }
        _ => None,
    })
}
