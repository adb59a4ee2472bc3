//! The format `AVRO`. The crate `apache-avro` reads and writes the bytes.
//!
//! The library never gets a user's schema, but a plain one with the same encoding. It would refuse names that the registry accepts,
//! and it keeps maps in a random order. So the plain schema has numbered names, no logical types, and arrays of entries for maps.

mod datum;
mod generate;

pub use generate::{NAMESPACE, generate};

use crate::Error;
use crate::limits::{AVRO_BYTES_MAX, Allowance, LEVELS_MAX};
use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::schema::{ResolvedSchema, Schema};
use apache_avro::types::Value as Datum;
use apache_avro::writer::datum::GenericDatumWriter;
use ottla_formats::outline::{Integer, Member, Outline};
use ottla_sql_language::Value;
use serde_json::{Value as Json, json};

/// Decodes and encodes the records of one outline.
pub struct Codec(Schema);

impl Codec {
    /// The codec of an outline that has at most [`LEVELS_MAX`] levels.
    pub fn new(outline: &Outline) -> Result<Codec, Error> {
        apache_avro::util::max_allocation_bytes(AVRO_BYTES_MAX);
        // One level of ours is at most a union, a branch's record, an array and an entry.
        apache_avro::util::max_decode_recursion_depth(4 * (LEVELS_MAX + 1));
        Ok(Codec(Schema::parse(plain(outline, &mut 0)).map_err(Error::invalid)?))
    }

    /// Decodes a whole key or value.
    pub fn decode(&self, outline: &Outline, mut payload: &[u8]) -> Result<Value, Error> {
        let datum = if matches!(self.0, Schema::Bytes) {
            // Confluent's serializers write such a value without its length.
            Datum::Bytes(payload.to_vec())
        } else {
            let reader = GenericDatumReader::builder(&self.0).resolved_writer_schemata(no_names()?).build().map_err(misfit)?;
            reader.read_value(&mut payload).map_err(misfit)?
        };
        datum::to_value(outline, datum, &Allowance::default())
    }

    /// Appends a whole key or value.
    pub fn encode(&self, outline: &Outline, value: &Value, out: &mut Vec<u8>) -> Result<(), Error> {
        match datum::from_value(outline, value)? {
            Datum::Bytes(bytes) => out.extend(bytes),
            datum => {
                let writer = GenericDatumWriter::builder(&self.0).resolved_schemata(no_names()?).validate(false).build();
                writer.and_then(|writer| writer.write_value_ref(out, &datum)).map_err(misfit)?;
            }
        }
        Ok(())
    }
}

/// A plain schema refers to no type by name. Without this, the library would collect its names for each record.
fn no_names<'a>() -> Result<ResolvedSchema<'a>, Error> {
    ResolvedSchema::new_with_schemata(Vec::new()).map_err(misfit)
}

fn misfit(error: apache_avro::Error) -> Error {
    Error::invalid(format_args!("The record does not fit its Avro schema: {error}"))
}

fn plain(outline: &Outline, names: &mut usize) -> Json {
    match outline {
        Outline::Null => json!("null"),
        Outline::Boolean => json!("boolean"),
        Outline::Integer(Integer::Int32) | Outline::Enum(_) | Outline::Date | Outline::Time => json!("int"),
        Outline::Integer(_) | Outline::Ticks(_) | Outline::Timestamp => json!("long"),
        Outline::Float => json!("float"),
        Outline::Double => json!("double"),
        Outline::String => json!("string"),
        Outline::Bytes(None) | Outline::Decimal { size: None, .. } => json!("bytes"),
        Outline::Bytes(Some(size)) | Outline::Decimal { size: Some(size), .. } => {
            json!({"type": "fixed", "name": next_name(names), "size": size})
        }
        Outline::Array(items) => json!({"type": "array", "items": plain(items, names)}),
        Outline::Map(entry) => json!({"type": "array", "items": record(&entry[..], names)}),
        Outline::Record(members) => record(members, names),
        Outline::Wrapper(member) => plain(&member.outline, names),
        Outline::Union(branches) if datum::has_boxes(branches) => {
            branches.chunks(1).map(|branch| record(branch, names)).collect()
        }
        Outline::Union(branches) => branches.iter().map(|branch| plain(&branch.outline, names)).collect(),
    }
}

fn record(members: &[Member], names: &mut usize) -> Json {
    let field = |(at, member): (usize, &Member)| json!({"name": datum::field_name(at), "type": plain(&member.outline, names)});
    let fields: Json = members.iter().enumerate().map(field).collect();
    json!({"type": "record", "name": next_name(names), "fields": fields})
}

fn next_name(names: &mut usize) -> String {
    *names += 1;
    format!("T{names}")
}
