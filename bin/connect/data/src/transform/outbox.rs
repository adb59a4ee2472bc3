//! Debezium's `EventRouter`, which turns each new row of an outbox table into the event that the row describes.

use super::expand::Expansion;
use super::routers::RegexRouter;
use super::{Nulls, no_field};
use crate::envelope::{Change, has_envelope_schema};
use crate::{Data, DataError, Field, Header, Record, Schema, Settings, Value};

#[derive(Clone)]
pub struct Outbox {
    id: String,
    key: String,
    payload: String,
    route: String,
    timestamp: Option<String>,
    version: Option<String>,
    extras: Vec<Extra>,
    needs_extras: bool,
    refuses_updates: bool,
    empty_is_tombstone: bool,
    expansion: Option<Expansion>,
    nulls: Nulls,
    router: RegexRouter,
    pub warning: Option<String>,
}

/// A further column that the event gets.
#[derive(Clone)]
struct Extra {
    column: String,
    place: Place,
    name: String,
}

#[derive(Clone, Copy, PartialEq)]
enum Place {
    Header,
    Envelope,
    Partition,
}

impl Outbox {
    pub fn read(settings: &mut Settings) -> Option<Outbox> {
        settings.java_only(&["tracing.*"]);
        // The original accepts this one too, and never uses it.
        settings.text("table.field.event.type", "type");
        let router = settings.within("route.topic.", |settings| {
            let regex = settings.text("regex", "(?<routedByValue>.*)");
            let replacement = settings.text("replacement", "outbox.event.${routedByValue}");
            RegexRouter::new(settings, &regex, replacement)
        });
        Some(Outbox {
            id: settings.text("table.field.event.id", "id"),
            key: settings.text("table.field.event.key", "aggregateid"),
            payload: settings.text("table.field.event.payload", "payload"),
            route: settings.text("route.by.field", "aggregatetype"),
            timestamp: settings.optional("table.field.event.timestamp"),
            version: settings.optional("table.field.event.schema.version"),
            extras: Extra::read(settings),
            needs_extras: settings.choice("table.field.additional.missing", &[("error", true), ("ignore", false)]),
            refuses_updates: settings.choice("table.op.invalid.behavior", &[("warn", false), ("error", false), ("fatal", true)]),
            empty_is_tombstone: settings.boolean("route.tombstone.on.empty.payload", false),
            expansion: Expansion::read(settings),
            nulls: Nulls::read(settings),
            router: router?,
            warning: None,
        })
    }

    pub fn apply(&mut self, mut record: Record) -> Result<Option<Record>, DataError> {
        if !record.value.value.is_null() && !has_envelope_schema(&record.value) {
            return Ok(Some(record));
        }
        let Change::Upsert(row) = Change::of(&record.value)? else { return Ok(None) };
        if record.value.value.get_str("op") == Some("u") {
            if self.refuses_updates {
                return Err(DataError::new(
                    "a row of the outbox was updated; to drop updates, set table.op.invalid.behavior=warn",
                ));
            }
            self.warning = Some(format!(
                "a row of the outbox {} was updated; updates give no event and count as filtered, so insert a new row instead",
                record.topic
            ));
            return Ok(None);
        }
        let route = self.nulls.field(&row, &self.route)?.value;
        let route = route.as_str().ok_or_else(|| wrong(&self.route, &route, "a string"))?;
        record.topic = self.router.route(route)?;
        record.partition = None;
        record.timestamp = match &self.timestamp {
            Some(name) => Some(self.milliseconds(&row, name)?),
            None => record.value.value.get("ts_ms").and_then(Value::as_i64),
        };
        record.key = self.nulls.field(&row, &self.key)?;
        record.headers.push(Header::new("id", self.nulls.field(&row, &self.id)?));
        let wrapped = self.place_extras(&row, &mut record)?;
        record.value = self.value(&row, route, wrapped)?;
        Ok(Some(record))
    }

    /// Returns those that belong beside the payload.
    fn place_extras(&self, row: &Data, record: &mut Record) -> Result<Vec<(&str, Data)>, DataError> {
        let mut wrapped = Vec::new();
        for extra in self.extras.iter().filter(|extra| self.needs_extras || row.value.get(&extra.column).is_some()) {
            let data = self.nulls.field(row, &extra.column)?;
            match (extra.place, &data.value) {
                (Place::Header, _) => record.headers.push(Header::new(&extra.name, data)),
                (Place::Envelope, _) => wrapped.push((extra.name.as_str(), data)),
                (Place::Partition, Value::Null) => {}
                (Place::Partition, Value::Int32(partition @ 0..)) => record.partition = Some(*partition),
                (Place::Partition, other) => return Err(wrong(&extra.column, other, "an int32 from 0")),
            }
        }
        Ok(wrapped)
    }

    fn value(&self, row: &Data, route: &str, wrapped: Vec<(&str, Data)>) -> Result<Data, DataError> {
        let mut payload = self.nulls.field(row, &self.payload)?;
        if self.empty_is_tombstone
            && (payload.value.is_null() || payload.value.as_str().is_some_and(|text| text.trim().is_empty()))
        {
            return Ok(Data::default());
        }
        if let Some(expanded) = self.expansion.and_then(|expansion| expansion.apply(&self.payload, payload.value.as_str()?)) {
            payload = expanded;
        }
        if self.extras.iter().all(|extra| extra.place != Place::Envelope) {
            return Ok(payload);
        }
        let (mut fields, mut values) = (Vec::new(), Vec::new());
        for (name, data) in [("payload", payload)].into_iter().chain(wrapped) {
            fields.push(Field::new(name, data.schema.ok_or_else(|| no_field(name))?));
            values.push(data.value);
        }
        let table = row.schema.as_ref().and_then(Schema::name).and_then(|name| name.rsplit_once('.'));
        let mut schema =
            Schema::of_fields(fields).named(&table.map_or(route.to_owned(), |(table, end)| format!("{table}.{route}.{end}")));
        if let Some(name) = &self.version {
            match self.nulls.field(row, name)?.value {
                Value::Int32(version) => schema = schema.with_version(version),
                Value::Null => {}
                other => return Err(wrong(name, &other, "an int32")),
            }
        }
        schema.check_names()?;
        Ok(Data::structure(&schema, values))
    }

    fn milliseconds(&self, row: &Data, name: &str) -> Result<i64, DataError> {
        let Data { schema, value } = self.nulls.field(row, name)?;
        let ms = match (schema.as_ref().and_then(Schema::name), &value) {
            (Some("io.debezium.time.Timestamp" | crate::logical::TIMESTAMP), Value::Int64(ms)) => Some(*ms),
            (Some("io.debezium.time.MicroTimestamp"), Value::Int64(us)) => Some(us / 1_000),
            (Some("io.debezium.time.NanoTimestamp"), Value::Int64(ns)) => Some(ns / 1_000_000),
            (Some("io.debezium.time.ZonedTimestamp"), Value::String(text)) => {
                text.parse().ok().map(jiff::Timestamp::as_millisecond)
            }
            _ => None,
        };
        ms.filter(|ms| *ms >= 0).ok_or_else(|| wrong(name, &value, "a timestamp from 1970"))
    }
}

fn wrong(column: &str, value: &Value, wanted: &str) -> DataError {
    DataError(format!("it must be {wanted}, and is {}", value.kind())).in_field(column)
}

impl Extra {
    fn read(settings: &mut Settings) -> Vec<Extra> {
        const NAME: &str = "table.fields.additional.placement";
        let extras: Option<Vec<_>> = settings.list(NAME).iter().map(|item| Extra::parse(item)).collect();
        if extras.is_none() {
            settings.problem(
                NAME,
                "Write each item as COLUMN:PLACE or COLUMN:PLACE:NAME. The place is header, envelope or partition.",
            );
        }
        extras.unwrap_or_default()
    }

    fn parse(item: &str) -> Option<Extra> {
        let mut parts = item.split(':').map(str::trim);
        let column = parts.next()?;
        let place = match parts.next()?.to_lowercase().as_str() {
            "header" => Place::Header,
            "envelope" => Place::Envelope,
            "partition" => Place::Partition,
            _ => return None,
        };
        let name = parts.next().unwrap_or(column);
        (!name.is_empty() && parts.next().is_none()).then(|| Extra { column: column.to_owned(), place, name: name.to_owned() })
    }
}
