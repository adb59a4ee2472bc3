//! The scalar functions that Flink computes exactly as the embedded engine does. `tests/lanes/sql_flink_values.py` calls each.
//!
//! `EXP`, `SIN` and their relatives are missing, because Java's results differ in the last digit.

use super::Translator;
use super::number::{is_finite, is_nan};
use crate::refusal::{Result, refuse};
use crate::syntax::{cast, opaque, when};
use ottla_sql_language::{Expr, ExprKind, SqlType, Value};

/// A call with translated arguments. The functions below give `None` for a call that they do not know.
struct Call<'a> {
    name: &'a str,
    values: &'a [String],
    arguments: &'a [Expr],
}

impl Translator<'_> {
    pub(super) fn call(&mut self, name: &str, arguments: &[Expr], of: &SqlType, failures: &mut Vec<String>) -> Result<String> {
        if arguments.iter().any(|argument| matches!(argument.kind, ExprKind::Lambda(_))) {
            return refuse(format!("the function {name}, with a lambda"));
        }
        let call = Call { name, values: &self.operands(arguments, failures)?, arguments };
        let known = [choice, number, text, regex, array].iter().find_map(|family| family(&call));
        match known.or_else(|| fallible(&call, failures)) {
            Some(sql) => cast(&sql, of),
            None => {
                let types: Vec<_> = arguments.iter().map(|argument| argument.sql_type.to_string()).collect();
                refuse(format!("this call of the function {name}({})", types.join(", ")))
            }
        }
    }
}

impl Call<'_> {
    fn first_type(&self) -> Option<&SqlType> {
        self.arguments.first().map(|argument| &argument.sql_type)
    }

    fn constant(&self, at: usize) -> Option<&Value> {
        self.arguments.get(at)?.as_literal()
    }

    /// Flink's functions have their own rules for NaN, and for nulls inside a value.
    fn has_plain_order(&self) -> bool {
        self.first_type().is_some_and(|of| !of.is_compound() && *of != SqlType::Double)
    }
}

fn choice(call: &Call<'_>) -> Option<String> {
    let list = call.values.join(", ");
    Some(match (call.name, call.values) {
        ("AS_VALUE" | "FROM_DAYS" | "FROM_UNIXTIME" | "UNIX_DATE" | "UNIX_TIMESTAMP", [value]) => value.clone(),
        ("COALESCE" | "IFNULL", values) => {
            format!(
                "CASE {}END",
                values.iter().map(|value| format!("WHEN {value} IS NOT NULL THEN {value} ")).collect::<String>()
            )
        }
        ("NULLIF", [value, other]) if call.has_plain_order() => {
            when(&format!("({value} = {}) IS NOT TRUE", opaque(other)), value)
        }
        ("GREATEST", _) if call.has_plain_order() => format!("ARRAY_MAX(ARRAY[{list}])"),
        ("LEAST", _) if call.has_plain_order() => format!("ARRAY_MIN(ARRAY[{list}])"),
        _ => return None,
    })
}

fn number(call: &Call<'_>) -> Option<String> {
    let (name, [x]) = (call.name, call.values) else { return None };
    Some(match (name, call.first_type()?) {
        ("ABS", _) | ("CEIL" | "FLOOR", SqlType::Double) => format!("{name}({x})"),
        ("CEIL" | "FLOOR" | "ROUND" | "TRUNC", SqlType::Integer | SqlType::Bigint) | ("TRUNC", SqlType::Double) => opaque(x),
        ("ROUND", SqlType::Double) => format!("CASE WHEN {x} - FLOOR({x}) >= 5E-1 THEN CEIL({x}) ELSE FLOOR({x}) END"),
        ("SIGN", _) => format!("CASE WHEN {} THEN 0E0 ELSE SIGN({x}) END", is_nan(x)),
        // Flink raises to the power 0.5, which differs for negative zero and for negative infinity.
        ("SQRT", _) => format!("CASE WHEN {x} = 0 THEN {x} WHEN {x} < 0 THEN SQRT(SIGN({x})) ELSE SQRT({x}) END"),
        _ => return None,
    })
}

fn text(call: &Call<'_>) -> Option<String> {
    let (list, has_separator) =
        (call.values.join(", "), call.constant(1).and_then(Value::as_str).is_some_and(|text| !text.is_empty()));
    Some(match (call.name, call.values) {
        ("CONCAT", _) => format!("CONCAT_WS('', {list})"),
        ("CONCAT_WS", [_, _, ..]) => format!("CONCAT_WS({list})"),
        ("INSTR", [text, part]) => format!("COALESCE(POSITION({part} IN {text}), 0)"),
        ("LCASE", [text]) => format!("LOWER({text})"),
        ("UCASE", [text]) => format!("UPPER({text})"),
        ("LEN", [text]) => format!("CHAR_LENGTH({text})"),
        // With an empty separator, Java cuts a character beyond U+FFFF in two.
        ("REPLACE", _) if has_separator => format!("REPLACE({list})"),
        ("SPLIT", [text, _]) if has_separator => {
            format!("CASE WHEN CHAR_LENGTH({text}) = 0 THEN ARRAY[{text}] ELSE SPLIT({list}) END")
        }
        ("SUBSTRING", [text, start, length @ ..]) => {
            let all = format!("CHAR_LENGTH({text})");
            let start = format!("GREATEST(1, LEAST({all} + 1, CASE WHEN {start} < 0 THEN {all} + {start} + 1 ELSE {start} END))");
            format!("SUBSTRING({text}, {start}, GREATEST(0, LEAST({all}, {})))", length.first().unwrap_or(&all))
        }
        ("TRIM", [text]) => format!(r"REGEXP_REPLACE({text}, '\A[\x00- ]++|(?<![\x00- ])[\x00- ]++\z', '')"),
        _ => return None,
    })
}

/// The planner has checked a constant pattern. In Flink, a wrong one would give null instead of a failure.
fn regex(call: &Call<'_>) -> Option<String> {
    Some(match (call.name, call.values) {
        ("REGEXP_EXTRACT" | "REGEXP_EXTRACT_ALL", [regex, text, group @ ..]) if call.constant(0).is_some() => {
            let all = format!("REGEXP_EXTRACT_ALL({text}, {regex}, {})", group.first().map_or("0", String::as_str));
            if call.name == "REGEXP_EXTRACT" { all + "[1]" } else { all }
        }
        // Flink takes `$1` as text.
        ("REGEXP_REPLACE", values) if call.constant(1).is_some() && !call.constant(2)?.as_str()?.contains(['$', '\\']) => {
            format!("REGEXP_REPLACE({})", values.join(", "))
        }
        _ => return None,
    })
}

fn array(call: &Call<'_>) -> Option<String> {
    let (SqlType::Array(item), list) = (call.first_type()?, call.values.join(", ")) else { return None };
    Some(match (call.name, call.values) {
        ("ARRAY_LENGTH", _) => format!("CARDINALITY({list})"),
        ("ARRAY_CONCAT", [first, second]) => {
            format!("CASE WHEN {first} IS NULL THEN {second} WHEN {second} IS NULL THEN {first} ELSE ARRAY_CONCAT({list}) END")
        }
        _ if **item == SqlType::Double => return None,
        ("ARRAY_CONTAINS", _) => format!("ARRAY_CONTAINS({list}) IS TRUE"),
        ("ARRAY_DISTINCT" | "ARRAY_MAX" | "ARRAY_MIN" | "ARRAY_REMOVE" | "ARRAY_UNION", _) => format!("{}({list})", call.name),
        _ => return None,
    })
}

/// The functions that fail for some values.
fn fallible(call: &Call<'_>, failures: &mut Vec<String>) -> Option<String> {
    match (call.name, call.values) {
        ("TIMESTAMPADD" | "TIMESTAMPSUB", [unit, count, time]) => {
            let sign = if call.name == "TIMESTAMPADD" { '+' } else { '-' };
            let exact = format!("{time} {sign} CAST({unit} AS DECIMAL(9, 0)) * {count}");
            failures.push(format!("{exact} NOT BETWEEN {} AND {}", i64::MIN, i64::MAX));
            Some(format!("{time} {sign} {unit} * {count}"))
        }
        ("ROUND", [x, _]) if *call.first_type()? == SqlType::Double => {
            let places = call.constant(1)?.as_i64().filter(|places| (0..=4).contains(places))?;
            failures.push(format!("NOT {}", is_finite(x)));
            // A half goes up, also below zero. A double beyond this decimal has no fraction.
            let exact = format!("TRY_CAST(CAST({x} AS STRING) AS DECIMAL(38, 22))");
            let down = format!("TRUNCATE({exact}, {places})");
            let is_half_below = format!(r"REGEXP(CAST({exact} AS STRING), '^-\d+\.\d{{{places}}}50*$')");
            let digits = format!(
                "CASE WHEN {is_half_below} THEN CAST({down} AS STRING) ELSE CAST(ROUND({exact}, {places}) AS STRING) END"
            );
            Some(format!("COALESCE(TRY_CAST({digits} AS DOUBLE), {x})"))
        }
        _ => None,
    }
}
