//! Builds ksqlDB's aggregate functions from those of Flink.

use crate::expression::{is_nan, to_decimal};
use crate::refusal::{Result, refuse};
use crate::syntax::{TRUE, cast, when};
use crate::view::Views;
use ottla_sql_engine::AggregateCall;
use ottla_sql_language::SqlType;

/// The calls of Flink's aggregate functions that one step needs.
pub struct Accumulators {
    /// Whether a group gets its rows in the order of one partition.
    pub is_in_order: bool,
    /// Each call, and the name of its result.
    pub calls: Vec<(String, String)>,
}

impl Accumulators {
    /// Returns the name of the result.
    pub fn add(&mut self, call: String, views: &mut Views) -> String {
        let name = views.fresh_name();
        self.calls.push((call, name.clone()));
        name
    }

    /// The result of ksqlDB's function, as an expression over such names.
    pub fn result(&mut self, call: &AggregateCall, arguments: &[String], views: &mut Views) -> Result<String> {
        let (name, of, is_in_order) = (call.name, &call.sql_type, self.is_in_order);
        let mut add = |function: &str, argument: &str| self.add(format!("{function}({})", views.column(argument)), views);
        Ok(match (name, arguments, of) {
            ("COUNT", [], _) => add("COUNT", TRUE),
            ("COUNT", [x], _) => add("COUNT", x),
            ("SUM", [x], SqlType::Decimal { .. }) => to_decimal(&add("SUM", &or_zero(x)), of)?,
            ("SUM", [x], _) => add("SUM", &cast(&or_zero(x), of)?),
            ("AVG", [x], _) => format!("CAST({} AS DOUBLE) / GREATEST({}, 1)", add("SUM", &or_zero(x)), add("COUNT", x)),
            // In ksqlDB, NaN is the greatest double.
            ("MIN" | "MAX", [x], SqlType::Double) => {
                let (nan, other) = (add(name, &when(&is_nan(x), x)), add(name, &when(&format!("NOT {}", is_nan(x)), x)));
                if name == "MAX" { format!("COALESCE({nan}, {other})") } else { format!("COALESCE({other}, {nan})") }
            }
            ("MIN" | "MAX", [x], _) => add(name, x),
            ("EARLIEST_BY_OFFSET" | "LATEST_BY_OFFSET", ..) if !is_in_order => {
                return refuse(format!("{name} with EMIT FINAL, after a join, or over rows from several partitions"));
            }
            ("EARLIEST_BY_OFFSET", [x], _) if !of.is_compound() => add("FIRST_VALUE", x),
            ("LATEST_BY_OFFSET", [x], _) if !of.is_compound() => add("LAST_VALUE", x),
            _ => return refuse(format!("this call of the aggregate function {name}")),
        })
    }
}

fn or_zero(number: &str) -> String {
    format!("CASE WHEN {number} IS NULL THEN 0 ELSE {number} END")
}
