//! Translates the steps of a plan, from its sources to its sink.

mod aggregate;
mod aggregate_call;
mod join;
mod sink;
mod source;

use crate::expression::Translator;
use crate::job::Table;
use crate::refusal::{Result, refuse};
use crate::syntax::{TRUE, all, when};
use crate::view::Views;
use crate::{Job, Request, Settings};
use ottla_sql_engine::{Operator, SourceField, SourceKind, Step, TableCall};
use ottla_sql_language::Expr;

/// The job that gives the query's results on Flink.
pub fn translate(request: &Request<'_>, settings: &Settings) -> Result<Job> {
    let Some(sink) = &request.plan.sink else { return refuse("no stream or table to write to") };
    let mut steps = Steps { request, settings, views: Views::default(), tables: Vec::new() };
    let rows = steps.rows(request.plan.result())?;
    let values = steps.sink(sink, rows)?;
    let mut config = settings.config.clone();
    config.insert("pipeline.name".to_owned(), request.name.to_owned());
    config.insert("table.local-time-zone".to_owned(), "UTC".to_owned());
    Ok(Job { name: request.name.to_owned(), config, tables: steps.tables, insert: steps.views.insert(sink::TABLE, &values)? })
}

struct Steps<'a> {
    request: &'a Request<'a>,
    settings: &'a Settings,
    views: Views,
    tables: Vec<Table>,
}

/// The result of a step. Each field is an expression over the newest view.
struct Rows {
    key: Vec<String>,
    /// False for a null key, which differs from a key whose columns are all null.
    has_key: String,
    /// The numbers that follow the key of a window.
    window: Vec<String>,
    columns: Vec<String>,
    /// False for a tombstone, or for a stream's record without a value.
    has_value: String,
    time_ms: String,
    headers: String,
    /// The time as a column with a watermark, if a later step needs one and it still exists.
    time_attribute: Option<String>,
    /// The source's partition, as long as the rows have its order.
    partition: Option<String>,
}

impl Steps<'_> {
    fn rows(&mut self, step: &Step) -> Result<Rows> {
        let plan = self.request.plan;
        let input = |side: usize| &plan.steps[step.inputs[side]];
        match &step.operator {
            Operator::Source { source, input, fields } => self.source(source, *input, fields),
            Operator::Filter { predicate } => self.filter(input(0), predicate),
            Operator::Rekey { key, .. } => self.rekey(input(0), key),
            Operator::FlatMap { calls } => self.flat_map(input(0), calls),
            Operator::Aggregate(aggregate) => self.aggregate(input(0), aggregate),
            Operator::Join(join) => self.join(input(0), input(1), join),
            Operator::Project { expressions } => {
                let rows = self.rows(input(0))?;
                Ok(Rows { columns: self.values(expressions, &rows)?, ..rows })
            }
        }
    }

    /// The results of expressions, which are null where they fail.
    fn values(&mut self, expressions: &[Expr], rows: &Rows) -> Result<Vec<String>> {
        Translator::new(&rows.columns, &mut self.views).values(expressions)
    }

    fn filter(&mut self, input: &Step, predicate: &Expr) -> Result<Rows> {
        let rows = self.rows(input)?;
        let holds = Translator::new(&rows.columns, &mut self.views).value(predicate)?;
        let rows = Rows { has_value: all([rows.has_value, format!("{holds} IS TRUE")]), ..rows };
        if input.kind == SourceKind::Stream || matches!(&input.operator, Operator::Aggregate(aggregate) if aggregate.emit_final) {
            return Ok(self.with_values(rows));
        }
        // Only a row that was in the table gets a tombstone.
        let has_value = self.views.column(&rows.has_value);
        let had_value = self.views.fresh_name();
        self.views.running(&[&rows.key[..], &rows.window].concat(), &[(format!("LAG({has_value})"), had_value.clone())]);
        self.views.filter(&format!("{has_value} OR {had_value}"));
        Ok(Rows { has_value, ..rows })
    }

    /// For a record without a value, only the expressions over its key have a result.
    fn rekey(&mut self, input: &Step, key: &[Expr]) -> Result<Rows> {
        let rows = self.rows(input)?;
        let is_key =
            |at: &usize| matches!(&input.operator, Operator::Source { fields, .. } if matches!(fields[*at], SourceField::Key(_)));
        let guards = key.iter().map(|part| if part.columns().iter().all(is_key) { TRUE } else { &rows.has_value });
        let key = self.values(key, &rows)?.iter().zip(guards).map(|(part, guard)| self.views.share(&when(guard, part))).collect();
        Ok(Rows { key, has_key: TRUE.to_owned(), ..rows })
    }

    fn flat_map(&mut self, input: &Step, calls: &[TableCall]) -> Result<Rows> {
        let [call] = calls else { return refuse("several table functions") };
        if call.name != "EXPLODE" {
            return refuse(format!("the table function {}", call.name));
        }
        let rows = self.rows(input)?;
        let mut rows = self.with_values(rows);
        let array = self.values(&call.arguments, &rows)?.concat();
        // UNNEST drops null items, so it takes the indexes.
        let index = self.views.repeat(&format!("CARDINALITY({array})"));
        rows.columns.push(self.views.column(&format!("{array}[{index}]")));
        Ok(rows)
    }

    /// Drops the rows without a value.
    fn with_values(&mut self, rows: Rows) -> Rows {
        self.views.filter(&rows.has_value);
        Rows { has_value: TRUE.to_owned(), ..rows }
    }
}
