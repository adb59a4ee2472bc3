//! Reads and writes a schema as the JSON converter has it.

use super::typing::Typing;
use super::{Style, write, write_string};
use crate::{DataError, Field, Schema, Text, Type, Value};

pub fn schema_text(schema: &Schema, style: Style) -> Vec<u8> {
    let mut out = Vec::new();
    write_schema(&mut out, schema, None, style);
    out
}

fn write_schema(out: &mut Vec<u8>, schema: &Schema, field: Option<&str>, style: Style) {
    out.extend(b"{\"type\":");
    write_string(out, schema.kind().name());
    match schema.kind() {
        Type::Array(items) => write_schema(member(out, "items"), items, None, style),
        Type::Map(keys, values) => {
            write_schema(member(out, "keys"), keys, None, style);
            write_schema(member(out, "values"), values, None, style);
        }
        Type::Struct(fields) => {
            member(out, "fields").push(b'[');
            for (index, field) in fields.iter().enumerate() {
                out.extend((index > 0).then_some(b','));
                write_schema(out, &field.schema, Some(&field.name), style);
            }
            out.push(b']');
        }
        _ => {}
    }
    let attributes = [
        ("optional", None, Some(Value::Boolean(schema.is_optional()))),
        ("name", None, schema.name().map(Value::string)),
        ("version", None, schema.version().map(Value::Int32)),
        ("doc", None, schema.doc().map(Value::string)),
        ("parameters", None, schema.parameter_map()),
        ("default", Some(schema), schema.default().cloned()),
        ("field", None, field.map(Value::string)),
    ];
    for (name, of, value) in attributes {
        let start = out.len();
        if value.is_some_and(|value| write(member(out, name), of, &value, style).is_err()) {
            // A default that does not fit its schema is none.
            out.truncate(start);
        }
    }
    out.push(b'}');
}

fn member<'a>(out: &'a mut Vec<u8>, name: &str) -> &'a mut Vec<u8> {
    out.push(b',');
    write_string(out, name);
    out.push(b':');
    out
}

pub fn read(json: &Value) -> Result<Schema, DataError> {
    read_schema(json, &mut Typing::default())
}

fn read_schema(json: &Value, typing: &mut Typing) -> Result<Schema, DataError> {
    let lacks = |name: &str| DataError(format!("the schema lacks \"{name}\""));
    let mut inner = |name: &str| read_schema(json.get(name).ok_or_else(|| lacks(name))?, typing);
    let kind = match json.get_str("type").ok_or_else(|| lacks("type"))? {
        "array" => Type::Array(inner("items")?),
        "map" => Type::Map(inner("keys")?, inner("values")?),
        "struct" => {
            let Some(Value::Array(fields)) = json.get("fields") else { return Err(lacks("fields")) };
            let field = |json: &Value| {
                let name = json.get_str("field").ok_or_else(|| lacks("field"))?;
                Ok(Field::new(name, read_schema(json, typing).map_err(|error| error.in_field(name))?))
            };
            Type::Struct(fields.iter().map(field).collect::<Result<_, DataError>>()?)
        }
        name => scalar(name)?,
    };
    let schema = described(Schema::new(kind), json, "").with_optional(json.get("optional") == Some(&Value::Boolean(true)));
    schema.check_names()?;
    let default = json.get("default").map(|default| typing.value(&schema, default)).transpose()?;
    let default = typing.counted(&schema, default.unwrap_or_default())?;
    Ok(schema.with_default(default))
}

fn scalar(name: &str) -> Result<Type, DataError> {
    use Type::{Boolean, Bytes, Float32, Float64, Int8, Int16, Int32, Int64, String};
    let scalars = [Boolean, Int8, Int16, Int32, Int64, Float32, Float64, String, Bytes];
    scalars.iter().find(|kind| kind.name() == name).cloned().ok_or_else(|| {
        DataError(format!("the schema's type is none of {}, array, map and struct", scalars.map(|kind| kind.name()).join(", ")))
    })
}

/// Adds name, version, description and parameters from the members with this prefix.
pub fn described(mut schema: Schema, json: &Value, prefix: &str) -> Schema {
    let text = |value: &Value| Text::new(value.to_string());
    for (name, value) in json.entries() {
        schema = match (name.as_str().and_then(|name| name.strip_prefix(prefix)), value) {
            (Some("name"), Value::String(name)) => schema.named(name),
            (Some("version"), Value::Int64(version)) => schema.with_version(*version as i32),
            (Some("doc"), Value::String(doc)) => schema.with_doc(doc),
            (Some("parameters"), Value::Map(entries)) => {
                schema.with_parameters(entries.iter().map(|(name, value)| (text(name), text(value))).collect())
            }
            _ => schema,
        };
    }
    schema
}
