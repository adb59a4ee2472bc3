//! [`Node`]: a key or a value as JSON whose numbers keep their digits, and the rules by which two of them match.

use crate::limits::LEVELS_MAX;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_formats::json::quoted;
use ottla_sql_formats::{Error, rest};
use ottla_sql_language::{SqlType, Value, double_to_text, parse_decimal};
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Doubles match if they differ by less.
const TOLERANCE: f64 = 0.000_001;

/// A key, a value, or a part of one.
#[derive(Clone, Debug, PartialEq)]
pub enum Node {
    Null,
    Boolean(bool),
    /// The digits of a whole number.
    Integer(String),
    /// The digits of a decimal, or of a fraction in JSON.
    Decimal(String),
    /// A double from a format with types.
    Double(f64),
    Text(String),
    Array(Vec<Node>),
    Object(BTreeMap<String, Node>),
}

/// The meaning of a number with a point or an exponent in JSON.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Fractions {
    Decimals,
    Doubles,
}

impl Node {
    /// Parses JSON.
    pub fn parse(json: &str, fractions: Fractions) -> Result<Node, Error> {
        let parsed = serde_json::from_str(json).and_then(|raw| Node::at_level(raw, fractions, 0));
        parsed.map_err(|error| Error::Invalid(format!("The text is not valid JSON: {error}.")))
    }

    fn at_level(raw: &RawValue, fractions: Fractions, level: usize) -> serde_json::Result<Node> {
        let (json, inner) = (raw.get(), |raw| Node::at_level(raw, fractions, level + 1));
        Ok(match json.bytes().next() {
            _ if level > LEVELS_MAX => {
                return Err(serde::de::Error::custom(format_args!("it has more than {LEVELS_MAX} levels")));
            }
            Some(b'n') => Node::Null,
            Some(b't' | b'f') => Node::Boolean(json == "true"),
            Some(b'"') => Node::Text(serde_json::from_str(json)?),
            Some(b'[') => {
                Node::Array(serde_json::from_str::<Vec<&RawValue>>(json)?.into_iter().map(inner).collect::<Result<_, _>>()?)
            }
            Some(b'{') => {
                let members = serde_json::from_str::<BTreeMap<String, &RawValue>>(json)?.into_iter();
                Node::Object(members.map(|(name, raw)| inner(raw).map(|node| (name, node))).collect::<Result<_, _>>()?)
            }
            _ if !json.contains(['.', 'e', 'E']) => Node::Integer(json.to_owned()),
            _ if fractions == Fractions::Doubles => Node::Double(serde_json::from_str(json)?),
            _ => Node::Decimal(json.to_owned()),
        })
    }

    /// A value of this type. Bytes are base64, and times are numbers.
    pub fn of(value: &Value, of: &SqlType) -> Node {
        match (value, of) {
            (Value::Boolean(value), _) => Node::Boolean(*value),
            (Value::Double(number), _) => Node::Double(*number),
            (Value::Decimal(number), _) => Node::Decimal(number.to_plain_string()),
            (Value::String(text), _) => Node::Text(text.to_string()),
            (Value::Bytes(bytes), _) => Node::Text(STANDARD.encode(bytes)),
            (Value::Array(items), SqlType::Array(of)) => Node::Array(items.iter().map(|item| Node::of(item, of)).collect()),
            (Value::Map(entries), SqlType::Map(_, of)) => {
                Node::Object(entries.iter().map(|(key, value)| (key.to_string(), Node::of(value, of))).collect())
            }
            (Value::Struct(values), SqlType::Struct(fields)) => Node::Object(
                fields.iter().zip(values.iter()).map(|(of, value)| (of.name.clone(), Node::of(value, &of.sql_type))).collect(),
            ),
            _ => value.as_i64().map_or(Node::Null, |number| Node::Integer(number.to_string())),
        }
    }

    /// The value of this type for an input record. A field takes the member of its name in any case.
    pub fn to_value(&self, of: &SqlType) -> Result<Value, Error> {
        Ok(match (self, of) {
            (Node::Array(items), SqlType::Array(of)) => {
                Value::Array(items.iter().map(|item| item.to_value(of)).collect::<Result<_, _>>()?)
            }
            (Node::Object(members), SqlType::Map(_, of)) => {
                let entries = members.iter().map(|(key, node)| node.to_value(of).map(|value| (key.as_str().into(), value)));
                Value::Map(entries.collect::<Result<_, _>>()?)
            }
            (Node::Object(members), SqlType::Struct(fields)) => {
                let similar = |name: &str| {
                    members.iter().find(|(known, _)| known.to_uppercase() == name.to_uppercase()).map(|found| found.1)
                };
                let member = |name: &str| members.get(name).or_else(|| similar(name)).unwrap_or(&Node::Null);
                Value::Struct(fields.iter().map(|field| member(&field.name).to_value(&field.sql_type)).collect::<Result<_, _>>()?)
            }
            (Node::Text(text), SqlType::Boolean) => rest::read_value(text, of)?,
            _ => rest::read_value(&self.to_string(), of)?,
        })
    }

    /// Whether `actual` is the expected `self`. Decimals must have the same scale. An expected name may stand for its upper case.
    pub fn matches(&self, actual: &Node) -> bool {
        match (self, actual) {
            (Node::Integer(digits) | Node::Decimal(digits) | Node::Text(digits), Node::Decimal(actual)) => {
                let exact = |text: &str| parse_decimal(text).ok().map(|number| number.into_bigint_and_scale());
                exact(digits).is_some_and(|expected| Some(expected) == exact(actual))
            }
            (Node::Integer(digits) | Node::Decimal(digits), Node::Double(actual)) => {
                digits.parse().is_ok_and(|expected: f64| (expected - actual).abs() < TOLERANCE)
            }
            (Node::Text(word), Node::Double(actual)) => !actual.is_finite() && *word == double_to_text(*actual),
            (Node::Array(items), Node::Array(actual)) => {
                items.len() == actual.len() && items.iter().zip(actual).all(|(item, actual)| item.matches(actual))
            }
            (Node::Object(members), Node::Object(actual)) => {
                let mut met = BTreeSet::new();
                members.len() == actual.len()
                    && members.iter().all(|(name, member)| {
                        let found = actual.get_key_value(name).or_else(|| actual.get_key_value(&name.to_uppercase()));
                        found.is_some_and(|(name, actual)| met.insert(name) && member.matches(actual))
                    })
            }
            _ => self == actual,
        }
    }
}

impl fmt::Display for Node {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Node::Null => out.write_str("null"),
            Node::Boolean(value) => value.fmt(out),
            Node::Integer(digits) | Node::Decimal(digits) => out.write_str(digits),
            Node::Double(number) => out.write_str(&double_to_text(*number)),
            Node::Text(text) => out.write_str(&quoted(text)),
            Node::Array(items) => write!(out, "[{}]", items.iter().map(Node::to_string).collect::<Vec<_>>().join(",")),
            Node::Object(members) => {
                let members: Vec<String> = members.iter().map(|(name, member)| format!("{}:{member}", quoted(name))).collect();
                write!(out, "{{{}}}", members.join(","))
            }
        }
    }
}
