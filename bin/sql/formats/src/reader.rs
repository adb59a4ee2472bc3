//! [`Reader`]: turns the bytes of a key or a value into columns. Each record is read with the schema that its id names.

use crate::conversion::{Conversion, Direction};
use crate::layout::{self, Layout, Message};
use crate::limits::{Allowance, SCHEMAS_CACHED_MAX};
use crate::{Column, Encoding, Error, Format, Part, Registry, delimited, frame, json, kafka};
use ottla_sql_language::{SqlType, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Reads one part of a source's records.
pub struct Reader {
    method: Method,
    format: Format,
    /// The type of a whole key or value.
    whole: SqlType,
    columns: usize,
    is_bare: bool,
    is_version_1: bool,
}

enum Method {
    Ignore,
    Kafka,
    Delimited(Box<delimited::Parser>),
    JsonBare(json::Shape),
    JsonObject(json::Object),
    Generated(Box<Decoder>),
    Registered(Decoders),
}

impl Reader {
    /// A reader of these columns. It asks the registry only when it meets a schema id.
    pub fn new(part: Part, encoding: &Encoding, columns: &[Column], registry: Arc<dyn Registry>) -> Result<Reader, Error> {
        let (whole, is_bare) = (encoding.whole_type(part, columns), encoding.is_bare(part, columns.len()));
        let method = match encoding.format {
            _ if columns.is_empty() => Method::Ignore,
            Format::None => Method::Ignore,
            Format::Kafka => Method::Kafka,
            Format::Delimited => Method::Delimited(Box::new(delimited::Parser::new(encoding.delimiter.unwrap_or(','), columns))),
            Format::Json | Format::JsonSr if is_bare => Method::JsonBare(json::Shape::of(&whole)),
            Format::Json | Format::JsonSr => Method::JsonObject(json::Object::of(columns)),
            Format::Avro | Format::Protobuf => Method::Registered(Decoders { registry, known: BTreeMap::new() }),
            Format::ProtobufNoSr => match encoding.generate(part, columns)? {
                Some(schema) => {
                    Method::Generated(Box::new(Decoder::new(Layout::load(&*registry, &schema, Message::First)?, &whole)?))
                }
                None => Method::Ignore,
            },
        };
        Ok(Reader { method, format: encoding.format, whole, columns: columns.len(), is_bare, is_version_1: false })
    }

    /// Lets the reader give null for the columns that are not `used`. It still checks them, so the same records are bad.
    #[must_use]
    pub fn only(mut self, used: &[bool]) -> Reader {
        if let Method::JsonObject(object) = &mut self.method {
            object.keep_only(used);
        }
        self
    }

    /// Decides whether it reads JSON as version 1 of the stored commands did.
    #[doc(hidden)]
    #[must_use]
    pub fn with_version_1(self, is_version_1: bool) -> Reader {
        Reader { is_version_1, ..self }
    }

    /// Appends a value for each column. If the bytes mean null, it gives false. Then, and after an error, `row` is as before.
    pub fn read(&mut self, bytes: &[u8], row: &mut Vec<Value>) -> Result<bool, Error> {
        let start = row.len();
        row.resize_with(start + self.columns, Value::default);
        let result = self.fill(bytes, &mut row[start..]);
        if !matches!(result, Ok(true)) {
            row.truncate(start);
        }
        result
    }

    fn fill(&mut self, bytes: &[u8], slots: &mut [Value]) -> Result<bool, Error> {
        let format = self.format;
        // The format JSON can read the records of JSON_SR too.
        let text =
            || json::text_of(if format == Format::JsonSr || json::has_schema_id(bytes) { frame::split(bytes)?.1 } else { bytes });
        let text_of_version_1 = || {
            let json = if format == Format::JsonSr || bytes.first() == Some(&0) { frame::split(bytes)?.1 } else { bytes };
            let text =
                str::from_utf8(json).map_err(|error| Error::Invalid(format!("The record is not JSON in UTF-8: {error}.")))?;
            Ok::<_, Error>(text.strip_prefix('\u{feff}').unwrap_or(text))
        };
        let whole = match &mut self.method {
            Method::JsonObject(object) if self.is_version_1 => return object.read_version_1(text_of_version_1()?, slots),
            Method::JsonBare(shape) if self.is_version_1 => shape.read_version_1(text_of_version_1()?)?,
            Method::Ignore => return Ok(true),
            Method::Delimited(parser) => return parser.read(bytes, slots).map(|()| true),
            Method::JsonObject(object) => return object.read(&text()?, slots),
            Method::JsonBare(shape) => shape.read_record(&text()?)?,
            Method::Kafka => kafka::read(bytes, &self.whole)?,
            Method::Generated(decoder) => decoder.decode(bytes)?,
            Method::Registered(decoders) => decoders.decode(bytes, format, &self.whole)?,
        };
        match whole {
            Value::Null => return Ok(false),
            Value::Struct(fields) if !self.is_bare => slots.clone_from_slice(&fields),
            _ => slots[0] = whole,
        }
        Ok(true)
    }
}

/// Reads the records of one schema.
struct Decoder {
    layout: Layout,
    conversion: Conversion,
}

impl Decoder {
    fn new(layout: Layout, whole: &SqlType) -> Result<Decoder, Error> {
        Ok(Decoder { conversion: Conversion::between(&layout, whole, Direction::Read)?, layout })
    }

    fn decode(&self, payload: &[u8]) -> Result<Value, Error> {
        self.conversion.apply(&self.layout.decode(payload)?, &Allowance::default())
    }
}

struct Decoders {
    registry: Arc<dyn Registry>,
    /// By schema id and message indexes. A schema never changes, so its refusal is kept too.
    known: BTreeMap<(i32, Vec<usize>), Result<Decoder, Error>>,
}

impl Decoders {
    fn decode(&mut self, bytes: &[u8], format: Format, whole: &SqlType) -> Result<Value, Error> {
        let (id, mut payload) = frame::split(bytes)?;
        let key = (id, if format == Format::Protobuf { frame::take_indexes(&mut payload)? } else { Vec::new() });
        if !self.known.contains_key(&key) {
            // An unknown id is not kept: the registry may import it later.
            let schema = layout::fetch(&*self.registry, id)?;
            let layout = match Layout::load_as(&*self.registry, &schema, format, Message::Indexed(&key.1)) {
                Err(away @ Error::Unavailable(_)) => return Err(away),
                answer => answer,
            };
            if self.known.len() == SCHEMAS_CACHED_MAX {
                self.known.clear();
            }
            self.known.insert(key.clone(), layout.and_then(|layout| Decoder::new(layout, whole)));
        }
        self.known[&key].as_ref().map_err(Error::clone)?.decode(payload)
    }
}
