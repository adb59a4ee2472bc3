//! The functions of JSON in strings. They read one level at a time, so numbers keep their digits and members their order.
//! As in ksqlDB, only the first value of a text counts.

use std::collections::BTreeMap;

use serde_json::value::RawValue;

use super::{Call, Function, Outcome, lenient, strict};
use crate::json_text::{Numbers, first_value, quote, rewrite};
use crate::limits::DEPTH_MAX;
use crate::value::{bounded_array, check_bytes};
use crate::value_text::in_java_order;
use crate::{Failure, SqlType, Value, parse_decimal};

pub(super) const FUNCTIONS: &[Function] = &[
    strict("EXTRACTJSONFIELD", "json STRING, path STRING -> STRING", "The value at a path such as '$.a.b[0]'.", extract),
    lenient("IS_JSON_STRING", "text STRING -> BOOLEAN", "Whether the text begins with JSON. False for null.", |call| {
        Ok(document(call.text(0)).is_ok().into())
    }),
    lenient(
        "JSON_ARRAY_CONTAINS",
        "json STRING, value SIMPLE -> BOOLEAN",
        "Whether the text is an array with this value.",
        |call| Ok(elements(call.text(0)).into_iter().flatten().any(|element| equals(element, call.value(1))).into()),
    ),
    strict("JSON_ARRAY_LENGTH", "json STRING -> INT", "The length of an array.", |call| {
        Ok(elements(call.text(0)).map(|elements| elements.len() as i32).into())
    }),
    strict(
        "JSON_CONCAT",
        "json STRING... -> STRING",
        "Merges objects, and the last wins. Joins other values into an array.",
        concat,
    ),
    strict("JSON_ITEMS", "json STRING -> ARRAY<STRING>", "The elements of an array, each as JSON.", |call| {
        elements(call.text(0)).map_or(Ok(Value::Null), |all| bounded_array(all.into_iter().map(|json| compact(json).into())))
    }),
    strict("JSON_KEYS", "json STRING -> ARRAY<STRING>", "The names in an object.", |call| {
        let json = first_value(call.text(0)).map(compact).unwrap_or_default();
        Ok(members(&json).map(|all| Value::array(all.into_iter().map(|(name, _)| name.into()))).into())
    }),
    strict("JSON_RECORDS", "json STRING -> MAP<STRING, STRING>", "The members of an object.", |call| {
        Ok(members(call.text(0)).map(|all| Value::map(all.into_iter().map(|(name, json)| (name.into(), content(json))))).into())
    }),
    lenient("TO_JSON_STRING", "value ANY -> STRING", "Writes a value as JSON. Null gives 'null'.", |call| {
        check_bytes(call.value(0).name_bytes(&call.arguments[0].sql_type))?;
        Ok(to_json(call.value(0), &call.arguments[0].sql_type).into())
    }),
];

fn document(text: &str) -> Result<&str, Failure> {
    first_value(text).ok_or_else(|| Failure::is_not(text, "JSON"))
}

fn elements(json: &str) -> Option<Vec<&str>> {
    Some(
        serde_json::Deserializer::from_str(json)
            .into_iter::<Vec<&RawValue>>()
            .next()?
            .ok()?
            .into_iter()
            .map(RawValue::get)
            .collect(),
    )
}

fn members(json: &str) -> Option<Vec<(String, &str)>> {
    let by_name: BTreeMap<String, &RawValue> = serde_json::Deserializer::from_str(json).into_iter().next()?.ok()?;
    let mut members = Vec::from_iter(by_name.into_iter().map(|(name, value)| (name, value.get())));
    // The values are slices of `json`, so their addresses give the order in the text.
    members.sort_by_key(|(_, value)| value.as_ptr());
    Some(members)
}

/// The text of a string, and the JSON of any other value.
fn content(json: &str) -> Value {
    serde_json::from_str(json).unwrap_or_else(|_| compact(json)).into()
}

fn compact(json: &str) -> String {
    rewrite(json, Numbers::Scientific)
}

fn equals(json: &str, value: &Value) -> bool {
    match value {
        Value::String(_) => json.starts_with('"') && content(json) == *value,
        Value::Double(number) => json.parse() == Ok(*number),
        Value::Decimal(number) => parse_decimal(json).is_ok_and(|found| found == **number),
        _ => json == value.to_string(),
    }
}

fn extract(call: &mut Call) -> Outcome {
    let steps = path(call.text(1)).ok_or_else(|| Failure::is_not(call.text(1), "a path such as $.a.b[0]"))?;
    let found = steps.into_iter().try_fold(document(call.text(0))?, |json, step| {
        if json.starts_with('[') {
            return elements(json)?.into_iter().nth(step.parse().ok()?);
        }
        members(json)?.into_iter().find(|(name, _)| name == step).map(|(_, value)| value)
    });
    Ok(found.map(content).into())
}

/// The steps `.name`, `[0]`, `["name"]` and `['name']`.
pub(super) fn path(text: &str) -> Option<Vec<&str>> {
    let (mut rest, mut steps) = (text.strip_prefix('$')?, Vec::new());
    while !rest.is_empty() && steps.len() < DEPTH_MAX {
        let mut brackets = [("[\"", "\"]"), ("['", "']"), ("[", "]")].into_iter();
        let (step, after) = match rest.strip_prefix('.') {
            Some(name) => {
                Some(name.split_at(name.find(['.', '[']).unwrap_or(name.len()))).filter(|(name, _)| !name.is_empty())?
            }
            None => brackets.find_map(|(open, close)| rest.strip_prefix(open)?.split_once(close))?,
        };
        steps.push(step);
        rest = after;
    }
    rest.is_empty().then_some(steps)
}

fn concat(call: &mut Call) -> Outcome {
    let documents: Vec<&str> = call.values.iter().filter_map(Value::as_str).map(document).collect::<Result<_, _>>()?;
    let (open, close) = if documents.iter().all(|json| json.starts_with('{')) { ('{', '}') } else { ('[', ']') };
    let parts = documents.iter().map(|json| json.strip_prefix(open).and_then(|rest| rest.strip_suffix(close)).unwrap_or(json));
    let joined = match documents[..] {
        [only] => only.to_owned(),
        _ => format!("{open}{}{close}", Vec::from_iter(parts.filter(|part| !part.trim().is_empty())).join(",")),
    };
    Ok(rewrite(&joined, Numbers::Plain).into())
}

fn to_json(value: &Value, sql_type: &SqlType) -> String {
    match (value, sql_type) {
        (Value::Array(values), SqlType::Array(element)) => array(values.iter().map(|value| to_json(value, element))),
        (Value::Map(entries), SqlType::Map(keys, values)) => {
            object(in_java_order(entries).into_iter().map(|(key, value)| (key.to_text(keys), to_json(value, values))))
        }
        (Value::Struct(values), SqlType::Struct(fields)) => {
            object(fields.iter().zip(values.iter()).map(|(field, value)| (field.name.clone(), to_json(value, &field.sql_type))))
        }
        (Value::Null | Value::Boolean(_) | Value::Integer(_) | Value::Bigint(_) | Value::Decimal(_), _) => value.to_string(),
        (Value::Double(number), _) if number.is_finite() => value.to_string(),
        (Value::Time(ms), _) => string(crate::time::format_time(ms - ms % 1000)),
        _ => string(value.to_string()),
    }
}

fn string(text: String) -> String {
    let mut json = String::with_capacity(text.len() + 2);
    quote(&text, &mut json);
    json
}

pub(super) fn array(elements: impl Iterator<Item = String>) -> String {
    format!("[{}]", Vec::from_iter(elements).join(","))
}

fn object(members: impl Iterator<Item = (String, String)>) -> String {
    format!("{{{}}}", Vec::from_iter(members.map(|(name, json)| format!("{}:{json}", string(name)))).join(","))
}
