//! [`Expr`]: an expression with types, whose columns are indexes into a row.
//!
//! Every implicit conversion is a [`ExprKind::Cast`] in the tree. So the operands of an operator have one type, except that decimals
//! may differ in precision and scale.

mod arithmetic;
mod assign;
mod bind;
pub(crate) mod coerce;
mod context;
mod evaluate;
mod like;
mod predicate;

use std::collections::BTreeSet;

pub(crate) use arithmetic::calculate;
pub use assign::bind_as;
pub(crate) use bind::{Binder, Operand};
pub use bind::{Columns, Scope, bind, bind_condition};
pub use context::Context;

use crate::ast::{Arithmetic, Comparison};
use crate::{Callable, SqlType, Value};

/// A typed expression.
#[derive(Clone, Debug, PartialEq)]
pub struct Expr {
    /// The operation.
    pub kind: ExprKind,
    /// The type of its result.
    pub sql_type: SqlType,
}

/// The operations. They have the names of [`ExpressionKind`](crate::ast::ExpressionKind).
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "the syntax tree describes the forms")]
pub enum ExprKind {
    Literal(Value),
    Column(usize),
    /// An index into the parameters of all lambdas around it, the outermost first.
    Parameter(usize),
    Field {
        base: Box<Expr>,
        index: usize,
    },
    Subscript {
        base: Box<Expr>,
        index: Box<Expr>,
    },
    Negate(Box<Expr>),
    /// It fails for a null number. `Add` also joins strings.
    Arithmetic {
        operator: Arithmetic,
        left: Box<Expr>,
        right: Box<Expr>,
    },
    /// It is false for a null operand, except for `Distinct`.
    Comparison {
        operator: Comparison,
        left: Box<Expr>,
        right: Box<Expr>,
    },
    And(Vec<Expr>),
    Or(Vec<Expr>),
    Not(Box<Expr>),
    IsNull(Box<Expr>),
    Between {
        value: Box<Expr>,
        low: Box<Expr>,
        high: Box<Expr>,
    },
    In {
        value: Box<Expr>,
        list: Vec<Expr>,
    },
    Like {
        value: Box<Expr>,
        pattern: Box<Expr>,
        escape: Option<char>,
    },
    Case {
        operand: Option<Box<Expr>>,
        branches: Vec<(Expr, Expr)>,
        otherwise: Box<Expr>,
    },
    /// A cast to the type of the expression.
    Cast(Box<Expr>),
    /// A unit such as `HOURS` is a `BIGINT` literal with its milliseconds.
    Call {
        function: Callable,
        arguments: Vec<Expr>,
    },
    /// The body of a lambda.
    Lambda(Box<Expr>),
    Array(Vec<Expr>),
    Map(Vec<(Expr, Expr)>),
    Struct(Vec<Expr>),
}

/// Lists the operands, by shared or by unique reference.
macro_rules! children {
    ($kind:expr, $iter:ident, $as_deref:ident, $as_ref:ident) => {{
        use ExprKind::*;
        match $kind {
            Literal(_) | Column(_) | Parameter(_) => Vec::new(),
            Field { base: a, .. } | Negate(a) | Not(a) | IsNull(a) | Cast(a) | Lambda(a) => vec![a],
            And(list) | Or(list) | Array(list) | Struct(list) | Call { arguments: list, .. } => list.$iter().collect(),
            Arithmetic { left, right, .. } | Comparison { left, right, .. } => vec![left, right],
            Subscript { base: a, index: b } | Like { value: a, pattern: b, .. } => vec![a, b],
            Between { value, low, high } => vec![value, low, high],
            In { value, list } => std::iter::once(value.$as_ref()).chain(list).collect(),
            Case { operand, branches, otherwise } => {
                let branches = branches.$iter().flat_map(|(when, then)| [when, then]);
                operand.$as_deref().into_iter().chain(branches).chain([otherwise.$as_ref()]).collect()
            }
            Map(entries) => entries.$iter().flat_map(|(key, value)| [key, value]).collect(),
        }
    }};
}

impl Expr {
    /// The column at `index` of the row.
    pub fn column(index: usize, sql_type: SqlType) -> Self {
        Self { kind: ExprKind::Column(index), sql_type }
    }

    /// A constant.
    pub fn literal(value: Value, sql_type: SqlType) -> Self {
        Self { kind: ExprKind::Literal(value), sql_type }
    }

    /// The index, if the expression is only a column.
    pub fn as_column(&self) -> Option<usize> {
        if let ExprKind::Column(index) = self.kind { Some(index) } else { None }
    }

    /// The value, if the expression is only a constant.
    pub fn as_literal(&self) -> Option<&Value> {
        if let ExprKind::Literal(value) = &self.kind { Some(value) } else { None }
    }

    /// The direct operands, from left to right.
    pub fn children(&self) -> Vec<&Expr> {
        children!(&self.kind, iter, as_deref, as_ref)
    }

    /// The direct operands, for a caller that rewrites them.
    pub fn children_mut(&mut self) -> Vec<&mut Expr> {
        children!(&mut self.kind, iter_mut, as_deref_mut, as_mut)
    }

    /// The columns that it reads.
    pub fn columns(&self) -> BTreeSet<usize> {
        let (mut columns, mut pending) = (BTreeSet::new(), vec![self]);
        while let Some(next) = pending.pop() {
            columns.extend(next.as_column());
            pending.extend(next.children());
        }
        columns
    }

    /// Renumbers the columns.
    pub fn map_columns(&mut self, renumber: &dyn Fn(usize) -> usize) {
        if let ExprKind::Column(index) = &mut self.kind {
            *index = renumber(*index);
        }
        self.children_mut().into_iter().for_each(|child| child.map_columns(renumber));
    }
}
