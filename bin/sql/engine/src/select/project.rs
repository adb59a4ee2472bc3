//! Plans the projection. A persistent query must select each key column once, and that column stays out of the value.

use ottla_sql_language::ast::Expression;
use ottla_sql_language::{Column, Error, Expr, ExprKind, SqlType, bind, bind_as};

use super::Purpose;
use super::builder::{Builder, Rows};
use super::items::Item;
use super::names::as_column;
use crate::plan::Operator;
use crate::source::{SourceField, WINDOW_BOUNDS, listed};

impl Builder<'_> {
    /// Returns [`Plan::key_fields`](crate::Plan::key_fields).
    pub fn project(&mut self, rows: &mut Rows, items: &[Item], purpose: Purpose<'_>) -> Result<Vec<Option<SourceField>>, Error> {
        let bound = items.iter().map(|item| Ok((item, self.bind_item(rows, item, purpose)?)));
        let mut values = bound.collect::<Result<Vec<_>, Error>>()?;
        let mut key = self.steps[rows.step].key.clone();
        if purpose.is_persistent() {
            for (column, spellings) in key.iter_mut().zip(&rows.key) {
                column.name.clone_from(&key_item(items, spellings)?.name);
                values.retain(|(item, _)| item.name != column.name);
            }
        }
        if values.is_empty() {
            let error =
                Error::new("The result has no value columns.").with_hint("Select another column, or copy the key with AS_VALUE.");
            return Err(at_first(items, error));
        }
        let key_fields = values.iter().map(|(item, _)| key_field(rows, &item.expression)).collect();
        let columns = values.iter().map(|(item, bound)| Column::new(&item.name, bound.sql_type.clone())).collect();
        let expressions = values.into_iter().map(|(_, bound)| bound).collect();
        let step = self.append(rows, Operator::Project { expressions }, listed(items.iter().map(|item| &item.expression)));
        (step.key, step.columns) = (key, columns);
        Ok(key_fields)
    }

    /// For `INSERT INTO`, a null takes the type of its column, and a number becomes a decimal that holds it without loss.
    fn bind_item(&self, rows: &Rows, item: &Item, purpose: Purpose<'_>) -> Result<Expr, Error> {
        let scope = &mut self.scope(rows);
        let target =
            if let Purpose::Insert(sink) = purpose { sink.value.iter().find(|column| column.name == item.name) } else { None };
        let Some(Column { sql_type: target, .. }) = target else { return bind(&item.expression, scope) };
        if item.expression.is_null() {
            return bind_as(&item.expression, target, scope);
        }
        let bound = bind(&item.expression, scope)?;
        match (&bound.sql_type, target) {
            (given, _) if given == target => Ok(bound),
            (given, SqlType::Decimal { .. }) if given.is_number() && bound.as_literal().is_some() => {
                bind_as(&item.expression, target, scope)
            }
            (SqlType::Decimal { precision, scale }, SqlType::Decimal { precision: to_precision, scale: to_scale })
                if scale <= to_scale && precision + to_scale <= to_precision + scale =>
            {
                Ok(Expr { kind: ExprKind::Cast(Box::new(bound)), sql_type: target.clone() })
            }
            _ => Ok(bound),
        }
    }
}

/// The item that names a key column.
fn key_item<'a>(items: &'a [Item], spellings: &[Expression]) -> Result<&'a Item, Error> {
    for spelling in spellings {
        let mut found = items.iter().filter(|item| item.expression == *spelling);
        let Some(first) = found.next() else { continue };
        return found.next().map_or(Ok(first), |second| {
            let error = second.expression.error(format!("The query selects the key {spelling} twice."));
            Err(error.with_hint(format!("Write AS_VALUE({spelling}) to copy it into the value.")))
        });
    }
    let choices = spellings.iter().map(Expression::to_string).collect::<Vec<_>>().join(" or ");
    Err(at_first(items, Error::new("The query does not select its key.").with_hint(format!("Add {choices} after SELECT."))))
}

fn at_first(items: &[Item], error: Error) -> Error {
    Error { position: items.first().map(|item| item.expression.position), ..error }
}

fn key_field(rows: &Rows, expression: &Expression) -> Option<SourceField> {
    rows.key.iter().position(|spellings| spellings.contains(expression)).map(SourceField::Key).or_else(|| {
        let (_, name) = as_column(expression)?;
        WINDOW_BOUNDS.iter().position(|bound| *bound == name).map(|at| [SourceField::WindowStart, SourceField::WindowEnd][at])
    })
}
