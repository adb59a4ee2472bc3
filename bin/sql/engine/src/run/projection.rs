//! Evaluates the expressions after `SELECT`. A column that only passes through moves without a copy.

use std::collections::BTreeSet;
use std::mem::{swap, take};

use ottla_sql_language::{Context, Expr, Failure, Value};

use super::row_budget::RowBudget;
use crate::plan::Plan;

#[derive(Debug)]
pub struct Projection {
    /// Each expression, and the column that it may take because no later expression reads it.
    columns: Vec<(Expr, Option<usize>)>,
    spare: Vec<Value>,
}

impl Projection {
    pub fn new(plan: &Plan) -> Self {
        let (mut columns, mut read_later) = (Vec::new(), BTreeSet::new());
        for expression in plan.projection().iter().rev() {
            columns.push((expression.clone(), expression.as_column().filter(|column| !read_later.contains(column))));
            read_later.extend(expression.columns());
        }
        columns.reverse();
        Self { columns, spare: Vec::new() }
    }

    /// Replaces `values` by the results. Returns the failures, each with the column in which it has left a null.
    pub fn apply(&mut self, values: &mut Vec<Value>, context: &mut Context) -> Vec<(usize, Failure)> {
        let (mut failures, mut budget) = (Vec::new(), RowBudget::default());
        self.spare.clear();
        self.spare.extend(self.columns.iter().enumerate().map(|(at, (expression, moved))| {
            let result = match moved {
                Some(column) => return take(&mut values[*column]),
                None => budget.spend(|| expression.evaluate(values, context)),
            };
            let (value, failure) = context.explain(result);
            failures.extend(failure.map(|failure| (at, failure)));
            value
        }));
        swap(values, &mut self.spare);
        failures
    }
}
