//! [`Aggregate`]: folds the rows of a group into one state, which is a [`Value`].
//!
//! The engine stores states under the version of its own encoding, so their shapes are a stored format:
//!
//! | function | state |
//! |---|---|
//! | `COUNT`, `SUM`, `SUM_LIST`, `MIN`, `MAX`, `COLLECT_*`, `TOPK*` | the result |
//! | `AVG` | `STRUCT<count BIGINT, sum>` |
//! | `STDDEV_*` | `STRUCT<count, sum, sum of squared deviations>`, all `DOUBLE` |
//! | `CORRELATION` | `STRUCT<count, Σx, Σy, Σxx, Σyy, Σxy>`, all `DOUBLE` |
//! | `*_BY_OFFSET` | `ARRAY<STRUCT<order BIGINT, value>>`, the oldest first |
//! | `HISTOGRAM`, `ATTR` | `MAP<value, BIGINT>` |
//! | `COUNT_DISTINCT` | see [`distinct`] |

mod collections;
mod distinct;
mod registry;
mod statistics;
mod totals;

use std::borrow::Cow;
use std::fmt::Debug;
use std::sync::Arc;

pub(super) use registry::FUNCTIONS;

use super::resolve::Resolved;
use super::{Body, FunctionKind};
use crate::ast::Expression;
use crate::{Context, Error, Expr, Failure, Scope, SqlType, Value};

/// Builds the accumulator of a call. It may complete the type of the result.
pub(super) type Start = fn(&mut Resolved, &dyn Scope) -> Started;
type Started = Result<Arc<dyn Accumulator>, Error>;

/// A method that fails leaves a valid state. `input` is the argument, or a struct of several.
pub(super) trait Accumulator: Debug + Send + Sync {
    fn initial(&self) -> Value;

    fn add(&self, state: &mut Value, input: &Value, order: i64) -> Result<(), Failure>;

    fn merge(&self, state: &mut Value, later: &Value) -> Result<(), Failure>;

    fn can_undo(&self) -> bool {
        false
    }

    fn undo(&self, _state: &mut Value, _input: &Value) -> Result<(), Failure> {
        Err(Failure::new("This aggregate can't take a row back."))
    }

    fn result(&self, state: &Value) -> Value {
        state.clone()
    }
}

/// A call of an aggregate function.
#[derive(Clone, Debug)]
pub struct Aggregate {
    /// The name, in upper case.
    pub name: &'static str,
    /// All arguments. `COUNT(*)` has none.
    pub arguments: Vec<Expr>,
    /// The type of the result.
    pub sql_type: SqlType,
    /// The number of arguments before the options.
    input_count: usize,
    accumulator: Arc<dyn Accumulator>,
}

impl Aggregate {
    /// Binds a call in the scope of the input row.
    pub fn bind(call: &Expression, scope: &mut dyn Scope) -> Result<Self, Error> {
        let mut resolved = Resolved::new(call, FunctionKind::Aggregate, scope)?;
        let Body::Aggregate(start) = resolved.function.body else { unreachable!("the resolver checks the kind") };
        let accumulator = start(&mut resolved, scope).map_err(|error| error.or_at(call.position))?;
        let Resolved { function, parameters, arguments, sql_type } = resolved;
        let input_count = parameters.iter().filter(|parameter| !matches!(parameter.name, "count" | "ignore_nulls")).count();
        Ok(Self { name: function.name, arguments, sql_type, input_count, accumulator })
    }

    /// Whether it can aggregate a table, whose rows change.
    pub fn can_undo(&self) -> bool {
        self.accumulator.can_undo()
    }

    /// The state of a group without rows.
    pub fn initial(&self) -> Value {
        self.accumulator.initial()
    }

    /// Adds a row. `order` grows with each row. An argument that fails counts as null; the state is valid after any failure.
    pub fn add(&self, state: &mut Value, row: &[Value], order: i64, context: &mut Context) -> Result<(), Failure> {
        let (input, outcome) = self.input(row, context);
        self.accumulator.add(state, &input, order).and(outcome)
    }

    /// Takes back a row that was added, if [`can_undo`](Self::can_undo).
    pub fn undo(&self, state: &mut Value, row: &[Value], context: &mut Context) -> Result<(), Failure> {
        let (input, outcome) = self.input(row, context);
        self.accumulator.undo(state, &input).and(outcome)
    }

    /// Adds the state of a later session.
    pub fn merge(&self, state: &mut Value, later: &Value) -> Result<(), Failure> {
        self.accumulator.merge(state, later)
    }

    /// The value of the column.
    pub fn result(&self, state: &Value) -> Value {
        self.accumulator.result(state)
    }

    #[inline]
    fn input<'a>(&'a self, row: &'a [Value], context: &mut Context) -> (Cow<'a, Value>, Result<(), Failure>) {
        let mut outcome = Ok(());
        let mut read =
            |argument: &'a Expr| argument.read(row, context).map_err(|failure| outcome = Err(failure)).unwrap_or_default();
        let input = match &self.arguments[..self.input_count] {
            [] => Cow::Borrowed(&Value::Boolean(true)),
            [only] => read(only),
            several => Cow::Owned(Value::structure(several.iter().map(|argument| read(argument).into_owned()))),
        };
        let ((), failure) = context.explain(outcome);
        (input, failure.map_or(Ok(()), Err))
    }
}

impl PartialEq for Aggregate {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name && self.arguments == other.arguments
    }
}

fn field(value: &Value, index: usize) -> &Value {
    value.as_struct().and_then(|fields| fields.get(index)).unwrap_or(&Value::Null)
}

fn elements(value: &Value) -> &[Value] {
    value.as_array().unwrap_or_default()
}
