//! Collects the steps of a plan, and builds the simple ones.

use std::collections::BTreeSet;

use ottla_sql_language::ast::{Expression, ExpressionKind};
use ottla_sql_language::functions::FunctionKind;
use ottla_sql_language::{Column, Error, Expr, Position, SqlType, TableFunction, bind, bind_condition};

use super::clauses::{calls, is_call};
use super::items::Item;
use super::names::{Names, as_column};
use super::scope::{Environment, StepScope};
use crate::plan::{Input, Operator, RekeyPurpose, Step};
use crate::source::listed;

pub struct Builder<'a> {
    pub steps: Vec<Step>,
    pub names: &'a Names,
    environment: Environment<'a>,
    inputs: &'a [Input],
    /// The columns that the query mentions. Sources decode no others.
    used: BTreeSet<(Option<&'a str>, &'a str)>,
}

/// The rows of the newest step in one branch of the plan, in the words of the query.
pub struct Rows {
    pub step: usize,
    /// For each column, the expression whose value it holds.
    pub meanings: Vec<Option<Expression>>,
    /// For each key column, the expressions that stand for it, the preferred one first.
    pub key: Vec<Vec<Expression>>,
}

impl Rows {
    pub fn has_key(&self, key: &[Expression]) -> bool {
        self.key.len() == key.len() && self.key.iter().zip(key).all(|(spellings, part)| spellings.contains(part))
    }

    pub fn set_key(&mut self, key: &[Expression]) {
        self.key = key.iter().map(|part| vec![part.clone()]).collect();
    }
}

impl<'a> Builder<'a> {
    pub fn new(
        environment: Environment<'a>,
        names: &'a Names,
        inputs: &'a [Input],
        used: impl Iterator<Item = &'a Expression>,
    ) -> Self {
        Self {
            steps: Vec::new(),
            names,
            environment,
            inputs,
            used: used.flat_map(Expression::walk).filter_map(as_column).collect(),
        }
    }

    pub fn scope<'s>(&'s self, rows: &'s Rows) -> StepScope<'s> {
        StepScope { environment: self.environment, meanings: &rows.meanings, columns: &self.steps[rows.step].columns }
    }

    /// Appends a step with the key and columns of its input, which the caller may then change.
    pub fn append(&mut self, rows: &mut Rows, operator: Operator, detail: String) -> &mut Step {
        self.steps.push(self.steps[rows.step].followed_by(rows.step, operator, detail));
        rows.step = self.steps.len() - 1;
        &mut self.steps[rows.step]
    }

    pub fn source(&mut self, relation: usize) -> Rows {
        let (names, relation) = (self.names, &self.names.relations[relation]);
        let reference = |column: &Column| names.reference(relation, &column.name, Position::default());
        let alias = names.is_join().then_some(relation.alias.as_str());
        let mut fields: Vec<_> =
            relation.fields.iter().filter(|(_, column)| self.used.contains(&(alias, &column.name))).cloned().collect();
        let meanings = fields.iter().map(|(_, column)| Some(reference(column))).collect();
        for (_, column) in &mut fields {
            column.name = names.full_name(relation, &column.name);
        }
        let input = self.inputs.iter().position(|input| input.topic == relation.source.topic).expect("each source is an input");
        self.steps.push(Step::source(&relation.source, input, fields));
        Rows { step: self.steps.len() - 1, meanings, key: relation.source.key.iter().map(|key| vec![reference(key)]).collect() }
    }

    pub fn filter(&mut self, rows: &mut Rows, condition: &Expression) -> Result<(), Error> {
        let predicate = bind_condition(condition, &mut self.scope(rows))?;
        self.append(rows, Operator::Filter { predicate }, condition.to_string());
        Ok(())
    }

    pub fn partition_by(&mut self, rows: &mut Rows, key: &[Expression]) -> Result<(), Error> {
        match key.iter().find(|part| part.is_null()) {
            Some(null) if key.len() > 1 => {
                Err(null.error("NULL can't be a part of a key.").with_hint("Use PARTITION BY NULL alone."))
            }
            Some(_) => self.rekey(rows, &[], RekeyPurpose::PartitionBy),
            None if key.is_empty() => Ok(()),
            None => self.rekey(rows, key, RekeyPurpose::PartitionBy),
        }
    }

    /// Gives the rows this key. Adds a step only if they have another one.
    pub fn rekey(&mut self, rows: &mut Rows, key: &[Expression], purpose: RekeyPurpose) -> Result<(), Error> {
        if !rows.has_key(key) {
            if let Some(first) = key.first().filter(|_| self.steps[rows.step].window.is_some()) {
                return Err(first
                    .error("A query can't change the key of a windowed source.")
                    .with_hint("Use the source's key column."));
            }
            let (bound, columns) = self.bind_key(rows, key)?;
            let detail = if key.is_empty() { "NULL".into() } else { listed(key) };
            let step = self.append(rows, Operator::Rekey { key: bound, purpose }, detail);
            (step.key, step.window) = (columns, None);
        }
        rows.set_key(key);
        Ok(())
    }

    pub fn bind_key(&self, rows: &Rows, key: &[Expression]) -> Result<(Vec<Expr>, Vec<Column>), Error> {
        let bind_part = |(at, part): (usize, &Expression)| {
            if key[..at].contains(part) {
                return Err(part.error(format!("The key has {part} twice.")).with_hint("Remove one."));
            }
            let bound = bind(part, &mut self.scope(rows))?;
            if bound.sql_type.contains(&|inner| matches!(inner, SqlType::Map(..))) {
                return Err(part
                    .error("A key can't contain a map, whose entries have no order.")
                    .with_hint("Use an entry of the map."));
            }
            let column = Column::new(part.to_string(), bound.sql_type.clone());
            Ok((bound, column))
        };
        key.iter().enumerate().map(bind_part).collect()
    }

    pub fn flat_map(&mut self, rows: &mut Rows, items: &[Item]) -> Result<(), Error> {
        let selected = || items.iter().map(|item| &item.expression);
        let written = calls(selected(), FunctionKind::Table)?;
        if written.is_empty() {
            return Ok(());
        }
        let cases = selected().flat_map(Expression::walk).filter(|part| matches!(part.node, ExpressionKind::Case { .. }));
        if let Some(call) = cases.flat_map(Expression::walk).find(|part| is_call(part, FunctionKind::Table)) {
            return Err(call.error("CASE can't contain a table function.").with_hint("Move CASE into the function's argument."));
        }
        let calls = written.iter().map(|call| TableFunction::bind(call, &mut self.scope(rows))).collect::<Result<Vec<_>, _>>()?;
        let columns: Vec<_> =
            written.iter().zip(&calls).map(|(text, call)| Column::new(text.to_string(), call.sql_type.clone())).collect();
        self.append(rows, Operator::FlatMap { calls }, listed(&written)).columns.extend(columns);
        rows.meanings.extend(written.into_iter().map(Some));
        Ok(())
    }
}
