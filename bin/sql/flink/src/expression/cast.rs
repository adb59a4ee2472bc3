//! `CAST`, also the implicit one. A cast does not fail: it gives null.

use super::number::{floor_divide, is_finite, to_decimal};
use crate::refusal::{Result, refuse};
use crate::syntax::{DAY_MS, cast, opaque, type_name, when};
use ottla_sql_language::SqlType::{self, Bigint, Boolean, Date, Decimal, Double, Integer, Time, Timestamp};

pub fn convert(value: &str, from: &SqlType, to: &SqlType) -> Result<String> {
    let trimmed = format!(r"REGEXP_REPLACE({value}, '(?U)^\s+|\s+$', '')");
    let parsed = format!("TRY_CAST({trimmed} AS {})", type_name(to)?);
    Ok(match (from, to) {
        _ if from == to => value.to_owned(),
        (Integer, Bigint | Double | Decimal { precision: 10.., scale: 0 }) | (Bigint, Decimal { precision: 19.., scale: 0 }) => {
            cast(value, to)?
        }
        (Integer | Bigint | Double | Decimal { .. }, SqlType::String) => cast(value, to)?,
        // Flink's planner would drop some casts that lose digits.
        (Bigint | Double | Decimal { .. }, Integer | Bigint) | (Bigint, Double) => opaque(&cast(value, to)?),
        (Decimal { .. }, Double) => format!("TRY_CAST(CAST({value} AS STRING) AS DOUBLE)"),
        (Integer | Bigint | Double | Decimal { .. }, Decimal { .. }) => to_decimal(value, to)?,
        (Boolean, SqlType::String) => format!("LOWER({})", cast(value, to)?),
        (SqlType::String, Boolean) => format!("REGEXP({trimmed}, '(?i)^(t|tr|tru|true|y|ye|yes)$')"),
        (SqlType::String, Integer | Bigint) => when(&format!(r"REGEXP({trimmed}, '^[+-]?\d+$')"), &parsed),
        (SqlType::String, Double) => when(&is_finite(&parsed), &parsed),
        (SqlType::String, Decimal { .. }) => {
            when(&format!(r"REGEXP({trimmed}, '^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d{{1,3}})?$')"), &parsed)
        }
        (Timestamp, Date) => format!("TRY_CAST(CAST({} AS STRING) AS INT)", floor_divide(value, DAY_MS)),
        (Timestamp, Time) => cast(&format!("{value} - {} * {DAY_MS}", floor_divide(value, DAY_MS)), to)?,
        (Date, Timestamp) => format!("({} * {DAY_MS})", cast(value, to)?),
        _ => return refuse(format!("a CAST from {from} to {to}")),
    })
}
