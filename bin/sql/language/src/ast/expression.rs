//! Expressions and names of types, as the user wrote them. No tree is deeper than [`DEPTH_MAX`](crate::limits::DEPTH_MAX).

#![expect(missing_docs, reason = "the syntax above each item names its fields")]

use super::{Located, Name};
use crate::{Error, Field, Position, SqlType, Value};

/// An expression and its place.
pub type Expression = Located<ExpressionKind>;

/// All forms of expressions. `NOT LIKE`, `NOT IN`, `NOT BETWEEN` and `IS NOT` are a `Not` around the plain form.
#[derive(Clone, Debug, PartialEq)]
pub enum ExpressionKind {
    /// `NULL`, a boolean, a number with its sign, or a string.
    Literal(Value),
    /// `[source.]name`
    Column {
        source: Option<String>,
        name: String,
    },
    /// A parameter of a lambda around this expression.
    Parameter(String),
    /// `base->name`
    Field {
        base: Box<Expression>,
        name: String,
    },
    /// `base[index]`
    Subscript {
        base: Box<Expression>,
        index: Box<Expression>,
    },
    /// `-operand`
    Negate(Box<Expression>),
    Arithmetic {
        operator: Arithmetic,
        left: Box<Expression>,
        right: Box<Expression>,
    },
    Comparison {
        operator: Comparison,
        left: Box<Expression>,
        right: Box<Expression>,
    },
    /// Two or more operands with `AND` between them.
    And(Vec<Expression>),
    /// Two or more operands with `OR` between them.
    Or(Vec<Expression>),
    Not(Box<Expression>),
    IsNull(Box<Expression>),
    Between {
        value: Box<Expression>,
        low: Box<Expression>,
        high: Box<Expression>,
    },
    In {
        value: Box<Expression>,
        list: Vec<Expression>,
    },
    Like {
        value: Box<Expression>,
        pattern: Box<Expression>,
        escape: Option<char>,
    },
    /// `CASE [operand] WHEN … THEN … [ELSE otherwise] END`
    Case {
        operand: Option<Box<Expression>>,
        branches: Vec<(Expression, Expression)>,
        otherwise: Option<Box<Expression>>,
    },
    Cast {
        value: Box<Expression>,
        target: TypeName,
    },
    /// `name(arguments)`. The name is in upper case. `COUNT(*)` has no arguments, and `a || b` is `CONCAT(a, b)`.
    Call {
        name: String,
        arguments: Vec<Expression>,
    },
    /// `(parameters) => body`, as an argument.
    Lambda {
        parameters: Vec<String>,
        body: Box<Expression>,
    },
    /// A unit such as `HOURS`, in milliseconds, as the first argument of `TIMESTAMPADD` and its like.
    Unit(i64),
    /// `ARRAY[…]`
    Array(Vec<Expression>),
    /// `MAP(key := value, …)`
    Map(Vec<(Expression, Expression)>),
    /// `STRUCT(name := value, …)`
    Struct(Vec<(Name, Expression)>),
}

/// `+`, `-`, `*`, `/` or `%`, which `Display` prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

/// `=`, `<>`, `<`, `<=`, `>`, `>=` or `IS DISTINCT FROM`, which `Display` prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    Distinct,
}

/// Lists the operands, by shared or by unique reference.
macro_rules! children {
    ($node:expr, $iter:ident, $as_deref:ident) => {{
        use ExpressionKind::*;
        match $node {
            Literal(_) | Column { .. } | Parameter(_) | Unit(_) => Vec::new(),
            Field { base: a, .. } | Negate(a) | Not(a) | IsNull(a) | Cast { value: a, .. } | Lambda { body: a, .. } => vec![a],
            Subscript { base: a, index: b } | Like { value: a, pattern: b, .. } => vec![a, b],
            Arithmetic { left, right, .. } | Comparison { left, right, .. } => vec![left, right],
            And(list) | Or(list) | Array(list) | Call { arguments: list, .. } => list.$iter().collect(),
            Between { value, low, high } => vec![value, low, high],
            In { value, list } => {
                let mut all: Vec<_> = list.$iter().collect();
                all.insert(0, value);
                all
            }
            Case { operand, branches, otherwise } => {
                let branches = branches.$iter().flat_map(|(when, then)| [when, then]);
                operand.$as_deref().into_iter().chain(branches).chain(otherwise.$as_deref()).collect()
            }
            Map(entries) => entries.$iter().flat_map(|(key, value)| [key, value]).collect(),
            Struct(fields) => fields.$iter().map(|(_, value)| value).collect(),
        }
    }};
}

impl Expression {
    /// A reference to a column.
    pub fn column(source: Option<&str>, name: &str, position: Position) -> Self {
        Self::new(ExpressionKind::Column { source: source.map(str::to_owned), name: name.to_owned() }, position)
    }

    /// Whether this is the literal `NULL`, which has no type of its own.
    pub fn is_null(&self) -> bool {
        matches!(self.node, ExpressionKind::Literal(Value::Null))
    }

    /// The direct operands, from left to right.
    pub fn children(&self) -> Vec<&Expression> {
        children!(&self.node, iter, as_deref)
    }

    /// The direct operands, for a caller that rewrites them.
    pub fn children_mut(&mut self) -> Vec<&mut Expression> {
        children!(&mut self.node, iter_mut, as_deref_mut)
    }

    /// This expression and all expressions in it, each before its operands.
    pub fn walk(&self) -> impl Iterator<Item = &Expression> {
        let mut pending = vec![self];
        std::iter::from_fn(move || pending.pop().inspect(|next| pending.extend(next.children().into_iter().rev())))
    }
}

/// A type that may mention the names of `CREATE TYPE`.
#[derive(Clone, Debug, PartialEq)]
pub enum TypeName {
    /// A type without other types in it.
    Simple(SqlType),
    Array(Box<TypeName>),
    Map(Box<TypeName>, Box<TypeName>),
    Struct(Vec<(Name, TypeName)>),
    Custom(Name),
}

impl TypeName {
    /// Replaces the custom names. Fails for an unknown name, and for a type beyond the limits.
    pub fn resolve(&self, custom: &dyn Fn(&str) -> Option<SqlType>) -> Result<SqlType, Error> {
        let resolved = self.replace_names(custom)?;
        resolved.check_size()?;
        Ok(resolved)
    }

    fn replace_names(&self, custom: &dyn Fn(&str) -> Option<SqlType>) -> Result<SqlType, Error> {
        Ok(match self {
            Self::Simple(simple) => simple.clone(),
            Self::Array(element) => SqlType::array(element.replace_names(custom)?),
            Self::Map(key, value) => SqlType::map(key.replace_names(custom)?, value.replace_names(custom)?),
            Self::Struct(fields) => {
                let fields = fields.iter().map(|(name, field)| Ok(Field::new(&name.node, field.replace_names(custom)?)));
                SqlType::Struct(fields.collect::<Result<_, Error>>()?)
            }
            Self::Custom(name) => custom(name).ok_or_else(|| {
                name.error(format!("The type {name} does not exist."))
                    .with_hint(format!("Use one of {}, or a name from SHOW TYPES.", SqlType::NAMES.join(", ")))
                    .suggest(name, SqlType::NAMES)
            })?,
        })
    }
}
