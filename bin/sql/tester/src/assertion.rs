//! Runs the `ASSERT` statements of a script. Each `ASSERT VALUES` and `ASSERT NULL VALUES` takes the next record of its source.

use crate::fault::Fault;
use crate::record::{Side, split_key};
use crate::running::Stored;
use crate::sandbox::Sandbox;
use crate::source;
use ottla_sql_engine::Source;
use ottla_sql_formats::{Error, Part, Registry, rest};
use ottla_sql_language::ast::{Assertion, RowValues};
use ottla_sql_language::{Column, Columns, Context, SqlType, Value, bind_as};
use std::sync::Arc;

/// The columns that an assertion compares only if it names them.
const PSEUDO_COLUMNS: [&str; 3] = ["ROWTIME", "WINDOWSTART", "WINDOWEND"];

/// Checks an assertion.
pub fn check(sandbox: &mut Sandbox, assertion: &Assertion, now_ms: i64) -> Result<(), Fault> {
    let row = match assertion {
        Assertion::Values(row) | Assertion::Tombstone(row) => row,
        Assertion::Source(declared) => return source::check_declaration(&sandbox.catalog, declared),
        Assertion::Topic { .. } | Assertion::Schema { .. } => {
            return Err(Fault::Unusable(
                "ASSERT TOPIC and ASSERT SCHEMA need a server. Use ASSERT STREAM or ASSERT TABLE.".to_owned(),
            ));
        }
    };
    let source = source::find(&sandbox.catalog, &row.target)?;
    let pseudo = PSEUDO_COLUMNS.map(|name| Column::new(name, SqlType::Bigint));
    let columns: Vec<&Column> = source.key.iter().chain(&source.value).chain(&pseudo).collect();
    let is_tombstone = matches!(assertion, Assertion::Tombstone(_));
    let compared = source.key.len() + if is_tombstone { 0 } else { source.value.len() };
    let mut values = evaluate(row, &columns, compared, now_ms)?;
    if is_tombstone {
        // As in ksqlDB, a tombstone needs its whole key.
        values[..compared].iter_mut().for_each(|value| _ = value.get_or_insert_default());
    }
    let expected = Row { values, is_tombstone };

    let topic = sandbox.cluster.topics.entry(source.topic.clone()).or_default();
    let place = topic.places.get(topic.asserted).copied();
    topic.asserted += 1;
    let (record, shown) = (format!("Record {} of {}", topic.asserted, source.name), expected.show(&columns));
    let Some(place) = place else { return Err(sandbox.mismatch(format!("{record} is missing.\nexpected: {shown}"))) };
    let actual =
        expected.counterpart(&sandbox.cluster.log[place], source, &(sandbox.cluster.registry.clone() as Arc<dyn Registry>));
    let actual = actual.map_err(|error| Fault::Mismatch(format!("{record} can't be read. {error}")))?;
    if actual != expected {
        return Err(sandbox.mismatch(format!("{record} differs.\nexpected: {shown}\nactual:   {}", actual.show(&columns))));
    }
    Ok(())
}

/// The expected value of each column that the statement names. Without names, it gives the first `compared` columns.
fn evaluate(row: &RowValues, columns: &[&Column], compared: usize, now_ms: i64) -> Result<Vec<Option<Value>>, Fault> {
    let count = if row.columns.is_empty() { compared } else { row.columns.len() };
    if row.values.len() != count {
        return Err(row.target.error(format!("The statement has {count} columns, but {} values.", row.values.len())).into());
    }
    let mut values = vec![None; columns.len()];
    for (index, expression) in row.values.iter().enumerate() {
        let at = row.columns.get(index).map_or(Ok(index), |name| {
            let unknown =
                || name.error(format!("{} has no column {name}.", row.target)).suggest(name, columns.iter().map(|of| &of.name));
            columns.iter().position(|column| column.name == name.node).ok_or_else(unknown)
        })?;
        let value = bind_as(expression, &columns[at].sql_type, &mut Columns(&[]))?.evaluate(&[], &mut Context::new(now_ms, 0));
        if values[at].replace(value.map_err(|failure| expression.error(failure.to_string()))?).is_some() {
            return Err(expression.error(format!("The column {} has two values.", columns[at].name)).into());
        }
    }
    Ok(values)
}

#[derive(PartialEq)]
struct Row {
    /// The key's columns, the value's, and the pseudo columns. `None` is not compared.
    values: Vec<Option<Value>>,
    is_tombstone: bool,
}

impl Row {
    /// The same columns of a record.
    fn counterpart(&self, stored: &Stored, source: &Source, registry: &Arc<dyn Registry>) -> Result<Row, Error> {
        let (key, window) = split_key(source, stored)?;
        let key = Side::of(source, Part::Key, registry).read(key)?;
        let value = Side::of(source, Part::Value, registry).read(stored.value.as_deref())?;
        let is_tombstone = value.is_none();
        let mut all = key.unwrap_or_else(|| vec![Value::Null; source.key.len()]);
        all.extend(value.unwrap_or_else(|| vec![Value::Null; source.value.len()]));
        all.extend([Some(stored.timestamp), window.map(|of| of.start), window.map(|of| of.end)].map(Value::from));
        let values = self.values.iter().zip(all).map(|(expected, actual)| expected.is_some().then_some(actual)).collect();
        Ok(Row { values, is_tombstone })
    }

    fn show(&self, columns: &[&Column]) -> String {
        let shown = columns.iter().zip(&self.values).filter_map(|(column, value)| {
            let mut json = Vec::new();
            rest::write_value(value.as_ref()?, &column.sql_type, &mut json);
            Some(format!("{}={}", column.name, String::from_utf8_lossy(&json)))
        });
        shown.chain(self.is_tombstone.then(|| "a tombstone".to_owned())).collect::<Vec<_>>().join(", ")
    }
}
