//! Decodes a record to Protobuf's JSON mapping.
//!
//! Unknown fields are left out. A well-known type whose value has no JSON form is printed as a plain message. This module knows
//! nothing of schema ids. Source: <https://protobuf.dev/programming-guides/json/>, and Confluent's wire format for the indexes.

use super::content::Content;
use super::link::camel_case;
use super::literal::float_word;
use super::pool::{Field, Message, Pool, ROOT};
use super::scalar::Scalar;
use super::time;
use super::wire::{Item, unzigzag, varint};
use crate::json::quoted;
use crate::{Budget, DECODED_BYTES_MAX, Invalid};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use protox::prost_reflect::prost_types::field_descriptor_proto::Type;
use std::collections::BTreeMap;

/// The types of `google.protobuf` that JSON shows as their field 1.
const WRAPPERS: [&str; 11] = [
    "DoubleValue",
    "FloatValue",
    "Int64Value",
    "UInt64Value",
    "Int32Value",
    "UInt32Value",
    "BoolValue",
    "StringValue",
    "BytesValue",
    "Struct",
    "ListValue",
];

/// Decodes the message indexes and the message after them.
pub fn decode(pool: &Pool, mut payload: &[u8], budget: &mut Budget) -> Result<String, Invalid> {
    let message = indexed(pool, &mut payload)?;
    let mut decoder = Decoder { pool, out: String::new() };
    decoder.message(message, &[Item::Bytes(payload)], budget)?;
    Ok(decoder.out)
}

/// Takes the indexes: their count, then the place of the type among the file's messages and among each level of nested ones.
fn indexed<'a>(pool: &'a Pool, payload: &mut &[u8]) -> Result<&'a Message, Invalid> {
    let choose = |among: &[usize], index: i64| {
        let found = usize::try_from(index).ok().and_then(|index| among.get(index)).map(|found| &pool.messages[*found]);
        found.ok_or_else(|| Invalid::new(format!("the record has the message index {index}, and the schema has no such message")))
    };
    let count = unzigzag(varint(payload)?);
    if count < 0 {
        return Err(Invalid::new(format!("the record claims to have {count} message indexes")));
    }
    let first = choose(&pool.top, if count == 0 { 0 } else { unzigzag(varint(payload)?) })?;
    (1..count).try_fold(first, |outer, _| choose(&outer.nested, unzigzag(varint(payload)?)))
}

fn float(word: String) -> String {
    match word.as_str() {
        "nan" => quoted("NaN"),
        "inf" => quoted("Infinity"),
        "-inf" => quoted("-Infinity"),
        _ => word,
    }
}

struct Decoder<'a> {
    pool: &'a Pool,
    out: String,
}

impl<'a> Decoder<'a> {
    fn push(&mut self, text: &str, budget: &mut Budget) -> Result<(), Invalid> {
        if self.out.len() + text.len() > DECODED_BYTES_MAX {
            return Err(Invalid::new(format!("the record has more than {DECODED_BYTES_MAX} bytes as JSON")));
        }
        self.out.push_str(text);
        budget.spend(text.len() / 32)
    }

    /// Appends the comma that an item needs unless it is the first.
    fn separate(&mut self, budget: &mut Budget) -> Result<(), Invalid> {
        self.push(if self.out.ends_with(['{', '[']) { "" } else { "," }, budget)
    }

    fn key(&mut self, name: &str, budget: &mut Budget) -> Result<(), Invalid> {
        self.separate(budget)?;
        self.push(&quoted(name), budget)?;
        self.push(":", budget)
    }

    fn message(&mut self, message: &'a Message, pieces: &[Item<'a>], budget: &mut Budget) -> Result<(), Invalid> {
        budget.nested(|budget| {
            let content = Content::read(message, pieces, budget)?;
            if self.well_known(message, &content, budget)? {
                return Ok(());
            }
            self.push("{", budget)?;
            self.members(&content, budget)?;
            self.push("}", budget)
        })
    }

    fn members(&mut self, content: &Content<'a>, budget: &mut Budget) -> Result<(), Invalid> {
        for (field, items) in content.fields.values() {
            match &field.json_name {
                Some(name) => self.key(name, budget)?,
                None => self.key(&format!("[{}]", self.pool.full_name(field.symbol, budget)?), budget)?,
            }
            self.field(field, items, budget)?;
        }
        Ok(())
    }

    fn field(&mut self, field: &Field, items: &[Item<'a>], budget: &mut Budget) -> Result<(), Invalid> {
        if let Some((key, value)) = self.pool.map_of(field) {
            return self.map(&self.pool.messages[field.target], key, value, items, budget);
        }
        if !field.is_repeated() {
            return self.value(field, items, budget);
        }
        self.push("[", budget)?;
        for item in items.chunks(1) {
            self.separate(budget)?;
            self.value(field, item, budget)?;
        }
        self.push("]", budget)
    }

    fn map(
        &mut self,
        entry: &'a Message,
        key: &Field,
        value: &Field,
        items: &[Item<'a>],
        budget: &mut Budget,
    ) -> Result<(), Invalid> {
        let mut entries = BTreeMap::new();
        for item in items.chunks(1) {
            budget.spend(2)?;
            let mut content = Content::read(entry, item, budget)?;
            let text = self.scalar(key, content.last(1));
            budget.spend(text.len() / 16)?;
            let text = if text.starts_with('"') { text } else { quoted(&text) };
            entries.insert(text, content.fields.remove(&2).map(|(_, items)| items).unwrap_or_default());
        }
        self.push("{", budget)?;
        for (key, items) in entries {
            self.separate(budget)?;
            self.push(&(key + ":"), budget)?;
            self.value(value, &items, budget)?;
        }
        self.push("}", budget)
    }

    /// Appends one value. Without pieces it is the type's empty value.
    fn value(&mut self, field: &Field, pieces: &[Item<'a>], budget: &mut Budget) -> Result<(), Invalid> {
        if field.is_message() {
            return self.message(&self.pool.messages[field.target], pieces, budget);
        }
        budget.spend(1)?;
        self.push(&self.scalar(field, pieces.last().copied().unwrap_or(Item::Varint(0))), budget)
    }

    fn scalar(&self, field: &Field, item: Item<'_>) -> String {
        match Scalar::of(field.kind, item) {
            Scalar::Short(number) if field.kind == Type::Enum => {
                let declared = &self.pool.enums[field.target];
                if self.pool.well_known(declared.symbol) == Some("NullValue") {
                    return "null".to_owned();
                }
                declared.names.get(&(number as i32)).map_or_else(|| number.to_string(), |name| quoted(name))
            }
            Scalar::Short(number) => number.to_string(),
            Scalar::Bool(value) => value.to_string(),
            Scalar::Long(number) => format!("\"{number}\""),
            Scalar::Float(number) => float(float_word(number)),
            Scalar::Double(number) => float(float_word(number)),
            Scalar::Bytes(bytes) if field.kind == Type::String => quoted(&String::from_utf8_lossy(bytes)),
            Scalar::Bytes(bytes) => format!("\"{}\"", STANDARD.encode(bytes)),
        }
    }

    /// Appends a type that has a JSON form of its own, and says whether it did. A schema may give these types any fields.
    fn well_known(&mut self, message: &'a Message, content: &Content<'a>, budget: &mut Budget) -> Result<bool, Invalid> {
        let Some(name) = self.pool.well_known(message.symbol) else { return Ok(false) };
        match (name, message.fields.get(&1), content.fields.values().next()) {
            ("Any", _, Some(_)) => return self.any(content, budget),
            ("Value", _, None) => self.push("null", budget)?,
            ("Value", _, Some((field, items))) => self.field(field, items, budget)?,
            (_, Some(field), _) if WRAPPERS.contains(&name) => self.field(field, content.values(1), budget)?,
            _ => {
                let Some(text) = as_text(name, content) else { return Ok(false) };
                budget.spend(3)?;
                self.push(&quoted(&text), budget)?;
            }
        }
        Ok(true)
    }

    /// Appends an `Any`. Its value stays in base64 when the schema does not have its type.
    fn any(&mut self, content: &Content<'a>, budget: &mut Budget) -> Result<bool, Invalid> {
        let (pool, url) = (self.pool, String::from_utf8_lossy(content.last(1).bytes()));
        let symbol = url.rsplit('/').next().and_then(|name| pool.descend(ROOT, name));
        let message = symbol.and_then(|symbol| pool.message_of(symbol)).map(|index| &pool.messages[index]);
        self.push("{\"@type\":", budget)?;
        self.push(&quoted(&url), budget)?;
        let is_special =
            |name| WRAPPERS.contains(&name) || matches!(name, "Any" | "Value" | "Timestamp" | "Duration" | "FieldMask");
        match message {
            None => self.push(&format!(",\"value\":\"{}\"", STANDARD.encode(content.last(2).bytes())), budget)?,
            Some(message) if pool.well_known(message.symbol).is_some_and(is_special) => {
                self.key("value", budget)?;
                self.message(message, content.values(2), budget)?;
            }
            Some(message) => budget.nested(|budget| self.members(&Content::read(message, content.values(2), budget)?, budget))?,
        }
        self.push("}", budget).map(|()| true)
    }
}

/// The string that stands for a well-known type of this name.
fn as_text(name: &str, content: &Content<'_>) -> Option<String> {
    let (seconds, nanos) = (content.last(1).bits() as i64, content.last(2).bits() as i32);
    match name {
        "Timestamp" => time::timestamp(seconds, nanos),
        "Duration" => time::duration(seconds, nanos),
        "FieldMask" => {
            let paths = content.values(1).iter().map(|path| camel_case(&String::from_utf8_lossy(path.bytes())));
            Some(paths.collect::<Vec<_>>().join(","))
        }
        _ => None,
    }
}
