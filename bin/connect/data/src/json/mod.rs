//! Kafka's `JsonConverter`, and plain JSON for sinks.
//!
//! It writes the same bytes as the original, because the bytes of a key choose its partition.

mod parser;
mod schemas;
mod typing;
mod writer;

pub use parser::parse;
pub(crate) use schemas::{described, schema_text};
pub(crate) use typing::typed;
pub use writer::{Style, write, write_string};
pub(crate) use writer::{labels, text};

use crate::cache::Cache;
use crate::{Data, DataError, Schema, Settings, Value};
use parser::Parser;

#[derive(Clone)]
pub(crate) struct JsonConverter {
    has_schemas: bool,
    /// The schema of all records that are read, from `schema.content`.
    fixed_schema: Option<Schema>,
    style: Style,
    read_schemas: Cache<Schema>,
    /// The texts of schemas whose defaults are written in another style than the usual one.
    styled_schemas: Cache<Vec<u8>>,
    /// The size of the last payload, as a guess for the next.
    payload_bytes: usize,
}

impl JsonConverter {
    pub fn read(settings: &mut Settings) -> JsonConverter {
        settings.java_only(&["schemas.cache.size"]);
        let fixed_schema = settings.optional("schema.content").and_then(|text| {
            let schema = parse(text.as_bytes()).and_then(|json| schemas::read(&json));
            schema.map_err(|error| settings.problem("schema.content", format!("Correct this schema: {error}."))).ok()
        });
        JsonConverter {
            has_schemas: settings.boolean("schemas.enable", true),
            fixed_schema,
            style: Style {
                numeric_decimals: settings.choice("decimal.format", &[("BASE64", false), ("NUMERIC", true)]),
                numeric_variable_decimals: false,
                replaces_null: settings.boolean("replace.null.with.default", false),
            },
            read_schemas: Cache::default(),
            styled_schemas: Cache::default(),
            payload_bytes: 0,
        }
    }

    pub fn encode(&mut self, data: &Data) -> Result<Option<Vec<u8>>, DataError> {
        let schema = data.schema.as_ref();
        if schema.is_none() && data.value.is_null() {
            return Ok(None);
        }
        let room = self.payload_bytes.min(2_048) + 64;
        let schema_json = self.has_schemas.then(|| schema.map_or(&b"null"[..], |schema| self.schema_json(schema)));
        let mut out = Vec::with_capacity(schema_json.map_or(0, <[u8]>::len) + room);
        if let Some(schema_json) = schema_json {
            out.extend_from_slice(b"{\"schema\":");
            out.extend_from_slice(schema_json);
            out.extend_from_slice(b",\"payload\":");
        }
        let start = out.len();
        write(&mut out, schema, &data.value, self.style)?;
        self.payload_bytes = out.len() - start;
        if self.has_schemas {
            out.push(b'}');
        }
        Ok(Some(out))
    }

    fn schema_json<'a>(&'a mut self, schema: &'a Schema) -> &'a [u8] {
        let usual = schema.json();
        if self.style != Style::default() && self.styled_schemas.get(usual).is_none() {
            self.styled_schemas.insert(usual, schema_text(schema, self.style), 2 * usual.len());
        }
        self.styled_schemas.get(usual).map_or(usual, Vec::as_slice)
    }

    pub fn decode(&mut self, bytes: &[u8]) -> Result<Data, DataError> {
        let (schema, payload) = match &self.fixed_schema {
            _ if !self.has_schemas => (None, parse(bytes)?),
            Some(schema) => (Some(schema.clone()), parse(bytes)?),
            None => self.unwrap(bytes)?,
        };
        let Some(schema) = schema else { return Ok(Data::schemaless(payload)) };
        Ok(Data { value: typed(&schema, &payload, self.style.replaces_null)?, schema: Some(schema) })
    }

    fn unwrap(&mut self, bytes: &[u8]) -> Result<(Option<Schema>, Value), DataError> {
        let not_wrapped = || {
            DataError::new(
                "it is not a JSON object of just \"schema\" and \"payload\"; for plain JSON, set the converter's schemas.enable=false",
            )
        };
        let (mut parser, mut schema, mut payload) = (Parser::new(bytes)?, None, None);
        for sign in *b"{," {
            if !parser.eat(sign) {
                return Err(parse(bytes).err().unwrap_or_else(not_wrapped));
            }
            match parser.name().as_deref() {
                Ok("schema") => schema = Some(self.schema_at(&mut parser)?),
                Ok("payload") => payload = Some(parser.value(0)?),
                _ => return Err(not_wrapped()),
            }
        }
        let both = schema.zip(payload).filter(|_| parser.eat(b'}')).ok_or_else(not_wrapped)?;
        parser.end().map(|()| both)
    }

    /// The schema is most of a record's text, so a known one is compared and not parsed.
    fn schema_at(&mut self, parser: &mut Parser<'_>) -> Result<Option<Schema>, DataError> {
        let rest = parser.rest();
        if let Some((schema, length)) = self.read_schemas.at_start_of(rest) {
            parser.skip(length);
            return Ok(Some(schema.clone()));
        }
        let json = parser.value(0)?;
        if json.is_null() {
            return Ok(None);
        }
        let (schema, length) = (schemas::read(&json)?, rest.len() - parser.rest().len());
        self.read_schemas.insert(&rest[..length], schema.clone(), length);
        Ok(Some(schema))
    }
}
