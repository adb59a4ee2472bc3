//! Arrays and `hstore`, whose texts quote their items in the same way.

use super::values::{MALFORMED, Parsed};
use ottla_connect_data::{Schema, Type, Value, json};
use std::borrow::Cow;

pub(super) fn array(text: &str, delimiter: char, parse: &dyn Fn(&str) -> Parsed) -> Parsed {
    // Bounds such as `[0:1]=` may come first.
    let mut rest = text.split_once('{').and_then(|(_, rest)| rest.strip_suffix('}')).ok_or(MALFORMED)?;
    if rest.starts_with('{') {
        return Err("the array has several dimensions, and its schema has one. Leave the column out with column.exclude.list");
    }
    let mut values = Vec::new();
    while !rest.is_empty() {
        let item = item(&mut rest, delimiter)?;
        values.push(item.map_or(Ok(Value::Null), |text| parse(&text))?);
    }
    Ok(Value::Array(values.into()))
}

/// Of a text such as `"a"=>"1", "b"=>NULL`.
pub(super) fn hstore(mut rest: &str, schema: &Schema) -> Option<Value> {
    let mut entries = Vec::new();
    while !rest.is_empty() {
        let key = item(&mut rest, '=').ok()??;
        rest = rest.strip_prefix('>')?;
        let value = item(&mut rest, ',').ok()?;
        rest = rest.trim_ascii_start();
        entries.push((Value::string(&key), value.as_deref().map_or(Value::Null, Value::string)));
    }
    hstore_value(entries, schema)
}

/// A map, or its JSON if the schema asks for a string.
pub(super) fn hstore_value(entries: Vec<(Value, Value)>, schema: &Schema) -> Option<Value> {
    let (map, mut text) = (Value::Map(entries.into()), Vec::new());
    if *schema.kind() != Type::String {
        return Some(map);
    }
    json::write(&mut text, None, &map, json::Style::default()).ok()?;
    str::from_utf8(&text).ok().map(Value::string)
}

/// Takes an item, which may be null, and the sign after it.
fn item<'a>(rest: &mut &'a str, delimiter: char) -> Result<Option<Cow<'a, str>>, &'static str> {
    let Some(quoted) = rest.strip_prefix('"') else {
        let (text, after) = rest.split_once(delimiter).unwrap_or((rest, ""));
        *rest = after;
        return Ok((text != "NULL").then_some(text.into()));
    };
    let (mut letters, mut text) = (quoted.chars(), String::new());
    loop {
        match letters.next().ok_or(MALFORMED)? {
            '"' => break,
            '\\' => text.extend(letters.next()),
            letter => text.push(letter),
        }
    }
    if letters.next().is_some_and(|sign| sign != delimiter) {
        return Err(MALFORMED);
    }
    *rest = letters.as_str();
    Ok(Some(text.into()))
}
