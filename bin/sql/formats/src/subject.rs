//! The work of a `CREATE` with the registry: it infers columns from a schema, or finds the schema to register.
//!
//! This file only reads. Source: "Schema Inference" and "Schema Inference With ID" in ksqlDB's documentation.

use crate::error::excerpt;
use crate::layout::{self, Layout, Message};
use crate::{Column, Encoding, Error, Part, Registry, Schema};
use ottla_sql_language::{Field, SqlType};
use std::collections::BTreeSet;

/// The columns of the schema with the encoding's id, or else those of the subject's latest schema, with names in upper case.
///
/// A bare key is one column `ROWKEY`, and a bare value is one column `ROWVAL`.
pub fn infer_columns(registry: &dyn Registry, topic: &str, part: Part, encoding: &Encoding) -> Result<Vec<Column>, Error> {
    let spell = if encoding.schema_id.is_some() { str::to_owned } else { str::to_uppercase };
    let whole = declarable(&registered_type(registry, topic, part, encoding)?, spell)?;
    let columns = match whole {
        _ if encoding.is_bare(part, 1) => vec![Column::new(if part == Part::Key { "ROWKEY" } else { "ROWVAL" }, whole)],
        SqlType::Struct(fields) if fields.is_empty() => {
            return Err(Error::Invalid(format!("The {part}'s schema has no fields.")));
        }
        SqlType::Struct(fields) => fields.to_vec(),
        _ => {
            return Err(Error::Invalid(format!(
                "The {part}'s schema is a bare {}. Set WRAP_SINGLE_VALUE=false.",
                whole.base_name()
            )));
        }
    };
    columns.iter().try_for_each(|column| column.sql_type.check_size()).map_err(Error::invalid)?;
    Ok(columns)
}

/// The subject and the schema that a `CREATE` must register. A source that is no query's sink keeps the schema that it finds.
///
/// With a schema id, a sink's columns must be the first fields of that schema.
pub fn schema_to_register(
    registry: &dyn Registry,
    topic: &str,
    part: Part,
    encoding: &Encoding,
    columns: &[Column],
    is_sink: bool,
) -> Result<Option<(String, Schema)>, Error> {
    let subject = part.subject(topic);
    if !encoding.format.uses_registry() || columns.is_empty() || (!is_sink && registry.by_subject(&subject, None)?.is_some()) {
        return Ok(None);
    }
    let Some(id) = encoding.schema_id else { return Ok(encoding.generate(part, columns)?.map(|schema| (subject, schema))) };
    if is_sink {
        let (declared, registered) = (encoding.whole_type(part, columns), registered_type(registry, topic, part, encoding)?);
        let fits = match (&declared, &registered) {
            (SqlType::Struct(declared), SqlType::Struct(registered)) => registered.starts_with(declared),
            _ => declared == registered,
        };
        if !fits {
            return Err(Error::Invalid(format!(
                "The {part} is {declared}, but the schema {id} is {registered}. Select its fields in order, with their names and types."
            )));
        }
    }
    Ok(Some((subject, layout::fetch(registry, id)?)))
}

fn registered_type(registry: &dyn Registry, topic: &str, part: Part, encoding: &Encoding) -> Result<SqlType, Error> {
    encoding.check_options(part)?;
    let subject = part.subject(topic);
    let missing =
        || format!("The schema registry has no subject {}. Register a schema, or list the {part} columns.", excerpt(&subject));
    let schema = match encoding.schema_id {
        Some(id) => layout::fetch(registry, id)?,
        None => registry.by_subject(&subject, None)?.ok_or_else(|| Error::Invalid(missing()))?.1,
    };
    Ok(Layout::load_as(registry, &schema, encoding.format, Message::of(encoding.full_name.as_deref()))?.sql_type)
}

/// The type as a statement could declare it: maps have string keys, and fields have distinct names.
fn declarable(of: &SqlType, spell: fn(&str) -> String) -> Result<SqlType, Error> {
    Ok(match of {
        SqlType::Array(items) => SqlType::array(declarable(items, spell)?),
        SqlType::Map(_, values) => SqlType::map(SqlType::String, declarable(values, spell)?),
        SqlType::Struct(fields) => {
            let (mut names, mut declared) = (BTreeSet::new(), Vec::new());
            for field in fields.iter() {
                let name = spell(&field.name);
                if !names.insert(name.clone()) {
                    let name = excerpt(&name);
                    return Err(Error::Invalid(format!(
                        "Two fields of the schema become {name}. List the columns in backticks."
                    )));
                }
                declared.push(Field::new(name, declarable(&field.sql_type, spell)?));
            }
            SqlType::structure(declared)
        }
        _ => of.clone(),
    })
}
