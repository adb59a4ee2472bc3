//! [`Writer`]: turns columns into the bytes of a key or a value.
//!
//! A format with schemas writes with the first of these: the schema whose id the statement gives; the subject's latest schema, if
//! it can hold the columns; a generated schema, which the writer registers.

use crate::conversion::{Conversion, Direction};
use crate::layout::{self, Layout, Message};
use crate::limits::Allowance;
use crate::{Column, Encoding, Error, Format, Part, Registry, Schema, delimited, frame, implied, json, kafka};
use ottla_formats::outline::Outline;
use ottla_sql_language::{SqlType, Value};
use std::sync::Arc;

/// Writes one part of a sink's records.
pub struct Writer {
    method: Method,
    is_bare: bool,
}

enum Method {
    Null,
    Kafka,
    Delimited(char, Part),
    Json(json::Template),
    /// The encoder comes from [`Writer::prepare`].
    WithSchema(Box<Target>, Option<Box<Encoder>>),
}

impl Writer {
    /// A writer of these columns to `topic`. It does not ask the registry yet.
    pub fn new(
        topic: &str,
        part: Part,
        encoding: &Encoding,
        columns: &[Column],
        registry: Arc<dyn Registry>,
    ) -> Result<Writer, Error> {
        let whole = encoding.whole_type(part, columns);
        let method = match encoding.format {
            _ if columns.is_empty() && part == Part::Key => Method::Null,
            Format::Kafka if columns.len() > 1 => return Err(Error::invalid("The format KAFKA holds one column")),
            Format::Kafka if columns.len() == 1 => Method::Kafka,
            Format::None | Format::Kafka => Method::Null,
            Format::Delimited => Method::Delimited(encoding.delimiter.unwrap_or(','), part),
            Format::Json => Method::Json(json::Template::of(&whole, json::Times::Numbers)),
            Format::JsonSr | Format::Avro | Format::Protobuf | Format::ProtobufNoSr => {
                let (subject, encoding, columns) = (part.subject(topic), encoding.clone(), columns.to_vec());
                Method::WithSchema(Box::new(Target { registry, subject, part, encoding, columns, whole }), None)
            }
        };
        Ok(Writer { method, is_bare: encoding.is_bare(part, columns.len()) })
    }

    /// Finds or registers the schema. After that, no write asks the registry.
    pub fn prepare(&mut self) -> Result<(), Error> {
        if let Method::WithSchema(target, encoder) = &mut self.method {
            target.prepared(encoder)?;
        }
        Ok(())
    }

    /// Appends `row`, which has a value for each column. If the part is null, it gives false. Then, and after an error, `out` is as before.
    pub fn write(&mut self, row: &[Value], out: &mut Vec<u8>) -> Result<bool, Error> {
        match &mut self.method {
            Method::Null => return Ok(false),
            // ksqlDB writes an empty line for a value whose only column is null.
            Method::Delimited(delimiter, Part::Value) => delimited::write(row, *delimiter, out),
            _ if self.is_bare && row[0].is_null() => return Ok(false),
            Method::Delimited(delimiter, Part::Key) => delimited::write(row, *delimiter, out),
            Method::Kafka => kafka::write(&row[0], out)?,
            Method::Json(template) if self.is_bare => template.write(&row[0], out),
            Method::Json(template) => template.write_fields(row, out),
            Method::WithSchema(target, encoder) => {
                let whole = if self.is_bare { row[0].clone() } else { Value::Struct(row.into()) };
                target.prepared(encoder)?.encode(&whole, out)?;
            }
        }
        Ok(true)
    }
}

/// The facts from which a writer chooses its schema.
struct Target {
    registry: Arc<dyn Registry>,
    subject: String,
    part: Part,
    encoding: Encoding,
    columns: Vec<Column>,
    whole: SqlType,
}

impl Target {
    fn prepared<'a>(&self, slot: &'a mut Option<Box<Encoder>>) -> Result<&'a Encoder, Error> {
        match slot {
            Some(encoder) => Ok(encoder),
            None => Ok(slot.insert(Box::new(self.choose()?))),
        }
    }

    fn choose(&self) -> Result<Encoder, Error> {
        if let Some(id) = self.encoding.schema_id {
            return self.registered(id, &layout::fetch(&*self.registry, id)?);
        }
        let generate =
            || self.encoding.generate(self.part, &self.columns)?.ok_or_else(|| Error::invalid("The format has no schemas"));
        if !self.encoding.format.uses_registry() {
            return Encoder::new(Vec::new(), Layout::load(&*self.registry, &generate()?, Message::First)?, &self.whole);
        }
        if let Some((id, latest)) = self.registry.by_subject(&self.subject, None)? {
            match self.registered(id, &latest) {
                Ok(encoder) if encoder.is_complete() => return Ok(encoder),
                Err(away @ Error::Unavailable(_)) => return Err(away),
                Ok(_) | Err(Error::Invalid(_)) => {}
            }
        }
        let schema = generate()?;
        self.registered(self.registry.register(&self.subject, &schema)?, &schema)
    }

    fn registered(&self, id: i32, schema: &Schema) -> Result<Encoder, Error> {
        let layout =
            Layout::load_as(&*self.registry, schema, self.encoding.format, Message::of(self.encoding.full_name.as_deref()))?;
        Encoder::new(frame::header(id, layout.indexes()), layout, &self.whole)
    }
}

/// Writes records with one schema.
struct Encoder {
    header: Vec<u8>,
    layout: Layout,
    conversion: Conversion,
}

impl Encoder {
    fn new(header: Vec<u8>, layout: Layout, whole: &SqlType) -> Result<Encoder, Error> {
        Ok(Encoder { header, conversion: Conversion::between(&layout, whole, Direction::Write)?, layout })
    }

    /// Whether each field that needs a value has a column.
    fn is_complete(&self) -> bool {
        let Outline::Record(members) = &self.layout.outline else { return true };
        members.iter().enumerate().all(|(index, member)| self.conversion.fills(index) || implied::is_dispensable(member))
    }

    fn encode(&self, whole: &Value, out: &mut Vec<u8>) -> Result<(), Error> {
        let (value, start) = (self.conversion.apply(whole, &Allowance::default())?, out.len());
        out.extend_from_slice(&self.header);
        self.layout.encode(&value, out).inspect_err(|_| out.truncate(start))
    }
}
