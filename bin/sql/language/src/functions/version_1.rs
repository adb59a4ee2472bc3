//! The functions whose results have changed since version 1 of the stored commands, with their results of then.
//!
//! A stored query has these results in its state and in its topic. Other ones would split its groups, and take a table's old row out
//! of a group that never had it. So this code must not change.

use std::collections::BTreeMap;

use serde_json::value::RawValue;

use super::json::{array, path};
use super::{Call, Code, Outcome};
use crate::value::{bounded_array, check_bytes};
use crate::value_text::in_java_order;
use crate::{Expr, ExprKind, Failure, SqlType, Value, parse_decimal};

impl Expr {
    /// Whether it has a date pattern that version 1 refused.
    #[doc(hidden)]
    pub fn is_unknown_in_version_1(&self) -> bool {
        matches!(&self.kind, ExprKind::Call { function, .. } if function.has_new_pattern)
            || self.children().into_iter().any(Self::is_unknown_in_version_1)
    }

    /// Gives all its functions the results of version 1.
    #[doc(hidden)]
    pub fn use_version_1(&mut self) {
        if let ExprKind::Call { function, arguments } = &mut self.kind {
            function.use_version_1(arguments);
        }
        self.children_mut().into_iter().for_each(Self::use_version_1);
    }
}

/// The other functions ask [`Call::is_version_1`] themselves, or get another pattern or zone.
pub(super) fn code(name: &str) -> Option<Code> {
    let code: Code = match name {
        "FORMAT_TIMESTAMP" => |call| Ok(call.pattern(1)?.format(call.value(0), &call.zone(2)?)?.into()),
        "PARSE_DATE" => |call| match call.pattern(1)?.parse_local(call.text(0))? {
            (days, 0) => Ok(Value::Date(days)),
            _ => Err(Failure::is_not(call.text(0), "a date without a time")),
        },
        "EXTRACTJSONFIELD" => extract,
        "IS_JSON_STRING" => |call| Ok(document(call.text(0)).is_ok().into()),
        "JSON_ARRAY_CONTAINS" => {
            |call| Ok(elements(call.text(0)).into_iter().flatten().any(|it| equals(it, call.value(1))).into())
        }
        "JSON_ARRAY_LENGTH" => |call| Ok(elements(call.text(0)).map(|elements| elements.len() as i32).into()),
        "JSON_CONCAT" => concat,
        "JSON_ITEMS" => |call| {
            elements(call.text(0)).map_or(Ok(Value::Null), |all| bounded_array(all.into_iter().map(|json| compact(json).into())))
        },
        "JSON_KEYS" => {
            |call| Ok(members(call.text(0)).map(|all| Value::array(all.into_iter().map(|(name, _)| name.into()))).into())
        }
        "JSON_RECORDS" => |call| {
            Ok(members(call.text(0))
                .map(|all| Value::map(all.into_iter().map(|(name, json)| (name.into(), content(json)))))
                .into())
        },
        "TO_JSON_STRING" => |call| {
            check_bytes(call.value(0).name_bytes(&call.arguments[0].sql_type))?;
            Ok(to_json(call.value(0), &call.arguments[0].sql_type).into())
        },
        _ => return None,
    };
    Some(code)
}

fn document(text: &str) -> Result<&str, Failure> {
    serde_json::from_str(text).map(RawValue::get).map_err(|_| Failure::is_not(text, "JSON"))
}

fn elements(json: &str) -> Option<Vec<&str>> {
    Some(serde_json::from_str::<Vec<&RawValue>>(json).ok()?.into_iter().map(RawValue::get).collect())
}

fn members(json: &str) -> Option<Vec<(String, &str)>> {
    let by_name: BTreeMap<String, &RawValue> = serde_json::from_str(json).ok()?;
    let mut members = Vec::from_iter(by_name.into_iter().map(|(name, value)| (name, value.get())));
    // The values are slices of `json`, so their addresses give the order in the text.
    members.sort_by_key(|(_, value)| value.as_ptr());
    Some(members)
}

fn content(json: &str) -> Value {
    serde_json::from_str(json).unwrap_or_else(|_| compact(json)).into()
}

fn compact(json: &str) -> String {
    let (mut is_in_string, mut is_escaped) = (false, false);
    let kept = json.chars().filter(|letter| {
        is_in_string ^= *letter == '"' && !is_escaped;
        is_escaped = *letter == '\\' && !is_escaped;
        is_in_string || !letter.is_ascii_whitespace()
    });
    kept.collect()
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

fn concat(call: &mut Call) -> Outcome {
    let documents: Vec<&str> = call.values.iter().filter_map(Value::as_str).map(document).collect::<Result<_, _>>()?;
    if !documents.iter().all(|json| json.starts_with('{')) {
        return Ok(array(documents.into_iter().flat_map(|json| elements(json).unwrap_or(vec![json])).map(compact)).into());
    }
    let merged =
        Value::map(documents.into_iter().filter_map(members).flatten().map(|(name, json)| (name.into(), compact(json).into())));
    Ok(object(merged.as_map().into_iter().flatten().map(|(name, json)| (name.to_string(), json.to_string()))).into())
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
    serde_json::Value::String(text).to_string()
}

fn object(members: impl Iterator<Item = (String, String)>) -> String {
    format!("{{{}}}", Vec::from_iter(members.map(|(name, json)| format!("{}:{json}", string(name)))).join(","))
}
