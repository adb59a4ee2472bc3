//! Checks which clauses of a query may appear together, and over which sources.

use std::sync::Arc;

use ottla_sql_formats::Format;
use ottla_sql_language::ast::{Emit, Expression, ExpressionKind, Query, SelectItem, SourceKind};
use ottla_sql_language::functions::{self, FunctionKind};
use ottla_sql_language::{Error, Position};

use super::Purpose;
use crate::limits::COLUMNS_MAX;
use crate::source::Source;

/// ksqlDB stores the state of these functions as a struct in the source's format, so it refuses them over `DELIMITED`.
const FUNCTIONS_WITH_STRUCT_STATE: [&str; 4] = ["AVG", "CORRELATION", "STDDEV_SAMP", "STDDEV_SAMPLE"];

pub fn check(query: &Query, sources: &[Arc<Source>], purpose: Purpose<'_>) -> Result<(), Error> {
    let group_by = grouping(query);
    let partition_by = query.partition_by.first().map(|key| key.position);
    let window = query.window.as_ref().map(|window| window.position);
    let table_function = first_call(query, FunctionKind::Table);
    let excess = query.group_by.get(COLUMNS_MAX).or(query.partition_by.get(COLUMNS_MAX)).map(|key| key.position);
    refuse(excess, &format!("The key has more than {COLUMNS_MAX} columns."), "Use fewer expressions.")?;
    if group_by.is_some() && query.group_by.is_empty() {
        check_single_group(query, purpose, group_by)?;
    } else if group_by.is_some() {
        refuse(
            partition_by,
            "A query can't have both GROUP BY and PARTITION BY.",
            "Remove PARTITION BY: GROUP BY sets the key.",
        )?;
        refuse(
            table_function,
            "A query with GROUP BY can't call a table function.",
            "Call it in a stream, and group that stream.",
        )?;
    } else {
        refuse(window, "WINDOW needs an aggregate function.", "Select one, such as COUNT(*), or remove the window.")?;
        refuse(
            query.having.as_ref().map(|having| having.position),
            "HAVING needs an aggregate function after SELECT.",
            "Use WHERE to filter rows.",
        )?;
    }
    if window.is_none() {
        let emit_final = query.emit.as_ref().filter(|emit| emit.node == Emit::Final).map(|emit| emit.position);
        refuse(emit_final, "EMIT FINAL needs a window.", "Add a WINDOW clause, or write EMIT CHANGES.")?;
    }
    if sources[0].kind == SourceKind::Table {
        let hint = "Declare a stream over the table's topic, and query that stream.";
        refuse(window, "A query over a table can't have a window.", hint)?;
        refuse(partition_by, "PARTITION BY can't change the key of a table.", hint)?;
        refuse(table_function, "A query over a table can't call a table function.", hint)?;
    }
    if purpose.is_persistent() {
        refuse(query.limit.as_ref().map(|limit| limit.position), "A persistent query can't have a limit.", "Remove LIMIT.")?;
        for (relation, source) in super::relations(query)?.zip(sources) {
            check_persistent_source(query, source).map_err(|error| error.or_at(relation.name.position))?;
        }
    } else if query.emit.is_none() {
        let clause = query.joins.first().map(|join| join.position).or(group_by).or(partition_by);
        refuse(clause, "A pull query can't have JOIN, GROUP BY or PARTITION BY.", "Add EMIT CHANGES to make it a push query.")?;
    }
    Ok(())
}

/// The place that makes a query an aggregate: `GROUP BY`, or else the first aggregate function after `SELECT`.
pub fn grouping(query: &Query) -> Option<Position> {
    query.group_by.first().map(|key| key.position).or_else(|| first_call(query, FunctionKind::Aggregate))
}

/// Checks an aggregate without `GROUP BY`. Its result has no key, so only a push query can give it.
fn check_single_group(query: &Query, purpose: Purpose<'_>, call: Option<Position>) -> Result<(), Error> {
    if purpose.is_persistent() {
        let hint = "A table needs a key. For one row, select a constant and group by it: SELECT 1 AS k, COUNT(*) … GROUP BY 1.";
        return refuse(call, "In a persistent query, an aggregate function needs GROUP BY.", hint);
    }
    if query.emit.is_none() {
        return refuse(call, "A pull query can't call an aggregate function.", "Add EMIT CHANGES to make it a push query.");
    }
    let partition_by = query.partition_by.first().map(|key| key.position);
    refuse(partition_by, "A query with an aggregate function can't have PARTITION BY.", "Write GROUP BY instead.")?;
    let hint = "Call it in a stream, and aggregate that stream.";
    refuse(first_call(query, FunctionKind::Table), "A query with an aggregate function can't call a table function.", hint)
}

fn check_persistent_source(query: &Query, source: &Source) -> Result<(), Error> {
    let name = &source.name;
    if source.kind == SourceKind::Table && source.window.is_some() {
        let hint = "Declare a stream over its topic with WINDOW_TYPE, and query that stream.";
        return Err(Error::new(format!("A persistent query can't read the windowed table {name}.")).with_hint(hint));
    }
    let hint = format!("Copy {name} with VALUE_FORMAT='JSON', and query the copy.");
    if source.value_format.format == Format::Kafka && !(query.joins.is_empty() && query.group_by.is_empty()) {
        return Err(Error::new(format!("JOIN and GROUP BY do not take the value format KAFKA of {name}.")).with_hint(hint));
    }
    if source.value_format.format == Format::Delimited && *name == *query.from.name {
        let call =
            selected(query).find(|part| function_name(part).is_some_and(|name| FUNCTIONS_WITH_STRUCT_STATE.contains(&name)));
        refuse(call.map(|call| call.position), "This function does not take a source with the value format DELIMITED.", &hint)?;
    }
    Ok(())
}

/// Refuses a clause, if the query has it.
fn refuse(clause: Option<Position>, message: &str, hint: &str) -> Result<(), Error> {
    clause.map_or(Ok(()), |position| Err(Error::at(position, message).with_hint(hint)))
}

fn first_call(query: &Query, kind: FunctionKind) -> Option<Position> {
    selected(query).find(|part| is_call(part, kind)).map(|call| call.position)
}

/// All parts of the expressions after `SELECT`.
fn selected(query: &Query) -> impl Iterator<Item = &Expression> {
    let expressions = query.select.iter().filter_map(|item| match &item.node {
        SelectItem::All(_) => None,
        SelectItem::AllFields(expression) | SelectItem::Single { expression, .. } => Some(expression),
    });
    expressions.flat_map(Expression::walk)
}

/// The expressions of `WHERE`, `GROUP BY`, `PARTITION BY` and `HAVING`.
pub fn expressions(query: &Query) -> impl Iterator<Item = &Expression> {
    query.filter.iter().chain(&query.group_by).chain(&query.partition_by).chain(&query.having)
}

pub fn is_call(expression: &Expression, kind: FunctionKind) -> bool {
    function_name(expression).and_then(functions::find).is_some_and(|function| function.kind() == kind)
}

/// The different calls of one kind of function, in the order of their first appearance.
pub fn calls<'a>(within: impl Iterator<Item = &'a Expression>, kind: FunctionKind) -> Result<Vec<Expression>, Error> {
    let mut calls = Vec::new();
    for call in within.flat_map(Expression::walk).filter(|part| is_call(part, kind)) {
        if !calls.contains(call) {
            calls.push(call.clone());
        }
        if calls.len() > COLUMNS_MAX {
            return Err(call
                .error(format!("The query has more than {COLUMNS_MAX} such calls."))
                .with_hint("Split it into two queries."));
        }
    }
    Ok(calls)
}

fn function_name(expression: &Expression) -> Option<&str> {
    if let ExpressionKind::Call { name, .. } = &expression.node { Some(name) } else { None }
}
