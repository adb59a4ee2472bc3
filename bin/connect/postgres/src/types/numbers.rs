//! The types `numeric` and `money`.

use super::modes::Decimals;
use super::values::{MALFORMED, Parsed};
use ottla_connect_data::logical::{VARIABLE_DECIMAL, decimal_bytes, decimal_schema};
use ottla_connect_data::{Field, Schema, Type, Value};

/// A modifier is 4 more than 16 bits of precision and 11 signed bits of scale.
pub(super) fn precision_and_scale(modifier: i32) -> Option<(i32, i32)> {
    (modifier >= 4).then(|| ((modifier - 4) >> 16, (modifier - 4) << 21 >> 21))
}

pub(super) fn schema(mode: Decimals, precision: Option<i32>, scale: Option<i32>) -> Schema {
    match (mode, precision, scale) {
        (Decimals::Double, ..) => Schema::new(Type::Float64),
        (Decimals::Text, ..) => Schema::new(Type::String),
        (Decimals::Precise, None, Some(scale)) => decimal_schema(scale),
        (Decimals::Precise, Some(precision), Some(scale)) => {
            decimal_schema(scale).with_parameter("connect.decimal.precision", &precision.to_string())
        }
        (Decimals::Precise, _, None) => {
            let fields = vec![Field::new("scale", Schema::new(Type::Int32)), Field::new("value", Schema::new(Type::Bytes))];
            Schema::of_fields(fields).named(VARIABLE_DECIMAL).with_version(1).with_doc("Variable scaled decimal")
        }
    }
}

pub(super) fn numeric(text: &str, mode: Decimals, scale: Option<i32>, schema: &Schema) -> Parsed {
    let special = match text {
        "NaN" => Some("NAN"),
        "Infinity" => Some("POSITIVE_INFINITY"),
        "-Infinity" => Some("NEGATIVE_INFINITY"),
        _ => None,
    };
    let (whole, places) = text.split_once('.').unwrap_or((text, ""));
    let bytes = |text, scale| decimal_bytes(text, scale).map(|bytes| Value::bytes(&bytes)).map_err(|_| MALFORMED);
    match (mode, special, scale) {
        (Decimals::Precise, Some(_), _) => Err("a decimal can't be NaN or infinite. Set decimal.handling.mode=string"),
        (Decimals::Text, Some(name), _) => Ok(name.into()),
        (_, _, Some(scale)) if places.len() > scale.max(0) as usize => Err(MALFORMED),
        (Decimals::Double, ..) => text.parse().map(Value::Float64).map_err(|_| MALFORMED),
        (Decimals::Text, _, Some(scale @ 1..)) if places.len() < scale as usize => {
            Ok(format!("{whole}.{places:0<width$}", width = scale as usize).into())
        }
        (Decimals::Text, ..) => Ok(text.into()),
        (Decimals::Precise, _, Some(scale)) => bytes(text, scale),
        (Decimals::Precise, _, None) => {
            let scale = places.trim_end_matches('0').len();
            let shortest = text[..text.len() - places.len() + scale].trim_end_matches('.');
            Ok(Value::structure(schema, [Value::Int32(scale as i32), bytes(shortest, scale as i32)?]))
        }
    }
}

/// The number in a text such as `-$1,234.50`. The digits count the currency's smallest unit, wherever the locale C puts the point.
pub(super) fn money(text: &str, scale: i32) -> String {
    let (digits, scale) = (text.replace(['-', '$', ',', '.'], ""), scale as usize);
    let digits = format!("{:0>width$}", digits.trim_start_matches('0'), width = scale + 1);
    let (whole, places) = digits.split_at_checked(digits.len() - scale).unwrap_or_default();
    [if text.contains('-') { "-" } else { "" }, whole, if scale > 0 { "." } else { "" }, places].concat()
}
