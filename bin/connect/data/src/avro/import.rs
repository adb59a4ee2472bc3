//! Connect's schema for one of Avro, and the layout of its bytes. The registry has validated the Avro schema.

use super::NAMESPACE;
use crate::error::quoted;
use crate::limits::{AVRO_SCHEMA_BYTES_MAX, DEPTH_MAX};
use crate::logical::{DATE, DECIMAL, TIME, TIMESTAMP};
use crate::{DataError, Field, Schema, Text, Type, Value, json};
use std::collections::BTreeMap;

/// One use of an Avro type.
#[derive(Clone)]
pub struct Node {
    pub schema: Schema,
    pub layout: Layout,
}

#[derive(Clone)]
pub enum Layout {
    Null,
    /// As the schema's type says.
    Scalar,
    Fixed(usize),
    Enum(Value),
    Array(Box<Node>),
    /// The key and the value.
    Map(Vec<Node>),
    Record(Vec<Node>),
    /// A union with at most one branch that is not null.
    Optional(Vec<Node>),
    /// Any other union. It becomes a struct with a field for each branch that is not null.
    Union(Vec<Node>),
}

/// The first text is the schema, and the others are those that it refers to. Also gives the size with all names expanded.
pub fn import(texts: &[String]) -> Result<(Node, usize), DataError> {
    let schemas = texts.iter().map(|text| json::parse(text.as_bytes())).collect::<Result<Vec<_>, _>>()?;
    let mut import = Import { named: BTreeMap::new(), bytes: texts.iter().map(String::len).sum() };
    schemas.iter().try_for_each(|schema| import.collect_names(schema, ""))?;
    Ok((import.node(&schemas[0], "", 0)?, import.bytes))
}

pub fn too_large() -> DataError {
    DataError(format!("it has more than {AVRO_SCHEMA_BYTES_MAX} bytes when its names are expanded"))
}

fn member<'a>(json: &'a Value, name: &str) -> Result<&'a Value, DataError> {
    json.get(name).ok_or_else(|| DataError(format!("a type lacks \"{name}\"")))
}

fn full_name(name: &str, namespace: &str) -> String {
    if name.contains('.') || namespace.is_empty() { name.to_owned() } else { format!("{namespace}.{name}") }
}

/// The full name, if this is the definition of a named type.
fn defined_name(json: &Value, namespace: &str) -> Option<String> {
    json.get_str("type").filter(|kind| ["record", "error", "enum", "fixed"].contains(kind))?;
    Some(full_name(json.get_str("name")?, json.get_str("namespace").unwrap_or(namespace)))
}

fn namespace_of(name: &str) -> &str {
    name.rsplit_once('.').map_or("", |(namespace, _)| namespace)
}

struct Import {
    named: BTreeMap<String, Value>,
    bytes: usize,
}

impl Import {
    fn count(&mut self, bytes: usize) -> Result<(), DataError> {
        self.bytes += bytes;
        if self.bytes > AVRO_SCHEMA_BYTES_MAX { Err(too_large()) } else { Ok(()) }
    }

    fn collect_names(&mut self, json: &Value, namespace: &str) -> Result<(), DataError> {
        let name = defined_name(json, namespace);
        for inner in ["type", "fields", "items", "values"].iter().filter_map(|name| json.get(name)).chain(json.items()) {
            self.collect_names(inner, name.as_deref().map_or(namespace, namespace_of))?;
        }
        self.count(name.as_ref().map_or(0, String::len))?;
        self.named.extend(name.map(|name| (name, json.clone())));
        Ok(())
    }

    fn node(&mut self, json: &Value, namespace: &str, depth: usize) -> Result<Node, DataError> {
        if depth > DEPTH_MAX {
            return Err(DataError(format!("it contains itself, or has more than {DEPTH_MAX} levels")));
        }
        let name = defined_name(json, namespace);
        let (namespace, depth) = (name.as_deref().map_or(namespace, namespace_of), depth + 1);
        let keyword = match json.get("type").unwrap_or(json) {
            Value::Array(branches) => return self.union(branches, namespace, depth),
            Value::String(keyword) => keyword.as_str(),
            _ => return self.node(member(json, "type")?, namespace, depth),
        };
        let (kind, layout) = match keyword {
            "null" => return Ok(Node { schema: Schema::new(Type::String).optional(), layout: Layout::Null }),
            "fixed" => {
                let size = member(json, "size")?.as_i64().and_then(|size| size.try_into().ok());
                (Type::Bytes, Layout::Fixed(size.ok_or_else(|| DataError::new("the size of a fixed is not valid"))?))
            }
            "enum" => (Type::String, Layout::Enum(member(json, "symbols")?.clone())),
            "array" => array(member(json, "items")?, self.node(member(json, "items")?, namespace, depth)?),
            "map" => {
                let keys = Node { schema: Schema::new(Type::String), layout: Layout::Scalar };
                map(vec![keys, self.node(member(json, "values")?, namespace, depth)?])
            }
            "record" | "error" => self.record(member(json, "fields")?.items(), namespace, depth)?,
            _ => match scalar(keyword, json) {
                Some(kind) => (kind, Layout::Scalar),
                None => return self.reference(keyword, namespace, depth),
            },
        };
        Ok(Node { schema: described(kind, name.as_deref(), json), layout })
    }

    fn reference(&mut self, name: &str, namespace: &str, depth: usize) -> Result<Node, DataError> {
        let found = self.named.get_key_value(&full_name(name, namespace)).or_else(|| self.named.get_key_value(name));
        let (name, definition) = found.ok_or_else(|| DataError(format!("the type {} is not defined", quoted(name))))?;
        let (name, definition) = (name.clone(), definition.clone());
        self.count(name.len() + json::text(&definition).len())?;
        self.node(&definition, namespace_of(&name), depth)
    }

    fn record(&mut self, members: &[Value], namespace: &str, depth: usize) -> Result<(Type, Layout), DataError> {
        let (mut fields, mut nodes) = (Vec::new(), Vec::new());
        for json in members {
            let node = self.node(member(json, "type")?, namespace, depth)?;
            fields.push(Field::new(&member(json, "name")?.to_string(), with_default(node.schema.clone(), json.get("default"))));
            nodes.push(node);
        }
        Ok((Type::Struct(fields), Layout::Record(nodes)))
    }

    fn union(&mut self, branches: &[Value], namespace: &str, depth: usize) -> Result<Node, DataError> {
        let (mut fields, mut nodes) = (Vec::new(), Vec::new());
        for json in branches {
            let node = self.node(json, namespace, depth)?;
            if !matches!(node.layout, Layout::Null) {
                let name = json.get("name").or(json.get("type")).unwrap_or(json).to_string();
                fields.push(Field::new(name.rsplit('.').next().unwrap_or_default(), node.schema.clone().optional()));
            }
            nodes.push(node);
        }
        let is_optional = fields.len() < nodes.len();
        if let [only] = &fields[..] {
            let schema = only.schema.clone().with_optional(is_optional);
            nodes.iter_mut().for_each(|node| node.schema = schema.clone());
            return Ok(Node { schema, layout: Layout::Optional(nodes) });
        }
        let schema = Schema::of_fields(fields).named(&format!("{NAMESPACE}.Union")).with_optional(is_optional);
        schema.check_names()?;
        Ok(Node { schema, layout: Layout::Union(nodes) })
    }
}

fn scalar(keyword: &str, json: &Value) -> Option<Type> {
    Some(match (keyword, json.get_str("connect.type")) {
        ("boolean", _) => Type::Boolean,
        ("int", Some("int8")) => Type::Int8,
        ("int", Some("int16")) => Type::Int16,
        ("int", _) => Type::Int32,
        ("long", _) => Type::Int64,
        ("float", _) => Type::Float32,
        ("double", _) => Type::Float64,
        ("string", _) => Type::String,
        ("bytes", _) => Type::Bytes,
        _ => return None,
    })
}

fn array(json: &Value, items: Node) -> (Type, Layout) {
    let is_entry = is_made_up(items.schema.name(), ".MapEntry") || json.get_str("connect.internal.type") == Some("MapEntry");
    match items.layout {
        Layout::Record(pair) if is_entry && pair.len() == 2 => map(pair),
        _ => (Type::Array(items.schema.clone()), Layout::Array(Box::new(items))),
    }
}

fn map(pair: Vec<Node>) -> (Type, Layout) {
    (Type::Map(pair[0].schema.clone(), pair[1].schema.clone()), Layout::Map(pair))
}

fn is_made_up(name: Option<&str>, start: &str) -> bool {
    name.and_then(|name| name.strip_prefix(NAMESPACE)).is_some_and(|rest| rest.starts_with(start))
}

fn described(kind: Type, name: Option<&str>, json: &Value) -> Schema {
    let logical = match (&kind, json.get_str("logicalType")) {
        (Type::Bytes, Some("decimal")) => Some(DECIMAL),
        (Type::Int32, Some("date")) => Some(DATE),
        (Type::Int32, Some("time-millis")) => Some(TIME),
        (Type::Int64, Some("timestamp-millis")) => Some(TIMESTAMP),
        _ => None,
    };
    let mut schema = match (logical, name) {
        (Some(logical), _) => Schema::new(kind).named(logical).with_version(1),
        (None, Some(own)) if !is_made_up(name, ".ConnectDefault") => Schema::new(kind).named(own),
        _ => Schema::new(kind),
    };
    schema = json::described(schema.with_parameters(parameters(name, json)), json, "connect.");
    if logical == Some(DECIMAL) {
        let number = |name| json.get(name).and_then(Value::as_i64);
        schema = schema.with_parameter("scale", &number("scale").unwrap_or(0).to_string());
        if let Some(precision) = number("precision").filter(|precision| *precision != 64) {
            schema = schema.with_parameter("connect.decimal.precision", &precision.to_string());
        }
    }
    with_default(schema, json.get("connect.default"))
}

/// The size of a fixed, or the name and the symbols of an enum.
fn parameters(name: Option<&str>, json: &Value) -> Vec<(Text, Text)> {
    match (name, json.get("size"), json.get("symbols")) {
        (Some(_), Some(size), _) => vec![("connect.fixed.size".into(), size.to_string().into())],
        (Some(name), _, Some(symbols)) => {
            let symbols =
                symbols.items().iter().map(|symbol| (format!("{NAMESPACE}.Enum.{symbol}").into(), symbol.to_string().into()));
            [(format!("{NAMESPACE}.Enum").into(), name.into())].into_iter().chain(symbols).collect()
        }
        _ => Vec::new(),
    }
}

/// Takes the default of a scalar, if it fits. A record's bytes have every field, so no value depends on a default.
fn with_default(schema: Schema, json: Option<&Value>) -> Schema {
    let default = match (schema.kind(), json) {
        (Type::Array(_) | Type::Map(..) | Type::Struct(_), _) | (_, None | Some(Value::Null)) => return schema,
        (Type::Bytes, Some(json)) => {
            json.as_str().and_then(|text| text.chars().map(|letter| u8::try_from(letter).ok()).collect()).map(Value::Bytes)
        }
        (_, Some(json)) => json::typed(&schema, json, false).ok(),
    };
    schema.with_default(default.unwrap_or_default())
}
