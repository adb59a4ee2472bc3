//! Pull queries over tables: they read the state of the query that maintains the table, one page at a time.

mod lookup;
mod scan;

use std::collections::VecDeque;
use std::sync::Arc;

use ottla_sql_language::{Column, Context, Error, Value, quote_name};

use crate::catalog::Catalog;
use crate::command::{Properties, flag};
use crate::failure::Failure;
use crate::incident::{Incident, Incidents, Kind, columns_of, names};
use crate::limits::PAGE_BYTES_MAX;
use crate::plan::Plan;
use crate::run::{Projection, Row};
use crate::source::{Source, SourceField, listed};
use crate::state::StateRead;
use lookup::Lookup;
use scan::Scan;

/// A pull query, and its place in the table.
#[derive(Debug)]
pub struct Pull {
    /// The table.
    pub table: Arc<Source>,
    /// The persistent query whose committed state has the rows.
    pub query_id: String,
    /// The columns of the result.
    pub columns: Vec<Column>,
    /// The indexes of the columns that are parts of the table's key or window.
    pub key_columns: Vec<usize>,
    plan: Plan,
    projection: Projection,
    scan: Scan,
    /// Rows of the scan for which the last page had no room.
    unread: VecDeque<Row>,
    rows_left: usize,
    context: Option<Context>,
    incidents: Incidents,
}

impl Pull {
    /// `plan` has a source, perhaps a filter, and a projection.
    pub(crate) fn new(catalog: &Catalog, plan: Plan, properties: &Properties) -> Result<Self, Error> {
        let table = plan.sources().next().expect("a plan has a source").clone();
        let Some(query) = catalog.creator(&table.name) else {
            let name = quote_name(&table.name);
            let hint =
                format!("Add EMIT CHANGES, use CREATE SOURCE TABLE, or query a copy: CREATE TABLE copy AS SELECT * FROM {name}.");
            return Err(Error::new(format!("No query keeps the rows of {name} for pull queries.")).with_hint(hint));
        };
        let fields = plan.steps[0].operator.fields();
        if fields.iter().any(|field| matches!(field, SourceField::RowPartition | SourceField::RowOffset)) {
            return Err(Error::new("A pull query over a table has no ROWPARTITION or ROWOFFSET.").with_hint("Add EMIT CHANGES."));
        }
        let lookup = Lookup::new(&table, fields, plan.steps[1].operator.predicate());
        if lookup.keys.is_none() && flag(properties, "ksql.query.pull.table.scan.enabled")? == Some(false) {
            let hint = "Compare each key column with a literal, or SET 'ksql.query.pull.table.scan.enabled'='true'.";
            return Err(Error::new("This pull query would scan the whole table.").with_hint(hint));
        }
        let runs_on_flink = query.properties.get("ottla.engine").is_some_and(|engine| engine.eq_ignore_ascii_case("flink"));
        let writer = if runs_on_flink { Arc::new(Plan::materialize(&table)) } else { query.plan.clone() };
        Ok(Self {
            query_id: query.id.clone(),
            columns: plan.columns().to_vec(),
            key_columns: plan.key_columns(),
            scan: Scan::new(writer, lookup).map_err(|failure| Error::new(failure.to_string()))?,
            rows_left: plan.limit.and_then(|limit| limit.try_into().ok()).unwrap_or(usize::MAX),
            context: None,
            incidents: Incidents::default(),
            projection: Projection::new(&plan),
            unread: VecDeque::new(),
            table,
            plan,
        })
    }

    /// The next rows, or `None` at the end. A page is empty if `WHERE` refuses all its rows. The state may change between pages.
    pub fn next_page(&mut self, state: &mut dyn StateRead, now_ms: i64) -> Result<Option<Vec<Vec<Value>>>, Failure> {
        if self.rows_left == 0 {
            return Ok(None);
        }
        let context = self.context.get_or_insert_with(|| Context::new(now_ms, now_ms.cast_unsigned()));
        if self.unread.is_empty() {
            let Some(rows) = self.scan.next_page(state)? else { return Ok(None) };
            self.unread = rows.into();
        }
        let (mut results, mut bytes) = (Vec::new(), 0);
        while results.len() < self.rows_left
            && bytes < PAGE_BYTES_MAX
            && let Some(row) = self.unread.pop_front()
        {
            let Some(row) = self.scan.complete(row, context) else { continue };
            let mut report = |step, column, failure: ottla_sql_language::Failure| {
                let cause = format!("{failure} The row has the key {}.", listed(&row.key));
                self.incidents.add(Incident::new(Kind::FailedExpression, step, cause).in_column(column), PAGE_BYTES_MAX);
            };
            let (mut values, step) = (read(&self.plan, &self.table, &row), &self.plan.steps[1]);
            if let Some(predicate) = step.operator.predicate() {
                let holds = predicate.holds(&values, context);
                let (holds, failure) = context.explain(holds);
                if let Some(failure) = failure {
                    report("FILTER", columns_of([predicate], &step.columns), failure);
                }
                if !holds {
                    continue;
                }
            }
            for (at, failure) in self.projection.apply(&mut values, context) {
                report("PROJECT", names(self.columns.get(at)), failure);
            }
            bytes += values.iter().map(Value::size_bytes).sum::<usize>();
            results.push(values);
        }
        self.rows_left -= results.len();
        Ok(Some(results))
    }

    /// The expressions that have failed since the last call.
    #[doc(hidden)]
    pub fn take_incidents(&mut self) -> Incidents {
        std::mem::take(&mut self.incidents)
    }
}

/// The columns that the query reads.
fn read(plan: &Plan, table: &Source, row: &Row) -> Vec<Value> {
    // A source table stores its header columns after its value columns.
    let stored = |field| if let SourceField::Header(at) = field { SourceField::Value(table.value.len() + at) } else { field };
    plan.steps[0].operator.fields().iter().map(|field| row.field(stored(*field))).collect()
}
