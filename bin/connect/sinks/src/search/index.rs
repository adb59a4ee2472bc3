//! The name of an index, and its first mapping.

use super::checkpoint::OFFSETS_INDEX;
use super::client::{Client, segment};
use crate::limits::INDEX_BYTES_MAX;
use crate::quoted;
use ottla_connect_data::{DataError, Schema, Type, logical};
use ottla_connect_runtime::Result;
use serde_json::{Value as Json, json};

/// The index of a topic. No name may be a pattern, a formula of dates, or that of the engine's or our own index.
pub(super) fn name(topic: &str) -> Result<String, DataError> {
    let name = topic.to_lowercase();
    let fault = if name.is_empty() || name.len() > INDEX_BYTES_MAX {
        format!("must have 1 to {INDEX_BYTES_MAX} bytes")
    } else if name.starts_with(['.', '_', '-', '+']) {
        "must not begin with . _ - or +".to_owned()
    } else if name.chars().any(|letter| letter.is_control() || r#"\/*?"<>| ,#:"#.contains(letter)) {
        r#"must not have spaces or any of \/*?"<>|,#:"#.to_owned()
    } else if name == OFFSETS_INDEX {
        "is reserved for the offsets of sinks".to_owned()
    } else {
        return Ok(name);
    };
    Err(DataError(format!("the name of the index {} {fault}. Choose another one with the transform RegexRouter", quoted(&name))))
}

/// The index behind an alias of one index. Other names stay, as do those of logs, and those that the user may not look up.
pub(super) async fn resolve(client: &Client, name: &str) -> Result<String> {
    if name.contains('/') {
        return Ok(name.to_owned());
    }
    let answer = client.get(&format!("/{}/_mapping", segment(name.as_bytes()))).await?;
    let found = if answer.is_missing() || answer.status == 403 { Json::Null } else { answer.success()? };
    let only = found.as_object().filter(|indices| indices.len() == 1).and_then(|indices| indices.keys().next());
    Ok(only.map_or(name, String::as_str).to_owned())
}

/// Gives an index the mapping of this schema, unless a person or a template has given it one.
pub(super) async fn ensure_mapping(client: &Client, index: &str, schema: &Schema) -> Result<()> {
    let path = format!("/{}/_mapping", segment(index.as_bytes()));
    let mut answer = client.get(&path).await?;
    if answer.is_missing() {
        client.create_index(index, &json!({})).await?;
        answer = client.get(&path).await?;
    }
    let found = answer.success()?;
    if found[index]["mappings"] != json!({}) {
        return Ok(());
    }
    let answer = client.put(&path, &properties(schema)).await?;
    // The engine will refuse the document of such a schema, too, and that makes it a bad record.
    if answer.status == 400 { Ok(()) } else { answer.success().map(drop) }
}

fn properties(schema: &Schema) -> Json {
    let fields = schema.fields().iter().map(|field| (field.name.as_str(), mapping(&field.schema)));
    json!({"properties": Json::from_iter(fields.filter(|(_, mapping)| !mapping.is_null()))})
}

/// Null leaves the choice to the engine.
fn mapping(schema: &Schema) -> Json {
    let name = match (schema.name(), schema.kind()) {
        (Some(logical::DECIMAL | logical::VARIABLE_DECIMAL), _) | (_, Type::Float64) => "double",
        (Some(logical::TIMESTAMP | "io.debezium.time.Timestamp" | "io.debezium.time.ZonedTimestamp"), _) => {
            // `infinity` is a valid time in PostgreSQL.
            return json!({"type": "date", "ignore_malformed": true});
        }
        (_, Type::Boolean) => "boolean",
        // The source may widen a column, but a mapping can't change.
        (_, Type::Int8 | Type::Int16 | Type::Int32 | Type::Int64) => "long",
        (_, Type::Float32) => "float",
        (_, Type::Bytes) => "binary",
        (_, Type::String) => return json!({"type": "text", "fields": {"keyword": {"type": "keyword", "ignore_above": 256}}}),
        (_, Type::Array(items)) => return mapping(items),
        (_, Type::Struct(_)) => return properties(schema),
        (_, Type::Map(..)) => return Json::Null,
    };
    json!({"type": name})
}
