//! Lets the language bind expressions to the columns of a step.

use ottla_sql_language::ast::Expression;
use ottla_sql_language::{Column, Error, Expr, Position, Scope, SqlType};

use super::names::{as_column, misplaced_bound};
use crate::catalog::Catalog;
use crate::command::Properties;
use crate::source::WINDOW_BOUNDS;

/// The custom types and the settings of a statement.
#[derive(Clone, Copy)]
pub struct Environment<'a> {
    pub catalog: &'a Catalog,
    pub properties: &'a Properties,
}

/// The columns of a step, each with the expression whose value it holds.
pub struct StepScope<'a> {
    pub environment: Environment<'a>,
    pub meanings: &'a [Option<Expression>],
    pub columns: &'a [Column],
}

impl StepScope<'_> {
    fn find(&self, expression: &Expression) -> Option<Expr> {
        let at = self.meanings.iter().position(|meaning| meaning.as_ref() == Some(expression))?;
        Some(Expr::column(at, self.columns[at].sql_type.clone()))
    }
}

impl Scope for StepScope<'_> {
    fn column(&mut self, source: Option<&str>, name: &str, position: Position) -> Result<Expr, Error> {
        let column = Expression::column(source, name, position);
        // Each name exists in the query, so a missing one is on the wrong side of the aggregate.
        self.find(&column).ok_or_else(|| {
            if WINDOW_BOUNDS.contains(&name) {
                return misplaced_bound(name, position);
            }
            column
                .error(format!("The column {column} is not a part of GROUP BY."))
                .with_hint(format!("Add it to GROUP BY, or use an aggregate function such as LATEST_BY_OFFSET({column})."))
        })
    }

    fn replace(&mut self, expression: &Expression) -> Result<Option<Expr>, Error> {
        Ok(if as_column(expression).is_some() { None } else { self.find(expression) })
    }

    fn custom_type(&self, name: &str) -> Option<SqlType> {
        self.environment.catalog.custom_type(name)
    }

    fn setting(&self, name: &str) -> Option<String> {
        self.environment.properties.get(name).cloned()
    }
}
