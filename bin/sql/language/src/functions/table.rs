//! [`TableFunction`]: makes several rows from one.

use super::resolve::Resolved;
use super::{Body, Call, Callable, Function, FunctionKind, Outcome};
use crate::ast::Expression;
use crate::value::bounded_array;
use crate::{Context, Error, Expr, Failure, Scope, SqlType, Value};

pub(super) const FUNCTIONS: &[Function] = &[
    Function {
        name: "CUBE_EXPLODE",
        forms: "array ARRAY<T> -> ARRAY<T>",
        description: "One row for each way to replace elements by null.",
        body: Body::Table(cube),
    },
    Function {
        name: "EXPLODE",
        forms: "array ARRAY<T> -> T",
        description: "One row for each element.",
        body: Body::Table(|call| Ok(call.value(0).clone())),
    },
];

/// A call of a table function.
#[derive(Clone, Debug, PartialEq)]
pub struct TableFunction {
    /// The name, in upper case.
    pub name: &'static str,
    /// The arguments.
    pub arguments: Vec<Expr>,
    /// The type of one output.
    pub sql_type: SqlType,
    function: Callable,
}

impl TableFunction {
    /// Binds a call in the scope of the input row.
    pub fn bind(call: &Expression, scope: &mut dyn Scope) -> Result<Self, Error> {
        let call = Resolved::new(call, FunctionKind::Table, scope)?;
        Ok(Self { name: call.function.name, function: Callable::new(&call)?, arguments: call.arguments, sql_type: call.sql_type })
    }

    /// The outputs for `row`. A null argument gives none.
    pub fn evaluate(&self, row: &[Value], context: &mut Context) -> Result<Vec<Value>, Failure> {
        Ok(self.function.call(&self.arguments, &self.sql_type, row, context)?.as_array().unwrap_or_default().to_vec())
    }
}

/// Counts in binary, with one digit for each element that is not null.
fn cube(call: &mut Call) -> Outcome {
    let elements = call.array(0);
    let rows = std::iter::successors(Some(vec![Value::Null; elements.len()]), |row| {
        let digit = row.iter().zip(elements).rposition(|(shown, element)| shown.is_null() && !element.is_null())?;
        let mut next = row.clone();
        next[digit] = elements[digit].clone();
        next[digit + 1..].fill(Value::Null);
        Some(next)
    });
    bounded_array(rows.map(Value::array))
}
