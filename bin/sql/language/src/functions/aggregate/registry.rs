//! The entries of the aggregate functions, and their options.

use std::cmp::Ordering;
use std::sync::Arc;

use super::collections::{ByOffset, Collect, End, Repeats, Tally, Top};
use super::distinct::CountDistinct;
use super::statistics::{Correlation, Spread};
use super::totals::{Average, Count, Extreme, Sum};
use super::{Start, Started};
use crate::functions::resolve::Resolved;
use crate::functions::{Body, Function};
use crate::{Error, Field, Scope, SqlType, Value};

const BY_OFFSET: &str = "value T, ignore_nulls BOOLEAN? -> T; value T, count INT, ignore_nulls BOOLEAN? -> ARRAY<T>";

pub const FUNCTIONS: &[Function] = &[
    entry("ATTR", "value T -> T", "The value that all rows share, or null if they differ.", |_, _| {
        Ok(Arc::new(Tally::Attribute))
    }),
    entry("AVG", "x BIGINT -> DOUBLE; x DOUBLE -> DOUBLE", "The mean, or 0 without values.", |call, _| {
        Ok(Arc::new(Average(Sum(call.arguments[0].sql_type.clone()))))
    }),
    entry("COLLECT_LIST", "value T -> ARRAY<T>", "All values, also nulls.", |call, scope| collect(call, scope, Repeats::Kept)),
    entry("COLLECT_SET", "value T -> ARRAY<T>", "Each value once, also null. Only for streams.", |call, scope| {
        collect(call, scope, Repeats::Dropped)
    }),
    entry("CORRELATION", "x DOUBLE, y DOUBLE -> DOUBLE", "Pearson's coefficient.", |_, _| Ok(Arc::new(Correlation))),
    entry("COUNT", "value ANY? -> BIGINT", "The number of values that are not null. COUNT(*) counts rows.", |_, _| {
        Ok(Arc::new(Count))
    }),
    entry(
        "COUNT_DISTINCT",
        "value ANY -> BIGINT",
        "The number of different values: an estimate above 500. Only for streams.",
        |_, _| Ok(Arc::new(CountDistinct)),
    ),
    entry("EARLIEST_BY_OFFSET", BY_OFFSET, "The value or values that arrived first. Only for streams.", |call, _| {
        by_offset(call, End::Earliest)
    }),
    entry("HISTOGRAM", "text STRING -> MAP<STRING, BIGINT>", "How often each of the first 1,000 texts occurs.", |_, _| {
        Ok(Arc::new(Tally::Histogram))
    }),
    entry("LATEST_BY_OFFSET", BY_OFFSET, "The value or values that arrived last. Only for streams.", |call, _| {
        by_offset(call, End::Latest)
    }),
    entry("MAX", "value SIMPLE -> SIMPLE", "The greatest value. Only for streams.", |_, _| {
        Ok(Arc::new(Extreme(Ordering::Greater)))
    }),
    entry("MIN", "value SIMPLE -> SIMPLE", "The least value. Only for streams.", |_, _| Ok(Arc::new(Extreme(Ordering::Less)))),
    entry("STDDEV_SAMP", "x DOUBLE -> DOUBLE", "The variance of a sample, despite the name, as in ksqlDB.", |_, _| {
        Ok(Arc::new(Spread::Variance))
    }),
    entry("STDDEV_SAMPLE", "x DOUBLE -> DOUBLE", "The standard deviation of a sample.", |_, _| Ok(Arc::new(Spread::Deviation))),
    entry("SUM", "x NUMBER -> NUMBER", "The sum, or 0 without values. CAST the argument if the sum needs a wider type.", sum),
    entry("SUM_LIST", "array ARRAY<NUMBER> -> NUMBER", "The sum of the elements of all rows.", sum),
    entry(
        "TOPK",
        "value SIMPLE, count INT -> ARRAY<SIMPLE>; \
         value SIMPLE, others ANY..., count INT -> ARRAY<STRUCT<sort_col SIMPLE, ...>>",
        "The greatest values, with other columns of their rows as col0, col1 and so on. Only for streams.",
        |call, _| top(call, Repeats::Kept),
    ),
    entry(
        "TOPKDISTINCT",
        "value SIMPLE, count INT -> ARRAY<SIMPLE>",
        "The greatest values, each once. Only for streams.",
        |call, _| top(call, Repeats::Dropped),
    ),
];

const fn entry(name: &'static str, forms: &'static str, description: &'static str, start: Start) -> Function {
    Function { name, description, forms, body: Body::Aggregate(start) }
}

fn sum(call: &mut Resolved, _: &dyn Scope) -> Started {
    Ok(Arc::new(Sum(call.sql_type.clone())))
}

fn collect(call: &Resolved, scope: &dyn Scope, repeats: Repeats) -> Started {
    let name = format!("ksql.functions.{}.limit", call.function.name.to_lowercase());
    let limit = scope.setting(&name).map_or(Ok(-1), |text| text.trim().parse::<i64>());
    let limit = limit.map_err(|_| {
        Error::new(format!("The setting {name} is no whole number.")).with_hint("SET it, for example, to '1000'.")
    })?;
    Ok(Arc::new(Collect { repeats, limit: limit.try_into().unwrap_or(usize::MAX) }))
}

fn by_offset(call: &Resolved, end: End) -> Started {
    let ignores_nulls = option(call, "ignore_nulls", "TRUE or FALSE", Value::as_bool)?.unwrap_or(true);
    Ok(Arc::new(ByOffset { end, count: count(call)?, ignores_nulls }))
}

fn top(call: &mut Resolved, repeats: Repeats) -> Started {
    if let [value, others @ .., _] = call.arguments.as_slice()
        && !others.is_empty()
    {
        let others = others.iter().enumerate().map(|(index, other)| Field::new(format!("col{index}"), other.sql_type.clone()));
        let fields = [Field::new("sort_col", value.sql_type.clone())].into_iter().chain(others);
        call.sql_type = SqlType::array(SqlType::structure(fields));
    }
    Ok(Arc::new(Top { repeats, count: count(call)?.unwrap_or(1) }))
}

fn count(call: &Resolved) -> Result<Option<usize>, Error> {
    option(call, "count", "a number above 0", |value| usize::try_from(value.as_i64()?).ok().filter(|count| *count > 0))
}

/// Reads an argument that is the same for all rows, if the call has it.
fn option<T>(call: &Resolved, name: &str, expected: &str, read: fn(&Value) -> Option<T>) -> Result<Option<T>, Error> {
    let Some(index) = call.parameters.iter().position(|parameter| parameter.name == name) else { return Ok(None) };
    call.arguments[index].as_literal().and_then(read).map(Some).ok_or_else(|| {
        Error::new(format!("The argument {name} of {} is not valid.", call.function.name))
            .with_hint(format!("Write {expected} as a literal."))
    })
}
