//! Columns, types and windows as ksqlDB's REST API writes them.

use super::text;
use crate::memory;
use ottla_sql_engine::{KeyWindow, Source, SourceKind, WindowKind};
use ottla_sql_language::{Column, SqlType};
use serde_json::{Value, json};

pub fn kind_name(kind: SourceKind) -> &'static str {
    match kind {
        SourceKind::Stream => "STREAM",
        SourceKind::Table => "TABLE",
    }
}

pub fn window_name(window: &KeyWindow) -> &'static str {
    match window.kind {
        WindowKind::Tumbling => "TUMBLING",
        WindowKind::Hopping => "HOPPING",
        WindowKind::Session => "SESSION",
    }
}

pub fn of_source(source: &Source) -> Value {
    if memory::is_refused() {
        return Value::Null;
    }
    let keys = source.key.iter().map(|column| merge(field(column), json!({ "type": "KEY" })));
    let headers =
        source.headers.iter().map(|header| merge(field(&header.column), json!({ "type": "HEADER", "headerKey": header.key })));
    text::packed(&keys.chain(source.value.iter().map(field)).chain(headers).collect())
}

pub fn field(column: &Column) -> Value {
    json!({ "name": column.name, "schema": schema(&column.sql_type) })
}

/// Types share their parts, and the answer repeats each. So a short statement can ask for a huge one.
#[expect(clippy::wildcard_enum_match_arm, reason = "the other types have only a name")]
pub fn schema(sql_type: &SqlType) -> Value {
    if memory::is_refused() {
        return Value::Null;
    }
    let mut info = json!({ "type": sql_type.base_name(), "fields": null, "memberSchema": null });
    match sql_type {
        SqlType::Decimal { precision, scale } => info["parameters"] = json!({ "precision": precision, "scale": scale }),
        SqlType::Array(member) => info["memberSchema"] = schema(member),
        SqlType::Map(key, member) => (info["keySchema"], info["memberSchema"]) = (schema(key), schema(member)),
        SqlType::Struct(fields) => info["fields"] = fields.iter().map(field).collect(),
        _ => {}
    }
    text::packed(&info)
}

/// An object with the members of both. The second one wins.
pub fn merge(mut object: Value, more: Value) -> Value {
    if let (Value::Object(object), Value::Object(more)) = (&mut object, more) {
        object.extend(more);
    }
    object
}
